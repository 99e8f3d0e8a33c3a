#include "backend/firewall/compile.h"

#include "backend/base/text.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

#include <string.h>

/* Packet mark bits, used when br_netfilter tracks connections (FIREWALL_BY_NETFILTER). */
#define MARK_KNOWN   "0x02000000"
#define MARK_INVALID "0x04000000"
#define MARK_REJECT  "0x08000000"
#define MARK_CLEAR   "meta mark set meta mark & 0xf1ffffff"

#define REFUSED "fw-refused" /* ports that had a packet rejected in the last second */
#define KNOWN   "ct state established,related "

/* Conntrack labels. OF_PORT: the connection began at a guest's port. BRIDGED: it was bridged to
 * another port. A pair of the remaining labels, one low and one high, identifies a guest.
 * Labels are only ever added, so nobody can remove a guest's; and unlike the connection mark,
 * other tools rarely use them. */
enum {
    LABEL_OF_PORT = 0,
    LABEL_BRIDGED = 1,
    LOW_LABELS = 2,
    HIGH_LABELS = 65,
    LABELS_EACH = 63
};

/* A list of up to PORTS_APART ports gets one rule per port instead of a set: thousands of
 * anonymous sets take the kernel seconds to load. */
enum { PORTS_APART = 4, TRANSIT_ZONE = 32767, FIRST_ZONE = 32768 };

typedef struct {
    const FirewallPolicy *policy;
    const FirewallKernel *kernel;
    NftRules *rules;
    NftFamily family;
    gboolean state_in_mark; /* the bridge family reads conntrack state from the packet mark */
} Compiler;

/* ---- matches: each appends its expression and a space ---- */

static gboolean matches_address_family(const FirewallAddresses *addresses, int family)
{
    const GArray *ranges = addresses ? addresses->ranges : NULL;
    return !ranges ||
           (ranges->len &&
            g_array_index(ranges, FirewallRange, family == 4 ? 0 : ranges->len - 1).family ==
                family);
}

static void append_set_match(const Compiler *compiler, GString *rule,
                             const FirewallAddresses *addresses, int family)
{
    g_autofree char *name = g_strdup_printf("%s-%d", addresses->name, family);
    g_string_append_printf(rule, "@%s ", name);
    if (nft_has_chain_or_set(compiler->rules, compiler->family, name))
        return;

    NftBlock *set = nft_ensure_set(compiler->rules, compiler->family, name,
                                   family == 4 ? "type ipv4_addr; flags interval"
                                               : "type ipv6_addr; flags interval");
    ARRAY_EACH (const FirewallRange, range, addresses->ranges) {
        g_autofree char *text = firewall_range_print(range);
        if (range->family == family)
            nft_add_line(set, "%s", text);
    }
}

static void append_address_match(const Compiler *compiler, GString *rule, const char *field,
                                 const FirewallAddresses *addresses, int family)
{
    g_string_append(rule, field);
    if (addresses->name) {
        append_set_match(compiler, rule, addresses, family);
        return;
    }

    g_autoptr(GString) list = g_string_new(NULL);
    ARRAY_EACH (const FirewallRange, range, addresses->ranges) {
        g_autofree char *text = firewall_range_print(range);
        if (range->family == family)
            text_append_item(list, ", ", "%s", text);
    }
    g_string_append_printf(rule, strchr(list->str, ',') ? "{ %s, } " : "%s ", list->str);
}

static void append_ip_matches(const Compiler *compiler, GString *rule, const FirewallStep *step,
                              int family)
{
    const char *ip = family == 4 ? "ip" : "ip6";
    g_autofree char *source =
        g_strconcat(step->arp ? "arp saddr ip" : ip, step->arp ? " " : " saddr ",
                    step->foreign ? "!= " : "", NULL);

    if (compiler->family == NFT_BRIDGE)
        g_string_append_printf(rule, "meta protocol %s ", step->arp ? "arp" : ip);
    else
        g_string_append(rule, family == 4 ? "meta nfproto ipv4 " : "meta nfproto ipv6 ");

    if (step->source)
        append_address_match(compiler, rule, source, step->source, family);
    if (step->dest)
        append_address_match(compiler, rule, family == 4 ? "ip daddr " : "ip6 daddr ",
                             step->dest, family);
}

static void append_port_match(GString *rule, const char *field, const FirewallPorts *list,
                              guint count)
{
    g_string_append_printf(rule, "%s%s", field, count > 1 ? "{ " : "");
    for (guint i = 0; i < count; i++) {
        g_string_append_printf(rule, "%u", list[i].first);
        if (list[i].last != list[i].first)
            g_string_append_printf(rule, "-%u", list[i].last);
        g_string_append(rule, count > 1 ? ", " : " ");
    }
    g_string_append(rule, count > 1 ? "} " : "");
}

static void append_protocol_match(GString *rule, const FirewallStep *step)
{
    const char *icmp = step->protocol == IPPROTO_ICMP ? "icmp" : "icmpv6";
    if (step->protocol != FIREWALL_ANY)
        g_string_append_printf(rule, "meta l4proto %d ", step->protocol);
    if (step->icmp_type != FIREWALL_ANY)
        g_string_append_printf(rule, "%s type %d ", icmp, step->icmp_type);
    if (step->icmp_code != FIREWALL_ANY)
        g_string_append_printf(rule, "%s code %d ", icmp, step->icmp_code);
    if (step->sport)
        append_port_match(rule, "th sport ", (gpointer)step->sport->data, step->sport->len);
}

/* Appends the conntrack state match. ICMP is exempt from "invalid" and left to the user's
 * rules, which may name any type. */
static void append_conntrack_state_match(const Compiler *compiler, GString *rule,
                                         const FirewallStep *step)
{
    if (step->state == FIREWALL_KNOWN)
        g_string_append(rule,
                        compiler->state_in_mark ? "meta mark & " MARK_KNOWN " != 0 " : KNOWN);
    if (step->state == FIREWALL_INVALID)
        g_string_append_printf(rule, "%s meta l4proto != 1 meta l4proto != 58 ",
                               compiler->state_in_mark ? "meta mark & " MARK_INVALID " != 0"
                                                       : "ct state invalid");
    if (step->special)
        g_string_append_c(g_string_append(rule, step->special), ' ');
}

/* Returns FALSE if iface is a NIC that currently has no port. */
static gboolean append_interface_match(const Compiler *compiler, GString *rule,
                                       const FirewallChain *chain, const char *iface)
{
    gboolean in = chain->direction != FIREWALL_OUT;
    if (!chain->guest) {
        g_string_append_printf(rule, "%s %s ", in ? "iifname" : "oifname",
                               nft_format_interface(compiler->rules, iface));
        return TRUE;
    }

    gint64 index = g_ascii_strtoll(iface + strlen("net"), NULL, 10);
    const char *opening = in ? "oif { " : "iif { ";
    guint count = 0;
    ARRAY_EACH (const FirewallPort, port, chain->guest->ports)
        if (port->index == index)
            g_string_append_printf(rule, "%s%d, ", count++ ? "" : opening, port->ifindex);
    g_string_append(rule, "} ");
    return count > 0;
}

/* ---- verdicts ---- */

static void add_reject_rules(NftBlock *chain)
{
    nft_add_line(chain, "meta pkttype { broadcast, multicast } drop");
    nft_add_line(chain, "meta l4proto tcp reject with tcp reset");
    nft_add_line(chain, "meta l4proto udp reject with icmpx type port-unreachable");
    nft_add_line(chain, "reject with icmpx type admin-prohibited");
    nft_add_line(chain, "drop");
}

static const char *ensure_drop_or_reject_chain(const Compiler *compiler, gboolean reject)
{
    const char *name = reject ? "fw-reject" : "fw-drop";
    if (nft_has_chain_or_set(compiler->rules, compiler->family, name))
        return name;

    NftBlock *chain = nft_ensure_chain(compiler->rules, compiler->family, name, NULL);
    nft_add_line(chain, "jump %s",
                 firewall_ensure_drop_record_chain(compiler->rules, compiler->family));

    if (!reject) {
        nft_add_line(chain, "drop");
    } else if (compiler->state_in_mark) {
        nft_add_line(chain, "meta protocol { ip, ip6 } meta mark set " MARK_REJECT " accept");
        nft_add_line(chain, "drop");
    } else {
        if (compiler->family == NFT_BRIDGE)
            nft_add_line(chain, "update @" REFUSED " { iif }");
        add_reject_rules(chain);
    }
    return name;
}

/* Returns "limit rate 1/second burst 5 packets ", or "". The caller frees it. */
static char *format_log_limit(const FirewallFile *cluster)
{
    g_autofree char *text =
        g_ascii_strdown(firewall_option_get(cluster, FIREWALL_CLUSTER, "log_ratelimit"), -1);
    g_auto(GStrv) parts = g_strsplit(text, ",", -1);
    const char *rate = "1/second";
    gint64 burst = 5;

    for (char **part = parts; *part; part++) {
        if (text_is_any(*part, "0", "enable=0"))
            return g_strdup("");
        if (g_str_has_prefix(*part, "rate="))
            rate = *part + strlen("rate=");
        if (g_str_has_prefix(*part, "burst="))
            burst = g_ascii_strtoll(*part + strlen("burst="), NULL, 10);
    }

    return g_strdup_printf("limit rate %s burst %d packets ", rate, (int)MAX(burst, 1));
}

static void compile_chain(const Compiler *compiler, const FirewallChain *chain);

static void add_rule(const Compiler *compiler, NftBlock *block, const FirewallChain *chain,
                     const FirewallStep *step, const char *match)
{
    guint32 key = step->origin->key;
    gboolean reject = step->verdict == FIREWALL_REJECT &&
                      (compiler->family == NFT_INET ||
                       (chain->direction == FIREWALL_OUT && !compiler->kernel->lean));

    if (step->log) {
        g_autofree char *limit = format_log_limit(compiler->policy->cluster);
        g_autofree char *target =
            g_strcanon(g_strdup(step->origin->target),
                       G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "/_-.", '_');
        nft_add_line(block, "%s%slog level %s prefix \"gantry %.72s %s %s: \"", match, limit,
                     g_str_equal(step->log, "warning") ? "warn" : step->log, target,
                     firewall_direction_name(chain->direction),
                     firewall_verdict_name(step->verdict));
    }

    if (step->jump) {
        compile_chain(compiler, step->jump);
        nft_add_line(block, "%sjump %s", match, step->jump->name);
    } else if (step->state == FIREWALL_KNOWN) {
        /* No counter on this hot path; it is never shown. */
        nft_add_line(block, "%saccept", match);
    } else if (step->verdict == FIREWALL_ACCEPT) {
        nft_add_line(block, "%scounter accept comment \"" FIREWALL_KEY_FORMAT "\"", match, key);
    } else {
        nft_add_line(block,
                     "%scounter meta mark set 0x%x goto %s comment \"" FIREWALL_KEY_FORMAT "\"",
                     match, key, ensure_drop_or_reject_chain(compiler, reject), key);
    }
}

/* ---- established connections ---- */

/* Formats nft syntax (g_free) to match (verb "") or assign ("set ") the guest's ct labels. */
static char *format_conntrack_labels(const FirewallGuest *guest, const char *verb)
{
    const char *slash = strchr(guest->id, '/');
    guint number = (guint)g_ascii_strtoull(slash ? slash + 1 : "", NULL, 10);
    return g_strdup_printf("ct label %s%u ct label %s%u", verb,
                           LOW_LABELS + number % LABELS_EACH, verb,
                           HIGH_LABELS + number / LABELS_EACH % LABELS_EACH);
}

/* Accepts established connections that have the right conntrack labels. A connection that did
 * not begin at a guest's port needs no label: it is the node's own, or it predates the rules
 * and cannot store labels. */
static void add_conntrack_label_check(const Compiler *compiler, NftBlock *block,
                                      const FirewallChain *chain)
{
    static const char name[] = "fw-unlabelled";
    if (!nft_has_chain_or_set(compiler->rules, compiler->family, name)) {
        NftBlock *unlabelled = nft_ensure_chain(compiler->rules, compiler->family, name, NULL);
        nft_add_line(unlabelled, "ct label %d return",
                     chain->guest ? LABEL_OF_PORT : LABEL_BRIDGED);
        nft_add_line(unlabelled, "accept");
    }

    g_autofree char *labels = chain->guest ? format_conntrack_labels(chain->guest, "") : NULL;
    if (labels)
        nft_add_line(block, KNOWN "%s accept", labels);
    nft_add_line(block, KNOWN "jump %s", name);
}

/* ---- steps and chains ---- */

/* family: 4 or 6, or 0 for a step that is the same for IPv4 and IPv6. */
static void compile_firewall_rule_to_nft(const Compiler *compiler, NftBlock *block,
                                         const FirewallChain *chain, const FirewallStep *step,
                                         int family)
{
    g_autoptr(GString) match = g_string_new(NULL);
    if (step->iface && !append_interface_match(compiler, match, chain, step->iface))
        return;
    append_conntrack_state_match(compiler, match, step);
    if (family)
        append_ip_matches(compiler, match, step, family);
    append_protocol_match(match, step);

    gsize shared = match->len;
    guint count = step->dport ? step->dport->len : 1, each = count > PORTS_APART ? count : 1;
    for (guint i = 0; i < count; i += each) {
        if (step->dport)
            append_port_match(g_string_truncate(match, shared), "th dport ",
                              &g_array_index(step->dport, FirewallPorts, i), each);
        add_rule(compiler, block, chain, step, match->str);
    }
}

static void compile_chain(const Compiler *compiler, const FirewallChain *chain)
{
    if (nft_has_chain_or_set(compiler->rules, compiler->family, chain->name))
        return;

    NftBlock *block = nft_ensure_chain(compiler->rules, compiler->family, chain->name, NULL);
    ARRAY_EACH (const FirewallStep, step, chain->steps) {
        const gboolean by_label = step->state == FIREWALL_KNOWN && compiler->kernel->labels;
        if (by_label && chain->direction == FIREWALL_IN) {
            add_conntrack_label_check(compiler, block, chain);
            continue;
        }
        if (by_label && chain->guest) {
            g_autofree char *labels = format_conntrack_labels(chain->guest, "set ");
            nft_add_line(block, "%s", labels);
        }

        if (!step->source && !step->dest) {
            compile_firewall_rule_to_nft(compiler, block, chain, step, step->family);
            continue;
        }

        for (int family = 4; family <= (step->arp ? 4 : 6); family += 2)
            if ((!step->family || step->family == family) &&
                (step->foreign || matches_address_family(step->source, family)) &&
                matches_address_family(step->dest, family))
                compile_firewall_rule_to_nft(compiler, block, chain, step, family);
    }
}

static NftBlock *add_hook_chain(const Compiler *compiler, NftFamily family, const char *name,
                                const char *where, int priority)
{
    g_autofree char *head = g_strdup_printf("type filter hook %s priority %d", where, priority);
    return nft_ensure_chain(compiler->rules, family, name, head);
}

/* ---- filtering the node ---- */

static void add_node_chains(const Compiler *compiler)
{
    static const char *const hooks[] = {"input", "output", "forward"};
    const FirewallPolicy *policy = compiler->policy;
    const GArray *bridges = compiler->kernel->netfilter ? compiler->kernel->bridges : NULL;

    for (FirewallDirection direction = 0; direction < FIREWALL_DIRECTIONS; direction++) {
        g_autofree char *name = g_strconcat("fw-", hooks[direction], NULL);
        if (!policy->node[direction])
            continue;

        NftBlock *block = add_hook_chain(compiler, NFT_INET, name, hooks[direction], 0);
        /* Accept frames that merely cross a bridge; br_netfilter shows them to this hook
         * too. */
        if (direction == FIREWALL_FORWARD)
            ARRAY_EACH (const FirewallBridge, bridge, bridges)
                nft_add_line(block, "iif %d oif %d accept", bridge->ifindex, bridge->ifindex);

        compile_chain(compiler, policy->node[direction]);
        nft_add_line(block, "goto %s", policy->node[direction]->name);
    }

    if (!policy->node[FIREWALL_IN] ||
        !firewall_option_is_on(policy->host, FIREWALL_NODE, "protection_synflood"))
        return;
    (void)nft_ensure_set(compiler->rules, NFT_INET, FIREWALL_FLOOD_SET "-4",
                         "type ipv4_addr; flags dynamic,timeout; timeout 60s; size 65535");
    (void)nft_ensure_set(compiler->rules, NFT_INET, FIREWALL_FLOOD_SET "-6",
                         "type ipv6_addr; flags dynamic,timeout; timeout 60s; size 65535");
}

/* ---- guests ---- */

/* Adds the sets of the node's own MAC and IP addresses. The gateways of virtual networks are
 * left out, because other nodes have the same addresses. */
static void add_node_address_sets(const Compiler *compiler)
{
    NftRules *rules = compiler->rules;
    NftBlock *macs = nft_ensure_set(rules, NFT_BRIDGE, "fw-own-macs", "type ether_addr");
    NftBlock *ips[] = {nft_ensure_set(rules, NFT_BRIDGE, "fw-own-ip", "type ipv4_addr"),
                       nft_ensure_set(rules, NFT_BRIDGE, "fw-own-ip6", "type ipv6_addr")};

    PTR_EACH (const NetLink, link, compiler->kernel->links) {
        FirewallRange unused;
        if (link->vnet || link->master)
            continue;

        if (*link->addresses && firewall_link_local_from_mac(link->mac, &unused))
            nft_add_line(macs, "%s", nft_format_mac(rules, link->mac));
        for (char **own = link->addresses; *own; own++) {
            g_autofree char *host = g_strndup(*own, strcspn(*own, "/"));
            nft_add_line(ips[strchr(host, ':') != NULL], "%s", nft_format_address(rules, host));
        }
    }
}

/* Adds the sets of filtered ports and their MAC addresses. Returns FALSE if a port may use any
 * address. */
static gboolean add_filtered_bridge_port_sets(const Compiler *compiler)
{
    NftBlock *ports =
        nft_ensure_set(compiler->rules, NFT_BRIDGE, "fw-filtered", "type iface_index");
    NftBlock *macs =
        nft_ensure_set(compiler->rules, NFT_BRIDGE, "fw-filtered-macs", "type ether_addr");

    PTR_EACH (const FirewallGuest, guest, compiler->policy->guests)
        ARRAY_EACH (const FirewallPort, port, guest->ports) {
            if (!port->mac)
                return FALSE;
            nft_add_line(ports, "%d", port->ifindex);
            nft_add_line(macs, "%s", nft_format_mac(compiler->rules, port->mac));
        }
    return TRUE;
}

/* nf_conntrack_bridge tracks all bridges in the node's own table. A connection that crosses a
 * bridge, and also reaches the node through a router, would be seen twice and lose its NAT or
 * its replies. So frames that only cross are not tracked unless a guest's rules need it, and
 * get their own zone if they carry an address of the node. The others stay in the node's zone,
 * because the node may route their replies.
 *
 * Users of br_netfilter, such as Docker, rely on the tracking of all bridged frames. */
static void add_bridged_traffic_conntrack_zone(const Compiler *compiler)
{
    static const char *const own[] = {"ip saddr @fw-own-ip", "ip daddr @fw-own-ip",
                                      "ip6 saddr @fw-own-ip6", "ip6 daddr @fw-own-ip6"};

    NftBlock *chain = add_hook_chain(compiler, NFT_BRIDGE, "fw-zones", "prerouting", -300);
    add_node_address_sets(compiler);

    nft_add_line(chain, "meta pkttype != other accept");
    if (!compiler->kernel->netfilter && add_filtered_bridge_port_sets(compiler))
        nft_add_line(chain,
                     "iif != @fw-filtered ether daddr != @fw-filtered-macs ether daddr != "
                     "@fw-own-macs notrack accept");

    for (size_t i = 0; i < G_N_ELEMENTS(own); i++)
        nft_add_line(chain, "%s ether daddr != @fw-own-macs ct zone set %d", own[i],
                     TRANSIT_ZONE);

    /* br_netfilter would apply port forwards to these transit frames. Prevent that with an
     * identity DNAT, since the first NAT rule wins. */
    for (size_t i = 0; compiler->kernel->netfilter && i < 2; i++)
        nft_add_line(nft_ensure_chain(compiler->rules, NFT_INET, "fw-transit",
                                      "type nat hook prerouting priority -190"),
                     "ct zone %d meta nfproto %s", TRANSIT_ZONE,
                     i ? "ipv6 dnat ip6 to ip6 daddr" : "ipv4 dnat ip to ip daddr");
}

/* A map, so that a packet costs one lookup however many bridges there are. */
static void add_conntrack_zones(const Compiler *compiler)
{
    const GArray *bridges = compiler->kernel->lean ? NULL : compiler->kernel->bridges;
    g_autoptr(GString) zones = g_string_new(NULL);
    ARRAY_EACH (const FirewallBridge, bridge, bridges)
        if (bridge->apart)
            g_string_append_printf(zones, "%s : %d, ",
                                   nft_format_interface(compiler->rules, bridge->name),
                                   FIRST_ZONE + bridge->ifindex % FIRST_ZONE);

    if (zones->len)
        nft_add_line(add_hook_chain(compiler, compiler->state_in_mark ? NFT_INET : NFT_BRIDGE,
                                    "fw-zones", "prerouting", -300),
                     "ct zone set %s map { %s}",
                     compiler->state_in_mark ? "iifname" : "meta ibrname", zones->str);
}

/* The inet family knows a packet's conntrack state and can reject it; the bridge family knows
 * its port. The packet mark passes information between the two. */
static void add_conntrack_mark_chains(const Compiler *compiler)
{
    static const char *const hooks[][3] = {{"fw-state-bridged", "prerouting", "iifkind"},
                                           {"fw-state-routed", "postrouting", "oifkind"}};
    for (size_t i = 0; i < G_N_ELEMENTS(hooks); i++) {
        NftBlock *chain = add_hook_chain(compiler, NFT_INET, hooks[i][0], hooks[i][1], -150);
        nft_add_line(chain,
                     KNOWN "meta %s \"bridge\" meta mark set meta mark | " MARK_KNOWN " accept",
                     hooks[i][2]);
        nft_add_line(chain,
                     "meta %s \"bridge\" " MARK_CLEAR
                     " ct state invalid meta mark set meta mark | " MARK_INVALID,
                     hooks[i][2]);
    }
    /* Clear the mark: a frame that leaves a tunnel would inherit that of the outer packet. */
    nft_add_line(add_hook_chain(compiler, NFT_INET, "fw-unmark", "input", 100), MARK_CLEAR);
}

/* Adds the chains that send reject replies. Each hook slows down every packet, so they exist
 * only if a rule rejects. */
static void add_reject_by_mark_chains(const Compiler *compiler)
{
    add_reject_rules(nft_ensure_chain(compiler->rules, NFT_INET, "fw-answer", NULL));
    nft_add_line(add_hook_chain(compiler, NFT_INET, "fw-answer-input", "input", -20),
                 "meta mark " MARK_REJECT " goto fw-answer");
    nft_add_line(add_hook_chain(compiler, NFT_INET, "fw-answer-forward", "forward", -20),
                 "meta mark " MARK_REJECT " goto fw-answer");
    nft_add_line(add_hook_chain(compiler, NFT_BRIDGE, "fw-guests-in", "postrouting", 0),
                 "meta mark " MARK_REJECT " drop");
}

/* Accepts the reject replies of the bridge family: they belong to no connection, so the guest's
 * rules would drop them. */
static void add_rules_allowing_reject_replies(const Compiler *compiler, NftBlock *block)
{
    (void)nft_ensure_set(compiler->rules, NFT_BRIDGE, REFUSED,
                         "type iface_index; flags dynamic,timeout; timeout 1s; size 65535");
    NftBlock *answers = nft_ensure_chain(compiler->rules, NFT_BRIDGE, "fw-answered", NULL);
    nft_add_line(answers, "tcp flags & rst != 0 accept");
    nft_add_line(answers, "icmp type destination-unreachable accept");
    nft_add_line(answers, "icmpv6 type destination-unreachable accept");
    nft_add_line(block, "ct state invalid oif @" REFUSED " jump fw-answered");
}

static void add_guest_port_chains(const Compiler *compiler, FirewallDirection direction)
{
    gboolean in = direction == FIREWALL_IN;
    const char *name = in ? "fw-ports-in" : "fw-ports-out", *port = in ? "oif" : "iif";

    /* If the conntrack state is passed in the packet mark, the chain must run after
     * br_netfilter's connection tracking, which has priority 0. */
    NftBlock *block =
        in ? add_hook_chain(compiler, NFT_BRIDGE, "fw-guests-in", "postrouting", 0)
           : add_hook_chain(compiler, NFT_BRIDGE, "fw-guests-out", "prerouting",
                            compiler->state_in_mark ? 10 : -100);
    NftBlock *map =
        nft_ensure_map(compiler->rules, NFT_BRIDGE, name, "type iface_index : verdict");

    if (compiler->kernel->labels)
        nft_add_line(in ? add_hook_chain(compiler, NFT_BRIDGE, "fw-bridged", "forward", 0)
                        : block,
                     "ct state new ct status & confirmed == 0 ct label set %d",
                     in ? LABEL_BRIDGED : LABEL_OF_PORT);
    if (in && !compiler->state_in_mark && !compiler->kernel->lean)
        add_rules_allowing_reject_replies(compiler, block);

    nft_add_line(block, "%s vmap @%s", port, name);
    if (compiler->kernel->open)
        nft_add_line(block, "%s != @fw-open drop", port);

    PTR_EACH (const FirewallGuest, guest, compiler->policy->guests) {
        compile_chain(compiler, guest->chains[direction]);
        ARRAY_EACH (const FirewallPort, one, guest->ports) {
            compile_chain(compiler, one->chains[direction]);
            nft_add_line(map, "%d : goto %s", one->ifindex, one->chains[direction]->name);
        }
    }
}

static void add_guest_chains(const Compiler *compiler)
{
    const GArray *open = compiler->kernel->open;
    NftBlock *set =
        open ? nft_ensure_set(compiler->rules, NFT_BRIDGE, "fw-open", "type iface_index")
             : NULL;
    ARRAY_EACH (const int, ifindex, open)
        nft_add_line(set, "%d", *ifindex);

    if (compiler->state_in_mark)
        add_conntrack_mark_chains(compiler);
    add_conntrack_zones(compiler);
    if (!compiler->state_in_mark && !compiler->kernel->lean)
        add_bridged_traffic_conntrack_zone(compiler);

    add_guest_port_chains(compiler, FIREWALL_OUT);

    /* Every port accepts packets of established connections, so they skip the per-port
     * lookup. */
    if (compiler->state_in_mark && !open)
        nft_add_line(add_hook_chain(compiler, NFT_BRIDGE, "fw-guests-in", "postrouting", 0),
                     "meta mark & " MARK_KNOWN " != 0 accept");
    if (compiler->state_in_mark &&
        nft_has_chain_or_set(compiler->rules, NFT_BRIDGE, "fw-reject"))
        add_reject_by_mark_chains(compiler);

    add_guest_port_chains(compiler, FIREWALL_IN);
}

NftRules *firewall_compile(const FirewallPolicy *policy, const FirewallKernel *kernel)
{
    NftRules *rules = nft_rules_new();
    add_node_chains(&(Compiler){policy, kernel, rules, NFT_INET});
    if (policy->guests->len)
        add_guest_chains(&(Compiler){policy, kernel, rules, NFT_BRIDGE,
                                     .state_in_mark = kernel->tracking != FIREWALL_BY_BRIDGE});
    return rules;
}

/* ---- counters ---- */

json_t *firewall_counters_read(const char *target, GError **error)
{
    const char *slash = strchr(target, '/');
    gboolean of_node = !slash || g_str_has_prefix(target, "node/");
    g_autoptr(json_t) sums = json_object();

    for (int i = 0; i < NFT_FAMILIES * FIREWALL_DIRECTIONS; i++) {
        g_autofree char *chain = g_strdup_printf(
            "fw-%s%s-%s", g_str_has_prefix(target, "group/") ? "group-" : "",
            of_node ? "node" : slash + 1, firewall_direction_name(i / NFT_FAMILIES));
        g_autoptr(json_t) counts = nft_read_counters(i % NFT_FAMILIES, chain, error);
        if (!counts)
            return NULL;

        JSON_MEMBERS (key, count, counts)
            wire_set_integer(sums, key,
                             wire_get_integer(sums, key, 0) + json_integer_value(count));
    }
    return g_steal_pointer(&sums);
}
