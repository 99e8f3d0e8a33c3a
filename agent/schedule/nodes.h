/* schedule/nodes - where a schedule runs: on one node, on all, on any, or wherever its guest
 * is. */
#pragma once

#include "agent/schedule/schedules.h"

#define SCHEDULE_ANY_NODE "any"

/* Whether the schedule runs once per cluster: see claims.h. */
gboolean schedule_runs_on_any_node(const ScheduleDocument *schedule);

/* Returns the guest on whose node the schedule runs; NULL if it runs on one node or on all. */
const char *schedule_followed_guest(const ScheduleDocument *schedule);

/* Returns the schedule's nodes as new strings; none if it runs on any node, or wherever its
 * guest is. */
GPtrArray *schedule_list_nodes(const Agent *agent, const ScheduleDocument *schedule);

gboolean schedule_runs_on_this_node(const Agent *agent, const ScheduleDocument *schedule);

/* Returns when the schedule's guest on this node was created, in seconds since 1970, or 0. What
 * was due or requested before that was meant for another guest. */
double schedule_guest_creation_time(const Agent *agent, const ScheduleDocument *schedule);

/* Returns a message fragment (g_free) naming the other nodes that have not started the run that
 * was due then, or NULL if there are none. runs: the last of each node. */
char *schedule_describe_overdue_nodes(const Agent *agent, const ScheduleDocument *schedule,
                                      const json_t *runs, gint64 due);
