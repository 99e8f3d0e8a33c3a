/* replication/send_private - a run at its source, shared by its files. */
#pragma once

#include "agent/replication/protocol.h"
#include "agent/replication/send.h"

typedef struct {
    ReplicaSite *site;
    ReplicaRun *run;
    ReplicaSurvey survey;
    const Job *job; /* the site's, but its notes lead to replica_repair() */
    char *family;   /* how the names of this copy's snapshots and bitmaps begin */
    char *mark;     /* the name of this run's */
    char *rest;     /* the word of NUMBER.rest (replicated.h) when the run began */
    StorageChannel sent, heard;
    StorageStream out, in;
    json_t *answer; /* the target's first */
} Sender;

ReplicatedDisk sender_disk(const Sender *sender, guint index);
RunHave sender_have(const Sender *sender, guint index);
const StorageHandle *sender_volume(const Sender *sender, guint index);
/* Adds to the moment what was found out of a disk. */
void sender_note_disk(const Sender *sender, guint index, ReplicatedDisk found);

/* ---- send_streams.c: disks that go by their kind's stream ---- */

/* Takes the run's snapshot of all of them. */
gboolean sender_take_snapshots(Sender *sender, GError **error);
gboolean sender_stream_disk(Sender *sender, guint index, GError **error);
/* The run counts: releases the snapshots that no copy needs any more. */
gboolean sender_weed_snapshots(const Sender *sender, GError **error);
/* Those of all runs, of one volume. */
gboolean replica_release_snapshots(const StorageHandle *volume, GError **error);
