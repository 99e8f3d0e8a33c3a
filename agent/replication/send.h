/* replication/send - the source's side of a run. It blocks, and may be killed at any moment.
 * The caller holds the guest's lock (lock.h). */
#pragma once

#include "agent/replication/survey.h"

typedef struct {
    const char *node; /* that has the copy */
    guint bandwidth;  /* MiB a second; 0: no limit */
    /* For a live migration. tracks: a bitmap is begun also where streams need none. last: the
     * VM has stopped for good, and only what the bitmap has is sent. */
    gboolean tracks, last;
    guint64 bytes; /* grows by what was sent */
} ReplicaRun;

/* Over a connection to replica_receive(), which stays open. */
gboolean replica_send_over(ReplicaSite *site, GuestKind kind, const char *native,
                           ReplicaRun *run, int connection, GError **error);
/* The same over one of its own. WIRE_ERROR_BUSY is worth another try in a moment. */
gboolean replica_send_run(ReplicaSite *site, GuestKind kind, const char *native,
                          ReplicaRun *run, GError **error);

/* Puts the guest right after a run that was killed, if there was one. */
gboolean replica_repair(const ReplicaSite *site, GError **error);
/* Removes what runs have left on the guest and its volumes, as far as those are still here. */
gboolean replica_unmark(const ReplicaSite *site, GError **error);
