#include "agent/installer/pools.h"

#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/disk/claim.h"
#include "backend/disk/devices.h"
#include "backend/disk/pools.h"
#include "backend/storage/drivers/btrfs_unmounted.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <linux/raid/md_p.h>

enum { QUERY_SECONDS = 60, SECTOR_BYTES = 512 };

/* A pool has an `id`, and as `uuids` those that the labels of its members carry. */
typedef struct {
    json_t *pools;
    json_t *members; /* of {uuid, disks} */
    json_t *hidden;  /* the disks with content that cannot be looked into */
} Survey;

/* A disk, a partition, or the content of an array. */
typedef struct {
    const char *path; /* NULL if it must not be read */
    json_t *disks;    /* shared with its array, which may still gain some */
} Device;

static void add_once(json_t *names, const char *name)
{
    if (*name && !wire_array_has(names, name))
        wire_array_add(names, name);
}

static void add_all(json_t *names, const json_t *more)
{
    JSON_EACH (name, more)
        add_once(names, json_string_value(name));
}

/* Returns the pool with that ID, borrowed. It is added if it is new. */
static json_t *ensure_pool(Survey *self, const char *kind, const char *id, const char *name)
{
    json_t *pool = wire_array_find(self->pools, "id", id);
    if (pool)
        return pool;

    pool = json_pack("{s:s,s:s,s:s,s:[],s:[],s:[],s:b}", "id", id, "kind", kind, "pool", name,
                     "uuids", "disks", "volumes", "unlisted", TRUE);
    g_autofree char *title = disk_pool_format_kind_and_name(pool);
    wire_set_string(pool, "title", title);
    json_array_append_new(self->pools, pool);
    return pool;
}

/* For the kinds whose members all carry the pool's UUID. */
static json_t *ensure_labelled_pool(Survey *self, const char *kind, const char *uuid,
                                    const char *label)
{
    json_t *pool = ensure_pool(self, kind, uuid, *label ? label : uuid);
    add_once(json_object_get(pool, "uuids"), uuid);
    return pool;
}

/* ---- LVM ---- */

/* Returns a line for each row (g_free), or NULL. Each physical volume describes its whole
 * group. It is read alone, since LVM rejects the halves of a mirror as duplicates. */
static char *query_lvm(const char *program, const char *path, const char *fields)
{
    static const char config[] =
        "devices{md_component_detection=0 multipath_component_detection=0} "
        "global{activation=0} log{report_command_log=0}";
    const char *argv[] = {program,     "--readonly", "--foreign",   "--shared", "--noheadings",
                          "--devices", path,         "--separator", ",",        "--options",
                          fields,      "--config",   config,        NULL};
    char *output = NULL;
    if (path)
        (void)program_run(argv, QUERY_SECONDS, &output, NULL);
    return output;
}

static void list_logical_volumes(json_t *pool, const char *path)
{
    g_autofree char *names = query_lvm("lvs", path, "lv_name");
    if (!names)
        return;

    wire_set_boolean(pool, "unlisted", FALSE);
    SPLIT_EACH (name, names, "\n")
        add_once(json_object_get(pool, "volumes"), g_strstrip(name));
}

/* Returns the value (g_free) of the tag with that prefix, or NULL. */
static char *find_tag(const char *tags, const char *prefix)
{
    SPLIT_EACH (tag, tags, ",")
        if (g_str_has_prefix(g_strstrip(tag), prefix))
            return g_strdup(tag + strlen(prefix));
    return NULL;
}

/* An OSD's data, database and log may be in different groups, and it needs them all. */
static void add_osds(Survey *self, const json_t *group, const char *path)
{
    g_autofree char *rows = query_lvm("lvs", path, "lv_tags");
    SPLIT_EACH (tags, rows, "\n") {
        g_autofree char *uuid = find_tag(tags, "ceph.osd_fsid=");
        g_autofree char *number = find_tag(tags, "ceph.osd_id=");
        if (!uuid || !number)
            continue;

        json_t *osd = ensure_pool(self, "Ceph OSD", uuid, number);
        add_all(json_object_get(osd, "uuids"), json_object_get(group, "uuids"));
    }
}

static void read_physical_volume(Survey *self, const char *path, const char *uuid)
{
    g_autofree char *rows = query_lvm("vgs", path, "vg_uuid,vg_name,pv_uuid");
    if (!rows) {
        json_t *unknown = ensure_pool(self, "lvm", "unreadable", "(unreadable)");
        add_once(json_object_get(unknown, "uuids"), uuid);
        return;
    }

    json_t *pool = NULL;
    SPLIT_EACH (row, rows, "\n") {
        g_auto(GStrv) fields = g_strsplit(g_strstrip(row), ",", -1);
        if (g_strv_length(fields) != 3 || !*fields[1])
            continue;

        pool = ensure_pool(self, "lvm", fields[0], fields[1]);
        add_once(json_object_get(pool, "uuids"), fields[2]);
    }
    if (!pool)
        return;

    list_logical_volumes(pool, path);
    add_osds(self, pool, path);
}

/* ---- btrfs ---- */

static void list_btrfs_volumes(json_t *pool, const char *path)
{
    if (!path || !installer_pool(pool).unlisted)
        return;

    g_auto(GStrv) names = btrfs_unmounted_list_volumes(path, NULL);
    if (!names)
        return;

    wire_set_boolean(pool, "unlisted", FALSE);
    json_object_set_new(pool, "volumes", wire_array_from_strv(names));
}

/* ---- journals and caches on other disks ---- */

/* tag: the one of blkid that has the UUID of the device's other half, if there is one. */
static void add_journalled(Survey *self, Device device, const char *tag, const char *label)
{
    if (!device.path)
        return;

    const char *argv[] = {"blkid",    "--probe", "--match-tag", tag,
                          "--output", "value",   device.path,   NULL};
    g_autofree char *other = NULL;
    if (!program_run(argv, QUERY_SECONDS, &other, NULL))
        return;
    if (!*other)
        return;

    json_t *pool = ensure_labelled_pool(self, "file system and journal", other, label);
    add_all(json_object_get(pool, "disks"), device.disks);
}

/* A cache may have writes that its backing disks lack. Their superblocks all name the set,
 * which blkid does not report. */
static void add_bcache_member(Survey *self, Device device)
{
    enum { SET_UUID_OFFSET = 4096 + 56 };
    if (!device.path)
        return;

    g_auto(Descriptor) member = open(device.path, O_RDONLY | O_CLOEXEC);
    if (member < 0)
        return;

    guint64 set = 0; /* half of the UUID; a detached disk has zeros */
    if (io_pread_up_to(member, &set, sizeof set, SET_UUID_OFFSET) != (ssize_t)sizeof set)
        return;
    if (!set)
        return;

    g_autofree char *id = g_strdup_printf("%016" G_GINT64_MODIFIER "x", GUINT64_FROM_BE(set));
    json_t *pool = ensure_pool(self, "bcache set", id, id);
    add_all(json_object_get(pool, "disks"), device.disks);
}

/* ---- what a signature tells ---- */

static gboolean is_array_member(const char *type)
{
    return g_str_has_suffix(type, "_raid_member");
}

static void add_content(Survey *self, Device device, const json_t *signature)
{
    const char *type = wire_get_string(signature, "type", "");
    const char *uuid = wire_get_string(signature, "uuid", "");
    const char *label = wire_get_string(signature, "label", "");

    if (text_is_any(type, "crypto_LUKS", "bcache", "drbd", "DM_integrity"))
        add_all(self->hidden, device.disks);
    if (g_str_equal(type, "xfs_external_log"))
        add_journalled(self, device, "LOGUUID", label);
    if (!*uuid)
        return;

    json_array_append_new(self->members,
                          json_pack("{s:s,s:O}", "uuid", uuid, "disks", device.disks));
    if (g_str_equal(type, "LVM2_member"))
        read_physical_volume(self, device.path, uuid);
    else if (g_str_equal(type, "btrfs"))
        list_btrfs_volumes(ensure_labelled_pool(self, type, uuid, label), device.path);
    else if (g_str_equal(type, "zfs_member"))
        ensure_labelled_pool(self, "zfs", uuid, label);
    else if (g_str_equal(type, "VMFS_volume_member"))
        ensure_labelled_pool(self, "VMFS datastore", uuid, label);
    else if (g_str_equal(type, "bcache"))
        add_bcache_member(self, device);
    else if (text_is_any(type, "ext3", "ext4"))
        add_journalled(self, device, "EXT_JOURNAL", label);
}

/* ---- RAID arrays ---- */

/* In bytes. Formats 1.1 and 1.2 have their superblock before the data, the others after it. */
static guint64 read_data_offset(const char *path)
{
    enum { FORMAT_1_2_OFFSET = 4096 };
    g_auto(Descriptor) member = open(path, O_RDONLY | O_CLOEXEC);

    for (off_t at = 0; member >= 0 && at <= FORMAT_1_2_OFFSET; at += FORMAT_1_2_OFFSET) {
        struct mdp_superblock_1 super;
        if (io_pread_up_to(member, &super, sizeof super, at) != (ssize_t)sizeof super)
            break;
        if (GUINT32_FROM_LE(super.magic) == MD_SB_MAGIC)
            return GUINT64_FROM_LE(super.data_offset) * SECTOR_BYTES;
    }
    return 0;
}

/* An array begins with the data of its first member, or of any in a mirror. That is enough for
 * the labels of what it holds. The array stays `unlisted` unless a member shows some. */
static void look_into_array(Survey *self, json_t *array, const char *member)
{
    g_autofree char *offset = g_strdup_printf("%" G_GUINT64_FORMAT, read_data_offset(member));
    const char *attach[] = {"losetup",  "--find", "--show", "--read-only",
                            "--offset", offset,   member,   NULL};
    g_autofree char *loop = NULL;
    if (!program_run(attach, QUERY_SECONDS, &loop, NULL))
        return;

    g_autoptr(json_t) signatures = disk_read_signatures(loop, NULL);
    WIRE_EACH (disk_signature, signature, signatures) {
        if (is_array_member(signature.type) || g_str_equal(signature.usage, "partition-table"))
            continue;

        add_content(self, (Device){loop, json_object_get(array, "disks")}, signature.json);
        if (!g_str_equal(signature.usage, "crypto"))
            wire_set_boolean(array, "unlisted", FALSE);
    }

    /* If the loop device stayed, the installation would refuse its disk as busy. */
    const char *detach[] = {"losetup", "--detach", loop, NULL};
    disk_await_udev();
    (void)program_run(detach, QUERY_SECONDS, NULL, NULL);
}

static void add_array_member(Survey *self, Device device, const json_t *signature)
{
    /* Some firmware's arrays have no UUID. All of one make then count as one. */
    const char *id = wire_get_string(signature, "uuid", disk_signature(signature).type);
    json_t *array = ensure_pool(self, "md", id, wire_get_string(signature, "label", id));

    add_all(json_object_get(array, "disks"), device.disks);
    if (device.path)
        look_into_array(self, array, device.path);
}

/* ---- the machine ---- */

static void add_signatures(Survey *self, Device device, const json_t *signatures)
{
    WIRE_EACH (disk_signature, signature, signatures) {
        if (is_array_member(signature.type))
            add_array_member(self, device, signature.json);
        else
            add_content(self, device, signature.json);
    }
}

/* part: the disk itself, or one of its partitions. */
static void read_device(Survey *self, BlockDevice disk, BlockDevice part)
{
    g_autofree char *path = g_strconcat("/dev/", part.kname, NULL);
    g_autoptr(json_t) disks = json_pack("[s]", disk.kname);

    /* Reading a LUN that has no path would block forever. */
    g_autoptr(json_t) signatures = NULL;
    if (!disk.remote && !part.unread)
        signatures = disk_read_signatures(path, NULL);
    if (signatures) {
        add_signatures(self, (Device){path, disks}, signatures);
        return;
    }

    g_autoptr(json_t) from_udev = json_pack("[{s:s}]", "type", part.fstype);
    wire_set_nonempty_string(json_array_get(from_udev, 0), "uuid", part.uuid);
    wire_set_nonempty_string(json_array_get(from_udev, 0), "label", part.label);
    add_signatures(self, (Device){NULL, disks}, from_udev);
    add_all(self->hidden, disks);
}

static void collect_disks(const Survey *self, json_t *pool)
{
    json_t *disks = json_object_get(pool, "disks");
    const json_t *uuids = json_object_get(pool, "uuids");
    JSON_EACH (member, self->members)
        if (wire_array_has(uuids, wire_get_string(member, "uuid", "")))
            add_all(disks, json_object_get(member, "disks"));

    const size_t certain = json_array_size(disks);
    JSON_EACH (uuid, uuids)
        if (!wire_array_find(self->members, "uuid", json_string_value(uuid)))
            add_all(disks, self->hidden);
    wire_set_boolean(pool, "guessed", json_array_size(disks) > certain);
}

json_t *installer_pools_read(const json_t *devices)
{
    g_autoptr(json_t) members = json_array(), hidden = json_array();
    Survey survey = {json_array(), members, hidden};

    WIRE_EACH (block_device, disk, devices) {
        if (!g_str_equal(disk.type, "disk"))
            continue;

        read_device(&survey, disk, disk);
        WIRE_EACH (block_device, child, disk.children)
            if (g_str_equal(child.type, "part"))
                read_device(&survey, disk, child);
    }

    WIRE_EACH (installer_pool, pool, survey.pools)
        if (pool.unlisted && g_str_equal(wire_get_string(pool.json, "kind", ""), "md"))
            add_all(hidden, pool.disks.items);

    JSON_EACH (pool, survey.pools)
        collect_disks(&survey, pool);
    return survey.pools;
}
