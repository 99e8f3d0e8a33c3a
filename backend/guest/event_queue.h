/* guest/event_queue - delivers an observer's results to the agent's main context.
 *
 * Each function may be called from any observer thread, including an abandoned one that still
 * holds a reference. The callbacks run in the given context, in call order, and never
 * synchronously. After guest_event_queue_stop_delivery(), which must be called in that
 * context's thread, no callback runs. */
#pragma once

#include "backend/guest/driver.h"

typedef struct GuestEventQueue GuestEventQueue;

/* context may be NULL: the default one. */
GuestEventQueue *guest_event_queue_new(GMainContext *context, const GuestEvents *events,
                                       gpointer user);
void guest_event_queue_stop_delivery(GuestEventQueue *report);
void guest_event_queue_unref(GuestEventQueue *report);

void guest_event_emit_changed(GuestEventQueue *report, const GuestSummary *summary);
void guest_event_emit_removed(GuestEventQueue *report, const char *native);
void guest_event_emit_refresh_done(GuestEventQueue *report, const char *native, gint64 asked);
/* The metrics and the data they point to must stay valid until release(owned) is called. */
void guest_event_emit_metrics(GuestEventQueue *report, const GuestMetrics *metrics,
                              size_t count, gpointer owned, GDestroyNotify release);
/* versions: as in GuestEvents; copied. */
void guest_event_emit_driver_health(GuestEventQueue *report, GuestDriverHealth health,
                                    gint64 since, const char *reason, const json_t *versions);
