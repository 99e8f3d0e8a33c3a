/* replication/survey - what there is of a guest on its own node, before a run. Blocks. */
#pragma once

#include "agent/replication/site.h"

/* A survey's error, after which the manager ends the replication. */
#define REPLICA_NEEDLESS "it has no disk that only this node has, so it needs no replica"

typedef struct {
    GuestKind kind;
    const char *native;
    GuestSpec *spec;
    json_t *moment;   /* a ReplicaMoment, without what only the run finds out */
    GArray *volumes;  /* of StorageHandle, one for each of its disks */
    gboolean streams; /* the disks go by their kind's stream, and snapshots come along */
    gboolean has_snapshots;
    json_t *shared;   /* the paths of its other disks */
    json_t *warnings; /* sentences on what a replica does not have */
} ReplicaSurvey;

/* WIRE_ERROR_STATE when the guest can't be replicated, with what would help. */
gboolean replica_survey(const ReplicaSite *site, GuestKind kind, const char *native,
                        ReplicaSurvey *survey, GError **error);
void replica_survey_clear(ReplicaSurvey *survey);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicaSurvey, replica_survey_clear)

/* A text that is another once the file was written to; NULL: it is not there. The caller frees
 * it. size may be NULL. */
char *replica_file_stamp(const char *path, gint64 *size);
