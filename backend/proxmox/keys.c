/* Proxmox's configuration keys as parameters of guest.create and guest.configure. */
#include "backend/proxmox/keys.h"

#include "backend/proxmox/config.h"

#include <string.h>

typedef enum {
    TEXT,
    NUMBER,
    MIB,     /* as bytes */
    SWITCH,  /* 1 and 0, also as yes and no */
    PRESENT, /* whatever it says, there is one */
    LINES,   /* percent-encoded */
    WORD,    /* by the table `synonyms` */
    HOLDS,   /* must be one of `gives`, which Gantry does anyway */
    PLACE,   /* says where or how large Proxmox keeps something that libvirt keeps by itself */
} Form;

enum {
    GOES = 1 << 0, /* a property string without this part takes the field away */
    BACK =
        1 << 1, /* the native definition does not tell it in these words, so the field does */
};

/* part: of a property string; NULL: the value is whole. The keys of cards have no number here.
 */
typedef struct {
    const char *key, *part, *gives;
    Form form;
    unsigned flags;
} Key;

static const Key of_both[] = {
    {"cpulimit", NULL, "cpulimit", NUMBER},
    {"cpuunits", NULL, "cpuunits", NUMBER, BACK},
    {"memory", NULL, "memory", MIB},
    {"onboot", NULL, "enable", SWITCH},
    {"startup", "order", "order", NUMBER},
    {"startup", "up", "delay", NUMBER},
    {"nameserver", NULL, "nameserver", TEXT, BACK},
    {"searchdomain", NULL, "searchdomain", TEXT, BACK},
    {"net", "bridge", "bridge", TEXT},
    {"net", "tag", "vlan", NUMBER, GOES},
    {"net", "mtu", "mtu", NUMBER, GOES},
    {"net", "firewall", "0", HOLDS},
    {"protection", NULL, "0", HOLDS},
    {NULL},
};

static const Key of_vm[] = {
    {"name", NULL, "name", TEXT},
    {"ostype", NULL, "ostype", WORD, BACK},
    {"sockets", NULL, "sockets", NUMBER},
    {"cores", NULL, "cores", NUMBER},
    {"balloon", NULL, "balloon", MIB},
    {"cpu", "cputype", "cpu", TEXT, BACK},
    {"bios", NULL, "bios", TEXT},
    {"efidisk0", "pre-enrolled-keys", "secureboot", SWITCH},
    {"efidisk0", "file", NULL, PLACE},
    {"efidisk0", "efitype", NULL, PLACE},
    {"efidisk0", "format", NULL, PLACE},
    {"efidisk0", "size", NULL, PLACE},
    {"machine", NULL, "machine", WORD},
    {"vga", "type", "vga", WORD},
    {"vga", "memory", "16", HOLDS},
    {"agent", "enabled", "agent", SWITCH},
    {"agent", "type", "virtio", HOLDS},
    {"agent", "fstrim_cloned_disks", "0", HOLDS},
    {"serial0", NULL, "serial", PRESENT},
    {"rng0", NULL, "rng", PRESENT},
    {"tpmstate0", NULL, "tpm", PRESENT},
    {"net", "model", "model", TEXT},
    {"net", "macaddr", "mac", TEXT},
    {"net", "rate", "rate", NUMBER, GOES | BACK},
    {"net", "link_down", "disconnect", SWITCH, GOES},
    {"ipconfig", "ip", "address", TEXT, GOES | BACK},
    {"ipconfig", "gw", "gateway", TEXT, GOES | BACK},
    {"ipconfig", "ip6", "address6", TEXT, GOES | BACK},
    {"ipconfig", "gw6", "gateway6", TEXT, GOES | BACK},
    {"ciuser", NULL, "user", TEXT, BACK},
    {"cipassword", NULL, "password", TEXT, BACK},
    {"ciupgrade", NULL, "upgrade", SWITCH, BACK},
    {"citype", NULL, "nocloud", HOLDS},
    {"sshkeys", NULL, "sshkeys", LINES, BACK},
    {"scsihw", NULL, "virtio-scsi-pci|virtio-scsi-single", HOLDS},
    {"hotplug", NULL, "1|network,disk,usb|disk,network,usb|network,disk|disk,network", HOLDS},
    {"keyboard", NULL, "en-us", HOLDS},
    {"tablet", NULL, "1", HOLDS},
    {"acpi", NULL, "1", HOLDS},
    {"kvm", NULL, "1", HOLDS},
    {"numa", NULL, "0", HOLDS},
    {"arch", NULL, "x86_64", HOLDS},
    {NULL},
};

static const Key of_ct[] = {
    {"hostname", NULL, "name", TEXT},
    {"cores", NULL, "cores", NUMBER, BACK},
    {"swap", NULL, "swap", MIB},
    {"features", "nesting", "nesting", SWITCH},
    {"features", "fuse", "0", HOLDS},
    {"features", "keyctl", "0|1", HOLDS}, /* LXC's own filter lets it through */
    {"unprivileged", NULL, "unprivileged", SWITCH},
    {"net", "name", "eth0|eth1|eth2|eth3|eth4|eth5|eth6|eth7", HOLDS},
    {"net", "type", "veth", HOLDS},
    {"net", "link_down", "0", HOLDS},
    {"net", "hwaddr", "mac", TEXT},
    {"net", "ip", "address", TEXT, GOES | BACK},
    {"net", "gw", "gateway", TEXT, GOES | BACK},
    {"net", "ip6", "address6", TEXT, GOES | BACK},
    {"net", "gw6", "gateway6", TEXT, GOES | BACK},
    {"password", NULL, "password", TEXT},
    {"ssh-public-keys", NULL, "sshkeys", LINES},
    {"ostype", NULL,
     "debian|devuan|ubuntu|alpine|archlinux|centos|fedora|opensuse|gentoo|unmanaged", HOLDS},
    {"arch", NULL, "amd64", HOLDS},
    {"cmode", NULL, "tty", HOLDS},
    {"console", NULL, "1", HOLDS},
    {"tty", NULL, "1|2|3|4", HOLDS},
    {NULL},
};

/* The rows of a kind, one after the other: the first after NULL, and NULL after the last. */
static const Key *next_key(GuestKind kind, const Key *key)
{
    key = key ? key + 1 : of_both;
    if (key == &of_both[G_N_ELEMENTS(of_both) - 1])
        return kind == GUEST_KIND_CT ? of_ct : of_vm;
    return key->key ? key : NULL;
}

/* Their words, as patterns, where ours are fewer. */
static const char *const synonyms[][2] = {
    {"win11", "win11"},  {"w*", "win10"},       {"l24", "l26"},     {"solaris", "other"},
    {"pc-q35-*", "q35"}, {"pc-i440fx-*", "pc"}, {"serial0", "none"}};

/* What the part without a name is called. */
static const char *const firsts[][2] = {{"cpu", "cputype"},   {"vga", "type"},
                                        {"agent", "enabled"}, {"efidisk0", "file"},
                                        {"startup", "order"}, {"net", "model"}};
static const char *const models[] = {"virtio", "e1000", "e1000e", "rtl8139", NULL};

static json_t *read_lines(const char *text)
{
    g_autofree char *plain = g_uri_unescape_string(text, NULL);
    g_auto(GStrv) lines = g_strsplit(plain ? plain : text, "\n", 256);
    json_t *made = json_array();
    for (char **line = lines; *line; line++)
        if (*g_strstrip(*line))
            json_array_append_new(made, wire_string(*line));
    return made;
}

static gboolean is_one_of(const char *word, const char *words)
{
    g_auto(GStrv) all = g_strsplit(words, "|", -1);
    return g_strv_contains((const char *const *)all, word);
}

/* NULL: the text does not fit. */
static json_t *turn(const Key *key, const char *text)
{
    char *end;
    double number = g_ascii_strtod(text, &end);
    gboolean whole = *text && !*end && number >= 0 && number < 1e9 && number == (gint64)number;
    g_autofree char *lower = g_ascii_strdown(text, -1);
    switch (key->form) {
    case NUMBER:
        return whole ? json_integer((json_int_t)number) : NULL;
    case MIB:
        return whole ? json_integer((json_int_t)number << 20) : NULL;
    case SWITCH:
        return is_one_of(lower, "1|true|yes|on")    ? json_true()
               : is_one_of(lower, "0|false|no|off") ? json_false()
                                                    : NULL;
    case PRESENT:
        return json_true();
    case LINES:
        return read_lines(text);
    case HOLDS:
        return is_one_of(lower, key->gives) ? json_null() : NULL;
    case PLACE:
        return json_null();
    case WORD:
        for (size_t i = 0; i < G_N_ELEMENTS(synonyms); i++)
            if (g_pattern_match_simple(synonyms[i][0], text))
                return json_string(synonyms[i][1]);
        return wire_string(text);
    case TEXT:
    default:
        return wire_string(text);
    }
}

int proxmox_key_card(const char *name)
{
    guint64 card;
    return (g_str_has_prefix(name, "net") || g_str_has_prefix(name, "ipconfig")) &&
                   g_ascii_string_to_unsigned(name + strcspn(name, "0123456789"), 10, 0,
                                              PROXMOX_CARDS_MAX - 1, &card, NULL)
               ? (int)card
               : -1;
}

static gboolean is_named(const char *key, const char *name)
{
    return proxmox_key_card(name) < 0 ? strcmp(key, name) == 0 : g_str_has_prefix(name, key);
}

static const char *first_of(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(firsts); i++)
        if (is_named(firsts[i][0], name))
            return firsts[i][1];
    return NULL;
}

/* A balloon, a tag or a rate of 0 is none, and so is an empty text. */
static gboolean is_nothing(const Key *key, const char *text)
{
    return !*text ||
           (strcmp(text, "0") == 0 && (key->flags & GOES || g_str_equal(key->key, "balloon")));
}

static gboolean take(GuestKind kind, const char *name, const char *part, const char *text,
                     json_t *params, GError **error)
{
    const Key *key = next_key(kind, NULL);
    while (key && (!is_named(key->key, name) || g_strcmp0(key->part, part) != 0))
        key = next_key(kind, key);
    g_autoptr(json_t) value = key ? turn(key, text) : NULL;
    if (!value)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name,
                               key ? "%s%s%s can't be '%s' in Gantry"
                                   : "%s%s%s=%s has no counterpart in Gantry",
                               name, part ? ": " : "", part ? part : "", text);
    if (!json_is_null(value))
        json_object_set(params, key->gives, is_nothing(key, text) ? json_null() : value);
    return TRUE;
}

/* "virtio=02:00:00:00:00:01", or virtio alone. */
static void name_model(json_t *parts)
{
    for (const char *const *model = models; *model; model++) {
        json_t *mac = json_object_get(parts, *model);
        if (!mac)
            continue;
        if (*json_string_value(mac))
            json_object_set(parts, "macaddr", mac);
        json_object_set_new(parts, "model", json_string(*model));
        json_object_del(parts, *model);
        return;
    }
}

gboolean proxmox_keys_read(GuestKind kind, const char *name, const char *text, json_t *params,
                           GError **error)
{
    gboolean has_parts = FALSE;
    for (const Key *key = next_key(kind, NULL); key; key = next_key(kind, key)) {
        has_parts = has_parts || (key->part && is_named(key->key, name));
        if (key->flags & GOES && is_named(key->key, name))
            json_object_set(params, key->gives, json_null());
    }
    if (!has_parts)
        return take(kind, name, NULL, text, params, error);
    g_autoptr(json_t) parts = proxmox_property_parse(text, first_of(name), error);
    const char *part;
    json_t *one;
    if (!parts)
        return FALSE;
    name_model(parts);
    json_object_foreach(parts, part, one)
    {
        if (!take(kind, name, part, json_string_value(one), params, error))
            return FALSE;
    }
    return TRUE;
}

void proxmox_keys_delete(GuestKind kind, const char *name, json_t *params)
{
    for (const Key *key = next_key(kind, NULL); key; key = next_key(kind, key))
        if (is_named(key->key, name) && key->form != HOLDS && key->form != PLACE)
            json_object_set(params, key->gives,
                            key->form == SWITCH || key->form == PRESENT ? json_false()
                                                                        : json_null());
}

/* ---- the way back ---- */

static json_t *turn_back(const Key *key, json_t *value)
{
    if (key->form != LINES)
        return json_is_boolean(value) ? json_integer(json_is_true(value)) : json_incref(value);
    g_autoptr(GString) text = g_string_new(NULL);
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *line = json_string_value(json_array_get(value, i));
        g_string_append_uri_escaped(text, line ? line : "", NULL, FALSE);
        g_string_append(text, "%0A");
    }
    return json_string(text->str);
}

static void write_key(const Key *key, const char *name, json_t *value, json_t *config)
{
    if (!key->part || g_strcmp0(key->part, first_of(name)) == 0) {
        json_object_set_new(config, name, turn_back(key, value));
        return;
    }
    const char *old = wire_get_string(config, name, "");
    g_autoptr(json_t) parts = proxmox_property_parse(old, NULL, NULL);
    g_autofree char *text = json_is_string(value) ? g_strdup(json_string_value(value))
                                                  : json_dumps(value, JSON_ENCODE_ANY);
    if (!json_object_get(parts, key->part))
        json_object_set_new(config, name,
                            json_sprintf("%s%s%s=%s", old, *old ? "," : "", key->part, text));
}

char *proxmox_card_field(int card, const char *field)
{
    return card > 0 ? g_strdup_printf("net%d.%s", card, field) : g_strdup(field);
}

void proxmox_keys_write(GuestKind kind, const json_t *fields, json_t *config)
{
    for (const Key *key = next_key(kind, NULL); key; key = next_key(kind, key))
        for (int card = 0; key->flags & BACK && card < PROXMOX_CARDS_MAX; card++) {
            g_autofree char *name = g_strdup_printf("%s%d", key->key, card);
            g_autofree char *field = proxmox_card_field(card, key->gives);
            json_t *value = json_object_get(fields, field);
            if (value && !json_is_null(value))
                write_key(key, proxmox_key_card(name) < 0 ? key->key : name, value, config);
        }
}
