/* inventory/guests - the table of local guests: number, summary, metrics and current task. It
 * translates between the drivers, which use native identifiers, and the rest of the agent,
 * which uses vm/100.
 *
 * When a guest is first seen, it gets the lowest number from 100 that no guest has had. The
 * number survives renames, undefining and redefining the guest, and restarts:
 * reconcile/reconcile.h decides which guest is which. documents.h describes the store's
 * documents.
 *
 * When a driver stops responding, its guests keep their last known state, marked with
 * stale_since. The same applies to a single guest that its driver is busy with, but tasks on
 * that guest are accepted and wait. */
#pragma once

#include "agent/agent.h"
#include "agent/guest/reconcile/ledger.h"
#include "backend/guest/driver.h"
#include "backend/node/history.h"

#include <jansson.h>

typedef struct GuestTable GuestTable;

typedef struct {
    const GuestDriver *driver;
    char *id; /* vm/100 */
    int number;
    int former_number; /* old guest number, until its volumes are recorded; or 0 */
    gboolean fresh;    /* the guest number was assigned since the agent started */
    GuestSummary *summary;
    GuestMetrics figures;  /* metrics of the last second; none if figures.native is NULL */
    double *vcpu;          /* what figures.vcpu points to */
    HistoryCursor history; /* of its metrics */
    gboolean shown;        /* the metrics have been published in the inventory */
    gboolean template;     /* see metadata.h */
    gint64 stale_since;    /* since when `summary` is stale; 0: it is current */
    gboolean unreachable;  /* the guest's driver is unresponsive for all guests */
    gint64 acted;          /* monotonic time when the guest's last task ended; 0: none */
    gint64 removal_failed; /* monotonic time when it was not removed as stale; 0: never */
    gint64 steady;         /* time until which brief pauses caused by replication are hidden */
    GuestSummary *paused;  /* paused state withheld until the `pause` timer fires; or NULL */
    guint pause;
    gpointer reporter; /* of that summary */
    char *actor;       /* user who ran the guest's last task */
    gint64 disk_size,
        disk_used;          /* boot disk bytes (disk_methods.c); 0: unknown; -1: no boot disk */
    char *called;           /* the guest's Proxmox name, if different (disk_methods.c) */
    gint64 measured;        /* monotonic time of the last boot disk size query; 0: never */
    gint64 interrupted;     /* Unix time when an outage stopped the guest (crashes.c), or 0 */
    char *snapshot_refusal; /* see reports.c; or NULL */
    gboolean snapshot_needs_stop; /* with snapshot_refusal: a shutdown would end it */
    guint64 snapshot_checked; /* hash of the definition checked for snapshot_refusal, or 0 */
} Guest;

GuestTable *guest_table_new(Agent *agent);
/* Starts the drivers' observers; call it only once. The agent must load its tasks first,
 * since they give the number of a guest that is arriving or being renamed. */
void guest_table_start_observers(GuestTable *table);
void guest_table_free(GuestTable *table);

/* Returns 100 for vm/100, or 0 if id (may be NULL) is not a guest ID. */
int guest_number_in_id(const char *id);

/* Finds a guest by vm/100, 100 or name. Fails with WIRE_ERROR_NOT_FOUND or _AMBIGUOUS. */
Guest *guest_table_resolve(const GuestTable *table, const char *text, GError **error);
Guest *guest_table_find(const GuestTable *table, const char *id);
Guest *guest_table_find_by_uuid_or_path(const GuestTable *table, const char *native);
/* Returns the native identifier, borrowed, of the local guest with that number, including one
 * that is being created or arriving. If there is none, returns NULL and leaves *kind unset. */
const char *guest_table_get_uuid_or_path(const GuestTable *table, int number, GuestKind *kind);
/* Returns TRUE once all drivers have reported their guests since the agent started. */
gboolean guest_table_is_complete(const GuestTable *table);
/* Returns a new array of reasons why the table may be incomplete or stale; usually empty. */
json_t *guest_table_warnings(const GuestTable *table);
/* For reading only. Its records are those of the store, and its claims may lag briefly. */
const GuestLedger *guest_table_get_ledger(const GuestTable *table);
/* guest_ledger_recall_held(). Call it before the observers start. */
void guest_table_recall_held(GuestTable *table, int number, const char *native);
/* Returns TRUE if another node has the guest, and this node has or may have it too. */
gboolean guest_table_may_have_duplicate(const GuestTable *table, const char *native);

/* Returns TRUE if the guest's state is reliable: its driver responds, and has had
 * GUEST_SETTLE_MS to notice the last task's effects. */
#define GUEST_SETTLE_MS 2000
gboolean guest_state_is_stable(const Guest *guest);
/* Fails with WIRE_ERROR_UNAVAILABLE if the guest's driver is known to be unresponsive, so that
 * callers need not wait for a timeout. */
gboolean guest_check_driver_responds(const Guest *guest, GError **error);
/* Returns the state reported by the driver, or the template state for a template. */
GuestState guest_state(const Guest *guest);
/* Fails with WIRE_ERROR_STATE if the operation is not valid in the guest's current state. */
gboolean guest_check_action_allowed(const Guest *guest, GuestAction action, GError **error);

void guest_table_publish_all(GuestTable *table);
void guest_table_publish_metrics(GuestTable *table);

/* Has the driver poll a guest that a client is viewing, for changes that cause no event. */
void guest_table_refresh(GuestTable *table, const Guest *guest);
/* Has the driver poll the guest, and calls done() once the inventory has the result or the wait
 * times out, but never before returning; user is then freed with release. Returns FALSE,
 * without calling done(), if there is no such guest. */
gboolean guest_table_refresh_async(GuestTable *table, const char *id,
                                   void (*done)(gpointer user), gpointer user,
                                   GDestroyNotify release);

/* Sets the task that is running on a guest; NULL when it has ended. */
void guest_table_set_task(GuestTable *table, const char *id, const char *task,
                          const char *owner);
/* Returns TRUE if a task is working on the guest, even if the guest is still migrating to this
 * node or has already left it. */
gboolean guest_table_guest_has_task(const GuestTable *table, const char *id);
/* Announces the path that a task is about to move a container to. That lapses with the task. */
void guest_table_expect_rename(GuestTable *table, const char *id, const char *to);
/* Returns a new set of the numbers that a new guest gets only on request, because volumes,
 * schedules or firewall rules refer to them. */
GHashTable *guest_table_reserved_numbers(const GuestTable *table);
/* Unlike the store, this knows the claims of this node that are still on their way there. */
gboolean guest_table_number_is_free(const GuestTable *table, int number);
/* Returns a new set (values/ranges.h) of the numbers that deleted guests had: see
 * store/retired.h. */
json_t *guest_table_retired_numbers(const GuestTable *table);
/* Returns a new array of the paths in guest/NUMBER/former-volumes, for rows of guests. */
json_t *guest_table_list_former_volumes(const GuestTable *table, const json_t *guests);
/* Call when the store is writable again or replaced: see guest_documents_schedule_flush(). */
void guest_table_flush_to_store(GuestTable *table);
/* Forgets the guests of other nodes, after this node has left its cluster. */
void guest_table_prune(GuestTable *table);
/* Call when a guest is about to migrate here, has arrived, or has left or failed to arrive: see
 * ClaimPhase. */
void guest_table_expect_incoming_guest(GuestTable *table, GuestKind kind, int number,
                                       const char *native, const char *name);
void guest_table_claim_for_this_node(GuestTable *table, const char *id);
void guest_table_forget_guest_number(GuestTable *table, const char *id);
/* Sets the unreachable cluster nodes; the keys are their names. */
void guest_table_set_lost_nodes(GuestTable *table, GHashTable *nodes);
/* Returns the stored guests of one node (NULL: all nodes), like guest_documents_list(). */
json_t *guest_table_list_cluster_guests(const GuestTable *table, const char *node);
/* Returns the rows of guest_table_list_cluster_guests() whose notes, description or MAC
 * addresses contain text, in any case. Each has the line or the address as "match". The rest of
 * a definition may hold secrets, and is not searched. */
json_t *guest_table_search_notes_and_macs(const GuestTable *table, const char *node,
                                          const char *text);
/* Returns the last stored definition of another node's guest, setting *node, or else NULL. */
char *guest_table_remote_definition(const GuestTable *table, const char *text, char **node);
/* Returns the driver for another node's guest, or NULL. */
const GuestDriver *guest_table_driver_of_remote_guest(const GuestTable *table,
                                                      const char *text);
/* Fails as guest_table_claim_number() would, but claims nothing. */
gboolean guest_table_check_claim(const GuestTable *table, GuestKind kind, int number,
                                 const char *native, const char *name, GError **error);
/* Claims a number for a guest that is about to be created: see guest_documents_claim_number().
 * Fails with WIRE_ERROR_STATE if the name or number is in use. */
gboolean guest_table_claim_number(GuestTable *table, GuestKind kind, int number,
                                  const char *native, const char *name,
                                  void (*claimed)(int number, const GError *error,
                                                  gpointer user),
                                  gpointer user, GError **error);
void guest_set_error_number_in_use(int number, GError **error);
/* Returns the files used by a guest of any node, one path per line, or NULL: documents.h. */
char *guest_table_get_guest_file_paths(const GuestTable *table, int number);
/* Returns the stored snapshot records of a guest of any node (g_free), or NULL: documents.h. */
char *guest_table_get_snapshot_records(const GuestTable *table, int number);
/* Retires the number of a guest that was deliberately deleted. */
void guest_table_remove_records(GuestTable *table, const char *id);
/* Like guest_table_remove_records(), for a guest whose node left the cluster permanently. */
void guest_table_remove_orphan(GuestTable *table, const char *id);
/* Call when the guest with that number belongs to another node and is gone from this one. Frees
 * any other number that this node gave it meanwhile. */
void guest_table_forget_departed_guest(GuestTable *table, const char *native, int number);

/* Returns the guest's metadata (tags, notes) as a new object, empty if there is none. */
json_t *guest_table_get_metadata(const GuestTable *table, const Guest *guest);
guint64 guest_table_document_revision(const GuestTable *table, const Guest *guest);
