#include "backend/guest/fields.h"

#include "backend/wire/error.h"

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

gboolean guest_field_is_inside(const char *name)
{
    static const char *const inside[] = {"address", "gateway",  "nameserver", "searchdomain",
                                         "user",    "password", "sshkeys",    "upgrade",
                                         "shell",   NULL};
    return g_strv_contains(inside, guest_field_base(name));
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

static gboolean is_host(const char *text)
{
    struct in_addr address;
    return inet_pton(AF_INET, text, &address) == 1;
}

static gboolean is_address(const char *text)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    return strcmp(text, "dhcp") == 0 ||
           (g_strv_length(halves) == 2 && is_host(halves[0]) &&
            g_ascii_string_to_unsigned(halves[1], 10, 1, 32, NULL, NULL));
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
            wire_error_set_field(error, WIRE_ERROR_PARAMS, base, "%s must be as %s, not '%s'",
                                 base, forms[i].example, text);
            return FALSE;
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
