#include "agent/ha/facts.h"

#include "agent/cluster/cluster.h"
#include "backend/store/store.h"

#include <time.h>

gint64 ha_clock_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec * G_TIME_SPAN_SECOND + now.tv_nsec / 1000;
}

gboolean ha_store_is_current(const Agent *agent)
{
    return store_state(agent->store) == STORE_WORKING;
}

gboolean ha_node_is_lost(const Agent *agent, const char *node)
{
    return g_hash_table_contains(cluster_manager_lost_nodes(agent->cluster), node);
}

gboolean ha_guest_is_active(const Guest *guest)
{
    return guest && guest_state_is_active(guest->summary->state);
}
