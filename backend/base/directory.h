/* base/directory - creates and lists directories, and compares their paths. */
#pragma once

#include <glib.h>

/* Creates the directory and any missing parents with mode 0755, regardless of the umask: QEMU's
 * user and unprivileged programs must traverse them. Existing directories are left unchanged.
 * Fails with WIRE_ERROR_STORAGE. */
gboolean directory_make(const char *path, GError **error);

/* Returns a new array of the names (char *) in a directory, in no order; it is empty if there
 * is no such directory. Fails with WIRE_ERROR_STORAGE if the directory cannot be read to its
 * end. */
GPtrArray *directory_list(const char *path, GError **error);

/* Whether a canonical absolute path is the directory, or is below it. Pure. */
gboolean path_is_within(const char *path, const char *directory);
