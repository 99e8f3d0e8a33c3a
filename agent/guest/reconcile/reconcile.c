#include "agent/guest/reconcile/reconcile.h"

#include "agent/guest/reconcile/faults.h"
#include "agent/guest/reconcile/pass.h"
#include "backend/base/each.h"
#include "backend/wire/message.h"

enum { TRANSACTIONS_MAX = 512 /* at a time; below the store's own limit */ };

/* ---- guests that are here ---- */

static gboolean has_local_record(const PassClaim *claim)
{
    return claim->record && claim->record->is_local;
}

static gboolean is_under_ha(const Pass *pass, const PassClaim *claim)
{
    const GuestEntry *entry = &claim->claim.entry;
    if (!claim->record || !g_str_equal(claim->record->entry.native, entry->native))
        return FALSE;
    return pass->facts->ask->get_assignment(entry->number, pass->facts->user) !=
           GUEST_UNASSIGNED;
}

/* A definition that stays behind when its guest moves keeps the number until it is removed. If
 * it is not to be removed, it becomes a guest of its own. */
static void judge_departed(Pass *pass, PassClaim *claim)
{
    const GuestFacts *facts = pass->facts;
    const GuestEntry *entry = &claim->claim.entry;
    if (has_local_record(claim)) {
        claim->claim.phase = CLAIM_OWNED;
        return;
    }

    if (!facts->is_current || pass_get_work(pass, &claim->claim) != GUEST_WORK_NONE)
        return;
    if (is_under_ha(pass, claim) || guest_reconcile_will_remove_original(facts, entry->native))
        return;
    if (!facts->ask->is_steady(entry->native, facts->user))
        return;

    claim->is_dropped = TRUE;
    claim->report->claim = NULL;
    claim->report = NULL;
}

static void judge_present(Pass *pass, PassClaim *claim)
{
    GuestClaim *next = &claim->claim;
    if (next->entry.next_native && pass_get_work(pass, next) == GUEST_WORK_NONE &&
        pass_require_survey(pass, next->entry.kind))
        next->entry.next_native = NULL;

    if (next->phase == CLAIM_CREATING && next->revision)
        next->phase = CLAIM_OWNED;
    else if (next->phase == CLAIM_DEPARTED)
        judge_departed(pass, claim);
}

/* ---- new numbers ---- */

/* Returns the lowest number above `after` that a new guest may get. While records are lacking,
 * it counts down from the top of the range instead. `after` is 0 at first. */
static int find_number(const GuestFacts *facts, int after)
{
    if (!facts->has_all_records) {
        int last = after ? after - 1 : GUEST_NUMBER_MAX;
        while (!guest_ledger_number_is_free(facts->ledger, last))
            last--;
        return last;
    }

    int number = MAX(after + 1, GUEST_NUMBER_MIN);
    while (number < GUEST_NUMBER_MAX && (!guest_ledger_number_is_free(facts->ledger, number) ||
                                         facts->ask->is_reserved(number, facts->user)))
        number++;
    return number;
}

/* By their old numbers, so that a join's plan can predict the new ones
 * (tui/command/cluster/numbers.h). */
static gint compare_reports(gconstpointer a, gconstpointer b)
{
    const LedgerReport *one = (*(PassReport *const *)a)->seen;
    const LedgerReport *other = (*(PassReport *const *)b)->seen;
    if (one->number != other->number)
        return one->number - other->number;
    return (one->order > other->order) - (one->order < other->order);
}

/* As after a resynchronization with a store that lacks the guest. */
static gboolean has_only_lost_its_record(const Pass *pass, const LedgerReport *seen)
{
    const GuestLedger *ledger = pass->facts->ledger;
    const GuestClaim *before = guest_ledger_get_claim(ledger, seen->number);
    if (!before || before->is_guessed || !seen->is_judged)
        return FALSE;
    return !guest_ledger_get_record(ledger, seen->number) &&
           !pass_get_claim(pass, seen->number);
}

static void number_new_guests(Pass *pass)
{
    int last = 0;
    PTR_EACH (const GuestClaim, creation, pass->unnumbered) {
        GuestClaim claim = {.entry = creation->entry, .phase = CLAIM_CREATING};
        claim.entry.number = last = find_number(pass->facts, last);
        pass_add_claim(pass, &claim);
    }

    g_autoptr(GPtrArray) reports = g_ptr_array_new();
    ARRAY_EACH (PassReport, report, pass->reports)
        if (!report->claim && !report->is_waiting)
            g_ptr_array_add(reports, report);
    g_ptr_array_sort(reports, compare_reports);

    PTR_EACH (PassReport, report, reports) {
        GuestClaim claim = {
            .entry = {.number = report->seen->number, .kind = report->seen->kind},
            .is_guessed = !pass->facts->has_all_records};
        if (!has_only_lost_its_record(pass, report->seen))
            claim.entry.number = last = find_number(pass->facts, last);

        report->is_new = TRUE;
        pass_bind(pass, pass_add_claim(pass, &claim), report, GUEST_MATCH_SAME);
    }
}

/* ---- guests that are not here ---- */

/* Returns the claim of the guest that is at this claim's path, or NULL. */
static PassClaim *find_occupant(const Pass *pass, const GuestClaim *claim)
{
    const LedgerReport *seen =
        g_hash_table_lookup(pass->facts->ledger->reports, claim->entry.native);
    if (!seen)
        return NULL;

    ARRAY_EACH (const PassReport, report, pass->reports)
        if (report->seen == seen)
            return report->claim;
    return NULL;
}

/* Its records stay, since the guest may come back, unless another has taken its place. */
static void judge_vanished(Pass *pass, PassClaim *claim)
{
    const GuestFacts *facts = pass->facts;
    GuestClaim *next = &claim->claim;
    if (pass_was_never_stored(pass, next)) {
        claim->is_dropped = pass_require_survey(pass, next->entry.kind);
        return;
    }

    /* An arrival may yet be called off. */
    const PassClaim *occupant = find_occupant(pass, next);
    const gboolean is_displaced = occupant && occupant->claim.phase == CLAIM_OWNED;
    if (is_displaced && !facts->ask->is_replicated(next->entry.number, facts->user)) {
        if (next->is_untried && !facts->is_current)
            return;
        if (pass_require_survey(pass, next->entry.kind))
            next->phase = CLAIM_REPLACED;
        return;
    }

    /* A transient VM has no saved definition, and is expected to disappear. */
    if (!guest_kind_is_known_by_path(next->entry.kind) &&
        !facts->ask->has_definition(next->entry.number, facts->user))
        return;
    if (!reconcile_has_fault(RECONCILE_FAULT_NEVER_MISSING))
        next->is_missing = has_local_record(claim);
}

static void judge_absent(Pass *pass, PassClaim *claim)
{
    const GuestFacts *facts = pass->facts;
    GuestClaim *next = &claim->claim;
    if (guest_claim_is_tentative(next) && has_local_record(claim))
        next->entry = claim->record->entry;

    next->was_absent |= next->is_present;
    next->is_present = next->is_missing = FALSE;
    next->twin = 0;
    if (facts->is_surveyed && facts->is_current)
        next->is_untried = FALSE;

    if (!facts->ask->is_listed(next->entry.kind, facts->user))
        return;
    if (next->phase == CLAIM_DEPARTED) {
        claim->is_dropped = !has_local_record(claim);
        return;
    }

    if (next->phase == CLAIM_OWNED && pass_get_work(pass, next) == GUEST_WORK_NONE)
        judge_vanished(pass, claim);
}

/* ---- the actions ---- */

static void action_clear(gpointer data)
{
    ReconcileAction *action = data;
    g_free(action->native);
    guest_claim_free(action->claim);
}

static void add_claim_action(GArray *actions, ReconcileVerb verb, const GuestClaim *claim)
{
    const ReconcileAction action = {
        .verb = verb, .number = claim->entry.number, .claim = guest_claim_copy(claim)};
    g_array_append_val(actions, action);
}

static gboolean has_changed(const GuestClaim *before, const GuestClaim *now)
{
    if (!before || before->phase != now->phase || before->revision != now->revision)
        return TRUE;
    if (before->twin != now->twin)
        return TRUE;
    if (before->is_present != now->is_present || before->was_absent != now->was_absent)
        return TRUE;
    if (before->is_missing != now->is_missing || before->is_untried != now->is_untried)
        return TRUE;
    return !guest_entry_equal(&before->entry, &now->entry);
}

static gboolean needs_transaction(const Pass *pass, const PassClaim *claim)
{
    const GuestClaim *next = &claim->claim;
    if (claim->is_contested || claim->is_waiting || guest_claim_is_tentative(next))
        return FALSE;
    if (guest_claim_is_pending_delete(next))
        return has_local_record(claim);
    if (next->phase == CLAIM_ARRIVING || next->phase == CLAIM_DEPARTED)
        return FALSE;

    /* The guest may have a record that has not reached this node, or is not matched yet. */
    if (next->phase == CLAIM_OWNED && !claim->record) {
        if (next->is_guessed || (!next->is_present && pass_was_never_stored(pass, next)))
            return FALSE;
        if ((pass->needs_survey || pass->facts->is_surveying) &&
            guest_kind_is_known_by_path(next->entry.kind))
            return FALSE;
        return pass->facts->is_current || reconcile_has_fault(RECONCILE_FAULT_STALE_STORE);
    }
    return !guest_ledger_is_stored(pass->facts->ledger, next);
}

/* room: how many more transactions may begin. */
static void list_claim_actions(Pass *pass, PassClaim *claim, int *room, GArray *actions)
{
    const GuestLedger *ledger = pass->facts->ledger;
    GuestClaim *next = &claim->claim;
    gconstpointer key = GINT_TO_POINTER(next->entry.number);
    const GuestClaim *before = g_hash_table_lookup(ledger->claims, key);
    if (!next->entry.identity)
        next->entry.identity = pass_make_identity(pass);

    const gboolean is_changed = has_changed(before, next);
    if (is_changed)
        add_claim_action(actions, RECONCILE_CLAIM, next);
    if (next->phase == CLAIM_REPLACED && (!before || before->phase != CLAIM_REPLACED))
        add_claim_action(actions, RECONCILE_REPLACED, next);
    if (claim->has_late_state && claim->report)
        pass_add_action(actions, RECONCILE_LATE_STATE, next->entry.number, next->entry.native);

    if (!needs_transaction(pass, claim) || g_hash_table_contains(ledger->writing, key))
        return;
    if (*room <= 0 || (!is_changed && g_hash_table_contains(ledger->refused, key)))
        return;

    (*room)--;
    add_claim_action(actions,
                     guest_claim_is_pending_delete(next) ? RECONCILE_DELETE : RECONCILE_WRITE,
                     next);
}

static void list_report_actions(const Pass *pass, const PassReport *report, GArray *actions)
{
    const LedgerReport *seen = report->seen;
    if (!report->claim) {
        const PassClaim *before = pass_get_claim(pass, seen->number);
        if (seen->number && (!before || !before->is_waiting))
            pass_add_action(actions, RECONCILE_UNLIST, seen->number, seen->native);
        return;
    }

    const int number = report->claim->claim.entry.number;
    if (seen->number && seen->number != number) {
        if (seen->is_judged)
            pass_add_action(actions, RECONCILE_RENUMBER, number, seen->native);
        else
            pass_add_action(actions, RECONCILE_UNLIST, seen->number, seen->native);
    }

    if (report->is_new)
        pass_add_action(actions, RECONCILE_ADD, number, seen->native);
    else if (seen->is_news || report->is_rejudged)
        pass_add_action(actions, RECONCILE_LIST, number, seen->native);
}

static gint compare_actions(gconstpointer a, gconstpointer b)
{
    const ReconcileAction *one = a, *other = b;
    if (one->verb != other->verb)
        return (int)one->verb - (int)other->verb;
    return one->number - other->number;
}

static GArray *list_actions(Pass *pass)
{
    const GuestLedger *ledger = pass->facts->ledger;
    GArray *actions = g_array_new(FALSE, FALSE, sizeof(ReconcileAction));
    g_array_set_clear_func(actions, action_clear);

    HASH_EACH (const GuestClaim, before, ledger->claims) {
        const PassClaim *claim = pass_get_claim(pass, before->entry.number);
        if (!claim || claim->is_dropped)
            pass_add_action(actions, RECONCILE_DROP, before->entry.number, NULL);
    }

    int room = TRANSACTIONS_MAX - (int)g_hash_table_size(ledger->writing);
    HASH_EACH (PassClaim, claim, pass->claims)
        if (!claim->is_dropped)
            list_claim_actions(pass, claim, &room, actions);

    ARRAY_EACH (const PassReport, report, pass->reports)
        list_report_actions(pass, report, actions);
    pass_list_failover_actions(pass, actions);
    if (pass->needs_survey)
        pass_add_action(actions, RECONCILE_SURVEY, 0, NULL);

    g_array_sort(actions, compare_actions);
    return actions;
}

GArray *guest_reconcile(const GuestFacts *facts)
{
    g_autoptr(GHashTable) claims = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    g_autoptr(GArray) reports = g_array_new(FALSE, FALSE, sizeof(PassReport));
    g_autoptr(GPtrArray) unnumbered = g_ptr_array_new();
    g_autoptr(json_t) kept = json_array();
    Pass pass = {.facts = facts,
                 .claims = claims,
                 .reports = reports,
                 .unnumbered = unnumbered,
                 .kept = kept};
    HASH_EACH (const LedgerReport, seen, facts->ledger->reports)
        if (!seen->is_dismissed)
            g_array_append_vals(reports, &(PassReport){.seen = seen}, 1);

    pass_review_claims(&pass);
    pass_match_reports(&pass);
    ARRAY_EACH (PassReport, report, reports)
        if (!report->claim && !report->is_waiting)
            pass_match_ha_guest(&pass, report);

    HASH_EACH (PassClaim, claim, claims)
        if (claim->report)
            judge_present(&pass, claim);
    number_new_guests(&pass);

    HASH_EACH (PassClaim, claim, claims) {
        if (claim->report)
            claim->claim.twin =
                pass_find_twin(&pass, claim->report->seen, claim->claim.entry.number);
        else if (!claim->is_waiting)
            judge_absent(&pass, claim);
    }
    return list_actions(&pass);
}

static LedgerReport *get_report(GuestLedger *ledger, const ReconcileAction *action)
{
    return g_hash_table_lookup(ledger->reports, action->native);
}

static void list_report_as(LedgerReport *report, int number)
{
    report->number = number;
    report->is_judged = number != 0;
    report->is_news = number == 0;
}

void guest_reconcile_apply(GuestLedger *ledger, const GArray *actions)
{
    ARRAY_EACH (const ReconcileAction, action, actions) {
        switch (action->verb) {
        case RECONCILE_DROP:
            guest_ledger_drop_claim(ledger, action->number);
            break;
        case RECONCILE_CLAIM:
            guest_ledger_set_claim(ledger, action->claim);
            break;
        case RECONCILE_DELETE:
        case RECONCILE_WRITE:
            guest_ledger_begin_transaction(ledger, action->claim);
            break;
        case RECONCILE_UNLIST:
            list_report_as(get_report(ledger, action), 0);
            break;
        case RECONCILE_LIST:
        case RECONCILE_ADD:
            list_report_as(get_report(ledger, action), action->number);
            break;
        case RECONCILE_REMOVE:
            get_report(ledger, action)->removed_for = action->number;
            break;
        case RECONCILE_RENAME:
            get_report(ledger, action)->is_tried = TRUE;
            break;
        default:
            break;
        }
    }
}
