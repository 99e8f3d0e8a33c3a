/* The sets in which the kernel records dropped packets: see compile.h. */
#include "backend/firewall/compile.h"

#include "backend/wire/message.h"

#include <arpa/inet.h>
#include <string.h>

#define CHAIN "fw-note"
/* At this rate of recording the sets never fill up, so a port scan hides no later drop. */
#define LIMIT "limit rate 50/second burst 500 packets"
#define SIZE  "16384"

enum { WORD = 4 /* bytes; the alignment of each key field */ };

typedef struct {
    const char *name, *type, *match, *key;
    int family; /* AF_PACKET: non-IP frames, seen only by bridges */
    gboolean ports;
} DropSet;

#define IP(version, family, ip)                                                                \
    {"fw-drops-" #version "-ports",                                                            \
     "ipv" #version "_addr . ipv" #version "_addr . inet_proto . inet_service",                \
     "meta protocol " ip " meta l4proto { tcp, udp, sctp }",                                   \
     ip " saddr . " ip " daddr . meta l4proto . th dport",                                     \
     family,                                                                                   \
     TRUE},                                                                                    \
    {                                                                                          \
        "fw-drops-" #version, "ipv" #version "_addr . ipv" #version "_addr . inet_proto",      \
            "meta protocol " ip " meta l4proto != { tcp, udp, sctp }",                         \
            ip " saddr . " ip " daddr . meta l4proto", family                                  \
    }

static const DropSet sets[] = {
    {"fw-drops-frames", "ether_addr", "meta protocol != { ip, ip6 }", "ether saddr", AF_PACKET},
    IP(4, AF_INET, "ip"),
    IP(6, AF_INET6, "ip6"),
};

/* Broadcasts are not recorded: every guest on a network drops each one, which would crowd out
 * the rest. */
const char *firewall_ensure_drop_record_chain(NftRules *rules, NftFamily family)
{
    if (nft_has_chain_or_set(rules, family, CHAIN))
        return CHAIN;

    NftBlock *chain = nft_ensure_chain(rules, family, CHAIN, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(sets); i++) {
        g_autofree char *type =
            g_strdup_printf("type mark . %s; flags dynamic,timeout; timeout %ds; size " SIZE,
                            sets[i].type, FIREWALL_DROPS_SECONDS);
        if (sets[i].family == AF_PACKET && family != NFT_BRIDGE)
            continue;

        (void)nft_ensure_set(rules, family, sets[i].name, type);
        nft_add_line(
            chain, "%s%s%s " LIMIT " update @%s { meta mark . %s counter }", sets[i].match,
            sets[i].family == AF_PACKET ? "" : " meta pkttype != { broadcast, multicast }",
            sets[i].family == AF_INET6 ? " ip6 daddr != ff00::/8" : "", sets[i].name,
            sets[i].key);
    }
    return CHAIN;
}

static void add_dropped_packet_record(json_t *drops, const DropSet *set,
                                      const NftElement *element)
{
    const guint8 *at = element->key + WORD;
    size_t size = set->family == AF_INET6 ? 16 : 4;
    char key[16], source[INET6_ADDRSTRLEN] = "", dest[INET6_ADDRSTRLEN] = "", number[8];
    guint32 mark;
    if (element->key_size <
        WORD + 2 * size + (set->family == AF_PACKET ? 0 : WORD) + (set->ports ? WORD : 0))
        return;

    memcpy(&mark, element->key, sizeof mark);
    (void)g_snprintf(key, sizeof key, FIREWALL_KEY_FORMAT, mark);
    FirewallDrop drop = {key, source, .packets = (gint64)element->packets,
                         .time = wire_now_unix_seconds() - FIREWALL_DROPS_SECONDS +
                                 (gint64)(element->expires + 500) / 1000};

    if (set->family == AF_PACKET) {
        (void)g_snprintf(source, sizeof source, "%02x:%02x:%02x:%02x:%02x:%02x", at[0], at[1],
                         at[2], at[3], at[4], at[5]);
    } else {
        (void)inet_ntop(set->family, at, source, sizeof source);
        drop.dest = inet_ntop(set->family, at + size, dest, sizeof dest);
        at += 2 * size;
        (void)g_snprintf(number, sizeof number, "%d", *at);
        drop.proto = firewall_protocol_name(*at) ? firewall_protocol_name(*at) : number;
        drop.dport = set->ports ? at[WORD] << 8 | at[WORD + 1] : 0;
    }

    json_array_append_new(drops, firewall_drop_json(&drop));
}

json_t *firewall_drops_read(GError **error)
{
    g_autoptr(json_t) drops = json_array();
    for (NftFamily family = 0; family < NFT_FAMILIES; family++)
        for (size_t i = 0; i < G_N_ELEMENTS(sets); i++) {
            g_autoptr(GArray) elements = nft_read_set(family, sets[i].name, error);
            if (!elements)
                return NULL;
            ARRAY_EACH (const NftElement, element, elements)
                add_dropped_packet_record(drops, &sets[i], element);
        }
    return g_steal_pointer(&drops);
}
