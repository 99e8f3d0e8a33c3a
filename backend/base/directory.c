#include "backend/base/directory.h"

#include "backend/base/error.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

gboolean directory_make(const char *path, GError **error)
{
    int made = mkdir(path, 0755);
    if (made < 0 && errno == ENOENT) {
        g_autofree char *above = g_path_get_dirname(path);
        if (strcmp(above, path) != 0 && !directory_make(above, error))
            return FALSE;
        made = mkdir(path, 0755);
    }

    if ((made == 0 && chmod(path, 0755) == 0) || errno == EEXIST)
        return TRUE;
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create the directory %s", path);
}

GPtrArray *directory_list(const char *path, GError **error)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    DIR *directory = opendir(path);
    int problem = directory || errno == ENOENT || errno == ENOTDIR ? 0 : errno;

    while (directory) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry) {
            problem = errno;
            (void)closedir(directory);
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            g_ptr_array_add(names, g_strdup(entry->d_name));
    }

    if (problem)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "cannot read the directory %s: %s",
                              path, g_strerror(problem));
    return g_steal_pointer(&names);
}

gboolean path_is_within(const char *path, const char *directory)
{
    if (g_str_equal(directory, "/") || g_str_equal(path, directory))
        return TRUE;
    return g_str_has_prefix(path, directory) && path[strlen(directory)] == '/';
}
