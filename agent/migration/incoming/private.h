/* incoming/private - an incoming migration while it is at work, shared by its files. */
#pragma once

#include "agent/migration/protocol.h"
#include "agent/migration/route.h"
#include "backend/guest/migration/migration.h"

/* All that is made stands here before it is. step: "begun" or "committed". offer: as text, a
 * secret that no other record of the task has. files: of JournalVolume (volume.h). directory
 * and its inode: a container's own. */
/* clang-format off */
#define INCOMING_JOURNAL(X)                                                                    \
    X(STRING, step) X(BOOLEAN, run) X(STRING, offer) X(JSON, files) X(STRING, directory)       \
    X(INTEGER, inode)
/* clang-format on */
WIRE_STRUCT(IncomingJournal, incoming_journal, INCOMING_JOURNAL)

typedef struct {
    const Job *job;
    MoveRoute route; /* to the source */
    const GuestSettings *settings;
    const GuestDriver *driver;
    MigrationOffer *offer;
    MigrationVerdict *verdict; /* NULL until it was asked for */
    uid_t uid;                 /* who QEMU runs as */
    gid_t gid;
    int listening, control; /* -1: none */
    GString *input;         /* of control, not yet taken as lines */
    IncomingJournal journal;
    json_t *volumes; /* the journal's files */
    json_t *replica; /* the document of its replication, once a run has come; or NULL */
} Incoming;

gboolean incoming_write_journal(const Incoming *incoming, GError **error);

/* ---- replica.c: this node has a replica of the guest ---- */

gboolean incoming_is_replicated(const Incoming *incoming);
gboolean incoming_receive_run(Incoming *incoming, int stream, GError **error);
/* The guest may start on it. */
gboolean incoming_open_replica(const Incoming *incoming, GError **error);
/* The migration is over: the guest stays here, or the replica stays one. For any guest. */
void incoming_end_replica(const Incoming *incoming, gboolean stays);

/* ---- volumes.c: the copies, made and released by their storages ---- */

/* Each makes the copy of a disk that the verdict has planned, and gives its destination the
 * address. job gets the warnings.
 *
 * An empty one, for QEMU or rsync to fill; no error when this migration has made it already. */
gboolean incoming_allocate(Incoming *incoming, const MigrationDisk *disk, GError **error);
/* From storage_send(). */
gboolean incoming_receive_volume(Incoming *incoming, const MigrationDisk *disk, int stream,
                                 const Job *job, GError **error);
/* From move_file_send(). */
gboolean incoming_receive_file(Incoming *incoming, const MigrationDisk *disk, int stream,
                               GError **error);
/* Gives a tree that is whole its size limit, or warns the job. */
void incoming_limit_tree(const Incoming *incoming, const MigrationDisk *disk, guint64 limit,
                         const Job *job);

/* A container's own directory, unless it is made already. */
gboolean incoming_make_directory(Incoming *incoming, GError **error);
/* Releases all that the journal has, unless another guest has come to use it. */
gboolean incoming_release(const Incoming *incoming, GError **error);
