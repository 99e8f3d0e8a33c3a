/* migration/route - how the process of a move speaks with the other node, and what it was told
 * by the agent. Blocks. Errors are those of backend/peer/stream.h, and what the other
 * node answers, with its name before it. */
#pragma once

#include "agent/migration/protocol.h"
#include "agent/peer/session.h"
#include "agent/task/child.h"
#include "backend/guest/driver.h"
#include "backend/peer/relay.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const char *own;   /* this node */
    char *node;        /* the other one */
    const char *state; /* the agent's directory */
    guint port;
    PeerBook *book;
    GuestNeedsDoor door;
    GuestSettings settings; /* strings are the request's */
    GPtrArray *lxc_paths;
} MoveRoute;

/* Reads settings of the request and the cluster's files. */
gboolean move_route_open(MoveRoute *route, const TaskRequest *request, const Job *job,
                         const char *node, GError **error);
void move_route_clear(MoveRoute *route);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MoveRoute, move_route_clear)

/* For a session with the other agent; borrows from the route. */
PeerTarget move_route_target(const MoveRoute *route);
/* Calls a method of the other agent, for the person whose task this is. Steals params. */
json_t *move_route_call(const MoveRoute *route, const char *method, json_t *params,
                        GError **error);

/* Where the other node has a guest: migration.outcome. id: of a migration from there, or NULL;
 * 0.1.0 takes none. */
gboolean move_route_outcome(const MoveRoute *route, GuestKind kind, const char *native,
                            const char *id, MigrationOutcome *outcome, GError **error);

/* Lets the other node have a lease; waits for it. */
gboolean move_route_let_move(const MoveRoute *route, const char *guest, GError **error);
/* Whether the other node was lost, so that the guest is this one's, wherever the move stood. */
gboolean move_route_is_given(const MoveRoute *route, const char *native);

/* A connection to an incoming migration; fresh: it was just asked for, and may not be there
 * yet. */
PeerStream *move_route_control(const MoveRoute *route, const char *id, gboolean fresh,
                               GError **error);
/* A socket here that leads to libvirtd there (name NULL) or to a socket of the migration. */
PeerRelay *move_route_relay(const MoveRoute *route, const char *id, const char *name,
                            const char *path, uid_t uid, gid_t gid, GError **error);

/* One command of incoming/incoming.h; steals command, or with NULL only waits for the next
 * answer. Answers
 * {"done":{...}} or {"error":{code,message}}; the new reference is what is done.
 * WIRE_ERROR_CANCELLED when the job is. *refused (may be NULL): the target answered, and
 * that it could not; else nobody knows what it did. */
json_t *move_command(PeerStream *control, const MoveRoute *route, json_t *command,
                     guint seconds, gboolean *refused, GError **error);
