#include "backend/disk/usage.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/disk/devices.h"
#include "backend/disk/fstab.h"
#include "backend/disk/pools.h"
#include "backend/storage/document.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/struct.h"

#include <string.h>

/* Errors from querying the guests and each kind of pool; NULL for a query that worked. */
#define UNKNOWN(X)                                                                             \
    X(STRING, guests) X(STRING, lvm) X(STRING, zfs) X(STRING, md) X(STRING, btrfs)
WIRE_STRUCT(Unknown, unknown_of, UNKNOWN)

typedef struct {
    char *use, *refusal;
    const char *storage; /* borrowed from the facts */
} Usage;

static void disk_usage_clear(Usage *usage)
{
    g_free(usage->use);
    g_free(usage->refusal);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Usage, disk_usage_clear)

/* Records why a device is in use. Takes ownership of use. Returns TRUE, for the rules to
 * return. */
G_GNUC_PRINTF(3, 4) static gboolean set_in_use(Usage *usage, char *use, const char *format, ...)
{
    usage->use = use;
    usage->refusal = TEXT_FROM_ARGUMENTS(format);
    return TRUE;
}

/* ---- pools ---- */

/* Returns an empty item, without `json`, if the device is in no pool. */
static DiskPoolItem find_pool(DiskFacts facts, BlockDevice device)
{
    WIRE_EACH (disk_pool_item, pool, facts.pools)
        if (wire_array_has(pool.disks.items, device.kname))
            return pool;
    return disk_pool_item(NULL);
}

/* Returns whether a storage exists only on other nodes, each with its own disks. */
static gboolean storage_is_only_on_other_nodes(DiskFacts facts, const char *name)
{
    const StorageDocument storage = storage_document(json_object_get(facts.storages, name));
    return json_array_size(storage.nodes.items) > 0 &&
           !wire_array_has(storage.nodes.items, facts.node) &&
           !storage_options(storage.parameters).shared;
}

/* Returns the storage on the ZFS pool or volume group `value`, or on a dataset below it.
 * Prefers a storage of this node. */
static const char *find_storage_on_pool(DiskFacts facts, const char *kinds, const char *value)
{
    const char *found = NULL;
    JSON_MEMBERS (name, storage, facts.storages) {
        const StorageOptions options = storage_options_of(storage);
        const char *own = g_str_equal(kinds, "zfs") ? options.pool : options.group;
        if (*value && strstr(kinds, storage_document(storage).kind) &&
            disk_path_is_at_or_below(own, value) &&
            (!found || storage_is_only_on_other_nodes(facts, found)))
            found = name;
    }
    return found;
}

static const char *find_guest_by_path_prefix(DiskFacts facts, const char *prefix)
{
    WIRE_EACH (disk_user, guest, facts.guests)
        if (g_str_has_prefix(guest.path, prefix))
            return guest.whom;
    return NULL;
}

static const char *find_guest_using_volume_group(DiskFacts facts, const char *group)
{
    g_autofree char *directory = g_strdup_printf("/dev/%s/", group);
    g_autoptr(GString) mapped = g_string_new(group);
    (void)g_string_replace(mapped, "-", "--", 0);
    g_string_prepend(mapped, "/dev/mapper/");
    g_string_append_c(mapped, '-');

    const char *whom = find_guest_by_path_prefix(facts, directory);
    return whom ? whom : find_guest_by_path_prefix(facts, mapped->str);
}

/* Returns the command that removes a storage from this node but keeps it on the other nodes. */
static char *format_storage_removal_command(DiskFacts facts, const char *name)
{
    const StorageDocument storage = storage_document(json_object_get(facts.storages, name));
    g_autoptr(GString) others = g_string_new(NULL);
    JSON_EACH (node, storage.nodes.items)
        if (g_strcmp0(json_string_value(node), facts.node) != 0)
            g_string_append_printf(others, ",%s", json_string_value(node));

    if (!others->len || storage_options(storage.parameters).shared)
        return g_strconcat("gantry storage remove ", name, NULL);
    return g_strdup_printf("gantry storage set %s --nodes %s", name, others->str + 1);
}

static gboolean mark_disk_used_by_storage(DiskFacts facts, Usage *usage, const char *title,
                                          const char *storage)
{
    g_autofree char *command = format_storage_removal_command(facts, storage);
    usage->storage = storage;
    return set_in_use(usage, g_strdup_printf("storage %s (%s)", storage, title),
                      "is in %s, which is storage %s: move its volumes away and run '%s' first",
                      title, storage, command);
}

static gboolean is_in_volume_group(DiskFacts facts, BlockDevice device, Usage *usage)
{
    const DiskPoolItem pool = find_pool(facts, device);
    if (!g_str_equal(pool.kind, "lvm"))
        return FALSE;

    const char *group = pool.pool, *whom = find_guest_using_volume_group(facts, group);
    const char *storage = find_storage_on_pool(facts, "lvm lvmthin", group);
    g_autofree char *title = disk_pool_format_kind_and_name(pool.json);

    if (storage && !storage_is_only_on_other_nodes(facts, storage))
        return mark_disk_used_by_storage(facts, usage, title, storage);
    if (whom)
        return set_in_use(usage, g_strdup(title),
                          "is in %s, where %s has a disk: remove that first", title, whom);
    if (storage || pool.shared)
        return set_in_use(
            usage, g_strdup(title),
            "is in %s, which other machines may share: if none does, run 'vgremove "
            "%s' first",
            title, group);

    /* Check all disks of the volume group, since its active volumes may be on the others. */
    g_autoptr(GPtrArray) all = disk_devices_flatten(facts.devices);
    PTR_EACH (const json_t, other, all)
        if (find_pool(facts, block_device(other)).json == pool.json &&
            wire_array_find(block_device(other).children, "type", "lvm"))
            return set_in_use(usage, g_strdup(title),
                              "is in %s, which has active volumes: if nobody needs them, run "
                              "'vgchange --activate n %s' first",
                              title, group);
    return FALSE;
}

/* Returns a ZFS pool's state, or "" if it is not imported. */
static const char *zpool_state(DiskFacts facts, const char *name)
{
    WIRE_EACH (disk_pool_item, pool, facts.pools)
        if (g_str_equal(pool.kind, "zfs") && g_str_equal(pool.pool, name))
            return pool.state;
    return "";
}

static gboolean is_in_zfs_pool(DiskFacts facts, BlockDevice device, Usage *usage)
{
    const DiskPoolItem pool = find_pool(facts, device);
    gboolean imported = g_str_equal(pool.kind, "zfs");
    if (!imported && !g_str_equal(device.fstype, "zfs_member"))
        return FALSE;

    const char *name = imported ? pool.pool : device.label;
    const char *storage = find_storage_on_pool(facts, "zfs", name);
    g_autofree char *title = g_strconcat("ZFS pool ", name, NULL);
    g_autofree char *volumes = g_strdup_printf("/dev/zvol/%s/", name);
    const char *whom = find_guest_by_path_prefix(facts, volumes);

    /* A replaced disk keeps its ZFS label, but is free if the pool is imported without it. */
    const char *state = imported ? "" : zpool_state(facts, name);
    if (text_is_any(state, "online", "damaged"))
        return FALSE;
    if (storage && !imported && (*state || storage_is_only_on_other_nodes(facts, storage))) {
        usage->storage = storage;
        return set_in_use(
            usage, g_strconcat("label of ", title, NULL),
            "has the label of %s, and may be a disk that storage %s %s: if it is not "
            "needed, run 'wipefs --all /dev/%s' first",
            title, storage, *state ? "lacks" : "has on another node", device.kname);
    }

    if (storage && !storage_is_only_on_other_nodes(facts, storage))
        return mark_disk_used_by_storage(facts, usage, title, storage);
    if (whom)
        return set_in_use(usage, g_strdup(title),
                          "is in %s, where %s has a disk: remove that first", title, whom);
    return imported &&
           set_in_use(usage, g_strdup(title),
                      "is in %s: if nobody needs that, run 'zpool destroy %s' first", title,
                      name);
}

static gboolean is_in_md_array_or_btrfs(DiskFacts facts, BlockDevice device, Usage *usage)
{
    const DiskPoolItem pool = find_pool(facts, device);
    if (!pool.json || g_str_equal(pool.kind, "lvm"))
        return FALSE;
    g_autofree char *title = disk_pool_format_kind_and_name(pool.json);
    return set_in_use(usage, g_strdup(title), "is in the %s: take it out of that first", title);
}

/* ---- other uses of a device ---- */

static gboolean is_mounted(DiskFacts facts, BlockDevice device, Usage *usage)
{
    const char *mount_point = disk_device_mount_point(device.json);
    if (!mount_point)
        return FALSE;
    if (g_str_equal(mount_point, "[SWAP]"))
        return set_in_use(usage, g_strdup("swap"), "is swap: run 'swapoff /dev/%s' first",
                          device.kname);

    g_autofree char *listed = disk_fstab_find_mount_point(facts.fstab, device.json);
    const char *line = listed ? " and remove its line from " DISK_FSTAB : "";
    JSON_MEMBERS (name, storage, facts.storages)
        if (g_str_equal(storage_options_of(storage).path, mount_point) &&
            !storage_is_only_on_other_nodes(facts, name)) {
            g_autofree char *command = format_storage_removal_command(facts, name);
            usage->storage = name;
            return set_in_use(
                usage, g_strdup_printf("storage %s (%s)", name, mount_point),
                "is mounted at %s, which is storage %s: run '%s', then unmount it%s",
                mount_point, name, command, line);
        }

    return set_in_use(usage, g_strconcat("mounted at ", mount_point, NULL),
                      "is mounted at %s: unmount it%s first", mount_point, line);
}

static gboolean is_used_by_guest(DiskFacts facts, BlockDevice device, Usage *usage)
{
    WIRE_EACH (disk_user, guest, facts.guests)
        if ((*guest.path && disk_device_matches_name(device.json, guest.path)) ||
            (*guest.number && g_str_equal(guest.number, disk_device_number(device.json))) ||
            wire_array_has(device.hardware, guest.hardware))
            return set_in_use(usage, g_strdup(guest.whom),
                              "is given to %s, as %s: remove it from that guest first",
                              guest.whom, *guest.path ? guest.path : guest.hardware);
    return FALSE;
}

static gboolean is_san_lun(BlockDevice device, Usage *usage)
{
    return (device.remote || wire_array_find(device.children, "type", "mpath")) &&
           set_in_use(
               usage, g_strdup("LUN of a SAN"),
               "is a LUN of a SAN or a path to one, which other nodes may use: erase it on "
               "the SAN, or use it with 'gantry storage add'");
}

static gboolean mark_in_use_if_has_holder(BlockDevice device, Usage *usage)
{
    const char *holder = device.backs, *type = "loop";
    WIRE_EACH (block_device, child, device.children)
        if (!g_str_equal(child.type, "part")) {
            holder = child.name;
            type = child.type;
        }
    return holder && set_in_use(usage, g_strdup_printf("held by %s (%s)", holder, type),
                                "is held by the %s device %s: close that first", type, holder);
}

static gboolean is_in_fstab(DiskFacts facts, BlockDevice device, Usage *usage)
{
    g_autofree char *mount_point = disk_fstab_find_mount_point(facts.fstab, device.json);
    const char *what = mount_point && *mount_point == '/' ? mount_point : "swap";
    return mount_point &&
           set_in_use(usage, g_strdup_printf("%s in " DISK_FSTAB, what),
                      "is %s in " DISK_FSTAB ", and the next boot would miss it: remove "
                      "that line first",
                      what);
}

static gboolean is_in_crypttab(DiskFacts facts, BlockDevice device, Usage *usage)
{
    g_autofree char *volume = disk_crypttab_find_volume(facts.crypttab, device.json);
    return volume && set_in_use(usage, g_strdup_printf("%s in " DISK_CRYPTTAB, volume),
                                "belongs to the encrypted volume %s in " DISK_CRYPTTAB
                                ", which could not be opened again: remove that line first",
                                volume);
}

/* The first test that matches determines the device's use. */
static gboolean find_what_uses_device(DiskFacts facts, BlockDevice device, Usage *usage)
{
    return is_mounted(facts, device, usage) || is_used_by_guest(facts, device, usage) ||
           is_in_volume_group(facts, device, usage) || is_in_zfs_pool(facts, device, usage) ||
           is_in_md_array_or_btrfs(facts, device, usage) || is_san_lun(device, usage) ||
           mark_in_use_if_has_holder(device, usage) || is_in_fstab(facts, device, usage) ||
           is_in_crypttab(facts, device, usage);
}

/* ---- a device with its related devices ---- */

/* `relation` describes how the queried device relates to other, e.g. "has the partition". */
static gboolean find_indirect_device_usage(DiskFacts facts, BlockDevice other,
                                           const char *relation, Usage *usage)
{
    if (!find_what_uses_device(facts, other, usage))
        return FALSE;
    text_set_printf(&usage->refusal, "%s %s, which %s", relation, other.kname, usage->refusal);
    return TRUE;
}

static gboolean find_partition_usage(DiskFacts facts, BlockDevice disk, const char *relation,
                                     Usage *usage)
{
    /* Start with the last partition, which is usually the largest and the most informative. */
    for (size_t i = json_array_size(disk.children); i-- > 0;)
        if (disk_device_has_type(json_array_get(disk.children, i), "part") &&
            find_indirect_device_usage(facts, block_device(json_array_get(disk.children, i)),
                                       relation, usage))
            return TRUE;
    return FALSE;
}

static gboolean has_same_wwn_and_serial(BlockDevice disk, BlockDevice other)
{
    return g_str_equal(disk.wwn, other.wwn) && g_str_equal(disk.serial, other.serial) &&
           disk.size == other.size;
}

/* Checks other paths to the same disk, when multipath is not in use. */
static gboolean find_usage_via_other_san_path(DiskFacts facts, BlockDevice disk, Usage *usage)
{
    WIRE_EACH (block_device, other, facts.devices)
        if (other.json != disk.json && *disk.wwn && has_same_wwn_and_serial(disk, other) &&
            (find_indirect_device_usage(facts, other, "is also the disk", usage) ||
             find_partition_usage(facts, other, "has, by another path, the partition", usage)))
            return TRUE;
    return FALSE;
}

/* Detects extended and boot partitions, which the disk's other partitions need although no
 * signature or mount shows it. */
static gboolean is_boot_or_extended_partition(DiskFacts facts, BlockDevice disk,
                                              BlockDevice partition, Usage *usage)
{
    enum { EXTENDED_SIZE = 4096 }; /* an extended partition exposes only its first sectors */
    g_auto(Usage) sibling = {0};
    if (text_is_any(partition.parttype, "0x5", "0xf", "0x85") ||
        partition.size <= EXTENDED_SIZE)
        return set_in_use(usage, g_strdup("extended partition"),
                          "holds the table of other partitions: wipe those, or all of %s",
                          disk.kname);
    return text_is_any(partition.parttype, "21686148-6449-6e6f-744e-656564454649",
                       "c12a7328-f81f-11d2-ba4b-00a0c93ec93b", "0xef") &&
           find_partition_usage(facts, disk, "", &sibling) &&
           set_in_use(
               usage, g_strdup("boot partition"),
               "is the boot partition of a disk that is in use: the node may need it to start");
}

/* Returns why it is unknown whether the device or one of its partitions is in use, or NULL. */
static const char *explain_unknown_disk_usage(DiskFacts facts, BlockDevice device)
{
    const Unknown unknown = unknown_of(facts.unknown);
    const char *uncertainty = device.unread;
    if (!uncertainty && g_str_equal(device.fstype, "LVM2_member"))
        uncertainty = unknown.lvm;
    if (!uncertainty && g_str_equal(device.fstype, "zfs_member"))
        uncertainty = unknown.zfs;
    if (!uncertainty && g_str_has_suffix(device.fstype, "_raid_member"))
        uncertainty = unknown.md;
    if (!uncertainty && g_str_equal(device.fstype, "btrfs"))
        uncertainty = unknown.btrfs;

    WIRE_EACH (block_device, child, device.children)
        uncertainty = uncertainty ? uncertainty : explain_unknown_disk_usage(facts, child);
    return uncertainty ? uncertainty : unknown.guests;
}

/* Describes the content of an unused device. Returns NULL if it is blank. */
static char *describe_unused_device_content(DiskFacts facts, BlockDevice device)
{
    size_t partitions = json_array_size(device.children);
    const DiskPoolItem pool = find_pool(facts, device);
    const char *type = device.fstype, *label = device.label;

    if (pool.json)
        return g_strdup_printf("volume group %s, inactive", pool.pool);
    if (*type)
        return g_strdup_printf("%s%s%s, not in use", type, *label ? " " : "", label);
    if (partitions)
        return g_strdup_printf("%zu partition%s, not in use", partitions,
                               partitions == 1 ? "" : "s");
    if (!g_str_equal(device.type, "part"))
        return *device.pttype ? g_strdup("a partition table") : NULL;

    /* Partition types for Linux data, LVM and ZFS. Other types may hold data without a
     * signature, such as a boot loader. */
    gboolean plain = text_is_any(
        device.parttype, "", "0x83", "0x8e", "0fc63daf-8483-4772-8e79-3d69d8477de4",
        "e6d6d379-f507-44c2-a23c-238f2a3df928", "6a898cc3-1dd2-11b2-99a6-080020736631");
    return plain ? NULL : g_strdup("reserved");
}

static void determine_what_uses_device(DiskFacts facts, BlockDevice disk, BlockDevice device,
                                       Usage *usage)
{
    if (find_what_uses_device(facts, device, usage))
        return;
    if (device.json == disk.json) {
        if (find_partition_usage(facts, disk, "has the partition", usage))
            return;
    } else {
        if (find_indirect_device_usage(facts, disk, "is on", usage))
            return;
        if (is_boot_or_extended_partition(facts, disk, device, usage))
            return;
    }
    if (find_usage_via_other_san_path(facts, disk, usage))
        return;

    const char *uncertainty = explain_unknown_disk_usage(facts, device);
    char *content = describe_unused_device_content(facts, device);
    if (uncertainty)
        set_in_use(usage, content ? content : g_strdup("unknown"),
                   "may be in use, which cannot be checked: %s", uncertainty);
    else if (device.ro)
        set_in_use(usage, content ? content : g_strdup("read-only"), "is read-only");
    else
        usage->use = content;
}

/* Returns why this node must not remove the pool or file system on a device, or NULL. The
 * caller frees it. */
static char *find_removal_obstacle(DiskFacts facts, BlockDevice disk, BlockDevice device)
{
    g_auto(Usage) usage = {0};
    const char *uncertainty = explain_unknown_disk_usage(facts, device);
    if (is_used_by_guest(facts, device, &usage) || is_used_by_guest(facts, disk, &usage) ||
        is_san_lun(disk, &usage))
        return g_steal_pointer(&usage.refusal);
    return uncertainty
               ? g_strconcat("may be in use, which cannot be checked: ", uncertainty, NULL)
               : NULL;
}

/* ---- rows ---- */

/* Cheap enclosures report the same serial number for all their disks. */
static gboolean has_unique_serial(DiskFacts facts, BlockDevice disk)
{
    WIRE_EACH (block_device, other, facts.devices)
        if (other.json != disk.json && has_same_wwn_and_serial(disk, other))
            return FALSE;
    return *disk.wwn || *disk.serial;
}

static char *device_fingerprint(DiskFacts facts, BlockDevice disk, BlockDevice device)
{
    gboolean unique = has_unique_serial(facts, disk);
    g_autofree char *all = g_strdup_printf(
        "%s\n%s\n%s\n%s\n%" G_GINT64_FORMAT "\n%s\n%s", disk.wwn, disk.serial, disk.model,
        unique ? "" : disk.sequence, device.size, device.partuuid,
        g_str_has_prefix(device.kname, disk.kname) ? device.kname + strlen(disk.kname) : "");
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
    return g_strndup(digest, 12);
}

static const char *device_kind_name(BlockDevice disk, const json_t *device)
{
    if (device != disk.json)
        return "partition";
    if (g_str_equal(disk.type, "loop"))
        return "loop";
    if (disk.remote)
        return "lun";
    if (g_str_has_prefix(disk.kname, "nvme"))
        return "nvme";
    if (g_str_equal(disk.tran, "usb"))
        return "usb";
    return disk.rota ? "hdd" : "ssd";
}

static json_t *make_disk_row(DiskFacts facts, BlockDevice disk, BlockDevice device)
{
    g_auto(Usage) usage = {0};
    g_autofree char *id = device_fingerprint(facts, disk, device);
    g_autofree char *path = g_strconcat("/dev/", device.kname, NULL);
    determine_what_uses_device(facts, disk, device, &usage);

    json_t *row = json_pack("{s:s,s:s,s:s,s:s,s:I,s:o,s:b,s:O*}", "disk", device.kname, "path",
                            path, "id", id, "kind", device_kind_name(disk, device.json), "size",
                            (json_int_t)device.size, "use",
                            wire_json_string_new(usage.use ? usage.use : "unused"), "unused",
                            !usage.use, "links", device.links);
    if (device.json == disk.json) {
        wire_set_nonempty_string(row, "vendor", disk.vendor);
        wire_set_nonempty_string(row, "model", disk.model);
        wire_set_nonempty_string(row, "serial", disk.serial);
        wire_set_nonempty_string(row, "wwn", disk.wwn);
        wire_set_nonempty_string(row, "transport", disk.tran);
        wire_set_nonempty_string(row, "table", disk.pttype);
    } else {
        wire_set_nonempty_string(row, "parent", disk.kname);
    }

    wire_set_nonempty_string(row, "stable_path",
                             disk_device_stable_path(facts.devices, disk.json, device.json));
    wire_set_nonempty_string(row, "content", device.fstype);
    wire_set_nonempty_string(row, "label", device.label);
    wire_set_nonempty_string(row, "uuid", device.uuid);
    wire_set_nonempty_string(row, "pool", find_pool(facts, device).pool);
    wire_set_nonempty_string(row, "mountpoint", disk_device_mount_point(device.json));
    wire_set_nonempty_string(row, "storage", usage.storage);
    wire_set_nonempty_string(row, "refusal", usage.refusal);

    g_autofree char *outsider = find_removal_obstacle(facts, disk, device);
    wire_set_nonempty_string(row, "outsider", outsider);
    return row;
}

json_t *disk_usage_build_rows(const json_t *object)
{
    const DiskFacts facts = disk_facts(object);
    json_t *rows = json_array();
    WIRE_EACH (block_device, disk, facts.devices) {
        if (disk.hidden)
            continue;

        json_array_append_new(rows, make_disk_row(facts, disk, disk));
        WIRE_EACH (block_device, child, disk.children)
            if (g_str_equal(child.type, "part"))
                json_array_append_new(rows, make_disk_row(facts, disk, child));
    }
    return rows;
}

json_t *disk_usage_find_row(const json_t *rows, const char *name, GError **error)
{
    WIRE_EACH (disk_item, row, rows) {
        g_autoptr(json_t) device =
            json_pack("{s:s,s:O*}", "kname", row.disk, "links", row.links.items);
        if (disk_device_matches_name(device, name))
            return row.json;
    }
    return wire_fail_remedy_null(
        error, REMEDY("disk.list"), WIRE_ERROR_NOT_FOUND, NULL,
        "%s has no disk or partition '%s': 'gantry disk ls' lists them", g_get_host_name(),
        name);
}

json_t *disk_scan_disks_and_pools(const json_t *known, GError **error)
{
    g_autofree char *fstab = disk_fstab_read(DISK_FSTAB, error);
    if (!fstab)
        return NULL;
    g_autofree char *crypttab = disk_fstab_read(DISK_CRYPTTAB, error);
    if (!crypttab)
        return NULL;

    const DiskFacts input = disk_facts(known);
    json_t *devices = disk_devices_read(input.probe, input.passive, error);
    if (!devices)
        return NULL;

    g_autoptr(json_t) facts = json_deep_copy(known), pools = json_array(),
                      unknown = input.unknown ? json_deep_copy(input.unknown) : json_object();
    /* Without udev, and without probing the disks, it is unknown which belong to LVM. */
    WIRE_EACH (block_device, device, devices)
        if (input.passive && device.unread)
            wire_set_nonempty_string(unknown, "lvm", "udev does not know all disks");
    disk_pools_read(devices, pools, unknown);

    json_object_set_new(facts, "devices", devices);
    wire_set_string(facts, "fstab", fstab);
    wire_set_string(facts, "crypttab", crypttab);
    json_object_set(facts, "pools", pools);
    json_object_set(facts, "unknown", unknown);
    return json_pack("{s:o,s:O,s:O}", "disks", disk_usage_build_rows(facts), "pools", pools,
                     "unknown", unknown);
}
