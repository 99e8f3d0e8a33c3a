#include "tui/command/action/tasks.h"

#include "backend/wire/action/action.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/task.h"
#include "backend/wire/task.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"

enum { LIST_SHORT = 200, LIST_LONG = 10000, GROWTH = 4 };

static const CommandColumn child_columns[] = {{"id", "CHILD"},    {"method", "WHAT", AS_TITLE},
                                              {"node", "NODE"},   {"state", "STATE"},
                                              {"error", "ERROR"}, {NULL}};

static void mark_partial_tasks(json_t *tasks)
{
    JSON_EACH (task, tasks)
        if (task_is_partial(task))
            wire_set_string(task, "state", "partial");
}

/* ---- task ls ---- */

/* Returns a new array of the tasks whose parent is not among them. */
static json_t *drop_children(json_t *tasks)
{
    g_autoptr(json_t) by_id = json_object();
    WIRE_EACH (task_item, task, tasks)
        (void)json_object_set(by_id, WIRE_OR(task, id, ""), task.json);

    json_t *rest = json_array();
    WIRE_EACH (task_item, task, tasks) {
        const TaskItem parent = task_item(json_object_get(by_id, WIRE_OR(task, parent, "")));
        if (!task_is_child_of(task.json, parent.id, parent.owner))
            (void)json_array_append(rest, task.json);
    }
    return rest;
}

/* Returns the node's count after this step. */
static gint64 count_up(json_t *counts, const char *node)
{
    const gint64 count = wire_get_integer(counts, node, 0) + 1;
    wire_set_integer(counts, node, count);
    return count;
}

/* Whether a node has sent all that was asked, yet fewer than `limit` tasks without a parent. */
static gboolean lacks_parents(const json_t *tasks, gint64 asked, gint64 limit)
{
    g_autoptr(json_t) listed = json_object();
    g_autoptr(json_t) parents = json_object();
    WIRE_EACH (task_item, task, tasks) {
        const char *node = WIRE_OR(task, node, "");
        if (!task.parent)
            (void)count_up(parents, node);
        if (count_up(listed, node) == asked && wire_get_integer(parents, node, 0) < limit)
            return TRUE;
    }
    return FALSE;
}

/* Returns a new array with the first `limit` tasks of each node. */
static json_t *keep_newest(const json_t *tasks, gint64 limit)
{
    g_autoptr(json_t) counts = json_object();
    json_t *kept = json_array();
    WIRE_EACH (task_item, task, tasks)
        if (count_up(counts, WIRE_OR(task, node, "")) <= limit)
            (void)json_array_append(kept, task.json);
    return kept;
}

/* A parent is older than its children, so a short list would have them without it. Children do
 * not count towards the limit. */
static json_t *list_parents(const CommandContext *cmd)
{
    const TaskListParams params = task_list_params(cmd->params);
    const gint64 limit = WIRE_OR(params, limit, LIST_SHORT);
    g_autoptr(json_t) longer = json_copy(cmd->params);
    CommandContext query = *cmd;
    query.params = longer;

    for (gint64 asked = MAX(limit, LIST_SHORT);; asked = MIN(asked * GROWTH, LIST_LONG)) {
        wire_set_integer(longer, "limit", asked);
        g_autoptr(json_t) tasks = command_query_all_nodes(&query);

        /* A node that has failed would be waited for, and reported, once more. */
        const gboolean may_ask_again = asked < LIST_LONG && *cmd->status == 0;
        if (may_ask_again && lacks_parents(tasks, asked, limit))
            continue;

        g_autoptr(json_t) parents = drop_children(tasks);
        return keep_newest(parents, limit);
    }
}

gboolean command_task_list(const CommandContext *cmd, GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;

    const gboolean is_table = command_is_human_output(cmd);
    const gboolean folds = is_table && !task_list_arguments(cmd->params).all;
    g_autoptr(json_t) tasks = folds ? list_parents(cmd) : command_query_all_nodes(cmd);
    if (json_array_size(tasks) == 0 && *cmd->status != 0)
        return TRUE;

    if (is_table)
        mark_partial_tasks(tasks);
    return command_print_result(cmd, tasks);
}

/* ---- task show ---- */

/* A hung node must not delay the other tasks on one guest. A deletion also removes the volumes
 * that its guest has left on other nodes. */
static gboolean may_have_children_elsewhere(const TaskItem *task)
{
    GuestKind kind;
    int number;
    if (!guest_id_parse(WIRE_OR(*task, object, ""), &kind, &number))
        return TRUE;

    const json_t *params = task_show_result(task->json).params;
    if (json_array_size(json_object_get(params, "volumes_elsewhere")) > 0)
        return TRUE;

    const WireMethod *method = wire_method_find(WIRE_OR(*task, method, ""));
    return !method || method->sends;
}

static json_t *list_tasks(const CommandContext *cmd, Connection *connection, gint64 limit,
                          GError **error)
{
    const TaskListParams params = {.limit = limit};
    return command_send_rpc(cmd, connection, "task.list", task_list_params_json(&params),
                            error);
}

/* Returns a result of task.list that reaches back to the parent. */
static json_t *list_tasks_since(const CommandContext *cmd, Connection *connection,
                                const TaskItem *parent, GError **error)
{
    g_autoptr(json_t) listed = list_tasks(cmd, connection, LIST_SHORT, error);
    if (!listed)
        return NULL;

    WIRE_EACH (task_item, task, task_list_result(listed).tasks)
        if (task.created <= parent->created)
            return g_steal_pointer(&listed);
    return list_tasks(cmd, connection, LIST_LONG, error);
}

static void warn_of_missing_children(const GError *failure)
{
    command_print_notice("warning: some of its children may be missing: %s", failure->message);
}

/* Adds a node's children to the array, the oldest first. */
static void add_children(const CommandContext *cmd, Connection *connection,
                         const TaskItem *parent, json_t *children)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) listed = list_tasks_since(cmd, connection, parent, &failure);
    if (!listed) {
        warn_of_missing_children(failure);
        return;
    }

    const size_t end = json_array_size(children);
    JSON_EACH (task, task_list_result(listed).tasks)
        if (task_is_child_of(task, parent->id, parent->owner))
            (void)json_array_insert(children, end, task);
}

static gboolean add_children_of_all_nodes(const CommandContext *cmd, const TaskItem *parent,
                                          json_t *children, GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;

    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        g_autoptr(GError) failure = NULL;
        Connection *connection = client_connection(cmd->client, i, &failure);
        if (connection)
            add_children(cmd, connection, parent, children);
        else
            warn_of_missing_children(failure);
    }
    return TRUE;
}

gboolean command_task_show(const CommandContext *cmd, GError **error)
{
    Connection *connection = NULL;
    g_autoptr(json_t) task = command_call_method(cmd, &connection, error);
    if (!task)
        return FALSE;

    if (cmd->method->waits && task_state_of(task) != TASK_DONE)
        *cmd->status = 1;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, task);

    /* The table of children says the same for people. */
    if (g_strcmp0(task_item(task).method, ACTION_RUN) == 0)
        (void)json_object_del(json_object_get(task, "params"), "work");
    (void)json_object_del(task_result_of(task), "targets");
    (void)command_print_result(cmd, task);

    const TaskItem parent = task_item(task);
    g_autoptr(json_t) children = json_array();
    if (!may_have_children_elsewhere(&parent))
        add_children(cmd, connection, &parent, children);
    else if (!add_children_of_all_nodes(cmd, &parent, children, error))
        return FALSE;
    if (json_array_size(children) == 0)
        return TRUE;

    mark_partial_tasks(children);
    (void)command_print_text(cmd, "\n");
    return command_print_table(cmd, child_columns, children);
}
