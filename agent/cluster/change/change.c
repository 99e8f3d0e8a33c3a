#include "agent/cluster/change/change.h"

#include "agent/cluster/wait.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/corosync/change_message.h"

#include <string.h>
#include <unistd.h>

enum {
    UP_TIMEOUT = 15,
    AGENTS_TIMEOUT = 15,
    STEP_TIMEOUT = 40,
    UNDO_TIMEOUT = 40 /* seconds */
};

/* The agent of one member node. */
typedef struct {
    MembershipPeer peer;
    char *name;
    char *hash;
    guint64 version;
    guint received; /* bit mask of the message kinds (ChangeKind) received from this agent */
} Voter;

typedef struct {
    ClusterWait wait;
    const ClusterChange *change;
    char *id;
    GPtrArray *voters;  /* of Voter: one per member */
    gboolean gathered;  /* `voters` is complete; losing a voter now fails the change */
    char *failure;      /* error text naming the node that refused or left; or NULL */
    ChangeKind awaited; /* kind of reply expected to the last message sent */
    gboolean answered;  /* corosync has answered the last command */
    guint64 version;    /* config_version of the corosync.conf being loaded */
    guint lowered;      /* the expected votes, if an administrator has lowered them; or 0 */
} Coordinator;

static void voter_free(gpointer data)
{
    Voter *voter = data;
    g_free(voter->name);
    g_free(voter->hash);
    g_free(voter);
}

static Voter *find_voter(const Coordinator *coordinator, guint id)
{
    PTR_EACH (Voter, voter, coordinator->voters)
        if (voter->peer.node == id)
            return voter;
    return NULL;
}

/* Records a failure; only the first one is reported. */
G_GNUC_PRINTF(2, 3)
static void record_failure(Coordinator *coordinator, const char *format, ...)
{
    if (!coordinator->failure)
        coordinator->failure = TEXT_FROM_ARGUMENTS(format);
}

/* ---- incoming messages ---- */

/* An agent's message may arrive before corosync reports its node's name. */
static const char *voter_name(const Coordinator *coordinator, Voter *voter)
{
    const MembershipNode *node = membership_view_find_by_id(
        membership_get_view(coordinator->wait.membership), voter->peer.node);
    if (node)
        text_replace_with_copy(&voter->name, node->name);
    return voter->name ? voter->name : "?";
}

static void handle_peer_announcement(const Coordinator *coordinator, const MembershipPeer *from,
                                     const ConfMessage *message)
{
    Voter *voter = find_voter(coordinator, from->node);
    if (coordinator->gathered)
        return;

    if (!voter) {
        voter = g_new0(Voter, 1);
        g_ptr_array_add(coordinator->voters, voter);
    }

    voter->peer = *from;
    (void)voter_name(coordinator, voter);
    text_replace_with_copy(&voter->hash, message->hash);
    voter->version = message->version;
}

static void on_message(guint group, const MembershipPeer *from, const void *data, size_t size,
                       gpointer user)
{
    Coordinator *coordinator = user;
    g_autoptr(ConfMessage) message = corosync_conf_message_parse(data, size, NULL);
    if (message && message->kind == CHANGE_HERE)
        handle_peer_announcement(coordinator, from, message);

    Voter *voter = message ? find_voter(coordinator, from->node) : NULL;
    if (!voter || strcmp(message->change, coordinator->id) != 0)
        return;

    voter->received |= 1U << message->kind;
    if (message->kind == CHANGE_REFUSED)
        record_failure(coordinator, "%s: %s", voter_name(coordinator, voter), message->reason);
}

static void on_group_members_changed(guint group, const MembershipPeer *peers, guint count,
                                     gpointer user)
{
    Coordinator *coordinator = user;
    if (!coordinator->gathered)
        return;

    PTR_EACH (Voter, voter, coordinator->voters) {
        gboolean there = FALSE;
        for (guint p = 0; p < count && !there; p++)
            there =
                peers[p].node == voter->peer.node && peers[p].process == voter->peer.process;
        if (!there)
            record_failure(coordinator, "the agent on %s disconnected during the change",
                           voter_name(coordinator, voter));
    }
}

/* ---- wait conditions ---- */

static gboolean is_quorate(gpointer user)
{
    const MembershipView *view = membership_get_view(((Coordinator *)user)->wait.membership);
    return view && view->quorate;
}

static const MembershipNode *find_member_without_agent(const Coordinator *coordinator)
{
    const MembershipView *view = membership_get_view(coordinator->wait.membership);
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        if (node->member && !find_voter(coordinator, node->id))
            return node;
    return NULL;
}

static gboolean all_members_have_running_agent(gpointer user)
{
    const Coordinator *coordinator = user;
    return membership_get_view(coordinator->wait.membership) &&
           !find_member_without_agent(coordinator);
}

static gboolean all_replied(gpointer user)
{
    const Coordinator *coordinator = user;
    PTR_EACH (const Voter, voter, coordinator->voters)
        if (!(voter->received & 1U << coordinator->awaited))
            return FALSE;
    return TRUE;
}

static gboolean all_replied_or_failed(gpointer user)
{
    return ((const Coordinator *)user)->failure || all_replied(user);
}

static gboolean has_corosync_answered(gpointer user)
{
    return ((const Coordinator *)user)->answered;
}

/* Returns TRUE if all nodes have loaded the new corosync.conf version and none was lost. */
static gboolean all_members_loaded_conf_version(gpointer user)
{
    const Coordinator *coordinator = user;
    const MembershipView *view = membership_get_view(coordinator->wait.membership);
    if (!view || view->config_version != coordinator->version)
        return FALSE;

    PTR_EACH (const Voter, voter, coordinator->voters) {
        const MembershipNode *node = membership_view_find_by_id(view, voter->peer.node);
        if (!node || !node->member || node->config_version != coordinator->version)
            return FALSE;
    }
    return TRUE;
}

static gboolean is_quorate_with_new_config(gpointer user)
{
    return is_quorate(user) && all_members_loaded_conf_version(user);
}

static gboolean is_change_in_effect_or_failed(gpointer user)
{
    const Coordinator *coordinator = user;
    const ClusterChange *change = coordinator->change;
    if (coordinator->failure)
        return TRUE;
    if (!is_quorate_with_new_config(user))
        return FALSE;
    return !change->holds ||
           change->holds(membership_get_view(coordinator->wait.membership), change->user);
}

static gboolean is_reload_finished(gpointer user)
{
    const Coordinator *coordinator = user;
    return coordinator->answered || coordinator->failure;
}

/* ---- the steps of a change ---- */

static gboolean broadcast_config_change_message(Coordinator *coordinator, ConfMessage message,
                                                ChangeKind reply, GError **error)
{
    coordinator->awaited = reply;
    message.change = coordinator->id;
    message.without = coordinator->change->without;
    message.restores = coordinator->change->restores;
    g_autofree char *line = corosync_conf_message_serialize(&message);
    return membership_send_cpg_message(coordinator->wait.membership, 0, line, strlen(line),
                                       error);
}

/* Waits for a condition. Fails if a failure was recorded meanwhile. */
static gboolean wait_for_condition(Coordinator *coordinator, gboolean (*done)(gpointer),
                                   guint seconds, const char *what, GError **error)
{
    if (!cluster_wait_until(&coordinator->wait, done, seconds, what, error))
        return FALSE;
    return !coordinator->failure ||
           wire_fail(error, WIRE_ERROR_FAILED, "%s", coordinator->failure);
}

static gboolean check_same_conf_on_voters(const Coordinator *coordinator, GError **error)
{
    g_autofree char *text = corosync_text_serialize(coordinator->change->base);
    g_autofree char *hash = corosync_conf_text_hash(text);
    PTR_EACH (Voter, voter, coordinator->voters)
        if (strcmp(voter->hash, hash) != 0)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "corosync.conf on %s (version %" G_GUINT64_FORMAT
                             ") is not the same as here (version %" G_GUINT64_FORMAT
                             "): make them the same first, see gantry cluster status",
                             voter_name(coordinator, voter), voter->version,
                             corosync_conf_version(coordinator->change->base));
    return TRUE;
}

static guint configured_votes(const MembershipView *view)
{
    guint votes = 0;
    PTR_EACH (const MembershipNode, node, view->nodes)
        votes += node->votes;
    return votes;
}

static gboolean await_quorum_and_member_agents(Coordinator *coordinator, GError **error)
{
    g_autoptr(GError) late = NULL;
    job_report_progress(coordinator->wait.job, 5, "contacting all members");
    if (!cluster_wait_until(&coordinator->wait, is_quorate, UP_TIMEOUT,
                            "the cluster is not quorate here: see gantry cluster status",
                            error))
        return FALSE;

    if (!cluster_wait_until(&coordinator->wait, all_members_have_running_agent, AGENTS_TIMEOUT,
                            "", &late)) {
        const MembershipNode *node = find_member_without_agent(coordinator);
        if (node)
            return wire_fail(
                error, WIRE_ERROR_UNAVAILABLE,
                "the agent of %s does not answer in the cluster: start gantryd there",
                node->name);
        return wire_pass(error, &late);
    }

    const MembershipView *view = membership_get_view(coordinator->wait.membership);
    coordinator->lowered = view && view->expected < configured_votes(view) ? view->expected : 0;
    coordinator->gathered = TRUE;
    return check_same_conf_on_voters(coordinator, error);
}

static void on_corosync_answer(const GError *error, gpointer user)
{
    Coordinator *coordinator = user;
    coordinator->answered = TRUE;
    if (error)
        record_failure(coordinator, "%s", error->message);
}

/* Lowers the expected votes again after a reload has reset them. Otherwise the surviving nodes
 * would lose quorum, although an administrator has confirmed that the other nodes are off. Does
 * nothing if a member was lost meanwhile, since that confirmation does not cover it. */
static gboolean reapply_expected_votes(Coordinator *coordinator, GError **error)
{
    if (!coordinator->lowered)
        return TRUE;

    if (!cluster_wait_until(&coordinator->wait, all_members_loaded_conf_version, STEP_TIMEOUT,
                            "not all members loaded corosync.conf", error))
        return FALSE;
    const MembershipView *view = membership_get_view(coordinator->wait.membership);
    if (!view || coordinator->lowered >= configured_votes(view))
        return TRUE;

    job_log(coordinator->wait.job, "lowering the expected votes to %u again",
            coordinator->lowered);
    coordinator->answered = FALSE;
    membership_set_expected_votes(coordinator->wait.membership, coordinator->lowered,
                                  on_corosync_answer, coordinator);
    return cluster_wait_until(&coordinator->wait, has_corosync_answered, STEP_TIMEOUT,
                              "corosync does not answer", error);
}

static gboolean reload_corosync_and_wait(Coordinator *coordinator, GError **error)
{
    const ClusterChange *change = coordinator->change;
    const Job *job = coordinator->wait.job;
    coordinator->version = corosync_conf_version(change->target);
    const char *missing = change->holds
                              ? change->missing
                              : "the cluster did not become quorate with the new corosync.conf";

    job_log(job, "reloading corosync with version %" G_GUINT64_FORMAT " on all members",
            coordinator->version);
    membership_reload_conf(coordinator->wait.membership, on_corosync_answer, coordinator);
    if (!wait_for_condition(coordinator, is_reload_finished, STEP_TIMEOUT,
                            "corosync did not reload corosync.conf", error))
        return FALSE;
    if (!reapply_expected_votes(coordinator, error))
        return FALSE;

    job_report_progress(job, 60, change->holds ? change->waiting : "waiting for quorum");
    return wait_for_condition(coordinator, is_change_in_effect_or_failed,
                              change->holds ? CLUSTER_CHANGE_GOAL_TIMEOUT
                                            : CLUSTER_CHANGE_QUORUM_TIMEOUT,
                              missing, error);
}

static gboolean propose_and_commit_corosync_conf(Coordinator *coordinator, GError **error)
{
    const Job *job = coordinator->wait.job;
    g_autofree char *text = corosync_text_serialize(coordinator->change->target);
    g_autofree char *base = corosync_text_serialize(coordinator->change->base);
    g_autofree char *hash = corosync_conf_text_hash(base);

    job_report_progress(job, 20, "validating the new corosync.conf on all members");
    const ConfMessage proposal = {.kind = CHANGE_PROPOSE, .text = text, .hash = hash};
    if (!broadcast_config_change_message(coordinator, proposal, CHANGE_PREPARED, error))
        return FALSE;
    if (!wait_for_condition(coordinator, all_replied_or_failed, STEP_TIMEOUT,
                            "not all members answered", error))
        return FALSE;
    if (coordinator->change->dry_run)
        return TRUE;

    job_log(job, "all %u members have validated and written the new corosync.conf",
            coordinator->voters->len);
    job_report_progress(job, 40, "applying the change on all members");
    const ConfMessage commit = {.kind = CHANGE_COMMIT};
    if (!broadcast_config_change_message(coordinator, commit, CHANGE_COMMITTED, error))
        return FALSE;
    if (!wait_for_condition(coordinator, all_replied_or_failed, STEP_TIMEOUT,
                            "not all members answered", error))
        return FALSE;

    if (coordinator->change->without)
        return TRUE;
    return reload_corosync_and_wait(coordinator, error);
}

static void roll_back_conf_change(Coordinator *coordinator, const char *reason)
{
    const Job *job = coordinator->wait.job;
    gboolean committed = FALSE;
    PTR_EACH (const Voter, voter, coordinator->voters)
        committed |= (voter->received & 1U << CHANGE_COMMITTED) != 0;

    job_log(job, "rolling back the change: %s", reason);
    job_report_progress(job, 80, "rolling back on all members");
    coordinator->version = corosync_conf_version(coordinator->change->target) + 1;
    coordinator->wait.ignore_cancel = TRUE; /* a cancellation must not interrupt the rollback */

    if (!broadcast_config_change_message(
            coordinator, (ConfMessage){.kind = CHANGE_UNDO, .reason = (char *)(gintptr)reason},
            CHANGE_UNDONE, NULL) ||
        !cluster_wait_until(&coordinator->wait, all_replied, UNDO_TIMEOUT, "", NULL))
        job_log(job, "not all members confirmed the rollback");
    else if (committed && !(reapply_expected_votes(coordinator, NULL) &&
                            cluster_wait_until(&coordinator->wait, is_quorate_with_new_config,
                                               CLUSTER_CHANGE_QUORUM_TIMEOUT, "", NULL)))
        job_log(job, "the cluster is not yet quorate with the previous corosync.conf");
    else
        job_log(job, "all members have the previous corosync.conf again");
}

static gboolean finalize_conf_change(Coordinator *coordinator, GError **error)
{
    const ConfMessage keep = {.kind = CHANGE_KEEP};
    if (!broadcast_config_change_message(coordinator, keep, CHANGE_KEPT, error))
        return FALSE;
    return cluster_wait_until(&coordinator->wait, all_replied, STEP_TIMEOUT,
                              "not all members confirmed that the change is final", error);
}

static gboolean coordinate_corosync_conf_change(Coordinator *coordinator, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!await_quorum_and_member_agents(coordinator, error))
        return FALSE;

    gboolean dry_run = coordinator->change->dry_run;
    if (!propose_and_commit_corosync_conf(coordinator, &failure) && !dry_run) {
        roll_back_conf_change(coordinator, failure->message);
        return wire_pass_prefix(error, &failure, "rolled back: ");
    }

    /* Point of no return: later failures do not roll the change back. */
    coordinator->wait.ignore_cancel = TRUE;
    if (!dry_run)
        job_report_progress(coordinator->wait.job, 90, "finalizing the change");
    if (!failure)
        return finalize_conf_change(coordinator, error);

    (void)finalize_conf_change(coordinator, NULL);
    return wire_pass_prefix(error, &failure, "nothing was changed: ");
}

gboolean cluster_change_run_as_coordinator(const ClusterChange *change, const Job *job,
                                           GError **error)
{
    static const char *const groups[] = {"gantry/1/config", NULL};
    const MembershipEvents events = {.members = on_group_members_changed,
                                     .message = on_message};
    Coordinator coordinator = {.change = change,
                               .voters = g_ptr_array_new_with_free_func(voter_free)};
    coordinator.id = g_strdup_printf("%s-%d-%" G_GINT64_FORMAT, g_get_host_name(),
                                     (int)getpid(), g_get_real_time());
    cluster_wait_context_init(&coordinator.wait, groups, &events, &coordinator, job);
    coordinator.wait.ignore_cancel = change->restores;

    gboolean ok = coordinate_corosync_conf_change(&coordinator, error);

    cluster_wait_context_clear(&coordinator.wait);
    g_ptr_array_unref(coordinator.voters);
    g_free(coordinator.failure);
    g_free(coordinator.id);
    return ok;
}
