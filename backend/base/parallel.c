#include "backend/base/parallel.h"

#include "backend/base/error.h"

typedef struct {
    const Parallel *work;
    gpointer user;
    GMutex mutex; /* protects next() and the fields below */
    gboolean ended;
    GError *failure;
} Run;

static gpointer worker_thread_main(gpointer data)
{
    Run *run = data;
    g_autofree gpointer item = g_malloc0(run->work->item_size);
    g_autoptr(GError) error = NULL;

    for (gboolean more = TRUE; more;) {
        g_mutex_lock(&run->mutex);
        more = !run->ended && !error && run->work->next(run->user, item, &error);
        run->ended = !more;
        if (!run->failure)
            run->failure = g_steal_pointer(&error);
        g_mutex_unlock(&run->mutex);

        if (more)
            (void)run->work->process(run->user, item, &error);
    }

    if (run->work->clear)
        run->work->clear(item);
    return NULL;
}

gboolean parallel_run(const Parallel *work, gpointer user, GError **error)
{
    Run run = {work, user};
    g_autofree GThread **threads = g_new0(GThread *, work->threads);

    g_mutex_init(&run.mutex);
    for (guint i = 0; i < work->threads; i++)
        threads[i] = g_thread_new("copy", worker_thread_main, &run);
    for (guint i = 0; i < work->threads; i++)
        (void)g_thread_join(threads[i]);
    g_mutex_clear(&run.mutex);

    if (run.failure)
        return wire_pass(error, &run.failure);
    return TRUE;
}
