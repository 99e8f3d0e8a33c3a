/* Pairs the drivers' reports with the claims. Each possible pair has a bond, and the strongest
 * are taken first. So a copy never gets the number of an original that still exists. */
#include "agent/guest/reconcile/faults.h"
#include "agent/guest/reconcile/pass.h"
#include "agent/store/guest_record.h"
#include "backend/base/each.h"

/* The strongest first. */
typedef enum {
    BOND_IN_PLACE, /* the same VM, or the same directory at the same path */
    BOND_MOVED,    /* the same directory at another path */
    BOND_EXPECTED, /* a task puts the guest there */
    BOND_PATH,     /* the same path, and the comparison agrees */
    BOND_UUID,     /* another path, and a UUID that no other guest has */
    BOND_DOUBT,    /* the same path, and the comparison cannot tell */
    BOND_BLANK,    /* the path of a creation whose result was never seen */
    BOND_NONE,
} Bond;

typedef struct {
    PassClaim *claim;
    PassReport *report;
    Bond bond;
    int rank;                  /* the lowest is taken first */
    gboolean was_never_stored; /* the claim; it loses a tie */
    gboolean is_ha_vm;         /* the claim; it wins a tie */
    GuestMatch match;
} Pair;

typedef struct {
    Pass *pass;
    GHashTable *claims;  /* a path, stamp, handle or UUID -> GPtrArray of PassClaim */
    GHashTable *reports; /* a stamp, handle or UUID -> GPtrArray of PassReport */
    GArray *pairs;
} Matching;

/* ---- what is known of a claim's guest ---- */

static gboolean is_arrival(const GuestClaim *claim)
{
    return claim->phase == CLAIM_ARRIVING || claim->phase == CLAIM_TAKING;
}

/* Such a number yields to one that the store has for the guest. */
static gboolean is_provisional(const GuestClaim *claim)
{
    return claim->phase == CLAIM_DEPARTED || guest_claim_is_tentative(claim) ||
           (claim->phase == CLAIM_OWNED && !claim->revision);
}

static gboolean is_unchanged(const GuestClaim *claim, const LedgerReport *seen)
{
    return claim->is_present && seen->is_judged && seen->number == claim->entry.number;
}

static GuestLastSeen recall_last_seen(const Pass *pass, const GuestClaim *claim)
{
    const char *node = pass->facts->ledger->node;
    const GuestLastSeen last_seen = guest_last_seen(claim->entry.last_seen);
    if (last_seen.doubted || g_str_equal(last_seen.node, node))
        return last_seen;

    return (GuestLastSeen){.node = node,
                           .traits = claim->stored_traits,
                           .interim_identity = last_seen.interim_identity};
}

/* A container that was made by hand is older than its record, unless it came from another
 * node. */
static gboolean is_younger_than_record(const GuestTraits *seen, const LedgerRecord *record)
{
    if (!record || *record->from || seen->copied)
        return FALSE;
    if (!g_str_has_prefix(seen->root, record->entry.native))
        return FALSE;

    return record->created > 0 && (double)seen->born > record->created;
}

static GuestTraits recall_traits(const PassClaim *claim, const GuestLastSeen *last,
                                 const GuestTraits *seen)
{
    GuestTraits known = guest_traits(last->traits);
    if (last->traits && last->traits == claim->claim.stored_traits &&
        is_younger_than_record(seen, claim->record))
        known.directory_stamp = "earlier";
    return known;
}

static gboolean is_other_directory(const GuestTraits *known, const GuestTraits *seen)
{
    return known->directory_stamp && seen->directory_stamp &&
           !guest_traits_share_directory(known, seen);
}

/* ---- binding ---- */

static GuestTraits merge_traits(const GuestTraits *known, GuestTraits seen)
{
    /* lxc-destroy removes the root before the definition. */
    if (!seen.root_stamp && g_strcmp0(seen.root, known->root) == 0)
        seen.root_stamp = known->root_stamp;
    if (!seen.directory_stamp)
        seen.directory_stamp = known->directory_stamp;

    /* Losing the UUID first and the root later must not pass as two harmless changes. */
    if (!seen.uuid)
        seen.uuid = known->uuid;
    return seen;
}

static json_t *make_last_seen(Pass *pass, const PassClaim *claim, json_t *traits,
                              GuestMatch match)
{
    const GuestLastSeen last = recall_last_seen(pass, &claim->claim);
    const GuestTraits seen = guest_traits(traits);
    GuestTraits known = recall_traits(claim, &last, &seen);
    GuestLastSeen next = {.node = pass->facts->ledger->node,
                          .interim_identity = last.interim_identity};

    if (match == GUEST_MATCH_SAME) {
        known = merge_traits(&known, seen);
    } else {
        next.doubted = TRUE;
        next.occupant = traits;
        if (!last.doubted)
            next.interim_identity = pass_make_identity(pass);
    }

    next.traits = pass_keep(pass, guest_traits_json(&known));
    return pass_keep(pass, guest_last_seen_json(&next));
}

static gboolean stays_tentative(const Pass *pass, const PassClaim *claim,
                                const LedgerReport *report)
{
    if (!claim->claim.is_untried || pass->facts->is_current)
        return FALSE;

    const GuestTraits seen = guest_traits(report->traits);
    return claim->claim.is_present || is_other_directory(&claim->last, &seen);
}

void pass_bind(Pass *pass, PassClaim *claim, PassReport *report, GuestMatch match)
{
    const LedgerReport *seen = report->seen;
    GuestClaim *next = &claim->claim;
    claim->report = report;
    report->claim = claim;
    report->is_rejudged = !is_unchanged(next, seen);

    if (seen->traits && report->is_rejudged) {
        next->entry.last_seen = make_last_seen(pass, claim, seen->traits, match);
        next->was_absent = FALSE;
    }

    if (g_strcmp0(next->entry.next_native, seen->native) == 0)
        next->entry.next_native = NULL;
    next->entry.native = seen->native;
    next->entry.name = seen->name;
    next->entry.state = seen->state;
    next->is_untried = stays_tentative(pass, claim, seen);
    next->is_present = TRUE;
    next->is_missing = FALSE;
}

/* ---- judging a pair ---- */

static const GPtrArray *look_up(GHashTable *index, const char *key)
{
    return key ? g_hash_table_lookup(index, key) : NULL;
}

static gboolean has_several(GHashTable *index, const char *key)
{
    const GPtrArray *values = look_up(index, key);
    return values && values->len > 1;
}

static gboolean is_uuid_shared(const Matching *matching, const char *uuid)
{
    if (reconcile_has_fault(RECONCILE_FAULT_SHARED_UUID))
        return FALSE;

    return has_several(matching->claims, uuid) || has_several(matching->reports, uuid);
}

static GuestMatch judge(const Matching *matching, const PassClaim *claim,
                        const GuestTraits *seen)
{
    const Pass *pass = matching->pass;
    if (!seen->root || reconcile_has_fault(RECONCILE_FAULT_PATH_ONLY))
        return GUEST_MATCH_SAME;

    const GuestLastSeen last = recall_last_seen(pass, &claim->claim);
    const GuestEvidence known = {.traits = recall_traits(claim, &last, seen),
                                 .was_absent = last.doubted || claim->claim.was_absent};
    if (!known.traits.root)
        return GUEST_MATCH_SAME;

    /* A UUID that did not prevent the doubt does not end it when the other copies go. */
    GuestEvidence found = {.traits = *seen};
    if (last.doubted && g_strcmp0(claim->last.uuid, seen->uuid) == 0)
        found.has_copies = TRUE;
    else if (last.traits != claim->claim.stored_traits)
        found.has_copies = is_uuid_shared(matching, seen->uuid);

    const GuestMatch match = guest_compare(&known, &found);
    if (match == GUEST_MATCH_SAME)
        return GUEST_MATCH_SAME;

    /* Later changes, such as a move of its root, say nothing about what the guest was. */
    if (last.doubted)
        return GUEST_MATCH_UNSURE;

    const GuestWork work = pass_get_work(pass, &claim->claim);
    if (is_arrival(&claim->claim) || work == GUEST_WORK_BRINGS)
        return GUEST_MATCH_SAME;
    if (work == GUEST_WORK_REDEFINES && !is_other_directory(&known.traits, seen))
        return GUEST_MATCH_SAME;

    /* The replicas would go with the records, and may be all that is left of the old guest. */
    if (pass->facts->ask->is_replicated(claim->claim.entry.number, pass->facts->user))
        return GUEST_MATCH_UNSURE;
    return match;
}

static gboolean awaits_guest(const Pass *pass, const GuestClaim *claim)
{
    if (claim->is_present || claim->phase == CLAIM_DEPARTED)
        return FALSE;
    if (claim->phase != CLAIM_OWNED)
        return TRUE;

    return !*claim->entry.state && pass_get_work(pass, claim) != GUEST_WORK_NONE;
}

static Bond find_bond_at_path(const Matching *matching, const Pair *pair,
                              const GuestTraits *seen)
{
    const GuestClaim *claim = &pair->claim->claim;
    const gboolean is_unreadable =
        !seen->root && guest_kind_is_known_by_path(claim->entry.kind);
    if (is_unchanged(claim, pair->report->seen) && !is_unreadable)
        return BOND_IN_PLACE;
    if (guest_traits_share_directory(&pair->claim->last, seen))
        return BOND_IN_PLACE;
    if (awaits_guest(matching->pass, claim))
        return BOND_EXPECTED;

    if (seen->root && !pair->claim->last.root && !*claim->entry.state)
        return matching->pass->facts->is_current ? BOND_BLANK : BOND_NONE;

    if (pair->match == GUEST_MATCH_OTHER)
        return BOND_NONE;
    if (claim->phase == CLAIM_DEPARTED && is_other_directory(&pair->claim->last, seen))
        return BOND_NONE;
    if (pair->match == GUEST_MATCH_UNSURE || is_unreadable)
        return BOND_DOUBT;
    return BOND_PATH;
}

static gboolean is_announced(const Pair *pair)
{
    return g_strcmp0(pair->claim->claim.entry.next_native, pair->report->seen->native) == 0;
}

static Bond find_bond_elsewhere(const Matching *matching, const Pair *pair,
                                const GuestTraits *seen)
{
    const GuestFacts *facts = matching->pass->facts;
    const GuestClaim *claim = &pair->claim->claim;
    const GuestTraits *last = &pair->claim->last;
    if (is_announced(pair) && !is_other_directory(last, seen))
        return guest_traits_share_directory(last, seen) ? BOND_MOVED : BOND_EXPECTED;

    if (reconcile_has_fault(RECONCILE_FAULT_NO_MOVES))
        return BOND_NONE;
    if (claim->phase == CLAIM_DEPARTED)
        return BOND_NONE;

    /* Every node's keeper knows an HA guest by its path. */
    if (facts->ask->get_assignment(claim->entry.number, facts->user) != GUEST_UNASSIGNED)
        return BOND_NONE;
    if (guest_traits_share_directory(last, seen))
        return BOND_MOVED;

    if (!seen->uuid || g_strcmp0(seen->uuid, last->uuid) != 0 ||
        is_uuid_shared(matching, seen->uuid))
        return BOND_NONE;

    /* It may be a copy whose own record has not reached this node yet. */
    if (claim->is_untried && !facts->is_current)
        return BOND_NONE;

    /* A guest that a task takes away may leave a copy behind. */
    if (claim->phase != CLAIM_OWNED || pass_get_work(matching->pass, claim) != GUEST_WORK_NONE)
        return BOND_NONE;

    /* Or it is the stale definition of a copy that another node has taken over. */
    if (pass_find_twin(matching->pass, pair->report->seen, 0))
        return BOND_NONE;
    return BOND_UUID;
}

/* ---- finding the pairs ---- */

static void add_to_index(GHashTable *index, const char *key, gpointer value)
{
    if (!key)
        return;

    GPtrArray *values = g_hash_table_lookup(index, key);
    if (!values) {
        values = g_ptr_array_new();
        g_hash_table_insert(index, (gpointer)(gintptr)key, values);
    }
    g_ptr_array_add(values, value);
}

static void build_indexes(Matching *matching)
{
    HASH_EACH (PassClaim, claim, matching->pass->claims) {
        if (guest_claim_is_pending_delete(&claim->claim))
            continue;

        const GuestLastSeen last_seen = recall_last_seen(matching->pass, &claim->claim);
        claim->last = guest_traits(last_seen.occupant ? last_seen.occupant : last_seen.traits);
        add_to_index(matching->claims, claim->claim.entry.native, claim);
        add_to_index(matching->claims, claim->claim.entry.next_native, claim);
        add_to_index(matching->claims, claim->last.directory_stamp, claim);
        add_to_index(matching->claims, claim->last.directory_handle, claim);
        if (!pass_was_never_stored(matching->pass, &claim->claim))
            add_to_index(matching->claims, claim->last.uuid, claim);
    }

    ARRAY_EACH (PassReport, report, matching->pass->reports) {
        const GuestTraits seen = guest_traits(report->seen->traits);
        add_to_index(matching->reports, seen.directory_stamp, report);
        add_to_index(matching->reports, seen.directory_handle, report);
        add_to_index(matching->reports, seen.uuid, report);
    }
}

/* A guest keeps a provisional number against mere likeness, except to a record that was not
 * known when it got that number. */
static int rank_pair(const Pass *pass, const Pair *pair)
{
    enum { PROVEN, LIKE_LATE_RECORD, PROVEN_PROVISIONAL, ALIKE } group;
    const GuestClaim *claim = &pair->claim->claim;
    if (pair->bond <= BOND_EXPECTED)
        group = is_provisional(claim) ? PROVEN_PROVISIONAL : PROVEN;
    else
        group = claim->is_untried ? LIKE_LATE_RECORD : ALIKE;

    const PassClaim *held = pass_get_claim(pass, pair->report->seen->number);
    if (pair->bond == BOND_BLANK &&
        !(held && pass_was_never_stored(pass, &held->claim) && pair->report->seen->is_judged))
        group = ALIKE;
    return (int)group * BOND_NONE + (int)pair->bond;
}

/* HA may define its VM here while the record of a removed copy, with the same UUID, is left. */
static gboolean is_ha_vm(const GuestFacts *facts, const GuestEntry *entry)
{
    if (guest_kind_is_known_by_path(entry->kind))
        return FALSE;
    return facts->ask->get_assignment(entry->number, facts->user) == GUEST_ASSIGNED_HERE;
}

static void add_pair(Matching *matching, PassClaim *claim, PassReport *report,
                     const GuestTraits *seen)
{
    if (claim->report || claim->claim.entry.kind != report->seen->kind)
        return;

    Pair pair = {.claim = claim, .report = report, .match = judge(matching, claim, seen)};
    if (g_str_equal(claim->claim.entry.native, report->seen->native))
        pair.bond = find_bond_at_path(matching, &pair, seen);
    else
        pair.bond = find_bond_elsewhere(matching, &pair, seen);

    pair.rank = rank_pair(matching->pass, &pair);
    pair.was_never_stored = pass_was_never_stored(matching->pass, &claim->claim);
    pair.is_ha_vm = is_ha_vm(matching->pass->facts, &claim->claim.entry);
    if (pair.bond != BOND_NONE)
        g_array_append_val(matching->pairs, pair);
}

/* Returns whether a claim or another report has something in common with the report. */
static gboolean add_pairs(Matching *matching, PassReport *report)
{
    const GuestTraits seen = guest_traits(report->seen->traits);
    const gboolean has_copies = is_uuid_shared(matching, seen.uuid);
    const char *const keys[] = {report->seen->native, seen.directory_stamp,
                                seen.directory_handle, has_copies ? NULL : seen.uuid};

    gboolean is_related = has_copies;
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        const GPtrArray *claims = look_up(matching->claims, keys[i]);
        PTR_EACH (PassClaim, claim, claims)
            add_pair(matching, claim, report, &seen);
        is_related |= claims || has_several(matching->reports, keys[i]);
    }
    return is_related;
}

/* ---- choosing among them ---- */

/* Of two records of one guest, earlier releases used the one with the higher number. */
static gint compare_pairs(gconstpointer a, gconstpointer b)
{
    const Pair *one = a, *other = b;
    if (one->rank != other->rank)
        return one->rank - other->rank;
    if (one->was_never_stored != other->was_never_stored)
        return one->was_never_stored - other->was_never_stored;
    if (one->is_ha_vm != other->is_ha_vm)
        return other->is_ha_vm - one->is_ha_vm;
    if (one->claim != other->claim)
        return other->claim->claim.entry.number - one->claim->claim.entry.number;
    return g_strcmp0(one->report->seen->native, other->report->seen->native);
}

static gboolean is_certain(const Pair *pair)
{
    if (pair->bond == BOND_IN_PLACE || pair->bond == BOND_EXPECTED)
        return TRUE;
    return is_announced(pair) || is_unchanged(&pair->claim->claim, pair->report->seen);
}

static void choose_pairs(Matching *matching)
{
    g_array_sort(matching->pairs, compare_pairs);
    ARRAY_EACH (const Pair, pair, matching->pairs) {
        if (pair->claim->report || pair->claim->is_waiting)
            continue;
        if (pair->report->claim || pair->report->is_waiting)
            continue;

        if (is_certain(pair) || pass_require_survey(matching->pass, pair->report->seen->kind))
            pass_bind(matching->pass, pair->claim, pair->report, pair->match);
        else
            pair->claim->is_waiting = pair->report->is_waiting = TRUE;
    }
}

/* The usual case, which needs no index. Returns whether that has settled all reports. */
static gboolean bind_unchanged(Pass *pass)
{
    gboolean are_all_bound = TRUE;
    ARRAY_EACH (PassReport, report, pass->reports) {
        const LedgerReport *seen = report->seen;
        PassClaim *claim = pass_get_claim(pass, seen->number);
        const gboolean is_readable = seen->traits || !guest_kind_is_known_by_path(seen->kind);

        if (claim && is_readable && is_unchanged(&claim->claim, seen) &&
            !is_provisional(&claim->claim))
            pass_bind(pass, claim, report, GUEST_MATCH_SAME);
        else
            are_all_bound = FALSE;
    }
    return are_all_bound;
}

static GHashTable *index_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, NULL,
                                 (GDestroyNotify)g_ptr_array_unref);
}

void pass_match_reports(Pass *pass)
{
    if (bind_unchanged(pass))
        return;

    g_autoptr(GHashTable) claims = index_new(), reports = index_new();
    g_autoptr(GArray) pairs = g_array_new(FALSE, FALSE, sizeof(Pair));
    Matching matching = {.pass = pass, .claims = claims, .reports = reports, .pairs = pairs};
    build_indexes(&matching);

    g_autoptr(GPtrArray) related = g_ptr_array_new();
    ARRAY_EACH (PassReport, report, pass->reports)
        if (!report->claim && add_pairs(&matching, report))
            g_ptr_array_add(related, report);
    choose_pairs(&matching);

    /* Until the survey, these stay listed as they were. */
    PTR_EACH (PassReport, report, related) {
        if (report->claim || pass_require_survey(pass, report->seen->kind))
            continue;

        /* One that has only lost its number gets the next, which is stored after the survey. */
        if (report->seen->is_judged && !report->is_waiting)
            continue;

        report->is_waiting = TRUE;
        PassClaim *claim = pass_get_claim(pass, report->seen->number);
        if (claim && !claim->report)
            claim->is_waiting = TRUE;
    }
}
