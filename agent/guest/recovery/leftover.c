#include "agent/guest/recovery/leftover.h"

#include "agent/core/events.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/recovery/unsaved.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/guest/migration/replicator.h"

enum { DEADLINE = 20000 /* ms */ };

typedef struct {
    GuestKind kind;
    char *native, *name;
    GuestSettings settings;
    gboolean has_records; /* the store has the snapshot records, so delete the local ones */
    int number;
    char *stored;      /* the store's definition, or NULL */
    GuestTable *table; /* not for the worker thread */
} Leftover;

static void leftover_free(gpointer data)
{
    Leftover *leftover = data;
    g_free(leftover->native);
    g_free(leftover->name);
    g_free(leftover->stored);
    g_free(leftover);
}

static gpointer remove_definition(gpointer data, GError **error)
{
    const Leftover *leftover = data;
    const GuestMigrationOps *mover = guest_driver_of(leftover->kind)->mover;
    const GuestReplicator *replicator = guest_replicator_for_kind(leftover->kind);
    GuestPresence here;

    if (!mover->probe_presence(&leftover->settings, leftover->native, &here, error))
        return NULL;
    if (here.active)
        return wire_fail_null(error, WIRE_ERROR_STATE, "it is running");
    if (!here.defined)
        return GINT_TO_POINTER(TRUE);

    if (!guest_unsaved_set_aside(&leftover->settings, leftover->kind, leftover->native,
                                 leftover->number, leftover->stored, error))
        return NULL;
    if (!mover->remove(&leftover->settings, leftover->native, NULL, error))
        return NULL;
    if (leftover->has_records && !replicator->remove_leftovers(leftover->native, error))
        return NULL;

    if (mover->remove_if_empty)
        mover->remove_if_empty(leftover->native);
    return GINT_TO_POINTER(TRUE);
}

static void handle_failure(const Leftover *leftover, const GError *error)
{
    GuestTable *table = leftover->table;
    Guest *guest = guest_table_find_by_uuid_or_path(table, leftover->native);
    if (!guest || !guest->removal_failed)
        event_log_add(table->agent->events, EVENT_WARNING, table->agent->node, "recovery",
                      "cannot remove the stale definition of %s: %s", leftover->name,
                      error->message);
    if (guest)
        guest->removal_failed = g_get_monotonic_time();

    guest_ledger_fail_removal(table->documents->ledger, leftover->native);
    guest_documents_reconcile(table->documents, FALSE);
    guest_duplicates_queue_check(table->copies, leftover->native);
}

static void on_removal_done(gpointer result, const GError *error, gpointer user)
{
    const Leftover *leftover = user;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    Agent *agent = leftover->table->agent;
    guest_unsaved_raise_problems(agent);
    if (error)
        handle_failure(leftover, error);
    else
        event_log_add(agent->events, EVENT_INFO, agent->node, "recovery",
                      "the stale definition of %s is removed: the guest is on another node",
                      leftover->name);
}

void guest_leftover_remove(GuestTable *table, const char *native, int number)
{
    Agent *agent = table->agent;
    const GuestSummary *summary = guest_table_find_by_uuid_or_path(table, native)->summary;
    const GuestKind kind = summary->kind;
    g_autofree char *records = guest_table_get_snapshot_records(table, number);
    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", number);
    Leftover *leftover = g_new(Leftover, 1);
    *leftover =
        (Leftover){.kind = kind,
                   .native = g_strdup(native),
                   .name = g_strdup(summary->name),
                   .settings = agent_get_guest_settings(agent),
                   .has_records = records && guest_replicator_for_kind(kind)->remove_leftovers,
                   .number = number,
                   .stored = document_dup_content_string(store_get(agent->store, path)),
                   .table = table};

    worker_submit(agent->workers, &(WorkerJob){.key = "stale definitions",
                                               .deadline = DEADLINE,
                                               .run = remove_definition,
                                               .data = leftover,
                                               .free_data = leftover_free,
                                               .done = on_removal_done,
                                               .user = leftover});
}
