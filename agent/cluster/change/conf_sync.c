#include "agent/cluster/change/conf_sync.h"

#include "agent/cluster/change/steps.h"
#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/core/worker.h"
#include "backend/base/error.h"
#include "backend/corosync/change_message.h"
#include "backend/corosync/conf.h"

#include <string.h>

enum { STEP_DEADLINE = 30000 /* ms */ };

typedef struct {
    MembershipPeer peer;
    guint64 version;
    char *hash;
} PeerAgent; /* an agent in corosync's process group, possibly the local one */

struct CorosyncConfSync {
    Agent *agent;
    Membership *membership;
    void (*changed)(gpointer user);
    gpointer user;
    GArray *peers;     /* of MembershipPeer: all processes in corosync's process group */
    GPtrArray *agents; /* of PeerAgent: agents that have announced their presence */
    char *text;        /* this node's corosync.conf; NULL: none */
    guint64 version;
    /* The change in progress; `change` is NULL if there is none. */
    char *change;
    MembershipPeer leader;
    guint64 target; /* config_version of the proposed corosync.conf */
    guint without;
    gboolean restores, committed;
    guint reload_after_leave; /* node whose departure triggers a corosync reload; 0: none */
    guint undone;             /* agents that have confirmed the corosync.conf rollback */
    gboolean reload;          /* reload corosync once all agents have reverted corosync.conf */
    GQueue steps;             /* of ClusterStep; they run one at a time, in order */
    gboolean step_running;    /* a worker is running the first entry of `steps` */
};

/* ---- sending ---- */

static void send_message(const CorosyncConfSync *self, ConfMessage message)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *hash = self->text ? corosync_conf_text_hash(self->text) : NULL;
    if (!message.hash) {
        message.hash = hash;
        message.version = self->version;
    }

    g_autofree char *line = corosync_conf_message_serialize(&message);
    if (!membership_send_cpg_message(self->membership, CLUSTER_GROUP_CONFIG, line, strlen(line),
                                     &error) &&
        wire_error_code(error) != WIRE_ERROR_UNAVAILABLE) /* corosync down has its own alarm */
        g_info("corosync.conf: %s", error->message);
}

static void announce_conf_version_to_peers(const CorosyncConfSync *self)
{
    if (self->peers->len > 0)
        send_message(self, (ConfMessage){.kind = CHANGE_HERE});
}

static void on_corosync_reloaded(const GError *error, gpointer user)
{
    if (error)
        g_warning("corosync.conf: %s", error->message);
}

/* One reload affects all members, so only the agent with the lowest node id requests it. */
static void reload_corosync_if_lowest_node_id(const CorosyncConfSync *self)
{
    const MembershipView *view = membership_get_view(self->membership);
    if (!view)
        return;
    PTR_EACH (const PeerAgent, agent, self->agents)
        if (agent->peer.node < view->own)
            return;

    membership_reload_conf(self->membership, on_corosync_reloaded, NULL);
}

/* ---- steps on disk ---- */

static const ChangeKind step_replies[] = {[STEP_PREPARE] = CHANGE_PREPARED,
                                          [STEP_COMMIT] = CHANGE_COMMITTED,
                                          [STEP_KEEP] = CHANGE_KEPT,
                                          [STEP_UNDO] = CHANGE_UNDONE};

static void start_next_step(CorosyncConfSync *self);

static void on_corosync_conf_step_done(gpointer result, const GError *error, gpointer user)
{
    CorosyncConfSync *self = user;
    ClusterStep *step = g_queue_pop_head(&self->steps);
    self->step_running = FALSE;
    if (error)
        g_warning("corosync.conf: %s", error->message);

    if (step->kind == STEP_ADOPT) {
        if (!error)
            membership_reload_conf(self->membership, on_corosync_reloaded, NULL);
    } else if (*step->change) {
        send_message(self,
                     (ConfMessage){.kind = error ? CHANGE_REFUSED : step_replies[step->kind],
                                   .change = step->change,
                                   .reason = error ? error->message : NULL});
    }

    self->changed(self->user);
    cluster_step_unref(step);
    start_next_step(self);
}

static void start_next_step(CorosyncConfSync *self)
{
    ClusterStep *next = g_queue_peek_head(&self->steps);
    if (!next || self->step_running)
        return;
    self->step_running = TRUE;
    worker_submit(self->agent->workers, &(WorkerJob){.key = "corosync.conf",
                                                     .deadline = STEP_DEADLINE,
                                                     .run = cluster_step_edit_corosync_files,
                                                     .data = g_atomic_rc_box_acquire(next),
                                                     .free_data = cluster_step_unref,
                                                     .done = on_corosync_conf_step_done,
                                                     .user = self});
}

static void queue_corosync_conf_step(CorosyncConfSync *self, ClusterStepKind kind,
                                     const char *text, const char *base)
{
    ClusterStep *step = g_atomic_rc_box_new(ClusterStep);
    *step = (ClusterStep){.kind = kind,
                          .change = g_strdup(self->change ? self->change : ""),
                          .node = g_strdup(self->agent->node),
                          .text = g_strdup(text),
                          .base = g_strdup(base),
                          .restores = self->restores,
                          .version = self->target + 1,
                          .device_stop = g_strdupv(self->agent->config->device_stop)};
    g_queue_push_tail(&self->steps, step);
    start_next_step(self);
}

/* ---- handling a change's messages ---- */

static gboolean is_local_node_leaving_cluster(const CorosyncConfSync *self)
{
    const MembershipView *view = membership_get_view(self->membership);
    return self->without && view && view->own == self->without;
}

/* A node that is leaving the cluster acknowledges each step of a corosync.conf change, but
 * leaves its files unchanged. */
static void queue_conf_step_unless_leaving(CorosyncConfSync *self, ClusterStepKind kind,
                                           const char *text, const char *base)
{
    if (is_local_node_leaving_cluster(self))
        send_message(self, (ConfMessage){.kind = step_replies[kind], .change = self->change});
    else
        queue_corosync_conf_step(self, kind, text, base);
}

G_GNUC_PRINTF(3, 4)
static void send_refusal(const CorosyncConfSync *self, const ConfMessage *about,
                         const char *format, ...)
{
    g_autofree char *reason = TEXT_FROM_ARGUMENTS(format);
    send_message(
        self, (ConfMessage){.kind = CHANGE_REFUSED, .change = about->change, .reason = reason});
}

static void handle_propose(CorosyncConfSync *self, const MembershipPeer *from,
                           const ConfMessage *message)
{
    const MembershipView *view = membership_get_view(self->membership);
    g_autoptr(CorosyncText) fresh =
        corosync_conf_parse(message->text, strlen(message->text), NULL);

    if (self->change) {
        send_refusal(
            self, message,
            "%s is busy with another change of corosync.conf: try again when that has finished",
            self->agent->node);
        return;
    }
    if (!view || !view->quorate) {
        send_refusal(self, message, "the cluster is not quorate on %s", self->agent->node);
        return;
    }

    self->change = g_strdup(message->change);
    self->leader = *from;
    self->without = message->without;
    self->restores = message->restores;
    self->target = fresh ? corosync_conf_version(fresh) : 0;
    self->committed = FALSE;
    self->reload = FALSE;
    queue_conf_step_unless_leaving(self, STEP_PREPARE, message->text, message->hash);
}

static void handle_corosync_conf_commit(CorosyncConfSync *self)
{
    queue_conf_step_unless_leaving(self, STEP_KEEP, NULL, NULL);
    self->reload_after_leave = is_local_node_leaving_cluster(self) ? 0 : self->without;
    g_clear_pointer(&self->change, g_free);
}

static void handle_conf_change_undo(CorosyncConfSync *self, const char *reason)
{
    event_log_add(self->agent->events, EVENT_WARNING, NULL, NULL,
                  "a change of corosync.conf was rolled back: %s", reason);
    self->reload = self->committed;
    self->undone = 0;
    queue_conf_step_unless_leaving(self, STEP_UNDO, NULL, NULL);
    g_clear_pointer(&self->change, g_free);
}

static void reload_corosync_if_all_reverted(CorosyncConfSync *self)
{
    if (!self->reload || self->undone < self->agents->len)
        return;
    self->reload = FALSE;
    reload_corosync_if_lowest_node_id(self);
}

/* ---- updating outdated nodes ---- */

static void peer_agent_free(gpointer data)
{
    PeerAgent *agent = data;
    g_free(agent->hash);
    g_free(agent);
}

static gboolean same_peer(const MembershipPeer *a, const MembershipPeer *b)
{
    return a->node == b->node && a->process == b->process;
}

static PeerAgent *find_peer_agent(const CorosyncConfSync *self, const MembershipPeer *peer)
{
    PTR_EACH (PeerAgent, agent, self->agents)
        if (same_peer(&agent->peer, peer))
            return agent;
    return NULL;
}

/* Returns TRUE if this node must send its corosync.conf to outdated nodes: it has the lowest
 * node id among those with the highest config_version. */
static gboolean should_send_corosync_conf(const CorosyncConfSync *self)
{
    const MembershipView *view = membership_get_view(self->membership);
    PTR_EACH (const PeerAgent, agent, view ? self->agents : NULL)
        if (agent->version > self->version ||
            (agent->version == self->version && agent->peer.node < view->own))
            return FALSE;
    return view && self->text;
}

static void handle_peer_announcement(CorosyncConfSync *self, const MembershipPeer *from,
                                     const ConfMessage *message)
{
    PeerAgent *agent = find_peer_agent(self, from);
    if (!agent) {
        agent = g_new0(PeerAgent, 1);
        agent->peer = *from;
        g_ptr_array_add(self->agents, agent);
    }
    agent->version = message->version;
    text_replace_with_copy(&agent->hash, message->hash);

    if (self->change || self->reload_after_leave)
        return;
    if (message->version && message->version < self->version && should_send_corosync_conf(self))
        send_message(self, (ConfMessage){.kind = CHANGE_LATEST, .text = self->text});
    /* The sender's corosync.conf was given a higher config_version by hand. Announce our
     * version, so that the sender replies with its newer file. */
    if (self->version && message->version > self->version)
        announce_conf_version_to_peers(self);
}

static void adopt_corosync_conf_if_newer(CorosyncConfSync *self, const ConfMessage *message)
{
    if (self->change || !self->text || message->version <= self->version)
        return;
    g_message("corosync.conf: adopting version %" G_GUINT64_FORMAT " from the cluster",
              message->version);
    queue_corosync_conf_step(self, STEP_ADOPT, message->text, NULL);
}

/* ---- entry points ---- */

void corosync_conf_sync_on_message(CorosyncConfSync *self, const MembershipPeer *from,
                                   const void *data, size_t size)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(ConfMessage) message = corosync_conf_message_parse(data, size, &error);
    if (!message) {
        g_warning("invalid corosync.conf message from node %u: %s", from->node, error->message);
        return;
    }

    gboolean from_leader = self->change && same_peer(from, &self->leader) &&
                           strcmp(self->change, message->change) == 0;
    switch (message->kind) {
    case CHANGE_HERE:
        handle_peer_announcement(self, from, message);
        break;
    case CHANGE_LATEST:
        adopt_corosync_conf_if_newer(self, message);
        break;
    case CHANGE_PROPOSE:
        handle_propose(self, from, message);
        break;
    case CHANGE_COMMIT:
        if (from_leader && !self->committed) {
            self->committed = TRUE;
            queue_conf_step_unless_leaving(self, STEP_COMMIT, NULL, NULL);
        }
        break;
    case CHANGE_KEEP:
        if (from_leader)
            handle_corosync_conf_commit(self);
        break;
    case CHANGE_UNDO:
        if (from_leader)
            handle_conf_change_undo(self, message->reason);
        break;
    case CHANGE_UNDONE:
        self->undone++;
        reload_corosync_if_all_reverted(self);
        break;
    default:
        break;
    }
}

static gboolean is_group_member(const CorosyncConfSync *self, const MembershipPeer *peer)
{
    ARRAY_EACH (const MembershipPeer, member, self->peers)
        if (same_peer(member, peer))
            return TRUE;
    return FALSE;
}

void corosync_conf_sync_on_peers_changed(CorosyncConfSync *self, const MembershipPeer *peers,
                                         guint count)
{
    g_array_set_size(self->peers, 0);
    g_array_append_vals(self->peers, peers, count);
    for (guint i = self->agents->len; i > 0; i--)
        if (!is_group_member(self, &((const PeerAgent *)self->agents->pdata[i - 1])->peer))
            g_ptr_array_remove_index(self->agents, i - 1);

    if (self->change && !is_group_member(self, &self->leader))
        handle_conf_change_undo(
            self, "the agent that led the change disconnected before it finished");

    reload_corosync_if_all_reverted(self);
    announce_conf_version_to_peers(self);
}

void corosync_conf_sync_on_view_changed(CorosyncConfSync *self)
{
    const MembershipView *view = membership_get_view(self->membership);
    const MembershipNode *node = membership_view_find_by_id(view, self->reload_after_leave);
    if (!self->reload_after_leave || !view || (node && node->member))
        return;
    self->reload_after_leave = 0;
    reload_corosync_if_lowest_node_id(self);
}

void corosync_conf_sync_set_local_text(CorosyncConfSync *self, const char *text,
                                       guint64 version)
{
    if (g_strcmp0(self->text, text) == 0)
        return;
    text_replace_with_copy(&self->text, text);
    self->version = version;
    announce_conf_version_to_peers(self);
}

gboolean corosync_conf_sync_is_writing(const CorosyncConfSync *self)
{
    return self->steps.length > 0;
}

gboolean corosync_conf_sync_differs_on_node(const CorosyncConfSync *self, guint node)
{
    g_autofree char *hash = self->text ? corosync_conf_text_hash(self->text) : NULL;
    PTR_EACH (const PeerAgent, agent, hash ? self->agents : NULL)
        if (agent->peer.node == node && agent->version == self->version)
            return g_strcmp0(agent->hash, hash) != 0;
    return FALSE;
}

const char *corosync_conf_sync_pending_change_id(const CorosyncConfSync *self)
{
    return self->change;
}

CorosyncConfSync *corosync_conf_sync_new(Agent *agent, Membership *membership,
                                         void (*changed)(gpointer user), gpointer user)
{
    CorosyncConfSync *self = g_new(CorosyncConfSync, 1);
    *self = (CorosyncConfSync){
        .agent = agent, .membership = membership, .changed = changed, .user = user};
    self->peers = g_array_new(FALSE, FALSE, sizeof(MembershipPeer));
    self->agents = g_ptr_array_new_with_free_func(peer_agent_free);

    /* Clean up after the previous agent process. If its unfinished change was rolled back, the
     * other nodes have the newer corosync.conf. */
    queue_corosync_conf_step(self, STEP_RESUME, NULL, NULL);
    return self;
}

void corosync_conf_sync_free(CorosyncConfSync *self)
{
    g_queue_clear_full(&self->steps, cluster_step_unref);
    g_array_unref(self->peers);
    g_ptr_array_unref(self->agents);
    g_free(self->text);
    g_free(self->change);
    g_free(self);
}
