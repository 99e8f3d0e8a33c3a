#include "backend/guest/fields.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <arpa/inet.h>
#include <string.h>

const char *guest_field_base(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot ? dot + 1 : name;
}

char *guest_field_device(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot ? g_strndup(name, (gsize)(dot - name)) : NULL;
}

int guest_field_card(const char *name)
{
    g_autofree char *device = guest_field_device(name);
    guint64 card = 0;
    return !device || (g_str_has_prefix(device, "net") &&
                       g_ascii_string_to_unsigned(device + strlen("net"), 10, 0,
                                                  GUEST_CARDS_MAX - 1, &card, NULL))
               ? (int)card
               : -1;
}

const char *guest_field_of_card(int card, const char *base)
{
    g_autofree char *name = card ? g_strdup_printf("net%d.%s", card, base) : g_strdup(base);
    return g_intern_string(name);
}

gboolean guest_field_is_address(const char *name)
{
    static const char *const bases[] = {"address", "gateway", "address6", "gateway6", NULL};
    return g_strv_contains(bases, guest_field_base(name));
}

gboolean guest_field_is_inside(const char *name)
{
    static const char *const inside[] = {"nameserver", "searchdomain", "user",  "password",
                                         "sshkeys",    "upgrade",      "shell", NULL};
    return guest_field_is_address(name) || g_strv_contains(inside, guest_field_base(name));
}

gboolean guest_fields_tell_inside(const json_t *fields)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(gintptr)fields, name, value)
    {
        if (guest_field_is_inside(name))
            return TRUE;
    }
    return FALSE;
}

gboolean guest_fields_remove_card(const json_t *changes, int card)
{
    const json_t *bridge = json_object_get(changes, guest_field_of_card(card, "bridge"));
    return json_is_null(bridge) || g_strcmp0(json_string_value(bridge), "none") == 0;
}

void guest_fields_merge(json_t *fields, const json_t *changes)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(gintptr)changes, name, value)
    {
        if (json_is_null(value))
            (void)json_object_del(fields, name);
        else
            json_object_set(fields, name, value);
    }
}

/* ---- addresses ---- */

typedef struct {
    guint8 bytes[16];
    guint64 prefix; /* bits */
} Address;

static gboolean parse_host(const char *text, GuestIpFamily family, Address *address)
{
    return inet_pton(family == GUEST_IPV6 ? AF_INET6 : AF_INET, text, address->bytes) == 1;
}

static gboolean parse_cidr(const char *text, GuestIpFamily family, Address *address)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    return g_strv_length(halves) == 2 && parse_host(halves[0], family, address) &&
           g_ascii_string_to_unsigned(halves[1], 10, 1, family == GUEST_IPV6 ? 128 : 32,
                                      &address->prefix, NULL);
}

static gboolean is_in_subnet(const Address *host, const Address *subnet)
{
    for (guint bit = 0; bit < subnet->prefix; bit++)
        if ((host->bytes[bit / 8] ^ subnet->bytes[bit / 8]) & (0x80 >> bit % 8))
            return FALSE;
    return TRUE;
}

GuestIp guest_fields_ip(const json_t *fields, int card, GuestIpFamily family)
{
    static const Address link_local = {{0xfe, 0x80}, 10};
    gboolean v6 = family == GUEST_IPV6;
    const char *address =
        wire_get_string(fields, guest_field_of_card(card, v6 ? "address6" : "address"), "");
    const char *gateway =
        wire_get_string(fields, guest_field_of_card(card, v6 ? "gateway6" : "gateway"), "");
    Address subnet = {0}, router = {0};
    GuestIp ip = {.gateway = parse_host(gateway, family, &router) ? gateway : NULL};
    if (parse_cidr(address, family, &subnet)) {
        ip.mode = GUEST_IP_STATIC;
        ip.address = address;
        ip.on_link = ip.gateway && !is_in_subnet(&router, &subnet) &&
                     !(v6 && is_in_subnet(&router, &link_local));
    } else if (strcmp(address, "dhcp") == 0) {
        ip.mode = GUEST_IP_DHCP;
    } else if (v6 && strcmp(address, "auto") == 0) {
        ip.mode = GUEST_IP_AUTO;
    }
    return ip;
}

gboolean guest_fields_default_to_dhcp(const json_t *fields)
{
    return !json_object_get(fields, "address") &&
           !guest_fields_ip(fields, 0, GUEST_IPV6).address;
}

static gboolean is_host(const char *text)
{
    return parse_host(text, GUEST_IPV4, &(Address){0});
}

static gboolean is_host6(const char *text)
{
    return parse_host(text, GUEST_IPV6, &(Address){0});
}

static gboolean is_address(const char *text)
{
    return strcmp(text, "dhcp") == 0 || parse_cidr(text, GUEST_IPV4, &(Address){0});
}

static gboolean is_address6(const char *text)
{
    return strcmp(text, "dhcp") == 0 || strcmp(text, "auto") == 0 ||
           parse_cidr(text, GUEST_IPV6, &(Address){0});
}

static gboolean are_servers(const char *text)
{
    g_auto(GStrv) servers = g_strsplit(text, " ", -1);
    for (char **server = servers; *server; server++)
        if (!g_hostname_is_ip_address(*server))
            return FALSE;
    return TRUE;
}

/* The lowest bit of the first byte would make it the address of a group. */
static gboolean is_mac(const char *text)
{
    return g_regex_match_simple("^[0-9a-f][02468ace](:[0-9a-f]{2}){5}$", text, G_REGEX_CASELESS,
                                0);
}

gboolean guest_fields_check_addresses(const json_t *fields, GError **error)
{
    static const struct {
        const char *base, *example;
        gboolean (*fits)(const char *text);
    } forms[] = {{"address", "192.0.2.5/24, or dhcp", is_address},
                 {"gateway", "192.0.2.1", is_host},
                 {"address6", "2001:db8::5/64, auto or dhcp", is_address6},
                 {"gateway6", "2001:db8::1", is_host6},
                 {"nameserver", "192.0.2.1", are_servers},
                 {"mac", "52:54:00:12:34:56", is_mac}};
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)(gintptr)fields, name, value)
    {
        const char *text = json_string_value(value), *base = guest_field_base(name);
        for (size_t i = 0; text && i < G_N_ELEMENTS(forms); i++) {
            if (strcmp(forms[i].base, base) != 0 || forms[i].fits(text))
                continue;
            return wire_fail_field(error, WIRE_ERROR_PARAMS, base,
                                   "%s must be as %s, not '%s'%s", base, forms[i].example, text,
                                   guest_field_is_address(base) && !strchr(base, '6') &&
                                           strchr(text, ':')
                                       ? "; for IPv6 use address6 and gateway6"
                                       : "");
        }
    }
    return TRUE;
}

char *guest_mac_new(void)
{
    guint32 random = g_random_int();
    return g_strdup_printf("52:54:00:%02x:%02x:%02x", random & 0xff, random >> 8 & 0xff,
                           random >> 16 & 0xff);
}
