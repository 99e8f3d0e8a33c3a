/* Storages: /nodes/{node}/storage. */
#include "agent/proxmox/routes/route.h"
#include "backend/base/error_reason.h"
#include "backend/base/wait.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/storage_kinds.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

#define BACKUPS "backup/"

enum { MEASURE_SECONDS = 3, POLL_US = 100000 };

/* Proxmox's name for each kind of storage, and its allowed content. */
#define KIND(name, words, theirs, content) {#name, theirs, content},
static const struct {
    const char *type, *theirs, *content;
} kinds[] = {WIRE_STORAGE_KINDS(KIND)};

json_t *proxmox_storage_json(const json_t *storage, const json_t *definitions,
                             const json_t *stated)
{
    const StorageItem item = storage_item(storage);
    static const ProxmoxField fields[] = {{"storage", "id"},
                                          {"total", "total"},
                                          {"shared", "shared", PROXMOX_BIT},
                                          {"used", "used"},
                                          PROXMOX_FIELDS_END};

    const char *type = WIRE_OR(item, type, "");
    gboolean available = g_strcmp0(item.state, "available") == 0;
    json_t *made = json_pack("{s:s,s:s,s:i,s:i,s:i,s:i,s:i,s:I}", "type", type, "content",
                             "images", "active", available, "enabled", 1, "shared", 0, "total",
                             0, "used", 0, "avail", (json_int_t)(item.total - item.used));
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (strcmp(kinds[i].type, type) == 0) {
            json_object_set_new(made, "type", json_string(kinds[i].theirs));
            json_object_set_new(made, "content", json_string(kinds[i].content));
        }

    const char *name = WIRE_OR(item, id, "");
    (void)json_object_set_new(
        made, "content", proxmox_storage_content_types(json_object_get(definitions, name)));
    (void)json_object_set(made, "content",
                          proxmox_prefer_saved_api_param(json_object_get(stated, name),
                                                         "content",
                                                         json_object_get(made, "content")));

    proxmox_add_translated_fields(made, storage, fields);
    if (item.total > 0)
        json_object_set_new(made, "used_fraction",
                            json_real((double)item.used / (double)item.total));
    return made;
}

static gboolean matches_filter(const ProxmoxCall *call, PveStorage storage)
{
    const char *name = call->args.storage;
    g_auto(GStrv) contents = g_strsplit(storage.content, ",", -1);
    STRINGS_EACH (wanted, call->args.contents)
        if (!g_strv_contains((const char *const *)contents, wanted))
            return FALSE;
    return (!name || strcmp(storage.storage, name) == 0) &&
           (!call->args.enabled || storage.enabled);
}

/* Returns the name of a storage that the node should have, but does not list; or NULL. */
static const char *find_unmeasured_storage(const ProxmoxCall *call, StorageListReply reply)
{
    JSON_MEMBERS (name, definition, reply.definitions) {
        const json_t *nodes = json_object_get(definition, "nodes");
        if (nodes && !wire_array_has(nodes, call->node))
            continue;
        if (!wire_array_find(reply.storages, "id", name))
            return name;
    }
    return NULL;
}

/* A node answers without a new storage that it is still measuring, if that is slow. */
static json_t *list_storages_when_ready(const ProxmoxCall *call, GError **error)
{
    for (Waiter waiter = waiter_with_retry_timeout(NULL, MEASURE_SECONDS, POLL_US);;) {
        g_autoptr(json_t) listed = proxmox_call_gantryd(call, "storage.list", NULL, error);
        const char *lacking = find_unmeasured_storage(call, storage_list_reply(listed));
        if (lacking && wait_before_retry(&waiter))
            continue;

        if (lacking)
            proxmox_warn(call, "storage %s is left out: %s has not measured it yet", lacking,
                         call->node);
        return g_steal_pointer(&listed);
    }
}

/* With a target, lists only the storages that both nodes share. */
static json_t *list_storages(const ProxmoxCall *call, GError **error)
{
    const ProxmoxCall there =
        proxmox_call_on_node(call, WIRE_OR(call->args, target, call->node));
    gboolean both =
        !g_str_equal(there.node, call->node) && !g_str_equal(there.node, "localhost");
    g_autoptr(json_t) theirs = NULL;
    if (both)
        theirs = proxmox_rpc_get_result_field(&there, "storage.list", NULL, "storages", error);
    if (*error)
        return NULL;

    g_autoptr(json_t) listed = list_storages_when_ready(call, error);
    if (!listed)
        return NULL;
    g_autoptr(json_t) stated = proxmox_read_saved_api_params(call, "/storage");

    const StorageListReply reply = storage_list_reply(listed);
    json_t *made = reply.storages ? json_array() : NULL;
    WIRE_EACH (storage_item, storage, reply.storages) {
        g_autoptr(json_t) one = proxmox_storage_json(storage.json, reply.definitions, stated);
        const json_t *same = wire_array_find(theirs, "id", WIRE_OR(storage, id, ""));
        if (matches_filter(call, pve_storage(one)) && (!both || storage_item(same).shared))
            json_array_append(made, one);
    }
    return made;
}

/* Returns the given member of each object; the strings are borrowed. */
static GPtrArray *collect_strings_by_json_key(const json_t *objects, const char *member)
{
    GPtrArray *texts = g_ptr_array_new();
    JSON_EACH (object, objects)
        g_ptr_array_add(texts, (gpointer)(gintptr)wire_get_string(object, member, ""));
    return texts;
}

json_t *proxmox_storage_find(const ProxmoxCall *call, const json_t *all, GError **error)
{
    const char *name = call->args.storage;
    if (!all || wire_array_find(all, "storage", name))
        return json_incref(wire_array_find(all, "storage", name));

    g_autoptr(json_t) storages =
        proxmox_rpc_get_result_field(call, "storage.list", NULL, "storages", NULL);
    g_autoptr(GPtrArray) names = collect_strings_by_json_key(storages, "id");
    g_autofree char *advice = volume_name_suggest_storages(name, names);
    return wire_fail_reason_null(error, WIRE_REASON_NO_SUCH_STORAGE, WIRE_ERROR_NOT_FOUND,
                                 "storage", "storage '%s' does not exist on this node: %s",
                                 name, advice);
}

static json_t *show_status(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = list_storages(call, error);
    return proxmox_storage_find(call, all, error);
}

/* ---- volumes ---- */

static void add_owner_vmid(json_t *made, const char *guest)
{
    GuestKind kind;
    int number;
    if (guest_id_parse(guest, &kind, &number))
        wire_set_integer(made, "vmid", number);
}

/* A backup that is known to be damaged has failed, whether or not a verification found that. */
static void add_verification(json_t *made, BackupItem backup)
{
    const char *state =
        text_is_any(backup.state, "damaged", "unreadable") ? "failed" : backup.checked;
    if (!state)
        return;

    json_object_set_new(made, "verification",
                        json_pack("{s:s,s:s}", "state", state, "upid",
                                  wire_get_string(backup.json, "checked_by", "")));
}

/* A backup is named as in Proxmox Backup Server: local:backup/vm/100/2026-01-31T12:00:00Z. A
 * vzdump archive is named by its file. */
static json_t *backup_to_json(const ProxmoxCall *call, BackupItem backup)
{
    static const ProxmoxField fields[] = {{"size", "size"},
                                          {"ctime", "time", PROXMOX_WHOLE},
                                          {"notes", "notes"},
                                          {"protected", "protected", PROXMOX_FLAG},
                                          PROXMOX_FIELDS_END};

    gboolean container = g_str_has_prefix(WIRE_OR(backup, guest, backup.id), "ct/");
    const char *ending = g_str_has_prefix(backup.id, "vzdump-") ? strchr(backup.id, '.') : NULL;
    const char *format = container ? "pbs-ct" : "pbs-vm";

    json_t *made = json_pack("{s:o,s:s,s:s,s:s}", "volid",
                             json_sprintf("%s:" BACKUPS "%s", call->args.storage, backup.id),
                             "content", "backup", "format", ending ? ending + 1 : format,
                             "subtype", container ? "lxc" : "qemu");
    proxmox_add_translated_fields(made, backup.json, fields);
    add_owner_vmid(made, WIRE_OR(backup, guest, NULL));
    add_verification(made, backup);
    return made;
}

/* A kind of storage that holds no backups has none, and so has a user who may see none. */
static json_t *find_backups(const ProxmoxCall *call, GError **error)
{
    g_autofree char *number = NULL;
    if (call->args.vmid)
        number = g_strdup_printf("%d", (int)call->args.vmid);

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) backups = proxmox_rpc_get_result_field(
        call, "backup.list",
        json_pack("{s:s,s:s*}", "storage", call->args.storage, "of", number), "backups",
        &failure);
    if (failure && wire_error_reason(failure) != WIRE_REASON_NO_SUCH_STORAGE &&
        wire_error_code(failure) != WIRE_ERROR_NOT_ALLOWED)
        return wire_pass_null(error, &failure);

    json_t *made = json_array();
    WIRE_EACH (backup_item, backup, backups)
        if (!g_str_has_prefix(backup.id, RECOVERY_MARK_PREFIX))
            json_array_append_new(made, backup_to_json(call, backup));
    return made;
}

/* Proxmox lists a disk image ending in .img as iso content, Gantry as import. */
static char *to_proxmox_volume_name(const char *ours, const char **content)
{
    if (!g_str_has_prefix(ours, "import/") || !g_str_has_suffix(ours, ".img"))
        return proxmox_volume_translate_name(ours, TRUE, content);
    *content = "iso";
    return g_strconcat("iso", strchr(ours, '/'), NULL);
}

/* Converts a Proxmox volume name to Gantry's. shown: a storage.show result, or NULL. A Proxmox
 * name that two files share selects neither; Gantry's names distinguish them. */
static char *gantry_volume_name(const json_t *shown, const char *theirs, GError **error)
{
    const char *unused;
    if (volume_name_get_vmid_from_dir(theirs))
        return g_strdup(theirs);

    const json_t *volumes = storage_show_result(shown).volumes;
    if (g_str_has_prefix(theirs, "iso/") && g_str_has_suffix(theirs, ".img")) {
        g_autofree char *import = g_strconcat("import", strchr(theirs, '/'), NULL);
        if (wire_array_find(volumes, "name", import))
            return g_steal_pointer(&import);
    }

    g_autofree char *ours = proxmox_volume_translate_name(theirs, FALSE, &unused);
    g_autoptr(GPtrArray) names = collect_strings_by_json_key(volumes, "name");
    return g_strdup(
        volume_name_find_unique_match(ours, names, g_str_equal(ours, theirs), error));
}

char *proxmox_volume_resolve_id(const ProxmoxCall *call, const char *id, GError **error)
{
    g_auto(GStrv) halves = g_strsplit(id, ":", 2);
    if (g_strv_length(halves) < 2)
        return g_strdup(id);
    g_autoptr(json_t) shown = proxmox_call_gantryd(
        call, "storage.show", json_pack("{s:s}", "storage", halves[0]), NULL);
    g_autofree char *ours = gantry_volume_name(shown, halves[1], error);
    return ours ? g_strconcat(halves[0], ":", ours, NULL) : NULL;
}

/* Proxmox derives the format of a CD, a template or a snippet from its content type. Returns
 * NULL to keep the detected format. */
static const char *proxmox_format_of_volume(const char *name, const char *content,
                                            const char *found)
{
    static const char *const archives[][2] = {{".tar.gz", "tgz"},
                                              {".tar.xz", "txz"},
                                              {".tar.zst", "tzst"},
                                              {".tar.bz2", "tbz2"},
                                              {".tar", "tar"}};

    for (size_t i = 0; g_str_equal(content, "vztmpl") && i < G_N_ELEMENTS(archives); i++)
        if (g_str_has_suffix(name, archives[i][0]))
            return archives[i][1];
    if (g_str_equal(content, "images") && g_str_equal(found, "iso"))
        return "raw"; /* a VM disk with ISO 9660 content is still a raw disk */
    return g_str_equal(content, "iso")        ? "iso"
           : g_str_equal(content, "snippets") ? "snippet"
                                              : NULL;
}

static json_t *volume_to_json(const ProxmoxCall *call, VolumeItem volume)
{
    static const ProxmoxField fields[] = {
        {"format", "format"},   {"size", "size"},
        {"used", "allocation"}, {"ctime", "modified", PROXMOX_WHOLE},
        {"parent", "backing"},  PROXMOX_FIELDS_END};

    gboolean tree = strcmp(volume.format, "tree") == 0;
    const char *content = tree ? "rootdir" : "images";
    g_autofree char *name = to_proxmox_volume_name(volume.name, &content);
    g_autofree char *id = g_strdup_printf("%s:%s", call->args.storage, name);
    json_t *made =
        json_pack("{s:o,s:s}", "volid", wire_json_string_new(id), "content", content);
    proxmox_add_translated_fields(made, volume.json, fields);

    /* Only a guest's disk is listed with its virtual size. Terraform compares the size of a
     * downloaded file with the URL's, and replaces file and VM if they differ. */
    gint64 file_size = wire_get_integer(volume.json, "file_size", 0);
    if (file_size > 0 && !proxmox_word_is_one_of(content, "images|rootdir"))
        wire_set_integer(made, "size", file_size);

    wire_set_nonempty_string(made, "format",
                             proxmox_format_of_volume(name, content, volume.format));
    add_owner_vmid(made, volume.owner);
    return made;
}

static json_t *query_storage(const ProxmoxCall *call, GError **error)
{
    return proxmox_call_gantryd(call, "storage.show",
                                json_pack("{s:s}", "storage", call->args.storage), error);
}

static json_t *list_storage_content(const ProxmoxCall *call, GError **error)
{
    const char *wanted = call->args.content;
    gint64 guest = call->args.vmid;
    g_autoptr(json_t) found = query_storage(call, error), all = json_array();
    if (!found)
        return NULL;

    const StorageShowResult shown = storage_show_result(found);
    if (shown.more)
        proxmox_warn(call, "storage %s has more volumes than are listed", call->args.storage);
    WIRE_EACH (volume_item, volume, shown.volumes) {
        if (wire_get_boolean(volume.json, "damaged", FALSE))
            proxmox_warn(call, "%s:%s is damaged or cannot be opened", call->args.storage,
                         volume.name);
        json_array_append_new(all, volume_to_json(call, volume));
    }

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) backups = NULL;
    if (!wanted || g_str_equal(wanted, "backup"))
        backups = find_backups(call, &failure);
    if (failure && wanted)
        return wire_pass_null(error, &failure);
    if (failure)
        proxmox_warn(call, "the backups are left out: %s", failure->message);
    json_array_extend(all, backups);

    json_t *made = json_array();
    WIRE_EACH (pve_volume, one, all)
        if ((!wanted || strcmp(wanted, one.content) == 0) && (!guest || guest == one.vmid))
            json_array_append(made, one.json);
    return made;
}

/* Returns {volume}, such as "local:a.qcow2", without its optional storage prefix. */
static const char *requested_volume_name(const ProxmoxCall *call)
{
    const char *id = call->args.volume;
    const char *storage = call->args.storage;
    size_t length = strlen(storage);
    return g_str_has_prefix(id, storage) && id[length] == ':' ? id + length + 1 : id;
}

/* Returns the volume's path as a new string, or NULL. Only an admin gets a device's path. */
static json_t *resolve_volume_path(const ProxmoxCall *call, StorageItem storage,
                                   const char *name, const char *format)
{
    const char *kind = WIRE_OR(storage, type, "");
    const char *root = WIRE_OR(storage, path, "");
    gboolean subvolume = g_str_equal(kind, "btrfs") && g_str_has_prefix(name, "images/") &&
                         !volume_name_get_vmid_from_dir(name) && !strchr(name, '.');
    if (*root == '/')
        return json_sprintf("%s/%s%s", root, name, subvolume ? "/disk.raw" : "");

    g_autoptr(json_t) settings =
        proxmox_call_gantryd(call, "storage.settings",
                             json_pack("{s:s}", "storage", WIRE_OR(storage, id, "")), NULL);
    if (!settings)
        return NULL;

    const SettingsReply definition = settings_reply(settings);
    const char *pool = WIRE_OR(definition, pool, "rbd");
    if (proxmox_word_is_one_of(kind, "lvm|lvmthin"))
        return json_sprintf("/dev/%s/%s", definition.group, name);
    if (g_str_equal(kind, "zfs"))
        return json_sprintf("%s/%s/%s", g_str_equal(format, "tree") ? "" : "/dev/zvol", pool,
                            name);
    if (g_str_equal(kind, "rbd"))
        return json_sprintf("rbd:%s/%s:conf=%s:id=%s", pool, name,
                            WIRE_OR(definition, config, "/etc/ceph/ceph.conf"),
                            WIRE_OR(definition, user, "admin"));
    return NULL;
}

static json_t *show_volume(const ProxmoxCall *call, GError **error)
{
    const char *name = requested_volume_name(call), *storage = call->args.storage;
    g_autoptr(json_t) found = query_storage(call, error);
    if (!found)
        return NULL;
    g_autofree char *ours = gantry_volume_name(found, name, error);
    if (!ours)
        return NULL;

    g_autofree char *id = g_strdup_printf("%s:%s", storage, name);
    const StorageShowResult shown = storage_show_result(found);
    const json_t *listed = wire_array_find(shown.volumes, "name", ours);
    g_autoptr(json_t) backups = NULL;
    if (!listed && g_str_has_prefix(name, BACKUPS)) {
        backups = find_backups(call, error);
        if (!backups)
            return NULL;
    }

    json_t *one = listed ? volume_to_json(call, volume_item(listed))
                         : json_incref(wire_array_find(backups, "volid", id));
    if (!one)
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "volume",
                                    "volume '%s' does not exist", id);

    g_autofree char *dump = !listed && g_str_has_prefix(name, BACKUPS "vzdump-")
                                ? g_strconcat("dump/", name + strlen(BACKUPS), NULL)
                                : NULL;
    json_t *path = resolve_volume_path(call, storage_item(shown.storage), dump ? dump : ours,
                                       pve_volume(one).format);
    (void)json_object_set_new(one, "path", path);
    if (!json_object_get(one, "used")) /* what a backup shares with others is not known */
        (void)json_object_set(one, "used", json_object_get(one, "size"));
    return one;
}

/* A copy on shared storage is on every node; Gantry sends no volume without its guest. */
static gboolean check_copy_reaches_node(const ProxmoxCall *call, const char *storage,
                                        GError **error)
{
    const char *node = wire_get_string(call->params, "target_node", call->node);
    if (text_is_any(node, call->node, "localhost"))
        return TRUE;

    const ProxmoxCall there = proxmox_call_on_node(call, node);
    g_autoptr(json_t) storages =
        proxmox_rpc_get_result_field(&there, "storage.list", NULL, "storages", error);
    if (!storages)
        return FALSE;

    if (storage_item(wire_array_find(storages, "id", storage)).shared)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "target_node",
                           "%s does not share the storage %s: copy to a shared storage, or "
                           "attach the volume to a guest and migrate that",
                           node, storage);
}

/* The target is [STORAGE:][VMID/]NAME[.FORMAT]. */
static json_t *copy_volume(const ProxmoxCall *call, GError **error)
{
    enum { STORAGE = 1, FOLDER, NAME, FORMAT };
    g_auto(GStrv) parts = g_regex_split_simple("\\A((?:[^:/]+(?=:))?):?((?:[0-9]{3,9}(?=/))?)/"
                                               "?([^:/]+?)(?:\\.(?=raw\\z|qcow2\\z)|\\z)",
                                               call->args.target, 0, 0);
    if (g_strv_length(parts) <= FORMAT)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "target",
                                    "'%s' is not a volume such as local:100/vm-100-disk-1.raw",
                                    call->args.target);

    const char *storage = *parts[STORAGE] ? parts[STORAGE] : call->args.storage;
    if (!check_copy_reaches_node(call, storage, error))
        return NULL;

    g_autofree char *id =
        g_strdup_printf("%s:%s", call->args.storage, requested_volume_name(call));
    g_autofree char *volume = proxmox_volume_resolve_id(call, id, error);
    if (!volume)
        return NULL;

    json_t *params =
        json_pack("{s:s,s:s,s:s}", "volume", volume, "storage", storage, "name", parts[NAME]);
    wire_set_nonempty_string(params, "format", parts[FORMAT]);
    if (*parts[FOLDER])
        wire_set_integer(params, "folder", g_ascii_strtoll(parts[FOLDER], NULL, 10));
    return proxmox_start_task(call, "volume.copy", params, NULL, error);
}

/* Deletes a CD, template, image or snippet, and waits: Terraform writes a file of the same name
 * once the call returns. It never ejects a CD first, and a missing file counts as deleted. */
static json_t *delete_file(const ProxmoxCall *call, const char *name, const char *volume,
                           GError **error)
{
    g_autoptr(json_t) answer = query_storage(call, error);
    if (!answer)
        return NULL;

    const StorageShowResult shown = storage_show_result(answer);
    if (!shown.more && !wire_array_find(shown.volumes, "name", strchr(volume, ':') + 1))
        return proxmox_start_task_sequence(call, NULL, "volume.delete", error);

    json_t *params =
        json_pack("{s:s,s:s,s:b}", "volume", volume, "confirm", volume, "inserted", TRUE);
    g_autoptr(json_t) started = proxmox_call_gantryd(call, "volume.delete", params, error);
    if (!started)
        return NULL;

    json_decref(proxmox_await_task(call, started, error));
    if (*error)
        return NULL;
    return proxmox_result_to_upid(call, "volume.delete", name, started);
}

/* Deletes a volume, unless it is a disk in use. A backup is deleted without a task. */
static json_t *delete_volume(const ProxmoxCall *call, GError **error)
{
    const char *name = requested_volume_name(call), *storage = call->args.storage;
    if (g_str_has_prefix(name, BACKUPS))
        return proxmox_rpc_discard_result(
            call, "backup.delete",
            json_pack("{s:s,s:s}", "backup", name + strlen(BACKUPS), "storage", storage),
            error);

    g_autofree char *id = g_strdup_printf("%s:%s", storage, name);
    g_autofree char *volume = proxmox_volume_resolve_id(call, id, error);
    if (!volume || !proxmox_eject_cloudinit_iso(call, id, error))
        return NULL;

    if (g_regex_match_simple("^(iso|vztmpl|import|snippets)/", name, 0, 0))
        return delete_file(call, name, volume, error);
    return proxmox_start_task(call, "volume.delete",
                              json_pack("{s:s,s:s}", "volume", volume, "confirm", volume), name,
                              error);
}

static const ProxmoxParameter content_parameters[] = {
    {"content", PROXMOX_STRING, .max = 32}, PROXMOX_VMID("vmid", FALSE), PROXMOX_END};
static const ProxmoxParameter copy_parameters[] = {
    {"target", PROXMOX_STRING, TRUE, .min = 1, .max = 256, .maps_to = "name"},
    {"target_node", PROXMOX_STRING, .min = 1, .max = 63},
    PROXMOX_END};
static const ProxmoxParameter delete_parameters[] = {
    {"delay", PROXMOX_INTEGER, .min = 1, .max = 30, .ignored = TRUE}, PROXMOX_END};
static const ProxmoxParameter list_parameters[] = {
    {"content", PROXMOX_LIST},
    {"enabled", PROXMOX_BOOLEAN},
    {"format", PROXMOX_BOOLEAN, .ignored = TRUE},
    {"storage", PROXMOX_STRING, .min = 1, .max = 256},
    {"target", PROXMOX_STRING, .min = 1, .max = 63},
    PROXMOX_END};

const ProxmoxRoute proxmox_rows_storage[] = {
    {"GET", "/nodes/{node}/storage", list_parameters, .answer = list_storages,
     .help = "the storages of a node"},
    {"GET", "/nodes/{node}/storage/{storage}/status", .answer = show_status,
     .help = "a storage's status"},
    {"GET", "/nodes/{node}/storage/{storage}/content", content_parameters,
     .answer = list_storage_content, .help = "the volumes of a storage"},
    {"GET", "/nodes/{node}/storage/{storage}/content/{volume*}", .answer = show_volume,
     .help = "a volume"},
    {"POST", "/nodes/{node}/storage/{storage}/content/{volume*}", copy_parameters,
     .answer = copy_volume, .help = "copies a volume that no guest uses"},
    {"DELETE", "/nodes/{node}/storage/{storage}/content/{volume*}", delete_parameters,
     .answer = delete_volume, .help = "deletes a volume or a backup"},
    {.verb = NULL},
};
