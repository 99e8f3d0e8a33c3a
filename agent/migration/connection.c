#include "agent/migration/connection.h"

#include "agent/migration/directory.h"
#include "agent/migration/libvirt_calls.h"
#include "agent/replication/context.h"
#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/base/wait.h"
#include "backend/peer/relay.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum {
    INCOMING_SECONDS = 60, /* wait for a newly requested migration to appear */
    POLL_MS = 50,
    ANSWER_SECONDS = 300, /* timeout for libvirt to answer a disconnected client's calls */
};

/* Connects to an incoming migration. Waits for its socket, since the task may still be queued
 * or starting. */
static int connect_to_control_socket(const PeerPurpose *purpose, GError **error)
{
    g_autofree char *path = migration_dir_path(purpose->id, MIGRATION_CONTROL_SOCKET);
    Waiter waiter =
        waiter_with_retry_timeout(NULL, INCOMING_SECONDS, POLL_MS * G_TIME_SPAN_MILLISECOND);
    while (purpose->fresh && !g_file_test(path, G_FILE_TEST_EXISTS) &&
           wait_before_retry(&waiter))
        continue;
    return peer_socket_connect(path, error);
}

static int connect_to_libvirt(const PeerPurpose *purpose, GError **error)
{
    static const char *const sockets[] = {"/run/libvirt/libvirt-sock",
                                          "/run/libvirt/virtqemud-sock"};

    /* The lock is held until this process exits. */
    if (migration_dir_lock_shared(purpose->id) < 0)
        return wire_fail_negative(error, WIRE_ERROR_NOT_FOUND,
                                  "there is no incoming migration %s (any more)", purpose->id);

    int made = peer_socket_connect(sockets[0], NULL);
    if (made >= 0)
        return made;
    return peer_socket_connect(sockets[1], error);
}

static int connect_to_replica_receiver(const PeerPurpose *purpose, GError **error)
{
    g_autofree char *path = replica_socket_path(purpose->id);
    const int made = peer_socket_connect(path, error);
    if (made < 0)
        return -1;

    socket_enlarge_send_buffer(made);
    return made;
}

static int connect_to_requested_socket(const PeerPurpose *purpose, GError **error)
{
    if (purpose->kind == PEER_PURPOSE_INCOMING)
        return connect_to_control_socket(purpose, error);
    if (purpose->kind == PEER_PURPOSE_LIBVIRT)
        return connect_to_libvirt(purpose, error);
    if (g_str_equal(purpose->name, REPLICA_SOCKET))
        return connect_to_replica_receiver(purpose, error);
    return migration_dir_connect_socket(purpose->id, purpose->name, error);
}

static void on_data_relayed(gboolean in, const void *data, gsize size, gpointer calls)
{
    libvirt_calls_track(calls, in, data, size);
}

/* Waits for libvirt's pending replies: it completes a call even after the client
 * disconnects. */
static void await_libvirt_replies(LibvirtCalls *calls, int libvirt)
{
    gint64 deadline = g_get_monotonic_time() + (gint64)ANSWER_SECONDS * G_USEC_PER_SEC;
    char piece[4096];

    while (libvirt_calls_count_pending(calls) > 0 && g_get_monotonic_time() < deadline) {
        struct pollfd one = {libvirt, POLLIN, 0};
        (void)poll(&one, 1, POLL_MS);
        ssize_t got = read(libvirt, piece, sizeof piece);
        if (got > 0) {
            libvirt_calls_track(calls, FALSE, piece, (gsize)got);
            libvirt_calls_send_keepalive_pong(calls, libvirt);
        } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
            return;
        }
    }
}

static gboolean relay_connection(const PeerPurpose *purpose, PeerStream *stream, int descriptor,
                                 GError **error)
{
    LibvirtCalls calls = {0};
    const PeerPumpWatch watch = {on_data_relayed, &calls};
    if (purpose->kind != PEER_PURPOSE_LIBVIRT)
        return peer_stream_pump(stream, descriptor, NULL, error);

    gboolean ok = peer_stream_pump(stream, descriptor, &watch, error);
    await_libvirt_replies(&calls, descriptor);
    return ok;
}

const PeerService move_connections = {connect_to_requested_socket, relay_connection};
