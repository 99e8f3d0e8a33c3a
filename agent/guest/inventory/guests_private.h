/* inventory/guests_private - what the parts of guests.h share: the table itself (guests.c),
 * what the drivers say (reports.c), what is shown of it (show.c), and what the store says and
 * is told (stored.c).
 */
#pragma once

#include "agent/guest/inventory/copies.h"
#include "agent/guest/inventory/definitions.h"
#include "agent/guest/inventory/documents.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/lost.h"
#include "agent/guest/inventory/observation.h"

typedef struct {
    GuestTable *table;
    const GuestDriver *driver;
    GuestObserver *observer;
    GPtrArray *measured; /* of Guest: the last figures' ones, each at its place; or NULL */
    gint64 hours;        /* when its guests' last hour was told, monotonic */
    GuestDriverHealth health;
    gboolean known; /* it has reported its health at least once */
    gint64 since;
    char *reason;
} GuestTableDriver;

struct GuestTable {
    Agent *agent;
    GuestDocuments *documents;
    GuestDefinitions *definitions;
    GuestsLost *lost;
    GuestCopies *copies;
    GHashTable *by_native; /* native -> Guest */
    GHashTable *by_id;     /* id -> Guest (borrowed) */
    GPtrArray *drivers;    /* of GuestTableDriver */
    ObservationWaits *waits;
    json_t *versions;
    GHashTable *departed; /* ids of guests that went while the agent ran */
    GHashTable *works;    /* id -> GuestWork: also of guests that are not seen yet */
};

/* A task at work on a guest. */
typedef struct {
    char *task;
    char *owner;
} GuestWork;

/* guests.c */
gboolean guest_was_just_acted_on(const Guest *guest);
/* Who causes what happens to a guest now, or NULL. Some news come a moment after the
 * task that made them. */
const char *guest_actor(const GuestTable *table, const char *id);

/* reports.c */
extern const GuestEvents guest_driver_events;

/* show.c: puts it into the inventory. */
void guest_publish(GuestTable *table, Guest *guest);
void guest_publish_figures(GuestTable *table, Guest *guest);
