#include "agent/history/history.h"

#include "agent/core/events.h"
#include "agent/core/metric.h"
#include "backend/base/error.h"
#include "backend/base/proc.h"

#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME    "history"
#define JOURNAL_NAME FILE_NAME ".journal"
#define DAMAGED_NAME FILE_NAME ".damaged"
#define WORKER_KEY   "the history's file"
enum { FILE_DEADLINE = 30000, INCREMENTS_MAX = 86400 / HISTORY_SAVE_EVERY };

struct MetricsHistory {
    Agent *agent;
    History *history; /* NULL until the history file has been loaded */
    char *boot_id;
    int directory;
    guint timer;
    HistoryJournal journal;
    gboolean can_append; /* all that was serialized is on the disk */
    gboolean saving;
    gboolean load_failed; /* the next save retries loading the history file instead of saving */
};

/* A worker's job, and on success its result. */
typedef struct {
    int directory; /* a separate descriptor, since the job may outlive the MetricsHistory */
    char *boot_id;
    GBytes *bytes; /* to write */
    History *loaded;
    HistoryJournal journal;
} MetricsFileIoJob;

static void metrics_file_io_job_free(gpointer data)
{
    MetricsFileIoJob *work = data;
    close(work->directory);
    g_free(work->boot_id);
    g_clear_pointer(&work->bytes, g_bytes_unref);
    history_free(work->loaded);
    g_free(work);
}

/* Takes ownership of bytes, which may be NULL. */
static void submit_job(MetricsHistory *keeper, GBytes *bytes, WorkerFunction run,
                       WorkerDone done)
{
    MetricsFileIoJob *work = g_new(MetricsFileIoJob, 1);
    *work = (MetricsFileIoJob){.directory = fcntl(keeper->directory, F_DUPFD_CLOEXEC, 0),
                               .boot_id = g_strdup(keeper->boot_id),
                               .bytes = bytes,
                               .journal = keeper->journal};
    worker_submit(keeper->agent->workers, &(WorkerJob){.key = WORKER_KEY,
                                                       .deadline = FILE_DEADLINE,
                                                       .run = run,
                                                       .data = work,
                                                       .free_data = metrics_file_io_job_free,
                                                       .done = done,
                                                       .user = keeper});
}

/* ---- saving ---- */

static gboolean write_whole(int directory, GBytes *bytes, GError **error)
{
    static GMutex lock; /* at shutdown a worker may still be writing the same draft */
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&lock);
    if (!history_file_write(directory, FILE_NAME, bytes, error))
        return FALSE;

    (void)unlinkat(directory, JOURNAL_NAME, 0); /* it does not continue the new file */
    return TRUE;
}

static gpointer run_write_whole(gpointer data, GError **error)
{
    MetricsFileIoJob *work = data;
    return write_whole(work->directory, work->bytes, error) ? work : NULL;
}

static void on_whole_written(gpointer result, const GError *error, gpointer user)
{
    MetricsHistory *keeper = user;
    keeper->saving = FALSE;
    keeper->journal = (HistoryJournal){0};
    keeper->can_append = !error;
    if (error)
        event_log_add(keeper->agent->events, EVENT_WARNING, keeper->agent->node, NULL,
                      "cannot save the metrics history: %s", error->message);
}

static gpointer run_append(gpointer data, GError **error)
{
    MetricsFileIoJob *work = data;
    if (!history_journal_append(work->directory, JOURNAL_NAME, work->bytes, &work->journal,
                                error))
        return NULL;
    return work;
}

static void on_appended(gpointer result, const GError *error, gpointer user)
{
    MetricsHistory *keeper = user;
    keeper->saving = FALSE;
    if (error) {
        g_info("writing the whole metrics history: %s", error->message);
        keeper->can_append = FALSE;
        metrics_history_save(keeper);
        return;
    }

    keeper->journal = ((const MetricsFileIoJob *)result)->journal;
}

void metrics_history_save(MetricsHistory *keeper)
{
    if (!keeper->history || keeper->saving)
        return;

    /* An abandoned write could land after this one, and undo it. */
    const double overdue = worker_overdue_seconds(keeper->agent->workers, WORKER_KEY);
    if (overdue > 0) {
        event_log_add(
            keeper->agent->events, EVENT_WARNING, keeper->agent->node, NULL,
            "cannot save the metrics history: the disk of %s has not answered for %.0f s",
            keeper->agent->config->state, overdue);
        return;
    }

    keeper->saving = TRUE;
    const HistoryTime now = history_time_now();
    if (keeper->can_append && keeper->journal.increments < INCREMENTS_MAX)
        submit_job(keeper, history_serialize_increment(keeper->history, now, keeper->boot_id),
                   run_append, on_appended);
    else
        submit_job(keeper, history_serialize_metrics(keeper->history, now, keeper->boot_id),
                   run_write_whole, on_whole_written);
}

/* ---- loading ---- */

static gboolean has_wrong_type_or_size(int directory, const char *name)
{
    struct stat status;
    return fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (!S_ISREG(status.st_mode) || status.st_size > HISTORY_FILE_MAX);
}

/* Fails with WIRE_ERROR_NOT_FOUND if the file is missing, and WIRE_ERROR_STORAGE if it is
 * damaged. After any other error it may be intact. */
static GBytes *read_file(int directory, const char *name, GError **error)
{
    g_autoptr(GError) failure = NULL;
    GBytes *bytes = history_file_read(directory, name, &failure);
    if (bytes)
        return bytes;

    if (wire_error_code(failure) == WIRE_ERROR_STORAGE &&
        !has_wrong_type_or_size(directory, name))
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "%s", failure->message);

    g_propagate_error(error, g_steal_pointer(&failure));
    return NULL;
}

static gboolean load_file(MetricsFileIoJob *work, GError **error)
{
    g_autoptr(GBytes) bytes = read_file(work->directory, FILE_NAME, error);
    if (!bytes)
        return FALSE;

    work->loaded =
        history_deserialize_metrics(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes),
                                    history_time_now(), work->boot_id, error);
    return work->loaded != NULL;
}

static gboolean load_journal(MetricsFileIoJob *work, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GBytes) bytes = read_file(work->directory, JOURNAL_NAME, &failure);
    if (!bytes && wire_error_code(failure) == WIRE_ERROR_UNAVAILABLE)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s", failure->message);
    if (!bytes)
        return TRUE;

    return history_replay_journal(work->loaded, g_bytes_get_data(bytes, NULL),
                                  g_bytes_get_size(bytes), history_time_now(), work->boot_id,
                                  &work->journal, error);
}

/* Its errors are those of read_file(). */
static gpointer run_load(gpointer data, GError **error)
{
    MetricsFileIoJob *work = data;
    g_autoptr(GError) failure = NULL;
    if (load_file(work, &failure))
        (void)load_journal(work, &failure);
    if (!failure)
        return work;

    if (wire_error_code(failure) == WIRE_ERROR_STORAGE)
        (void)renameat(work->directory, FILE_NAME, work->directory, DAMAGED_NAME);
    g_propagate_error(error, g_steal_pointer(&failure));
    return NULL;
}

static void on_history_loaded(gpointer result, const GError *error, gpointer user)
{
    MetricsHistory *keeper = user;
    if (!error) {
        MetricsFileIoJob *work = result;
        keeper->history = g_steal_pointer(&work->loaded);
        keeper->journal = work->journal;
        keeper->can_append = TRUE;
        return;
    }

    keeper->load_failed = wire_error_code(error) != WIRE_ERROR_NOT_FOUND &&
                          wire_error_code(error) != WIRE_ERROR_STORAGE;
    if (keeper->load_failed) { /* no fallback to an empty history: saving it would overwrite an
                                  intact file */
        event_log_add(keeper->agent->events, EVENT_WARNING, keeper->agent->node, NULL,
                      "cannot load the metrics history, retrying within %d s: %s. If this "
                      "persists, repair or remove %s/" FILE_NAME,
                      HISTORY_SAVE_EVERY, error->message, keeper->agent->config->state);
        return;
    }

    if (wire_error_code(error) != WIRE_ERROR_NOT_FOUND)
        event_log_add(keeper->agent->events, EVENT_WARNING, keeper->agent->node, NULL,
                      "starting with an empty metrics history: %s", error->message);
    keeper->history = history_new_for_metrics(history_time_now());
    metrics_history_save(keeper); /* a journal needs a file to continue */
}

static gboolean on_save_timer(gpointer user)
{
    MetricsHistory *keeper = user;
    if (keeper->load_failed) {
        keeper->load_failed = FALSE;
        submit_job(keeper, NULL, run_load, on_history_loaded);
    } else {
        metrics_history_save(keeper);
    }
    return G_SOURCE_CONTINUE;
}

MetricsHistory *metrics_history_new(Agent *agent)
{
    MetricsHistory *keeper = g_new0(MetricsHistory, 1);
    keeper->agent = agent;
    keeper->boot_id = proc_boot_id();
    keeper->directory = open(agent->config->state, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    keeper->timer = g_timeout_add_seconds(HISTORY_SAVE_EVERY, on_save_timer, keeper);
    submit_job(keeper, NULL, run_load, on_history_loaded);
    return keeper;
}

void metrics_history_free(MetricsHistory *keeper)
{
    if (!keeper)
        return;

    g_source_remove(keeper->timer);
    if (keeper->history) {
        g_autoptr(GError) error = NULL;
        g_autoptr(GBytes) bytes =
            history_serialize_metrics(keeper->history, history_time_now(), keeper->boot_id);
        if (!write_whole(keeper->directory, bytes, &error))
            g_warning("cannot save the metrics history: %s", error->message);
    }

    history_free(keeper->history);
    close(keeper->directory);
    g_free(keeper->boot_id);
    g_free(keeper);
}

/* ---- adding and querying metrics ---- */

void metrics_history_add_node_sample(MetricsHistory *keeper, const NodeMetrics *metrics)
{
    if (!keeper->history)
        return;
    const double values[HISTORY_NODE_COUNT] = {
        [HISTORY_NODE_CPU] = metrics->cpu,
        [HISTORY_NODE_LOAD] = metrics->load[0],
        [HISTORY_NODE_MEM_USED] = (double)metrics->mem_used,
        [HISTORY_NODE_SWAP_USED] = (double)metrics->swap_used,
        [HISTORY_NODE_PSI_CPU] = metrics->psi_cpu,
        [HISTORY_NODE_PSI_MEM] = metrics->psi_mem,
        [HISTORY_NODE_PSI_IO] = metrics->psi_io,
        [HISTORY_NODE_NET_IN] = metrics->net_in,
        [HISTORY_NODE_NET_OUT] = metrics->net_out,
        [HISTORY_NODE_DISK_READ] = metrics->disk_read,
        [HISTORY_NODE_DISK_WRITE] = metrics->disk_write,
    };
    (void)history_add_metrics(keeper->history, HISTORY_NODE, keeper->agent->node, NULL,
                              history_time_now(), values, NULL);
}

void metrics_history_add_guest_sample(MetricsHistory *keeper, const char *id,
                                      HistoryCursor *cursor, const GuestMetrics *metrics)
{
    if (!keeper->history)
        return;
    const double values[HISTORY_GUEST_COUNT] = {
        [HISTORY_GUEST_CPU] = metrics->cpu,
        [HISTORY_GUEST_MEM_USED] = metrics->memory_used,
        [HISTORY_GUEST_MEM_RSS] = metrics->memory_rss,
        [HISTORY_GUEST_DISK_READ] = metrics->disk_read,
        [HISTORY_GUEST_DISK_WRITE] = metrics->disk_write,
        [HISTORY_GUEST_NET_IN] = metrics->net_in,
        [HISTORY_GUEST_NET_OUT] = metrics->net_out,
        [HISTORY_GUEST_DISK_OPS] = metrics->disk_operations,
        [HISTORY_GUEST_CPU_WAIT] = metrics->waits.cpu_wait,
        [HISTORY_GUEST_CPU_THROTTLED] = metrics->waits.cpu_throttled,
        [HISTORY_GUEST_DISK_WAIT] = metrics->waits.disk_wait,
        [HISTORY_GUEST_DISK_LATENCY] = metrics->waits.disk_latency,
        [HISTORY_GUEST_DISK_HUNG] = metrics->waits.disk_hung,
        [HISTORY_GUEST_MEMORY_WAIT] = metrics->waits.memory_wait,
        [HISTORY_GUEST_MEMORY_SHORT] = metrics->waits.memory_short,
    };
    /* Beyond the limit on objects, the newest guests get no history. */
    (void)history_add_metrics(keeper->history, HISTORY_GUEST, id, cursor, history_time_now(),
                              values, NULL);
}

void metrics_history_add_guest_waits(MetricsHistory *keeper, const char *id,
                                     HistoryCursor *cursor, const GuestWaits *waits)
{
    const GuestMetrics metrics = {.cpu = NAN,
                                  .memory_used = NAN,
                                  .memory_rss = NAN,
                                  .disk_read = NAN,
                                  .disk_write = NAN,
                                  .disk_operations = NAN,
                                  .net_in = NAN,
                                  .net_out = NAN,
                                  .waits = *waits};
    metrics_history_add_guest_sample(keeper, id, cursor, &metrics);
}

void metrics_history_remove_guest(MetricsHistory *keeper, const char *id)
{
    if (keeper->history)
        history_remove_object_metrics(keeper->history, id);
}

json_t *metrics_history_get_last_hour_cpu(MetricsHistory *keeper, const char *id)
{
    HistoryResult result = {0};
    double sum = 0, peak = NAN;
    size_t known = 0;

    if (keeper->history &&
        history_query_metrics(keeper->history, id ? id : keeper->agent->node, HISTORY_HOUR, 0,
                              history_time_now(), &result, NULL)) {
        history_downsample(&result, 60);
        /* CPU is the first series for both nodes and guests. */
        for (size_t i = 0; i < result.points; i++) {
            if (isnan(result.values[i]))
                continue;
            sum += result.values[i];
            known++;
            peak = fmax(peak, result.values[i]);
        }
        history_result_clear(&result);
    }

    return json_pack("{s:o,s:o}", "cpu_hour",
                     metric_json(known ? sum / (double)known : NAN, 0.1), "cpu_peak",
                     metric_json(peak, 0.1));
}

HistoryResult metrics_history_get_recent(MetricsHistory *keeper, const char *id, gint64 since)
{
    HistoryResult result = {0};
    if (keeper->history)
        (void)history_query_metrics(keeper->history, id, HISTORY_HOUR, since,
                                    history_time_now(), &result, NULL);
    return result;
}

static int average(MetricsHistory *keeper, const char *object, gint64 from, gint64 to,
                   double means[HISTORY_SERIES_MAX])
{
    if (keeper->history)
        return history_average_metrics(keeper->history, object, from, to, history_time_now(),
                                       means);

    for (size_t series = 0; series < HISTORY_SERIES_MAX; series++)
        means[series] = NAN;
    return 0;
}

GuestAverages metrics_history_average_guest(MetricsHistory *keeper, const char *id, gint64 from,
                                            gint64 to)
{
    double means[HISTORY_SERIES_MAX];
    const int step = average(keeper, id, from, to, means);

    /* The kernel adds up the throttled time of a VM's vCPUs, whose wait is their mean. */
    if (means[HISTORY_GUEST_CPU_THROTTLED] > means[HISTORY_GUEST_CPU_WAIT])
        means[HISTORY_GUEST_CPU_THROTTLED] = means[HISTORY_GUEST_CPU_WAIT];

    const GuestMetrics metrics = {
        .cpu = means[HISTORY_GUEST_CPU],
        .memory_used = means[HISTORY_GUEST_MEM_USED],
        .memory_rss = means[HISTORY_GUEST_MEM_RSS],
        .disk_read = means[HISTORY_GUEST_DISK_READ],
        .disk_write = means[HISTORY_GUEST_DISK_WRITE],
        .disk_operations = means[HISTORY_GUEST_DISK_OPS],
        .net_in = means[HISTORY_GUEST_NET_IN],
        .net_out = means[HISTORY_GUEST_NET_OUT],
        .waits.cpu_wait = means[HISTORY_GUEST_CPU_WAIT],
        .waits.cpu_throttled = means[HISTORY_GUEST_CPU_THROTTLED],
        .waits.disk_wait = means[HISTORY_GUEST_DISK_WAIT],
        .waits.disk_latency = means[HISTORY_GUEST_DISK_LATENCY],
        .waits.disk_hung = means[HISTORY_GUEST_DISK_HUNG],
        .waits.memory_wait = means[HISTORY_GUEST_MEMORY_WAIT],
        .waits.memory_short = means[HISTORY_GUEST_MEMORY_SHORT],
    };
    return (GuestAverages){step, metrics};
}

double metrics_history_average_node(MetricsHistory *keeper, size_t series, gint64 from,
                                    gint64 to)
{
    double means[HISTORY_SERIES_MAX];
    (void)average(keeper, keeper->agent->node, from, to, means);
    return means[series];
}

static int compare_floats(gconstpointer a, gconstpointer b)
{
    const float first = *(const float *)a, second = *(const float *)b;
    return (first > second) - (first < second);
}

double metrics_history_get_usual_latency(MetricsHistory *keeper, const char *id, gint64 before)
{
    if (!keeper->history)
        return NAN;

    HistoryResult day = {0};
    if (!history_query_metrics(keeper->history, id, HISTORY_DAY, 0, history_time_now(), &day,
                               NULL))
        return NAN;

    g_autoptr(GArray) known = g_array_new(FALSE, FALSE, sizeof(float));
    const float *latencies = day.values + HISTORY_GUEST_DISK_LATENCY * day.points;
    for (size_t i = 0; i < day.points && day.start + (gint64)(i + 1) * day.step <= before; i++)
        if (!isnan(latencies[i]))
            g_array_append_val(known, latencies[i]);
    history_result_clear(&day);

    g_array_sort(known, compare_floats);
    return known->len ? g_array_index(known, float, known->len / 2) : NAN;
}

static json_t *history_result_json(const HistoryResult *result, const char *span)
{
    json_t *series = json_object();
    for (size_t s = 0; s < result->series; s++) {
        json_t *points = json_array();
        for (size_t i = 0; i < result->points; i++) {
            double value = result->values[result->points * s + i];
            json_array_append_new(points, isnan(value) ? json_null() : json_real(value));
        }
        json_object_set_new(series, history_series_name(result->kind, s), points);
    }

    return json_pack("{s:s,s:I,s:i,s:o}", "span", span, "start", (json_int_t)result->start,
                     "step", result->step, "series", series);
}

json_t *metrics_history_query(MetricsHistory *keeper, const char *id, const char *span,
                              gint64 since, int step, GError **error)
{
    HistorySpan which;
    HistoryResult answer = {0};

    if (!keeper->history)
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "the metrics history is still being read, try again");
    if (!history_span_from_name(span, &which))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "span",
                                    "span must be hour, day or month");

    if (!history_query_metrics(keeper->history, id ? id : keeper->agent->node, which, since,
                               history_time_now(), &answer, error))
        return NULL;

    history_downsample(&answer, step);
    json_t *result = history_result_json(&answer, span);
    history_result_clear(&answer);
    return result;
}
