#include "agent/guest/inventory/identity.h"

#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/store/guest_record.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/guest/spec/traits.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

#define ALARM "guest/identity/"

enum { FLUSH_SECONDS = 20 };

static GuestVmidClaim *find_claim(const GuestTable *table, const char *native)
{
    return g_hash_table_lookup(table->documents->by_native, native);
}

/* Returns a new reference, or NULL. A local guest's is current even without a writable store.
 */
static json_t *read_sighting(const GuestTable *table, int number)
{
    const GuestVmidClaim *claim = guest_vmid_claim_find(table->documents, number);
    if (claim && claim->sighting)
        return json_incref(claim->sighting);

    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, number);
    return json_incref(json_object_get(record, "sighting"));
}

json_t *guest_identity_list_doubted(const GuestTable *table)
{
    json_t *ids = json_array();
    g_autoptr(GArray) numbers = guest_documents_list_numbers(table->documents);
    ARRAY_EACH (const int, number, numbers) {
        g_autoptr(json_t) sighting = read_sighting(table, *number);
        if (guest_sighting(sighting).doubted)
            wire_array_add_printf(ids, "%s/%d", guest_kind_name(GUEST_KIND_CT), *number);
    }
    return ids;
}

gboolean guest_identity_has_alarm(const json_t *answer, const char *id)
{
    JSON_EACH (alarm, json_object_get(answer, "alarms")) {
        if (!g_str_has_prefix(wire_get_string(alarm, "id", ""), ALARM))
            continue;
        if (g_str_equal(wire_get_string(alarm, "object", ""), id))
            return TRUE;
    }
    return FALSE;
}

char *guest_identity_dup_for_backup(const GuestTable *table, int number)
{
    g_autoptr(json_t) stored = read_sighting(table, number);
    const GuestSighting sighting = guest_sighting(stored);
    if (sighting.doubted)
        return g_strdup(sighting.interim_identity);

    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, number);
    return g_strdup(guest_record(record).identity);
}

/* ---- what is known ---- */

/* A container that was made by hand is older than its record, unless it came from another
 * node. */
static gboolean is_younger_than_record(const GuestTraits *seen, const json_t *document)
{
    const GuestRecord record = guest_record(document);
    if (record.given.from || seen->copied)
        return FALSE;
    if (!record.native || !g_str_has_prefix(seen->root, record.native))
        return FALSE;

    return (double)seen->born > wire_get_number(document, "created", G_MAXDOUBLE);
}

/* For a record without this node's traits, as before 0.5.0. NULL if it has no definition. */
static json_t *derive_traits(const GuestTable *table, int number, const GuestSummary *summary)
{
    g_autofree char *definition =
        guest_documents_dup_text(table->documents, number, "/definition");
    if (!definition)
        return NULL;

    g_autoptr(json_t) parsed = guest_driver_of(summary->kind)->parse_traits(definition);
    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, number);
    const GuestTraits seen = guest_traits(summary->traits);
    GuestTraits known = guest_traits(parsed);
    if (is_younger_than_record(&seen, record))
        known.directory_stamp = "earlier";
    return guest_traits_json(&known);
}

/* Returns a new reference to the GuestSighting that a report is compared with. */
static json_t *recall_sighting(const GuestTable *table, const GuestVmidClaim *claim,
                               const GuestSummary *summary)
{
    g_autoptr(json_t) stored = read_sighting(table, claim->number);
    GuestSighting sighting = guest_sighting(stored);
    if (sighting.doubted || g_str_equal(sighting.node, table->agent->node))
        return g_steal_pointer(&stored);

    g_autoptr(json_t) traits = derive_traits(table, claim->number, summary);
    return guest_sighting_json(&(GuestSighting){.node = table->agent->node,
                                                .traits = traits,
                                                .interim_identity = sighting.interim_identity});
}

/* ---- judging ---- */

/* Returns a task that may have written the definition of this guest or path, or NULL. Clients
 * see its end only after the driver has reported the result, also if the agent was down
 * meanwhile. */
static const TaskInfo *find_defining_task(const GuestTable *table, const char *id,
                                          const char *native)
{
    const TaskManager *manager = table->agent->tasks;
    if (!manager || !task_manager_get_engine(manager))
        return NULL;

    g_autoptr(GPtrArray) tasks = task_engine_list(task_manager_get_engine(manager), G_MAXUINT);
    PTR_EACH (const TaskInfo, task, tasks) {
        if (task->state == TASK_QUEUED || task_manager_has_ended(manager, task))
            continue;
        if (!g_str_equal(task->object, id) && !g_str_equal(task->native, native))
            continue;

        const TaskKind *kind = task_manager_get_hooks(manager)->find(task->method);
        const WireMethod *method = wire_method_find(task->method);
        if (!kind || !method)
            continue;
        if (kind->redefines || kind->takes_over || method->receives)
            return task;
    }
    return NULL;
}

/* Only a task that brings the guest to this node makes a new directory for it. */
static gboolean explains_change(const GuestTable *table, const TaskInfo *task,
                                const GuestTraits *known, const GuestTraits *seen)
{
    const TaskKind *kind = task_manager_get_hooks(table->agent->tasks)->find(task->method);
    if (!kind->redefines || !known->directory_stamp)
        return TRUE;

    return g_strcmp0(known->directory_stamp, seen->directory_stamp) == 0;
}

static gboolean is_replicated(const GuestTable *table, int number)
{
    g_autofree char *path = g_strdup_printf(REPLICA_FOLDER "/%d", number);
    return store_get(table->agent->store, path) != NULL;
}

static GuestMatch judge_report(const GuestTable *table, const GuestVmidClaim *claim,
                               const GuestSighting *last, const GuestSummary *summary)
{
    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(claim->kind), claim->number);
    const gboolean was_absent = last->doubted || g_hash_table_contains(table->departed, id);
    const GuestTraits known = guest_traits(last->traits);
    const GuestTraits seen = guest_traits(summary->traits);
    const GuestMatch match = guest_traits_compare(&known, &seen, was_absent);
    if (match == GUEST_MATCH_SAME)
        return GUEST_MATCH_SAME;

    const TaskInfo *task = find_defining_task(table, id, summary->native);
    if (task && !g_str_equal(task->object, id))
        return GUEST_MATCH_OTHER;

    /* Later changes, such as a move of its root, say nothing about what the guest was. */
    if (last->doubted)
        return GUEST_MATCH_UNSURE;
    if (claim->visiting || claim->taking)
        return GUEST_MATCH_SAME;
    if (task && explains_change(table, task, &known, &seen))
        return GUEST_MATCH_SAME;

    /* The replicas would go with the records, and may be all that is left of the old guest. */
    if (is_replicated(table, claim->number))
        return GUEST_MATCH_UNSURE;
    return match;
}

gboolean guest_identity_is_other(GuestTable *table, const GuestSummary *summary)
{
    const GuestVmidClaim *claim = find_claim(table, summary->native);
    if (!claim || claim->visiting || !summary->traits)
        return FALSE;

    g_autoptr(json_t) recalled = recall_sighting(table, claim, summary);
    const GuestSighting last = guest_sighting(recalled);
    return judge_report(table, claim, &last, summary) == GUEST_MATCH_OTHER;
}

gboolean guest_identity_is_unchecked(const GuestTable *table, const Guest *guest)
{
    const GuestVmidClaim *claim = find_claim(table, guest->summary->native);
    return claim && !claim->sighting && guest->summary->traits;
}

/* ---- another guest ---- */

void guest_identity_replace(GuestTable *table, const GuestSummary *summary)
{
    GuestDocuments *documents = table->documents;
    const int number = guest_documents_get_vmid(documents, summary->native);
    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(summary->kind), number);
    g_autoptr(json_t) record = guest_documents_read_by_number(documents, number);

    event_log_add(
        table->agent->events, EVENT_WARNING, id, NULL,
        "%s was removed outside of Gantry, and another guest is named %s now. The new "
        "one has none of its roles, tags, firewall rules or backups",
        id, summary->name);
    g_hash_table_remove(table->departed, id);
    guest_table_remove_records(table, id);

    /* The old records have kept an arriving guest from reserving its own number. */
    const TaskInfo *task = find_defining_task(table, id, summary->native);
    if (task && !g_str_equal(task->object, id))
        guest_documents_expect_migration(documents, summary->kind,
                                         guest_number_in_id(task->object), summary->native,
                                         summary->name);

    gboolean fresh;
    (void)guest_documents_ensure_number(documents, summary->kind, summary->native,
                                        summary->name, &fresh);

    GuestVmidClaim *claim = find_claim(table, summary->native);
    claim->replaced = number;
    text_replace_with_copy(&claim->replaced_identity, guest_record(record).identity);
}

gboolean guest_identity_has_replaced(const GuestTable *table, const Guest *guest, int number)
{
    const GuestVmidClaim *claim = find_claim(table, guest->summary->native);
    return claim && claim->replaced == number && claim->number != number;
}

/* ---- the same guest, or a doubt ---- */

void guest_identity_clear_alarm(const GuestTable *table, const Guest *guest)
{
    g_autofree char *key = g_strconcat(ALARM, guest->summary->native, NULL);
    alarms_clear_by_key(table->agent->alarms, key);
}

static void raise_doubt_alarm(const GuestTable *table, const Guest *guest)
{
    g_autofree char *key = g_strconcat(ALARM, guest->summary->native, NULL);
    g_autoptr(json_t) remedy =
        REMEDY("guest.identify", "guest", guest->id, "node", table->agent->node);
    g_autofree char *text = g_strdup_printf(
        "%s may not be the container that %s was: its UUID or its files were replaced outside "
        "of "
        "Gantry. Roles on it are suspended, and its backups are not pruned. To decide, run "
        "'gantry guest identify %s same' or 'gantry guest identify %s new'",
        guest->summary->name, guest->id, guest->id, guest->id);

    alarms_raise_problem(table->agent->alarms, &(Problem){.key = key,
                                                          .severity = EVENT_WARNING,
                                                          .object = guest->id,
                                                          .text = text,
                                                          .remedy = remedy});
}

static void save_sighting(GuestTable *table, GuestVmidClaim *claim,
                          const GuestSighting *sighting)
{
    g_autoptr(json_t) before = read_sighting(table, claim->number);
    wire_json_unref_and_set(&claim->sighting, guest_sighting_json(sighting));
    if (json_equal(before, claim->sighting))
        return;

    /* Deferred, since the same report may change the guest's state too. */
    claim->written = claim->visiting;
    guest_documents_schedule_flush(table->documents);
}

static void accept_guest(GuestTable *table, GuestVmidClaim *claim, const GuestSighting *last,
                         const Guest *guest)
{
    const GuestTraits known = guest_traits(last->traits);
    GuestTraits seen = guest_traits(guest->summary->traits);

    /* lxc-destroy removes the root before the definition. */
    if (!seen.root_stamp && g_strcmp0(seen.root, known.root) == 0)
        seen.root_stamp = known.root_stamp;
    if (!seen.directory_stamp)
        seen.directory_stamp = known.directory_stamp;

    /* Losing the UUID first and the root later must not pass as two harmless changes. */
    if (!seen.uuid)
        seen.uuid = known.uuid;

    g_autoptr(json_t) traits = guest_traits_json(&seen);
    save_sighting(table, claim,
                  &(GuestSighting){.node = table->agent->node,
                                   .traits = traits,
                                   .interim_identity = last->interim_identity});
    guest_identity_clear_alarm(table, guest);
}

void guest_identity_update(GuestTable *table, const Guest *guest)
{
    GuestVmidClaim *claim = find_claim(table, guest->summary->native);
    if (!claim || !guest->summary->traits)
        return;

    g_autoptr(json_t) recalled = recall_sighting(table, claim, guest->summary);
    GuestSighting last = guest_sighting(recalled);
    if (judge_report(table, claim, &last, guest->summary) == GUEST_MATCH_SAME) {
        accept_guest(table, claim, &last, guest);
        return;
    }

    g_autofree char *interim_identity = g_uuid_string_random();
    if (!last.doubted)
        last.interim_identity = interim_identity;
    last.doubted = TRUE;
    save_sighting(table, claim, &last);
    raise_doubt_alarm(table, guest);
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
    const GuestVmidClaim *claim = find_claim(table, guest->summary->native);
    if (!claim || !guest_sighting(claim->sighting).doubted)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "there is no doubt which guest %s %s is: nothing was changed",
                              guest->id, guest->summary->name);
    if (guest_table_guest_has_task(table, guest->id))
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "a task is working on %s %s: try again when it has ended",
                              guest->id, guest->summary->name);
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
    const GuestVmidClaim *claim = find_claim(table, native);
    if (!guest || !claim || !claim->written) {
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
    if (g_str_equal(guest_identify_params(request->params).as, "new")) {
        guest_report_again(table, guest, TRUE);
    } else {
        g_autoptr(json_t) stored = read_sighting(table, guest->number);
        const GuestSighting last = {.interim_identity =
                                        guest_sighting(stored).interim_identity};
        GuestVmidClaim *claim = find_claim(table, decision->native);
        accept_guest(table, claim, &last, guest);
        guest_vmid_claim_write_document(table->documents, claim);
    }

    store_flush(request->agent->store, FLUSH_SECONDS, on_decision_flushed, decision);
}

void guest_identity_serve_decision(Request *request)
{
    store_commit(request->agent->store, store_transaction_new(), on_store_writable, request);
}
