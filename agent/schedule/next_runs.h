/* schedule/next_runs - puts the times of future runs into replies. A worker computes them. */
#pragma once

#include "agent/rpc/request.h"

/* Adds the next three runs of a calendar event to the request's reply, as "next_runs" and as a
 * remark, and passes the request on to then(). Fails it instead if the event is new, and is
 * invalid or never occurs again. is_quiet: only check it. */
void schedule_note_next_runs(Request *request, const char *event, gboolean is_new,
                             gboolean is_quiet, RequestHandler then);

/* Replies with answer, which contains rows from schedule_table_to_json(). First computes the
 * next run time of any new schedule that still lacks one in the table. Takes ownership of
 * answer. */
void schedule_reply_with_next_run_times(Request *request, json_t *answer, json_t *rows);
