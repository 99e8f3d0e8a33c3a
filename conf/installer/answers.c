#include "conf/installer/answers.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/wire/values/ip/host_address.h"
#include "backend/wire/values/ssh_key.h"
#include "conf/installer/spelling.h"

#include <string.h>

#define ZONES   "/usr/share/zoneinfo"
#define LAYOUTS "/usr/share/X11/xkb/symbols"

enum { LAYOUT_MAX = 1 << 20 /* bytes */ };

/* ---- single values ---- */

static bool matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW, 0);
}

static bool is_node_name(const char *text)
{
    return matches("^(?!localhost$|\\d+$)[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", text);
}

static bool is_cluster_name(const char *text)
{
    return g_ascii_isalnum(*text) && conf_check_name(text);
}

/* A workstation may lack the directory. The medium has it, and checks again. */
static bool may_be_file_in(const char *directory, const char *name)
{
    if (!matches("^[\\w+-]+(/[\\w+-]+)*$", name))
        return false;
    if (!g_file_test(directory, G_FILE_TEST_IS_DIR))
        return true;

    g_autofree char *path = g_build_filename(directory, name, NULL);
    return g_file_test(path, G_FILE_TEST_IS_REGULAR);
}

static bool is_time_zone(const char *text)
{
    return g_ascii_isupper(*text) && may_be_file_in(ZONES, text);
}

static bool is_layout(const char *text)
{
    return may_be_file_in(LAYOUTS, text);
}

static bool is_address(const char *text)
{
    HostAddress address;
    return host_address_parse(text, &address) && host_address_is_unicast(&address);
}

static bool is_own_address(const char *text)
{
    if (g_str_equal(text, "dhcp"))
        return true;

    HostAddress address;
    if (!host_address_parse_with_prefix(text, &address))
        return false;
    return !host_address_find_fault(&address);
}

static bool is_domain(const char *text)
{
    return matches("^(?![0-9.]+$)[[:alnum:]][[:alnum:]-]*(\\.[[:alnum:]-]+)*\\.?$", text);
}

static bool is_host(const char *text)
{
    return is_address(text) || is_domain(text);
}

static bool is_mac(const char *text)
{
    return matches("^[[:xdigit:]]{2}([:-][[:xdigit:]]{2}){5}$", text);
}

static bool is_port(const char *text)
{
    return is_mac(text) || matches("^[a-z][\\w-]{0,14}$", text);
}

static bool is_stable_disk_name(const char *text)
{
    if (matches("^(/dev/)?((sd|vd|hd|xvd)[a-z*?]{1,2}\\d*|(nvme\\d+n|mmcblk)\\d+(p\\d+)?)$",
                text))
        return false;

    /* Partitions, arrays and volumes are no disks. */
    return !matches("-part\\d+$|^/dev/(md|dm-|mapper/|disk/by-(part)?(uuid|label)/)", text);
}

static bool is_root_size(const char *text)
{
    guint64 bytes;
    if (!size_parse(text, SIZE_TYPED, &bytes))
        return false;
    return bytes >> 30 >= INSTALLER_ROOT_MIN_GIB;
}

static bool is_url(const char *text)
{
    return matches("^https?://[[:alnum:][][!-~]*$", text);
}

static bool is_suite(const char *text)
{
    return matches("^[\\w./-]+$", text);
}

/* The first packet must be a public key, in either header format: RFC 4880, section 4.2. */
static bool is_signing_key(const char *text)
{
    if (strlen(text) % 4 != 0 || !matches("^[A-Za-z0-9+/]{64,}={0,2}$", text))
        return false;

    gsize size;
    g_autofree guchar *bytes = g_base64_decode(text, &size);
    return (bytes[0] & 0xfc) == 0x98 || bytes[0] == 0xc6;
}

/* SHA-512, SHA-256, yescrypt and bcrypt, with the lengths of crypt(5). */
static bool is_password_hash(const char *text)
{
    return matches("^\\$(6(\\$[^$: ]+){1,2}\\$[./\\w]{86}|[5y](\\$[^$: ]+){1,2}\\$[./\\w]{43}|"
                   "2[aby]\\$\\d\\d\\$[./\\w]{53})$",
                   text);
}

/* ---- the schema ---- */

#define LIST_OF(...) CONF_LIST, .item = (&(const ConfEntry){"", CONF_STRING, __VA_ARGS__})
#define AN_ADDRESS   .check = is_address, .expected = "an IP address without a prefix"
#define A_HOST       .check = is_host, .expected = "a host name or an IP address"
#define A_URL        .check = is_url, .expected = "an http or https URL"

static const ConfEntry root_keys[] = {
    {"password_hash", CONF_STRING},
    {"ssh_keys", LIST_OF(.min = 1, .max = 16384), .max = 100},
    {"ssh_password", CONF_BOOLEAN, .fallback = "false"},
    {NULL},
};

static const ConfEntry network_keys[] = {
    {"ports", LIST_OF(.check = is_port, .expected = "a MAC address or the name of a port"),
     .max = 8},
    {"bond", CONF_CHOICE,
     .choices = "active-backup|802.3ad|balance-alb|balance-tlb|balance-xor|balance-rr"},
    {"vlan", CONF_INTEGER, .min = 2, .max = 4094}, /* 1 is the bridge's untagged network */
    {"address", CONF_STRING, .fallback = "dhcp", .check = is_own_address,
     .expected = "dhcp, or a host's address with its prefix, such as 192.0.2.11/24"},
    {"gateway", CONF_STRING, AN_ADDRESS},
    {"dns", LIST_OF(AN_ADDRESS), .max = 3},
    {"search", LIST_OF(.check = is_domain, .expected = "a domain"), .max = 6},
    {NULL},
};

#define A_DISK                                                                                 \
    .check = is_stable_disk_name,                                                              \
    .expected = "a whole disk's serial number, WWN, or name in /dev/disk/by-id or by-path "    \
                "(the kernel's names change between boots)"

static const ConfEntry disk_keys[] = {
    {"use", LIST_OF(A_DISK), .min = 1, .max = INSTALLER_DISKS_MAX},
    {"damage", LIST_OF(A_DISK), .max = 256},
    {"erase", CONF_BOOLEAN, .fallback = "false"},
    {"root_size", CONF_STRING, .check = is_root_size,
     .expected = "a size with its unit, at least " G_STRINGIFY(INSTALLER_ROOT_MIN_GIB) "G"},
    {NULL},
};

static const ConfEntry apt_keys[] = {
    {"mirror", CONF_STRING, A_URL},
    {"repository", CONF_STRING, A_URL},
    {"suite", CONF_STRING, .fallback = "./", .check = is_suite, .expected = "a suite, or ./"},
    {"key", CONF_STRING, .min = 1, .max = 65536},
    {NULL},
};

static const ConfEntry cluster_keys[] = {
    {"create", CONF_STRING, .min = 1, .max = 32, .check = is_cluster_name,
     .expected = "a name of letters, digits and dashes"},
    {"member", CONF_STRING, A_HOST},
    {"code", CONF_STRING},
    {NULL},
};

static const ConfEntry answer_keys[] = {
    {"name", CONF_STRING, .required = true, .check = is_node_name,
     .expected = "a host name of letters, digits and dashes (not a number or localhost)"},
    {"domain", CONF_STRING, .min = 1, .max = 253, .check = is_domain, .expected = "a domain"},
    {"keyboard", CONF_STRING, .check = is_layout, .expected = "a layout such as us, gb or de"},
    {"keyboard_variant", CONF_STRING, .check = conf_check_name,
     .expected = "a variant such as nodeadkeys"},
    {"timezone", CONF_STRING, .check = is_time_zone,
     .expected = "a time zone such as Europe/Berlin or UTC"},
    {"time_servers", LIST_OF(A_HOST), .max = 8},
    {"root", CONF_MAPPING, .required = true, .members = root_keys},
    {"network", CONF_MAPPING, .members = network_keys},
    {"disks", CONF_MAPPING, .members = disk_keys},
    {"apt", CONF_MAPPING, .members = apt_keys},
    {"cluster", CONF_MAPPING, .members = cluster_keys},
    {"finish", CONF_CHOICE, .choices = "reboot|poweroff", .fallback = "reboot"},
    {NULL},
};

/* ---- secrets, and rules between keys ---- */

G_GNUC_PRINTF(3, 4)
static void add_mistake(GPtrArray *mistakes, const ConfNode *node, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    g_autoptr(GError) error = NULL;
    conf_node_error(node, &error, "%s", text);
    g_ptr_array_add(mistakes, g_strdup(error->message));
}

static void check_companions(const ConfNode *answers, GPtrArray *mistakes)
{
    static const struct {
        const char *section, *key, *needs;
    } rules[] = {
        {NULL, "keyboard_variant", "keyboard"}, {"apt", "repository", "key"},
        {"apt", "key", "repository"},           {"apt", "suite", "repository"},
        {"cluster", "member", "code"},          {"cluster", "code", "member"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++) {
        const ConfNode *section =
            rules[i].section ? conf_member(answers, rules[i].section) : answers;
        const ConfNode *node = conf_member(section, rules[i].key);
        if (node->given && !conf_member(section, rules[i].needs)->given)
            add_mistake(mistakes, node, "\"%s\" needs the key \"%s\" beside it", rules[i].key,
                        rules[i].needs);
    }
}

static void check_root(const ConfNode *root, GPtrArray *mistakes)
{
    const ConfNode *hash = conf_member(root, "password_hash");
    const ConfNode *keys = conf_member(root, "ssh_keys");

    if (root->given && !hash->given && conf_length(keys) == 0)
        add_mistake(mistakes, root,
                    "root: nobody could log in: give password_hash or ssh_keys");
    if (hash->given && !is_password_hash(hash->text))
        add_mistake(mistakes, hash,
                    "root.password_hash: expected the whole output of 'openssl passwd -6'");

    const ConfNode *over_ssh = conf_member(root, "ssh_password");
    if (over_ssh->number && !hash->given)
        add_mistake(mistakes, over_ssh, "root.ssh_password: give password_hash too");

    PTR_EACH (const ConfNode, key, keys->children) {
        g_autoptr(GError) failure = NULL;
        if (!ssh_key_check(key->text, &failure))
            add_mistake(mistakes, key, "root.ssh_keys[%u]: %s", EACH_INDEX(key),
                        failure->message);
    }
}

/* normalize returns an item's canonical spelling (g_free). */
static void check_distinct(const ConfNode *list, const char *path,
                           char *(*normalize)(const char *text), GPtrArray *mistakes)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    PTR_EACH (const ConfNode, item, list->children)
        if (!g_hash_table_add(seen, normalize(item->text)))
            add_mistake(mistakes, item, "%s: \"%s\" is named twice", path, item->text);
}

static char *normalize_disk(const char *text)
{
    return g_ascii_strdown(text, -1);
}

/* XKB's file of a layout has a section for each of its variants. */
static void check_keyboard(const ConfNode *answers, GPtrArray *mistakes)
{
    const ConfNode *layout = conf_member(answers, "keyboard");
    const ConfNode *variant = conf_member(answers, "keyboard_variant");
    if (!layout->given || !variant->given || !layout->text || !variant->text)
        return;
    if (!is_layout(layout->text))
        return;

    g_autofree char *path = g_build_filename(LAYOUTS, layout->text, NULL);
    g_autofree char *symbols = text_file_read(path, LAYOUT_MAX, NULL);
    if (!symbols)
        return;

    g_autofree char *name = g_regex_escape_string(variant->text, -1);
    g_autofree char *section = g_strdup_printf("(?i)xkb_symbols\\s+\"%s\"", name);
    if (!matches(section, symbols))
        add_mistake(mistakes, variant,
                    "keyboard_variant: the layout %s has no variant %s: 'localectl "
                    "list-x11-keymap-variants %s' lists them",
                    layout->text, variant->text, layout->text);
}

static bool can_be_gateway(const char *gateway_text, const char *own_text)
{
    HostAddress own, gateway;
    if (!host_address_parse_with_prefix(own_text, &own))
        return false;
    if (!host_address_parse(gateway_text, &gateway))
        return false;
    if (host_address_find_gateway_fault(&gateway, &own))
        return false;

    /* Hosting providers route a single address through a gateway outside of it. */
    return own.prefix == own.bits || host_address_is_neighbour(&gateway, &own);
}

static void check_network(const ConfNode *network, GPtrArray *mistakes)
{
    const ConfNode *ports = conf_member(network, "ports");
    const ConfNode *bond = conf_member(network, "bond");
    const ConfNode *gateway = conf_member(network, "gateway");
    const char *address = conf_string(network, "address");

    if (bond->given && conf_length(ports) < 2)
        add_mistake(mistakes, bond, "network.bond: a bond needs two or more ports");

    if (gateway->given && g_str_equal(address, "dhcp"))
        add_mistake(mistakes, gateway,
                    "network.gateway: DHCP sets it: remove it, or give an address");
    else if (gateway->given && !can_be_gateway(gateway->text, address))
        add_mistake(mistakes, gateway,
                    "network.gateway: %s is not another host in the network of %s",
                    gateway->text, address);
    check_distinct(ports, "network.ports", conf_answers_normalize_port, mistakes);
}

static void check_disks(const ConfNode *disks, GPtrArray *mistakes)
{
    const ConfNode *use = conf_member(disks, "use");
    const ConfNode *erase = conf_member(disks, "erase");

    /* If the intended disk were dead, a disk with data would be the only one. */
    if (erase->number && !use->given)
        add_mistake(mistakes, erase, "disks.erase: name the disks to erase, with \"use\"");
    check_distinct(use, "disks.use", normalize_disk, mistakes);
}

static void check_cluster(const ConfNode *cluster, GPtrArray *mistakes)
{
    const ConfNode *code = conf_member(cluster, "code");
    const ConfNode *create = conf_member(cluster, "create");
    if (!code->given)
        return;

    if (create->given)
        add_mistake(mistakes, create, "cluster: give either create, or member and code");
    if (!matches("^([[:alnum:]][ -]*){20}$", code->text))
        add_mistake(mistakes, code,
                    "cluster.code: expected the 20 letters and digits that 'gantry "
                    "cluster invite' shows");
}

static void check_member(const ConfNode *answers, GPtrArray *mistakes)
{
    const ConfNode *member = conf_member(conf_member(answers, "cluster"), "member");
    if (!member->given)
        return;

    const char *address = conf_string(conf_member(answers, "network"), "address");
    g_autofree char *with_slash = g_strconcat(member->text, "/", NULL);
    if (g_str_has_prefix(address, with_slash) ||
        text_is_any(conf_member(answers, "name")->text, member->text))
        add_mistake(mistakes, member,
                    "cluster.member: %s is this node: name one that is in the cluster already",
                    member->text);
}

static void check_answers(const ConfNode *answers, GPtrArray *mistakes)
{
    check_companions(answers, mistakes);
    check_keyboard(answers, mistakes);
    check_root(conf_member(answers, "root"), mistakes);
    check_network(conf_member(answers, "network"), mistakes);
    check_disks(conf_member(answers, "disks"), mistakes);
    check_cluster(conf_member(answers, "cluster"), mistakes);
    check_member(answers, mistakes);

    const ConfNode *key = conf_member(conf_member(answers, "apt"), "key");
    if (key->given && !is_signing_key(key->text))
        add_mistake(
            mistakes, key,
            "apt.key: expected a public key in one line, from 'gpg --export KEY | base64 -w0'");
}

/* Messages begin with FILE:LINE:COLUMN. */
static int compare_places(gconstpointer a, gconstpointer b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

ConfNode *conf_answers_parse(const char *name, const char *text, GError **error)
{
    g_autoptr(ConfNode) answers = conf_yaml_parse(name, text, strlen(text), error);
    if (!answers)
        return NULL;

    g_autoptr(GPtrArray) mistakes = g_ptr_array_new_null_terminated(1, g_free, TRUE);
    conf_answers_respell(answers, answer_keys);
    conf_schema_apply_all(answers, answer_keys, mistakes);
    if (answers->kind == CONF_NODE_MAPPING)
        check_answers(answers, mistakes);
    if (mistakes->len == 0)
        return g_steal_pointer(&answers);

    g_ptr_array_sort(mistakes, compare_places);
    g_autofree char *lines = g_strjoinv("\n", (char **)mistakes->pdata);
    return wire_fail_null(error, WIRE_ERROR_CONFIG, "%s", lines);
}

ConfNode *conf_answers_load(const char *path, GError **error)
{
    g_autofree char *text = text_file_read(path, CONF_SIZE_MAX, error);
    if (!text)
        return NULL;
    return conf_answers_parse(text_file_display_name(path), text, error);
}

guint64 conf_answers_root_size(const ConfNode *answers)
{
    const char *text = conf_string(conf_member(answers, "disks"), "root_size");
    guint64 bytes = 0;
    if (text)
        (void)size_parse(text, SIZE_TYPED, &bytes);
    return bytes;
}

char *conf_answers_normalize_port(const char *port)
{
    if (!is_mac(port))
        return g_strdup(port);
    return g_strdelimit(g_ascii_strdown(port, -1), "-", ':');
}
