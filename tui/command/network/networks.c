/* network setup, set, add, bridge, remove and restore: show the diff, apply the change,
 * reconnect to the node over the new network, and ask the user whether to keep it. Without
 * confirmation, the node reverts the change. Also network test. */
#include "backend/wire/params/network.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/plan.h"
#include "tui/command/steps.h"

#include <string.h>

enum {
    TRIAL_DEADLINE = 5000, /* RPC timeout in ms; short, since the network may be down */
    POLL_INTERVAL = 300,   /* ms */
    GIVE_UP = 180,         /* timeout in s; enough to apply, test and revert a change */
};

typedef struct {
    const CommandContext *cmd;
    Connection *connection; /* the last working connection */
    const char *network, *task;
    GPtrArray *addresses; /* addresses (char *) to reconnect to; NULL means the original */
    guint next;
    int seconds_left; /* to confirm, as of the last poll */
} Trial;

/* Takes the network's name from the network.plan reply, since the node names a new bridge. */
static const char *network_name_from_change_plan(const CommandContext *cmd, const json_t *plan)
{
    const NetworkPlanResult change = network_plan_result(plan);
    return WIRE_OR(change, network, network_plan_params(cmd->params).network);
}

static void print_network_change_plan(const CommandContext *cmd, Connection *connection,
                                      const json_t *plan)
{
    const NetworkRestorePlanResult change = network_restore_plan_result(plan);
    g_autoptr(GDateTime) kept = g_date_time_new_from_unix_local(change.kept);
    g_autofree char *when = kept && change.given.kept
                                ? g_date_time_format(kept, ", as it worked on %F at %R")
                                : NULL;
    command_print_prose(cmd, "%s on %s%s:\n\n%s\n",
                        when ? "The network" : network_name_from_change_plan(cmd, plan),
                        connection_name(connection), when ? when : "", change.difference);
    command_print_plan_for_question(cmd, plan);
    if (!confirm_arguments(cmd->params).yes)
        return;

    if (connection_target(connection)->host)
        command_print_prose(cmd, "--yes confirms it, if the node answers there.\n");
    else
        command_print_prose(cmd, "--yes also confirms it. This node cannot check whether "
                                 "others can still reach it.\n");
}

/* Returns the addresses to reconnect to: NULL for the original one, then the new ones. */
static GPtrArray *list_reconnect_addresses(const CommandContext *cmd, const json_t *plan)
{
    GPtrArray *addresses = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(addresses, NULL);
    STRINGS_EACH (text, network_setup_plan_result(plan).addresses)
        g_ptr_array_add(addresses, g_strndup(text, strcspn(text, "/")));

    STRINGS_EACH (text, network_plan_params(cmd->params).options) {
        if (!g_str_has_prefix(text, "address="))
            continue;
        text += strlen("address=");
        if (*text)
            g_ptr_array_add(addresses, g_strndup(text, strcspn(text, "/")));
    }
    return addresses;
}

/* Opens a new session: only one begun after the change proves that others can connect too. */
static gboolean reconnect_at_next_address(Trial *trial)
{
    const char *address = trial->addresses->pdata[trial->next++ % trial->addresses->len];
    const ClientNode *node =
        client_reconnect(trial->cmd->client, trial->connection, address, NULL);
    if (node)
        trial->connection = node->connection;
    return node != NULL;
}

typedef enum { TRIAL_BEGINS, TRIAL_OPEN, TRIAL_OVER, TRIAL_UNKNOWN } TrialState;

static TrialState poll_network_trial_state(Trial *trial)
{
    g_autoptr(json_t) networks =
        client_call(trial->cmd->client, trial->connection, "network.list", json_object(),
                    TRIAL_DEADLINE, NULL);
    const NetworkTrial found = network_trial(network_list_result(networks).trial);
    if (!networks)
        return TRIAL_UNKNOWN;

    trial->seconds_left = (int)found.left;
    if (found.in_force)
        return TRIAL_OPEN;

    g_autoptr(json_t) task =
        client_call(trial->cmd->client, trial->connection, "task.show",
                    command_build_task_id_params(trial->task), TRIAL_DEADLINE, NULL);
    return task_item(task).given.ended ? TRIAL_OVER : TRIAL_BEGINS;
}

/* Waits until the network change is applied and a new connection to the node works, or its
 * trial period ends. */
static gboolean await_network_change_applied(Trial *trial, gboolean *open, GError **error)
{
    gint64 end = g_get_monotonic_time() + (gint64)GIVE_UP * G_USEC_PER_SEC;
    gboolean fresh = FALSE;
    while (g_get_monotonic_time() < end) {
        TrialState state = poll_network_trial_state(trial);
        *open = state == TRIAL_OPEN && fresh;
        if (*open || state == TRIAL_OVER)
            return TRUE;

        if (state == TRIAL_OPEN || state == TRIAL_UNKNOWN)
            fresh = reconnect_at_next_address(trial) && state == TRIAL_OPEN;
        if (!fresh && !client_sleep(trial->cmd->client, POLL_INTERVAL, error))
            return FALSE;
    }

    return wire_fail(error, WIRE_ERROR_UNREACHABLE,
                     "%s is unreachable over both the new network and the previous one, which "
                     "it should have restored by now: check it from another machine",
                     connection_name(trial->connection));
}

/* Prints the test of the new network. It gets at most half of the time to confirm. */
static void test_new_network(Trial *trial)
{
    const CommandContext *cmd = trial->cmd;
    g_autoptr(GError) error = NULL;

    command_print_prose(cmd, "\nTesting the gateway, DNS and time:\n");
    g_autoptr(json_t) result =
        client_call(cmd->client, trial->connection, "network.test", json_object(),
                    (guint)MAX(trial->seconds_left, 1) * 500, &error);
    if (!result)
        command_print_prose(cmd, "The test did not finish: %s\n", error->message);

    WIRE_EACH (network_check_item, check, network_test_result(result).checks) {
        g_autofree char *target =
            check.given.target ? g_strconcat(check.target, " ", NULL) : g_strdup("");
        command_print_prose(cmd, "%-7s %-7s %s%s\n", check.state, check.check, target,
                            check.text);
    }

    (void)poll_network_trial_state(trial);
    trial->seconds_left = MAX(trial->seconds_left, 1);
}

static gboolean is_setup(const CommandContext *cmd)
{
    return g_str_equal(cmd->command->verb, "setup");
}

static gboolean ask_to_keep_network_change(const Trial *trial, GError **error)
{
    const char *name = connection_name(trial->connection);
    const char *state = "has the new network, but cannot check whether others can reach it";
    if (connection_target(trial->connection)->host)
        state = "answers over the new network";
    else if (is_setup(trial->cmd))
        state = "has the new network";

    g_autofree char *question = g_strdup_printf("\n%s %s.\nKeep it?", name, state);
    gboolean keep = command_ask_yes_no(trial->cmd, question, trial->seconds_left);
    g_autoptr(json_t) done = command_call_rpc(trial->cmd, trial->connection,
                                              keep ? "network.confirm" : "task.cancel",
                                              command_build_task_id_params(trial->task), error);
    return done != NULL;
}

static gboolean supervise_network_trial(Trial *trial, GError **error)
{
    gboolean open = FALSE;
    g_autoptr(GError) failure = NULL;
    if (!await_network_change_applied(trial, &open, error))
        return FALSE;
    if (open && is_setup(trial->cmd))
        test_new_network(trial);

    /* If the confirmation came too late, the task's error is more informative. */
    if (open && !ask_to_keep_network_change(trial, &failure) &&
        wire_error_code(failure) != WIRE_ERROR_STATE)
        return wire_pass(error, &failure);
    if (!command_await_node_task(trial->cmd, trial->connection, trial->task, error))
        return FALSE;
    json_t *result = json_pack("{s:s,s:s}", "node", connection_name(trial->connection),
                               "network", trial->network);
    return command_print_prose_or_data(trial->cmd, result, "the change to %s is confirmed\n",
                                       trial->network);
}

static json_t *request_plan(const CommandContext *cmd, Connection *connection, GError **error)
{
    if (is_setup(cmd))
        return command_call_rpc(cmd, connection, "network.setup_plan",
                                command_params_for_method(cmd, cmd->method), error);
    if (g_str_equal(cmd->command->verb, "restore"))
        return command_call_rpc(cmd, connection, "network.restore_plan", NULL, error);

    NetworkPlanParams params = network_plan_params(cmd->params);
    params.act = cmd->command->verb;
    return command_call_rpc(cmd, connection, "network.plan", network_plan_params_json(&params),
                            error);
}

gboolean command_network_change(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) plan = request_plan(cmd, connection, error);
    if (!plan)
        return FALSE;

    if (plan_is_wanted(cmd, PLAN_UNTIL_QUESTION) && !command_is_human_output(cmd))
        return command_print_result(cmd, plan);

    print_network_change_plan(cmd, connection, plan);
    if (!command_ask_to_continue(cmd, "changed", error))
        return FALSE;

    g_autoptr(json_t) begun = command_call_rpc(
        cmd, connection, cmd->method->name, command_params_for_method(cmd, cmd->method), error);
    if (!begun)
        return FALSE;

    g_autoptr(GPtrArray) addresses = list_reconnect_addresses(cmd, plan);
    Trial trial = {cmd, connection, network_name_from_change_plan(cmd, plan),
                   task_reply(begun).task, addresses};
    return supervise_network_trial(&trial, error);
}

gboolean command_network_test(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) result = command_call_method(cmd, NULL, error);
    if (!result)
        return FALSE;

    const json_t *checks = network_test_result(result).checks;
    if (wire_array_find(checks, "state", "failed"))
        *cmd->status = EXIT_FAILURE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, checks);
    return command_print_table(cmd, cmd->command->columns, checks);
}
