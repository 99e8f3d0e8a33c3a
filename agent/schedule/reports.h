/* schedule/reports - the alarms and notifications of a schedule.
 *
 * One cause is sent once for the cluster, however often the schedule runs. "notify": "always"
 * and "mailto" ask for each run. To tell a new cause from a known one, a run's record has:
 *
 *    "failure"  {"digest": S, "guests": [ID], "task": ID, "error": S, "remedy": METHOD}: the
 *               last failure, until a run succeeds or it is made up
 *    "warned"   [DIGEST]: the warnings of the last run that succeeded */
#pragma once

#include "agent/local/task_info.h"
#include "agent/notify/outbox.h"
#include "agent/schedule/schedules.h"
#include "backend/doctor/kinds.h"

/* All members are borrowed. */
typedef struct {
    Agent *agent;
    const char *name;
    const ScheduleDocument *document;
    json_t *run; /* the record of this node's last run, or NULL */
} ScheduleReport;

/* Reports "the schedule NAME ..." as an error. alarm: the one to raise, or PROBLEM_NONE. */
void schedule_report_error(ScheduleReport report, ProblemType alarm, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
void schedule_report_clear(ScheduleReport report, ProblemType alarm);

/* Records and reports the run's "error". task is NULL if none began. is_common: all nodes work
 * on the same data. */
void schedule_report_failure(ScheduleReport report, const TaskInfo *task, gboolean is_common);
/* Records and reports that the run was skipped for its author. review.h has the alarm.
 */
void schedule_report_skip(ScheduleReport report, const char *reason);
/* Raises the alarm of a failure from before the agent's start, if there is one. */
void schedule_report_recall(ScheduleReport report);

/* Records the run's warnings. Returns NULL, or new ones for schedule_report_warnings(). */
json_t *schedule_report_success(ScheduleReport report, const TaskInfo *task);
/* Sends them, unless another node was first. Call it when the run has been stored as
 * `revision`; 0 if that failed. */
void schedule_report_warnings(ScheduleReport report, const json_t *warnings, guint64 revision);

/* Pings the schedule's monitoring URL only if its run succeeded on all nodes: one node's
 * success must not hide that another failed or is down. runs: the last of each node. */
void schedule_report_ping(ScheduleReport report, const json_t *runs);

/* Copies what has been reported into the record of the next run. */
void schedule_report_carry_over(ScheduleReport report, json_t *next);
