/* storage/methods - storage.add and storage.remove.
 *
 * Both can change where backups go, which a higher layer knows. It registers these handlers,
 * with StorageChangeHooks as their HandlerRow.data. */
#pragma once

#include "agent/rpc/request.h"
#include "backend/store/store.h"

typedef struct {
    Request *request;
    const char *name;
    const json_t *document; /* the storage's new document; NULL if it is removed */
    gboolean is_trial;      /* the transaction only validates the request, before prepare() */
} StorageChange;

typedef struct {
    /* Called once an added storage has passed its test. Fails the request, or passes it on. */
    void (*prepare)(Request *request, RequestHandler next);
    /* Completes the change's transaction, or refuses it. Is called again after a conflict. */
    gboolean (*amend)(const StorageChange *change, StoreTransaction *transaction,
                      GError **error);
} StorageChangeHooks;

void storage_serve_add(Request *request);
void storage_serve_remove(Request *request);
