/* summary/history - figures of the last hour, day or month for charts.
 *
 * Of the hour they are asked once from the agent, then carried on with what the
 * model hears, also while other views are shown; the longer spans are asked anew
 * every minute. Which span it is, is the console's.
 */
#pragma once

#include "tui/app/console_private.h"

#define CHART_POINTS 720 /* that a span is kept in; of five seconds in an hour */

typedef enum {
    CHART_CPU,
    CHART_MEMORY,
    CHART_DISK_READ,
    CHART_DISK_WRITE,
    CHART_NET_IN,
    CHART_NET_OUT,
    /* Of nodes only. */
    CHART_LOAD,
    CHART_SWAP,
    CHART_PRESSURE_CPU,
    CHART_PRESSURE_MEMORY,
    CHART_PRESSURE_DISK,
    CHART_SERIES
} ChartSeries;

typedef struct ChartHistory ChartHistory;

/* Of a guest or a node. */
ChartHistory *chart_history_new(Console *console, const Subject *subject);
void chart_history_free(ChartHistory *history);

/* Points of one step of time each, the newest at the end. All zero: none yet. */
typedef struct {
    float points[CHART_POINTS];
    guint count;
    gint64 newest; /* the number of the last, counted from 1970 */
    gint64 step;   /* seconds */
} ChartCurve;

/* Adds a series to the curve, times the weight. */
void chart_history_add(ChartHistory *history, ChartSeries series, float weight,
                       ChartCurve *curve);
/* Spreads all that is known over exactly so many values, the oldest first, and returns the
 * seconds that they span. 0, and all NAN, when nothing is known. Pure. */
gint64 chart_curve_fit(const ChartCurve *curve, guint wanted, float *out);

/* Fills out with at most wanted means, oldest first, and returns how many. The last point has
 * the number newest, and slots points fill the span. Each mean is of a stretch of time that
 * stays as it is, so that only the newest one changes. Pure. */
guint chart_history_means(const float *points, guint count, gint64 newest, guint slots,
                          guint wanted, float *out);
