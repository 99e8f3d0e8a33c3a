#include "backend/guest/backup/guard.h"

#include <sys/resource.h>

enum { POLL_US = 500000, POLLS_BEFORE_RELEASE = 6 };

struct GuestGuard {
    gboolean (*is_due)(gpointer user);
    void (*let_go)(gpointer user);
    gpointer user;
    GThread *thread;
    GAsyncQueue *stop; /* pushing any item ends the watchdog thread */
};

/* The watchdog thread. Returns whether it called let_go() to free the guest from the backup. */
static gpointer backup_watchdog_thread(gpointer data)
{
    GuestGuard *guard = data;
    /* Reset this thread's nice value: a guest depends on it, whatever the backup's priority. */
    (void)setpriority(PRIO_PROCESS, 0, 0);

    for (int due = 0; due < POLLS_BEFORE_RELEASE;) {
        if (g_async_queue_timeout_pop(guard->stop, POLL_US))
            return GINT_TO_POINTER(FALSE);
        due = guard->is_due(guard->user) ? due + 1 : 0;
    }

    guard->let_go(guard->user);
    return GINT_TO_POINTER(TRUE);
}

GuestGuard *guest_freeze_watchdog_start(gboolean (*is_due)(gpointer user),
                                        void (*let_go)(gpointer user), gpointer user)
{
    GuestGuard *guard = g_new(GuestGuard, 1);
    *guard = (GuestGuard){is_due, let_go, user, .stop = g_async_queue_new()};
    guard->thread = g_thread_new("guard", backup_watchdog_thread, guard);
    return guard;
}

gboolean guest_freeze_watchdog_stop(GuestGuard *guard)
{
    g_async_queue_push(guard->stop, guard);
    gboolean acted = GPOINTER_TO_INT(g_thread_join(guard->thread));
    g_async_queue_unref(guard->stop);
    g_free(guard);
    return acted;
}
