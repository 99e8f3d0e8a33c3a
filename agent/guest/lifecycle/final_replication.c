#include "agent/guest/lifecycle/final_replication.h"

#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/params/replica.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"

#include <stdio.h>

enum { POLL_US = 200000, AGENT_TIMEOUT = 10 /* seconds */ };

typedef struct {
    const char *id, *name; /* borrowed from the agent's guest list */
    json_t *begun;         /* reply to replica.run; NULL until the run has started */
    TaskWatch watch;
} ReplicationRun;

static void replication_run_clear(gpointer data)
{
    ReplicationRun *run = data;
    task_watch_clear(&run->watch);
    json_decref(run->begun);
}

static gboolean has_active_replica(const json_t *replicas, const char *id)
{
    WIRE_EACH (replica_item, row, replica_list_result(replicas).replicas)
        if (g_str_equal(WIRE_OR(row, guest, ""), id) && g_strcmp0(row.state, "kept") != 0)
            return TRUE;
    return FALSE;
}

/* Starts the guest's replication task, or polls it; returns TRUE once it has ended. A start
 * that is refused because the guest has another task is retried. */
static gboolean start_or_poll_replication(ReplicationRun *run, GError **error)
{
    if (run->begun)
        return task_state_has_ended(task_poll(&run->watch, error));

    g_autoptr(GError) failure = NULL;
    run->begun = agent_call_local(
        run->watch.user, "replica.run",
        replica_run_params_json(&(ReplicaRunParams){.guest = run->id}), &failure);
    run->watch.id = task_reply(run->begun).task;

    if (run->begun || wire_error_code(failure) == WIRE_ERROR_BUSY)
        return FALSE;
    g_propagate_error(error, g_steal_pointer(&failure));
    return TRUE;
}

static gboolean await_replications(GArray *runs, const char *program)
{
    gboolean ok = TRUE;
    Waiter waiter = waiter_with_retry_timeout(NULL, GUEST_LAST_RUNS_SECONDS, POLL_US);
    for (gboolean is_late = FALSE; runs->len > 0;
         is_late = runs->len > 0 && !wait_before_retry(&waiter)) {
        for (guint i = runs->len; i-- > 0;) {
            ReplicationRun *run = &g_array_index(runs, ReplicationRun, i);
            g_autoptr(GError) error = NULL;
            gboolean is_over = start_or_poll_replication(run, &error);
            if (!is_over && !is_late)
                continue;
            if (!is_over && run->begun)
                task_cancel(&run->watch);

            if (is_over && !error)
                (void)printf("%s %s is replicated\n", run->id, run->name);
            else
                (void)fprintf(stderr, "%s: a replica of %s %s was not updated: %s\n", program,
                              run->id, run->name,
                              error ? error->message : "the final replication timed out");
            ok = ok && is_over && !error;
            g_array_remove_index(runs, i);
        }
    }
    return ok;
}

gboolean guest_run_final_replication(const char *socket, const char *program)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) replicas =
        agent_call_local(socket, "replica.list", json_object(), &error);
    g_autoptr(json_t) here = NULL;
    if (replicas)
        here = agent_call_local(socket, "guest.list", json_object(), &error);
    if (!here) {
        (void)fprintf(stderr, "%s: cannot run the final replications: %s\n", program,
                      error->message);
        return FALSE;
    }

    g_autoptr(GArray) runs = g_array_new(FALSE, FALSE, sizeof(ReplicationRun));
    g_array_set_clear_func(runs, replication_run_clear);
    WIRE_EACH (guest_item, guest, guest_list_result(here).guests) {
        const ReplicationRun run = {WIRE_OR(guest, id, ""), WIRE_OR(guest, name, ""),
                                    .watch = agent_task_watch_new(socket, NULL, AGENT_TIMEOUT)};
        if (has_active_replica(replicas, run.id))
            g_array_append_val(runs, run);
    }
    return await_replications(runs, program);
}
