/* backup/snapshots - lists a guest's snapshots, with the marks of jobs and of protection.
 *
 * The marks are stored as the last line of a snapshot's description:
 *
 *     [gantry job=often time=1798783200 expendable protected]
 *
 * Descriptions travel through migration, replication and failover, and the marks with them.
 * Lists show the description without that line.
 *
 * Who lifts the protection is in a line before it:
 *
 *     [gantry lifted-by=admin] */
#pragma once

#include "backend/guest/driver.h"

/* The most that a VM can have, and that a job may keep of any guest. */
#define GUEST_SNAPSHOTS_MAX 100

/* The state of a container's snapshot that is only partly taken or deleted. */
#define GUEST_SNAPSHOT_INCOMPLETE "incomplete"

/* Returns a new array of SnapshotItem, oldest first, including unfinished snapshots. Asks
 * neither the guest nor its storages. Blocks. */
json_t *guest_snapshots_list(GuestKind kind, const GuestSettings *settings, const char *native,
                             GError **error);

/* Whether the SnapshotItem lacks data, because taking or deleting it has not ended. */
gboolean guest_snapshot_is_partial(const json_t *snapshot);

/* Whether the marks can hold this name of a job. */
gboolean guest_snapshot_job_is_valid(const char *job);
/* Returns the description to store for a SnapshotItem (g_free). */
char *guest_snapshot_encode_marks(const json_t *snapshot);
/* For drivers: moves the marks from a SnapshotItem's stored description to its members. */
void guest_snapshot_decode_marks(json_t *snapshot);

/* The drivers' parts of guest_snapshots_list(), in any order. */
json_t *kvm_list_snapshots(const GuestSettings *settings, const char *native, GError **error);
json_t *lxc_list_snapshots(const GuestSettings *settings, const char *native, GError **error);
