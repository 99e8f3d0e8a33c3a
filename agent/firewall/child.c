#include "agent/firewall/child.h"

#include "agent/core/helper.h"
#include "backend/base/subprocess.h"
#include "backend/base/wait.h"
#include "backend/firewall/apply.h"
#include "backend/firewall/logins.h"
#include "backend/firewall/sandbox.h"
#include "backend/vnet/filters.h"
#include "backend/wire/message.h"

#include <stdio.h>
#include <unistd.h>

enum { DEADLINE = 150000 /* ms */, UNDO_TRIES = 30 };

/* ---- in the agent ---- */

void firewall_call_helper_async(Agent *agent, const char *what, json_t *params, WorkerDone done,
                                gpointer user)
{
    g_autofree char *key = g_strconcat("the firewall's ", what, NULL);
    helper_process_call_async(agent->workers,
                              (HelperCall){"firewall", what, params ? params : json_object()},
                              key, DEADLINE, done, user);
}

/* ---- in the child ---- */

/* Reloads the rules after a delay, in a detached process. That has no effect if the trial has
 * been confirmed or replaced by then. */
static void fork_delayed_firewall_revert(gint64 seconds)
{
    if (subprocess_fork(SUBPROCESS_NULL) != 0)
        return;

    g_usleep((gulong)seconds * G_USEC_PER_SEC);
    Waiter waiter = waiter_with_max_attempts(NULL, UNDO_TRIES + 1, G_USEC_PER_SEC);
    while (wait_before_retry(&waiter))
        if (firewall_apply(NULL, NULL))
            _exit(0);
    _exit(1);
}

static json_t *apply_ruleset(const json_t *params, GError **error)
{
    const FirewallUpdate update = firewall_update(params);
    json_t *report = firewall_apply(&update, error);

    const gint64 undo_in = firewall_report(report).undo_in;
    if (undo_in)
        fork_delayed_firewall_revert(undo_in);
    return report;
}

static json_t *repair_ruleset(const json_t *params, GError **error)
{
    return firewall_reload_rules_if_stale(error) ? json_object() : NULL;
}

static json_t *probe_kernel_firewall_support(const json_t *params, GError **error)
{
    return firewall_check_kernel_support(firewall_ask(params).for_guests, error) ? json_object()
                                                                                 : NULL;
}

static json_t *read_firewall_counters(const json_t *params, GError **error)
{
    const FirewallAsk ask = firewall_ask(params);
    return firewall_counters_read(WIRE_OR(ask, target, ""), error);
}

static json_t *read_dropped_packets(const json_t *params, GError **error)
{
    return firewall_list_drops(error);
}

static json_t *list_active_ssh_logins(const json_t *params, GError **error)
{
    return firewall_ssh_logins_read(error);
}

static json_t *trace_packet(const json_t *params, GError **error)
{
    const FirewallProbe probe = firewall_probe_of(params);
    g_autoptr(json_t) foreign = firewall_third_party_read();

    /* The trace assumes that Gantry's rules are loaded, so repair them now instead of waiting
     * for the periodic check. */
    if (!nft_repair(error))
        return NULL;
    if (probe.bridged && !firewall_third_party_may_drop(foreign, &probe))
        return json_object();

    g_autoptr(json_t) probes = json_pack("[o]", firewall_probe_of_json(&probe));
    g_autoptr(json_t) paths =
        firewall_sandbox_trace(&(FirewallSandbox){foreign}, probes, error);
    return json_incref(json_array_get(paths, 0));
}

static json_t *check_vnet_filters(const json_t *params, GError **error)
{
    const VnetPlan plan = vnet_plan_of(params);
    return vnet_filters_find_blocked_traffic(&plan, error);
}

static int load_firewall_rules(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) report = firewall_apply(NULL, &error);

    STRINGS_EACH (problem, firewall_report(report).problems)
        (void)fprintf(stderr, "gantryd: %s\n", problem);
    if (!report)
        (void)fprintf(stderr, "gantryd: the firewall is not loaded: %s\n", error->message);
    return report ? 0 : 1;
}

static int unload_rules(void)
{
    g_autoptr(GError) error = NULL;
    if (firewall_unload(&error))
        return 0;
    (void)fprintf(stderr, "gantryd: cannot unload the firewall: %s\n", error->message);
    return 1;
}

int firewall_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        json_t *(*answer)(const json_t *params, GError **error);
    } requests[] = {{"apply", apply_ruleset},
                    {"verify", repair_ruleset},
                    {"probe", probe_kernel_firewall_support},
                    {"counters", read_firewall_counters},
                    {"drops", read_dropped_packets},
                    {"logins", list_active_ssh_logins},
                    {"trace", trace_packet},
                    {"filters", check_vnet_filters}};

    /* The hooks of libvirt and LXC run with a minimal PATH. */
    g_autofree char *path = g_strconcat(g_getenv("PATH") ? g_getenv("PATH") : "/usr/bin:/bin",
                                        ":/usr/sbin:/sbin", NULL);
    (void)g_setenv("PATH", path, TRUE);

    for (size_t i = 0; argc == 2 && i < G_N_ELEMENTS(requests); i++)
        if (g_str_equal(argv[1], requests[i].name))
            return helper_process_answer_stdin_request(requests[i].answer);
    if (argc == 2 && g_str_equal(argv[1], "load"))
        return load_firewall_rules();
    if (argc == 2 && g_str_equal(argv[1], "unload"))
        return unload_rules();
    if (argc == 3)
        return firewall_hook_main(argv[1], argv[2]);

    (void)fprintf(stderr, "usage: gantryd firewall load|unload\n");
    return 2;
}
