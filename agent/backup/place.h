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
 * NULL for the oldest that was made for backups, else the oldest. *chosen (may be NULL) is the
 * storage's name, borrowed. The caller frees. WIRE_ERROR_NOT_FOUND, WIRE_ERROR_AMBIGUOUS, and
 * why the storage is offline: no backup goes into an empty mount point. Blocks. */
char *backup_place(const json_t *storages, const char *name, const char **chosen,
                   GError **error);
/* The storage for a request: the one that params name. Without one, for params that name a
 * backup, the default storage if that has it, else another that has it. NULL: the default. The
 * result is borrowed. Blocks. */
const char *backup_place_named(const json_t *storages, const json_t *params);
