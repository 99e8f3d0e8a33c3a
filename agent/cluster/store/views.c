/* Tracks the store's peers and their hellos, and derives membership views from them. */
#include "agent/cluster/recover.h"
#include "agent/cluster/store/private.h"

#include <string.h>

enum {
    HELLO_AFTER = 500,  /* ms, if the revision has changed */
    HELLO_EVERY = 4,    /* intervals between hellos otherwise */
    ASTRAY_MAX = 2,     /* hellos from another view that trigger a new view */
    ASTRAY_AFTER = 5,   /* seconds for slow nodes to join a view first */
    ASTRAY_FACTOR = 12, /* maximum backoff, as a multiple of ASTRAY_AFTER */
};

void cluster_store_process_free(gpointer data)
{
    ClusterStoreProcess *peer = data;
    store_unpacker_free(peer->unpacker);
    g_free(peer);
}

ClusterStoreProcess *cluster_store_find(const ClusterStore *part, guint node)
{
    for (guint i = 0; i < part->peers->len; i++)
        if (((ClusterStoreProcess *)part->peers->pdata[i])->peer.node == node)
            return part->peers->pdata[i];
    return NULL;
}

/* ---- hellos ---- */

void cluster_store_send_hello(ClusterStore *part, guint8 flags)
{
    StoreStatus status;
    if (!part->grouped || part->peers->len == 0)
        return;
    store_status(part->agent->store, &status);
    part->said = status.revision;
    part->quiet = 0;
    StoreHello hello = {.nonce = (guint64)g_random_int() << 32 | g_random_int(),
                        .view = part->counted ? part->view : 0,
                        .flags = flags | (part->leaving ? STORE_HELLO_LEAVING : 0),
                        .cluster = store_cluster(part->agent->store),
                        .birth = store_birth(part->agent->store),
                        .state = (guint8)status.state,
                        .revision = status.revision,
                        .applied = status.log.applied};
    g_autoptr(GBytes) bytes = store_hello_encode(&hello);
    gsize size;
    const void *data = g_bytes_get_data(bytes, &size);
    (void)membership_send(part->membership, part->group, data, size, NULL);
}

/* Detects a node in a different view, which cannot exchange messages with the others. It may
 * have missed the hello that numbered their view, because its own was not sent while corosync
 * blocked it. */
static gboolean any_peer_in_other_view(const ClusterStore *part)
{
    gint64 seconds = (gint64)ASTRAY_AFTER * MIN(1 + part->renewals, ASTRAY_FACTOR);
    if (!part->counted || g_get_monotonic_time() - part->since < seconds * G_USEC_PER_SEC)
        return FALSE;
    for (guint i = 0; i < part->peers->len; i++)
        if (((const ClusterStoreProcess *)part->peers->pdata[i])->astray >= ASTRAY_MAX)
            return TRUE;
    return FALSE;
}

/* Only the known peer with the lowest node id requests a new view. It sees the stray node or,
 * if it is the stray itself, sees all the others as strays. */
static gboolean is_lowest_known_node(const ClusterStore *part)
{
    PTR_EACH (const ClusterStoreProcess, peer, part->peers)
        if (peer->known && peer->peer.node < part->own)
            return FALSE;
    return TRUE;
}

/* Resyncs from the cluster once the local store is known to belong to another cluster. */
static void adopt(ClusterStore *part)
{
    StoreStatus status;
    store_status(part->agent->store, &status);
    if (status.state == STORE_WORKING)
        part->adopts = FALSE;
    if (part->adopts && status.state == STORE_FOREIGN)
        part->adopts = !store_resync(part->agent->store, NULL);
}

static gboolean on_hello_timer(gpointer user)
{
    ClusterStore *part = user;
    if (part->adopts)
        adopt(part);
    if (is_lowest_known_node(part) && any_peer_in_other_view(part)) {
        g_message(
            "store: a node has a different membership view: starting a new view on all nodes");
        part->renewals++;
        cluster_store_send_hello(part, STORE_HELLO_RENEW);
    } else if (store_revision(part->agent->store) != part->said ||
               ++part->quiet >= HELLO_EVERY) {
        cluster_store_send_hello(part, 0);
    }
    return G_SOURCE_CONTINUE;
}

void cluster_store_begin_hellos(ClusterStore *part)
{
    if (!part->hello_timer)
        part->hello_timer = g_timeout_add(HELLO_AFTER, on_hello_timer, part);
}

/* ---- views ---- */

/* Returns TRUE if no other partition can have made progress: quorum was never lost, even
 * briefly, since the store last had its own majority. A node that starts alone cannot know
 * this. The missing agents either stopped while their nodes stayed in the ring, so they cannot
 * have continued, or the quorum device has voted for this partition. */
static gboolean is_survivor(const ClusterStore *part, const MembershipView *view)
{
    if (!part->worked || part->losses != view->losses || !view->quorate)
        return FALSE;
    return part->lost == membership_lost(part->membership, part->group) ||
           (view->qdevice_votes && membership_view_members(view) == part->peers->len);
}

/* Records that the store works with its own majority. The store's status is stale between the
 * loss of a member and the next view, and corosync's view may be too; a half without quorum
 * must not count that as working. */
void cluster_store_record_majority(ClusterStore *part)
{
    StoreStatus status;
    const MembershipView *view = membership_view(part->membership);
    store_status(part->agent->store, &status);
    if (!view || !view->quorate || !part->counted || part->electorate > 0 ||
        status.state != STORE_WORKING || part->peers->len > membership_view_members(view))
        return;
    part->worked = TRUE;
    part->recovers = FALSE;
    cluster_recover_end(part);
    part->losses = view->losses;
    part->lost = membership_lost(part->membership, part->group);
}

/* A peer that has not sent a hello yet is assumed to be the same member as before. */
gboolean cluster_store_member_present(const ClusterStore *part, const ReplicaMember *member)
{
    const ClusterStoreProcess *peer = cluster_store_find(part, member->node);
    return peer && (!peer->known || peer->hello.birth == member->birth);
}

guint cluster_store_count_present(const ClusterStore *part, guint *total)
{
    const ReplicaMembers *members = store_members(part->agent->store);
    guint here = 0;
    *total = members ? replica_members_total(members) : 0;
    for (guint i = 0; members && i < members->count; i++)
        here +=
            cluster_store_member_present(part, &members->list[i]) ? members->list[i].votes : 0;
    return here;
}

/* Returns TRUE if the present members continue as if they were all: after an administrator's
 * recovery, or as the surviving half. */
static gboolean runs_without_majority(const ClusterStore *part, const MembershipView *view,
                                      guint *here)
{
    guint total;
    *here = cluster_store_count_present(part, &total);
    return *here > 0 && 2 * *here <= total &&
           (part->recovers || (2 * *here == total && is_survivor(part, view)));
}

/* Returns the reduced electorate, or 0. It is reduced if an administrator lowered corosync's
 * expected votes below the file's; or see runs_without_majority(). */
static guint find_electorate(const ClusterStore *part, gboolean *outlives)
{
    const MembershipView *view = membership_view(part->membership);
    guint all = 0, here;
    *outlives = view && runs_without_majority(part, view, &here);
    for (guint i = 0; view && i < view->nodes->len; i++)
        all += ((const MembershipNode *)view->nodes->pdata[i])->votes;
    if (*outlives)
        return 2 * here - 1;
    return view && view->expected < all ? view->expected : 0;
}

static void begin_view(ClusterStore *part, guint64 number)
{
    guint32 nodes[REPLICA_MEMBERS_MAX];
    guint count = MIN(part->peers->len, G_N_ELEMENTS(nodes));
    for (guint i = 0; i < count; i++)
        nodes[i] = ((const ClusterStoreProcess *)part->peers->pdata[i])->peer.node;
    part->counted = TRUE;
    part->view = number;
    part->since = g_get_monotonic_time();
    for (guint i = 0; i < part->peers->len; i++)
        ((ClusterStoreProcess *)part->peers->pdata[i])->astray = 0;
    part->renewing = FALSE;
    part->electorate = find_electorate(part, &part->outlives);
    store_view(part->agent->store, number, nodes, count, part->electorate, part->recovers);
}

/* Messages are ignored until the next view has its number, which takes a moment. The store is
 * left without a view only if corosync is gone. */
static void end_view(ClusterStore *part)
{
    part->counted = part->renewing = part->recovers = FALSE;
    part->renewals = 0;
    store_packer_drop(part->packer);
    if (part->peers->len == 0)
        store_view(part->agent->store, 0, NULL, 0, 0, FALSE);
}

void cluster_store_handle_hello(ClusterStore *part, ClusterStoreProcess *peer,
                                const StoreHello *hello)
{
    peer->known = TRUE;
    peer->hello = *hello;
    peer->astray = part->counted && hello->view != part->view ? peer->astray + 1 : 0;
    peer->line =
        (ClusterStorePeer){MIN(hello->state, STORE_FOREIGN), hello->revision, hello->applied};
    if (hello->flags & STORE_HELLO_RECOVER)
        part->recovers = TRUE;
    if (part->grouped && (!part->counted || hello->flags & STORE_HELLO_RENEW))
        begin_view(part, hello->nonce);
    else
        (void)cluster_store_renew(part); /* the peer's identity may have changed */
    cluster_store_reconcile(part);
}

gboolean cluster_store_renew(ClusterStore *part)
{
    gboolean outlives;
    if (!part->counted || find_electorate(part, &outlives) == part->electorate)
        return FALSE;
    if (!part->renewing)
        cluster_store_send_hello(part, STORE_HELLO_RENEW);
    part->renewing = TRUE;
    return TRUE;
}

void cluster_store_view(ClusterStore *part)
{
    cluster_store_record_majority(part);
    (void)cluster_store_renew(part);
}

void cluster_store_members(ClusterStore *part, const MembershipPeer *peers, guint count)
{
    g_autoptr(GPtrArray) before = g_steal_pointer(&part->peers);
    part->peers = g_ptr_array_new_with_free_func(cluster_store_process_free);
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
            peer->unpacker = store_unpacker_new();
        }
        g_ptr_array_add(part->peers, peer);
    }
    end_view(part);
    cluster_store_settle(part);
    cluster_store_send_hello(part, 0);
    part->changed(part->user);
}
