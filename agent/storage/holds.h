/* storage/holds - what the cluster's unfinished restores need: backups, keys and storages.
 *
 *    cluster/restores/NODE   {NATIVE: RestoreHold}, by the restored guest's native identifier
 *
 * Each node writes its own document (agent/backup/live/holds.h). No release saves that folder
 * with the cluster's settings. A node's holds count while it is offline, and end with its
 * removal. The functions do not block, and the checks fail with WIRE_ERROR_BUSY. */
#pragma once

#include "backend/base/error.h"
#include "backend/store/store.h"
#include "backend/wire/struct.h"

#define RESTORE_HOLDS_FOLDER "cluster/restores"

#define RESTORE_HOLD(X)                                                                        \
    X(TEXT, node)                                                                              \
    X(TEXT, guest) /* vm/100 */                                                                \
    X(TEXT, name)                                                                              \
    X(TEXT, backup)                                                                            \
    X(STRING, storage)   /* NULL: not known yet, so all backup storages are held */            \
    X(STRING, key)       /* a fingerprint; "": none; NULL: not known, so all keys are held */  \
    X(JSON, directories) /* the storages in the node's gantryd.yaml, as a catalog */           \
    X(BOOLEAN, live)                                                                           \
    X(BOOLEAN, failing) /* its last attempt failed, perhaps for outdated credentials */
WIRE_STRUCT(RestoreHold, restore_hold, RESTORE_HOLD)

/* Returns a new array with the holds of all nodes but `except`, which may be NULL. */
json_t *restore_holds_list(const Store *store, const char *except);
/* Sets an error that names the restore which needs the object. Returns FALSE. */
gboolean restore_hold_refuse(const RestoreHold *hold, WireErrorCode code, const char *noun,
                             const char *object, GError **error);

gboolean restore_holds_check_key_removal(const Store *store, const char *name,
                                         const char *fingerprint, GError **error);
/* Like restore_holds_check_storage_change(), for the storages that a settings backup would add.
 * documents: their texts by path. */
gboolean restore_holds_check_saved_settings(const Store *store, const json_t *documents,
                                            GError **error);
/* Checks a storage's new document, which is NULL for a removal. */
gboolean restore_holds_check_storage_change(const Store *store, const char *name,
                                            const json_t *new, GError **error);
