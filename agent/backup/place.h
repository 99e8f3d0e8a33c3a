/* backup/place - which directory the backups of a storage are in.
 *
 * A storage that is a datastore itself, as one that Proxmox Backup Server has made, is used as
 * it is; in any other one the directory "backup" is. Storages that are no directory can't hold
 * backups.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* storages: the catalog, as agent/storage/catalog.h has it and the settings of tasks. name:
 * NULL for the one that was made for backups, or the only one. *chosen (may be NULL) is the
 * storage's name, borrowed. The caller frees. WIRE_ERROR_NOT_FOUND, WIRE_ERROR_AMBIGUOUS, and
 * why the storage is offline: no backup goes into an empty mount point. Blocks. */
char *backup_place(const json_t *storages, const char *name, const char **chosen,
                   GError **error);
