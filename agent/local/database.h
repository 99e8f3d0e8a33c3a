/* local/database - the node-local database: tasks, audit log, events, unreachable nodes,
 * and this node's part of each guest's history.
 *
 * An unreplicated SQLite file (local.db) on top of cluster/database, with the same rules:
 * nothing blocks, callbacks run in the main context, an acknowledged write is on disk, and
 * WIRE_ERROR_STORAGE includes a remedy. local_db_delete_old_records() limits the rows by age
 * and by count. */
#pragma once

#include "agent/local/task_info.h"
#include "backend/store/database.h"

#define LOCAL_TASK_DAYS  30 /* default; configurable */
#define LOCAL_TASK_ROWS  10000
#define LOCAL_AUDIT_DAYS 365
/* These two limits apply per user and role, so no user can evict another's audit entries. */
#define LOCAL_AUDIT_ROWS   100000
#define LOCAL_REFUSAL_ROWS 10000
#define LOCAL_EVENT_DAYS   90
#define LOCAL_EVENT_ROWS   10000
#define LOCAL_LIST_MAX     10000      /* rows in one answer */
#define LOCAL_TEXT_MAX     (64 << 10) /* bytes per text; longer ones are truncated */

/* The first applies per guest and kind of entry, so that nightly backups evict no change. */
#define LOCAL_HISTORY_KIND_ROWS 200
#define LOCAL_HISTORY_ROWS      100000
/* The kind of the entries that file the parts of actions under a user, and how many are kept.
 */
#define LOCAL_HISTORY_PART      "part"
#define LOCAL_HISTORY_PART_ROWS 5000
/* Starts and stops, which a guest in a loop makes without end. */
#define LOCAL_HISTORY_POWER "power"

typedef struct Local Local;

/* Schema migrations (see DatabaseSettings). Never edit one that has been released. */
extern const char *const local_migrations[];

Local *local_database_open(const char *path, DatabaseHealthChanged changed, gpointer user);
gboolean local_database_close(Local *local); /* like database_close() */
/* Returns why the database is not writable, or NULL. */
const GError *local_database_get_error(const Local *local);

/* Inserts or updates a task's record. done may be NULL. */
void local_task_save(Local *local, const TaskInfo *info, DatabaseDone done, gpointer user);

/* tasks: an array of TaskInfo, borrowed; NULL if error is set. */
typedef void (*LocalTasks)(GPtrArray *tasks, const GError *error, gpointer user);
/* Loads all tasks that have not ended or await recovery, and the newest others up to limit;
 * oldest first. */
void local_task_load_open_and_recent(Local *local, guint limit, LocalTasks done, gpointer user);
/* Lists the tasks older than the task ID `before` (NULL: all tasks), newest first, without dry
 * runs. */
void local_task_list(Local *local, const char *before, guint limit, LocalTasks done,
                     gpointer user);
void local_task_find(Local *local, const char *id, LocalTasks done, gpointer user);

typedef struct {
    const Caller *caller;
    gboolean refused;
    const char *method;
    const char *object;   /* or NULL */
    const json_t *params; /* the method's parameters, with secrets already removed */
    const char *result;   /* "ok", the task's identifier, or the error */
} LocalAudit;
void local_audit_add(Local *local, const LocalAudit *audit, DatabaseDone done, gpointer user);

typedef struct {
    const char *severity; /* info, warning or error */
    const char *object;   /* or NULL */
    const char *text;
    const char *who;        /* or NULL */
    const char *code;       /* backend/wire/event_codes.h, or NULL */
    const json_t *quote;    /* backend/wire/quote.h, or NULL */
    const char *task;       /* or NULL */
    const json_t *storages; /* with task: an array of names, or NULL */
} LocalEvent;
void local_event_add(Local *local, const LocalEvent *event, DatabaseDone done, gpointer user);

/* rows: a JSON array, newest first, borrowed; NULL with an error. An audit row
 * has id, time, who, uid, token, method, object, params, result; an event id, time
 * and the members of LocalEvent. The ids sort by time. before: an id, or NULL. */
typedef void (*LocalRowsCallback)(json_t *rows, const GError *error, gpointer user);
void local_audit_list(Local *local, const char *before, guint limit, LocalRowsCallback done,
                      gpointer user);
void local_event_list(Local *local, const char *before, guint limit, LocalRowsCallback done,
                      gpointer user);

/* A guest's history: see agent/guest/timeline/record.h. The rows are the entries as they were
 * added. Listing with a NULL kind returns all kinds; LOCAL_HISTORY_POWER then fills at most
 * half of the limit, and its entries with `is_covered` are left out. */
void local_history_add(Local *local, const char *identity, const char *kind,
                       const json_t *entry);
void local_history_list(Local *local, const char *identity, const char *kind, guint limit,
                        LocalRowsCallback done, gpointer user);
/* since: identity -> a time. Lists these guests' changes from then on, with the `identity`. */
void local_history_list_changes_since(Local *local, const json_t *since, LocalRowsCallback done,
                                      gpointer user);
/* Lists all guests' changes of pool, oldest first. Each entry also has the `identity`. */
void local_history_list_pool_changes(Local *local, LocalRowsCallback done, gpointer user);

/* Replaces the list of unreachable cluster nodes with {name: seconds since 1970} (stolen).
 * local_db_list_lost_nodes() returns them as rows with `node` and `since`. */
void local_db_save_lost_nodes(Local *local, json_t *nodes);
void local_db_list_lost_nodes(Local *local, LocalRowsCallback done, gpointer user);

/* Deletes rows beyond the age and count limits above. Keeps tasks that have not ended or await
 * recovery. */
void local_db_delete_old_records(Local *local, guint task_days, DatabaseDone done,
                                 gpointer user);
/* Receives the IDs of all tasks in the database. */
typedef void (*LocalIdsCallback)(GHashTable *ids, const GError *error, gpointer user);
void local_task_list_ids(Local *local, LocalIdsCallback done, gpointer user);
