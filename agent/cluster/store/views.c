/* Tracks the store's peers and their hellos, derives membership views from them, and transports
 * the store's messages. */
#include "agent/cluster/recover.h"
#include "agent/cluster/store/private.h"

#include <string.h>

enum {
    HELLO_AFTER = 500, /* ms between hello messages while the store's revision changes */
    /* HELLO_AFTER periods between hello messages while the revision is unchanged. */
    HELLO_EVERY = 4,
    STRAY_HELLOS_MAX = 2,   /* hellos from another membership view that trigger a new view */
    STRAY_DELAY = 5,        /* seconds for slow nodes to join before a new membership view */
    STRAY_BACKOFF_MAX = 12, /* maximum backoff, as a multiple of STRAY_DELAY */
    QUEUE_MAX = 64,         /* store message chunks sent to corosync per main loop iteration */
};

void cluster_store_peer_state_free(gpointer data)
{
    ClusterStoreProcess *peer = data;
    store_message_unpacker_free(peer->unpacker);
    g_free(peer);
}

ClusterStoreProcess *cluster_store_find_peer(const ClusterStore *self, guint node)
{
    PTR_EACH (ClusterStoreProcess, peer, self->peers)
        if (peer->peer.node == node)
            return peer;
    return NULL;
}

/* ---- hellos ---- */

void cluster_store_send_hello(ClusterStore *self, guint8 flags)
{
    StoreStatus status;
    if (!self->grouped || self->peers->len == 0)
        return;

    store_get_status(self->agent->store, &status);
    self->hello_revision = status.revision;
    self->quiet = 0;
    StoreHello hello = {.nonce = (guint64)g_random_int() << 32 | g_random_int(),
                        .view = self->has_view_number ? self->view : 0,
                        .flags = flags | (self->leaving ? STORE_HELLO_LEAVING : 0),
                        .cluster = store_get_cluster_id(self->agent->store),
                        .birth = store_get_instance_id(self->agent->store),
                        .state = (guint8)status.state,
                        .revision = status.revision,
                        .applied = status.log.applied};

    g_autoptr(GBytes) bytes = store_hello_encode(&hello);
    gsize size;
    const void *data = g_bytes_get_data(bytes, &size);
    (void)membership_send_cpg_message(self->membership, self->group, data, size, NULL);
}

/* Returns whether a peer is in a different membership view, and so cannot exchange messages
 * with the others. A view takes its number from a hello message, which the peer may have missed
 * because corosync blocked it from sending its own. */
static gboolean any_peer_in_other_membership(const ClusterStore *self)
{
    gint64 seconds = (gint64)STRAY_DELAY * MIN(1 + self->renewals, STRAY_BACKOFF_MAX);
    if (!self->has_view_number ||
        g_get_monotonic_time() - self->since < seconds * G_USEC_PER_SEC)
        return FALSE;

    PTR_EACH (const ClusterStoreProcess, peer, self->peers)
        if (peer->stray_hellos >= STRAY_HELLOS_MAX)
            return TRUE;
    return FALSE;
}

/* Only the known peer with the lowest node id requests a new membership view. That node always
 * notices a view mismatch: either a peer is in another view, or the node itself is, and then
 * all its peers appear to be. */
static gboolean has_lowest_node_id_among_peers(const ClusterStore *self)
{
    PTR_EACH (const ClusterStoreProcess, peer, self->peers)
        if (peer->known && peer->peer.node < self->node_id)
            return FALSE;
    return TRUE;
}

static void resync_store_if_from_other_cluster(ClusterStore *self)
{
    const StoreState state = store_state(self->agent->store);
    if (state == STORE_WORKING)
        self->adopt_documents = FALSE;
    if (self->adopt_documents && state == STORE_FOREIGN)
        self->adopt_documents = !store_resync(self->agent->store, NULL);
}

static gboolean on_hello_timer(gpointer user)
{
    ClusterStore *self = user;
    if (self->adopt_documents)
        resync_store_if_from_other_cluster(self);

    if (has_lowest_node_id_among_peers(self) && any_peer_in_other_membership(self)) {
        g_message(
            "store: a node has a different membership view: starting a new view on all nodes");
        self->renewals++;
        cluster_store_send_hello(self, STORE_HELLO_RENEW);
    } else if (store_get_current_revision(self->agent->store) != self->hello_revision ||
               ++self->quiet >= HELLO_EVERY) {
        cluster_store_send_hello(self, 0);
    }
    return G_SOURCE_CONTINUE;
}

void cluster_store_start_hello_timer(ClusterStore *self)
{
    if (!self->hello_timer)
        self->hello_timer = g_timeout_add(HELLO_AFTER, on_hello_timer, self);
}

/* ---- views ---- */

/* Returns TRUE if no other partition can have made progress: quorum was never lost, even
 * briefly, since the store last had its own majority. A node that starts alone cannot know
 * this. The missing agents either stopped while their nodes stayed in the ring, so they cannot
 * have continued, or the quorum device has voted for this partition. */
static gboolean is_sole_surviving_partition(const ClusterStore *self,
                                            const MembershipView *view)
{
    if (!self->had_majority || self->losses != view->losses || !view->quorate)
        return FALSE;
    return self->lost == membership_count_lost_peers(self->membership, self->group) ||
           (view->qdevice_votes && membership_view_count_members(view) == self->peers->len);
}

/* Records that the store is working with a real majority. The store's status is stale between
 * the loss of a member and the next view, and corosync's view may be too, so a partition
 * without quorum must not be recorded as working. */
void cluster_store_mark_had_majority(ClusterStore *self)
{
    const MembershipView *view = membership_get_view(self->membership);
    if (!view || !view->quorate || !self->has_view_number || self->electorate > 0)
        return;
    if (store_state(self->agent->store) != STORE_WORKING ||
        self->peers->len > membership_view_count_members(view))
        return;

    self->had_majority = TRUE;
    self->forced_recovery = FALSE;
    cluster_recover_reply_with_success(self);
    self->losses = view->losses;
    self->lost = membership_count_lost_peers(self->membership, self->group);
}

/* A peer that has not sent a hello yet is assumed to still have the same store database. */
gboolean cluster_store_is_member_present(const ClusterStore *self,
                                         const ConsensusMember *member)
{
    const ClusterStoreProcess *peer = cluster_store_find_peer(self, member->node);
    return peer && (!peer->known || peer->hello.birth == member->birth);
}

guint cluster_store_count_online_votes(const ClusterStore *self, guint *total)
{
    const ConsensusMembers *members = store_get_consensus_members(self->agent->store);
    guint here = 0;
    *total = members ? consensus_members_total_votes(members) : 0;
    for (guint i = 0; members && i < members->count; i++)
        here += cluster_store_is_member_present(self, &members->list[i])
                    ? members->list[i].votes
                    : 0;
    return here;
}

/* Returns the reduced number of voters, or 0 if it is not reduced. It is reduced if an
 * administrator lowered corosync's expected votes below those in corosync.conf, or if the store
 * continues although the online members are no majority: after an administrator's recovery, or
 * as the surviving half. *outlives is set to TRUE if the store continues in this way. */
static guint reduced_expected_votes(const ClusterStore *self, gboolean *outlives)
{
    const MembershipView *view = membership_get_view(self->membership);
    guint all = 0, total, here = cluster_store_count_online_votes(self, &total);

    const gboolean lacks_majority = view && here > 0 && 2 * here <= total;
    if (!lacks_majority)
        *outlives = FALSE;
    else if (self->forced_recovery)
        *outlives = TRUE;
    else
        *outlives = 2 * here == total && is_sole_surviving_partition(self, view);
    if (*outlives)
        return 2 * here - 1;

    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        all += node->votes;
    return view && view->expected < all ? view->expected : 0;
}

static void begin_membership_epoch(ClusterStore *self, guint64 number)
{
    guint32 nodes[CONSENSUS_MEMBERS_MAX];
    guint count = MIN(self->peers->len, G_N_ELEMENTS(nodes));
    for (guint i = 0; i < count; i++)
        nodes[i] = ((const ClusterStoreProcess *)self->peers->pdata[i])->peer.node;

    self->has_view_number = TRUE;
    self->view = number;
    self->since = g_get_monotonic_time();
    PTR_EACH (ClusterStoreProcess, peer, self->peers)
        peer->stray_hellos = 0;
    self->renewing = FALSE;

    self->electorate = reduced_expected_votes(self, &self->outlives);
    store_set_membership_view(self->agent->store, number, nodes, count, self->electorate,
                              self->forced_recovery);
}

/* Ends the current membership view. Messages are ignored until the next view has its number,
 * which takes a moment. The store is left without a view only if corosync is gone. */
static void end_membership_epoch(ClusterStore *self)
{
    self->has_view_number = self->renewing = self->forced_recovery = FALSE;
    self->renewals = 0;
    store_message_packer_discard_all(self->packer);
    if (self->peers->len == 0)
        store_set_membership_view(self->agent->store, 0, NULL, 0, 0, FALSE);
}

static void handle_hello(ClusterStore *self, ClusterStoreProcess *peer, const StoreHello *hello)
{
    peer->known = TRUE;
    peer->hello = *hello;
    peer->stray_hellos =
        self->has_view_number && hello->view != self->view ? peer->stray_hellos + 1 : 0;
    peer->status =
        (ClusterStorePeer){MIN(hello->state, STORE_FOREIGN), hello->revision, hello->applied};

    if (hello->flags & STORE_HELLO_RECOVER)
        self->forced_recovery = TRUE;
    if (self->grouped && (!self->has_view_number || hello->flags & STORE_HELLO_RENEW))
        begin_membership_epoch(self, hello->nonce);
    else
        (void)cluster_store_renew_epoch_if_stale(
            self); /* the peer's identity may have changed */

    cluster_store_reconcile_members(self);
}

gboolean cluster_store_renew_epoch_if_stale(ClusterStore *self)
{
    gboolean outlives;
    if (!self->has_view_number || reduced_expected_votes(self, &outlives) == self->electorate)
        return FALSE;

    if (!self->renewing)
        cluster_store_send_hello(self, STORE_HELLO_RENEW);
    self->renewing = TRUE;
    return TRUE;
}

void cluster_store_on_membership_view(ClusterStore *self)
{
    cluster_store_mark_had_majority(self);
    (void)cluster_store_renew_epoch_if_stale(self);
}

void cluster_store_on_membership_change(ClusterStore *self, const MembershipPeer *peers,
                                        guint count)
{
    g_autoptr(GPtrArray) before = g_steal_pointer(&self->peers);
    self->peers = g_ptr_array_new_with_free_func(cluster_store_peer_state_free);
    for (guint i = 0; i < count; i++) {
        ClusterStoreProcess *peer = NULL;
        for (guint old = 0; old < before->len && !peer; old++) {
            const ClusterStoreProcess *candidate = before->pdata[old];
            if (memcmp(&candidate->peer, &peers[i], sizeof peers[i]) == 0)
                peer = g_ptr_array_steal_index_fast(before, old);
        }

        if (!peer) {
            peer = g_new0(ClusterStoreProcess, 1);
            peer->peer = peers[i];
            peer->unpacker = store_message_unpacker_new();
        }
        g_ptr_array_add(self->peers, peer);
    }

    end_membership_epoch(self);
    cluster_store_apply_corosync_conf(self);
    cluster_store_send_hello(self, 0);
    self->changed(self->user);
}

/* ---- sending ---- */

static gboolean on_flush_send_queue(gpointer user)
{
    ClusterStore *self = user;
    g_autoptr(GBytes) chunk = NULL;
    for (guint i = 0; i < QUEUE_MAX && (chunk = store_message_packer_next_chunk(self->packer));
         i++) {
        gsize size;
        const void *data = g_bytes_get_data(chunk, &size);
        /* A chunk that corosync refuses is dropped; the store retries. */
        (void)membership_send_cpg_message(self->membership, self->group, data, size, NULL);
        g_clear_pointer(&chunk, g_bytes_unref);
    }

    if (store_message_packer_queued_bytes(self->packer) > 0)
        return G_SOURCE_CONTINUE;
    self->flush_source = 0;
    return G_SOURCE_REMOVE;
}

/* Messages queued in one main loop iteration are sent as a batch. */
void cluster_store_send(GBytes *message, gpointer user)
{
    ClusterStore *self = user;
    if (self->peers->len == 0)
        return;
    store_message_packer_enqueue(self->packer, message);
    if (!self->flush_source)
        self->flush_source = g_idle_add_full(G_PRIORITY_HIGH, on_flush_send_queue, self, NULL);
}

/* ---- receiving ---- */

static void deliver_message(GBytes *message, gpointer user)
{
    ClusterStore *self = user;
    if (self->has_view_number)
        store_handle_peer_message(self->agent->store, self->receiving, message);
}

void cluster_store_on_message(ClusterStore *self, const MembershipPeer *from, const void *data,
                              size_t size)
{
    ClusterStoreProcess *peer = cluster_store_find_peer(self, from->node);
    StoreHello hello;
    if (!peer || peer->peer.process != from->process)
        return;

    switch (store_stream_parse_packet_kind(data, size)) {
    case STORE_HELLO:
        if (store_hello_decode(data, size, &hello))
            handle_hello(self, peer, &hello);
        break;
    case STORE_CHUNK:
        self->receiving = from->node;
        (void)store_message_unpacker_feed_chunk(peer->unpacker, data, size, deliver_message,
                                                self);
        break;
    default:
        if (size > 0 && *(const guint8 *)data != STORE_STREAM_VERSION)
            peer->other_version = *(const guint8 *)data;
        break;
    }
}

guint cluster_store_get_mismatched_version(const ClusterStore *self, guint node)
{
    const ClusterStoreProcess *peer = cluster_store_find_peer(self, node);
    return peer ? peer->other_version : 0;
}
