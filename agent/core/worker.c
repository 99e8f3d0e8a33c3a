#include "agent/core/worker.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/source.h"
#include "backend/wire/message.h"

typedef struct Job Job;

typedef struct {
    char *name;
    GQueue running; /* of Job, including those past their deadline */
    GQueue waiting; /* of Job */
} KeyQueue;

struct WorkerPool {
    GThreadPool *threads;
    GHashTable *keys; /* name -> KeyQueue; a key exists while it has jobs */
    GMainContext *context;
};

struct Job {
    WorkerJob options;
    WorkerPool *pool; /* NULL once the pool is freed; used only in the main loop */
    KeyQueue *key;
    gint64 submitted_at; /* submission time, monotonic microseconds */
    GSource *deadline;
    gboolean answered;
    gboolean started;
    gint has_run;    /* atomic: the result is there, and on its way to the main loop */
    gpointer result; /* set by the worker thread; read only after the thread has ended */
    GError *error;
    GMainContext *context;
};

static void key_queue_free(gpointer data)
{
    KeyQueue *key = data;
    g_queue_clear(&key->running);
    g_queue_clear(&key->waiting);
    g_free(key->name);
    g_free(key);
}

static void job_free(Job *job)
{
    gsource_destroy_and_clear(&job->deadline);
    if (job->options.free_data)
        job->options.free_data(job->options.data);
    if (job->result && job->options.free_result)
        job->options.free_result(job->result);
    g_clear_error(&job->error);
    g_main_context_unref(job->context);
    g_free(job);
}

static void complete_job(Job *job, gpointer result, const GError *error)
{
    job->answered = TRUE;
    if (job->options.done)
        job->options.done(result, error, job->options.user);
    else if (result && job->options.free_result)
        job->options.free_result(result);
}

static void start_job(KeyQueue *key, Job *job)
{
    job->started = TRUE;
    g_queue_push_tail(&key->running, job);
    g_thread_pool_push(job->pool->threads, job, NULL);
}

static void start_waiting_jobs(KeyQueue *key)
{
    while (g_queue_get_length(&key->running) < WORKER_PER_KEY &&
           !g_queue_is_empty(&key->waiting))
        start_job(key, g_queue_pop_head(&key->waiting));
}

static void remove_job_queue_if_empty(WorkerPool *pool, KeyQueue *key)
{
    if (g_queue_is_empty(&key->running) && g_queue_is_empty(&key->waiting))
        g_hash_table_remove(pool->keys, key->name);
}

/* Runs in the main loop, after the job's worker thread has ended. */
static gboolean on_job_finished(gpointer data)
{
    Job *job = data;
    WorkerPool *pool = job->pool;

    if (pool) {
        KeyQueue *key = job->key;
        g_queue_remove(&key->running, job);
        if (!job->answered)
            complete_job(job, g_steal_pointer(&job->result), job->error);

        /* complete_job()'s callback may have queued a job, so the key may still be in use. */
        start_waiting_jobs(key);
        remove_job_queue_if_empty(pool, key);
    }

    job_free(job);
    return G_SOURCE_REMOVE;
}

static void run_in_thread(gpointer data, gpointer user)
{
    Job *job = data;
    job->result = job->options.run(job->options.data, &job->error);
    g_atomic_int_set(&job->has_run, TRUE);

    /* Not g_main_context_invoke: during startup, while no loop runs, it would run the callback
     * in this thread. */
    main_context_invoke_later(job->context, on_job_finished, job, NULL);
}

static gboolean on_job_timeout(gpointer data)
{
    Job *job = data;
    g_clear_pointer(&job->deadline, g_source_unref);

    /* It is the main loop that is late, as during a slow start. */
    if (g_atomic_int_get(&job->has_run))
        return G_SOURCE_REMOVE;

    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_TIMEOUT, "%s has not answered for %.0f s",
                   job->options.key,
                   (double)(g_get_monotonic_time() - job->submitted_at) / G_USEC_PER_SEC);
    complete_job(job, NULL, error);

    if (!job->started) {
        KeyQueue *key = job->key;
        g_queue_remove(&key->waiting, job);
        remove_job_queue_if_empty(job->pool, key);
        job_free(job);
    }
    return G_SOURCE_REMOVE;
}

static gboolean all_jobs_overdue(KeyQueue *key)
{
    if (g_queue_get_length(&key->running) < WORKER_PER_KEY)
        return FALSE;
    for (const GList *item = key->running.head; item; item = item->next)
        if (!((const Job *)item->data)->answered)
            return FALSE;
    return TRUE;
}

void worker_submit(WorkerPool *pool, const WorkerJob *options)
{
    KeyQueue *key = g_hash_table_lookup(pool->keys, options->key);
    if (!key) {
        key = g_new0(KeyQueue, 1);
        key->name = g_strdup(options->key);
        g_hash_table_insert(pool->keys, key->name, key);
    }
    Job *job = g_new(Job, 1);
    *job = (Job){.options = *options, .pool = pool, .key = key};
    job->options.key = key->name;
    job->context = g_main_context_ref(pool->context);
    job->submitted_at = g_get_monotonic_time();

    if (all_jobs_overdue(key)) {
        job->submitted_at = ((const Job *)g_queue_peek_head(&key->running))->submitted_at;
        g_queue_push_tail(&key->waiting, job);
        job->deadline = gsource_attach_with_callback(g_idle_source_new(), pool->context,
                                                     on_job_timeout, job);
        return;
    }
    job->deadline = gsource_attach_with_callback(g_timeout_source_new(options->deadline),
                                                 pool->context, on_job_timeout, job);
    if (g_queue_get_length(&key->running) < WORKER_PER_KEY)
        start_job(key, job);
    else
        g_queue_push_tail(&key->waiting, job);
}

void worker_submit_json_in_out(WorkerPool *pool, const char *key, guint deadline,
                               WorkerFunction run, json_t *data, WorkerDone done, gpointer user)
{
    worker_submit(pool, &(WorkerJob){key, deadline, run, data, wire_json_free, wire_json_free,
                                     done, user});
}

double worker_overdue_seconds(const WorkerPool *pool, const char *key)
{
    KeyQueue *queue = g_hash_table_lookup(pool->keys, key);
    const Job *oldest = queue ? g_queue_peek_head(&queue->running) : NULL;
    if (!oldest)
        return 0;
    gint64 age = g_get_monotonic_time() - oldest->submitted_at;
    return age > (gint64)oldest->options.deadline * 1000 ? (double)age / G_USEC_PER_SEC : 0;
}

WorkerPool *worker_pool_new(void)
{
    WorkerPool *pool = g_new0(WorkerPool, 1);
    pool->threads = g_thread_pool_new(run_in_thread, NULL, -1, FALSE, NULL);
    pool->keys = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, key_queue_free);
    pool->context = g_main_context_ref_thread_default();
    return pool;
}

void worker_pool_free(WorkerPool *pool)
{
    if (!pool)
        return;

    HASH_EACH (KeyQueue, key, pool->keys) {
        for (GList *item = key->running.head; item; item = item->next) {
            Job *abandoned = item->data;
            abandoned->pool = NULL;
            abandoned->answered = TRUE;
            gsource_destroy_and_clear(&abandoned->deadline);
        }
        for (GList *item = key->waiting.head; item; item = item->next)
            job_free(item->data);
    }

    /* Do not wait for the threads: a stuck one may never return. */
    g_thread_pool_free(pool->threads, FALSE, FALSE);
    g_hash_table_destroy(pool->keys);
    g_main_context_unref(pool->context);
    g_free(pool);
}
