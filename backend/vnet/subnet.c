#include "backend/vnet/subnet.h"

#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h>
#include <string.h>

typedef struct {
    int family;
    guint8 bytes[16];
    guint prefix, bits;
} Address;

static gboolean parse_address(const char *text, Address *address)
{
    *address = (Address){0};
    gboolean ok =
        text && net_address_parse(text, &address->family, address->bytes, &address->prefix);
    address->bits = address->family == AF_INET ? 32 : 128;
    return ok;
}

static char *format_address(const Address *address)
{
    char text[INET6_ADDRSTRLEN];
    return g_strdup(inet_ntop(address->family, address->bytes, text, sizeof text));
}

static void set_host_bits(Address *address, gboolean on)
{
    for (guint i = address->prefix; i < address->bits; i++) {
        guint8 bit = (guint8)(0x80u >> i % 8), *byte = &address->bytes[i / 8];
        *byte = (guint8)(on ? *byte | bit : *byte & ~bit);
    }
}

char *subnet_of(const char *address)
{
    Address parsed;
    if (!parse_address(address, &parsed))
        return NULL;
    set_host_bits(&parsed, FALSE);
    g_autofree char *base = format_address(&parsed);
    return g_strdup_printf("%s/%u", base, parsed.prefix);
}

char *subnet_strip_prefix(const char *address)
{
    Address parsed;
    return parse_address(address, &parsed) ? format_address(&parsed) : NULL;
}

guint subnet_prefix_length(const char *subnet)
{
    Address parsed;
    return parse_address(subnet, &parsed) ? parsed.prefix : 0;
}

gboolean subnet_overlaps(const char *a, const char *b)
{
    return a && b && (net_address_in_subnet(a, b) || net_address_in_subnet(b, a));
}

gboolean subnet_contains_host_address(const char *subnet, const char *address)
{
    Address first, host;
    if (!parse_address(subnet, &first) || !parse_address(address, &host) ||
        !net_address_in_subnet(address, subnet))
        return FALSE;

    Address last = first;
    set_host_bits(&first, FALSE);
    set_host_bits(&last, TRUE);
    return memcmp(host.bytes, first.bytes, sizeof host.bytes) != 0 &&
           (host.family == AF_INET6 || memcmp(host.bytes, last.bytes, sizeof host.bytes) != 0);
}

char *subnet_nth_host(const char *subnet, guint32 nth)
{
    Address host;
    if (!parse_address(subnet, &host) ||
        (host.bits - host.prefix < 32 && nth >> (host.bits - host.prefix)))
        return NULL;

    set_host_bits(&host, FALSE);
    for (guint i = 0; i < sizeof nth; i++)
        host.bytes[host.bits / 8 - 1 - i] |= (guint8)(nth >> 8 * i);

    g_autofree char *text = format_address(&host);
    return subnet_contains_host_address(subnet, text) ? g_steal_pointer(&text) : NULL;
}

char *subnet_mask(const char *subnet)
{
    Address mask = {AF_INET, {0xff, 0xff, 0xff, 0xff}, subnet_prefix_length(subnet), 32};
    set_host_bits(&mask, FALSE);
    return format_address(&mask);
}
