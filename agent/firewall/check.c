/* firewall.check: traces one packet through the chains that the kernel has
 * (backend/firewall/policy.h), first the sender's and then the receiver's. */
#include "agent/firewall/methods.h"

#include "agent/cluster/nodes.h"
#include "agent/firewall/firewall.h"
#include "agent/firewall/site.h"
#include "agent/guest/inventory/guests.h"
#include "backend/base/error.h"
#include "backend/firewall/apply.h"
#include "backend/wire/message.h"
#include "backend/wire/params/firewall.h"

#include <string.h>

/* One end of the connection. Without a target it is an external address. */
typedef struct {
    FirewallTarget target;
    char *iface, *address;
    json_t *nic; /* of a guest: a FirewallNic */
} Endpoint;

static void end_clear(Endpoint *end)
{
    firewall_target_clear(&end->target);
    g_free(end->iface);
    g_free(end->address);
    json_decref(end->nic);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Endpoint, end_clear)

static gboolean is_node(const Endpoint *end)
{
    return end->target.id && end->target.scope == FIREWALL_NODE;
}

/* Returns the address family, or 0 if text is NULL or not a single address. */
static int family_of(const char *text)
{
    FirewallRange range;
    return text && !strpbrk(text, "/-") && firewall_range_parse(text, &range) ? range.family
                                                                              : 0;
}

/* ---- the endpoints ---- */

static gboolean find_nic(const Agent *agent, Endpoint *end, const char *field, GError **error)
{
    g_autoptr(GuestSpec) spec = firewall_guest_spec(agent->store, &end->target);
    g_autoptr(json_t) nics = json_array(),
                      allotted = firewall_allocated_addresses(agent->store);
    g_autofree char *number = g_strdup_printf("%d", end->target.number);
    if (spec)
        firewall_add_nics(nics, "", spec);
    else /* a new guest without a stored definition yet */
        json_array_append_new(nics, json_object());
    JSON_EACH (nic, nics) {
        if (end->iface && guest_nic_index(end->iface) != firewall_nic(nic).index)
            continue;
        g_free(end->iface);
        end->iface = g_strdup_printf("net%d", (int)firewall_nic(nic).index);
        end->nic = firewall_nic_with_allotted(nic, json_object_get(allotted, number));
        return TRUE;
    }
    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, field, "%s has no %s", end->target.id,
                           end->iface ? end->iface : "network card");
}

/* address is the one given explicitly for this end, or NULL. */
static gboolean resolve_endpoint(const Agent *agent, const char *field, const char *text,
                                 const char *address, Endpoint *end, GError **error)
{
    g_auto(GStrv) halves = g_strsplit(text, ":", 2);
    end->address = g_strdup(address ? address : family_of(text) ? text : NULL);
    if (address && !family_of(address))
        return wire_fail(error, WIRE_ERROR_PARAMS, "'%s' is not an IP address", address);
    if (family_of(text))
        return TRUE;
    if (!firewall_target_find(agent, halves[0], &end->target, error))
        return FALSE;
    end->iface = g_strdup(halves[1]);
    if (end->target.scope == FIREWALL_CLUSTER)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                               "'%s' is not an address, a guest or a node", text);
    return is_node(end) || find_nic(agent, end, field, error);
}

static void pick_address(Endpoint *end, const json_t *texts, int family)
{
    JSON_EACH (text, texts)
        if (!end->address && family_of(json_string_value(text)) == family)
            end->address = g_strdup(json_string_value(text));
}

static void resolve_guest_address(const Agent *agent, Endpoint *end, int family)
{
    const Guest *guest = end->nic ? guest_table_find(agent->guests, end->target.id) : NULL;
    g_autoptr(json_t) seen = wire_array_of(guest ? guest->summary->addresses : NULL);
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
    g_autoptr(json_t) node = cluster_nodes_find(agent->store, end->target.name);
    const char *bridge = firewall_nic(other->nic).bridge;
    firewall_site_facing(agent, other->address, family, &iface, &own);
    if (!end->address && g_str_equal(end->target.name, agent->node))
        end->address = g_steal_pointer(&own);
    pick_address(end, json_object_get(node, "addresses"), family);
    if (!end->iface)
        end->iface = g_strdup(
            bridge && g_str_equal(other->target.node, end->target.name) ? bridge : iface);
}

static gboolean put_address(Endpoint *end, int family, const char *option, FirewallRange *range,
                            json_t *remarks, GError **error)
{
    if (!end->address) {
        end->address = g_strdup(family == 4 ? "192.0.2.1" : "2001:db8::1");
        json_array_append_new(remarks,
                              json_sprintf("no address of %s is known, so %s stands in for "
                                           "it: give one with --%s",
                                           end->target.id, end->address, option));
    }
    return (firewall_range_parse(end->address, range) && range->family == family) ||
           wire_fail(error, WIRE_ERROR_PARAMS, "%s is not an IPv%d address, as the others are",
                     end->address, family);
}

/* ---- the packet ---- */

static gboolean read_service(const char *text, FirewallPacket *packet, GError **error)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    int protocol = packet->protocol = firewall_protocol_number(halves[0]);
    g_autoptr(GArray) ports = halves[1] && firewall_protocol_has_ports(protocol)
                                  ? firewall_ports_parse(halves[1])
                                  : NULL;
    packet->sport = FIREWALL_CLIENT_PORT;
    packet->dport = ports ? (int)g_array_index(ports, FirewallPorts, 0).first : FIREWALL_ANY;
    gboolean good = firewall_protocol_is_icmp(protocol)
                        ? firewall_icmp_parse(protocol, halves[1] ? halves[1] : "echo-request",
                                              &packet->dport, &packet->icmp_code)
                    : firewall_protocol_has_ports(protocol)
                        ? ports && !strpbrk(halves[1], ",:")
                        : protocol != FIREWALL_ANY && !halves[1];
    packet->icmp_code = MAX(packet->icmp_code, 0);
    return good || wire_fail_field(error, WIRE_ERROR_PARAMS, "service",
                                   "'%s' is not a service such as tcp/22, udp/domain or "
                                   "icmp/echo-request",
                                   text);
}

/* ---- the path ---- */

typedef struct {
    const Agent *agent;
    const FirewallFile *cluster;
    FirewallSite site;
    FirewallPacket packet;
    json_t *steps;
    json_t *deciding; /* the last step that filters, else the first */
    gboolean rejects_incoming;
} PacketTrace;

/* If step is NULL, nothing filters there and reason says why. Returns whether the packet
 * passes. */
static gboolean add_step(PacketTrace *walk, const char *at, FirewallDirection direction,
                         const FirewallStep *step, const char *reason)
{
    const FirewallOrigin *origin = step ? step->origin : NULL;
    json_array_append_new(
        walk->steps,
        json_pack("{s:s,s:s,s:s,s:s,s:o?,s:s}", "at", at, "direction",
                  firewall_direction_name(direction), "verdict",
                  firewall_verdict_name(step ? step->verdict : FIREWALL_ACCEPT), "target",
                  origin && *origin->target ? origin->target : at, "pos",
                  origin && origin->position >= 0 ? json_integer(origin->position) : NULL,
                  "rule", origin ? origin->text : reason));
    walk->rejects_incoming =
        direction == FIREWALL_IN && step && step->verdict == FIREWALL_REJECT;
    if (step || !walk->deciding)
        walk->deciding = json_array_get(walk->steps, json_array_size(walk->steps) - 1);
    return !step || step->verdict == FIREWALL_ACCEPT;
}

static gboolean trace_node(PacketTrace *walk, const char *node, const char *iface,
                           FirewallDirection direction)
{
    g_autofree char *path = firewall_node_path(node), *at = g_strconcat("node/", node, NULL);
    g_autoptr(FirewallFile) host = firewall_file(
        walk->agent->store, firewall_open_trial(walk->agent->firewall), path, FIREWALL_NODE);
    walk->site.node = node;
    walk->packet.iface = iface;
    g_autoptr(FirewallPolicy) policy = firewall_policy_new(&walk->site, walk->cluster, host);
    return add_step(walk, at, direction,
                    firewall_chain_decide(policy->node[direction], &walk->packet),
                    policy->node[FIREWALL_IN] ? "no FORWARD rules" : "its firewall is off");
}

static gboolean trace_endpoint(PacketTrace *walk, const Endpoint *end,
                               FirewallDirection direction)
{
    if (!end->nic)
        return !is_node(end) || trace_node(walk, end->target.name, end->iface, direction);
    g_autoptr(FirewallFile) file =
        firewall_file(walk->agent->store, NULL, end->target.path, FIREWALL_GUEST);
    const FirewallNic nic = firewall_nic(end->nic);
    if (!firewall_guest_is_on(walk->cluster, file) || nic.exempt)
        return add_step(walk, end->target.id, direction, NULL,
                        nic.exempt ? "its NIC has no_firewall" : "its firewall is off");
    g_autoptr(FirewallPolicy) policy = firewall_policy_new(&walk->site, walk->cluster, NULL);
    const FirewallPort port = firewall_policy_add_port(
        policy, firewall_policy_add_guest(policy, end->target.id, file), &nic);
    walk->packet.iface = end->iface;
    return add_step(walk, end->target.id, direction,
                    firewall_chain_decide(port.chains[direction], &walk->packet), "");
}

static json_t *trace_between(PacketTrace *walk, const Endpoint *from, const Endpoint *to,
                             gboolean routed)
{
    if (trace_endpoint(walk, from, FIREWALL_OUT) &&
        (!routed ||
         trace_node(walk, walk->agent->node, firewall_nic(from->nic).bridge, FIREWALL_FORWARD)))
        (void)trace_endpoint(walk, to, FIREWALL_IN);
    json_t *answer = json_pack("{s:s,s:s,s:O}", "source", from->address, "dest", to->address,
                               "steps", walk->steps);
    (void)json_object_update(answer, walk->deciding);
    return answer;
}

static json_t *check(const Agent *agent, const FirewallCheckParams *params, GError **error)
{
    g_auto(Endpoint) from = {0}, to = {0};
    g_autoptr(json_t) site = firewall_site_read(agent), steps = json_array(),
                      remarks = json_array();
    g_autoptr(FirewallFile) cluster =
        firewall_file(agent->store, firewall_open_trial(agent->firewall), FIREWALL_CLUSTER_PATH,
                      FIREWALL_CLUSTER);
    PacketTrace walk = {agent, cluster, firewall_site(site), .steps = steps};
    if (!read_service(params->service, &walk.packet, error) ||
        !resolve_endpoint(agent, "from", params->from, params->source, &from, error) ||
        !resolve_endpoint(agent, "to", params->to, params->dest, &to, error))
        return NULL;
    if (!from.target.id && !to.target.id && !params->routed)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "to",
            "name a guest or a node at one end; --source and --dest give "
            "its address");
    int family = family_of(from.address ? from.address : to.address);
    if (!family || firewall_protocol_is_icmp(walk.packet.protocol))
        family = walk.packet.protocol == IPPROTO_ICMPV6 ? 6 : 4;
    resolve_guest_address(agent, &from, family);
    resolve_guest_address(agent, &to, family);
    resolve_node_address(agent, &from, &to, family);
    resolve_node_address(agent, &to, &from, family);
    if (!put_address(&from, family, "source", &walk.packet.source, remarks, error) ||
        !put_address(&to, family, "dest", &walk.packet.dest, remarks, error))
        return NULL;
    json_t *answer = trace_between(&walk, &from, &to, params->routed);
    if (to.nic && walk.rejects_incoming)
        json_array_append_new(remarks, json_string(FIREWALL_NO_ANSWER));
    json_object_set(answer, "remarks", remarks);
    return answer;
}

void firewall_check_serve(Request *request)
{
    GError *error = NULL;
    const FirewallCheckParams params = firewall_check_params(request->params);
    json_t *answer = check(request->agent, &params, &error);
    request_finish(request, answer, error);
}
