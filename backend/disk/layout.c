#include "backend/disk/layout.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/disk/claim.h"
#include "backend/disk/fstab.h"
#include "backend/disk/pools.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/storage/tree/subvolume.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARKER ".gantry-storage" /* see storage/drivers/files.c */

enum { QUICK_SECONDS = 120 };

static gboolean check_program_installed(const char *name, GError **error)
{
    g_autofree char *path = g_find_program_in_path(name);
    return path || subprocess_fail_not_installed(name, error);
}

/* Returns whether one of the disks is in a pool with the layout's name. The disks were blank,
 * so that pool was created for this layout. */
static gboolean is_any_disk_in_new_pool(const DiskLayout *layout)
{
    WIRE_EACH (disk_item, disk, layout->disks)
        if (g_str_equal(disk.pool, layout->name))
            return TRUE;
    return FALSE;
}

/* ---- a file system for a directory storage ---- */

static char *disk_layout_mount_point(const DiskLayout *layout)
{
    return g_build_filename(DISK_MOUNTS, layout->name, NULL);
}

/* Returns the mount point as the kernel and lsblk name it: /mnt may be a symbolic link. */
static char *resolve_mount_point(const DiskLayout *layout)
{
    g_autofree char *above = realpath(DISK_MOUNTS, NULL);
    return g_build_filename(above ? above : DISK_MOUNTS, layout->name, NULL);
}

static gboolean is_mount_point(const char *mount_point)
{
    struct stat own, above;
    return stat(mount_point, &own) == 0 && stat(DISK_MOUNTS, &above) == 0 &&
           own.st_dev != above.st_dev;
}

static gboolean dir_check_can_create(const DiskLayout *layout, GError **error)
{
    g_autofree char *mount_point = disk_layout_mount_point(layout),
                    *fstab = disk_fstab_read(DISK_FSTAB, error);
    g_autofree char *program = g_strconcat("mkfs.", layout->filesystem, NULL);
    if (!fstab || !check_program_installed(program, error))
        return FALSE;

    g_autoptr(GPtrArray) names = directory_list(mount_point, NULL);
    const char *reason = NULL;
    if (!names)
        reason = "cannot be read:";
    else if (names->len > 0)
        reason = "is not empty:";

    g_autoptr(json_t) managed = disk_fstab_list_managed(fstab);
    if (is_mount_point(mount_point))
        reason = "has something mounted on it. If that disk has failed, unmount it. Otherwise";
    else if (!json_object_get(managed, mount_point) &&
             disk_fstab_has_mount_point(fstab, mount_point))
        reason =
            "is in " DISK_FSTAB " already. If that disk has failed, delete its line. Otherwise";

    if (reason)
        return wire_fail_field(error, WIRE_ERROR_STATE, "storage", "%s %s choose another name",
                               mount_point, reason);
    return TRUE;
}

/* systemd generates its mount units from fstab. */
static void reload_fstab(void)
{
    const char *argv[] = {"systemctl", "daemon-reload", NULL};
    if (access("/run/systemd/system", F_OK) == 0)
        (void)program_run(argv, QUICK_SECONDS, NULL, NULL);
}

/* Removes the fstab line of the old disk that was mounted at this mount point. */
static gboolean remove_stale_fstab_entry(const char *mount_point, const Job *job,
                                         GError **error)
{
    g_autofree char *fstab = disk_fstab_read(DISK_FSTAB, error);
    g_autoptr(json_t) managed = fstab ? disk_fstab_list_managed(fstab) : NULL;
    const char *uuid = wire_get_string(managed, mount_point, NULL);
    if (!uuid)
        return fstab != NULL;

    job_warn(
        job,
        "the old file system %s is not mounted on %s: the new disk replaces it in /etc/fstab",
        uuid, mount_point);
    return disk_fstab_remove(DISK_FSTAB, uuid, mount_point, error);
}

static gboolean format_and_mount_disk(const DiskLayout *layout, const Job *job, GError **error)
{
    const char *device = disk_item(json_array_get(layout->disks, 0)).path;
    g_autofree char *mount_point = disk_layout_mount_point(layout),
                    *uuid = g_strconcat("uuid=", layout->uuid, NULL);

    /* No blocks are reserved for root: QEMU, which writes the data, does not run as root. */
    const char *ext4[] = {"mkfs.ext4", "-q", "-m", "0", "-U", layout->uuid, device, NULL};
    const char *xfs[] = {"mkfs.xfs", "-q", "-m", uuid, device, NULL};
    const char *btrfs[] = {"mkfs.btrfs", "-q", "-U", layout->uuid, device, NULL};
    const char *mount[] = {"mount", "--types", layout->filesystem, device, mount_point, NULL};
    const char *const *mkfs = ext4;
    if (g_str_equal(layout->filesystem, "xfs"))
        mkfs = xfs;
    else if (g_str_equal(layout->filesystem, "btrfs"))
        mkfs = btrfs;

    if (!program_run_with_progress(mkfs, job, "creating the file system", error))
        return FALSE;

    if (!directory_make(mount_point, error))
        return FALSE;
    if (!remove_stale_fstab_entry(mount_point, job, error))
        return FALSE;
    if (!disk_fstab_add(DISK_FSTAB, layout->uuid, mount_point, layout->filesystem, error))
        return FALSE;

    /* Wait for udev: systemd immediately unmounts a mount whose device it considers absent. */
    disk_await_udev();
    reload_fstab();

    if (!is_mount_point(mount_point) && !program_run(mount, QUICK_SECONDS, NULL, error))
        return FALSE;
    if (!is_mount_point(mount_point))
        return wire_fail(error, WIRE_ERROR_FAILED, "%s did not stay mounted at %s", device,
                         mount_point);
    return TRUE;
}

/* Creates the file system and enables quotas, which containers' size limits need. */
static gboolean btrfs_create_filesystem(const DiskLayout *layout, const Job *job,
                                        GError **error)
{
    g_autofree char *mount_point = disk_layout_mount_point(layout);
    if (!format_and_mount_disk(layout, job, error))
        return FALSE;
    g_auto(Descriptor) top = open(mount_point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return subvolume_enable_quotas(top) == 0 ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot turn on quotas on %s",
                           mount_point);
}

/* Retries a command: a new pool or file system may be busy briefly while udev and the agent
 * probe it. */
static gboolean run_retrying_busy(const char *const *argv, GError **error)
{
    Waiter waiter = waiter_with_max_attempts(NULL, 10, G_USEC_PER_SEC);
    for (;;) {
        g_autoptr(GError) failure = NULL;
        if (program_run(argv, QUICK_SECONDS, NULL, &failure))
            return TRUE;

        if (wire_error_code(failure) != WIRE_ERROR_FAILED || !wait_before_retry(&waiter))
            return wire_pass(error, &failure);
    }
}

static gboolean unmount_and_remove_fstab_entry(const DiskLayout *layout, GError **error)
{
    g_autofree char *mount_point = disk_layout_mount_point(layout);
    g_autofree char *resolved = resolve_mount_point(layout);
    const DiskItem disk = disk_item(json_array_get(layout->disks, 0));
    const char *argv[] = {"umount", mount_point, NULL};

    if (g_str_equal(disk.uuid, layout->uuid) && g_str_equal(disk.mountpoint, resolved) &&
        !run_retrying_busy(argv, error))
        return FALSE;
    if (!disk_fstab_remove(DISK_FSTAB, layout->uuid, mount_point, error))
        return FALSE;

    reload_fstab();
    (void)rmdir(mount_point);
    return TRUE;
}

/* Matches a storage's own files: its marker, and the lock file that remains after its last
 * backup is deleted. */
static gboolean is_storage_metadata(const char *name, const struct stat *status)
{
    return g_str_equal(name, MARKER) ||
           (g_str_equal(name, ".lock") && S_ISREG(status->st_mode) && status->st_size == 0);
}

/* Returns the first entry below directory that is neither a directory nor a storage's own file,
 * or NULL. The caller frees it. */
static char *find_non_metadata_file(const char *directory)
{
    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    if (!names || !g_file_test(directory, G_FILE_TEST_IS_DIR))
        return g_strdup(directory);

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        struct stat status = {0};
        char *found = NULL;
        if (lstat(path, &status) == 0 && S_ISDIR(status.st_mode))
            found = find_non_metadata_file(path);
        else if (!is_storage_metadata(name, &status))
            found = g_strdup(path);
        if (found)
            return found;
    }
    return NULL;
}

static gboolean fail_not_empty(const DiskLayout *layout, const char *what, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s holds %s, so it is not removed: move or delete its contents first",
                     layout->name, what);
}

/* Also checks mounts and fstab: a directory walk sees neither other subvolumes nor files hidden
 * by a mount, and an fstab line without its file system stops the next boot. resolved is
 * mount_point without symbolic links; fstab may use either. */
static gboolean check_filesystem_unused(const DiskLayout *layout, const char *uuid,
                                        const char *mount_point, const char *resolved,
                                        GError **error)
{
    g_autofree char *fstab = disk_fstab_read(DISK_FSTAB, error);
    if (!fstab)
        return FALSE;
    g_autoptr(GPtrArray) mounts = mounts_read(error);
    if (!mounts)
        return FALSE;

    g_autofree char *problem = disk_mount_find_problem(mounts, resolved);
    g_autofree char *user = disk_fstab_find_dependent_mount(fstab, uuid, mount_point);
    if (!user && !g_str_equal(resolved, mount_point))
        user = disk_fstab_find_dependent_mount(fstab, NULL, resolved);

    if (problem)
        return wire_fail(error, WIRE_ERROR_STATE, "%s %s, so it is not removed: see 'findmnt'",
                         mount_point, problem);
    if (user)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot remove %s: the line for %s in " DISK_FSTAB
                         " needs it, and Gantry did not write that line. Remove the line first",
                         layout->name, user);

    g_autofree char *file = find_non_metadata_file(mount_point);
    if (file)
        return fail_not_empty(layout, file, error);
    return TRUE;
}

static gboolean dir_check_empty(const DiskLayout *layout, GError **error)
{
    g_autofree char *mount_point = disk_layout_mount_point(layout);
    g_autofree char *resolved = resolve_mount_point(layout);
    return check_filesystem_unused(layout, layout->uuid, mount_point, resolved, error);
}

/* ---- LVM ---- */

static gboolean lvm_check_can_create(const DiskLayout *layout, GError **error)
{
    g_autofree char *directory = g_strconcat("/dev/", layout->name, NULL);
    if (access(directory, F_OK) == 0)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "storage",
            "%s exists, so no volume group can have that name: choose another", directory);
    /* Without thin_check, LVM creates a thin pool but cannot activate it after a reboot. */
    return check_program_installed("vgcreate", error) &&
           (!g_str_equal(layout->kind, "lvmthin") ||
            check_program_installed("thin_check", error));
}

static gboolean lvm_create_volume_group(const DiskLayout *layout, const Job *job,
                                        GError **error)
{
    gint64 smallest = G_MAXINT64;
    WIRE_EACH (disk_item, disk, layout->disks)
        smallest = MIN(smallest, disk.size);
    g_autofree char *metadata = lvm_format_metadata_option((guint64)smallest);

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "vgcreate", metadata, layout->name, NULL);
    WIRE_EACH (disk_item, disk, layout->disks)
        g_strv_builder_add(builder, disk.path);
    g_auto(GStrv) argv = g_strv_builder_end(builder);

    job_report_progress(job, -1, "creating the volume group");
    return lvm_run_metadata_change(&(StorageConfig){layout->name, NULL}, 0,
                                   (const char *const *)argv, error);
}

/* A thin pool can grow but not shrink, so some space is left free to extend its metadata. */
static gboolean lvm_thin_pool_create(const DiskLayout *layout, const Job *job, GError **error)
{
    enum { METADATA_MIN = 4, METADATA_MAX = 16192 /* MiB */ };
    gint64 mebibytes = 0;
    WIRE_EACH (disk_item, disk, layout->disks)
        mebibytes += disk.size >> 20;
    g_autofree char *metadata = g_strdup_printf(
        "%" G_GINT64_FORMAT "m", CLAMP(mebibytes / 100, METADATA_MIN, METADATA_MAX));

    const StorageConfig storage = {layout->name, NULL};
    if (!lvm_create_volume_group(layout, job, error))
        return FALSE;

    job_report_progress(job, -1, "creating the thin pool");
    return LVM_CHANGE(&storage, error, "lvcreate", "--yes", "--type", "thin-pool", "--extents",
                      "98%FREE", "--poolmetadatasize", metadata, "--name", layout->name,
                      layout->name);
}

/* --devices keeps LVM from removing another group of the same name. */
static gboolean lvm_remove_created_group(const DiskLayout *layout, GError **error)
{
    const StorageConfig storage = {layout->name, NULL};
    g_autoptr(GString) devices = g_string_new(NULL);
    WIRE_EACH (disk_item, disk, layout->disks)
        text_append_item(devices, ",", "%s", disk.path);
    return !is_any_disk_in_new_pool(layout) ||
           LVM_CHANGE(&storage, error, "vgremove", "--force", "--devices", devices->str,
                      layout->name);
}

static json_t *list_volumes(const DiskLayout *layout, GError **error)
{
    return lvm_report(&(StorageConfig){layout->name, NULL}, "lvs",
                      "lv_name,pool_lv,segtype,data_percent", layout->name, error);
}

static gboolean lvm_check_vg_or_pool_empty(const DiskLayout *layout, GError **error)
{
    g_autoptr(json_t) volumes = list_volumes(layout, error);
    JSON_EACH (volume, volumes) {
        const char *name = lvm_row_text(volume, "lv_name");
        if (!layout->thin_pool ||
            g_str_equal(lvm_row_text(volume, "pool_lv"), layout->thin_pool) ||
            (layout->whole && !g_str_equal(name, layout->thin_pool))) {
            g_autofree char *what = g_strconcat("the volume ", name, NULL);
            return fail_not_empty(layout, what, error);
        }
    }

    /* Refuse a pool that still holds data: Docker and containerd create thin devices in it that
     * LVM does not list. */
    if (layout->thin_pool &&
        lvm_row_field_as_number(lvm_find_row(volumes, layout->thin_pool), "data_percent") > 0)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the thin pool %s/%s holds data outside any logical volume that LVM "
            "lists, so it is not removed: if the data is not needed, run 'lvremove %s/%s'",
            layout->name, layout->thin_pool, layout->name, layout->thin_pool);
    return volumes != NULL;
}

/* Without --force, vgremove refuses a group that has gained a volume meanwhile. */
static gboolean lvm_remove_vg_or_pool(const DiskLayout *layout, GError **error)
{
    const StorageConfig storage = {layout->name, NULL};
    g_autofree char *pool = g_strconcat(layout->name, "/", layout->thin_pool, NULL);
    return (!layout->thin_pool || LVM_CHANGE(&storage, error, "lvremove", "--yes", pool)) &&
           ((layout->thin_pool && !layout->whole) ||
            LVM_CHANGE(&storage, error, "vgremove", layout->name));
}

/* ---- ZFS ---- */

static const struct RaidLevel {
    const char *name, *vdev;
    size_t min_disks, width; /* minimum disks; disks per vdev (0: all) */
} levels[] = {{"single", NULL, 1},   {"mirror", "mirror", 2}, {"raid10", "mirror", 4, 2},
              {"raidz", "raidz", 3}, {"raidz2", "raidz2", 4}, {"raidz3", "raidz3", 5}};

static const struct RaidLevel *find_raid_level(const DiskLayout *layout, size_t count)
{
    const char *usual = count == 1 ? "single" : count == 2 ? "mirror" : "raidz";
    const char *name = layout->raid ? layout->raid : usual;
    size_t level = G_N_ELEMENTS(levels) - 1;
    while (level > 0 && !g_str_equal(levels[level].name, name))
        level--;
    return &levels[level];
}

static gboolean check_zpool_name_and_raid_level(const DiskLayout *layout, size_t count,
                                                GError **error)
{
    const struct RaidLevel *level = find_raid_level(layout, count);
    if (g_regex_match_simple("^(mirror|raidz|draid|spare|log$)", layout->name, 0, 0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "storage",
                               "ZFS reserves the name %s: choose another", layout->name);
    if (!level->vdev && count > 1)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "raid",
            "the RAID level single takes one disk, not %zu: choose mirror or raidz", count);
    if (count < level->min_disks || (level->width && count % level->width))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "disks",
                               "%s needs at least %zu disks%s, not %zu", level->name,
                               level->min_disks, level->width ? ", in pairs" : "", count);
    return TRUE;
}

/* Checks that /NAME, where the pool will be mounted, is unused. */
static gboolean zfs_check_can_create_pool(const DiskLayout *layout, GError **error)
{
    g_autofree char *mount_point = g_strconcat("/", layout->name, NULL);
    g_autoptr(GPtrArray) names = directory_list(mount_point, NULL);
    if (!names || names->len > 0 || g_file_test(mount_point, G_FILE_TEST_IS_REGULAR))
        return wire_fail_field(error, WIRE_ERROR_STATE, "storage",
                               "the pool would be mounted over %s: choose another name",
                               mount_point);
    return check_program_installed("zpool", error);
}

GStrv disk_layout_zpool_argv(const DiskLayout *layout)
{
    size_t count = json_array_size(layout->disks);
    const struct RaidLevel *level = find_raid_level(layout, count);
    g_autofree char *ashift = g_strdup_printf("ashift=%d", layout->ashift);
    g_autofree char *compression = g_strconcat("compression=", layout->compression, NULL);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    /* Without -f: ZFS then refuses disks of different sizes, and any that it finds in use. */
    g_strv_builder_add_many(builder, "zpool", "create", "-o", ashift, "-O", compression,
                            layout->name, NULL);
    for (size_t i = 0; i < count; i++) {
        const DiskItem disk = disk_item(json_array_get(layout->disks, i));
        if (level->vdev && i % (level->width ? level->width : count) == 0)
            g_strv_builder_add(builder, level->vdev);
        g_strv_builder_add(builder, WIRE_OR(disk, stable_path, disk.path));
    }
    return g_strv_builder_end(builder);
}

static gboolean zfs_create_pool(const DiskLayout *layout, const Job *job, GError **error)
{
    g_auto(GStrv) argv = disk_layout_zpool_argv(layout);
    WIRE_EACH (disk_item, disk, layout->disks)
        if (!disk.stable_path)
            job_warn(job,
                     "the disk %s has no persistent name in /dev/disk: if its device name "
                     "changes, run 'zpool import %s'",
                     disk.path, layout->name);

    /* Guests need search permission on the directory that zpool creates. */
    mode_t mask = program_reset_umask();
    gboolean made =
        program_run_with_progress((const char *const *)argv, job, "creating the pool", error);
    (void)umask(mask);
    return made;
}

static gboolean zfs_undo_create(const DiskLayout *layout, GError **error)
{
    const char *argv[] = {"zpool", "destroy", layout->name, NULL};
    return !is_any_disk_in_new_pool(layout) || run_retrying_busy(argv, error);
}

static gboolean zfs_check_empty(const DiskLayout *layout, GError **error)
{
    const char *list[] = {"zfs", "list", "-H",         "-r", "-t", "filesystem,volume,snapshot",
                          "-o",  "name", layout->name, NULL};
    const char *get[] = {"zfs",        "get", "-H", "-o", "value", "mounted,mountpoint",
                         layout->name, NULL};
    g_autofree char *names = NULL, *mount = NULL;

    if (!program_run(list, QUICK_SECONDS, &names, error))
        return FALSE;
    if (!program_run(get, QUICK_SECONDS, &mount, error))
        return FALSE;

    if (strchr(names, '\n'))
        return fail_not_empty(layout, strrchr(names, '\n') + 1, error);

    /* Unless the pool is mounted at /NAME, its files cannot be checked, and it is unknown which
     * directory storages are on it. */
    if (!g_str_has_prefix(mount, "yes\n/") ||
        !g_str_equal(strchr(mount, '/') + 1, layout->name))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is not mounted at /%s: if nobody needs it, run 'zpool destroy %s'",
                         layout->name, layout->name, layout->name);
    const char *mount_point = strchr(mount, '/');
    return check_filesystem_unused(layout, NULL, mount_point, mount_point, error);
}

/* ---- all kinds ---- */

typedef struct {
    const char *kind;
    const char *pool, *signature; /* pool kind (pools.h) and disk signature; NULL: no pool */
    gboolean (*prepare)(const DiskLayout *layout, GError **error);
    gboolean (*make)(const DiskLayout *layout, const Job *job, GError **error);
    gboolean (*undo)(const DiskLayout *layout, GError **error);
    gboolean (*check_empty)(const DiskLayout *layout, GError **error);
    gboolean (*remove)(const DiskLayout *layout, GError **error);
} Kind;

static const Kind kinds[] = {
    {"dir", .prepare = dir_check_can_create, format_and_mount_disk,
     unmount_and_remove_fstab_entry, dir_check_empty, unmount_and_remove_fstab_entry},
    {"btrfs", .prepare = dir_check_can_create, btrfs_create_filesystem,
     unmount_and_remove_fstab_entry, dir_check_empty, unmount_and_remove_fstab_entry},
    {"lvm", "lvm", "LVM2_member", lvm_check_can_create, lvm_create_volume_group,
     lvm_remove_created_group, lvm_check_vg_or_pool_empty, lvm_remove_vg_or_pool},
    {"lvmthin", "lvm", "LVM2_member", lvm_check_can_create, lvm_thin_pool_create,
     lvm_remove_created_group, lvm_check_vg_or_pool_empty, lvm_remove_vg_or_pool},
    {"zfs", "zfs", "zfs_member", zfs_check_can_create_pool, zfs_create_pool, zfs_undo_create,
     zfs_check_empty, zfs_undo_create},
};

/* The method's parameter table has already rejected unknown kinds. */
static const Kind *find_disk_layout_kind(const DiskLayout *layout)
{
    size_t i = G_N_ELEMENTS(kinds) - 1;
    while (i > 0 && !g_str_equal(kinds[i].kind, layout->kind))
        i--;
    return &kinds[i];
}

gboolean disk_layout_check_params(const DiskLayout *layout, size_t count, GError **error)
{
    const Kind *kind = find_disk_layout_kind(layout);
    if (!g_regex_match_simple("^[A-Za-z][A-Za-z0-9_.-]*$", layout->name, G_REGEX_DOLLAR_ENDONLY,
                              0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "storage",
                               "a storage name must begin with a letter and contain only "
                               "letters, digits, '-', '_' and '.', not '%s'",
                               layout->name);
    if (!kind->pool && count != 1)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "disks",
            "a directory storage takes one disk, not %zu: zfs and lvmthin take several", count);
    return kind->make != zfs_create_pool ||
           check_zpool_name_and_raid_level(layout, count, error);
}

json_t *disk_layout_to_storage_params(const DiskLayout *layout)
{
    if (g_str_equal(layout->kind, "lvm"))
        return json_pack("{s:s}", "group", layout->name);
    if (g_str_equal(layout->kind, "lvmthin"))
        return json_pack("{s:s,s:s}", "group", layout->name, "pool", layout->name);
    if (g_str_equal(layout->kind, "zfs"))
        return json_pack("{s:s}", "pool", layout->name);

    g_autofree char *mount_point = disk_layout_mount_point(layout);
    return json_pack("{s:s,s:b}", "path", mount_point, "mountpoint", TRUE);
}

static const json_t *find_pool(const DiskLayout *layout, const json_t *pools)
{
    WIRE_EACH (disk_pool_item, pool, pools)
        if (g_strcmp0(pool.kind, find_disk_layout_kind(layout)->pool) == 0 &&
            g_str_equal(pool.pool, layout->name))
            return pool.json;
    return NULL;
}

gboolean disk_layout_check_can_create(const DiskLayout *layout, const json_t *pools,
                                      GError **error)
{
    const json_t *pool = find_pool(layout, pools);
    if (pool) {
        g_autofree char *title = disk_pool_format_kind_and_name(pool);
        return wire_fail_remedy(error, REMEDY("storage.add"), WIRE_ERROR_STATE, "storage",
                                "this node has a %s already: choose another name, or use it "
                                "with 'gantry storage add'",
                                title);
    }
    return find_disk_layout_kind(layout)->prepare(layout, error);
}

gboolean disk_layout_create(const DiskLayout *layout, const Job *job, GError **error)
{
    gboolean made = find_disk_layout_kind(layout)->make(layout, job, error);
    disk_await_udev();
    return made;
}

gboolean disk_layout_undo_create(const DiskLayout *layout, GError **error)
{
    gboolean undone = find_disk_layout_kind(layout)->undo(layout, error);
    disk_await_udev();
    return undone;
}

gboolean disk_is_blank_or_part_of_layout(const DiskLayout *layout, const json_t *row)
{
    const DiskItem disk = disk_item(row);
    const char *signature = find_disk_layout_kind(layout)->signature;
    if (!*disk.content)
        return TRUE;
    if (!signature)
        return g_str_equal(disk.uuid, layout->uuid);
    return g_str_equal(disk.content, signature) && !disk.given.pool &&
           g_str_equal(WIRE_OR(disk, label, layout->name), layout->name);
}

/* ---- removing ---- */

static gboolean check_thin_pool_exists(const DiskLayout *layout, GError **error)
{
    g_autoptr(json_t) volumes = list_volumes(layout, error);
    const json_t *pool = lvm_find_row(volumes, layout->thin_pool);
    return volumes &&
           ((pool && g_str_equal(lvm_row_text(pool, "segtype"), "thin-pool")) ||
            wire_fail(error, WIRE_ERROR_NOT_FOUND, "volume group %s has no thin pool %s",
                      layout->name, layout->thin_pool));
}

json_t *disk_layout_find_member_disks(const DiskLayout *layout, const json_t *survey,
                                      GError **error)
{
    const char *kind = find_disk_layout_kind(layout)->pool;
    const DiskListResult all = disk_list_result(survey);
    const char *problem = kind ? wire_get_string(all.unknown, kind, NULL) : NULL;
    const json_t *members = disk_pool_item(find_pool(layout, all.pools)).disks.items;
    g_autofree char *mount_point = kind ? NULL : resolve_mount_point(layout);
    g_autoptr(json_t) rows = json_array();

    if (problem)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "cannot search for the disks of %s: %s", layout->name, problem);

    WIRE_EACH (disk_item, row, all.disks)
        if (kind ? wire_array_has(members, row.disk) : g_str_equal(row.mountpoint, mount_point))
            json_array_append(rows, row.json);

    /* Refuse a member that is a mapped device: it is not known here who owns the disks below
     * it. */
    JSON_EACH (member, members)
        if (!wire_array_find(rows, "disk", json_string_value(member)))
            return wire_fail_null(error, WIRE_ERROR_STATE,
                                  "cannot remove %s: it is on %s, which is not a disk or "
                                  "partition. If it is not needed, run '%s %s'",
                                  layout->name, json_string_value(member),
                                  g_strcmp0(kind, "lvm") == 0 ? "vgremove" : "zpool destroy",
                                  layout->name);

    const char *in_pool =
        g_strcmp0(kind, "lvm") == 0 ? "in a volume group" : "in an imported ZFS pool";
    if (json_array_size(rows) == 0)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "no disk of this node is %s %s: see 'gantry disk ls'",
                              kind ? in_pool : "mounted at", kind ? layout->name : mount_point);

    if (layout->thin_pool && !check_thin_pool_exists(layout, error))
        return NULL;
    return g_steal_pointer(&rows);
}

char *disk_layout_get_mount_directory(const DiskLayout *layout)
{
    const char *kind = find_disk_layout_kind(layout)->pool;
    return !kind                      ? disk_layout_mount_point(layout)
           : g_str_equal(kind, "zfs") ? g_strconcat("/", layout->name, NULL)
                                      : NULL;
}

gboolean disk_layout_contains_storage(const DiskLayout *layout, const json_t *storage)
{
    const StorageOptions own = storage_options_of(storage);
    const char *kind = find_disk_layout_kind(layout)->pool;
    g_autofree char *mount_point = disk_layout_get_mount_directory(layout);

    if (!mount_point)
        return g_str_equal(own.group, layout->name) &&
               (!layout->thin_pool || layout->whole ||
                g_str_equal(own.pool, layout->thin_pool));
    if (g_str_equal(storage_document(storage).kind, "zfs"))
        return kind && disk_path_is_at_or_below(own.pool, layout->name);
    return disk_path_is_at_or_below(own.path, mount_point);
}

gboolean disk_layout_check_empty(const DiskLayout *layout, const json_t *survey, GError **error)
{
    WIRE_EACH (disk_item, disk, layout->disks)
        if (disk.outsider)
            return wire_fail(error, WIRE_ERROR_BUSY, "cannot remove %s: its disk %s %s",
                             layout->name, disk.disk, disk.outsider);
    if (disk_pool_item(find_pool(layout, disk_list_result(survey).pools)).shared)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "other machines may share the volume group %s: if none does, run "
                         "'vgremove %s'",
                         layout->name, layout->name);
    return find_disk_layout_kind(layout)->check_empty(layout, error);
}

gboolean disk_layout_remove(const DiskLayout *layout, GError **error)
{
    gboolean removed = find_disk_layout_kind(layout)->remove(layout, error);
    disk_await_udev();
    return removed;
}
