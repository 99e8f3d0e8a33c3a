#include "agent/node/identity.h"

#include "backend/base/io.h"
#include "backend/corosync/files.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

#include <string.h>

#define FILE_NAME "identity.json"

void node_identity_free(NodeIdentity *identity)
{
    if (!identity)
        return;
    g_free(identity->id);
    g_free(identity->name);
    g_free(identity);
}

/* ---- the name in the cluster ---- */

static gboolean node_has_any_address(const CorosyncNode *node, const char *const *addresses)
{
    for (guint i = 0; i < corosync_node_link_count(node); i++)
        if (node->addresses[i] && g_strv_contains(addresses, node->addresses[i]))
            return TRUE;
    return FALSE;
}

/* Identifies the node by its addresses, as Corosync does. That fails if the file has host names
 * or the node's addresses have changed. */
char *node_identity_choose_name(const CorosyncText *conf, const char *wanted, const char *known,
                                const char *const *addresses)
{
    g_autoptr(GPtrArray) nodes = conf ? corosync_conf_nodes(conf) : NULL;
    const char *name = wanted;

    PTR_EACH (const CorosyncNode, node, nodes) {
        if (node->name && *node->name && node_has_any_address(node, addresses))
            return g_strdup(node->name);
        if (known && g_strcmp0(node->name, known) == 0)
            name = known;
    }
    return g_strdup(name);
}

/* ---- this machine ---- */

static GStrv read_own_addresses(void)
{
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    g_autoptr(GStrvBuilder) addresses = g_strv_builder_new();

    PTR_EACH (const NetLink, link, links) {
        for (char **address = link->addresses; *address; address++) {
            g_autofree char *plain = g_strndup(*address, strcspn(*address, "/"));
            g_strv_builder_add(addresses, plain);
        }
    }
    return g_strv_builder_end(addresses);
}

static CorosyncText *read_corosync_conf(void)
{
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, NULL);
    if (directory < 0)
        return NULL;
    g_autoptr(CorosyncText) conf = corosync_file_load(directory, COROSYNC_CONF, NULL);
    return conf && !corosync_conf_is_package_default(conf) && corosync_conf_check(conf, NULL)
               ? g_steal_pointer(&conf)
               : NULL;
}

static void save_node_identity(const char *path, const NodeIdentity *identity)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) object =
        json_pack("{s:s,s:s}", "id", identity->id, "name", identity->name);
    g_autofree char *text = json_dumps(object, JSON_COMPACT);
    if (!io_replace_path(path, text, -1, 0600, &error))
        g_warning("cannot save this node's ID and name: %s", error->message);
}

NodeIdentity *node_identity_open(const char *state, const char *wanted)
{
    g_autofree char *path = g_build_filename(state, FILE_NAME, NULL);
    g_autoptr(json_t) kept = json_load_file(path, JSON_REJECT_DUPLICATES, NULL);
    g_autoptr(CorosyncText) conf = read_corosync_conf();
    g_auto(GStrv) addresses = read_own_addresses();
    const char *id = wire_get_string(kept, "id", NULL);
    const char *name = wire_get_string(kept, "name", NULL);

    NodeIdentity *identity = g_new0(NodeIdentity, 1);
    identity->id = id ? g_strdup(id) : g_uuid_string_random();
    identity->name =
        node_identity_choose_name(conf, wanted, name, (const char *const *)addresses);

    if (!g_str_equal(identity->name, wanted))
        g_message("this machine's host name is %s; in the cluster %s it keeps the name %s",
                  wanted, corosync_conf_cluster_name(conf), identity->name);
    if (!id || g_strcmp0(name, identity->name) != 0)
        save_node_identity(path, identity);
    return identity;
}
