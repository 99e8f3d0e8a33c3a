#include "agent/guest/inventory/identity.h"

#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/history/history.h"
#include "agent/store/guest_record.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

enum { FLUSH_SECONDS = 20 };

static const GuestClaim *find_claim(const GuestTable *table, const char *native)
{
    return guest_ledger_find_claim(table->documents->ledger, native);
}

/* A local guest's is current even without a writable store. */
static GuestLastSeen get_last_seen(const GuestTable *table, int number)
{
    const GuestClaim *claim = guest_ledger_get_claim(table->documents->ledger, number);
    if (claim && claim->entry.last_seen)
        return guest_last_seen(claim->entry.last_seen);

    const LedgerRecord *record = guest_ledger_get_record(table->documents->ledger, number);
    return guest_last_seen(record ? record->entry.last_seen : NULL);
}

json_t *guest_identity_list_doubted(const GuestTable *table)
{
    json_t *ids = json_array();
    g_autoptr(GArray) numbers = guest_documents_list_numbers(table->documents);
    ARRAY_EACH (const int, number, numbers) {
        if (get_last_seen(table, *number).doubted)
            wire_array_add_printf(ids, "%s/%d", guest_kind_name(GUEST_KIND_CT), *number);
    }
    return ids;
}

gboolean guest_identity_has_alarm(const json_t *answer, const char *id)
{
    JSON_EACH (alarm, json_object_get(answer, "alarms")) {
        if (problem_parse_key(wire_get_string(alarm, "id", ""), NULL) != PROBLEM_GUEST_IDENTITY)
            continue;
        if (g_str_equal(wire_get_string(alarm, "object", ""), id))
            return TRUE;
    }
    return FALSE;
}

char *guest_identity_dup_for_backup(const GuestTable *table, int number)
{
    const GuestLastSeen last_seen = get_last_seen(table, number);
    if (last_seen.doubted)
        return g_strdup(last_seen.interim_identity);

    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, number);
    return g_strdup(guest_record(record).identity);
}

/* ---- another guest ---- */

void guest_identity_tell_replacement(GuestTable *table, const GuestEntry *old)
{
    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(old->kind), old->number);
    event_log_add(
        table->agent->events, EVENT_WARNING, id, NULL,
        "%s was removed outside of Gantry, and another guest is named %s now. The new "
        "one has none of its roles, tags, firewall rules or backups",
        id, old->name);

    g_hash_table_remove(table->departed, id);
    metrics_history_remove_guest(table->agent->history, id);
}

/* ---- the same guest, or a doubt ---- */

void guest_identity_clear_alarm(const GuestTable *table, const Guest *guest)
{
    alarms_clear(table->agent->alarms, PROBLEM_GUEST_IDENTITY, guest->summary->native);
}

static void raise_doubt_alarm(const GuestTable *table, const Guest *guest)
{
    g_autoptr(json_t) remedy =
        REMEDY("guest.identify", "guest", guest->id, "node", table->agent->node);
    g_autofree char *text = g_strdup_printf(
        "%s may not be the container that %s was: its UUID or its files were replaced outside "
        "of "
        "Gantry. Roles on it are suspended, and its backups are not pruned. To decide, run "
        "'gantry guest identify %s same' or 'gantry guest identify %s new'",
        guest->summary->name, guest->id, guest->id, guest->id);

    alarms_raise_problem(table->agent->alarms, &(Problem){.type = PROBLEM_GUEST_IDENTITY,
                                                          .subject = guest->summary->native,
                                                          .severity = EVENT_WARNING,
                                                          .object = guest->id,
                                                          .text = text,
                                                          .remedy = remedy});
}

void guest_identity_update_alarm(const GuestTable *table, const Guest *guest)
{
    const GuestClaim *claim = find_claim(table, guest->summary->native);
    if (claim && guest_last_seen(claim->entry.last_seen).doubted)
        raise_doubt_alarm(table, guest);
    else
        guest_identity_clear_alarm(table, guest);
}

/* ---- guest.identify ---- */

static const Guest *find_doubted_guest(Request *request, GError **error)
{
    const GuestTable *table = request->agent->guests;
    const Guest *guest =
        guest_table_resolve(table, guest_identify_params(request->params).guest, error);
    if (!guest)
        return NULL;

    text_replace_with_copy(&request->object, guest->id);
    const GuestClaim *claim = find_claim(table, guest->summary->native);
    if (!claim || !guest_last_seen(claim->entry.last_seen).doubted)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "there is no doubt which guest %s %s is: nothing was changed",
                              guest->id, guest->summary->name);
    if (guest_table_guest_has_task(table, guest->id))
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "a task is working on %s %s: try again when it has ended",
                              guest->id, guest->summary->name);

    const GuestTableDriver *driver = guest_table_get_driver(table, guest->summary->kind);
    if (driver->is_surveying)
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "the containers of %s are being read: try again in a moment",
                              table->agent->node);
    if (!guest->summary->traits)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "the configuration of %s %s is empty or unreadable: repair it first", guest->id,
            guest->summary->name);
    return guest;
}

typedef struct {
    Request *request;
    char *native;
} Decision;

static void on_decision_flushed(gpointer user)
{
    g_autofree Decision *decision = user;
    g_autofree char *native = decision->native;
    const GuestTable *table = decision->request->agent->guests;
    const Guest *guest = guest_table_find_by_uuid_or_path(table, native);
    const GuestClaim *claim = find_claim(table, native);
    if (!guest || !claim || !guest_ledger_is_stored(table->documents->ledger, claim)) {
        request_refuse(decision->request, WIRE_ERROR_TIMEOUT, NULL,
                       "the decision applies on this node, but the cluster has not stored it "
                       "yet: see 'gantry cluster status'");
        return;
    }

    request_reply_with_result(decision->request, json_pack("{s:s}", "guest", guest->id));
}

static void on_store_writable(guint64 revision, const GError *failure, gpointer user)
{
    Request *request = user;
    if (failure) {
        request_fail(request, g_error_copy(failure));
        return;
    }

    GError *error = NULL;
    const Guest *guest = find_doubted_guest(request, &error);
    if (!guest) {
        request_fail(request, error);
        return;
    }

    GuestTable *table = request->agent->guests;
    Decision *decision = g_new(Decision, 1);
    *decision = (Decision){request, g_strdup(guest->summary->native)};

    const gboolean is_same = !g_str_equal(guest_identify_params(request->params).as, "new");
    if (!is_same)
        guest_identity_tell_replacement(table, &find_claim(table, decision->native)->entry);

    /* No survey is under way, so no other guest waits for one. */
    const gboolean is_listed = guest_table_get_driver(table, guest->summary->kind)->known;
    guest_ledger_decide(table->documents->ledger, guest->number, is_same);
    guest_documents_reconcile(table->documents, is_listed);

    store_flush(request->agent->store, FLUSH_SECONDS, on_decision_flushed, decision);
}

void guest_identity_serve_decision(Request *request)
{
    store_commit(request->agent->store, store_transaction_new(), on_store_writable, request);
}
