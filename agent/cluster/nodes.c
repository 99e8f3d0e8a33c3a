#include "agent/cluster/nodes.h"

#include "agent/cluster/migrations.h"
#include "agent/cluster/settings/settings.h"
#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/store/document.h"
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"
#include "backend/wire/release/version.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/ip/net_address.h"
#include "config.h"

#include <string.h>

/* A node's document. removed: when it left the cluster. dead: it was offline then. */
#define NODE_RECORD(X)                                                                         \
    X(INTEGER, number)                                                                         \
    X(STRING, host)                                                                            \
    X(TEXT, agent)                                                                             \
    X(JSON, addresses) X(STRING, move_address) X(INTEGER, removed) X(BOOLEAN, dead)
WIRE_STRUCT(NodeRecord, node_record, NODE_RECORD)

#define FOLDER CLUSTER_NODES_FOLDER

struct ClusterNodes {
    Agent *agent;
    void (*changed)(gpointer user);
    gpointer user;
    guint watch, settings_watch, idle, retry;
    struct PendingWrite *writing; /* pending store write; node records are rechecked after it */
};

/* The store's callback may run after ClusterNodes is freed. */
typedef struct PendingWrite {
    ClusterNodes *nodes; /* NULL once freed */
} PendingWrite;

static char *node_record_path(const char *name)
{
    return g_strdup_printf(FOLDER "/%s", name);
}

typedef struct {
    const char *path, *name; /* borrowed from the store */
    NodeRecord record;       /* owns its json, which is NULL if the document is invalid */
} StoredNode;

static void stored_node_clear(gpointer node)
{
    json_decref(((StoredNode *)node)->record.json);
}

/* Returns a new array of StoredNode, including removed nodes. store may be NULL. */
static GArray *read_stored_nodes(const Store *store)
{
    GArray *nodes = g_array_new(FALSE, FALSE, sizeof(StoredNode));
    g_array_set_clear_func(nodes, stored_node_clear);

    DOCUMENT_EACH (document, store, FOLDER) {
        const char *path = document->path;
        const StoredNode node = {
            path, g_str_has_prefix(path, FOLDER "/") ? path + strlen(FOLDER "/") : "",
            node_record(document_parse(document->content))};
        g_array_append_val(nodes, node);
    }
    return nodes;
}

static gboolean is_node_removed(const StoredNode *node)
{
    return node->record.removed > 0;
}

/* ---- this node's record ---- */

json_t *cluster_node_addresses_json(const CorosyncNode *node)
{
    json_t *addresses = json_array();
    for (guint i = 0; i < corosync_node_link_count(node); i++)
        if (node->addresses[i])
            wire_array_add(addresses, node->addresses[i]);
    return addresses;
}

static gboolean on_retry(gpointer user)
{
    ClusterNodes *nodes = user;
    nodes->retry = 0;
    nodes->changed(nodes->user);
    return G_SOURCE_REMOVE;
}

static void add_migration_address(ClusterNodes *nodes, json_t *object)
{
    enum { RETRY_SECONDS = 10 };
    const Agent *agent = nodes->agent;
    g_autoptr(json_t) settings = cluster_settings_get_all(agent->store);
    const char *network = wire_get_string(settings, "move_network", "");

    g_autoptr(GPtrArray) links = *network ? net_links_read(NULL) : NULL;
    PTR_EACH (const NetLink, link, links)
        for (char **address = link->addresses; *address; address++)
            if (net_address_in_subnet(*address, network) && !node_record(object).move_address)
                json_object_set_new(object, "move_address",
                                    json_stringn(*address, strcspn(*address, "/")));

    if (!*network || node_record(object).move_address) {
        alarms_clear(agent->alarms, PROBLEM_MOVE_NETWORK, NULL);
        return;
    }

    alarms_raise(
        agent->alarms, EVENT_WARNING, PROBLEM_MOVE_NETWORK, NULL, agent->node,
        "%s has no address in the migration network %s, and uses a cluster link instead",
        agent->node, network);
    if (!nodes->retry)
        nodes->retry = g_timeout_add_seconds(RETRY_SECONDS, on_retry, nodes);
}

/* Builds this node's document for the cluster store. Values that a newly started agent does not
 * know yet are copied from `present`, the stored document. */
static json_t *build_document_for_local_node(const ClusterNodes *nodes,
                                             const ClusterFacts *facts, const json_t *present)
{
    static const struct {
        const char *field, *name; /* key in the inventory, and key in the node's document */
    } copied[] = {
        {"cpus", "cpus"}, {"mem_total", "memory"}, {"kvm", "kvm"}, {"host_uuid", "host"}};

    const Agent *agent = nodes->agent;
    inventory_refresh(agent->inventory, OBJECT_NODE);
    const json_t *own = inventory_find(agent->inventory, OBJECT_NODE, agent->node);

    json_t *object = json_pack("{s:s}", "agent", GANTRY_VERSION);
    g_autoptr(CorosyncNode) node =
        facts->conf ? corosync_conf_find_node(facts->conf, agent->node) : NULL;
    if (node) {
        wire_set_integer(object, "number", node->id);
        json_object_set_new(object, "addresses", cluster_node_addresses_json(node));
    }

    for (guint i = 0; i < G_N_ELEMENTS(copied); i++) {
        json_t *value = json_object_get(own, copied[i].field);
        if (!value || json_is_null(value))
            value = json_object_get(present, copied[i].name);
        if (value)
            json_object_set(object, copied[i].name, value);
    }
    return object;
}

/* ---- updating the store ---- */

static gboolean notify_nodes_changed_in_idle(gpointer user)
{
    ClusterNodes *nodes = user;
    nodes->idle = 0;
    nodes->changed(nodes->user);
    return G_SOURCE_REMOVE;
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    ClusterNodes *nodes = user;
    if (!nodes->idle)
        nodes->idle = g_idle_add(notify_nodes_changed_in_idle, nodes);
}

static void on_node_documents_written(guint64 revision, const GError *error, gpointer user)
{
    PendingWrite *writing = user;
    if (writing->nodes)
        writing->nodes->writing = NULL;
    if (error)
        g_info("cannot update the node records in the store: %s", error->message);
    g_free(writing);
}

/* Writes the document, or deletes it if content is NULL. */
static void write_or_delete_node_document(ClusterNodes *nodes, const char *path,
                                          const json_t *content)
{
    nodes->writing = g_new(PendingWrite, 1);
    nodes->writing->nodes = nodes;
    Store *store = nodes->agent->store;
    store_commit(store, document_replace(store, path, content), on_node_documents_written,
                 nodes->writing);
}

static gboolean write_own_node_record(ClusterNodes *nodes, const ClusterFacts *facts)
{
    g_autofree char *path = node_record_path(nodes->agent->node);
    g_autoptr(json_t) present = document_read(nodes->agent->store, path, NULL);
    g_autoptr(json_t) wanted = build_document_for_local_node(nodes, facts, present);
    add_migration_address(nodes, wanted);
    if (json_equal(present, wanted))
        return FALSE;

    write_or_delete_node_document(nodes, path, wanted);
    return TRUE;
}

/* Finds the first outdated record of a node that is not in corosync.conf, and marks it as
 * removed or deletes it. */
static void update_removed_node_record(ClusterNodes *nodes, const ClusterFacts *facts)
{
    g_autoptr(GArray) stored = read_stored_nodes(nodes->agent->store);
    ARRAY_EACH (const StoredNode, node, stored) {
        gint64 now = wire_now_unix_seconds(), removed = node->record.removed;
        g_autoptr(CorosyncNode) configured =
            facts->conf ? corosync_conf_find_node(facts->conf, node->name) : NULL;
        if (configured || g_str_equal(node->name, nodes->agent->node) ||
            (facts->conf && removed && now - removed < CLUSTER_NODES_RETENTION))
            continue;

        json_t *marked = facts->conf && !removed ? node->record.json : NULL;
        if (marked) {
            /* Mark the node as dead only if it is offline. One that leaves voluntarily is still
             * in corosync's view after its removal from corosync.conf. */
            const MembershipNode *seen = membership_view_find_by_name(facts->view, node->name);
            wire_set_integer(marked, "removed", now);
            if (!seen || !seen->member)
                wire_set_boolean(marked, "dead", TRUE);
        }
        write_or_delete_node_document(nodes, node->path, marked);
        return;
    }
}

void cluster_nodes_sync_records(ClusterNodes *nodes, const ClusterFacts *facts, gboolean leads)
{
    Store *store = nodes->agent->store;
    if (!store || !store_is_loaded(store) || nodes->writing ||
        facts->store.state != STORE_WORKING || facts->conf_error)
        return;
    /* A missing corosync.conf does not mean that the other nodes were removed. */
    if (!facts->conf && !store_is_standalone(store))
        return;

    if (!nodes->watch) {
        nodes->watch = store_watch(store, FOLDER, on_document_changed, nodes, NULL);
        nodes->settings_watch =
            store_watch(store, CLUSTER_SETTINGS_PATH, on_document_changed, nodes, NULL);
        /* Process the node documents that the store has already loaded. */
        on_document_changed(NULL, NULL, 0, nodes);
    }

    /* A migration may depend on the releases that the records still name. */
    if (document_migration_is_due(store, NULL)) {
        if (!nodes->retry)
            nodes->retry = g_timeout_add_seconds(1, on_retry, nodes);
        return;
    }

    if (!write_own_node_record(nodes, facts) && leads)
        update_removed_node_record(nodes, facts);
}

ClusterNodes *cluster_nodes_new(Agent *agent, void (*changed)(gpointer user), gpointer user)
{
    ClusterNodes *nodes = g_new(ClusterNodes, 1);
    *nodes = (ClusterNodes){.agent = agent, .changed = changed, .user = user};
    return nodes;
}

void cluster_nodes_free(ClusterNodes *nodes)
{
    g_clear_handle_id(&nodes->idle, g_source_remove);
    g_clear_handle_id(&nodes->retry, g_source_remove);
    if (nodes->watch) {
        store_unwatch(nodes->agent->store, nodes->watch);
        store_unwatch(nodes->agent->store, nodes->settings_watch);
    }

    if (nodes->writing)
        nodes->writing->nodes = NULL;
    g_free(nodes);
}

/* ---- reading ---- */

json_t *cluster_nodes_read_document(const Store *store, const char *name)
{
    g_autofree char *path = node_record_path(name);
    return store ? document_read(store, path, NULL) : json_object();
}

char *cluster_nodes_name_by_number(const Store *store, guint number)
{
    g_autoptr(GArray) nodes = read_stored_nodes(store);
    ARRAY_EACH (const StoredNode, node, nodes)
        if (node->record.number == number && !is_node_removed(node))
            return g_strdup(node->name);
    return NULL;
}

const char *cluster_nodes_find_other_on_same_host(const Store *store, const char *name)
{
    g_autoptr(json_t) own = cluster_nodes_read_document(store, name);
    const char *host = node_record(own).host;
    g_autoptr(GArray) nodes = host ? read_stored_nodes(store) : NULL;
    ARRAY_EACH (const StoredNode, node, nodes)
        if (!g_str_equal(node->name, name) && !is_node_removed(node) &&
            g_strcmp0(node->record.host, host) == 0)
            return node->name;
    return NULL;
}

json_t *cluster_nodes_migration_addresses(const Store *store)
{
    g_autoptr(GArray) nodes = read_stored_nodes(store);
    json_t *addresses = json_object();
    ARRAY_EACH (const StoredNode, node, nodes)
        if (!is_node_removed(node))
            wire_set_nonempty_string(addresses, node->name, node->record.move_address);
    return addresses;
}

GPtrArray *cluster_nodes_list_removed_while_down(const Store *store)
{
    g_autoptr(GArray) nodes = read_stored_nodes(store);
    GPtrArray *dead = g_ptr_array_new_with_free_func(g_free);
    ARRAY_EACH (const StoredNode, node, nodes)
        if (node->record.dead)
            g_ptr_array_add(dead, g_strdup(node->name));
    return dead;
}

GPtrArray *cluster_nodes_list_removed(const Store *store)
{
    g_autoptr(GArray) nodes = read_stored_nodes(store);
    GPtrArray *removed = g_ptr_array_new_with_free_func((GDestroyNotify)corosync_node_free);
    ARRAY_EACH (const StoredNode, stored, nodes) {
        const json_t *addresses = stored->record.addresses;
        if (!is_node_removed(stored))
            continue;

        CorosyncNode *node = g_new0(CorosyncNode, 1);
        node->name = g_strdup(stored->name);
        for (guint i = 0; i < MIN(json_array_size(addresses), COROSYNC_LINKS_MAX); i++)
            node->addresses[i] = g_strdup(json_string_value(json_array_get(addresses, i)));
        g_ptr_array_add(removed, node);
    }
    return removed;
}

json_t *cluster_nodes_list(const ClusterFacts *facts)
{
    g_autoptr(GArray) nodes = read_stored_nodes(facts->documents);
    json_t *list = json_array();
    ARRAY_EACH (const StoredNode, node, nodes) {
        const MembershipNode *seen = membership_view_find_by_name(facts->view, node->name);
        json_t *object = node->record.json;
        if (!object || is_node_removed(node))
            continue;

        wire_set_string(object, "name", node->name);
        json_object_set_new(object, "member", seen ? json_boolean(seen->member) : json_null());
        json_array_append(list, object);
    }
    return list;
}

char *cluster_nodes_find_older(const Store *store)
{
    g_autoptr(GArray) nodes = read_stored_nodes(store);
    ARRAY_EACH (const StoredNode, node, nodes)
        if (!node->record.given.removed && wire_version_is_older(node->record.agent))
            return g_strdup(node->name);
    return NULL;
}
