#include "backend/vnet/apply_private.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/net/ip_json.h"
#include "backend/net/link.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <fcntl.h>
#include <string.h>

enum { RECHECK_MS = 300 };

gboolean vnet_routed_subnet6_is_within(const Vnet *vnet, const char *subnet)
{
    return vnet->routed && subnet_overlaps(subnet, vnet->subnet6) &&
           subnet_prefix_length(subnet) < subnet_prefix_length(vnet->subnet6);
}

static gboolean conflicts_with_node_address(const Vnet *vnet, const char *address)
{
    if (subnet_overlaps(address, vnet->subnet) || vnet_contains_address(vnet, address))
        return TRUE;
    if (!subnet_overlaps(address, vnet->subnet6))
        return FALSE;
    return !vnet_routed_subnet6_is_within(vnet, address) ||
           net_address_in_subnet(address, vnet->subnet6);
}

char *vnet_find_subnet_conflict(const json_t *config, const Vnet *vnet, const GPtrArray *links)
{
    if (!vnet_is_routed_by_node(config, vnet))
        return NULL;

    PTR_EACH (const NetLink, link, links)
        for (char **address = link->addresses; !link->vnet && *address; address++)
            if (conflicts_with_node_address(vnet, *address))
                return g_strdup_printf("%s on %s", *address, link->name);
    return NULL;
}

/* Refuses a parent that is a port of a bridge or bond. A VLAN on a port receives its frames
 * before the bridge or bond does, so all nodes could lose their management network at once. */
gboolean vnet_check_parent_interface(const Vnet *vnet, const GPtrArray *links, const char *node,
                                     GError **error)
{
    if (!vnet->parent)
        return TRUE;
    const NetLink *link = net_links_find(links, vnet->parent);
    if (link)
        return !link->master ||
               wire_fail_field(error, WIRE_ERROR_STATE, "parent",
                               "interface %s of %s is a port of %s, which would lose the "
                               "VLAN's traffic: use --parent %s",
                               link->name, node, link->master, link->master);
    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "parent",
                           "%s has no link %s: create it, or name the bridge, bond or NIC that "
                           "leads to the switch with --parent",
                           node, vnet->parent);
}

void vnet_apply_save_first_error(VnetApplyContext *work, const char *network,
                                 const GError *error)
{
    if (!json_object_get(work->problems, network))
        wire_set_string(work->problems, network, error->message);
}

void vnet_apply_record_zone_error(VnetApplyContext *work, const char *zone, const GError *error)
{
    gboolean is_node = g_str_equal(zone, VNET_DEFAULT_ZONE);
    JSON_MEMBERS (name, json, vnet_get_definitions(work->plan->config)) {
        const Vnet vnet = vnet_of(json);
        if (vnet_has_node_gateway(&vnet) &&
            (vnet_is_in_zone(&vnet, zone) || (is_node && (vnet.nat || vnet.routed))))
            vnet_apply_save_first_error(work, name, error);
    }
}

/* ---- neighbours ---- */

/* Installs permanent neighbour entries for all guests. A gateway cannot resolve a guest on
 * another node, because the reply would go to that node's gateway. */
static gboolean install_neighbour_entries(const VnetApplyContext *work, const char *zone,
                                          GError **error)
{
    const char *argv[] = {"ip", "-json", "neighbour", "show", "nud", "permanent", NULL};
    g_autoptr(json_t) missing = json_object(), networks = json_object();
    g_autoptr(GString) lines = g_string_new(NULL);
    g_autofree char *output = NULL;

    JSON_MEMBERS (name, json, vnet_get_definitions(work->plan->config)) {
        const Vnet vnet = vnet_of(json);
        if (vnet.tag && vnet_gateway_is_zone_router(&vnet, zone) &&
            !json_object_get(work->problems, name))
            wire_set_boolean(networks, name, TRUE);
    }
    if (json_object_size(networks) == 0)
        return TRUE;

    WIRE_EACH (vnet_host_of, host, work->plan->hosts) {
        g_autofree char *key = g_strdup_printf("%s dev %s", host.address, host.vnet);
        if (json_object_get(networks, host.vnet))
            wire_set_nonempty_string(missing, key, host.mac);
    }

    g_auto(VnetNamespaceGuard) home = -1;
    if (!vnet_enter_namespace(zone, &home, error))
        return FALSE;
    if (!program_run(argv, VNET_PROGRAM_SECONDS, &output, error))
        return FALSE;

    g_autoptr(json_t) present = json_loads(output, 0, NULL);
    WIRE_EACH (ip_neighbour, entry, present) {
        g_autofree char *key = g_strdup_printf("%s dev %s", entry.dst, entry.dev);
        const char *mac = wire_get_string(missing, key, NULL);
        if (!mac && json_object_get(networks, entry.dev))
            g_string_append_printf(lines, "neighbour del %s\n", key);
        else if (g_strcmp0(mac, entry.lladdr) == 0)
            (void)json_object_del(missing, key);
    }
    JSON_MEMBERS (key, mac, missing)
        g_string_append_printf(lines, "neighbour replace %s lladdr %s nud permanent\n", key,
                               json_string_value(mac));

    return vnet_run_iproute2_batch("ip", lines, error);
}

/* ---- routers ---- */

static json_t *ensure_netns_for_each_zone(VnetApplyContext *work)
{
    json_t *identities = json_object();
    JSON_MEMBERS (zone, unused, vnet_zones(work->plan->config)) {
        g_autoptr(GError) error = NULL;
        guint64 identity = 0;
        if (g_str_equal(zone, VNET_DEFAULT_ZONE) ||
            !vnet_zone_get_features_in_use(work->plan, zone).served)
            continue;

        if (vnet_namespace_ensure(zone, &identity, &error))
            wire_set_integer(identities, zone, identity);
        else
            vnet_apply_record_zone_error(work, zone, error);
    }
    return identities;
}

/* Removes obsolete routers, but only of zones that have a file in VNET_RUN: a foreign namespace
 * with a matching name is left alone. */
static void remove_obsolete_routers(const json_t *identities)
{
    /* If the directory cannot be read, the routers stay until the next run. */
    g_autoptr(GPtrArray) files = directory_list(VNET_RUN, NULL);
    PTR_EACH (const char, file, files) {
        g_autofree char *zone = g_str_has_suffix(file, ".conf")
                                    ? g_strndup(file, strlen(file) - strlen(".conf"))
                                    : NULL;
        if (!zone || g_str_equal(zone, VNET_DEFAULT_ZONE) || json_object_get(identities, zone))
            continue;

        g_autofree char *name = g_strconcat(VNET_NAMESPACE_PREFIX, zone, NULL);
        const char *argv[] = {"ip", "netns", "delete", name, NULL};
        int none;
        (void)program_run(argv, VNET_PROGRAM_SECONDS, NULL, NULL);
        (void)vnet_dnsmasq_reconcile(zone, NULL, 0, &none, NULL);
        vnet_hosts_remove_record(zone);
    }
}

/* Marks as failed the networks whose gateway's DNS port is taken by another program, and leaves
 * them out of config. Returns whether there are any. The node's dnsmasq must not be running. */
static gboolean exclude_vnets_with_busy_dns_port(VnetApplyContext *work, GString *config)
{
    const gsize before = config->len;
    g_autoptr(GArray) udp = vnet_list_host_listening_sockets(TRUE, NULL),
                      tcp = vnet_list_host_listening_sockets(FALSE, NULL);

    JSON_MEMBERS (name, json, vnet_get_definitions(work->plan->config))
        for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
            const Vnet vnet = vnet_of(json);
            const VnetForward dns = {.port = VNET_DNS_PORT,
                                     .address = vnet_gateway(&vnet, family)};
            g_autoptr(GError) error = NULL;
            if (!dns.address || !vnet_gateway_is_zone_router(&vnet, VNET_DEFAULT_ZONE) ||
                !(vnet_find_forwarded_port_in_use(udp, &dns) ||
                  vnet_find_forwarded_port_in_use(tcp, &dns)))
                continue;

            wire_error_set(
                &error, WIRE_ERROR_BUSY,
                "the network has no DHCP or DNS, because another program uses port 53 of %s: "
                "find it with 'ss -tulpn', and limit it to the node's own addresses",
                dns.address);
            vnet_apply_save_first_error(work, name, error);
            g_string_append_printf(config, "except-interface=%s\n", name);
        }

    return config->len > before;
}

/* One dnsmasq serves a whole zone, and exits if it cannot listen on all its gateways. */
static gboolean run_dnsmasq(VnetApplyContext *work, const char *zone, guint64 identity,
                            int *process, GError **error)
{
    g_autofree char *config = vnet_dnsmasq_config(work->plan, zone);
    g_autoptr(GError) failure = NULL;
    if (vnet_dnsmasq_reconcile(zone, config, identity, process, &failure))
        return TRUE;

    g_autoptr(GString) fewer = g_string_new(config);
    if (!g_str_equal(zone, VNET_DEFAULT_ZONE) || !exclude_vnets_with_busy_dns_port(work, fewer))
        return wire_pass(error, &failure);
    return vnet_dnsmasq_reconcile(zone, fewer->str, identity, process, error);
}

static gboolean set_up_zone_routing(VnetApplyContext *work, const char *zone, GError **error)
{
    if (!install_neighbour_entries(work, zone, error))
        return FALSE;
    if (!vnet_apply_host_routes(work, zone, error))
        return FALSE;

    const VnetZoneUse use = vnet_zone_get_features_in_use(work->plan, zone);
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        if (use.exposed[family] && !vnet_forwarding_enable(family, error))
            return FALSE;
    return TRUE;
}

static void start_zone_services(VnetApplyContext *work, const char *zone, guint64 identity)
{
    g_autoptr(GError) error = NULL;
    int process = 0;

    if (!run_dnsmasq(work, zone, identity, &process, &error) ||
        !set_up_zone_routing(work, zone, &error))
        vnet_apply_record_zone_error(work, zone, error);
    if (process)
        json_array_append_new(work->processes, json_integer(process));
}

/* ---- the node's current state ---- */

static gboolean has_global_address(const NetLink *link, VnetFamily family)
{
    for (char **address = link->addresses; *address; address++)
        if (vnet_ip_family_of(*address) == family && !g_str_has_prefix(*address, "fe80:"))
            return TRUE;
    return FALSE;
}

gboolean vnet_is_third_party_bridge(const char *name)
{
    static const char *const tools[] = {VNET_TOOL_BRIDGES};
    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++)
        if (g_str_has_prefix(name, tools[i]))
            return TRUE;
    return FALSE;
}

gboolean vnet_is_nft_safe_link_name(const char *name)
{
    return g_regex_match_simple("^[A-Za-z0-9_][\\w.-]*$", name, G_REGEX_RAW, 0);
}

/* Returns whether the name has Docker's prefix but is not Docker's, whose names end in the
 * first twelve digits of a network's ID. */
static gboolean is_docker_lookalike_name(const char *name)
{
    return g_str_has_prefix(name, VNET_DOCKER_PREFIX) && vnet_is_nft_safe_link_name(name) &&
           !g_regex_match_simple("^" VNET_DOCKER_PREFIX "[0-9a-f]{12}$", name, G_REGEX_RAW, 0);
}

gboolean vnet_has_new_docker_named_link(const VnetOutcome *outcome)
{
    if (!outcome->lookalikes.items) /* applying the vnets failed, so a retry is due anyway */
        return FALSE;

    g_autoptr(GPtrArray) names = directory_list("/sys/class/net", NULL);
    if (!names)
        return TRUE; /* there may be one */
    PTR_EACH (const char, name, names)
        if (is_docker_lookalike_name(name) && !wire_strings_contain(outcome->lookalikes, name))
            return TRUE;
    return FALSE;
}

static void list_links_to_block_forwarding(VnetLocal *local, const GPtrArray *links,
                                           VnetFamily family)
{
    local->guarded[family] = json_array();
    if (!vnet_manages_ip_forwarding(family))
        return;

    PTR_EACH (const NetLink, link, links) {
        if (link->vnet || link->type == NET_LINK_LOOPBACK || !has_global_address(link, family))
            continue;
        if (vnet_is_third_party_bridge(link->name))
            local->has_tools[family] = TRUE;
        else if (vnet_is_nft_safe_link_name(link->name))
            json_array_append_new(local->guarded[family], json_string(link->name));
    }
}

static gboolean is_port_forward_to_local_guest(const VnetPlan *plan, const VnetForward *forward)
{
    JSON_EACH (one, plan->hosts) {
        if (wire_get_integer(one, "guest", 0) != forward->guest)
            continue;
        const VnetHost host = vnet_host_of(one);
        if (vnet_is_port_forward_to_host(forward, &host))
            return TRUE;
    }
    return FALSE;
}

static VnetForward narrow_forward_to_ports(VnetForward forward, gint64 first, gint64 last)
{
    forward.to += first - forward.port;
    forward.port = first;
    forward.last_port = last > first ? last : 0;
    return forward;
}

/* Splits a port range: each port in use goes into `taken` separately, the rest into `free`. */
static void split_range_by_used_ports(VnetForward forward, const GArray *listeners,
                                      json_t *free, json_t *taken)
{
    int used = vnet_find_forwarded_port_in_use(listeners, &forward),
        last = vnet_forward_last_port(&forward);

    const VnetForward part = used ? narrow_forward_to_ports(forward, used, used) : forward;
    json_array_append_new(used ? taken : free, vnet_forward_of_json(&part));

    if (used > forward.port)
        split_range_by_used_ports(narrow_forward_to_ports(forward, forward.port, used - 1),
                                  listeners, free, taken);
    if (used && used < last)
        split_range_by_used_ports(narrow_forward_to_ports(forward, used + 1, last), listeners,
                                  free, taken);
}

/* Splits the forwards to local guests by whether the node itself listens on their port. */
static void split_forwards_by_port_conflict(const VnetPlan *plan, const GPtrArray *links,
                                            const json_t *all, json_t *free, json_t *taken)
{
    g_autoptr(GArray) tcp = NULL, udp = NULL;
    WIRE_EACH (vnet_forward_of, forward, all) {
        gboolean is_udp = vnet_forward_is_udp(&forward);
        GArray **ports = is_udp ? &udp : &tcp;
        if (!is_port_forward_to_local_guest(plan, &forward))
            continue;

        if (!*ports)
            *ports = vnet_list_host_listening_sockets(is_udp, links);
        split_range_by_used_ports(forward, *ports, free, taken);
    }
}

/* Inspects the node. Port forwards whose port is in use are skipped and added to `taken`. Such
 * ports are checked twice, as a resolver's query socket briefly looks like a server's. */
static VnetLocal probe_local_node(const VnetPlan *plan, const GPtrArray *links, json_t *taken)
{
    VnetLocal local = {.forwards = json_array(), .lookalikes = json_array()};
    g_autoptr(json_t) doubtful = json_array();

    split_forwards_by_port_conflict(plan, links, vnet_get_port_forwards(plan->config),
                                    local.forwards, doubtful);
    if (json_array_size(doubtful))
        g_usleep(RECHECK_MS * 1000UL);
    split_forwards_by_port_conflict(plan, links, doubtful, local.forwards, taken);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        list_links_to_block_forwarding(&local, links, family);
    PTR_EACH (const NetLink, link, links)
        if (is_docker_lookalike_name(link->name))
            json_array_append_new(local.lookalikes, json_string(link->name));
    return local;
}

/* Sets local->isolated if nftables lacks ibrname, and adds the isolated ports to `watched`. */
static void find_isolated_ports(const VnetPlan *plan, VnetLocal *local, const GPtrArray *links,
                                json_t *watched)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(plan->config)) {
        if (!vnet_of(json).isolate_ports)
            continue;
        if (!local->isolated &&
            nft_check_kernel_accepts_rule(NFT_BRIDGE, NULL, "meta ibrname \"a\" drop", NULL))
            return;

        if (!local->isolated)
            local->isolated = json_array();
        json_t *ports = json_object();
        PTR_EACH (const NetLink, port, links) {
            if (g_strcmp0(port->master, name) != 0)
                continue;
            wire_set_boolean(ports, port->name, TRUE);
            if (!port->vnet && vnet_is_nft_safe_link_name(port->name))
                json_array_append_new(local->isolated, json_string(port->name));
        }
        json_object_set_new(watched, name, ports);
    }
}

static void vnet_local_state_clear(VnetLocal *local)
{
    json_decref(local->isolated);
    json_decref(local->forwards);
    json_decref(local->hairpins);
    json_decref(local->lookalikes);
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        json_decref(local->guarded[family]);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(VnetLocal, vnet_local_state_clear)

/* ---- hairpin mode ---- */

/* Lets a guest reach itself through its own forward, as when a site calls its public name.
 *
 * With br_netfilter, which Docker loads, the translated packet is bridged instead of routed,
 * and a bridge sends nothing back out of the ingress port unless that port is in hairpin mode.
 * A port stays in that mode until it is removed. The rules keep the guest's broadcasts from
 * being reflected. */

static gboolean is_flag_set(const char *folder, const char *name, const char *file)
{
    g_autofree char *path = g_build_filename(folder, name, file, NULL);
    return proc_attribute_read_number(AT_FDCWD, path, 0) == 1;
}

static gboolean is_port_in_hairpin_mode(const char *port)
{
    return is_flag_set("/sys/class/net", port, "brport/hairpin_mode");
}

/* Sets local->hairpins, the bridge ports that need hairpin mode, from local->forwards. Returns
 * a new object for the VnetOutcome: bridge -> set of its ports. */
static json_t *find_hairpin_ports(const VnetPlan *plan, VnetLocal *local,
                                  const GPtrArray *links)
{
    json_t *bridges = json_object();
    gboolean is_filtered = is_flag_set("/proc/sys/net", "bridge", "bridge-nf-call-iptables") ||
                           is_flag_set("/proc/sys/net", "bridge", "bridge-nf-call-ip6tables");
    WIRE_EACH (vnet_forward_of, forward, is_filtered ? local->forwards : NULL) {
        const Vnet vnet = vnet_of(vnet_find(plan->config, forward.vnet, NULL));
        if (vnet_is_in_zone(&vnet, VNET_DEFAULT_ZONE))
            json_object_set_new(bridges, forward.vnet, json_object());
    }

    local->hairpins = json_array();
    PTR_EACH (const NetLink, port, links) {
        json_t *ports = json_object_get(bridges, port->master);
        if (ports)
            wire_set_boolean(ports, port->name, TRUE);
        if (!port->vnet && json_object_get(vnet_get_definitions(plan->config), port->master) &&
            vnet_is_nft_safe_link_name(port->name) &&
            (ports || is_port_in_hairpin_mode(port->name)))
            json_array_append_new(local->hairpins, json_string(port->name));
    }
    return bridges;
}

/* Call after loading the rules. Errors are ignored: a port may be gone by now. */
static void enable_hairpin_ports(const VnetLocal *local)
{
    STRINGS_EACH (port, wire_strings_from_json(local->hairpins)) {
        const char *argv[] = {"bridge", "link", "set", "dev", port, "hairpin", "on", NULL};
        if (!is_port_in_hairpin_mode(port))
            (void)program_run(argv, VNET_PROGRAM_SECONDS, NULL, NULL);
    }
}

gboolean vnet_has_new_bridge_port(const VnetOutcome *outcome)
{
    JSON_MEMBERS (bridge, known, outcome->ports) {
        g_autofree char *path = g_build_filename("/sys/class/net", bridge, "brif", NULL);
        g_autoptr(GPtrArray) ports = directory_list(path, NULL);
        if (!ports)
            return TRUE; /* there may be one */

        PTR_EACH (const char, port, ports)
            if (g_utf8_validate(port, -1, NULL) && !json_object_get(known, port))
                return TRUE;
    }
    return FALSE;
}

/* ---- applying the plan ---- */

static gboolean load_vnet_nft_rules(const VnetPlan *plan, const VnetLocal *local,
                                    GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(NftRules) rules = vnet_rules_build(plan, local);
    if (nft_load("vnet", rules, &failure))
        return TRUE;
    g_autoptr(NftRules) fewer = vnet_rules_build_without_nft_inet(plan);
    if (fewer && nft_load("vnet", fewer, NULL))
        return TRUE;
    return wire_pass(error, &failure);
}

/* Reports port forwards skipped because their port is in use, and flushes stale conntrack
 * entries. Runs last, because the rest of the affected network still works. */
static void report_busy_ports_and_flush_conntrack(VnetApplyContext *work,
                                                  const VnetLocal *local, const json_t *taken)
{
    g_autoptr(GError) failure = NULL;

    WIRE_EACH (vnet_forward_of, forward, taken) {
        g_autoptr(GError) error = NULL;
        const VnetForward whole =
            vnet_forward_of(vnet_find_forward(work->plan->config, &forward));
        if (vnet_is_ephemeral_udp_port(&whole, (int)forward.port))
            continue;

        wire_error_set(&error, WIRE_ERROR_BUSY,
                       "%s port %d is not forwarded, since the node listens on it itself: "
                       "forward another, or stop that service",
                       forward.protocol, (int)forward.port);
        vnet_apply_save_first_error(work, forward.vnet, error);
    }

    if (!vnet_flows_flush_stale(work, local, &failure))
        vnet_apply_record_zone_error(work, VNET_DEFAULT_ZONE, failure);
}

json_t *vnet_apply(const VnetPlan *plan, GError **error)
{
    gboolean has_any = json_object_size(vnet_get_definitions(plan->config)) > 0;
    g_autoptr(json_t) problems = json_object(), links = json_array(), processes = json_array();
    g_autoptr(json_t) taken = json_array();
    g_autoptr(GPtrArray) present = net_links_read(error);
    VnetApplyContext work = {plan, present, problems, links, processes};
    if (!present)
        return NULL;

    g_auto(VnetLocal) local = probe_local_node(plan, present, taken);
    g_autoptr(json_t) ports = find_hairpin_ports(plan, &local, present);
    find_isolated_ports(plan, &local, present, ports);

    /* Give up IP forwarding before removing the firewall rules that restrict it. */
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        if (!vnet_forwarding_is_needed(plan->config, family)) {
            vnet_forwarding_undo_enable(family, local.has_tools[family]);
            json_array_clear(local.guarded[family]);
        }

    if (has_any && !load_vnet_nft_rules(plan, &local, error))
        return NULL;

    g_autoptr(json_t) identities = ensure_netns_for_each_zone(&work);
    if (!vnet_links_apply(&work, identities, error))
        return NULL;
    remove_obsolete_routers(identities);

    start_zone_services(&work, VNET_DEFAULT_ZONE, 0);
    JSON_MEMBERS (zone, identity, identities)
        start_zone_services(&work, zone, (guint64)json_integer_value(identity));

    if (!has_any && !load_vnet_nft_rules(plan, &local, error))
        return NULL;
    enable_hairpin_ports(&local);
    report_busy_ports_and_flush_conntrack(&work, &local, taken);

    return vnet_outcome_of_json(
        &(VnetOutcome){.problems = problems,
                       .links = wire_strings_from_json(links),
                       .processes = processes,
                       .ports = ports,
                       .lookalikes = wire_strings_from_json(local.lookalikes)});
}
