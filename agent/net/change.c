#include "agent/net/change.h"

#include "agent/net/reload.h"
#include "agent/task/start.h"
#include "backend/net/plan.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "conf/agent.h"

#include <stdio.h>
#include <string.h>

enum { LOOK_EVERY = 200 /* ms */ };

static const char *network_of(const TaskRequest *request)
{
    return wire_get_string(request->params, "network", "");
}

static const char *state_of(const TaskRequest *request)
{
    return wire_get_string(request->settings, "state", "/var/lib/gantry");
}

/* An admin need not be root. Other options may name programs that root runs when the network
 * changes (post-up, wpa-conf), and ifupdown2 takes values as templates with code in them. */
static gboolean is_harmless(const char *option)
{
    static const char *const harmless[] = {
        "accept_ra", "address", "alias",   "autoconf",  "bond-*", "bridge-*",
        "broadcast", "dns-*",   "gateway", "hwaddress", "method", "metric",
        "mtu",       "netmask", "scope",   "vlan-*",    "vxlan-*"};
    const char *equals = strchr(option, '=');
    if (!equals)
        return TRUE; /* it is refused for that */
    g_autofree char *name = g_strndup(option, (gsize)(equals - option));
    gboolean known = FALSE;
    for (size_t i = 0; i < G_N_ELEMENTS(harmless) && !known; i++)
        known = g_pattern_match_simple(harmless[i], name);
    return known && !strpbrk(equals, "$%<>\\`#;|&(){}");
}

static gboolean may_set(const Request *request, GError **error)
{
    size_t index;
    const json_t *option;
    json_array_foreach(json_object_get(request->params, "options"), index, option)
    {
        if (request->uid == 0 || is_harmless(json_string_value(option)))
            continue;
        wire_error_set_field(error, WIRE_ERROR_NOT_ALLOWED, "options",
                             "only root may set '%s': it could name a program for root to run",
                             json_string_value(option));
        return FALSE;
    }
    return TRUE;
}

static gboolean check(TaskStart *start, GError **error)
{
    if (!may_set(start->request, error))
        return FALSE;
    if (!net_reload_manager()) {
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "nothing on %s puts /etc/network/interfaces in force: install the "
                       "package ifupdown2",
                       start->agent->node);
        return FALSE;
    }
    g_free(start->object);
    g_free(start->name);
    start->object = g_strdup("network");
    start->name = g_strdup(wire_get_string(start->params, "network", ""));
    return TRUE;
}

/* ---- the change ---- */

NetPlan *net_change_plan(NetAct act, const json_t *params, GError **error)
{
    g_autoptr(GPtrArray) options = g_ptr_array_new();
    size_t index;
    const json_t *option;
    json_array_foreach(json_object_get(params, "options"), index, option)
    {
        g_ptr_array_add(options, (gpointer)(gintptr)json_string_value(option));
    }
    g_ptr_array_add(options, NULL);
    const NetWish wish = {act, wire_get_string(params, "network", ""),
                          wire_get_string(params, "family", NULL),
                          (const char *const *)options->pdata};
    return net_plan_new(&wish, error);
}

static gboolean write_files(const NetPlan *plan, GError **error)
{
    for (guint i = 0; i < plan->files->len; i++) {
        const NetFile *file = plan->files->pdata[i];
        if (!net_file_write(file->path, file->text, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean put_in_force(const TaskRequest *request, const NetPlan *plan, const Job *job,
                             GError **error)
{
    g_autoptr(json_t) note = json_pack("{s:s}", "began", request->method);
    if (!job_note(job, note, error) ||
        !net_trial_begin(state_of(request), request->id, plan->files, error))
        return FALSE;
    job_log(job, "%s", plan->difference->str);
    job_progress(job, -1, "putting the new network in force");
    NetReload *reload = net_reload_begin(network_of(request), job, error);
    if (!reload)
        return FALSE;
    g_autoptr(GError) failure = NULL;
    gboolean written = write_files(plan, &failure);
    /* Also when they are not: the network may be down. */
    gboolean good = net_reload_end(reload, job, written ? error : NULL);
    if (!written)
        g_propagate_error(error, g_steal_pointer(&failure));
    return written && good && net_trial_open(state_of(request), NET_CONFIRM, error);
}

/* Returns when the trial is over or must be ended. The error says why nobody has confirmed the
 * change; a confirmation may still overtake it. */
static void wait_for_person(const TaskRequest *request, const Job *job, GError **error)
{
    NetTrial trial;
    char doing[96];
    while (job_continue(job, error)) {
        if (!net_trial_find(state_of(request), &trial)) {
            wire_error_set(error, WIRE_ERROR_STATE,
                           "another program has put the earlier files back: 'ifreload -a' puts "
                           "them in force");
            return;
        }
        gint64 left = trial.deadline - net_trial_now();
        g_free(trial.task);
        if (left <= 0) {
            wire_error_set(error, WIRE_ERROR_TIMEOUT,
                           "nobody confirmed the new network within %d s", NET_CONFIRM);
            return;
        }
        g_snprintf(doing, sizeof doing,
                   "in force; undone in %" G_GINT64_FORMAT " s unless it is confirmed", left);
        job_progress(job, -1, doing);
        g_usleep((gulong)LOOK_EVERY * 1000);
    }
}

/* *undone: whether there was something to undo. The files come back also where nothing can
 * put them in force. */
static gboolean undo(const TaskRequest *request, const Job *job, gboolean *undone,
                     GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!net_trial_withdraw(state_of(request), undone, error))
        return FALSE;
    if (!*undone)
        return TRUE;
    job_progress(job, -1, "putting the earlier network back");
    NetReload *reload = net_reload_begin(network_of(request), job, error);
    gboolean restored = net_trial_undo(state_of(request), NULL, &failure);
    gboolean good = reload && net_reload_end(reload, job, restored ? error : NULL);
    if (!restored) {
        g_clear_error(error);
        g_propagate_error(error, g_steal_pointer(&failure));
    }
    return restored && good;
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    g_autoptr(GError) failure = NULL, worse = NULL;
    gboolean undone = FALSE;
    const NetAct *act = request->variant;
    g_autoptr(NetPlan) plan = net_change_plan(*act, request->params, error);
    if (!plan)
        return FALSE;
    if (put_in_force(request, plan, job, &failure))
        wait_for_person(request, job, &failure);
    /* A change that could not begin has nothing of its own to undo. */
    if (wire_error_code(failure) == WIRE_ERROR_BUSY) {
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    gboolean ended = undo(request, job, &undone, &worse);
    /* The rename that ended the trial decides, whatever this process saw before it. */
    if (net_trial_is_confirmed(state_of(request), request->id)) {
        *result = json_pack("{s:O}", "network", json_object_get(request->params, "network"));
        return TRUE;
    }
    if (ended) {
        wire_error_set(error, wire_error_code(failure), "%s%s", failure->message,
                       undone ? ": the earlier network is back" : "");
        (void)job_note(job, NULL, NULL);
    } else {
        wire_error_set(error, WIRE_ERROR_FAILED,
                       "%s; and the earlier network could not be put back: %s",
                       failure->message, worse->message);
    }
    return FALSE;
}

static gboolean recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error)
{
    gboolean undone = FALSE;
    if (!net_trial_is_confirmed(state_of(request), request->id) &&
        !undo(request, job, &undone, error))
        return FALSE;
    /* A confirmation may have come just before the undoing. */
    *outcome = g_strdup(net_trial_is_confirmed(state_of(request), request->id)
                            ? "the new network was confirmed, and stays"
                        : undone ? "the earlier network was put back"
                                 : "the network is as it was");
    return TRUE;
}

#define KIND(name, act)                                                                        \
    {                                                                                          \
        .method = (name), .lane = TASK_LANE_POWER, .variant = &(const NetAct){act},            \
        .check = check, .run = run, .recover = recover                                         \
    }

const TaskKind net_task_kinds[] = {KIND("network.add", NET_ADD),
                                   KIND("network.remove", NET_REMOVE),
                                   KIND("network.set", NET_SET),
                                   {.method = NULL}};

/* ---- at the start of the machine ---- */

int net_restore_main(int argc, char **argv)
{
    gboolean undone = FALSE;
    g_autoptr(GError) error = NULL;
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, &error);
    if (config && net_trial_undo(config->state, &undone, &error)) {
        if (undone)
            puts("a change of the networks that nobody had confirmed was undone");
        return 0;
    }
    fprintf(stderr, "gantryd: %s\n", error->message);
    return 1;
}
