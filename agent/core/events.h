/* core/events - this node's event log: guests added, removed or changing state, unresponsive
 * drivers, failed tasks, user actions.
 *
 * The newest EVENTS_SHOWN events are inventory objects, so that consoles receive them live; the
 * local database keeps more, for event.list. */
#pragma once

#include "agent/agent.h"
#include "backend/wire/event_codes.h"

#include <jansson.h>

#define EVENTS_SHOWN 200

typedef struct EventLog EventLog;
typedef enum { EVENT_INFO, EVENT_WARNING, EVENT_ERROR } EventSeverity;

EventLog *event_log_new(Agent *agent);
void event_log_free(EventLog *log);

/* Loads the events of earlier agent runs. Call it after the local database is open and before
 * adding any event. */
void event_log_load(EventLog *log);

/* Sets the one callback, or NULL, for warnings and errors that no user's task has caused.
 * object and quote may be NULL. */
typedef void (*EventFault)(const char *object, const char *text, const json_t *quote,
                           gpointer user);
void event_log_watch_faults(EventLog *log, EventFault on_fault, gpointer user);

/* All but the code may be NULL. */
typedef struct {
    const char *code;       /* backend/wire/event_codes.h */
    const json_t *quote;    /* backend/wire/quote.h */
    const char *task;       /* the task whose end the event reports */
    const json_t *storages; /* with task: an array of the storages that it names */
} EventDetails;

/* object and who may be NULL. */
#define event_log_add(log, ...)                                                                \
    event_log_add_full(log, &(EventDetails){EVENT_CODE_OTHER}, __VA_ARGS__)
void event_log_add_full(EventLog *log, const EventDetails *details, EventSeverity severity,
                        const char *object, const char *who, const char *format, ...)
    G_GNUC_PRINTF(6, 7);
