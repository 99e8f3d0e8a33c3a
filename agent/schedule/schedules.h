/* schedule/schedules - methods that the clock calls, on the node concerned.
 *
 * Documents of the cluster:
 *
 *   schedule/NAME       {"when": "mon..fri 02:30", "typed": S, "method": "backup.all",
 *                        "params": {...}, "node": N, "off": true, "owner": "anna", "since": T,
 *                        "asked": T, "notify": "always", "ping": URL, "grace": SECONDS}
 *   schedule/NAME/NODE  {"began": T, "ended": T, "due": T, "task": ID, "state": "running",
 *                        "error": S, "asked": T}: how the last run on that node went
 *
 * `when` is in systemd's spelling, which every version reads. `typed` is what the user wrote;
 * it is shown while it still means `when`. `due` is 0 or absent for a run that was asked for.
 *
 * Who runs it: the node that `node` names; without one the node that has the guest of the
 * parameter "guest"; without such a parameter each node of the cluster.
 *
 * A run that was missed, because the node was off, is made up for once, at once. Times count
 * from the last run, or from `since`, when the schedule was made, changed or switched on. While
 * the last run of a schedule goes on no other one begins. `asked` is when somebody wanted a run
 * at once, in microseconds: a node whose last run heard of an earlier one begins another.
 *
 * The method is called as people call it, by "schedule NAME": with the same checks, and in the
 * same audit. Only methods that start tasks can be scheduled. A run that failed is an alarm
 * until the next one ends well. Without a majority runs go on; how they went is written later.
 *
 * Silence means health. People are notified of each run that fails, is cancelled, ends with
 * warnings, is skipped because the last one goes on, makes no progress for `grace`, or is
 * overdue. The node concerned says so; of runs that another node or no node has begun, the
 * node that leads the store does. The monitor is pinged by the node whose run is the last of
 * all to end well.
 */
#pragma once

#include "agent/agent.h"
#include "agent/rpc/request.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/wire/struct.h"

#define SCHEDULE_NAME_MAX 64

/* What a schedule knows of the parameters of its method. */
#define SCHEDULED_PARAMS(X) X(STRING, guest)
WIRE_STRUCT(ScheduledParams, scheduled_params, SCHEDULED_PARAMS)

typedef struct ScheduleTable ScheduleTable;

/* The store must be loaded. */
ScheduleTable *schedule_table_new(Agent *agent);
void schedule_table_free(ScheduleTable *table);

/* Rows of all schedules, or of one method, in the order of their names: a new array of {name,
 * when, method, params, node, enabled, owner, next, last, state, error, notify, grace, pings}.
 */
json_t *schedule_table_list(const ScheduleTable *table, const char *method);

/* ---- for the methods that change them: their parameters are named as schedule.set's ---- */

/* Checks the parameter "when" of the request, if it has one, has build make the change, and
 * answers. build's user is the request. */
void schedule_change(Request *request, DocumentBuild build);
/* A new schedule of the request's name, when, node and enabled. params are borrowed. */
StoreTransaction *schedule_build_new(const Request *request, const char *method,
                                     const json_t *params, GError **error);
/* The same changes to the one that is there. params are merged into its own; an empty text or
 * list, and 0, take a parameter back. method: the one that it must have, or NULL. */
StoreTransaction *schedule_build_change(const Request *request, const char *method,
                                        const json_t *params, GError **error);
/* Answers with rows of schedule_table_list(), which the answer holds. The table learns the next
 * time of a new schedule a moment later; for such a row it is worked out first. Takes the
 * answer. */
void schedule_answer(Request *request, json_t *answer, json_t *rows);
