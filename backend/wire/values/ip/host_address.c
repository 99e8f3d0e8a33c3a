#include "backend/wire/values/ip/host_address.h"

#include <arpa/inet.h>
#include <string.h>

enum { IPV4_BITS = 32, IPV6_BITS = 128, IPV4_FIRST_MULTICAST = 224, IPV4_LOOPBACK = 127 };

gboolean host_address_parse(const char *text, HostAddress *address)
{
    const gboolean is_ipv6 = strchr(text, ':') != NULL;
    HostAddress parsed = {.bits = is_ipv6 ? IPV6_BITS : IPV4_BITS};
    if (inet_pton(is_ipv6 ? AF_INET6 : AF_INET, text, parsed.bytes) != 1)
        return FALSE;

    parsed.prefix = parsed.bits;
    *address = parsed;
    return TRUE;
}

gboolean host_address_parse_with_prefix(const char *text, HostAddress *address)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    if (g_strv_length(halves) != 2)
        return FALSE;

    HostAddress parsed;
    if (!host_address_parse(halves[0], &parsed))
        return FALSE;

    guint64 prefix;
    if (!g_ascii_string_to_unsigned(halves[1], 10, 1, parsed.bits, &prefix, NULL))
        return FALSE;

    parsed.prefix = (guint)prefix;
    *address = parsed;
    return TRUE;
}

static guint get_bit(const HostAddress *address, guint index)
{
    return (address->bytes[index / 8] >> (7 - index % 8)) & 1;
}

static gboolean is_in_subnet(const HostAddress *address, const HostAddress *subnet)
{
    if (address->bits != subnet->bits)
        return FALSE;

    for (guint i = 0; i < subnet->prefix; i++)
        if (get_bit(address, i) != get_bit(subnet, i))
            return FALSE;
    return TRUE;
}

gboolean host_address_is_unicast(const HostAddress *address)
{
    static const guint8 zeros[sizeof address->bytes];
    if (address->bits == IPV4_BITS)
        return address->bytes[0] > 0 && address->bytes[0] < IPV4_FIRST_MULTICAST;
    return address->bytes[0] != 0xff && memcmp(address->bytes, zeros, sizeof zeros) != 0;
}

gboolean host_address_is_loopback(const HostAddress *address)
{
    if (address->bits == IPV4_BITS)
        return address->bytes[0] == IPV4_LOOPBACK;
    return memcmp(address->bytes, &in6addr_loopback, sizeof address->bytes) == 0;
}

const char *host_address_find_fault(const HostAddress *address)
{
    if (!host_address_is_unicast(address))
        return "is a multicast or reserved address";
    if (host_address_is_loopback(address))
        return "is a loopback address";

    /* A /31 has two hosts (RFC 3021), and IPv6 has no broadcast. */
    if (address->bits != IPV4_BITS || address->prefix > IPV4_BITS - 2)
        return NULL;

    guint ones = 0;
    for (guint i = address->prefix; i < address->bits; i++)
        ones += get_bit(address, i);

    if (ones == 0)
        return "is the address of the network itself";
    if (ones == address->bits - address->prefix)
        return "is the network's broadcast address";
    return NULL;
}

const char *host_address_find_gateway_fault(const HostAddress *gateway, const HostAddress *own)
{
    if (gateway->bits != own->bits)
        return "is of another IP version than the address";
    if (memcmp(gateway->bytes, own->bytes, sizeof own->bytes) == 0)
        return "is the machine's own address";

    HostAddress placed = *gateway;
    if (is_in_subnet(gateway, own))
        placed.prefix = own->prefix;
    return host_address_find_fault(&placed);
}

gboolean host_address_is_neighbour(const HostAddress *gateway, const HostAddress *own)
{
    static const HostAddress link_local = {{0xfe, 0x80}, IPV6_BITS, 10};
    return is_in_subnet(gateway, own) || is_in_subnet(gateway, &link_local);
}
