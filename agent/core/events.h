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

/* quote (backend/wire/quote.h), object and who may be NULL. */
#define event_log_add(log, ...)           event_log_add_with_code(log, EVENT_CODE_OTHER, __VA_ARGS__)
#define event_log_add_with_code(log, ...) event_log_add_full(log, NULL, __VA_ARGS__)
void event_log_add_full(EventLog *log, const json_t *quote, const char *code,
                        EventSeverity severity, const char *object, const char *who,
                        const char *format, ...) G_GNUC_PRINTF(7, 8);
