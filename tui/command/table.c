#include "tui/command/table.h"
#include "tui/command/action/tasks.h"
#include "tui/command/guest/updates.h"

#include "backend/base/text.h"
#include "tui/command/action/storage_drain.h"
#include "tui/command/backup/keys.h"
#include "tui/command/backup/versions.h"
#include "tui/command/cluster/invite.h"
#include "tui/command/cluster/selftest.h"
#include "tui/command/cluster/site.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/logs.h"
#include "tui/command/guest/undo.h"
#include "tui/command/guest/why.h"
#include "tui/command/network/firewall.h"
#include "tui/command/node/report.h"
#include "tui/command/node/updates.h"
#include "tui/command/plan.h"

#include <string.h>

#include "tui/command/guest/tune.h"
#include "tui/command/install/image/build.h"
#include "tui/command/install/installer.h"
#include "tui/command/table_columns.inc"
#include "tui/command/table_groups.inc"

#define OWN_ROW(type, name, ...) {#name, WIRE_TYPE_##type, __VA_ARGS__},
#define OWN(LIST)                                                                              \
    .own = (const WireParameter[])                                                             \
    {                                                                                          \
        LIST(OWN_ROW)                                                                          \
        {                                                                                      \
            .name = NULL                                                                       \
        }                                                                                      \
    }
/* A command that shows a plan, asks for confirmation, then makes several calls. It
 * must change nothing before command_ask_to_continue(), where --plan ends it. */
#define PLANNED .confirms = true, .attended = true

/* For nouns without a show method: shows the object's row from `gantry NOUN ls`. */
#define SHOWS(what) .without = "*", OWN(NAMED), .help = "shows " what
#define POWER_CUT   "data that is not yet written to disk is lost"

#define FIREWALL_CHANGE(verb, method, ...)                                                     \
    {                                                                                          \
        "firewall", verb, command_firewall_change, method,                                     \
            .without = "client", OWN(FIREWALL_TRIAL), .confirms = true, __VA_ARGS__            \
    }

static const Command commands[] = {
    {"node", "ls", command_list, "node.list", "nodes", node_columns, .help = "lists the nodes"},
    {"node", "show", command_show, "node.show", .object = OBJECT_NODE, .optional = "node"},
    {"node", "metrics", command_node_metrics, "node.show", .optional = "node",
     .help = "prints a node's usage and problems for Prometheus"},
    {"node", "report", command_node_report, "node.show", .optional = "node",
     .help = "prints what a bug report needs to know of a node, without secrets"},
    {"node", "history", command_show, "node.history", .object = OBJECT_NODE,
     .optional = "node"},
    {"node", "syslog", command_call_and_print_text, "node.syslog", "lines", .optional = "node"},
    {"node", "log", command_node_log, "node.journal", .without = "after|before", OWN(JOURNAL),
     .optional = "node"},
    {"node", "services", command_list, "node.services", "services", .optional = "node"},
    {"node", "restart", command_node_service, "node.restart", .optional = "node"},
    {"node", "service", command_node_service, "node.service", .optional = "node"},
    {"node", "setup", command_show, "node.setup", .object = OBJECT_NODE, .optional = "node"},
    {"node", "keys", command_show, "node.keys", .object = OBJECT_NODE, .optional = "node"},
    {"node", "keyboards", command_show, "node.keyboards", .object = OBJECT_NODE},
    {"node", "password", command_node_password, "node.password", .without = "*",
     .help = "sets root's password on a node: asks for it, or reads it from standard input"},
    {"node", "zones", command_show, "node.zones", .object = OBJECT_NODE, .optional = "node"},
    {"node", "devices", command_list, "node.devices", "devices", .optional = "node"},
    {"node", "drain", command_node_drain, "node.drain", OWN(DRAIN), .at_node = true,
     .confirms = true},
    {"node", "undrain", command_node_drain, "node.undrain", OWN(DRAIN), .at_node = true,
     .confirms = true},
    {"node", "updates", command_node_updates, "node.updates", OWN(UPDATES), .optional = "node",
     .help = "lists the available updates, and says whether a reboot is needed"},
    {"node", "upgrade", command_node_upgrade, "node.upgrade", .also = "cluster.upgrade",
     OWN(UPGRADE), .optional = "node", .confirms = true,
     .help = "installs a node's updates; with --all, those of all nodes in turn"},
    {"node", "reboot", command_node_reboot, "node.reboot", OWN(DRAIN), .at_node = true,
     .confirms = true, .lengthy = true},
    {"node", "shutdown", command_node_shutdown, "node.shutdown", OWN(DRAIN), .at_node = true,
     .confirms = true, .lengthy = true},
    {"node", "unsaved", command_call_and_print_text, "node.unsaved", "text",
     .optional = "node"},
    {"node", "dismiss", command_run_method, "node.dismiss", .optional = "node"},
    {"node", "time", command_run_method, "node.time", .optional = "node"},
    {"guest", "ls", command_list, "guest.list", "guests", guest_columns, OBJECT_GUEST,
     OWN(GROUPS), .help = "lists the guests"},
    {"guest", "show", command_show, "guest.show", .object = OBJECT_GUEST, .several = true},
    {"guest", "why", command_guest_why, "guest.why", .without = "at", OWN(GUEST_WHY)},
    {"guest", "top", command_guest_top, "guest.list", "guests", top_columns, OBJECT_GUEST,
     .without = "*", .help = "lists the running guests, those that wait most first"},
    {"guest", "create", command_guest_create, "guest.create", OWN(CREATE), .creates = "guest"},
    {"guest", "start", command_run_method, "guest.start", .several = true,
     .needless = "running"},
    {"guest", "shutdown", command_run_method, "guest.shutdown", .several = true,
     .needless = "stopped"},
    {"guest", "stop", command_run_method, "guest.stop", .several = true, .needless = "stopped",
     .loses = POWER_CUT},
    {"guest", "reboot", command_run_method, "guest.reboot", .several = true,
     .needless = "stopped"},
    {"guest", "reset", command_run_method, "guest.reset", .several = true, .loses = POWER_CUT},
    {"guest", "pause", command_run_method, "guest.pause", .several = true,
     .needless = "paused"},
    {"guest", "resume", command_run_method, "guest.resume", .several = true,
     .needless = "running"},
    {"guest", "save", command_run_method, "guest.save", .several = true, .needless = "saved"},
    {"guest", "discard", command_run_method, "guest.discard", .several = true},
    {"guest", "autostart", command_run_method, "guest.autostart", .several = true},
    {"guest", "snapshot", command_run_method, "guest.snapshot", .several = true,
     .creates = "name"},
    {"guest", "rollback", command_run_method, "guest.rollback", .several = true},
    {"guest", "snapshot-delete", command_run_method, "guest.snapshot_delete", .several = true},
    {"guest", "clone", command_run_method, "guest.clone", .creates = "guest"},
    {"guest", "disk-move", command_run_method, "guest.disk_move", .several = true,
     .copies = true},
    {"guest", "disk-resize", command_run_method, "guest.disk_resize", .several = true},
    {"guest", "disk-add", command_run_method, "guest.disk_add", .creates = "disk"},
    {"guest", "disk-import", command_run_method, "guest.disk_import", .creates = "disk"},
    {"guest", "drive-add", command_run_method, "guest.drive_add", .creates = "disk"},
    {"guest", "nic-add", command_run_method, "guest.nic_add", .creates = "nic"},
    {"guest", "device-add", command_run_method, "guest.device_add", .creates = "device"},
    {"guest", "devices", command_list, "guest.devices", "devices"},
    {"guest", "pending", command_list, "guest.pending", "pending"},
    {"guest", "revert", command_run_method, "guest.revert", .optional = "items"},
    {"guest", "update", command_guest_update, "guest.update", .without = "if_possible",
     OWN(UPDATE_ARGUMENTS), .confirms = true, .several = true},
    {"guest", "update-all", command_run_method, "guest.update_all"},
    {"guest", "updates", command_guest_updates, "guest.updates", "guests", OWN(GUEST_UPDATES),
     .optional = "guests"},
    {"guest", "tune", command_guest_tune, "guest.tune", PLANNED},
    {"guest", "take", command_run_method, "guest.take", OWN(AT_NODE), .at_node = true,
     .takes_over = true},
    {"guest", "definition", command_call_and_print_text, "guest.definition", "text"},
    {"guest", "spec", command_call_and_print_text, "guest.spec", "spec"},
    {"guest", "history", command_guest_history, "guest.history", "history"},
    {"guest", "snapshots", command_list, "guest.snapshots", "snapshots"},
    {"guest", "disks", command_list, "guest.disks", "disks"},
    {"guest", "media", command_show, "guest.media", .object = OBJECT_GUEST},
    {"guest", "fields", command_show, "guest.fields", .object = OBJECT_GUEST},
    {"guest", "display", command_guest_display, "guest.display",
     .help = "opens a VM's screen in a VNC viewer of this machine"},
    {"guest", "console", command_console, "guest.console"},
    {"guest", "logs", command_guest_logs, "guest.logs", OWN(GUEST_LOGS),
     .help = "an application's output, also after its end, or a running system's journal, "
             "which needs the role admin"},
    {"guest", "processes", command_list, "guest.processes", "processes"},
    {"guest", "shell", command_console, "guest.shell"},
    {"guest", "exec", command_exec, "guest.exec", .without = "framed", OWN(EXEC),
     .several = true, .attended = true,
     .help = "runs a program in a guest, or at once in all the guests before a --"},
    {"guest", "migrate", command_guest_migrate, "guest.migrate", .without = "mode",
     OWN(MIGRATE), .several = true, .copies = true, PLANNED,
     .help = "migrates guests to another node of the cluster; shows a plan first"},
    {"guest", "recover", command_guest_recover, "guest.recover"},
    {"guest", "removal", command_guest_removal, "guest.removal", .object = OBJECT_GUEST},
    {"guest", "delete", command_guest_delete, "guest.delete"},
    {"guest", "view", command_guest_view_display, "guest.display",
     .help = "shows a VM's screen in this terminal, with its keyboard; Ctrl-] leaves"},
    {"guest", "screenshot", command_screenshot, "guest.screenshot", OWN(SCREENSHOT),
     .help = "saves what a VM's screen shows as a PNG file"},
    {"guest", "edit", command_guest_edit, "guest.define", .without = "text|digest",
     .confirms = true,
     .help = "opens a guest's libvirt XML or LXC configuration in your editor"},
    {"guest", "notes", command_guest_notes, "guest.set", .without = "*", OWN(NOTES),
     .help = "opens a guest's notes in your editor; never overwrites a concurrent change"},
    {"guest", "set", command_guest_set, "guest.set", .also = "guest.configure",
     .confirms = true,
     .help = "sets tags, notes and pool, and for admins hardware, network and log-in",
     .several = true},
    {"pool", "ls", command_pool_list, "pool.list", "pools"},
    {"pool", "show", command_show_listed_item, "pool.list", SHOWS("a pool and its guests")},
    {"pool", "add", command_run_method, "pool.add", .creates = "pool"},
    {"pool", "set", command_modify_object_settings, "pool.add",
     .help = "changes a pool's comment, privacy or quota"},
    {"pool", "usage", command_pool_usage, "pool.usage", "usage", .optional = "pool"},
    {"mapping", "ls", command_list_rows_from_given_nodes, "mapping.list", "mappings"},
    {"mapping", "show", command_show_listed_item, "mapping.list",
     SHOWS("a mapping's source on each node")},
    {"mapping", "add", command_run_method, "mapping.add", OWN(AT_NODE), .at_node = true,
     .creates = "mapping"},
    {"task", "ls", command_task_list, "task.list", "tasks", task_columns, OWN(TASK_LIST)},
    {"task", "show", command_task_show, "task.show", .object = OBJECT_TASK,
     .help = "shows a task, and the tasks that it has started"},
    {"task", "log", command_log, "task.log", OWN(LOG),
     .help = "prints a task's log; -f follows it to its end"},
    {"task", "wait", command_task_show, "task.wait", .object = OBJECT_TASK},
    {"image", "ls", command_list_rows_from_given_nodes, "image.list", "images",
     .help = "lists the images that can be downloaded by name; a guest may name one before it "
             "is downloaded"},
    {"image", "stored", command_image_list_stored, "guest.media", .columns = stored_columns,
     .help = "lists the disk images, ISOs and container templates that are on the node's "
             "storages, as STORAGE:VOLUME"},
    {"image", "show", command_show_listed_item, "image.list",
     SHOWS("an image that can be downloaded")},
    {"image", "remove", command_image_remove, "volume.delete",
     .help = "deletes an image from its storage, unless a guest needs it"},
    {"image", "get", command_run_method, "image.get", .creates = "volume"},
    {"image", "put", command_image_upload, "image.put", .without = "*", OWN(UPLOAD),
     .help = "uploads an image to a storage of the node; resumes if interrupted"},
    {"import", NULL, command_import, "import.plan", .without = "relay", OWN(IMPORT),
     .optional = "guests", PLANNED, .lengthy = true,
     .help =
         "imports guests from a file, or from a Proxmox VE or ESXi host; shows a plan first"},
    {"installer", "build", command_installer_build, OWN(INSTALLER_BUILD), .unconnected = true,
     .help = "makes a bootable image that installs Debian and Gantry on an empty server"},
    {"installer", "check", command_installer_check, OWN(INSTALLER_CHECK), .unconnected = true,
     .help = "checks the answers for an unattended installation; names the first mistake"},
    {"installer", "run", command_installer_run, OWN(INSTALLER_RUN), .optional = "disks",
     PLANNED, .unconnected = true,
     .help = "on the booted medium: installs the system; shows a plan first"},
    {"installer", "repair", command_installer_repair, OWN(INSTALLER_REPAIR), PLANNED,
     .unconnected = true,
     .help =
         "on the booted medium: renews a node's system, GRUB or password; shows a plan first"},
    {"install", NULL, command_install, OWN(INSTALL), PLANNED, .unconnected = true,
     .help = "makes a cluster of bare Debian machines, adds nodes to it, or upgrades Gantry"},
    {"export", NULL, command_export, "export.guest", .without = "relay", OWN(EXPORT),
     .attended = true},
    {"storage", "kinds", command_list_rows_from_given_nodes, "storage.kinds", "kinds"},
    {"storage", "ls", command_list, "storage.list", "storages", storage_columns},
    {"storage", "scan", command_show, "storage.scan", .object = OBJECT_STORAGE},
    {"storage", "show", command_show, "storage.show", .object = OBJECT_STORAGE},
    {"storage", "add", command_run_method, "storage.add", .creates = "storage"},
    {"storage", "set", command_storage_set, "storage.add", .without = "kind", OWN(STORAGE_SET),
     .help = "changes the given settings of a storage"},
    {"storage", "drain", command_storage_drain, "storage.drain", .without = "to",
     OWN(STORAGE_DRAIN), .confirms = true, .lengthy = true},
    {"disk", "ls", command_list, "disk.list", "disks"},
    {"disk", "show", command_show, "disk.show"},
    {"disk", "pools", command_list, "disk.list", "pools", .without = "*",
     .help = "lists the ZFS pools, volume groups, RAID arrays and btrfs file systems"},
    {"disk", "wipe", command_disk_wipe, "disk.wipe", .without = "id", OWN(DISK_WIPE)},
    {"disk", "replace", command_disk_replace, "disk.replace", .without = "id",
     .confirms = true},
    {"ceph", "status", command_ceph_status, "ceph.status"},
    {"ceph", "init", command_ceph_plan_and_apply, "ceph.init", .without = "ids",
     .optional = "disks", .confirms = true},
    {"ceph", "add", command_ceph_plan_and_apply, "ceph.add", .without = "ids",
     .optional = "disks", .confirms = true},
    {"ceph", "replace", command_ceph_plan_and_apply, "ceph.replace", .without = "ids",
     .confirms = true},
    {"volume", "ls", command_list_from_all_members, "volume.list", "volumes",
     .optional = "storage"},
    {"volume", "show", command_show_listed_item, "volume.list",
     SHOWS("a volume, and the guests that use it")},
    {"volume", "create", command_run_method, "volume.create", .creates = "volume"},
    {"volume", "set", command_run_method, "volume.resize", .without = "size", OWN(VOLUME_SET),
     .optional = "size", .help = "changes the size of a volume that no guest uses"},
    {"volume", "copy", command_run_method, "volume.copy", .creates = "volume"},
    {"volume", "snapshot", command_run_method, "volume.snapshot", .creates = "snapshot"},
    {"backup", "ls", command_list_from_all_members, "backup.list", "backups", .optional = "of"},
    {"backup", "show", command_show_listed_item, "backup.list", .without = "of|brief",
     OWN(NAMED), .help = "shows a backup"},
    {"backup", "run", command_run_method, "backup.run", .several = true, .creates = "backup",
     .remarks_tell_outcome = true},
    {"backup", "all", command_backup_all, "backup.all", .confirms = true},
    {"backup", "restore", command_backup_restore, "backup.restore", OWN(RESTORE),
     .optional = "backups", .creates = "guest", .remarks_tell_outcome = true},
    {"backup", "test", command_run_method, "backup.test", .remarks_tell_outcome = true},
    {"backup", "files", command_backup_files, "backup.files", "files",
     .without = "from|itself|pattern|cursor|once", .optional = "path"},
    {"backup", "get", command_backup_download_file, "backup.get", .without = "no_tar",
     OWN(DOWNLOAD)},
    {"backup", "find", command_backup_find, "guest.files",
     .columns = command_found_file_columns, .without = "path|from|itself|pattern|cursor",
     OWN(FIND_FILE),
     .help = "finds files by name in a guest and all its backups, deleted ones too"},
    {"backup", "versions", command_backup_versions, "guest.files",
     .columns = command_file_version_columns, .without = "path|from|itself|pattern|cursor",
     OWN(FILE_VERSIONS),
     .help = "lists the distinct versions of a file in a guest and its backups"},
    {"backup", "diff", command_backup_diff, "backup.read", .without = "once", OWN(DIFF_FILE),
     .optional = "other", .help = "shows how a text file has changed since a backup"},
    {"backup", "restore-file", command_backup_restore_file, "backup.restore_file",
     .without = "guest", OWN(RESTORE_FILE)},
    {"backup", "job-add", command_run_method, "backup.job_add", .creates = "name"},
    {"backup", "jobs", command_list_rows_from_given_nodes, "backup.jobs", "jobs"},
    {"backup", "uncovered", command_list_rows_from_given_nodes, "backup.jobs", "uncovered",
     .help = "lists the guests that no backup job covers"},
    {"backup", "copy", command_backup_all, "backup.copy", .confirms = true},
    {"backup", "copy-add", command_run_method, "backup.copy_add", .creates = "name"},
    {"backup", "copies", command_list_rows_from_given_nodes, "backup.copies", "jobs"},
    {"backup", "keys", command_list_rows_from_given_nodes, "backup.keys", "keys"},
    {"backup", "key-create", command_call_and_print_text, "backup.key_create", "file"},
    {"backup", "key-export", command_call_and_print_text, "backup.key_export", "file"},
    {"backup", "key-remove", command_backup_key_remove, "backup.key_remove", .confirms = true},
    {"backup", "restore-settings", command_backup_restore_settings, "backup.restore_settings",
     "report"},
    {"backup", "adopt", command_call_and_print_text, "backup.adopt", "report"},
    {"backup", "prune", command_backup_prune, "backup.prune", "backups", .confirms = true},
    {"snapshot", "ls", command_list_from_all_members, "snapshot.list", "snapshots",
     .optional = "of"},
    {"snapshot", "jobs", command_list_rows_from_given_nodes, "snapshot.jobs", "jobs"},
    {"snapshot", "job-add", command_run_method, "snapshot.job_add", .creates = "name"},
    {"snapshot", "job-run", command_schedule_run, "snapshot.job_run"},
    {"snapshot", "drop", command_run_method, "snapshot.drop", .several = true},
    {"notify", "ls", command_list_rows_from_given_nodes, "notify.list", "targets"},
    {"notify", "show", command_show_listed_item, "notify.list",
     SHOWS("a recipient of notifications")},
    {"notify", "add", command_run_method, "notify.add", .creates = "name"},
    {"notify", "test", command_run_method, "notify.test", .optional = "name"},
    {"notify", "set", command_modify_object_settings, "notify.add",
     .help = "changes a recipient of notifications"},
    {"schedule", "ls", command_list_rows_from_given_nodes, "schedule.list", "schedules"},
    {"schedule", "show", command_show_listed_item, "schedule.list",
     SHOWS("a schedule or a backup job, and its last result")},
    {"schedule", "add", command_run_method, "schedule.add", .creates = "name"},
    {"schedule", "run", command_schedule_run, "schedule.run"},
    {"link", "ls", command_list, "link.list", "links", link_columns},
    {"link", "show", command_show_listed_item, "link.list",
     SHOWS("a network interface of a node"), .object = OBJECT_LINK},
    {"network", "ls", command_list, "network.list", "networks",
     .help = "lists the networks of ifupdown, netplan or systemd-networkd"},
    {"network", "show", command_show_listed_item, "network.list",
     SHOWS("a network's configuration on a node")},
    {"network", "ports", command_list, "network.management", "ports",
     .help = "lists the Ethernet ports, with their link, speed and MAC address"},
    {"network", "setup", command_network_change, "network.setup", PLANNED},
    {"network", "test", command_network_test, "network.test", "checks"},
    {"network", "add", command_network_change, "network.add", PLANNED},
    {"network", "bridge", command_network_change, "network.bridge", PLANNED},
    {"network", "remove", command_network_change, "network.remove", PLANNED},
    {"network", "restore", command_network_change, "network.restore", PLANNED},
    {"network", "set", command_network_change, "network.set", PLANNED,
     .help = "changes a node's network; reverted unless confirmed over the new network"},
    {"vnet", "ls", command_list_rows_from_given_nodes, "vnet.list", "vnets"},
    {"vnet", "show", command_show_listed_item, "vnet.list",
     SHOWS("a virtual network, and its state on each node")},
    {"vnet", "add", command_run_method, "vnet.add", .creates = "vnet"},
    {"vnet", "addresses", command_list_rows_from_given_nodes, "vnet.addresses", "addresses",
     .optional = "vnet"},
    {"vnet", "forwards", command_list_rows_from_given_nodes, "vnet.forwards", "forwards",
     .optional = "vnet"},
    {"zone", "ls", command_list_rows_from_given_nodes, "zone.list", "zones"},
    {"zone", "show", command_show_listed_item, "zone.list", SHOWS("a zone and its networks")},
    {"zone", "add", command_run_method, "zone.add", .creates = "zone"},
    {"zone", "set", command_modify_object_settings, "zone.add",
     .help = "changes the given settings of a zone"},
    {"firewall", "ls", command_firewall_rules, "firewall.list", .without = "hits",
     .optional = "target",
     .help = "lists the rules of the cluster, a node, a guest or a group, with their hits"},
    {"firewall", "show", command_firewall_show, "firewall.list", .without = "hits",
     .optional = "target",
     .help = "shows a firewall's options, aliases, IP sets, groups and rules"},
    {"firewall", "status", command_list, "firewall.status", NULL, firewall_columns,
     .without = "ways",
     .help = "shows which nodes filter their own and their guests' traffic, and rules not in "
             "force"},
    FIREWALL_CHANGE("add", "firewall.add"),
    FIREWALL_CHANGE("set", "firewall.set", .optional = "rule"),
    FIREWALL_CHANGE("remove", "firewall.remove"),
    FIREWALL_CHANGE("enable", "firewall.enable"),
    FIREWALL_CHANGE("disable", "firewall.disable"),
    FIREWALL_CHANGE("option", "firewall.option"),
    FIREWALL_CHANGE("alias-add", "firewall.alias_add"),
    FIREWALL_CHANGE("alias-remove", "firewall.alias_remove"),
    FIREWALL_CHANGE("ipset-add", "firewall.ipset_add", .optional = "addresses"),
    FIREWALL_CHANGE("ipset-remove", "firewall.ipset_remove", .optional = "addresses"),
    FIREWALL_CHANGE("group-add", "firewall.group_add"),
    FIREWALL_CHANGE("group-remove", "firewall.group_remove"),
    {"firewall", "edit", command_firewall_edit, "firewall.import",
     .without = "text|partial|check|cluster_text|digest|client", OWN(FIREWALL_TRIAL),
     .confirms = true, .help = "opens a firewall's .fw file in your editor"},
    {"firewall", "import", command_firewall_import, "firewall.import",
     .without = "target|text|check|cluster_text|digest|client", OWN(FIREWALL_FILES),
     .confirms = true,
     .help =
         "replaces the rules of the cluster, nodes and guests with .fw files of Proxmox VE"},
    {"firewall", "export", command_call_and_print_text, "firewall.list", "text",
     .without = "hits", .optional = "target", .help = "prints a firewall's .fw file"},
    {"firewall", "confirm", command_firewall_confirm, "firewall.confirm", .without = "origin",
     .confirms = true, .help = "confirms a change to node rules, over a new connection"},
    {"firewall", "check", command_firewall_check, "firewall.check"},
    {"firewall", "drops", command_firewall_drops, "firewall.drops", "drops",
     OWN(FIREWALL_FOLLOW), .optional = "target"},
    {"firewall", "macros", command_list_rows_from_given_nodes, "firewall.macros", "macros"},
    {"cluster", "status", command_cluster_status, "cluster.status",
     .help = "shows the cluster: nodes, votes, links, and any problems with their remedies"},
    {"cluster", "create", command_run_method, "cluster.create", .creates = "name"},
    {"cluster", "guests", command_list_rows_from_given_nodes, "cluster.guests", "guests"},
    {"cluster", "nodes", command_list_rows_from_given_nodes, "cluster.nodes", "nodes"},
    {"cluster", "needs", command_list_rows_from_given_nodes, "cluster.needs", "needs"},
    {"cluster", "settings", command_cluster_settings, "cluster.settings_set",
     .help = "shows the cluster-wide settings, or sets SETTING=VALUE"},
    {"cluster", "console-settings", command_console_settings, "cluster.console_set",
     .without = "*", OWN(CONSOLE_SETTINGS),
     .help = "shows or sets the console's default appearance and keys for all users"},
    {"cluster", "join", command_cluster_join, "cluster.add", .without = "node", OWN(JOIN),
     PLANNED, .help = "joins nodes to the cluster of the node that -H names"},
    {"cluster", "invite", command_cluster_invite, "cluster.invite", .without = "code",
     OWN(INVITE),
     .help = "shows a one-time code with which a machine can join, and waits for the machine"},
    {"cluster", "enter", command_cluster_join_with_code, "cluster.enter", .without = "*",
     OWN(ENTER), .optional = "code", PLANNED, .lengthy = true},
    {"cluster", "device", command_cluster_quorum_device, "cluster.device_add",
     .without = "host", OWN(DEVICE), PLANNED,
     .help = "adds or removes a quorum device: an external vote for a cluster with an even "
             "number of nodes"},
    {"cluster", "link", command_cluster_link, "cluster.link_add", .without = "*", OWN(LINK),
     PLANNED, .help = "adds a link between all nodes of the cluster, or removes one"},
    {"cluster", "address", command_cluster_set_link_address, "cluster.address", PLANNED},
    {"cluster", "rename", command_cluster_rename, "cluster.rename", PLANNED,
     .help = "renames the cluster and restarts corosync on one node at a time"},
    {"cluster", "rekey", command_cluster_rekey, "cluster.rekey", .without = "*", PLANNED,
     .help = "replaces the cluster's key, so that copies of the old one no longer give access"},
    {"cluster", "shutdown", command_cluster_shutdown, "cluster.shutdown", .confirms = true,
     .lengthy = true},
    {"cluster", "test", command_cluster_test, "cluster.test", .confirms = true,
     .lengthy = true},
    {"cluster", "remove", command_cluster_remove, "cluster.remove"},
    {"cluster", "balance", command_rebalance, "cluster.balance", .confirms = true},
    {"cluster", "sites", command_list_rows_from_given_nodes, "cluster.sites", "sites"},
    {"cluster", "site-show", command_site_show, "cluster.site_show", "guests"},
    {"cluster", "site-rm", command_run_method, "cluster.site_remove"},
    {"cluster", "site-test", command_site_test, "cluster.site_test"},
    {"cluster", "site-recover", command_site_recover, "cluster.site_recover"},
    {"ha", "ls", command_list_rows_from_given_nodes, "ha.list", "guests"},
    {"ha", "show", command_show_listed_item, "ha.list",
     SHOWS("a guest's high-availability settings and state")},
    {"ha", "watchdogs", command_list, "ha.list", "watchdogs",
     .help = "shows each node's watchdogs, and which of them are armed"},
    {"ha", "add", command_run_method, "ha.add", .several = true},
    {"ha", "set", command_run_method, "ha.set", .several = true},
    {"ha", "remove", command_run_method, "ha.remove", .several = true},
    {"ha", "freeze", command_ha_freeze, "ha.freeze"},
    {"ha", "preview", command_ha_preview, "ha.preview", "nodes", .optional = "node"},
    {"rule", "ls", command_list_rows_from_given_nodes, "rule.list", "rules"},
    {"rule", "show", command_show_listed_item, "rule.list",
     SHOWS("a rule, and whether it is satisfied")},
    {"rule", "mend", command_rebalance, "rule.mend", .confirms = true},
    {"rule", "move", command_rebalance, "rule.move", .confirms = true},
    {"replica", "ls", command_list_rows_from_given_nodes, "replica.list", "replicas"},
    {"replica", "test", command_replica_test, "replica.test", OWN(REPLICA_TEST),
     .at_node = true, .takes_over = true, .remarks_tell_outcome = true},
    {"replica", "show", command_show_listed_item, "replica.list", SHOWS("a guest's replicas")},
    {"event", "ls", command_list, "event.list", "events", event_columns},
    {"event", "watch", command_events, "watch.open", NULL, event_columns, .without = "*",
     .help = "prints events as they happen, until interrupted"},
    {"alarm", "ls", command_list, "alarm.list", "alarms", alarm_columns},
    {"problem", "ls", command_list, "problem.list", "problems"},
    {"doctor", "accept", command_doctor_accept, "doctor.accept"},
    {"doctor", "accepted", command_list_rows_from_given_nodes, "doctor.accepted", "accepted"},
    {"doctor", "revoke", command_run_method, "doctor.revoke"},
    {"doctor", NULL, command_doctor, "doctor.check", OWN(DOCTOR), .optional = "node",
     .help = "checks all nodes for faults and risky settings, and prints the remedies"},
    {"undo", NULL, command_undo, "undo.run", .without = "*", OWN(UNDO_ARGUMENTS),
     .optional = "guest", PLANNED,
     .help = "takes back your last change, or a guest's; shows a plan first"},
    {"redo", NULL, command_redo, "undo.run", .without = "*", OWN(REDO_ARGUMENTS),
     .optional = "guest", PLANNED,
     .help = "takes back your last undo, or a guest's; shows a plan first"},
    {"token", "ls", command_list_rows_from_given_nodes, "token.list", "tokens"},
    {"token", "show", command_show_listed_item, "token.list",
     SHOWS("a token, without its secret")},
    {"user", "ls", command_list_rows_from_given_nodes, "user.list", "users"},
    {"user", "show", command_show_listed_item, "user.list",
     SHOWS("a user, with roles and SSH keys")},
    {"role", "ls", command_list_rows_from_given_nodes, "role.list", "roles"},
    {"role", "show", command_show_listed_item, "role.list",
     SHOWS("a user's or a group's cluster-wide role")},
    {"audit", "ls", command_audit, "audit.list", "entries"},
    {"api", "status", command_list, "api.status", NULL, api_columns,
     .help = "shows which nodes serve Proxmox VE's API, with address and fingerprint"},
    {"api", "enable", command_api_switch, "api.enable", NULL, api_columns,
     .help = "switches Proxmox VE's API over HTTPS on, on all nodes"},
    {"api", "disable", command_api_switch, "api.disable", NULL, api_columns,
     .help = "switches Proxmox VE's API over HTTPS off, on all nodes"},
    {"api", NULL, command_api, OWN(API), .optional = "params",
     .help = "calls METHOD with the parameters of a JSON object, and prints the result"},
    {"whoami", NULL, command_whoami, .columns = whoami_columns,
     .help = "prints your user name and role, as the agent sees them"},
    {NULL}};

static const Command *find_command(const Command *table, const char *noun, const char *verb)
{
    for (const Command *c = table; c->noun; c++)
        if (strcmp(c->noun, noun) == 0 && (!c->verb || g_strcmp0(c->verb, verb) == 0))
            return c;
    return NULL;
}

static void append_parameters_except(GArray *all, const WireParameter *rows,
                                     const char *without)
{
    g_auto(GStrv) left_out = g_strsplit(without ? without : "", "|", -1);
    for (; rows && rows->name && g_strcmp0(without, "*") != 0; rows++)
        if (!g_strv_contains((const char *const *)left_out, rows->name) &&
            !wire_parameters_find((gpointer)all->data, rows->name))
            g_array_append_val(all, *rows);
}

/* --node does not apply if the answer is cluster-wide or a guest or task determines the
 * node. */
static gboolean accepts_node_option(const WireMethod *method, const WireParameter *parameters)
{
    for (const WireParameter *p = parameters; p->name; p++)
        if (g_str_equal(p->name, "node") ||
            (p->required && (p->type == WIRE_TYPE_GUEST || p->type == WIRE_TYPE_TASK)))
            return FALSE;
    return !method || !(method->stored || method->documents);
}

CommandColumn *command_columns_for_rpc_result(const WireMethod *method, const char *key)
{
    const WireList *list = method->lists;
    while (list && list->key && g_strcmp0(list->key, key) != 0)
        list++;
    if (!list || !list->key)
        return NULL;

    GArray *columns = g_array_new(TRUE, FALSE, sizeof(CommandColumn));
    for (const WireField *field = list->fields; field->name; field++)
        if (field->heading)
            g_array_append_vals(columns,
                                &(CommandColumn){.key = field->name,
                                                 .heading = field->heading,
                                                 .as = field->as},
                                1);
    return (gpointer)g_array_free(columns, FALSE);
}

static void add_cli_command_to_table(GArray *table, Command command)
{
    static const WireParameter yes[] = {CONFIRM(OWN_ROW){.name = NULL}};
    static const WireParameter groups[] = {GROUPS(OWN_ROW){.name = NULL}};
    static const WireParameter node[] = {AT_NODE(OWN_ROW){.name = NULL}};

    const WireMethod *method = command_find_rpc_method(&command);
    GArray *all = g_array_sized_new(TRUE, FALSE, sizeof(WireParameter), 1);
    append_parameters_except(all, method ? method->parameters : NULL, command.without);
    append_parameters_except(
        all, command.also ? wire_method_find(command.also)->parameters : NULL, NULL);
    append_parameters_except(all, command.own, NULL);
    if (command.several && !wire_parameters_find((gpointer)all->data, "pool"))
        append_parameters_except(all, groups, NULL);
    command.at_node |= !command.unconnected && accepts_node_option(method, (gpointer)all->data);
    append_parameters_except(all, command.at_node ? node : NULL, NULL);
    /* A command that needs a typed name or shows what it would delete has its own
     * confirmation. */
    if (method && !command.loses && !command.confirms &&
        !wire_parameter_find(method, "confirm"))
        command.loses = method->loses;
    append_parameters_except(all, command.confirms || command.loses ? yes : NULL, NULL);
    command.plan = plan_choose_kind(&command, (gpointer)all->data);
    plan_add_option(command.plan, all);
    command.parameters = (gpointer)g_array_free(all, FALSE);
    if (method && !command.columns)
        command.columns = command_columns_for_rpc_result(method, command.key);
    if (method && !command.help)
        command.help = method->help;
    g_array_append_val(table, command);
}

/* A method marked as a command in the method table needs no entry here. */
static void add_commands_for_rpc_methods(GArray *table, const char *noun)
{
    const size_t length = strlen(noun);
    for (const WireMethod *method = wire_method_get_all(); method->name; method++) {
        if (!method->command || strncmp(method->name, noun, length) != 0 ||
            method->name[length] != '.')
            continue;

        g_autofree char *verb = g_strdelimit(g_strdup(method->name + length + 1), "_", '-');
        if (!find_command(commands, noun, verb))
            add_cli_command_to_table(table, (Command){noun, g_intern_string(verb),
                                                      command_run_method, method->name});
    }
}

/* Adds a copy of each "guest" command for one guest type, except for the verbs in `never`. */
static void add_guest_type_commands(GArray *table, const char *type, const char *never)
{
    g_autoptr(json_t) facts = json_pack("{s:s,s:s}", "type", type, "running", type);
    g_auto(GStrv) left_out = g_strsplit(never, " ", -1);
    for (guint i = 0, count = table->len; i < count; i++) {
        Command command = g_array_index(table, Command, i);
        if (!g_str_equal(command.noun, "guest") ||
            g_strv_contains((const char *const *)left_out, command.verb))
            continue;

        GArray *all = g_array_sized_new(TRUE, FALSE, sizeof(WireParameter), 1);
        for (const WireParameter *p = command.parameters; p->name; p++)
            if (wire_parameter_condition_holds(p, facts) && !g_str_equal(p->name, "type"))
                g_array_append_val(all, *p);
        command.parameters = (gpointer)g_array_free(all, FALSE);
        command.noun = command.type = type;
        g_array_append_val(table, command);
    }
}

static gpointer build_command_table(gpointer unused)
{
    GArray *table = g_array_new(TRUE, FALSE, sizeof(Command));
    for (const Command *c = commands; c->noun; c++) {
        add_cli_command_to_table(table, *c);
        if (g_strcmp0(c[1].noun, c->noun) != 0)
            add_commands_for_rpc_methods(table, c->noun);
    }

    add_guest_type_commands(table, "vm", "recover shell");
    add_guest_type_commands(table, "ct",
                            "recover reset save discard nmi sendkey view display screenshot "
                            "disk-import disk-set drive-add insert eject enroll-keys");
    return g_array_free(table, FALSE);
}

const Command *command_table(void)
{
    static GOnce once = G_ONCE_INIT;
    return g_once(&once, build_command_table, NULL);
}

const CommandGroup *command_get_group(const char *noun, guint index)
{
    if (text_is_any(noun, "vm", "ct"))
        noun = "guest";

    for (const CommandGroup *group = verb_groups; group->noun; group++)
        if (g_str_equal(group->noun, noun) && index-- == 0)
            return group;
    return NULL;
}

const WireMethod *command_find_rpc_method(const Command *command)
{
    return command->method ? wire_method_find(command->method) : NULL;
}

char *command_name(const Command *command)
{
    return g_strjoin(" ", command->noun, command->verb, NULL);
}

gboolean command_can_detach(const Command *command)
{
    if (command->run == command_schedule_run)
        return TRUE;
    return command->method && command_find_rpc_method(command)->task && !command->attended;
}

const Command *command_find(const char *noun, const char *verb)
{
    return find_command(command_table(), noun, verb);
}
