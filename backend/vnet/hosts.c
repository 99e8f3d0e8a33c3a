/* A router's state for single guest addresses: host routes, proxy ARP and NDP, and neighbour
 * caches that still name an address's former holder.
 *
 * A record per zone lists the entries that were last installed, so that only Gantry's own are
 * removed: {ENTRY: the line for `ip -batch` that removes it}. */
#include "backend/vnet/apply_private.h"

#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <netpacket/packet.h>
#include <string.h>
#include <unistd.h>

#define RECORD_FILE VNET_RUN "/%s.hosts"

typedef struct {
    const VnetApplyContext *work;
    json_t *record;
    GString *lines; /* idempotent commands for `ip -batch` */
} Entries;

G_GNUC_PRINTF(3, 4)
static void add_route_or_neighbour(const Entries *entries, const char *object,
                                   const char *format, ...)
{
    g_autofree char *entry = TEXT_FROM_ARGUMENTS(format);
    g_string_append_printf(entries->lines, "%s replace %s\n", object, entry);
    wire_set_string_printf(entries->record, entry, "%s del %s\n", object, entry);
}

/* Adds proxy ARP or NDP entries: some hosting providers do not route an extra address to the
 * server, but resolve it on the server's link. */
static void add_neighbour_proxies(const Entries *entries, const char *address)
{
    PTR_EACH (const NetLink, link, entries->work->present)
        for (char **own = link->addresses; !link->vnet && *own; own++) {
            if (!net_address_in_subnet(address, *own) ||
                !vnet_is_nft_safe_link_name(link->name))
                continue;

            const gboolean is_ipv6 = vnet_ip_family_of(address) == VNET_IPV6;
            /* The kernel uses the link's proxy_ndp for multicast solicitations, and the
             * proxy_ndp of "all" for a router's unicast probes. */
            for (int all = 0; is_ipv6 && all < 2; all++)
                (void)vnet_set_sysctl("1", NULL, "ipv6/conf/%s/proxy_ndp",
                                      all ? "all" : link->name);
            (void)vnet_set_sysctl("0", NULL, "ipv%d/neigh/%s/proxy_delay", is_ipv6 ? 6 : 4,
                                  link->name);

            add_route_or_neighbour(entries, "neighbour", "proxy %s dev %s", address,
                                   link->name);
        }
}

static void add_host_route_and_neighbour_proxies(const Entries *entries, const Vnet *vnet,
                                                 const VnetHost *host)
{
    gboolean is_single = vnet_is_routed_address(vnet, host->address);
    if (is_single && !vnet_is_in_zone(vnet, VNET_DEFAULT_ZONE)) {
        const VnetTransit transit =
            vnet_derive_node_to_router_link(entries->work->plan, vnet->zone);
        add_route_or_neighbour(entries, "route", "%s via %s dev %s", host->address,
                               transit.router[vnet_ip_family_of(host->address)], transit.link);
    }
    if (host->here && (is_single || vnet->routed))
        add_neighbour_proxies(entries, host->address);
}

/* Sends a gratuitous ARP request for an IPv4 host, which corrects the other guests' caches.
 * Nothing is sent for IPv6, where a neighbour advertisement could make the host's own duplicate
 * address detection fail. */
static void send_garp(const VnetHost *host)
{
    struct ether_addr mac;
    struct ether_arp arp = {.ea_hdr = {htons(ARPHRD_ETHER), htons(ETHERTYPE_IP), ETH_ALEN,
                                       sizeof arp.arp_spa, htons(ARPOP_REQUEST)}};
    struct sockaddr_ll all = {.sll_family = AF_PACKET,
                              .sll_protocol = htons(ETHERTYPE_ARP),
                              .sll_ifindex = (int)if_nametoindex(host->vnet),
                              .sll_halen = ETH_ALEN};

    if (inet_pton(AF_INET, host->address, arp.arp_spa) != 1 || !ether_aton_r(host->mac, &mac))
        return;
    memcpy(arp.arp_sha, &mac, ETH_ALEN);
    memcpy(arp.arp_tpa, arp.arp_spa, sizeof arp.arp_tpa);
    memset(all.sll_addr, 0xff, ETH_ALEN);

    g_auto(Descriptor) sender = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (sender < 0)
        return;
    (void)sendto(sender, &arp, sizeof arp, MSG_DONTWAIT, (struct sockaddr *)&all, sizeof all);
}

static void update_zone_router_for_guest(const Entries *entries, const json_t *old,
                                         const Vnet *vnet, const VnetHost *host)
{
    g_autofree char *holder = g_strjoin(" ", host->vnet, host->address, host->mac, NULL);
    if (vnet_is_routed_address(vnet, host->address))
        add_route_or_neighbour(entries, "route", "%s dev %s", host->address, host->vnet);
    wire_set_string_printf(entries->record, holder, "neighbour flush to %s dev %s\n",
                           host->address, host->vnet);
    if (old && !json_object_get(old, holder))
        send_garp(host);
}

/* Errors are ignored: a route or neighbour entry may have gone with its interface. */
static void remove_stale_routes_and_proxies(const json_t *old, const json_t *record)
{
    const char *const argv[] = {"ip", "-force", "-batch", "-", NULL};
    g_autoptr(GString) lines = g_string_new(NULL);
    JSON_MEMBERS (entry, removal, old)
        if (!json_object_get(record, entry))
            g_string_append(lines, json_string_value(removal));

    if (lines->len)
        (void)program_run_with_input(argv, lines->str, VNET_PROGRAM_SECONDS, NULL, NULL);
}

gboolean vnet_apply_host_routes(const VnetApplyContext *work, const char *zone, GError **error)
{
    g_autofree char *path = g_strdup_printf(RECORD_FILE, zone);
    g_autoptr(json_t) old = json_load_file(path, 0, NULL), record = json_object();
    g_autoptr(GString) lines = g_string_new(NULL);
    g_auto(VnetNamespaceGuard) home = -1;
    const Entries entries = {work, record, lines};
    if (!vnet_enter_namespace(zone, &home, error))
        return FALSE;

    WIRE_EACH (vnet_host_of, host, work->plan->hosts) {
        const Vnet vnet = vnet_of(vnet_find(work->plan->config, host.vnet, NULL));
        if (!vnet_has_node_gateway(&vnet) || !(host.here || vnet.tag) ||
            !wire_array_has(work->links, host.vnet))
            continue;
        if (vnet_is_in_zone(&vnet, zone))
            update_zone_router_for_guest(&entries, old, &vnet, &host);
        if (g_str_equal(zone, VNET_DEFAULT_ZONE))
            add_host_route_and_neighbour_proxies(&entries, &vnet, &host);
    }

    remove_stale_routes_and_proxies(old, record);
    if (!net_state_file_write(path, json_object_size(record) ? record : NULL, error))
        return FALSE;
    return vnet_run_iproute2_batch("ip", lines, error);
}

void vnet_hosts_remove_record(const char *zone)
{
    g_autofree char *path = g_strdup_printf(RECORD_FILE, zone);
    (void)unlink(path);
}

gboolean vnet_has_lost_neighbour_proxies(void)
{
    const char *const argv[] = {"ip", "neighbour", "show", "proxy", NULL};
    g_autofree char *path = g_strdup_printf(RECORD_FILE, VNET_DEFAULT_ZONE), *present = NULL;
    g_autoptr(json_t) record = json_load_file(path, 0, NULL);

    JSON_MEMBERS (entry, unused, record) {
        if (!g_pattern_match_simple("proxy * dev *", entry))
            continue;
        if (!present && !program_run(argv, VNET_PROGRAM_SECONDS, &present, NULL))
            return FALSE;

        g_autofree char *setting =
            g_strdup_printf("/proc/sys/net/ipv6/conf/%s/proxy_ndp", strrchr(entry, ' ') + 1);
        g_autofree char *quoted = g_regex_escape_string(entry + strlen("proxy "), -1);
        g_autofree char *line = g_strdup_printf("(?m)^%s( |$)", quoted);
        if (!g_regex_match_simple(line, present, G_REGEX_RAW, 0) ||
            (strchr(entry, ':') && !proc_attribute_read_number(AT_FDCWD, setting, 1)))
            return TRUE;
    }
    return FALSE;
}
