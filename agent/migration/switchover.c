#include "agent/migration/switchover.h"

#include "agent/migration/libvirt_calls.h"
#include "backend/base/io.h"
#include "backend/peer/relay.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Constants of libvirt's remote protocol, whose numbers are stable. */
enum { REMOTE_PROGRAM = 0x20008086, MIGRATE_FINISH3_PARAMS = 306, MESSAGE_MAX = 64 << 20 };

struct Switchover {
    int listening, client, server;
    SwitchoverStep step;
    gpointer user;
    GThread *calls, *stepping;
    GMutex writing; /* serializes writes to the target's libvirtd */
    GByteArray *held;
    GError *failure;
};

static void shutdown_connection(const Switchover *switchover)
{
    (void)shutdown(switchover->client, SHUT_RDWR);
    (void)shutdown(switchover->server, SHUT_RDWR);
}

static gboolean forward_to_target_libvirtd(Switchover *switchover, const GByteArray *message)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&switchover->writing);
    return io_send_all(switchover->server, message->data, message->len);
}

static gpointer run_hook_then_finish_migration(gpointer data)
{
    Switchover *switchover = data;
    if (!switchover->step(switchover->user, &switchover->failure) ||
        !forward_to_target_libvirtd(switchover, switchover->held))
        shutdown_connection(switchover);
    return NULL;
}

static gpointer forward_replies_to_client(gpointer data)
{
    const Switchover *switchover = data;
    guint8 piece[1 << 14];
    for (ssize_t got; (got = read(switchover->server, piece, sizeof piece)) != 0;)
        if (got < 0 ? errno != EINTR : !io_send_all(switchover->client, piece, (size_t)got))
            break;

    shutdown_connection(switchover);
    return NULL;
}

/* Reads one message. Sets *finishes if it is the Finish call and its last argument,
 * `cancelled`, is 0. */
static GByteArray *read_message(int client, gboolean *finishes)
{
    guint32 head[LIBVIRT_CALLS_HEAD / sizeof(guint32)], cancelled = 0;
    if (!io_read_all(client, head, sizeof head))
        return NULL;
    guint32 length = GUINT32_FROM_BE(head[0]);
    if (length < sizeof head || length > MESSAGE_MAX)
        return NULL;

    g_autoptr(GByteArray) message = g_byte_array_set_size(g_byte_array_new(), length);
    memcpy(message->data, head, sizeof head);
    if (!io_read_all(client, message->data + sizeof head, length - sizeof head))
        return NULL;

    memcpy(&cancelled, message->data + length - sizeof cancelled, sizeof cancelled);
    *finishes = GUINT32_FROM_BE(head[1]) == REMOTE_PROGRAM &&
                GUINT32_FROM_BE(head[3]) == MIGRATE_FINISH3_PARAMS && !cancelled;
    return g_steal_pointer(&message);
}

/* Forwards the libvirt client's calls, but holds back the migration's Finish call. Keepalive
 * pings overtake it, or both ends would drop the connection. */
static gpointer forward_calls_to_server(gpointer data)
{
    Switchover *switchover = data;
    switchover->client = accept4(switchover->listening, NULL, NULL, SOCK_CLOEXEC);
    if (switchover->client < 0)
        return NULL;

    GThread *replies =
        g_thread_new("switchover-replies", forward_replies_to_client, switchover);
    for (gboolean ok = TRUE, finishes = FALSE; ok;) {
        g_autoptr(GByteArray) message = read_message(switchover->client, &finishes);
        if (message && finishes && !switchover->held) {
            switchover->held = g_steal_pointer(&message);
            switchover->stepping =
                g_thread_new("switchover", run_hook_then_finish_migration, switchover);
        } else {
            ok = message && forward_to_target_libvirtd(switchover, message);
        }
    }

    shutdown_connection(switchover);
    g_thread_join(replies);
    return NULL;
}

Switchover *migration_switchover_proxy_start(const char *path, const char *upstream,
                                             SwitchoverStep step, gpointer user, GError **error)
{
    g_auto(Descriptor) listening = peer_socket_listen(path, 0, 0, error);
    if (listening < 0)
        return NULL;
    int server = peer_socket_connect(upstream, error);
    if (server < 0)
        return NULL;

    Switchover *switchover = g_new(Switchover, 1);
    *switchover = (Switchover){g_steal_fd(&listening), -1, server, step, user};
    g_mutex_init(&switchover->writing);
    switchover->calls = g_thread_new("switchover-calls", forward_calls_to_server, switchover);
    return switchover;
}

GError *migration_switchover_proxy_stop(Switchover *switchover)
{
    (void)shutdown(switchover->listening, SHUT_RDWR);
    (void)shutdown(switchover->server, SHUT_RDWR);
    g_thread_join(switchover->calls);
    if (switchover->stepping)
        g_thread_join(switchover->stepping);

    GError *failure = switchover->failure;
    io_close(&switchover->listening);
    io_close(&switchover->client);
    io_close(&switchover->server);
    g_clear_pointer(&switchover->held, g_byte_array_unref);
    g_mutex_clear(&switchover->writing);
    g_free(switchover);
    return failure;
}
