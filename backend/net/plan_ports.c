/* Updates the stanzas of the ports when a bridge or bond changes. */
#include "backend/net/plan_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/kernel.h"

#include <string.h>

enum { MTU_DEFAULT = 1500, DEPTH_MAX = 8 };

/* ---- moving addresses to the master ---- */

/* Returns whether the option configures the hardware or the link rather than its addresses. */
static gboolean is_link_level_option(const InterfaceLine *line)
{
    if (net_option_is_hook(line->name))
        return g_regex_match_simple("\\b(ethtool|mii-tool|tc|ip +l(ink)?) ", line->value,
                                    G_REGEX_RAW, 0);
    return g_regex_match_simple(
        "^(mtu|hwaddress|alias|description|slaves)$|"
        "^(bond|bridge|vlan|vxlan|link|offload|ethernet|hardware)-|-offload$",
        line->name, G_REGEX_RAW, 0);
}

static gboolean is_address_option(const char *option)
{
    return text_is_any(option, "address", "netmask", "broadcast", "network", "pointopoint",
                       "scope");
}

/* Replaces the port's name in a hook command with the master's, which now has the routes. */
static char *replace_port_in_hook_command(NetPlan *plan, const InterfaceLine *line,
                                          const char *port)
{
    g_autofree char *escaped = g_regex_escape_string(port, -1);
    g_autofree char *word = g_strdup_printf("(?<![\\w.-])%s(?![\\w.-])", escaped);
    g_autoptr(GRegex) regex = g_regex_new(word, G_REGEX_RAW, 0, NULL);
    if (!regex || !net_option_is_hook(line->name))
        return g_strdup(line->value);

    net_plan_warn(plan, "The command '%s' moves from %s to %s: check it.", line->value, port,
                  plan->network);
    return g_regex_replace_literal(regex, line->value, -1, 0, plan->network, 0, NULL);
}

static void append_option(NetPlan *plan, const char *family, guint nth, const char *option,
                          const char *value)
{
    const InterfaceStanza *stanza =
        net_config_nth_stanza(plan->after, plan->network, family, nth);
    g_autoptr(GPtrArray) values = g_ptr_array_new_null_terminated(1, NULL, TRUE);
    PTR_EACH (InterfaceLine, line, stanza->options)
        if (strcmp(line->name, option) == 0)
            g_ptr_array_add(values, line->value);

    g_ptr_array_add(values, (gpointer)(gintptr)value);
    net_config_set_values(plan->after, stanza, option, (const char *const *)values->pdata);
}

/* Returns the index of the first addressless stanza of that address family for the bridge or
 * bond (plan->network); adds one if needed. */
static guint ensure_addressless_stanza(NetPlan *plan, const char *family)
{
    const InterfaceStanza *stanza;
    guint nth = 0;
    while ((stanza = net_config_nth_stanza(plan->after, plan->network, family, nth)) &&
           net_stanza_has_address(stanza))
        nth++;

    if (!stanza)
        net_config_add_stanza(plan->after, plan->network, family, FALSE);
    return nth;
}

/* Returns whether the master's own addresses reach a port's gateway; warns if not. */
static gboolean keep_gateway_or_warn(NetPlan *plan, const char *family, const char *port,
                                     const char *gateway)
{
    const InterfaceStanza *stanza =
        net_config_nth_stanza(plan->after, plan->network, family, 0);
    if (stanza && interface_stanza_value(stanza, "address") &&
        net_plan_is_gateway_on_link(plan, stanza, gateway))
        return TRUE;
    net_plan_warn(plan,
                  "The gateway %s of %s is dropped: no static address of %s reaches it. Give "
                  "%s a gateway if it needs one.",
                  gateway, port, plan->network, plan->network);
    return FALSE;
}

/* Copies a port's interfaces(5) stanza (from plan->before) to its bridge or bond. replaced: the
 * bridge or bond has been given other addresses. */
static void copy_stanza_to_bridge_or_bond(NetPlan *plan, const InterfaceStanza *from,
                                          const char *port, gboolean replaced)
{
    const char *family = from->family, *master = plan->network;
    gboolean dynamic = !interface_stanza_value(from, "address");
    replaced |=
        dynamic && net_config_uses_address_method(plan->after, master, family, from->method);

    guint nth = replaced ? 0 : ensure_addressless_stanza(plan, family);
    if (!replaced)
        net_config_set_method(plan->after,
                              net_config_nth_stanza(plan->after, master, family, nth),
                              *from->method ? from->method : "static");

    g_autoptr(NetConfig) had = net_config_copy(plan->after); /* an option may occur twice */
    PTR_EACH (const InterfaceLine, line, from->options) {
        gboolean given = !net_option_is_hook(line->name) && !is_address_option(line->name) &&
                         net_config_value(had, master, family, line->name) &&
                         !(nth && interface_stanza_value(from, "metric"));
        if (is_link_level_option(line) && strchr(from->name, ':'))
            net_plan_warn(plan, "'%s %s' of %s is dropped: add it to %s.", line->name,
                          line->value, from->name, port);

        gboolean obsolete = replaced && !given &&
                            (is_address_option(line->name) ||
                             (strcmp(line->name, "gateway") == 0 &&
                              !keep_gateway_or_warn(plan, family, port, line->value)));
        if (is_link_level_option(line) || given || obsolete || !*line->value)
            continue;

        g_autofree char *value = replace_port_in_hook_command(plan, line, port);
        append_option(plan, family, nth, line->name, value);
    }
}

static void strip_stanza_to_port_options(NetPlan *plan, const char *port, guint nth)
{
    const InterfaceStanza *old = net_config_nth_stanza(plan->before, port, NULL, nth);
    PTR_EACH (const InterfaceLine, line, old->options) {
        /* The plan may already have changed such an option. */
        if (is_link_level_option(line) && !net_option_is_hook(line->name))
            continue;

        g_autoptr(GStrvBuilder) kept = g_strv_builder_new();
        PTR_EACH (const InterfaceLine, other, old->options)
            if (strcmp(other->name, line->name) == 0 && is_link_level_option(other))
                g_strv_builder_add(kept, other->value);
        g_auto(GStrv) values = g_strv_builder_end(kept);
        net_config_set_values(plan->after, net_config_nth_stanza(plan->after, port, NULL, nth),
                              line->name, (const char *const *)values);
    }
    const InterfaceStanza *stanza = net_config_nth_stanza(plan->after, port, NULL, nth);
    if (nth > 0 && !stanza->options->len)
        net_config_remove_stanza(plan->after, stanza);
    else
        net_config_set_method(plan->after, stanza, "manual");
}

/* Gives the bridge or bond the port's MAC address, by which switches, DHCP servers and hosting
 * providers know the node. */
static void give_port_mac_to_master(NetPlan *plan, const char *port)
{
    const char *master = plan->network;
    const IpLink link = ip_link(net_kernel_find_link(plan->kernel, port));
    const char *mac = WIRE_OR(link, address, NULL);
    g_auto(GStrv) own = net_kernel_addresses(net_kernel_find_link(plan->kernel, master), NULL);
    if (!mac || *own || net_config_value(plan->after, master, NULL, "hwaddress"))
        return;

    net_config_set_network_option(plan->after, master, "hwaddress", mac);
    /* Also set bridge-hw: ifupdown applies hwaddress only after the bridge has begun to
     * send. */
    if (plan->manager == NET_MANAGER_IFUPDOWN &&
        g_strcmp0(net_config_link_kind(plan->after, master), "bridge") == 0)
        net_config_set_network_option(plan->after, master, "bridge-hw", mac);
}

static void warn_of_lost_addresses(NetPlan *plan, const char *port)
{
    g_auto(GStrv) old = net_config_addresses(plan->before, port, NULL);
    g_auto(GStrv) now = net_config_addresses(plan->after, plan->network, NULL);
    for (char **address = old; *address; address++)
        if (!g_strv_contains((const char *const *)now, *address))
            net_plan_warn(plan, "%s loses the address %s, and %s does not get it.", port,
                          *address, plan->network);

    if (!net_config_uses_address_method(plan->before, port, NULL, "dhcp"))
        return;
    if (net_config_uses_address_method(plan->after, plan->network, NULL, "dhcp"))
        net_plan_warn(plan,
                      "%s requests a DHCP lease with the identity of %s. If it gets another "
                      "address, run 'gantry network confirm' through that address.",
                      plan->network, port);
    else
        net_plan_warn(plan, "%s gives up the address that it has from DHCP.", port);
}

void net_plan_strip_addresses(NetPlan *plan, const char *link)
{
    g_autoptr(GPtrArray) own = net_config_find_stanzas(plan->before, link, NULL);
    for (guint i = own->len; i-- > 0;)
        if (net_stanza_has_address(own->pdata[i]))
            strip_stanza_to_port_options(plan, link, i);
}

gboolean net_plan_move_addresses(NetPlan *plan, const char *link, gboolean inet, gboolean inet6)
{
    g_autoptr(GPtrArray) all = net_config_find_stanzas(plan->before, NULL, NULL);
    g_autofree char *alias = g_strconcat(link, ":", NULL);
    gboolean moved = FALSE;

    PTR_EACH (const InterfaceStanza, stanza, all) {
        gboolean is_alias = g_str_has_prefix(stanza->name, alias);
        if ((!is_alias && strcmp(stanza->name, link) != 0) || !net_stanza_has_address(stanza))
            continue;

        const gboolean replaced = g_str_equal(stanza->family, "inet6") ? inet6 : inet;
        copy_stanza_to_bridge_or_bond(plan, stanza, link, replaced && !is_alias);
        if (is_alias)
            net_config_remove_network(plan->after, stanza->name);
        moved = TRUE;
    }

    net_plan_strip_addresses(plan, link);
    return moved;
}

static gboolean move_port_config_to_master(NetPlan *plan, const char *port, gboolean inet,
                                           gboolean inet6, GError **error)
{
    g_auto(GStrv) live = net_kernel_addresses(net_kernel_find_link(plan->kernel, port), "inet");
    const gboolean moved = net_plan_move_addresses(plan, port, inet, inet6);
    if (!moved && *live && !inet)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s has the address %s, which is in no interfaces file and would stop "
                         "working: add it first with 'gantry network %s %s address=%s'",
                         port, *live,
                         net_config_has_network(plan->before, port) ? "set" : "add", port,
                         *live);

    if (moved || *live)
        give_port_mac_to_master(plan, port);
    warn_of_lost_addresses(plan, port);

    /* Start the bond first: ifupdown follows the order of `auto`, and a bridge skips a port
     * that does not exist yet. */
    g_autofree char *parent = net_config_parent_link(plan->after, port);
    const char *lower = parent ? parent : port;
    if (plan->manager == NET_MANAGER_IFUPDOWN &&
        net_config_has_network(plan->before, plan->network) &&
        g_strcmp0(net_config_link_kind(plan->after, lower), "bond") == 0)
        net_config_prepend_auto_line(plan->after, lower);

    const char *mtu = net_config_value(plan->before, port, NULL, "mtu");
    if (mtu && !net_config_has_network(plan->before, plan->network) &&
        !net_config_value(plan->after, plan->network, NULL, "mtu"))
        net_config_set_network_option(plan->after, plan->network, "mtu", mtu);
    return TRUE;
}

static gboolean check_can_join_bridge_or_bond(const NetPlan *plan, const char *port,
                                              GError **error)
{
    const json_t *link = net_kernel_find_link(plan->kernel, port);
    const IpLink present = ip_link(link);

    const char *master = net_config_master_of_port(plan->before, port);
    if (!master)
        master = WIRE_OR(present, master, NULL);
    if (master && strcmp(master, plan->network) != 0)
        return wire_fail_field(error, WIRE_ERROR_STATE, "options",
                               "%s is a port of %s already: use %s, or take %s out of it first",
                               port, master, master, port);

    const char *what = NULL;
    if (strcmp(port, plan->network) == 0)
        what = "the same link";
    else if (strcmp(net_kernel_link_kind(link), "bridge") == 0)
        what = "a bridge";
    else if (strcmp(WIRE_OR(present, link_type, "ether"), "ether") != 0)
        what = "not Ethernet";
    else if (net_config_value(plan->before, port, NULL, "wpa-ssid") ||
             net_config_value(plan->before, port, NULL, "wpa-conf"))
        what = "wireless";

    if (what)
        return wire_fail_field(error, WIRE_ERROR_STATE, "options",
                               "%s cannot be a port of %s: it is %s", port, plan->network,
                               what);
    return TRUE;
}

gboolean net_plan_move_port_config_to_master(NetPlan *plan, gboolean inet, gboolean inet6,
                                             GError **error)
{
    g_auto(GStrv) old = net_config_list_member_links(plan->before, plan->network);
    g_auto(GStrv) ports = net_config_list_member_links(plan->after, plan->network);
    for (char **port = ports; *port; port++)
        if (!g_strv_contains((const char *const *)old, *port) &&
            (!check_can_join_bridge_or_bond(plan, *port, error) ||
             !move_port_config_to_master(plan, *port, inet, inet6, error)))
            return FALSE;
    return TRUE;
}

/* ---- moving SLAAC to the master ---- */

/* Whether a router advertisement gave the link an address or route, which needs no stanza. */
static gboolean uses_router_adverts(const NetPlan *plan, const char *name)
{
    WIRE_EACH (ip_address, address, ip_link(net_kernel_find_link(plan->kernel, name)).addr_info)
        if (address.mngtmpaddr)
            return TRUE;

    WIRE_EACH (ip_route, route, net_kernel(plan->kernel).routes)
        if (g_str_equal(route.protocol, "ra") && g_str_equal(route.dev, name))
            return TRUE;
    return FALSE;
}

/* ifupdown2 turns forwarding on for a bridge with a static address, and the kernel then ignores
 * router advertisements unless accept_ra is 2. Its option of that name works only with DHCP. */
void net_plan_keep_slaac(NetPlan *plan)
{
    const char *name = plan->network;
    g_autofree char *text = net_config_render(plan->after, name, net_option_is_hook);
    if (plan->manager != NET_MANAGER_IFUPDOWN2 ||
        g_strcmp0(net_config_link_kind(plan->after, name), "bridge") != 0 ||
        !net_config_value(plan->after, name, NULL, "address") ||
        net_config_value(plan->after, name, "inet6", "gateway") || strstr(text, "accept_ra"))
        return;

    g_auto(GStrv) ports = net_config_list_member_links(plan->after, name);
    gboolean needed = net_config_uses_address_method(plan->after, name, "inet6", "auto") &&
                      !net_config_uses_address_method(plan->before, name, "inet6", "auto");
    if (!net_config_value(plan->before, name, NULL, "address")) {
        needed |= uses_router_adverts(plan, name);
        for (char **port = ports; *port; port++)
            needed |= uses_router_adverts(plan, *port);
    }

    if (needed)
        append_option(plan, NULL, 0, "post-up",
                      "echo 2 >/proc/sys/net/ipv6/conf/$IFACE/accept_ra");
}

/* ---- propagating the MTU to lower links ---- */

static guint64 parse_mtu(const char *text)
{
    return text ? g_ascii_strtoull(text, NULL, 10) : MTU_DEFAULT;
}

static void write_mtu(NetConfig *config, const char *name, const char *mtu)
{
    const InterfaceStanza *stanza;
    gboolean written = FALSE;
    if (parse_mtu(net_config_value(config, name, NULL, "mtu")) == parse_mtu(mtu))
        return;

    if (!net_config_has_network(config, name))
        net_config_add_stanza(config, name, "inet", TRUE);
    for (guint i = 0; (stanza = net_config_nth_stanza(config, name, NULL, i)); i++) {
        if (!interface_stanza_value(stanza, "mtu"))
            continue;
        net_config_set_option(config, stanza, "mtu", mtu);
        written = TRUE;
    }

    if (!written)
        net_config_set_network_option(config, name, "mtu", mtu);
}

/* Ports get the same MTU. The link below a VLAN has other users, so its MTU is only raised. */
void net_plan_propagate_mtu(NetPlan *plan)
{
    g_autofree char *mtu = g_strdup(net_config_value(plan->after, plan->network, NULL, "mtu"));
    g_autoptr(GPtrArray) level = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) had = net_config_list_member_links(plan->before, plan->network);
    g_auto(GStrv) has = net_config_list_member_links(plan->after, plan->network);
    if (g_strcmp0(mtu, net_config_value(plan->before, plan->network, NULL, "mtu")) == 0 &&
        (!mtu || g_strv_equal((const char *const *)had, (const char *const *)has)))
        return;

    g_ptr_array_add(level, g_strdup(plan->network));
    for (int depth = 0; depth < DEPTH_MAX; depth++) {
        GPtrArray *below = g_ptr_array_new_with_free_func(g_free);
        PTR_EACH (const char, link, level) {
            g_auto(GStrv) ports = net_config_list_member_links(plan->after, link);
            g_autofree char *parent = net_config_parent_link(plan->after, link);
            for (char **port = ports; *port; port++)
                g_ptr_array_add(below, g_strdup(*port));
            if (parent &&
                parse_mtu(net_config_value(plan->after, parent, NULL, "mtu")) < parse_mtu(mtu))
                g_ptr_array_add(below, g_steal_pointer(&parent));
        }

        PTR_EACH (const char, link, below)
            write_mtu(plan->after, link, mtu);
        g_ptr_array_unref(level);
        level = below;
    }
}
