/* schedule/review - the problems that a schedule has before it runs: a time that was misread
 * (times.h), and an author who has lost the right to it (author.h). */
#pragma once

#include "agent/schedule/author.h"
#include "agent/schedule/reports.h"

/* Raises or clears the alarm about its time. */
void schedule_review_times(ScheduleReport report);

/* Raises or clears the alarm about its author, possibly later. Only nodes that run the schedule
 * have it: a user's rights can differ from node to node. */
void schedule_review_author(ScheduleReport report, const ScheduleAuthority *authority);

/* Raises the alarm about its author. reason: what the author lacks. */
void schedule_review_raise_orphaned(ScheduleReport report, const char *reason);

/* Clears both alarms, for a schedule that is gone. */
void schedule_review_clear(ScheduleReport report);
