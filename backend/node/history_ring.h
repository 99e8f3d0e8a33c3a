/* node/history_ring - the internals of a history, for history.c and history_file.c. */
#pragma once

#include "backend/node/history.h"

/* The points of one series in a ring. Many series, such as most waits, only ever have one value
 * and gaps. They take a bit for each point, until a second value comes. */
typedef struct {
    float *values; /* NULL until then */
    guint8 *known; /* NULL from then on; a bit for each point that is `only` and no gap */
    float only;    /* NAN: there has been no value */
} HistoryPoints;

float history_points_get(const HistoryPoints *points, int index);
/* length: the number of points in the ring. */
void history_points_set(HistoryPoints *points, int length, int index, float value);

/* A ring buffer of one object's metrics over one time span. Slots are numbered from time 0 of
 * the history's clock; slot s has the index s % length. The ring holds slots
 * current - length to current - 1; slot `current` is still accumulating. */
typedef struct {
    gint64 current;
    double sums[HISTORY_SERIES_MAX];
    guint32 counts[HISTORY_SERIES_MAX];
    HistoryPoints points[HISTORY_SERIES_MAX];
} HistoryRing;

typedef struct HistoryMetricRings {
    HistoryKind kind;
    gint64 added;      /* time of the latest sample, on the history's clock */
    gint64 saved;      /* `added` when it was last serialized, or 0 */
    gboolean is_saved; /* it has had no sample since then */
    HistoryRing rings[HISTORY_SPAN_COUNT];
} HistoryMetricRings;

struct History {
    GHashTable *objects; /* name -> HistoryMetricRings */
    guint removals;      /* number of objects removed so far */
    gint64 base;         /* the history's time is CLOCK_BOOTTIME plus this, in ms */
    gint64 shift;        /* wall clock minus the metrics history's clock, in seconds */
    guint64 checksum;    /* of the file or increment that was last serialized or parsed */
};

/* Bounds of the history's time in ms. They prevent negative slots and overflow in time sums. */
#define HISTORY_TIME_MIN (G_GINT64_CONSTANT(62) * 86400 * 1000)
#define HISTORY_TIME_MAX (G_GINT64_CONSTANT(1) << 52)

typedef struct {
    int step;   /* seconds */
    int length; /* points */
} HistoryShape;

extern const HistoryShape history_shapes[HISTORY_KIND_COUNT][HISTORY_SPAN_COUNT];

gint64 history_to_monotonic_time(const History *history, HistoryTime now);
/* Returns the ring buffer slot for a time from history_to_monotonic_time(). */
gint64 history_slot_at_time(HistoryShape shape, gint64 time);
size_t history_series_count(HistoryKind kind);
HistoryMetricRings *history_metric_rings_new(HistoryKind kind, gint64 time);

/* Computes a file's checksum, with the checksum field taken as zero: FNV-1a
 * (http://www.isthe.com/chongo/tech/comp/fnv/) over eight bytes at a time, with the upper half
 * mixed into the lower, because multiplication only carries bits upwards. */
guint64 history_metrics_file_checksum(const guint8 *data, size_t length);
