/* manager/private - what the parts of the manager share: its turn (manager.c), and the files
 * that are named below. guests.c has what people and tasks ask of it. */
#pragma once

#include "agent/ha/alone.h"
#include "agent/ha/guest.h"
#include "agent/ha/lease_time.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/rules.h"
#include "agent/ha/roll.h"
#include "backend/ha/keeper_client.h"
#include "backend/ha/plan.h"

#define HA_PATIENCE        10 /* s, for a lease */
#define HA_NODES_LEAST     3
#define HA_STATUS_FOLDER   "ha/status"
#define HA_FIRMWARE_FOLDER "ha/firmware"
/* A guest without a memory limit counts as this much, and what it uses beyond in such steps, so
 * that the store is seldom written. */
#define HA_MEMORY_STEP (G_GINT64_CONSTANT(256) << 20)

/* A guest under high availability, or one that is to be. */
typedef struct {
    HaManager *manager;
    HaGuestDocument *document;
    gint64 known; /* when it was read */
    gboolean busy;
    Request *adding;  /* it waits for the lease; revision is 0 */
    char *warning;    /* that is told who adds it; or NULL */
    Request *leaving; /* a move waits for the other node's lease, */
    char *target;     /* that one's */
    gint64 deadline;  /* of either */
    /* What somebody's task is about, until the store and the guest are like that. */
    enum { WISH_NONE, WISH_RUN, WISH_STOP } wish;
    gboolean says_wanted; /* this node is writing such a wish */
    gboolean must_stop;   /* by ha.set, and no task is at it yet */
    struct {
        guint failures;      /* to start it here, in a row */
        char *error;         /* of the last one, or NULL */
        guint crashes;       /* soon after its start, in a row */
        gint64 since;        /* it runs; 0: it does not */
        gint64 retry;        /* no start before then */
        gint64 failed;       /* when it was given up, */
        guint32 options;     /* and the nodes that would have taken it ever since */
        gboolean is_defined; /* by ha.start, with its state files, since it came here */
    } starts;
    struct {
        json_t *paths;    /* of its state files; NULL: not known */
        guint64 revision; /* of the definition that they were read from, */
        gboolean ran;     /* and whether it ran then */
        char *stamp;      /* of what this node has saved, or NULL */
        char *error;      /* why they can't be saved, or NULL */
    } firmware;
    struct {
        gboolean is_held;     /* what this node has under its native identifier is this guest */
        gboolean is_leftover; /* and is to be removed, */
        gint64 removal;       /* not before then */
        gint64 astray;  /* since then it runs here, and is another node's; 0: it does not */
        gint64 stopped; /* when it was stopped for that, last; 0: it was not */
    } copy;
    struct {
        gint64 until; /* it is held back for its last run; 0: it needs none */
        gboolean is_asked, has_begun;
    } last_run;
    const char *state; /* as ha_manager_state(); NULL: not judged yet */
    gint64 down;       /* since then it is recovering; 0: it is not */
} HaEntry;

/* What the store says of a guest of any node, under high availability or not. */
typedef struct {
    int number;
    GuestKind kind;
    char *id, *name, *native, *node, *from;
    GuestState state;
    gint64 memory; /* bytes; 0: not read from its definition yet */
} HaOwner;

struct HaManager {
    Agent *agent;
    KeeperClient *link;
    HaRoll *roll;
    GHashTable *entries; /* number -> HaEntry */
    GHashTable *owners;  /* number -> HaOwner */
    GHashTable *natives; /* native identifier -> GPtrArray of HaOwner, borrowed */
    HaLeaseTime *lease;
    HaAlone *alone;
    guint watches[4], timer, ticks, turns, soon;
    json_t *members;      /* for the keeper; NULL: not known yet */
    guint64 version;      /* of corosync.conf, that they were asked for */
    gboolean is_stale;    /* something changed after the keeper was asked */
    gboolean is_other;    /* there are other guests than before */
    gboolean was_current; /* the store has been up to date since the agent began */
    gboolean is_held, is_calm;
    gint64 asked;       /* the keeper */
    gint64 reached;     /* when the other nodes are asked next what they reach */
    gint64 reach_pause; /* between such questions while a node lacks something; it grows */
    GSList *rounds;     /* of such questions, that are open: placement/reach.c */
    guint session;
    json_t *answer;        /* the keeper's last; NULL: it does not run */
    gboolean has_answered; /* or was found not to run */
    json_t *paths;         /* for the keeper; NULL: to be made anew */
    json_t *statuses;      /* node -> its document; a PlacementCluster borrows from them */
    guint32 present;       /* bits of the nodes that were seen at the last review */
    gboolean is_reaching, is_saving, is_publishing; /* under way */
    HaRules *rules;
    HaMending *mending;
    struct {
        Request *request; /* ha.freeze, until all nodes have confirmed; or NULL */
        gint64 deadline;  /* 0: it is not written yet */
        json_t *before;   /* the document that it replaces */
    } freezing;
};

/* As the keeper's. */
gint64 ha_clock_now(void);
gboolean ha_guest_is_active(const Guest *guest);

/* Whose it is: this node's, */
gboolean ha_entry_is_here(const HaEntry *entry);
/* or this node has something of it, or is about to. */
gboolean ha_entry_is_ours(const HaEntry *entry);
/* As this node sees it, or NULL. */
const Guest *ha_entry_guest(const HaEntry *entry);

HaEntry *ha_manager_entry(const HaManager *manager, int number);
/* The one that this node's guest of that native identifier is, or NULL. */
HaEntry *ha_manager_find(const HaManager *manager, const char *native);
/* That node has a guest under high availability. */
gboolean ha_manager_counts_on(const HaManager *manager, const char *node);
/* The store is up to date, and can be written. */
gboolean ha_manager_is_current(const HaManager *manager);
/* Writes its document, which is a changed copy of the entry's. */
void ha_entry_write(HaEntry *entry, const HaGuestDocument *document);
/* By a task, which stops it if it takes too long. */
void ha_entry_shut_down(const HaEntry *entry, RequestDone done, gpointer user);
/* By the keeper's last word it has processes here, although it is not seen to run. */
gboolean ha_entry_lingers(const HaEntry *entry);
/* Under which this node has claimed it. */
guint ha_entry_session(const HaEntry *entry);
/* Why this node can't run guests under high availability, or NULL. */
const char *ha_manager_trouble(const HaManager *manager);
/* What the store says of a guest, from now on; steals the document. */
void ha_manager_take(HaManager *manager, int number, HaGuestDocument *document);
/* The keeper is told what changed. */
void ha_manager_ask_soon(HaManager *manager);
/* The same at once (both in keeper.c); the members must be known. */
void ha_manager_ask(HaManager *manager);
/* The other nodes that have guests, as a new array. *need is set if this one needs a lease. */
json_t *ha_nodes_to_watch(const HaManager *manager, gboolean *need);

/* ---- identity.c: which of this node's guests are the cluster's ---- */

void ha_owners_init(HaManager *manager);
void ha_owners_clear(HaManager *manager);
/* The document guest/NUMBER is another. */
void ha_owners_read(HaManager *manager, int number);
const HaOwner *ha_entry_owner(const HaEntry *entry);
/* Another guest of that node with the same native identifier, or NULL. */
const HaOwner *ha_entry_namesake(const HaEntry *entry, const char *node);
const HaOwner *ha_owner_namesake(const HaManager *manager, const HaOwner *owner,
                                 const char *node);
/* What this node has under its native identifier is another guest. */
gboolean ha_entry_is_shadowed(const HaEntry *entry);
/* It runs here, and is another node's. */
gboolean ha_entry_is_stray(const HaEntry *entry);
/* Of a new entry: what the roll remembers. */
void ha_identity_recall(HaEntry *entry);
/* Gives numbers to what came, removes leftovers, stops strays, and writes the roll. */
void ha_identity_review(HaManager *manager);

/* ---- view.c: the cluster as the planner sees it ---- */

/* LEASE_NODES_MAX: it is no voter. */
guint ha_manager_place(const HaManager *manager, const char *name);
/* "" past the last one. */
const char *ha_manager_name(const HaManager *manager, guint place);
/* All but the guests. */
void ha_view_fill(const HaManager *manager, HaView *view);
HaGuest ha_view_guest(const HaEntry *entry);

/* ---- placement/placement.c: the facts of every placement, valid until the main context runs
 * again ----
 */

void ha_placement_cluster(const HaManager *manager, PlacementCluster *cluster);
/* Its gaps are known only if it is under high availability; else see placement/reach.h. */
PlacementGuest ha_placement_guest(const HaManager *manager, int number,
                                  PlacementPurpose purpose);
/* Whether the agent knows its cluster's members, which every placement needs. */
gboolean ha_placement_is_ready(const Agent *agent, GError **error);
/* With the answers of ha_reach_ask(): which nodes are silent, and what they lack for a guest
 * that is not under high availability. */
void ha_placement_cluster_as_asked(const HaManager *manager, const json_t *answers,
                                   PlacementCluster *cluster);
void ha_placement_add_looks(const HaManager *manager, const json_t *answers, const char *id,
                            PlacementGuest *guest);
/* A node that is migrating guests, or is between two migrations of a plan; or NULL. own_plans:
 * this node's tasks of cluster.moves count. */
const char *ha_placement_mover(const HaManager *manager, gboolean own_plans);
/* Tells the other nodes the facts that only this one has. */
void ha_status_publish(HaManager *manager);

/* ---- starts.c: starts, the pauses between them, and giving up ---- */

void ha_starts_begin(HaEntry *entry);
/* Notices that one of this node's has begun or ended. */
void ha_starts_observe(HaEntry *entry);
/* Writes what the others are to know of one of this node's. */
void ha_starts_report(HaEntry *entry, const HaView *view);
/* Its document is about to be that one. */
void ha_starts_follow(HaEntry *entry, const HaGuestDocument *next);

/* ---- firmware.c: UEFI variables and TPM state follow a VM through the store ---- */

/* Saves what has changed of this node's guests. */
void ha_firmware_save(HaManager *manager);
/* Puts the saved files in their places, unless this node's are the newer ones. done is called
 * once, maybe from within. */
typedef void (*HaFirmwareDone)(const GError *error, gpointer user);
void ha_firmware_restore(const HaEntry *entry, HaFirmwareDone done, gpointer user);
void ha_firmware_forget(HaEntry *entry);

/* ---- away.c ---- */

/* A replicated guest that has stopped, as its node shuts down, gets a last run. TRUE: it is not
 * to be given to another node yet. */
gboolean ha_away_awaits_run(HaEntry *entry);

/* ---- freeze_methods.c ---- */

/* Answers ha.freeze when its time has come, and sets the alarm. */
void ha_freeze_review(HaManager *manager);

/* ---- health.c: each guest's state in words ---- */

typedef struct {
    const char *state; /* as ha_manager_state() */
    char *reason;      /* "" for one that is protected; the caller frees it */
    gboolean alarms;
} HaHealth;

HaHealth ha_health_judge(const HaEntry *entry, const HaView *view);
/* Sets the states of the entries, and the alarms. */
void ha_health_review(HaManager *manager, const HaView *view);
/* It is not under high availability any more. */
void ha_health_forget(const HaEntry *entry);
