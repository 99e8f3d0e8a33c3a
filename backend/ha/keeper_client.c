#include "backend/ha/keeper_client.h"
#include "backend/ha/gate_files.h"

#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/base/wait.h"
#include "backend/ha/keeper.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/time.h>

enum { ANSWER_MAX = 64 << 10, REPLY_TIMEOUT = 5, OVERDUE = 30 /* seconds */ };
enum { AGREE_SECONDS = 5, AGREE_POLL_US = 100000 };

struct KeeperClient {
    KeeperReplyCallback answered;
    gpointer user;
    int socket;
    guint source;
    gboolean is_waiting;
    gint64 sent; /* of the last request, in monotonic microseconds */
};

static void disconnect_from_ha_lease_keeper(KeeperClient *client)
{
    g_clear_handle_id(&client->source, g_source_remove);
    io_close(&client->socket);
    client->is_waiting = FALSE;
}

static gboolean on_ha_keeper_socket_readable(int socket, GIOCondition condition, gpointer user)
{
    KeeperClient *client = user;
    g_autofree char *packet = g_malloc(ANSWER_MAX);
    ssize_t size = recv(socket, packet, ANSWER_MAX, MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN)
        return G_SOURCE_CONTINUE;

    g_autoptr(json_t) answer = size > 0 ? json_loadb(packet, (size_t)size, 0, NULL) : NULL;
    client->is_waiting = FALSE;
    if (!answer) {
        client->source = 0;
        disconnect_from_ha_lease_keeper(client);
    }

    client->answered(answer, client->user);
    return answer ? G_SOURCE_CONTINUE : G_SOURCE_REMOVE;
}

gboolean keeper_client_send(KeeperClient *client, json_t *request)
{
    g_autoptr(json_t) owned = request;
    if (client->is_waiting)
        return FALSE;

    if (client->socket < 0) {
        client->socket = socket_connect(KEEPER_SOCKET, SOCK_SEQPACKET | SOCK_NONBLOCK, 0);
        if (client->socket >= 0)
            client->source = g_unix_fd_add(client->socket, G_IO_IN | G_IO_HUP,
                                           on_ha_keeper_socket_readable, client);
    }

    char *text = json_dumps(owned, JSON_COMPACT);
    client->is_waiting = client->socket >= 0 && send(client->socket, text, strlen(text),
                                                     MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
    free(text);
    client->sent = g_get_monotonic_time();

    if (!client->is_waiting) {
        disconnect_from_ha_lease_keeper(client);
        client->answered(NULL, client->user);
    }
    return TRUE;
}

gboolean keeper_client_is_waiting(const KeeperClient *client)
{
    return client->is_waiting;
}

gboolean keeper_client_is_overdue(const KeeperClient *client)
{
    return client->is_waiting &&
           g_get_monotonic_time() - client->sent > OVERDUE * G_TIME_SPAN_SECOND;
}

KeeperClient *keeper_client_new(KeeperReplyCallback answered, gpointer user)
{
    KeeperClient *client = g_new0(KeeperClient, 1);
    *client = (KeeperClient){.answered = answered, .user = user, .socket = -1};
    return client;
}

void keeper_client_free(KeeperClient *client)
{
    if (!client)
        return;
    disconnect_from_ha_lease_keeper(client);
    g_free(client);
}

/* Sends one blocking request to the keeper (the HA watchdog process). Returns NULL if there is
 * no reply; *runs tells whether a keeper is running. */
static json_t *query_start_permission(const char *native, gboolean *runs)
{
    const struct timeval patience = {REPLY_TIMEOUT, 0};
    char packet[4096];
    g_auto(Descriptor) keeper = socket_connect(KEEPER_SOCKET, SOCK_SEQPACKET, 0);
    *runs = keeper >= 0;
    if (keeper < 0)
        return NULL;

    g_autoptr(json_t) request = json_pack("{s:s}", "may", native);
    g_autofree char *text = json_dumps(request, JSON_COMPACT);
    (void)setsockopt(keeper, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);

    ssize_t size = -1;
    if (send(keeper, text, strlen(text), MSG_NOSIGNAL) > 0)
        size = recv(keeper, packet, sizeof packet, 0);
    return size > 0 ? json_loadb(packet, (size_t)size, 0, NULL) : NULL;
}

/* The keeper knows only HA guests, and none at all until the agent has told it, so the list on
 * disk counts too: *listed tells whether that has the guest. The agent updates the two
 * separately, so wait a little while only the list has it: `ha remove` does not wait for
 * a node that was absent or is not the guest's. */
static json_t *query_keeper_and_list(const char *native, gboolean *runs, gboolean *listed)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, AGREE_SECONDS, AGREE_POLL_US);
    for (;;) {
        g_autoptr(json_t) answer = query_start_permission(native, runs);
        *listed = ha_guest_list_has(native);

        const gboolean differ = answer && *listed && !wire_get_boolean(answer, "known", FALSE);
        if (!differ || ha_has_force_start_marker(native))
            return g_steal_pointer(&answer);
        if (!wait_before_retry(&waiter))
            return g_steal_pointer(&answer);
    }
}

gboolean keeper_check_guest_may_start(const char *native, GError **error)
{
    gboolean runs, listed;
    g_autoptr(json_t) answer = query_keeper_and_list(native, &runs, &listed);
    gboolean known = wire_get_boolean(answer, "known", FALSE);

    if ((answer || !runs) && !known && !listed)
        return TRUE;
    if ((known && wire_get_boolean(answer, "may", FALSE)) || ha_has_force_start_marker(native))
        return TRUE;

    if (known)
        return wire_fail_remedy(
            error, REMEDY("ha.list"), WIRE_ERROR_STATE, NULL,
            "it is under high availability, and this node may not run it now: it runs "
            "elsewhere, or this node is cut off from the majority; see 'gantry ha ls'");

    const char *reason = "the HA keeper of this node does not answer";
    if (!runs)
        reason = "the HA keeper of this node does not run";
    else if (answer)
        reason = "this node does not know the guest's HA state yet";
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "it is under high availability, and %s, so it may be running elsewhere. "
                     "If it is due to run here, it will start automatically",
                     reason);
}
