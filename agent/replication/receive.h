/* replication/receive - the node that has a copy: its side of a run, and what becomes of the
 * copy. All functions block, and may be killed at any moment. The caller holds the guest's lock
 * (lock.h). */
#pragma once

#include "agent/replication/site.h"

/* One run. The source hears of a failure too. migrates: the guest is on its way here, so it may
 * be defined. */
gboolean replica_receive(ReplicaSite *site, int connection, gboolean migrates, GError **error);

/* ---- volumes.c ---- */

/* Applies the journal of a run that counts, if one is left. */
gboolean replica_settle(ReplicaSite *site, GError **error);
/* Where a journal for these ReplicatedDisks is kept. The caller frees it. */
char *replica_journal_path(int number, const json_t *disks);
/* Reads a section of delta.h into the volume, which grows to its size. */
gboolean replica_write_blocks(const StorageHandle *volume, struct StorageStream *stream,
                              GError **error);
/* Releases a copy's volume with its snapshots; one that is gone is no error. */
gboolean replica_release_volume(const ReplicaSite *site, ReplicatedDisk disk, GError **error);
/* Releases all that the record has made and its moment does not name, and stamps the rest. */
gboolean replica_weed(ReplicaSite *site, GError **error);

/* ---- arrival.c ---- */

/* The volumes of a whole copy are as of its moment. It stays a copy. */
gboolean replica_roll_back(ReplicaSite *site, GError **error);
/* Makes them the guest's own, puts its files in their places, and defines it unless `defined`.
 * Once more finishes what was cut short. */
gboolean replica_arrive(ReplicaSite *site, gboolean defined, GError **error);
/* The guest's own volumes become a copy that is not whole, and it is defined here no more. */
gboolean replica_retire(ReplicaSite *site, GError **error);
/* This node has no part in the replication any more: a copy is released, and the record goes.
 */
gboolean replica_forget(ReplicaSite *site, GError **error);
