/* sim/ha_world - machines that run guests under high availability, on bad days.
 *
 * Up to 32 nodes, each with the rule of leases and the manager as they ship (backend/ha), a
 * clock of its own rate, a watchdog, and processes of guests. Around them is what the product
 * stands on, made simple: a network that loses, doubles and delays, and is cut in one direction
 * or both; a store whose writes are conditional, take time, need a majority, and whose answer
 * may be lost; reads of it that may be old.
 *
 * What happens to nodes: power off, freeze of the whole machine, a keeper that is stopped,
 * killed and started again, processes that do not die, a hung agent, guests that do not start.
 * People start, stop and move guests in between, restart and shut down machines, which say so,
 * and nodes join and leave. The lease is made longer and shorter. A
 * node may have no watchdog, and guests that are killed leave
 * writes in the cache, which may take long or never get out. Some clusters are, or become, two
 * nodes with a quorum device, which may be lost. People freeze high availability, and thaw it.
 *
 * What must hold:
 *   - no guest has processes on two nodes, at no moment. A machine that is frozen counts, as it
 *     may wake up, and so do writes that are still in its cache;
 *   - when everything works again, every guest that is wanted runs;
 *   - then a machine that restarts and says so keeps its guests, and one that is shut down has
 *     given them away when it is off;
 *   - then no guest stops when the whole network is down during a freeze, nor when the quorum
 *     device is lost;
 *   - after that, when one node dies or is cut off, its guests run elsewhere within
 *     HA_WORLD_BOUND of it, by the lease's length, and its stopped guests are other nodes'. The
 *     guests of the others do not stop.
 */
#pragma once

#include "backend/ha/alone.h"
#include "backend/ha/plan.h"
#include "tests/sim/random.h"

#define HA_GUESTS      24
#define HA_WORLD_BOUND LEASE_S(3)  /* more than the lease */
#define HA_PAIR_LEASE  LEASE_S(20) /* at least: agent/ha/lease_time.c */

typedef enum { MACHINE_ON, MACHINE_FROZEN, MACHINE_OFF } MachineState;

typedef enum {
    HAPPENS_KEEPER,  /* its machine's tick */
    HAPPENS_MESSAGE, /* from one keeper to another */
    HAPPENS_AGENT,   /* the manager looks */
    HAPPENS_WRITE,   /* a write reaches the store */
    HAPPENS_WRITTEN, /* its answer comes back */
    HAPPENS_LAUNCH,  /* a guest's process begins, if the keeper lets it */
    HAPPENS_DEATH,   /* a guest's process has ended */
    HAPPENS_FLUSH,   /* what it left in the cache is written */
    HAPPENS_GIVE_UP, /* a guest that moves ends where it was, */
    HAPPENS_COMMIT,  /* and begins where it goes to */
    HAPPENS_OVER,    /* one of the two tasks has ended */
    HAPPENS_SAY,     /* what a machine is about to do reaches the store, and it begins */
    HAPPENS_DOWN,    /* it has shut down */
    HAPPENS_PAIR,    /* a write of the pair's document reaches the store, */
    HAPPENS_HOLD,    /* or of a node's hold, */
    HAPPENS_NOTED,   /* and its answer comes back */
    HAPPENS_DEVICE,  /* the quorum device looks */
    HAPPENS_WATCHDOG,
    HAPPENS_FAULT, /* something goes wrong, or well again */
    HAPPENS_POWER, /* a machine that was off starts */
    HAPPENS_THAW,
    HAPPENS_REVIVE, /* the keeper runs again */
} Happening;

/* Who runs a guest, by the store. */
typedef struct {
    guint revision, node, session;
    gboolean wanted;
    guint to, arrival; /* where it moves to, and the session there; LEASE_NODES_MAX: nowhere */
} Claim;

/* A document of agent/ha/alone.h. */
typedef struct {
    guint revision;
    guint sole; /* the pair's; LEASE_NODES_MAX: nobody */
    guint64 version;
    gint64 span, until; /* a hold's */
} Note;

typedef struct {
    gint64 at;
    guint64 order; /* of events at the same time */
    Happening kind;
    guint node, boot; /* whose it is; ignored when that machine has started anew */
    guint from, guest, session, serial;
    gboolean good;
    gboolean asked;       /* WRITE: by a person, and not by the manager */
    Claim claim;          /* WRITE: what is to be there, if its revision is the one before */
    LeaseMessage message; /* MESSAGE */
    HaShutdownState away; /* SAY */
    Note note;            /* PAIR, HOLD */
    guint holds;          /* WRITE: ha_alone_revisions(), as they were read */
} Event;

typedef struct {
    gboolean runs, stuck; /* stuck: its process does not die of SIGKILL */
    gboolean dirty;       /* it was killed, and its writes are still in the cache */
    gboolean busy, moving, gone;
    guint session; /* under which it was claimed; 0: it was not */
    guint serial;  /* of the process */
    guint failures, moved;
    Claim claim;  /* as this node read it, */
    gint64 known; /* when */
} Place;

typedef struct {
    MachineState state;
    guint boot;
    double rate; /* of its clock */
    gint64 offset;
    gboolean member, keeper_runs, agent_hangs;
    gboolean lacks_watchdog;
    LeaseTimes times;                      /* as its keeper was told */
    gint64 stored;                         /* on its disk: agent/ha/lease_time.h */
    gboolean goes_down;                    /* on purpose: the mark in memory that it said so */
    HaShutdownState away[LEASE_NODES_MAX]; /* as this node read it */
    guint64 version;                       /* of the list of voters that it has */
    guint32 members;                       /* that list */
    gboolean is_pair;                      /* by that list */
    Note pair, holds[LEASE_NODES_MAX];     /* as this node read them */
    gint64 hold_ends[LEASE_NODES_MAX], frozen;
    gboolean is_noting; /* it waits for the answer to a write of those */
    LeaseEvent grant;   /* for the keeper after that; LEASE_TICK: nothing */
    guint64 granted;    /* the version that a LEASE_SOLE is for */
    Lease lease;
    gint64 due; /* of the keeper's tick */
    struct {
        gboolean is_held;
        guint session;
        gint64 begin, time, hold;
        guint64 sole;
    } record;          /* outlives the keeper */
    gboolean is_armed; /* the watchdog */
    gint64 deadline;
    Place guests[HA_GUESTS];
} Machine;

typedef struct {
    guint64 seed, events, order;
    Random random;
    gint64 now;
    gint64 usual, setting; /* the lease of gantryd.yaml, and the cluster's */
    gint64 lease;          /* in the calm, the longest that a node holds */
    guint node_count;
    Machine nodes[LEASE_NODES_MAX];
    guint32 cut[LEASE_NODES_MAX]; /* bits of the nodes that do not hear it */
    guint32 walled;               /* bits of the nodes whose firewall drops what keepers say */
    guint32 lagging;              /* and of those that read old holds */
    guint lossy;                  /* one message in so many is lost; 0: none */
    guint favourite;              /* half of what goes wrong is of this kind */
    gboolean is_slow;             /* half of them come seconds late */
    gboolean is_calm;
    guint64 version; /* of the newest list of voters */
    guint32 members;
    guint fewest; /* members */
    struct {
        gboolean exists;              /* only with two members */
        guint32 cut;                  /* bits of the nodes that do not reach it */
        guint survivor;               /* whose store goes on alone; LEASE_NODES_MAX: nobody's */
        gint64 decision;              /* when it votes; 0: the two are together */
        guint boots[LEASE_NODES_MAX]; /* when they last were */
    } device;
    Note pair, holds[LEASE_NODES_MAX];
    gint64 frozen; /* until then */
    struct {
        guint node, boot, serial;
    } watched[HA_GUESTS];
    Claim claims[HA_GUESTS];
    HaShutdownState away[LEASE_NODES_MAX]; /* what machines said that they do, by the store */
    GArray *heap;                          /* of Event */
    char *failure;
    gboolean is_wrong; /* it is that a guest ran twice, or was taken without need */
    gint64 worst;      /* the longest that a guest was off after a single fault in the calm */
    gboolean is_traced;
} HaWorld;

HaWorld *ha_world_new(guint64 seed, guint nodes, gboolean is_traced);
void ha_world_free(HaWorld *world);
/* FALSE: failure says what was broken. */
gboolean ha_world_run(HaWorld *world, guint events);

/* ha_node.c: what a node does; the rest is the world's. */
void ha_node_boot(HaWorld *world, guint node);
void ha_node_lose_power(HaWorld *world, guint node);
void ha_node_handle(HaWorld *world, Event *event);
void ha_node_start_keeper(HaWorld *world, guint node);
void ha_node_step(HaWorld *world, guint node, LeaseEvent event);

/* ha_alone.c: two nodes with a quorum device, and the freeze. now is by the node's clock. */
void ha_alone_run_device(HaWorld *world);
void ha_alone_read(HaWorld *world, guint node, gint64 now);
void ha_alone_act(HaWorld *world, guint node, gint64 now);
void ha_alone_write(HaWorld *world, Event *event);
/* Stands for the revisions of the holds that are conditions of a write over that claim. */
guint ha_alone_revisions(const Note *holds, const Claim *claim, guint writer);
/* 0 thaws. */
void ha_alone_freeze(HaWorld *world, gint64 span);
/* The guests that run now, on all nodes but one, must be found running still. */
void ha_alone_watch(HaWorld *world, guint except);
gboolean ha_alone_is_undisturbed(HaWorld *world, const char *when);
/* In the calm: the network is down during a freeze; the quorum device is lost. */
gboolean ha_alone_prove(HaWorld *world);

/* ha_away.c: machines that go down on purpose, as agent/ha/away.h has it. */
void ha_away_begin(HaWorld *world, guint node, HaShutdownState away);
void ha_away_read(HaWorld *world, guint node);
void ha_away_handle(HaWorld *world, const Event *event);
/* In the calm: one machine restarts, or is shut down. */
gboolean ha_away_prove(HaWorld *world);

/* ha_world.c: for the others */
gboolean ha_world_wait_for_guests(HaWorld *world, guint lost, gint64 span, const char *when);
void ha_world_pass_time(HaWorld *world, gint64 span);
void ha_world_add(HaWorld *world, gint64 delay, Event event);
void ha_world_note(const HaWorld *world, const char *what, guint node, guint guest);
gboolean ha_world_hears(const HaWorld *world, guint node, guint from);
/* It reaches a majority of the cluster, and that reaches it. */
gboolean ha_world_is_quorate(const HaWorld *world, guint node);
void ha_world_begin_process(HaWorld *world, guint node, guint guest);
guint ha_world_count(guint32 nodes);
