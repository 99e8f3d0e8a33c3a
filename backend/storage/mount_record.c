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

enum { LINKS_MAX = 40 }; /* in one path, as in Linux */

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

/* Whether `place` is a mount point that `directory` is not on. */
static gboolean is_other_mount(const GPtrArray *mounts, const char *place,
                               const char *directory)
{
    g_autofree char *point = g_build_filename(place, "/", NULL);
    if (g_str_has_prefix(directory, point))
        return FALSE;

    PTR_EACH (const Mount, mount, mounts)
        if (g_str_equal(mount->path, place))
            return TRUE;
    return FALSE;
}

/* Returns `place` with its first symlink replaced, or NULL if it has none. The search ends at a
 * file system that `directory` is not on, since that could hang on a dead server. */
static char *follow_first_link(const GPtrArray *mounts, const char *place,
                               const char *directory)
{
    for (const char *rest = place; *rest;) {
        rest = strchrnul(rest + 1, '/');
        g_autofree char *head = g_strndup(place, (gsize)(rest - place));
        if (is_other_mount(mounts, head, directory))
            return NULL;

        g_autofree char *target = g_file_read_link(head, NULL);
        if (!target)
            continue;

        g_autofree char *parent = g_path_get_dirname(head);
        g_autofree char *followed = g_strconcat(target, rest, NULL);
        return g_canonicalize_filename(followed, parent);
    }
    return NULL;
}

/* Returns the entry's mount point with a final slash. `directory` is the real form of `path`,
 * with a final slash. mounts may be NULL. */
static char *resolve_fstab_mount_point(const FstabEntry *entry, const GPtrArray *mounts,
                                       const char *path, const char *directory)
{
    if (*entry->path != '/')
        return g_strdup(entry->path); /* "none" or "swap" */

    g_autofree char *place =
        g_canonicalize_filename(entry->path + strspn(entry->path, "/"), "/");
    g_autofree char *point = g_build_filename(place, "/", NULL);
    g_autofree char *clean_path = g_canonicalize_filename(path, "/");
    g_autofree char *written = g_build_filename("/", clean_path, "/", NULL);

    /* The storage's own path leads through it, so each link on the way has just answered. */
    if (g_str_has_prefix(written, point)) {
        g_autofree char *real = realpath(point, NULL);
        if (real)
            return g_build_filename(real, "/", NULL);
    }

    for (int links = 0; mounts && links < LINKS_MAX; links++) {
        char *next = follow_first_link(mounts, place, directory);
        if (!next)
            break;
        text_replace_owned(&place, next);
    }
    return g_build_filename(place, "/", NULL);
}

/* Returns the innermost mount point in /etc/fstab that holds path, with a final slash, or NULL.
 * Used for a storage that was never seen mounted, and so has no recorded mount point. */
static char *find_fstab_mount_point(const char *path)
{
    g_autofree char *real = realpath(path, NULL),
                    *directory = g_strconcat(real ? real : path, "/", NULL);
    g_autofree char *fstab = io_read_text("/etc/fstab");
    g_autoptr(GPtrArray) entries = mounts_parse_fstab(fstab);
    if (entries->len == 0)
        return NULL;

    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    char *found = NULL;
    PTR_EACH (const FstabEntry, entry, entries) {
        g_autofree char *point = resolve_fstab_mount_point(entry, mounts, path, directory);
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
