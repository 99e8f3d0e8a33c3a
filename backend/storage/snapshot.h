/* storage/snapshot - snapshots of one volume, of whatever kind: what the drivers' steps add up
 * to. Taking and releasing one are single steps of the driver. All functions block.
 */
#pragma once

#include "backend/storage/driver.h"

/* Whether it can get one, while its guest runs or not. WIRE_ERROR_STATE with what would help.
 */
gboolean storage_snapshot_check(const StorageHandle *volume, gboolean running, GError **error);
/* WIRE_ERROR_NOT_FOUND when the volume does not have it. */
gboolean storage_snapshot_find(const StorageHandle *volume, const char *snapshot,
                               GError **error);

/* Adds to names, of char *, the snapshots that must be released before the volume can go back
 * to that one, newest first: on ZFS all newer ones, and newer bookmarks as "#NAME". Those that
 * it has are not added again. WIRE_ERROR_NOT_FOUND as above, WIRE_ERROR_BUSY when one can't go.
 */
gboolean storage_rollback_discards(const StorageHandle *volume, const char *snapshot,
                                   GPtrArray *names, GError **error);
/* TRUE when there are no such names, or the user has agreed. Else WIRE_ERROR_STATE, which lists
 * them. */
gboolean storage_rollback_confirm(const GPtrArray *names, gboolean agreed, GError **error);
/* The names as a new array, oldest first. */
json_t *storage_rollback_list(const GPtrArray *names);
/* All steps of a rollback; it may be repeated after a crash. It releases no snapshot. */
gboolean storage_roll_back(const StorageHandle *volume, const char *snapshot, const Job *job,
                           GError **error);
