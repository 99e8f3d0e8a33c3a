/* Tasks: /nodes/{node}/tasks, and /cluster/tasks. */
#include "backend/wire/params/task.h"
#include "agent/proxmox/routes/route.h"
#include "agent/proxmox/routes/upid.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/wire/reason.h"

#include <string.h>

enum { LOG_PIECE = 65536, LINES_MAX = 50000, PAGE_ITEMS = 50, TASKS_MAX = 10000 };

static gboolean has_task_ended(const json_t *task)
{
    return task_state_has_ended(task_state_of(task));
}

/* Returns "OK", or why the task failed. */
static const char *exit_status(const json_t *task)
{
    const TaskState state = task_state_of(task);
    if (state == TASK_DONE)
        return "OK";

    const TaskItem item = task_item(task);
    return WIRE_OR(item, error,
                   state == TASK_CANCELLED ? "interrupted by signal" : "unexpected status");
}

/* Returns the task's exit status as a new string, in the Proxmox wording that clients match. */
static json_t *exit_status_in_proxmox_wording(const json_t *task)
{
    if (task_is_partial(task))
        return json_sprintf("done in part: %s", exit_status(task));
    return wire_reason_of_task(task) == WIRE_REASON_CANNOT_LINK
               ? json_sprintf("Linked clone feature for the storage of this guest's volumes is "
                              "not available: %s",
                              exit_status(task))
               : wire_json_string_new(exit_status(task));
}

/* Returns the fields of the task's UPID, which several replies repeat, or NULL if its id cannot
 * be converted to a UPID. */
static json_t *upid_fields(const json_t *task)
{
    g_auto(ProxmoxTask) parts = {0};
    g_autofree char *upid = proxmox_upid_of_task(task);
    if (!upid || !proxmox_upid_parse(upid, &parts, NULL))
        return NULL;
    return json_pack("{s:s,s:s,s:s,s:s,s:s,s:I,s:I,s:I}", "upid", upid, "node", parts.node,
                     "type", parts.type, "id", parts.id, "user", parts.user, "starttime",
                     (json_int_t)parts.started, "pid", (json_int_t)parts.pid, "pstart",
                     (json_int_t)parts.pstart);
}

/* ---- one task ---- */

static json_t *call_method_on_upid_task(const ProxmoxCall *call, const char *method,
                                        GError **error)
{
    g_auto(ProxmoxTask) parts = {0};
    if (!proxmox_upid_parse(call->args.upid, &parts, error))
        return NULL;
    return proxmox_call_gantryd(call, method, json_pack("{s:s}", "task", parts.task), error);
}

static json_t *show_status(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) task = call_method_on_upid_task(call, "task.show", error);
    json_t *made = task ? upid_fields(task) : NULL;
    if (!made)
        return NULL;

    /* Return the UPID that the client sent, even if Gantry would now generate a different
     * one. */
    wire_set_nonempty_string(made, "upid", call->args.upid);
    wire_set_string(made, "status", has_task_ended(task) ? "stopped" : "running");
    if (has_task_ended(task))
        json_object_set_new(made, "exitstatus", exit_status_in_proxmox_wording(task));
    return made;
}

static gboolean read_task_log(const ProxmoxCall *call, const char *id, GString *text,
                              GError **error)
{
    for (gint64 offset = 0;;) {
        g_autoptr(json_t) piece = proxmox_call_gantryd(
            call, "task.log", json_pack("{s:s,s:I}", "task", id, "offset", (json_int_t)offset),
            error);
        if (!piece)
            return FALSE;

        const TaskLogResult result = task_log_result(piece);
        gint64 next = WIRE_OR(result, offset, offset);
        g_string_append(text, result.text);
        if (next <= offset || text->len > (gsize)LOG_PIECE * 256)
            return TRUE;
        offset = next;
    }
}

static json_t *show_task_log(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) task = call_method_on_upid_task(call, "task.show", error);
    if (!task)
        return NULL;

    const TaskItem item = task_item(task);
    g_autoptr(GString) text = g_string_new(NULL);
    if (!read_task_log(call, WIRE_OR(item, id, ""), text, error))
        return NULL;

    if (text->len > 0 && text->str[text->len - 1] != '\n')
        g_string_append_c(text, '\n');
    if (has_task_ended(task))
        g_string_append_printf(
            text, strcmp(exit_status(task), "OK") == 0 ? "TASK %s\n" : "TASK ERROR: %s\n",
            exit_status(task));

    g_auto(GStrv) parts = g_strsplit(text->str, "\n", -1);
    g_autoptr(json_t) lines = wire_array_from_strv(parts);
    (void)json_array_remove(lines, json_array_size(lines) - 1); /* after the last newline */
    return proxmox_paginate_log(call, lines, call->args.download ? 0 : PAGE_ITEMS);
}

static json_t *stop_task(const ProxmoxCall *call, GError **error)
{
    json_decref(call_method_on_upid_task(call, "task.cancel", error));
    return NULL;
}

/* ---- lists ---- */

/* Returns whether the status passes the call's filter. A finished Gantry task is never
 * "warning" or "unknown". */
static gboolean matches_status_filter(const ProxmoxCall *call, const char *status)
{
    const char *kind = g_str_equal(status, "OK")        ? "ok"
                       : g_str_equal(status, "RUNNING") ? "unknown"
                                                        : "error";
    if (call->args.errors)
        return !g_str_equal(kind, "ok");

    STRINGS_EACH (word, call->args.statusfilter)
        if (g_ascii_strcasecmp(word, kind) == 0)
            return TRUE;
    return !call->args.given.statusfilter;
}

/* Returns the task as lists have it, or NULL. running is the status of one that has not ended,
 * or NULL for none. */
static json_t *build_row(const json_t *task, const char *running)
{
    json_t *made = upid_fields(task);
    if (!made)
        return NULL;

    if (has_task_ended(task)) {
        wire_set_integer(made, "endtime", task_item(task).ended);
        json_object_set_new(made, "status", exit_status_in_proxmox_wording(task));
    } else if (running) {
        json_object_set_new(made, "status", json_string(running));
    }
    return made;
}

static gboolean has_row_filter(const ProxmoxCall *call)
{
    return call->args.typefilter || call->args.vmid || call->args.errors ||
           call->args.given.statusfilter || *call->args.userfilter || call->args.since ||
           call->args.given.until;
}

static gboolean matches_row_filter(const ProxmoxCall *call, PveTask listed)
{
    const char *type = call->args.typefilter;
    g_autofree char *vmid = g_strdup_printf("%d", (int)call->args.vmid);

    if (type && g_strcmp0(type, listed.type) != 0)
        return FALSE;
    if (call->args.vmid && g_strcmp0(vmid, listed.id) != 0)
        return FALSE;
    if (!matches_status_filter(call, listed.status) ||
        !strstr(listed.user, call->args.userfilter))
        return FALSE;
    return listed.starttime >= call->args.since &&
           listed.starttime <= WIRE_OR(call->args, until, G_MAXINT64);
}

static gboolean matches_filter(const ProxmoxCall *call, const json_t *task)
{
    const char *source = WIRE_OR(call->args, source, "archive");
    if (strcmp(source, "all") != 0 && (strcmp(source, "active") == 0) == has_task_ended(task))
        return FALSE;
    if (!has_row_filter(call))
        return TRUE;

    g_autoptr(json_t) row = build_row(task, "RUNNING");
    return row && matches_row_filter(call, pve_task(row));
}

typedef struct {
    json_t *task;
    double end;
} SortedTask;

/* As in Proxmox VE, running tasks come first, and then the last to end. So a backup job
 * precedes the tasks of its guests, and monitors that read one row get the result of the whole
 * run. */
static int compare_last_ended_first(gconstpointer a, gconstpointer b)
{
    const double one = ((const SortedTask *)a)->end, other = ((const SortedTask *)b)->end;
    return (one < other) - (one > other);
}

/* Returns a new array of the tasks that the call lists, in its order. */
static json_t *select_tasks(const ProxmoxCall *call, const json_t *tasks)
{
    g_autoptr(GArray) sorted = g_array_new(FALSE, FALSE, sizeof(SortedTask));
    JSON_EACH (task, tasks) {
        const double ended = json_number_value(json_object_get(task, "ended"));
        const SortedTask one = {task, has_task_ended(task) ? ended : G_MAXDOUBLE};
        if (!call->node || matches_filter(call, task))
            g_array_append_val(sorted, one);
    }
    g_array_sort(sorted, compare_last_ended_first);

    json_t *selected = json_array();
    ARRAY_EACH (const SortedTask, one, sorted)
        json_array_append(selected, one->task);
    return selected;
}

static void append_rows(const json_t *tasks, const char *running, json_t *list)
{
    JSON_EACH (task, tasks) {
        json_t *row = build_row(task, running);
        if (row)
            json_array_append_new(list, row);
    }
}

static json_t *fetch_tasks(const ProxmoxCall *call, bool brief, GError **error)
{
    const TaskListParams params = {.limit = TASKS_MAX, .brief = brief};
    return proxmox_rpc_get_result_field(call, "task.list", task_list_params_json(&params),
                                        "tasks", error);
}

static json_t *list_tasks(const ProxmoxCall *call, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) found = fetch_tasks(call, true, &failure);
    if (failure && wire_error_reason(failure) != WIRE_REASON_UNKNOWN_PARAMETER)
        return wire_pass_null(error, &failure);

    if (failure) /* a node of 0.5.0 */
        found = fetch_tasks(call, false, error);
    if (!found)
        return NULL;

    g_autoptr(json_t) selected = select_tasks(call, found);
    g_autoptr(json_t) page = proxmox_paginate(call, selected, PAGE_ITEMS);
    json_t *made = json_array();
    append_rows(page, "RUNNING", made);
    return made;
}

json_t *proxmox_list_cluster_tasks(const ProxmoxCall *call, GError **error)
{
    static const char *const methods[] = {"task.list", NULL};
    g_autoptr(json_t) nodes = proxmox_rpc_all_nodes(call, methods);
    json_t *made = json_array();
    JSON_MEMBERS (name, results, nodes) {
        if (json_is_null(results))
            proxmox_warn(call, "the tasks of %s are missing: it is offline", name);

        g_autoptr(json_t) selected =
            select_tasks(call, proxmox_node_get_result_field(results, "task.list", "tasks"));
        append_rows(selected, NULL, made);
    }
    return made;
}

static const ProxmoxParameter list_parameters[] = {
    {"errors", PROXMOX_BOOLEAN},
    {"limit", PROXMOX_INTEGER, .min = 0, .max = G_MAXINT32},
    {"since", PROXMOX_INTEGER, .min = 0, .max = G_MAXINT64},
    {"source", PROXMOX_STRING, .choices = "archive|active|all"},
    {"start", PROXMOX_INTEGER, .min = 0, .max = G_MAXINT32},
    {"statusfilter", PROXMOX_LIST},
    {"typefilter", PROXMOX_STRING, .max = 64},
    {"until", PROXMOX_INTEGER, .min = 0, .max = G_MAXINT64},
    {"userfilter", PROXMOX_STRING, .max = 64},
    PROXMOX_VMID("vmid", FALSE),
    PROXMOX_END};
static const ProxmoxParameter log_parameters[] = {
    {"download", PROXMOX_BOOLEAN}, /* the whole log, but still as JSON */
    {"limit", PROXMOX_INTEGER, .min = 0, .max = LINES_MAX},
    {"start", PROXMOX_INTEGER, .min = 0, .max = G_MAXINT32},
    PROXMOX_END};

const ProxmoxRoute proxmox_rows_task[] = {
    {"GET", "/nodes/{node}/tasks", list_parameters, .answer = list_tasks,
     .help = "the newest tasks of a node"},
    {"GET", "/nodes/{node}/tasks/{upid}/status", .answer = show_status,
     .help = "a task's status"},
    {"GET", "/nodes/{node}/tasks/{upid}/log", log_parameters, .answer = show_task_log,
     .help = "a task's log"},
    {"DELETE", "/nodes/{node}/tasks/{upid}", .answer = stop_task, .help = "cancels a task"},
    {.verb = NULL},
};
