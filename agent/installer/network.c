#include "agent/installer/network.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/net/management.h"
#include "backend/wire/message.h"

#define ONLY_LOOPBACK "source /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n"

static char *describe_ports(const NetConfig *config, const json_t *kernel)
{
    g_autoptr(GString) text = g_string_new(NULL);
    JSON_MEMBERS (name, link, net_kernel(kernel).links)
        if (net_link_is_port(config, link))
            text_append_item(text, ", ", "%s (%s)", name, net_port_mac_address(link));
    return g_strdup(text->len ? text->str : "none");
}

/* Returns the port that has this name or MAC (NULL: any), if there is exactly one. */
static const char *find_only_port(const NetConfig *config, const json_t *kernel,
                                  const char *word, gboolean connected)
{
    const char *found = NULL;
    JSON_MEMBERS (name, link, net_kernel(kernel).links) {
        if (!net_link_is_port(config, link))
            continue;
        if (word && !text_is_any(word, name, net_port_mac_address(link)))
            continue;
        if (connected && !wire_strings_contain(ip_link(link).flags, "LOWER_UP"))
            continue;
        /* A BMC appears as a USB port that always has a link. */
        if (connected && text_is_any(wire_get_string(link, "parentbus", NULL), "usb"))
            continue;

        if (found)
            return NULL;
        found = name;
    }
    return found;
}

static gboolean choose_ports(const ConfNode *network, const NetConfig *config,
                             const json_t *kernel, GPtrArray *ports, GError **error)
{
    g_autofree char *all = describe_ports(config, kernel);

    PTR_EACH (const ConfNode, item, network ? conf_member(network, "ports")->children : NULL) {
        g_autofree char *word = conf_answers_normalize_port(item->text);
        const char *port = find_only_port(config, kernel, word, FALSE);
        if (!port)
            return conf_node_fail(
                item, error,
                "network.ports: %s must match exactly one port; this machine has %s", word,
                all);
        if (g_ptr_array_find_with_equal_func(ports, port, g_str_equal, NULL))
            return conf_node_fail(item, error, "network.ports: %s is named twice", port);
        g_ptr_array_add(ports, g_strdup(port));
    }
    if (ports->len)
        return TRUE;

    const char *port = find_only_port(config, kernel, NULL, FALSE);
    if (!port)
        port = find_only_port(config, kernel, NULL, TRUE);
    if (!port && !network)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "no network port is chosen: do the step Network first");
    if (!port)
        return conf_node_fail(
            network, error,
            "network.ports is needed unless exactly one port has a link; this machine has %s",
            all);
    g_ptr_array_add(ports, g_strdup(port));
    return TRUE;
}

/* Returns NULL for an empty list. */
static char *join_list(const ConfNode *network, const char *key)
{
    g_auto(GStrv) items = conf_strings(network, key);
    return *items ? g_strjoinv(" ", items) : NULL;
}

static NetPlan *plan_network(const ConfNode *network, const char *ports,
                             const NetConfig *config, json_t *kernel, GError **error)
{
    if (!network)
        return net_setup_plan_for_state(&(NetSetup){.ports = ports}, config, kernel,
                                        NET_MANAGER_IFUPDOWN, error);

    g_autofree char *dns = join_list(network, "dns");
    g_autofree char *search = join_list(network, "search");
    const NetSetup setup = {.ports = ports,
                            .bond = conf_string(network, "bond"),
                            .vlan = conf_string(network, "vlan"),
                            .address = conf_string(network, "address"),
                            .gateway = conf_string(network, "gateway"),
                            .dns = dns,
                            .search = search};

    g_autoptr(GError) failure = NULL;
    NetPlan *plan =
        net_setup_plan_for_state(&setup, config, kernel, NET_MANAGER_IFUPDOWN, &failure);
    if (!plan)
        conf_node_error(network, error, "network: %s", failure->message);
    return plan;
}

char *installer_network_format(const ConfNode *network, const json_t *kernel, GError **error)
{
    g_autoptr(NetConfig) config = net_config_from_text(ONLY_LOOPBACK);
    g_autoptr(GPtrArray) ports = g_ptr_array_new_null_terminated(1, g_free, TRUE);
    if (!choose_ports(network, config, kernel, ports, error))
        return NULL;

    /* The new node inherits no address or route that a router has announced to the medium. */
    g_autoptr(json_t) bare = json_deep_copy(kernel);
    json_object_del(bare, "routes");
    JSON_MEMBERS (name, link, net_kernel(bare).links)
        json_object_del(link, "addr_info");

    g_autofree char *names = g_strjoinv(" ", (char **)ports->pdata);
    g_autoptr(NetPlan) plan = plan_network(network, names, config, bare, error);
    if (!plan)
        return NULL;

    const NetFile *file = plan->files->pdata[0];
    return g_strdup(file->text);
}

char *installer_network_describe(const char *interfaces)
{
    g_autoptr(Interfaces) parsed = interfaces_parse(interfaces);
    g_autoptr(GString) text = g_string_new(NULL);

    PTR_EACH (const InterfaceStanza, stanza, parsed->stanzas) {
        if (text_is_any(stanza->method, "loopback", "manual"))
            continue;

        const char *address = interface_stanza_value(stanza, "address");
        const char *ports = interface_stanza_value(stanza, "bridge-ports");
        text_append_item(text, "; ", "%s %s", stanza->name, address ? address : stanza->method);
        if (ports)
            g_string_append_printf(text, ", a bridge on %s", ports);
    }
    return text->len ? g_strdup(text->str) : NULL;
}
