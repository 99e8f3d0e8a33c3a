#include "agent/vnet/probes.h"

#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/net/paths.h"
#include "agent/vnet/child.h"
#include "backend/base/io.h"
#include "backend/vnet/beacon.h"
#include "backend/wire/message.h"

enum {
    PATHS_PER_TICK = 1000,   /* with more, a round takes several ticks */
    FRAMES_PER_TICK = 50000, /* more than the socket holds */
};

struct VnetProbes {
    Agent *agent;
    PathTally *tally;
    guint timer;
    int socket; /* -1 until a network spans nodes */
    gboolean opening;
    size_t next;     /* the number of networks that this round has probed */
    json_t *heard;   /* {"BRIDGE MAC": PathState}, for the beacons that are expected */
    json_t *awaited; /* the same, for the paths that this round has probed */
    json_t *uplinks, *faults;
};

/* What one tick has read. */
typedef struct {
    const json_t *config, *reports;
    GHashTable *links; /* NetLink by name */
} Facts;

static void receive_beacons(VnetProbes *probes)
{
    VnetBeacon beacon;
    for (int i = 0; i < FRAMES_PER_TICK && vnet_beacon_receive(probes->socket, &beacon); i++) {
        g_autofree char *key = g_strdup_printf("%d %s", beacon.bridge, beacon.sender);
        json_t *state = json_object_get(probes->heard, key);
        if (state && beacon.shows > json_integer_value(state))
            (void)json_integer_set(state, beacon.shows);
    }
}

/* Returns what has arrived from the MAC address since the last call. */
static PathState take_state(VnetProbes *probes, const NetLink *bridge, const char *mac)
{
    g_autofree char *key = g_strdup_printf("%d %s", bridge->index, mac);
    const PathState state = (PathState)wire_get_integer(probes->heard, key, PATH_DEAD);

    g_autoptr(json_t) nothing = json_integer(PATH_DEAD);
    json_object_set(probes->heard, key, nothing);
    json_object_set(probes->awaited, key, nothing);
    return state;
}

static void add_result(const VnetProbes *probes, const Vnet *vnet, int mtu, PathResult result)
{
    const char *own = probes->agent->node;
    g_autofree char *link = NULL, *fault = NULL, *advice = NULL;

    if (vnet_kind(vnet)->is_tunneled) {
        link = g_strdup_printf("%d", (int)vnet->link);
        result.type = PROBLEM_TUNNEL_PATH;
        result.wire = link;
        advice = g_strdup_printf("open UDP port %d between the nodes' addresses on link %d",
                                 VNET_VXLAN_PORT, (int)vnet->link);
        result.advice = advice;
    } else {
        result.type = PROBLEM_VLAN_PATH;
        result.wire = vnet->parent;
        result.advice = "allow the VLAN on the nodes' switch ports";
    }

    if (result.state == PATH_NARROW) {
        fault = g_strdup_printf("virtual network %s drops packets of %d bytes from %s to %s",
                                result.name, mtu, result.node, own);
        result.advice =
            "smaller ones arrive, so raise the MTU of the switches between them, or "
            "lower that of the network";
    } else if (result.state == PATH_DEAD) {
        fault = g_strdup_printf("virtual network %s carries nothing from %s to %s", result.name,
                                result.node, own);
    }

    result.fault = fault;
    path_tally_add(probes->tally, &result);
}

static const NetLink *find_uplink(const Facts *facts, const Vnet *vnet)
{
    const VnetPorts ports = vnet_port_names(vnet);
    return g_hash_table_lookup(facts->links, ports.uplink);
}

static void probe_network(VnetProbes *probes, const Facts *facts, const char *name)
{
    const Agent *agent = probes->agent;
    const Vnet vnet = vnet_of(vnet_find(facts->config, name, NULL));
    const NetLink *uplink = find_uplink(facts, &vnet);
    const NetLink *bridge = g_hash_table_lookup(facts->links, name);
    GHashTable *lost = cluster_manager_lost_nodes(agent->cluster);

    JSON_MEMBERS (node, report, facts->reports) {
        const char *mac = wire_get_string(vnet_report_of(report).uplinks, name, NULL);
        if (!mac || g_str_equal(node, agent->node))
            continue;
        if (lost && g_hash_table_contains(lost, node))
            continue;

        const PathResult result = {name, node, .state = take_state(probes, bridge, mac)};
        add_result(probes, &vnet, uplink->mtu, result);
        vnet_beacon_send(probes->socket, uplink, mac);
    }
}

static void end_round(VnetProbes *probes)
{
    probes->next = 0;
    wire_json_unref_and_set(&probes->heard, probes->awaited);
    probes->awaited = json_object();

    path_tally_end_round(probes->tally);
    wire_json_unref_and_set(&probes->faults, path_tally_list_faults(probes->tally));
}

static void continue_round(VnetProbes *probes, const Facts *facts)
{
    const size_t first = probes->next;
    probes->next += PATHS_PER_TICK / json_object_size(facts->reports);

    size_t index = 0;
    JSON_MEMBERS (name, unused, probes->uplinks) {
        if (index >= first && index < probes->next)
            probe_network(probes, facts, name);
        index++;
    }

    if (probes->next >= index)
        end_round(probes);
}

/* Returns the MAC addresses of the uplinks that are set up, by network. */
static json_t *list_uplinks(const VnetProbes *probes, const Facts *facts)
{
    const VnetReport own = vnet_report_of(json_object_get(facts->reports, probes->agent->node));
    json_t *uplinks = json_object();

    JSON_MEMBERS (name, json, vnet_get_definitions(facts->config)) {
        const Vnet vnet = vnet_of(json);
        if (!vnet_kind(&vnet) || json_object_get(own.problems, name))
            continue;

        const NetLink *uplink = find_uplink(facts, &vnet);
        if (uplink && g_hash_table_contains(facts->links, name))
            wire_set_nonempty_string(uplinks, name, uplink->mac);
    }
    return uplinks;
}

static void report_unprobed(const VnetProbes *probes, const GError *error)
{
    const Agent *agent = probes->agent;
    alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_UNPROBED, "vnets", agent->node,
                 "%s cannot test its virtual networks: %s", agent->node, error->message);
}

static void probe_networks(VnetProbes *probes, const json_t *config, const json_t *reports)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) links = net_links_read(&error);
    if (!links) {
        report_unprobed(probes, error);
        return;
    }
    alarms_clear(probes->agent->alarms, PROBLEM_UNPROBED, "vnets");

    g_autoptr(GHashTable) by_name = g_hash_table_new(g_str_hash, g_str_equal);
    PTR_EACH (NetLink, link, links)
        g_hash_table_insert(by_name, link->name, link);
    const Facts facts = {config, reports, by_name};

    wire_json_unref_and_set(&probes->uplinks, list_uplinks(probes, &facts));
    receive_beacons(probes);
    continue_round(probes, &facts);
}

static gboolean on_timer(gpointer user);

static void on_socket_opened(gpointer result, const GError *error, gpointer user)
{
    VnetProbes *probes = user;
    g_autofree int *socket = result;
    probes->opening = FALSE;

    if (socket) {
        probes->socket = *socket;
        (void)on_timer(probes);
        return;
    }
    (void)json_object_clear(probes->uplinks);
    report_unprobed(probes, error);
}

static gboolean has_spanning_network(const json_t *config)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(config))
        if (vnet_of(json).tag)
            return TRUE;
    return FALSE;
}

static gboolean on_timer(gpointer user)
{
    VnetProbes *probes = user;
    const Agent *agent = probes->agent;
    /* Without quorum, the nodes cannot tell each other of a new uplink. */
    if (probes->opening || store_state(agent->store) != STORE_WORKING)
        return G_SOURCE_CONTINUE;

    g_autoptr(json_t) config = vnet_config_read(agent->store);
    if (store_is_standalone(agent->store) || !has_spanning_network(config)) {
        io_close(&probes->socket);
        (void)json_object_clear(probes->uplinks);
        alarms_clear(agent->alarms, PROBLEM_UNPROBED, "vnets");
        end_round(probes);
        return G_SOURCE_CONTINUE;
    }

    if (probes->socket < 0) {
        probes->opening = TRUE;
        vnet_open_beacon_socket(agent, on_socket_opened, probes);
        return G_SOURCE_CONTINUE;
    }

    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(agent);
    probe_networks(probes, config, reports);
    return G_SOURCE_CONTINUE;
}

void vnet_probes_fill_report(const VnetProbes *probes, VnetReport *report)
{
    report->uplinks = probes->uplinks;
    report->faults = probes->faults;
}

VnetProbes *vnet_probes_new(Agent *agent)
{
    /* The others keep their verdict on this node across a restart of its agent. */
    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(agent);
    const VnetReport last = vnet_report_of(json_object_get(reports, agent->node));

    VnetProbes *probes = g_new(VnetProbes, 1);
    *probes = (VnetProbes){.agent = agent,
                           .tally = path_tally_new(agent),
                           .socket = -1,
                           .heard = json_object(),
                           .awaited = json_object(),
                           .uplinks = json_deep_copy(last.uplinks)};
    probes->timer = g_timeout_add_seconds(PATH_ROUND_SECONDS, on_timer, probes);
    return probes;
}

void vnet_probes_free(VnetProbes *probes)
{
    g_source_remove(probes->timer);
    io_close(&probes->socket);
    path_tally_free(probes->tally);
    json_decref(probes->heard);
    json_decref(probes->awaited);
    json_decref(probes->uplinks);
    json_decref(probes->faults);
    g_free(probes);
}
