/* consensus/message - the messages that replicas multicast, and their encoding.
 *
 * A message consists of a version, its kind, the cluster, the sender's birth, the view it was
 * sent in, and the fields of its kind in the order given in message.c, little-endian. A
 * message with another version, a count or size over its limit, or extra or missing bytes is
 * rejected as a whole.
 *
 *      STATE     round epoch adopted end committed electable
 *                the sender's state (epoch: the highest it promised), to all, once per round
 *      PROPOSE   round epoch adopted end
 *                the sender offers to lead this epoch, and gives the rank of its log
 *      PROMISE   epoch: the sender has recorded on disk that it serves no lower one
 *      REQUEST   epoch entry: a transaction or change to be appended
 *      LEAD      round epoch start hash committed index check marks...
 *                the leader's log when the epoch began (start, hash), and the requests
 *                appended from index on; without marks, a heartbeat
 *      ACK       epoch index hash checked digest
 *                the sender's disk has the leader's log up to index; its documents at
 *                the entry `checked` have this digest
 *      FETCH     epoch probes... index offset: asks for the entries after the latest probe
 *                that the leader has, or for the next piece of that snapshot
 *      ENTRIES   epoch to end committed index hash entries...: the entries after index
 *      SNAPSHOT  epoch to base digest offset last bytes: a piece of the documents
 *      BARRIER   barrier: marks the place of a read in the order of delivery
 *      RELEASE   to barrier committed: that read need not wait for later entries
 */
#pragma once

#include "backend/store/consensus/log.h"

#define CONSENSUS_VERSION     1
#define CONSENSUS_MESSAGE_MAX (10u << 20) /* bytes */
#define CONSENSUS_MARKS_MAX   1024        /* requests announced in one LEAD */
#define CONSENSUS_ENTRIES_MAX 4096        /* entries in an ENTRIES */
#define CONSENSUS_PROBES_MAX  48
#define CONSENSUS_PIECE_MAX   (1u << 20) /* bytes of a SNAPSHOT */

typedef enum {
    CONSENSUS_STATE = 1,
    CONSENSUS_PROPOSE,
    CONSENSUS_PROMISE,
    CONSENSUS_REQUEST,
    CONSENSUS_LEAD,
    CONSENSUS_ACK,
    CONSENSUS_FETCH,
    CONSENSUS_ENTRIES,
    CONSENSUS_SNAPSHOT,
    CONSENSUS_BARRIER,
    CONSENSUS_RELEASE,
} ConsensusMessageKind;

typedef struct {
    guint32 origin;
    guint64 incarnation, sequence;
} ConsensusRequestId; /* identifies a request */

typedef struct {
    guint64 index;
    ConsensusHash hash;
} ConsensusProbe;

typedef struct {
    ConsensusMessageKind kind;
    guint64 cluster, birth, view; /* the sender's */
    guint32 round, to;
    guint64 epoch, adopted, start, end, committed, index, checked, offset, barrier;
    gboolean electable, last;
    ConsensusHash hash;   /* the log's hash at entry `start` (LEAD message) or else `index` */
    ConsensusHash digest; /* in a LEAD message: log hash after the last request that it lists */
    ConsensusBase base;
    GBytes *bytes;
    guint mark_count, probe_count;
    ConsensusRequestId *marks;
    ConsensusProbe probes[CONSENSUS_PROBES_MAX];
    GPtrArray *entries; /* array of ConsensusEntry; a REQUEST message has exactly one */
} ConsensusMessage;

ConsensusMessage *consensus_message_new(ConsensusMessageKind kind);
void consensus_message_free(ConsensusMessage *message);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConsensusMessage, consensus_message_free)

GBytes *consensus_message_encode(const ConsensusMessage *message);
/* Decodes a message. Returns NULL with WIRE_ERROR_PARSE, or with WIRE_ERROR_VERSION if the
 * sender uses another version. Entries and pieces are slices that keep bytes alive. */
ConsensusMessage *consensus_message_decode(GBytes *bytes, GError **error);
