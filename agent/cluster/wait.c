#include "agent/cluster/wait.h"

#include "backend/base/error.h"
#include "backend/base/source.h"

enum { POLL_MS = 100 /* ms between checks for cancellation */ };

/* Empty: cluster_wait_until() checks its condition after each event anyway. */
static void on_membership_changed(gpointer user)
{
}

void cluster_wait_context_init(ClusterWait *wait, const char *const *groups,
                               const MembershipEvents *events, gpointer user, const Job *job)
{
    MembershipEvents all = events ? *events : (MembershipEvents){0};
    all.changed = on_membership_changed;

    wait->context = g_main_context_new();
    g_main_context_push_thread_default(wait->context);
    wait->membership = membership_new(groups, &all, user);
    wait->job = job;
    wait->user = user;
}

void cluster_wait_context_clear(ClusterWait *wait)
{
    membership_free(wait->membership);
    g_main_context_pop_thread_default(wait->context);
    g_main_context_unref(wait->context);
}

static gboolean on_tick(gpointer user)
{
    return G_SOURCE_CONTINUE;
}

gboolean cluster_wait_until(ClusterWait *wait, gboolean (*done)(gpointer user), guint seconds,
                            const char *what, GError **error)
{
    gint64 end = g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC;
    GSource *tick = gsource_attach_with_callback(g_timeout_source_new(POLL_MS), wait->context,
                                                 on_tick, NULL);

    gboolean ok = TRUE;
    while (ok && !done(wait->user)) {
        (void)g_main_context_iteration(wait->context, TRUE);
        ok = wait->ignore_cancel || job_may_continue(wait->job, error);
        if (ok && g_get_monotonic_time() > end && !done(wait->user))
            ok = wire_fail(error, WIRE_ERROR_TIMEOUT, "%s (waited %u s)", what, seconds);
    }

    gsource_destroy_and_clear(&tick);
    return ok;
}
