/* replication/protocol - what the two sides of a run say, as sections of
 * backend/storage/stream.h.
 *
 *   source   an Offer
 *   target   an Answer: what it has
 *   source   each file that it wants
 *   source   for each disk a Step, and what that announces; "compare" is answered by digests
 *   source   a Commit
 *   target   an Answer with nothing in it: the run counts
 *
 * A target that fails sends an Answer with the error at once.
 */
#pragma once

#include "agent/replication/site.h"
#include "backend/storage/stream.h"
#include "backend/storage/tool.h"

/* last: the guest has stopped for good, and this run brings the replica up to that. */
/* clang-format off */
#define RUN_OFFER(X) X(JSON, moment) X(BOOLEAN, last)
/* disks: a RunHave for each of the offer. files: the paths that it lacks. */
#define RUN_ANSWER(X)                                                                      \
    X(STRING, error) X(STRING, code) X(STRINGS, marks) X(JSON, disks) X(STRINGS, files)
/* empty: the volume reads as zeros. known: it is as of the last run, which had this extent and
 * stamp. snapshots: those that both have. */
#define RUN_HAVE(X)                                                                        \
    X(BOOLEAN, empty) X(BOOLEAN, known) X(INTEGER, extent) X(STRING, stamp) X(STRINGS, snapshots)
/* how: "same"; "blocks" or "compare", and a section of delta.h; "stream", and a section for
 * each of the snapshots, the first as it differs from base. */
#define RUN_STEP(X) X(STRING, how) X(STRING, base) X(STRINGS, snapshots)
#define RUN_COMMIT(X) X(JSON, moment) X(STRINGS, marks)
/* clang-format on */
WIRE_STRUCT(RunOffer, run_offer, RUN_OFFER)
WIRE_STRUCT(RunAnswer, run_answer, RUN_ANSWER)
WIRE_STRUCT(RunHave, run_have, RUN_HAVE)
WIRE_STRUCT(RunStep, run_step, RUN_STEP)
WIRE_STRUCT(RunCommit, run_commit, RUN_COMMIT)

/* A run names its snapshots and bitmaps alike: this, NODE, a colon and a random word. */
#define REPLICA_BITMAP STORAGE_REPLICA_SNAPSHOT

/* Steals the message. */
static inline gboolean replica_say(StorageStream *stream, json_t *message, GError **error)
{
    gboolean good = storage_stream_put_json(stream, message, error);
    json_decref(message);
    return good;
}
