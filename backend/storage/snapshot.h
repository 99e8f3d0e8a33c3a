/* storage/snapshot - snapshot operations on a volume of any kind, composed of driver steps.
 * Taking and releasing a snapshot are single driver calls. All functions block. */
#pragma once

#include "backend/storage/driver.h"

/* Checks that the volume can be snapshotted, given whether its guest runs. WIRE_ERROR_STATE
 * gives the remedy. */
gboolean storage_snapshot_check(const StorageHandle *volume, gboolean running, GError **error);
/* WIRE_ERROR_NOT_FOUND when the volume does not have it. */
gboolean storage_snapshot_find(const StorageHandle *volume, const char *snapshot,
                               GError **error);

/* Appends to names (char *), newest first and without duplicates, the snapshots that must be
 * released before a rollback to this one: on ZFS all newer ones, and newer bookmarks as
 * "#NAME". WIRE_ERROR_NOT_FOUND as above; WIRE_ERROR_BUSY if one cannot be released. */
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
