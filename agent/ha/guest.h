/* ha/guest - what the store holds of a guest under high availability.
 *
 *   ha/guest/NUMBER  {"kind","native","name","node","session","to","arrival","wanted",
 *                     "priority","restarts","moves","moved","memory","unfit",
 *                     "lacks","autostart","tried","relocations","failure","failed","risk"}
 *
 * That it is there puts the guest under high availability. node may run it, under the lease
 * `session` of its keeper (0: not claimed yet). While it moves `to` is the node that it goes
 * to, which may run it as well, under its lease `arrival`; else "" and 0. wanted: it is to run;
 * people's starts and stops change it. moved counts how often it was given to another node
 * since it ran last. unfit are the nodes that lack something for it. Who writes it has the
 * revision that was read as a condition: backend/ha/SAFETY.md rests on that.
 *
 * The keys of the third line are written by its node. Version 0.1.0 drops them when it writes,
 * so no guest's safety may rest on them. Keys that this version does not know are kept.
 * So are "comment" and "stated" of ha.set, which are only in `stored`: nothing is decided by
 * them.
 */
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
    json_t *lacks;     /* unfit node -> what it lacks, a HaLook (placement/reach.h) */
    json_t *tried;     /* names of the nodes on which it failed to start since it ran last, */
    guint relocations; /* and how many of them count against `moves` */
    char *failure;     /* why it does not run or keep running; or "" */
    gboolean failed;   /* and it is not tried again for now */
    char *risk;        /* what a failover would lose; or "" */
    gboolean autostart;
    json_t *stored; /* as it was read */
    guint64 revision;
} HaGuestDocument;

/* ha/guest/101 -> 101; 0: it is another path. */
int ha_guest_number(const char *path);
/* NULL when it is not understood. */
HaGuestDocument *ha_guest_read(const StoreDocument *document);
void ha_guest_free(gpointer guest);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaGuestDocument, ha_guest_free)
json_t *ha_guest_json(const HaGuestDocument *guest);
/* One that is not in the store yet, with nothing set. */
HaGuestDocument *ha_guest_new(GuestKind kind, int number, const char *native, const char *name,
                              const char *node);
/* A transaction that writes it, if it is still at its revision (0: not there). */
StoreTransaction *ha_guest_write(const HaGuestDocument *guest);
