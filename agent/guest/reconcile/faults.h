/* reconcile/faults - rules that can be taken out, which the simulator must then miss.
 *
 * Compiled in only with -DRECONCILE_MUTANTS. The first three are faults of release 0.4.0. */
#pragma once

typedef enum {
    RECONCILE_FAULT_NONE,
    RECONCILE_FAULT_PATH_ONLY,     /* a new container inherits from the one that had its path */
    RECONCILE_FAULT_NO_MOVES,      /* a container that is renamed by hand is a new guest */
    RECONCILE_FAULT_NEVER_MISSING, /* a destroyed guest stays listed, and blocks its name */
    RECONCILE_FAULT_NO_SURVEY,     /* reports are believed in the order of their arrival */
    RECONCILE_FAULT_SHARED_UUID,   /* a UUID counts even if copies have it too */
    RECONCILE_FAULT_STALE_STORE,   /* new guests are stored before the store has caught up */
    RECONCILE_FAULT_NEVER_REMOVES, /* stale definitions stay */
    RECONCILE_FAULT_EARLY_REMOVAL, /* they are removed before the store has caught up */
    RECONCILE_FAULT_ANY_NAMESAKE,  /* a new container at an HA guest's path passes for one */
    RECONCILE_FAULT_ANY_ORIGINAL,  /* so does an original that has data of its own */
    RECONCILE_FAULT_NEVER_TAKES,   /* only a task makes an HA guest this node's */
    RECONCILE_FAULT_NEVER_UNMARKS, /* a takeover's mark outlives its original */
} ReconcileFault;

#ifdef RECONCILE_MUTANTS
extern ReconcileFault reconcile_fault;
#define reconcile_has_fault(fault) (reconcile_fault == (fault))
#else
#define reconcile_has_fault(fault) 0
#endif
