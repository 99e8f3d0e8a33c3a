/* cluster.invite: a member's half of a join by a one-time code (backend/peer/invitation.h).
 *
 * The invitation is a task, and only that task listens, so the code becomes invalid when the
 * task ends for any reason. It serves one caller at a time and measures expiry with the
 * monotonic clock. The join itself is cluster.add, called on behalf of the inviting user. */
#include "agent/cluster/request.h"
#include "agent/rpc/handlers.h"
#include "agent/task/agent_call.h"
#include "agent/task/manager.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/peer/directory.h"
#include "backend/peer/invitation.h"
#include "backend/peer/ring.h"

#include <poll.h>
#include <unistd.h>

enum { POLL_MS = 250 /* ms */, BACKLOG = 8, CALLER_SECONDS = 10, STRAY_CONNECTIONS_MAX = 20 };

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const char *node;
    InvitationCode code;
    GArray *listeners;       /* of struct pollfd; empty once the invitation code is used */
    guint wrong_codes;       /* wrong codes so far */
    guint stray_connections; /* connections that presented no invitation code */
} Invitation;

/* ---- listening ---- */

static void close_listener(gpointer listener)
{
    (void)close(((struct pollfd *)listener)->fd);
}

static gboolean listen_on(Invitation *self, const PeerAddress *address, GError **error)
{
    const int on = 1;
    g_autofree char *text = peer_address_text(address);
    g_auto(Descriptor) listener =
        socket(address->bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0 ||
        bind(listener, (const struct sockaddr *)&address->bytes, address->size) < 0 ||
        listen(listener, BACKLOG) < 0)
        return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "%s", text);

    const struct pollfd entry = {.fd = g_steal_fd(&listener), .events = POLLIN};
    g_array_append_val(self->listeners, entry);
    return TRUE;
}

/* Listens on this node's cluster addresses. The first is the one shown to the user, so it must
 * succeed. */
static gboolean start_listening(Invitation *self, GError **error)
{
    const guint port = INVITATION_PORT(
        (guint)wire_get_integer(self->request->settings, "cluster_port", PEER_PORT));
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return FALSE;

    g_autoptr(GPtrArray) ring = peer_members_resolve_addresses(peers->nodes, port);
    const PeerMember *own = peer_members_find(ring, self->node);
    for (guint link = 0; own && link < COROSYNC_LINKS_MAX; link++) {
        const PeerAddress *address = peer_member_address_on_link(own, link);
        if (address && !listen_on(self, address, self->listeners->len ? NULL : error) &&
            !self->listeners->len)
            return wire_fail_prefix(error, "cannot listen on TCP port %u of ", port);
    }

    if (!self->listeners->len)
        return wire_fail(error, WIRE_ERROR_STATE, "corosync.conf has no address of %s",
                         self->node);
    return TRUE;
}

/* Returns a connected socket, or -1 if no connection arrives within POLL_MS. */
static int accept_connection(const Invitation *self, PeerAddress *from)
{
    struct pollfd *listeners = (gpointer)self->listeners->data;
    if (poll(listeners, self->listeners->len, POLL_MS) <= 0)
        return -1;

    for (guint i = 0; i < self->listeners->len; i++) {
        *from = (PeerAddress){.size = sizeof from->bytes};
        int caller = accept4(listeners[i].fd, (struct sockaddr *)&from->bytes, &from->size,
                             SOCK_CLOEXEC);
        if (caller >= 0)
            return caller;
    }
    return -1;
}

/* ---- serving a joiner with a valid code ---- */

static gboolean call_agent_and_collect_result(const Invitation *self, json_t *answers,
                                              const char *method, GError **error)
{
    return json_object_set_new(answers, method,
                               task_call_agent(self->request, method, json_object(), error)) ==
           0;
}

/* Returns the data that `gantry cluster join` requests from this node before showing its
 * plan. */
static json_t *describe_cluster(const Invitation *self, GError **error)
{
    g_autoptr(json_t) answers = json_pack("{s:s}", "node", self->node);

    if (!call_agent_and_collect_result(self, answers, "cluster.status", error))
        return NULL;
    if (!call_agent_and_collect_result(self, answers, "link.list", error))
        return NULL;
    if (!call_agent_and_collect_result(self, answers, "cluster.guests", error))
        return NULL;
    if (!call_agent_and_collect_result(self, answers, "firewall.list", error))
        return NULL;

    (void)call_agent_and_collect_result(self, answers, "api.status", NULL); /* for a warning */
    return g_steal_pointer(&answers);
}

/* Waits until cluster.add has seen the joiner or has removed it again. A joiner that merely
 * stops responding may still become a member. */
static gboolean await_joiner_added(const Invitation *self, InvitationChannel *channel,
                                   const char *task, GError **error)
{
    g_auto(TaskWatch) watch = task_watch_new(self->request, task);
    g_autoptr(GError) failure = NULL;
    for (gboolean listening = TRUE, stopped = FALSE; !stopped;) {
        TaskState state = task_poll(&watch, error);
        if (state != TASK_QUEUED && state != TASK_RUNNING)
            return state == TASK_DONE;

        if (listening && invitation_socket_is_readable(channel)) {
            json_decref(invitation_receive(channel, CALLER_SECONDS, &stopped, &failure));
            listening = FALSE;
        }
        if (!stopped) {
            g_clear_error(&failure);
            stopped =
                !wait_sleep_cancellable(self->job, POLL_MS * G_TIME_SPAN_MILLISECOND, &failure);
        }
    }

    task_cancel(&watch);
    if (!task_await(&watch, 0, NULL, NULL))
        return wire_pass(error, &failure);
    return TRUE;
}

/* The invitation code becomes invalid as soon as the cluster's key may have been sent. */
static gboolean admit_joining_node(Invitation *self, InvitationChannel *channel,
                                   const InvitationRequest *joiner, GError **error)
{
    const ClusterAddParams params = {
        .node = joiner->node, .link0 = joiner->link0, .link1 = joiner->link1};
    g_autoptr(json_t) added =
        task_call_agent(self->request, "cluster.add", cluster_add_params_json(&params), error);
    if (!added)
        return FALSE;

    g_array_set_size(self->listeners, 0);
    g_autofree char *activity = g_strconcat(joiner->node, " is joining", NULL);
    job_report_progress(self->job, -1, activity);

    const char *task = wire_get_string(added, "task", NULL);
    const ClusterAcceptParams files = cluster_accept_params(added);
    if (!invitation_send(channel, cluster_accept_params_json(&files), error)) {
        if (task) {
            g_auto(TaskWatch) watch = task_watch_new(self->request, task);
            task_cancel(&watch);
        }
        return FALSE;
    }

    if (task)
        return await_joiner_added(self, channel, task, error);

    /* A returning member is already in corosync.conf, so only its own reply confirms the
     * join. */
    g_autoptr(json_t) accepted = invitation_receive(channel, INVITATION_SECONDS, NULL, error);
    return accepted != NULL;
}

/* Handles a request from a joining node, and sets *result once that node has joined. Returns
 * FALSE if the invitation has failed permanently. */
static gboolean serve_join_request(Invitation *self, InvitationChannel *channel,
                                   const json_t *message, const char *address, json_t **result,
                                   GError **error)
{
    g_autoptr(GError) failure = NULL;
    const InvitationRequest joiner = invitation_request(message);
    if (!invitation_check_request(&joiner, self->node, wire_now_unix_seconds(), &failure)) {
        /* The failure is reported below. */
    } else if (!joiner.link0) {
        job_log(self->job, "%s at %s presented the code and requested the cluster's details",
                joiner.node, address);
        json_t *facts = describe_cluster(self, &failure);
        if (facts)
            (void)invitation_send(channel, facts, &failure);
    } else if (admit_joining_node(self, channel, &joiner, &failure)) {
        job_log(self->job, "%s at %s has joined", joiner.node, address);
        *result = json_pack("{s:s,s:s}", "joined", joiner.node, "address", address);
        (void)invitation_send(channel, json_object(), NULL);
    }
    if (!failure)
        return TRUE;

    invitation_send_failure(channel, failure);
    if (!self->listeners->len)
        return wire_pass_prefix(error, &failure,
                                "%s at %s has used the code, but did not join: ", joiner.node,
                                address);
    job_log(self->job, "the machine at %s was refused: %s", address, failure->message);
    return TRUE;
}

/* ---- serving any connection ---- */

/* Sets *result and returns like serve_join_request(). A connection that presents no code, such
 * as a port scan, does not count as a wrong code. */
static gboolean serve_connection(Invitation *self, int socket, const char *address,
                                 json_t **result, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(InvitationChannel) channel = invitation_channel_new(
        socket, INVITATION_MEMBER, &self->code, CALLER_SECONDS, &failure);
    if (channel) {
        g_autoptr(json_t) message = invitation_receive(channel, CALLER_SECONDS, NULL, &failure);
        if (message)
            return serve_join_request(self, channel, message, address, result, error);
    }

    if (wire_error_code(failure) != WIRE_ERROR_AUTH) {
        if (self->stray_connections++ < STRAY_CONNECTIONS_MAX)
            job_log(self->job, "dropped a connection from %s: %s", address, failure->message);
        return TRUE;
    }

    job_warn(self->job, "the machine at %s has tried a wrong code for the invitation", address);
    if (++self->wrong_codes < INVITATION_TRIES)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_AUTH,
                     "the invitation is closed after %d wrong codes, the last from %s: make a "
                     "new one with gantry cluster invite",
                     INVITATION_TRIES, address);
}

static gboolean serve_invitation_until_joined(Invitation *self, gint64 seconds, json_t **result,
                                              GError **error)
{
    const gint64 end = g_get_monotonic_time() + seconds * G_USEC_PER_SEC;
    for (gint64 shown = 0; !*result;) {
        const gint64 left = end - g_get_monotonic_time();
        const gint64 minutes = (left + G_TIME_SPAN_MINUTE - 1) / G_TIME_SPAN_MINUTE;
        if (!job_may_continue(self->job, NULL))
            return wire_fail(error, WIRE_ERROR_CANCELLED, "the invitation was withdrawn");
        if (left <= 0)
            return wire_fail(error, WIRE_ERROR_TIMEOUT,
                             "the code has expired, and nobody has joined: make a new one with "
                             "gantry cluster invite");

        /* Clients treat any progress percentage as the signal that this task is listening. */
        g_autofree char *activity =
            g_strdup_printf("waiting for a machine; the code expires in %d min", (int)minutes);
        if (minutes != shown)
            job_report_progress(self->job, 0, activity);
        shown = minutes;

        PeerAddress from;
        int caller = accept_connection(self, &from);
        g_autofree char *address = caller < 0 ? NULL : peer_address_text(&from);
        if (caller >= 0 && !serve_connection(self, caller, address, result, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean run_invite(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    const ClusterInviteParams params = cluster_invite_params(request->params);
    g_autoptr(GArray) listeners = g_array_new(FALSE, FALSE, sizeof(struct pollfd));
    g_array_set_clear_func(listeners, close_listener);
    Invitation self = {.request = request,
                       .job = job,
                       .node = wire_get_string(request->settings, "node", ""),
                       .listeners = listeners};
    *result = NULL;

    if (!invitation_code_parse(WIRE_OR(params, code, ""), &self.code, error))
        return FALSE;
    if (!start_listening(&self, error))
        return FALSE;
    return serve_invitation_until_joined(&self, params.seconds, result, error);
}

const TaskKind invite_task_kinds[] = {
    {.method = "cluster.invite", .lane = TASK_LANE_FREE, .run = run_invite}, {.method = NULL}};

/* ---- the method cluster.invite ---- */

typedef struct {
    Request *request;
    json_t *answer;
} InviteRequest;

static void on_invite_submitted(const char *task, const GError *error, gpointer user)
{
    g_autofree InviteRequest *inviting = user;
    g_autoptr(json_t) answer = inviting->answer;
    Request *request = inviting->request;

    if (error && wire_error_code(error) == WIRE_ERROR_BUSY) {
        request_refuse(request, WIRE_ERROR_BUSY, NULL,
                       "%s has an open invitation already: use its code, or end it with gantry "
                       "cluster invite --withdraw",
                       request->agent->node);
    } else if (error) {
        request_fail(request, g_error_copy(error));
    } else {
        wire_set_string(answer, "task", task);
        request_reply_with_result(request, g_steal_pointer(&answer));
    }
}

static gboolean check_can_invite(const Request *request, const ClusterInviteParams *options,
                                 GError **error)
{
    if (options->code)
        return wire_fail_reason(
            error, WIRE_REASON_WRONG_INVITATION, WIRE_ERROR_PARAMS, "code",
            "an invitation code cannot be chosen: the agent generates a random one");
    if (!cluster_require_quorum(request, error))
        return FALSE;
    return cluster_require_no_quorum_device(request, error);
}

static const char *first_corosync_link_address(const CorosyncNode *node)
{
    for (guint link = 0; node && link < COROSYNC_LINKS_MAX; link++)
        if (node->addresses[link])
            return node->addresses[link];
    return NULL;
}

static void serve_invite(Request *request)
{
    GError *error = NULL;
    InvitationCode code;
    const ClusterInviteParams options = cluster_invite_params(request->params);
    if (!check_can_invite(request, &options, &error)) {
        request_fail(request, error);
        return;
    }
    if (!invitation_code_new(&code, &error)) {
        request_fail(request, error);
        return;
    }

    const CorosyncText *conf = cluster_get_corosync_conf(request);
    g_autoptr(CorosyncNode) own = corosync_conf_find_node(conf, request->agent->node);
    g_autofree char *text = invitation_code_text(&code);
    const ClusterInviteParams drawn = {.seconds = WIRE_OR(options, seconds, INVITATION_SECONDS),
                                       .code = text};
    g_autoptr(json_t) params = cluster_invite_params_json(&drawn);

    InviteRequest *inviting = g_new(InviteRequest, 1);
    *inviting = (InviteRequest){request, json_pack("{s:s,s:s?,s:s?,s:I}", "code", text,
                                                   "cluster", corosync_conf_cluster_name(conf),
                                                   "address", first_corosync_link_address(own),
                                                   "seconds", (json_int_t)drawn.seconds)};
    task_engine_submit(task_manager_get_engine(request->agent->tasks),
                       &(TaskSubmission){.method = request->method->name,
                                         .object = "invitation",
                                         .name = request->agent->node,
                                         .native = "",
                                         .params = params,
                                         .caller = request->caller},
                       on_invite_submitted, inviting);
}

const HandlerRow handlers_invite[] = {{"cluster.invite", serve_invite}, {NULL, NULL}};
