/* doctor/problem - makes the records of a node's list of problems. Pure.
 *
 * A problem is a ProblemItem of the method problem.list: a finding (doctor.h) with a key and a
 * start. Each alarm is one problem, even where the doctor shows several as one finding.
 *
 * facts are as in doctor.h. Only "name" is required; other sources add causes. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* The check of a failed task, and the seconds for which it is listed. */
#define PROBLEM_FAILED_TASK  "task"
#define PROBLEM_TASK_SECONDS (3 * 86400)

/* Both return a new problem. alarm: an AlarmItem. since: seconds since 1970. */
json_t *problem_from_alarm(const json_t *facts, const json_t *alarm);
json_t *problem_from_finding(const json_t *facts, const json_t *finding, gint64 since);
/* Returns a new problem for a failed TaskItem. Returns NULL if the task is too old, or if
 * another problem reports such failures. */
json_t *problem_from_task(const json_t *task, gint64 now);
/* Whether an alarm, such as that of its schedule, stands for the failure of this TaskItem. */
gboolean problem_task_has_alarm(const json_t *task);

/* Adds the cause, details and remedy that a problem lacks. */
void problem_complete(json_t *problem);

/* Whether the key is among the space-separated patterns; one that ends in / is a prefix. */
gboolean problem_key_matches(const char *key, const char *patterns);
