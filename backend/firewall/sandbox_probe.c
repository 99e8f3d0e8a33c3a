/* Injects probes into a sandbox and reads their nftrace events (linux/netfilter/nf_tables.h).
 * The kernel processes a packet within the write to a tap or raw socket, so nothing waits. */
#include "backend/firewall/sandbox_private.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/firewall/nft.h"
#include "backend/firewall/policy.h"
#include "backend/wire/message.h"

#include <arpa/inet.h> /* must precede the kernel's headers, which define the same names */
#include <net/if.h>
#include <netinet/ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#define OBSERVER "gantry-trace"
/* Set as IPv4's TTL or IPv6's flow label, to tell probes from the kernel's own packets. */
#define PROBE_TAG 77
#define TRACE     "ip ttl 77 meta nftrace set 1; ip6 flowlabel 77 meta nftrace set 1;"

enum { VXLAN_PORT = 4789 };

/* Chains that trace the probe. Even an empty chain produces a trace event for the packet. */
static const char observer[] =
    "table inet " OBSERVER " {\n"
    "chain received { type filter hook prerouting priority -9999; " TRACE " }\n"
    "chain routed-out { type filter hook output priority -9999; " TRACE " }\n"
    "chain routed-in { type filter hook input priority -9999; }\n"
    "chain routed-forward { type filter hook forward priority -9999; }\n"
    "chain passed-in { type filter hook input priority 9999; }\n"
    "chain passed-out { type filter hook postrouting priority 9999; }\n}\n";

typedef struct {
    const json_t *foreign;
    int events;   /* netlink socket */
    json_t *taps; /* descriptors, by bridge */
} Tracer;

typedef struct {
    char in[IF_NAMESIZE], out[IF_NAMESIZE], source[INET6_ADDRSTRLEN], dest[INET6_ADDRSTRLEN];
    int sport, dport;
    gboolean is_reply;
    enum { RECEIVED, ROUTED, PASSED, DROPPED } stage;
    guint32 mark;
    /* The last nftables rule that the packet reached. handle is 0 for a chain's policy. */
    const char *family;
    char table[NFT_NAME_MAXLEN], base_chain[NFT_NAME_MAXLEN], chain[NFT_NAME_MAXLEN];
    guint64 handle;
} Packet;

/* ---- injecting probes ---- */

/* Returns the bridge's tap device for injecting test packets, or -1. In hairpin mode, this one
 * port is also enough for bridged packets. */
static int open_tap(const Tracer *tracer, const char *bridge, GError **error)
{
    struct ifreq request = {.ifr_name = "probe%d", .ifr_flags = IFF_TAP | IFF_NO_PI};
    int tap = (int)wire_get_integer(tracer->taps, bridge, -1);
    if (tap >= 0)
        return tap;

    tap = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    if (tap >= 0)
        wire_set_integer(tracer->taps, bridge, tap);
    if (tap < 0 || ioctl(tap, TUNSETIFF, &request) < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_UNAVAILABLE,
                                        "cannot create a tap device");

    g_autofree char *lines = g_strdup_printf(
        "link set dev %s master %s up\nlink set dev %s type bridge_slave hairpin on\n",
        request.ifr_name, bridge, request.ifr_name);
    if (!program_run_with_input((const char *[]){"ip", "-batch", "-", NULL}, lines,
                                SANDBOX_SECONDS, NULL, error))
        return -1;
    return tap;
}

typedef union {
    struct ip v4;
    struct ip6_hdr v6;
    guint16 words[sizeof(struct ip) / 2];
} IpHeader;

/* Returns the header's size. */
static size_t build_ip_header(IpHeader *header, const Packet *packet, guint8 protocol)
{
    guint32 sum = 0;
    if (strchr(packet->dest, ':')) {
        header->v6 = (struct ip6_hdr){.ip6_flow = htonl(6u << 28 | PROBE_TAG),
                                      .ip6_plen = htons(sizeof(struct tcphdr)),
                                      .ip6_nxt = protocol,
                                      .ip6_hlim = MAXTTL /* as neighbour discovery needs */};
        (void)inet_pton(AF_INET6, packet->source, &header->v6.ip6_src);
        (void)inet_pton(AF_INET6, packet->dest, &header->v6.ip6_dst);
        return sizeof header->v6;
    }

    header->v4 = (struct ip){.ip_v = 4,
                             .ip_hl = sizeof(struct ip) / 4,
                             .ip_len = htons(sizeof(struct ip) + sizeof(struct tcphdr)),
                             .ip_ttl = PROBE_TAG,
                             .ip_p = protocol};
    (void)inet_pton(AF_INET, packet->source, &header->v4.ip_src);
    (void)inet_pton(AF_INET, packet->dest, &header->v4.ip_dst);

    for (size_t i = 0; i < G_N_ELEMENTS(header->words); i++)
        sum += header->words[i];
    header->v4.ip_sum = (guint16) ~(sum % G_MAXUINT16);
    return sizeof header->v4;
}

/* A TCP header serves all protocols: UDP's length overlays its sequence number, and ICMP's type
 * and code its source port. The sandbox does not verify these checksums. */
static struct tcphdr build_transport_header(const FirewallProbe *probe, const Packet *packet)
{
    const guint32 sequence = sizeof(struct tcphdr) << 16 | 1;
    gboolean is_icmp = firewall_protocol_is_icmp((int)probe->protocol);
    return (struct tcphdr){
        .th_sport = htons((guint16)(is_icmp ? probe->port << 8 | probe->code : packet->sport)),
        .th_dport = htons((guint16)packet->dport),
        .th_seq = htonl(sequence),
        .th_ack = packet->is_reply ? htonl(sequence + 1) : 0,
        .th_off = sizeof(struct tcphdr) / 4,
        .th_flags = packet->is_reply ? TH_SYN | TH_ACK : TH_SYN,
        .th_win = G_MAXUINT16};
}

/* Sends the probe. Errors are ignored: the trace events show how far the packet got. */
static void send_probe_packet_from_node(const IpHeader *header, struct iovec parts[2],
                                        gboolean is_ipv6)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_addr = header->v4.ip_dst};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_addr = header->v6.ip6_dst};
    const struct msghdr message = {.msg_name = is_ipv6 ? (void *)&v6 : &v4,
                                   .msg_namelen = is_ipv6 ? sizeof v6 : sizeof v4,
                                   .msg_iov = parts,
                                   .msg_iovlen = 2};
    g_auto(Descriptor) raw =
        socket(is_ipv6 ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
    if (raw >= 0)
        (void)sendmsg(raw, &message, 0);
}

static gboolean inject_packet(const Tracer *tracer, const FirewallProbe *probe,
                              const Packet *packet, GError **error)
{
    gboolean is_ipv6 = strchr(packet->dest, ':') != NULL;
    struct ether_header frame = {.ether_shost = {2, 0, 0, 0, 0, 2},
                                 .ether_type = htons(is_ipv6 ? ETHERTYPE_IPV6 : ETHERTYPE_IP)};
    IpHeader header = {.v6.ip6_flow = 0};
    struct tcphdr payload = build_transport_header(probe, packet);
    struct iovec parts[] = {
        {&frame, sizeof frame},
        {&header, build_ip_header(&header, packet, (guint8)probe->protocol)},
        {&payload, sizeof payload}};
    (void)ether_aton_r(probe->bridged ? "02:00:00:00:00:03" : SANDBOX_MAC,
                       (struct ether_addr *)frame.ether_dhost);

    sandbox_sysctl(is_ipv6 ? "bridge/bridge-nf-call-ip6tables"
                           : "bridge/bridge-nf-call-iptables",
                   probe->bridged);
    if (packet->is_reply ? !*packet->in : !probe->in)
        send_probe_packet_from_node(&header, parts + 1, is_ipv6);
    if (!if_nametoindex(packet->in))
        return TRUE;

    int tap = open_tap(tracer, packet->in, error);
    if (tap < 0)
        return FALSE;
    if (writev(tap, parts, G_N_ELEMENTS(parts)) <= 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot inject a probe packet to test the firewall");
    return TRUE;
}

/* ---- following a probe's trace events ---- */

/* The first nftables trace event in each base chain has the packet's headers. */
static void read_headers(Packet *packet, struct nlattr *const *fields)
{
    IpHeader header = {.v6.ip6_flow = 0};
    guint16 ports[2] = {0};

    (void)nla_memcpy(&header, fields[NFTA_TRACE_NETWORK_HEADER], sizeof header);
    gboolean is_ipv6 = header.v4.ip_v == 6;
    int family = is_ipv6 ? AF_INET6 : AF_INET;
    (void)inet_ntop(family, is_ipv6 ? (void *)&header.v6.ip6_src : &header.v4.ip_src,
                    packet->source, sizeof packet->source);
    (void)inet_ntop(family, is_ipv6 ? (void *)&header.v6.ip6_dst : &header.v4.ip_dst,
                    packet->dest, sizeof packet->dest);

    if (nla_memcpy(ports, fields[NFTA_TRACE_TRANSPORT_HEADER], sizeof ports)) {
        packet->sport = ntohs(ports[0]);
        packet->dport = ntohs(ports[1]);
    }

    if (fields[NFTA_TRACE_OIF])
        (void)if_indextoname(ntohl(nla_get_u32(fields[NFTA_TRACE_OIF])), packet->out);
    (void)g_strlcpy(packet->base_chain, packet->chain, sizeof packet->base_chain);
}

static void read_trace_event(Packet *packet, struct nlmsghdr *event)
{
    struct nlattr *fields[NFTA_TRACE_MAX + 1];
    const struct nfgenmsg *head = nlmsg_data(event);
    if (nlmsg_parse(event, sizeof *head, fields, NFTA_TRACE_MAX, NULL) < 0 ||
        head->nfgen_family == NFPROTO_BRIDGE || !fields[NFTA_TRACE_TABLE] ||
        !fields[NFTA_TRACE_CHAIN])
        return;

    const struct nlattr *verdict = fields[NFTA_TRACE_VERDICT];
    const struct nlattr *code =
        verdict ? nla_find(nla_data(verdict), nla_len(verdict), NFTA_VERDICT_CODE)
                : fields[NFTA_TRACE_POLICY];

    packet->family = head->nfgen_family == NFPROTO_INET   ? "inet"
                     : head->nfgen_family == NFPROTO_IPV4 ? "ip"
                                                          : "ip6";
    (void)nla_strlcpy(packet->table, fields[NFTA_TRACE_TABLE], sizeof packet->table);
    (void)nla_strlcpy(packet->chain, fields[NFTA_TRACE_CHAIN], sizeof packet->chain);
    packet->handle = verdict && fields[NFTA_TRACE_RULE_HANDLE]
                         ? GUINT64_FROM_BE(nla_get_u64(fields[NFTA_TRACE_RULE_HANDLE]))
                         : 0;
    packet->mark = fields[NFTA_TRACE_MARK] ? ntohl(nla_get_u32(fields[NFTA_TRACE_MARK])) : 0;
    if (fields[NFTA_TRACE_NETWORK_HEADER])
        read_headers(packet, fields);

    if (code && (ntohl(nla_get_u32(code)) & NF_VERDICT_MASK) == NF_DROP)
        packet->stage = DROPPED;
    else if (g_str_equal(packet->table, OBSERVER) && !g_str_equal(packet->chain, "received"))
        packet->stage = g_str_has_prefix(packet->chain, "passed") ? PASSED : ROUTED;
}

/* A packet to the node itself leaves by the loopback device, and then meets the input chains.
 */
static gboolean is_under_way(const Packet *packet)
{
    if (packet->stage == PASSED && g_str_equal(packet->out, "lo"))
        return !g_str_equal(packet->chain, "passed-in");
    return packet->stage < PASSED;
}

static gboolean inject_and_trace_packet(const Tracer *tracer, const FirewallProbe *probe,
                                        Packet *packet, GError **error)
{
    struct nlmsghdr event[512];
    if (!inject_packet(tracer, probe, packet, error))
        return FALSE;

    while (recv(tracer->events, event, sizeof event, MSG_DONTWAIT) > 0)
        if (is_under_way(packet))
            read_trace_event(packet, event);
    if (errno != EAGAIN)
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot read the trace of a firewall test packet");
    return TRUE;
}

/* ---- explaining the result ---- */

/* Returns which filter stopped the packet. Legacy iptables sends no trace events: a packet that
 * it drops just disappears. */
static const char *identify_blocking_filter(const json_t *foreign, const Packet *packet)
{
    gboolean has_legacy =
        json_object_get(foreign, strchr(packet->dest, ':') ? "ip6tables-legacy-restore"
                                                           : "iptables-legacy-restore") != NULL;

    if (packet->stage == PASSED)
        return NULL;
    if (packet->stage == RECEIVED || (packet->stage == ROUTED && !has_legacy))
        return FIREWALL_ROUTING;
    if (packet->stage == DROPPED && g_str_equal(packet->table, NFT_TABLE))
        return FIREWALL_VNET;
    if (packet->stage == DROPPED &&
        (g_strcmp0(packet->family, "inet") == 0 || !g_str_equal(packet->table, "filter") ||
         !g_ascii_isupper(*packet->base_chain)))
        return g_str_equal(packet->table, "firewalld") ? "firewalld" : "nftables";

    if (firewall_grep_third_party_rules(foreign, "-j ufw6?-user-input"))
        return "ufw";
    if (*packet->out && firewall_grep_third_party_rules(foreign, "^:DOCKER"))
        return "Docker";
    return "iptables";
}

static char *describe_blocking_rule(const Packet *packet)
{
    const char *const argv[] = {"nft",          "--handle",    "--stateless", "list", "chain",
                                packet->family, packet->table, packet->chain, NULL};
    g_autofree char *suffix =
                        g_strdup_printf(" # handle %" G_GUINT64_FORMAT "\n", packet->handle),
                    *listing = NULL;

    if (packet->stage != DROPPED)
        return g_strdup("a rule or policy of iptables-legacy");
    if (!packet->handle)
        return g_strdup_printf("the policy of chain %s", packet->chain);

    char *end =
        program_run(argv, SANDBOX_SECONDS, &listing, NULL) ? g_strrstr(listing, suffix) : NULL;
    const char *start = end ? g_strrstr_len(listing, end - listing, "\t") : NULL;
    return start ? g_strdup_printf("'%.*s' in chain %s", (int)(end - start - 1), start + 1,
                                   packet->chain)
                 : g_strdup_printf("a rule in chain %s", packet->chain);
}

static Packet packet_new(const char *in, const char *source, int sport, const char *dest,
                         int dport)
{
    Packet packet = {.sport = sport, .dport = dport, .family = ""};
    (void)g_strlcpy(packet.in, in ? in : "", sizeof packet.in);
    (void)g_strlcpy(packet.source, source, sizeof packet.source);
    (void)g_strlcpy(packet.dest, dest, sizeof packet.dest);
    return packet;
}

/* DHCP and VXLAN send each direction as a flow of its own. */
static gboolean is_dhcp_or_vxlan_packet(const FirewallProbe *probe)
{
    const gint64 port = probe->port;
    if (probe->protocol != IPPROTO_UDP)
        return FALSE;
    return port == DHCP_SERVER || port == DHCP_CLIENT || port == DHCP6_SERVER ||
           port == DHCP6_CLIENT || port == VXLAN_PORT;
}

static int choose_source_port(const FirewallProbe *probe, size_t index)
{
    return probe->port == DHCP_CLIENT    ? DHCP_SERVER
           : probe->port == DHCP6_CLIENT ? DHCP6_SERVER
                                         : FIREWALL_CLIENT_PORT + (int)index;
}

static json_t *trace_probe_packet_and_reply(const Tracer *tracer, const FirewallProbe *probe,
                                            int sport, GError **error)
{
    gboolean has_ports = probe->protocol == IPPROTO_TCP || probe->protocol == IPPROTO_UDP;
    Packet packet = packet_new(probe->in, probe->source, sport, probe->dest, (int)probe->port);
    if (!inject_and_trace_packet(tracer, probe, &packet, error))
        return NULL;

    FirewallPath path = {probe->in,
                         *packet.out ? packet.out : NULL,
                         packet.source,
                         packet.dest,
                         has_ports ? packet.dport : probe->port,
                         packet.mark,
                         identify_blocking_filter(tracer->foreign, &packet)};

    /* Trace the reply too: another program's rules may let a connection through only one
     * way. */
    Packet reply =
        packet_new(packet.out, packet.dest, packet.dport, packet.source, packet.sport);
    reply.is_reply = !path.filter && !g_str_equal(packet.out, "lo") && has_ports &&
                     !is_dhcp_or_vxlan_packet(probe) && json_object_size(tracer->foreign);
    if (reply.is_reply) {
        if (!inject_and_trace_packet(tracer, probe, &reply, error))
            return NULL;
        path.filter = identify_blocking_filter(tracer->foreign, &reply);
        if (!firewall_is_blocked_by_third_party(&path))
            path.filter = NULL;
    }
    if (!firewall_is_blocked_by_third_party(&path))
        return firewall_path_json(&path);

    const Packet *blocked = reply.is_reply ? &reply : &packet;
    g_autofree char *chain =
        g_strjoin(" ", blocked->family, blocked->table, blocked->base_chain, NULL);
    g_autofree char *rule = describe_blocking_rule(blocked);
    g_autofree char *whole = g_strconcat(rule, reply.is_reply ? ", for the reply" : "", NULL);
    path.chain = blocked->stage == DROPPED ? chain : NULL;
    path.rule = whole;
    path.reply = reply.is_reply;
    path.rejected =
        !reply.is_reply && g_regex_match_simple("\\breject\\b.*'", rule, G_REGEX_CASELESS, 0);
    return firewall_path_json(&path);
}

static json_t *trace_probe_packets(const Tracer *tracer, const json_t *probes, GError **error)
{
    const struct sockaddr_nl group = {.nl_family = AF_NETLINK,
                                      .nl_groups = 1u << (NFNLGRP_NFTRACE - 1)};
    g_autoptr(json_t) paths = json_array();
    if (bind(tracer->events, (const struct sockaddr *)&group, sizeof group) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE,
                                    "cannot subscribe to nftrace");
    (void)setsockopt(tracer->events, SOL_SOCKET, SO_RCVBUFFORCE, &(int){1 << 24}, sizeof(int));

    if (!program_run_with_input((const char *[]){"nft", "-f", "/dev/stdin", NULL}, observer,
                                SANDBOX_SECONDS, NULL, error))
        return NULL;
    sandbox_sysctl("netfilter/nf_conntrack_checksum", FALSE);

    WIRE_EACH (firewall_probe_of, probe, probes) {
        json_t *path = trace_probe_packet_and_reply(
            tracer, &probe, choose_source_port(&probe, json_array_size(paths)), error);
        if (!path)
            return NULL;
        json_array_append_new(paths, path);
    }
    return g_steal_pointer(&paths);
}

json_t *sandbox_inject_and_trace_packets(const json_t *foreign, const json_t *probes,
                                         GError **error)
{
    g_autoptr(json_t) taps = json_object();
    g_auto(Descriptor) events = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER);
    if (events < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE,
                                    "cannot open a netfilter socket");

    json_t *paths = trace_probe_packets(&(Tracer){foreign, events, taps}, probes, error);
    JSON_MEMBERS (bridge, tap, taps)
        (void)close((int)json_integer_value(tap));
    return paths;
}
