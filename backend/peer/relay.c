#include "backend/peer/relay.h"

#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

enum { BACKLOG = 16, CONNECTIONS_MAX = 64 };

struct PeerRelay {
    const PeerDirectory *peers;
    char *local_node, *node, *path;
    guint port;
    json_t *purpose;
    int listening, wake[2];
    GThread *thread;
    GMutex lock;
    GCond ended;
    GHashTable *open; /* descriptors of the active connections */
};

int peer_socket_listen(const char *path, uid_t uid, gid_t gid, GError **error)
{
    g_auto(Descriptor) made = socket_listen(path, SOCK_STREAM, BACKLOG);
    if (made >= 0 && lchown(path, uid, gid) == 0)
        return g_steal_fd(&made);
    return wire_fail_errno_negative(error, WIRE_ERROR_FAILED, "cannot create the socket %s",
                                    path);
}

int peer_socket_connect(const char *path, GError **error)
{
    int made = socket_connect(path, SOCK_STREAM, 0);
    if (made < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_UNAVAILABLE,
                                        "the socket %s can't be reached", path);
    return made;
}

typedef struct {
    PeerRelay *relay;
    int local;
    PeerStream *stream; /* NULL: the peer was not reached */
} RelayedConnection;

static gpointer relay_connection(gpointer data)
{
    RelayedConnection *connection = data;
    PeerRelay *relay = connection->relay;
    if (connection->stream)
        (void)peer_stream_pump(connection->stream, connection->local, NULL, NULL);
    peer_stream_free(connection->stream);

    g_mutex_lock(&relay->lock);
    g_hash_table_remove(relay->open, GINT_TO_POINTER(connection->local));
    (void)close(connection->local);
    g_cond_signal(&relay->ended);
    g_mutex_unlock(&relay->lock);
    g_free(connection);
    return NULL;
}

static void start_relay_thread(PeerRelay *relay, int local)
{
    g_mutex_lock(&relay->lock);
    gboolean has_slot = g_hash_table_size(relay->open) < CONNECTIONS_MAX;
    if (has_slot)
        g_hash_table_add(relay->open, GINT_TO_POINTER(local));
    g_mutex_unlock(&relay->lock);
    if (!has_slot) {
        (void)close(local);
        return;
    }

    RelayedConnection *connection = g_new(RelayedConnection, 1);
    /* Connect here, not in the thread, so that connections arrive in order: QEMU takes the
     * first for its main migration channel. */
    *connection = (RelayedConnection){
        relay, local,
        peer_directory_open_service_stream(relay->peers, relay->local_node, relay->node,
                                           relay->port, json_deep_copy(relay->purpose), NULL)};
    g_thread_unref(g_thread_new("peer-relay", relay_connection, connection));
}

static gpointer accept_loop(gpointer data)
{
    PeerRelay *relay = data;
    for (;;) {
        struct pollfd polls[] = {{relay->listening, POLLIN, 0}, {relay->wake[0], POLLIN, 0}};
        if ((poll(polls, 2, -1) < 0 && errno != EINTR) || polls[1].revents)
            return NULL;

        int local = polls[0].revents ? accept4(relay->listening, NULL, NULL, SOCK_CLOEXEC) : -1;
        if (local >= 0)
            start_relay_thread(relay, local);
    }
}

PeerRelay *peer_relay_new(const PeerDirectory *peers, const PeerRelayOptions *options,
                          const char *path, uid_t uid, gid_t gid, GError **error)
{
    int wake[2];
    if (pipe2(wake, O_CLOEXEC) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot create a pipe");

    int listening = peer_socket_listen(path, uid, gid, error);
    if (listening < 0) {
        (void)close(wake[0]);
        (void)close(wake[1]);
        return NULL;
    }

    PeerRelay *relay = g_new0(PeerRelay, 1);
    *relay = (PeerRelay){.peers = peers,
                         .local_node = g_strdup(options->local_node),
                         .node = g_strdup(options->node),
                         .path = g_strdup(path),
                         .port = options->port,
                         .purpose = json_deep_copy(options->purpose),
                         .listening = listening,
                         .wake = {wake[0], wake[1]},
                         .open = g_hash_table_new(NULL, NULL)};
    g_mutex_init(&relay->lock);
    g_cond_init(&relay->ended);

    relay->thread = g_thread_new("peer-listen", accept_loop, relay);
    return relay;
}

void peer_relay_free(PeerRelay *relay)
{
    if (!relay)
        return;

    (void)!write(relay->wake[1], "", 1);
    g_thread_join(relay->thread);

    g_mutex_lock(&relay->lock);
    HASH_EACH (void, local, relay->open)
        (void)shutdown(GPOINTER_TO_INT(local), SHUT_RDWR);
    while (g_hash_table_size(relay->open) > 0)
        g_cond_wait(&relay->ended, &relay->lock);
    g_mutex_unlock(&relay->lock);

    (void)unlink(relay->path);
    (void)close(relay->listening);
    (void)close(relay->wake[0]);
    (void)close(relay->wake[1]);

    g_hash_table_unref(relay->open);
    g_mutex_clear(&relay->lock);
    g_cond_clear(&relay->ended);
    json_decref(relay->purpose);
    g_free(relay->local_node);
    g_free(relay->node);
    g_free(relay->path);
    g_free(relay);
}
