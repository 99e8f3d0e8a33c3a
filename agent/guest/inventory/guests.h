/* inventory/guests - every guest of this node: number, summary, figures, and whose turn it
 * is. It stands between the drivers, which know native identifiers, and the
 * rest of the agent, which knows vm/100.
 *
 * A guest gets its number when it is first seen, the lowest one from 100 that no
 * document of the store holds, and keeps it by its native identifier: also while
 * it is undefined and defined again, and over a restart. The store's documents
 * are described in documents.h.
 *
 * When a driver falls silent its guests stay as they were last seen, with
 * stale_since; nothing of them is guessed. So does a single guest that its driver is
 * busy with, but tasks on that one are accepted and wait for it.
 */
#pragma once

#include "agent/agent.h"
#include "backend/guest/driver.h"
#include "backend/node/history.h"

#include <jansson.h>

typedef struct GuestTable GuestTable;

typedef struct {
    const GuestDriver *driver;
    char *id; /* vm/100 */
    int number;
    gboolean fresh; /* it got its number in this run of the agent */
    GuestSummary *summary;
    GuestFigures figures; /* of the last second; native is NULL when there are none */
    double *vcpu;         /* what figures.vcpu points to */
    HistoryPlace history; /* of its figures */
    gboolean shown;       /* the inventory has these figures */
    gboolean template;    /* see marks.h */
    gint64 stale_since;   /* 0: its summary is current */
    gboolean unreachable; /* its whole driver is silent */
    gint64 acted;         /* when a task on it ended, monotonic microseconds; 0: none did */
    gint64 steady;        /* until then a brief pause is its replication's, and is not told */
    GuestSummary *paused; /* such a one, which is told when `pause` has passed; or NULL */
    guint pause;
    gpointer reporter; /* of that summary */
    char *actor;       /* whose task that was */
    gint64 disk_size,
        disk_used;   /* of its boot disk (disks/sizes.c); 0: not known; -1: it has none */
    char *called;    /* Proxmox's name for it, if that is another (disks/sizes.c) */
    gint64 measured; /* when these were last asked for, monotonic; 0: never */
} Guest;

GuestTable *guest_table_new(Agent *agent);
/* Starts the drivers' observers, unless they run. The agent reads its tasks first: they tell
 * which number a guest has that is arriving or being renamed. */
void guest_table_observe(GuestTable *table);
void guest_table_free(GuestTable *table);

/* vm/100, 100 or a name; WIRE_ERROR_NOT_FOUND, WIRE_ERROR_AMBIGUOUS. */
Guest *guest_table_resolve(const GuestTable *table, const char *text, GError **error);
Guest *guest_table_find(const GuestTable *table, const char *id);
Guest *guest_table_find_native(const GuestTable *table, const char *native);
/* The native identifier of this node's guest with that number, also while it is being made or
 * is arriving; borrowed. NULL: it has none, and *kind is not set. */
const char *guest_table_native(const GuestTable *table, int number, GuestKind *kind);
/* Whether all drivers have told of their guests since the agent began. */
gboolean guest_table_is_complete(const GuestTable *table);
/* Why the table may lack guests or be out of date: a new array of texts, usually empty. */
json_t *guest_table_warnings(const GuestTable *table);
/* Whether another node has the guest, while this node has it too or does not know yet. */
gboolean guest_table_may_have_copy(const GuestTable *table, const char *native);

/* Whether its state can be relied on: its driver answers, and has had
 * GUEST_SETTLE_MS to notice what the last task did. */
#define GUEST_SETTLE_MS 2000
gboolean guest_is_settled(const Guest *guest);
/* WIRE_ERROR_UNAVAILABLE for a guest whose driver is known to be silent: nobody has to wait for
 * its deadline. */
gboolean guest_answers(const Guest *guest, GError **error);
/* Its driver's word, or that it is a template. */
GuestState guest_state(const Guest *guest);
/* Whether the act makes sense in its present state; else WIRE_ERROR_STATE. */
gboolean guest_permits(const Guest *guest, GuestAct act, GError **error);

/* Puts all guests into the inventory as they are now. */
void guest_table_publish_all(GuestTable *table);
/* Puts the newest figures of all guests into the inventory. */
void guest_table_publish_figures(GuestTable *table);

/* Somebody looks at it: its driver shall look again, for what it is not told of. */
void guest_table_look(GuestTable *table, const Guest *guest);
/* The same, and calls done() when the inventory shows what was seen, or the wait is over
 * (observation.h). FALSE when there is no such guest: done() is not called. */
gboolean guest_table_look_then(GuestTable *table, const char *id, void (*done)(gpointer user),
                               gpointer user, GDestroyNotify release);

/* A task begins (task) or has ended (NULL) on a guest. */
void guest_table_set_task(GuestTable *table, const char *id, const char *task,
                          const char *owner);
/* Whether one is at work on it, also when it is not here yet, or any more. */
gboolean guest_table_is_busy(const GuestTable *table, const char *id);
/* A container is about to be known by another native identifier, or failed to: who
 * appears under it has this number. */
void guest_table_expect(GuestTable *table, const char *id, const char *native);
/* The store can be written again, or is another: see guest_documents_settle(). */
void guest_table_settle(GuestTable *table);
/* This node has left its cluster: it forgets the guests of other nodes. */
void guest_table_prune(GuestTable *table);
/* A guest moves here from another node, has arrived, or has left or not come: see
 * documents.h. */
void guest_table_expect_move(GuestTable *table, GuestKind kind, int number, const char *native,
                             const char *name);
void guest_table_take(GuestTable *table, const char *id);
void guest_table_part(GuestTable *table, const char *id);
/* The nodes of the cluster that are not seen, by name (keys), are others now. */
void guest_table_set_lost(GuestTable *table, GHashTable *nodes);
/* The guests of the whole cluster, or of one node (NULL: all), as the store knows them
 * (guest_documents_all). */
json_t *guest_table_all(const GuestTable *table, const char *node);
/* The definition of another node's guest as it was last, with that node's name; else NULL. */
char *guest_table_definition(const GuestTable *table, const char *text, char **node);
/* The driver of such a guest; else NULL. */
const GuestDriver *guest_table_driver_elsewhere(const GuestTable *table, const char *text);
/* A number for a guest that is about to be made: see guest_documents_claim(). WIRE_ERROR_STATE
 * when there is one of that name or number. */
gboolean guest_table_claim(GuestTable *table, GuestKind kind, int number, const char *native,
                           const char *name,
                           void (*claimed)(int number, const GError *error, gpointer user),
                           gpointer user, GError **error);
void guest_table_set_taken(int number, GError **error);
/* The files that a guest of any node needs, one path a line, or NULL: documents.h. */
char *guest_table_files(const GuestTable *table, int number);
/* A guest was deleted on purpose: its number is free again. */
void guest_table_forget(GuestTable *table, const char *id);
/* The same of one whose node has left the cluster for good. */
void guest_table_forget_other(GuestTable *table, const char *id);
/* The guest of that number is another node's by now, and is no more here. If this node gave it
 * another number meanwhile, that is free again. */
void guest_table_leave(GuestTable *table, const char *native, int number);
/* Whether it may start: see copies.h. */
gboolean guest_runs_nowhere_else(const GuestTable *table, const Guest *guest, GError **error);

/* The guest's own document: tags and notes; a new object, empty if none. */
json_t *guest_table_document(const GuestTable *table, const Guest *guest);
guint64 guest_table_document_revision(const GuestTable *table, const Guest *guest);
/* Merges into it what edit says of it as it is, if that is at the revision that params name;
 * the callback hears when it is on disk. See guest_documents_change(). */
typedef json_t *(*GuestEdit)(const json_t *document, gpointer user, GError **error);
typedef void (*GuestSaved)(const GError *error, gpointer user);
void guest_table_change_document(GuestTable *table, const Guest *guest, const json_t *params,
                                 GuestEdit edit, GuestSaved saved, gpointer user);

/* Each driver as name, state, since, reason: for the node's object. */
json_t *guest_table_drivers(const GuestTable *table);
