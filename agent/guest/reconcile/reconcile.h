/* reconcile/reconcile - the one function that says which guest is which.
 *
 * It compares what the drivers see, the stored records and the running tasks as they are now,
 * whatever the order of the events that led there, and returns what to do. It is pure, and
 * tests/sim/guests.c runs it. Its cost grows with this node's guests, not with the cluster's.
 *
 *    review.c     compares each claim with its record: whose is the number?
 *    match.c      pairs the reports with the claims: who is that guest?
 *    failover.c   follows HA and recoveries: what has come here, and what was left behind?
 *    reconcile.c  numbers new guests, judges absent ones, and lists the actions
 *
 * A driver reports one container at a time, so a rename can look like a copy, and a swap like
 * two replacements. Whatever depends on other containers therefore waits for a survey. */
#pragma once

#include "agent/guest/reconcile/ledger.h"

typedef enum {
    GUEST_WORK_NONE,
    GUEST_WORK_OTHER,     /* a task has the guest, and does not write its definition */
    GUEST_WORK_REDEFINES, /* it may change the UUID or the root, but not the directory */
    GUEST_WORK_BRINGS,    /* it defines the guest on this node: a migration or a takeover */
} GuestWork;

/* Where HA has a guest. */
typedef enum {
    GUEST_UNASSIGNED, /* it is not under HA */
    GUEST_ASSIGNED_HERE,
    GUEST_ASSIGNED_MOVING, /* it migrates from or to this node */
    GUEST_ASSIGNED_ELSEWHERE,
} GuestAssignment;

/* Facts that are too costly to gather for every guest. These functions only read. */
typedef struct {
    GuestWork (*get_work)(const GuestEntry *guest, gpointer user);
    /* Whether the driver answers, and has listed all its guests. */
    gboolean (*is_listed)(GuestKind kind, gpointer user);
    /* Whether this free number is retired or referred to, so that no guest gets it by chance.
     */
    gboolean (*is_reserved)(int number, gpointer user);
    gboolean (*is_replicated)(int number, gpointer user);
    GuestAssignment (*get_assignment)(int number, gpointer user);
    /* FALSE while the last report may be out of date, and briefly after a failed removal. */
    gboolean (*is_steady)(const char *native, gpointer user);
    /* Whether this machine wrote the guest's record, when it had the name `node`. */
    gboolean (*was_this_node)(const GuestEntry *guest, const char *node, gpointer user);
    gboolean (*has_definition)(int number, gpointer user);
    /* Of the stored definition: its hash or 0, and its GuestTraits (new) or NULL. */
    guint64 (*hash_definition)(int number, gpointer user);
    json_t *(*parse_traits)(const GuestEntry *guest, gpointer user);
} GuestQuestions;

typedef struct {
    const GuestLedger *ledger;
    const GuestQuestions *ask;
    gpointer user;
    const char *seed;         /* of new identities; never the same twice */
    gboolean has_all_records; /* without this, the lack of a record proves nothing */
    gboolean is_current;      /* the store has a majority, and has caught up with it */
    gboolean is_joining;      /* a cluster's records have taken the place of this node's */
    gboolean is_surveying;    /* a survey is under way */
    gboolean is_surveyed;     /* a survey has just ended: the reports are of one moment */
} GuestFacts;

/* In the order in which they are returned. */
typedef enum {
    RECONCILE_DROP,       /* forget the claim of `number` */
    RECONCILE_CLAIM,      /* remember `claim` */
    RECONCILE_DELETE,     /* delete the records of `claim`, unless they have changed */
    RECONCILE_WRITE,      /* store `claim`, unless its record has changed */
    RECONCILE_UNLIST,     /* what is at `native` is no longer the guest `number` */
    RECONCILE_RENUMBER,   /* the guest at `native` now has `number` */
    RECONCILE_LIST,       /* the last report of `native` is of the guest `number` */
    RECONCILE_ADD,        /* likewise, and the guest is new */
    RECONCILE_REPLACED,   /* tell that another guest has taken the place of `claim` */
    RECONCILE_LATE_STATE, /* an earlier process has stored another state for `native` */
    RECONCILE_REMOVE,     /* remove `native`, a stale definition of the guest `number` */
    RECONCILE_RENAME,     /* give the original `number`, at `native`, the name in its mark */
    RECONCILE_UNMARK,     /* delete this node's mark from the successor `number` */
    RECONCILE_SURVEY,     /* have the containers surveyed */
} ReconcileVerb;

typedef struct {
    ReconcileVerb verb;
    int number;
    char *native;      /* or NULL */
    GuestClaim *claim; /* or NULL */
} ReconcileAction;

/* Returns a new array of ReconcileAction, which borrows nothing. It is empty if all agree. */
GArray *guest_reconcile(const GuestFacts *facts);
/* Notes the actions in the ledger. The caller then carries them out. */
void guest_reconcile_apply(GuestLedger *ledger, const GArray *actions);
/* Whether the original is only a stale definition, which goes as soon as it is at rest. */
gboolean guest_reconcile_will_remove_original(const GuestFacts *facts, const char *native);
