#include "backend/guest/lxc/template/volumes.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/spec/application.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The directory at a mount point. */
typedef struct {
    int descriptor;   /* -1 if there is none */
    char *path;       /* leads to the descriptor, whatever the container renames */
    GPtrArray *names; /* of its entries */
    char *obstacle;   /* the link or file that is in the way, and what to do; or NULL */
    bool is_file;     /* the obstacle is */
    bool has_data;    /* that file is not empty, as a former mount point would be */
} Covered;

static void covered_clear(Covered *covered)
{
    io_close(&covered->descriptor);
    g_free(covered->path);
    g_free(covered->obstacle);
    g_clear_pointer(&covered->names, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Covered, covered_clear)

/* Returns the disk that has the mount point, or NULL. Disks are mounted in their order. */
static const GuestDiskSpec *find_disk_below(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    const GuestDiskSpec *below = guest_spec_disk(spec, "/");

    for (const GuestDiskSpec *other = spec->disks; other && other != disk; other = other->next)
        if (path_is_within(disk->path, other->path) && !g_str_equal(disk->path, other->path))
            below = other;
    return below;
}

char *lxc_path_follow_links(const LxcRootfs *volume, const char *path)
{
    for (gsize length = strlen(path); length > 1; length--) {
        if (path[length] != '/' && path[length] != '\0')
            continue;

        g_autofree char *head = g_strndup(path, length);
        g_autofree char *real = lxc_rootfs_resolve(volume, head);
        if (real)
            return g_build_filename(real, path + length, NULL);
    }
    return g_strdup(path);
}

static gboolean covered_open(Covered *covered, const GuestDiskSpec *below,
                             const char *mount_point, GError **error)
{
    g_autoptr(LxcRootfs) volume = lxc_rootfs_open(below->source, error);
    if (!volume)
        return FALSE;

    g_autofree char *inside = g_build_filename("/", mount_point + strlen(below->path), NULL);
    g_autofree char *real = lxc_path_follow_links(volume, inside);
    if (!g_str_equal(real, inside)) {
        g_autofree char *target = g_build_filename(below->path, real, NULL);
        g_autofree char *shown = wire_text_sanitize(target, -1, FALSE);
        covered->obstacle = g_strdup_printf(
            "%s leads through a symbolic link: mount it at %s instead", mount_point, shown);
        return TRUE;
    }

    g_autofree char *existing = lxc_rootfs_resolve(volume, inside);
    if (!existing)
        return TRUE;

    covered->descriptor = lxc_rootfs_open_directory(volume, inside);
    if (covered->descriptor < 0) {
        struct stat status;
        g_autofree char *file = g_build_filename(below->source, inside, NULL);
        covered->is_file = true;
        covered->has_data = lstat(file, &status) == 0 && status.st_size > 0;
        covered->obstacle =
            g_strdup_printf("%s is a file: choose a directory as the mount point", mount_point);
        return TRUE;
    }

    covered->path = g_strdup_printf("/proc/%d/fd/%d/.", (int)getpid(), covered->descriptor);
    covered->names = directory_list(covered->path, error);
    return covered->names != NULL;
}

static gboolean covered_remove_files(const Covered *covered, GError **error)
{
    PTR_EACH (const char, name, covered->names) {
        g_autofree char *path = g_build_filename(covered->path, name, NULL);
        if (!dir_tree_remove(path, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean copy_owner_and_mode(const Covered *covered, const char *volume, GError **error)
{
    struct stat status;

    if (fstat(covered->descriptor, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot examine the mount point");
    if (chown(volume, status.st_uid, status.st_gid) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the owner of %s", volume);
    if (chmod(volume, status.st_mode & ALLPERMS) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the mode of %s", volume);
    return TRUE;
}

/* Leaves *covered without a directory if there is nothing to take over. */
static gboolean open_volume_and_covered(const GuestSpec *spec, const GuestDiskSpec *disk,
                                        Covered *covered, GError **error)
{
    const GuestDiskSpec *below = find_disk_below(spec, disk);
    if (!below || below->passthrough)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "path",
            "%s is in a directory of the node, whose files and owner a volume "
            "does not take over",
            disk->path);

    if (!covered_open(covered, below, disk->path, error))
        return FALSE;
    if (covered->obstacle)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "path", "%s", covered->obstacle);
    return ext4_layer_acquire_volume_mount(disk->source, error);
}

static gboolean prepare_empty_volume(const GuestSpec *spec, const GuestDiskSpec *disk,
                                     const Job *job, GError **error)
{
    g_auto(Covered) covered = {.descriptor = -1};
    if (!open_volume_and_covered(spec, disk, &covered, error))
        return FALSE;
    if (!covered.path)
        return TRUE;

    if (covered.names->len)
        job_warn(
            job,
            "the new disk is empty, and hides the files in %s. To use them, detach it, shut "
            "%s down, and add a disk with 'gantry guest disk-add --copy'",
            disk->path, spec->name);

    /* Scripts rely on a system's empty volume belonging to root. */
    if (!guest_is_application(spec))
        return TRUE;
    return copy_owner_and_mode(&covered, disk->source, error);
}

static gboolean prepare_volume(const GuestSpec *spec, const GuestDiskSpec *disk, gboolean moves,
                               const Job *job, GError **error)
{
    if (!disk->takes_files) {
        g_autoptr(GError) failure = NULL;
        if (prepare_empty_volume(spec, disk, job, &failure))
            return TRUE;

        /* Only an application needs the owner of what its volume covers. */
        if (guest_is_application(spec))
            job_fall_short(job, "%s", failure->message);
        else
            job_warn(job, "%s", failure->message);
        return TRUE;
    }

    g_auto(Covered) covered = {.descriptor = -1};
    if (!open_volume_and_covered(spec, disk, &covered, error))
        return FALSE;
    if (!covered.path)
        return TRUE;

    if (!storage_copy_tree(covered.path, disk->source, job, error))
        return wire_fail_prefix(error,
                                "cannot copy the files of %s to the new disk: ", disk->path);
    if (moves)
        return covered_remove_files(&covered, error);

    job_log(job, "copied the files of %s; the originals stay, hidden by the disk", disk->path);
    return TRUE;
}

static gboolean check_file_mount_point(const GuestSpec *spec, const GuestDiskSpec *disk,
                                       const Covered *covered, const Job *job, GError **error)
{
    if (covered->path)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "target",
                               "%s is a directory in %s, and %s a file: give the whole path "
                               "that the file is to have",
                               disk->path, spec->name, disk->source);
    if (covered->obstacle && !covered->is_file)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "target", "%s", covered->obstacle);

    if (covered->has_data)
        job_warn(job, "%s hides the file %s that %s has", disk->source, disk->path, spec->name);
    return TRUE;
}

gboolean lxc_volumes_check_mount_point(const GuestSpec *spec, const GuestDiskSpec *disk,
                                       const Job *job, GError **error)
{
    const GuestDiskSpec *below = find_disk_below(spec, disk);
    if (!below || below == disk || disk->fresh)
        return TRUE;

    g_auto(Covered) covered = {.descriptor = -1};
    g_autoptr(GError) failure = NULL;
    if (!covered_open(&covered, below, disk->path, &failure)) {
        job_log(job, "not checked whether %s hides files: %s", disk->path, failure->message);
        return TRUE;
    }

    if (disk->is_file)
        return check_file_mount_point(spec, disk, &covered, job, error);

    if (covered.obstacle)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "path", "%s", covered.obstacle);

    if (covered.path && covered.names->len)
        job_warn(job, "the new mount hides the files that %s has in %s, until it is removed",
                 spec->name, disk->path);
    return TRUE;
}

gboolean lxc_volumes_prepare_added(const char *native, const GuestSpec *old,
                                   const GuestDiskSpec *disk, const Job *job, GError **error)
{
    if (disk->takes_files && lxc_monitor_is_listening(native))
        return wire_fail_field(error, WIRE_ERROR_STATE, "copy",
                               "cannot copy the files of %s while container '%s' may change "
                               "them: shut it down first",
                               disk->path, old->name);

    return prepare_volume(old, disk, FALSE, job, error);
}

gboolean lxc_volumes_prepare_first(const GuestSpec *spec, const Job *job, GError **error)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!lxc_volumes_check_mount_point(spec, disk, job, error))
            return FALSE;
        if (!disk->fresh || g_str_equal(disk->path, "/"))
            continue;
        if (!prepare_volume(spec, disk, TRUE, job, error))
            return FALSE;
    }
    return TRUE;
}

gboolean lxc_volumes_clear_mount_points(const GuestSpec *spec, GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (disk == root || !disk->own)
            continue;

        g_auto(Covered) covered = {.descriptor = -1};
        if (!covered_open(&covered, root, disk->path, error))
            return FALSE;
        if (covered.obstacle)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "template", "in the new image, %s",
                                   covered.obstacle);
        if (!covered_remove_files(&covered, error))
            return FALSE;
    }
    return TRUE;
}
