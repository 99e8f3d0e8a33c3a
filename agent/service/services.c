/* node.services, and the tasks node.restart and node.service.
 *
 * Each important service has a row in `services`, which also describes the impact of
 * interrupting it now. Any other unit is listed, and can be restarted, only while it is in the
 * failed state. */
#include "agent/cluster/cluster.h"
#include "agent/core/inventory.h"
#include "agent/ha/manager/manager.h"
#include "agent/rpc/handlers.h"
#include "agent/task/start.h"
#include "backend/base/each.h"
#include "backend/base/program.h"
#include "backend/node/units.h"
#include "backend/wire/params/node.h"
#include "backend/wire/remedy.h"

#include <string.h>

#define UNIT_ROW(X) X(TEXT, service) X(TEXT, unit) X(TEXT, state) X(TEXT, active)
WIRE_STRUCT(UnitRow, unit_row, UNIT_ROW)

enum {
    LIST_DEADLINE = 45000, /* ms */
    ACTION_SECONDS = 300,
    /* Systemd reports a simple service as started once it has forked. */
    STARTUP_DELAY_US = G_USEC_PER_SEC,
};

/* ---- the impact of an interruption: a new string, or NULL for none ---- */

static gboolean is_guest_running_or_paused(const json_t *guest)
{
    return text_is_any(wire_get_string(guest, "state", ""), "running", "paused");
}

static gboolean guest_has_task(const json_t *guest)
{
    return wire_get_string(guest, "task", NULL) != NULL;
}

static guint count_guests(const Agent *agent, const char *type,
                          gboolean (*counts)(const json_t *))
{
    g_autoptr(GString) text =
        inventory_list_as_json(agent->inventory, OBJECT_GUEST, NULL, FALSE);
    g_autoptr(json_t) guests = json_loadb(text->str, text->len, 0, NULL);
    guint count = 0;
    JSON_EACH (guest, guests)
        count += g_str_equal(wire_get_string(guest, "type", ""), type) && counts(guest);
    return count;
}

/* node: NULL for all. */
static guint count_ha_guests(const Agent *agent, const char *node)
{
    g_autoptr(json_t) guests = agent->ha ? ha_manager_list_guests(agent->ha) : NULL;
    guint count = 0;
    JSON_EACH (guest, guests)
        count += !node || g_str_equal(wire_get_string(guest, "node", ""), node);
    return count;
}

static char *describe_impact_on_ha_lease(const Agent *agent)
{
    if (!count_ha_guests(agent, agent->node))
        return NULL;
    return g_strdup_printf("%s has guests under high availability, and its watchdog resets it "
                           "if it loses its lease meanwhile. Drain the node first",
                           agent->node);
}

/* Counts votes, including those of a quorum device. */
static gboolean has_quorum_without_this_node(const Agent *agent)
{
    const Membership *membership = cluster_manager_membership(agent->cluster);
    const MembershipView *view = membership ? membership_get_view(membership) : NULL;
    const MembershipNode *own = view ? membership_view_find_by_id(view, view->own) : NULL;
    return own && 2 * ((gint64)view->total - own->votes) > view->expected;
}

static char *describe_impact_on_quorum(const Agent *agent)
{
    if (count_ha_guests(agent, agent->node) || !count_ha_guests(agent, NULL) ||
        has_quorum_without_this_node(agent))
        return describe_impact_on_ha_lease(agent);
    return g_strdup(
        "the other nodes are not a majority, so their guests under high availability may be "
        "stopped. Bring all nodes and the quorum device up first");
}

static char *describe_impact_on_tasks(const Agent *agent)
{
    guint count = count_guests(agent, "vm", guest_has_task);
    return count
               ? g_strdup_printf(
                     "the running tasks on VMs would fail (%u on %s). Wait for them to finish",
                     count, agent->node)
               : NULL;
}

static char *describe_impact_on_network(const Agent *agent)
{
    return g_strdup("it takes the bridges down, with their guests and your own session. Use "
                    "'gantry network set', which undoes a mistake");
}

static const struct Service {
    const char *name;
    char *(*harm)(const Agent *agent);
    gboolean needed_for_access; /* with this service stopped, Gantry cannot reach the node to
                                   restart it */
    const char *guest_type; /* type of guests that an interruption affects, if harm is NULL */
    const char *loss;       /* what interrupting the service does to running guests */
} services[] = {
    {"gantryd", .needed_for_access = TRUE},
    {"gantry-launcher", .needed_for_access = TRUE},
    {"gantry-keeper", describe_impact_on_ha_lease},
    {"gantry-api"},
    {"gantry-firewall"},
    {"gantry-vnets"},
    {"corosync", describe_impact_on_quorum},
    {"corosync-qdevice", describe_impact_on_quorum},
    {"libvirtd", describe_impact_on_tasks},
    {"virtqemud", describe_impact_on_tasks},
    {"virtlogd", .guest_type = "vm",
     .loss = "running VMs would lose their log and serial output"},
    {"lxc", .guest_type = "ct", .loss = "running containers would be shut down"},
    {"lxcfs", .guest_type = "ct", .loss = "running containers would lose files of /proc"},
    {"networking", describe_impact_on_network},
    {"ssh", .needed_for_access = TRUE},
    {"chrony"},
    {"systemd-timesyncd"},
    {"systemd-journald"},
    {"cron"},
    {"postfix"},
    {"iscsid"},
    {"multipathd"},
    {"smartmontools"},
    {"zfs-zed"},
};

static const struct Service *find_systemd_service(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(services); i++)
        if (g_str_equal(services[i].name, name))
            return &services[i];
    return NULL;
}

static char *describe_impact_of_interruption(const struct Service *service, const Agent *agent)
{
    guint count = service->guest_type
                      ? count_guests(agent, service->guest_type, is_guest_running_or_paused)
                      : 0;
    if (count)
        return g_strdup_printf("%s (%u on %s). Drain the node first", service->loss, count,
                               agent->node);
    return service->harm ? service->harm(agent) : NULL;
}

/* ---- listing services ---- */

static gpointer read_systemd_service_states(gpointer unused, GError **error)
{
    g_autoptr(json_t) failed = node_units_list_failed(error);
    if (!failed)
        return NULL;

    g_autoptr(GPtrArray) names = g_ptr_array_new();
    for (size_t i = 0; i < G_N_ELEMENTS(services); i++)
        g_ptr_array_add(names, (gpointer)(gintptr)services[i].name);
    JSON_EACH (name, failed)
        g_ptr_array_add(names, (gpointer)(gintptr)json_string_value(name));
    g_ptr_array_add(names, NULL);

    return node_units_query_systemd((const char *const *)names->pdata, error);
}

static void on_services_listed(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    json_t *rows = result;
    JSON_EACH (row, rows) {
        const UnitRow unit = unit_row(row);
        const struct Service *service = find_systemd_service(unit.service);
        gboolean active = g_str_equal(unit.active, "active");
        g_autofree char *impact =
            service && active ? describe_impact_of_interruption(service, request->agent) : NULL;
        json_object_set_new(row, "node", json_string(request->agent->node));
        wire_set_string(row, "harm", impact);
    }

    request_finish_with_worker_result(rows ? json_pack("{s:o}", "services", rows) : NULL, error,
                                      request);
}

static void serve_systemd_service_list(Request *request)
{
    worker_submit_json_in_out(request->agent->workers, "systemd", LIST_DEADLINE,
                              read_systemd_service_states, NULL, on_services_listed, request);
}

const HandlerRow handlers_services[] = {
    {"node.services", serve_systemd_service_list},
    {NULL, NULL},
};

/* ---- the tasks; the parameters of node.restart are among those of node.service ---- */

/* Added to the task's parameters by prepare_service_action(). `harm` is the reason given for
 * refusing the action if the systemd service is active. */
#define OBJECTION(X) X(STRING, harm)
WIRE_STRUCT(Objection, objection, OBJECTION)

static char *normalize_service_name(const char *typed)
{
    char *name = g_strdup(typed);
    if (g_str_has_suffix(name, ".service"))
        name[strlen(name) - strlen(".service")] = '\0';
    if (g_str_equal(name, "sshd"))
        name[strlen("ssh")] = '\0';
    return name;
}

static gboolean prepare_service_action(TaskStart *start, GError **error)
{
    const Agent *agent = start->agent;
    const NodeServiceParams params = node_service_params(start->params);
    const char *action = WIRE_OR(params, action, "restart");
    g_autofree char *name = normalize_service_name(params.service);
    const CorosyncText *conf = cluster_manager_corosync_conf(agent->cluster);
    g_autoptr(CorosyncNode) member = conf ? corosync_conf_find_node(conf, name) : NULL;
    const struct Service *service = find_systemd_service(name);

    if (!service && (member || g_str_equal(name, agent->node)))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "service",
            "%s is a node, not a service: 'gantry node reboot %s' reboots it", name, name);
    if (!node_unit_name_is_valid(name, FALSE))
        return wire_fail_remedy(
            error, REMEDY("node.services"), WIRE_ERROR_PARAMS, "service",
            "'%s' is not a valid service name: 'gantry node services' lists them",
            params.service);

    g_autofree char *impact = NULL;
    if (service && service->needed_for_access && g_str_equal(action, "stop"))
        impact = g_strdup("Gantry could not start it again. Restart it instead");
    else if (service && !g_str_equal(action, "start"))
        impact = describe_impact_of_interruption(service, agent);
    json_object_update_new(start->params, objection_json(&(Objection){.harm = impact}));

    g_autofree char *object = g_strconcat("service/", name, NULL);
    task_start_set_object(start, object, name, "");
    return TRUE;
}

static json_t *read_systemd_unit_status(const char *name, GError **error)
{
    g_autoptr(json_t) units =
        node_units_query_systemd((const char *const[]){name, NULL}, error);
    if (units && !json_array_size(units))
        return wire_fail_remedy_null(
            error, REMEDY("node.services"), WIRE_ERROR_NOT_FOUND, "service",
            "%s has no service %s: 'gantry node services' lists them", g_get_host_name(), name);
    return json_incref(json_array_get(units, 0));
}

static gboolean check_action_allowed(const TaskRequest *request, const UnitRow *unit,
                                     const Job *job, GError **error)
{
    const NodeServiceParams params = node_service_params(request->params);
    const char *active = unit->active;
    const char *impact = objection(request->params).harm;

    if (!find_systemd_service(request->name) && !g_str_equal(active, "failed"))
        return wire_fail_field(
            error, WIRE_ERROR_NOT_FOUND, "service",
            "%s is not a service that Gantry manages, and has not failed: use systemctl on %s",
            request->name, g_get_host_name());

    /* Restarting a service that is not running interrupts nothing, so it needs no --force. */
    if (!impact || text_is_any(active, "failed", "inactive"))
        return TRUE;
    if (!params.force)
        return wire_fail(error, WIRE_ERROR_STATE, "will not %s %s: %s, or give --force",
                         WIRE_OR(params, action, "restart"), request->name, impact);
    job_warn(job, "forced, although %.*s", (int)strcspn(impact, "."), impact);
    return TRUE;
}

/* systemd remembers the failure of a unit whose file is gone, that has since been masked, or
 * that never had a file, such as a scope. After reset-failed there is nothing to start. */
static gboolean is_failed_unit_gone_or_masked(const char *name, const char *unit)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) now = read_systemd_unit_status(unit, &failure);
    return now ? g_str_equal(unit_row(now).state, "masked") && !find_systemd_service(name)
               : wire_error_code(failure) == WIRE_ERROR_NOT_FOUND;
}

static gboolean run_service_action(const TaskRequest *request, const Job *job, json_t **result,
                                   GError **error)
{
    const NodeServiceParams params = node_service_params(request->params);
    const char *action = WIRE_OR(params, action, "restart");

    g_autoptr(json_t) old_status = read_systemd_unit_status(request->name, error);
    if (!old_status)
        return FALSE;
    const UnitRow before = unit_row(old_status);
    if (!check_action_allowed(request, &before, job, error))
        return FALSE;

    const char *unit = before.unit;
    /* A unit that has failed too often refuses to start until its count is reset. */
    const char *const reset[] = {"systemctl", "reset-failed", "--", unit, NULL};
    const char *const command[] = {"systemctl", action, "--", unit, NULL};
    gboolean resets = g_str_equal(before.active, "failed") && !g_str_equal(action, "reload");
    if (resets && !program_run(reset, ACTION_SECONDS, NULL, error))
        return FALSE;

    if (resets && is_failed_unit_gone_or_masked(request->name, unit)) {
        job_warn(job,
                 "%s is masked or has no file, so nothing was started; its failure is cleared",
                 unit);
        *result = json_pack("{s:s,s:s}", "unit", unit, "state", "stopped");
        return TRUE;
    }

    job_log(job, "systemctl %s %s", action, unit);
    g_autoptr(GError) failure = NULL;
    gboolean done = program_run(command, ACTION_SECONDS, NULL, &failure);

    g_usleep(STARTUP_DELAY_US);
    g_autoptr(json_t) new_status = read_systemd_unit_status(unit, NULL);
    const UnitRow after = unit_row(new_status);
    const char *state = WIRE_OR(after, state, "unknown");
    gboolean is_up = text_is_any(state, "running", "done");
    /* A unit that is not in `services` may be a oneshot, which exits when done. */
    gboolean has_ended = g_str_equal(state, "stopped") && !find_systemd_service(request->name);

    if (!done && !g_str_equal(state, "failed"))
        return wire_pass(error, &failure);
    if (g_str_equal(action, "stop") ? is_up : !is_up && !has_ended)
        return wire_fail(
            error, WIRE_ERROR_FAILED,
            "%s is in the state '%s' after its %s: see why with 'gantry node log %s "
            "--unit %s'",
            request->name, state, action, g_get_host_name(), unit);

    *result = json_pack("{s:s,s:s}", "unit", unit, "state", state);
    return TRUE;
}

const TaskKind service_task_kinds[] = {
    {.method = "node.restart",
     .lane = TASK_LANE_PATIENT,
     .helps = TRUE,
     .check = prepare_service_action,
     .run = run_service_action},
    {.method = "node.service",
     .lane = TASK_LANE_PATIENT,
     .helps = TRUE,
     .check = prepare_service_action,
     .run = run_service_action},
    {.method = NULL},
};
