#include "agent/core/events.h"

#include "agent/core/inventory.h"
#include "agent/local/database.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/quote.h"

struct EventLog {
    Agent *agent;
    GQueue shown; /* IDs of the events published in the inventory, oldest first */
    gint64 last;  /* timestamp of the newest id, in microseconds; ids never decrease */
    EventFault on_fault;
    gpointer user;
};

EventLog *event_log_new(Agent *agent)
{
    EventLog *log = g_new0(EventLog, 1);
    log->agent = agent;
    return log;
}

void event_log_free(EventLog *log)
{
    if (!log)
        return;
    g_queue_clear_full(&log->shown, g_free);
    g_free(log);
}

static void on_events_loaded(json_t *rows, const GError *error, gpointer user)
{
    EventLog *log = user;
    /* Rows come newest first. Database ids sort before the ids that event_log_add() assigns. */
    JSON_EACH (row, rows) {
        if (g_queue_get_length(&log->shown) >= EVENTS_SHOWN)
            return;

        char *id = g_strdup(wire_get_string(row, "id", ""));
        json_t *fields = json_copy(row);
        json_object_del(fields, "id");
        wire_set_string(fields, "node", log->agent->node);

        inventory_update(log->agent->inventory, OBJECT_EVENT, id, fields);
        g_queue_push_head(&log->shown, id);
    }
}

void event_log_load(EventLog *log)
{
    local_event_list(log->agent->local, NULL, EVENTS_SHOWN, on_events_loaded, log);
}

void event_log_watch_faults(EventLog *log, EventFault on_fault, gpointer user)
{
    log->on_fault = on_fault;
    log->user = user;
}

/* A crash shortly after a task names that task's user, but is not its outcome. */
static gboolean is_fault(const char *code, EventSeverity severity, const char *who)
{
    if (severity == EVENT_ERROR)
        return !g_str_equal(code, EVENT_CODE_TASK_FAILED);
    return severity == EVENT_WARNING && !who;
}

void event_log_add_full(EventLog *log, const EventDetails *details, EventSeverity severity,
                        const char *object, const char *who, const char *format, ...)
{
    static const char *const severities[] = {"info", "warning", "error"};
    g_autofree char *written = TEXT_FROM_ARGUMENTS(format);
    g_autofree char *text = wire_text_hide_url_secrets(written);
    gint64 now = g_get_real_time();
    log->last = MAX(log->last + 1, now);
    const char *prefix = object ? object : "", *colon = *prefix ? ": " : "";
    if (severity == EVENT_INFO)
        g_info("%s%s%s", prefix, colon, text);
    else
        g_warning("%s%s%s", prefix, colon, text);
    local_event_add(log->agent->local,
                    &(LocalEvent){.severity = severities[severity],
                                  .object = object,
                                  .text = text,
                                  .who = who,
                                  .code = details->code,
                                  .quote = details->quote,
                                  .task = details->task,
                                  .storages = details->storages},
                    NULL, NULL);
    if (log->on_fault && is_fault(details->code, severity, who))
        log->on_fault(object, text, details->quote, log->user);

    char *id = g_strdup_printf("%016" G_GINT64_MODIFIER "x-%s", log->last, log->agent->node);
    inventory_update(log->agent->inventory, OBJECT_EVENT, id,
                     json_pack("{s:s,s:f,s:s,s:o,s:o,s:o,s:s,s:o*,s:s*,s:o*}", "node",
                               log->agent->node, "time", (double)now / G_USEC_PER_SEC,
                               "severity", severities[severity], "object",
                               wire_json_string_new(object), "text", wire_json_string_new(text),
                               "who", wire_json_string_new(who), "code", details->code,
                               QUOTE_MEMBER, json_deep_copy(details->quote), "task",
                               details->task, "storages", json_deep_copy(details->storages)));
    g_queue_push_tail(&log->shown, id);
    if (g_queue_get_length(&log->shown) > EVENTS_SHOWN) {
        g_autofree char *oldest = g_queue_pop_head(&log->shown);
        inventory_remove_object(log->agent->inventory, OBJECT_EVENT, oldest);
    }
}
