/* vnet.* and zone.*: changes of the cluster's virtual networks. */
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/pools.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/task/agent_call.h"
#include "agent/task/holds.h"
#include "agent/task/manager.h"
#include "agent/task/start.h"
#include "agent/vnet/guard.h"
#include "agent/vnet/leases.h"
#include "agent/vnet/manager.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/guest/refs_bridge.h"
#include "backend/net/link.h"
#include "backend/vnet/apply.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/params/vnet.h"
#include "backend/wire/params/zone.h"
#include "backend/wire/values/ip/net_address.h"
#include "conf/schema.h"

#include <net/if.h>
#include <string.h>

enum { MTU_MIN = 576, NAMED_MAX = 5 };
enum { SSH_PORT = 22, API_PORT = 8006, COROSYNC_PORT = 5405, COROSYNC_LINKS = 8 };

typedef struct {
    gboolean (*edit)(const Request *request, json_t *config, GError **error);
    StoreDone done; /* NULL: on_edit_stored() */
} EditMethod;

static gboolean check_mtu(const Agent *agent, const json_t *config, gint64 mtu, GError **error)
{
    g_autoptr(json_t) limits = mtu ? vnet_local_mtus(agent, config) : NULL;
    JSON_MEMBERS (name, limit, limits)
        if (vnet_of(vnet_find(config, name, NULL)).mtu == mtu &&
            mtu > json_integer_value(limit))
            return wire_fail_field(
                error, WIRE_ERROR_STATE, "mtu",
                "node %s can carry an MTU of %d at most for %s: first raise the MTU of the "
                "underlying link, or give --mtu 0 to set it automatically",
                agent->node, (int)json_integer_value(limit), name);
    return TRUE;
}

/* Returns the forward that a request names, without its target. */
static VnetForward port_forward_from_request(const Request *request)
{
    const VnetForwardParams params = vnet_forward_params(request->params);
    return (VnetForward){params.vnet, WIRE_OR(params, protocol, "tcp"), params.port,
                         .last_port = params.last_port == params.port ? 0 : params.last_port,
                         .address = params.address};
}

/* Giving a network to a pool leaves the guests of its last one in it. */
static gboolean check_new_pool(const Request *request, const json_t *before,
                               const json_t *config, GError **error)
{
    const char *name = vnet_set_params(request->params).vnet;
    if (!name)
        return TRUE;

    const Vnet vnet = vnet_of(vnet_find(config, name, NULL));
    if (g_strcmp0(vnet_of(vnet_find(before, name, NULL)).pool, vnet.pool) == 0)
        return TRUE;

    VnetGuests *guests = vnet_manager_get_guest_tracker(request->agent->vnets);
    g_autofree char *nics = vnet_guests_list_nics_of_other_pools(guests, name, &vnet);
    if (!nics)
        return TRUE;

    return request_check_consent(request, WIRE_REASON_FORMER_NETWORK, error,
                                 "the pool %s would reach other pools' guests in %s: %s. Move "
                                 "those NICs with 'gantry guest nic-set'",
                                 vnet.pool, name, nics);
}

static StoreTransaction *build_vnet_edit_transaction(const Store *store, gpointer user,
                                                     GError **error)
{
    const Request *request = user;
    const EditMethod *method = request->row->data;
    g_autoptr(json_t) config = vnet_config_read(store);
    const VnetAddParams params = vnet_add_params(request->params);
    g_autoptr(json_t) before = vnet_config_read(store);

    if (params.mtu && params.mtu < MTU_MIN)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "mtu",
                                    "the MTU must be at least %d, or 0 to set it automatically",
                                    MTU_MIN);

    if (!method->edit(request, config, error))
        return NULL;

    if (!check_mtu(request->agent, config, params.mtu, error))
        return NULL;
    if (!vnet_check_keeps_node_routes(request->agent, before, config, error))
        return NULL;
    if (params.pool && !check_new_pool(request, before, config, error))
        return NULL;

    StoreTransaction *transaction = document_replace(store, VNET_CONFIG_PATH, config);
    if (transaction && params.pool && *params.pool)
        (void)resource_pool_create_if_missing(request->agent->store, transaction, params.pool);
    return transaction;
}

/* ---- warnings about the limits and side effects of a change ---- */

/* Takes ownership of the warning, which may be NULL. */
static void add_warning(json_t *warnings, char *warning)
{
    if (warning)
        wire_array_add(warnings, warning);
    g_free(warning);
}

static void warn_of_subnet_or_pool_change(json_t *warnings, const Request *request,
                                          const json_t *config)
{
    const VnetSetParams params = vnet_set_params(request->params);
    const Vnet vnet = vnet_of(params.vnet ? vnet_find(config, params.vnet, NULL) : NULL);
    VnetGuests *guests = vnet_manager_get_guest_tracker(request->agent->vnets);

    if (params.subnet || params.subnet6) {
        add_warning(warnings,
                    vnet_guests_format_old_subnet_warning(guests, params.vnet, &vnet));
        add_warning(warnings,
                    vnet_guard_describe_route_overlap(request->agent, config, params.vnet));
    }
    if (params.pool)
        add_warning(warnings,
                    vnet_guests_format_outside_pool_warning(guests, params.vnet, &vnet));
}

static void warn_of_ineffective_allow_from(json_t *warnings, const Request *request,
                                           const json_t *config)
{
    STRINGS_EACH (name, vnet_set_params(request->params).allow_from) {
        g_autofree char *subnet = subnet_of(name);
        if (vnet_find(config, name, NULL))
            wire_array_add_printf(warnings,
                                  "--allow-from has no effect on the virtual network "
                                  "%s: use 'gantry zone allow'",
                                  name);
        else if (!subnet && !if_nametoindex(name))
            wire_array_add_printf(warnings, "%s has no interface %s at present",
                                  request->agent->node, name);
    }
}

static void warn_if_address_stays_blocked(json_t *warnings, const Request *request)
{
    const WireStrings open = zone_add_params(request->params).open;
    g_autoptr(json_t) own = open.count ? vnet_local_addresses() : NULL;
    g_autoptr(json_t) site =
        own ? vnet_list_node_and_storage_addresses(request->agent, own) : NULL;

    STRINGS_EACH (text, open)
        if (!strchr(text, '/') && net_address_in_array(text, site))
            wire_array_add_printf(warnings,
                                  "%s stays closed: it is a node or a storage's server", text);
}

static void warn_of_ephemeral_udp_port(json_t *warnings, const Request *request,
                                       const VnetForward *forward)
{
    g_autoptr(GPtrArray) links = forward->last_port ? net_links_read(NULL) : NULL;
    g_autoptr(GArray) sockets = links ? vnet_list_host_listening_sockets(TRUE, links) : NULL;
    const int used = sockets ? vnet_find_forwarded_port_in_use(sockets, forward) : 0;
    if (vnet_is_ephemeral_udp_port(forward, used))
        wire_array_add_printf(warnings,
                              "%s keeps udp port %d, and any other of the range, while "
                              "it has a socket there: 'ss -ulpn' lists them",
                              request->agent->node, used);
}

static void on_snapshots_found(const json_t *result, const GError *error, gpointer user)
{
    Request *request = user;
    const char *name = request->object;
    const char *users =
        wire_get_string(json_array_get(json_object_get(result, "needs"), 0), "users", NULL);

    g_autoptr(json_t) warnings = json_array();
    if (users)
        wire_array_add_printf(warnings, GUEST_REFS_BRIDGE_WARNING, users, name);
    else if (error)
        wire_array_add_printf(warnings,
                              "snapshots may still use %s: not all guests could be read", name);

    vnet_manager_await_all_nodes(request->agent->vnets, FALSE, name, warnings, request);
}

static void on_vnet_removed(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    if (error)
        request_answer_on_store_commit(revision, error, request);
    else
        request_dispatch_as_caller(
            request->agent, request->caller, "cluster.needs",
            json_pack("{s:[s+]}", "paths", GUEST_REFS_BRIDGE, request->object),
            on_snapshots_found, request);
}

static void on_edit_stored(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    if (error) {
        request_answer_on_store_commit(revision, error, request);
        return;
    }

    const VnetForwardParams params = vnet_forward_params(request->params);
    g_autoptr(json_t) config = vnet_config_read(request->agent->store), warnings = json_array();
    const VnetForward asked = port_forward_from_request(request);
    const char *into = vnet_forward_of(vnet_find_forward(config, &asked)).vnet;

    if (into && g_strcmp0(into, params.vnet) != 0)
        wire_array_add_printf(
            warnings, "the guest is not in %s, so port %d is forwarded into its network %s",
            params.vnet, (int)params.port, into);
    if (into)
        warn_of_ephemeral_udp_port(warnings, request, &asked);
    warn_of_subnet_or_pool_change(warnings, request, config);
    warn_of_ineffective_allow_from(warnings, request, config);
    warn_if_address_stays_blocked(warnings, request);

    vnet_manager_await_all_nodes(request->agent->vnets, FALSE, into ? into : params.vnet,
                                 warnings, request);
}

/* HandlerRow.data is the EditMethod. */
static void serve_vnet_config_edit(Request *request)
{
    const EditMethod *method = request->row->data;
    const VnetAddParams params = vnet_add_params(request->params);
    request->object = g_strdup(params.vnet ? params.vnet : params.zone);
    audit_and_commit_document_change(request, build_vnet_edit_transaction,
                                     method->done ? method->done : on_edit_stored);
}

/* ---- networks ---- */

/* Validates against this node's links. Other nodes check for themselves and report problems. */
static gboolean check_vnets_against_local_links(const Request *request, const json_t *config,
                                                const char *only, GError **error)
{
    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    const char *node = request->agent->node;
    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        if (only && !g_str_equal(only, name))
            continue;

        g_autofree char *clash = vnet_find_subnet_conflict(config, &vnet, links);
        if (clash)
            return wire_fail_field(
                error, WIRE_ERROR_STATE, "subnet",
                "the %s of %s overlaps %s of %s: choose another%s",
                vnet.routed_addresses.count ? "subnet or a routed address" : "subnet", name,
                clash, node,
                strchr(clash, ':')
                    ? ", or give --routed and a part without that address, such as a /80"
                    : "");
        if (!only)
            continue;

        const NetLink *link = net_links_find(links, name);
        if (link && !link->vnet)
            return wire_fail_field(error, WIRE_ERROR_STATE, "vnet",
                                   "node %s already has a network interface %s: choose another "
                                   "name for the virtual network",
                                   node, name);
        if (!vnet_check_parent_interface(&vnet, links, node, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean check_pool_name(const char *pool, GError **error)
{
    if (!pool || !*pool || conf_check_name(pool))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "pool",
                           "a pool's name has letters, digits, '.', '-' and '_'");
}

static gboolean add_vnet_to_config(const Request *request, json_t *config, GError **error)
{
    const VnetAddParams params = vnet_add_params(request->params);
    if (!check_pool_name(params.pool, error))
        return FALSE;
    if (!vnet_config_add(config, params.vnet, request->params, error))
        return FALSE;
    return check_vnets_against_local_links(request, config, params.vnet, error);
}

/* Rejects changes that invalidate a guest's address or gateway, which are set in its files. */
static gboolean check_guests_keep_addresses(const json_t *hosts, const char *name,
                                            const Vnet *old, const Vnet *vnet, GError **error)
{
    WIRE_EACH (vnet_host_of, host, hosts) {
        VnetFamily family = vnet_ip_family_of(host.address);
        const char *gateway = vnet_gateway(vnet, family), *before = vnet_gateway(old, family);
        gboolean is_outside = !vnet_contains_address(vnet, host.address);

        if (g_str_equal(host.vnet, name) &&
            (is_outside || g_strcmp0(gateway, host.address) == 0 ||
             (before && g_strcmp0(gateway, before) != 0)))
            return wire_fail_field(error, WIRE_ERROR_STATE, is_outside ? "subnet" : "gateway",
                                   "%s %s has the address %s in virtual network %s, and would "
                                   "lose %s: move its NIC to another network first",
                                   wire_get_string(host.json, "id", ""), host.name,
                                   host.address, name,
                                   is_outside ? "that address" : "its gateway");
    }
    return TRUE;
}

static gboolean modify_vnet_in_config(const Request *request, json_t *config, GError **error)
{
    const VnetSetParams params = vnet_set_params(request->params);
    g_autoptr(json_t) hosts = vnet_list_guest_addresses(request->agent, config);
    g_autoptr(json_t) before = json_deep_copy(vnet_find(config, params.vnet, NULL));

    if (!check_pool_name(params.pool, error))
        return FALSE;
    if (!vnet_config_set(config, params.vnet, request->params, error))
        return FALSE;

    const Vnet old = vnet_of(before), vnet = vnet_of(vnet_find(config, params.vnet, NULL));
    if (!check_guests_keep_addresses(hosts, params.vnet, &old, &vnet, error))
        return FALSE;
    return check_vnets_against_local_links(request, config, params.vnet, error);
}

static gboolean remove_unused_vnet(const Request *request, json_t *config, GError **error)
{
    const char *name = vnet_remove_params(request->params).vnet;
    g_autoptr(json_t) users =
        vnet_guests_by_bridge(vnet_manager_get_guest_tracker(request->agent->vnets));
    const WireStrings guests = wire_strings_from_json(json_object_get(users, name));

    if (!vnet_config_remove(config, name, error))
        return FALSE;
    if (!guests.count)
        return task_holds_check_removal(request->agent->store, TASK_HOLD_NETWORK, name, error);

    g_autoptr(GString) named = g_string_new(NULL);
    for (gsize i = 0; i < MIN(guests.count, NAMED_MAX); i++)
        text_append_item(named, ", ", "%s", wire_strings_get_nth(guests, i));
    return wire_fail(error, WIRE_ERROR_STATE,
                     "virtual network %s is still used by %s%s: choose another bridge with "
                     "'gantry guest nic-set', or remove the NIC",
                     name, named->str, guests.count > NAMED_MAX ? " and others" : "");
}

/* ---- forwards ---- */

static gboolean is_port_reserved(const Agent *agent, const VnetForward *forward, gint64 port)
{
    const gint64 cluster = agent->config->cluster_port;

    if (vnet_forward_is_udp(forward))
        return port == cluster + 1 || port == VNET_VXLAN_PORT ||
               (port >= COROSYNC_PORT && port < COROSYNC_PORT + COROSYNC_LINKS);
    return port == cluster || port == SSH_PORT || (port == API_PORT && !forward->last_port);
}

/* Rejects a port the node itself uses: the forward would take it over. Other nodes check for
 * themselves when the guest is there. A range may span the API's port while that is unused. */
static gboolean check_port_unused_by_node(const Agent *agent, const VnetForward *forward,
                                          GError **error)
{
    gboolean udp = vnet_forward_is_udp(forward);
    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    g_autoptr(GArray) listeners = vnet_list_host_listening_sockets(udp, links);
    /* Skip the in-use check for a UDP range, which often includes a client's ephemeral port.
     * Ports that are still in use are skipped when the forward is applied. */
    gint64 taken = 0;
    if (!udp || !forward->last_port)
        taken = vnet_find_forwarded_port_in_use(listeners, forward);

    for (gint64 port = forward->port; !taken && vnet_forward_has_port(forward, port); port++)
        if (is_port_reserved(agent, forward, port))
            taken = port;

    if (taken)
        return wire_fail_field(error, WIRE_ERROR_STATE, "port",
                               "%s needs %s port %d itself: forward another", agent->node,
                               forward->protocol, (int)taken);
    return TRUE;
}

static gboolean check_forward_address(const Agent *agent, const json_t *config,
                                      const VnetForward *forward, GError **error)
{
    if (!forward->address)
        return TRUE;
    if (net_address_in_subnet(forward->address, "127.0.0.0/8") ||
        net_address_equal(forward->address, "::1"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "address",
                               "a loopback address cannot be forwarded: on the node, connect "
                               "to the guest's own address");

    const Vnet vnet = vnet_of(vnet_find(config, forward->vnet, NULL));
    g_autoptr(json_t) own = vnet_local_addresses(),
                      site = vnet_list_node_and_storage_addresses(agent, own);
    if (!net_address_in_array(forward->address, site))
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "address",
                               "no node has the address '%s': 'gantry link ls' lists them",
                               forward->address);
    if (!vnet_subnet(&vnet, vnet_ip_family_of(forward->address)))
        return wire_fail_field(error, WIRE_ERROR_STATE, "address",
                               "virtual network %s has no subnet in the address family of %s",
                               forward->vnet, forward->address);
    return TRUE;
}

static gboolean host_has_name_id_or_address(const json_t *json, const char *text)
{
    const VnetHost host = vnet_host_of(json);
    g_autofree char *number = g_strdup_printf("%d", (int)host.guest);
    return g_str_equal(text, host.name) || g_str_equal(text, number) ||
           g_str_equal(text, wire_get_string(json, "id", "")) ||
           net_address_equal(text, host.address);
}

/* Sets forward->guest and forward->vnet (borrowed from hosts) if the guest is found. only: the
 * network to search, or NULL for all. */
static gboolean find_port_forward_target_guest(const json_t *hosts, const char *name,
                                               const char *only, VnetForward *forward,
                                               GError **error)
{
    WIRE_EACH (vnet_host_of, host, hosts) {
        if ((only && !g_str_equal(host.vnet, only)) ||
            !host_has_name_id_or_address(host.json, name))
            continue;

        if (forward->guest && forward->guest != host.guest)
            return wire_fail_field(error, WIRE_ERROR_AMBIGUOUS, "to",
                                   "'%s' matches several guests: name one by its number", name);
        if (forward->guest && !g_str_equal(forward->vnet, host.vnet))
            return wire_fail_field(
                error, WIRE_ERROR_AMBIGUOUS, "vnet",
                "guest %s is in %s and in %s: name the network to forward into", name,
                forward->vnet, host.vnet);

        forward->guest = host.guest;
        forward->vnet = host.vnet;
    }
    return TRUE;
}

/* Parses PORT or FIRST-LAST into forward->to. It must be as many ports as are forwarded. */
static gboolean parse_forward_destination_ports(const char *text, VnetForward *forward)
{
    g_auto(GStrv) ends = g_strsplit_set(text, "-:", 2);
    gint64 last = 0;
    return ends[0] &&
           g_ascii_string_to_signed(ends[0], 10, 1, G_MAXUINT16, &forward->to, NULL) &&
           g_ascii_string_to_signed(ends[ends[1] != NULL], 10, 1, G_MAXUINT16, &last, NULL) &&
           last - forward->to == vnet_forward_last_port(forward) - forward->port;
}

/* Parses GUEST:PORT. If the guest is not in the named network, the forward uses the guest's own
 * network. */
static gboolean resolve_port_forward_guest(const json_t *hosts, const char *text,
                                           VnetForward *forward, GError **error)
{
    const char *asked = forward->vnet;
    g_auto(GStrv) halves = g_strsplit(text, ":", 2);
    forward->to = forward->port;
    if (halves[1] && !parse_forward_destination_ports(halves[1], forward))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "to", "'%s' is not %s", text,
                               forward->last_port
                                   ? "GUEST:FIRST-LAST with as many ports as are forwarded"
                                   : "GUEST:PORT, such as web:80");

    if (!find_port_forward_target_guest(hosts, halves[0], asked, forward, error))
        return FALSE;
    if (!forward->guest &&
        !find_port_forward_target_guest(hosts, halves[0], NULL, forward, error))
        return FALSE;
    forward->asked = g_str_equal(asked, forward->vnet) ? NULL : asked;

    if (!forward->guest)
        return wire_fail_field(
            error, WIRE_ERROR_NOT_FOUND, "to",
            "no guest '%s' has an address in a virtual network: 'gantry vnet "
            "addresses' lists those that have",
            halves[0]);
    return TRUE;
}

static gboolean add_port_forward_to_config(const Request *request, json_t *config,
                                           GError **error)
{
    const VnetForwardParams params = vnet_forward_params(request->params);
    g_autoptr(json_t) hosts = vnet_list_guest_addresses(request->agent, config);
    VnetForward forward = port_forward_from_request(request);
    g_autofree char *address = subnet_strip_prefix(params.address);
    if (address)
        forward.address = address;

    if (forward.last_port && forward.last_port < forward.port)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "last_port",
                               "the port range %d-%d ends before it begins", (int)forward.port,
                               (int)forward.last_port);
    if (!vnet_find(config, params.vnet, error))
        return FALSE;
    if (!check_port_unused_by_node(request->agent, &forward, error))
        return FALSE;

    if (!resolve_port_forward_guest(hosts, params.to, &forward, error))
        return FALSE;
    if (!check_forward_address(request->agent, config, &forward, error))
        return FALSE;

    if (!vnet_config_add_forward(config, &forward, error))
        return FALSE;
    return check_vnets_against_local_links(request, config, forward.vnet, error);
}

static gboolean remove_port_forward_from_config(const Request *request, json_t *config,
                                                GError **error)
{
    const VnetForward forward = port_forward_from_request(request);
    return vnet_config_remove_forward(config, &forward, error);
}

/* ---- zones ---- */

static gboolean add_zone_to_vnet_config(const Request *request, json_t *config, GError **error)
{
    return vnet_config_put_zone(config, zone_add_params(request->params).zone, request->params,
                                error);
}

static gboolean remove_zone_from_config(const Request *request, json_t *config, GError **error)
{
    return vnet_config_remove_zone(config, zone_remove_params(request->params).zone, error);
}

static gboolean allow_zone_peering_in_config(const Request *request, json_t *config,
                                             GError **error)
{
    const ZoneAllowParams params = zone_allow_params(request->params);
    return vnet_config_set_zone_peering(config, params.zone, params.other, TRUE, error) &&
           check_vnets_against_local_links(request, config, NULL, error);
}

static gboolean deny_zone_peering(const Request *request, json_t *config, GError **error)
{
    const ZoneDenyParams params = zone_deny_params(request->params);
    return vnet_config_set_zone_peering(config, params.zone, params.other, FALSE, error);
}

/* ---- addresses, for tasks ---- */

/* Adds holds on the networks that the guest's task connects a NIC to. *due may be NULL. */
static gboolean hold_networks(const Request *request, const json_t *config,
                              StoreTransaction **due, GError **error)
{
    const Agent *agent = request->agent;
    const VnetAssignParams params = vnet_assign_params(request->params);
    const TaskInfo *task =
        task_engine_find_by_object(task_manager_get_engine(agent->tasks), params.guest);

    /* A restore or a rollback brings NICs back that the stored definition may lack. */
    const TaskKind *kind =
        task ? task_manager_get_hooks(agent->tasks)->find(task->method) : NULL;
    const gboolean brings_back = params.starts && kind && kind->redefines;

    JSON_MEMBERS (name, json, params.nics) {
        const VnetNic nic = vnet_nic_of(json);
        if (!nic.changed && !brings_back)
            continue;
        if (!vnet_find(config, nic.bridge, error))
            return FALSE;

        /* A NIC that needs no address can be added without quorum. */
        if (!task || store_state(agent->store) != STORE_WORKING)
            continue;
        if (!*due)
            *due = store_transaction_new();
        task_holds_add(agent, *due, task, TASK_HOLD_NETWORK, nic.bridge);
    }
    return TRUE;
}

/* Returns the addresses for the guest's NICs. *due (may be NULL) is set to the transaction that
 * must be committed to record them in the store, or NULL if none is needed. */
static json_t *assign_addresses(const Request *request, StoreTransaction **due, GError **error)
{
    const Agent *agent = request->agent;
    const VnetAssignParams params = vnet_assign_params(request->params);
    const int number = guest_number_in_id(params.guest);
    g_autoptr(json_t) guest = number ? vnet_lookup_guest_by_number(agent, number) : NULL;
    if (!guest && !params.plan)
        return wire_fail_field_null(error, WIRE_ERROR_UNAVAILABLE, "guest",
                                    "guest %s is not in the cluster's configuration store yet",
                                    params.guest);
    g_autoptr(json_t) config = vnet_config_read(agent->store),
                      mtus = vnet_compute_cluster_mtus(agent, config, NULL);
    g_autoptr(VnetLeases) leases = vnet_leases_read(agent, config);
    json_t *nics = vnet_leases_assign(leases, number, params.nics, params.starts, error);
    if (nics && params.starts && store_state(agent->store) == STORE_WORKING)
        (void)vnet_leases_prune(leases, number, (char *const[]){NULL});
    JSON_MEMBERS (name, nic, nics) {
        const char *bridge = vnet_nic_of(json_object_get(params.nics, name)).bridge;
        const char *problem = vnet_manager_get_network_problem(agent->vnets, bridge);
        json_object_set(nic, "mtu", json_object_get(mtus, bridge));
        wire_set_nonempty_string(nic, "problem", problem);
    }
    if (params.plan)
        return nics;

    vnet_guests_invalidate_cache_entry(vnet_manager_get_guest_tracker(agent->vnets), number);
    if (!nics || !due)
        return nics;

    g_autoptr(StoreTransaction) transaction = vnet_leases_build_transaction(leases);
    if (!hold_networks(request, config, &transaction, error)) {
        json_decref(nics);
        return NULL;
    }

    *due = g_steal_pointer(&transaction);
    return nics;
}

static void reply_with_assigned_addresses(Request *request)
{
    GError *error = NULL;
    json_t *nics = assign_addresses(request, NULL, &error);
    request_finish(request, nics ? json_pack("{s:o}", "nics", nics) : NULL, error);
}

static StoreTransaction *build_address_assignment_transaction(const Store *store,
                                                              gpointer request, GError **error)
{
    StoreTransaction *due = NULL;
    g_autoptr(json_t) nics = assign_addresses(request, &due, error);
    return nics && !due ? store_transaction_new() : due;
}

static void on_addresses_assigned(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    if (error)
        request_fail(request, g_error_copy(error));
    else
        vnet_manager_await_local_apply(request->agent->vnets, reply_with_assigned_addresses,
                                       request);
}

/* Writes to the store only if needed, so that a guest that already has its addresses can start
 * without quorum. */
static void serve_vnet_addresses_assign(Request *request)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(StoreTransaction) due = NULL;
    json_decref(assign_addresses(request, &due, &error));
    if (due)
        document_commit_change(request->agent->store, build_address_assignment_transaction,
                               on_addresses_assigned, request);
    else
        on_addresses_assigned(0, error, request);
}

/* ---- reapplying the networks ---- */

static void serve_vnet_sync(Request *request)
{
    vnet_manager_await_all_nodes(request->agent->vnets, TRUE, NULL, NULL, request);
}

static gboolean set_task_object_to_vnets(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", "virtual networks", "");
    return TRUE;
}

static gboolean run_vnet_apply(const TaskRequest *request, const Job *job, json_t **result,
                               GError **error)
{
    g_autoptr(json_t) answer = task_call_agent(request, "vnet.sync", json_object(), error);
    g_auto(GStrv) warnings =
        wire_strings_dup(wire_strings_from_json(json_object_get(answer, "warnings")));
    g_autofree char *all = g_strjoinv("; ", warnings);
    return answer && (!*warnings || wire_fail(error, WIRE_ERROR_FAILED, "%s", all));
}

const TaskKind vnet_task_kinds[] = {
    {.method = "vnet.apply",
     .lane = TASK_LANE_FREE,
     .check = set_task_object_to_vnets,
     .run = run_vnet_apply},
    {.method = NULL},
};

const HandlerRow handlers_vnet[] = {
    {"vnet.add", serve_vnet_config_edit, .data = &(const EditMethod){add_vnet_to_config}},
    {"vnet.set", serve_vnet_config_edit, .data = &(const EditMethod){modify_vnet_in_config}},
    {"vnet.remove", serve_vnet_config_edit,
     .data = &(const EditMethod){remove_unused_vnet, on_vnet_removed}},
    {"vnet.forward", serve_vnet_config_edit,
     .data = &(const EditMethod){add_port_forward_to_config}},
    {"vnet.unforward", serve_vnet_config_edit,
     .data = &(const EditMethod){remove_port_forward_from_config}},
    {"vnet.assign", serve_vnet_addresses_assign},
    {"vnet.sync", serve_vnet_sync},
    {"zone.add", serve_vnet_config_edit, .data = &(const EditMethod){add_zone_to_vnet_config}},
    {"zone.remove", serve_vnet_config_edit,
     .data = &(const EditMethod){remove_zone_from_config}},
    {"zone.allow", serve_vnet_config_edit,
     .data = &(const EditMethod){allow_zone_peering_in_config}},
    {"zone.deny", serve_vnet_config_edit, .data = &(const EditMethod){deny_zone_peering}},
    {NULL, NULL},
};
