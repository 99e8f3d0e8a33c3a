#include "tui/app/action/follow_up.h"

#include "backend/wire/message.h"
#include "backend/wire/task.h"
#include "tui/app/action/pending_action.h"

typedef struct {
    Console *console;
    const Cluster *cluster;
    const Action *action;
    json_t *params;
} TaskToShow;

/* A user who is busy with something else gets only the task's message. */
static void on_shown_task_end(const json_t *task, const GError *error, gpointer user)
{
    g_autofree TaskToShow *self = user;
    g_autoptr(json_t) params = self->params;
    Console *console = self->console;

    if (error || !console->screen || self->cluster != console_current_cluster(console))
        return;
    if (console->overlays->len || console_get_opening_form(console) || console->filtering ||
        console_current_view(console)->class->whole)
        return;

    self->action->shows_task(console, params, task);
}

void follow_up_show_task(Console *console, Cluster *cluster, guint node, const Action *action,
                         const json_t *params, const json_t *answer)
{
    const TaskReply reply = task_reply(answer);
    if (!reply.given.task || !action->shows_task)
        return;

    const TaskToShow shown = {console, cluster, action, json_deep_copy(params)};
    (void)cluster_call(cluster, node, "task.wait", json_pack("{s:s}", "task", reply.task), 0,
                       on_shown_task_end, g_memdup2(&shown, sizeof shown));
}
