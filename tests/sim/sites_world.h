/* sim/sites_world - two sites, the store between them, and one guest.
 *
 * The rule is the real one (backend/site/ownership.h). The agent around it is a model, whose
 * functions are named after those in agent/site/: sites_ledger.c has ledger.c, link.c and
 * chores.c, and sites_tasks.c has the tasks, their plans and their steps. Change them together.
 *
 * A site is one cluster store, whose transactions are atomic and durable. Left out: damaged
 * backups, a cluster store that goes back, and two guests that have one UUID from the start. */
#pragma once

#include "backend/site/ownership.h"
#include "tests/sim/random.h"

enum { TASKS = 3, BACKUPS_MAX = 512, GENERATIONS_MAX = 64, WRITES_MAX = 64 };
enum { CLOCK_SKEW = 300, DAY = 86400 };

/* The broken promises. */
#define TWICE      "the guest runs twice"
#define LOST       "a handover has lost a write"
#define UNNOTICED  "a recovery has crossed a handover, and lacks its writes unnoticed"
#define SUPERSEDED "a backup of a superseded generation is restored"
#define REVIVED    "a deleted guest is revived"
#define UNGATED    "a returning site starts what the other has taken over"
#define CONFLICT   "both sites own one generation"
#define STUCK      "the guest is stuck"
#define LEFT_OFF   "the guest is left off"
#define STARTED    "a stopped guest is started"

/* Each takes one precaution out of the model. */
typedef enum {
    FAULT_NONE,
    FAULT_NO_HOLD,        /* a leaving guest can be started, and is given away even so */
    FAULT_EARLY_START,    /* a site takes an offer for the gift */
    FAULT_TAKE_BACK,      /* a gift is undone if its record may not have been written */
    FAULT_NO_GATE,        /* autostart does not wait for the other site's record */
    FAULT_NO_PAUSE,       /* an original keeps running */
    FAULT_BY_DATE,        /* the record with the latest date counts */
    FAULT_ANY_SERIAL,     /* a slow reading replaces a later one */
    FAULT_ANY_GENERATION, /* a recovery takes the newest backup */
    FAULT_NO_TOMBSTONE,   /* a recovery ignores that the guest is gone */
    FAULT_NO_WITHDRAWAL,  /* nobody notices that a task has died */
    FAULT_OLD_PLAN,       /* a step does not check that its plan still holds */
    FAULT_NEWEST_GIFT,    /* a recovery of a given guest chooses its backup by date */
    FAULT_LATE_RESTORE,   /* a generation begins while a restore for an earlier one runs */
    FAULT_NO_START,       /* nobody starts a guest whose task dies just after its arrival */
    FAULT_OLD_RUNS,       /* a recovery takes `runs` from an earlier generation */
    FAULT_UNPUBLISHED,    /* a recovery goes on with a claim that the store has refused */
    FAULT_BOOT_RUNS,      /* a guest that awaits its autostart counts as stopped */
} Fault;

typedef guint64 Writes; /* a bit for each one that a disk has */

typedef struct {
    int site;
    gint64 generation, time;
    Writes writes;
    guint64 begins; /* for the checks: a bit for each generation that began with it */
} Backup;

/* With the guest's entry. Backups and tasks are numbered from 1. */
typedef struct {
    gint64 serial, time;
    SiteClaim claim;
    int backup, task;
    bool runs, seized, has_target;
    gint64 deleted_in; /* for the checks: the generation in which the writer deleted it */
} Record;

typedef enum {
    MARK_NONE,
    MARK_PROTECTED,
    MARK_LEAVING,
    MARK_ORIGINAL,
    MARK_ARRIVING
} MarkState;

typedef struct {
    MarkState state;
    gint64 generation;
    int files;
    bool restart;
} Mark;

typedef enum { STOPPED, RUNNING, PAUSED } Power;

typedef struct {
    int files; /* changes with each restore; 0: there is no such guest */
    Power power;
    Writes writes;
    Mark mark;
    bool autostart, is_due_at_boot, is_excepted;
} Copy;

/* A row of a plan. generation: the one that the guest will have here. due: it has that now. */
typedef struct {
    gint64 generation;
    int backup;
    bool due, revives, runs, is_over, has_arrived, is_blocked, has_other_guest;
} Row;

typedef struct Site Site;
typedef struct Task Task;

/* Sets task->next, to NULL at the end. */
typedef void (*Stage)(Site *site, Task *task);

struct Task {
    Stage next, on_failure;
    int id, backup;
    gint64 offer;
    bool is_handover, is_receiver, is_halted, was_running, originals, force, is_named;
    gint64 serial; /* of the record with a recovery's claim */
    Row row;
};

/* It is a task of its own, and may outlive the one that began it. */
typedef struct {
    int backup; /* 0: none is running */
    bool is_live;
} Restore;

typedef enum { LINK_IDLE, LINK_HAS_READ, LINK_WRITES } LinkStage;

struct Site {
    struct World *world;
    Site *partner;
    int index;
    gint64 clock_error;
    bool is_down, is_cut_off, is_informed;

    Record own, other; /* in the cluster's store */
    Record stored;     /* `own` as of the last transaction */
    Copy copy;
    Task tasks[TASKS];
    Restore restore;

    LinkStage link;
    Record reading, writing;
    Record slow_reading; /* of another node */
    Record late_write;   /* that has timed out, and may yet arrive */
    Record published;    /* the current one in the shared store */

    /* For the checks. */
    gint64 recovered_in;  /* the last generation that a recovery without force went on with */
    gint64 taken_at_boot; /* the partner's recovered_in then, or the generation in its record */
};

typedef struct {
    guint64 handovers, recoveries, crossings;
} Counts;

typedef struct World {
    Random random;
    Fault fault;
    bool is_traced;
    guint mishaps; /* a call fails once in so many times; 0: never */
    bool is_full;  /* the shared store can be read, but refuses every write */
    gint64 now;
    int last_id;
    Site sites[2];
    Backup *backups;
    int backup_count;

    /* For the checks. */
    const char *failure;
    Counts *counts;
    int write_count;
    Writes written; /* what the running copy must have */
    Writes given[GENERATIONS_MAX];
    bool is_forced;  /* there was a recovery, and the sites have not agreed since */
    bool is_deleted; /* by its owner */
    bool should_run;
    bool may_be_either; /* a person has had a hand in whether it runs, or was told of a failure
                         */
} World;

/* ---- sites.c ---- */

G_GNUC_PRINTF(2, 3) void site_trace(const Site *site, const char *format, ...);
void world_fail(World *world, const char *promise);
gboolean world_has_mishap(World *world);

/* ---- sites_ledger.c ---- */

gboolean ledger_advance(Site *site, SiteStep step);
void ledger_end_task(Site *site);
/* Ends a transaction. */
void ledger_settle(Site *site);

gboolean copy_has_arrived(const Site *site);
/* Starts or resumes it, as a request does. Returns FALSE if it is held. */
gboolean copy_start(Site *site);
/* Returns the backup, or 0. */
int copy_back_up(Site *site);

void link_advance(Site *site);
void link_finish_late_calls(Site *site);
void chores_run(Site *site);

/* ---- sites_tasks.c ---- */

void task_begin_handover(Site *site);
void task_begin_recovery(Site *site, gboolean originals, gboolean force, gboolean is_named);
/* Begins site.receive if that has something to do. */
void monitor_receive(Site *site);
void task_advance(Site *site, Task *task);
void restore_finish(Site *site);
/* Whether a task or a restore runs. */
gboolean site_is_busy(const Site *site);
