/* inventory/duplicates - alarms for guests that exist on this node and on another at once.
 *
 * This happens when a guest was started elsewhere while its node was offline and that node
 * returns, or when a user defines it on two nodes. A node with such a guest raises a warning at
 * once. The alarm is an error while the guest runs beside a rival (recovery/rivals.h).
 *
 * guest_reconcile() finds the twins. Migrating guests are not duplicates, nor are HA guests,
 * whose copies are removed.
 *
 * The record of a guest that its node reports as missing keeps its last state, which says
 * nothing: after 'virsh migrate', the guest has a new number here and is missing there.
 *
 * After a recovery it is known which of the two is the original (recovery/originals.h), and
 * only that one has an alarm. */
#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/recovery/rivals.h"
#include "agent/store/paths.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

struct GuestDuplicates {
    GuestTable *table;
    guint idle, watch;
    GHashTable *due;    /* natives to check */
    GHashTable *alarms; /* native IDs of the guests with a duplicate alarm */
};

/* Returns the guest's duplicate on another node, as guest_documents_find() does, or NULL. */
static json_t *find_duplicate_guest_on_other_node(const GuestDuplicates *copies,
                                                  const Guest *guest)
{
    const GuestTable *table = copies->table;
    const GuestOriginal *original = guest_originals_find(table, guest);
    if (original && original->shares_disks)
        return guest_originals_find_successor(table, guest);

    const GuestClaim *claim = guest_ledger_get_claim(table->documents->ledger, guest->number);
    if (!claim || !claim->twin)
        return NULL;

    const int number = claim->twin;
    g_autofree char *managed = ha_guest_store_path(number);
    if (store_get(table->agent->store, managed))
        return NULL;

    g_autoptr(json_t) other = guest_documents_find(table->documents, number);
    const char *node = cluster_guest_item(other).node;
    return other && !cluster_manager_node_has_left(table->agent->cluster, node)
               ? g_steal_pointer(&other)
               : NULL;
}

/* A claim names only one twin, and a missing one must not hide another that may run. */
static gboolean is_gone_elsewhere(const GuestTable *table, ClusterGuestItem twin)
{
    if (!guest_is_reported_missing(table->agent, twin.node, twin.id))
        return FALSE;

    const GuestLedger *ledger = table->documents->ledger;
    const GPtrArray *records = guest_ledger_list_records(ledger, WIRE_OR(twin, native, ""));
    PTR_EACH (const LedgerRecord, record, records) {
        if (!guest_ledger_may_have_twin(ledger, record) || record->state == GUEST_STATE_STOPPED)
            continue;
        if (!guest_is_reported_missing(table->agent, record->node, record->id))
            return FALSE;
    }
    return TRUE;
}

gboolean guest_table_may_have_duplicate(const GuestTable *table, const char *native)
{
    if (guest_table_is_complete(table) && !guest_table_find_by_uuid_or_path(table, native))
        return FALSE;

    const GPtrArray *records = guest_ledger_list_records(table->documents->ledger, native);
    PTR_EACH (const LedgerRecord, record, records)
        if (guest_ledger_may_have_twin(table->documents->ledger, record))
            return TRUE;
    return FALSE;
}

static gboolean was_taken_from(const GuestTable *table, const Guest *guest, const char *node)
{
    g_autoptr(json_t) metadata = guest_table_get_metadata(table, guest);
    return json_object_get(recovery_marks(metadata).left_on, node) != NULL;
}

/* Returns FALSE if the guest needs no alarm. */
static gboolean raise_alarm(const GuestDuplicates *copies, const Guest *guest,
                            const char *native)
{
    const GuestTable *table = copies->table;
    AlarmTable *alarms = table->agent->alarms;
    g_autoptr(json_t) found = find_duplicate_guest_on_other_node(copies, guest);
    const ClusterGuestItem other = cluster_guest_item(found);
    const char *name = guest->summary->name, *own = table->agent->node;

    const char *conflict = guest_rivals_get_conflict(table, guest);
    if (conflict) {
        alarms_raise(alarms, EVENT_ERROR, PROBLEM_GUEST_COPY, native, guest->id, "%s",
                     conflict);
        return TRUE;
    }
    if (guest_table_will_remove_original(copies->table, native))
        return FALSE;

    g_autoptr(GError) hold = NULL;
    if (!guest_originals_check_not_held(table, guest, &hold)) {
        alarms_raise(alarms, EVENT_WARNING, PROBLEM_GUEST_COPY, native, guest->id, "%s",
                     hold->message);
        return TRUE;
    }
    if (!found || was_taken_from(table, guest, other.node))
        return FALSE;

    if (is_gone_elsewhere(table, other)) {
        alarms_raise(alarms, EVENT_WARNING, PROBLEM_GUEST_COPY, native, guest->id,
                     "%s is %s here on %s, and missing on %s as %s, as after 'virsh migrate'. "
                     "Its tags, pool and firewall did not follow: set them again, then run "
                     "'gantry guest delete %s', which keeps the disks",
                     name, guest->id, own, other.node, other.id, other.id);
        return TRUE;
    }

    alarms_raise(alarms, EVENT_WARNING, PROBLEM_GUEST_COPY, native, guest->id,
                 "%s is defined twice, here on %s as %s and on %s as %s: delete the one "
                 "that is not needed, but keep the disks that both use",
                 name, own, guest->id, other.node, other.id);
    return TRUE;
}

static void update_duplicate_guest_alarm(GuestDuplicates *copies, const char *native)
{
    Guest *guest = guest_table_find_by_uuid_or_path(copies->table, native);
    const gboolean had_alarm = g_hash_table_contains(copies->alarms, native);

    if (guest && raise_alarm(copies, guest, native))
        g_hash_table_add(copies->alarms, g_strdup(native));
    else if (g_hash_table_remove(copies->alarms, native))
        alarms_clear(copies->table->agent->alarms, PROBLEM_GUEST_COPY, native);

    /* An original is shown with its successor, and not as interrupted. */
    const gboolean has_alarm = g_hash_table_contains(copies->alarms, native);
    if (guest && (guest->interrupted || had_alarm || has_alarm))
        guest_publish_to_inventory(copies->table, guest);
}

static gboolean on_idle_check_duplicate_guests(gpointer user)
{
    GuestDuplicates *copies = user;
    g_autoptr(GHashTable) due = g_steal_pointer(&copies->due);
    copies->due = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    copies->idle = 0;

    HASH_EACH (const char, native, due)
        update_duplicate_guest_alarm(copies, native);
    return G_SOURCE_REMOVE;
}

void guest_duplicates_queue_check(GuestDuplicates *copies, const char *native)
{
    g_hash_table_add(copies->due, g_strdup(native));
    if (!copies->idle)
        copies->idle = g_idle_add(on_idle_check_duplicate_guests, copies);
}

static void on_missing_guests_changed(const char *path, const StoreDocument *document,
                                      guint64 revision, gpointer user)
{
    GuestDuplicates *copies = user;
    HASH_EACH (const char, native, copies->alarms)
        guest_duplicates_queue_check(copies, native);
}

GuestDuplicates *guest_duplicates_new(GuestTable *table)
{
    GuestDuplicates *copies = g_new0(GuestDuplicates, 1);
    copies->table = table;
    copies->due = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    copies->alarms = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    copies->watch = store_watch(table->agent->store, GUESTS_MISSING_FOLDER,
                                on_missing_guests_changed, copies, NULL);
    return copies;
}

void guest_duplicates_free(GuestDuplicates *copies)
{
    if (!copies)
        return;
    g_clear_handle_id(&copies->idle, g_source_remove);
    store_unwatch(copies->table->agent->store, copies->watch);

    g_hash_table_unref(copies->due);
    g_hash_table_unref(copies->alarms);
    g_free(copies);
}
