/* The process that serves one connection from a peer. It reads its settings from standard
 * input, performs mutual authentication on descriptor 3, signals success with a byte on
 * standard output, and connects the peer to the requested service.
 *
 * With the setting "forward", descriptor 3 is instead a local user's session, which is
 * forwarded to the agent of another node. The local agent vouches for the user's identity. The
 * remote agent looks up the user's rights, capped at those on this node, and answers the
 * client's hello. After that, this process only relays data. */
#include "agent/peer/peers.h"
#include "agent/peer/purpose.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/peer/directory.h"
#include "backend/peer/relay.h"
#include "backend/wire/message.h"
#include "backend/wire/vocabulary.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { CHILD_SOCKET = 3 };

typedef struct {
    const char *node, *socket; /* this node's name and agent socket */
    const json_t *removed;     /* names of former members */
    const PeerDirectory *peers;
    PeerStream *stream;
    char *client;
    PeerPurpose purpose;
    const PeerService *service; /* handles all connection types except RPC sessions */
} Connection;

static gboolean derive_client_key(const char *client, PeerKey *key, gpointer user)
{
    const Connection *caller = user;
    return (peer_directory_has_node(caller->peers, client) ||
            wire_array_has(caller->removed, client)) &&
           peer_key_derive(caller->peers->authkey, client, caller->node, key, NULL);
}

static int open_rpc(Connection *caller, GError **error)
{
    g_auto(Descriptor) agent = peer_socket_connect(caller->socket, error);
    if (agent < 0)
        return -1;

    const PeerPurpose *purpose = &caller->purpose;
    /* Pack all parameters at once: if the identity cannot be encoded, hello must be refused
     * rather than accepted without it. */
    char *hello = wire_message_format_request(
        1, "hello",
        json_pack("{s:i,s:i,s:s,s:s,s:s,s:s*,s:s*,s:s*,s:s*}", "major", WIRE_PROTOCOL_MAJOR,
                  "minor", WIRE_PROTOCOL_MINOR, "client", "gantryd peer", "peer",
                  caller->client, "person", purpose->user, "role", purpose->role, "stream",
                  purpose->stream, "pool_role", purpose->pool_role, "token_mark",
                  purpose->token));

    if (io_send_line(agent, hello))
        return g_steal_fd(&agent); /* the peer gets the reply to hello as its first line */
    return wire_fail_errno_negative(error, WIRE_ERROR_UNAVAILABLE,
                                    "gantryd closed the connection");
}

/* Returns a descriptor connected to the service that the peer requests, or -1. A membership
 * query needs no service: -1 without setting *error. */
static int open_service_requested_by_peer(Connection *caller, const json_t *line,
                                          GError **error)
{
    if (!peer_purpose_parse(line, &caller->purpose, error))
        return -1;
    if (caller->purpose.kind == PEER_PURPOSE_MEMBERSHIP)
        return -1;
    if (!peer_directory_has_node(caller->peers, caller->client))
        return wire_fail_negative(error, WIRE_ERROR_AUTH,
                                  "%s is no longer a member of the cluster", caller->client);

    if (caller->purpose.kind == PEER_PURPOSE_RPC)
        return open_rpc(caller, error);
    return caller->service->open(&caller->purpose, error);
}

static json_t *build_handshake_reply(const Connection *caller, const GError *refusal)
{
    if (refusal)
        return json_pack("{s:{s:s,s:o}}", "error", "code",
                         wire_error_name(wire_error_code(refusal)), "message",
                         wire_json_string_new(refusal->message));
    if (caller->purpose.kind != PEER_PURPOSE_MEMBERSHIP)
        return json_pack("{s:s}", "node", caller->node);
    return json_pack("{s:s,s:b,s:I}", "node", caller->node, "member",
                     peer_directory_has_node(caller->peers, caller->client), "version",
                     (json_int_t)caller->peers->version);
}

static gboolean serve_incoming_peer_connection(Connection *caller, GError **error)
{
    caller->stream = peer_stream_new_server(CHILD_SOCKET, caller->node, derive_client_key,
                                            caller, &caller->client, error);
    if (!caller->stream)
        return FALSE;

    (void)!write(STDOUT_FILENO, "", 1); /* tells the agent: authenticated */
    g_autoptr(json_t) line = peer_stream_receive(caller->stream, PEER_HANDSHAKE, NULL, error);
    if (!line)
        return FALSE;

    g_autoptr(GError) refusal = NULL;
    g_auto(Descriptor) descriptor = open_service_requested_by_peer(caller, line, &refusal);
    g_autoptr(json_t) answer = build_handshake_reply(caller, refusal);
    if (!peer_stream_send(caller->stream, answer, PEER_HANDSHAKE, error))
        return FALSE;

    if (descriptor < 0)
        return TRUE;
    if (caller->purpose.kind == PEER_PURPOSE_RPC)
        return peer_stream_pump(caller->stream, descriptor, NULL, error);
    return caller->service->join(&caller->purpose, caller->stream, descriptor, error);
}

/* settings: node, port, person, role, hello (the ID of the client's request). An error is sent
 * as the reply to hello. Returns the exit status. */
static int forward_rpc_session_to_peer(const PeerDirectory *peers, const char *local_node,
                                       const json_t *settings)
{
    g_autoptr(GError) error = NULL;
    const PeerPurposeLine fields = peer_purpose_fields(settings);
    const PeerPurpose purpose = {.kind = PEER_PURPOSE_RPC,
                                 .user = WIRE_OR(fields, person, ""),
                                 .stream = fields.stream,
                                 .pool_role = fields.pool_role,
                                 .token = fields.token,
                                 .role =
                                     WIRE_OR(fields, role, wire_role_name(WIRE_ROLE_VIEWER))};
    gint64 hello = wire_get_integer(settings, "hello", 0);

    g_autoptr(PeerStream) stream = peer_directory_open_service_stream(
        peers, local_node, wire_get_string(settings, "node", ""),
        (guint)wire_get_integer(settings, "port", PEER_PORT), peer_purpose_to_json(&purpose),
        &error);
    g_autoptr(json_t) greeting = NULL;
    if (stream)
        greeting = peer_stream_receive(stream, PEER_HANDSHAKE, NULL, &error);
    if (!greeting) {
        (void)io_send_line(CHILD_SOCKET, wire_message_serialize_error(hello, error));
        return 1;
    }

    /* The peer's listener sent hello with its own request id; use the client's. */
    wire_set_integer(greeting, "id", hello);
    if (io_send_line(CHILD_SOCKET, json_dumps(greeting, WIRE_DUMP)))
        (void)peer_stream_pump(stream, CHILD_SOCKET, NULL, NULL);
    return 0;
}

int peer_main(const PeerService *service)
{
    g_autoptr(json_t) settings = json_loadf(stdin, 0, NULL);
    g_autoptr(GError) error = NULL;
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(&error);
    Connection caller = {.node = wire_get_string(settings, "node", ""),
                         .socket = wire_get_string(settings, "socket", ""),
                         .removed = json_object_get(settings, "removed"),
                         .peers = peers,
                         .service = service};
    (void)signal(SIGPIPE, SIG_IGN);

    const json_t *forward = json_object_get(settings, "forward");
    if (peers && forward)
        return forward_rpc_session_to_peer(peers, caller.node, forward);

    gboolean ok = peers && serve_incoming_peer_connection(&caller, &error);
    const char *reason = error ? error->message : "failed";
    if (!ok && caller.client)
        (void)fprintf(stderr, "gantryd peer: %s: %s\n", caller.client, reason);
    else if (!ok)
        (void)fprintf(stderr, "gantryd peer: %s\n", reason);

    peer_stream_free(caller.stream);
    g_free(caller.client);
    return ok ? 0 : 1;
}
