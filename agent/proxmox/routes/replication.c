/* Replication: /cluster/replication, and /nodes/{node}/replication.
 *
 *  Proxmox's job 100-0 is Gantry's replica number 0 of guest 100. A replica that was added
 *  without a number gets the lowest free one here. Replicas run at fixed intervals, so only
 *  schedules that express an interval are accepted.
 */
#include "agent/proxmox/routes/route.h"

#include "backend/base/wait.h"
#include "backend/wire/task.h"

#include <string.h>

enum {
    MINUTE = 60,
    HOUR = 3600,
    DEFAULT_EVERY = 15 * MINUTE,
    LISTED_SECONDS = 20,
    POLL_US = 100000
};

/* The supported schedule formats: a number between a prefix and a suffix. An interval is
 * printed in the first format that can express it. */
static const struct {
    const char *before, *after;
    gint64 unit, most; /* seconds per unit of the number, and the number's maximum */
} schedules[] = {{"*/", ":00", HOUR, 24},  {"*/", "", MINUTE, 59}, {"*:*:0/", "", 1, 86400},
                 {"*:0/", "", MINUTE, 59}, {"0/", "", MINUTE, 59}, {"*:*/", "", MINUTE, 59},
                 {"0/", ":00", HOUR, 24}};

static json_t *interval_to_schedule(gint64 every)
{
    size_t i = 0;
    while (schedules[i].unit > 1 &&
           (every % schedules[i].unit || every / schedules[i].unit > schedules[i].most))
        i++;
    return json_sprintf("%s%d%s", schedules[i].before, (int)(every / schedules[i].unit),
                        schedules[i].after);
}

/* Returns the interval in seconds, or 0 with error set. */
static gint64 schedule_to_interval(const char *schedule, GError **error)
{
    if (g_str_equal(schedule, "hourly"))
        return HOUR;
    for (size_t i = 0; i < G_N_ELEMENTS(schedules); i++) {
        char *end = NULL;
        gint64 count = g_str_has_prefix(schedule, schedules[i].before)
                           ? g_ascii_strtoll(schedule + strlen(schedules[i].before), &end, 10)
                           : 0;
        if (count > 0 && count <= schedules[i].most && g_str_equal(end, schedules[i].after))
            return count * schedules[i].unit;
    }

    wire_error_set_field(
        error, WIRE_ERROR_PARAMS, "schedule",
        "replication runs at intervals: use */15 for minutes, or */2:00 for hours");
    return 0;
}

static int replica_vmid(const json_t *replica)
{
    GuestKind kind;
    int number = 0;
    (void)guest_id_parse(replica_item(replica).guest, &kind, &number);
    return number;
}

/* Returns the rows of replica.list, each with its job's `id`. */
static json_t *query_replication_jobs(const ProxmoxCall *call, GError **error)
{
    json_t *replicas =
        proxmox_rpc_get_result_field(call, "replica.list", NULL, "replicas", error);
    WIRE_EACH (replica_item, replica, replicas)
        if (replica.given.job)
            wire_set_string_printf(replica.json, "id", "%d-%d", replica_vmid(replica.json),
                                   (int)replica.job);

    JSON_EACH (replica, replicas)
        for (int job = 0; !pve_replication(replica).given.id; job++) {
            g_autofree char *id = g_strdup_printf("%d-%d", replica_vmid(replica), job);
            if (!wire_array_find(replicas, "id", id))
                wire_set_string(replica, "id", id);
        }
    return replicas;
}

static json_t *find_replication_job(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = query_replication_jobs(call, error);
    if (all && !wire_array_find(all, "id", call->args.id))
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "id", "no such replication job '%s'",
                             call->args.id);
    return json_incref(wire_array_find(all, "id", call->args.id));
}

static json_int_t replication_job_number(const json_t *replica)
{
    const PveReplication job = pve_replication(replica);
    return g_ascii_strtoll(strchr(WIRE_OR(job, id, "-"), '-') + 1, NULL, 10);
}

/* Adds the job's state. Gantry does not count failed runs, so fail_count is at most 1. */
static void add_replication_job_state(const json_t *replica, json_t *made)
{
    const ReplicaItem item = replica_item(replica);
    const char *reason = item.partial ? NULL : item.reason;
    gint64 last = wire_now_unix_seconds() - (gint64)item.age;

    wire_set_integer(made, "fail_count", reason != NULL);
    wire_set_nonempty_string(made, "error", reason);
    if (item.given.age) {
        wire_set_integer(made, "last_sync", last);
        wire_set_integer(made, "next_sync", last + item.every);
        if (!reason)
            wire_set_integer(made, "last_try", last);
    }
    if (item.given.ms)
        json_object_set_new(made, "duration", json_real((double)item.ms / 1000));
}

/* Under /nodes/{node} a job also includes its state. */
static json_t *job_to_json(const ProxmoxCall *call, const json_t *replica)
{
    const ReplicaItem item = replica_item(replica);
    static const ProxmoxField fields[] = {
        {"id", "id"}, {"source", "source"}, {"target", "node"}, PROXMOX_FIELDS_END};

    json_t *made = json_pack("{s:s,s:i,s:I,s:o}", "type", "local", "guest",
                             replica_vmid(replica), "jobnum", replication_job_number(replica),
                             "schedule", interval_to_schedule(item.every));
    proxmox_add_translated_fields(made, replica, fields);
    wire_set_nonempty_string(made, "comment", item.comment);
    if (item.bandwidth > 0)
        wire_set_integer(made, "rate", item.bandwidth);

    if (call->node) {
        wire_set_nonempty_string(
            made, "vmtype", g_str_has_prefix(WIRE_OR(item, guest, ""), "ct/") ? "lxc" : "qemu");
        add_replication_job_state(replica, made);
    }
    return made;
}

static json_t *list_replication_jobs(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = query_replication_jobs(call, error);
    json_t *made = all ? json_array() : NULL;
    WIRE_EACH (replica_item, replica, all)
        if ((!call->node || g_str_equal(call->node, WIRE_OR(replica, source, ""))) &&
            (!call->args.guest || proxmox_sid_matches(replica.guest, call->args.guest)))
            json_array_append_new(made, job_to_json(call, replica.json));
    return made;
}

static json_t *show_replication_job(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) replica = find_replication_job(call, error);
    return replica ? job_to_json(call, replica) : NULL;
}

/* ---- changes ---- */

/* Adds the settings common to creating and changing a job. every: the default interval or 0. */
static gboolean add_replication_job_params(const ProxmoxCall *call, gint64 every,
                                           json_t *params, GError **error)
{
    if (call->args.schedule && !(every = schedule_to_interval(call->args.schedule, error)))
        return FALSE;
    if (every)
        wire_set_integer(params, "every", every);

    char *end = NULL;
    double megabytes = call->args.rate ? g_ascii_strtod(call->args.rate, &end) : 0;
    if (call->args.rate && (*end || !(megabytes >= 1 && megabytes <= G_MAXINT)))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "rate",
                               "the rate must be a number of MB/s, at least 1");
    if (call->args.rate || proxmox_call_deletes_key(call, "rate"))
        wire_set_integer(params, "bandwidth", megabytes);

    proxmox_copy_or_reset_param(params, "comment", call, "comment", json_string(""));
    return TRUE;
}

/* Waits until the job is listed, as clients expect, but not for its first run: it may take
 * hours. */
static void await_replication_job_listed(const ProxmoxCall *call, const json_t *started,
                                         GError **error)
{
    g_auto(TaskWatch) watch =
        proxmox_task_watch(call->agents, call->node, task_reply(started).task);
    Waiter waiter = waiter_with_retry_timeout(NULL, LISTED_SECONDS, POLL_US);
    const ProxmoxCall here = proxmox_call_on_node(call, NULL);

    do {
        g_autoptr(json_t) replica = find_replication_job(&here, NULL);
        (void)task_poll(&watch, error);
        if (replica || *error)
            return;
    } while (wait_before_retry(&waiter));
}

static json_t *add_replication_job(const ProxmoxCall *call, GError **error)
{
    const char *id = call->args.id;
    if (!g_regex_match_simple("\\A[1-9][0-9]{2,8}-(0|[1-9][0-9]{0,8})\\z", id, 0, 0))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "id",
                                    "the ID must be GUEST-JOBNUMBER, such as 100-0");

    g_autofree char *number = g_strndup(id, strcspn(id, "-"));
    g_autoptr(json_t) all = query_replication_jobs(call, error);
    if (!all)
        return NULL;
    if (wire_array_find(all, "id", id))
        return wire_fail_null(error, WIRE_ERROR_STATE, "replication job '%s' already exists",
                              id);

    g_autoptr(json_t) guest = proxmox_guest_find(call, number, error);
    if (!guest)
        return NULL;

    g_autoptr(json_t) params =
        json_pack("{s:s,s:I}", "guest", number, "job", replication_job_number(call->params));
    proxmox_copy_param(params, "node", call, "target");
    if (!add_replication_job_params(call, DEFAULT_EVERY, params, error))
        return NULL;

    const ClusterGuestItem item = cluster_guest_item(guest);
    const ProxmoxCall there = proxmox_call_on_node(call, WIRE_OR(item, node, NULL));
    g_autoptr(json_t) started =
        proxmox_call_gantryd(&there, "replica.add", json_incref(params), error);
    if (started)
        await_replication_job_listed(&there, started, error);
    return NULL;
}

static json_t *build_params_naming_replica(const json_t *replica)
{
    const ReplicaItem item = replica_item(replica);
    return json_pack("{s:s,s:s}", "guest", item.guest, "node", item.node);
}

static json_t *update_replication_job(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) replica = find_replication_job(call, error),
                      params = replica ? build_params_naming_replica(replica) : NULL;
    if (!replica || !add_replication_job_params(
                        call, proxmox_call_deletes_key(call, "schedule") ? DEFAULT_EVERY : 0,
                        params, error))
        return NULL;
    wire_set_integer(params, "job", replication_job_number(replica));
    return proxmox_rpc_discard_result(call, "replica.set", json_incref(params), error);
}

static json_t *remove_replication_job(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) replica = find_replication_job(call, error);
    if (!replica)
        return NULL;
    return proxmox_rpc_discard_result(call, "replica.remove",
                                      build_params_naming_replica(replica), error);
}

static json_t *run_replication_job_now(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) replica = find_replication_job(call, error);
    if (!replica)
        return NULL;

    const ReplicaItem item = replica_item(replica);
    const ProxmoxCall there = proxmox_call_on_node(call, item.source);
    return proxmox_start_task(&there, "replica.run", build_params_naming_replica(replica),
                              WIRE_OR(item, guest, ""), error);
}

/* Returns the replication job's log, which covers only the last run. */
static json_t *show_job_log(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) replica = find_replication_job(call, error);
    const ReplicaItem item = replica_item(replica);

    g_autoptr(json_t) lines = json_array();
    if (item.reason)
        wire_array_add(lines, item.reason);
    else if (item.given.ms)
        wire_array_add_printf(lines, "the last run sent %" G_GINT64_FORMAT " bytes in %d ms",
                              item.bytes, (int)item.ms);
    return replica ? proxmox_paginate_log(call, lines, 0) : NULL;
}

/* The parameter `source` is ignored: replication is always from the guest's node. */
#define SETTINGS                                                                               \
    {"schedule", PROXMOX_STRING, .max = 128}, {"rate", PROXMOX_STRING, .max = 32},             \
        {"comment", PROXMOX_STRING, .max = 1024}, {"source", PROXMOX_STRING, .ignored = TRUE}, \
        PROXMOX_REFUSED("remove_job", STRING),                                                 \
        PROXMOX_ONE("disable", PROXMOX_BOOLEAN, .refused = TRUE)

static const ProxmoxParameter add_parameters[] = {
    {"id", PROXMOX_STRING, TRUE, .min = 1, .max = 64},
    {"type", PROXMOX_STRING, .choices = "local"},
    {"target", PROXMOX_STRING, TRUE, .min = 1, .max = 63, .maps_to = "node"},
    SETTINGS,
    PROXMOX_END};
static const ProxmoxParameter change_parameters[] = {
    SETTINGS,
    {"delete", PROXMOX_LIST},
    {"digest", PROXMOX_STRING, .ignored = TRUE},
    PROXMOX_END};
static const ProxmoxParameter remove_parameters[] = {
    {"force", PROXMOX_BOOLEAN, .ignored = TRUE},
    {"keep", PROXMOX_BOOLEAN, .refused = TRUE},
    PROXMOX_END};
static const ProxmoxParameter list_parameters[] = {{"guest", PROXMOX_STRING}, PROXMOX_END};
static const ProxmoxParameter log_parameters[] = {{"start", PROXMOX_INTEGER, .max = G_MAXINT32},
                                                  {"limit", PROXMOX_INTEGER, .max = G_MAXINT32},
                                                  PROXMOX_END};

#define JOBS    "/cluster/replication"
#define OF_NODE "/nodes/{node}/replication"

const ProxmoxRoute proxmox_rows_replication[] = {
    {"GET", JOBS, list_parameters, .answer = list_replication_jobs,
     .help = "the replication jobs"},
    {"POST", JOBS, add_parameters, .answer = add_replication_job,
     .help = "creates a replication job"},
    {"GET", JOBS "/{id}", .answer = show_replication_job, .help = "a replication job"},
    {"PUT", JOBS "/{id}", change_parameters, .answer = update_replication_job,
     .help = "changes a replication job"},
    {"DELETE", JOBS "/{id}", remove_parameters, .answer = remove_replication_job,
     .help = "removes a replication job and its replica"},
    {"GET", OF_NODE, list_parameters, .answer = list_replication_jobs,
     .help = "the replication status of a node's guests"},
    {"GET", OF_NODE "/{id}", .answer = proxmox_build_api_path_listing,
     .help = "a replication job's directory index"},
    {"GET", OF_NODE "/{id}/status", .answer = show_replication_job,
     .help = "a replication job's status"},
    {"GET", OF_NODE "/{id}/log", log_parameters, .answer = show_job_log,
     .help = "the result of a replication job's last run"},
    {"POST", OF_NODE "/{id}/schedule_now", .answer = run_replication_job_now,
     .help = "runs a replication job now"},
    {.verb = NULL},
};
