#include "agent/guest/reconcile/pass.h"

#include "agent/guest/reconcile/faults.h"
#include "backend/base/each.h"

PassClaim *pass_add_claim(Pass *pass, const GuestClaim *claim)
{
    const int number = claim->entry.number;
    PassClaim *added = g_new(PassClaim, 1);
    *added = (PassClaim){.claim = *claim,
                         .record = guest_ledger_get_record(pass->facts->ledger, number)};
    g_hash_table_insert(pass->claims, GINT_TO_POINTER(number), added);
    return added;
}

PassClaim *pass_get_claim(const Pass *pass, int number)
{
    return g_hash_table_lookup(pass->claims, GINT_TO_POINTER(number));
}

json_t *pass_keep(Pass *pass, json_t *value)
{
    (void)json_array_append_new(pass->kept, value);
    return value;
}

/* Has the form of a random UUID (RFC 4122, 4.4). */
const char *pass_make_identity(Pass *pass)
{
    g_autofree char *source =
        g_strdup_printf("%s %zu", pass->facts->seed, json_array_size(pass->kept));
    g_autofree char *hex = g_compute_checksum_for_string(G_CHECKSUM_SHA256, source, -1);
    json_t *uuid =
        json_sprintf("%.8s-%.4s-4%.3s-8%.3s-%.12s", hex, hex + 8, hex + 12, hex + 15, hex + 18);
    return json_string_value(pass_keep(pass, uuid));
}

GuestWork pass_get_work(const Pass *pass, const GuestClaim *claim)
{
    return pass->facts->ask->get_work(&claim->entry, pass->facts->user);
}

gboolean pass_require_survey(Pass *pass, GuestKind kind)
{
    if (pass->facts->is_surveyed || !guest_kind_is_known_by_path(kind))
        return TRUE;
    if (reconcile_has_fault(RECONCILE_FAULT_NO_SURVEY))
        return TRUE;

    pass->needs_survey = TRUE;
    return FALSE;
}

gboolean pass_was_never_stored(const Pass *pass, const GuestClaim *claim)
{
    return !claim->revision && !pass->facts->is_joining &&
           !g_hash_table_contains(pass->facts->ledger->sent,
                                  GINT_TO_POINTER(claim->entry.number));
}

/* Containers that only share a UUID are copies, so their definitions must be equal. */
gboolean pass_is_twin(const Pass *pass, const LedgerReport *seen, const LedgerRecord *record)
{
    const GuestFacts *facts = pass->facts;
    if (!guest_ledger_may_have_twin(facts->ledger, record))
        return FALSE;

    GuestEvidence there = {.native = record->entry.native};
    if (guest_kind_is_known_by_path(seen->kind))
        there.definition = facts->ask->hash_definition(record->entry.number, facts->user);

    const GuestEvidence here = {.native = seen->native, .definition = seen->definition};
    return guest_compare(&there, &here) == GUEST_MATCH_SAME;
}

int pass_find_twin(const Pass *pass, const LedgerReport *seen, int except)
{
    const GPtrArray *records = guest_ledger_list_records(pass->facts->ledger, seen->native);

    int twin = 0;
    PTR_EACH (const LedgerRecord, other, records) {
        if (other->entry.number == except || !pass_is_twin(pass, seen, other))
            continue;
        if (!twin || other->state != GUEST_STATE_STOPPED)
            twin = other->entry.number;
    }
    return twin;
}

void pass_add_action(GArray *actions, ReconcileVerb verb, int number, const char *native)
{
    const ReconcileAction action = {.verb = verb, .number = number, .native = g_strdup(native)};
    g_array_append_val(actions, action);
}
