/* base/directory - creates world-searchable directories regardless of the agent's umask,
 * because QEMU's user and unprivileged programs must traverse them. */
#pragma once

#include <glib.h>

/* Creates the directory and any missing parents with mode 0755. Existing directories are left
 * unchanged. Fails with WIRE_ERROR_STORAGE. */
gboolean directory_make(const char *path, GError **error);
