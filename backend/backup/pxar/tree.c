#include "backend/backup/pxar/tree.h"

#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/resource.h>

GPtrArray *file_tree_list_directory(int directory)
{
    int again = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = again < 0 ? NULL : fdopendir(again);
    const struct dirent *entry;
    if (!stream) {
        io_close(&again);
        return NULL;
    }

    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    while (errno = 0, (entry = readdir(stream)) != NULL)
        if (!text_is_any(entry->d_name, ".", ".."))
            g_ptr_array_add(names, g_strdup(entry->d_name));
    int problem = errno;
    (void)closedir(stream);

    g_ptr_array_sort(names, wire_compare_strings);
    if (problem)
        g_clear_pointer(&names, g_ptr_array_unref);
    errno = problem;
    return names;
}

/* Returns the volume's path relative to the directory path, or NULL if it is not below it. */
static const char *relative_volume_path(const ArchiveVolume *volume, const char *path)
{
    const size_t length = strlen(path);
    if (length == 0)
        return *volume->path ? volume->path : NULL;
    return g_str_has_prefix(volume->path, path) && volume->path[length] == '/'
               ? volume->path + length + 1
               : NULL;
}

GPtrArray *file_tree_list_entries_and_mounts(const ArchiveSource *source, const char *path,
                                             int directory)
{
    GPtrArray *names = directory < 0 ? g_ptr_array_new_with_free_func(g_free)
                                     : file_tree_list_directory(directory);
    for (guint i = 1; names && i < source->volume_count; i++) {
        const char *rest = relative_volume_path(&source->volumes[i], path);
        g_autofree char *name = rest ? g_strndup(rest, strcspn(rest, "/")) : NULL;
        if (!name || g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL))
            continue;
        g_ptr_array_add(names, g_steal_pointer(&name));
        g_ptr_array_sort(names, wire_compare_strings);
    }
    return names;
}

const ArchiveVolume *file_tree_find_volume_mounted_at(const ArchiveSource *source,
                                                      const char *path, gboolean *leads)
{
    const ArchiveVolume *found = NULL;
    *leads = FALSE;
    for (guint i = 1; i < source->volume_count; i++) {
        if (g_str_equal(source->volumes[i].path, path))
            found = &source->volumes[i];
        *leads = *leads || found || relative_volume_path(&source->volumes[i], path);
    }
    return found;
}

int file_tree_open_directory(int parent, const char *name)
{
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

int file_tree_open_parent_directory(int root, const char *path, const char **name)
{
    int directory = file_tree_open_directory(root, ".");
    for (const char *slash; directory >= 0 && (slash = strchr(path, '/')); path = slash + 1) {
        g_autofree char *step = g_strndup(path, (gsize)(slash - path));
        int inner = file_tree_open_directory(directory, g_str_equal(step, "..") ? "" : step);
        io_close(&directory);
        directory = inner;
    }

    *name = path;
    return directory;
}

gboolean file_tree_is_mount_point(int directory, const struct stat *status, dev_t device)
{
    struct statx more;
    return status->st_dev != device && (statx(directory, "", AT_EMPTY_PATH, 0, &more) != 0 ||
                                        !(more.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) ||
                                        more.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

void raise_open_file_limit(void)
{
    const rlim_t wanted = 4096;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
        return;
    limit.rlim_cur = MIN(wanted, limit.rlim_max);
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}
