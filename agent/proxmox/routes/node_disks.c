/* A node's disks: /nodes/{node}/disks. */
#include "agent/proxmox/routes/row.h"
#include "backend/disk/layout.h"

#include <string.h>

#define DISKS_PATH "/nodes/{node}/disks"

static const char *text_of(const json_t *object, const char *key)
{
    return wire_get_string(object, key, "");
}

static gboolean is_set(const ProxmoxCall *call, const char *name)
{
    return json_is_true(json_object_get(call->params, name));
}

static json_t *survey(const ProxmoxCall *call, GError **error)
{
    return proxmox_ask(call, "disk.list", json_pack("{s:b}", "partitions", TRUE), error);
}

/* ---- disks ---- */

static const char *health_of(const json_t *disk)
{
    const char *health = wire_get_string(disk, "health", "unknown");
    return g_str_equal(health, "unknown")   ? "UNKNOWN"
           : g_str_equal(health, "failing") ? "FAILED"
                                            : "PASSED";
}

/* Returns NULL if the disk is unused. */
static const char *use_of(const json_t *disk)
{
    const char *content = text_of(disk, "content");
    return wire_get_boolean(disk, "unused", FALSE) ? NULL
           : g_str_equal(content, "LVM2_member")   ? "LVM"
           : g_str_equal(content, "zfs_member")    ? "ZFS"
           : *content                              ? content
           : json_object_get(disk, "table")        ? "partitions"
                                                   : text_of(disk, "use");
}

static json_t *make_disk(const json_t *disk)
{
    static const ProxmoxField fields[] = {
        {"devpath", "path", PROXMOX_COPY}, {"size", "size", PROXMOX_COPY},
        {"type", "kind", PROXMOX_COPY},    {"vendor", "vendor", PROXMOX_COPY},
        {"model", "model", PROXMOX_COPY},  {"serial", "serial", PROXMOX_COPY},
        {"wwn", "wwn", PROXMOX_COPY},      PROXMOX_FIELDS_END};
    json_t *made = json_pack(
        "{s:i,s:i,s:i,s:n}", "gpt", g_str_equal(text_of(disk, "table"), "gpt"), "mounted",
        json_object_get(disk, "mountpoint") != NULL, "osdid", -1, "osdid-list");
    proxmox_fields_add(made, disk, fields);
    wire_set_text(made, "used", use_of(disk));
    if (g_str_has_prefix(text_of(disk, "stable_path"), "/dev/disk/by-id/"))
        wire_set_text(made, "by_id_link", text_of(disk, "stable_path"));
    if (json_object_get(disk, "parent")) {
        json_object_set_new(made, "parent", json_sprintf("/dev/%s", text_of(disk, "parent")));
        return made;
    }
    /* Proxmox's wearout is the remaining life. */
    gint64 wear = wire_get_integer(disk, "wear", -1);
    json_object_set_new(made, "wearout",
                        wear < 0 ? json_string("N/A") : json_integer(100 - MIN(wear, 100)));
    wire_set_text(made, "health", health_of(disk));
    return made;
}

/* Returns whether the disk has only an empty GPT, as initgpt leaves it. */
static gboolean has_only_table(const json_t *disk, const json_t *rows)
{
    return g_str_equal(text_of(disk, "table"), "gpt") && !json_object_get(disk, "refusal") &&
           !json_object_get(disk, "content") &&
           !wire_array_find(rows, "parent", text_of(disk, "disk"));
}

static json_t *list(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = survey(call, error);
    json_t *made = all ? json_array() : NULL;
    JSON_EACH (disk, json_object_get(all, "disks")) {
        if (has_only_table(disk, json_object_get(all, "disks")))
            json_object_set(disk, "unused", json_true());
        if ((!json_object_get(disk, "parent") || is_set(call, "include-partitions")) &&
            (!json_object_get(call->params, "type") || !use_of(disk)))
            json_array_append_new(made, make_disk(disk));
    }
    return made;
}

static json_t *show(const ProxmoxCall *call, GError **error)
{
    return proxmox_ask(call, "disk.show",
                       json_pack("{s:s}", "disk", text_of(call->params, "disk")), error);
}

static json_t *smart(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {
        {"name", "name", PROXMOX_COPY},           {"value", "value", PROXMOX_COPY},
        {"normalized", "value", PROXMOX_COPY},    {"worst", "worst", PROXMOX_COPY},
        {"threshold", "threshold", PROXMOX_COPY}, {"raw", "raw", PROXMOX_COPY},
        {"flags", "flags", PROXMOX_COPY},         PROXMOX_FIELDS_END};
    g_autoptr(json_t) disk = show(call, error), table = json_array();
    g_autoptr(GString) text = g_string_new(NULL);
    if (!disk)
        return NULL;
    json_t *made = json_pack("{s:s}", "health", health_of(disk));
    JSON_EACH (attribute, json_object_get(disk, "attributes")) {
        g_string_append_printf(text, "%s: %s\n", text_of(attribute, "name"),
                               text_of(attribute, "raw"));
        if (!json_object_get(attribute, "id"))
            continue;
        json_t *row = proxmox_object(attribute, fields);
        json_object_set_new(row, "id",
                            json_sprintf("%3d", (int)wire_get_integer(attribute, "id", 0)));
        wire_set_text(row, "fail", wire_get_string(attribute, "failed", "-"));
        json_array_append_new(table, row);
    }
    if (is_set(call, "healthonly"))
        return made;
    wire_set_text(made, "type", json_array_size(table) ? "ata" : "text");
    if (json_array_size(table))
        json_object_set(made, "attributes", table);
    else
        wire_set_text(made, "text", text->len ? text->str : text_of(disk, "finding"));
    return made;
}

static json_t *wipe(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) disk = show(call, error);
    const char *name = text_of(disk, "disk");
    if (!disk)
        return NULL;
    if (json_object_get(disk, "refusal"))
        return wire_fail_null(error, WIRE_ERROR_BUSY, "%s %s", name, text_of(disk, "refusal"));
    return proxmox_start(
        call, "disk.wipe",
        json_pack("{s:s,s:s,s:s}", "disk", name, "confirm", name, "id", text_of(disk, "id")),
        name, error);
}

static json_t *init_gpt(const ProxmoxCall *call, GError **error)
{
    g_autofree char *name = g_path_get_basename(text_of(call->params, "disk"));
    json_t *params = json_object();
    proxmox_copy_param(params, "disk", call, "disk");
    proxmox_copy_param(params, "uuid", call, "uuid");
    return proxmox_start(call, "disk.init_gpt", params, name, error);
}

/* ---- storages created on disks ---- */

/* A thin pool is named within its group. */
static json_t *remove_storage(const ProxmoxCall *call, GError **error)
{
    g_auto(GStrv) words = g_strsplit(call->row->path + strlen(DISKS_PATH "/"), "/", 2);
    const char *name = text_of(call->params, "name");
    const char *group = wire_get_string(call->params, "volume-group", NULL);
    return proxmox_start(
        call, "disk.remove_storage",
        json_pack("{s:s,s:s,s:s*,s:b,s:b}", "name", group ? group : name, "kind",
                  g_str_equal(words[0], "directory") ? "dir" : words[0], "thin_pool",
                  group ? name : NULL, "wipe", is_set(call, "cleanup-disks"), "no_storage",
                  !is_set(call, "cleanup-config")),
        name, error);
}

static json_t *create(const ProxmoxCall *call, GError **error)
{
    static const char *const passed[] = {"filesystem", "compression", "ashift"};
    const char *kind = strrchr(call->row->path, '/') + 1;
    json_t *device = json_object_get(call->params, "device");
    json_t *params = json_pack("{s:s,s:s,s:o,s:b}", "storage", text_of(call->params, "name"),
                               "kind", g_str_equal(kind, "directory") ? "dir" : kind, "disks",
                               device ? json_pack("[O]", device)
                                      : json_incref(json_object_get(call->params, "devices")),
                               "no_storage", !is_set(call, "add_storage"));
    for (size_t i = 0; i < G_N_ELEMENTS(passed); i++)
        proxmox_copy_param(params, passed[i], call, passed[i]);
    proxmox_copy_param(params, "raid", call, "raidlevel");
    return proxmox_start(call, "disk.create_storage", params, text_of(call->params, "name"),
                         error);
}

static json_t *list_directories(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = survey(call, error);
    json_t *made = all ? json_array() : NULL;
    JSON_EACH (disk, json_object_get(all, "disks"))
        if (g_str_has_prefix(text_of(disk, "mountpoint"), DISK_MOUNTS "/"))
            json_array_append_new(made, json_pack("{s:s,s:s,s:s,s:s,s:s}", "path",
                                                  text_of(disk, "mountpoint"), "device",
                                                  text_of(disk, "path"), "type",
                                                  text_of(disk, "content"), "options",
                                                  "defaults", "unitfile", "/etc/fstab"));
    return made;
}

static json_t *list_groups(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {{"name", "pool", PROXMOX_COPY},
                                          {"size", "size", PROXMOX_COPY},
                                          {"free", "free", PROXMOX_COPY},
                                          PROXMOX_FIELDS_END};
    g_autoptr(json_t) all = survey(call, error), groups = json_array();
    JSON_EACH (pool, json_object_get(all, "pools")) {
        if (!g_str_equal(text_of(pool, "kind"), "lvm"))
            continue;
        json_t *group = proxmox_object(pool, fields), *members = json_array();
        JSON_EACH (name, json_object_get(pool, "disks"))
            json_array_append_new(members,
                                  json_pack("{s:o,s:i}", "name",
                                            json_sprintf("/dev/%s", json_string_value(name)),
                                            "leaf", 1));
        json_object_set_new(group, "children", members);
        json_object_set_new(group, "leaf", json_integer(0));
        json_array_append_new(groups, group);
    }
    return all ? json_pack("{s:i,s:O}", "leaf", 0, "children", groups) : NULL;
}

/* Lists only the thin pools that are storages. */
static json_t *list_thin_pools(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {
        {"lv_size", "total", PROXMOX_COPY}, {"used", "used", PROXMOX_COPY}, PROXMOX_FIELDS_END};
    g_autoptr(json_t) storages =
        proxmox_ask_list(call, "storage.list", NULL, "storages", error);
    g_autoptr(json_t) made = storages ? json_array() : NULL;
    JSON_EACH (storage, storages) {
        if (!g_str_equal(text_of(storage, "type"), "lvmthin"))
            continue;
        g_autoptr(json_t) settings =
            proxmox_ask(call, "storage.settings",
                        json_pack("{s:s}", "storage", text_of(storage, "id")), error);
        if (!settings)
            return NULL;
        json_t *pool = proxmox_object(storage, fields);
        wire_set_text(pool, "vg", text_of(settings, "group"));
        wire_set_text(pool, "lv", text_of(settings, "pool"));
        json_array_append_new(made, pool);
    }
    return g_steal_pointer(&made);
}

static json_t *list_zfs(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {{"name", "pool", PROXMOX_COPY}, PROXMOX_FIELDS_END};
    g_autoptr(json_t) all = survey(call, error);
    json_t *made = all ? json_array() : NULL;
    JSON_EACH (pool, json_object_get(all, "pools")) {
        const char *state = text_of(pool, "state");
        if (!g_str_equal(text_of(pool, "kind"), "zfs"))
            continue;
        json_t *row = proxmox_object(pool, fields);
        wire_set_text(row, "health",
                      g_str_equal(state, "degraded") ? "DEGRADED"
                      : g_str_equal(state, "failed") ? "FAULTED"
                                                     : "ONLINE");
        json_array_append_new(made, row);
    }
    return made;
}

#define DISK   PROXMOX_ONE("disk", PROXMOX_STRING, TRUE, 1, 512)
#define DEVICE PROXMOX_ONE("device", PROXMOX_STRING, TRUE, 1, 512)
#define NAMED                                                                                  \
    PROXMOX_ONE("name", PROXMOX_STRING, TRUE, 1, 50),                                          \
        PROXMOX_ONE("add_storage", PROXMOX_BOOLEAN)

static const ProxmoxParameter list_parameters[] = {
    {"include-partitions", PROXMOX_BOOLEAN},
    {"skipsmart", PROXMOX_BOOLEAN, .idle = TRUE},
    {"type", PROXMOX_STRING, .choices = "unused"},
    PROXMOX_END};
static const ProxmoxParameter smart_parameters[] = {
    DISK, {"healthonly", PROXMOX_BOOLEAN}, PROXMOX_END};
static const ProxmoxParameter wipe_parameters[] = {DISK, PROXMOX_END};
static const ProxmoxParameter lvm_parameters[] = {NAMED, DEVICE, PROXMOX_END};
static const ProxmoxParameter directory_parameters[] = {
    NAMED, DEVICE, {"filesystem", PROXMOX_STRING, .choices = "ext4|xfs"}, PROXMOX_END};
static const ProxmoxParameter zfs_parameters[] = {
    NAMED,
    {"devices", PROXMOX_LIST, TRUE},
    {"raidlevel", PROXMOX_STRING, TRUE, .choices = "single|mirror|raid10|raidz|raidz2|raidz3"},
    {"compression", PROXMOX_STRING, .choices = "on|off|gzip|lz4|lzjb|zle|zstd"},
    {"ashift", PROXMOX_INTEGER, FALSE, 9, 16},
    PROXMOX_REFUSED("draid-config", STRING),
    PROXMOX_END};
static const ProxmoxParameter gpt_parameters[] = {
    DISK, {"uuid", PROXMOX_STRING, .min = 1, .max = 36, .gives = "uuid"}, PROXMOX_END};

#define CLEANUP                                                                                \
    PROXMOX_ONE("name", PROXMOX_STRING), PROXMOX_ONE("cleanup-config", PROXMOX_BOOLEAN),       \
        PROXMOX_ONE("cleanup-disks", PROXMOX_BOOLEAN)
static const ProxmoxParameter cleanup_parameters[] = {CLEANUP, PROXMOX_END};
static const ProxmoxParameter thin_cleanup_parameters[] = {
    CLEANUP, {"volume-group", PROXMOX_STRING, TRUE, 1, 128}, PROXMOX_END};

const ProxmoxRow proxmox_rows_node_disks[] = {
    {"GET", DISKS_PATH, .answer = proxmox_children,
     .help = "the directory index of a node's disks"},
    {"GET", DISKS_PATH "/list", list_parameters, .answer = list, .help = "the disks of a node"},
    {"GET", DISKS_PATH "/smart", smart_parameters, .answer = smart,
     .help = "a disk's SMART values"},
    {"PUT", DISKS_PATH "/wipedisk", wipe_parameters, .answer = wipe,
     .help = "wipes a disk or a partition that nobody uses"},
    {"GET", DISKS_PATH "/directory", .answer = list_directories,
     .help = "the directories that were created on disks"},
    {"POST", DISKS_PATH "/directory", directory_parameters, .answer = create,
     .help = "makes a file system on an unused disk, and mounts it"},
    {"GET", DISKS_PATH "/lvm", .answer = list_groups, .help = "the volume groups of a node"},
    {"POST", DISKS_PATH "/lvm", lvm_parameters, .answer = create,
     .help = "makes a volume group of an unused disk"},
    {"GET", DISKS_PATH "/lvmthin", .answer = list_thin_pools,
     .help = "the thin pools that are storages of a node"},
    {"POST", DISKS_PATH "/lvmthin", lvm_parameters, .answer = create,
     .help = "makes a thin pool of an unused disk"},
    {"GET", DISKS_PATH "/zfs", .answer = list_zfs, .help = "the ZFS pools of a node"},
    {"POST", DISKS_PATH "/zfs", zfs_parameters, .answer = create,
     .help = "makes a ZFS pool of unused disks"},
    {"POST", DISKS_PATH "/initgpt", gpt_parameters, .answer = init_gpt,
     .help = "writes an empty partition table on an unused disk"},
    {"DELETE", DISKS_PATH "/directory/{name}", cleanup_parameters, .answer = remove_storage,
     .help = "permanently unmounts an empty directory"},
    {"DELETE", DISKS_PATH "/lvm/{name}", cleanup_parameters, .answer = remove_storage,
     .help = "removes an empty volume group"},
    {"DELETE", DISKS_PATH "/lvmthin/{name}", thin_cleanup_parameters, .answer = remove_storage,
     .help = "removes an empty thin pool"},
    {"DELETE", DISKS_PATH "/zfs/{name}", cleanup_parameters, .answer = remove_storage,
     .help = "destroys an empty ZFS pool"},
    {.verb = NULL},
};
