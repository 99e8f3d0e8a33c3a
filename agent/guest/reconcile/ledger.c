#include "agent/guest/reconcile/ledger.h"

#include "agent/store/guest_record.h"
#include "backend/base/each.h"
#include "backend/guest/driver.h"
#include "backend/guest/spec/traits.h"

/* ---- values ---- */

static void free_text(const char *text)
{
    g_free((gpointer)(gintptr)text);
}

static GuestEntry copy_entry(GuestEntry entry)
{
    entry.native = g_strdup(entry.native);
    entry.name = g_strdup(entry.name);
    entry.state = g_strdup(entry.state);
    entry.identity = g_strdup(entry.identity);
    entry.next_native = g_strdup(entry.next_native);
    json_incref(entry.last_seen);
    return entry;
}

static void clear_entry(const GuestEntry *entry)
{
    free_text(entry->native);
    free_text(entry->name);
    free_text(entry->state);
    free_text(entry->identity);
    free_text(entry->next_native);
    json_decref(entry->last_seen);
}

static gboolean is_same_json(const json_t *one, const json_t *other)
{
    return one == other || json_equal(one, other);
}

gboolean guest_entry_equal(const GuestEntry *one, const GuestEntry *other)
{
    if (one->kind != other->kind || g_strcmp0(one->identity, other->identity) != 0)
        return FALSE;
    if (!g_str_equal(one->native, other->native) || !g_str_equal(one->name, other->name))
        return FALSE;

    return g_str_equal(one->state, other->state) &&
           g_strcmp0(one->next_native, other->next_native) == 0 &&
           is_same_json(one->last_seen, other->last_seen);
}

gboolean guest_kind_is_known_by_path(GuestKind kind)
{
    return !guest_driver_of(kind)->native_is_unique;
}

GuestClaim *guest_claim_copy(const GuestClaim *claim)
{
    GuestClaim *copy = g_memdup2(claim, sizeof *claim);
    copy->entry = copy_entry(claim->entry);
    json_incref(copy->stored_traits);
    return copy;
}

void guest_claim_free(gpointer data)
{
    GuestClaim *claim = data;
    if (!claim)
        return;

    clear_entry(&claim->entry);
    json_decref(claim->stored_traits);
    g_free(claim);
}

gboolean guest_claim_is_pending_delete(const GuestClaim *claim)
{
    return claim->phase == CLAIM_REPLACED || claim->phase == CLAIM_DELETED;
}

gboolean guest_claim_is_tentative(const GuestClaim *claim)
{
    return claim->is_untried && claim->is_present;
}

static void record_free(gpointer data)
{
    LedgerRecord *record = data;
    clear_entry(&record->entry);
    free_text(record->node);
    free_text(record->from);
    g_free(record);
}

static void report_free(gpointer data)
{
    LedgerReport *report = data;
    free_text(report->name);
    free_text(report->state);
    json_decref(report->traits);
    g_free(report);
}

static void mark_free(gpointer data)
{
    GuestOriginal *mark = data;
    free_text(mark->uuid);
    free_text(mark->rename);
    g_free(mark);
}

GuestLedger *guest_ledger_new(const char *node)
{
    const GDestroyNotify free_array = (GDestroyNotify)g_ptr_array_unref;
    GuestLedger *ledger = g_new(GuestLedger, 1);
    *ledger = (GuestLedger){
        .node = g_strdup(node),
        .reports = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, report_free),
        .records = g_hash_table_new_full(NULL, NULL, NULL, record_free),
        .claims = g_hash_table_new_full(NULL, NULL, NULL, guest_claim_free),
        .local = g_hash_table_new(NULL, NULL),
        .natives = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free_array),
        .marks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, mark_free),
        .writing = g_hash_table_new(NULL, NULL),
        .refused = g_hash_table_new(NULL, NULL),
        .sent = g_hash_table_new_full(NULL, NULL, NULL, free_array)};
    return ledger;
}

void guest_ledger_free(GuestLedger *ledger)
{
    g_hash_table_unref(ledger->reports);
    g_hash_table_unref(ledger->records);
    g_hash_table_unref(ledger->claims);
    g_hash_table_unref(ledger->local);
    g_hash_table_unref(ledger->natives);
    g_hash_table_unref(ledger->marks);
    g_hash_table_unref(ledger->writing);
    g_hash_table_unref(ledger->refused);
    g_hash_table_unref(ledger->sent);
    g_free(ledger->node);
    g_free(ledger);
}

/* ---- reading ---- */

const LedgerRecord *guest_ledger_get_record(const GuestLedger *ledger, int number)
{
    return g_hash_table_lookup(ledger->records, GINT_TO_POINTER(number));
}

const GPtrArray *guest_ledger_list_records(const GuestLedger *ledger, const char *native)
{
    return g_hash_table_lookup(ledger->natives, native);
}

const GuestOriginal *guest_ledger_find_original(const GuestLedger *ledger, const char *native)
{
    const GuestOriginal *mark = g_hash_table_lookup(ledger->marks, native);
    if (!mark || !mark->shares_disks)
        return mark;

    const LedgerRecord *successor = guest_ledger_get_record(ledger, mark->successor);
    if (successor && successor->is_local && g_str_equal(successor->entry.native, native))
        return NULL;

    const LedgerReport *seen = g_hash_table_lookup(ledger->reports, native);
    if (!seen)
        return mark;

    const GuestEvidence marked = {.native = native, .traits.uuid = mark->uuid};
    const GuestEvidence found = {.native = native, .traits = guest_traits(seen->traits)};
    return guest_compare(&marked, &found) == GUEST_MATCH_OTHER ? NULL : mark;
}

static gboolean is_active(const GuestClaim *claim)
{
    return claim->phase != CLAIM_DEPARTED && !guest_claim_is_pending_delete(claim);
}

GuestClaim *guest_ledger_get_claim(const GuestLedger *ledger, int number)
{
    GuestClaim *claim = g_hash_table_lookup(ledger->claims, GINT_TO_POINTER(number));
    return claim && is_active(claim) ? claim : NULL;
}

GuestClaim *guest_ledger_find_claim(const GuestLedger *ledger, const char *native)
{
    const LedgerReport *report = g_hash_table_lookup(ledger->reports, native);
    if (report && report->number && !report->is_dismissed)
        return guest_ledger_get_claim(ledger, report->number);

    HASH_EACH (GuestClaim, claim, ledger->claims)
        if (is_active(claim) && g_str_equal(claim->entry.native, native))
            return claim;
    return NULL;
}

gboolean guest_ledger_number_is_free(const GuestLedger *ledger, int number)
{
    gconstpointer key = GINT_TO_POINTER(number);
    return !g_hash_table_contains(ledger->records, key) &&
           !g_hash_table_contains(ledger->claims, key) &&
           !g_hash_table_contains(ledger->writing, key);
}

gboolean guest_ledger_is_stored(const GuestLedger *ledger, const GuestClaim *claim)
{
    if (claim->phase != CLAIM_OWNED && claim->phase != CLAIM_CREATING)
        return FALSE;

    const LedgerRecord *record = guest_ledger_get_record(ledger, claim->entry.number);
    if (!record || claim->must_write || !g_str_equal(record->node, ledger->node))
        return FALSE;
    return guest_entry_equal(&record->entry, &claim->entry);
}

gboolean guest_ledger_has_stored_all(const GuestLedger *ledger)
{
    HASH_EACH (const GuestClaim, claim, ledger->claims)
        if (claim->phase == CLAIM_OWNED && !guest_ledger_is_stored(ledger, claim))
            return FALSE;

    HASH_EACH (const LedgerReport, report, ledger->reports)
        if (!report->is_judged)
            return FALSE;
    return TRUE;
}

gboolean guest_ledger_may_have_twin(const GuestLedger *ledger, const LedgerRecord *record)
{
    if (record->is_local)
        return FALSE;

    /* Unrelated containers on different nodes often have the same path. */
    return !guest_kind_is_known_by_path(record->entry.kind) ||
           g_str_equal(record->from, ledger->node);
}

gboolean guest_ledger_holds(const GuestLedger *ledger, const GuestEntry *guest)
{
    const GuestClaim *claim =
        g_hash_table_lookup(ledger->claims, GINT_TO_POINTER(guest->number));
    if (!claim || guest_claim_is_pending_delete(claim))
        return FALSE;

    /* A new guest may have got that number by chance, and is about to lose it. */
    if (claim->phase == CLAIM_OWNED && !claim->revision)
        return FALSE;
    return g_str_equal(claim->entry.native, guest->native);
}

gboolean guest_ledger_has_namesake_record(const GuestLedger *ledger, const GuestEntry *guest)
{
    if (!guest_kind_is_known_by_path(guest->kind))
        return FALSE;

    const GPtrArray *records = guest_ledger_list_records(ledger, guest->native);
    PTR_EACH (const LedgerRecord, record, records) {
        const int number = record->entry.number;
        if (number != guest->number &&
            (record->is_local || guest_ledger_get_claim(ledger, number)))
            return TRUE;
    }
    return FALSE;
}

gboolean guest_ledger_has_namesake(const GuestLedger *ledger, const GuestEntry *guest)
{
    if (!guest_kind_is_known_by_path(guest->kind))
        return FALSE;

    const LedgerReport *seen = g_hash_table_lookup(ledger->reports, guest->native);
    const gboolean is_held = guest_ledger_holds(ledger, guest);
    if (seen && seen->number)
        return seen->number != guest->number || !is_held;
    return !is_held && guest_ledger_has_namesake_record(ledger, guest);
}

/* ---- reports ---- */

void guest_ledger_set_report(GuestLedger *ledger, const LedgerReport *report)
{
    const LedgerReport *before = g_hash_table_lookup(ledger->reports, report->native);
    char *native = g_strdup(report->native);
    LedgerReport *copy = g_new(LedgerReport, 1);
    *copy = (LedgerReport){.kind = report->kind,
                           .native = native,
                           .name = g_strdup(report->name),
                           .state = g_strdup(report->state),
                           .traits = json_incref(report->traits),
                           .definition = report->definition,
                           .order = ledger->report_count++,
                           .is_news = TRUE};

    if (before) {
        copy->order = before->order;
        copy->number = before->number;
        copy->is_judged = before->is_judged && is_same_json(before->traits, report->traits);
        copy->is_tried = before->is_tried;
        if (copy->is_judged && g_str_equal(before->state, report->state))
            copy->removed_for = before->removed_for;
    }
    g_hash_table_replace(ledger->reports, native, copy);
}

/* A stale definition may have been given a number of its own, which goes with it. */
static void forget_removed_guest(GuestLedger *ledger, const LedgerReport *report)
{
    const GuestClaim *claim = guest_ledger_get_claim(ledger, report->number);
    if (!claim)
        return;

    if (report->number != report->removed_for)
        guest_ledger_delete(ledger, report->number);
    else if (claim->phase == CLAIM_ARRIVING)
        guest_ledger_release(ledger, report->number);
}

void guest_ledger_remove_report(GuestLedger *ledger, const char *native)
{
    const LedgerReport *report = g_hash_table_lookup(ledger->reports, native);
    if (report && report->removed_for && report->number)
        forget_removed_guest(ledger, report);
    g_hash_table_remove(ledger->reports, native);
}

void guest_ledger_fail_removal(GuestLedger *ledger, const char *native)
{
    LedgerReport *report = g_hash_table_lookup(ledger->reports, native);
    if (!report)
        return;

    report->removed_for = 0;
    report->is_tried = TRUE;
}

/* ---- marks ---- */

void guest_ledger_add_mark(GuestLedger *ledger, const GuestOriginal *mark)
{
    char *native = g_strdup(mark->native);
    GuestOriginal *copy = g_memdup2(mark, sizeof *mark);
    copy->native = native;
    copy->uuid = g_strdup(mark->uuid);
    copy->rename = g_strdup(mark->rename);
    g_hash_table_replace(ledger->marks, native, copy);
}

void guest_ledger_clear_marks(GuestLedger *ledger)
{
    g_hash_table_remove_all(ledger->marks);
}

/* ---- records ---- */

static void unindex_record(GuestLedger *ledger, LedgerRecord *record)
{
    g_hash_table_remove(ledger->local, GINT_TO_POINTER(record->entry.number));

    GPtrArray *records = g_hash_table_lookup(ledger->natives, record->entry.native);
    g_ptr_array_remove(records, record);
    if (records->len == 0)
        g_hash_table_remove(ledger->natives, record->entry.native);
}

static void index_record(GuestLedger *ledger, LedgerRecord *record)
{
    const GuestEntry *entry = &record->entry;
    if (record->is_local)
        g_hash_table_insert(ledger->local, GINT_TO_POINTER(entry->number), record);

    GPtrArray *records = g_hash_table_lookup(ledger->natives, entry->native);
    if (!records) {
        records = g_ptr_array_new();
        g_hash_table_insert(ledger->natives, g_strdup(entry->native), records);
    }
    g_ptr_array_add(records, record);
}

/* Whether a transaction of this process, finished or not, may have stored this entry. */
static gboolean was_sent(const GuestLedger *ledger, const GuestEntry *entry)
{
    const GPtrArray *sent = g_hash_table_lookup(ledger->sent, GINT_TO_POINTER(entry->number));
    PTR_EACH (const GuestClaim, claim, sent)
        if (guest_entry_equal(&claim->entry, entry))
            return TRUE;
    return FALSE;
}

/* The store has returned a record that this process wrote. The claim is updated at once, not in
 * the next pass, since a later record may give the guest to another node again. */
static void confirm_claim(GuestLedger *ledger, const LedgerRecord *record)
{
    GuestClaim *claim = guest_ledger_get_claim(ledger, record->entry.number);
    if (!claim || g_strcmp0(claim->entry.identity, record->entry.identity) != 0)
        return;

    claim->must_write = FALSE;
    if (claim->phase == CLAIM_TAKING)
        claim->phase = CLAIM_OWNED;
}

void guest_ledger_set_record(GuestLedger *ledger, int number, const LedgerRecord *record)
{
    LedgerRecord *before = g_hash_table_lookup(ledger->records, GINT_TO_POINTER(number));
    if (before)
        unindex_record(ledger, before);
    g_hash_table_remove(ledger->records, GINT_TO_POINTER(number));
    if (!record)
        return;

    LedgerRecord *copy = g_memdup2(record, sizeof *record);
    copy->entry = copy_entry(record->entry);
    copy->node = g_strdup(record->node);
    copy->from = g_strdup(record->from);
    copy->is_own_write = record->is_local && was_sent(ledger, &record->entry);
    (void)guest_state_from_name(record->entry.state, &copy->state);
    g_snprintf(copy->id, sizeof copy->id, "%s/%d", guest_kind_name(record->entry.kind), number);
    g_hash_table_insert(ledger->records, GINT_TO_POINTER(number), copy);
    index_record(ledger, copy);

    if (copy->is_own_write)
        confirm_claim(ledger, copy);
}

void guest_ledger_begin_transaction(GuestLedger *ledger, const GuestClaim *claim)
{
    gpointer key = GINT_TO_POINTER(claim->entry.number);
    g_hash_table_add(ledger->writing, key);
    if (guest_claim_is_pending_delete(claim) || was_sent(ledger, &claim->entry))
        return;

    GPtrArray *sent = g_hash_table_lookup(ledger->sent, key);
    if (!sent) {
        sent = g_ptr_array_new_with_free_func(guest_claim_free);
        g_hash_table_insert(ledger->sent, key, sent);
    }
    g_ptr_array_add(sent, guest_claim_copy(claim));
}

void guest_ledger_end_transaction(GuestLedger *ledger, int number, gboolean is_refused)
{
    gpointer key = GINT_TO_POINTER(number);
    g_hash_table_remove(ledger->writing, key);

    if (is_refused)
        g_hash_table_add(ledger->refused, key);
    else
        g_hash_table_remove(ledger->sent, key);
}

void guest_ledger_retry(GuestLedger *ledger)
{
    g_hash_table_remove_all(ledger->refused);
}

/* ---- claims ---- */

void guest_ledger_set_claim(GuestLedger *ledger, const GuestClaim *claim)
{
    gpointer key = GINT_TO_POINTER(claim->entry.number);
    g_hash_table_insert(ledger->claims, key, guest_claim_copy(claim));
    g_hash_table_remove(ledger->refused, key);
}

void guest_ledger_drop_claim(GuestLedger *ledger, int number)
{
    g_hash_table_remove(ledger->claims, GINT_TO_POINTER(number));
    g_hash_table_remove(ledger->refused, GINT_TO_POINTER(number));
    g_hash_table_remove(ledger->sent, GINT_TO_POINTER(number));
}

static void set_phase(GuestLedger *ledger, GuestClaim *claim, ClaimPhase phase)
{
    claim->phase = phase;
    g_hash_table_remove(ledger->refused, GINT_TO_POINTER(claim->entry.number));
}

void guest_ledger_recall_held(GuestLedger *ledger, int number, const char *native)
{
    /* After a power cut, the record may be from before the container was first seen. */
    const GuestClaim *known = g_hash_table_lookup(ledger->claims, GINT_TO_POINTER(number));
    if (known && !*known->entry.state && g_str_equal(known->entry.native, native)) {
        GuestClaim seen = *known;
        seen.entry.state = guest_state_name(GUEST_STATE_STOPPED);
        guest_ledger_set_claim(ledger, &seen);
    }
    if (known)
        return;

    g_autofree char *name = g_path_get_basename(native);
    const GuestEntry entry = {.number = number,
                              .kind = GUEST_KIND_CT,
                              .native = native,
                              .name = name,
                              .state = guest_state_name(GUEST_STATE_STOPPED)};
    guest_ledger_set_claim(ledger, &(GuestClaim){.entry = entry, .phase = CLAIM_DEPARTED});
}

gboolean guest_ledger_expect_arrival(GuestLedger *ledger, const GuestEntry *entry)
{
    const GuestClaim *same = guest_ledger_get_claim(ledger, entry->number);
    if (same && g_str_equal(same->entry.native, entry->native))
        return FALSE;

    const GuestClaim *occupant = guest_ledger_find_claim(ledger, entry->native);
    if (occupant && occupant->is_present)
        return FALSE;

    GuestClaim claim = {.entry = *entry, .phase = CLAIM_ARRIVING};
    claim.entry.state = "";
    guest_ledger_set_claim(ledger, &claim);
    return TRUE;
}

gboolean guest_ledger_take(GuestLedger *ledger, int number)
{
    GuestClaim *claim = guest_ledger_get_claim(ledger, number);
    if (!claim || claim->phase != CLAIM_ARRIVING)
        return FALSE;

    set_phase(ledger, claim, CLAIM_TAKING);
    return TRUE;
}

gboolean guest_ledger_release(GuestLedger *ledger, int number)
{
    GuestClaim *claim = guest_ledger_get_claim(ledger, number);
    if (claim)
        set_phase(ledger, claim, CLAIM_DEPARTED);
    return claim != NULL;
}

gboolean guest_ledger_expect_rename(GuestLedger *ledger, int number, const char *native)
{
    const GuestClaim *claim = guest_ledger_get_claim(ledger, number);
    if (!claim || g_strcmp0(claim->entry.native, native) == 0 ||
        g_strcmp0(claim->entry.next_native, native) == 0)
        return FALSE;

    GuestClaim next = *claim;
    next.entry.next_native = native;
    guest_ledger_set_claim(ledger, &next);
    return TRUE;
}

gboolean guest_ledger_delete(GuestLedger *ledger, int number)
{
    GuestClaim *claim = g_hash_table_lookup(ledger->claims, GINT_TO_POINTER(number));
    if (!claim)
        return FALSE;

    LedgerReport *report = g_hash_table_lookup(ledger->reports, claim->entry.native);
    if (report && report->number == number) {
        report->is_dismissed = report->is_judged;
        report->is_judged = FALSE;
    }
    set_phase(ledger, claim, CLAIM_DELETED);
    return TRUE;
}

void guest_ledger_decide(GuestLedger *ledger, int number, gboolean is_same)
{
    GuestClaim *claim = guest_ledger_get_claim(ledger, number);
    LedgerReport *report = g_hash_table_lookup(ledger->reports, claim->entry.native);
    report->is_judged = FALSE;
    if (!is_same) {
        set_phase(ledger, claim, CLAIM_REPLACED);
        return;
    }

    const char *interim_identity = guest_last_seen(claim->entry.last_seen).interim_identity;
    GuestClaim next = *claim;
    next.entry.last_seen = guest_last_seen_json(&(GuestLastSeen){
        .node = ledger->node, .traits = report->traits, .interim_identity = interim_identity});
    guest_ledger_set_claim(ledger, &next);
    json_decref(next.entry.last_seen);
}
