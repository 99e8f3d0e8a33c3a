#include "agent/notify/heartbeat.h"

#include "agent/core/alarms.h"
#include "agent/notify/http.h"
#include "agent/store/document.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

enum { TICK = 5 /* seconds */, FAILURES_MAX = 2 };

typedef struct {
    Agent *agent;
    char *path;       /* of its document; also the key of its alarm */
    guint64 revision; /* of the document at the last request */
    gint64 due;       /* monotonic */
    guint failures;   /* in a row */
    gboolean is_sending;
} Monitor;

struct Heartbeats {
    Agent *agent;
    GHashTable *monitors; /* path -> Monitor */
    guint timer;
};

static void monitor_free(gpointer data)
{
    Monitor *monitor = data;
    g_free(monitor->path);
    g_free(monitor);
}

static gpointer send_heartbeat(gpointer url, GError **error)
{
    return notify_http_ping(json_string_value(url), error) ? json_object() : NULL;
}

static void on_heartbeat_sent(gpointer result, const GError *error, gpointer user)
{
    Monitor *monitor = user;
    const Agent *agent = monitor->agent;
    json_decref(result);
    monitor->is_sending = FALSE;
    monitor->failures = error ? monitor->failures + 1 : 0;

    g_autofree char *name = g_path_get_basename(monitor->path);
    if (!error)
        alarms_clear(agent->alarms, PROBLEM_HEARTBEAT, name);
    else if (monitor->failures >= FAILURES_MAX)
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_HEARTBEAT, name, name,
                     "%s cannot send its heartbeat to the monitor %s: %s", agent->node, name,
                     error->message);
}

static void clear_alarm(const Agent *agent, const char *path)
{
    g_autofree char *name = g_path_get_basename(path);
    alarms_clear(agent->alarms, PROBLEM_HEARTBEAT, name);
}

static void send_if_due(Heartbeats *heartbeats, const StoreDocument *document)
{
    Agent *agent = heartbeats->agent;
    g_autoptr(json_t) content = document_parse(document->content);
    const NotifyItem target = notify_item(content);
    if (!target.to || g_strcmp0(target.sender, agent->node) != 0) {
        clear_alarm(agent, document->path);
        return;
    }

    Monitor *monitor = g_hash_table_lookup(heartbeats->monitors, document->path);
    if (!monitor) {
        monitor = g_new(Monitor, 1);
        *monitor = (Monitor){.agent = agent, .path = g_strdup(document->path)};
        g_hash_table_insert(heartbeats->monitors, monitor->path, monitor);
    }

    const gint64 now = g_get_monotonic_time();
    if (monitor->is_sending || (now < monitor->due && monitor->revision == document->revision))
        return;

    /* Due at the last tick within the interval. */
    monitor->due = now + (target.heartbeat - TICK + 1) * G_USEC_PER_SEC;
    monitor->revision = document->revision;
    monitor->is_sending = TRUE;
    worker_submit_json_in_out(agent->workers, monitor->path,
                              (NOTIFY_HTTP_SECONDS + TICK) * 1000, send_heartbeat,
                              json_string(target.to), on_heartbeat_sent, monitor);
}

static gboolean on_tick(gpointer user)
{
    Heartbeats *heartbeats = user;
    const Agent *agent = heartbeats->agent;
    DOCUMENT_EACH (document, agent->store, HEARTBEAT_FOLDER)
        send_if_due(heartbeats, document);

    HASH_EACH (const Monitor, monitor, heartbeats->monitors) {
        if (monitor->is_sending || store_get(agent->store, monitor->path))
            continue;
        clear_alarm(agent, monitor->path);
        HASH_REMOVE(monitor);
    }
    return G_SOURCE_CONTINUE;
}

Heartbeats *heartbeats_new(Agent *agent)
{
    Heartbeats *heartbeats = g_new(Heartbeats, 1);
    *heartbeats = (Heartbeats){
        .agent = agent,
        .monitors = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, monitor_free),
        .timer = g_timeout_add_seconds(TICK, on_tick, heartbeats),
    };
    return heartbeats;
}

void heartbeats_free(Heartbeats *heartbeats)
{
    if (!heartbeats)
        return;

    g_source_remove(heartbeats->timer);
    g_hash_table_unref(heartbeats->monitors);
    g_free(heartbeats);
}
