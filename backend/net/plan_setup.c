/* Plans a change of the management network: first its links, then its address, then DNS. */
#include "backend/net/management.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/dns.h"
#include "backend/net/kernel.h"
#include "backend/net/plan_private.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/host_address.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

enum { TAG_MAX = 4094, SERVERS_MAX = 3 /* the C library ignores further ones */ };

/* ---- the settings ---- */

static GStrv split_list(const char *list)
{
    if (!list || g_str_equal(list, NET_SETUP_NONE))
        return g_new0(char *, 1);

    g_autofree char *spaced = g_strdelimit(g_strdup(list), ",", ' ');
    return interfaces_split_value(spaced);
}

/* Returns the list with single spaces: "" for none, and NULL if it is not given. */
static char *normalize_list(const char *list)
{
    g_auto(GStrv) words = split_list(list);
    return list ? g_strjoinv(" ", words) : NULL;
}

static gboolean is_address(const char *text, gboolean with_prefix)
{
    int family;
    guint8 bytes[16];
    guint prefix;
    if (!net_address_parse(text, &family, bytes, &prefix))
        return FALSE;
    return (strchr(text, '/') != NULL) == with_prefix;
}

static gboolean check_address(const NetSetup *setup, GError **error)
{
    const gboolean dhcp = text_is_any(setup->address, "dhcp");
    if (setup->address && !dhcp && !is_address(setup->address, TRUE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "address",
                               "'%s' is neither dhcp nor an address with a prefix length, "
                               "such as 192.0.2.10/24",
                               setup->address);

    if (!setup->gateway || g_str_equal(setup->gateway, NET_SETUP_NONE))
        return TRUE;
    if (!is_address(setup->gateway, FALSE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "gateway",
                               "the gateway '%s' is not an address, such as 192.0.2.1",
                               setup->gateway);
    if (dhcp)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "gateway",
                               "DHCP sets the gateway: omit it, or give a static address");

    HostAddress own, gateway;
    if (!setup->address || !host_address_parse_with_prefix(setup->address, &own))
        return TRUE;
    if (!host_address_parse(setup->gateway, &gateway))
        return TRUE;

    /* The gateway of the other IP version belongs to an address that stays. */
    const char *fault = gateway.bits == own.bits
                            ? host_address_find_gateway_fault(&gateway, &own)
                            : host_address_find_fault(&gateway);
    if (fault)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "gateway", "the gateway %s %s",
                               setup->gateway, fault);
    return TRUE;
}

static gboolean check_dns(const NetSetup *setup, GError **error)
{
    g_auto(GStrv) servers = split_list(setup->dns);
    if (g_strv_length(servers) > SERVERS_MAX)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "dns",
                               "the resolver uses at most %d DNS servers", SERVERS_MAX);
    for (char **server = servers; *server; server++)
        if (!is_address(*server, FALSE))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "dns",
                                   "the DNS server '%s' is not an address, such as 192.0.2.1",
                                   *server);

    g_auto(GStrv) domains = split_list(setup->search);
    for (char **domain = domains; *domain; domain++)
        if (!g_regex_match_simple("^[A-Za-z0-9][A-Za-z0-9._-]*\\z", *domain, G_REGEX_RAW, 0))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "search",
                                   "'%s' is not a domain, such as example.org", *domain);
    return TRUE;
}

gboolean net_setup_check(const NetSetup *setup, GError **error)
{
    if (setup->vlan && !g_ascii_string_to_unsigned(setup->vlan, 10, 0, TAG_MAX, NULL, NULL))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "vlan",
                               "the VLAN '%s' is not a number from 1 to %d", setup->vlan,
                               TAG_MAX);
    if (!check_address(setup, error))
        return FALSE;
    return check_dns(setup, error);
}

/* ---- choosing the links ---- */

static gboolean has_port(const NetManagement *management, const char *port)
{
    return g_strv_contains((const char *const *)management->ports, port);
}

static const json_t *find_port(const NetPlan *plan, const char *word, GError **error)
{
    const json_t *found = NULL;
    JSON_MEMBERS (name, link, net_kernel(plan->kernel).links) {
        if (!net_link_is_port(plan->before, link))
            continue;
        if (!g_str_equal(name, word) &&
            g_ascii_strcasecmp(net_port_mac_address(link), word) != 0)
            continue;
        if (found)
            return wire_fail_field_null(error, WIRE_ERROR_AMBIGUOUS, "ports",
                                        "several ports have the MAC address %s: give a name",
                                        word);
        found = link;
    }

    if (!found)
        return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "ports",
                                    "this node has no Ethernet port %s: 'gantry network "
                                    "ports' lists them",
                                    word);
    return found;
}

static GStrv resolve_ports(const NetPlan *plan, const NetManagement *old, const char *list,
                           GError **error)
{
    if (!list)
        return g_strdupv(old->ports);

    g_auto(GStrv) words = split_list(list);
    g_autoptr(GPtrArray) ports = g_ptr_array_new_with_free_func(g_free);
    for (char **word = words; *word; word++) {
        const json_t *link = find_port(plan, *word, error);
        if (!link)
            return NULL;

        const char *name = ip_link(link).ifname;
        const char *user = net_management_find_port_user(old, plan->before, link);
        if (user)
            return wire_fail_field_null(error, WIRE_ERROR_STATE, "ports",
                                        "the port %s belongs to the network %s: change or "
                                        "remove that first",
                                        name, user);
        if (!g_ptr_array_find_with_equal_func(ports, name, g_str_equal, NULL))
            g_ptr_array_add(ports, g_strdup(name));
    }
    return text_array_to_strv(g_steal_pointer(&ports));
}

static gboolean have_same_ports(const NetManagement *a, const NetManagement *b)
{
    for (char **port = a->ports; *port; port++)
        if (!has_port(b, *port))
            return FALSE;
    return g_strv_length(a->ports) == g_strv_length(b->ports);
}

static char *choose_free_name(const NetPlan *plan, const char *stem)
{
    for (guint number = 0;; number++) {
        g_autofree char *name = g_strdup_printf("%s%u", stem, number);
        if (net_config_has_network(plan->before, name))
            continue;

        /* Loading the bonding module leaves an idle bond0. */
        const json_t *link = net_kernel_find_link(plan->kernel, name);
        if (!link || (g_str_equal(name, "bond0") && !net_kernel_link_is_up(link)))
            return g_steal_pointer(&name);
    }
}

/* Returns a network outside the management network that is built on the link, or NULL. */
static const char *find_other_user(const NetPlan *plan, const NetManagement *old,
                                   const char *link)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(plan->before, NULL, NULL);
    PTR_EACH (const InterfaceStanza, stanza, stanzas) {
        const char *name = stanza->name;
        if (text_is_any(old->bridge, name) || text_is_any(old->vlan, name) ||
            text_is_any(old->bond, name) || strchr(name, ':'))
            continue;
        if (net_config_is_stacked_on(plan->before, name, link))
            return name;
    }
    return NULL;
}

static char *choose_bond(const NetPlan *plan, const NetSetup *setup, const NetManagement *old,
                         const NetManagement *new)
{
    if (!setup->bond && have_same_ports(old, new))
        return g_strdup(old->bond);
    if (old->bond && find_other_user(plan, old, old->bond))
        return g_strdup(old->bond);
    if (!setup->bond && !new->ports[1])
        return NULL;
    return old->bond ? g_strdup(old->bond) : choose_free_name(plan, "bond");
}

static gboolean has_vlan_below_bridge(const NetManagement *management)
{
    return management->vlan && !g_str_equal(management->vlan, management->network);
}

static void choose_vlan(const NetPlan *plan, const NetManagement *old, NetManagement *new)
{
    const gboolean below = has_vlan_below_bridge(old);
    const char *uplink = new->bond ? new->bond : new->ports[0];
    const char *parent = below ? uplink : new->bridge;

    g_autofree char *old_parent =
        old->vlan ? net_config_parent_link(plan->before, old->vlan) : NULL;
    if (text_is_any(old_parent, parent) && text_is_any(old->tag, new->tag))
        new->vlan = g_strdup(old->vlan);
    else
        new->vlan = g_strconcat(parent, ".", new->tag, NULL);

    if (!below)
        text_replace_with_copy(&new->network, new->vlan);
}

static NetManagement *choose_links(const NetPlan *plan, const NetSetup *setup,
                                   const NetManagement *old, GError **error)
{
    g_autoptr(NetManagement) new = g_new0(NetManagement, 1);
    new->ports = resolve_ports(plan, old, setup->ports, error);
    if (!new->ports)
        return NULL;
    if (!*new->ports)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "ports",
                                    "the management network needs at least one port");

    new->bond = choose_bond(plan, setup, old, new);
    new->bridge = old->bridge ? g_strdup(old->bridge) : choose_free_name(plan, "vmbr");
    new->network = g_strdup(new->bridge);

    const char *tag = setup->vlan ? setup->vlan : old->tag;
    const guint number = tag ? (guint)g_ascii_strtoull(tag, NULL, 10) : 0;
    if (number) {
        new->tag = g_strdup_printf("%u", number);
        choose_vlan(plan, old, new);
    }
    return g_steal_pointer(&new);
}

/* A bridge delivers its own VLAN untagged, so a VLAN link above it would receive nothing. */
static gboolean check_tag(const NetPlan *plan, const NetManagement *old,
                          const NetManagement *new, GError **error)
{
    if (!new->vlan || has_vlan_below_bridge(new) || text_is_any(old->vlan, new->vlan))
        return TRUE;

    const char *untagged = net_config_value(plan->before, new->bridge, NULL, "bridge-pvid");
    if (g_str_equal(new->tag, untagged ? untagged : "1"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "vlan",
                               "VLAN %s is the untagged network of %s: give 0 for no tag",
                               new->tag, new->bridge);
    return TRUE;
}

/* Refuses a change that would take over or cut off another network. */
static gboolean check_other_networks(const NetPlan *plan, const NetManagement *old,
                                     const NetManagement *new, GError **error)
{
    if (new->vlan && !net_plan_check_name(new->vlan, error))
        return FALSE;

    if (!text_is_any(old->network, new->network) &&
        net_config_value(plan->before, new->network, NULL, "address"))
        return wire_fail_field(error, WIRE_ERROR_STATE, "vlan",
                               "%s already has an address of its own: remove that first",
                               new->network);

    for (char **port = new->ports; new->bond &&*port; port++) {
        const char *user = find_other_user(plan, old, *port);
        if (user)
            return wire_fail_field(error, WIRE_ERROR_STATE, "ports",
                                   "%s is built on %s, and would stop working when that joins "
                                   "a bond: remove it first",
                                   user, *port);
    }
    return TRUE;
}

/* ---- writing the links ---- */

static void set_default(NetPlan *plan, const char *name, const char *option, const char *value)
{
    if (!net_config_value(plan->after, name, NULL, option))
        net_config_set_network_option(plan->after, name, option, value);
}

static void remove_option(NetPlan *plan, const char *name, const char *option)
{
    const InterfaceStanza *stanza;
    for (guint i = 0; (stanza = net_config_nth_stanza(plan->after, name, NULL, i)); i++)
        net_config_set_option(plan->after, stanza, option, NULL);
}

static void write_ports(NetPlan *plan, const NetManagement *old, const NetManagement *new)
{
    for (char **port = old->ports; *port; port++) {
        remove_option(plan, *port, "bond-master");
        remove_option(plan, *port, "bond-mode");
    }

    for (char **port = new->ports; *port; port++) {
        const json_t *link = net_kernel_find_link(plan->kernel, *port);
        if (wire_strings_contain(ip_link(link).flags, "NO-CARRIER"))
            net_plan_warn(plan, "%s has no link: check its cable.", *port);

        if (has_port(old, *port) ||
            !net_config_uses_address_method(plan->after, *port, NULL, "dhcp"))
            continue;
        net_plan_warn(plan, "%s gives up the address that it has from DHCP.", *port);
        net_plan_strip_addresses(plan, *port);
    }
}

static void write_bond(NetPlan *plan, const char *mode, const NetManagement *old,
                       const NetManagement *new)
{
    if (!old->bond) {
        /* ifupdown follows the order of `auto`, and a bridge skips a port that is missing. */
        const gboolean first = old->bridge && plan->manager == NET_MANAGER_IFUPDOWN;
        net_config_add_stanza(plan->after, new->bond, "inet", !first);
        if (first)
            net_config_prepend_auto_line(plan->after, new->bond);
    }

    if (!old->bond || !have_same_ports(old, new)) {
        g_autofree char *ports = g_strjoinv(" ", new->ports);
        net_config_set_network_option(plan->after, new->bond, "bond-slaves", ports);
        set_default(plan, new->bond, "bond-miimon", "100");
    }

    if (mode || !old->bond)
        net_config_set_network_option(plan->after, new->bond, "bond-mode",
                                      mode ? mode : "active-backup");

    const char *primary = net_config_value(plan->after, new->bond, NULL, "bond-primary");
    if (primary && !has_port(new, primary))
        remove_option(plan, new->bond, "bond-primary");
}

/* Switches and DHCP servers know the node by its MAC address, so the bridge keeps that of a
 * port that stays. It must not keep that of a port which leaves, and may be used elsewhere. */
static void write_mac_address(NetPlan *plan, const NetManagement *old, const NetManagement *new)
{
    const char *mac = NULL;
    if (old->network) {
        const IpLink link = ip_link(net_kernel_find_link(plan->kernel, old->network));
        mac = WIRE_OR(link, address, NULL);
    }

    for (char **port = old->ports; *port; port++)
        if (!has_port(new, *port) &&
            text_is_any(mac, net_port_mac_address(net_kernel_find_link(plan->kernel, *port))))
            mac = NULL;

    if (!mac)
        mac = net_port_mac_address(net_kernel_find_link(plan->kernel, new->ports[0]));
    if (!*mac)
        return;

    net_config_set_network_option(plan->after, new->bridge, "hwaddress", mac);
    if (plan->manager == NET_MANAGER_IFUPDOWN)
        net_config_set_network_option(plan->after, new->bridge, "bridge-hw", mac);
}

static char *format_bridge_ports(const NetManagement *management)
{
    if (has_vlan_below_bridge(management))
        return g_strdup(management->vlan);
    if (management->bond)
        return g_strdup(management->bond);
    return g_strjoinv(" ", management->ports);
}

static void write_bridge(NetPlan *plan, const NetManagement *old, const NetManagement *new)
{
    g_autofree char *was = format_bridge_ports(old);
    g_autofree char *is = format_bridge_ports(new);
    if (old->bridge && g_str_equal(was, is) && have_same_ports(old, new))
        return;

    if (!old->bridge) {
        net_config_add_stanza(plan->after, new->bridge, "inet", TRUE);
        set_default(plan, new->bridge, "bridge-ports", is);
        set_default(plan, new->bridge, "bridge-stp", "off");
        set_default(plan, new->bridge, "bridge-fd", "0");
    }
    net_config_set_network_option(plan->after, new->bridge, "bridge-ports", is);
    write_mac_address(plan, old, new);
}

static gboolean ranges_contain(const char *ranges, guint64 number)
{
    g_auto(GStrv) words = split_list(ranges);
    for (char **word = words; *word; word++) {
        char *end;
        const guint64 first = g_ascii_strtoull(*word, &end, 10);
        const guint64 last = *end == '-' ? g_ascii_strtoull(end + 1, NULL, 10) : first;
        if (number >= first && number <= last)
            return TRUE;
    }
    return FALSE;
}

static void write_vlan(NetPlan *plan, const NetManagement *new)
{
    if (has_vlan_below_bridge(new)) {
        net_plan_warn(plan, "The guests on %s are in VLAN %s too.", new->bridge, new->tag);
        return;
    }

    if (!net_config_has_network(plan->after, new->vlan))
        net_config_add_stanza(plan->after, new->vlan, "inet", TRUE);
    net_config_set_network_option(plan->after, new->bridge, "bridge-vlan-aware", "yes");
    set_default(plan, new->bridge, "bridge-vids", "2-4094");

    const char *vids = net_config_value(plan->after, new->bridge, NULL, "bridge-vids");
    if (ranges_contain(vids, g_ascii_strtoull(new->tag, NULL, 10)))
        return;

    g_autofree char *more = g_strconcat(vids, " ", new->tag, NULL);
    net_config_set_network_option(plan->after, new->bridge, "bridge-vids", more);
}

/* Gives the new links the MTU of the old network. */
static void write_mtu(NetPlan *plan, const NetManagement *old, const NetManagement *new)
{
    const char *mtu = net_config_value(plan->before, old->network, NULL, "mtu");
    if (mtu)
        set_default(plan, new->network, "mtu", mtu);

    const char *const layers[] = {new->bond, new->bridge, new->network};
    for (size_t i = 0; i < G_N_ELEMENTS(layers); i++) {
        if (!layers[i])
            continue;
        text_replace_with_copy(&plan->network, layers[i]);
        net_plan_propagate_mtu(plan);
    }
}

static gboolean plan_links(NetPlan *plan, const NetSetup *setup, const NetManagement *old,
                           GError **error)
{
    g_autoptr(NetManagement) new = choose_links(plan, setup, old, error);
    if (!new)
        return FALSE;
    if (!check_tag(plan, old, new, error))
        return FALSE;
    if (!check_other_networks(plan, old, new, error))
        return FALSE;

    const gboolean same_vlan = g_strcmp0(old->vlan, new->vlan) == 0;
    if (!have_same_ports(old, new))
        write_ports(plan, old, new);
    if (new->bond)
        write_bond(plan, setup->bond, old, new);
    write_bridge(plan, old, new);
    if (new->vlan && !same_vlan)
        write_vlan(plan, new);

    text_replace_with_copy(&plan->network, new->network);
    if (!old->network)
        return TRUE;

    if (!g_str_equal(old->network, new->network))
        (void)net_plan_move_addresses(plan, old->network, FALSE, FALSE);
    if (old->vlan && !same_vlan)
        net_config_remove_network(plan->after, old->vlan);
    if (old->bond && !new->bond)
        net_config_remove_network(plan->after, old->bond);
    write_mtu(plan, old, new);
    return TRUE;
}

/* ---- the address and DNS ---- */

/* The address replaces the first one of its family; further ones stay. */
static void add_address_options(GPtrArray *options, NetPlan *plan, const char *address,
                                const char *family)
{
    g_auto(GStrv) old = net_config_addresses(plan->after, plan->network, family);
    if (text_is_any(*old, address))
        return;
    if (*old)
        net_plan_warn(plan,
                      "This node loses the address %s. Change it also where /etc/hosts "
                      "or a cluster's links name it.",
                      *old);

    if (g_str_equal(address, "dhcp")) {
        text_array_add_printf(options, "method=dhcp");
        return;
    }

    text_array_add_printf(options, "address=%s", address);
    for (guint i = 1; i < g_strv_length(old); i++)
        if (!net_address_equal(old[i], address))
            text_array_add_printf(options, "address=%s", old[i]);
}

static void add_list_option(GPtrArray *options, const char *option, const char *list)
{
    g_autofree char *value = normalize_list(list);
    if (value)
        text_array_add_printf(options, "%s=%s", option, value);
}

static gboolean plan_address(NetPlan *plan, const NetSetup *setup, const NetManagement *old,
                             GError **error)
{
    const char *address = setup->address;
    if (!address && !old->network)
        address = "dhcp";
    const char *family = address ? net_address_family(address) : old->family;

    g_autoptr(GPtrArray) options = g_ptr_array_new_null_terminated(1, g_free, TRUE);
    if (address)
        add_address_options(options, plan, address, family);
    add_list_option(options, "gateway", setup->gateway);

    if (setup->dns)
        remove_option(plan, plan->network, "dns-nameserver");
    add_list_option(options, "dns-nameservers", setup->dns);
    add_list_option(options, "dns-search", setup->search);

    if (!net_plan_set_options(plan, family, (const char *const *)options->pdata, error))
        return FALSE;
    net_plan_keep_slaac(plan);
    return TRUE;
}

static gboolean changes_links(const NetSetup *setup)
{
    return setup->ports || setup->bond || setup->vlan;
}

NetPlan *net_setup_plan_for_state(const NetSetup *setup, const NetConfig *config,
                                  json_t *kernel, NetManager manager, GError **error)
{
    if (!net_setup_check(setup, error))
        return NULL;

    g_autoptr(NetManagement) old = net_management_find(config, kernel);
    g_autoptr(NetPlan) plan = net_plan_new_empty(
        old->network, kernel, manager, net_config_copy(config), net_config_copy(config));
    if ((changes_links(setup) || !old->network) && !plan_links(plan, setup, old, error))
        return NULL;
    if (!plan_address(plan, setup, old, error))
        return NULL;
    if (!net_plan_collect_files(plan, error))
        return NULL;
    return g_steal_pointer(&plan);
}

/* ---- on the node ---- */

/* Returns whether the setup needs no interfaces file, and so works under any manager. */
static gboolean needs_only_resolver(const NetSetup *setup)
{
    if (changes_links(setup) || setup->address || setup->gateway)
        return FALSE;

    const NetResolver resolver = net_dns_detect_resolver();
    return resolver == NET_RESOLVER_FILE || resolver == NET_RESOLVER_RESOLVED;
}

static NetPlan *plan_interfaces(const NetSetup *setup, json_t *kernel, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(NetConfig) config = net_manager_load_config(kernel, &failure);
    if (!config && needs_only_resolver(setup))
        return net_plan_new_empty("DNS", kernel, NET_MANAGER_NONE, net_config_from_text(""),
                                  net_config_from_text(""));
    if (!config)
        return wire_pass_null(error, &failure);

    g_autoptr(NetPlan) plan =
        net_setup_plan_for_state(setup, config, kernel, net_manager_detect_ifupdown(), error);
    if (!plan)
        return NULL;
    if (!net_plan_check_managers(plan, error))
        return NULL;
    return g_steal_pointer(&plan);
}

static void plan_resolver(NetPlan *plan, const NetSetup *setup)
{
    g_autofree char *servers = normalize_list(setup->dns);
    g_autofree char *search = normalize_list(setup->search);
    g_autoptr(NetManagement) old = net_management_find(plan->before, plan->kernel);

    const gboolean had_dhcp =
        net_config_uses_address_method(plan->before, old->network, NULL, "dhcp");
    const gboolean has_dhcp =
        net_config_uses_address_method(plan->after, plan->network, NULL, "dhcp");

    /* Servers that are not given stay, also when a DHCP client comes or goes. */
    if (!servers && had_dhcp && !has_dhcp)
        servers = net_dns_read_servers();
    else if (!servers && !had_dhcp && has_dhcp)
        servers =
            g_strdup(net_config_value(plan->after, plan->network, NULL, "dns-nameservers"));

    if (!search && !had_dhcp && has_dhcp)
        search = g_strdup(net_config_value(plan->after, plan->network, NULL, "dns-search"));
    net_dns_add_to_plan(plan, servers, search);
}

NetPlan *net_setup_plan(const NetSetup *setup, GError **error)
{
    if (!net_setup_check(setup, error))
        return NULL;

    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return NULL;

    g_autoptr(NetPlan) plan = plan_interfaces(setup, kernel, error);
    if (!plan)
        return NULL;

    plan_resolver(plan, setup);
    if (!plan->files->len)
        return wire_fail_null(error, WIRE_ERROR_STATE, "%s already has these settings",
                              plan->network);
    return g_steal_pointer(&plan);
}
