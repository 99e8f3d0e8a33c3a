/* schedule/summary - a schedule as lists show it, with one result for all nodes' runs. */
#pragma once

#include "agent/schedule/schedules.h"

typedef struct {
    const Agent *agent;
    const ScheduleDocument *document;
    const json_t *runs;    /* the last ScheduleRun of each node */
    gint64 awaited;        /* due time of a run that some node has not begun, or 0 */
    ScheduleReview review; /* may be NULL */
    const char *name;
    gint64 next; /* the time of its next run; 0: not known yet */
} ScheduleFacts;

/* Returns the schedule's row of schedule_table_to_json(), as a new object. */
json_t *schedule_summarize(const ScheduleFacts *facts);
