/* storage/change - whether a storage may be changed while guests have disks on it. */
#pragma once

#include "backend/store/store.h"

#include <jansson.h>

/* old and new are the storage's documents (catalog.h). WIRE_ERROR_BUSY, which names the guests,
 * when one would lose a volume: the storage is somewhere else then, or not on the guest's node.
 * It reads the definitions in the store, and does not block. */
gboolean storage_change_check(const Store *store, const char *name, const json_t *old,
                              const json_t *new, GError **error);
/* The same when the storage is to lie on a LUN (its parameter `base`) that a guest has. */
gboolean storage_change_check_base(const Store *store, const json_t *document, GError **error);
/* The same when it would share a volume group with another storage, and one of the two is of
 * the kind lvm. */
gboolean storage_change_check_group(const Store *store, const char *name,
                                    const json_t *document, GError **error);
/* The same when another storage lies on a LUN of this one. */
gboolean storage_change_check_removal(const Store *store, const char *name, GError **error);
