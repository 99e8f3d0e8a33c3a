/* doctor.* and problem.list: what is wrong on this node, and accepting or dismissing it. */
#include "agent/core/alarms.h"
#include "agent/doctor/accepted.h"
#include "agent/doctor/facts.h"
#include "agent/doctor/monitor.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/mappings.h"
#include "agent/guest/inventory/remote.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/recovery/start_gate.h"
#include "agent/guest/rules/admission.h"
#include "agent/guest/rules/obstacle.h"
#include "agent/notify/failures.h"
#include "agent/notify/notifier.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/task/manager.h"
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/doctor/doctor.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/params/doctor.h"
#include "backend/wire/params/problem.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/task.h"

#include <string.h>

enum { DAY = 86400, ACCEPTED_MAX = 1000, PROBE_DEADLINE = 5000 /* ms */ };

static json_t *list_accepted_doctor_findings(const Agent *agent)
{
    if (!request_check_store_ready(agent, wire_method_find("doctor.accepted"), NULL))
        return json_array();
    return doctor_list_acceptances(agent->store);
}

static void serve_problem_list(Request *request)
{
    const Agent *agent = request->agent;
    g_autoptr(json_t) listed = alarms_list_problems(agent->alarms);
    json_t *problems = json_deep_copy(listed);

    JSON_EACH (problem, problems)
        if (notifier_expects_problem(agent->notifier, problem))
            wire_set_boolean(problem, "held", TRUE);

    if (agent->notifier && problem_list_params(request->params).tasks)
        task_failures_add_problems(notifier_get_failures(agent->notifier), problems);
    request_reply_with_result(request, json_pack("{s:o}", "problems", problems));
}

/* Refuses the request and returns NULL, unless it names a task. */
static const TaskInfo *require_task(Request *request)
{
    const TaskEngine *engine = task_manager_get_engine(request->agent->tasks);
    if (!engine || !request->agent->notifier) {
        request_refuse(request, WIRE_ERROR_UNAVAILABLE, NULL,
                       "the agent has not read its tasks yet: try again");
        return NULL;
    }

    const char *id = task_show_params(request->params).task;
    const TaskInfo *task = task_engine_find_task_info(engine, id);
    if (!task)
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "task", "there is no task %s", id);
    return task;
}

static void serve_task_dismiss(Request *request)
{
    const TaskInfo *task = require_task(request);
    if (!task)
        return;

    if (task->state == TASK_FAILED)
        task_failures_dismiss(notifier_get_failures(request->agent->notifier), task, request);
    else
        request_refuse(
            request, WIRE_ERROR_STATE, "task",
            "task %s has not failed: 'gantry problem ls --tasks' lists those that have",
            task->id);
}

static void serve_task_seen(Request *request)
{
    const TaskInfo *task = require_task(request);
    if (task)
        task_failures_mark_seen(notifier_get_failures(request->agent->notifier), task, request);
}

/* The check same-address cannot see the addresses of every VM. */
static void advise_on_running_copies(const Agent *agent, const json_t *guests, json_t *advice)
{
    g_autoptr(json_t) everywhere = guest_table_list_cluster_guests(agent->guests, NULL);
    WIRE_EACH (guest_item, copy, guests) {
        if (!copy.copy_of || g_strcmp0(copy.state, "running") != 0)
            continue;

        const ClusterGuestItem original =
            cluster_guest_item(wire_array_find(everywhere, "name", copy.copy_of));
        if (g_strcmp0(original.state, "running") == 0 &&
            !guest_table_node_is_lost(agent->guests, original.node))
            wire_array_add_printf(advice,
                                  "%s and its copy %s are both running, perhaps with one IP "
                                  "address: shut one down, or rename the copy to keep both",
                                  original.name, copy.name);
    }
}

static void advise_on_secure_boot(const json_t *lacking, json_t *advice)
{
    g_autoptr(GString) names = g_string_new(NULL);
    JSON_EACH (name, lacking)
        text_append_item(names, ", ", "%s", json_string_value(name));

    if (names->len)
        wire_array_add_printf(advice,
                              "these VMs lack Microsoft's Secure Boot certificates of 2023, "
                              "which new boot loaders need: %s. Suspend BitLocker, shut each "
                              "down, and run 'gantry guest enroll-keys VM'",
                              names->str);
}

static void advise_on_machine_types(const json_t *deprecated, json_t *advice)
{
    g_autoptr(GString) names = g_string_new(NULL);
    JSON_EACH (name, deprecated)
        text_append_item(names, ", ", "%s", json_string_value(name));

    if (names->len)
        wire_array_add_printf(
            advice,
            "these VMs have a deprecated machine type, which a later QEMU will "
            "not start: %s. Run 'gantry guest set VM --unset machine_type', "
            "then shut each down and start it",
            names->str);
}

/* Clients match acceptances with findings, and one of 0.5.0 cannot translate a stored name. */
static json_t *list_acceptances_of_findings(const Agent *agent, const json_t *findings)
{
    json_t *accepted = list_accepted_doctor_findings(agent);
    WIRE_EACH (finding_item, finding, findings) {
        json_t *stored = doctor_find_acceptance(finding.json, accepted);
        if (!g_str_has_prefix(wire_get_string(stored, "finding", ""), "alarm"))
            continue;

        json_t *translated = json_copy(stored);
        wire_set_string(translated, "finding", finding.id);
        json_array_append_new(accepted, translated);
    }
    return accepted;
}

static void on_doctor_input_gathered(const json_t *facts, gpointer user)
{
    Request *request = user;
    DoctorMonitor *monitor = alarms_get_checker(request->agent->alarms);
    json_t *findings = doctor_evaluate(facts);
    if (monitor)
        doctor_monitor_reconcile(monitor, facts, findings);

    g_autoptr(json_t) checks = doctor_list_check_names();
    json_t *advice = start_gate_list_advice(request->agent);
    advise_on_running_copies(request->agent, json_object_get(facts, "guests"), advice);
    advise_on_secure_boot(json_object_get(facts, "secureboot"), advice);
    advise_on_machine_types(json_object_get(facts, "machines"), advice);

    request_reply_with_result(
        request,
        json_pack("{s:s,s:s?,s:i,s:o,s:o,s:o}", "node", request->agent->node, "cluster",
                  node_item(json_object_get(facts, "node")).cluster, "checks",
                  (int)json_array_size(checks), "findings", findings, "accepted",
                  list_acceptances_of_findings(request->agent, findings), "advice", advice));
}

static void serve_doctor_check(Request *request)
{
    doctor_gather_facts(request->agent, DOCTOR_SOURCES_ALL, NULL, on_doctor_input_gathered,
                        request);
}

static void serve_accepted_findings(Request *request)
{
    request_reply_with_result(
        request, json_pack("{s:o}", "accepted", list_accepted_doctor_findings(request->agent)));
}

static StoreTransaction *build_accept_finding_transaction(const Store *store, gpointer user,
                                                          GError **error)
{
    const Request *request = user;
    const DoctorAcceptParams params = doctor_accept_params(request->params);
    g_autoptr(json_t) checks = doctor_list_check_names();
    g_autofree char *check = g_strndup(params.finding, strcspn(params.finding, ":@"));
    if (!wire_array_has(checks, check))
        return wire_fail_field_null(
            error, WIRE_ERROR_NOT_FOUND, "finding",
            "there is no check '%s': 'gantry doctor' lists the findings", check);

    g_autoptr(json_t) before = document_read(store, DOCTOR_ACCEPTED_PATH, NULL);
    g_autoptr(json_t) document = json_object();
    JSON_MEMBERS (finding, acceptance, before)
        if (doctor_acceptance_is_current(acceptance) && !g_str_equal(finding, params.finding))
            json_object_set(document, finding, acceptance);
    if (json_object_size(document) >= ACCEPTED_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "%d findings are accepted already, which is the limit: revoke "
                              "some, or accept a whole check by its name",
                              ACCEPTED_MAX);

    json_object_set_new(
        document, params.finding,
        json_pack("{s:s,s:s*,s:o,s:I,s:o*}", "severity", WIRE_OR(params, severity, "warning"),
                  "reason", params.reason, "by", wire_json_string_new(request->user), "since",
                  (json_int_t)wire_now_unix_seconds(), "until",
                  params.days ? json_integer(wire_now_unix_seconds() + params.days * DAY)
                              : NULL));
    return document_replace(store, DOCTOR_ACCEPTED_PATH, document);
}

/* Removes the acceptance in each form in which it is stored. Returns FALSE if there is none. */
static gboolean remove_acceptance(json_t *document, const char *finding)
{
    g_autofree char *wanted = doctor_translate_name(finding);
    g_autoptr(json_t) before = json_copy(document);
    JSON_MEMBERS (name, acceptance, before) {
        g_autofree char *translated = doctor_translate_name(name);
        if (g_str_equal(translated, wanted))
            (void)json_object_del(document, name);
    }
    return json_object_size(document) < json_object_size(before);
}

static StoreTransaction *build_unaccept_finding_transaction(const Store *store, gpointer user,
                                                            GError **error)
{
    const Request *request = user;
    const char *finding = doctor_revoke_params(request->params).finding;
    g_autoptr(json_t) document = document_read(store, DOCTOR_ACCEPTED_PATH, NULL);
    if (remove_acceptance(document, finding))
        return document_replace(store, DOCTOR_ACCEPTED_PATH, document);

    JSON_MEMBERS (id, acceptance, document)
        if (doctor_acceptance_is_current(acceptance) && g_str_has_prefix(id, finding) &&
            strspn(id + strlen(finding), ":@"))
            return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "finding",
                                        "cannot revoke check '%s': only individual findings of "
                                        "it were accepted. Did you mean %s?",
                                        finding, id);
    return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "finding",
                                "cannot revoke finding '%s', which is not marked as accepted: "
                                "'gantry doctor accepted' lists the accepted findings",
                                finding);
}

/* ---- doctor.guest: a guest's disks, NICs and devices whose source this node lacks ---- */

typedef struct {
    const GuestDriver *driver;
    GuestSettings settings;
    char *native;
    json_t *mappings; /* owns settings.mappings */
} Probe;

static void host_resource_probe_free(gpointer data)
{
    Probe *probe = data;
    g_free(probe->native);
    json_decref(probe->mappings);
    g_free(probe);
}

static gboolean is_missing(const json_t *obstacles, const char *name)
{
    if (!name)
        return FALSE;

    WIRE_EACH (guest_obstacle, obstacle, obstacles) {
        if (g_str_equal(obstacle.code, OBSTACLE_VLAN))
            continue; /* that bridge exists */
        if (g_str_equal(obstacle.subject, name))
            return TRUE;
    }
    return FALSE;
}

/* Returns whether the disk may be absent until the guest starts: a block volume gets its device
 * then, and a cloud-init seed is rebuilt. */
static gboolean is_disk_created_at_guest_start(const GuestDiskSpec *disk)
{
    return disk->seed || ext4_layer_is_container_mount(disk->source) ||
           (!disk->passthrough && g_str_has_prefix(disk->source, "/dev/"));
}

static gpointer list_devices_missing_host_resource(gpointer data, GError **error)
{
    const Probe *probe = data;
    g_autoptr(GuestSpec) spec =
        probe->driver->get_spec(&probe->settings, probe->native, TRUE, error);
    if (!spec)
        return NULL;

    const GuestAdmission admission = {.reason = GUEST_ADMIT_PLACE,
                                      .settings = &probe->settings,
                                      .after = spec,
                                      .starts = TRUE};
    g_autoptr(json_t) obstacles = guest_admission_list_obstacles(admission);

    json_t *names = guest_passthrough_name_missing(&probe->settings, spec);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_missing(obstacles, disk->source) && !wire_array_has(names, disk->name) &&
            !is_disk_created_at_guest_start(disk))
            wire_array_add(names, disk->name);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (is_missing(obstacles, nic->network ? nic->network : nic->bridge))
            wire_array_add_printf(names, "net%d", (int)nic->index);
    return json_pack("{s:o}", "missing", names);
}

static void serve_doctor_guest(Request *request)
{
    const Agent *agent = request->agent;
    GError *error = NULL;
    const Guest *guest =
        guest_table_resolve(agent->guests, doctor_guest_params(request->params).guest, &error);
    if (!guest || !guest_check_driver_responds(guest, &error)) {
        request_fail(request, error);
        return;
    }

    Probe *probe = g_new(Probe, 1);
    *probe = (Probe){guest->driver, agent_get_guest_settings(agent),
                     g_strdup(guest->summary->native), mappings_for_this_node(agent)};
    probe->settings.mappings = probe->mappings;

    g_autofree char *key = g_strdup_printf("the resources of %s", guest->id);
    request_serve_in_worker(request, key, PROBE_DEADLINE, list_devices_missing_host_resource,
                            probe, host_resource_probe_free);
}

const HandlerRow handlers_doctor[] = {
    {"problem.list", serve_problem_list},
    {"task.dismiss", serve_task_dismiss},
    {"task.seen", serve_task_seen},
    {"doctor.check", serve_doctor_check},
    {"doctor.guest", serve_doctor_guest},
    {"doctor.accepted", serve_accepted_findings},
    {"doctor.accept", audit_commit_change_and_reply, .build = build_accept_finding_transaction},
    {"doctor.revoke", audit_commit_change_and_reply,
     .build = build_unaccept_finding_transaction},
    {NULL, NULL},
};
