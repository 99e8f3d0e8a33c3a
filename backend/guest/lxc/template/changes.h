/* template/changes - finds the files that were written to a root since its image was unpacked.
 *
 * /.gantry/files has a hash of the path, size and modification time of each regular file of the
 * image. These survive a copy, a backup and a migration. Without that list, a file counts if it
 * is newer than Gantry's own. The container can alter all this, and so mislead only its owner.
 *
 * All functions block. */
#pragma once

#include "backend/guest/lxc/rootfs.h"

gboolean lxc_changes_record_image(const char *root, GError **error);

/* path is absolute in the container, and need not be UTF-8. */
typedef void (*LxcChangeFound)(const char *path, guint64 bytes, gpointer user);

/* Reports each new or changed regular file, except those that Gantry maintains. */
gboolean lxc_changes_find(const char *root, LxcChangeFound found, gpointer user,
                          GError **error);
