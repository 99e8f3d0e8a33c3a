#include "backend/import/browse/volumes.h"

#include "backend/backup/pxar/tree.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/filesystem/layer.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

enum { LINKS_MAX = 40 };

G_DEFINE_AUTOPTR_CLEANUP_FUNC(DIR, closedir)

void volume_file_clear(VolumeFile *found)
{
    io_close(&found->file);
    g_clear_pointer(&found->path, g_free);
}

/* ---- mounts ---- */

/* Returns the mount point (g_free) as a VolumeFile has it. */
static char *get_mount_point(const GuestDiskSpec *disk)
{
    char *path = g_canonicalize_filename(disk->path, "/");
    if (!path[1])
        *path = '\0';
    return path;
}

/* Of several mounts at one place, the last covers the others. */
static const GuestDiskSpec *find_mount_at(const GuestSpec *spec, const char *path)
{
    const GuestDiskSpec *found = NULL;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *point = disk->path ? get_mount_point(disk) : NULL;
        if (g_strcmp0(point, path) == 0)
            found = disk;
    }
    return found;
}

const GuestDiskSpec *volumes_find_mount_below(const GuestSpec *spec, const char *path)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *point = disk->path ? get_mount_point(disk) : NULL;
        if (point && path_is_within(point, path))
            return disk;
    }
    return NULL;
}

static int open_volume(const GuestDiskSpec *disk, GError **error)
{
    if (!disk->own || !disk->source)
        return wire_fail_negative(error, WIRE_ERROR_STATE,
                                  "%s is no volume of the container but the node's, which no "
                                  "backup has",
                                  disk->path);
    if (!ext4_layer_acquire_volume_mount(disk->source, error))
        return -1;

    const int directory = open(disk->source, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_STORAGE,
                                        "the volume at %s can't be opened", disk->path);
    return directory;
}

/* ---- resolving ---- */

/* The stack holds a VolumeFile for each component so far. Until the first start, a directory
 * that leads to a mount point may be missing: it has no descriptor. */
static VolumeFile *get_top(const GArray *stack)
{
    return &g_array_index(stack, VolumeFile, stack->len - 1);
}

static gboolean open_entry(const GuestSpec *spec, const VolumeFile *parent, const char *name,
                           VolumeFile *child, GError **error)
{
    child->disk = parent->disk;
    errno = ENOENT;
    if (parent->file >= 0)
        child->file = openat(parent->file, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (child->file >= 0)
        return TRUE;

    if (errno != ENOENT && errno != ENOTDIR)
        return backup_browser_fail_errno_at_path(error, child->path, "can't be opened");
    if (!volumes_find_mount_below(spec, child->path))
        return backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, child->path,
                                           "is not in the guest");
    return TRUE;
}

/* name is NULL for the root. */
static gboolean descend(const GuestSpec *spec, GArray *stack, const char *name, GError **error)
{
    g_auto(VolumeFile) child = VOLUME_FILE_NONE;
    child.path = name ? g_strconcat(get_top(stack)->path, "/", name, NULL) : g_strdup("");
    child.disk = find_mount_at(spec, child.path);

    if (child.disk) {
        child.file = open_volume(child.disk, error);
        if (child.file < 0)
            return FALSE;
    } else if (!name) {
        return wire_fail(error, WIRE_ERROR_STATE, "the container's root is no volume");
    } else if (!open_entry(spec, get_top(stack), name, &child, error)) {
        return FALSE;
    }

    if (child.file >= 0 && fstat(child.file, &child.status) != 0)
        return backup_browser_fail_errno_at_path(error, child.path, "can't be read");

    g_array_append_val(stack, child);
    child = VOLUME_FILE_NONE;
    return TRUE;
}

/* Replaces the link on top of the stack by its target, in front of the rest. */
static gboolean follow_link(GArray *stack, GString *rest, GError **error)
{
    char target[PATH_MAX] = "";
    if (readlinkat(get_top(stack)->file, "", target, sizeof target - 1) < 0)
        return backup_browser_fail_errno_at_path(error, get_top(stack)->path, "can't be read");

    g_string_prepend(g_string_prepend_c(rest, '/'), target);
    g_array_set_size(stack, *target == '/' ? 1 : stack->len - 1);
    return TRUE;
}

static gboolean walk_path(const GuestSpec *spec, GArray *stack, GString *rest, gboolean follow,
                          GError **error)
{
    for (int links = 0;;) {
        g_string_erase(rest, 0, (gssize)strspn(rest->str, "/"));
        if (S_ISLNK(get_top(stack)->status.st_mode) && (follow || rest->len)) {
            if (++links > LINKS_MAX)
                return backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND,
                                                   get_top(stack)->path,
                                                   "is a symbolic link loop");
            if (!follow_link(stack, rest, error))
                return FALSE;
            continue;
        }
        if (!rest->len)
            return TRUE;

        g_autofree char *name = g_strndup(rest->str, strcspn(rest->str, "/"));
        g_string_erase(rest, 0, (gssize)strlen(name));
        if (g_str_equal(name, ".."))
            g_array_set_size(stack, MAX(stack->len - 1, 1));
        else if (!g_str_equal(name, ".") && !descend(spec, stack, name, error))
            return FALSE;
    }
}

gboolean volumes_resolve(const GuestSpec *spec, const char *path, gboolean follow,
                         VolumeFile *found, GError **error)
{
    g_autoptr(GArray) stack = g_array_new(FALSE, FALSE, sizeof(VolumeFile));
    g_array_set_clear_func(stack, (GDestroyNotify)volume_file_clear);
    if (!descend(spec, stack, NULL, error))
        return FALSE;

    g_autoptr(GString) rest = g_string_new(path);
    if (!walk_path(spec, stack, rest, follow, error))
        return FALSE;
    if (get_top(stack)->file < 0)
        return backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, path,
                                           "is not in the guest");

    *found = *get_top(stack);
    *get_top(stack) = VOLUME_FILE_NONE;
    return TRUE;
}

/* ---- listing ---- */

static guint32 map_id(const ArchiveIdmap *ids, gboolean group, guint32 id)
{
    return archive_idmap_translate(ids, ARCHIVE_TO_INSIDE, group, &id) ? id : ARCHIVE_NOBODY;
}

void volumes_add_file(const ArchiveIdmap *ids, int directory, const char *name,
                      const char *shown, BackupBrowserListing *listing)
{
    struct stat status;
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) != 0)
        return;

    char target[PATH_MAX] = "";
    if (S_ISLNK(status.st_mode) && readlinkat(directory, name, target, sizeof target - 1) < 0)
        return;

    const BackupFile file = {.name = shown,
                             .target = *target ? target : NULL,
                             .mode = status.st_mode,
                             .size = (guint64)status.st_size,
                             .modified = status.st_mtime,
                             .uid = map_id(ids, FALSE, status.st_uid),
                             .gid = map_id(ids, TRUE, status.st_gid)};
    backup_browser_listing_add(listing, &file);
}

/* ---- searching ---- */

typedef struct {
    const GuestSpec *spec;
    const ArchiveIdmap *ids;
    FileSearch *search;
    guint volume; /* its place among the disks */
    GString *path;
} Walk;

/* Returns the sorted names, each followed by its NUL and its d_type. Unlike dir_tree_walk(),
 * this touches no inode of a file. */
static GPtrArray *read_names(DIR *directory)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    const struct dirent *entry;
    while (errno = 0, entry = readdir(directory))
        if (!text_is_any(entry->d_name, ".", ".."))
            g_ptr_array_add(names, g_strdup_printf("%s%c%c", entry->d_name, 0, entry->d_type));
    if (errno)
        return NULL;

    g_ptr_array_sort(names, wire_compare_strings);
    return g_steal_pointer(&names);
}

static gboolean search_directory(const Walk *walk, int parent, const char *name,
                                 const char *after, GError **error);

/* after: the rest of the cursor's path, if this entry is on it; or else NULL. */
static gboolean search_entry(const Walk *walk, int directory, const char *name,
                             const char *after, GError **error)
{
    const char *path = walk->path->str;
    if (!after && file_search_matches(walk->search, path))
        volumes_add_file(walk->ids, directory, name, path, walk->search->listing);

    if (!after && file_search_must_pause(walk->search)) {
        file_search_pause(walk->search, walk->volume, 0, path);
        return TRUE;
    }

    const char type = name[strlen(name) + 1];
    if (type != DT_DIR && type != DT_UNKNOWN)
        return TRUE;
    if (walk->path->len >= PATH_MAX || find_mount_at(walk->spec, path))
        return TRUE;
    return search_directory(walk, directory, name, after ? after : "", error);
}

/* after: the path below this directory, such as "/ssl/certs", that was searched last; or "". */
static gboolean search_directory(const Walk *walk, int parent, const char *name,
                                 const char *after, GError **error)
{
    const int file = file_tree_open_directory(parent, name);
    if (file < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
        return TRUE;

    g_autoptr(DIR) directory = file < 0 ? NULL : fdopendir(file);
    g_autoptr(GPtrArray) names = directory ? read_names(directory) : NULL;
    if (!names)
        return backup_browser_fail_errno_at_path(error, walk->path->str, "can't be read");

    after += *after == '/';
    g_autofree char *first = g_strndup(after, strcspn(after, "/"));
    const gsize length = walk->path->len;
    PTR_EACH (const char, entry, names) {
        const int order = strcmp(entry, first);
        if (order < 0)
            continue;

        g_string_append(g_string_append_c(g_string_truncate(walk->path, length), '/'), entry);
        if (!search_entry(walk, file, entry, order == 0 ? after + strlen(first) : NULL, error))
            return FALSE;
        if (walk->search->next)
            break;
    }
    return TRUE;
}

static gboolean search_volume(const Walk *walk, const GuestDiskSpec *disk, GError **error)
{
    g_auto(Descriptor) top = open_volume(disk, error);
    if (top < 0)
        return FALSE;

    g_autofree char *point = get_mount_point(disk);
    g_string_assign(walk->path, point);

    const char *last = walk->search->path;
    const gboolean resumes =
        walk->volume == walk->search->part && g_str_has_prefix(last, point);
    return search_directory(walk, top, ".", resumes ? last + strlen(point) : "", error);
}

gboolean volumes_search(const GuestSpec *spec, const ArchiveIdmap *ids, FileSearch *search,
                        GError **error)
{
    g_autoptr(GString) path = g_string_new(NULL);
    Walk walk = {spec, ids, search, 0, path};
    raise_open_file_limit();

    for (const GuestDiskSpec *disk = spec->disks; disk && !search->next; disk = disk->next) {
        const gboolean is_due = disk->own && disk->path && walk.volume >= search->part;
        if (is_due && !search_volume(&walk, disk, error))
            return FALSE;
        walk.volume++;
    }
    return TRUE;
}
