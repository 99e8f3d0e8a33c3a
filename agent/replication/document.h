/* replication/document - what the store holds of a replicated guest.
 *
 *   replica/NUMBER  {"id","guest","native","source","max_loss","copies":{NODE:{...}},
 *                    "faults":{NODE:TEXT}}
 *
 * source is the node whose disks are the guest's. id tells this replication from an earlier one
 * under the same number. A copy's state is
 *
 *   new     it is not known to be whole
 *   ready   it is whole, and runs keep it young
 *   late    it is whole, as of `moment`; runs fail, or take too long
 *   kept    its node had the guest until that was started from a replica of `moment`. What it
 *           wrote later stays there, and no run goes to it, until a person drops that. With
 *           `last_copy`, it is a replica that has the only copy of a lost disk (loss.h)
 *
 * A node has an entry in `faults` while its volumes of the guest are missing (probe.h).
 *
 * The document changes with a run only while a copy is late. Only a copy's own node knows its
 * age.
 */
#pragma once

#include "agent/agent.h"
#include "backend/store/store.h"
#include "backend/wire/struct.h"

#define REPLICA_FOLDER "replica"

#define REPLICA_NEW   "new"
#define REPLICA_READY "ready"
#define REPLICA_LATE  "late"
#define REPLICA_KEPT  "kept"

/* max_loss, every: seconds. bandwidth: MiB a second. moment: seconds since 1970. */
/* clang-format off */
#define REPLICA_DOCUMENT(X)                                                                    \
    X(STRING, id) X(STRING, guest) X(STRING, native) X(STRING, source) X(INTEGER, max_loss)    \
    X(JSON, copies) X(JSON, faults)
#define REPLICA_COPY(X) X(STRING, state) X(INTEGER, every) X(INTEGER, bandwidth) X(INTEGER, moment) \
    X(STRING, comment) X(INTEGER, job) X(BOOLEAN, last_copy)
/* clang-format on */
WIRE_STRUCT(ReplicaDocument, replica_document, REPLICA_DOCUMENT)
WIRE_STRUCT(ReplicaCopy, replica_copy, REPLICA_COPY)

/* A new object, empty if the guest is not replicated. */
json_t *replica_document_read(const Store *store, int number);
/* replica/101 -> 101; 0: it is another path. */
int replica_document_number(const char *path);
/* Its state is NULL when the node has no copy. */
ReplicaCopy replica_document_copy(const json_t *document, const char *node);
gboolean replica_copy_is(ReplicaCopy copy, const char *state);
/* It is `kept` as the only copy of a lost disk, so a person may start the guest from it. */
gboolean replica_copy_is_last(ReplicaCopy copy);
/* For such a copy, why it is kept and what to do; else NULL. The caller frees it. */
char *replica_describe_last_copy(const json_t *document, const char *node);
/* Says that the source has lost a disk, and how to use the replica. The caller frees it. */
char *replica_describe_loss(const char *guest, const char *disk, const char *source,
                            const char *reason);
/* Why the node's volumes cannot be used, borrowed; NULL if nothing is known against them. */
const char *replica_document_fault(const json_t *document, const char *node);
/* It has a copy that is not `kept`. */
gboolean replica_document_has_runs(const json_t *document);
/* Sets the members of the copy that are given; it is added if it is not there. */
void replica_document_update(json_t *document, const char *node, ReplicaCopy change);
/* The guest is that node's from now on. If it had a copy, the old source takes that over in
 * this state. */
void replica_document_turn(json_t *document, const char *node, const char *state,
                           gint64 moment);

/* Changes the document in place; one without copies is deleted. It may be called again. */
typedef gboolean (*ReplicaEdit)(json_t *document, gpointer user, GError **error);
/* As document_change(); done may be NULL. */
void replica_document_change(Store *store, int number, ReplicaEdit edit, StoreDone done,
                             gpointer user);

/* The seconds of the guest's work that a copy of that age lacks: its source has done none since
 * it was lost. */
gint64 replica_loss(const Agent *agent, const json_t *document, gint64 age);

/* The age in seconds that the node's copy has just before its next run; 0: it has none. */
gint64 replica_expected_age(const json_t *document, const char *node);

/* For a placement: what a node lacks of a guest's disks, as PlacementGaps has it. seen is what
 * that node has found, which counts unless the guest is replicated; shared is what it has found
 * that no replica brings. Either may be NULL. The text is one of them, or static. */
const char *replica_gap(const Agent *agent, const json_t *document, const char *node,
                        const char *seen, const char *shared);
