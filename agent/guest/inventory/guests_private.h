/* inventory/guests_private - shared by the files that implement guests.h: from the top, its
 * assembly (table.c), driver reports (reports.c), publishing to the inventory (publish.c),
 * look-ups (guests.c), and store access (guests_store.c). None calls one above it. */
#pragma once

#include "agent/guest/inventory/documents.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/lost.h"
#include "agent/local/task_info.h"

typedef struct GuestDuplicates GuestDuplicates;

typedef struct {
    GuestTable *table;
    const GuestDriver *driver;
    GuestObserver *observer;
    GPtrArray *measured; /* of Guest (or NULL), in the order of the last metrics sample */
    gint64 hours;        /* monotonic time when the hourly load was last published */
    GuestDriverHealth health;
    gboolean known;        /* the KVM or LXC driver has reported its health at least once */
    gboolean is_surveying; /* see GUEST_SURVEY */
    gint64 since;
    char *reason;
} GuestTableDriver;

struct GuestTable {
    Agent *agent;
    GuestDocuments *documents;
    GHashTable *definitions; /* native -> Definition (definitions.c) */
    json_t *metadata_writes; /* by task (steps/metadata.c) */
    LostGuests *lost;
    GuestDuplicates *copies;
    struct GuestOriginals *originals;
    struct GuestSiteMarks *site_marks;
    struct GuestRivals *rivals;
    struct StartGate *gate;
    struct Timeline *timeline;
    struct PowerLog *power;
    gint64 review_updates_at; /* monotonic; 0 after a change (health/patches.c) */
    GHashTable *reported;  /* native -> its last GuestSummary, even if it is not listed yet */
    GHashTable *by_native; /* native -> Guest */
    GHashTable *by_id;     /* id -> Guest (borrowed) */
    GPtrArray *drivers;    /* of GuestTableDriver */
    GPtrArray *waits;      /* of PendingWait (guests.c) */
    json_t *versions;
    gboolean is_first_listing_stored; /* see create/first_listing.h */
    GHashTable *departed;             /* ids of guests that disappeared during this agent run */
    GHashTable *works;                /* id -> GuestRunningTask, even of guests not seen yet */
};

/* A task that is running on a guest. */
typedef struct {
    char *task;
    char *owner;
} GuestRunningTask;

/* guests.c */
/* Whether the cluster store lists a local guest of this driver that the table lacks. */
gboolean guest_table_lacks_stored_guest(const GuestTable *table, const GuestDriver *driver);
/* Returns the user who is causing the guest's current changes, or NULL. Some events arrive
 * shortly after the task that caused them. */
const char *guest_recent_task_owner(const GuestTable *table, const char *id);
GuestTableDriver *guest_table_get_driver(const GuestTable *table, GuestKind kind);
GPtrArray *guest_pending_waits_new(void);
/* Has the drivers poll the guests that are waited for. */
void guest_pending_waits_poll(GPtrArray *waits);
/* Runs the callbacks that this GuestEvents.refreshed answers. */
void guest_complete_pending_waits(GPtrArray *waits, const char *native, gint64 asked);

/* duplicates.c */
GuestDuplicates *guest_duplicates_new(GuestTable *table);
void guest_duplicates_free(GuestDuplicates *copies);
/* Call when a local guest is added, changed or removed. */
void guest_duplicates_queue_check(GuestDuplicates *copies, const char *native);

/* crashes.c */
/* The guest is read again before its task's end is published, so later changes are not the
 * task's work. */
gboolean guest_task_end_is_published(const Agent *agent, const TaskInfo *task);
/* Call before publishing each driver report. was_active: the guest ran until this report. */
void guest_detect_crash(const GuestTable *table, Guest *guest, gboolean was_active);
/* Call while the store still has the guest's state as it was before this agent started. */
void guest_detect_unobserved_stop(const GuestTable *table, Guest *guest);
/* Call when the guest has left this node. */
void guest_clear_crash_alarms(const GuestTable *table, Guest *guest);

/* definitions.c */
/* Returns a new, empty hash table for GuestTable.definitions. */
GHashTable *guest_definitions_new(void);
/* actor: the user whose task is working on the guest, or NULL. */
void guest_definitions_update(GuestTable *table, const Guest *guest, const char *actor);
void guest_definitions_flush(GuestTable *table);

/* reports.c */
extern const GuestEvents guest_driver_events;
/* Carry out RECONCILE_LIST or RECONCILE_ADD (is_new), and RECONCILE_UNLIST. */
void guest_table_list(GuestTable *table, const char *native, int number, gboolean is_new);
void guest_table_unlist(GuestTable *table, const char *native);

/* questions.c: GuestDocumentsEvents.reconcile */
GArray *guest_table_reconcile(const GuestFacts *facts, gpointer table);
gboolean guest_table_will_remove_original(GuestTable *table, const char *native);

/* publish.c: publishes the guest in the inventory. */
void guest_publish_to_inventory(GuestTable *table, Guest *guest);
void guest_publish_metrics(GuestTable *table, Guest *guest);
