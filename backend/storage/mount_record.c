#include "backend/storage/mount_record.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORDS "/var/lib/gantry/storage-mounts"

/* Returns the path of the file that records the storage's mount point; NULL if the storage has
 * no directory of its own. */
static char *mount_record_file_path(const StorageConfig *storage)
{
    const char *path = wire_get_string(storage->parameters, "path", NULL);
    if (!path)
        return NULL;
    g_autofree char *key = g_strconcat(storage->name, "\n", path, NULL);
    g_autofree char *name = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);
    return g_build_filename(RECORDS, name, NULL);
}

static gboolean has_mountpoint_parameter(const StorageConfig *storage)
{
    return json_object_get(storage->parameters, "mountpoint") != NULL;
}

/* Returns the mount point of the file system that holds path, with a final slash; NULL on
 * failure. Unlike comparing device numbers, statx() sees bind mounts and ignores subvolumes. */
static char *find_mount_point(const char *path)
{
    g_autofree char *directory = realpath(path, NULL);
    for (char *slash; directory && (slash = strrchr(directory, '/')); *slash = '\0') {
        struct statx status;
        if (statx(AT_FDCWD, directory, 0, 0, &status) != 0)
            return NULL;
        if (status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
            return g_strconcat(directory, slash[1] ? "/" : "", NULL);
    }
    return directory ? g_strdup("/") : NULL;
}

/* Returns the entry's mount point with a final slash. Resolves its symlinks only if path leads
 * through it: looking at any other mount point could hang on a dead server. */
static char *resolve_fstab_mount_point(const FstabEntry *entry, const char *path)
{
    if (*entry->path != '/')
        return g_strdup(entry->path); /* "none" or "swap" */

    g_autofree char *target = g_canonicalize_filename(entry->path, "/");
    g_autofree char *clean_path = g_canonicalize_filename(path, "/");
    g_autofree char *point = g_build_filename("/", target, "/", NULL);
    g_autofree char *directory = g_build_filename("/", clean_path, "/", NULL);
    if (!g_str_has_prefix(directory, point))
        return g_steal_pointer(&point);

    g_autofree char *real = realpath(point, NULL);
    if (!real)
        return g_steal_pointer(&point);
    return g_build_filename(real, "/", NULL);
}

/* Returns the innermost mount point in /etc/fstab that holds path, with a final slash, or NULL.
 * Used for a storage that was never seen mounted, and so has no recorded mount point. */
static char *find_fstab_mount_point(const char *path)
{
    g_autofree char *real = realpath(path, NULL),
                    *directory = g_strconcat(real ? real : path, "/", NULL);
    g_autofree char *fstab = io_read_text("/etc/fstab");
    g_autoptr(GPtrArray) entries = mounts_parse_fstab(fstab);

    char *found = NULL;
    PTR_EACH (const FstabEntry, entry, entries) {
        g_autofree char *point = resolve_fstab_mount_point(entry, path);
        if (g_str_has_prefix(directory, point) && (!found || strlen(point) > strlen(found)))
            text_replace_owned(&found, g_steal_pointer(&point));
    }
    return found;
}

/* Returns whether the recorded mount is gone, so that the directory now lies on a file system
 * mounted higher up. */
static gboolean is_recorded_mount_gone(const char *recorded, const char *current)
{
    return recorded && current && g_str_has_prefix(recorded, current) &&
           !g_str_equal(recorded, current);
}

gboolean storage_check_still_mounted(const StorageConfig *storage, const char *path,
                                     GError **error)
{
    g_autofree char *record =
        has_mountpoint_parameter(storage) ? NULL : mount_record_file_path(storage);
    g_autofree char *recorded = record ? io_read_text("%s", record) : NULL;
    if (record && !recorded)
        recorded = find_fstab_mount_point(path);

    g_autofree char *current = recorded ? find_mount_point(path) : NULL;
    if (!is_recorded_mount_gone(recorded, current))
        return TRUE;
    return wire_fail(
        error, WIRE_ERROR_UNAVAILABLE,
        "storage %s: nothing is mounted on %.*s, where its file system belongs. Mount "
        "it, or if the storage has moved for good, run 'gantry storage set %s "
        "--mountpoint=no'",
        storage->name, (int)strlen(recorded) - 1, recorded, storage->name);
}

void storage_mount_record_save(const StorageConfig *storage)
{
    g_autofree char *record = mount_record_file_path(storage);
    if (!record)
        return;
    if (has_mountpoint_parameter(storage)) {
        (void)unlink(record);
        return;
    }

    g_autofree char *recorded = io_read_text("%s", record);
    g_autofree char *current =
        find_mount_point(wire_get_string(storage->parameters, "path", ""));
    /* The file system may have been unmounted since the caller checked it. */
    if (!current || g_str_equal(current, recorded ? recorded : "/") ||
        is_recorded_mount_gone(recorded, current))
        return;

    if (g_mkdir_with_parents(RECORDS, 0700) == 0)
        (void)io_replace_path(record, current, -1, 0644, NULL);
}

void storage_mount_record_delete(const StorageConfig *storage)
{
    g_autofree char *record = mount_record_file_path(storage);
    if (record)
        (void)unlink(record);
}
