/* node drain and undrain: the node's own task makes the plan, which is shown and asked about,
 * and a second one does it, whether this command waits for it or not. guest recover is one
 * task, without a plan. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "tui/command/migrate.h"
#include "tui/command/output.h"
#include "tui/command/steps.h"
#include "tui/screen/text.h"

#include <string.h>

enum { ANSWER_DEADLINE = 60000 /* ms */ };

/* The session with the agent of that node: one that is given, else one of its cluster. */
static Connection *find_node(const Act *act, const char *name, GError **error)
{
    for (int round = 0; round < 2; round++) {
        for (guint i = 0; i < client_count(act->client); i++) {
            const ClientNode *node = client_node(act->client, i);
            g_autoptr(json_t) list =
                node->error ? NULL
                            : client_call(act->client, node->connection, "node.list",
                                          json_object(), ANSWER_DEADLINE, NULL);
            const json_t *own = json_array_get(json_object_get(list, "nodes"), 0);
            if (g_strcmp0(wire_get_string(own, "id", NULL), name) == 0)
                return node->connection;
        }
        if (round == 0 && !client_add_peers(act->client, act->options, error))
            return NULL;
    }
    return wire_fail_null(error, WIRE_ERROR_UNREACHABLE,
                          "%s is not reached: name it with -H %s", name, name);
}

/* Of the task: what was given, but for what is this command's own. */
static json_t *task_params(const Act *act, gboolean plan)
{
    static const char *const own[] = {"node", "yes", "plan"};
    json_t *params = json_copy(act->arguments->params);
    for (size_t i = 0; i < G_N_ELEMENTS(own); i++)
        json_object_del(params, own[i]);
    if (plan)
        json_object_set_new(params, "plan", json_true());
    return params;
}

/* Its identifier; caller frees. */
static char *start(const Act *act, Connection *connection, gboolean plan, GError **error)
{
    g_autoptr(json_t) begun = client_call(act->client, connection, act->method->name,
                                          task_params(act, plan), ANSWER_DEADLINE, error);
    return begun ? g_strdup(wire_get_string(begun, "task", "")) : NULL;
}

static guint count_obstacles(const json_t *plans)
{
    guint count = 0;
    size_t index;
    const json_t *plan;
    json_array_foreach(plans, index, plan)
    {
        count += (guint)json_array_size(json_object_get(plan, "obstacles"));
    }
    return count;
}

/* "web is on node2", "db stays on node1: ..."; *stay: how many do. */
static gboolean print_rows(const json_t *rows, guint *stay)
{
    g_autoptr(GString) text = g_string_new(NULL);
    size_t index;
    const json_t *row;
    json_array_foreach(rows, index, row)
    {
        gboolean moved = wire_get_boolean(row, "moved", FALSE);
        *stay += moved ? 0 : 1;
        g_autofree char *line =
            g_strdup_printf("%s %s on %s%s%s", wire_get_string(row, "name", "?"),
                            moved ? "is" : "stays", wire_get_string(row, "node", "?"),
                            moved ? "" : ": ", wire_get_string(row, "error", ""));
        g_autofree char *clean = text_clean(line);
        g_string_append_printf(text, "%s\n", clean);
    }
    return output_print(text->str);
}

/* Waits for the task and says where each guest is; or, with --no-wait, the task's identifier.
 */
static gboolean follow(const Act *act, Connection *connection, const char *task, guint *stay,
                       GError **error)
{
    g_autoptr(json_t) ended = NULL;
    if (act->arguments->no_wait) {
        g_autofree char *clean = text_clean(task);
        g_autofree char *line = g_strconcat(clean, "\n", NULL);
        *act->status = output_print(line) ? *act->status : 1;
        return TRUE;
    }
    gboolean good = act_follow_task(act, connection, task, &ended, error);
    const json_t *rows = json_object_get(json_object_get(ended, "result"), "guests");
    if (ended && act->options->format != OUTPUT_TABLE)
        return act_print(act, ended) && good;
    if (ended && !print_rows(rows, stay))
        *act->status = 1;
    return good;
}

static gboolean begin(const Act *act, Connection *connection, GError **error)
{
    guint stay = 0;
    g_autofree char *task = start(act, connection, FALSE, error);
    return task && follow(act, connection, task, &stay, error);
}

gboolean act_guest_recover(const Act *act, GError **error)
{
    guint stay = 0;
    Connection *connection = act_confirm(act, error) ? act_find_connection(act, error) : NULL;
    g_autoptr(json_t) begun =
        connection ? client_call(act->client, connection, act->method->name,
                                 json_copy(act->arguments->params), ANSWER_DEADLINE, error)
                   : NULL;
    if (!begun || !follow(act, connection, wire_get_string(begun, "task", ""), &stay, error))
        return FALSE;
    *act->status = stay > 0 ? 1 : *act->status;
    return TRUE;
}

gboolean act_node_drain(const Act *act, GError **error)
{
    const json_t *given = act->arguments->params;
    Connection *connection = find_node(act, wire_get_string(given, "node", ""), error);
    g_autofree char *task = connection ? start(act, connection, TRUE, error) : NULL;
    g_autoptr(json_t) ended = NULL;
    if (!task || !act_follow_task(act, connection, task, &ended, error))
        return FALSE;
    const json_t *plans = json_object_get(json_object_get(ended, "result"), "guests");
    guint obstacles = count_obstacles(plans);
    if (!move_print_plans(act, plans))
        *act->status = 1;
    if (wire_get_boolean(given, "plan", FALSE)) {
        *act->status = obstacles ? 1 : *act->status;
        return TRUE;
    }
    /* The node is in maintenance from now on, or no more, all the same. */
    if (json_array_size(plans) == 0)
        return begin(act, connection, error) && (act->options->format != OUTPUT_TABLE ||
                                                 output_print("there is no guest to move\n"));
    if (obstacles && !wire_get_boolean(given, "skip", FALSE))
        return move_refuse(obstacles, error);
    return steps_confirm(act, "moved", error) && begin(act, connection, error);
}
