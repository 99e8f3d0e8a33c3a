/* Compares the kernel with a configuration. Where ifup is known to skip a setting on an
 * existing link, the mismatch includes a repair command. */
#include "backend/net/apply.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/net/kernel.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

#define MTU_DEFAULT "1500"

enum { BRIDGE_SECONDS = 20 };

typedef struct {
    const NetTransition *step;
    const char *const *names;
} ExpectedState;

/* Context for comparing one network's configuration with its state in the kernel. */
typedef struct {
    const NetTransition *step;
    const json_t *state, *link;
    const char *name;
    NetMismatches *list;
} NetworkComparison;

static const char *option_value_after_change(const NetworkComparison *subject,
                                             const char *option)
{
    return net_config_value(subject->step->to, subject->name, NULL, option);
}

static const char *old_option_value(const NetworkComparison *subject, const char *option)
{
    return net_config_value(subject->step->from, subject->name, NULL, option);
}

static gboolean json_member_equals_number(const json_t *object, const char *member,
                                          const char *number)
{
    return wire_get_integer(object, member, -1) == g_ascii_strtoll(number, NULL, 10);
}

static void add_mismatch_if_link_down(const NetworkComparison *subject, const char *name)
{
    if (!net_kernel_link_is_up(net_kernel_find_link(subject->state, name)))
        net_mismatch_add(subject->list, NET_IP("link", "set", "dev", name, "up"), "%s is down",
                         name);
}

static void compare_link_mtu(const NetworkComparison *subject, const char *name,
                             const char *mtu)
{
    if (!json_member_equals_number(net_kernel_find_link(subject->state, name), "mtu", mtu))
        net_mismatch_add(subject->list, NET_IP("link", "set", "dev", name, "mtu", mtu),
                         "%s does not accept the MTU %s", name, mtu);
}

/* Checks the bridge's MTU, and that of its guests' ports unless they had their own MTU. */
static void compare_mtu(const NetworkComparison *subject)
{
    const char *mtu = option_value_after_change(subject, "mtu");
    const json_t *before = net_kernel_find_link(subject->step->kernel, subject->name);
    if (!mtu && !old_option_value(subject, "mtu"))
        return;

    JSON_MEMBERS (port, link, net_kernel(subject->step->kernel).links)
        if (strcmp(ip_link(link).master, subject->name) == 0 &&
            net_kernel_is_tap_or_veth(link) && net_kernel_find_link(subject->state, port) &&
            json_equal(json_object_get(link, "mtu"), json_object_get(before, "mtu")))
            compare_link_mtu(subject, port, mtu ? mtu : MTU_DEFAULT);
    compare_link_mtu(subject, subject->name, mtu ? mtu : MTU_DEFAULT);
}

static void compare_ports(const NetworkComparison *subject)
{
    g_auto(GStrv) ports = net_config_list_member_links(subject->step->to, subject->name);
    g_auto(GStrv) old = net_config_list_member_links(subject->step->from, subject->name);

    for (char **port = ports; *port; port++) {
        const json_t *link = net_kernel_find_link(subject->state, *port);
        if (strcmp(ip_link(link).master, subject->name) == 0)
            add_mismatch_if_link_down(subject, *port);
        /* A NIC that was already missing must not block other changes. */
        else if (link || !g_strv_contains((const char *const *)old, *port))
            net_mismatch_add(subject->list, NULL, "%s is not a port of %s", *port,
                             subject->name);
    }

    for (char **port = old; *port; port++)
        if (!g_strv_contains((const char *const *)ports, *port) &&
            strcmp(ip_link(net_kernel_find_link(subject->state, *port)).master,
                   subject->name) == 0)
            net_mismatch_add(subject->list, NULL, "%s is still a port of %s", *port,
                             subject->name);
}

static void compare_bridge_options(const NetworkComparison *subject)
{
    static const char *const switches[][2] = {{"bridge-vlan-aware", "vlan_filtering"},
                                              {"bridge-stp", "stp_state"}};
    for (size_t i = 0; i < G_N_ELEMENTS(switches); i++) {
        const char *option = switches[i][0], *setting = switches[i][1];
        gboolean on = net_value_is_true(option_value_after_change(subject, option));
        if ((option_value_after_change(subject, option) || old_option_value(subject, option)) &&
            on != (wire_get_integer(net_kernel_link_settings(subject->link), setting, 0) != 0))
            net_mismatch_add(subject->list,
                             NET_IP("link", "set", "dev", subject->name, "type", "bridge",
                                    setting, on ? "1" : "0"),
                             "%s of %s is not %s", option, subject->name, on ? "on" : "off");
    }
}

static void verify_bond_mode(const NetworkComparison *subject)
{
    static const char *const modes[] = {"balance-rr", "active-backup", "balance-xor",
                                        "broadcast",  "802.3ad",       "balance-tlb",
                                        "balance-alb"};
    const char *mode = option_value_after_change(subject, "bond-mode");
    guint64 number;
    if (mode && g_ascii_string_to_unsigned(mode, 10, 0, G_N_ELEMENTS(modes) - 1, &number, NULL))
        mode = modes[number];

    if (mode &&
        strcmp(wire_get_string(net_kernel_link_settings(subject->link), "mode", ""), mode) != 0)
        net_mismatch_add(subject->list, NULL, "%s is not in the mode %s", subject->name, mode);
}

static void verify_link_kind_and_member_ports(const NetworkComparison *subject)
{
    const char *name = subject->name, *kind = net_config_link_kind(subject->step->to, name);
    if (!kind)
        return;

    if (strcmp(kind, net_kernel_link_kind(subject->link)) != 0) {
        net_mismatch_add(subject->list, NULL, "%s is not a %s", name, kind);
    } else if (strcmp(kind, "bridge") == 0) {
        compare_bridge_options(subject);
    } else if (strcmp(kind, "bond") == 0) {
        verify_bond_mode(subject);
    } else {
        const char *id = option_value_after_change(
            subject, strcmp(kind, "vlan") == 0 ? "vlan-id" : "vxlan-id");
        id = id || !strchr(name, '.') ? id : strrchr(name, '.') + 1;
        if (id && !json_member_equals_number(net_kernel_link_settings(subject->link), "id", id))
            net_mismatch_add(subject->list, NULL, "%s does not have the ID %s", name, id);
    }

    compare_ports(subject);
}

static void compare_mac(const NetworkComparison *subject)
{
    const char *mac = net_config_mac_address(subject->step->to, subject->name);
    const IpLink link = ip_link(subject->link);
    if (mac && !link.given.master && g_ascii_strcasecmp(mac, link.address) != 0)
        net_mismatch_add(subject->list, NULL, "%s does not have the MAC address %s",
                         subject->name, mac);
}

static void compare_addresses_and_gateway(const NetworkComparison *subject, const char *family)
{
    const NetTransition *step = subject->step;
    const IpLink link = ip_link(subject->link);
    const char *name = subject->name, *device = WIRE_OR(link, ifname, name);
    g_auto(GStrv) configured = net_config_addresses(step->to, name, family);
    g_auto(GStrv) old = net_config_addresses(step->from, name, family);
    g_auto(GStrv) present = net_kernel_addresses(subject->link, family);
    gboolean dhcp = net_config_uses_address_method(step->to, name, family, "dhcp"),
             leased = FALSE;

    for (char **text = configured; *text; text++) {
        const json_t *found = net_kernel_find_address(subject->link, *text);
        const IpAddress address = ip_address(found);
        if (!found)
            net_mismatch_add(subject->list, NULL, "%s does not have the address %s", name,
                             *text);
        else if (address.dadfailed)
            net_mismatch_add(subject->list, NULL, "another machine has the address %s", *text);
        else if (address.tentative && strcmp(link.operstate, "UP") == 0)
            net_mismatch_add_as_pending(subject->list, "the address %s is still tentative",
                                        *text);
    }

    for (char **text = present; *text; text++) {
        /* Ignore link-local addresses, which dhcpcd takes when no server answers. */
        leased |= !net_address_in_list(*text, configured) &&
                  !net_address_in_subnet(*text, "169.254.0.0/16");
        if (!dhcp && !net_address_in_list(*text, configured) && net_address_in_list(*text, old))
            net_mismatch_add(subject->list, NULL, "%s still has the address %s", name, *text);
    }
    if (dhcp && !leased)
        net_mismatch_add_as_pending(subject->list, "no DHCP server has given %s an address",
                                    name);

    const char *gateway = net_config_value(step->to, name, family, "gateway");
    if (gateway && *configured &&
        !net_kernel_has_default_route(subject->state, device, gateway))
        net_mismatch_add(subject->list, NULL,
                         "%s has no default route via %s (does another link have one?)", name,
                         gateway);
}

static void compare_networks(const json_t *state, gconstpointer data, NetMismatches *list)
{
    const ExpectedState *goal = data;
    for (const char *const *name = goal->names; *name; name++) {
        const NetworkComparison subject = {goal->step, state,
                                           net_kernel_find_link(state, *name), *name, list};
        gboolean defined = net_config_has_network(goal->step->to, *name);

        if (!defined && !net_config_master_of_port(goal->step->to, *name) &&
            !strchr(*name, ':') && net_config_link_kind(goal->step->from, *name) &&
            subject.link)
            net_mismatch_add(list, NULL, "%s still exists", *name);
        if (defined && !subject.link)
            net_mismatch_add(list, NULL, "there is no link %s", *name);
        if (!subject.link)
            continue;

        compare_mtu(&subject);
        compare_addresses_and_gateway(&subject, "inet");
        compare_addresses_and_gateway(&subject, "inet6");
        if (!defined)
            continue;

        add_mismatch_if_link_down(&subject, *name);
        verify_link_kind_and_member_ports(&subject);
        compare_mac(&subject);
    }
}

/* Whether the port carries the VLAN or, if vlan is NULL, any besides the untagged one. */
static gboolean port_carries_vlan(const char *port, const char *vlan)
{
    const char *argv[] = {"bridge", "-json", "vlan", "show", "dev", port, vlan ? "vid" : NULL,
                          vlan,     NULL};
    g_autofree char *output = NULL;
    g_autoptr(json_t) ports =
        program_run(argv, BRIDGE_SECONDS, &output, NULL) ? json_loads(output, 0, NULL) : NULL;
    return json_array_size(json_object_get(json_array_get(ports, 0), "vlans")) > (vlan ? 0 : 1);
}

static void report_missing_vlans(const Job *job, const char *bridge, const char *port,
                                 gboolean are_listed)
{
    g_autofree char *lack = g_strdup_printf(
        "port %s lacks VLANs of %s, so guests in those VLANs reach only this node", port,
        bridge);
    if (!are_listed) {
        job_warn(job, "%s: list the VLANs, as in bridge-vids=2-4094", lack);
        return;
    }

    job_fall_short(job,
                   "%s: list fewer VLANs in bridge-vids if the NIC can't take them all. Where "
                   "/etc/network has 'bridge vlan' commands, add the VLANs with those",
                   lack);
}

/* conf/bridge-vlans gives a port all VLANs or none, so check only the last one. This is a
 * shortfall, not a mismatch: some NICs support few VLANs, and their bridge must stay
 * changeable. */
static void warn_of_missing_vlans(const NetTransition *step, const char *bridge)
{
    if (step->manager != NET_MANAGER_IFUPDOWN ||
        !net_value_is_true(net_config_value(step->to, bridge, NULL, "bridge-vlan-aware")))
        return;

    const char *list = net_config_value(step->to, bridge, NULL, "bridge-vids");
    g_auto(GStrv) numbers = g_strsplit_set(list ? list : "", "-,; \t", -1);
    g_auto(GStrv) ports = net_config_list_member_links(step->to, bridge);
    const char *last = NULL;
    for (char **number = numbers; *number; number++)
        last = **number ? *number : last;

    for (char **port = ports; *port; port++)
        if (!port_carries_vlan(*port, last))
            report_missing_vlans(step->job, bridge, *port, last != NULL);
}

gboolean net_verify_change_applied(const NetTransition *transition, const char *const *names,
                                   GError **error)
{
    if (!net_kernel_reconcile_state(compare_networks, &(ExpectedState){transition, names},
                                    transition->job, error))
        return wire_fail_prefix(error, "the change did not take effect: ");
    for (; *names; names++)
        warn_of_missing_vlans(transition, *names);
    return TRUE;
}
