#include "backend/disk/usage.h"

#include "backend/base/error.h"
#include "backend/disk/devices.h"
#include "backend/disk/fstab.h"
#include "backend/disk/pools.h"
#include "backend/wire/message.h"

#include <string.h>

typedef struct {
    char *use, *refusal;
    const char *storage; /* borrowed from the facts */
} Usage;

static void usage_clear(Usage *usage)
{
    g_free(usage->use);
    g_free(usage->refusal);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Usage, usage_clear)

/* Records why a device is in use. Takes ownership of use. Returns TRUE, for the rules to
 * return. */
G_GNUC_PRINTF(3, 4) static gboolean refuse(Usage *usage, char *use, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    usage->use = use;
    usage->refusal = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    return TRUE;
}

static const char *text_of(const json_t *object, const char *key)
{
    return wire_get_string(object, key, "");
}

static const char *mount_of(const json_t *device)
{
    const json_t *mounts = json_object_get(device, "mountpoints");
    return json_string_value(json_array_get(mounts, json_array_size(mounts) - 1));
}

/* ---- pools ---- */

static const json_t *find_pool(const json_t *facts, const json_t *device)
{
    JSON_EACH (pool, json_object_get(facts, "pools"))
        if (wire_array_has(json_object_get(pool, "disks"), disk_device_name(device)))
            return pool;
    return NULL;
}

/* Returns whether a storage exists only on other nodes, each with its own disks. */
static gboolean is_on_other_nodes(const json_t *facts, const char *name)
{
    const json_t *storage = json_object_get(json_object_get(facts, "storages"), name);
    const json_t *nodes = json_object_get(storage, "nodes");
    return json_array_size(nodes) > 0 && !wire_array_has(nodes, text_of(facts, "node")) &&
           !wire_get_boolean(json_object_get(storage, "parameters"), "shared", FALSE);
}

/* Returns the storage whose parameter equals value or is a path below it, preferring one on
 * this node. */
static const char *find_storage(const json_t *facts, const char *kinds, const char *parameter,
                                const char *value)
{
    const char *found = NULL;
    JSON_MEMBERS (name, storage, json_object_get(facts, "storages")) {
        const char *own = text_of(json_object_get(storage, "parameters"), parameter);
        if (*value && strstr(kinds, text_of(storage, "kind")) && g_str_has_prefix(own, value) &&
            strchr("/", own[strlen(value)]) && (!found || is_on_other_nodes(facts, found)))
            found = name;
    }
    return found;
}

static const char *find_guest_below(const json_t *facts, const char *prefix)
{
    JSON_EACH (guest, json_object_get(facts, "guests"))
        if (g_str_has_prefix(text_of(guest, "path"), prefix))
            return text_of(guest, "whom");
    return NULL;
}

static const char *find_guest_of_group(const json_t *facts, const char *group)
{
    g_autofree char *directory = g_strdup_printf("/dev/%s/", group);
    g_autoptr(GString) mapped = g_string_new(group);
    (void)g_string_replace(mapped, "-", "--", 0);
    g_string_prepend(mapped, "/dev/mapper/");
    g_string_append_c(mapped, '-');
    const char *whom = find_guest_below(facts, directory);
    return whom ? whom : find_guest_below(facts, mapped->str);
}

/* Returns the command that removes a storage from this node but keeps it on the other nodes. */
static char *release_command(const json_t *facts, const char *name)
{
    const json_t *storage = json_object_get(json_object_get(facts, "storages"), name);
    g_autoptr(GString) others = g_string_new(NULL);
    JSON_EACH (node, json_object_get(storage, "nodes"))
        if (g_strcmp0(json_string_value(node), text_of(facts, "node")) != 0)
            g_string_append_printf(others, ",%s", json_string_value(node));
    if (!others->len ||
        wire_get_boolean(json_object_get(storage, "parameters"), "shared", FALSE))
        return g_strconcat("gantry storage remove ", name, NULL);
    return g_strdup_printf("gantry storage set %s --nodes %s", name, others->str + 1);
}

static gboolean refuse_storage(const json_t *facts, Usage *usage, const char *title,
                               const char *storage)
{
    g_autofree char *command = release_command(facts, storage);
    usage->storage = storage;
    return refuse(usage, g_strdup_printf("storage %s (%s)", storage, title),
                  "is in %s, which is storage %s: move its volumes away and run '%s' first",
                  title, storage, command);
}

static gboolean in_group(const json_t *facts, const json_t *device, Usage *usage)
{
    const json_t *pool = find_pool(facts, device);
    if (!g_str_equal(text_of(pool, "kind"), "lvm"))
        return FALSE;
    const char *group = text_of(pool, "pool"), *whom = find_guest_of_group(facts, group);
    const char *storage = find_storage(facts, "lvm lvmthin", "group", group);
    g_autofree char *title = disk_pool_title(pool);
    if (storage && !is_on_other_nodes(facts, storage))
        return refuse_storage(facts, usage, title, storage);
    if (whom)
        return refuse(usage, g_strdup(title),
                      "is in %s, where %s has a disk: remove that first", title, whom);
    if (storage || wire_get_boolean(pool, "shared", FALSE))
        return refuse(usage, g_strdup(title),
                      "is in %s, which other machines may share: if none does, run 'vgremove "
                      "%s' first",
                      title, group);
    /* The group's active volumes may be on its other disks. */
    g_autoptr(GPtrArray) all = disk_devices_flatten(json_object_get(facts, "devices"));
    for (guint i = 0; i < all->len; i++)
        if (find_pool(facts, all->pdata[i]) == pool &&
            wire_array_find(json_object_get(all->pdata[i], "children"), "type", "lvm"))
            return refuse(usage, g_strdup(title),
                          "is in %s, which has active volumes: if nobody needs them, run "
                          "'vgchange --activate n %s' first",
                          title, group);
    return FALSE;
}

/* Returns a ZFS pool's state, or "" if it is not imported. */
static const char *zpool_state(const json_t *facts, const char *name)
{
    JSON_EACH (pool, json_object_get(facts, "pools"))
        if (g_str_equal(text_of(pool, "kind"), "zfs") &&
            g_str_equal(text_of(pool, "pool"), name))
            return text_of(pool, "state");
    return "";
}

static gboolean in_zfs(const json_t *facts, const json_t *device, Usage *usage)
{
    const json_t *pool = find_pool(facts, device);
    gboolean imported = g_str_equal(text_of(pool, "kind"), "zfs");
    if (!imported && !g_str_equal(text_of(device, "fstype"), "zfs_member"))
        return FALSE;
    const char *name = imported ? text_of(pool, "pool") : text_of(device, "label");
    const char *storage = find_storage(facts, "zfs", "pool", name);
    g_autofree char *title = g_strconcat("ZFS pool ", name, NULL);
    g_autofree char *volumes = g_strdup_printf("/dev/zvol/%s/", name);
    const char *whom = find_guest_below(facts, volumes);
    /* A disk that was replaced keeps its label. */
    const char *state = imported ? "" : zpool_state(facts, name);
    if (g_str_equal(state, "online") || g_str_equal(state, "damaged"))
        return FALSE;
    if (storage && !imported && (*state || is_on_other_nodes(facts, storage))) {
        usage->storage = storage;
        return refuse(usage, g_strconcat("label of ", title, NULL),
                      "has the label of %s, and may be a disk that storage %s %s: if it is not "
                      "needed, run 'wipefs --all /dev/%s' first",
                      title, storage, *state ? "lacks" : "has on another node",
                      disk_device_name(device));
    }
    if (storage && !is_on_other_nodes(facts, storage))
        return refuse_storage(facts, usage, title, storage);
    if (whom)
        return refuse(usage, g_strdup(title),
                      "is in %s, where %s has a disk: remove that first", title, whom);
    return imported &&
           refuse(usage, g_strdup(title),
                  "is in %s: if nobody needs that, run 'zpool destroy %s' first", title, name);
}

static gboolean in_other_pool(const json_t *facts, const json_t *device, Usage *usage)
{
    const json_t *pool = find_pool(facts, device);
    if (!pool || g_str_equal(text_of(pool, "kind"), "lvm"))
        return FALSE;
    g_autofree char *title = disk_pool_title(pool);
    return refuse(usage, g_strdup(title), "is in the %s: take it out of that first", title);
}

/* ---- the other rules ---- */

static gboolean is_mounted(const json_t *facts, const json_t *device, Usage *usage)
{
    const char *place = mount_of(device);
    if (!place)
        return FALSE;
    if (g_str_equal(place, "[SWAP]"))
        return refuse(usage, g_strdup("swap"), "is swap: run 'swapoff /dev/%s' first",
                      disk_device_name(device));
    g_autofree char *listed = disk_fstab_find(text_of(facts, "fstab"), device);
    const char *line = listed ? " and remove its line from " DISK_FSTAB : "";
    JSON_MEMBERS (name, storage, json_object_get(facts, "storages"))
        if (g_str_equal(text_of(json_object_get(storage, "parameters"), "path"), place) &&
            !is_on_other_nodes(facts, name)) {
            g_autofree char *command = release_command(facts, name);
            usage->storage = name;
            return refuse(usage, g_strdup_printf("storage %s (%s)", name, place),
                          "is mounted at %s, which is storage %s: run '%s', then unmount it%s",
                          place, name, command, line);
        }
    return refuse(usage, g_strconcat("mounted at ", place, NULL),
                  "is mounted at %s: unmount it%s first", place, line);
}

static gboolean in_guest(const json_t *facts, const json_t *device, Usage *usage)
{
    JSON_EACH (guest, json_object_get(facts, "guests")) {
        const char *path = text_of(guest, "path"), *number = text_of(guest, "number");
        const char *hardware = text_of(guest, "hardware"), *whom = text_of(guest, "whom");
        if ((*path && disk_device_is_named(device, path)) ||
            (*number && g_str_equal(number, text_of(device, "maj:min"))) ||
            wire_array_has(json_object_get(device, "hardware"), hardware))
            return refuse(usage, g_strdup(whom),
                          "is given to %s, as %s: remove it from that guest first", whom,
                          *path ? path : hardware);
    }
    return FALSE;
}

static gboolean is_remote(const json_t *facts, const json_t *device, Usage *usage)
{
    return (wire_get_boolean(device, "remote", FALSE) ||
            wire_array_find(json_object_get(device, "children"), "type", "mpath")) &&
           refuse(usage, g_strdup("LUN of a SAN"),
                  "is a LUN of a SAN or a path to one, which other nodes may use: erase it on "
                  "the SAN, or use it with 'gantry storage add'");
}

static gboolean is_held(const json_t *facts, const json_t *device, Usage *usage)
{
    const char *holder = wire_get_string(device, "backs", NULL), *type = "loop";
    JSON_EACH (child, json_object_get(device, "children"))
        if (!disk_device_is(child, "part")) {
            holder = text_of(child, "name");
            type = text_of(child, "type");
        }
    return holder && refuse(usage, g_strdup_printf("held by %s (%s)", holder, type),
                            "is held by the %s device %s: close that first", type, holder);
}

static gboolean in_fstab(const json_t *facts, const json_t *device, Usage *usage)
{
    g_autofree char *place = disk_fstab_find(text_of(facts, "fstab"), device);
    const char *what = place && *place == '/' ? place : "swap";
    return place && refuse(usage, g_strdup_printf("%s in " DISK_FSTAB, what),
                           "is %s in " DISK_FSTAB ", and the next boot would miss it: remove "
                           "that line first",
                           what);
}

static gboolean in_crypttab(const json_t *facts, const json_t *device, Usage *usage)
{
    g_autofree char *volume = disk_crypttab_find(text_of(facts, "crypttab"), device);
    return volume && refuse(usage, g_strdup_printf("%s in " DISK_CRYPTTAB, volume),
                            "belongs to the encrypted volume %s in " DISK_CRYPTTAB
                            ", which could not be opened again: remove that line first",
                            volume);
}

/* Applies the rules to one device. The first that matches determines its use. */
static gboolean find_usage(const json_t *facts, const json_t *device, Usage *usage)
{
    static gboolean (*const rules[])(const json_t *, const json_t *, Usage *) = {
        is_mounted, in_guest, in_group, in_zfs,     in_other_pool,
        is_remote,  is_held,  in_fstab, in_crypttab};
    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++)
        if (rules[i](facts, device, usage))
            return TRUE;
    return FALSE;
}

/* ---- a device with its related devices ---- */

/* `relation` describes how the queried device relates to other, e.g. "has the partition". */
static gboolean find_related_usage(const json_t *facts, const json_t *other,
                                   const char *relation, Usage *usage)
{
    if (!find_usage(facts, other, usage))
        return FALSE;
    g_autofree char *own = usage->refusal;
    usage->refusal = g_strdup_printf("%s %s, which %s", relation, disk_device_name(other), own);
    return TRUE;
}

static gboolean find_partition_usage(const json_t *facts, const json_t *disk,
                                     const char *relation, Usage *usage)
{
    /* Start with the last partition, which is usually the largest and the most informative. */
    const json_t *children = json_object_get(disk, "children");
    for (size_t i = json_array_size(children); i-- > 0;)
        if (disk_device_is(json_array_get(children, i), "part") &&
            find_related_usage(facts, json_array_get(children, i), relation, usage))
            return TRUE;
    return FALSE;
}

static gboolean has_same_wwn_and_serial(const json_t *disk, const json_t *other)
{
    return g_str_equal(text_of(disk, "wwn"), text_of(other, "wwn")) &&
           g_str_equal(text_of(disk, "serial"), text_of(other, "serial")) &&
           json_equal(json_object_get(disk, "size"), json_object_get(other, "size"));
}

/* Checks other paths to the same disk, when multipath is not in use. */
static gboolean find_other_path_usage(const json_t *facts, const json_t *disk, Usage *usage)
{
    JSON_EACH (other, json_object_get(facts, "devices"))
        if (other != disk && *text_of(disk, "wwn") && has_same_wwn_and_serial(disk, other) &&
            (find_related_usage(facts, other, "is also the disk", usage) ||
             find_partition_usage(facts, other, "has, by another path, the partition", usage)))
            return TRUE;
    return FALSE;
}

/* Detects extended and boot partitions, which the disk's other partitions need although no
 * signature or mount shows it. */
static gboolean is_support_partition(const json_t *facts, const json_t *disk,
                                     const json_t *partition, Usage *usage)
{
    static const char *const extended[] = {"0x5", "0xf", "0x85", NULL};
    static const char *const boot[] = {"21686148-6449-6e6f-744e-656564454649",
                                       "c12a7328-f81f-11d2-ba4b-00a0c93ec93b", "0xef", NULL};
    enum { EXTENDED_SIZE = 4096 }; /* at most; the kernel exposes only the first sectors */
    const char *type = text_of(partition, "parttype");
    g_auto(Usage) sibling = {0};
    if (g_strv_contains(extended, type) ||
        wire_get_integer(partition, "size", 0) <= EXTENDED_SIZE)
        return refuse(usage, g_strdup("extended partition"),
                      "holds the table of other partitions: wipe those, or all of %s",
                      disk_device_name(disk));
    return g_strv_contains(boot, type) && find_partition_usage(facts, disk, "", &sibling) &&
           refuse(
               usage, g_strdup("boot partition"),
               "is the boot partition of a disk that is in use: the node may need it to start");
}

/* Returns why it is unknown whether the device or one of its partitions is in use, or NULL. */
static const char *unknown_usage_reason(const json_t *facts, const json_t *device)
{
    const json_t *unknown = json_object_get(facts, "unknown");
    const char *type = text_of(device, "fstype");
    const char *doubt = wire_get_string(device, "unread", NULL);
    if (!doubt && g_str_equal(type, "LVM2_member"))
        doubt = wire_get_string(unknown, "lvm", NULL);
    if (!doubt && g_str_equal(type, "zfs_member"))
        doubt = wire_get_string(unknown, "zfs", NULL);
    JSON_EACH (child, json_object_get(device, "children"))
        doubt = doubt ? doubt : unknown_usage_reason(facts, child);
    return doubt ? doubt : wire_get_string(unknown, "guests", NULL);
}

/* Describes the content of an unused device. Returns NULL if it is blank. */
static char *describe_content(const json_t *facts, const json_t *device)
{
    /* Partition types for Linux data, LVM and ZFS. Other types may hold data without a
     * signature, such as a boot loader. */
    static const char *const plain[] = {"",
                                        "0x83",
                                        "0x8e",
                                        "0fc63daf-8483-4772-8e79-3d69d8477de4",
                                        "e6d6d379-f507-44c2-a23c-238f2a3df928",
                                        "6a898cc3-1dd2-11b2-99a6-080020736631",
                                        NULL};
    size_t partitions = json_array_size(json_object_get(device, "children"));
    const json_t *pool = find_pool(facts, device);
    const char *type = text_of(device, "fstype"), *label = text_of(device, "label");
    if (pool)
        return g_strdup_printf("volume group %s, inactive", text_of(pool, "pool"));
    if (*type)
        return g_strdup_printf("%s%s%s, not in use", type, *label ? " " : "", label);
    if (partitions)
        return g_strdup_printf("%zu partition%s, not in use", partitions,
                               partitions == 1 ? "" : "s");
    if (disk_device_is(device, "part"))
        return g_strv_contains(plain, text_of(device, "parttype")) ? NULL
                                                                   : g_strdup("reserved");
    return *text_of(device, "pttype") ? g_strdup("a partition table") : NULL;
}

static void find_overall_usage(const json_t *facts, const json_t *disk, const json_t *device,
                               Usage *usage)
{
    if (find_usage(facts, device, usage) ||
        (device == disk ? find_partition_usage(facts, disk, "has the partition", usage)
                        : find_related_usage(facts, disk, "is on", usage) ||
                              is_support_partition(facts, disk, device, usage)) ||
        find_other_path_usage(facts, disk, usage))
        return;
    const char *doubt = unknown_usage_reason(facts, device);
    char *content = describe_content(facts, device);
    if (doubt)
        refuse(usage, content ? content : g_strdup("unknown"),
               "may be in use, which cannot be checked: %s", doubt);
    else if (wire_get_boolean(device, "ro", FALSE))
        refuse(usage, content ? content : g_strdup("read-only"), "is read-only");
    else
        usage->use = content;
}

/* Returns why this node must not remove the pool or file system on a device, or NULL. The
 * caller frees it. */
static char *find_external_user(const json_t *facts, const json_t *disk, const json_t *device)
{
    g_auto(Usage) usage = {0};
    const char *doubt = unknown_usage_reason(facts, device);
    if (in_guest(facts, device, &usage) || in_guest(facts, disk, &usage) ||
        is_remote(facts, disk, &usage))
        return g_steal_pointer(&usage.refusal);
    return doubt ? g_strconcat("may be in use, which cannot be checked: ", doubt, NULL) : NULL;
}

/* ---- rows ---- */

/* Cheap enclosures report the same serial number for all their disks. */
static gboolean has_unique_serial(const json_t *facts, const json_t *disk)
{
    JSON_EACH (other, json_object_get(facts, "devices"))
        if (other != disk && has_same_wwn_and_serial(disk, other))
            return FALSE;
    return *text_of(disk, "wwn") || *text_of(disk, "serial");
}

static char *device_fingerprint(const json_t *facts, const json_t *disk, const json_t *device)
{
    gboolean unique = has_unique_serial(facts, disk);
    g_autofree char *all =
        g_strdup_printf("%s\n%s\n%s\n%s\n%" G_GINT64_FORMAT "\n%s\n%s", text_of(disk, "wwn"),
                        text_of(disk, "serial"), text_of(disk, "model"),
                        unique ? "" : text_of(disk, "sequence"),
                        wire_get_integer(device, "size", 0), text_of(device, "partuuid"),
                        g_str_has_prefix(disk_device_name(device), disk_device_name(disk))
                            ? disk_device_name(device) + strlen(disk_device_name(disk))
                            : "");
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
    return g_strndup(digest, 12);
}

static const char *kind_of(const json_t *disk, const json_t *device)
{
    return device != disk                                     ? "partition"
           : disk_device_is(disk, "loop")                     ? "loop"
           : wire_get_boolean(disk, "remote", FALSE)          ? "lun"
           : g_str_has_prefix(disk_device_name(disk), "nvme") ? "nvme"
           : g_str_equal(text_of(disk, "tran"), "usb")        ? "usb"
           : wire_get_boolean(disk, "rota", FALSE)            ? "hdd"
                                                              : "ssd";
}

static json_t *make_row(const json_t *facts, const json_t *disk, const json_t *device)
{
    static const char *const copied[][2] = {{"vendor", "vendor"},  {"model", "model"},
                                            {"serial", "serial"},  {"wwn", "wwn"},
                                            {"transport", "tran"}, {"table", "pttype"}};
    g_auto(Usage) usage = {0};
    g_autofree char *id = device_fingerprint(facts, disk, device);
    g_autofree char *path = g_strconcat("/dev/", disk_device_name(device), NULL);
    find_overall_usage(facts, disk, device, &usage);
    json_t *row =
        json_pack("{s:s,s:s,s:s,s:s,s:I,s:o,s:b,s:O*}", "disk", disk_device_name(device),
                  "path", path, "id", id, "kind", kind_of(disk, device), "size",
                  (json_int_t)wire_get_integer(device, "size", 0), "use",
                  wire_string(usage.use ? usage.use : "unused"), "unused", !usage.use, "links",
                  json_object_get(device, "links"));
    for (size_t i = 0; device == disk && i < G_N_ELEMENTS(copied); i++)
        wire_set_text(row, copied[i][0], text_of(disk, copied[i][1]));
    wire_set_text(row, "parent", device == disk ? NULL : disk_device_name(disk));
    wire_set_text(row, "stable_path",
                  disk_device_stable_path(json_object_get(facts, "devices"), disk, device));
    wire_set_text(row, "content", text_of(device, "fstype"));
    wire_set_text(row, "label", text_of(device, "label"));
    wire_set_text(row, "uuid", text_of(device, "uuid"));
    wire_set_text(row, "pool", text_of(find_pool(facts, device), "pool"));
    wire_set_text(row, "mountpoint", mount_of(device));
    wire_set_text(row, "storage", usage.storage);
    wire_set_text(row, "refusal", usage.refusal);
    g_autofree char *outsider = find_external_user(facts, disk, device);
    wire_set_text(row, "outsider", outsider);
    return row;
}

json_t *disk_usage_rows(const json_t *facts)
{
    json_t *rows = json_array();
    JSON_EACH (disk, json_object_get(facts, "devices")) {
        if (wire_get_boolean(disk, "hidden", FALSE))
            continue;
        json_array_append_new(rows, make_row(facts, disk, disk));
        JSON_EACH (child, json_object_get(disk, "children"))
            if (disk_device_is(child, "part"))
                json_array_append_new(rows, make_row(facts, disk, child));
    }
    return rows;
}

json_t *disk_usage_find(const json_t *rows, const char *name, GError **error)
{
    JSON_EACH (row, rows) {
        g_autoptr(json_t) device = json_pack("{s:s,s:O*}", "kname", text_of(row, "disk"),
                                             "links", json_object_get(row, "links"));
        if (disk_device_is_named(device, name))
            return row;
    }
    return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                          "%s has no disk or partition '%s': 'gantry disk ls' lists them",
                          g_get_host_name(), name);
}

json_t *disk_survey(const json_t *known, GError **error)
{
    g_autofree char *fstab = disk_fstab_read(DISK_FSTAB, error);
    g_autofree char *crypttab = fstab ? disk_fstab_read(DISK_CRYPTTAB, error) : NULL;
    json_t *devices = crypttab
                          ? disk_devices_read(json_object_get(known, "probe"),
                                              wire_get_boolean(known, "passive", FALSE), error)
                          : NULL;
    if (!devices)
        return NULL;
    g_autoptr(json_t) facts = json_deep_copy(known), pools = json_array(),
                      unknown = json_object();
    (void)json_object_update(unknown, json_object_get(facts, "unknown"));
    /* Without udev, and without probing the disks, it is unknown which belong to LVM. */
    gboolean blind = FALSE;
    JSON_EACH (device, devices)
        blind |= wire_get_boolean(known, "passive", FALSE) && json_object_get(device, "unread");
    if (blind)
        wire_set_text(unknown, "lvm", "udev does not know all disks");
    disk_pools_read(devices, pools, unknown);
    json_object_set_new(facts, "devices", devices);
    json_object_set_new(facts, "fstab", wire_string(fstab));
    json_object_set_new(facts, "crypttab", wire_string(crypttab));
    json_object_set(facts, "pools", pools);
    json_object_set(facts, "unknown", unknown);
    return json_pack("{s:o,s:O,s:O}", "disks", disk_usage_rows(facts), "pools", pools,
                     "unknown", unknown);
}
