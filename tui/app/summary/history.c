#include "tui/app/summary/history.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/task_text.h"

#include <math.h>
#include <string.h>

enum { STEP = 5, DEADLINE = 15000, AGAIN = 60 };

struct ChartHistory {
    Console *console;
    InventoryRef subject;
    ClusterCall *ask;
    json_t *fetched; /* the nodes' replies so far, merged; or NULL */
    guint next_node; /* next node to query for the guest's history from before a migration */
    guint timer;
    guint span;
    gint64 asked;  /* monotonic */
    gint64 step;   /* seconds per point */
    gint64 newest; /* index of the newest point, in steps since 1970 */
    float points[CHART_SERIES][CHART_POINTS];
    guint count;
    guint64 version; /* changes whenever the points do; unique among all histories */
};

static void bump_history_version(ChartHistory *history)
{
    static guint64 versions;
    history->version = ++versions;
}

static const char *const names[CHART_SERIES] = {
    "cpu",       "mem_used",    "disk_read", "disk_write", "net_in",  "net_out", "cpu_wait",
    "disk_wait", "memory_wait", "load",      "swap_used",  "psi_cpu", "psi_mem", "psi_io"};

static const struct {
    const char *name;
    gint64 seconds;
} spans[CONSOLE_SPANS] = {{"hour", 3600}, {"day", 86400}, {"month", (gint64)31 * 86400}};

const char *chart_history_span_name(guint span)
{
    return spans[span].name;
}

static float mean_of_non_null_samples(const json_t *values, size_t from, size_t to)
{
    double sum = 0;
    guint known = 0;
    for (size_t i = from; i < to; i++) {
        const json_t *value = json_array_get(values, i);
        sum += json_number_value(value);
        known += json_is_number(value);
    }
    return known ? (float)(sum / known) : NAN;
}

static gint64 seconds_per_point(const ChartHistory *history)
{
    return history->span == 0 ? STEP : (spans[history->span].seconds - 1) / CHART_POINTS + 1;
}

static void load_chart_points(ChartHistory *history, const json_t *result)
{
    const gint64 step = node_history_result(result).step;
    if (step <= 0 || step > spans[history->span].seconds)
        return; /* invalid sample interval: leave the charts without history */

    /* The number of the agent's samples that make up one chart point. */
    size_t each = (size_t)MAX((seconds_per_point(history) + step - 1) / step, 1);
    const json_t *all = node_history_result(result).series;
    size_t points = json_array_size(json_object_get(all, names[CHART_CPU]));
    if (history->span != 0 && points >= each) {
        history->count = 0;
        history->step = step * (gint64)each;
        history->newest = wire_now_unix_seconds() / history->step;
    }

    /* If the agent's samples are further apart than the chart's points, repeat each one. */
    size_t repeat = history->span == 0 ? (size_t)MAX(step / STEP, 1) : 1;
    guint added = (guint)MIN(points / each * repeat, CHART_POINTS - history->count);
    for (int series = 0; series < CHART_SERIES; series++) {
        const json_t *values = json_object_get(all, names[series]);
        float *ring = history->points[series];
        memmove(ring + added, ring, history->count * sizeof *ring);
        for (guint i = 0; i < added; i++) {
            size_t from = points - (added - i + repeat - 1) / repeat * each;
            ring[i] = mean_of_non_null_samples(values, from, from + each);
        }
    }

    history->count += added;
    bump_history_version(history);
    console_queue_redraw(history->console);
}

/* Fills gaps in one metrics history from another. Both end now, so their ends are aligned. */
static void fill_history_gaps(const json_t *into, const json_t *from)
{
    const NodeHistoryResult own = node_history_result(into);
    const NodeHistoryResult former = node_history_result(from);
    if (own.step != former.step)
        return;

    JSON_MEMBERS (name, values, own.series) {
        const json_t *others = json_object_get(former.series, name);
        for (size_t back = 1; back <= json_array_size(others); back++) {
            json_t *other = json_array_get(others, json_array_size(others) - back);
            if (back > json_array_size(values))
                json_array_insert(values, 0, other);
            else if (json_is_null(json_array_get(values, json_array_size(values) - back)))
                json_array_set(values, json_array_size(values) - back, other);
        }
    }
}

static bool has_migrated_from(const Model *model, const ModelObject *guest, guint node)
{
    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(model, OBJECT_TASK))
        if (task->base.node == node && task->name == ((const ModelGuest *)guest)->name &&
            task->outcome && task_is_outgoing_migration(task) &&
            model_find_object(model, node, OBJECT_GUEST, task->object) == guest)
            return node != guest->node;
    return false;
}

static void on_metrics_history_reply(const json_t *result, const GError *error, gpointer user);

static void request_history_from_node(ChartHistory *history, guint node, bool former)
{
    /* Request a coarser step: a reply with every sample of an hour takes 10 ms to parse. */
    json_t *params =
        json_pack("{s:s,s:I,s:s*,s:o*}", "span", spans[history->span].name, "step",
                  (json_int_t)seconds_per_point(history), "guest",
                  history->subject.kind == OBJECT_GUEST ? history->subject.id : NULL, "former",
                  former ? json_true() : NULL);
    history->ask = cluster_call(console_current_cluster(history->console), node, "node.history",
                                params, DEADLINE, on_metrics_history_reply, history);
}

static void on_metrics_history_reply(const json_t *result, const GError *error, gpointer user)
{
    ChartHistory *history = user;
    const Model *model = console_inventory(history->console);
    const ModelObject *object = inventory_ref_resolve(&history->subject, model);
    history->ask = NULL;

    if (history->fetched)
        fill_history_gaps(history->fetched, result);
    else
        history->fetched = json_incref((json_t *)(gintptr)result);

    while (object && object->kind == OBJECT_GUEST &&
           history->next_node < model_node_count(model)) {
        guint node = history->next_node++;
        if (has_migrated_from(model, object, node)) {
            request_history_from_node(history, node, true);
            return;
        }
    }

    load_chart_points(history, history->fetched);
    g_clear_pointer(&history->fetched, json_decref);
}

static void fetch_metrics_history(ChartHistory *history)
{
    const ModelObject *object =
        inventory_ref_resolve(&history->subject, console_inventory(history->console));
    cluster_call_cancel(&history->ask);
    g_clear_pointer(&history->fetched, json_decref);
    history->asked = g_get_monotonic_time();
    history->next_node = 0;
    request_history_from_node(history, object ? object->node : history->subject.node, false);
}

bool chart_history_is_empty(const ChartHistory *history)
{
    for (guint i = 0; i < history->count; i++)
        if (!isnan(history->points[CHART_CPU][i]))
            return false;
    return true;
}

float chart_history_peak(const ChartHistory *history, ChartSeries series)
{
    float peak = 0;
    for (guint i = 0; i < history->count; i++)
        peak = fmaxf(peak, history->points[series][i]);
    return peak;
}

/* Returns the present value of a series, or NAN. object may be NULL. */
static float read_metric(const Model *model, const ModelObject *object, int series)
{
    int field = object ? model_find_field_index((ObjectKind)object->kind, names[series]) : -1;
    if (field < 0 || model_object_is_stale(model, object, NULL))
        return NAN;
    return (float)model_field_get_numeric_value(
        model, &model_fields_for_object_kind((ObjectKind)object->kind)[field], object);
}

static void append_current_metrics(ChartHistory *history)
{
    const Model *model = console_inventory(history->console);
    const ModelObject *object = inventory_ref_resolve(&history->subject, model);

    bool full = history->count == CHART_POINTS;
    history->count -= full;
    for (int series = 0; series < CHART_SERIES; series++) {
        float *ring = history->points[series];
        if (full)
            memmove(ring, ring + 1, history->count * sizeof *ring);
        ring[history->count] = read_metric(model, object, series);
    }

    history->count++;
    bump_history_version(history);
    history->newest = wire_now_unix_seconds() / STEP;
}

/* Uses the current metrics as the first point, so that a chart is never empty. */
static void reset_and_query_chart_history(ChartHistory *history)
{
    history->span = history->console->span;
    history->count = 0;
    history->step = STEP;
    append_current_metrics(history);
    fetch_metrics_history(history);
}

static gboolean on_tick(gpointer user)
{
    ChartHistory *history = user;
    bool again = g_get_monotonic_time() - history->asked >= (gint64)AGAIN * G_USEC_PER_SEC;

    if (history->span != history->console->span)
        reset_and_query_chart_history(history);
    else if (history->span == 0 && history->newest != wire_now_unix_seconds() / STEP)
        append_current_metrics(history);
    else if (history->span != 0 && again)
        fetch_metrics_history(history);
    return G_SOURCE_CONTINUE;
}

ChartHistory *chart_history_new(Console *console, InventoryRef subject)
{
    ChartHistory *history = g_new0(ChartHistory, 1);
    history->console = console;
    history->subject = subject;
    reset_and_query_chart_history(history);
    history->timer = g_timeout_add_seconds(1, on_tick, history);
    return history;
}

void chart_history_free(ChartHistory *history)
{
    if (!history)
        return;
    cluster_call_cancel(&history->ask);
    (void)g_source_remove(history->timer);
    json_decref(history->fetched);
    g_free(history);
}

guint chart_history_downsample(const float *points, guint count, gint64 newest, guint slots,
                               guint wanted, float *out)
{
    gint64 each = MAX((slots + wanted - 1) / wanted, 1);
    gint64 first = newest - (gint64)count + 1;
    guint groups = 0;

    for (guint i = 0; i < count;) {
        gint64 group = (first + i) / each;
        double sum = 0;
        guint known = 0;
        for (; i < count && (first + i) / each == group; i++) {
            if (!isnan(points[i])) {
                sum += (double)points[i];
                known++;
            }
        }

        /* The points may span one averaging interval more than wanted: drop the oldest. */
        if (groups == wanted)
            memmove(out, out + 1, --groups * sizeof *out);
        out[groups++] = known ? (float)(sum / known) : NAN;
    }
    return groups;
}

guint64 chart_history_reload_if_new_span(ChartHistory *history)
{
    if (history->span != history->console->span)
        reset_and_query_chart_history(history);
    return history->version;
}

void chart_history_add_series_to_curve(const ChartHistory *history, ChartSeries series,
                                       float weight, ChartCurve *curve)
{
    for (; curve->count < history->count; curve->count++)
        curve->points[CHART_POINTS - 1 - curve->count] = NAN;

    float *sums = curve->points + CHART_POINTS - history->count;
    for (guint i = 0; i < history->count; i++) {
        float value = history->points[series][i] * weight;
        if (!isnan(value))
            sums[i] = isnan(sums[i]) ? value : sums[i] + value;
    }

    curve->newest = MAX(curve->newest, history->newest);
    curve->step = MAX(curve->step, history->step);
}

gint64 chart_curve_resample(const ChartCurve *curve, guint wanted, float *out)
{
    float means[CHART_POINTS];
    guint known = curve->count;
    while (known > 0 && isnan(curve->points[CHART_POINTS - known]))
        known--;

    guint count =
        known && wanted
            ? chart_history_downsample(curve->points + CHART_POINTS - known, known,
                                       curve->newest, known, MIN(wanted, CHART_POINTS), means)
            : 0;
    for (guint i = 0; i < wanted; i++)
        out[i] = count ? means[i * count / wanted] : NAN;
    return known * curve->step;
}
