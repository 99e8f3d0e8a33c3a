/* Matches this node's local guests to the cluster's HA guests.
 *
 * A VM is identified by its UUID. A container's native identifier is a path, which may be the
 * same on different nodes, so it is identified by its guest number. After a failover, the
 * failed node learns that the number has moved before it has scanned its containers, so its
 * list of HA guests records the number that each local container had. Any other container at
 * that path only shares the name: it is left alone, and the HA guest is not placed on its
 * node. */
#include "agent/guest/inventory/identity.h"
#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"
#include "backend/guest/spec/traits.h"

#include <string.h>

enum { /* seconds */ AGAIN = 5, STRAY_ALARM = 3600 };

/* ---- namesakes ---- */

gboolean ha_manager_check_no_name_conflict(const HaManager *manager, int number, GError **error)
{
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    if (!entry || !ha_entry_has_local_name_conflict(entry))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s can't start on %s, which has another guest named %s: rename that one",
                     entry->document->id, manager->agent->node, entry->document->name);
}

static char *format_guest_list_line(const HaEntry *entry)
{
    return g_strdup_printf("held %d %s", entry->document->number, entry->document->native);
}

void ha_entry_init_from_guest_list(HaEntry *entry)
{
    g_autofree char *line = format_guest_list_line(entry);
    entry->copy.is_held = ha_guest_list_contains(entry->manager->roll, line);
}

static void set_has_local_definition(HaEntry *entry, gboolean is_held)
{
    entry->manager->is_other |= entry->copy.is_held != is_held;
    entry->copy.is_held = is_held;
}

/* Whether the local guest is the HA guest's old copy. A stored owner may lack that, so for
 * a container this checks that the guest was taken from this node and that the definition
 * matches. */
static gboolean is_leftover_from_failover(const HaEntry *entry, const GuestSummary *summary)
{
    const Agent *agent = entry->manager->agent;
    const HaOwner *owner = ha_owners_find(entry->manager->owners, entry->document->number);
    g_autofree char *node = NULL;
    g_autofree char *text =
        owner && g_str_equal(owner->from, agent->node)
            ? guest_table_remote_definition(agent->guests, entry->document->id, &node)
            : NULL;

    GuestEvidence managed = {.native = entry->document->native};
    if (text)
        managed.definition = guest_definition_hash(text, strlen(text));

    const GuestEvidence found = {.native = summary->native, .definition = summary->definition};
    return guest_compare(&managed, &found) == GUEST_MATCH_SAME;
}

/* Reserves the guest's number again: a failed migration may have released it. */
static void reserve_guest_number(const HaEntry *entry)
{
    const HaGuestDocument *document = entry->document;
    guest_table_expect_incoming_guest(entry->manager->agent->guests, document->kind,
                                      document->number, document->native, document->name);
}

gboolean ha_detect_stale_guest_definition(Agent *agent, const GuestSummary *summary)
{
    g_autoptr(GList) entries = agent->ha ? g_hash_table_get_values(agent->ha->entries) : NULL;
    for (const GList *item = entries; item; item = item->next) {
        HaEntry *entry = item->data;
        if (!g_str_equal(entry->document->native, summary->native) ||
            ha_entry_has_local_name_conflict(entry))
            continue;
        if (ha_entry_is_local_or_incoming(entry)) {
            reserve_guest_number(entry);
            return FALSE;
        }
        if (!entry->copy.is_held && !is_leftover_from_failover(entry, summary))
            continue;

        set_has_local_definition(entry, TRUE);
        entry->copy.is_leftover = !guest_state_is_active(summary->state);
        return entry->copy.is_leftover;
    }
    return FALSE;
}

/* ---- local leftovers of other nodes' guests ---- */

/* Returns TRUE if another node's guest runs here. Ignores a guest with a running task, such as
 * a migration, and one whose node is gone: an administrator may have started it (gate.h). */
static gboolean runs_on_wrong_node(const HaEntry *entry, const Guest *guest)
{
    const Agent *agent = entry->manager->agent;
    const HaGuestDocument *document = entry->document;
    gboolean runs = guest && guest_state_is_stable(guest)
                        ? ha_guest_is_active(guest)
                        : (entry->copy.is_held || ha_entry_native_is_unique(entry)) &&
                              ha_entry_has_leftover_processes(entry);
    return runs && !guest_table_guest_has_task(agent->guests, document->id) &&
           cluster_manager_corosync_conf(agent->cluster) &&
           !ha_node_is_lost(entry->manager->agent, document->node) &&
           !cluster_manager_node_has_left(agent->cluster, document->node);
}

/* Stops another node's guest that runs here. The HA keeper also kills it. */
static void stop_guest_on_wrong_node(HaEntry *entry, const Guest *guest)
{
    Agent *agent = entry->manager->agent;
    const HaGuestDocument *document = entry->document;
    g_autofree char *subject = g_strdup_printf("%d", document->number);
    gint64 now = ha_clock_now();
    if (entry->copy.stopped && now > entry->copy.stopped + STRAY_ALARM * G_TIME_SPAN_SECOND) {
        entry->copy.stopped = 0;
        alarms_clear(agent->alarms, PROBLEM_HA_STRAY, subject);
    }

    if (!ha_entry_runs_on_wrong_node(entry) ||
        (entry->copy.stopped && now < entry->copy.stopped + AGAIN * G_TIME_SPAN_SECOND))
        return;

    entry->copy.stopped = now;
    alarms_raise(
        agent->alarms, EVENT_ERROR, PROBLEM_HA_STRAY, subject, document->id,
        "%s %s ran on %s although it belongs to %s, and is stopped on %s. If it ran on "
        "both, its disks may be damaged: check its file systems",
        document->id, document->name, agent->node, document->node, agent->node);

    ha_manager_update_watchdog_soon(entry->manager);
    if (guest)
        request_dispatch_as_agent(agent, "ha", "guest.stop",
                                  json_pack("{s:s}", "guest", guest->id), NULL, NULL);
}

static void reconcile_remote_guest(HaEntry *entry, gboolean current)
{
    HaManager *manager = entry->manager;
    const Guest *guest = ha_entry_find_local_guest(entry);
    if (guest)
        set_has_local_definition(entry, TRUE);
    else if (!entry->copy.is_leftover && guest_table_is_complete(manager->agent->guests))
        set_has_local_definition(entry, FALSE);

    if (!current || !runs_on_wrong_node(entry, guest))
        entry->copy.astray = 0;
    else if (!entry->copy.astray)
        entry->copy.astray = ha_clock_now();

    /* Delay removing the local copy until the guest has been stopped for a while: its number
     * cannot be freed while its last state is being written. */
    if (ha_guest_is_active(guest) && entry->copy.removal != G_MAXINT64)
        entry->copy.removal = ha_clock_now() + GUEST_SETTLE_MS * G_TIME_SPAN_MILLISECOND;
    if (current && (guest ? !ha_guest_is_active(guest) : entry->copy.is_leftover) &&
        ha_clock_now() >= entry->copy.removal) {
        entry->copy.removal = G_MAXINT64;
        ha_entry_remove_stale_definition(entry);
    }
}

static void reconcile_local_guest(HaEntry *entry, gboolean current)
{
    GuestTable *guests = entry->manager->agent->guests;
    const HaGuestDocument *document = entry->document;
    entry->copy.astray = 0;
    entry->copy.is_leftover = FALSE;
    if (ha_entry_has_local_name_conflict(entry))
        return;

    set_has_local_definition(entry, TRUE);
    if (current && ha_entry_is_local(entry) && !*document->to &&
        ha_owners_find(entry->manager->owners, entry->document->number) &&
        !guest_table_guest_has_task(guests, document->id)) {
        reserve_guest_number(entry);
        guest_table_claim_for_this_node(guests, document->id);
    }
}

static void write_guest_list(HaManager *manager)
{
    g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
    HASH_EACH (const HaEntry, entry, manager->entries) {
        if (!ha_entry_has_local_name_conflict(entry))
            g_ptr_array_add(lines, g_strdup(entry->document->native));
        if (entry->copy.is_held && !ha_entry_native_is_unique(entry))
            g_ptr_array_add(lines, format_guest_list_line(entry));
    }

    /* Keep listing a guest that may still have a local copy. It may have failed over and been
     * removed from HA while this node was down, and its old definition must not start. */
    g_auto(GStrv) before = ha_guest_list_get_saved_entries(manager->roll);
    for (char **native = before; *native; native++)
        if (guest_table_may_have_duplicate(manager->agent->guests, *native) &&
            !ha_owners_has_managed(manager->owners, *native))
            g_ptr_array_add(lines, g_strdup(*native));

    ha_guest_list_replace(manager->roll, lines);
    manager->is_other = FALSE;
}

void ha_reconcile_guests_on_this_node(HaManager *manager)
{
    gboolean current = ha_store_is_current(manager->agent);
    g_autoptr(GList) entries = g_hash_table_get_values(manager->entries);
    for (const GList *item = entries; item; item = item->next) {
        HaEntry *entry = item->data;
        if (ha_entry_is_local_or_incoming(entry))
            reconcile_local_guest(entry, current);
        else
            reconcile_remote_guest(entry, current);
        if (entry->copy.astray || entry->copy.stopped)
            stop_guest_on_wrong_node(entry, ha_entry_find_local_guest(entry));
    }

    if (current && manager->is_other)
        write_guest_list(manager);
}
