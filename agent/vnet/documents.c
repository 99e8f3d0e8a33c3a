#include "agent/vnet/documents.h"

#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/vnet/leases.h"
#include "backend/net/link.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

#define NODES_FOLDER "nodes"

enum { ETHERNET_MTU = 1500, IPV6_EXTRA = 20 /* bytes by which IPv6's header exceeds IPv4's */ };

json_t *vnet_config_read(const Store *store)
{
    return document_read(store, VNET_CONFIG_PATH, NULL);
}

void vnet_add_networks_to_task_settings(const Agent *agent, json_t *settings)
{
    g_autoptr(json_t) config = agent->store ? vnet_config_read(agent->store) : NULL;
    if (json_object_size(vnet_get_definitions(config)) > 0)
        json_object_set(settings, "vnets", vnet_get_definitions(config));
}

/* ---- nodes ---- */

/* Reads the members from the store, which has them at boot before corosync runs. Empty on a
 * standalone node. */
static json_t *read_cluster_node_addresses(const Store *store)
{
    json_t *members = json_object();
    g_autoptr(json_t) nodes = document_read_all_in_folder(store, NODES_FOLDER);

    JSON_MEMBERS (name, node, nodes) {
        json_t *addresses = json_object_get(node, "addresses");
        if (json_array_size(addresses) > 0 && !json_object_get(node, "removed"))
            json_object_set(members, name, addresses);
    }
    return members;
}

json_t *vnet_read_reports_of_all_nodes(const Agent *agent)
{
    json_t *reports = read_cluster_node_addresses(agent->store);
    json_object_set_new(reports, agent->node, json_null());
    JSON_MEMBERS (node, unused, reports) {
        g_autofree char *path = g_strconcat(VNET_REPORT_FOLDER "/", node, NULL);
        json_object_set_new(reports, node, document_read(agent->store, path, NULL));
    }
    return reports;
}

/* ---- addresses of the nodes and storage servers ---- */

json_t *vnet_local_addresses(void)
{
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    json_t *addresses = json_array();

    PTR_EACH (const NetLink, link, links)
        for (char **address = link->addresses; !link->vnet && *address; address++)
            if (!subnet_overlaps(*address, "127.0.0.0/8") &&
                !subnet_overlaps(*address, "::1") && !g_str_has_prefix(*address, "fe80:"))
                json_array_append_new(addresses, json_string(*address));
    return addresses;
}

/* server: HOST, HOST:PORT or [HOST]:PORT. A name is not looked up. */
static void add_server_address(json_t *site, const char *server)
{
    if (!server)
        return;

    const char *host = server + (*server == '[');
    g_autofree char *bare = g_strndup(host, strcspn(host, host == server ? ":" : "]"));
    g_autofree char *whole = subnet_strip_prefix(server), *part = subnet_strip_prefix(bare);
    if (whole || part)
        json_array_append_new(site, json_string(whole ? whole : part));
}

json_t *vnet_list_node_and_storage_addresses(const Agent *agent, const json_t *own)
{
    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(agent);
    g_autoptr(json_t) storages = storage_catalog_read_for_this_node(agent);
    json_t *site = json_deep_copy(own);

    JSON_MEMBERS (node, report, reports)
        if (!g_str_equal(node, agent->node))
            (void)json_array_extend(site, json_object_get(report, "addresses"));

    JSON_MEMBERS (name, storage, storages) {
        const json_t *parameters = json_object_get(storage, "parameters");
        add_server_address(site, wire_get_string(parameters, "server", NULL));
        JSON_EACH (portal, json_object_get(parameters, "portals"))
            add_server_address(site, json_string_value(portal));
    }
    return site;
}

/* ---- MTUs ---- */

json_t *vnet_local_mtus(const Agent *agent, const json_t *config)
{
    g_autoptr(json_t) members = read_cluster_node_addresses(agent->store);
    g_autoptr(GPtrArray) links = NULL;
    json_t *limits = json_object();

    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        const VnetKind *kind = vnet_kind(&vnet);
        if (!kind || !kind->tag_max)
            continue;
        if (!links)
            links = net_links_read(NULL);
        if (!links)
            continue;

        const char *own =
            kind->is_tunneled
                ? vnet_node_address_on_link(json_object_get(members, agent->node), vnet.link)
                : NULL;
        guint overhead = kind->overhead + (own && strchr(own, ':') ? IPV6_EXTRA : 0);
        PTR_EACH (const NetLink, link, links)
            if (!link->vnet && (g_strcmp0(link->name, vnet.parent) == 0 ||
                                (own && net_address_in_list(own, link->addresses))))
                wire_set_integer(limits, name, link->mtu - (int)overhead);
    }
    return limits;
}

json_t *vnet_compute_cluster_mtus(const Agent *agent, const json_t *config, const json_t *own)
{
    g_autoptr(json_t) reports = vnet_read_reports_of_all_nodes(agent);
    json_t *mtus = json_object();

    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        gint64 least = G_MAXINT64;
        JSON_MEMBERS (node, report, reports) {
            const json_t *limits =
                own && g_str_equal(node, agent->node) ? own : vnet_report_of(report).limits;
            least = MIN(least, wire_get_integer(limits, name, G_MAXINT64));
        }

        if (least == G_MAXINT64)
            least = ETHERNET_MTU - (vnet_kind(&vnet) ? vnet_kind(&vnet)->overhead : 0);
        wire_set_integer(mtus, name, vnet.mtu ? vnet.mtu : least);
    }
    return mtus;
}

/* ---- guests ---- */

json_t *vnet_lookup_guest_by_number(const Agent *agent, gint64 number)
{
    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", (int)number);
    g_autoptr(json_t) guest = document_read(agent->store, path, NULL);
    const char *kind = wire_get_string(guest, "kind", NULL);
    if (!kind)
        return NULL;

    const ClusterGuestItem item = cluster_guest_item(guest);
    return json_pack("{s:o,s:s,s:s}", "id", json_sprintf("%s/%d", kind, (int)number), "name",
                     item.name, "node", WIRE_OR(item, node, agent->node));
}

json_t *vnet_list_guest_addresses(const Agent *agent, const json_t *config)
{
    g_autoptr(VnetLeases) leases = vnet_leases_read(agent, config);
    g_autoptr(GPtrArray) held = vnet_leases_list_assigned(leases);
    json_t *hosts = json_array();

    PTR_EACH (const VnetLease, lease, held) {
        json_t *host = vnet_lookup_guest_by_number(agent, lease->guest);
        const VnetHost facts = {
            .vnet = lease->vnet,
            .address = lease->address,
            .mac = lease->mac,
            .guest = lease->guest,
            .pending = lease->pending,
            .here = g_str_equal(wire_get_string(host, "node", ""), agent->node)};
        (void)json_object_update_new(host, vnet_host_of_json(&facts));
        (void)json_array_append_new(hosts, host);
    }
    return hosts;
}

json_t *vnet_build_node_plan(const Agent *agent, const json_t *config, const json_t *limits,
                             const json_t *addresses)
{
    g_autoptr(json_t) site = vnet_list_node_and_storage_addresses(agent, addresses);
    g_autoptr(json_t) members = read_cluster_node_addresses(agent->store);
    g_autoptr(json_t) mtus = vnet_compute_cluster_mtus(agent, config, limits);

    g_autoptr(json_t) hosts = vnet_list_guest_addresses(agent, config);
    for (size_t i = json_array_size(hosts); i-- > 0;)
        if (vnet_host_of(json_array_get(hosts, i)).pending)
            json_array_remove(hosts, i);

    return vnet_plan_of_json(
        &(VnetPlan){agent->node, config, members, mtus, hosts, wire_strings_from_json(site)});
}
