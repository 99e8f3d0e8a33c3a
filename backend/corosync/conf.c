#include "backend/corosync/conf.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>

/* seqno_unchanged_const: the number of token rotations after a message before the token is
 * held. At corosync's default of 30, the store's heartbeats alone cause 100 rotations a
 * second. */
static const char template[] = "# made by Gantry, which changes only what it is asked to\n"
                               "totem {\n"
                               "    version: 2\n"
                               "    cluster_name: gantry\n"
                               "    config_version: 1\n"
                               "    transport: knet\n"
                               "    crypto_cipher: aes256\n"
                               "    crypto_hash: sha256\n"
                               "    token: 2000\n"
                               "    token_coefficient: 100\n"
                               "    seqno_unchanged_const: 6\n"
                               "}\n"
                               "\n"
                               "quorum {\n"
                               "    provider: corosync_votequorum\n"
                               "}\n"
                               "\n"
                               "logging {\n"
                               "    to_stderr: no\n"
                               "    to_logfile: yes\n"
                               "    logfile: /var/log/corosync/corosync.log\n"
                               "    to_syslog: yes\n"
                               "    timestamp: on\n"
                               "}\n"
                               "\n"
                               "nodelist {\n"
                               "}\n";

void corosync_node_free(CorosyncNode *node)
{
    if (!node)
        return;
    for (size_t i = 0; i < COROSYNC_LINKS_MAX; i++)
        g_free(node->addresses[i]);
    g_free(node->name);
    g_free(node);
}

guint corosync_node_link_count(const CorosyncNode *node)
{
    guint count = COROSYNC_LINKS_MAX;
    while (count > 0 && !node->addresses[count - 1])
        count--;
    return count;
}

/* ---- values ---- */

static guint64 get_number(const CorosyncText *conf, const char *section, guint index,
                          const char *key, guint64 fallback)
{
    guint64 number = fallback;
    const char *text = corosync_text_get_value(conf, section, index, key, NULL);
    if (text)
        (void)g_ascii_string_to_unsigned(text, 10, 0, G_MAXUINT64, &number, NULL);
    return number;
}

static void set_corosync_conf_number(CorosyncText *conf, const char *section, guint index,
                                     const char *key, guint64 number)
{
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, number);
    corosync_text_set_key(conf, section, index, key, text);
}

/* Returns a node's ringN_addr. index: the node's position in corosync.conf's nodelist. */
static const char *get_node_ring_address(const CorosyncText *conf, guint index, guint link)
{
    g_autofree char *key = g_strdup_printf("ring%u_addr", link);
    return corosync_text_get_value(conf, "nodelist.node", index, key, NULL);
}

/* Sets a node's ringN_addr, or removes that key if address is NULL. */
static void set_node_ring_address(CorosyncText *conf, guint index, guint link,
                                  const char *address)
{
    g_autofree char *key = g_strdup_printf("ring%u_addr", link);
    corosync_text_set_key(conf, "nodelist.node", index, key, address);
}

static CorosyncNode *read_nodelist_entry(const CorosyncText *conf, guint index)
{
    CorosyncNode *node = g_new0(CorosyncNode, 1);
    node->id = (guint)get_number(conf, "nodelist.node", index, "nodeid", 0);
    node->votes = (guint)get_number(conf, "nodelist.node", index, "quorum_votes", 1);
    node->name = g_strdup(corosync_text_get_value(conf, "nodelist.node", index, "name", NULL));
    for (guint i = 0; i < COROSYNC_LINKS_MAX; i++)
        node->addresses[i] = g_strdup(get_node_ring_address(conf, index, i));
    return node;
}

GPtrArray *corosync_conf_nodes(const CorosyncText *conf)
{
    GPtrArray *nodes = g_ptr_array_new_with_free_func((GDestroyNotify)corosync_node_free);
    for (guint i = 0; i < corosync_text_count_sections(conf, "nodelist.node"); i++)
        g_ptr_array_add(nodes, read_nodelist_entry(conf, i));
    return nodes;
}

CorosyncText *corosync_conf_parse(const char *text, size_t length, GError **error)
{
    g_autoptr(CorosyncText) conf = corosync_text_parse(text, length, error);
    return conf && corosync_conf_check(conf, error) ? g_steal_pointer(&conf) : NULL;
}

/* ---- queries ---- */

const char *corosync_conf_cluster_name(const CorosyncText *conf)
{
    return corosync_text_get_value(conf, "totem", 0, "cluster_name", NULL);
}

guint64 corosync_conf_version(const CorosyncText *conf)
{
    return get_number(conf, "totem", 0, "config_version", 0);
}

void corosync_conf_set_version(CorosyncText *conf, guint64 version)
{
    set_corosync_conf_number(conf, "totem", 0, "config_version", version);
}

guint64 corosync_conf_get_store_id(const CorosyncText *conf)
{
    return get_number(conf, "gantry", 0, "store", 0);
}

void corosync_conf_set_store_id(CorosyncText *conf, guint64 number)
{
    set_corosync_conf_number(conf, "gantry", 0, "store", number);
}

gboolean corosync_conf_is_encrypted(const CorosyncText *conf)
{
    const char *cipher = corosync_text_get_value(conf, "totem", 0, "crypto_cipher", NULL);
    const char *hash = corosync_text_get_value(conf, "totem", 0, "crypto_hash", NULL);
    return cipher && hash && strcmp(cipher, "none") != 0 && strcmp(hash, "none") != 0;
}

gboolean corosync_conf_is_two_node(const CorosyncText *conf)
{
    return get_number(conf, "quorum", 0, "two_node", 0) == 1;
}

CorosyncNode *corosync_conf_find_node(const CorosyncText *conf, const char *name)
{
    for (guint i = 0; i < corosync_text_count_sections(conf, "nodelist.node"); i++)
        if (g_strcmp0(corosync_text_get_value(conf, "nodelist.node", i, "name", NULL), name) ==
            0)
            return read_nodelist_entry(conf, i);
    return NULL;
}

gboolean corosync_conf_is_package_default(const CorosyncText *conf)
{
    if (corosync_text_count_sections(conf, "nodelist.node") != 1)
        return corosync_text_count_sections(conf, "nodelist.node") == 0;
    const char *address = get_node_ring_address(conf, 0, 0);
    return address &&
           (g_str_has_prefix(address, "127.") || text_is_any(address, "::1", "localhost"));
}

/* ---- changes ---- */

CorosyncText *corosync_conf_new(const char *cluster)
{
    CorosyncText *conf = corosync_text_parse(template, strlen(template), NULL);
    corosync_conf_set_cluster_name(conf, cluster);
    return conf;
}

guint corosync_conf_unused_node_id(const CorosyncText *conf)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(conf);
    for (guint id = 1;; id++) {
        gboolean taken = FALSE;
        PTR_EACH (const CorosyncNode, node, nodes)
            taken |= node->id == id;
        if (!taken)
            return id;
    }
}

static gboolean check_node_is_not_duplicate(const GPtrArray *nodes, const CorosyncNode *node,
                                            GError **error)
{
    PTR_EACH (const CorosyncNode, other, nodes) {
        if (g_str_equal(other->name, node->name) || other->id == node->id)
            return wire_fail(error, WIRE_ERROR_BUSY,
                             "the cluster has a node %s with number %u already", other->name,
                             other->id);

        for (guint l = 0; l < corosync_node_link_count(node); l++)
            for (guint m = 0; m < corosync_node_link_count(other); m++)
                if (node->addresses[l] &&
                    g_strcmp0(node->addresses[l], other->addresses[m]) == 0)
                    return wire_fail(error, WIRE_ERROR_BUSY, "%s has the address %s already",
                                     other->name, other->addresses[m]);
    }
    return TRUE;
}

void corosync_conf_adjust_expected_votes(CorosyncText *conf, guint more, guint less)
{
    guint expected = (guint)get_number(conf, "quorum", 0, "expected_votes", 0);
    if (expected)
        set_corosync_conf_number(conf, "quorum", 0, "expected_votes",
                                 MAX(expected + more, less + 1) - less);
}

static void add_nodelist_entry(CorosyncText *conf, const CorosyncNode *node)
{
    guint index = corosync_text_add_section(conf, "nodelist.node");
    set_corosync_conf_number(conf, "nodelist.node", index, "nodeid", node->id);
    corosync_text_set_key(conf, "nodelist.node", index, "name", node->name);
    for (guint i = 0; i < COROSYNC_LINKS_MAX; i++)
        set_node_ring_address(conf, index, i, node->addresses[i]);
    if (node->votes != 1)
        set_corosync_conf_number(conf, "nodelist.node", index, "quorum_votes", node->votes);

    corosync_conf_adjust_expected_votes(conf, node->votes, 0);
    corosync_text_set_key(conf, "quorum", 0, "two_node", NULL);
}

gboolean corosync_conf_add_node(CorosyncText *conf, const CorosyncNode *node, GError **error)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(conf);
    if (nodes->len >= COROSYNC_NODES_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "a cluster can have at most %d nodes",
                         COROSYNC_NODES_MAX);
    if (!check_node_is_not_duplicate(nodes, node, error))
        return FALSE;

    g_autoptr(CorosyncText) changed = corosync_text_copy(conf);
    add_nodelist_entry(changed, node);
    if (!corosync_conf_check(changed, error))
        return FALSE;

    add_nodelist_entry(conf, node);
    return TRUE;
}

gboolean corosync_conf_remove_node(CorosyncText *conf, const char *name, GError **error)
{
    guint count = corosync_text_count_sections(conf, "nodelist.node");
    for (guint i = 0; i < count; i++) {
        if (g_strcmp0(corosync_text_get_value(conf, "nodelist.node", i, "name", NULL), name) !=
            0)
            continue;
        if (count == 1)
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "%s is the last node of the cluster: it can leave, but not be removed", name);

        corosync_conf_adjust_expected_votes(
            conf, 0, (guint)get_number(conf, "nodelist.node", i, "quorum_votes", 1));
        corosync_text_remove_section(conf, "nodelist.node", i);
        corosync_text_set_key(conf, "quorum", 0, "two_node", NULL);
        return TRUE;
    }

    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "node", "the cluster has no node %s",
                           name);
}

/* ---- links ---- */

gboolean corosync_conf_has_link(const CorosyncText *conf, guint link)
{
    return get_node_ring_address(conf, 0, link) != NULL;
}

guint corosync_conf_nth_link(const CorosyncText *conf, guint n)
{
    guint link = 0;
    while (link < COROSYNC_LINKS_MAX && (!corosync_conf_has_link(conf, link) || n-- > 0))
        link++;
    return link;
}

guint corosync_conf_unused_link(const CorosyncText *conf)
{
    guint link = 0;
    while (link < COROSYNC_LINKS_MAX && corosync_conf_has_link(conf, link))
        link++;
    return link;
}

guint corosync_conf_count_links(const CorosyncText *conf)
{
    guint count = 0;
    for (guint i = 0; i < COROSYNC_LINKS_MAX; i++)
        count += corosync_conf_has_link(conf, i) ? 1 : 0;
    return count;
}

void corosync_conf_remove_link(CorosyncText *conf, guint link)
{
    for (guint i = 0; i < corosync_text_count_sections(conf, "nodelist.node"); i++)
        set_node_ring_address(conf, i, link, NULL);
}

gboolean corosync_conf_set_link(CorosyncText *conf, guint link, const char *const *addresses,
                                GError **error)
{
    g_autoptr(CorosyncText) changed = corosync_text_copy(conf);
    for (guint i = 0; i < corosync_text_count_sections(conf, "nodelist.node"); i++)
        set_node_ring_address(changed, i, link, addresses[i]);
    if (!corosync_conf_check(changed, error))
        return FALSE;

    for (guint i = 0; i < corosync_text_count_sections(conf, "nodelist.node"); i++)
        set_node_ring_address(conf, i, link, addresses[i]);
    return TRUE;
}

void corosync_conf_set_cluster_name(CorosyncText *conf, const char *cluster)
{
    corosync_text_set_key(conf, "totem", 0, "cluster_name", cluster);
}
