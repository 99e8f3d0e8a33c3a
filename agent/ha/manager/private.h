/* manager/private - the HA guests' entries and the keeper's lease, shared by the files of this
 * folder and by ha/methods.c. Each file below calls only those before it, and manager.c, the
 * periodic pass, calls them all. The other parts of ha/ have a state of their own, and are
 * passed what they need. */
#pragma once

#include "agent/ha/alone.h"
#include "agent/ha/facts.h"
#include "agent/ha/firmware.h"
#include "agent/ha/freezer.h"
#include "agent/ha/guest.h"
#include "agent/ha/guest_list.h"
#include "agent/ha/lease_time.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/rules.h"
#include "backend/ha/keeper_client.h"
#include "backend/ha/plan.h"

#define HA_LEASE_WAIT  10 /* seconds that a request waits for a node to get its HA lease */
#define HA_NODES_LEAST 3

/* What this node's list of HA guests (ha/guest_list.h) is to say of one. */
typedef enum { HA_UNLISTED, HA_LISTED, HA_LISTED_AS_HELD } HaListing;

/* An HA guest, or one that is being added. */
typedef struct {
    HaManager *manager;
    HaGuestDocument *document;
    gint64 known; /* when `document` was read from the store */
    gboolean busy;
    /* ha.add request awaiting the HA lease; until then `document` has revision 0. */
    Request *adding;
    char *warning;    /* warning to include in the reply to ha.add; or NULL */
    Request *leaving; /* a migration that waits for the target's lease */
    char *target;     /* target node of the migration that waits for a lease */
    gint64 deadline;  /* of adding or leaving */
    /* The run state that a user's task requested, until the store and the guest match it. */
    enum { WISH_NONE, WISH_RUN, WISH_STOP } wish;
    gboolean says_wanted; /* this node is writing the requested run state to the store */
    gboolean must_stop;   /* ha.set requested a stop, and no stop task has started yet */
    struct {
        guint failures;      /* consecutive failed starts on this node */
        char *error;         /* error message of the last failed start, or NULL */
        guint crashes;       /* consecutive crashes soon after a start */
        gint64 since;        /* time since which the guest has been running; 0: not running */
        gint64 retry;        /* no start before then */
        gint64 failed;       /* when HA gave up starting the guest */
        guint32 options;     /* mask of the nodes that have stayed suitable since `failed` */
        gboolean is_defined; /* ha.start defined it and its state files since its last move */
    } starts;
    HaListing listing; /* as of the last periodic pass */
    struct {
        gint64 since;   /* when the guest was first seen running on the wrong node; or 0 */
        gint64 stopped; /* time of the last stop for running on the wrong node; or 0 */
    } stray;
    struct {
        gint64 until; /* deadline of the guest's final replication run; 0: none needed */
        gboolean is_asked, has_begun;
    } last_run;
    struct {
        char *name;           /* a locally failed storage that holds a guest disk; or NULL */
        gint64 deadline;      /* time of the next read test of the guest's disks; 0: none */
        gboolean is_checking; /* the read test of the guest's disks is running */
        gboolean is_evicted;  /* stopped after a failed disk test; must not start here */
    } storage;
    gboolean awaits_boot; /* failover waits for the guest's node to boot and claim it
                             (cold_start.c) */
    const char *state;    /* the guest's HaHealth.state; NULL: not evaluated yet */
    gint64 down;          /* time when the guest's recovery began; 0: not recovering */
} HaEntry;

/* Identifies an HaEntry across an asynchronous call, during which it may be removed. */
typedef struct {
    HaManager *manager;
    int number;
} HaEntryKey;

struct HaManager {
    Agent *agent;
    KeeperClient *link;
    HaGuestList *roll;
    GHashTable *entries; /* number -> HaEntry */
    HaLeaseDurationTracker *lease;
    guint watches[5], timer, ticks, turns, soon;
    gboolean is_stale;    /* state changed since the last request to the HA watchdog process */
    gboolean is_other;    /* the set of guests has changed */
    gboolean was_current; /* the store has been up to date at some time since startup */
    gboolean is_held;
    gint64 asked;       /* time of the last request to the HA watchdog process */
    gint64 reached;     /* time of the next resource query to the other nodes */
    gint64 reach_pause; /* backoff between queries while a node lacks what an HA guest needs */
    gint64 cold_start;  /* start of the wait for nodes that are still booting; or 0 */
    guint session;
    json_t *answer;        /* the keeper's last reply; NULL if the keeper is not running */
    gboolean has_answered; /* the keeper replied, or was found not running */
    json_t *paths;         /* guest directories sent to the HA keeper process; NULL: rebuild */
    guint32 present;       /* bit mask of the nodes that were online at the last check */
    gboolean is_reaching;  /* a resource query is in progress */

    HaMembers *members;
    HaOwners *owners;
    HaAlone *alone;
    HaFreezer *freezer;
    HaFirmware *firmware;
    HaPlacer placer;
    HaRuleRepair *repair;
};

/* ---- entry.c ---- */

/* Accepts a NULL manager. */
HaEntry *ha_manager_find_guest_entry(const HaManager *manager, int number);
/* The caller frees the key with g_free. */
HaEntryKey *ha_entry_key_new(const HaEntry *entry);
/* Returns TRUE if the guest is assigned to this node. */
gboolean ha_entry_is_local(const HaEntry *entry);
gboolean ha_entry_is_migrating_here(const HaEntry *entry);
/* Whether the guest is assigned to this node, is migrating here, or is being added here. */
gboolean ha_entry_is_local_or_incoming(const HaEntry *entry);
/* Returns the lease session under which this node claimed the guest. */
guint ha_entry_get_owning_lease_session_id(const HaEntry *entry);
/* Whether the guest's native identifier is unique in the cluster: a UUID is, a path is not. */
gboolean ha_entry_native_is_unique(const HaEntry *entry);
/* guest_ledger_holds() and guest_ledger_has_namesake(). */
gboolean ha_entry_is_held(const HaEntry *entry);
gboolean ha_entry_has_local_name_conflict(const HaEntry *entry);
/* Returns the guest as this node sees it, or NULL. */
const Guest *ha_entry_find_local_guest(const HaEntry *entry);
/* Returns TRUE if the keeper last reported local processes for a guest that appears stopped. */
gboolean ha_entry_has_leftover_processes(const HaEntry *entry);
gboolean ha_entry_runs_on_wrong_node(const HaEntry *entry);
HaFirmwareGuest ha_entry_describe_for_firmware(const HaEntry *entry);
/* Returns why this node cannot run HA guests, or NULL. */
const char *ha_manager_get_watchdog_error(const HaManager *manager);
/* ha_node_fenced_at(), by the keeper's last reply. */
gint64 ha_manager_node_fenced_at(const HaManager *manager, const char *node);

/* ---- view.c: the cluster as the planner sees it ---- */

/* Fills in the HA planner's view of the cluster, except for the guests. */
void ha_view_fill(const HaManager *manager, HaView *view);
HaGuest ha_view_build_guest_state(const HaEntry *entry);

/* ---- cold_start.c ---- */

/* Updates each entry's awaits_boot. Call before each HA plan, with an up-to-date store. */
void ha_cold_start_mark_waiting_guests(HaManager *manager);
gint64 ha_cold_start_seconds_left(const HaEntry *entry);

/* ---- health.c: each guest's HA state as text ---- */

typedef struct {
    const char *state; /* protected, unprotected, recovering, failed or unknown */
    char *reason;      /* explains `state`; "" if that is "protected"; the caller frees it */
    gboolean alarms;
} HaHealth;

HaHealth ha_health_assess(const HaEntry *entry, const HaView *view);
/* Updates each HA guest's health state, and raises or clears its alarms. */
void ha_health_update(HaManager *manager, const HaView *view);
/* Call when the guest is no longer under HA. */
void ha_health_clear_alarms(const HaEntry *entry);
/* problem: why this node cannot run HA guests, or NULL. has_guests: the cluster has HA guests;
 * without any, no alarm is raised. */
void ha_health_update_node_alarms(const Agent *agent, const char *problem, gboolean has_guests);

/* ---- keeper.c ---- */

/* Schedules a request that sends the changed HA state to the keeper (watchdog process). */
void ha_manager_update_watchdog_soon(HaManager *manager);
/* Sends a request to the keeper (HA watchdog process) now. The members must be known. */
void ha_manager_send_watchdog_request(HaManager *manager);
/* Returns a new array of the other nodes with guests. Sets *need if this node needs a lease. */
json_t *ha_nodes_to_watch(const HaManager *manager, gboolean *need);

/* ---- writes.c ---- */

/* Commits a transaction that writes the guest's document. The entry is busy meanwhile. */
void ha_entry_commit(HaEntry *entry, StoreTransaction *transaction);
/* Writes `document`, a modified copy of entry->document, to the cluster store. */
void ha_entry_write_guest_document(HaEntry *entry, const HaGuestDocument *document);
/* Frees the guest's entry, if it has one. */
void ha_manager_remove_guest(HaManager *manager, int number);

/* ---- strays.c ---- */

void ha_entry_stop_if_stray(HaEntry *entry);

/* ---- starts.c: starting guests, retry delays, and giving up ---- */

void ha_entry_start_guest(HaEntry *entry);
/* Detects that a local guest has started or stopped. */
void ha_update_guest_crash_backoff(HaEntry *entry);
/* Returns why a local guest is unprotected wherever it may go, or "". The caller frees it. */
char *ha_entry_describe_risk(const HaEntry *entry);
/* Writes a local guest's status to the store, for the other nodes. */
void ha_publish_guest_status(HaEntry *entry, const HaView *view);
/* Resets the start backoff if `next` changes the guest's node or state. Call before it replaces
 * entry->document. */
void ha_reset_start_retries_on_new_config(HaEntry *entry, const HaGuestDocument *next);

/* ---- storage_loss.c ---- */

void ha_storage_check_guest_for_disk_loss(HaEntry *entry, const HaView *view);

/* ---- guests.c ---- */

/* Writes this node's list of HA guests if it has changed, and the store is up to date. */
void ha_manager_update_guest_list(HaManager *manager);
/* Starts a shutdown task, which forces the guest off after a timeout. */
void ha_entry_shut_down_guest(const HaEntry *entry, RequestDone done, gpointer user);

/* ---- away_drain.c: for ha_shutdown=migrate ---- */

/* Replies to ha.leave with the task that drains this node, or no task if none is needed. */
void ha_drain_for_shutdown(Request *request);
/* Logs an event for each guest that is still on this node. */
void ha_log_unmigrated_guests_at_shutdown(const Agent *agent, HaShutdownState away);
/* Migrates back the guests that were drained for a shutdown, if that is due. Idempotent. */
void ha_undrain_after_boot(Agent *agent);

/* ---- away.c ---- */

/* Handles ha.leave: writes the document and replies. */
void ha_serve_node_leave(Request *request);
/* Withdraws this node's shutdown notice from before the last boot, if any. Idempotent. */
void ha_withdraw_node_shutdown_notice(Agent *agent);
/* Gives a replicated guest that was stopped for its node's shutdown a final replication run.
 * Returns TRUE while the guest must not be reassigned yet. */
gboolean ha_poll_replication_before_shutdown(HaEntry *entry);

/* ---- manager.c ---- */

/* Updates a guest's entry from the store. Takes ownership of document. */
void ha_manager_apply_guest_document(HaManager *manager, int number, HaGuestDocument *document);
