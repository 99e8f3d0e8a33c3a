/* firewall.check: follows the first packet of a connection from its sender to its receiver.
 *
 * The firewalls of guests and nodes are evaluated here (backend/firewall/policy.h). Each node
 * on the way simulates its own routing, NAT, zones and third-party filters (firewall.trace).
 * When the walk needs such an answer it stops, and starts again once the answer is there. */
#include "agent/firewall/methods.h"

#include "agent/cluster/nodes.h"
#include "agent/firewall/child.h"
#include "agent/firewall/firewall.h"
#include "agent/firewall/site.h"
#include "agent/guest/inventory/guests.h"
#include "agent/task/agent_call.h"
#include "agent/vnet/documents.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/firewall/apply.h"
#include "backend/firewall/sandbox.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/params/firewall.h"
#include "backend/wire/values/ip/net_address.h"

#include <net/if.h>
#include <string.h>

enum { STEPS_MAX = 32 /* stops a loop, as when two nodes forward a port to each other */ };
enum { TRACE_DEADLINE = 25000 /* ms */, VNET_WANTED_MARK = 0x00400000 /* vnet/rules.c */ };

/* Source or destination of the traced connection; an external address if target is unset. */
typedef struct {
    FirewallTarget target;
    char *iface, *address;
    const char *mac;      /* selects a guest's NIC, like iface; may be NULL */
    json_t *nic;          /* a guest's FirewallNic */
    gboolean names_iface; /* the user gave iface */
    gboolean is_guessed;  /* address is a placeholder */
} Endpoint;

static void packet_endpoint_clear(Endpoint *end)
{
    firewall_target_clear(&end->target);
    g_free(end->iface);
    g_free(end->address);
    json_decref(end->nic);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Endpoint, packet_endpoint_clear)

static gboolean is_node(const Endpoint *end)
{
    return end->target.id && end->target.scope == FIREWALL_NODE;
}

/* Returns the address family, or 0 if text is NULL or not a single address. */
static int address_family(const char *text)
{
    FirewallRange range;
    return text && !strpbrk(text, "/-") && firewall_range_parse(text, &range) ? range.family
                                                                              : 0;
}

/* ---- resolving source and destination ---- */

static gboolean resolve_packet_endpoint_nic(const Agent *agent, Endpoint *end,
                                            const char *field, GError **error)
{
    g_autoptr(GuestSpec) spec = firewall_load_spec_of_guest(agent->store, &end->target);
    g_autoptr(json_t) nics = json_array(),
                      allotted = firewall_vnet_addresses_by_guest(agent->store);
    g_autofree char *number = g_strdup_printf("%d", end->target.number);
    if (spec)
        firewall_list_guest_nics(nics, "", spec);
    else /* a new guest has no stored definition yet, so assume one NIC */
        json_array_append_new(nics, json_object());

    WIRE_EACH (firewall_nic, nic, nics) {
        if (end->iface && guest_nic_index(end->iface) != nic.index)
            continue;
        if (end->mac && g_ascii_strcasecmp(end->mac, WIRE_OR(nic, mac, end->mac)) != 0)
            continue;

        text_set_printf(&end->iface, "net%d", (int)nic.index);
        end->nic =
            firewall_nic_copy_with_leased_ips(nic.json, json_object_get(allotted, number));
        return TRUE;
    }

    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, field, "%s has no %s", end->target.id,
                           end->iface ? end->iface : "network card");
}

/* address: the IP address that the user gave for this endpoint, or NULL. */
static gboolean resolve_packet_endpoint(const Agent *agent, const char *field, const char *text,
                                        const char *address, Endpoint *end, GError **error)
{
    g_auto(GStrv) halves = g_strsplit(text, ":", 2);
    end->address = g_strdup(address ? address : address_family(text) ? text : NULL);
    if (address && !address_family(address))
        return wire_fail(error, WIRE_ERROR_PARAMS, "'%s' is not an IP address", address);
    if (address_family(text))
        return TRUE;

    if (!firewall_target_find(agent, halves[0], &end->target, error))
        return FALSE;
    end->iface = g_strdup(halves[1]);
    end->names_iface = halves[1] != NULL;
    if (end->target.scope == FIREWALL_CLUSTER)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                               "'%s' is not an address, a guest or a node", text);

    if (is_node(end))
        return TRUE;
    return resolve_packet_endpoint_nic(agent, end, field, error);
}

static void pick_address(Endpoint *end, const json_t *texts, int family)
{
    JSON_EACH (text, texts)
        if (!end->address && address_family(json_string_value(text)) == family)
            end->address = g_strdup(json_string_value(text));
}

static void resolve_guest_address(const Agent *agent, Endpoint *end, int family)
{
    const Guest *guest = end->nic ? guest_table_find(agent->guests, end->target.id) : NULL;
    g_autoptr(json_t) seen = wire_array_from_strv(guest ? guest->summary->addresses : NULL);
    pick_address(end, json_object_get(end->nic, "addresses"), family);
    pick_address(end, seen, family);
}

/* Other nodes are assumed to have the same interfaces as this one. */
static void resolve_node_address(const Agent *agent, Endpoint *end, const Endpoint *other,
                                 int family)
{
    g_autofree char *iface = NULL, *own = NULL;
    if (!is_node(end))
        return;

    g_autoptr(json_t) node = cluster_nodes_read_document(agent->store, end->target.name);
    const char *bridge = firewall_nic(other->nic).bridge;
    firewall_find_route_source_address(agent, other->address, family, &iface, &own);

    if (!end->address && g_str_equal(end->target.name, agent->node))
        end->address = g_steal_pointer(&own);
    pick_address(end, json_object_get(node, "addresses"), family);

    if (!end->iface)
        end->iface = g_strdup(
            bridge && g_str_equal(other->target.node, end->target.name) ? bridge : iface);
}

static gboolean resolve_packet_address(Endpoint *end, int family, const char *option,
                                       FirewallRange *range, json_t *remarks, GError **error)
{
    if (!end->address) {
        end->is_guessed = TRUE;
        end->address = g_strdup(family == 4 ? "192.0.2.1" : "2001:db8::1");
        wire_array_add_printf(remarks,
                              "no address of %s is known, so %s is assumed: give one with --%s",
                              end->target.id, end->address, option);
    }
    if (firewall_range_parse(end->address, range) && range->family == family)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARAMS, "%s is not an IPv%d address, as the others are",
                     end->address, family);
}

/* ---- building the test packet ---- */

static gboolean parse_protocol_and_port(const char *text, FirewallPacket *packet,
                                        GError **error)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    int protocol = packet->protocol = firewall_protocol_number(halves[0]);
    g_autoptr(GArray) ports = halves[1] && firewall_protocol_has_ports(protocol)
                                  ? firewall_ports_parse(halves[1])
                                  : NULL;
    packet->sport = FIREWALL_CLIENT_PORT;
    packet->dport = ports ? (int)g_array_index(ports, FirewallPorts, 0).first : FIREWALL_ANY;

    gboolean ok;
    if (firewall_protocol_is_icmp(protocol))
        ok = firewall_icmp_parse(protocol, halves[1] ? halves[1] : "echo-request",
                                 &packet->dport, &packet->icmp_code);
    else if (firewall_protocol_has_ports(protocol))
        ok = ports && !strpbrk(halves[1], ",:");
    else
        ok = protocol != FIREWALL_ANY && !halves[1];
    packet->icmp_code = MAX(packet->icmp_code, 0);

    if (!ok)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "service",
                               "'%s' is not a service such as tcp/22, udp/domain or "
                               "icmp/echo-request",
                               text);
    return TRUE;
}

/* ---- recording the packet's path ---- */

typedef struct {
    Request *request;
    json_t *paths; /* serialized Query -> its FirewallPath, or an error message */
    char *query;   /* the next Query to send to a node, serialized; or NULL */
} Check;

#define QUERY(X) X(STRING, socket) X(STRING, node) X(JSON, probe)
WIRE_STRUCT(Query, query_of, QUERY)

typedef struct {
    const Agent *agent;
    const FirewallFile *cluster;
    FirewallSite site;
    FirewallPacket packet;
    json_t *steps;
    json_t *deciding; /* the entry of `steps` that gives the verdict: the last that filters,
                         else the first */
    Check *check;
    json_t *remarks;
    const json_t *config, *hosts; /* of the virtual networks */
    const Endpoint *from, *to;
    const char *source, *dest; /* the packet's current addresses */
} PacketTrace;

/* Appends a step to the trace, and returns whether the packet passes. If step is NULL, there is
 * no filter at `at`, and reason says why. */
static gboolean record_trace_step(PacketTrace *trace, const char *at,
                                  FirewallDirection direction, const FirewallStep *step,
                                  const char *reason)
{
    const FirewallOrigin *origin = step ? step->origin : NULL;
    const FirewallVerdict verdict = step ? step->verdict : FIREWALL_ACCEPT;
    const char *target = origin && *origin->target ? origin->target : at;
    json_t *position = origin && origin->position >= 0 ? json_integer(origin->position) : NULL;

    json_array_append_new(trace->steps,
                          json_pack("{s:s,s:s,s:s,s:s,s:o?,s:s}", "at", at, "direction",
                                    firewall_direction_name(direction), "verdict",
                                    firewall_verdict_name(verdict), "target", target, "pos",
                                    position, "rule", origin ? origin->text : reason));

    if (step || !trace->deciding)
        trace->deciding = json_array_get(trace->steps, json_array_size(trace->steps) - 1);
    return verdict == FIREWALL_ACCEPT;
}

static gboolean trace_node_firewall(PacketTrace *trace, const char *node, const char *iface,
                                    FirewallDirection direction)
{
    g_autofree char *at = g_strconcat("node/", node, NULL);
    g_autoptr(FirewallFile) host = firewall_read_host_file(
        trace->agent->store, firewall_unconfirmed_change(trace->agent->firewall), node);
    trace->site.node = node;
    trace->packet.iface = iface;
    g_autoptr(FirewallPolicy) policy = firewall_policy_new(&trace->site, trace->cluster, host);
    return record_trace_step(
        trace, at, direction, firewall_chain_evaluate(policy->node[direction], &trace->packet),
        policy->node[FIREWALL_IN] ? "no FORWARD rules" : "its firewall is off");
}

static gboolean trace_endpoint_firewall(PacketTrace *trace, const Endpoint *end,
                                        FirewallDirection direction)
{
    if (!end->nic)
        return !is_node(end) ||
               trace_node_firewall(trace, end->target.name, end->iface, direction);

    g_autoptr(FirewallFile) file =
        firewall_read_file(trace->agent->store, NULL, end->target.path, FIREWALL_GUEST);
    const FirewallNic nic = firewall_nic(end->nic);
    if (!firewall_guest_is_on(trace->cluster, file) || nic.exempt)
        return record_trace_step(trace, end->target.id, direction, NULL,
                                 nic.exempt ? "its NIC has no_firewall"
                                            : "its firewall is off");

    g_autoptr(FirewallPolicy) policy = firewall_policy_new(&trace->site, trace->cluster, NULL);
    const FirewallPort port = firewall_policy_add_guest_nic(
        policy, firewall_policy_add_guest(policy, end->target.id, file), &nic);
    trace->packet.iface = end->iface;
    const FirewallStep *step = firewall_chain_evaluate(port.chains[direction], &trace->packet);

    if (direction == FIREWALL_IN && step && step->verdict == FIREWALL_REJECT)
        json_array_append_new(trace->remarks, json_string(FIREWALL_NO_ANSWER));
    return record_trace_step(trace, end->target.id, direction, step, "");
}

/* ---- the nodes' simulations ---- */

/* Adds a trace step in which a filter other than the firewall drops the packet. Returns
 * FALSE. */
static gboolean trace_record_non_firewall_drop(PacketTrace *trace, const char *node,
                                               FirewallDirection direction,
                                               const FirewallPath *path)
{
    g_autofree char *at = g_strconcat("node/", node, NULL);
    const char *reason = g_str_equal(path->filter, FIREWALL_ROUTING)
                             ? "the node has no route for it, or does not forward packets"
                         : path->rule ? path->rule
                                      : vnet_explain_dropped_packet((guint32)path->mark);
    const FirewallOrigin origin = {path->filter, FIREWALL_ANY,
                                   reason ? reason
                                          : "the node accepts nothing from that network"};
    return record_trace_step(
        trace, at, direction,
        &(FirewallStep){&origin, .verdict = path->rejected ? FIREWALL_REJECT : FIREWALL_DROP},
        NULL);
}

static gboolean trace_record_vnet_isolation_drop(PacketTrace *trace, const char *node,
                                                 const char *reason)
{
    return trace_record_non_firewall_drop(
        trace, node, FIREWALL_FORWARD,
        &(FirewallPath){.filter = FIREWALL_VNET, .rule = reason});
}

/* Returns the node's simulation of the packet's route; empty while pending or unavailable. */
static FirewallPath simulate_routing(const PacketTrace *trace, const char *node, const char *in,
                                     gboolean bridged)
{
    const FirewallPacket *packet = &trace->packet;
    g_autoptr(json_t) probe = firewall_probe_of_json(
        &(FirewallProbe){in, bridged, trace->source, trace->dest, packet->protocol,
                         MAX(packet->dport, 0), packet->icmp_code});
    g_autoptr(json_t) query =
        query_of_json(&(Query){trace->agent->config->socket,
                               g_str_equal(node, trace->agent->node) ? NULL : node, probe});

    g_autofree char *key = json_dumps(query, JSON_COMPACT);
    const json_t *answer = json_object_get(trace->check->paths, key);
    if (!answer && !trace->check->query)
        trace->check->query = g_steal_pointer(&key);

    const FirewallPath path = firewall_path(json_is_string(answer) ? NULL : answer);
    g_autofree char *remark = NULL;
    if (json_is_string(answer))
        remark = g_strdup_printf(
            "the routing, NAT, zones and third-party filters of %s were not checked: %s", node,
            json_string_value(answer));
    else if (path.policy_routing && !bridged)
        remark = g_strdup_printf("the policy routing of %s was not checked: see 'ip rule' "
                                 "there, and 'gantry vnet ls'",
                                 node);
    if (remark && !wire_array_has(trace->remarks, remark))
        wire_array_add(trace->remarks, remark);
    return path;
}

/* With br_netfilter, other programs' FORWARD rules also see bridged packets. */
static gboolean trace_bridge_filters(PacketTrace *trace, const Endpoint *guest)
{
    const char *bridge = firewall_nic(guest->nic).bridge;
    const FirewallPath path = bridge ? simulate_routing(trace, guest->target.node, bridge, TRUE)
                                     : firewall_path(NULL);
    return !firewall_is_blocked_by_third_party(&path) ||
           trace_record_non_firewall_drop(trace, guest->target.node, FIREWALL_FORWARD, &path);
}

static char *find_receiving_node(const PacketTrace *trace);

/* Returns the interface that the node's firewall sees. Call it before the trace follows DNAT.
 */
static const char *find_filtered_interface(const PacketTrace *trace, const char *node,
                                           const FirewallPath *path)
{
    if (path->in)
        return path->in;
    if (trace->from->names_iface)
        return trace->from->iface;
    if (net_address_equal(path->dest, trace->dest))
        return path->out;

    /* The output hook keeps the interface of the route from before DNAT. */
    g_autofree char *receiver = find_receiving_node(trace);
    return g_strcmp0(receiver, node) == 0 ? "lo" : path->out;
}

/* Follows the packet through a node. Its firewall sees the packet between DNAT and SNAT. */
static gboolean trace_packet_through_node(PacketTrace *trace, const char *node,
                                          const FirewallPath *path)
{
    FirewallDirection direction = !path->in   ? FIREWALL_OUT
                                  : path->out ? FIREWALL_FORWARD
                                              : FIREWALL_IN;
    g_autofree char *at = g_strconcat("node/", node, NULL);
    const char *iface = find_filtered_interface(trace, node, path);

    if (!net_address_equal(path->dest, trace->dest)) {
        g_autofree char *text =
            g_strdup_printf("forwarded to %s port %d", path->dest, (int)path->port);
        (void)record_trace_step(trace, at, direction, NULL, text);
        trace->dest = path->dest;
        trace->packet.dport = (int)path->port;
        (void)firewall_range_parse(trace->dest, &trace->packet.dest);
    }

    if (path->filter && !firewall_is_blocked_by_third_party(path))
        return trace_record_non_firewall_drop(trace, node, direction, path);

    if (path->mark & VNET_WANTED_MARK)
        (void)record_trace_step(trace, at, direction, NULL, "a service of a virtual network");
    else if (!trace_node_firewall(trace, node, iface, direction))
        return FALSE;
    if (path->filter)
        return trace_record_non_firewall_drop(trace, node, direction, path);

    if (!net_address_equal(path->source, trace->source)) {
        g_autofree char *text = g_strdup_printf("masqueraded as %s", path->source);
        (void)record_trace_step(trace, at, direction, NULL, text);
        trace->source = path->source;
        (void)firewall_range_parse(trace->source, &trace->packet.source);
    }
    return TRUE;
}

/* ---- virtual networks ---- */

/* Returns the bridge's virtual network if the nodes are its gateway, else an empty Vnet. */
static Vnet find_vnet_with_node_gateway(const PacketTrace *trace, const char *bridge)
{
    const Vnet vnet = vnet_of(json_object_get(vnet_get_definitions(trace->config), bridge));
    return vnet_has_node_gateway(&vnet) ? vnet : vnet_of(NULL);
}

/* Returns the virtual network that contains the destination address. Searches `zone` or, if
 * zone is NULL, the networks that the nodes have a route to. */
static const char *find_dest_network(const PacketTrace *trace, const char *zone)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(trace->config)) {
        const Vnet vnet = find_vnet_with_node_gateway(trace, name);
        if (vnet_contains_address(&vnet, trace->dest) &&
            (zone ? vnet_is_in_zone(&vnet, zone)
                  : vnet_is_routed_by_node(trace->config, &vnet)))
            return name;
    }
    return NULL;
}

static const json_t *find_dest_host(const PacketTrace *trace, const char *network)
{
    WIRE_EACH (vnet_host_of, host, trace->hosts)
        if (g_strcmp0(host.vnet, network) == 0 && net_address_equal(host.address, trace->dest))
            return host.json;
    return NULL;
}

/* Delivers a packet that has entered a virtual network on that node. */
static gboolean trace_packet_to_vnet_guest(PacketTrace *trace, const char *node,
                                           const char *network)
{
    const Vnet vnet = find_vnet_with_node_gateway(trace, network);
    const json_t *host = find_dest_host(trace, network);
    g_auto(Endpoint) found = {.mac = vnet_host_of(host).mac};
    const Endpoint *to = trace->to->nic ? trace->to : &found;
    if (!to->nic &&
        !(host && resolve_packet_endpoint(trace->agent, "to", wire_get_string(host, "id", ""),
                                          NULL, &found, NULL)))
        return TRUE;

    gboolean is_here = g_strcmp0(to->target.node, node) == 0;
    const FirewallNic nic = firewall_nic(to->nic);
    if (g_strcmp0(WIRE_OR(nic, bridge, network), network) != 0)
        return trace_record_vnet_isolation_drop(trace, node,
                                                "that address leads into another network");
    if (!is_here &&
        (!vnet.tag ||
         !find_vnet_with_node_gateway(trace, firewall_nic(trace->from->nic).bridge).tag))
        return trace_record_vnet_isolation_drop(
            trace, node,
            "the guest is on another node, and only networks that span the "
            "cluster reach each other there");

    const gboolean is_direct = is_here && vnet_is_in_zone(&vnet, VNET_DEFAULT_ZONE);
    if (!is_direct && !trace_bridge_filters(trace, to))
        return FALSE;
    return trace_endpoint_firewall(trace, to, FIREWALL_IN);
}

/* ---- following the packet ---- */

/* Returns the node that receives the packet from the physical network, to keep or to route it;
 * or NULL. The caller frees the name. */
static char *find_receiving_node(const PacketTrace *trace)
{
    const Endpoint *to = trace->to;
    if (to->target.id) {
        if (is_node(to))
            return g_strdup(to->target.name);
        const Vnet vnet = find_vnet_with_node_gateway(trace, firewall_nic(to->nic).bridge);
        return vnet.id ? g_strdup(to->target.node) : NULL;
    }

    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(trace->agent);
    json_object_set_new(reports, trace->agent->node,
                        json_pack("{s:o}", "addresses", vnet_local_addresses()));
    JSON_MEMBERS (node, report, reports)
        JSON_EACH (address, json_object_get(report, "addresses"))
            if (net_address_equal(json_string_value(address), trace->dest))
                return g_strdup(node);

    return g_strdup(
        wire_get_string(find_dest_host(trace, find_dest_network(trace, NULL)), "node", NULL));
}

/* Follows a packet that a node receives on `in`, or sends if that is NULL, to its receiver. */
static gboolean trace_routed_packet(PacketTrace *trace, const char *node, const char *in)
{
    const Endpoint *to = trace->to;
    const FirewallPath path =
        to->is_guessed ? firewall_path(NULL) : simulate_routing(trace, node, in, FALSE);
    if (!path.dest || !path.source) {
        if (!in && !trace_endpoint_firewall(trace, trace->from, FIREWALL_OUT))
            return FALSE;
        return trace_endpoint_firewall(trace, to, FIREWALL_IN);
    }

    if (!trace_packet_through_node(trace, node, &path))
        return FALSE;
    if (!path.out || g_str_equal(path.out, "lo"))
        return TRUE;

    const char *network = find_dest_network(trace, NULL);
    if (network)
        return trace_packet_to_vnet_guest(trace, node, network);

    g_autofree char *next = find_receiving_node(trace);
    if (g_strcmp0(next, node) == 0 && is_node(to))
        return TRUE; /* a port forward by another program leads to this node */
    if (next && !g_str_equal(next, node) && json_array_size(trace->steps) < STEPS_MAX)
        return trace_routed_packet(
            trace, next, to->names_iface && is_node(to) ? to->iface : FIREWALL_UPLINK);

    gboolean is_direct = g_strcmp0(to->target.node, node) == 0 &&
                         g_strcmp0(firewall_nic(to->nic).bridge, path.out) == 0;
    if (!is_direct && !trace_bridge_filters(trace, to))
        return FALSE;
    return trace_endpoint_firewall(trace, to, FIREWALL_IN);
}

static gboolean trace_vnet_egress(PacketTrace *trace, const char *name, const Vnet *vnet)
{
    const VnetPlan plan = {.config = trace->config};
    const VnetTransit transit = vnet_derive_node_to_router_link(&plan, vnet->zone);
    const char *node = trace->from->target.node,
               *network = find_dest_network(trace, vnet->zone);
    VnetFamily family = vnet_ip_family_of(trace->dest);
    const char *subnet = vnet_subnet(vnet, family);
    gboolean is_neighbour = subnet_contains_host_address(subnet, trace->dest) &&
                            !vnet_is_routed_address(vnet, trace->source) &&
                            !net_address_equal(trace->dest, vnet_gateway(vnet, family));

    if (!is_neighbour && vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE))
        return trace_routed_packet(trace, node, name);

    if (!trace_bridge_filters(trace, trace->from))
        return FALSE;
    if (network)
        return trace_packet_to_vnet_guest(trace, node, network);
    if (vnet_is_routed_by_node(trace->config, vnet))
        return trace_routed_packet(trace, node, transit.link);
    return trace_record_vnet_isolation_drop(
        trace, node, "the network reaches only its own zone (see vnet set --nat, zone allow)");
}

/* Follows a packet out of its sending guest. If the kernel tracks bridged connections only
 * through br_netfilter, the node's port forwards apply before the guest's firewall rules. */
static gboolean trace_guest_egress(PacketTrace *trace)
{
    const Endpoint *from = trace->from;
    const char *bridge = firewall_nic(from->nic).bridge;
    const FirewallPacket sent = trace->packet;
    g_autofree char *node = find_receiving_node(trace);
    const gboolean may_forward = bridge && !trace->to->nic &&
                                 (g_strcmp0(node, from->target.node) == 0 ||
                                  find_dest_network(trace, VNET_DEFAULT_ZONE));
    const FirewallPath path = may_forward
                                  ? simulate_routing(trace, from->target.node, bridge, FALSE)
                                  : firewall_path(NULL);

    if (path.dest && g_strcmp0(path.tracking, "br_netfilter") == 0) {
        trace->packet.dport = (int)path.port;
        (void)firewall_range_parse(path.dest, &trace->packet.dest);
    }

    const gboolean passes = trace_endpoint_firewall(trace, from, FIREWALL_OUT);
    trace->packet = sent;
    return passes;
}

/* routed: the user states that this node routes between two non-virtual networks. */
static gboolean follow_packet_path(PacketTrace *trace, gboolean routed)
{
    const Endpoint *from = trace->from, *to = trace->to;
    const char *bridge = firewall_nic(from->nic).bridge;
    const Vnet first = find_vnet_with_node_gateway(trace, bridge),
               last = find_vnet_with_node_gateway(trace, firewall_nic(to->nic).bridge);

    if (from->nic && !trace_guest_egress(trace))
        return FALSE;
    if (last.id && !vnet_is_routed_by_node(trace->config, &last) &&
        !vnet_is_in_zone(&first, last.zone))
        return trace_record_vnet_isolation_drop(
            trace, to->target.node,
            "the receiver's network is reachable only from its own zone (see zone allow)");

    if (is_node(from))
        return trace_routed_packet(trace, from->target.name, NULL);
    if (first.id)
        return trace_vnet_egress(trace, bridge, &first);

    g_autofree char *node = find_receiving_node(trace);
    if (!node) {
        if (routed) {
            if (!trace_node_firewall(trace, trace->agent->node, bridge, FIREWALL_FORWARD))
                return FALSE;
        } else if (!trace_bridge_filters(trace, from) || !trace_bridge_filters(trace, to)) {
            return FALSE;
        }
        return trace_endpoint_firewall(trace, to, FIREWALL_IN);
    }

    gboolean is_direct = bridge && g_strcmp0(from->target.node, node) == 0;
    if (!is_direct && !trace_bridge_filters(trace, from))
        return FALSE;
    if (to->names_iface && is_node(to))
        return trace_routed_packet(trace, node, to->iface);
    return trace_routed_packet(trace, node, is_direct ? bridge : FIREWALL_UPLINK);
}

static json_t *trace_requested_packet(Check *check, GError **error)
{
    const FirewallCheckParams params = firewall_check_params(check->request->params);
    const Agent *agent = check->request->agent;
    g_autoptr(json_t) config = vnet_config_read(agent->store),
                      hosts = vnet_list_guest_addresses(agent, config);
    g_auto(Endpoint) from = {0}, to = {0};
    g_autoptr(json_t) site = firewall_read_node_networks(agent), steps = json_array(),
                      remarks = json_array();
    g_autoptr(FirewallFile) cluster =
        firewall_read_file(agent->store, firewall_unconfirmed_change(agent->firewall),
                           FIREWALL_CLUSTER_PATH, FIREWALL_CLUSTER);
    PacketTrace trace = {agent,
                         cluster,
                         firewall_site(site),
                         .steps = steps,
                         .check = check,
                         .remarks = remarks,
                         .config = config,
                         .hosts = hosts,
                         .from = &from,
                         .to = &to};

    if (!parse_protocol_and_port(params.service, &trace.packet, error))
        return NULL;
    if (!resolve_packet_endpoint(agent, "from", params.from, params.source, &from, error))
        return NULL;
    if (!resolve_packet_endpoint(agent, "to", params.to, params.dest, &to, error))
        return NULL;

    firewall_target_warn_of_namesakes(check->request, params.from, &from.target);
    firewall_target_warn_of_namesakes(check->request, params.to, &to.target);

    int family = address_family(from.address ? from.address : to.address);
    if (!family || firewall_protocol_is_icmp(trace.packet.protocol))
        family = trace.packet.protocol == IPPROTO_ICMPV6 ? 6 : 4;
    resolve_guest_address(agent, &from, family);
    resolve_guest_address(agent, &to, family);
    resolve_node_address(agent, &from, &to, family);
    resolve_node_address(agent, &to, &from, family);

    if (!resolve_packet_address(&from, family, "source", &trace.packet.source, remarks, error))
        return NULL;
    if (!resolve_packet_address(&to, family, "dest", &trace.packet.dest, remarks, error))
        return NULL;

    trace.source = from.address;
    trace.dest = to.address;
    (void)follow_packet_path(&trace, params.routed);
    if (!trace.deciding)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "to",
                                    "the source or destination must be a guest or a node; "
                                    "--source and --dest give its address");

    json_t *answer =
        json_pack("{s:s,s:s,s:O}", "source", from.address, "dest", to.address, "steps", steps);
    (void)json_object_update(answer, trace.deciding);
    json_object_set(answer, "remarks", remarks);
    return answer;
}

/* ---- request handlers ---- */

static gpointer call_firewall_trace_on_node(gpointer json, GError **error)
{
    const Query query = query_of(json);
    return agent_call_node(query.socket, query.node, "firewall.trace",
                           json_deep_copy(query.probe), error);
}

static void advance_packet_trace(Check *check);

static void on_packet_simulated(gpointer path, const GError *error, gpointer user)
{
    Check *check = user;
    json_object_set_new(check->paths, check->query,
                        path ? path : wire_json_string_new(error->message));
    g_clear_pointer(&check->query, g_free);
    advance_packet_trace(check);
}

static void advance_packet_trace(Check *check)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) answer = trace_requested_packet(check, &error);
    if (check->query) {
        worker_submit_json_in_out(check->request->agent->workers, "the simulation of a packet",
                                  TRACE_DEADLINE, call_firewall_trace_on_node,
                                  json_loads(check->query, 0, NULL), on_packet_simulated,
                                  check);
        return;
    }

    request_finish(check->request, g_steal_pointer(&answer), g_steal_pointer(&error));
    json_decref(check->paths);
    g_free(check);
}

void firewall_serve_check(Request *request)
{
    advance_packet_trace(g_memdup2(&(Check){request, json_object()}, sizeof(Check)));
}

static void on_packet_traced(gpointer path, const GError *error, gpointer user)
{
    Request *request = user;
    g_autoptr(json_t) status = firewall_status(request->agent->firewall);
    (void)json_object_set(path, "tracking", json_object_get(status, "tracking"));
    request_finish_with_worker_result(path, error, request);
}

void firewall_serve_trace(Request *request)
{
    FirewallProbe probe = firewall_probe_of(request->params);
    g_autofree char *iface = NULL, *own = NULL;
    int family = address_family(probe.source);
    if (!family || family != address_family(probe.dest)) {
        request_refuse(request, WIRE_ERROR_PARAMS, "dest",
                       "source and dest must be IP addresses of the same family");
        return;
    }

    if (g_strcmp0(probe.in, FIREWALL_UPLINK) == 0)
        firewall_find_route_source_address(request->agent, probe.source, family, &iface, &own);
    if (iface)
        probe.in = iface;

    if (probe.in && *probe.in && (strchr(probe.in, ':') || !if_nametoindex(probe.in)))
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "in", "the node has no interface %s",
                       probe.in);
    else
        firewall_call_helper_async(request->agent, "trace", firewall_probe_of_json(&probe),
                                   on_packet_traced, request);
}
