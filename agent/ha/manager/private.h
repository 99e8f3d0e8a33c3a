/* manager/private - shared by the parts of the HA manager: its periodic pass (manager.c) and
 * the files named below. methods.c handles requests from users and tasks. */
#pragma once

#include "agent/ha/alone.h"
#include "agent/ha/guest.h"
#include "agent/ha/guest_list.h"
#include "agent/ha/lease_time.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/rules.h"
#include "backend/ha/keeper_client.h"
#include "backend/ha/plan.h"

#define HA_LEASE_WAIT      10 /* seconds that a request waits for a node to get its HA lease */
#define HA_NODES_LEAST     3
#define HA_STATUS_FOLDER   "ha/status"
#define HA_FIRMWARE_FOLDER "ha/firmware"
/* The memory assumed for a guest without a limit. Usage above it is counted in steps of this
 * size, to limit store writes. */
#define HA_MEMORY_STEP (G_GINT64_CONSTANT(256) << 20)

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
    struct {
        GStrv paths;      /* paths of its UEFI and TPM state files; NULL: not known */
        guint64 revision; /* store revision of the guest definition that `paths` came from */
        gboolean ran;     /* whether the guest was running when `paths` was determined */
        char *stamp;      /* stat data of the state files when last saved; or NULL */
        char *error;      /* why the state files cannot be saved to the store, or NULL */
    } firmware;
    struct {
        gboolean is_held;     /* the native ID still refers to this HA guest on this node */
        gboolean is_leftover; /* the guest's stale local definition must be removed */
        gint64 removal;       /* earliest time to remove the stale local definition */
        gint64 astray;  /* when the guest was first seen running on the wrong node; or 0 */
        gint64 stopped; /* time of the last stop for running on the wrong node; or 0 */
    } copy;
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

/* The store's data on a guest of any node, HA or not. */
typedef struct {
    int number;
    GuestKind kind;
    char *id, *name, *native, *node, *from;
    GuestState state;
    gint64 memory;         /* bytes; 0: not read from its definition yet */
    gboolean is_restoring; /* read with `memory`; its live restore has not ended */
} HaOwner;

/* The state of placement/rule_repair.c. */
typedef struct {
    char *situation;    /* fingerprint of the rule violations and node states; or NULL */
    gint64 due, pause;  /* time of the next repair attempt, and the current backoff */
    char *why;          /* why the last repair left violations; NULL: no repair has ended yet */
    gboolean is_asking; /* awaiting the plan that fixes rule violations, or rule.mend's reply */
} HaRuleRepair;

struct HaManager {
    Agent *agent;
    KeeperClient *link;
    HaGuestList *roll;
    GHashTable *entries; /* number -> HaEntry */
    GHashTable *owners;  /* number -> HaOwner */
    GHashTable *natives; /* native identifier -> GPtrArray of HaOwner, borrowed */
    HaLeaseDurationTracker *lease;
    guint watches[5], timer, ticks, turns, soon;
    json_t *members;      /* cluster member list sent to gantry-keeper; NULL: not known yet */
    guint64 version;      /* corosync.conf version for which `members` was last requested */
    gboolean is_stale;    /* state changed since the last request to the HA watchdog process */
    gboolean is_other;    /* the set of guests has changed */
    gboolean was_current; /* the store has been up to date at some time since startup */
    gboolean is_held;
    gint64 asked;       /* time of the last request to the HA watchdog process */
    gint64 reached;     /* time of the next resource query to the other nodes */
    gint64 reach_pause; /* backoff between queries while a node lacks what an HA guest needs */
    GSList *rounds;     /* pending resource queries: placement/reach.c */
    gint64 cold_start;  /* start of the wait for nodes that are still booting; or 0 */
    guint session;
    json_t *answer;        /* the keeper's last reply; NULL if the keeper is not running */
    gboolean has_answered; /* the keeper replied, or was found not running */
    json_t *paths;         /* guest directories sent to the HA keeper process; NULL: rebuild */
    json_t *statuses;      /* node -> its HA status document; PlacementCluster borrows these */
    guint32 present;       /* bit mask of the nodes that were online at the last check */
    gboolean is_reaching, is_saving, is_publishing; /* in progress */
    HaRules *rules;
    HaRuleRepair repair;
    struct {
        Request *request; /* the ha.freeze request, until all nodes have confirmed; or NULL */
        gint64 deadline;  /* deadline for the nodes to confirm; 0: freeze not stored yet */
        json_t *before;   /* the previous ha/freeze document, restored if freezing HA fails */
    } freezing;
    struct {
        /* Node -> CachedHold: its lease extension for loss of quorum (alone.c). */
        GHashTable *holds;
        json_t *grant; /* lease grant to send to the HA keeper once it is stored; or NULL */
        gboolean is_writing, was_sole;
    } alone;
};

/* Returns the time on the keeper's clock. */
gint64 ha_clock_now(void);
gboolean ha_guest_is_active(const Guest *guest);

/* Returns TRUE if the guest is assigned to this node. */
gboolean ha_entry_is_local(const HaEntry *entry);
/* Whether the guest is assigned to this node, is migrating here, or is being added here. */
gboolean ha_entry_is_local_or_incoming(const HaEntry *entry);
/* Returns the guest as this node sees it, or NULL. */
const Guest *ha_entry_find_local_guest(const HaEntry *entry);

/* The caller frees the key with g_free. */
HaEntryKey *ha_entry_key_new(const HaEntry *entry);
/* Accepts a NULL manager. */
HaEntry *ha_manager_find_guest_entry(const HaManager *manager, int number);
gboolean ha_manager_node_has_guests(const HaManager *manager, const char *node);
/* Returns TRUE if the store is up to date and writable. */
gboolean ha_manager_store_is_current(const HaManager *manager);
/* Writes `document`, a modified copy of entry->document, to the cluster store. */
void ha_entry_write_guest_document(HaEntry *entry, const HaGuestDocument *document);
/* Starts a shutdown task, which forces the guest off after a timeout. */
void ha_entry_shut_down_guest(const HaEntry *entry, RequestDone done, gpointer user);
/* Returns TRUE if the keeper last reported local processes for a guest that appears stopped. */
gboolean ha_entry_has_leftover_processes(const HaEntry *entry);
/* Returns the lease session under which this node claimed the guest. */
guint ha_entry_get_owning_lease_session_id(const HaEntry *entry);
/* Returns why this node cannot run HA guests, or NULL. */
const char *ha_manager_get_watchdog_error(const HaManager *manager);
/* Updates a guest's entry from the store. Takes ownership of document. */
void ha_manager_apply_guest_document(HaManager *manager, int number, HaGuestDocument *document);
/* Schedules a request that sends the changed HA state to the keeper (watchdog process). */
void ha_manager_update_watchdog_soon(HaManager *manager);
/* Sends a request to the keeper (HA watchdog process) now. manager->members must be set. */
void ha_manager_send_watchdog_request(HaManager *manager);
/* Returns a new array of the other nodes with guests. Sets *need if this node needs a lease. */
json_t *ha_nodes_to_watch(const HaManager *manager, gboolean *need);

/* ---- identity.c: matching local guests to the cluster's guests ---- */

void ha_owners_load_for_all_guests(HaManager *manager);
/* Rereads the document guest/NUMBER after a change. */
void ha_owners_reload(HaManager *manager, int number);
const HaOwner *ha_entry_find_owning_node(const HaEntry *entry);
/* Returns another guest on `node` with the same native identifier, or NULL. */
const HaOwner *ha_entry_find_same_named_guest(const HaEntry *entry, const char *node);
const HaOwner *ha_find_guest_with_same_lxc_path(const HaManager *manager, const HaOwner *owner,
                                                const char *node);
/* Returns TRUE if a different local guest has the same native identifier. */
gboolean ha_entry_has_local_name_conflict(const HaEntry *entry);
gboolean ha_entry_runs_on_wrong_node(const HaEntry *entry);
/* Initializes a guest's new HaEntry from this node's list of HA guests (ha/guest_list.h). */
void ha_entry_init_from_guest_list(HaEntry *entry);
/* Assigns VMIDs to guests that have arrived here, removes stale definitions, stops guests that
 * belong to another node, and writes this node's list of HA guests. */
void ha_reconcile_guests_on_this_node(HaManager *manager);
/* Returns TRUE if a newly discovered, stopped guest without a number is the stale copy of one
 * that now belongs to another node; it is then removed. A guest that now belongs to this node
 * gets its cluster-wide number. */
gboolean ha_detect_stale_guest_definition(Agent *agent, const GuestSummary *summary);

/* ---- leftover.c ---- */

/* Removes the guest's stale local definition in a worker, unless the guest is running here.
 * This frees any VMID that this node assigned to it by mistake. */
void ha_entry_remove_stale_definition(const HaEntry *entry);

/* ---- members.c ---- */

void ha_members_reload_if_changed(HaManager *manager);

/* ---- view.c: the cluster as the planner sees it ---- */

/* Returns the node's index, or LEASE_NODES_MAX if it is not a voter. */
guint ha_manager_node_index(const HaManager *manager, const char *name);
/* Returns the name of the node at an index, or "" past the last one. */
const char *ha_manager_node_name_at(const HaManager *manager, guint index);
gboolean ha_node_is_lost(const HaManager *manager, const char *node);
/* Fills in the HA planner's view of the cluster, except for the guests. */
void ha_view_fill(const HaManager *manager, HaView *view);
HaGuest ha_view_build_guest_state(const HaEntry *entry);

/* ---- placement/placement.c: placement inputs, valid until the main context runs again ---- */

void ha_placement_build_cluster_input(const HaManager *manager, PlacementCluster *cluster);
/* The returned placement input lists the resources that each node lacks (gaps) only for an HA
 * guest; for other guests, see placement/reach.h. */
PlacementGuest ha_placement_build_guest_input(const HaManager *manager, int number,
                                              PlacementPurpose purpose);
/* Whether the agent knows its cluster's members, which every placement needs. */
gboolean ha_placement_is_ready(const Agent *agent, GError **error);
/* Both functions apply the replies from ha_send_query_to_all_nodes(). The first marks the nodes
 * that did not respond; the second sets what each node lacks to run a non-HA guest. */
void ha_placement_input_from_replies(const HaManager *manager, const json_t *answers,
                                     PlacementCluster *cluster);
void ha_placement_set_unmet_guest_needs(const HaManager *manager, const json_t *answers,
                                        const char *id, PlacementGuest *guest);
/* Returns a node that is migrating guests or executing a migration plan, or NULL. own_plans:
 * also count this node's cluster.moves tasks. */
const char *ha_find_node_with_running_migration(const HaManager *manager, gboolean own_plans);
/* Parses the store's definition of a guest; NULL if there is none. */
GuestSpec *ha_read_guest_spec(const HaManager *manager, GuestKind kind, int number);
void ha_status_publish(HaManager *manager);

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

/* ---- firmware.c: UEFI variables and TPM state follow a VM through the store ---- */

/* Saves the changed UEFI variables and TPM state of this node's guests to the cluster store. */
void ha_save_changed_nvram_and_tpm(HaManager *manager);
/* Restores the guest's saved NVRAM and TPM files, unless the local ones are newer. done is
 * called once, possibly before this returns; its result is TRUE if a file has no saved copy. */
void ha_restore_nvram_and_tpm(const HaEntry *entry, WorkerDone done, gpointer user);
void ha_entry_clear_nvram_sync_state(HaEntry *entry);

/* ---- cold_start.c ---- */

/* Updates each entry's awaits_boot. Call before each HA plan, with an up-to-date store. */
void ha_cold_start_mark_waiting_guests(HaManager *manager);
gint64 ha_cold_start_seconds_left(const HaEntry *entry);

/* ---- storage_loss.c ---- */

/* Returns this node's faulty storages as a new object: name -> "failed" or "silent". */
json_t *ha_storage_list_faults(const Agent *agent);
void ha_storage_check_guest_for_disk_loss(HaEntry *entry, const HaView *view);
/* Excludes from placement the nodes on which the guest's failed storage has also failed. */
void ha_storage_exclude_faulty_nodes(const HaEntry *entry, PlacementGuest *guest);

/* ---- away.c ---- */

/* Gives a replicated guest that was stopped for its node's shutdown a final replication run.
 * Returns TRUE while the guest must not be reassigned yet. */
gboolean ha_poll_replication_before_shutdown(HaEntry *entry);

/* ---- freeze.c ---- */

/* Replies to a pending ha.freeze once all nodes have confirmed it, or it has failed. Updates
 * the alarm that HA is frozen. */
void ha_poll_freeze_request_and_alarm(HaManager *manager);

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
