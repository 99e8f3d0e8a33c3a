/* migration/peer - a migration process's connection to the other node, and its settings from
 * the agent. Blocks. Errors are those of backend/peer/stream.h, or the remote error prefixed
 * with the node's name. */
#pragma once

#include "agent/migration/protocol.h"
#include "agent/peer/session.h"
#include "agent/task/child.h"
#include "backend/client/await.h"
#include "backend/guest/driver.h"
#include "backend/peer/relay.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const char *local_node; /* this node */
    char *node;             /* the other one */
    const char *state;      /* the agent's directory */
    guint port;
    PeerDirectory *peers;
    GuestRefsResolver refs_resolver;
    GuestSettings settings; /* borrows from the request */
} MigrationPeer;

/* Initializes the route to node from the task request's settings and the cluster's files. */
gboolean migration_peer_init(MigrationPeer *route, const TaskRequest *request, const Job *job,
                             const char *node, GError **error);
void migration_peer_clear(MigrationPeer *route);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MigrationPeer, migration_peer_clear)

/* Warns if connections do not take the network or link that is meant for migrations. Returns
 * that warning (g_free), or NULL. */
char *migration_peer_warn_of_detour(const MigrationPeer *route);

/* Returns the parameters for connecting to the other node's agent; they borrow from route. */
PeerTarget migration_peer_get_connect_params(const MigrationPeer *route);
/* Calls a method on the other agent, on behalf of the task's owner. Steals params. */
json_t *migration_peer_call_rpc(const MigrationPeer *route, const char *method, json_t *params,
                                GError **error);

/* Queries a guest's status on the other node with migration.outcome. id: the ID of a migration
 * from that node, or NULL. */
gboolean migration_peer_query_guest_state(const MigrationPeer *route, GuestKind kind,
                                          const char *native, const char *id,
                                          MigrationOutcome *outcome, GError **error);

/* Allows the migration peer to hold an HA lease for the guest, and waits until it does. */
gboolean migration_peer_await_ha_lease(const MigrationPeer *route, const char *guest,
                                       GError **error);
/* Returns TRUE if the other node has failed under high availability, or was removed from the
 * cluster, so that this node owns the guest regardless of the
 * migration's progress. */
gboolean migration_peer_is_lost(const MigrationPeer *route, const char *native);

/* Connects to an incoming migration. fresh: it was just requested, and may not exist yet. */
PeerStream *migration_peer_connect(const MigrationPeer *route, const char *id, gboolean fresh,
                                   GError **error);
/* Creates a local socket that relays to the remote libvirtd (name NULL), or to one of the
 * migration's sockets. */
PeerRelay *migration_peer_open_socket_relay(const MigrationPeer *route, const char *id,
                                            const char *name, const char *path, uid_t uid,
                                            gid_t gid, GError **error);

/* Sends one command of incoming/incoming.h; with NULL, only waits for the next reply. The reply
 * is {"done":{...}} or {"error":{code,message}}; returns a new reference to "done". Fails with
 * WIRE_ERROR_CANCELLED if the job is cancelled. On failure, *refused (may be NULL) is TRUE if
 * the target replied with an error; otherwise the outcome is unknown. */
json_t *migration_send_command(PeerStream *control, const MigrationPeer *route,
                               const MigrationCommand *command, guint seconds,
                               gboolean *refused, GError **error);

/* Returns a watch of a task on the other node, which borrows route and id. */
TaskWatch migration_peer_watch_task(const MigrationPeer *route, const char *id, guint patience);
