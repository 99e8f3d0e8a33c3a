#include "agent/storage/locks.h"

#include "agent/store/document.h"
#include "agent/task/agent_call.h"
#include "backend/storage/lock.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/remedy.h"
#include "conf/agent.h"

#define FOLDER "lock"

#define HOLDER(X) X(STRING, node) X(STRING, token)
WIRE_STRUCT(Holder, holder_of, HOLDER)

/* ---- lock and unlock ---- */

static char *lock_document_path(const Request *request)
{
    return g_strconcat(FOLDER "/", storage_lock_params(request->params).name, NULL);
}

/* Only one process per node requests the lock at a time. So if this node already holds it, a
 * killed process left it behind, and it can be taken over. */
StoreTransaction *storage_locks_build_lock_transaction(const Store *store, gpointer user,
                                                       GError **error)
{
    const Request *request = user;
    g_autofree char *path = lock_document_path(request);
    g_autoptr(json_t) present = document_read(store, path, NULL);
    const char *node = holder_of(present).node;

    if (store_state(store) == STORE_NO_MAJORITY)
        return wire_fail_remedy_null(error, REMEDY("cluster.status"), WIRE_ERROR_UNAVAILABLE,
                                     NULL, "%s has no quorum; see 'gantry cluster status'",
                                     request->agent->node);
    if (node && !g_str_equal(node, request->agent->node))
        return wire_fail_null(error, WIRE_ERROR_BUSY, "%s holds it", node);

    g_autoptr(json_t) own = holder_of_json(&(Holder){
        .node = request->agent->node, .token = storage_lock_params(request->params).token});
    return document_replace(store, path, own);
}

StoreTransaction *storage_locks_build_unlock_transaction(const Store *store, gpointer user,
                                                         GError **error)
{
    const Request *request = user;
    g_autofree char *path = lock_document_path(request);
    g_autoptr(json_t) present = document_read(store, path, NULL);
    if (g_strcmp0(holder_of(present).token, storage_lock_params(request->params).token) != 0)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "the cluster lock on the storage has expired");
    return document_replace(store, path, NULL);
}

json_t *storage_locks_call_local_agent(const char *method, json_t *params, GError **error)
{
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, NULL);
    return agent_call_local(config ? config->socket : "/run/gantry.sock", method, params,
                            error);
}

/* ---- expiry ---- */

enum { EVERY_SECONDS = 5 };

struct StorageLocks {
    Store *store;
    json_t *seen; /* when each lock was first seen, by its path and revision */
    guint timer;
};

static gboolean on_timer(gpointer user)
{
    StorageLocks *locks = user;
    json_t *seen = json_object();

    DOCUMENT_EACH (document, locks->store, FOLDER) {
        g_autofree char *key =
            g_strdup_printf("%s %" G_GUINT64_FORMAT, document->path, document->revision);
        gint64 now = g_get_monotonic_time() / G_USEC_PER_SEC;
        gint64 since = wire_get_integer(locks->seen, key, now);
        wire_set_integer(seen, key, since);
        if (now - since > STORAGE_LOCK_EXPIRY)
            store_commit(locks->store, document_replace(locks->store, document->path, NULL),
                         NULL, NULL);
    }

    wire_json_unref_and_set(&locks->seen, seen);
    return G_SOURCE_CONTINUE;
}

StorageLocks *storage_locks_new(Store *store)
{
    StorageLocks *locks = g_new0(StorageLocks, 1);
    locks->store = store;
    locks->timer = g_timeout_add_seconds(EVERY_SECONDS, on_timer, locks);
    return locks;
}

void storage_locks_free(StorageLocks *locks)
{
    if (!locks)
        return;
    g_source_remove(locks->timer);
    json_decref(locks->seen);
    g_free(locks);
}
