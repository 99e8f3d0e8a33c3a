/* wire/recovery_plan - one guest in the plan of guest.recover, and its wording. Pure. */
#pragma once

#include "backend/wire/struct.h"

/* way is one of:
 *
 *   shared    `node` takes the guest over, with its disks
 *   replica   `node` takes it over from its replica
 *   backup    `node` restores `backup` from `storage` as the new guest `copy`
 *   restored  the guest `copy` already exists, on `node`
 *   ha        high availability is responsible for it
 *   none      it cannot be recovered, because of `reason`
 *
 * loss: seconds of writes that are lost; absent if unknown. running: its last known state.
 * partial: the guest's newest backup is partial, so the way depends on that parameter. */
/* clang-format off */
#define RECOVERY_ROW(X)                                                                        \
    X(STRING, guest) X(STRING, name) X(BOOLEAN, running) X(STRING, way) X(STRING, node)        \
    X(INTEGER, loss) X(STRING, backup) X(STRING, storage) X(STRING, copy) X(STRING, reason)   \
    X(BOOLEAN, partial)
/* clang-format on */
WIRE_STRUCT(RecoveryRow, recovery_row, RECOVERY_ROW)

/* The name suffix of a guest's restored copy. */
#define RECOVERY_COPY_SUFFIX "-restored"
/* Begins the backup group of a mark: see agent/backup/recovery/mark.h. */
#define RECOVERY_MARK_PREFIX "host/recovered-"
/* The name suffix of an original that its copy has replaced. */
#define RECOVERY_ORIGINAL_SUFFIX "-original"

gboolean recovery_guest_strategy_equals(const RecoveryRow *row, const char *way);
/* Whether guest.recover has something to do for the guest. */
gboolean recovery_is_possible(const RecoveryRow *row);
/* Whether the restored guest takes the original's place: then `copy` equals `name`. */
gboolean recovery_replaces_original(const RecoveryRow *row);
/* Describes the recovery: "start on node1 from its replica". The caller frees it. */
char *recovery_describe_strategy(const RecoveryRow *row);
/* Says why a guest is not restored (g_free) whose newest backup is partial, and what to choose.
 * whole: its newest whole backup, or NULL. */
char *recovery_describe_partial_choice(const char *partial, const char *whole);
/* Describes the data loss (g_free): "loses 2 h 52 min"; "" if recovery is impossible. */
char *recovery_describe_data_loss(const RecoveryRow *row);
