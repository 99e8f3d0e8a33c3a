/* Keeps the ledger up to date with the store, and the store with the ledger. */
#include "agent/cluster/nodes.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/timeline/updates.h"
#include "agent/storage/encryption.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/retired.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* With more transactions than this under way, their ends are handled together. */
enum { TRANSACTIONS_FEW = 16 };

static void reconcile_soon(GuestDocuments *documents);

/* ---- reading the records ---- */

/* is_own: it is this node's, whichever node it names. */
static void read_record(GuestDocuments *documents, int number, gboolean is_own)
{
    const StoreDocument *document = guest_document_find(documents, number, "");
    if (!document) {
        guest_ledger_set_record(documents->ledger, number, NULL);
        return;
    }

    g_autoptr(json_t) object = document_parse(document->content);
    const GuestRecord stored = guest_record(object);
    LedgerRecord record = {.entry = {.number = number,
                                     .native = WIRE_OR(stored, native, ""),
                                     .name = WIRE_OR(stored, name, ""),
                                     .state = stored.state,
                                     .identity = stored.identity,
                                     .next_native = stored.next_native},
                           .node = stored.node,
                           .from = stored.from,
                           .revision = document->revision,
                           .created = wire_get_number(object, "created", 0)};

    /* A malformed document is nobody's, but still reserves its number. */
    if (stored.native && guest_kind_from_name(stored.kind, &record.entry.kind))
        record.is_local = is_own || guest_document_is_local(documents, object);

    /* Of what another node last saw, only a doubt matters here. */
    if (record.is_local || guest_last_seen(stored.sighting).interim_identity)
        record.entry.last_seen = json_object_get(object, "sighting");
    guest_ledger_set_record(documents->ledger, number, &record);
}

/* Most changes in a cluster concern none of this node's guests, and cause no further work. */
static void note_if_concerned(GuestDocuments *documents, int number)
{
    const GuestLedger *ledger = documents->ledger;
    const LedgerRecord *record = guest_ledger_get_record(ledger, number);
    if (!record)
        return;

    const gboolean is_reported = g_hash_table_contains(ledger->reports, record->entry.native);
    if (is_reported)
        g_hash_table_add(documents->touched, g_strdup(record->entry.native));
    if (is_reported || record->is_local ||
        g_hash_table_contains(ledger->claims, GINT_TO_POINTER(number)))
        reconcile_soon(documents);
}

/* A node with the previous release deletes a guest without retiring its number. */
static void retire_for_older_node(GuestDocuments *documents, int number)
{
    const LedgerRecord *record = guest_ledger_get_record(documents->ledger, number);
    if (!record || record->is_local || !*record->entry.state)
        return;

    g_autofree char *older = cluster_nodes_find_older(documents->store);
    if (older)
        guest_documents_retire(documents, number);
}

static void on_store_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    GuestDocuments *documents = user;
    const char *rest;
    const int number = guest_store_path_parse(path, &rest);
    if (!number)
        return;
    if (!document)
        g_hash_table_remove(documents->rows, GINT_TO_POINTER(number));

    if (!*rest) {
        if (!document)
            retire_for_older_node(documents, number);
        note_if_concerned(documents, number);
        read_record(documents, number, FALSE);
        note_if_concerned(documents, number);
    } else if (text_is_any(rest, "/gantry", GUEST_UPDATES_DOCUMENT)) {
        documents->events.changed(number, documents->user);
    } else if (g_str_equal(rest, "/definition") &&
               !guest_ledger_get_claim(documents->ledger, number)) {
        note_if_concerned(documents, number);
    }
}

static void on_assignment_changed(const char *path, const StoreDocument *document,
                                  guint64 revision, gpointer user)
{
    note_if_concerned(user, (int)g_ascii_strtoll(strrchr(path, '/') + 1, NULL, 10));
}

/* ---- guests that are about to be created ---- */

typedef struct {
    char *native;
    GuestDocumentsClaimed claimed;
    gpointer user;
} Creation;

static void end_creation(GuestDocuments *documents, Creation *creation, int number,
                         const GError *error)
{
    g_hash_table_remove(documents->creations, creation->native);
    creation->claimed(number, error, creation->user);
    g_free(creation->native);
    g_free(creation);
}

static void cancel_creation(GuestDocuments *documents, Creation *creation)
{
    g_autoptr(GError) error = NULL;
    wire_error_set(
        &error, WIRE_ERROR_CANCELLED,
        "the new guest got no number: the agent is stopping, or another guest has it");
    end_creation(documents, creation, 0, error);
}

/* Ends only one, since its callback may change the others. Returns FALSE if none is ready. */
static gboolean end_next_creation(GuestDocuments *documents)
{
    HASH_EACH (Creation, creation, documents->creations) {
        const GuestClaim *claim = guest_ledger_find_claim(documents->ledger, creation->native);
        if (!claim)
            cancel_creation(documents, creation);
        else if (guest_ledger_is_stored(documents->ledger, claim))
            end_creation(documents, creation, claim->entry.number, NULL);
        else
            continue;
        return TRUE;
    }
    return FALSE;
}

void guest_documents_claim_number(GuestDocuments *documents, GuestKind kind, int number,
                                  const char *native, const char *name,
                                  GuestDocumentsClaimed claimed, gpointer user)
{
    const StoreDocument *rules = guest_document_find(documents, number, "/gantry");
    if (rules)
        g_hash_table_insert(documents->waiting_rules, GINT_TO_POINTER(number),
                            GSIZE_TO_POINTER(rules->revision));

    const GuestClaim claim = {
        .entry = {.number = number, .kind = kind, .native = native, .name = name, .state = ""},
        .phase = CLAIM_CREATING};
    guest_ledger_set_claim(guest_documents_open_ledger(documents), &claim);

    Creation *creation = g_new(Creation, 1);
    *creation = (Creation){.native = g_strdup(native), .claimed = claimed, .user = user};
    g_hash_table_insert(documents->creations, creation->native, creation);
    guest_documents_reconcile(documents, FALSE);
}

/* ---- transactions ---- */

typedef struct {
    GuestDocuments *documents;
    int number;
    char *merged; /* the native ID whose metadata from before the join it has, or NULL */
} Commit;

static void handle_refusal(GuestDocuments *documents, int number, const GError *error)
{
    guest_ledger_end_transaction(documents->ledger, number, TRUE);
    g_info("cannot save the record of guest %d: %s", number, error->message);

    const GuestClaim *claim = guest_ledger_get_claim(documents->ledger, number);
    if (!claim)
        return;

    Creation *creation = g_hash_table_lookup(documents->creations, claim->entry.native);
    if (!creation)
        return;

    /* After a timeout, the record may still appear. */
    if (wire_error_code(error) == WIRE_ERROR_TIMEOUT)
        guest_ledger_delete(documents->ledger, number);
    else
        guest_ledger_drop_claim(documents->ledger, number);
    end_creation(documents, creation, number, error);
}

static void on_committed(guint64 revision, const GError *error, gpointer user)
{
    g_autofree Commit *commit = user;
    g_autofree char *merged = commit->merged;
    GuestDocuments *documents = commit->documents;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    if (error && wire_error_code(error) != WIRE_ERROR_CONFLICT)
        handle_refusal(documents, commit->number, error);
    else
        guest_ledger_end_transaction(documents->ledger, commit->number, FALSE);
    if (!error && merged)
        g_hash_table_remove(documents->alone_metadata, merged);

    /* store_flush() also waits for what this callback commits. */
    reconcile_soon(documents);
    if (g_hash_table_size(documents->ledger->writing) < TRANSACTIONS_FEW)
        guest_documents_reconcile(documents, FALSE);
}

static void commit_claim(GuestDocuments *documents, const GuestClaim *claim)
{
    Commit *commit = g_new(Commit, 1);
    *commit = (Commit){.documents = documents, .number = claim->entry.number};
    if (guest_claim_is_pending_delete(claim)) {
        store_commit(documents->store, guest_documents_build_deletion(documents, claim),
                     on_committed, commit);
        return;
    }

    if (guest_has_prejoin_metadata(documents, &claim->entry))
        commit->merged = g_strdup(claim->entry.native);
    store_commit(documents->store, guest_documents_build_write(documents, claim), on_committed,
                 commit);
}

/* ---- retired numbers that the store lacks ---- */

/* After a failure, the next flush tries again. */
static void on_retired_stored(guint64 revision, const GError *error, gpointer user)
{
    GuestDocuments *documents = user;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    documents->is_retiring = FALSE;
    if (!error)
        reconcile_soon(documents);
}

/* Returns TRUE if the store has them all. */
static gboolean store_retired_numbers(GuestDocuments *documents)
{
    if (documents->is_retiring || store_state(documents->store) != STORE_WORKING)
        return FALSE;

    StoreTransaction *transaction =
        guest_retired_build_missing(documents->store, documents->retired);
    if (!transaction) {
        (void)json_array_clear(documents->retired);
        return TRUE;
    }

    documents->is_retiring = TRUE;
    store_commit(documents->store, transaction, on_retired_stored, documents);
    return FALSE;
}

void guest_documents_retire(GuestDocuments *documents, int number)
{
    ranges_add(documents->retired, (Range){number, number});
    reconcile_soon(documents);
}

json_t *guest_documents_list_retired(const GuestDocuments *documents)
{
    json_t *ranges = guest_retired_read(documents->store);
    JSON_EACH (pair, documents->retired)
        ranges_add(ranges, range_from_json(pair));
    return ranges;
}

/* ---- after a join ---- */

/* After other failures, the next flush tries again. */
static void on_backup_key_carried_over(guint64 revision, const GError *error, gpointer user)
{
    GuestDocuments *documents = user;
    documents->is_carrying_key = FALSE;
    if (!error || wire_error_code(error) == WIRE_ERROR_CONFLICT)
        reconcile_soon(documents);
}

/* The documents from before a join may hold the only copy of a backup key, so they stay until
 * the cluster has every key. */
static void retire_pre_join_documents(GuestDocuments *documents)
{
    if (documents->is_carrying_key || store_state(documents->store) != STORE_WORKING)
        return;

    StoreTransaction *transaction = encryption_build_pre_join_key(documents->store);
    documents->is_carrying_key = transaction != NULL;
    if (transaction)
        store_commit(documents->store, transaction, on_backup_key_carried_over, documents);
    else if (guest_ledger_has_stored_all(documents->ledger))
        store_delete_pre_join_documents(documents->store);
}

static void mark_unmerged_guests(GuestDocuments *documents)
{
    HASH_EACH (GuestClaim, claim, documents->ledger->claims) {
        const gboolean is_unmerged = guest_has_prejoin_metadata(documents, &claim->entry);
        documents->is_due |= is_unmerged != claim->must_write;
        claim->must_write = is_unmerged;
    }
}

/* ---- reconciling ---- */

static void announce_touched_guests(GuestDocuments *documents)
{
    HASH_EACH (const char, native, documents->touched) {
        const LedgerReport *report = g_hash_table_lookup(documents->ledger->reports, native);
        if (report && report->number)
            documents->events.changed(report->number, documents->user);
    }
    g_hash_table_remove_all(documents->touched);
}

static void reconcile_once(GuestDocuments *documents, gboolean is_surveyed)
{
    g_autofree char *seed = g_uuid_string_random();
    GuestFacts facts = {.ledger = documents->ledger,
                        .seed = seed,
                        .has_all_records = store_has_all_documents(documents->store, NULL),
                        .is_current = store_state(documents->store) == STORE_WORKING,
                        .is_joining = store_get_pre_join_documents(documents->store) != NULL,
                        .is_surveyed = is_surveyed};
    g_autoptr(GArray) actions = documents->events.reconcile(&facts, documents->user);
    guest_reconcile_apply(documents->ledger, actions);

    ARRAY_EACH (const ReconcileAction, action, actions) {
        if (action->verb == RECONCILE_WRITE || action->verb == RECONCILE_DELETE)
            commit_claim(documents, action->claim);
        else if (action->verb != RECONCILE_DROP && action->verb != RECONCILE_CLAIM)
            documents->events.act(action, documents->user);
    }

    if (facts.is_joining)
        mark_unmerged_guests(documents);
    announce_touched_guests(documents);
}

void guest_documents_reconcile(GuestDocuments *documents, gboolean is_surveyed)
{
    /* An action may lead back here. */
    documents->is_due = TRUE;
    if (documents->is_reconciling)
        return;

    g_clear_handle_id(&documents->timer, g_source_remove);
    documents->is_reconciling = TRUE;
    while (documents->is_due) {
        documents->is_due = FALSE;
        reconcile_once(documents, is_surveyed);
    }
    documents->is_reconciling = FALSE;

    while (end_next_creation(documents))
        continue;
}

GuestLedger *guest_documents_open_ledger(GuestDocuments *documents)
{
    if (documents->is_due)
        guest_documents_reconcile(documents, FALSE);
    return documents->ledger;
}

static gboolean on_idle(gpointer user)
{
    GuestDocuments *documents = user;
    documents->idle = 0;
    if (documents->is_due)
        guest_documents_reconcile(documents, FALSE);

    if (!store_retired_numbers(documents))
        return G_SOURCE_REMOVE;

    if (store_get_pre_join_documents(documents->store))
        retire_pre_join_documents(documents);
    return G_SOURCE_REMOVE;
}

/* After the store's other notifications of this change, but before the next request. */
static void reconcile_soon(GuestDocuments *documents)
{
    documents->is_due = TRUE;
    if (!documents->idle)
        documents->idle = g_idle_add_full(G_PRIORITY_HIGH, on_idle, documents, NULL);
}

static gboolean on_timer(gpointer user)
{
    GuestDocuments *documents = user;
    documents->timer = 0;
    guest_documents_reconcile(documents, FALSE);
    return G_SOURCE_REMOVE;
}

void guest_documents_reconcile_within(GuestDocuments *documents, guint milliseconds)
{
    if (!documents->timer)
        documents->timer = g_timeout_add(milliseconds, on_timer, documents);
}

void guest_documents_schedule_flush(GuestDocuments *documents)
{
    guest_ledger_retry(documents->ledger);
    reconcile_soon(documents);
}

/* ---- numbers ---- */

int guest_documents_get_vmid(const GuestDocuments *documents, const char *native)
{
    const GuestClaim *claim = guest_ledger_find_claim(documents->ledger, native);
    return claim ? claim->entry.number : 0;
}

gboolean guest_documents_number_is_free(const GuestDocuments *documents, int number)
{
    return guest_ledger_number_is_free(documents->ledger, number);
}

void guest_documents_remove(GuestDocuments *documents, int number)
{
    if (guest_ledger_delete(guest_documents_open_ledger(documents), number))
        guest_documents_reconcile(documents, FALSE);
}

GuestDocuments *guest_documents_new(Store *store, const char *node,
                                    const GuestDocumentsEvents *events, gpointer user)
{
    const GDestroyNotify unref_content = (GDestroyNotify)store_content_unref;
    GuestDocuments *documents = g_new(GuestDocuments, 1);
    *documents = (GuestDocuments){
        .store = store,
        .node = g_strdup(node),
        .ledger = guest_ledger_new(node),
        .retired = json_array(),
        .touched = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .creations = g_hash_table_new(g_str_hash, g_str_equal),
        .waiting_rules = g_hash_table_new(NULL, NULL),
        .alone_metadata = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, unref_content),
        .alone_definitions =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, unref_content),
        .rows = g_hash_table_new_full(NULL, NULL, NULL, guest_documents_free_row),
        .events = *events,
        .user = user};

    /* A standalone node may have been renamed since it wrote them. */
    g_autoptr(GArray) numbers = guest_documents_list_numbers(documents);
    ARRAY_EACH (const int, number, numbers)
        read_record(documents, *number, store_is_standalone(store));

    documents->watch =
        store_watch(store, GUEST_DOCUMENTS_FOLDER, on_store_changed, documents, NULL);
    documents->ha_watch =
        store_watch(store, HA_GUEST_FOLDER, on_assignment_changed, documents, NULL);
    reconcile_soon(documents);
    return documents;
}

void guest_documents_free(GuestDocuments *documents)
{
    if (!documents)
        return;

    g_autoptr(GList) creations = g_hash_table_get_values(documents->creations);
    for (const GList *item = creations; item; item = item->next)
        cancel_creation(documents, item->data);

    g_clear_handle_id(&documents->idle, g_source_remove);
    g_clear_handle_id(&documents->timer, g_source_remove);
    store_unwatch(documents->store, documents->watch);
    store_unwatch(documents->store, documents->ha_watch);

    guest_ledger_free(documents->ledger);
    json_decref(documents->retired);
    g_hash_table_unref(documents->touched);
    g_hash_table_unref(documents->creations);
    g_hash_table_unref(documents->waiting_rules);
    g_hash_table_unref(documents->alone_metadata);
    g_hash_table_unref(documents->alone_definitions);
    g_hash_table_unref(documents->rows);
    g_free(documents->node);
    g_free(documents);
}
