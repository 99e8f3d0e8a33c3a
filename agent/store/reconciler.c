#include "agent/store/reconciler.h"

#include "backend/base/error.h"

typedef struct {
    ReconcilerDone done;
    gpointer user;
} Callback;

void reconciler_watch_store_path(Reconciler *reconciler, const char *folder,
                                 StoreChanged changed)
{
    guint watch = store_watch(reconciler->store, folder, changed, reconciler->owner, NULL);
    reconciler->watches = g_slist_prepend(reconciler->watches, GUINT_TO_POINTER(watch));
}

static gboolean on_reconcile_due(gpointer user)
{
    Reconciler *reconciler = user;
    reconciler->scheduled = 0;
    reconciler->reconcile(reconciler->owner);
    return G_SOURCE_REMOVE;
}

void reconciler_schedule(Reconciler *reconciler)
{
    if (!reconciler->scheduled)
        reconciler->scheduled = g_timeout_add(reconciler->delay, on_reconcile_due, reconciler);
}

void reconciler_hurry(Reconciler *reconciler)
{
    g_clear_handle_id(&reconciler->scheduled, g_source_remove);
    reconciler->scheduled = g_timeout_add(0, on_reconcile_due, reconciler);
}

void reconciler_set_periodic_check(Reconciler *reconciler, gboolean on)
{
    if (!on)
        g_clear_handle_id(&reconciler->checking, g_source_remove);
    else if (!reconciler->checking)
        reconciler->checking = g_timeout_add_seconds(reconciler->check_seconds,
                                                     reconciler->check, reconciler->owner);
}

void reconciler_call_after_next_pass(Reconciler *reconciler, ReconcilerDone done, gpointer user)
{
    const Callback callback = {done, user};
    reconciler->waiting =
        g_slist_append(reconciler->waiting, g_memdup2(&callback, sizeof callback));
}

gboolean reconciler_try_begin_pass(Reconciler *reconciler)
{
    reconciler->again = reconciler->running;
    if (reconciler->running)
        return FALSE;
    reconciler->running = TRUE;
    reconciler->served = g_steal_pointer(&reconciler->waiting);
    return TRUE;
}

void reconciler_request_another_pass(Reconciler *reconciler)
{
    reconciler->waiting =
        g_slist_concat(g_steal_pointer(&reconciler->served), reconciler->waiting);
    reconciler->again = TRUE;
}

void reconciler_end_pass(Reconciler *reconciler, const GError *error)
{
    GSList *served = g_steal_pointer(&reconciler->served);
    reconciler->running = FALSE;
    if (reconciler->again)
        reconciler_schedule(reconciler);

    for (GSList *link = served; link; link = link->next)
        ((Callback *)link->data)->done(error, ((Callback *)link->data)->user);
    g_slist_free_full(served, g_free);
}

void reconciler_stop_and_clear(Reconciler *reconciler)
{
    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_CANCELLED, "the agent is stopping");
    reconciler_end_pass(reconciler, error);
    (void)reconciler_try_begin_pass(reconciler);
    reconciler_end_pass(reconciler, error);

    for (GSList *link = reconciler->watches; link; link = link->next)
        store_unwatch(reconciler->store, GPOINTER_TO_UINT(link->data));
    g_slist_free(g_steal_pointer(&reconciler->watches));
    g_clear_handle_id(&reconciler->scheduled, g_source_remove);
    reconciler_set_periodic_check(reconciler, FALSE);
}
