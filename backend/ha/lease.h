/* ha/lease - pure state machine that decides which nodes may run HA guests.
 *
 * A node may run HA guests only while it holds a lease, which a majority of the cluster's nodes
 * renews. Each node's keeper runs this state machine, which has three roles: it renews this
 * node's lease, renews the leases of other nodes, and determines for the agent which nodes hold
 * none. SAFETY.md in this directory gives the timing and the argument that no guest runs twice.
 * In two cases a node renews its own lease: see alone.h.
 *
 * The input is timestamped events, the output is actions. Nothing here blocks, allocates or
 * reads a clock, so the keeper (backend/ha/keeper.h) and the simulator (tests/sim/ha) drive the
 * same code. The state is plain memory without pointers.
 *
 * Times are in microseconds of a clock that includes suspend (CLOCK_BOOTTIME). Nodes are
 * identified by their index in the voter list, which is the same on all nodes that have the
 * same version of the list. */
#pragma once

#include <glib.h>

#define LEASE_NODES_MAX 32

#define LEASE_MS(n) ((gint64)(n)*1000)
#define LEASE_S(n)  ((gint64)(n)*1000000)

#define LEASE_SHORTEST LEASE_S(5)
#define LEASE_LONGEST  LEASE_S(60)
#define LEASE_EVERY    LEASE_MS(500) /* renewal interval */
#define LEASE_HURRY    LEASE_MS(100) /* retry interval while replies are missing */
#define LEASE_KILLING  LEASE_S(1)    /* guests are killed this long before the lease ends */
#define LEASE_FRESH    LEASE_MS(400) /* older lease renewals do not feed the watchdog */
#define LEASE_AFTER    LEASE_S(1)    /* margin that peers add to a lease before it expires */
#define LEASE_CALM     LEASE_S(3) /* a silent node is noticed this long before it is fenced */
#define LEASE_SPREAD   LEASE_MS(400) /* max. spread of the replies that prove a node fenced */
#define LEASE_SILENCE  LEASE_S(2)    /* timeout after which a pair's peer is unresponsive */

typedef struct {
    guint64 version; /* corosync.conf version; nodes with another version are ignored */
    guint count, own;
    gboolean is_pair; /* two nodes with a quorum device */
} LeaseVoters;

typedef enum {
    LEASE_REST,   /* no local guest needs a lease */
    LEASE_SEEK,   /* a lease is needed, but a majority has not granted it yet */
    LEASE_HELD,   /* guests may run */
    LEASE_ENDING, /* expired: running guests are being killed */
} LeasePhase;

/* An HA lease request or reply between two nodes. The reply echoes `run` and `at`. */
typedef struct {
    guint64 version;
    guint64 run; /* random number drawn when the requester started */
    gint64 at;   /* time of the request, by the requester's clock */
    /* In a request: the lease time to renew; 0: none. In a reply: the longest lease time that
     * the voter wants requested. */
    gint64 time;
    guint32 out; /* reply only: bitmask of nodes whose grant from this voter has expired */
    gboolean is_answer;
    gboolean renewed;    /* reply only */
    gboolean is_settled; /* reply only: the sender's LeaseStatus.is_settled */
} LeaseMessage;

/* Lease durations. They may differ between nodes and change at any time: a holder requests no
 * more than every voter allows, and its lease has the duration of the answered request. */
typedef struct {
    gint64 wanted;  /* for this node's lease */
    gint64 usual;   /* `ha.lease` */
    gint64 allowed; /* for other nodes' leases */
} LeaseTimes;

typedef struct {
    LeaseVoters voters;
    guint64 run;
    LeaseTimes times;
    gint64 time;        /* duration of the current lease */
    gint64 asking;      /* lease duration being requested; 0: no lease is wanted */
    gint64 changed;     /* when the last lease request was sent before `asking` changed */
    gboolean is_pinned; /* keep requesting the current lease duration; ignore `times` */
    /* A lease duration that this voter still grants although it exceeds its current limit, and
     * until when. That deadline is extended while some node keeps requesting the duration. */
    gint64 longer, longer_until;
    gint64 quiet; /* before this time, this voter reports no node's lease as expired */
    LeasePhase phase;
    guint session;      /* incremented for each new lease; seeded from the random Lease.run */
    gint64 begin;       /* start of the lease: send time of the request a majority granted */
    gint64 asked;       /* time at which this node last sent a lease request */
    gint64 ending;      /* time of the last request to kill the guests (LeaseActions.end) */
    guint32 watched;    /* bitmask of the nodes that the agent watches */
    gboolean is_sole;   /* two-node cluster: self-renewing the lease until the peer renews it */
    gint64 hold;        /* latest end of a self-renewed lease; 0: no self-renewal */
    gboolean is_backed; /* a majority of the current voters has renewed the current lease */
    gint64 unanswered;  /* time of the first request since the last reply; 0: none */
    struct {
        gboolean is_settled; /* the peer's LeaseStatus.is_settled, from its last reply */
        gint64 renewed;      /* time of our newest lease request that the peer granted */
        gint64 until;        /* when the lease that this node granted to the peer expires */
        gint64 limit;        /* longest lease duration that the peer allows; 0: unknown */
        gint64 asked;        /* time of our newest request that the peer granted or refused */
        gint64 answered;     /* when that reply arrived */
        guint32 out;         /* bitmask of nodes whose lease the peer last reported expired */
        gint64 out_at;       /* see lease_node_fenced_time() */
    } nodes[LEASE_NODES_MAX];
} Lease;

typedef enum {
    LEASE_TICK,  /* timer; lease_next_wakeup() returns when it is due */
    LEASE_HEARD, /* a lease protocol message arrived from a node */
    LEASE_NEED,  /* this node's HA guests now need a lease, or no longer need one */
    LEASE_ENDED, /* the guest kill requested by LeaseActions.end has left no process */
    LEASE_WATCH, /* the agent wants to know whether these nodes hold a lease */
    LEASE_SOLE,  /* per the store, this node is the only voter of a two-node cluster */
    LEASE_HOLD,  /* the store says that this node keeps its lease until `until` */
} LeaseEventKind;

typedef struct {
    LeaseEventKind kind;
    gint64 now;
    guint from;                  /* for LEASE_HEARD */
    const LeaseMessage *message; /* for LEASE_HEARD */
    gboolean need;               /* for LEASE_NEED */
    guint32 nodes;               /* for LEASE_WATCH: bitmask */
    gint64 until;                /* for LEASE_HOLD: when self-renewal ends; 0: end it now */
} LeaseEvent;

typedef struct {
    gboolean ask; /* send `question` to all other nodes */
    LeaseMessage question;
    gboolean reply; /* send `answer` to node `to` */
    guint to;
    LeaseMessage answer;
    gint64 feed;  /* feed the watchdog, with this timeout from now; 0: do not feed */
    gboolean end; /* kill the guests' processes; report LEASE_ENDED when none is left */
} LeaseActions;

/* The HA lease state that alone.h uses to decide if this node may renew its lease by itself. */
typedef struct {
    gboolean is_settled;    /* no lease is held, or a majority of current voters renewed it */
    gboolean is_paired;     /* two-node cluster, and both nodes' lease states are settled */
    gboolean is_unanswered; /* the pair's other node has been silent for LEASE_SILENCE */
    gboolean is_sole;
    gint64 hold;
    gint64 time; /* the current or the next lease duration, whichever is longer */
} LeaseStatus;

/* Initializes the lease state when the keeper process starts. `before` must be at least the
 * lease_max_duration() of the previous keeper process, even across a power loss. */
void lease_init(Lease *lease, const LeaseVoters *voters, guint64 run, const LeaseTimes *times,
                gint64 before, gint64 now);
/* Restores this node's HA lease, with its start and duration, after the lease daemon (the
 * keeper) restarted while guests were running here. */
void lease_resume_on_keeper_restart(Lease *lease, guint session, gint64 begin, gint64 time);
/* Sets the times for future requests. The current lease is unchanged. */
void lease_set_durations(Lease *lease, const LeaseTimes *times, gint64 now);
/* Returns the longest lease that this voter renews, or that it granted and a node may still
 * hold. */
gint64 lease_max_duration(const Lease *lease, gint64 now);
/* Replaces the voter list. previous_indexes[i] is the i-th node's previous index, or -1. */
void lease_set_voters(Lease *lease, const LeaseVoters *voters, const int *previous_indexes,
                      gint64 now);

void lease_handle_event(Lease *lease, const LeaseEvent *event, LeaseActions *actions);
/* Returns when the next LEASE_TICK is due, or G_MAXINT64 if none is until another event. */
gint64 lease_next_wakeup(const Lease *lease);

gboolean lease_is_held(const Lease *lease, gint64 now);
LeaseStatus lease_get_ha_status(const Lease *lease, gint64 now);
/* Returns TRUE if no change is imminent: all watched nodes renew their leases here, and this
 * node has a lease or needs none. */
gboolean lease_is_in_steady_state(const Lease *lease, gint64 now);
/* Returns the latest known time at which the node certainly held no lease, or 0 if none is
 * known. None of the guests that the node had until then still runs there. */
gint64 lease_node_fenced_time(const Lease *lease, guint node);
