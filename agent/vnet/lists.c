/* The listing methods for virtual networks. All data is from the store, so all nodes agree. */
#include "agent/cluster/cluster.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "agent/vnet/manager.h"
#include "backend/wire/params/vnet.h"
#include "backend/wire/values/ip/net_address.h"

/* Returns a new array of the member's distinct values in the rows, for a form's choices. */
static json_t *distinct_column_values(const json_t *rows, const char *member)
{
    g_autoptr(json_t) seen = json_object();
    json_t *words = json_array();
    JSON_EACH (row, rows)
        wire_set_boolean(seen, wire_get_string(row, member, ""), TRUE);

    JSON_MEMBERS (word, unused, seen)
        json_array_append_new(words, json_string(word));
    return words;
}

/* Adds `nodes`, {NAME: state}, and the `state` and `problem` of the node in the worst state. */
static void add_per_node_vnet_states(json_t *row, const Agent *agent, const json_t *reports,
                                     const char *name)
{
    static const char *const states[] = {"ok", "offline", "pending", "failed"};
    enum { OK, OFFLINE, PENDING, FAILED };
    guint64 revision = document_get_store_revision(agent->store, VNET_CONFIG_PATH);
    GHashTable *lost = cluster_manager_lost_nodes(agent->cluster);
    json_t *nodes = json_object();
    int worst = OK;

    JSON_MEMBERS (node, json, reports) {
        const VnetReport report = vnet_report_of(json);
        gboolean is_own = g_str_equal(node, agent->node);
        const char *problem = is_own ? vnet_manager_get_network_problem(agent->vnets, name)
                                     : wire_get_string(report.problems, name, NULL);
        if (!problem)
            problem = wire_get_string(report.faults, name, NULL);

        int state = (guint64)report.revision == revision ? OK : PENDING;
        if (!is_own && lost && g_hash_table_contains(lost, node))
            state = OFFLINE;
        else if (problem)
            state = FAILED;

        wire_set_nonempty_string(nodes, node, states[state]);
        if (state == FAILED && worst != FAILED)
            wire_set_string_printf(row, "problem", "%s: %s", node, problem);
        worst = MAX(worst, state == OFFLINE ? OK : state);
    }

    wire_set_nonempty_string(row, "state", states[worst]);
    json_object_set_new(row, "nodes", nodes);
}

static void serve_vnet_list(Request *request)
{
    const Agent *agent = request->agent;
    g_autoptr(json_t) config = vnet_config_read(agent->store),
                      reports = vnet_read_reports_of_all_nodes(agent);
    g_autoptr(json_t) mtus = vnet_compute_cluster_mtus(agent, config, NULL);
    g_autoptr(json_t) users =
        json_object_size(mtus)
            ? vnet_guests_by_bridge(vnet_manager_get_guest_tracker(agent->vnets))
            : NULL;

    json_t *rows = json_array();
    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        json_t *guests = json_object_get(users, name);
        json_t *row = json_pack("{s:s}", "vnet", name);
        (void)json_object_update_new(row, vnet_of_json(&vnet));
        (void)json_object_del(row, "id");
        (void)json_object_update_new(row,
                                     json_pack("{s:b,s:O,s:o}", "nat", vnet.nat, "guest_mtu",
                                               json_object_get(mtus, name), "guests",
                                               guests ? json_incref(guests) : json_array()));
        add_per_node_vnet_states(row, agent, reports, name);
        json_array_append_new(rows, row);
    }

    request_reply_with_result(request, json_pack("{s:o,s:{s:o}}", "vnets", rows, "offers",
                                                 "vnet", distinct_column_values(rows, "vnet")));
}

/* Returns the virtual network configuration. If `only` names an unknown network, fails the
 * request and returns NULL. */
static json_t *read_config_or_fail(Request *request, const char *only)
{
    GError *error = NULL;
    g_autoptr(json_t) config = vnet_config_read(request->agent->store);
    if (!only || vnet_find(config, only, &error))
        return g_steal_pointer(&config);
    request_fail(request, error);
    return NULL;
}

static void serve_vnet_addresses_list(Request *request)
{
    const char *only = vnet_addresses_params(request->params).vnet;
    g_autoptr(json_t) config = read_config_or_fail(request, only);
    if (!config)
        return;

    g_autoptr(json_t) hosts = vnet_list_guest_addresses(request->agent, config);
    json_t *rows = json_array();
    WIRE_EACH (vnet_host_of, host, hosts) {
        const Vnet vnet = vnet_of(vnet_find(config, host.vnet, NULL));
        if (only && !g_str_equal(only, host.vnet))
            continue;
        json_array_append_new(
            rows, json_pack("{s:s,s:s,s:s,s:O,s:s,s:O,s:b,s:o*}", "vnet", host.vnet, "address",
                            host.address, "mac", host.mac, "guest",
                            json_object_get(host.json, "id"), "name", host.name, "node",
                            json_object_get(host.json, "node"), "pending", host.pending, "dns",
                            vnet_has_node_gateway(&vnet) && !host.pending
                                ? json_sprintf("%s.%s" VNET_DOMAIN, host.name, host.vnet)
                                : NULL));
    }

    request_reply_with_result(request, json_pack("{s:o,s:{s:o}}", "addresses", rows, "offers",
                                                 "to", distinct_column_values(rows, "name")));
}

static gboolean port_forward_guest_is_in_vnet(const json_t *hosts, const VnetForward *forward)
{
    WIRE_EACH (vnet_host_of, host, hosts)
        if (host.guest == forward->guest && g_strcmp0(host.vnet, forward->vnet) == 0)
            return TRUE;
    return FALSE;
}

/* A node that has not reported yet is assumed to have the address. */
static gboolean node_lacks_address(const Agent *agent, const char *node, const char *address)
{
    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(agent);
    const json_t *addresses = json_object_get(json_object_get(reports, node), "addresses");
    return addresses && !net_address_in_array(address, addresses);
}

static void serve_list_port_forwards(Request *request)
{
    const char *only = vnet_forwards_params(request->params).vnet;
    g_autoptr(json_t) config = read_config_or_fail(request, only);
    if (!config)
        return;

    g_autoptr(json_t) hosts = vnet_list_guest_addresses(request->agent, config);
    json_t *rows = json_array();
    WIRE_EACH (vnet_forward_of, forward, vnet_get_port_forwards(config)) {
        g_autoptr(json_t) guest = vnet_lookup_guest_by_number(request->agent, forward.guest);
        if (!guest || (only && g_strcmp0(only, forward.vnet) != 0))
            continue;

        json_t *row = vnet_forward_of_json(&forward);
        (void)json_object_del(row, "asked");
        json_object_set(row, "guest", json_object_get(guest, "id"));
        json_object_set(row, "name", json_object_get(guest, "name"));
        json_object_set(row, "node", json_object_get(guest, "node"));

        const char *node = wire_get_string(guest, "node", "");
        if (forward.address && node_lacks_address(request->agent, node, forward.address))
            wire_set_string_printf(row, "problem", "%s does not have %s", node,
                                   forward.address);
        if (!port_forward_guest_is_in_vnet(hosts, &forward))
            wire_set_string_printf(row, "problem", "the guest has left %s", forward.vnet);
        json_array_append_new(rows, row);
    }

    request_reply_with_result(request, json_pack("{s:o}", "forwards", rows));
}

static void serve_vnet_zone_list(Request *request)
{
    g_autoptr(json_t) config = vnet_config_read(request->agent->store);
    json_t *rows = json_array();
    JSON_MEMBERS (zone, json, vnet_zones(config)) {
        const VnetZone settings = vnet_zone_of(json);
        json_t *row = json_pack("{s:s,s:[],s:[]}", "zone", zone, "vnets", "allow");
        (void)json_object_update_new(row, vnet_zone_of_json(&settings));
        (void)json_object_del(row, "id");
        (void)json_object_del(row, "implicit");

        JSON_MEMBERS (name, network, vnet_get_definitions(config))
            if (g_strcmp0(vnet_of(network).zone, zone) == 0)
                json_array_append_new(json_object_get(row, "vnets"), json_string(name));
        json_array_append_new(rows, row);
    }

    request_reply_with_result(request,
                              json_pack("{s:o,s:{s:o,s:o}}", "zones", rows, "offers", "zone",
                                        distinct_column_values(rows, "zone"), "other",
                                        distinct_column_values(rows, "zone")));
}

const HandlerRow handlers_vnet_lists[] = {
    {"vnet.list", serve_vnet_list},
    {"vnet.addresses", serve_vnet_addresses_list},
    {"vnet.forwards", serve_list_port_forwards},
    {"zone.list", serve_vnet_zone_list},
    {NULL, NULL},
};
