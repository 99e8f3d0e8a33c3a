#include "backend/base/error.h"
#include "backend/store/private.h"

#define ALONE 1 /* node ID of a standalone node */

static guint64 random_number(void)
{
    guint64 number;
    do
        number = (guint64)g_random_int() << 32 | g_random_int();
    while (number == 0);
    /* Keep it positive: SQLite's integers are signed, and users see this number. */
    return number & G_MAXINT64;
}

/* ---- reinitializing ---- */

static void start_loading_store_from_database(Store *store);

/* Takes ownership of documents, which may be NULL. */
static StoreInitialState *standalone_store_state_new(GArray *documents, guint64 revision)
{
    StoreInitialState *initial = g_new0(StoreInitialState, 1);
    *initial = (StoreInitialState){.node = ALONE,
                                   .cluster = random_number(),
                                   .birth = random_number(),
                                   .revision = revision,
                                   .documents = documents};
    ConsensusMembers members = {.count = 1};
    members.list[0] = (ConsensusMember){.node = ALONE, .votes = 1, .birth = initial->birth};
    initial->base = consensus_initial_log_base(initial->cluster, &members);
    return initial;
}

/* Returns the empty initial state of a store that joins the cluster given by `group`. */
static StoreInitialState *joining_store_state_new(const StoreGroup *group, GArray *alone)
{
    StoreInitialState *initial = g_new0(StoreInitialState, 1);
    *initial = (StoreInitialState){.node = group->node,
                                   .cluster = group->cluster,
                                   .birth = random_number(),
                                   .alone = alone};
    return initial;
}

/* Loads the store once its database file has been reset. If the reset failed, loading waits
 * until the file is usable again. */
static void on_database_reset(const GError *error, gpointer data)
{
    Store *store = ((StoreInitialState *)data)->store;
    store->reading = FALSE;
    if (store->closing)
        return;
    if (!error) {
        start_loading_store_from_database(store);
        return;
    }

    store->partial = TRUE;
    store->whole = FALSE;
    g_clear_error(&store->unreadable);
    store->unreadable = g_error_copy(error);
    store_fail_all_requests(store, error);
    store_notify_loaded(store);
}

static void begin_store_reset(Store *store, StoreInitialState *initial)
{
    initial->store = store;
    store_consensus_stop(store);
    store_fail_accepted_requests(store);
    store->reading = TRUE;
    database_write(store->database, store_disk_reset_database, on_database_reset, initial,
                   store_initial_state_free);
}

/* ---- joining a group ---- */

/* Returns TRUE if no other node is or ever was a member of this store. */
static gboolean never_had_other_members(const Store *store)
{
    const ConsensusMembers *members = store_get_consensus_members(store);
    for (guint i = 0; members && i < members->count; i++)
        if (members->list[i].node != store->node || members->list[i].birth != store->birth)
            return FALSE;
    return TRUE;
}

static gboolean has_no_members(const Store *store)
{
    const ConsensusMembers *members = store_get_consensus_members(store);
    return members && members->count == 0;
}

gboolean store_has_all_documents(const Store *store, GError **error)
{
    if (store->unreadable && !store->whole) {
        g_propagate_error(error, g_error_copy(store->unreadable));
        return FALSE;
    }
    if (!store->grouped || !has_no_members(store) || store->documents.size > 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "this node has not received the cluster's configuration yet: see gantry "
                     "cluster status");
}

static void fail_on_cluster_id_mismatch(Store *store)
{
    wire_error_set(&store->foreign, WIRE_ERROR_STATE,
                   "the configuration store of this node, %s, belongs to another cluster (its "
                   "ID is %" G_GINT64_MODIFIER "x, this cluster's is %" G_GINT64_MODIFIER
                   "x): run gantry cluster resync on this node to replace it with this "
                   "cluster's configuration",
                   database_path(store->database), store->cluster, store->group.cluster);
    store_consensus_stop(store);
    store_fail_all_requests(store, store->foreign);
    if (store->events.group)
        store->events.group(store->user);
}

/* Checks that the store is the current cluster's; if not, resets it or marks it foreign. */
static void reconcile_cluster_identity(Store *store)
{
    g_clear_error(&store->foreign);
    if (!store->grouped || !store->replica ||
        (store->cluster == store->group.cluster && store->node == store->group.node))
        return;
    if (!never_had_other_members(store))
        fail_on_cluster_id_mismatch(store);
    else
        begin_store_reset(
            store, joining_store_state_new(
                       &store->group,
                       has_no_members(store) ? NULL : store_documents_list(&store->documents)));
}

void store_join_consensus_group(Store *store, const StoreGroup *group)
{
    gboolean alone = store_is_standalone(store);
    store->grouped = TRUE;
    store->group = *group;
    store->view = (ConsensusEvent){.kind = CONSENSUS_VIEW_CHANGED};
    if (store->reading || !store->replica)
        return;

    /* Set an empty membership, so that the founding node's requests wait until the cluster's
     * first membership is reported. */
    if (!alone)
        store_set_membership_view(store, 0, NULL, 0, 0, FALSE);
    reconcile_cluster_identity(store);
    store_process_events(store);
}

void store_make_standalone(Store *store)
{
    gboolean was_foreign = store->foreign != NULL;
    store->grouped = FALSE;
    g_clear_error(&store->foreign);
    if (store->reading || (!store->replica && !was_foreign))
        return;

    if (store->replica && never_had_other_members(store) && !has_no_members(store)) {
        guint64 view = random_number();
        store_handle_event(store, &(ConsensusEvent){.kind = CONSENSUS_VIEW_CHANGED,
                                                    .view = view,
                                                    .nodes = &store->node,
                                                    .node_count = 1});
        return;
    }

    begin_store_reset(store, standalone_store_state_new(store_documents_list(&store->documents),
                                                        store->documents.revision));
}

gboolean store_resync(Store *store, GError **error)
{
    if (!store->grouped || store->reading)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "this node is not in a cluster that it could resync from");

    if (store->replica && store->health == CONSENSUS_DIVERGED) {
        store_handle_event(store, &(ConsensusEvent){.kind = CONSENSUS_RESYNC_ASKED});
        return TRUE;
    }
    if (store->replica)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the configuration store of this node already matches the cluster's: "
                         "nothing to resync");

    /* If the store belonged to another cluster, keep a copy of its documents. A damaged store
     * needs no copy, since the other members have its documents. */
    GArray *alone = store->foreign ? store_documents_list(&store->documents) : NULL;
    g_clear_error(&store->foreign);
    begin_store_reset(store, joining_store_state_new(&store->group, alone));
    return TRUE;
}

/* ---- reading ---- */

/* Loads the documents read from the database. A damaged database leaves in memory the documents
 * it lacks. A joining node keeps its standalone documents until the cluster's arrive. */
static void load_documents(Store *store, const StoreSnapshot *snapshot, gboolean complete)
{
    gboolean joining = snapshot->node != 0 && snapshot->durable.base.members.count == 0;
    const GArray *documents =
        joining && snapshot->alone->len > 0 ? snapshot->alone : snapshot->documents;

    store->feeding = TRUE;
    if (!joining || snapshot->documents->len > 0 || snapshot->alone->len > 0)
        store_replace_documents(store, documents, snapshot->revision, !complete);
    store->feeding = FALSE;

    g_clear_pointer(&store->alone, g_array_unref);
    if (snapshot->alone->len > 0)
        store->alone = g_array_ref(snapshot->alone);
}

static void on_store_database_read(const GError *error, gpointer data)
{
    const StoreSnapshot *snapshot = data;
    Store *store = snapshot->store;
    store->reading = FALSE;
    if (store->closing)
        return;

    g_clear_error(&store->unreadable);
    if (error)
        store->unreadable = g_error_copy(error);
    store->whole = snapshot->whole;
    store->partial = error || database_get_health(store->database) != DATABASE_WRITABLE;

    load_documents(store, snapshot, error == NULL);
    store->node = snapshot->node;
    store->cluster = snapshot->durable.cluster;
    store->birth = snapshot->durable.birth;
    store->read = TRUE;

    if (store->partial) {
        store_fail_all_requests(store, store_unwritable_reason(store));
        store_notify_loaded(store);
        return;
    }

    store_consensus_start(store, &snapshot->durable);
    reconcile_cluster_identity(store);
    if (!store_is_standalone(store))
        store_notify_loaded(store);
    store_process_events(store);
}

static void start_loading_store_from_database(Store *store)
{
    store->reading = TRUE;
    store_consensus_stop(store);
    if (database_get_health(store->database) == DATABASE_WRITABLE)
        database_write(store->database, store_disk_init_if_empty, NULL,
                       standalone_store_state_new(NULL, 0), store_initial_state_free);
    database_queue_read(store->database, store_disk_read_database, on_store_database_read,
                        store_snapshot_new(store), store_snapshot_free);
}

void store_on_database_health_changed(Store *store, DatabaseHealth health)
{
    /* Reload only if the file was never read, or was read partially and is writable again. A
     * disk that fills up later does not require a reload. */
    if (!store->reading && (!store->read || (health == DATABASE_WRITABLE && store->partial)))
        start_loading_store_from_database(store);
    else if (store->replica && health == DATABASE_WRITABLE)
        store_handle_event(store, &(ConsensusEvent){.kind = CONSENSUS_TICKED});
}
