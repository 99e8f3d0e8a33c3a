#include "agent/proxmox/https/queue.h"

#include <event2/event.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct ApiQueue {
    ApiSessionPool *pool;
    const char *socket;
    ApiQueueUpgrade upgrade;
    GThreadPool *workers;
    GAsyncQueue *done;   /* of QueueJob */
    int wake;            /* an eventfd; signals finished work */
    GHashTable *running; /* request key -> the QueueJob that answers it */
};

typedef struct QueueJob {
    GPtrArray *connections; /* the waiting clients; not modified once a worker has the job */
    ApiRequest *request;
    ApiReply reply;
    gboolean old;          /* the reply is stale and should be refreshed */
    struct QueueJob *next; /* an identical request, queued behind this one */
    /* Used by api_queue_run_in_worker() instead of the fields above. */
    void (*run)(const char *socket, gpointer data);
    void (*done)(gpointer data);
    gpointer data;
} QueueJob;

static void queue_job_free(QueueJob *work)
{
    g_ptr_array_unref(work->connections);
    if (work->request)
        api_request_free(work->request);
    api_reply_clear(&work->reply);
    g_free(work);
}

/* Returns whether any client is still connected; if not, the request is skipped. */
static gboolean has_open_client(const QueueJob *work)
{
    for (guint i = 0; i < work->connections->len; i++)
        if (api_connection_is_open(work->connections->pdata[i]))
            return TRUE;
    return FALSE;
}

/* Runs in a worker. */
static void run_queued_work(gpointer data, gpointer user)
{
    QueueJob *work = data;
    ApiQueue *queue = user;
    const guint64 one = 1;

    if (work->run)
        work->run(queue->socket, work->data);
    else if (work->connections->len == 0)
        api_answer_on_cache_miss(queue->pool, queue->socket, work->request, &work->reply);
    else if (has_open_client(work))
        work->old =
            api_answer_using_cache(queue->pool, queue->socket, work->request, &work->reply);

    g_async_queue_push(queue->done, work);
    (void)!write(queue->wake, &one, sizeof one);
}

static void push_job_to_thread_pool(ApiQueue *queue, QueueJob *work)
{
    if (work->request->question)
        g_hash_table_insert(queue->running, work->request->question, work);
    (void)g_thread_pool_push(queue->workers, work, NULL);
}

/* Refreshes a cached reply in the background, with no client waiting. */
static void queue_cached_reply_refresh(ApiQueue *queue, ApiRequest *request)
{
    QueueJob *work = g_new0(QueueJob, 1);
    *work = (QueueJob){.connections = g_ptr_array_new(), .request = request};
    (void)g_thread_pool_push(queue->workers, work, NULL);
}

static void finish_queued_api_job(ApiQueue *queue, QueueJob *work)
{
    if (work->done) {
        work->done(work->data);
        g_free(work);
        return;
    }
    if (work->reply.stream) {
        queue->upgrade(queue, work->connections->pdata[0], work->request,
                       g_steal_pointer(&work->reply.stream));
        queue_job_free(work);
        return;
    }

    if (work->request->question && work->connections->len > 0)
        g_hash_table_remove(queue->running, work->request->question);
    if (work->next)
        push_job_to_thread_pool(queue, work->next);

    /* A client may send its next request as soon as it is answered. */
    for (guint i = 0; i < work->connections->len; i++)
        api_connection_send_reply(work->connections->pdata[i], &work->reply);

    if (work->old)
        queue_cached_reply_refresh(queue, g_steal_pointer(&work->request));
    queue_job_free(work);
}

static void on_jobs_done(evutil_socket_t descriptor, short what, void *user)
{
    ApiQueue *queue = user;
    guint64 count;
    QueueJob *work;
    (void)!read(descriptor, &count, sizeof count);
    while ((work = g_async_queue_try_pop(queue->done)))
        finish_queued_api_job(queue, work);
}

void api_queue_run_in_worker(ApiQueue *queue, void (*run)(const char *socket, gpointer data),
                             void (*done)(gpointer data), gpointer data)
{
    QueueJob *work = g_new0(QueueJob, 1);
    *work = (QueueJob){.run = run, .done = done, .data = data};
    (void)g_thread_pool_push(queue->workers, work, NULL);
}

void api_queue_add_http_request(ApiQueue *queue, ApiConnection *connection, ApiRequest *request)
{
    QueueJob *same =
        request->question ? g_hash_table_lookup(queue->running, request->question) : NULL;
    if (same && same->next) {
        g_ptr_array_add(same->next->connections, connection);
        api_request_free(request);
        return;
    }

    if (g_thread_pool_unprocessed(queue->workers) >= QUEUE_MAX) {
        api_connection_refuse(connection, 503, "too many requests");
        api_request_free(request);
        return;
    }

    QueueJob *work = g_new0(QueueJob, 1);
    *work = (QueueJob){.connections = g_ptr_array_new(), .request = request};
    g_ptr_array_add(work->connections, connection);
    if (same)
        same->next = work;
    else
        push_job_to_thread_pool(queue, work);
}

ApiQueue *api_queue_new(struct event_base *base, ApiSessionPool *pool, const char *socket,
                        ApiQueueUpgrade upgrade)
{
    ApiQueue *queue = g_new0(ApiQueue, 1);
    *queue = (ApiQueue){.pool = pool,
                        .socket = socket,
                        .upgrade = upgrade,
                        .done = g_async_queue_new(),
                        .wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
                        .running = g_hash_table_new(g_str_hash, g_str_equal)};
    queue->workers = g_thread_pool_new(run_queued_work, queue, QUEUE_WORKERS, FALSE, NULL);
    (void)event_add(event_new(base, queue->wake, EV_READ | EV_PERSIST, on_jobs_done, queue),
                    NULL);
    return queue;
}
