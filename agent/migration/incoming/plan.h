/* incoming/plan - the target's verdict on an offer: where each disk goes, and all that
 * stands in the way. It makes nothing.
 *
 * A disk that both nodes reach stays where it is. Any other goes
 *
 *   to the storage that was asked for, under its own name or the next free one;
 *   else to the same path, as a volume if a storage here would have it there;
 *   else to the storage here that is named as its own.
 *
 * It keeps its format where the storage has that. It becomes qcow2 where only that can hold its
 * snapshots.
 */
#pragma once

#include "backend/guest/driver.h"
#include "backend/guest/migration/migration.h"

/* Blocks. Storages are asked in a process apart (agent/storage/ask.h), so a worker may call it.
 */
MigrationVerdict *incoming_plan(const GuestSettings *settings, const MigrationOffer *offer,
                                GError **error);
