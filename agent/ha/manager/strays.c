/* Stops a guest that runs here although HA has it on another node.
 *
 * guest_reconcile() says which local guest that is, and removes its definition afterwards. But
 * whether it runs is also judged by the keeper's list of processes, since the driver may hang
 * or know nothing of it. */
#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/ha/manager/private.h"

enum { /* seconds */ AGAIN = 5, STRAY_ALARM = 3600 };

static gboolean runs_here(const HaEntry *entry, const Guest *guest)
{
    if (guest && guest_state_is_stable(guest))
        return ha_guest_is_active(guest);
    if (!ha_entry_native_is_unique(entry) && !ha_entry_is_held(entry))
        return FALSE;
    return ha_entry_has_leftover_processes(entry);
}

/* Ignores a guest with a running task, such as a migration, and one whose node is gone: an
 * administrator may have started it (gate.h). */
static gboolean runs_on_wrong_node(const HaEntry *entry, const Guest *guest)
{
    const Agent *agent = entry->manager->agent;
    const HaGuestDocument *document = entry->document;
    if (ha_entry_is_local_or_incoming(entry) || !runs_here(entry, guest))
        return FALSE;
    if (!ha_store_is_current(agent) || !cluster_manager_corosync_conf(agent->cluster))
        return FALSE;
    if (guest_table_guest_has_task(agent->guests, document->id))
        return FALSE;

    return !ha_node_is_lost(agent, document->node) &&
           !cluster_manager_node_has_left(agent->cluster, document->node);
}

/* Stops another node's guest that runs here. The HA keeper also kills it. */
static void stop_guest_on_wrong_node(HaEntry *entry, const Guest *guest)
{
    Agent *agent = entry->manager->agent;
    const HaGuestDocument *document = entry->document;
    g_autofree char *subject = g_strdup_printf("%d", document->number);
    gint64 now = ha_clock_now();
    if (entry->stray.stopped && now > entry->stray.stopped + STRAY_ALARM * G_TIME_SPAN_SECOND) {
        entry->stray.stopped = 0;
        alarms_clear(agent->alarms, PROBLEM_HA_STRAY, subject);
    }

    if (!ha_entry_runs_on_wrong_node(entry) ||
        (entry->stray.stopped && now < entry->stray.stopped + AGAIN * G_TIME_SPAN_SECOND))
        return;

    entry->stray.stopped = now;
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

void ha_entry_stop_if_stray(HaEntry *entry)
{
    const Guest *guest = ha_entry_find_local_guest(entry);
    if (!runs_on_wrong_node(entry, guest))
        entry->stray.since = 0;
    else if (!entry->stray.since)
        entry->stray.since = ha_clock_now();

    if (entry->stray.since || entry->stray.stopped)
        stop_guest_on_wrong_node(entry, guest);
}
