/* Rows of action.c's table: the actions of list pages (view/list_page.h). */

/* Needs nothing to be selected. */
#define ANYWHERE(id, words, call, text, ...)                                                   \
    {                                                                                          \
        .name = id, .label = words, .where = IN_ANY, .command = DO_FORM, .act = -1,            \
        .method = call, .help = text, .needs = RUN_ON_NODE | RUN_AT_NODE, __VA_ARGS__          \
    }
/* Needs a page's row, which gives some of the parameters or all. */
#define OF_ROW(id, words, does, call, text, ...)                                               \
    {                                                                                          \
        .name = id, .label = words, .command = DO_##does, .act = -1, .method = call,           \
        .help = text, __VA_ARGS__                                                              \
    }

/* ---- storage ---- */

{.name = "storage.set", .label = "change a storage", .menu = "e", .where = ON_STORAGE,
 .command = DO_FORM, .act = -1, .method = "storage.add",
 .help = "change what it may hold, its nodes or its place", .synonyms = "edit repair content",
 .rare = "limit unchecked replace"},
{.name = "storage.remove", .label = "remove a storage", .where = ON_STORAGE, .act = -1,
 .method = "storage.remove", .help = "forget the storage, and keep its data",
 .danger = DANGER_NAME, .synonyms = "delete"},

ANYWHERE("volume.create", "create a volume", "volume.create", "an empty volume, of no guest"),
OF_ROW("volume.delete", "delete a volume", NONE, "volume.delete",
       "delete a volume that no guest needs", .needs = RUN_TAKES, .synonyms = "remove unused disk"),
OF_ROW("volume.resize", "enlarge a volume", FORM, "volume.resize", "a volume cannot shrink",
       .synonyms = "resize grow"),
OF_ROW("volume.copy", "copy a volume", FORM, "volume.copy", "copy it to any storage of its node"),
OF_ROW("volume.snapshot", "snapshot a volume", FORM, "volume.snapshot",
       "keep the state of a volume that no guest uses"),
OF_ROW("volume.rollback", "roll a volume back", FORM, "volume.rollback",
       "return to a snapshot; later writes are lost", .needs = RUN_TAKES),
OF_ROW("volume.snapshot.delete", "delete a volume's snapshot", FORM, "volume.snapshot_delete",
       "the volume stays as it is", .needs = RUN_TAKES),

OF_ROW("image.get", "download an image", FORM, "image.get",
       "download an image of the catalogue, and verify it",
       .synonyms = "get iso template cloud debian ubuntu alpine"),
ANYWHERE("image.url", "download from a URL", "image.get",
         "download a disk image, an ISO or a container template",
         .synonyms = "get image iso template", .usual = "url checksum unchecked storage"),
{.name = "image.put", .label = "upload an image", .where = IN_ANY, .command = DO_RUN, .act = -1,
 .method = "image.put", .params = "-H {at} image put {file} {storage}",
 .help = "send a disk image, an ISO or a template from this machine",
 .needs = RUN_ON_NODE | RUN_AT_NODE, .synonyms = "put iso template file",
 .outcome = "The image is uploaded",
 .form = (const WireParameter[]){
     {"file", WIRE_TYPE_STRING, true, 1, 4096, .label = "File",
      .help = "a path on this machine: .qcow2, .img, .raw, .iso, .tar.xz, .tar.gz or .tar.zst"},
     {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
      .help = "the storage for the image"},
     {.name = NULL}}},
ANYWHERE("image.probe", "ask a URL for its size", "image.probe", "see whether the node can fetch an image", .button = "Ask"),
OF_ROW("image.delete", "delete an image", NONE, "volume.delete",
       "guests that were made from it keep their disks", .needs = RUN_TAKES,
       .synonyms = "remove iso template"),

/* ---- backups ---- */

ANYWHERE("backup.all", "back up all guests of a node", "backup.all",
         "back them up now, one after the other", .usual = "guests except storage notes",
         .button = "Back up"),
OF_ROW("backup.restore.this", "restore a backup", FORM, "backup.restore",
       "restore it as a new guest, or over a stopped one", .only = RESTORE_FIELDS,
       .usual = "name over to", .confirms = "over"),
OF_ROW("backup.delete", "delete a backup of the list", NONE, "backup.delete",
       "the next clean-up reclaims its space", .needs = RUN_TAKES),
OF_ROW("backup.set", "protect a backup, or note it", FORM, "backup.set",
       "a protected backup is never deleted", .button = "Save"),
OF_ROW("backup.export", "export a backup", FORM, "backup.export",
       "write it as an archive that Proxmox VE restores", .synonyms = "vzdump"),
{.name = "backup.prune", .label = "prune backups", .where = IN_ANY, .command = DO_FORM, .act = -1,
 .method = "backup.prune", .help = "delete the backups that retention rules do not keep",
 .needs = RUN_ON_NODE | RUN_AT_NODE | RUN_TAKES, .synonyms = "retention",
 .shows = answers_show_pruned},
ANYWHERE("backup.thaw", "thaw a VM's file systems", "backup.thaw", "after a backup has left them frozen"),
ANYWHERE("backup.clean", "clean up a backup storage", "backup.clean",
         "reclaim the space that no backup uses", .synonyms = "garbage gc"),
ANYWHERE("backup.restore.all", "restore all lost guests", "backup.restore_all",
         "each guest that the cluster lacks, from its newest backup", .synonyms = "disaster"),
ANYWHERE("backup.restore.settings", "restore the cluster's settings", "backup.restore_settings",
         "add the storages, jobs and roles that a backup has", .synonyms = "disaster",
         .shows = answers_show_report),

/* ---- the cluster ---- */

ANYWHERE("ha.choose", "put a guest under HA", "ha.add",
         "it starts on another node when its own is lost",
         .synonyms = "high availability failover", .button = "Add"),
OF_ROW("ha.set", "change a guest's HA settings", FORM, "ha.set",
       "its wanted state, priority and retries", .synonyms = "high availability"),
{.name = "ha.leave", .label = "announce a shutdown", .where = ON_NODE, .command = DO_FORM,
 .act = -1, .method = "ha.leave", .help = "tell HA that the node is about to go, or stays after all",
 .needs = RUN_ON_NODE | RUN_AT_NODE | RUN_CLUSTERED},

ANYWHERE("role.set", "give a user a role", "role.set", "let a Unix user or group use the cluster",
         .button = "Save", .synonyms = "add permissions access grant account admin operator viewer"),
OF_ROW("role.change", "change a role", FORM, "role.set", "the new role holds at once",
       .button = "Save"),
OF_ROW("role.remove", "take a role away", NONE, "role.remove", "open sessions lose it at once",
       .danger = DANGER_ASK, .synonyms = "remove user revoke"),
ANYWHERE("token.add", "create a token", "token.add", "let a program use Proxmox VE's API",
         .synonyms = "add api ansible terraform", .shows = answers_show_token),
OF_ROW("token.set", "change a token", FORM, "token.set", "its role or its expiry; the secret stays",
       .button = "Save"),
OF_ROW("token.remove", "revoke a token", NONE, "token.remove",
       "programs that use it are locked out at once", .danger = DANGER_ASK, .synonyms = "remove"),
OF_ROW("api.enable", "switch the API on", NONE, "api.enable",
       "serve Proxmox VE's API over HTTPS on all nodes", .danger = DANGER_ASK,
       .synonyms = "enable https"),
OF_ROW("api.disable", "switch the API off", NONE, "api.disable",
       "stop serving Proxmox VE's API on all nodes", .danger = DANGER_ASK,
       .synonyms = "disable https"),

ANYWHERE("notify.add", "add a notification", "notify.add",
         "send alarms and failed tasks to a mail address or a webhook",
         .synonyms = "mail email e-mail webhook alert notify slack discord ntfy gotify"),
OF_ROW("notify.set", "change a notification", FORM, "notify.add",
       "change its address, severity or format"),
OF_ROW("notify.remove", "remove a notification", NONE, "notify.remove",
       "this recipient is told nothing any more", .danger = DANGER_ASK),
OF_ROW("notify.test", "test a notification", NONE, "notify.test", "send it a test message",
       .synonyms = "mail webhook"),
OF_ROW("notify.send", "send a notification", FORM, "notify.send", "send it a message of your own"),

ANYWHERE("schedule.add", "add a schedule", "schedule.add", "start a task by the clock",
         .synonyms = "cron timer", .usual = "with node"),
OF_ROW("schedule.set", "change a schedule", FORM, "schedule.set",
       "change its times, or switch it off", .usual = "when with node enabled"),
OF_ROW("schedule.run", "run a schedule", NONE, "schedule.run", "start its task now"),
OF_ROW("schedule.remove", "remove a schedule", NONE, "schedule.remove",
       "its task is not started any more", .danger = DANGER_ASK),

OF_ROW("pool.set", "change a pool", FORM, "pool.add", "change the pool's comment"),
OF_ROW("pool.remove", "remove a pool", NONE, "pool.remove", "remove a pool that has no guests",
       .danger = DANGER_ASK),

ANYWHERE("mapping.add", "add a device mapping", "mapping.add",
         "name a device or directory of a node, for guests", .synonyms = "pci usb passthrough"),
OF_ROW("mapping.remove", "remove a device mapping", NONE, "mapping.remove",
       "guests that use it no longer start on that node", .danger = DANGER_ASK),

OF_ROW("cluster.settings", "change a cluster setting", FORM, "cluster.settings_set",
       "description, notes, migrations, drains and HA", .synonyms = "options bandwidth lease"),
{.name = "cluster.console", .label = "set all users' console defaults", .where = IN_CLUSTER,
 .command = DO_RUN, .act = -1, .method = "cluster.console_set",
 .params = "-H {member} cluster console-settings set {file}",
 .help = "take colours, columns and keys for everybody from a file", .needs = RUN_BY_MEMBER,
 .form = (const WireParameter[]){
     {"file", WIRE_TYPE_STRING, true, 1, 4096, .label = "File",
      .help = "a YAML file on this machine, with charts, skin, styles, keys and columns"},
     {.name = NULL}}},
{.name = "cluster.restart", .label = "restart corosync", .where = ON_NODE | IN_CLUSTER,
 .command = DO_RUN, .act = -1, .danger = DANGER_ASK, .method = "cluster.restart",
 .help = "the node leaves the quorum for a moment",
 .needs = RUN_ON_NODE | RUN_AT_NODE | RUN_CLUSTERED},
{.name = "cluster.resync", .label = "take the cluster's store", .where = ON_NODE | IN_CLUSTER,
 .command = DO_RUN, .act = -1, .method = "cluster.resync",
 .help = "replace a node's diverged store with the cluster's copy",
 .needs = RUN_TAKES | RUN_ON_NODE | RUN_AT_NODE | RUN_CLUSTERED, .synonyms = "resync"},
{.name = "cluster.recover", .label = "go on without lost stores", .where = IN_CLUSTER,
 .command = DO_RUN, .act = -1, .method = "cluster.recover",
 .help = "changes that only the lost nodes have are lost", .needs = RUN_TAKES | RUN_BY_MEMBER,
 .synonyms = "recover", .button = "Go on",
 .form = (const WireParameter[]){
     {"confirm", WIRE_TYPE_STRINGS, true, 1, 32, .label = "Nodes that are lost",
      .help = "the names of all nodes whose copy of the store is missing"},
     {.name = NULL}}},

{.name = "guest.screenshot", .label = "save a screenshot", .where = ON_GUEST, .command = DO_RUN,
 .act = -1, .method = "guest.screenshot", .params = "-H {at} guest screenshot {guest} {file}",
 .help = "save what the VM's screen shows as a PNG file",
 .needs = RUN_ON_NODE | RUN_ON_GUEST | RUN_AT_NODE | RUN_ON_VM,
 .form = (const WireParameter[]){
     {"file", WIRE_TYPE_STRING, true, 1, 4096, .label = "File", .help = "a path on this machine"},
     {.name = NULL}}},
OF_ROW("node.key.revoke", "revoke an SSH key", NONE, "node.key_remove",
       "the key can no longer log in as root", .danger = DANGER_ASK),
