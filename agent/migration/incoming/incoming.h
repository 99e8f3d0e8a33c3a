/* incoming/incoming - the target's side of a migration: the task migration.receive.
 *
 * The agent of the source asks for it with an offer. It makes the sockets of the migration
 * (place.h), lets the source in at "control", and does what that says, one JSON line a
 * command (protocol.h), each answered by one line {"done":{...}} or {"error":{code,message}}:
 *
 *   verdict   the check, anew (plan.h); nothing is made yet
 *   images    allocates the volumes that QEMU mirrors to, unless they have come with their
 *             snapshots; answers the verdict with their addresses
 *   volume    makes a socket "file-TARGET" and says so; storage_receive() reads it; then it
 *             answers a second time
 *   file      the same for a file that comes byte for byte (file.h)
 *   tree      the same for a container's volume, by rsync (tree.h); any number of times
 *   replica   the same for a run of its replication to this node; any number of times
 *   open      that replica's volumes are ready for the guest
 *   define    the guest is here from now on; it is not started
 *   commit    the source has given it up: let it run if it is to, and be done
 *
 * Until "commit" the guest is the source's. An incoming migration that fails or dies before, or
 * whose source is cut off, is recovered: it shuts the door, waits until who was let in to
 * libvirt has gone and libvirt is done with what they asked (place.h, calls.h), and asks the
 * source's agent (migration.outcome) until it gets an answer. The source has the guest, running
 * or not, or has kept it when this migration ended: everything that was made here is removed.
 * The source has given it up: it is this node's, and runs here. The source is lost and high
 * availability gives the guest to this node: it boots anew, since it may have run on there and
 * written to its disks. So it is on exactly one node whatever broke, and nothing is decided by
 * guessing.
 */
#pragma once

#include "agent/task/kind.h"

/* What this task does: see tasks.c. */
gboolean incoming_run(const TaskRequest *request, const Job *job, json_t **result,
                      GError **error);
gboolean incoming_recover(const TaskRequest *request, const json_t *note, const Job *job,
                          char **outcome, GError **error);
