/* The planner's validation errors and warnings. */
#include "backend/net/plan_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/kernel.h"
#include "backend/wire/values/ip/host_address.h"
#include "backend/wire/values/ip/net_address.h"

#include <net/if.h>
#include <string.h>

enum { MTU_MIN = 68, MTU_MAX = 65535, TAG_MAX = 4094 };

/* ---- checking one option ---- */

/* clang-format off */
/* Packages can add options, so an unlisted one is only a warning, unless it looks mistyped. */
static const char *const common_options[] = {
    "address", "netmask", "broadcast", "network", "gateway", "metric", "pointopoint", "scope",
    "method", "mtu", "hwaddress", "alias", "description",
    "hostname", "client", "vendor", "leasetime",
    "accept-ra", "autoconf", "privext", "dhcp", "request-prefix", "dad-attempts",
    "dad-interval", "preferred-lifetime",
    "ip-forward", "ip6-forward", "vrf", "vrf-table",
    "pre-up", "up", "post-up", "pre-down", "down", "post-down",
    "dns-nameservers", "dns-nameserver", "dns-search", "dns-domain",
    "bridge-ports", "bridge-stp", "bridge-fd", "bridge-hw", "bridge-maxwait", "bridge-waitport",
    "bridge-ageing", "bridge-bridgeprio", "bridge-hello", "bridge-maxage", "bridge-vlan-aware",
    "bridge-vids", "bridge-pvid", "bridge-access", "bridge-mcsnoop",
    "bond-slaves", "bond-master", "bond-mode", "bond-miimon", "bond-primary", "bond-updelay",
    "bond-downdelay", "bond-lacp-rate", "bond-min-links", "bond-xmit-hash-policy",
    "vlan-id", "vlan-raw-device", "vlan-protocol",
    "vxlan-id", "vxlan-local-tunnelip", "vxlan-remoteip", "vxlan-port", "vxlan-physdev", NULL};
/* clang-format on */

/* Returns whether one letter is missing, extra or wrong, or two adjacent ones are swapped. */
static gboolean is_one_typo_apart(const char *a, const char *b)
{
    while (*a && *a == *b)
        a++, b++;

    if (*a && strcmp(a + 1, b) == 0)
        return TRUE;
    if (*b && strcmp(a, b + 1) == 0)
        return TRUE;
    if (!*a || !*b)
        return FALSE;

    const gboolean replaced = strcmp(a + 1, b + 1) == 0;
    const gboolean swapped = a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0;
    return replaced || swapped;
}

static gboolean check_known_option(NetPlan *plan, const char *option, GError **error)
{
    if (g_strv_contains(common_options, option))
        return TRUE;

    for (const char *const *known = common_options; *known; known++)
        if (is_one_typo_apart(option, *known))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                                   "there is no option %s: did you mean %s?", option, *known);

    net_plan_warn(plan,
                  "Gantry does not know the option %s and cannot check that it takes effect.",
                  option);
    return TRUE;
}

/* Returns the reason why the value is invalid, or NULL. */
static const char *explain_invalid_value(const char *option, const char *value)
{
    int family;
    guint8 bytes[16];
    guint prefix;
    gboolean address = net_address_parse(value, &family, bytes, &prefix);

    if (strcmp(option, "address") == 0 && !address)
        return "not an address with a prefix length, such as 192.0.2.10/24";
    if (strcmp(option, "gateway") == 0 && !address)
        return "not an address, such as 192.0.2.1";
    if (strcmp(option, "gateway") == 0 && strchr(value, '/'))
        return "a gateway must not have a prefix length";
    if (strcmp(option, "method") == 0 &&
        !text_is_any(value, "static", "dhcp", "manual", "auto"))
        return "static, dhcp, manual, or auto with inet6";
    if (strcmp(option, "mtu") == 0 &&
        !g_ascii_string_to_unsigned(value, 10, MTU_MIN, MTU_MAX, NULL, NULL))
        return "not a number of bytes from 68 to 65535";
    if (strcmp(option, "vlan-id") == 0 &&
        !g_ascii_string_to_unsigned(value, 10, 1, TAG_MAX, NULL, NULL))
        return "not a number from 1 to 4094";

    /* ifupdown's scripts pass these values to a shell. */
    if (text_is_any(option, "bridge-ports", "bond-slaves", "vlan-raw-device") &&
        g_regex_match_simple("(^|\\s)-|[/:,;$`]", value, G_REGEX_RAW, 0))
        return "not a space-separated list of link names";
    return NULL;
}

/* The loopback interface may have further addresses of its own range. */
static gboolean check_own_address(const char *value, GError **error)
{
    HostAddress address;
    if (!host_address_parse_with_prefix(value, &address) || host_address_is_loopback(&address))
        return TRUE;

    const char *fault = host_address_find_fault(&address);
    if (fault)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                               "a node cannot have the address %s: it %s", value, fault);
    return TRUE;
}

gboolean net_plan_check_option(NetPlan *plan, const char *option, const char *value,
                               GError **error)
{
    if (!interfaces_check_option(option, value, error))
        return FALSE;
    if (!*value)
        return TRUE;

    const char *fault = explain_invalid_value(option, value);
    if (fault)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options", "%s %s: %s", option, value,
                               fault);
    if (g_str_equal(option, "address") && !check_own_address(value, error))
        return FALSE;
    return check_known_option(plan, option, error);
}

gboolean net_plan_check_name(const char *name, GError **error)
{
    size_t length = strlen(name);
    const gboolean fits = length > 0 && length < IFNAMSIZ;
    const gboolean plain =
        strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-") == length;

    if (!fits || !plain || *name == '-' || *name == '.')
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "network",
            "'%s' is not a valid network name: use up to 15 letters, digits, "
            "dots and dashes, such as vmbr1, eno1.20 or bond0",
            name);
    return TRUE;
}

/* ---- checking the resulting configuration ---- */

static const char *planned_option_value(const NetPlan *plan, const char *option)
{
    return net_config_value(plan->after, plan->network, NULL, option);
}

static gboolean is_option_changed(const NetPlan *plan, const char *family, const char *option)
{
    return g_strcmp0(net_config_value(plan->before, plan->network, family, option),
                     net_config_value(plan->after, plan->network, family, option)) != 0;
}

/* The first option of each row requires the second. */
static gboolean check_required_options(const NetPlan *plan, GError **error)
{
    static const char *const pairs[][2] = {{"vlan-id", "vlan-raw-device"},
                                           {"bond-mode", "bond-slaves"},
                                           {"bridge-vlan-aware", "bridge-ports"},
                                           {"vxlan-local-tunnelip", "vxlan-id"},
                                           {"vxlan-remoteip", "vxlan-id"}};
    g_auto(GStrv) ports = net_config_list_member_links(plan->after, plan->network);
    for (size_t i = 0; i < G_N_ELEMENTS(pairs) && !*ports; i++)
        if (planned_option_value(plan, pairs[i][0]) &&
            is_option_changed(plan, NULL, pairs[i][0]) &&
            !planned_option_value(plan, pairs[i][1]))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                                   "the option %s is given without %s", pairs[i][0],
                                   pairs[i][1]);
    return TRUE;
}

static gboolean check_link_kind_and_role(const NetPlan *plan, GError **error)
{
    const char *name = plan->network, *kind = net_config_link_kind(plan->after, name);
    const char *old_kind = net_config_link_kind(plan->before, name);
    const json_t *link = net_kernel_find_link(plan->kernel, name);
    const char *master = net_config_master_of_port(plan->after, name);
    const gboolean made_by_option =
        planned_option_value(plan, "pre-up") || planned_option_value(plan, "link-type") ||
        planned_option_value(plan, "ovs-type") || planned_option_value(plan, "vrf-table");

    if (!kind && !old_kind && !link && !made_by_option)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "network",
                               "this node has no link %s, and no option creates one: for a "
                               "bridge add bridge-ports=NIC or bridge-ports=none",
                               name);

    if (!kind && old_kind && net_config_has_network(plan->before, name))
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "options",
            "%s would no longer be a %s: 'gantry network remove' removes it, "
            "and bridge-ports=none leaves a bridge without ports",
            name, old_kind);
    if (kind && link && strcmp(kind, net_kernel_link_kind(link)) != 0)
        return wire_fail_field(error, WIRE_ERROR_STATE, "options",
                               "%s exists and is not a %s: give the %s a name of its own", name,
                               kind, kind);

    if (master && is_option_changed(plan, NULL, "address") &&
        planned_option_value(plan, "address"))
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "options",
            "%s is a port of %s, where an address has no effect: give it to %s", name, master,
            master);
    return TRUE;
}

static const char *route_metric(const InterfaceStanza *stanza)
{
    const char *metric = interface_stanza_value(stanza, "metric");
    return metric ? metric : "0";
}

gboolean net_plan_is_gateway_on_link(const NetPlan *plan, const InterfaceStanza *stanza,
                                     const char *gateway)
{
    g_auto(GStrv) addresses = net_config_addresses(plan->after, plan->network, stanza->family);
    gboolean near = interface_stanza_value(stanza, "pointopoint") ||
                    net_address_in_subnet(gateway, "fe80::/10");
    /* With a single-host address, any gateway counts as on-link. */
    for (char **address = addresses; *address; address++)
        near |= net_address_in_subnet(gateway, *address) ||
                g_str_has_suffix(*address, strchr(*address, ':') ? "/128" : "/32");
    return near;
}

static gboolean check_gateway(NetPlan *plan, const InterfaceStanza *stanza, GError **error)
{
    const char *gateway = interface_stanza_value(stanza, "gateway");
    g_autoptr(GPtrArray) all = net_config_find_stanzas(plan->after, NULL, stanza->family);
    if (!gateway)
        return TRUE;

    gboolean is_new = is_option_changed(plan, stanza->family, "gateway");
    if (is_new && !interface_stanza_value(stanza, "address"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "options",
                               "the gateway %s needs a static address of its family on %s",
                               gateway, plan->network);

    PTR_EACH (const InterfaceStanza, other, is_new ? all : NULL) {
        const char *theirs = interface_stanza_value(other, "gateway");
        if (other != stanza && theirs &&
            strcmp(route_metric(other), route_metric(stanza)) == 0 &&
            !interface_stanza_value(other, "vrf") && !interface_stanza_value(stanza, "vrf"))
            return wire_fail_field(
                error, WIRE_ERROR_STATE, "options",
                "%s has the default gateway already, %s: remove it there, or "
                "add metric=100 to make %s a fallback",
                other->name, theirs, gateway);
    }

    if (!net_plan_is_gateway_on_link(plan, stanza, gateway))
        net_plan_warn(plan,
                      "The gateway %s is in no network of %s. It works only if it is on the "
                      "same link.",
                      gateway, plan->network);
    return TRUE;
}

static void warn_if_link_missing(NetPlan *plan, const char *lower)
{
    if (lower && !net_kernel_find_link(plan->kernel, lower) &&
        !net_config_link_kind(plan->after, lower))
        net_plan_warn(plan, "This node has no link %s, which is to be a part of %s.", lower,
                      plan->network);
}

/* Returns a running guest's port on the network, or NULL. */
static const char *find_guest_port(const NetPlan *plan)
{
    JSON_MEMBERS (name, link, net_kernel(plan->kernel).links)
        if (strcmp(ip_link(link).master, plan->network) == 0 &&
            net_kernel_is_tap_or_veth(link) && !net_config_master_of_port(plan->before, name))
            return name;
    return NULL;
}

static void warn_of_unknown_directives(NetPlan *plan, const NetConfigFile *file)
{
    const char *known = plan->manager == NET_MANAGER_IFUPDOWN2
                            ? "^(auto|allow-.*|source|vlan)$"
                            : "^(auto|allow-.*|source(-directory)?|mapping|no-.*|rename)$";
    PTR_EACH (const InterfaceLine, line, file->read->directives)
        if (!g_regex_match_simple(known, line->name, G_REGEX_RAW, 0))
            net_plan_warn(plan,
                          "%s, line %u: %s does not understand '%s' and reports an error "
                          "at boot.",
                          file->path, line->number, net_manager_name(plan->manager),
                          line->name);
}

static void warn_of_unusual_config(NetPlan *plan)
{
    const char *name = plan->network;
    g_auto(GStrv) ports = net_config_list_member_links(plan->after, name);
    g_auto(GStrv) addresses = net_config_addresses(plan->after, name, NULL);
    g_autofree char *parent = net_config_parent_link(plan->after, name);

    for (char **port = ports; *port; port++)
        warn_if_link_missing(plan, *port);
    warn_if_link_missing(plan, parent);

    for (char **address = addresses; *address; address++)
        if (!strchr(*address, '/'))
            net_plan_warn(plan, "The address %s has no prefix, such as /24.", *address);
    if (!net_config_starts_at_boot(plan->after, name) &&
        !net_config_master_of_port(plan->after, name))
        net_plan_warn(plan, "No 'auto' line names %s, so it does not come up at boot.", name);
    if (is_option_changed(plan, NULL, "mtu") && find_guest_port(plan))
        net_plan_warn(plan, "Running guests on %s see the new MTU when they next start.", name);

    for (const char *const *option = (const char *[]){"bridge-pvid", "bridge-access", NULL};
         *option && plan->manager == NET_MANAGER_IFUPDOWN; option++)
        if (planned_option_value(plan, *option))
            net_plan_warn(plan, "ifupdown ignores %s. Install ifupdown2 for that.", *option);

    PTR_EACH (const NetConfigFile, file, plan->after->files)
        warn_of_unknown_directives(plan, file);
}

gboolean net_plan_check_new_config(NetPlan *plan, GError **error)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(plan->after, plan->network, NULL);

    if (!check_required_options(plan, error))
        return FALSE;
    if (!check_link_kind_and_role(plan, error))
        return FALSE;
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (!check_gateway(plan, stanza, error))
            return FALSE;

    warn_of_unusual_config(plan);
    return TRUE;
}

gboolean net_plan_check_removal(NetPlan *plan, GError **error)
{
    const char *name = plan->network, *port = find_guest_port(plan);
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(plan->after, NULL, NULL);
    g_auto(GStrv) addresses =
        net_kernel_addresses(net_kernel_find_link(plan->kernel, name), NULL);

    if (port)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "network",
            "guest interface %s is plugged into %s: stop that guest, or give it another bridge",
            port, name);

    PTR_EACH (const InterfaceStanza, upper, stanzas)
        if (net_config_is_stacked_on(plan->after, upper->name, name))
            return wire_fail_field(error, WIRE_ERROR_STATE, "network",
                                   "network %s is built on %s: change or remove %s first",
                                   upper->name, name, upper->name);

    for (char **address = addresses; *address; address++)
        net_plan_warn(plan, "This node loses the address %s.", *address);
    return TRUE;
}
