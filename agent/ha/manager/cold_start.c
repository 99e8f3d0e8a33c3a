/* After a power cut, nodes take different times to boot. A node whose agent is absent when this
 * one first has quorum gets ha_boot_wait to claim its guests, if a failover would lose data or
 * the node was shut down cleanly. */
#include "agent/cluster/cluster.h"
#include "agent/cluster/settings/settings.h"
#include "agent/cluster/store/store.h"
#include "agent/ha/away.h"
#include "agent/ha/manager/private.h"
#include "agent/replication/document.h"
#include "backend/base/io.h"

/* Created once this boot's wait for the other nodes is over, so that a restarted agent does not
 * wait again and delay a failover. */
#define BOOTED_MARK "/run/gantry-ha-booted"

/* Corosync membership does not prove that the agent runs: corosync starts much earlier. */
static gboolean is_node_agent_up(const Agent *agent, const char *name)
{
    const MembershipView *view =
        membership_get_view(cluster_manager_membership(agent->cluster));
    const MembershipNode *node = membership_view_find_by_name(view, name);
    return node &&
           cluster_store_peer_status(cluster_manager_get_store(agent->cluster), node->id);
}

static gboolean should_await_node_boot(const HaEntry *entry)
{
    const Agent *agent = entry->manager->agent;
    const char *node = entry->document->node;
    g_autoptr(json_t) replica = replica_document_read(agent->store, entry->document->number);
    return !ha_entry_is_local(entry) && !is_node_agent_up(agent, node) &&
           (replica_document_has_active_copy(replica) || ha_node_away_since(agent, node));
}

gint64 ha_cold_start_seconds_left(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    if (!entry->awaits_boot)
        return 0;
    const gint64 waited = (ha_clock_now() - manager->cold_start) / G_TIME_SPAN_SECOND;
    return MAX(cluster_settings_get_integer(manager->agent->store, "ha_boot_wait") - waited, 0);
}

void ha_cold_start_mark_waiting_guests(HaManager *manager)
{
    if (g_file_test(BOOTED_MARK, G_FILE_TEST_EXISTS))
        return;

    const gboolean begins = !manager->cold_start;
    gboolean waits = FALSE;
    if (begins)
        manager->cold_start = ha_clock_now();

    HASH_EACH (HaEntry, entry, manager->entries) {
        entry->awaits_boot =
            begins ? should_await_node_boot(entry) : ha_cold_start_seconds_left(entry) > 0;
        waits |= entry->awaits_boot;
    }

    if (!waits)
        (void)io_write_path(BOOTED_MARK, "", 0, 0600, NULL);
}
