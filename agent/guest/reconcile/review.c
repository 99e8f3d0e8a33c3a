/* Compares each claim with its record. The store decides whose a number is; a claim prevails
 * only over what this process has written or has already read. */
#include "agent/guest/reconcile/pass.h"
#include "agent/store/guest_record.h"
#include "backend/base/each.h"

static gboolean has_same_identity(const GuestClaim *claim, const LedgerRecord *record)
{
    return guest_compare(&(GuestEvidence){.identity = record->entry.identity},
                         &(GuestEvidence){.identity = claim->entry.identity}) ==
           GUEST_MATCH_SAME;
}

static gboolean has_same_native(const GuestClaim *claim, const LedgerRecord *record)
{
    return g_str_equal(claim->entry.native, record->entry.native);
}

static PassClaim *load_record(Pass *pass, const LedgerRecord *record)
{
    const GuestFacts *facts = pass->facts;
    GuestClaim claim = {
        .entry = record->entry, .revision = record->revision, .is_untried = TRUE};

    /* Stamps mean nothing on another node, and releases before 0.5.0 stored none. */
    if (guest_kind_is_known_by_path(claim.entry.kind) &&
        !g_str_equal(guest_last_seen(claim.entry.last_seen).node, facts->ledger->node))
        claim.stored_traits =
            pass_keep(pass, facts->ask->parse_traits(&claim.entry, facts->user));
    return pass_add_claim(pass, &claim);
}

/* A guest that is present gets a new number with its report. */
static void give_up_number(Pass *pass, const GuestClaim *claim)
{
    if (claim->phase == CLAIM_CREATING)
        g_ptr_array_add(pass->unnumbered, (gpointer)(gintptr)claim);
}

static void continue_record(GuestClaim *arrival, const LedgerRecord *record)
{
    arrival->revision = record->revision;
    if (record->entry.identity)
        arrival->entry.identity = record->entry.identity;
    if (!arrival->entry.last_seen)
        arrival->entry.last_seen = record->entry.last_seen;
}

static void review_arrival(Pass *pass, const GuestClaim *claim, const LedgerRecord *record)
{
    const gboolean is_its_record =
        record && (has_same_native(claim, record) || has_same_identity(claim, record));
    const gboolean is_contested = record && !is_its_record;
    if (is_contested && claim->phase == CLAIM_TAKING && pass->facts->is_current)
        return;

    PassClaim *next = pass_add_claim(pass, claim);
    next->is_contested = is_contested;
    if (is_its_record)
        continue_record(&next->claim, record);
}

static void review_without_record(Pass *pass, const GuestClaim *claim)
{
    const GuestFacts *facts = pass->facts;
    if (!facts->has_all_records) {
        pass_add_claim(pass, claim);
        return;
    }

    /* Its first write may still be on its way. */
    if (guest_claim_is_pending_delete(claim)) {
        gconstpointer key = GINT_TO_POINTER(claim->entry.number);
        if (!facts->is_current || g_hash_table_contains(facts->ledger->writing, key))
            pass_add_claim(pass, claim);
        return;
    }

    const gboolean was_deleted = claim->revision && !facts->is_joining;
    if (claim->phase == CLAIM_OWNED && (was_deleted || claim->is_guessed))
        return;
    pass_add_claim(pass, claim)->claim.revision = 0;
}

static gboolean is_known_record(const GuestClaim *claim, const LedgerRecord *record)
{
    /* Revisions alone would not do: a join brings another store's. */
    if (!has_same_identity(claim, record))
        return !record->entry.identity && record->revision == claim->revision;
    if (record->revision == claim->revision || record->is_own_write)
        return TRUE;
    return claim->phase == CLAIM_DELETED || guest_entry_equal(&claim->entry, &record->entry);
}

static void review_local_record(Pass *pass, const GuestClaim *claim, const LedgerRecord *record)
{
    if (is_known_record(claim, record)) {
        GuestClaim *next = &pass_add_claim(pass, claim)->claim;
        next->revision = record->revision;
        if (claim->phase == CLAIM_CREATING && pass_get_work(pass, claim) != GUEST_WORK_NONE)
            next->phase = CLAIM_OWNED;
        return;
    }

    /* A recovery wrote it, or an earlier process whose last writes arrive only now. */
    give_up_number(pass, claim);
    PassClaim *loaded = load_record(pass, record);
    loaded->has_late_state = claim->is_present && has_same_native(claim, record) &&
                             !g_str_equal(claim->entry.state, record->entry.state);
    if (pass_get_work(pass, claim) != GUEST_WORK_REDEFINES)
        return;

    /* The record may be from before a rename that is running now. */
    if (claim->entry.next_native)
        loaded->claim.entry.next_native = claim->entry.next_native;
    else if (claim->is_present && !has_same_native(claim, record))
        loaded->claim.entry.next_native = claim->entry.native;
}

static void review_remote_record(Pass *pass, const GuestClaim *claim,
                                 const LedgerRecord *record)
{
    const GuestFacts *facts = pass->facts;
    if (guest_claim_is_pending_delete(claim))
        return;
    if (claim->phase == CLAIM_DEPARTED) {
        pass_add_claim(pass, claim);
        return;
    }

    const gboolean is_alike = claim->phase == CLAIM_OWNED && has_same_native(claim, record);
    const gboolean was_taken = is_alike && g_str_equal(record->from, facts->ledger->node);
    if (is_alike && !was_taken &&
        facts->ask->was_this_node(&claim->entry, record->node, facts->user)) {
        GuestClaim *next = &pass_add_claim(pass, claim)->claim;
        next->revision = record->revision;
        if (record->entry.identity)
            next->entry.identity = record->entry.identity;
        return;
    }

    if (was_taken || has_same_identity(claim, record)) {
        const gboolean returns = pass_get_work(pass, claim) == GUEST_WORK_BRINGS;
        pass_add_claim(pass, claim)->claim.phase = returns ? CLAIM_ARRIVING : CLAIM_DEPARTED;
        return;
    }

    /* A store that is catching up passes through records that are long gone, so a write
     * that is under way may yet succeed. */
    const gboolean is_writing =
        g_hash_table_contains(facts->ledger->writing, GINT_TO_POINTER(claim->entry.number));
    if (!is_writing && (facts->is_current || claim->phase == CLAIM_CREATING)) {
        give_up_number(pass, claim);
        return;
    }

    PassClaim *next = pass_add_claim(pass, claim);
    next->is_contested = TRUE;
    next->claim.revision = 0;
}

void pass_review_claims(Pass *pass)
{
    const GuestLedger *ledger = pass->facts->ledger;
    HASH_EACH (const GuestClaim, claim, ledger->claims) {
        const LedgerRecord *record = guest_ledger_get_record(ledger, claim->entry.number);
        if (!claim->entry.number)
            give_up_number(pass, claim);
        else if (claim->phase == CLAIM_ARRIVING || claim->phase == CLAIM_TAKING)
            review_arrival(pass, claim, record);
        else if (!record)
            review_without_record(pass, claim);
        else if (record->is_local)
            review_local_record(pass, claim, record);
        else
            review_remote_record(pass, claim, record);
    }

    HASH_EACH (const LedgerRecord, record, ledger->local)
        if (!pass_get_claim(pass, record->entry.number))
            load_record(pass, record);

    HASH_EACH (PassClaim, claim, pass->claims) {
        if (!pass_takes_ha_guest(pass, claim))
            continue;

        claim->claim.phase = CLAIM_TAKING;
        continue_record(&claim->claim, claim->record);
    }
}
