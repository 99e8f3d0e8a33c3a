#include "tui/screen/stop.h"

#include "backend/base/io.h"

#include <glib-unix.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { STOP_DELAY = 20000 /* us */ };

static struct {
    void (*stopping)(gpointer user);
    void (*resumed)(gpointer user);
    gpointer user;
    guint source;
    int wake;                   /* eventfd */
    volatile sig_atomic_t stop; /* SIGTSTP was received */
} listener = {.wake = -1};

static void on_signal(int number)
{
    guint64 one = 1;
    if (number == SIGTSTP)
        listener.stop = 1;
    (void)!write(listener.wake, &one, sizeof one);
}

static void set_signal_handler(int number, void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    (void)sigaction(number, &action, NULL);
}

static gboolean on_sigtstp_or_sigcont(gint descriptor, GIOCondition condition, gpointer user)
{
    guint64 count;
    (void)!read(descriptor, &count, sizeof count);

    if (listener.stop) {
        listener.stop = 0;
        listener.stopping(listener.user);
        /* Stop with the default action. In an orphaned process group the kernel ignores it, and
         * we simply continue. */
        set_signal_handler(SIGTSTP, SIG_DFL);
        (void)raise(SIGTSTP);
        set_signal_handler(SIGTSTP, on_signal);
    }

    listener.resumed(listener.user);
    return G_SOURCE_CONTINUE;
}

void job_control_watch_signals(void (*stopping)(gpointer user), void (*resumed)(gpointer user),
                               gpointer user)
{
    listener.stopping = stopping;
    listener.resumed = resumed;
    listener.user = user;
    listener.stop = 0;

    listener.wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    listener.source = g_unix_fd_add_full(G_PRIORITY_HIGH, listener.wake, G_IO_IN,
                                         on_sigtstp_or_sigcont, NULL, NULL);

    set_signal_handler(SIGTSTP, on_signal);
    set_signal_handler(SIGCONT, on_signal);
}

void job_control_unwatch_signals(void)
{
    if (!listener.source)
        return;
    set_signal_handler(SIGTSTP, SIG_DFL);
    set_signal_handler(SIGCONT, SIG_DFL);
    g_clear_handle_id(&listener.source, g_source_remove);
    io_close(&listener.wake);
}

void job_control_suspend_own_group(void)
{
    (void)kill(0, SIGTSTP);
    /* Another thread may receive the signal, in which case this one stops slightly later. */
    g_usleep(STOP_DELAY);
}
