#include "backend/guest/lxc/observe/work.h"

#include "backend/base/each.h"
#include "backend/base/source.h"

struct LxcThreadPool {
    gatomicrefcount references; /* one reference for the owner, and one per thread */
    GMutex mutex;               /* guards `closed`, `running` and posting to `context` */
    GCond idle;
    gboolean closed;
    int running;
    /* Only the context's thread uses the remaining members. */
    GMainContext *context;
    GQueue waiting;
    GPtrArray *active;
    int late;
};

typedef struct {
    LxcThreadPool *work;
    const LxcWorkKind *kind;
    gpointer input, result, user;
    gint64 begun; /* monotonic microseconds */
    gboolean late;
} WorkItem;

static void work_item_free(gpointer data)
{
    WorkItem *item = data;
    item->kind->free_input(item->input);
    if (item->result)
        item->kind->free_result(item->result);
    g_free(item);
}

static void lxc_thread_pool_unref(LxcThreadPool *work)
{
    if (!g_atomic_ref_count_dec(&work->references))
        return;
    g_main_context_unref(work->context);
    g_mutex_clear(&work->mutex);
    g_cond_clear(&work->idle);
    g_free(work);
}

static void start_queued_work_items(LxcThreadPool *work);

static gboolean finish_work_item(gpointer data)
{
    WorkItem *item = data;
    LxcThreadPool *work = item->work;
    g_ptr_array_remove_fast(work->active, item);
    if (item->late)
        work->late--;

    item->kind->done(item->input, g_steal_pointer(&item->result), item->user);
    work_item_free(item);

    start_queued_work_items(work);
    return G_SOURCE_REMOVE;
}

static gpointer run_work_item(gpointer data)
{
    WorkItem *item = data;
    LxcThreadPool *work = item->work;
    item->result = item->kind->run(item->input);

    g_mutex_lock(&work->mutex);
    gboolean closed = work->closed;
    if (!closed)
        main_context_invoke_later(work->context, finish_work_item, item, NULL);
    work->running--;
    g_cond_signal(&work->idle);
    g_mutex_unlock(&work->mutex);

    if (closed)
        work_item_free(item);
    lxc_thread_pool_unref(work);
    return NULL;
}

static void start_queued_work_items(LxcThreadPool *work)
{
    /* Reading closed without the lock is safe: only this thread sets it. */
    while (!work->closed && (int)work->active->len - work->late < LXC_WORK_THREADS) {
        WorkItem *item = g_queue_pop_head(&work->waiting);
        if (!item)
            return;

        item->begun = g_get_monotonic_time();
        g_ptr_array_add(work->active, item);
        g_atomic_ref_count_inc(&work->references);
        g_mutex_lock(&work->mutex);
        work->running++;
        g_mutex_unlock(&work->mutex);

        g_thread_unref(g_thread_new("lxc-work", run_work_item, item));
    }
}

LxcThreadPool *lxc_thread_pool_new(GMainContext *context)
{
    LxcThreadPool *work = g_new0(LxcThreadPool, 1);
    g_atomic_ref_count_init(&work->references);
    g_mutex_init(&work->mutex);
    g_cond_init(&work->idle);
    g_queue_init(&work->waiting);
    work->context = g_main_context_ref(context);
    work->active = g_ptr_array_new();
    return work;
}

void lxc_thread_pool_submit(LxcThreadPool *work, const LxcWorkKind *kind, gpointer input,
                            gpointer user)
{
    WorkItem *item = g_new0(WorkItem, 1);
    *item = (WorkItem){.work = work, .kind = kind, .input = input, .user = user};
    g_queue_push_tail(&work->waiting, item);
    start_queued_work_items(work);
}

void lxc_thread_pool_check_deadlines(LxcThreadPool *work)
{
    gint64 limit = g_get_monotonic_time() - (gint64)LXC_WORK_DEADLINE * G_USEC_PER_SEC;
    PTR_EACH (WorkItem, item, work->active) {
        if (item->late || item->begun > limit)
            continue;
        item->late = TRUE;
        work->late++;
        item->kind->late(item->input, item->user);
    }

    start_queued_work_items(work);
}

void lxc_thread_pool_free(LxcThreadPool *work)
{
    if (!work)
        return;
    g_queue_clear_full(&work->waiting, work_item_free);

    gint64 deadline = g_get_monotonic_time() + G_USEC_PER_SEC;
    g_mutex_lock(&work->mutex);
    while (work->running > work->late && g_cond_wait_until(&work->idle, &work->mutex, deadline))
        ;
    work->closed = TRUE;
    g_mutex_unlock(&work->mutex);

    /* Deliver the results that arrived meanwhile. */
    while (g_main_context_iteration(work->context, FALSE))
        ;

    g_queue_clear_full(&work->waiting, work_item_free);
    g_ptr_array_free(work->active, TRUE);
    lxc_thread_pool_unref(work);
}
