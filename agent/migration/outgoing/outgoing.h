/* outgoing/outgoing - the source's side of a migration: the tasks guest.migrate and guest.plan.
 *
 *    offer     describes the guest and finds local obstacles
 *    check     migration.check on the target finds all other obstacles; guest.plan ends here
 *    receive   migration.receive starts the incoming migration there (incoming/incoming.h)
 *    transfer  live: libvirt's migration over relays; otherwise (restart) the guest is
 *              stopped, its volumes are sent, and it is defined on the target
 *    give up   this node releases the guest: its definition is removed or set aside
 *    commit    the target runs the guest
 *    release   the originals of the copied volumes are freed; the task ends after the
 *              target's, so that the guest is unlocked for the next task
 *
 * A failure before "give up" leaves the guest here; afterwards it belongs to the target. A
 * failed, cancelled or killed run is recovered from its journal, according to whether the guest
 * is still defined here, running or not. If it is, it is resumed (or restarted, if the
 * migration stopped it) and the withdrawal is recorded (directory.h). Otherwise the commit is
 * retried until it succeeds. */
#pragma once

#include "agent/peer/session.h"
#include "agent/task/kind.h"
#include "backend/guest/refs.h"

struct MigrationVerdict;
struct VolumeHandle;

/* The result of migration.prepare: the request for a dry run inside another task. */
#define PREPARED_CHECK(X) X(TEXT, name) X(TEXT, native) X(JSON, params)
WIRE_STRUCT(PreparedCheck, prepared_check, PREPARED_CHECK)

/* Set in those parameters. The plan's `kept` then lists all files that the migration would
 * remove, without `why`, and the caller finds out which of them others use.
 * ignored_snapshots: SnapshotItems that a plan takes for deleted. */
#define CHECK_OPTIONS(X) X(BOOLEAN, defers_kept) X(JSON, ignored_snapshots)
WIRE_STRUCT(CheckOptions, check_options, CHECK_OPTIONS)

/* Returns a new array of MigrationKept: the paths that others use, or may use. */
json_t *outgoing_find_kept_paths(const struct GuestSettings *settings,
                                 const GuestRefsQuery *query);

/* Whether a live migration that copies the volume can take its snapshots along. */
gboolean outgoing_can_mirror_with_snapshots(const struct VolumeHandle *volume);

/* The rule for a guest with snapshots and a replica by blocks, which gets them only from the
 * migration. Adds an obstacle for a volume that cannot send them. */
gboolean outgoing_check_snapshots_reach_replica(const struct VolumeHandle *volume,
                                                struct MigrationVerdict *verdict);

/* Returns the result of guest.plan. Checks for the same target and link may share a session,
 * which starts out zeroed and serves nothing else; it may be NULL. */
json_t *outgoing_plan_migration(const TaskRequest *request, const Job *job,
                                PeerSession *session, GError **error);

/* The migration, and the recovery of a migration or its plan. */
gboolean outgoing_run_migration(const TaskRequest *request, const Job *job, json_t **result,
                                GError **error);
gboolean outgoing_recover_migration(const TaskRequest *request, const json_t *note,
                                    const Job *job, char **outcome, GError **error);
