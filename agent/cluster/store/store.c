/* Applies corosync.conf to the store: its members, joining and leaving. */
#include "agent/cluster/reconcile.h"
#include "agent/cluster/recover.h"
#include "agent/cluster/store/parting.h"
#include "agent/cluster/store/private.h"

enum { LEAVE_TIMEOUT = 10 /* seconds allowed for a requested leave to start */ };

/* ---- members ---- */

static void on_member_changed(guint64 revision, const GError *error, gpointer user)
{
    ClusterStore *self = user;
    if (!self->agent) { /* finish the cleanup that cluster_store_free() deferred */
        g_free(self);
        return;
    }

    self->changing = FALSE;
    if (error)
        g_info("the store's members were not changed: %s", error->message);
    else
        cluster_store_reconcile_members(self);
}

static const char *describe_change(const ClusterStore *self, const ConsensusChange *change)
{
    const ConsensusMember *member = consensus_members_find(
        (ConsensusMembers *)(gintptr)store_get_consensus_members(self->agent->store),
        change->node);
    if (change->remove)
        return "is removed from the members";
    if (member && change->votes < member->votes)
        return "loses a vote";
    return change->votes == 0 ? "is added to the members" : "gets a vote";
}

static gboolean is_leader(const ClusterStore *self)
{
    StoreStatus status;
    store_get_status(self->agent->store, &status);
    return self->grouped && status.state == STORE_WORKING && status.log.leader == self->node_id;
}

static guint list_store_member_candidates(const ClusterStore *self,
                                          ClusterCandidate *candidates)
{
    guint count = 0;
    for (guint i = 0; i < self->peers->len && count < CONSENSUS_MEMBERS_MAX; i++) {
        const ClusterStoreProcess *peer = self->peers->pdata[i];
        if (peer->known && !(peer->hello.flags & STORE_HELLO_LEAVING) &&
            peer->hello.cluster == store_get_cluster_id(self->agent->store))
            candidates[count++] = (ClusterCandidate){peer->peer.node, peer->hello.birth,
                                                     peer->status.state == STORE_WORKING};
    }
    return count;
}

void cluster_store_reconcile_members(ClusterStore *self)
{
    const ConsensusMembers *members = store_get_consensus_members(self->agent->store);
    ClusterCandidate candidates[CONSENSUS_MEMBERS_MAX];
    ConsensusChange change;
    if (self->changing || !self->conf || !members || !is_leader(self))
        return;

    /* If the store runs with a reduced number of voters that is now out of date, request a new
     * membership view instead of granting votes. */
    if (self->electorate > 0 && cluster_store_renew_epoch_if_stale(self))
        return;

    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(self->conf);
    if (!cluster_reconcile_plan_member_change(members, nodes, candidates,
                                              list_store_member_candidates(self, candidates),
                                              self->outlives, &change))
        return;

    self->changing = TRUE;
    g_message("store: node %u %s", change.node, describe_change(self, &change));
    store_change_members(self->agent->store, &change, on_member_changed, self);
}

/* ---- joining and detaching ---- */

static void join_store_consensus_group(ClusterStore *self, const CorosyncNode *node,
                                       guint64 number)
{
    self->grouped = TRUE;
    self->node_id = node->id;
    self->has_view_number = FALSE;
    store_join_consensus_group(self->agent->store, &(StoreGroup){.node = node->id,
                                                                 .cluster = number,
                                                                 .send = cluster_store_send,
                                                                 .user = self});
    cluster_store_start_hello_timer(self);
    cluster_store_send_hello(self, STORE_HELLO_RENEW);
}

/* Whether this node was removed from the store's members, or was always the only one. */
static gboolean can_become_standalone(const ClusterStore *self)
{
    const ConsensusMembers *members = store_get_consensus_members(self->agent->store);
    if (self->former_store_id != 0 &&
        self->former_store_id == store_get_cluster_id(self->agent->store))
        return TRUE;

    for (guint i = 0; members && i < members->count; i++)
        if (members->list[i].birth != store_get_instance_id(self->agent->store))
            return FALSE;
    return members != NULL;
}

static void on_parting_recorded(guint64 revision, const GError *error, gpointer user)
{
    if (error)
        g_message(
            "cannot record that this node has left alone, so disable the backup jobs that "
            "share a storage with its former cluster: %s",
            error->message);
}

static void switch_to_standalone(ClusterStore *self)
{
    if (store_is_standalone(self->agent->store) || !can_become_standalone(self))
        return;

    self->grouped = self->leaving = FALSE;
    g_clear_handle_id(&self->hello_timer, g_source_remove);
    store_message_packer_discard_all(self->packer);

    Store *store = self->agent->store;
    StoreTransaction *parting = cluster_parting_build_record(store, self->agent->node);
    store_make_standalone(store);
    if (parting)
        store_commit(store, parting, on_parting_recorded, NULL);

    if (self->left_cluster)
        self->left_cluster(self->agent);
}

void cluster_store_apply_corosync_conf(ClusterStore *self)
{
    if (!self->has_conf || !self->agent->store || !store_is_loaded(self->agent->store))
        return;
    if (!self->conf) {
        switch_to_standalone(self);
        return;
    }

    guint64 number = corosync_conf_get_store_id(self->conf);
    g_autoptr(CorosyncNode) node = corosync_conf_find_node(self->conf, self->agent->node);
    /* The founding node stays standalone until corosync is up. */
    gboolean early = number == store_get_cluster_id(self->agent->store) &&
                     self->peers->len == 0 && store_is_standalone(self->agent->store);
    if (number && node && !early && (!self->grouped || self->node_id != node->id))
        join_store_consensus_group(self, node, number);

    cluster_store_reconcile_members(self);
}

void cluster_store_set_corosync_conf(ClusterStore *self, const CorosyncText *conf, guint64 left)
{
    g_clear_pointer(&self->conf, corosync_text_free);
    self->conf = conf ? corosync_text_copy(conf) : NULL;
    self->former_store_id = left;
    self->has_conf = TRUE;
    cluster_store_apply_corosync_conf(self);
}

void cluster_store_on_state_changed(ClusterStore *self)
{
    cluster_store_apply_corosync_conf(self);
    cluster_store_mark_had_majority(self);
    cluster_store_send_hello(self, 0);
    cluster_store_reconcile_members(self);
    self->changed(self->user);
}

const ClusterStorePeer *cluster_store_peer_status(const ClusterStore *self, guint node)
{
    const ClusterStoreProcess *peer = cluster_store_find_peer(self, node);
    return peer && peer->known ? &peer->status : NULL;
}

gboolean cluster_store_has_vote(const ClusterStore *self, guint node)
{
    const ConsensusMembers *members = store_get_consensus_members(self->agent->store);
    if (!members)
        return FALSE;

    const ConsensusMember *member = consensus_members_find((ConsensusMembers *)members, node);
    if (!member || member->removed)
        return FALSE;
    return member->votes > 0 && cluster_store_is_member_present(self, member);
}

gboolean cluster_store_is_leader(const ClusterStore *self)
{
    return is_leader(self) || store_is_standalone(self->agent->store);
}

/* ---- leaving ---- */

void cluster_store_remove_local_member(ClusterStore *self, StoreDone done, gpointer user)
{
    const ConsensusMembers *members = store_get_consensus_members(self->agent->store);
    const ConsensusMember *own =
        members ? consensus_members_find((ConsensusMembers *)members, self->node_id) : NULL;

    self->leaving = TRUE;
    self->leaving_since = g_get_monotonic_time();
    cluster_store_send_hello(self, 0);

    if (!self->grouped || !own || own->removed ||
        own->votes == consensus_members_total_votes(members) ||
        own->birth != store_get_instance_id(self->agent->store)) {
        done(0, NULL, user);
        return;
    }

    ConsensusChange change = {.node = self->node_id, .birth = own->birth, .remove = TRUE};
    store_change_members(self->agent->store, &change, done, user);
}

void cluster_store_resync_after_join(ClusterStore *self)
{
    self->adopt_documents = TRUE;
}

void cluster_store_cancel_overdue_leave(ClusterStore *self)
{
    gint64 waited = g_get_monotonic_time() - self->leaving_since;
    if (!self->leaving || waited < (gint64)LEAVE_TIMEOUT * G_USEC_PER_SEC)
        return;
    self->leaving = FALSE;
    cluster_store_send_hello(self, 0);
}

ClusterStore *cluster_store_new(Agent *agent, Membership *membership, guint group,
                                void (*changed)(gpointer user), gpointer user)
{
    ClusterStore *self = g_new0(ClusterStore, 1);
    self->agent = agent;
    self->membership = membership;
    self->group = group;
    self->changed = changed;
    self->user = user;
    self->peers = g_ptr_array_new_with_free_func(cluster_store_peer_state_free);
    self->packer = store_message_packer_new();
    return self;
}

void cluster_store_set_leave_callback(ClusterStore *self, void (*left)(Agent *agent))
{
    self->left_cluster = left;
}

void cluster_store_free(ClusterStore *self)
{
    if (!self)
        return;

    if (self->agent->store)
        store_detach_transport(self->agent->store);
    cluster_recover_cancel_request(self);

    g_clear_handle_id(&self->flush_source, g_source_remove);
    g_clear_handle_id(&self->hello_timer, g_source_remove);
    store_message_packer_free(self->packer);
    g_ptr_array_unref(self->peers);
    corosync_text_free(self->conf);

    self->agent = NULL;
    if (!self->changing) /* otherwise the pending store callback frees self */
        g_free(self);
}
