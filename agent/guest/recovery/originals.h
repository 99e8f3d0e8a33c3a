/* recovery/originals - this node's guests that were recovered elsewhere while it was lost.
 *
 * Such a guest is an original, and the one that took its place is its successor. A recovery
 * leaves one of two marks in the metadata (inventory/documents.h):
 *
 *    "recovered_as": RestoreMark     on the original, if a backup of it was restored
 *    "left_on": {NODE: TakeMark}     on the successor, if it took over the original's disks
 *
 * While both guests exist, the original does not start by itself (start_gate.h) and has an
 * alarm (inventory/duplicates.c). This module writes the marks of takeovers, and reads all
 * marks into the ledger. From them guest_reconcile() decides to remove an original that is only
 * a stale definition, and to rename one whose name has passed to its successor. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/local/task_info.h"
#include "backend/wire/struct.h"

#define RECOVERY_MARKS(X) X(JSON, recovered_as) X(JSON, left_on)
WIRE_STRUCT(RecoveryMarks, recovery_marks, RECOVERY_MARKS)
/* guest, identity: the successor's. rename: the original's new name, if it was replaced. */
#define RESTORE_MARK(X) X(TEXT, guest) X(STRING, identity) X(STRING, rename)
WIRE_STRUCT(RestoreMark, restore_mark, RESTORE_MARK)
/* native, uuid: the original's. digest: of the definition that was taken over, if that refers
 * to no data on the lost node. */
#define TAKE_MARK(X) X(STRING, native) X(STRING, digest) X(STRING, uuid)
WIRE_STRUCT(TakeMark, take_mark, TAKE_MARK)

typedef struct GuestOriginals GuestOriginals;

/* Called for a guest that may have become an original, or ceased to be one. */
typedef void (*GuestOriginalChanged)(GuestTable *table, const char *native);
GuestOriginals *guest_originals_new(GuestTable *table, GuestOriginalChanged changed);
void guest_originals_free(GuestOriginals *originals);

/* Returns NULL if the guest is no original. It is borrowed until the store changes. */
const GuestOriginal *guest_originals_find(const GuestTable *table, const Guest *guest);
/* Returns the guest's successor as guest_documents_find() does, or NULL if it is no original.
 */
json_t *guest_originals_find_successor(const GuestTable *table, const Guest *guest);
/* Fails with WIRE_ERROR_STATE for an original, and says how to decide between the two. */
gboolean guest_originals_check_not_held(const GuestTable *table, const Guest *guest,
                                        GError **error);

/* Carry out RECONCILE_RENAME and RECONCILE_UNMARK. */
void guest_originals_rename(GuestTable *table, const char *native);
void guest_originals_unmark(GuestTable *table, int successor);

/* Whether a guest of any node has a RestoreMark whose successor still exists. */
gboolean guest_originals_has_restored_copy(const GuestTable *table, int number);

/* Leaves the mark for a guest.take from an offline node. definition: the one that was taken. */
void guest_originals_mark_takeover(Agent *agent, const TaskInfo *info, const char *node,
                                   const char *definition);
