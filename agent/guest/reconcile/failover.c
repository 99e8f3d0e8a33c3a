/* Guests that changed their node while this one could not take part: HA reassigned them, or a
 * user recovered them. What such a guest leaves behind could start it a second time. */
#include "agent/guest/reconcile/faults.h"
#include "agent/guest/reconcile/pass.h"
#include "backend/base/each.h"
#include "backend/wire/message.h"

static GuestAssignment get_assignment(const GuestFacts *facts, const LedgerRecord *record)
{
    return facts->ask->get_assignment(record->entry.number, facts->user);
}

/* ---- the numbers of HA guests ---- */

static gboolean is_given_to_this_node(const Pass *pass, const LedgerRecord *record)
{
    if (!pass->facts->is_current || reconcile_has_fault(RECONCILE_FAULT_NEVER_TAKES))
        return FALSE;
    if (get_assignment(pass->facts, record) != GUEST_ASSIGNED_HERE)
        return FALSE;
    return pass->facts->ask->get_work(&record->entry, pass->facts->user) == GUEST_WORK_NONE;
}

gboolean pass_takes_ha_guest(const Pass *pass, const PassClaim *claim)
{
    const GuestEntry *entry = &claim->claim.entry;
    if (claim->claim.phase != CLAIM_ARRIVING && claim->claim.phase != CLAIM_DEPARTED)
        return FALSE;
    if (!claim->record || !g_str_equal(claim->record->entry.native, entry->native))
        return FALSE;
    if (guest_ledger_has_namesake(pass->facts->ledger, entry))
        return FALSE;
    return is_given_to_this_node(pass, claim->record);
}

/* Returns FALSE unless the record is of an HA guest, and the report may be that guest. */
static gboolean find_phase_of_ha_guest(const Pass *pass, const LedgerReport *seen,
                                       const LedgerRecord *record, ClaimPhase *phase)
{
    const GuestAssignment assignment = get_assignment(pass->facts, record);
    if (assignment == GUEST_UNASSIGNED)
        return FALSE;
    if (guest_ledger_has_namesake_record(pass->facts->ledger, &record->entry))
        return FALSE;

    if (assignment != GUEST_ASSIGNED_ELSEWHERE) {
        *phase = is_given_to_this_node(pass, record) ? CLAIM_TAKING : CLAIM_ARRIVING;
        return TRUE;
    }

    *phase = CLAIM_DEPARTED;
    return pass_is_twin(pass, seen, record) ||
           reconcile_has_fault(RECONCILE_FAULT_ANY_NAMESAKE);
}

void pass_match_ha_guest(Pass *pass, PassReport *report)
{
    const GPtrArray *records =
        guest_ledger_list_records(pass->facts->ledger, report->seen->native);
    PTR_EACH (const LedgerRecord, record, records) {
        const PassClaim *held = pass_get_claim(pass, record->entry.number);
        if (held && (held->claim.phase != CLAIM_DEPARTED || held->report || held->is_waiting))
            continue;

        GuestClaim claim = {.entry = record->entry, .revision = record->revision};
        if (!find_phase_of_ha_guest(pass, report->seen, record, &claim.phase))
            continue;

        pass_bind(pass, pass_add_claim(pass, &claim), report, GUEST_MATCH_SAME);
        return;
    }
}

/* ---- stale definitions ---- */

static gboolean is_active(const LedgerReport *seen)
{
    GuestState state = GUEST_STATE_UNKNOWN;
    (void)guest_state_from_name(seen->state, &state);
    return guest_state_is_active(state);
}

/* Returns the number of the HA guest of another node that the claim's guest is a copy of, or 0.
 * A VM is one by its UUID, whichever number it has here. */
static int find_ha_successor(const Pass *pass, const PassClaim *held)
{
    /* A new guest may have got that number by chance, and is about to lose it. */
    if (held->is_contested)
        return 0;

    const GuestClaim *claim = &held->claim;
    const gboolean needs_number = guest_kind_is_known_by_path(claim->entry.kind);
    const GPtrArray *records =
        guest_ledger_list_records(pass->facts->ledger, claim->entry.native);
    PTR_EACH (const LedgerRecord, record, records) {
        if (record->is_local || (needs_number && record->entry.number != claim->entry.number))
            continue;
        if (get_assignment(pass->facts, record) == GUEST_ASSIGNED_ELSEWHERE)
            return record->entry.number;
    }
    return 0;
}

static gboolean has_uuid_of_successor(const GuestFacts *facts, const LedgerReport *seen,
                                      int successor)
{
    if (!guest_kind_is_known_by_path(seen->kind))
        return TRUE;

    const LedgerRecord *record = guest_ledger_get_record(facts->ledger, successor);
    if (!record)
        return FALSE;

    g_autoptr(json_t) traits = facts->ask->parse_traits(&record->entry, facts->user);
    const GuestEvidence stored = {.traits.uuid = guest_traits(traits).uuid};
    const GuestEvidence found = {.traits.uuid = guest_traits(seen->traits).uuid};
    return guest_compare(&stored, &found) == GUEST_MATCH_SAME;
}

gboolean guest_reconcile_will_remove_original(const GuestFacts *facts, const char *native)
{
    const LedgerReport *seen = g_hash_table_lookup(facts->ledger->reports, native);
    const GuestOriginal *original = guest_ledger_find_original(facts->ledger, native);
    if (!seen || !original || seen->is_tried)
        return FALSE;
    if (!g_str_equal(seen->state, guest_state_name(GUEST_STATE_STOPPED)))
        return FALSE;
    if (!original->definition)
        return reconcile_has_fault(RECONCILE_FAULT_ANY_ORIGINAL);

    /* If it was changed meanwhile, its removal sets the definition aside. */
    if (seen->definition == original->definition)
        return TRUE;
    return has_uuid_of_successor(facts, seen, original->successor);
}

static gboolean must_give_up_name(const GuestLedger *ledger, const PassReport *report)
{
    const LedgerReport *seen = report->seen;
    const GuestOriginal *original = guest_ledger_find_original(ledger, seen->native);
    if (!original || !original->rename || seen->is_tried)
        return FALSE;

    /* Another container may have got its path. */
    if (report->claim->claim.entry.number != original->number)
        return FALSE;

    const LedgerRecord *successor = guest_ledger_get_record(ledger, original->successor);
    return successor && g_str_equal(successor->entry.name, seen->name);
}

static gboolean is_at_rest(const Pass *pass, const PassReport *report)
{
    const GuestFacts *facts = pass->facts;
    if (is_active(report->seen) || !facts->ask->is_listed(report->seen->kind, facts->user))
        return FALSE;
    if (pass_get_work(pass, &report->claim->claim) != GUEST_WORK_NONE)
        return FALSE;
    return facts->ask->is_steady(report->seen->native, facts->user);
}

/* Returns the number of the guest that the report is only a stale definition of, or 0. */
static int find_successor(const Pass *pass, const PassReport *report)
{
    const char *native = report->seen->native;
    if (reconcile_has_fault(RECONCILE_FAULT_NEVER_REMOVES))
        return 0;
    if (guest_reconcile_will_remove_original(pass->facts, native))
        return guest_ledger_find_original(pass->facts->ledger, native)->successor;
    return find_ha_successor(pass, report->claim);
}

static void list_actions_for_copy(const Pass *pass, const PassReport *report, GArray *actions)
{
    const LedgerReport *seen = report->seen;
    const int successor = find_successor(pass, report);
    if (!successor && !must_give_up_name(pass->facts->ledger, report))
        return;
    if (!is_at_rest(pass, report))
        return;

    if (successor)
        pass_add_action(actions, RECONCILE_REMOVE, successor, seen->native);
    else
        pass_add_action(actions, RECONCILE_RENAME, report->claim->claim.entry.number,
                        seen->native);
}

/* A mark that outlived its original would apply to the next guest with that identifier. */
static gboolean is_mark_obsolete(const GuestFacts *facts, const GuestOriginal *mark)
{
    if (!mark->shares_disks || reconcile_has_fault(RECONCILE_FAULT_NEVER_UNMARKS))
        return FALSE;
    if (!guest_ledger_find_original(facts->ledger, mark->native))
        return TRUE;
    if (g_hash_table_contains(facts->ledger->reports, mark->native))
        return FALSE;
    return facts->ask->is_listed(mark->kind, facts->user);
}

void pass_list_failover_actions(const Pass *pass, GArray *actions)
{
    /* An old copy of the store may have the guest elsewhere, although it has come back. */
    if (!pass->facts->is_current && !reconcile_has_fault(RECONCILE_FAULT_EARLY_REMOVAL))
        return;

    ARRAY_EACH (const PassReport, report, pass->reports)
        if (report->claim && !report->seen->removed_for)
            list_actions_for_copy(pass, report, actions);

    HASH_EACH (const GuestOriginal, mark, pass->facts->ledger->marks)
        if (is_mark_obsolete(pass->facts, mark))
            pass_add_action(actions, RECONCILE_UNMARK, mark->successor, NULL);
}
