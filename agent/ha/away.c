#include "agent/ha/away.h"

#include "agent/cluster/cluster.h"
#include "agent/store/document.h"
#include "backend/wire/params/results.h"

#include <unistd.h>

char *ha_away_document_path(const char *node)
{
    return g_strdup_printf("ha/away/%s", node);
}

gboolean ha_node_is_shutting_down(void)
{
    return access(HA_AWAY_MARK, F_OK) == 0;
}

gboolean ha_all_peers_down_or_shutting_down(const Agent *agent)
{
    g_autoptr(json_t) nodes = cluster_manager_list_nodes(agent->cluster);
    WIRE_EACH (cluster_node_item, node, nodes) {
        const char *name = WIRE_OR(node, name, "");
        if (node.member && !g_str_equal(name, agent->node) &&
            ha_node_shutdown_state(agent->store, name) == HA_STAYS)
            return FALSE;
    }
    return TRUE;
}

gint64 ha_node_away_since(const Agent *agent, const char *node)
{
    g_autofree char *path = ha_away_document_path(node);
    g_autoptr(json_t) object = document_read(agent->store, path, NULL);
    return wire_get_integer(object, "since", 0);
}

gint64 ha_node_rebooting_since(const Store *store, const char *node)
{
    g_autofree char *path = ha_away_document_path(node);
    g_autoptr(json_t) object = document_read(store, path, NULL);

    const char *likely = wire_get_boolean(object, "returns", FALSE) ? "reboot" : "shutdown";
    if (g_str_equal(wire_get_string(object, "how", likely), "shutdown"))
        return 0;
    return wire_get_integer(object, "since", 0);
}

HaShutdownState ha_node_shutdown_state(const Store *store, const char *node)
{
    g_autofree char *path = ha_away_document_path(node);
    g_autoptr(json_t) object = document_read(store, path, NULL);
    gint64 since = wire_get_integer(object, "since", 0);

    if (!since)
        return HA_STAYS;
    if (!wire_get_boolean(object, "returns", FALSE))
        return HA_LEAVES;
    return wire_now_unix_seconds() < since + HA_AWAY_MAX ? HA_RETURNS : HA_STAYS;
}
