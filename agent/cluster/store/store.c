/* Applies corosync.conf to the store: its members, joining and leaving. */
#include "agent/cluster/reconcile.h"
#include "agent/cluster/recover.h"
#include "agent/cluster/store/private.h"

enum { STAY_AFTER = 10 /* seconds allowed for a requested leave to start */ };

/* ---- members ---- */

static void on_member_changed(guint64 revision, const GError *error, gpointer user)
{
    ClusterStore *part = user;
    if (!part->agent) { /* freed before the store's callback ran */
        g_free(part);
        return;
    }
    part->changing = FALSE;
    if (error)
        g_info("the store's members were not changed: %s", error->message);
    else
        cluster_store_reconcile(part);
}

static const char *describe_change(const ClusterStore *part, const ReplicaChange *change)
{
    const ReplicaMember *member = replica_members_find(
        (ReplicaMembers *)(gintptr)store_members(part->agent->store), change->node);
    if (change->remove)
        return "is removed from the members";
    if (member && change->votes < member->votes)
        return "loses a vote";
    return change->votes == 0 ? "is added to the members" : "gets a vote";
}

static void change_member(ClusterStore *part, const ReplicaChange *change)
{
    part->changing = TRUE;
    g_message("store: node %u %s", change->node, describe_change(part, change));
    store_change_members(part->agent->store, change, on_member_changed, part);
}

static gboolean is_leader(const ClusterStore *part)
{
    StoreStatus status;
    store_status(part->agent->store, &status);
    return part->grouped && status.state == STORE_WORKING && status.log.leader == part->own;
}

/* Lists the online nodes that are eligible as members. */
static guint list_candidates(const ClusterStore *part, ClusterCandidate *candidates)
{
    guint count = 0;
    for (guint i = 0; i < part->peers->len && count < REPLICA_MEMBERS_MAX; i++) {
        const ClusterStoreProcess *peer = part->peers->pdata[i];
        if (peer->known && !(peer->hello.flags & STORE_HELLO_LEAVING) &&
            peer->hello.cluster == store_cluster(part->agent->store))
            candidates[count++] = (ClusterCandidate){peer->peer.node, peer->hello.birth,
                                                     peer->line.state == STORE_WORKING};
    }
    return count;
}

void cluster_store_reconcile(ClusterStore *part)
{
    const ReplicaMembers *members = store_members(part->agent->store);
    ClusterCandidate candidates[REPLICA_MEMBERS_MAX];
    ReplicaChange change;
    if (part->changing || !part->conf || !members || !is_leader(part))
        return;
    /* Do not grant votes in a view with a reduced electorate. */
    if (part->electorate > 0 && cluster_store_renew(part))
        return;
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(part->conf);
    if (cluster_reconcile_next(members, nodes, candidates, list_candidates(part, candidates),
                               part->outlives, &change))
        change_member(part, &change);
}

/* ---- joining and detaching ---- */

static void join(ClusterStore *part, const CorosyncNode *node, guint64 number)
{
    part->grouped = TRUE;
    part->own = node->id;
    part->counted = FALSE;
    store_join(part->agent->store, &(StoreGroup){.node = node->id,
                                                 .cluster = number,
                                                 .send = cluster_store_send,
                                                 .user = part});
    cluster_store_begin_hellos(part);
    cluster_store_send_hello(part, STORE_HELLO_RENEW);
}

/* Returns TRUE if this node was removed from the store's members, or was always the only
 * one. */
static gboolean may_go_standalone(const ClusterStore *part)
{
    const ReplicaMembers *members = store_members(part->agent->store);
    if (part->left != 0 && part->left == store_cluster(part->agent->store))
        return TRUE;
    for (guint i = 0; members && i < members->count; i++)
        if (members->list[i].birth != store_birth(part->agent->store))
            return FALSE;
    return members != NULL;
}

static void go_standalone(ClusterStore *part)
{
    if (store_is_alone(part->agent->store) || !may_go_standalone(part))
        return;
    part->grouped = part->leaving = FALSE;
    g_clear_handle_id(&part->hello_timer, g_source_remove);
    store_packer_drop(part->packer);
    store_part(part->agent->store);
    if (part->left_cluster)
        part->left_cluster(part->agent);
}

void cluster_store_settle(ClusterStore *part)
{
    if (!part->told || !part->agent->store || !store_is_loaded(part->agent->store))
        return;
    if (!part->conf) {
        go_standalone(part);
        return;
    }
    guint64 number = corosync_conf_store(part->conf);
    CorosyncNode *node = corosync_conf_node(part->conf, part->agent->node);
    /* The founding node stays standalone until corosync is up. */
    gboolean early = number == store_cluster(part->agent->store) && part->peers->len == 0 &&
                     store_is_alone(part->agent->store);
    if (number && node && !early && (!part->grouped || part->own != node->id))
        join(part, node, number);
    corosync_node_free(node);
    cluster_store_reconcile(part);
}

void cluster_store_conf(ClusterStore *part, const CorosyncText *conf, guint64 left)
{
    g_clear_pointer(&part->conf, corosync_text_free);
    part->conf = conf ? corosync_text_copy(conf) : NULL;
    part->left = left;
    part->told = TRUE;
    cluster_store_settle(part);
}

void cluster_store_changed(ClusterStore *part)
{
    cluster_store_settle(part);
    cluster_store_record_majority(part);
    cluster_store_send_hello(part, 0);
    cluster_store_reconcile(part);
    part->changed(part->user);
}

const ClusterStorePeer *cluster_store_peer(const ClusterStore *part, guint node)
{
    const ClusterStoreProcess *peer = cluster_store_find(part, node);
    return peer && peer->known ? &peer->line : NULL;
}

gboolean cluster_store_is_leader(const ClusterStore *part)
{
    return is_leader(part) || store_is_alone(part->agent->store);
}

/* ---- leaving ---- */

void cluster_store_leave(ClusterStore *part, StoreDone done, gpointer user)
{
    const ReplicaMembers *members = store_members(part->agent->store);
    const ReplicaMember *own =
        members ? replica_members_find((ReplicaMembers *)members, part->own) : NULL;
    part->leaving = TRUE;
    part->leaving_since = g_get_monotonic_time();
    cluster_store_send_hello(part, 0);
    if (!part->grouped || !own || own->removed ||
        own->votes == replica_members_total(members) ||
        own->birth != store_birth(part->agent->store)) {
        done(0, NULL, user);
        return;
    }
    ReplicaChange change = {.node = part->own, .birth = own->birth, .remove = TRUE};
    store_change_members(part->agent->store, &change, done, user);
}

void cluster_store_adopt(ClusterStore *part)
{
    part->adopts = TRUE;
}

void cluster_store_stay(ClusterStore *part)
{
    gint64 waited = g_get_monotonic_time() - part->leaving_since;
    if (!part->leaving || waited < (gint64)STAY_AFTER * G_USEC_PER_SEC)
        return;
    part->leaving = FALSE;
    cluster_store_send_hello(part, 0);
}

/* ---- lifecycle ---- */

ClusterStore *cluster_store_new(Agent *agent, Membership *membership, guint group,
                                void (*changed)(gpointer user), gpointer user)
{
    ClusterStore *part = g_new0(ClusterStore, 1);
    part->agent = agent;
    part->membership = membership;
    part->group = group;
    part->changed = changed;
    part->user = user;
    part->peers = g_ptr_array_new_with_free_func(cluster_store_process_free);
    part->packer = store_packer_new();
    return part;
}

void cluster_store_on_left(ClusterStore *part, void (*left)(Agent *agent))
{
    part->left_cluster = left;
}

void cluster_store_free(ClusterStore *part)
{
    if (!part)
        return;
    if (part->agent->store)
        store_mute(part->agent->store);
    cluster_recover_cancel(part);
    g_clear_handle_id(&part->pump, g_source_remove);
    g_clear_handle_id(&part->hello_timer, g_source_remove);
    store_packer_free(part->packer);
    g_ptr_array_unref(part->peers);
    corosync_text_free(part->conf);
    part->agent = NULL;
    if (!part->changing) /* else the pending store callback frees it */
        g_free(part);
}
