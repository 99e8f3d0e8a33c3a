/* summary/history - metrics of the last hour, day or month, for charts.
 *
 * The last hour is fetched from the agent once and then extended with the live metrics that the
 * console receives, even while other views are shown. Longer spans are fetched again every
 * minute. The span is a console-wide setting. Gaps are filled from the nodes that a guest ran
 * on before, which its migration tasks name. */
#pragma once

#include "tui/app/core/core.h"

/* Points per chart time span; five seconds each in an hour's chart. */
#define CHART_POINTS 720

typedef enum {
    CHART_CPU,
    CHART_MEMORY,
    CHART_DISK_READ,
    CHART_DISK_WRITE,
    CHART_NET_IN,
    CHART_NET_OUT,
    /* For guests only. */
    CHART_CPU_WAIT,
    CHART_DISK_WAIT,
    CHART_MEMORY_WAIT,
    /* For nodes only. */
    CHART_LOAD,
    CHART_SWAP,
    CHART_PRESSURE_CPU,
    CHART_PRESSURE_MEMORY,
    CHART_PRESSURE_DISK,
    CHART_SERIES
} ChartSeries;

typedef struct ChartHistory ChartHistory;

ChartHistory *chart_history_new(Console *console, InventoryRef subject);
void chart_history_free(ChartHistory *history);
/* Reloads the history if the console's chart time span has changed; call it before reading
 * points. Returns a version that changes with the points, unique among all histories. */
guint64 chart_history_reload_if_new_span(ChartHistory *history);
bool chart_history_is_empty(const ChartHistory *history);
/* Returns the greatest value of a series, or 0. */
float chart_history_peak(const ChartHistory *history, ChartSeries series);

/* A series with one point per time step, newest last. All zero: no data yet. */
typedef struct {
    float points[CHART_POINTS];
    guint count;
    gint64 newest; /* time of the newest point: seconds since 1970, divided by `step` */
    gint64 step;   /* seconds */
} ChartCurve;

/* Multiplies a metric's history by `weight`, and adds it to the chart's curve. */
void chart_history_add_series_to_curve(const ChartHistory *history, ChartSeries series,
                                       float weight, ChartCurve *curve);
/* Resamples the curve to exactly `wanted` values, oldest first, and returns the seconds that
 * they span. Without data, returns 0 and fills out with NAN. Pure. */
gint64 chart_curve_resample(const ChartCurve *curve, guint wanted, float *out);

/* Averages the chart's points into at most `wanted` values in `out`, oldest first, and returns
 * their number. newest: the last point's time index. slots: the points in the chart's whole
 * time span. Each average covers a fixed interval, so only the newest changes. Pure. */
guint chart_history_downsample(const float *points, guint count, gint64 newest, guint slots,
                               guint wanted, float *out);
/* Returns "hour", "day" or "month" for Console.span. */
const char *chart_history_span_name(guint span);
