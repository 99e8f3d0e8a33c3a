/* base/directory - directories that everybody may enter, whatever the umask of the agent is:
 * users such as QEMU's and programs without root's rights have to get through them. */
#pragma once

#include <glib.h>

/* Makes the directory, and those above it that are missing, with mode 0755. One that is there
 * stays as it is. WIRE_ERROR_STORAGE. */
gboolean directory_make(const char *path, GError **error);
