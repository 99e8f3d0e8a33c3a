#include "backend/net/management.h"

#include "backend/net/kernel.h"
#include "backend/wire/message.h"

#include <string.h>

static gboolean has_address(const NetConfig *config, const char *name, const char *family)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, family);
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (net_stanza_has_address(stanza))
            return TRUE;
    return FALSE;
}

static gboolean is_kind(const NetConfig *config, const char *name, const char *kind)
{
    return g_strcmp0(net_config_link_kind(config, name), kind) == 0;
}

typedef enum { RANK_NONE, RANK_BRIDGE, RANK_ADDRESS, RANK_GATEWAY } Rank;

static Rank rank_network(const NetConfig *config, const char *name)
{
    if (g_str_equal(name, "lo") || strchr(name, ':'))
        return RANK_NONE;
    if (net_config_value(config, name, NULL, "gateway"))
        return RANK_GATEWAY;

    const gboolean bridge = is_kind(config, name, "bridge");
    g_auto(GStrv) ports = net_config_list_member_links(config, name);
    if (bridge && !*ports)
        return RANK_NONE;
    if (has_address(config, name, NULL))
        return RANK_ADDRESS;
    return bridge ? RANK_BRIDGE : RANK_NONE;
}

static const char *find_network(const NetConfig *config, const json_t *kernel)
{
    WIRE_EACH (ip_route, route, net_kernel(kernel).routes)
        if (g_str_equal(route.dst, "default") && !route.given.table &&
            has_address(config, route.dev, NULL))
            return route.dev;

    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, NULL, NULL);
    const char *best = NULL;
    Rank best_rank = RANK_NONE;
    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        const Rank rank = rank_network(config, stanza->name);
        if (rank > best_rank) {
            best = stanza->name;
            best_rank = rank;
        }
    }
    return best;
}

static char *read_tag(const NetConfig *config, const char *vlan)
{
    const char *id = net_config_value(config, vlan, NULL, "vlan-id");
    if (id)
        return g_strdup(id);

    const char *digits = vlan + strlen(vlan);
    while (digits > vlan && g_ascii_isdigit(digits[-1]))
        digits--;
    return g_strdup(digits);
}

/* Records a layer of the network, and returns the links below it; NULL if it is a port. */
static GStrv record_layer(NetManagement *self, const NetConfig *config, const char *name)
{
    if (!self->vlan && is_kind(config, name, "vlan")) {
        g_autofree char *parent = net_config_parent_link(config, name);
        self->vlan = g_strdup(name);
        self->tag = read_tag(config, name);
        return interfaces_split_value(parent);
    }

    if (!self->bridge && is_kind(config, name, "bridge"))
        self->bridge = g_strdup(name);
    else if (!self->bond && is_kind(config, name, "bond"))
        self->bond = g_strdup(name);
    else
        return NULL;
    return net_config_list_member_links(config, name);
}

NetManagement *net_management_find(const NetConfig *config, const json_t *kernel)
{
    NetManagement *self = g_new0(NetManagement, 1);
    self->network = g_strdup(find_network(config, kernel));
    self->ports = interfaces_split_value(self->network);

    self->family = "inet";
    if (self->network && !has_address(config, self->network, "inet") &&
        net_config_value(config, self->network, "inet6", "address"))
        self->family = "inet6";

    while (g_strv_length(self->ports) == 1) {
        GStrv below = record_layer(self, config, self->ports[0]);
        if (!below)
            break;

        g_strfreev(self->ports);
        self->ports = below;
    }
    return self;
}

void net_management_free(NetManagement *management)
{
    if (!management)
        return;

    g_free(management->network);
    g_free(management->bridge);
    g_free(management->bond);
    g_free(management->vlan);
    g_free(management->tag);
    g_strfreev(management->ports);
    g_free(management);
}

gboolean net_link_is_port(const NetConfig *config, const json_t *link)
{
    const IpLink fields = ip_link(link);
    const char *kind = net_kernel_link_kind(link);
    if (!g_str_equal(fields.link_type, "ether"))
        return FALSE;

    /* A node that is itself a container has veth ports. Those of guests are on bridges that do
     * not list them. */
    if (g_str_equal(kind, "veth"))
        return !*fields.master || net_config_master_of_port(config, fields.ifname);
    return !*kind || g_str_equal(kind, "dsa");
}

const char *net_port_mac_address(const json_t *link)
{
    const IpLink fields = ip_link(link);
    return wire_get_string(json_object_get(fields.linkinfo, "info_slave_data"), "perm_hwaddr",
                           fields.address);
}

const char *net_management_find_port_user(const NetManagement *management,
                                          const NetConfig *config, const json_t *link)
{
    const IpLink fields = ip_link(link);
    if (g_strv_contains((const char *const *)management->ports, fields.ifname))
        return NULL;
    if (*fields.master)
        return fields.master;
    if (net_config_value(config, fields.ifname, NULL, "address"))
        return fields.ifname;

    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, NULL, NULL);
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (net_config_is_stacked_on(config, stanza->name, fields.ifname))
            return stanza->name;
    return NULL;
}
