/* move/tasks - the tasks that move guests: guest.migrate and guest.plan (source.h), node.drain
 * and node.undrain (drain.h), migration.receive (reception.h). */
#include "agent/agent.h"
#include "agent/cluster/settings.h"
#include "agent/guest/left.h"
#include "agent/guest/subject.h"
#include "agent/ha/manager.h"
#include "agent/move/drain.h"
#include "agent/move/reception.h"
#include "agent/move/route.h"
#include "agent/move/source.h"
#include "agent/task/board.h"
#include "agent/task/kind.h"
#include "backend/wire/error.h"

enum { PACE_TASKS = 200, PACE_BYTES = 1 << 20 /* less says nothing of the network */ };

/* Bytes a second of the last move there over the same link that had something to carry and no
 * limit; 0: there was none. */
static double measured_pace(const TaskStart *start)
{
    const TaskEngine *engine = task_board_engine(start->agent->tasks);
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, PACE_TASKS);
    for (guint i = 0; i < tasks->len; i++) {
        const TaskInfo *info = tasks->pdata[i];
        double bytes = wire_get_number(info->result, "bytes", 0);
        double ms = wire_get_number(info->result, "ms", (info->ended - info->started) * 1000);
        const TaskKind *kind = task_board_hooks(start->agent->tasks)->find(info->method);
        if (info->state == TASK_DONE && kind && kind->run == move_run && bytes >= PACE_BYTES &&
            ms > 0 && !json_object_get(info->params, "bandwidth") &&
            json_equal(json_object_get(info->params, "node"),
                       json_object_get(start->params, "node")) &&
            json_equal(json_object_get(info->params, "link"),
                       json_object_get(start->params, "link")))
            return bytes / ms * 1000;
    }
    return 0;
}

static gboolean check_move(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    const char *node = wire_get_string(start->params, "node", "");
    if (g_str_equal(node, start->agent->node))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "node", "%s %s is on %s already",
                               guest->id, guest->summary->name, node);
    if (!guest_permits(guest, GUEST_ACT_MIGRATE, error))
        return FALSE;
    json_object_set_new(start->params, MOVE_MANAGED,
                        json_boolean(ha_manager_has(start->agent->ha, guest)));
    gint64 usual = cluster_settings_integer(start->agent->store, "move_bandwidth");
    if (usual > 0 && !json_object_get(start->params, "bandwidth"))
        json_object_set_new(start->params, "bandwidth", json_integer(usual));
    if (!json_object_get(start->params, "link"))
        json_object_set_new(
            start->params, "link",
            json_integer(cluster_settings_integer(start->agent->store, "move_link")));
    json_object_set_new(start->params, "pace", json_real(measured_pace(start)));
    /* Tags and notes go with it. */
    json_object_set_new(start->params, "document",
                        guest_table_document(start->agent->guests, guest));
    return TRUE;
}

/* What the person did not say is as set for the cluster. */
static gboolean check_drain(TaskStart *start, GError **error)
{
    static const char *const same[][2] = {{"parallel", "drain_parallel"},
                                          {"order", "drain_order"}};
    g_autoptr(json_t) all = cluster_settings_all(start->agent->store);
    for (size_t i = 0; i < G_N_ELEMENTS(same); i++)
        if (!json_object_get(start->params, same[i][0]))
            json_object_set(start->params, same[i][0], json_object_get(all, same[i][1]));
    return TRUE;
}

/* A guest that has moved away is known there; one that did not arrive is not here. */
static void end_move(Agent *agent, const TaskInfo *info)
{
    if (!guest_table_find(agent->guests, info->object))
        guest_table_part(agent->guests, info->object);
}

static void end_reception(Agent *agent, const TaskInfo *info)
{
    if (info->state == TASK_DONE)
        guest_table_take(agent->guests, info->object);
    else
        end_move(agent, info);
}

const TaskKind move_task_kinds[] = {
    {.method = "guest.migrate",
     .peers_cancel = TRUE,
     .lane = TASK_LANE_BULK,
     .check = check_move,
     .run = move_run,
     .recover = move_recover,
     .ended = end_move},
    {.method = "guest.plan",
     .plans = TRUE,
     .peers_cancel = TRUE,
     .lane = TASK_LANE_POWER,
     .check = check_move,
     .run = move_plan_run,
     .recover = move_plan_recover},
    {.method = "migration.receive",
     .lane = TASK_LANE_FREE,
     .run = move_reception_run,
     .recover = move_reception_recover,
     .changed = guest_take_changed,
     .ended = end_reception},
    {.method = "node.drain",
     .variant = &(const DrainWay){DRAIN_AWAY},
     .lane = TASK_LANE_FREE,
     .check = check_drain,
     .run = drain_run,
     .recover = drain_recover},
    {.method = "guest.recover",
     .variant = &(const DrainWay){DRAIN_FROM_LOST},
     .lane = TASK_LANE_FREE,
     .check = guest_recover_check,
     .run = drain_run,
     .recover = drain_recover},
    {.method = "node.undrain",
     .variant = &(const DrainWay){DRAIN_BACK},
     .lane = TASK_LANE_FREE,
     .check = check_drain,
     .run = drain_run,
     .recover = drain_recover},
    {.method = NULL},
};
