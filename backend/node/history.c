#include "backend/node/history.h"

#include "backend/base/error.h"
#include "backend/node/history_ring.h"

#include <math.h>
#include <string.h>
#include <time.h>

enum { MS = 1000 };

static const char *const node_series[] = {
    [HISTORY_NODE_CPU] = "cpu",
    [HISTORY_NODE_LOAD] = "load",
    [HISTORY_NODE_MEM_USED] = "mem_used",
    [HISTORY_NODE_SWAP_USED] = "swap_used",
    [HISTORY_NODE_PSI_CPU] = "psi_cpu",
    [HISTORY_NODE_PSI_MEM] = "psi_mem",
    [HISTORY_NODE_PSI_IO] = "psi_io",
    [HISTORY_NODE_NET_IN] = "net_in",
    [HISTORY_NODE_NET_OUT] = "net_out",
    [HISTORY_NODE_DISK_READ] = "disk_read",
    [HISTORY_NODE_DISK_WRITE] = "disk_write",
};

static const char *const guest_series[] = {
    [HISTORY_GUEST_CPU] = "cpu",
    [HISTORY_GUEST_MEM_USED] = "mem_used",
    [HISTORY_GUEST_MEM_RSS] = "mem_rss",
    [HISTORY_GUEST_DISK_READ] = "disk_read",
    [HISTORY_GUEST_DISK_WRITE] = "disk_write",
    [HISTORY_GUEST_NET_IN] = "net_in",
    [HISTORY_GUEST_NET_OUT] = "net_out",
    [HISTORY_GUEST_DISK_OPS] = "disk_ops",
    [HISTORY_GUEST_CPU_WAIT] = "cpu_wait",
    [HISTORY_GUEST_CPU_THROTTLED] = "cpu_throttled",
    [HISTORY_GUEST_DISK_WAIT] = "disk_wait",
    [HISTORY_GUEST_DISK_LATENCY] = "disk_latency",
    [HISTORY_GUEST_DISK_HUNG] = "disk_hung",
    [HISTORY_GUEST_MEMORY_WAIT] = "memory_wait",
    [HISTORY_GUEST_MEMORY_SHORT] = "memory_short",
};

G_STATIC_ASSERT(G_N_ELEMENTS(node_series) == HISTORY_NODE_COUNT);
G_STATIC_ASSERT(G_N_ELEMENTS(guest_series) == HISTORY_GUEST_COUNT);
G_STATIC_ASSERT(HISTORY_NODE_COUNT <= HISTORY_SERIES_MAX);
G_STATIC_ASSERT(HISTORY_GUEST_COUNT <= HISTORY_SERIES_MAX);

const HistoryShape history_shapes[HISTORY_KIND_COUNT][HISTORY_SPAN_COUNT] = {
    [HISTORY_NODE] = {{1, 3600}, {60, 1440}, {1800, 1488}},
    [HISTORY_GUEST] = {{10, 360}, {300, 288}, {7200, 372}},
};

static const char *const span_names[HISTORY_SPAN_COUNT] = {"hour", "day", "month"};

gint64 history_slot_at_time(HistoryShape shape, gint64 time)
{
    return time / MS / shape.step;
}

size_t history_series_count(HistoryKind kind)
{
    return kind == HISTORY_NODE ? HISTORY_NODE_COUNT : HISTORY_GUEST_COUNT;
}

const char *history_series_name(HistoryKind kind, size_t series)
{
    if (series >= history_series_count(kind))
        return NULL;
    return kind == HISTORY_NODE ? node_series[series] : guest_series[series];
}

gboolean history_span_from_name(const char *name, HistorySpan *span)
{
    for (int i = 0; i < HISTORY_SPAN_COUNT; i++) {
        if (g_strcmp0(name, span_names[i]) == 0) {
            *span = (HistorySpan)i;
            return TRUE;
        }
    }
    return FALSE;
}

static gint64 clock_read(clockid_t clock)
{
    struct timespec time;
    (void)clock_gettime(clock, &time);
    return (gint64)time.tv_sec * MS + time.tv_nsec / 1000000;
}

HistoryTime history_time_now(void)
{
    return (HistoryTime){.up = clock_read(CLOCK_BOOTTIME), .wall = clock_read(CLOCK_REALTIME)};
}

gint64 history_to_monotonic_time(const History *history, HistoryTime now)
{
    return CLAMP(now.up + history->base, HISTORY_TIME_MIN, HISTORY_TIME_MAX);
}

float history_points_get(const HistoryPoints *points, int index)
{
    if (points->values)
        return points->values[index];
    return points->known[index / 8] & (1 << index % 8) ? points->only : NAN;
}

static void expand_points(HistoryPoints *points, int length)
{
    float *values = g_new(float, length);
    for (int i = 0; i < length; i++)
        values[i] = history_points_get(points, i);

    points->values = values;
    g_clear_pointer(&points->known, g_free);
}

void history_points_set(HistoryPoints *points, int length, int index, float value)
{
    if (isnan(points->only))
        points->only = value;

    if (!points->known) {
        points->values[index] = value;
    } else if (isnan(value)) {
        points->known[index / 8] &= (guint8) ~(1 << index % 8);
    } else if (value == points->only) {
        points->known[index / 8] |= (guint8)(1 << index % 8);
    } else {
        expand_points(points, length);
        points->values[index] = value;
    }
}

static void history_metric_rings_free(gpointer data)
{
    HistoryMetricRings *object = data;
    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        for (size_t series = 0; series < HISTORY_SERIES_MAX; series++) {
            g_free(object->rings[span].points[series].values);
            g_free(object->rings[span].points[series].known);
        }
    }
    g_free(object);
}

History *history_new_for_metrics(HistoryTime now)
{
    History *history = g_new(History, 1);
    *history = (History){
        .objects =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, history_metric_rings_free),
        .base = CLAMP(now.wall, HISTORY_TIME_MIN, HISTORY_TIME_MAX / 2) - now.up,
    };
    return history;
}

void history_free(History *history)
{
    if (!history)
        return;
    g_hash_table_unref(history->objects);
    g_free(history);
}

HistoryMetricRings *history_metric_rings_new(HistoryKind kind, gint64 time)
{
    HistoryMetricRings *object = g_new0(HistoryMetricRings, 1);
    object->kind = kind;
    object->added = time;

    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        HistoryShape shape = history_shapes[kind][span];
        HistoryRing *ring = &object->rings[span];
        ring->current = history_slot_at_time(shape, time);
        for (size_t series = 0; series < history_series_count(kind); series++)
            ring->points[series] =
                (HistoryPoints){.known = g_new0(guint8, (shape.length + 7) / 8), .only = NAN};
    }
    return object;
}

static float ring_average(const HistoryRing *ring, size_t series)
{
    return ring->counts[series] ? (float)(ring->sums[series] / ring->counts[series]) : NAN;
}

/* Stores the averages of the current time slot and advances to `slot`. Skipped slots get the
 * values in `cover`, one per series, or become a gap if it is NULL. */
static void ring_advance_to_slot(HistoryRing *ring, HistoryShape shape, size_t series_count,
                                 gint64 slot, const double *cover)
{
    const int index = (int)(ring->current % shape.length);
    for (size_t series = 0; series < series_count; series++) {
        HistoryPoints *points = &ring->points[series];
        history_points_set(points, shape.length, index, ring_average(ring, series));
        gint64 first = MAX(ring->current + 1, slot - shape.length);
        for (gint64 skipped = first; skipped < slot; skipped++)
            history_points_set(points, shape.length, (int)(skipped % shape.length),
                               cover ? (float)cover[series] : NAN);

        ring->sums[series] = 0;
        ring->counts[series] = 0;
    }

    ring->current = slot;
}

static void history_metric_rings_add_sample(HistoryMetricRings *object, gint64 time,
                                            const double *values)
{
    size_t series_count = history_series_count(object->kind);
    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        HistoryShape shape = history_shapes[object->kind][span];
        HistoryRing *ring = &object->rings[span];
        gint64 slot = history_slot_at_time(shape, time);
        gboolean late = time - object->added >= (gint64)2 * MS * shape.step;
        if (slot > ring->current)
            ring_advance_to_slot(ring, shape, series_count, slot, late ? NULL : values);

        for (size_t series = 0; series < series_count; series++) {
            if (!isfinite(values[series]))
                continue;
            ring->sums[series] += values[series];
            ring->counts[series]++;
        }
    }

    object->added = time;
    object->is_saved = FALSE;
}

gboolean history_add_metrics(History *history, HistoryKind kind, const char *name,
                             HistoryCursor *cursor, HistoryTime now, const double *values,
                             GError **error)
{
    gint64 time = history_to_monotonic_time(history, now);
    const gboolean cached = cursor && cursor->object && cursor->removals == history->removals;
    HistoryMetricRings *object =
        cached ? cursor->object : g_hash_table_lookup(history->objects, name);
    if (object && object->kind != kind)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "a node and a guest cannot share the name %s in the metrics history",
                         name);

    if (!object) {
        size_t length = strlen(name);
        if (length == 0 || length > HISTORY_NAME_MAX ||
            g_hash_table_size(history->objects) >= HISTORY_OBJECTS_MAX)
            return wire_fail(error, WIRE_ERROR_LIMIT,
                             "no metrics history is kept for %s: the limit is %d nodes and "
                             "guests, with names of 1 to %d bytes",
                             name, HISTORY_OBJECTS_MAX, HISTORY_NAME_MAX);
        object = history_metric_rings_new(kind, time);
        g_hash_table_insert(history->objects, g_strdup(name), object);
    }

    if (cursor)
        *cursor = (HistoryCursor){object, history->removals};
    history_metric_rings_add_sample(object, MAX(time, object->added), values);
    return TRUE;
}

void history_remove_object_metrics(History *history, const char *object)
{
    if (g_hash_table_remove(history->objects, object))
        history->removals++;
}

/* Returns a metric's value in a time slot; for the current slot, its average so far. */
static float ring_value_at(const HistoryRing *ring, HistoryShape shape, size_t series,
                           gint64 slot)
{
    if (slot > ring->current || slot < ring->current - shape.length)
        return NAN;
    if (slot == ring->current)
        return ring_average(ring, series);
    return history_points_get(&ring->points[series], (int)(slot % shape.length));
}

static gboolean slot_has_sample(const HistoryMetricRings *object, HistorySpan span, gint64 slot)
{
    for (size_t series = 0; series < history_series_count(object->kind); series++)
        if (!isnan(ring_value_at(&object->rings[span], history_shapes[object->kind][span],
                                 series, slot)))
            return TRUE;
    return FALSE;
}

gboolean history_query_metrics(History *history, const char *name, HistorySpan span,
                               gint64 since, HistoryTime now, HistoryResult *result,
                               GError **error)
{
    const HistoryMetricRings *object = g_hash_table_lookup(history->objects, name);
    if (!object)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "there is no history of %s yet: no metrics have been recorded", name);
    gint64 time = history_to_monotonic_time(history, now);
    gint64 shift_ms = now.wall - time;
    if (ABS(shift_ms - history->shift * MS) >= MS)
        history->shift = shift_ms / MS;

    HistoryShape shape = history_shapes[object->kind][span];
    const HistoryRing *ring = &object->rings[span];
    /* While samples are arriving, the current slot is not complete until the next one starts: a
     * pending sample may still belong to it. */
    gboolean fresh = time - object->added < (gint64)2 * MS * shape.step;
    gint64 end = fresh ? ring->current : history_slot_at_time(shape, time);
    gint64 first = end - shape.length;
    gint64 after = CLAMP(since, -HISTORY_TIME_MAX, HISTORY_TIME_MAX) - history->shift;
    if (after >= first * shape.step)
        first = MIN(after / shape.step + 1, end);
    while (first < end && !slot_has_sample(object, span, first))
        first++;

    size_t points = (size_t)(end - first), series_count = history_series_count(object->kind);
    float *values = g_new(float, MAX(points * series_count, 1));
    for (size_t series = 0; series < series_count; series++)
        for (size_t i = 0; i < points; i++)
            values[series * points + i] = ring_value_at(ring, shape, series, first + (gint64)i);
    *result = (HistoryResult){
        .kind = object->kind,
        .start = first * shape.step + history->shift,
        .step = shape.step,
        .points = points,
        .series = series_count,
        .values = values,
    };
    return TRUE;
}

static HistorySpan find_finest_span(HistoryKind kind, gint64 age)
{
    for (HistorySpan span = HISTORY_HOUR; span < HISTORY_MONTH; span++) {
        const HistoryShape shape = history_shapes[kind][span];
        if (age < (gint64)shape.step * shape.length * MS)
            return span;
    }
    return HISTORY_MONTH;
}

static double ring_mean(const HistoryRing *ring, HistoryShape shape, size_t series,
                        gint64 first, gint64 last)
{
    double sum = 0;
    int known = 0;
    for (gint64 slot = MAX(first, ring->current - shape.length);
         slot <= MIN(last, ring->current); slot++) {
        const float value = ring_value_at(ring, shape, series, slot);
        if (isnan(value))
            continue;
        sum += value;
        known++;
    }

    return known ? sum / known : NAN;
}

int history_average_metrics(History *history, const char *name, gint64 from, gint64 to,
                            HistoryTime now, double means[HISTORY_SERIES_MAX])
{
    for (size_t series = 0; series < HISTORY_SERIES_MAX; series++)
        means[series] = NAN;

    const HistoryMetricRings *object = g_hash_table_lookup(history->objects, name);
    if (!object)
        return 0;

    const gint64 shift = now.wall - history_to_monotonic_time(history, now);
    const HistorySpan span = find_finest_span(object->kind, now.wall - from * MS);
    const HistoryShape shape = history_shapes[object->kind][span];
    const gint64 first = history_slot_at_time(shape, from * MS - shift);
    const gint64 last = history_slot_at_time(shape, (to + 1) * MS - 1 - shift);

    gboolean has_samples = FALSE;
    for (size_t series = 0; series < history_series_count(object->kind); series++) {
        means[series] = ring_mean(&object->rings[span], shape, series, first, last);
        has_samples |= !isnan(means[series]);
    }
    return has_samples ? shape.step : 0;
}

static float mean_ignoring_nan(const float *values, size_t count)
{
    double sum = 0;
    size_t known = 0;
    for (size_t i = 0; i < count; i++) {
        if (isnan(values[i]))
            continue;
        sum += values[i];
        known++;
    }

    return known ? (float)(sum / (double)known) : NAN;
}

void history_downsample(HistoryResult *result, int step)
{
    if (step <= result->step)
        return;

    size_t each = ((size_t)step - 1) / (size_t)result->step + 1;
    size_t points = result->points / each, rest = result->points % each;
    /* Works in place: the write position never passes the data still to be read. */
    for (size_t series = 0; series < result->series; series++)
        for (size_t i = 0; i < points; i++)
            result->values[series * points + i] = mean_ignoring_nan(
                &result->values[series * result->points + rest + i * each], each);

    result->start += (gint64)rest * result->step;
    result->step *= (int)each;
    result->points = points;
}

void history_result_clear(HistoryResult *result)
{
    g_clear_pointer(&result->values, g_free);
    result->points = 0;
}
