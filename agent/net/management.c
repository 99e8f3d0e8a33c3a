#include "agent/net/management.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/net/dns.h"
#include "backend/net/kernel.h"
#include "backend/net/link.h"
#include "backend/net/management.h"
#include "backend/net/networkd.h"
#include "backend/wire/message.h"
#include "backend/wire/params/network.h"
#include "backend/wire/params/results.h"

#include <errno.h>
#include <fcntl.h>

enum { IP_SECONDS = 30 };

/* ---- network.management ---- */

static json_t *list_ports(const char *node, const NetManagement *management,
                          const NetConfig *config, const json_t *kernel, GError **error)
{
    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return NULL;

    json_t *ports = json_array();
    PTR_EACH (const NetLink, link, links) {
        const json_t *details = net_kernel_find_link(kernel, link->name);
        if (link->vnet || !net_link_is_port(config, details))
            continue;

        const bool own = g_strv_contains((const char *const *)management->ports, link->name);
        const NetworkPortItem item = {
            .name = link->name,
            .node = node,
            .state = net_link_state_name(link->state),
            .speed = link->speed,
            .mac = net_port_mac_address(details),
            .network = own ? management->network
                           : net_management_find_port_user(management, config, details),
            .management = own,
            .given.management = true};
        json_array_append_new(ports, network_port_item_json(&item));
    }
    return ports;
}

static json_t *describe_settings(const NetManagement *management, const NetConfig *config)
{
    const char *name = management->network;
    g_autofree char *servers = net_dns_read_servers();
    g_autofree char *search = net_dns_read_search();
    NetworkManagementResult result = {
        .network = name, .bridge = management->bridge, .dns = servers, .search = search};
    if (!name)
        return network_management_result_json(&result);

    if (management->bond)
        result.bond = net_config_value(config, management->bond, NULL, "bond-mode");
    if (management->tag)
        result.vlan = g_ascii_strtoll(management->tag, NULL, 10);

    g_auto(GStrv) addresses = net_config_addresses(config, name, management->family);
    result.address = *addresses;
    result.gateway = net_config_value(config, name, management->family, "gateway");
    if (net_config_uses_address_method(config, name, management->family, "dhcp")) {
        result.address = "dhcp";
        result.dns_from_dhcp = !net_config_value(config, name, NULL, "dns-nameservers");
    }
    return network_management_result_json(&result);
}

json_t *net_management_describe(const char *node, GError **error)
{
    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return NULL;

    g_autoptr(GError) refusal = NULL;
    g_autoptr(NetConfig) config = net_manager_load_config(kernel, &refusal);
    if (!config) {
        config = net_config_from_text("");
        networkd_add_links_to_config(config, kernel);
    }

    g_autoptr(NetManagement) management = net_management_find(config, kernel);
    json_t *ports = list_ports(node, management, config, kernel, error);
    if (!ports)
        return NULL;

    json_t *result = describe_settings(management, config);
    json_object_set_new(result, "ports", ports);
    if (refusal)
        wire_set_string(result, "refusal", refusal->message);
    return result;
}

/* ---- network.setup ---- */

NetPlan *net_management_plan(const json_t *params, GError **error)
{
    const NetworkSetupParams given = network_setup_params(params);
    g_autofree char *vlan = given.given.vlan ? g_strdup_printf("%d", (int)given.vlan) : NULL;
    const NetSetup setup = {.ports = given.ports,
                            .bond = given.bond,
                            .vlan = vlan,
                            .address = given.address,
                            .gateway = given.gateway,
                            .dns = given.dns,
                            .search = given.search};
    return net_setup_plan(&setup, error);
}

/* ---- network.ports_up ---- */

/* A port that is only looked at must not take an address and a default route from a router. */
static gboolean ignore_router_adverts(const char *port, GError **error)
{
    g_autofree char *path = g_strdup_printf("/proc/sys/net/ipv6/conf/%s/accept_ra", port);
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0 && errno == ENOENT)
        return TRUE;
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open %s", path);

    if (!io_write_text(file, "0"))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot write %s", path);
    return TRUE;
}

gboolean net_management_run_ports_up(const TaskRequest *request, const Job *job,
                                     json_t **result, GError **error)
{
    g_autoptr(json_t) management = net_management_describe(NULL, error);
    if (!management)
        return FALSE;

    WIRE_EACH (network_port_item, port, network_management_result(management).ports) {
        if (port.given.network || !g_str_equal(port.state, "down"))
            continue;
        if (!ignore_router_adverts(port.name, error))
            return FALSE;

        /* A port without its firmware must not hide the others. */
        g_autoptr(GError) failure = NULL;
        const char *const argv[] = {"ip", "link", "set", "dev", port.name, "up", NULL};
        if (!program_run(argv, IP_SECONDS, NULL, &failure))
            job_warn(job, "%s stays off: %s", port.name, failure->message);
    }
    return TRUE;
}
