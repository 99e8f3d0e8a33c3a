#include "tui/command/network/network.h"

#include "backend/base/each.h"
#include "backend/wire/params/results.h"

#include <arpa/inet.h>
#include <string.h>

typedef struct {
    int family;
    guint8 bytes[16];
    guint prefix;
} Network;

/* Parses "192.0.2.5/24"; the prefix length is optional. */
static gboolean parse_cidr(const char *text, Network *out)
{
    g_auto(GStrv) halves = g_strsplit(text ? text : "", "/", 2);
    if (!halves[0])
        return FALSE;
    out->family = strchr(halves[0], ':') ? AF_INET6 : AF_INET;
    out->prefix = halves[1] ? (guint)g_ascii_strtoull(halves[1], NULL, 10) : 0;
    return inet_pton(out->family, halves[0], out->bytes) == 1 &&
           out->prefix <= (out->family == AF_INET ? 32u : 128u);
}

/* With same_length, `address` must also have the same prefix length as the network. */
static gboolean network_contains(const Network *network, const char *address,
                                 gboolean same_length)
{
    Network other;
    if (!parse_cidr(address, &other) || other.family != network->family ||
        (same_length && other.prefix != network->prefix))
        return FALSE;

    for (guint i = 0; i < network->prefix; i++)
        if ((network->bytes[i / 8] ^ other.bytes[i / 8]) & (0x80u >> i % 8))
            return FALSE;
    return TRUE;
}

/* Returns the address `own` in CIDR notation, or NULL if none of the node's interfaces in
 * `links` has it. */
static const char *find_cidr_of_address(const json_t *links, const char *own)
{
    g_autofree char *start = g_strconcat(own, "/", NULL);
    WIRE_EACH (link_item, link, link_list_result(links).links)
        STRINGS_EACH (address, link.addresses)
            if (g_str_has_prefix(address, start))
                return address;
    return NULL;
}

gboolean network_is_in_same_subnet(const json_t *links, const char *own, const char *address)
{
    Network network;
    return parse_cidr(find_cidr_of_address(links, own), &network) &&
           network_contains(&network, address, FALSE);
}

char *network_find_address_in_subnet(const json_t *links, const char *own, const json_t *theirs)
{
    Network network;
    if (!parse_cidr(find_cidr_of_address(links, own), &network))
        return NULL;

    WIRE_EACH (link_item, link, link_list_result(theirs).links) {
        STRINGS_EACH (text, link.addresses) {
            if (network_contains(&network, text, TRUE))
                return g_strndup(text, strcspn(text, "/"));
        }
    }
    return NULL;
}

gboolean network_has_address(const json_t *links, const char *address)
{
    return find_cidr_of_address(links, address) != NULL;
}
