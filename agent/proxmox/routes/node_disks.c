/* A node's disks: /nodes/{node}/disks. */
#include "agent/proxmox/routes/route.h"
#include "backend/disk/layout.h"

#include <string.h>

#define DISKS_PATH "/nodes/{node}/disks"

/* An item of a disk's SMART attributes. */
#define SMART_ATTRIBUTE(X) X(TEXT, name) X(TEXT, raw) X(STRING, failed) X(INTEGER, id)
WIRE_STRUCT(SmartAttribute, smart_attribute, SMART_ATTRIBUTE)

static json_t *query_disks(const ProxmoxCall *call, GError **error)
{
    return proxmox_call_gantryd(call, "disk.list", json_pack("{s:b}", "partitions", TRUE),
                                error);
}

/* ---- disks ---- */

static const char *disk_health_text(DiskItem disk)
{
    const char *health = WIRE_OR(disk, health, "unknown");
    return g_str_equal(health, "unknown")   ? "UNKNOWN"
           : g_str_equal(health, "failing") ? "FAILED"
                                            : "PASSED";
}

/* Returns what the disk is used for, such as "LVM", or NULL if it is unused. */
static const char *disk_usage_text(DiskItem disk)
{
    if (disk.unused)
        return NULL;
    if (g_str_equal(disk.content, "LVM2_member"))
        return "LVM";
    if (*disk.content)
        return g_str_equal(disk.content, "zfs_member") ? "ZFS" : disk.content;
    return json_object_get(disk.json, "table") ? "partitions" : disk.use;
}

static gboolean has_gpt(DiskItem disk)
{
    return g_str_equal(wire_get_string(disk.json, "table", ""), "gpt");
}

static json_t *disk_to_json(DiskItem disk)
{
    static const ProxmoxField fields[] = {
        {"devpath", "path"}, {"size", "size"},     {"type", "kind"}, {"vendor", "vendor"},
        {"model", "model"},  {"serial", "serial"}, {"wwn", "wwn"},   PROXMOX_FIELDS_END};

    json_t *made = json_pack("{s:i,s:i,s:i,s:n}", "gpt", has_gpt(disk), "mounted",
                             disk.given.mountpoint, "osdid", -1, "osdid-list");
    proxmox_add_translated_fields(made, disk.json, fields);
    wire_set_nonempty_string(made, "used", disk_usage_text(disk));
    if (g_str_has_prefix(WIRE_OR(disk, stable_path, ""), "/dev/disk/by-id/"))
        wire_set_nonempty_string(made, "by_id_link", disk.stable_path);
    if (disk.parent) {
        wire_set_string_printf(made, "parent", "/dev/%s", disk.parent);
        return made;
    }

    /* Proxmox's wearout is the remaining life. */
    gint64 wear = WIRE_OR(disk, wear, -1);
    json_object_set_new(made, "wearout",
                        wear < 0 ? json_string("N/A") : json_integer(100 - MIN(wear, 100)));
    wire_set_nonempty_string(made, "health", disk_health_text(disk));
    return made;
}

/* Returns whether the disk has only an empty GPT, as initgpt leaves it. */
static gboolean has_only_empty_gpt(DiskItem disk, const json_t *rows)
{
    return has_gpt(disk) && !disk.refusal && !disk.given.content &&
           !wire_array_find(rows, "parent", disk.disk);
}

static json_t *list_disks(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = query_disks(call, error);
    const json_t *disks = disk_list_result(all).disks;

    json_t *made = all ? json_array() : NULL;
    WIRE_EACH (disk_item, disk, disks) {
        if (has_only_empty_gpt(disk, disks))
            disk.unused = true;
        if ((!disk.parent || call->args.include_partitions) &&
            (!call->args.type || !disk_usage_text(disk)))
            json_array_append_new(made, disk_to_json(disk));
    }
    return made;
}

static json_t *show_disk(const ProxmoxCall *call, GError **error)
{
    return proxmox_call_gantryd(call, "disk.show", json_pack("{s:s}", "disk", call->args.disk),
                                error);
}

static json_t *show_smart(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {{"name", "name"},           {"value", "value"},
                                          {"normalized", "value"},    {"worst", "worst"},
                                          {"threshold", "threshold"}, {"raw", "raw"},
                                          {"flags", "flags"},         PROXMOX_FIELDS_END};

    g_autoptr(json_t) disk = show_disk(call, error), table = json_array();
    g_autoptr(GString) text = g_string_new(NULL);
    if (!disk)
        return NULL;

    const DiskItem item = disk_item(disk);
    json_t *made = json_pack("{s:s}", "health", disk_health_text(item));
    WIRE_EACH (smart_attribute, attribute, json_object_get(disk, "attributes")) {
        g_string_append_printf(text, "%s: %s\n", attribute.name, attribute.raw);
        if (!attribute.given.id)
            continue;
        json_t *row = proxmox_object_from_gantry(attribute.json, fields);
        wire_set_string_printf(row, "id", "%3d", (int)attribute.id);
        wire_set_nonempty_string(row, "fail", WIRE_OR(attribute, failed, "-"));
        json_array_append_new(table, row);
    }

    if (call->args.healthonly)
        return made;
    wire_set_nonempty_string(made, "type", json_array_size(table) ? "ata" : "text");
    if (json_array_size(table))
        json_object_set(made, "attributes", table);
    else
        wire_set_nonempty_string(made, "text", text->len ? text->str : item.finding);
    return made;
}

static json_t *wipe_disk(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) disk = show_disk(call, error);
    const DiskItem item = disk_item(disk);
    const char *name = item.disk;
    if (!disk)
        return NULL;
    if (item.refusal)
        return wire_fail_null(error, WIRE_ERROR_BUSY, "%s %s", name, item.refusal);

    return proxmox_start_task(
        call, "disk.wipe",
        json_pack("{s:s,s:s,s:s}", "disk", name, "confirm", name, "id", item.id), name, error);
}

static json_t *init_gpt(const ProxmoxCall *call, GError **error)
{
    g_autofree char *name = g_path_get_basename(call->args.disk);
    json_t *params = json_pack("{s:s}", "disk", call->args.disk);
    proxmox_copy_param(params, "uuid", call, "uuid");
    return proxmox_start_task(call, "disk.init_gpt", params, name, error);
}

/* ---- storages created on disks ---- */

/* For a thin pool, `name` is the pool and volume_group is its LVM volume group. */
static json_t *remove_storage(const ProxmoxCall *call, GError **error)
{
    g_auto(GStrv) segments = g_strsplit(call->row->path + strlen(DISKS_PATH "/"), "/", 2);
    const char *name = call->args.name;
    const char *group = call->args.volume_group;
    const char *kind = g_str_equal(segments[0], "directory") ? "dir" : segments[0];
    json_t *params =
        json_pack("{s:s,s:s,s:s*,s:b,s:b}", "name", group ? group : name, "kind", kind,
                  "thin_pool", group ? name : NULL, "wipe", call->args.cleanup_disks,
                  "no_storage", !call->args.cleanup_config);
    return proxmox_start_task(call, "disk.remove_storage", params, name, error);
}

static json_t *create_storage(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField copied[] = {{"filesystem", "filesystem"},
                                          {"compression", "compression"},
                                          {"ashift", "ashift"},
                                          {"raidlevel", "raid"},
                                          PROXMOX_FIELDS_END};
    const char *kind = strrchr(call->row->path, '/') + 1;
    json_t *params = json_pack("{s:s,s:s,s:o,s:b}", "storage", call->args.name, "kind",
                               g_str_equal(kind, "directory") ? "dir" : kind, "disks",
                               call->args.device ? json_pack("[s]", call->args.device)
                                                 : json_deep_copy(call->args.devices.items),
                               "no_storage", !call->args.add_storage);
    proxmox_copy_params_to_gantry(params, call, copied);
    return proxmox_start_task(call, "disk.create_storage", params, call->args.name, error);
}

static json_t *list_directory_storage_mounts(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = query_disks(call, error);
    json_t *made = all ? json_array() : NULL;
    WIRE_EACH (disk_item, disk, disk_list_result(all).disks)
        if (g_str_has_prefix(disk.mountpoint, DISK_MOUNTS "/"))
            json_array_append_new(made,
                                  json_pack("{s:s,s:s,s:s,s:s,s:s}", "path", disk.mountpoint,
                                            "device", disk.path, "type", disk.content,
                                            "options", "defaults", "unitfile", "/etc/fstab"));
    return made;
}

static json_t *list_volume_groups(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {
        {"name", "pool"}, {"size", "size"}, {"free", "free"}, PROXMOX_FIELDS_END};

    g_autoptr(json_t) all = query_disks(call, error), groups = json_array();
    WIRE_EACH (disk_pool_item, pool, disk_list_result(all).pools) {
        if (!g_str_equal(pool.kind, "lvm"))
            continue;

        json_t *group = proxmox_object_from_gantry(pool.json, fields), *members = json_array();
        JSON_EACH (name, pool.disks.items)
            json_array_append_new(members,
                                  json_pack("{s:o,s:i}", "name",
                                            json_sprintf("/dev/%s", json_string_value(name)),
                                            "leaf", 1));
        json_object_set_new(group, "children", members);
        wire_set_integer(group, "leaf", 0);
        json_array_append_new(groups, group);
    }
    return all ? json_pack("{s:i,s:O}", "leaf", 0, "children", groups) : NULL;
}

/* Lists only the thin pools that are storages. */
static json_t *list_thin_pools(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {
        {"lv_size", "total"}, {"used", "used"}, PROXMOX_FIELDS_END};

    g_autoptr(json_t) storages =
        proxmox_rpc_get_result_field(call, "storage.list", NULL, "storages", error);
    g_autoptr(json_t) made = storages ? json_array() : NULL;
    WIRE_EACH (storage_item, storage, storages) {
        if (g_strcmp0(storage.type, "lvmthin") != 0)
            continue;
        g_autoptr(json_t) settings = proxmox_call_gantryd(
            call, "storage.settings", json_pack("{s:s}", "storage", WIRE_OR(storage, id, "")),
            error);
        if (!settings)
            return NULL;

        json_t *pool = proxmox_object_from_gantry(storage.json, fields);
        const SettingsReply definition = settings_reply(settings);
        wire_set_nonempty_string(pool, "vg", definition.group);
        wire_set_nonempty_string(pool, "lv", definition.pool);
        json_array_append_new(made, pool);
    }
    return g_steal_pointer(&made);
}

static json_t *list_zfs_pools(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {{"name", "pool"}, PROXMOX_FIELDS_END};
    g_autoptr(json_t) all = query_disks(call, error);

    json_t *made = all ? json_array() : NULL;
    WIRE_EACH (disk_pool_item, pool, disk_list_result(all).pools) {
        if (!g_str_equal(pool.kind, "zfs"))
            continue;
        json_t *row = proxmox_object_from_gantry(pool.json, fields);
        wire_set_nonempty_string(row, "health",
                                 g_str_equal(pool.state, "degraded") ? "DEGRADED"
                                 : g_str_equal(pool.state, "failed") ? "FAULTED"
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
    {"skipsmart", PROXMOX_BOOLEAN, .ignored = TRUE},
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
    DISK, {"uuid", PROXMOX_STRING, .min = 1, .max = 36, .maps_to = "uuid"}, PROXMOX_END};

#define CLEANUP                                                                                \
    PROXMOX_ONE("name", PROXMOX_STRING), PROXMOX_ONE("cleanup-config", PROXMOX_BOOLEAN),       \
        PROXMOX_ONE("cleanup-disks", PROXMOX_BOOLEAN)
static const ProxmoxParameter cleanup_parameters[] = {CLEANUP, PROXMOX_END};
static const ProxmoxParameter thin_cleanup_parameters[] = {
    CLEANUP, {"volume-group", PROXMOX_STRING, TRUE, 1, 128}, PROXMOX_END};

const ProxmoxRoute proxmox_rows_node_disks[] = {
    {"GET", DISKS_PATH, .answer = proxmox_build_api_path_listing,
     .help = "the directory index of a node's disks"},
    {"GET", DISKS_PATH "/list", list_parameters, .answer = list_disks,
     .help = "the disks of a node"},
    {"GET", DISKS_PATH "/smart", smart_parameters, .answer = show_smart,
     .help = "a disk's SMART values"},
    {"PUT", DISKS_PATH "/wipedisk", wipe_parameters, .answer = wipe_disk,
     .help = "wipes a disk or a partition that nobody uses"},
    {"GET", DISKS_PATH "/directory", .answer = list_directory_storage_mounts,
     .help = "the directories that were created on disks"},
    {"POST", DISKS_PATH "/directory", directory_parameters, .answer = create_storage,
     .help = "makes a file system on an unused disk, and mounts it"},
    {"GET", DISKS_PATH "/lvm", .answer = list_volume_groups,
     .help = "the volume groups of a node"},
    {"POST", DISKS_PATH "/lvm", lvm_parameters, .answer = create_storage,
     .help = "makes a volume group of an unused disk"},
    {"GET", DISKS_PATH "/lvmthin", .answer = list_thin_pools,
     .help = "the thin pools that are storages of a node"},
    {"POST", DISKS_PATH "/lvmthin", lvm_parameters, .answer = create_storage,
     .help = "makes a thin pool of an unused disk"},
    {"GET", DISKS_PATH "/zfs", .answer = list_zfs_pools, .help = "the ZFS pools of a node"},
    {"POST", DISKS_PATH "/zfs", zfs_parameters, .answer = create_storage,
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
