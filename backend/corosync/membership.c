#include "backend/base/error.h"
#include "backend/base/source.h"
#include "backend/corosync/membership_private.h"

#include <sys/eventfd.h>
#include <unistd.h>

enum { SILENCE_CHECK_MS = 1000 };

struct Membership {
    MembershipShared *shared;
    MembershipEvents events;
    gpointer user;
    MembershipState state;
    gint64 since;
    MembershipView *view;
    GSource *watch; /* timer that detects when corosync stops responding */
    guint lost[MEMBERSHIP_GROUPS_MAX];
};

void membership_command_free(gpointer data)
{
    MembershipCommand *command = data;
    g_clear_pointer(&command->data, g_bytes_unref);
    g_clear_error(&command->error);
    g_free(command);
}

void membership_shared_state_unref(MembershipShared *shared)
{
    if (!g_atomic_int_dec_and_test(&shared->references))
        return;

    for (guint i = 0; shared->groups[i]; i++)
        g_free(shared->groups[i]);
    g_async_queue_unref(shared->commands);
    g_main_context_unref(shared->context);
    (void)close(shared->wake);
    g_free(shared);
}

/* ---- events from the thread ---- */

static void set_membership_state(Membership *self, MembershipState state)
{
    if (self->state == state)
        return;
    self->state = state;
    self->since = g_get_monotonic_time();
}

static void handle_corosync_gone(Membership *self)
{
    MembershipShared *shared = self->shared;
    gboolean was_up = self->state != MEMBERSHIP_ABSENT;
    g_clear_pointer(&self->view, membership_view_unref);
    set_membership_state(self, MEMBERSHIP_ABSENT);
    if (!was_up)
        return;

    for (guint i = 0; shared->groups[i]; i++)
        if (self->events.members)
            self->events.members(i, NULL, 0, self->user);
    if (shared->owner)
        self->events.changed(self->user);
}

static void handle_event(Membership *self, MembershipNotice *notice)
{
    switch (notice->kind) {
    case NOTICE_ABSENT:
        handle_corosync_gone(self);
        break;
    case NOTICE_VIEW:
        membership_view_unref(self->view);
        self->view = g_steal_pointer(&notice->view);
        set_membership_state(self, MEMBERSHIP_UP);
        self->events.changed(self->user);
        break;
    case NOTICE_MEMBERS:
        self->lost[notice->group] += notice->lost;
        if (self->events.members)
            self->events.members(notice->group,
                                 (const MembershipPeer *)(void *)notice->peers->data,
                                 notice->peers->len, self->user);
        break;
    case NOTICE_MESSAGE:
        if (self->events.message)
            self->events.message(notice->group, &notice->from,
                                 g_bytes_get_data(notice->data, NULL),
                                 g_bytes_get_size(notice->data), self->user);
        break;
    case NOTICE_DONE:
        if (notice->command->done)
            notice->command->done(notice->command->error, notice->command->user);
        break;
    }
}

static void notice_free(gpointer data)
{
    MembershipNotice *notice = data;
    membership_shared_state_unref(notice->shared);
    membership_view_unref(notice->view);
    g_clear_pointer(&notice->peers, g_array_unref);
    g_clear_pointer(&notice->data, g_bytes_unref);
    g_clear_pointer(&notice->command, membership_command_free);
    g_free(notice);
}

static gboolean dispatch_membership_notice(gpointer data)
{
    MembershipNotice *notice = data;
    if (notice->shared->owner)
        handle_event(notice->shared->owner, notice);
    return G_SOURCE_REMOVE;
}

void membership_post_event(MembershipShared *shared, MembershipNotice notice)
{
    notice.shared = shared;
    g_atomic_int_inc(&shared->references);
    main_context_invoke_later(shared->context, dispatch_membership_notice,
                              g_memdup2(&notice, sizeof notice), notice_free);
}

/* ---- detecting an unresponsive corosync ---- */

static gboolean on_corosync_stall_timer(gpointer user)
{
    Membership *self = user;
    gint64 busy = self->shared->busy;
    gint64 limit = (gint64)MEMBERSHIP_SILENCE * G_USEC_PER_SEC;

    if (self->state != MEMBERSHIP_SILENT && busy && g_get_monotonic_time() - busy > limit) {
        self->state = MEMBERSHIP_SILENT;
        self->since = busy;
        self->events.changed(self->user);
    }
    return G_SOURCE_CONTINUE;
}

/* ---- public functions ---- */

Membership *membership_new(const char *const *groups, const MembershipEvents *events,
                           gpointer user)
{
    Membership *self = g_new0(Membership, 1);
    MembershipShared *shared = g_new0(MembershipShared, 1);
    shared->commands = g_async_queue_new_full(membership_command_free);
    shared->references = 2;
    shared->context = g_main_context_ref_thread_default();
    shared->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    shared->owner = self;
    for (guint i = 0; groups && groups[i] && i < MEMBERSHIP_GROUPS_MAX; i++)
        shared->groups[i] = g_strdup(groups[i]);

    self->shared = shared;
    self->events = *events;
    self->user = user;
    self->since = g_get_monotonic_time();
    self->watch = gsource_attach_with_callback(g_timeout_source_new(SILENCE_CHECK_MS),
                                               shared->context, on_corosync_stall_timer, self);

    g_thread_unref(g_thread_new("corosync", membership_thread, shared));
    return self;
}

static void wake_thread(MembershipShared *shared)
{
    (void)eventfd_write(shared->wake, 1);
}

void membership_free(Membership *self)
{
    if (!self)
        return;

    MembershipShared *shared = self->shared;
    gsource_destroy_and_clear(&self->watch);
    shared->owner = NULL;
    shared->ended = TRUE;
    wake_thread(shared);

    membership_shared_state_unref(shared);
    membership_view_unref(self->view);
    g_free(self);
}

MembershipState membership_state(const Membership *self, gint64 *since)
{
    if (since)
        *since = self->since;
    return self->state;
}

const MembershipView *membership_get_view(const Membership *self)
{
    return self->view;
}

guint membership_count_lost_peers(const Membership *self, guint group)
{
    return self->lost[group];
}

void membership_refresh(Membership *self)
{
    self->shared->refresh_requested = TRUE;
    wake_thread(self->shared);
}

/* Takes ownership of command, unless the queue is full. */
static gboolean queue_command(Membership *self, MembershipCommand *command)
{
    if (g_async_queue_length(self->shared->commands) >= MEMBERSHIP_QUEUE_MAX)
        return FALSE;
    g_async_queue_push(self->shared->commands, command);
    wake_thread(self->shared);
    return TRUE;
}

gboolean membership_send_cpg_message(Membership *self, guint group, const void *data,
                                     size_t size, GError **error)
{
    if (self->state != MEMBERSHIP_UP)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "corosync does not answer on this node");
    if (size > MEMBERSHIP_MESSAGE_MAX - 1024)
        return wire_fail(error, WIRE_ERROR_LIMIT, "a message of %zu bytes is too large", size);

    MembershipCommand *command = g_new0(MembershipCommand, 1);
    *command = (MembershipCommand){
        .kind = MEMBERSHIP_COMMAND_SEND, .group = group, .data = g_bytes_new(data, size)};
    if (queue_command(self, command))
        return TRUE;

    membership_command_free(command);
    return wire_fail(error, WIRE_ERROR_LIMIT, "%d messages are already queued for corosync",
                     MEMBERSHIP_QUEUE_MAX);
}

static void submit_command(Membership *self, MembershipCommandKind kind, guint votes,
                           MembershipDone done, gpointer user)
{
    MembershipCommand *command = g_new0(MembershipCommand, 1);
    *command = (MembershipCommand){.kind = kind, .votes = votes, .done = done, .user = user};
    if (queue_command(self, command))
        return;
    wire_error_set(&command->error, WIRE_ERROR_LIMIT,
                   "too many requests are queued for corosync");
    membership_post_event(self->shared,
                          (MembershipNotice){.kind = NOTICE_DONE, .command = command});
}

void membership_reload_conf(Membership *self, MembershipDone done, gpointer user)
{
    submit_command(self, MEMBERSHIP_COMMAND_RELOAD, 0, done, user);
}

void membership_set_expected_votes(Membership *self, guint votes, MembershipDone done,
                                   gpointer user)
{
    submit_command(self, MEMBERSHIP_COMMAND_EXPECT, votes, done, user);
}
