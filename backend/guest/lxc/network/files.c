#include "backend/guest/lxc/network/files.h"

#include "backend/guest/lxc/template/interfaces.h"

#include <string.h>

#define LOOPBACK "auto lo\niface lo inet loopback\n"

G_GNUC_PRINTF(2, 3)
static GString *ensure_file_buffer(GHashTable *files, const char *format, ...)
{
    g_autofree char *path = TEXT_FROM_ARGUMENTS(format);
    if (!g_hash_table_contains(files, path))
        g_hash_table_insert(files, g_strdup(path), g_string_new(NULL));
    return g_hash_table_lookup(files, path);
}

static void add_line(GString *text, const char *before, const char *value)
{
    if (value)
        g_string_append_printf(text, "%s%s\n", before, value);
}

static int host_route_prefix_length(GuestIpFamily family)
{
    return family == GUEST_IPV6 ? 128 : 32;
}

static const char *dhcp_ip_versions_to_keyword(const LxcNic *nic, const char *none,
                                               const char *v4, const char *v6, const char *both)
{
    if (nic->ip[GUEST_IPV4].mode == GUEST_IP_DHCP)
        return nic->ip[GUEST_IPV6].mode == GUEST_IP_DHCP ? both : v4;
    return nic->ip[GUEST_IPV6].mode == GUEST_IP_DHCP ? v6 : none;
}

/* ---- ifupdown: Debian, Devuan, Alpine ---- */

/* Also writes the route to a gateway outside the subnet, which not every ifup adds. slaac: the
 * interfaces(5) method name for SLAAC. */
static void add_interfaces_stanzas(const LxcNic *nic, const char *slaac, GHashTable *files)
{
    const char *const methods[] = {
        [GUEST_IP_STATIC] = "static", [GUEST_IP_DHCP] = "dhcp", [GUEST_IP_AUTO] = slaac};
    GString *text = ensure_file_buffer(files, LXC_INTERFACES);
    add_line(text, "\nauto ", nic->name);

    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
        const GuestIp *ip = &nic->ip[family];
        const char *command = family == GUEST_IPV6 ? "ip -6" : "ip";
        if (ip->mode != GUEST_IP_NONE)
            g_string_append_printf(text, "iface %s %s %s\n", nic->name,
                                   family == GUEST_IPV6 ? "inet6" : "inet", methods[ip->mode]);
        add_line(text, "    address ", ip->address);
        if (ip->on_link)
            g_string_append_printf(text,
                                   "    up %s route replace %s dev %s\n"
                                   "    up %s route replace default via %s dev %s\n",
                                   command, ip->gateway, nic->name, command, ip->gateway,
                                   nic->name);
        else if (ip->address)
            add_line(text, "    gateway ", ip->gateway);
    }
}

static void render_ifupdown(const LxcNic *nic, GHashTable *files)
{
    add_interfaces_stanzas(nic, "auto", files);
}

/* ifup's `inet6 dhcp` needs dhclient. The dhcpcd that it starts for IPv4 also does DHCPv6. */
static void render_ifupdown_with_dhcpcd(const LxcNic *nic, GHashTable *files)
{
    const gboolean dhcp6 = nic->ip[GUEST_IPV6].mode == GUEST_IP_DHCP;
    LxcNic rest = *nic;
    if (dhcp6)
        rest.ip[GUEST_IPV6] = (GuestIp){.mode = GUEST_IP_NONE};
    render_ifupdown(&rest, files);

    if (dhcp6 && nic->ip[GUEST_IPV4].mode != GUEST_IP_DHCP)
        g_string_append_printf(ensure_file_buffer(files, LXC_INTERFACES),
                               "iface %s inet6 manual\n"
                               "    up dhcpcd -6 -b %s\n"
                               "    down dhcpcd -6 -k %s || true\n",
                               nic->name, nic->name, nic->name);
}

/* Alpine's ifup has no SLAAC method: the kernel does SLAAC on any link that is up. */
static void render_alpine_network_config(const LxcNic *nic, GHashTable *files)
{
    add_interfaces_stanzas(nic, "manual", files);
}

/* ---- systemd-networkd: Ubuntu, Fedora, openSUSE 16, Arch ---- */

/* systemd-networkd uses the first file that matches, and this one sorts before a template's
 * eth0.network and netplan's 10-netplan-eth0.network. */
static void render_networkd(const LxcNic *nic, GHashTable *files)
{
    const GuestIp *v6 = &nic->ip[GUEST_IPV6];
    GString *text = ensure_file_buffer(files, "etc/systemd/network/10-%s.network", nic->name);
    g_string_printf(text, "[Match]\nName=%s\n\n[Network]\n", nic->name);

    add_line(text, "DHCP=", dhcp_ip_versions_to_keyword(nic, NULL, "ipv4", "ipv6", "yes"));
    for (const GuestIp *ip = nic->ip; ip < nic->ip + GUEST_IP_FAMILIES; ip++) {
        add_line(text, "Address=", ip->address);
        add_line(text, "Gateway=", ip->on_link ? NULL : ip->gateway);
    }
    if (v6->mode != GUEST_IP_NONE)
        add_line(text, "IPv6AcceptRA=", v6->address && v6->gateway ? "no" : "yes");

    add_line(text, "DNS=", nic->nameservers);
    add_line(text, "Domains=", nic->domains);

    for (const GuestIp *ip = nic->ip; ip < nic->ip + GUEST_IP_FAMILIES; ip++)
        if (ip->on_link)
            g_string_append_printf(text, "\n[Route]\nGateway=%s\nGatewayOnLink=yes\n",
                                   ip->gateway);
}

/* ---- NetworkManager: the Red Hat family from 9 on ---- */

static void add_keyfile_dns(GString *text, const LxcNic *nic, GuestIpFamily family)
{
    g_autoptr(GString) own = g_string_new(NULL), domains = g_string_new(nic->domains);
    SPLIT_EACH (server, nic->nameservers, " ")
        if ((strchr(server, ':') != NULL) == (family == GUEST_IPV6))
            g_string_append_printf(own, "%s;", server);
    (void)g_string_replace(domains, " ", ";", 0);

    add_line(text, "dns=", own->len ? own->str : NULL);
    add_line(text, "dns-search=", domains->len ? domains->str : NULL);
}

/* autoconnect-priority makes NetworkManager prefer this profile to a template's ifcfg-eth0. */
static void render_networkmanager_keyfile(const LxcNic *nic, GHashTable *files)
{
    GString *text = ensure_file_buffer(
        files, "etc/NetworkManager/system-connections/%s.nmconnection", nic->name);
    g_string_printf(text,
                    "[connection]\nid=%s\ntype=ethernet\ninterface-name=%s\n"
                    "autoconnect-priority=100\n",
                    nic->name, nic->name);

    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
        const GuestIp *ip = &nic->ip[family];
        gboolean v6 = family == GUEST_IPV6;
        const char *off = v6 ? "ignore" : "disabled";
        const char *method = ip->address ? "manual" : ip->mode ? "auto" : off;

        add_line(text, v6 ? "\n[ipv6]\nmethod=" : "\n[ipv4]\nmethod=", method);
        add_line(text, "address1=", ip->address);
        add_line(text, "gateway=", ip->address ? ip->gateway : NULL);
        if (ip->on_link)
            g_string_append_printf(text, "route1=%s/%d\n", ip->gateway,
                                   host_route_prefix_length(family));
        if (ip->mode != GUEST_IP_NONE)
            add_keyfile_dns(text, nic, family);
    }
}

/* ---- network-scripts: the Red Hat family up to 8 ---- */

/* Quotes the value, since ifcfg files are read by a shell. */
static void add_quoted_line(GString *text, const char *before, const char *value)
{
    g_autofree char *quoted = value ? g_shell_quote(value) : NULL;
    add_line(text, before, quoted);
}

static void render_network_scripts(const LxcNic *nic, GHashTable *files)
{
    const GuestIp *v4 = &nic->ip[GUEST_IPV4], *v6 = &nic->ip[GUEST_IPV6];
    GString *text =
        ensure_file_buffer(files, "etc/sysconfig/network-scripts/ifcfg-%s", nic->name);
    g_string_printf(text, "DEVICE=%s\nONBOOT=yes\nBOOTPROTO=%s\n", nic->name,
                    v4->mode == GUEST_IP_DHCP ? "dhcp" : "none");

    if (v4->address) {
        g_auto(GStrv) halves = g_strsplit(v4->address, "/", 2);
        g_string_append_printf(text, "IPADDR=%s\nPREFIX=%s\n", halves[0], halves[1]);
        add_line(text, "GATEWAY=", v4->on_link ? NULL : v4->gateway);
    }

    if (v6->mode != GUEST_IP_NONE)
        add_line(text,
                 "IPV6INIT=yes\nIPV6_AUTOCONF=", v6->address && v6->gateway ? "no" : "yes");
    add_line(text, "DHCPV6C=", v6->mode == GUEST_IP_DHCP ? "yes" : NULL);
    add_line(text, "IPV6ADDR=", v6->address);
    add_line(text, "IPV6_DEFAULTGW=", v6->address && !v6->on_link ? v6->gateway : NULL);

    g_auto(GStrv) servers = g_strsplit(nic->nameservers ? nic->nameservers : "", " ", -1);
    for (int i = 0; servers[i]; i++) {
        g_string_append_printf(text, "DNS%d", i + 1);
        add_quoted_line(text, "=", servers[i]);
    }
    add_quoted_line(text, "DOMAIN=", nic->domains);

    for (const GuestIp *ip = v4; ip <= v6; ip++)
        if (ip->on_link)
            g_string_printf(ensure_file_buffer(files,
                                               "etc/sysconfig/network-scripts/route%s-%s",
                                               ip == v6 ? "6" : "", nic->name),
                            "%s dev %s\ndefault via %s dev %s\n", ip->gateway, nic->name,
                            ip->gateway, nic->name);
}

/* ---- wicked: openSUSE up to 15 ---- */

static void render_wicked(const LxcNic *nic, GHashTable *files)
{
    GString *text = ensure_file_buffer(files, "etc/sysconfig/network/ifcfg-%s", nic->name);
    add_line(text, "STARTMODE=auto\nBOOTPROTO=",
             dhcp_ip_versions_to_keyword(nic, "static", "dhcp4", "dhcp6", "dhcp"));

    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
        const GuestIp *ip = &nic->ip[family];
        add_line(text, family == GUEST_IPV6 ? "IPADDR_6=" : "IPADDR=", ip->address);
        if (!ip->address || !ip->gateway)
            continue;

        GString *routes =
            ensure_file_buffer(files, "etc/sysconfig/network/ifroute-%s", nic->name);
        if (ip->on_link)
            g_string_append_printf(routes, "%s/%d - - %s\n", ip->gateway,
                                   host_route_prefix_length(family), nic->name);
        g_string_append_printf(routes, "default %s - %s\n", ip->gateway, nic->name);
    }
}

/* ---- all formats ---- */

const LxcNetworkFormat lxc_format_ifupdown = {render_ifupdown, LXC_INTERFACES, LOOPBACK,
                                              .mode = 0644};
const LxcNetworkFormat lxc_format_dhcpcd = {render_ifupdown_with_dhcpcd, LXC_INTERFACES,
                                            LOOPBACK, .mode = 0644};
const LxcNetworkFormat lxc_format_alpine = {render_alpine_network_config, LXC_INTERFACES,
                                            LOOPBACK, .mode = 0644};
const LxcNetworkFormat lxc_format_networkd = {render_networkd, .mode = 0644,
                                              .sets_resolver = TRUE};
const LxcNetworkFormat lxc_format_network_manager = {render_networkmanager_keyfile,
                                                     .mode = 0600, .sets_resolver = TRUE};
const LxcNetworkFormat lxc_format_network_scripts = {render_network_scripts, .mode = 0644};
const LxcNetworkFormat lxc_format_wicked = {render_wicked, .mode = 0644};

static void free_gstring(gpointer text)
{
    g_string_free(text, TRUE);
}

GHashTable *lxc_network_render(const LxcNetworkFormat *format, const GuestSpec *spec,
                               gboolean legacy)
{
    GHashTable *files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free_gstring);
    if (format->path)
        g_string_assign(ensure_file_buffer(files, "%s", format->path), format->preamble);

    for (int index = 0; index < GUEST_NICS_MAX; index++) {
        const GuestNicSpec *given = guest_spec_nic(spec, index);
        if (!given)
            continue;

        LxcNic nic = {.nameservers = spec->nameserver, .domains = spec->searchdomain};
        (void)g_snprintf(nic.name, sizeof nic.name, "eth%d", index);
        if (!legacy && given->ifname &&
            g_regex_match_simple("^[\\w-]+$", given->ifname, G_REGEX_RAW, 0))
            (void)g_strlcpy(nic.name, given->ifname, sizeof nic.name);
        for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
            nic.ip[family] = guest_nic_ip(given, family);
            nic.ip[family].on_link &= !legacy;
        }

        if (nic.ip[GUEST_IPV4].mode || nic.ip[GUEST_IPV6].mode)
            format->add_nic(&nic, files);
    }
    return files;
}
