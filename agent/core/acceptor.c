#include "agent/core/acceptor.h"

#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BURST = 32, RESERVED_DESCRIPTORS = 128 };

struct Acceptor {
    int descriptor;
    char *name;
    AcceptorCallback on_accept;
    gpointer user;
    guint source; /* GSource ID of the socket watch or, while paused, the retry timer */
    gboolean out_of_resources;
};

static gboolean on_incoming_connection(int descriptor, GIOCondition condition, gpointer user);

static gboolean on_accept_pause_over(gpointer user)
{
    Acceptor *acceptor = user;
    acceptor->source =
        g_unix_fd_add(acceptor->descriptor, G_IO_IN, on_incoming_connection, acceptor);
    return G_SOURCE_REMOVE;
}

/* Like accept4(), but fails with EMFILE rather than take one of the last descriptors. The
 * agent's own work needs them, and GLib aborts if it gets none. */
static int accept_outside_reserve(int listening)
{
    const int lowest_free = fcntl(listening, F_DUPFD_CLOEXEC, 0);
    if (lowest_free < 0)
        return -1;
    (void)close(lowest_free);

    struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    if ((rlim_t)lowest_free + RESERVED_DESCRIPTORS >= limit.rlim_cur) {
        errno = EMFILE;
        return -1;
    }

    return accept4(listening, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
}

static gboolean on_incoming_connection(int descriptor, GIOCondition condition, gpointer user)
{
    Acceptor *acceptor = user;

    for (int i = 0; i < BURST; i++) {
        int connection = accept_outside_reserve(descriptor);
        if (connection >= 0) {
            acceptor->out_of_resources = FALSE;
            acceptor->on_accept(connection, acceptor->user);
        } else if (errno == EAGAIN) {
            break;
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            /* Pause accepting: the connection stays in the backlog, so polling would spin. */
            if (!acceptor->out_of_resources)
                g_warning("temporarily not accepting connections on %s: %s", acceptor->name,
                          g_strerror(errno));
            acceptor->out_of_resources = TRUE;
            acceptor->source =
                g_timeout_add_seconds(ACCEPTOR_PAUSE, on_accept_pause_over, acceptor);
            return G_SOURCE_REMOVE;
        } /* Any other error concerns only that connection (accept(2)). */
    }
    return G_SOURCE_CONTINUE;
}

Acceptor *socket_acceptor_new(int descriptor, const char *name, AcceptorCallback opened,
                              gpointer user)
{
    Acceptor *acceptor = g_new0(Acceptor, 1);
    *acceptor = (Acceptor){
        .descriptor = descriptor, .name = g_strdup(name), .on_accept = opened, .user = user};
    acceptor->source = g_unix_fd_add(descriptor, G_IO_IN, on_incoming_connection, acceptor);
    return acceptor;
}

void socket_acceptor_free(Acceptor *acceptor)
{
    if (!acceptor)
        return;
    g_clear_handle_id(&acceptor->source, g_source_remove);
    (void)close(acceptor->descriptor);
    g_free(acceptor->name);
    g_free(acceptor);
}
