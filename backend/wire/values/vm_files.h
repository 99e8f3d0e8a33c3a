/* values/vm_files - which files of a folder an import may read besides the one that a person
 * has named. The node and the client apply the same rules to their own files.
 *
 * A descriptor is not trusted, and its folder may well be a home directory or a storage. So it
 * gets only what can be a part of a VM by its name, nothing hidden, and no guest's volume.
 */
#pragma once

#include <glib.h>

/* Whether a file of that name can be a part of a VM. Pure. */
gboolean vm_files_is_part(const char *name);

/* Whether a path lies in a folder and is not hidden there. Both are real paths, without links.
 * name: the path as it was asked for, for the error. WIRE_ERROR_PARAMS. Pure. */
gboolean vm_files_check_inside(const char *folder, const char *path, const char *name,
                               GError **error);
/* The same, and that it is a part of a VM and no volume. */
gboolean vm_files_check_part(const char *folder, const char *path, const char *name,
                             GError **error);

/* WIRE_ERROR_STATE while a QEMU may write to the open file. */
gboolean vm_files_check_idle(int descriptor, const char *name, GError **error);
/* A line that is another once the open file has been written to. The caller frees it. */
char *vm_files_stamp(int descriptor);
