#include "agent/installer/network.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/address.h"
#include "backend/net/interfaces.h"
#include "backend/net/link.h"

#include <net/if.h>
#include <string.h>

static char *describe_ports(const GPtrArray *links)
{
    g_autoptr(GString) text = g_string_new(NULL);
    PTR_EACH (const NetLink, link, links)
        if (link->type == NET_LINK_PHYSICAL && link->mac)
            text_append_item(text, ", ", "%s (%s)", link->name, link->mac);
    return g_strdup(text->len ? text->str : "none");
}

/* Returns the port that has this name or MAC (NULL: any), if there is exactly one. */
static NetLink *find_only_port(const GPtrArray *links, const char *name, gboolean connected)
{
    NetLink *found = NULL;
    PTR_EACH (NetLink, link, links) {
        if (link->type != NET_LINK_PHYSICAL || !link->mac)
            continue;
        if (name && !text_is_any(name, link->name, link->mac))
            continue;
        if (connected && link->state != NET_LINK_UP)
            continue;

        if (found)
            return NULL;
        found = link;
    }
    return found;
}

static gboolean choose_ports(const ConfNode *network, const GPtrArray *links, GPtrArray *ports,
                             GError **error)
{
    g_autofree char *all = describe_ports(links);

    PTR_EACH (const ConfNode, item, network ? conf_member(network, "ports")->children : NULL) {
        g_autofree char *name = conf_answers_normalize_port(item->text);
        NetLink *port = find_only_port(links, name, FALSE);
        if (!port)
            return conf_node_fail(
                item, error,
                "network.ports: %s must match exactly one port; this machine has %s", name,
                all);
        if (g_ptr_array_find(ports, port, NULL))
            return conf_node_fail(item, error, "network.ports: %s is named twice", port->name);
        g_ptr_array_add(ports, port);
    }
    if (ports->len)
        return TRUE;

    NetLink *port = find_only_port(links, NULL, FALSE);
    if (!port)
        port = find_only_port(links, NULL, TRUE);
    if (!port && !network)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "no network port is chosen: do the step Network first");
    if (!port)
        return conf_node_fail(
            network, error,
            "network.ports is needed unless exactly one port has a link; this machine has %s",
            all);
    g_ptr_array_add(ports, port);
    return TRUE;
}

static void append_bond(GString *text, const GPtrArray *ports, const char *mode)
{
    g_string_append(text, "\nauto bond0\niface bond0 inet manual\n\tbond-slaves");
    PTR_EACH (const NetLink, port, ports)
        g_string_append_printf(text, " %s", port->name);
    g_string_append_printf(text, "\n\tbond-mode %s\n\tbond-miimon 100\n", mode);
}

static void append_list(GString *text, const char *option, const ConfNode *network,
                        const char *key)
{
    g_auto(GStrv) items = conf_strings(network, key);
    g_autofree char *line = g_strjoinv(" ", items);
    if (*line)
        g_string_append_printf(text, "%s %s\n", option, line);
}

static void append_addressing(GString *text, const ConfNode *network)
{
    if (!network || g_str_equal(conf_string(network, "address"), "dhcp")) {
        g_string_append(text, "inet dhcp\n");
        return;
    }

    const char *address = conf_string(network, "address");
    const char *gateway = conf_string(network, "gateway");
    g_string_append_printf(text, "%s static\n\taddress %s\n", net_address_family(address),
                           address);
    if (gateway)
        g_string_append_printf(text, "\tgateway %s\n", gateway);
    append_list(text, "\tdns-nameservers", network, "dns");
    append_list(text, "\tdns-search", network, "search");
}

static gboolean append_bridge(GString *text, const ConfNode *network, const GPtrArray *ports,
                              GError **error)
{
    const NetLink *first = ports->pdata[0];
    g_autofree char *uplink = g_strdup(ports->len > 1 ? "bond0" : first->name);

    const ConfNode *vlan = network ? conf_member(network, "vlan") : NULL;
    if (vlan && vlan->given) {
        text_set_printf(&uplink, "%s.%d", uplink, (int)vlan->number);
        if (strlen(uplink) >= IFNAMSIZ)
            return conf_node_fail(
                vlan, error,
                "network.vlan: the name %s is too long for Linux: boot with net.ifnames=0",
                uplink);
        g_string_append_printf(text, "\nauto %s\niface %s inet manual\n", uplink, uplink);
    }

    g_string_append(text, "\nauto vmbr0\niface vmbr0 ");
    append_addressing(text, network);
    /* With the port's MAC address, the bridge gets the lease that is reserved for the port. */
    g_string_append_printf(text, "\tbridge-ports %s\n\tbridge-hw %s\n", uplink, first->mac);
    g_string_append(text, "\tbridge-stp off\n\tbridge-fd 0\n");
    return TRUE;
}

char *installer_network_format(const ConfNode *network, const GPtrArray *links, GError **error)
{
    g_autoptr(GPtrArray) ports = g_ptr_array_new();
    if (!choose_ports(network, links, ports, error))
        return NULL;

    g_autoptr(GString) text =
        g_string_new("source /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n");
    if (ports->len > 1)
        append_bond(text, ports, conf_string(network, "bond"));
    if (!append_bridge(text, network, ports, error))
        return NULL;
    return g_strdup(text->str);
}

char *installer_network_format_resolver(const ConfNode *network)
{
    GString *text = g_string_new(NULL);
    append_list(text, "search", network, "search");
    PTR_EACH (const ConfNode, server, conf_member(network, "dns")->children)
        g_string_append_printf(text, "nameserver %s\n", server->text);
    return g_string_free(text, FALSE);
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
