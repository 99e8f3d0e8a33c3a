#include "agent/cluster/lost_nodes.h"

#include "backend/wire/message.h"

struct ClusterLostNodes {
    GHashTable *nodes; /* name -> gint64, seconds since 1970 */
    Local *local;      /* or NULL */
    gboolean has_view; /* `nodes` has been updated from corosync's membership */
    gboolean loading;  /* a database read is pending */
    gboolean freed;    /* free this struct when the pending database read completes */
    void (*on_loaded)(gpointer user);
    gpointer user;
};

static void lost_node_tracker_free(ClusterLostNodes *lost)
{
    g_hash_table_unref(lost->nodes);
    g_free(lost);
}

static void save_lost_nodes(const ClusterLostNodes *lost)
{
    if (!lost->local)
        return;
    json_t *nodes = json_object();
    HASH_EACH (void, since, lost->nodes)
        wire_set_integer(nodes, HASH_KEY(since), *(const gint64 *)since);
    local_db_save_lost_nodes(lost->local, nodes);
}

static void set_node_lost_time(ClusterLostNodes *lost, const char *node, gint64 since)
{
    g_hash_table_insert(lost->nodes, g_strdup(node), g_memdup2(&since, sizeof since));
}

/* ---- saved state ---- */

/* Restores the saved time at which a node was lost. Once corosync has reported a membership,
 * that decides which nodes are lost, and the saved state supplies only the time. */
static gboolean restore_node_lost_since(ClusterLostNodes *lost, const char *node, gint64 since)
{
    gint64 known = cluster_lost_node_since(lost, node);
    if (!*node || since <= 0 || (lost->has_view ? since >= known : known != 0))
        return FALSE;
    set_node_lost_time(lost, node, since);
    return TRUE;
}

static void on_loaded(json_t *rows, const GError *error, gpointer user)
{
    ClusterLostNodes *lost = user;
    gboolean changed = FALSE;
    lost->loading = FALSE;
    if (lost->freed) {
        lost_node_tracker_free(lost);
        return;
    }

    JSON_EACH (row, rows)
        if (restore_node_lost_since(lost, wire_get_string(row, "node", ""),
                                    wire_get_integer(row, "since", 0)))
            changed = TRUE;
    if (!changed)
        return;

    save_lost_nodes(lost);
    lost->on_loaded(lost->user);
}

ClusterLostNodes *cluster_lost_nodes_new(Local *local, void (*loaded)(gpointer user),
                                         gpointer user)
{
    ClusterLostNodes *lost = g_new(ClusterLostNodes, 1);
    *lost = (ClusterLostNodes){.local = local, .on_loaded = loaded, .user = user};
    lost->nodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    if (local) {
        lost->loading = TRUE;
        local_db_list_lost_nodes(local, on_loaded, lost);
    }
    return lost;
}

void cluster_lost_nodes_free(ClusterLostNodes *lost)
{
    lost->freed = TRUE;
    if (!lost->loading)
        lost_node_tracker_free(lost);
}

/* ---- current state ---- */

gboolean cluster_lost_nodes_update(ClusterLostNodes *lost, const ClusterFacts *facts)
{
    if (facts->conf && (!facts->view || facts->state != MEMBERSHIP_UP))
        return FALSE;

    gboolean changed = FALSE;
    g_autoptr(GHashTable) unseen = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) nodes = facts->conf ? corosync_conf_nodes(facts->conf) : NULL;
    PTR_EACH (const CorosyncNode, node, nodes) {
        const char *name = node->name;
        const MembershipNode *seen =
            name ? membership_view_find_by_name(facts->view, name) : NULL;
        if (!name || !*name || (seen && seen->member))
            continue;

        g_hash_table_add(unseen, (gpointer)name);
        if (!g_hash_table_contains(lost->nodes, name)) {
            set_node_lost_time(lost, name, wire_now_unix_seconds());
            changed = TRUE;
        }
    }

    HASH_EACH (void, since, lost->nodes) {
        if (!g_hash_table_contains(unseen, HASH_KEY(since))) { /* back, or removed */
            HASH_REMOVE(since);
            changed = TRUE;
        }
    }

    lost->has_view = TRUE;
    if (changed)
        save_lost_nodes(lost);
    return changed;
}

gint64 cluster_lost_node_since(const ClusterLostNodes *lost, const char *node)
{
    const gint64 *since = lost ? g_hash_table_lookup(lost->nodes, node) : NULL;
    return since ? *since : 0;
}

GHashTable *cluster_lost_nodes(const ClusterLostNodes *lost)
{
    return lost->nodes;
}
