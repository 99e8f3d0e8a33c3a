/* inventory/observation - who waits until a guest was looked at.
 *
 * What a task did to a guest is known a moment after the task's end: the driver
 * hears of it by an event, or waits when asked. Whoever would rather tell the end
 * when everybody can see it waits here for that look. The wait always ends,
 * also when the driver is silent.
 *
 * Owned by the table of guests; all in the main context.
 */
#pragma once

#include <glib.h>

/* For a driver that answers, which may take seconds on a busy node; and for one that does not.
 */
enum { LOOK_PATIENCE_MS = 10000, LOOK_SILENT_MS = 1000 };

typedef struct ObservationWaits ObservationWaits;

ObservationWaits *observation_waits_new(void);
/* Nobody is called any more. Accepts NULL. */
void observation_waits_free(ObservationWaits *waits);

typedef void (*ObservationDone)(gpointer user);
/* done is called once, never from within, after patience (ms) at the latest; user is then let
 * go with release. */
void observation_waits_add(ObservationWaits *waits, const char *native, guint patience,
                           ObservationDone done, gpointer user, GDestroyNotify release);
/* It was looked at, or is gone: calls those who wait for it. */
void observation_waits_end(ObservationWaits *waits, const char *native);
