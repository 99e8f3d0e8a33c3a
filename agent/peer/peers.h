/* peer/peers - the door between the agents of a cluster.
 *
 * A node in a cluster listens on TCP port cluster.port of its own ring addresses
 * (corosync.conf) for the other members, and on nothing else. A connection from an address that
 * is no member's, and never was, is closed at once; the others become a child process each,
 * `gantryd peer`, which speaks TLS (backend/peer/stream.h), hears what the connection is for
 * (agent/peer/purpose.h) and joins it to that. So a connection that hangs or is attacked is
 * only that child.
 *
 * The other way, a session of a person here may go on to the agent of another node; that is a
 * child, too, `gantryd peer` with other settings (forward.h).
 *
 * Limits: PEERS_MAX children in each direction that have proved who they are. Until then a
 * connection is a stranger's, which any user of any member could be: PEERS_STRANGERS_MAX are
 * served at once for each address, and PEERS_AGENTS_MAX that come from a port of root's there,
 * as agents do. One that fails keeps its place PEERS_STRANGER_PAUSE longer. The others are
 * closed. Addresses that are names are looked up by a worker.
 */
#pragma once

#include "agent/agent.h"
#include "agent/peer/purpose.h"
#include "backend/corosync/conf.h"
#include "backend/peer/stream.h"

#define PEERS_MAX            128
#define PEERS_AGENTS_MAX     16
#define PEERS_STRANGERS_MAX  2
#define PEERS_STRANGER_PAUSE 2 /* seconds */

typedef struct Peers Peers;

Peers *peers_new(Agent *agent);
/* Connections that are carried go on: their children end with them. Accepts NULL. */
void peers_free(Peers *peers);
/* corosync.conf is this now; NULL: this node is in no cluster, and nobody is let in. removed
 * holds the CorosyncNode of each node that was a member once; such a node may ask how it
 * stands, and nothing else. The function takes the array. */
void peers_follow(Peers *peers, const CorosyncText *conf, GPtrArray *removed);

typedef struct {
    const char *node;
    const char *person; /* who asks, and with at most which role */
    WireRole role;
    const char *pool_role; /* the same on pools, where it is higher; or NULL */
    const char *token;     /* the mark of the person's token; or NULL */
    const char *stream;    /* of that node, which the session turns into; may be NULL */
    gint64 hello;          /* the number of the request that is to be answered first */
} PeersForward;

/* WIRE_ERROR_LIMIT when too many are open. */
gboolean peers_may_forward(const Peers *peers, GError **error);
/* Takes the descriptor of a client that waits for the answer to hello. */
void peers_forward(Peers *peers, const PeersForward *forward, int descriptor);

/* Serves a member's connection that is no session, in the child. */
typedef struct {
    /* The descriptor that it is to be joined to, or -1. */
    int (*open)(const PeerPurpose *purpose, GError **error);
    /* Carries bytes both ways until one side ends. */
    gboolean (*join)(const PeerPurpose *purpose, PeerStream *stream, int descriptor,
                     GError **error);
} PeerService;

/* `gantryd peer`: the child. Returns its exit status. */
int peer_main(const PeerService *service);
