/* sim/guests_world - three nodes whose agents run guest_reconcile(), and the truth to judge
 * them by.
 *
 * Drivers report late, and one guest at a time in any order. The store is a log that each node
 * applies at its own pace; it refuses writes, some of which it has made.
 * Agents are killed, and a power cut takes the last entries from a node's copy of the log.
 *
 * A guest is tagged as soon as the store has it. From then on it must keep its number and tag,
 * have one record, and no other guest may get them without a doubt being raised. Two cases
 * cannot be decided, and are left out: an original that goes before its copy has a record, and
 * a tentative claim, until its node has caught up.
 *
 * HA gives away the guests of a node that is down or cut off, and users take or restore them.
 * What stays behind must be removed if it is only a definition, and never otherwise. A
 * container that is made at a path which its node still lists as held cannot be told from the
 * HA guest, and is left out too.
 *
 * The world relies on two promises of the agent: a request sees what was stored before it, and
 * a task that moves or deletes a guest lasts until that is stored. It has no joins.
 */
#pragma once

#include "agent/guest/reconcile/reconcile.h"
#include "tests/sim/random.h"

enum { NODES = 3, PATHS = 4, PLACES = PATHS + 3 /* the others are UUIDs of VMs */ };
enum { GUESTS_MAX = 256, NUMBERS_MAX = GUEST_NUMBER_MIN + GUESTS_MAX };

/* The harms that a fault can do. */
#define INHERITS "inherits from another guest"
#define LOSES    "has lost its number or its tag"
#define STUCK    "is gone, but not shown as missing"
#define TWICE    "has two records"
#define STAYS    "is a stale definition, and stays"
#define NEEDED   "is removed, although it is needed"
#define UNTAKEN  "is this node's by HA, but not by its record"
#define MARKED   "has a mark, but no original"
#define RESTLESS "never comes to rest"

typedef struct Node Node;

/* A definition on a node. */
typedef struct {
    int guest;                 /* index in World.guests; 0: the place is empty */
    int uuid, directory, root; /* of a container; uuid may be 0 */
    int runs, is_renamed;
} Machine;

typedef struct {
    int number;          /* 0 until it is tagged */
    gboolean is_carried; /* it has new files, of which the store does not know yet */
    int left_by;         /* the number of the guest whose takeover left it behind, or 0 */
} TrueGuest;

/* What a takeover has left on a node. */
typedef struct {
    const char *native; /* NULL: nothing */
    int uuid;
    gboolean has_own_data;
} Mark;

/* A guest's documents in the store, or an entry of its log. */
typedef struct {
    int number;
    const GuestClaim *claim; /* NULL: there is no record */
    int node, from;          /* from: -1 if it has never moved */
    guint64 revision;
    int tag;                /* the guest that was tagged under this number, or 0 */
    int uuid;               /* in the stored definition */
    guint change;           /* the revision of any of its documents */
    const Node *ha, *ha_to; /* where HA has it, and where it migrates; each may be NULL */
    Mark left[NODES];
    int successor, successor_tag; /* the guest that it was restored as, or 0 */
} Stored;

typedef struct {
    const GuestClaim *claim;
    guint64 revision; /* that the record must have */
    gboolean is_decided;
} Transaction;

typedef enum {
    TASK_NONE,
    TASK_CREATE,
    TASK_RENAME,
    TASK_RESTORE,
    TASK_DELETE,
    TASK_SEND,
    TASK_RECEIVE
} TaskType;

typedef struct {
    TaskType type;
    int guest, number, place;
    int to; /* the place of a rename, or the node of a migration */
    gboolean has_acted;
} Task;

typedef struct World World;

struct Node {
    World *world;
    int index;
    Machine machines[PLACES];  /* the truth */
    Machine reported[PLACES];  /* what the agent was told */
    Machine undefined[PLACES]; /* VMs that can be defined again */
    int listed[PLACES];        /* the numbers that the agent shows */
    GuestLedger *ledger;       /* NULL while the agent is down */
    gboolean is_listed, wants_survey;
    gboolean is_cut_off, is_current;
    guint applied, flushed;   /* entries of the log; the flushed ones outlast a power cut */
    Stored copy[NUMBERS_MAX]; /* of the store */
    int held[PLACES];         /* the numbers in its list of HA guests, which is on disk */
    gboolean removing[PLACES];
    int removed[PLACES]; /* guests that this process has removed, which had numbers of their own
                          */
    int unmarking;       /* the number whose mark is being deleted, or 0 */
    guint unmarking_change;
    GArray *transactions;
    Task task;
    const Node *held_by; /* it stays off while that node takes one of its guests */
};

struct World {
    Random random;
    gboolean is_traced;
    char *failure; /* the first broken promise, or NULL */
    Node nodes[NODES];
    TrueGuest guests[GUESTS_MAX];
    int guest_count, serial;
    gboolean is_copied[GUESTS_MAX]; /* by UUID */
    Stored records[NUMBERS_MAX];
    GArray *log;       /* of Stored */
    GPtrArray *claims; /* owns those in the log and the transactions */
};

/* guests_node.c: the agent, its drivers and the store. */
extern const char *const world_natives[PLACES];
void world_trace(const Node *node, const char *format, ...) G_GNUC_PRINTF(2, 3);
void world_fail(const Node *node, int place, const char *what);
GuestEntry world_make_entry(int number, int place);
/* Appends the guest's documents, as they are now, to the log. */
void world_log(World *world, Stored *stored);
void node_catch_up(Node *node);
gboolean node_is_reported(const Node *node, int place);
void node_reconcile(Node *node);
void node_start(Node *node);
void node_kill(Node *node);
/* Each takes one step, and returns FALSE if there is none to take. */
gboolean node_report(Node *node, int place);
gboolean node_survey(Node *node);
gboolean node_apply_log(Node *node);
gboolean node_advance_transaction(Node *node);
/* The claim under which the agent shows what really is at the place, or NULL. */
const GuestClaim *node_get_claim(const Node *node, int place);
/* Whether the store has that guest as it is, without a doubt. */
gboolean node_is_settled(const Node *node, int place);
gboolean claim_is_doubted(const GuestClaim *claim);

/* guests_acts.c: what people and tasks do. The first two do nothing where it is not possible.
 */
void node_change_by_hand(Node *node);
void node_begin_task(Node *node);
/* Protects guests, or gets those of a lost node. */
void node_replace_other(Node *node);
gboolean node_advance_task(Node *node);
gboolean node_decide_doubt(Node *node);
gboolean node_has_room(const Node *node, int place);
Machine world_give_new_files(World *world, Machine machine);

/* guests_failover.c: HA and recoveries. */
void node_begin_failover(Node *node, Node *other, int place);
void world_mark_takeover(Node *lost, int place, int number);
/* These two do nothing for a guest that is not under HA. */
void world_begin_ha_migration(Node *source, Node *target, int number);
void world_end_ha_migration(Node *target, int number, gboolean has_arrived);
void node_write_guest_list(Node *node);
gboolean node_keeps_place_for_ha(const Node *node, int place);
/* Whether the place has a guest that HA has on another node. */
gboolean node_has_stale_copy(const Node *node, int place);
void node_begin_removal(Node *node, int place, int successor);
void node_rename_original(Node *node, int place, int number);
/* Each returns FALSE if there is nothing to do. */
gboolean node_stop_stray(Node *node, int place);
gboolean node_advance_removal(Node *node, int place);
gboolean node_advance_unmarking(Node *node);
void node_check_failovers(const Node *node, int place);
