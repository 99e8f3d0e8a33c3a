/* core/alarms - the node's one list of problems (backend/doctor/problem.h).
 *
 * A problem is an alarm, which a module raises and clears itself, or a fault that a periodic
 * check has found (agent/doctor/monitor.h). Notifications and metrics read the whole list.
 * doctor.check and cluster.status put what they find into it before they answer. A problem is
 * "held" if it is listed, but is not, or not yet, this node's to send.
 *
 * An alarm is also an inventory object while it lasts. Raising it logs an event with its text,
 * and clearing it logs "over: " with the same text. Threshold alarms use hysteresis, so that
 * they do not flap. */
#pragma once

#include "agent/agent.h"
#include "agent/core/events.h"
#include "backend/doctor/kinds.h"

#include <jansson.h>

typedef struct AlarmTable AlarmTable;

/* All members are borrowed. */
typedef struct {
    ProblemType type;
    const char *subject; /* what the * of the kind's key stands for; NULL if it has none */
    EventSeverity severity;
    const char *object; /* what is affected */
    const char *text;
    const json_t *quote; /* of the guest `object` (backend/wire/quote.h), or NULL */
    /* From REMEDY() of backend/wire/remedy.h. NULL: that of its kind. */
    const json_t *remedy;
    /* If each guest has this fault for a reason of its own: their IDs, as an array. One that
     * joins them is news. NULL if there is one cause. */
    const json_t *guests;
    gboolean logged_elsewhere; /* log no events, since others log its start and end */
    /* These may be NULL. Its kind has the default cause. */
    const char *cause;     /* a few words */
    const char *details;   /* by default the text */
    const json_t *affects; /* the IDs of the guests that it harms; by default `guests` */
    const char *task;      /* the failed task whose log tells more */
} Problem;

/* What backend/doctor knows about problems; the core includes only its table of kinds. */
typedef struct {
    json_t *(*describe_alarm)(const json_t *facts, const json_t *alarm);
    json_t *(*find_acceptance)(const json_t *problem, const json_t *accepted);
} ProblemRules;

AlarmTable *alarms_new(Agent *agent, ProblemRules rules);
void alarms_free(AlarmTable *alarms);

/* Raises an alarm, or updates the active one with that type and subject. */
void alarms_raise_problem(AlarmTable *alarms, const Problem *problem);
/* A short form, which formats the text. */
void alarms_raise(AlarmTable *alarms, EventSeverity severity, ProblemType type,
                  const char *subject, const char *object, const char *format, ...)
    G_GNUC_PRINTF(6, 7);
void alarms_clear(AlarmTable *alarms, ProblemType type, const char *subject);
gboolean alarms_is_raised(const AlarmTable *alarms, ProblemType type, const char *subject);

/* All that one survey has found. */
typedef struct AlarmList AlarmList;

AlarmList *alarm_list_new(void);
void alarm_list_add_problem(AlarmList *list, const Problem *problem); /* copies it */
void alarm_list_add(AlarmList *list, EventSeverity severity, ProblemType type,
                    const char *subject, const char *object, const char *format, ...)
    G_GNUC_PRINTF(6, 7);
/* Leaves an alarm as it is, since the survey could not tell. Without a subject, that is each
 * alarm of the type; with PROBLEM_NONE, each of the owner. */
void alarm_list_keep(AlarmList *list, ProblemType type, const char *subject);
/* Raises the alarms of the list, which it frees, and clears the others that this owner's
 * earlier lists have raised. owner is only compared. */
void alarms_replace(AlarmTable *alarms, gconstpointer owner, AlarmList *list);

/* Holds an active alarm, or ends that. key: from problem_format_key(). */
void alarms_hold(AlarmTable *alarms, const char *key, gboolean held);
/* Returns when the alarm was raised or a guest last joined it, in seconds since 1970; or 0. */
gint64 alarms_get_news_time(const AlarmTable *alarms, const char *key);

/* Replaces the cluster's problems that are no alarms here. They are listed as held. unraised: a
 * borrowed array of objects with an alarm's id, severity, object and text. */
void alarms_set_unraised(AlarmTable *alarms, const json_t *unraised);

/* The monitor that calls alarms_set_checked(); NULL until the store is read. */
struct DoctorMonitor *alarms_get_checker(const AlarmTable *alarms);
void alarms_set_checker(AlarmTable *alarms, struct DoctorMonitor *checker);

/* Replaces the problems that the periodic checks have found, an array. facts: those of the
 * checks, which also explain alarms. Both are borrowed. */
void alarms_set_checked(AlarmTable *alarms, const json_t *facts, const json_t *problems);
/* Replaces the acceptances, an array as in doctor.accepted, which is stolen. */
void alarms_set_accepted(AlarmTable *alarms, json_t *accepted);
/* Returns a new reference to the array of all problems. Do not change it. */
json_t *alarms_list_problems(AlarmTable *alarms);
/* Makes consoles read the list again. They notice changes of alarms and tasks themselves. */
void alarms_announce_change(AlarmTable *alarms);

/* Raises or clears the usage alarm of a file system or pool. total is 0 if unknown. */
void alarms_check_space(AlarmTable *alarms, const char *name, guint64 used, guint64 total);
