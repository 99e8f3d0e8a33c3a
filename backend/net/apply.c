#include "backend/net/apply.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/net/dns.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/net/networkd.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <linux/netdevice.h>
#include <string.h>
#include <unistd.h>

#define IPV6_SETTINGS "/proc/sys/net/ipv6/conf"

static const char *const families[] = {"inet", "inet6"};

static gboolean uses_ifupdown(const NetTransition *step)
{
    return step->manager == NET_MANAGER_IFUPDOWN;
}

static gboolean strv_contains(GStrv list, const char *word)
{
    return g_strv_contains((const char *const *)list, word);
}

static gboolean iface_has_configured_ip(const NetConfig *config, const char *name)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(config, name, NULL);
    PTR_EACH (const InterfaceStanza, stanza, stanzas)
        if (net_stanza_has_address(stanza))
            return TRUE;
    return FALSE;
}

/* ---- ifup and ifdown ---- */

/* Runs the command for the named networks, if any. ifupdown2 gets an alias's link instead. */
static gboolean run_ifupdown(const NetTransition *step, const char *const *command,
                             const GPtrArray *names, const char *input, GError **error)
{
    /* ifupdown2 fails on every port of a bridge or bond if it cannot keep its table of VRFs
     * there, and Debian 13's iproute2 does not make the directory. */
    if (!uses_ifupdown(step) && !directory_make("/etc/iproute2/rt_tables.d", error))
        return FALSE;

    g_autoptr(GPtrArray) argv = g_ptr_array_new_null_terminated(0, g_free, TRUE);
    g_autofree char *output = NULL;
    for (; *command; command++)
        g_ptr_array_add(argv, g_strdup(*command));
    PTR_EACH (const char, name, names)
        g_ptr_array_add(argv, g_strndup(name, strcspn(name, uses_ifupdown(step) ? "" : ":")));

    if (names->len && !program_run_with_input((const char *const *)argv->pdata, input,
                                              NET_APPLY_SECONDS, &output, error))
        return FALSE;

    if (output && *output)
        job_log(step->job, "%s", output);
    return TRUE;
}

/* Renders the stanzas for ifupdown2. Without bridge-ports-condone-regex it would remove guest
 * ports from a bridge. It rejects "inet6 auto", which is the kernel's default anyway. */
static char *render_for_ifupdown2(const NetConfig *config, gboolean (*keep)(const char *option))
{
    g_autoptr(NetConfig) copy = net_config_copy(config);
    const InterfaceStanza *stanza;
    for (guint i = 0; (stanza = net_config_nth_stanza(copy, NULL, NULL, i)); i++) {
        if (interface_stanza_value(stanza, "bridge-ports"))
            net_config_set_option(copy, stanza, "bridge-ports-condone-regex", ".*");
        stanza = net_config_nth_stanza(copy, NULL, NULL, i);
        if (strcmp(stanza->method, "auto") == 0)
            net_config_set_method(copy, stanza, "manual");
    }

    return net_config_render(copy, NULL, keep);
}

static gboolean is_non_bridge_option(const char *option)
{
    return !g_str_has_prefix(option, "bridge-");
}

static gboolean is_bond_vlan_or_vxlan_option(const char *option)
{
    return g_regex_match_simple("^(bond-(?!slaves)|vlan-|vxlan-)", option, G_REGEX_RAW, 0);
}

/* Returns the options that define the link, without iface lines: the method is irrelevant. */
static char *render_link_options(const NetConfig *config, const char *name)
{
    g_autofree char *text = net_config_render(config, name, is_bond_vlan_or_vxlan_option);
    g_autoptr(GRegex) heads =
        g_regex_new("^iface .*\n", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    return g_regex_replace_literal(heads, text, -1, 0, "", 0, NULL);
}

/* A bond's mode and a VLAN's tag cannot change in place, and ifenslave can only create. */
static gboolean must_delete_link(const NetTransition *step, const char *name)
{
    const char *kind = net_config_link_kind(step->from, name);
    if (!kind || !net_config_has_network(step->from, name))
        return FALSE;
    if (!net_config_has_network(step->to, name))
        return !net_config_master_of_port(step->to, name);

    g_autofree char *was = render_link_options(step->from, name),
                    *is = render_link_options(step->to, name);
    return strcmp(kind, "bridge") != 0 &&
           (strcmp(was, is) != 0 || (uses_ifupdown(step) && strcmp(kind, "bond") == 0));
}

/* Returns whether the network needs an ifdown. ifupdown2 changes a network in place, but leaves
 * a DHCP client running. */
static gboolean needs_ifdown(const NetTransition *step, const char *name)
{
    if (!net_config_has_network(step->from, name) || !net_kernel_find_link(step->kernel, name))
        return FALSE;
    if (!net_config_has_network(step->to, name))
        return !net_config_master_of_port(step->to, name) &&
               (uses_ifupdown(step) || !strchr(name, ':'));

    gboolean dhcp_ends = FALSE;
    for (size_t i = 0; i < G_N_ELEMENTS(families); i++)
        dhcp_ends |= net_config_uses_address_method(step->from, name, families[i], "dhcp") &&
                     !net_config_uses_address_method(step->to, name, families[i], "dhcp");
    return uses_ifupdown(step) || dhcp_ends || must_delete_link(step, name);
}

/* Runs ifdown without ifupdown's scripts and ifupdown2's bridge options, which would delete a
 * bridge. Only logs errors: ifdown complains about networks that are already half down. */
static void stop_networks(const NetTransition *step, GStrv names)
{
    static const char *const classic[] = {
        "ifdown", "--force", "--ignore-errors", "--no-scripts", "-i", "/dev/stdin", NULL};
    static const char *const second[] = {"ifdown", "--force", "--use-current-config",
                                         "-i",     "-",       NULL};

    g_autoptr(GPtrArray) stopped = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    for (guint i = g_strv_length(names); i-- > 0;)
        if (needs_ifdown(step, names[i]))
            g_ptr_array_add(stopped, names[i]);

    g_autofree char *input = uses_ifupdown(step)
                                 ? net_config_render(step->from, NULL, NULL)
                                 : render_for_ifupdown2(step->from, is_non_bridge_option);
    if (!run_ifupdown(step, uses_ifupdown(step) ? classic : second, stopped, input, &error))
        job_log(step->job, "%s", error->message);
}

static gboolean start_networks(const NetTransition *step, GStrv names, GError **error)
{
    g_autoptr(GPtrArray) started = g_ptr_array_new();
    for (; *names; names++)
        if (net_config_has_network(step->to, *names))
            g_ptr_array_add(started, *names);

    if (uses_ifupdown(step))
        return run_ifupdown(step, (const char *[]){"ifup", "--force", NULL}, started, NULL,
                            error);

    g_autofree char *input = render_for_ifupdown2(step->to, NULL);
    return run_ifupdown(step, (const char *[]){"ifup", "-i", "-", NULL}, started, input, error);
}

/* ---- cleanup before ifup ---- */

/* Runs and frees the command. A failure is only logged, since the result is verified later. */
static void run_ip(const NetTransition *step, GStrv command)
{
    (void)net_kernel_run_iproute2(command, step->job);
}

/* Copies the port's lease files to its master. dhclient stores its client ID per link; without
 * it the DHCP server would not recognize the bridge and would assign another address. */
static void copy_dhcp_lease_to_bridge_or_bond(const NetTransition *step, const char *port)
{
    const char *master = net_config_master_of_port(step->to, port);
    if (!master || !net_config_uses_address_method(step->from, port, NULL, "dhcp"))
        return;

    for (const char *const *suffix = (const char *[]){"", "6", NULL}; *suffix; suffix++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *from =
            g_strdup_printf("/var/lib/dhcp/dhclient%s.%s.leases", *suffix, port);
        g_autofree char *to =
            g_strdup_printf("/var/lib/dhcp/dhclient%s.%s.leases", *suffix, master);
        g_autofree char *old = g_strdup_printf("interface \"%s\"", port);
        g_autofree char *new = g_strdup_printf("interface \"%s\"", master);

        g_autofree char *text = net_file_read(from, NULL);
        g_autoptr(GString) leases = g_string_new(text);
        (void)g_string_replace(leases, old, new, 0);
        if (text && !net_file_write(to, leases->str, &error))
            job_log(step->job, "%s", error->message);
    }
}

/* ifupdown fails on an address that already exists; ifupdown2 leaves obsolete ones in place. */
static void remove_conflicting_addresses(const NetTransition *step, const json_t *link,
                                         const char *name)
{
    g_auto(GStrv) old = net_config_addresses(step->from, name, NULL);
    g_auto(GStrv) new = net_config_addresses(step->to, name, NULL);
    const IpLink present = ip_link(link);
    const char *device = WIRE_OR(present, ifname, name);

    for (char **text = old; *text; text++) {
        const json_t *address = net_kernel_find_address(link, *text);
        if (address && !strv_contains(new, *text))
            run_ip(step, net_kernel_build_ip_address_argv("del", address, device));
    }

    for (char **text = new; *text &&uses_ifupdown(step); text++) {
        const json_t *address = net_kernel_find_address(link, *text);
        if (address)
            run_ip(step, net_kernel_build_ip_address_argv("del", address, device));
    }
}

/* Returns whether name is an alias (eth0:1) whose link, or another alias of it, is configured
 * with this gateway. They share the link's routes, so the route must stay. */
static gboolean interface_alias_shares_gateway(const NetTransition *step, const json_t *state,
                                               const char *name, const char *family,
                                               const char *gateway)
{
    g_autoptr(GPtrArray) stanzas = net_config_find_stanzas(step->to, NULL, family);
    PTR_EACH (const InterfaceStanza, other, strchr(name, ':') ? stanzas : NULL) {
        const char *theirs = interface_stanza_value(other, "gateway");
        if (theirs && net_address_equal(theirs, gateway) && !g_str_equal(other->name, name) &&
            net_kernel_find_link(state, other->name) == net_kernel_find_link(state, name))
            return TRUE;
    }
    return FALSE;
}

/* Removes default routes that are in no file and have the metric of the configured one. They
 * would block it, because ifup only adds routes. */
static void remove_conflicting_routes(const NetTransition *step, const json_t *state,
                                      const char *name, const char *device, const char *family)
{
    const char *metric = net_config_value(step->to, name, family, "metric");
    const char *old = net_config_value(step->from, name, family, "gateway");
    const gint64 usual = strcmp(family, "inet6") == 0 ? 1024 : 0;
    const gint64 wanted = metric ? g_ascii_strtoll(metric, NULL, 10) : usual;

    WIRE_EACH (ip_route, route, net_kernel(state).routes) {
        if (!g_str_equal(route.dst, "default") || !g_str_equal(route.dev, device))
            continue;
        if (!g_str_equal(WIRE_OR(route, table, "main"), "main") || route.metric != wanted)
            continue;
        if (!g_str_equal(net_kernel_route_family(route.json), family))
            continue;
        if (!net_kernel_route_is_static(route.json))
            continue;
        if (old && net_address_equal(route.gateway, old))
            continue;
        if (interface_alias_shares_gateway(step, state, name, family, route.gateway))
            continue;

        run_ip(step, net_kernel_build_ip_route_argv("del", route.json, device));
    }
}

static void remove_gateways(const NetTransition *step, const json_t *state, const char *name)
{
    const IpLink link = ip_link(net_kernel_find_link(state, name));
    const char *device = WIRE_OR(link, ifname, name);

    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        const char *old = net_config_value(step->from, name, families[i], "gateway");
        gboolean same =
            g_strcmp0(old, net_config_value(step->to, name, families[i], "gateway")) == 0 &&
            g_strcmp0(net_config_value(step->from, name, families[i], "metric"),
                      net_config_value(step->to, name, families[i], "metric")) == 0;
        if (old && (!same || uses_ifupdown(step)) &&
            net_kernel_has_default_route(state, device, old) &&
            !interface_alias_shares_gateway(step, state, name, families[i], old))
            run_ip(step, NET_IP("-family", families[i], "route", "del", "default", "via", old,
                                "dev", device));

        if (net_config_value(step->to, name, families[i], "gateway"))
            remove_conflicting_routes(step, state, name, device, families[i]);
    }
}

/* Copies an IPv6 sysctl from link `model` to `link`, unless `only` is set and the value differs
 * from it. */
static void copy_ipv6_setting(const NetTransition *step, const char *key, const char *model,
                              const char *link, const char *only)
{
    g_autofree char *from = g_build_filename(IPV6_SETTINGS, model, key, NULL);
    g_autofree char *to = g_build_filename(IPV6_SETTINGS, link, key, NULL);
    g_autofree char *value = proc_read_attribute_file(AT_FDCWD, from);
    g_auto(Descriptor) file =
        value && (!only || g_str_equal(value, only)) ? open(to, O_WRONLY | O_CLOEXEC) : -1;
    /* A missing file is no error: there may be no IPv6, or no such link. */
    if (file >= 0 && write(file, value, strlen(value)) < 0)
        job_log(step->job, "cannot write %s: %s", to, g_strerror(errno));
}

static void reset_added_and_removed_bridge_ports(const NetTransition *step, const json_t *state,
                                                 const char *name)
{
    g_auto(GStrv) old = net_config_list_member_links(step->from, name);
    g_auto(GStrv) new = net_config_list_member_links(step->to, name);

    for (char **port = old; *port; port++) {
        if (strv_contains(new, *port))
            continue;
        if (strcmp(ip_link(net_kernel_find_link(state, *port)).master, name) == 0)
            run_ip(step, NET_IP("link", "set", "dev", *port, "nomaster"));
        /* Restore the IPv6 defaults: ifupdown2 disables IPv6 on a port, and ifupdown its
         * link-local address. */
        copy_ipv6_setting(step, "addr_gen_mode", "default", *port, NULL);
        copy_ipv6_setting(step, "disable_ipv6", "default", *port, NULL);
    }

    /* Flush the new ports' addresses: an address on a port diverts traffic from the bridge. */
    for (char **port = new; *port; port++) {
        g_auto(GStrv) addresses =
            net_kernel_addresses(net_kernel_find_link(state, *port), NULL);
        if (strv_contains(old, *port) || !*addresses)
            continue;
        run_ip(step, NET_IP("address", "flush", "dev", *port, "scope", "global"));
        run_ip(step, NET_IP("-6", "route", "flush", "dev", *port));
    }
}

/* dhcpcd takes the IPv6 link-local address over from the kernel, and does not hand it back. */
static void restore_link_local_address(const NetTransition *step, const char *name)
{
    if (!net_config_uses_address_method(step->from, name, NULL, "dhcp"))
        return;
    if (net_config_uses_address_method(step->to, name, NULL, "dhcp"))
        return;
    if (net_config_master_of_port(step->to, name))
        return;

    g_autofree char *path = g_build_filename(IPV6_SETTINGS, name, "addr_gen_mode", NULL);
    if (proc_attribute_read_number(AT_FDCWD, path, 0) == IN6_ADDR_GEN_MODE_NONE)
        copy_ipv6_setting(step, "addr_gen_mode", "default", name, NULL);
}

static gboolean remove_stale_links_and_addresses(const NetTransition *step, GStrv names,
                                                 GError **error)
{
    g_autoptr(json_t) state = net_kernel_read(error);
    if (!state)
        return FALSE;

    for (guint i = g_strv_length(names); i-- > 0;) {
        const json_t *link = net_kernel_find_link(state, names[i]);
        if (net_kernel_link_is_virtual(link) && must_delete_link(step, names[i])) {
            run_ip(step, NET_IP("link", "delete", "dev", names[i]));
        } else {
            remove_gateways(step, state, names[i]);
            remove_conflicting_addresses(step, link, names[i]);
            restore_link_local_address(step, names[i]);
        }
        reset_added_and_removed_bridge_ports(step, state, names[i]);
    }
    return TRUE;
}

static gboolean has_explicit_mac_address(const char *link)
{
    g_autofree char *path = g_strdup_printf("/sys/class/net/%s/addr_assign_type", link);
    return proc_attribute_read_number(AT_FDCWD, path, 0) == NET_ADDR_SET;
}

/* Works around two faults in how ifupdown2 applies hwaddress:
 * - It skips an address that a bridge has inherited from a port, so the bridge later switches
 *   to that of any port with a lower one. Set a bridge's address before ifup.
 * - Version 3.0 takes a link down to change the address after it has added the IP addresses,
 *   which drops the IPv6 ones. Take the link down before ifup. */
static gboolean prepare_mac_addresses(const NetTransition *step, GStrv names, GError **error)
{
    if (uses_ifupdown(step))
        return TRUE;

    g_autoptr(json_t) state = net_kernel_read(error);
    if (!state)
        return FALSE;

    for (; *names; names++) {
        const char *name = *names, *mac = net_config_mac_address(step->to, name);
        const json_t *link = net_kernel_find_link(state, name);
        gboolean bridge = g_strcmp0(net_config_link_kind(step->to, name), "bridge") == 0;
        if (!mac || net_config_master_of_port(step->to, name))
            continue;

        const IpLink present = ip_link(link);
        if (!link && bridge)
            run_ip(step, NET_IP("link", "add", "name", name, "address", mac, "type", "bridge"));
        else if (link && g_ascii_strcasecmp(mac, present.address) != 0)
            run_ip(step, NET_IP("link", "set", "dev", present.ifname, "down"));
        /* Only if needed: setting even the same address flushes the neighbour table. */
        else if (bridge && !has_explicit_mac_address(name))
            run_ip(step, NET_IP("link", "set", "dev", name, "address", mac));
    }
    return TRUE;
}

gboolean net_apply(const NetTransition *transition, GError **error)
{
    if (net_manager_uses_networkd(transition->manager))
        return networkd_apply(transition, error);
    g_auto(GStrv) names = net_config_changed_networks(transition->from, transition->to);
    for (char **name = names; *name; name++)
        copy_dhcp_lease_to_bridge_or_bond(transition, *name);
    stop_networks(transition, names);

    if (!remove_stale_links_and_addresses(transition, names, error))
        return FALSE;
    if (!prepare_mac_addresses(transition, names, error))
        return FALSE;
    if (!start_networks(transition, names, error))
        return FALSE;
    if (!net_dns_update_resolvconf(transition, error))
        return FALSE;

    return net_verify_change_applied(transition, (const char *const *)names, error);
}

/* ---- addresses and routes that are in no file ---- */

/* Returns the link that took over this link's addresses; NULL if they were purposely
 * dropped. */
static const char *find_link_inheriting_addresses(const NetTransition *step, const char *name)
{
    const char *master = net_config_master_of_port(step->to, name);
    if (master && !net_config_master_of_port(step->from, name))
        return iface_has_configured_ip(step->to, master) ? master : NULL;
    return net_config_has_network(step->to, name) ? name : NULL;
}

/* Returns whether the configuration mentions the address or subnet, hook commands included. */
static gboolean config_mentions_address(const NetConfig *config, const char *address)
{
    g_autofree char *text = net_config_render(config, NULL, NULL);
    g_auto(GStrv) words = g_strsplit_set(text, " \t\n/", -1);
    return net_address_in_list(address, words);
}

static void restore_unmanaged_setting_and_warn(const NetTransition *step, GStrv command,
                                               const char *what, const char *link)
{
    if (!net_kernel_run_iproute2(command, step->job)) {
        job_fall_short(step->job,
                       "%s is in no interfaces file, and could not be restored on the "
                       "interface %s",
                       what, link);
        return;
    }

    job_warn(
        step->job,
        "%s is in no interfaces file: it is kept, until the next boot, on the interface %s",
        what, link);
}

static void restore_unmanaged_addresses(const NetTransition *step, const json_t *state,
                                        const char *name, const char *successor)
{
    const json_t *link = net_kernel_find_link(step->kernel, name);
    g_auto(GStrv) addresses = net_kernel_addresses(link, NULL);
    for (char **text = addresses; *text; text++) {
        const json_t *address = net_kernel_find_address(link, *text);
        if (!ip_address(address).dynamic && !config_mentions_address(step->from, *text) &&
            !net_config_uses_address_method(step->from, name, net_address_family(*text),
                                            "dhcp") &&
            !net_kernel_find_address(net_kernel_find_link(state, successor), *text))
            restore_unmanaged_setting_and_warn(
                step, net_kernel_build_ip_address_argv("add", address, successor), *text,
                successor);
    }
}

static gboolean has_route_to_destination(const json_t *state, IpRoute other)
{
    WIRE_EACH (ip_route, route, net_kernel(state).routes)
        if (g_str_equal(route.dst, other.dst) && g_str_equal(route.table, other.table) &&
            g_str_equal(net_kernel_route_family(route.json),
                        net_kernel_route_family(other.json)))
            return TRUE;
    return FALSE;
}

static void restore_unmanaged_routes(const NetTransition *step, const json_t *state,
                                     const char *name, const char *successor)
{
    WIRE_EACH (ip_route, route, net_kernel(step->kernel).routes) {
        if (!g_str_equal(route.dev, name) || !net_kernel_route_is_static(route.json) ||
            has_route_to_destination(state, route))
            continue;

        gboolean configured =
            g_str_equal(route.dst, "default")
                ? net_config_uses_address_method(step->from, name,
                                                 net_kernel_route_family(route.json), "dhcp") ||
                      config_mentions_address(step->from, route.gateway)
                : config_mentions_address(step->from, route.dst);
        g_autofree char *what = g_strconcat("the route to ", route.dst, NULL);
        if (!configured)
            restore_unmanaged_setting_and_warn(
                step, net_kernel_build_ip_route_argv("add", route.json, successor), what,
                successor);
    }
}

/* Returns the affected networks and the links directly below them. */
static GStrv list_affected_links(const NetTransition *step)
{
    g_auto(GStrv) names = net_config_changed_networks(step->from, step->to);
    g_autoptr(GHashTable) links = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (char **name = names; *name; name++) {
        g_auto(GStrv) old = net_config_list_member_links(step->from, *name);
        g_auto(GStrv) new = net_config_list_member_links(step->to, *name);
        char *parent = net_config_parent_link(step->to, *name);

        g_hash_table_add(links, g_strndup(*name, strcspn(*name, ":")));
        for (char **port = old; *port; port++)
            g_hash_table_add(links, g_strdup(*port));
        for (char **port = new; *port; port++)
            g_hash_table_add(links, g_strdup(*port));
        if (parent)
            g_hash_table_add(links, parent);
    }

    g_autofree gpointer *borrowed = g_hash_table_get_keys_as_array(links, NULL);
    return g_strdupv((GStrv)borrowed);
}

void net_restore_unmanaged_ips_and_routes(const NetTransition *transition)
{
    g_autoptr(json_t) state = net_kernel_read(NULL);
    g_auto(GStrv) names = list_affected_links(transition);
    for (char **name = names; state && *name; name++) {
        const char *successor = find_link_inheriting_addresses(transition, *name);
        if (!successor)
            continue;

        /* A node routing for virtual networks ignores router advertisements unless accept_ra is
         * 2. */
        if (!g_str_equal(successor, *name) && uses_ifupdown(transition) &&
            !net_config_nth_stanza(transition->to, successor, "inet6", 0))
            copy_ipv6_setting(transition, "accept_ra", *name, successor, "2");
        restore_unmanaged_addresses(transition, state, *name, successor);
        restore_unmanaged_routes(transition, state, *name, successor);
    }
}

json_t *net_snapshot_links_to_be_changed(const NetTransition *transition)
{
    g_auto(GStrv) names = list_affected_links(transition);
    return net_kernel_take_snapshot_of_links(transition->kernel, (const char *const *)names);
}

/* ---- the node's own packet filter ---- */

/* "1" once br_netfilter is loaded, as Docker does: bridged packets then count as forwarded. */
#define FILTERS_BRIDGES "/proc/sys/net/bridge/bridge-nf-call-iptables"

enum { LIST_SECONDS = 10 };

static gboolean firewall_rules_mention_link(const char *rules, const char *link)
{
    g_autofree char *escaped = g_regex_escape_string(link, -1);
    g_autofree char *pattern = g_strdup_printf("\\b[io]if(name)? .*\"%s\"", escaped);
    return g_regex_match_simple(pattern, rules, G_REGEX_RAW, 0);
}

static void warn_if_rules_conflict(const NetTransition *step, const char *rules,
                                   const char *name)
{
    g_auto(GStrv) ports = net_config_list_member_links(step->to, name);
    if (firewall_rules_mention_link(rules, name))
        return; /* the nftables rules already mention this interface */

    for (char **port = ports; *port; port++)
        if (!net_config_master_of_port(step->from, *port) &&
            firewall_rules_mention_link(rules, *port))
            job_warn(step->job,
                     "the firewall's rules for %s no longer match, because this node's traffic "
                     "now passes through %s: change the interface name in those rules",
                     *port, name);

    if (!net_config_has_network(step->from, name) &&
        g_strcmp0(net_config_link_kind(step->to, name), "bridge") == 0 &&
        proc_attribute_read_number(AT_FDCWD, FILTERS_BRIDGES, 0) == 1 &&
        g_regex_match_simple("hook forward .*policy drop", rules, G_REGEX_RAW, 0))
        job_warn(
            step->job,
            "the firewall drops forwarded packets, as it does with Docker, so guests on %s "
            "will have no network: add a rule such as 'iptables -A FORWARD -i %s -o %s -j "
            "ACCEPT'",
            name, name, name);
}

/* Returns NULL if nft cannot list them. */
static char *read_firewall_rules(const Job *job)
{
    const char *const argv[] = {"nft", "--terse", "list", "ruleset", NULL};
    g_autofree char *rules = NULL;
    g_autoptr(GError) error = NULL;
    if (!program_run(argv, LIST_SECONDS, &rules, &error)) {
        job_log(job, "the firewall is not checked: %s", error->message);
        return NULL;
    }
    return g_steal_pointer(&rules);
}

/* Rules on Ethernet addresses, such as those of virtual networks, still see a bridge's port. */
static gboolean firewall_rules_block_link(const char *rules, const char *link)
{
    g_autofree char *escaped = g_regex_escape_string(link, -1);
    g_autofree char *pattern = g_strdup_printf(
        "^(?!.*\\bether ).*\\biif(name)? .*\"%s\".*\\b(drop|reject)\\b", escaped);
    return g_regex_match_simple(pattern, rules, G_REGEX_RAW | G_REGEX_MULTILINE, 0);
}

static gboolean check_ports_stay_filtered(const NetTransition *step, const char *rules,
                                          const char *name, GError **error)
{
    if (firewall_rules_mention_link(rules, name))
        return TRUE;

    g_auto(GStrv) ports = net_config_list_member_links(step->to, name);
    for (char **port = ports; *port; port++)
        if (!net_config_master_of_port(step->from, *port) &&
            firewall_rules_block_link(rules, *port))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "the firewall blocks traffic from %s by that name, and would let "
                             "it in through %s: first add those rules for iifname \"%s\"",
                             *port, name, name);
    return TRUE;
}

gboolean net_check_firewall_stays_closed(const NetTransition *transition, GError **error)
{
    g_autofree char *rules = read_firewall_rules(transition->job);
    if (!rules)
        return TRUE;

    g_auto(GStrv) names = net_config_changed_networks(transition->from, transition->to);
    for (char **name = names; *name; name++)
        if (!check_ports_stay_filtered(transition, rules, *name, error))
            return FALSE;
    return TRUE;
}

void net_warn_of_firewall_conflicts(const NetTransition *transition)
{
    g_autofree char *rules = read_firewall_rules(transition->job);
    if (!rules)
        return;

    g_auto(GStrv) names = net_config_changed_networks(transition->from, transition->to);
    for (char **name = names; *name; name++)
        warn_if_rules_conflict(transition, rules, *name);
}
