#include "backend/guest/event_queue.h"

#include "backend/base/source.h"

struct GuestEventQueue {
    gatomicrefcount references; /* one reference for the owner, and one per queued item */
    GMainContext *context;
    GuestEvents events;
    gpointer user;
    gboolean stopped; /* accessed only in the context's thread */
};

typedef struct {
    enum { CHANGED, GONE, REFRESHED, METRICS, HEALTH } event;
    GuestEventQueue *report;
    GuestSummary *summary;
    char *text; /* the VM's UUID or container's directory; for HEALTH, the reason */
    gint64 asked;
    const GuestMetrics *metrics;
    size_t count;
    gpointer owned; /* the allocation that holds the metrics */
    GDestroyNotify release;
    GuestDriverHealth health;
    gint64 since;
    json_t *versions;
} Item;

void guest_event_queue_unref(GuestEventQueue *report)
{
    if (!g_atomic_ref_count_dec(&report->references))
        return;
    g_main_context_unref(report->context);
    g_free(report);
}

static void queued_guest_event_free(gpointer data)
{
    Item *item = data;
    guest_summary_free(item->summary);
    if (item->release)
        item->release(item->owned);
    json_decref(item->versions);
    g_free(item->text);
    guest_event_queue_unref(item->report);
    g_free(item);
}

static gboolean dispatch_guest_event(gpointer data)
{
    const Item *item = data;
    const GuestEventQueue *report = item->report;
    if (report->stopped)
        return G_SOURCE_REMOVE;

    if (item->event == CHANGED)
        report->events.changed(item->summary, report->user);
    else if (item->event == GONE)
        report->events.gone(item->text, report->user);
    else if (item->event == REFRESHED)
        report->events.refreshed(item->text, item->asked, report->user);
    else if (item->event == METRICS)
        report->events.metrics(item->metrics, item->count, report->user);
    else
        report->events.health(item->health, item->since, item->text, item->versions,
                              report->user);
    return G_SOURCE_REMOVE;
}

/* Takes ownership of the item's members. */
static void post_guest_event_to_context(GuestEventQueue *report, Item item)
{
    g_atomic_ref_count_inc(&report->references);
    item.report = report;
    main_context_invoke_later(report->context, dispatch_guest_event,
                              g_memdup2(&item, sizeof item), queued_guest_event_free);
}

GuestEventQueue *guest_event_queue_new(GMainContext *context, const GuestEvents *events,
                                       gpointer user)
{
    GuestEventQueue *report = g_new0(GuestEventQueue, 1);
    g_atomic_ref_count_init(&report->references);
    report->context = g_main_context_ref(context ? context : g_main_context_default());
    report->events = *events;
    report->user = user;
    return report;
}

void guest_event_queue_stop_delivery(GuestEventQueue *report)
{
    report->stopped = TRUE;
}

void guest_event_emit_changed(GuestEventQueue *report, const GuestSummary *summary)
{
    post_guest_event_to_context(report,
                                (Item){CHANGED, .summary = guest_summary_copy(summary)});
}

void guest_event_emit_removed(GuestEventQueue *report, const char *native)
{
    post_guest_event_to_context(report, (Item){GONE, .text = g_strdup(native)});
}

void guest_event_emit_refresh_done(GuestEventQueue *report, const char *native, gint64 asked)
{
    post_guest_event_to_context(report,
                                (Item){REFRESHED, .text = g_strdup(native), .asked = asked});
}

void guest_event_emit_metrics(GuestEventQueue *report, const GuestMetrics *metrics,
                              size_t count, gpointer owned, GDestroyNotify release)
{
    post_guest_event_to_context(report, (Item){METRICS, .metrics = metrics, .count = count,
                                               .owned = owned, .release = release});
}

void guest_event_emit_driver_health(GuestEventQueue *report, GuestDriverHealth health,
                                    gint64 since, const char *reason, const json_t *versions)
{
    post_guest_event_to_context(report, (Item){HEALTH, .health = health, .since = since,
                                               .text = g_strdup(reason),
                                               .versions = json_deep_copy(versions)});
}
