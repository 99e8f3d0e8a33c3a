/* connection/rpc - an RPC client for an agent, over a descriptor.
 *
 * The descriptor is a Unix socket or one end of a pair that is bridged to an SSH channel; the
 * client does not know which. It sends hello first and rejects an agent of another major
 * version. Calls made before hello is answered are sent afterwards. Output of a remote shell
 * before the agent's first line ("good morning" in .bashrc) is skipped, up to RPC_GREETING_MAX.
 *
 * Every call is answered exactly once, in the main context of the thread that created the
 * client: with a result, with the agent's error, with WIRE_ERROR_TIMEOUT at its deadline, with
 * WIRE_ERROR_UNREACHABLE when the connection is lost, or with WIRE_ERROR_CANCELLED inside
 * rpc_client_free(). The only exception is a call cancelled with rpc_cancel(), which gets no
 * answer. */
#pragma once

#include <glib.h>
#include <jansson.h>

#define RPC_GREETING_MAX 65536 /* bytes */

typedef struct RpcClient RpcClient;

/* What the agent reported about itself and the caller. */
typedef struct {
    json_t *hello; /* the reply, from which the other members borrow */
    int major, minor;
    const char *agent; /* version of gantryd */
    const char *node, *user, *role;
    const char *pool_role;    /* the user's role on some pool if higher than `role`, or NULL */
    const char *pool_methods; /* space-separated methods open to pool roles; interned or NULL */
    const char *read_methods; /* likewise, all that a tenant may read; NULL for other users */
    const json_t *peers;      /* `peers` of the agent's node object; NULL if standalone */
} RpcPeer;

/* result is borrowed; NULL exactly when error is set. */
typedef void (*RpcReply)(const json_t *result, const GError *error, gpointer user);

typedef struct {
    void (*ready)(const RpcPeer *peer, gpointer user);
    void (*notified)(const char *method, const json_t *params, gpointer user);
    /* Called at most once, when the connection is lost or hello is refused, before the pending
     * calls fail with WIRE_ERROR_UNREACHABLE. error is never NULL. */
    void (*closed)(const GError *error, gpointer user);
} RpcEvents;

/* Takes ownership of the descriptor. name: the node's name, for messages. relay: the cluster
 * member to forward to, as in Target. hello_deadline: timeout in ms for the reply to hello. */
RpcClient *rpc_client_new(int descriptor, const char *name, const char *relay,
                          guint hello_deadline, const RpcEvents *events, gpointer user);
/* May be called from inside any event or reply callback. */
void rpc_client_free(RpcClient *client);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(RpcClient, rpc_client_free)

/* For an owner that knows the connection is gone. Pending calls fail with
 * WIRE_ERROR_UNREACHABLE at once, later ones from the main loop. No closed event is sent. */
void rpc_client_mark_lost(RpcClient *client, const GError *reason);

/* Returns the start of the agent's message in a line, after any shell output that lacked a
 * newline. Returns NULL if the whole line is part of the login banner. */
const char *rpc_skip_login_banner(const char *line);
/* Returns the start of the received output if the agent's first message never came, or NULL. */
const char *rpc_client_login_banner(const RpcClient *client);

/* NULL until hello was answered. */
const RpcPeer *rpc_client_get_server_info(const RpcClient *client);

/* Steals params (NULL: none). deadline in milliseconds, 0: none. Returns the
 * call's number, for rpc_cancel(). */
gint64 rpc_call(RpcClient *client, const char *method, json_t *params, guint deadline,
                RpcReply reply, gpointer user);
/* Cancels a call: its answer will be dropped. */
void rpc_cancel(RpcClient *client, gint64 call);
