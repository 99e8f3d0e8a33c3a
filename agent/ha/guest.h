/* ha/guest - an HA guest's document in the store.
 *
 *    ha/guest/NUMBER  {"kind","native","name","node","session","to","arrival","wanted",
 *                      "priority","restarts","moves","moved","memory","unfit",
 *                      "lacks","autostart","tried","relocations","failure","failed","risk"}
 *
 * A guest is under HA if this document exists. `node` may run it, under its keeper's lease
 * `session` (0: not claimed yet). During a migration, the target `to` may also run it, under
 * its lease `arrival`; otherwise these are "" and 0. wanted: the guest should be running;
 * users' starts and stops change it. moved counts reassignments since it last ran. unfit lists
 * the nodes that lack something it needs. Every write is conditional on the revision that was
 * read; backend/ha/SAFETY.md depends on that.
 *
 * The keys on the third line are written by the guest's node. A stored document may lack
 * them, so safety must not depend on them. Unknown keys are preserved, as are "comment" and
 * "stated" from ha.set, which are only in `stored` and affect no decision. */
#pragma once

#include "agent/store/paths.h"
#include "backend/store/store.h"
#include "backend/wire/vocabulary.h"

#include <jansson.h>

typedef struct {
    int number;
    GuestKind kind;
    char *id, *native, *name, *node, *to;
    guint session, arrival;
    gboolean wanted;
    int priority;
    guint restarts, moves, moved;
    guint64 memory;
    json_t *lacks;     /* unsuitable node -> what it lacks (HaGuestProbe, placement/reach.h) */
    json_t *tried;     /* names of the nodes where it failed to start since it last ran */
    guint relocations; /* how many of the nodes in `tried` count against the limit `moves` */
    char *failure;     /* why the guest fails to start or to keep running; or "" */
    gboolean failed;   /* HA has given up starting the guest for now */
    char *risk;        /* what a failover would lose; or "" */
    gboolean autostart;
    json_t *stored; /* the document as read */
    guint64 revision;
} HaGuestDocument;

/* Parses ha/guest/101 into 101. Returns 0 for any other path. */
int ha_guest_number_from_path(const char *path);
/* Returns NULL if the document is invalid. */
HaGuestDocument *ha_guest_read(const StoreDocument *document);
void ha_guest_free(gpointer guest);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaGuestDocument, ha_guest_free)
json_t *ha_guest_json(const HaGuestDocument *guest);
/* Returns a guest's new HA document, not yet stored; fields not given here are unset. */
HaGuestDocument *ha_guest_new(GuestKind kind, int number, const char *native, const char *name,
                              const char *node);
/* Returns a transaction to write the document if its revision is unchanged (0: must not
 * exist). */
StoreTransaction *ha_guest_build_write_transaction(const HaGuestDocument *guest);
