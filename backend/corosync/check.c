/* Validation of corosync.conf. */
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/corosync/conf.h"

#include <arpa/inet.h>
#include <string.h>

enum {
    TOKEN_MIN = 300,
    TOKEN_MAX = 600000,
    VOTES_MAX = 255,
    EXPECTED_MAX = 8192,
    LABEL_MAX = 63,
    HOST_MAX = 253
};

/* ---- names and addresses ---- */

static gboolean is_valid_name(const char *text, size_t max, const char *extra)
{
    size_t length = text ? strlen(text) : 0;
    if (length == 0 || length > max || !g_ascii_isalnum(*text))
        return FALSE;

    for (; *text; text++)
        if (!g_ascii_isalnum(*text) && !strchr(extra, *text))
            return FALSE;
    return TRUE;
}

gboolean corosync_cluster_name_is_valid(const char *name)
{
    return is_valid_name(name, COROSYNC_NAME_MAX, "._-");
}

gboolean corosync_address_is_valid(const char *address)
{
    struct in6_addr bytes;
    return address && (inet_pton(AF_INET, address, &bytes) == 1 ||
                       inet_pton(AF_INET6, address, &bytes) == 1 ||
                       (is_valid_name(address, HOST_MAX, ".-") &&
                        strspn(address, "0123456789.") != strlen(address)));
}

/* ---- reading a value ---- */

typedef struct {
    const CorosyncText *conf;
    GError **error;
} Check;

G_GNUC_PRINTF(3, 4)
static gboolean fail_at_line(const Check *check, guint line, const char *format, ...)
{
    g_autofree char *what = TEXT_FROM_ARGUMENTS(format);
    if (line)
        return wire_fail(check->error, WIRE_ERROR_CONFIG, "corosync.conf:%u: %s", line, what);
    return wire_fail(check->error, WIRE_ERROR_CONFIG, "corosync.conf: %s", what);
}

static gboolean check_number_key_in_range(const Check *check, const char *section, guint index,
                                          const char *key, guint64 min, guint64 max,
                                          gboolean required)
{
    guint line = 0;
    const char *text = corosync_text_get_value(check->conf, section, index, key, &line);
    if (!text)
        return !required || fail_at_line(check, 0, "%s.%s is missing", section, key);

    if (g_ascii_string_to_unsigned(text, 10, min, max, NULL, NULL))
        return TRUE;
    return fail_at_line(check, line,
                        "%s.%s: expected a whole number from %" G_GUINT64_FORMAT
                        " to %" G_GUINT64_FORMAT ", found \"%s\"",
                        section, key, min, max, text);
}

static gboolean check_enum_option(const Check *check, const char *section, const char *key,
                                  const char *choices, gboolean required)
{
    guint line = 0;
    const char *text = corosync_text_get_value(check->conf, section, 0, key, &line);
    g_auto(GStrv) words = g_strsplit(choices, "|", -1);
    if (!text)
        return !required || fail_at_line(check, 0, "%s.%s is missing", section, key);
    if (g_strv_contains((const char *const *)words, text))
        return TRUE;

    g_autofree char *all = g_strjoinv(" or ", words);
    return fail_at_line(check, line, "%s.%s: expected %s, found \"%s\"", section, key, all,
                        text);
}

/* ---- checking ---- */

static gboolean check_totem(const Check *check)
{
    guint line = 0;
    const char *name = corosync_text_get_value(check->conf, "totem", 0, "cluster_name", &line);
    if (!name)
        return fail_at_line(check, 0, "totem.cluster_name is missing");
    if (!corosync_cluster_name_is_valid(name))
        return fail_at_line(
            check, line,
            "totem.cluster_name: expected 1 to 32 letters, digits, dots, dashes and "
            "underscores, found \"%s\"",
            name);

    if (!check_enum_option(check, "totem", "version", "2", TRUE))
        return FALSE;
    if (!check_enum_option(check, "totem", "transport", "knet", FALSE))
        return FALSE;
    if (!check_enum_option(check, "totem", "crypto_cipher", "none|aes256|aes192|aes128", FALSE))
        return FALSE;
    if (!check_enum_option(check, "totem", "crypto_hash", "none|md5|sha1|sha256|sha384|sha512",
                           FALSE))
        return FALSE;

    if (!check_number_key_in_range(check, "totem", 0, "config_version", 1, G_MAXINT64, FALSE))
        return FALSE;
    return check_number_key_in_range(check, "totem", 0, "token", TOKEN_MIN, TOKEN_MAX, FALSE);
}

static gboolean check_quorum(const Check *check)
{
    return check_enum_option(check, "quorum", "provider", "corosync_votequorum", TRUE) &&
           check_number_key_in_range(check, "quorum", 0, "expected_votes", 1, EXPECTED_MAX,
                                     FALSE) &&
           check_enum_option(check, "quorum", "two_node", "0|1", FALSE) &&
           check_number_key_in_range(check, "quorum.device", 0, "votes", 0, VOTES_MAX, FALSE);
}

static gboolean check_addresses(const Check *check, const CorosyncNode *node,
                                const CorosyncNode *first, GHashTable *seen)
{
    if (corosync_node_link_count(node) == 0)
        return fail_at_line(check, 0, "node %s has no address: ring0_addr is missing",
                            node->name);

    for (guint i = 0; i < COROSYNC_LINKS_MAX; i++) {
        if ((node->addresses[i] != NULL) != (first->addresses[i] != NULL))
            return fail_at_line(
                check, 0, "node %s: every node needs the same links, but some lack ring%u_addr",
                node->name, i);
        if (!node->addresses[i])
            continue;

        if (!corosync_address_is_valid(node->addresses[i]))
            return fail_at_line(check, 0, "node %s: ring%u_addr: \"%s\" is not a valid address",
                                node->name, i, node->addresses[i]);
        if (!g_hash_table_add(seen, node->addresses[i]))
            return fail_at_line(check, 0, "node %s: ring%u_addr: %s is there already",
                                node->name, i, node->addresses[i]);
    }
    return TRUE;
}

static gboolean check_nodelist(const Check *check)
{
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) ids = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);

    guint count = corosync_text_count_sections(check->conf, "nodelist.node");
    if (count == 0 || count > COROSYNC_NODES_MAX)
        return fail_at_line(check, 0, "a cluster must have 1 to %d nodes, not %u",
                            COROSYNC_NODES_MAX, count);

    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(check->conf);
    for (guint i = 0; i < count; i++) {
        const CorosyncNode *node = nodes->pdata[i];
        if (!check_number_key_in_range(check, "nodelist.node", i, "nodeid", 1, COROSYNC_ID_MAX,
                                       TRUE) ||
            !check_number_key_in_range(check, "nodelist.node", i, "quorum_votes", 0, VOTES_MAX,
                                       FALSE))
            return FALSE;
        if (!is_valid_name(node->name, LABEL_MAX, ".-_"))
            return fail_at_line(check, 0, "node %u has no name, or an invalid host name",
                                node->id);

        if (!g_hash_table_add(names, node->name))
            return fail_at_line(check, 0, "two nodes have the name %s", node->name);
        if (!g_hash_table_add(ids, GUINT_TO_POINTER(node->id)))
            return fail_at_line(check, 0, "two nodes have the nodeid %u", node->id);
        if (!check_addresses(check, node, nodes->pdata[0], addresses))
            return FALSE;
    }
    return TRUE;
}

gboolean corosync_conf_check(const CorosyncText *conf, GError **error)
{
    Check check = {conf, error};
    return check_totem(&check) && check_quorum(&check) && check_nodelist(&check);
}
