/* The corosync thread: connects, dispatches, polls and sends. All calls that can hang are
 * here. */
#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/corosync/membership_private.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

enum {
    PAUSE_FIRST = 200, /* ms before reconnecting to corosync */
    PAUSE_MAX = 5000,
    POLL_MS = 2000,
    SEND_RETRY_MS = 20, /* ms between retries while corosync accepts no messages */
    JOIN_TRIES = 100,
    UNREGISTER_TRIES = 50,
    UNREGISTER_RETRY_US = 100000
};

typedef struct {
    MembershipShared *shared;
    MembershipHandles handles;
    MembershipQuorumState quorum_state;
    cpg_handle_t groups[MEMBERSHIP_GROUPS_MAX];
    guint group_count;
    gboolean changed; /* a quorum notification arrived: refresh the view now */
    gboolean full;    /* a message could not be sent yet */
    gint64 polled_at;
} Thread;

/* ---- reporting ---- */

static const char *error_text(cs_error_t code)
{
    switch (code) {
    case CS_ERR_LIBRARY:
        return "corosync does not run";
    case CS_ERR_TRY_AGAIN:
    case CS_ERR_TIMEOUT:
        return "corosync is busy";
    case CS_ERR_ACCESS:
    case CS_ERR_SECURITY:
        return "corosync denies access to this user";
    case CS_ERR_INVALID_PARAM:
        return "corosync refuses the value";
    case CS_ERR_NOT_EXIST:
        return "corosync has no such entry";
    case CS_ERR_NO_MEMORY:
    case CS_ERR_NO_RESOURCES:
        return "corosync has no memory left";
    case CS_ERR_NO_SECTIONS:
        return "corosync does not accept corosync.conf";
    default:
        return cs_strerror(code);
    }
}

static void set_corosync_call_pending(const Thread *self, gboolean busy)
{
    self->shared->busy = busy ? g_get_monotonic_time() : 0;
}

/* ---- corosync's callbacks ---- */

static void on_quorum(quorum_handle_t handle, uint32_t quorate, struct quorum_ring_id ring,
                      uint32_t count, const uint32_t *members)
{
    const void *context = NULL;
    (void)quorum_context_get(handle, &context);
    Thread *self = (Thread *)(gintptr)context;

    self->quorum_state.quorate = quorate != 0;
    self->quorum_state.losses += quorate ? 0 : 1;
    self->quorum_state.ring = ring;
    g_array_set_size(self->quorum_state.members, 0);
    g_array_append_vals(self->quorum_state.members, members, count);
    self->changed = TRUE;
}

static void on_quorum_nodelist(quorum_handle_t handle, struct quorum_ring_id ring,
                               uint32_t count, const uint32_t *members, uint32_t joined_count,
                               const uint32_t *joined, uint32_t left_count,
                               const uint32_t *left)
{
    /* Nothing to do: corosync's quorum notification follows, with the same members. */
}

static guint cpg_group_index(const Thread *self, cpg_handle_t handle)
{
    guint i = 0;
    while (i + 1 < self->group_count && self->groups[i] != handle)
        i++;
    return i;
}

static Thread *thread_from_cpg_handle(cpg_handle_t handle)
{
    void *context = NULL;
    (void)cpg_context_get(handle, &context);
    return context;
}

static void on_message(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
                       uint32_t process, void *data, size_t size)
{
    const Thread *self = thread_from_cpg_handle(handle);
    membership_post_event(self->shared,
                          (MembershipNotice){.kind = NOTICE_MESSAGE,
                                             .group = cpg_group_index(self, handle),
                                             .from = {node, process},
                                             .data = g_bytes_new(data, size)});
}

static void on_cpg_members_changed(cpg_handle_t handle, const struct cpg_name *group,
                                   const struct cpg_address *members, size_t count,
                                   const struct cpg_address *left, size_t left_count,
                                   const struct cpg_address *joined, size_t joined_count)
{
    const Thread *self = thread_from_cpg_handle(handle);
    MembershipNotice notice = {.kind = NOTICE_MEMBERS,
                               .group = cpg_group_index(self, handle),
                               .peers = g_array_new(FALSE, FALSE, sizeof(MembershipPeer))};
    for (size_t i = 0; i < count; i++) {
        MembershipPeer peer = {members[i].nodeid, members[i].pid};
        g_array_append_val(notice.peers, peer);
    }

    for (size_t i = 0; i < left_count; i++)
        notice.lost +=
            left[i].reason == CPG_REASON_LEAVE || left[i].reason == CPG_REASON_PROCDOWN ? 0 : 1;

    membership_post_event(self->shared, notice);
}

/* ---- connecting ---- */

static void disconnect_all(Thread *self)
{
    MembershipHandles *h = &self->handles;
    for (guint i = 0; i < self->group_count; i++)
        (void)cpg_finalize(self->groups[i]);
    self->group_count = 0;

    if (h->quorum)
        (void)quorum_finalize(h->quorum);
    if (h->votequorum)
        (void)votequorum_finalize(h->votequorum);
    if (h->cmap)
        (void)cmap_finalize(h->cmap);
    if (h->stats)
        (void)cmap_finalize(h->stats);
    if (h->cfg)
        (void)corosync_cfg_finalize(h->cfg);
    *h = (MembershipHandles){0};

    g_array_set_size(self->quorum_state.members, 0);
    self->quorum_state.losses++; /* quorum is unknown while disconnected */
    self->full = FALSE;
}

static cs_error_t join_cpg_group(Thread *self, const char *name)
{
    cpg_model_v1_data_t model = {.model = CPG_MODEL_V1,
                                 .cpg_deliver_fn = on_message,
                                 .cpg_confchg_fn = on_cpg_members_changed};
    struct cpg_name group = {.length = (uint32_t)strlen(name)};
    cpg_handle_t handle;
    memcpy(group.value, name, MIN(strlen(name), sizeof group.value - 1));

    cs_error_t code =
        cpg_model_initialize(&handle, CPG_MODEL_V1, (cpg_model_data_t *)&model, self);
    if (code != CS_OK)
        return code;

    self->groups[self->group_count++] = handle;
    for (int i = 0; i < JOIN_TRIES && !self->shared->ended; i++) {
        code = cpg_join(handle, &group);
        if (code != CS_ERR_TRY_AGAIN)
            break;
        set_corosync_call_pending(self, FALSE); /* corosync responds, and asks for a retry */
        g_usleep(SEND_RETRY_MS * 1000UL);
        set_corosync_call_pending(self, TRUE);
    }
    return code;
}

static cs_error_t connect_corosync_services(Thread *self)
{
    quorum_model_v1_data_t model = {.model = QUORUM_MODEL_V1,
                                    .quorum_notify_fn = on_quorum,
                                    .nodelist_notify_fn = on_quorum_nodelist};
    MembershipHandles *h = &self->handles;
    uint32_t type = 0;

    cs_error_t code = cmap_initialize(&h->cmap);
    if (code == CS_OK)
        code = cmap_initialize_map(&h->stats, CMAP_MAP_STATS);
    if (code == CS_OK)
        code = corosync_cfg_initialize(&h->cfg, NULL);
    if (code == CS_OK)
        code = votequorum_initialize(&h->votequorum, NULL);
    if (code == CS_OK)
        code = quorum_model_initialize(&h->quorum, QUORUM_MODEL_V1,
                                       (quorum_model_data_t *)&model, &type, self);
    if (code == CS_OK)
        code = quorum_trackstart(h->quorum, CS_TRACK_CURRENT | CS_TRACK_CHANGES);

    for (guint i = 0; code == CS_OK && self->shared->groups[i]; i++)
        code = join_cpg_group(self, self->shared->groups[i]);
    self->changed = FALSE;
    return code;
}

/* ---- commands ---- */

static void report_command_done(const Thread *self, MembershipCommand *command, cs_error_t code,
                                const char *activity)
{
    if (code != CS_OK)
        wire_error_set(&command->error,
                       code == CS_ERR_LIBRARY ? WIRE_ERROR_UNAVAILABLE : WIRE_ERROR_FAILED,
                       "%s: %s", activity, error_text(code));
    membership_post_event(self->shared,
                          (MembershipNotice){.kind = NOTICE_DONE, .command = command});
}

static void execute_command(const Thread *self, MembershipCommand *command)
{
    if (command->kind == MEMBERSHIP_COMMAND_RELOAD)
        report_command_done(self, command, corosync_cfg_reload_config(self->handles.cfg),
                            "reloading corosync.conf");
    else
        report_command_done(self, command,
                            votequorum_setexpected(self->handles.votequorum, command->votes),
                            "setting the expected votes");
}

static cs_error_t send_message(const Thread *self, const MembershipCommand *command)
{
    gsize size;
    gconstpointer data = g_bytes_get_data(command->data, &size);
    struct iovec piece = {.iov_base = (void *)(gintptr)data, .iov_len = size};
    return cpg_mcast_joined(self->groups[command->group], CPG_TYPE_AGREED, &piece, 1);
}

static cs_error_t run_queued_corosync_commands(Thread *self)
{
    MembershipCommand *command;
    self->full = FALSE;
    while ((command = g_async_queue_try_pop(self->shared->commands))) {
        if (command->kind != MEMBERSHIP_COMMAND_SEND) {
            execute_command(self, command);
            self->changed = TRUE;
            continue;
        }

        cs_error_t code = send_message(self, command);
        if (code == CS_ERR_TRY_AGAIN) {
            g_async_queue_push_front(self->shared->commands, command);
            self->full = TRUE;
            return CS_OK;
        }
        membership_command_free(command);
        if (code != CS_OK)
            return code;
    }
    return CS_OK;
}

static void fail_queued_commands(const Thread *self)
{
    MembershipCommand *command;
    while ((command = g_async_queue_try_pop(self->shared->commands))) {
        if (command->kind == MEMBERSHIP_COMMAND_SEND)
            membership_command_free(command);
        else
            report_command_done(self, command, CS_ERR_LIBRARY, "asking corosync");
    }
}

/* ---- the thread's main loop ---- */

static cs_error_t refresh_membership_view(Thread *self)
{
    cs_error_t code;
    MembershipView *view = membership_read_view(&self->handles, &self->quorum_state, &code);
    self->changed = FALSE;
    self->polled_at = g_get_monotonic_time();
    if (!view)
        return code == CS_ERR_TRY_AGAIN ? CS_OK : code;

    membership_post_event(self->shared, (MembershipNotice){.kind = NOTICE_VIEW, .view = view});
    return CS_OK;
}

static cs_error_t dispatch_events(Thread *self, const struct pollfd *fds)
{
    cs_error_t code = CS_OK;
    if (fds[1].revents)
        code = quorum_dispatch(self->handles.quorum, CS_DISPATCH_ALL);
    for (guint i = 0; code == CS_OK && i < self->group_count; i++)
        if (fds[2 + i].revents)
            code = cpg_dispatch(self->groups[i], CS_DISPATCH_ALL);
    return code == CS_ERR_TRY_AGAIN ? CS_OK : code;
}

/* Returns TRUE if a refresh was requested. */
static gboolean consume_wakeup(const Thread *self)
{
    guint64 count;
    (void)!read(self->shared->wake, &count, sizeof count);
    return atomic_exchange(&self->shared->refresh_requested, FALSE);
}

/* Runs until corosync exits or this thread must stop. The first view waits for quorum to report
 * the members. */
static void run_event_loop(Thread *self)
{
    cs_error_t code = CS_OK;
    self->polled_at = g_get_monotonic_time();
    while (code == CS_OK && !self->shared->ended) {
        struct pollfd fds[2 + MEMBERSHIP_GROUPS_MAX] = {{self->shared->wake, POLLIN},
                                                        {.events = POLLIN}};
        (void)quorum_fd_get(self->handles.quorum, &fds[1].fd);
        for (guint i = 0; i < self->group_count; i++) {
            fds[2 + i] = (struct pollfd){.events = POLLIN};
            (void)cpg_fd_get(self->groups[i], &fds[2 + i].fd);
        }

        gint64 age = (g_get_monotonic_time() - self->polled_at) / 1000;
        int timeout = self->full ? SEND_RETRY_MS : (int)CLAMP(POLL_MS - age, 20, POLL_MS);
        set_corosync_call_pending(self, FALSE);
        (void)poll(fds, 2 + self->group_count, timeout);
        set_corosync_call_pending(self, TRUE);

        if (fds[0].revents && consume_wakeup(self))
            self->changed |= self->quorum_state.members->len > 0;
        code = dispatch_events(self, fds);
        if (code == CS_OK)
            code = run_queued_corosync_commands(self);

        age = (g_get_monotonic_time() - self->polled_at) / 1000;
        gboolean due = self->quorum_state.members->len > 0 && age >= POLL_MS;
        if (code == CS_OK && (self->changed || due))
            code = refresh_membership_view(self);
    }
}

/* Sleeps before reconnecting. Wakes early when poked or told to exit. */
static void wait_before_reconnect(Thread *self, int *pause)
{
    struct pollfd wake = {.fd = self->shared->wake, .events = POLLIN};
    set_corosync_call_pending(self, FALSE);
    (void)poll(&wake, 1, *pause);
    *pause = MIN(*pause * 2, PAUSE_MAX);
    if (consume_wakeup(self))
        *pause = PAUSE_FIRST;
}

gpointer membership_thread(gpointer data)
{
    Thread self = {.shared = data};
    int pause = PAUSE_FIRST;
    self.quorum_state.members = g_array_new(FALSE, FALSE, sizeof(guint));

    while (!self.shared->ended) {
        set_corosync_call_pending(&self, TRUE);
        if (connect_corosync_services(&self) == CS_OK) {
            pause = PAUSE_FIRST;
            run_event_loop(&self);
        }

        disconnect_all(&self);
        membership_post_event(self.shared, (MembershipNotice){.kind = NOTICE_ABSENT});
        fail_queued_commands(&self);
        if (!self.shared->ended)
            wait_before_reconnect(&self, &pause);
    }

    g_array_unref(self.quorum_state.members);
    membership_shared_state_unref(self.shared);
    return NULL;
}

/* ---- in the caller's thread ---- */

gboolean membership_unregister_qdevice(GError **error)
{
    votequorum_handle_t handle;
    cs_error_t code = votequorum_initialize(&handle, NULL);
    if (code != CS_OK)
        return TRUE;

    Waiter waiter = waiter_with_max_attempts(NULL, UNREGISTER_TRIES, UNREGISTER_RETRY_US);
    do
        code = votequorum_qdevice_unregister(handle, "Qdevice"); /* corosync-qdevice's name */
    while (code == CS_ERR_TRY_AGAIN && wait_before_retry(&waiter));
    (void)votequorum_finalize(handle);

    if (code == CS_OK || code == CS_ERR_NOT_EXIST || code == CS_ERR_LIBRARY)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_FAILED, "cannot unregister the quorum device: %s",
                     error_text(code));
}
