#include "backend/wire/values/ip/net_address.h"

#include "backend/base/each.h"

#include <arpa/inet.h>
#include <string.h>

gboolean net_address_parse(const char *text, int *family, guint8 bytes[16], guint *prefix)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    if (!halves[0])
        return FALSE;

    *family = strchr(halves[0], ':') ? AF_INET6 : AF_INET;
    guint64 bits = *family == AF_INET ? 32 : 128, length = bits;
    gboolean ok =
        inet_pton(*family, halves[0], bytes) == 1 &&
        (!halves[1] || g_ascii_string_to_unsigned(halves[1], 10, 0, bits, &length, NULL));
    *prefix = (guint)length;
    return ok;
}

gboolean net_address_in_subnet(const char *address, const char *subnet)
{
    int family, other;
    guint8 bytes[16], base[16];
    guint length, prefix;

    if (!net_address_parse(address, &family, bytes, &length))
        return FALSE;
    if (!net_address_parse(subnet, &other, base, &prefix))
        return FALSE;
    if (family != other)
        return FALSE;

    for (guint i = 0; i < prefix; i++)
        if ((bytes[i / 8] ^ base[i / 8]) & (0x80u >> i % 8))
            return FALSE;
    return TRUE;
}

gboolean net_address_equal(const char *a, const char *b)
{
    int family[2];
    guint8 bytes[2][16] = {{0}};
    guint prefix[2];

    if (!net_address_parse(a, &family[0], bytes[0], &prefix[0]))
        return FALSE;
    if (!net_address_parse(b, &family[1], bytes[1], &prefix[1]))
        return FALSE;

    if (family[0] != family[1] || memcmp(bytes[0], bytes[1], sizeof bytes[0]) != 0)
        return FALSE;
    return prefix[0] == prefix[1] || !strchr(a, '/') || !strchr(b, '/');
}

gboolean net_address_in_list(const char *address, char *const *list)
{
    for (; *list; list++)
        if (net_address_equal(*list, address))
            return TRUE;
    return FALSE;
}

gboolean net_address_in_array(const char *address, const json_t *array)
{
    JSON_EACH (item, array)
        if (net_address_equal(json_string_value(item), address))
            return TRUE;
    return FALSE;
}

const char *net_address_family(const char *address)
{
    return strchr(address, ':') ? "inet6" : "inet";
}
