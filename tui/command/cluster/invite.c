#include "tui/command/cluster/invite.h"

#include "backend/base/error_reason.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/task.h"
#include "backend/wire/struct.h"
#include "backend/wire/task.h"
#include "tui/command/network/firewall.h"
#include "tui/command/steps.h"
#include "tui/prompt/ask.h"

#include <unistd.h>

/* The reply of cluster.invite. */
#define INVITATION(X)                                                                          \
    X(TEXT, code) X(TEXT, cluster) X(TEXT, address) X(TEXT, task) X(INTEGER, seconds)
WIRE_STRUCT(Invitation, invitation_of, INVITATION)

enum {
    POLL_INTERVAL = 100 /* ms */,
    TASKS_MAX = 10000,
    QUORATE_WITHIN = 10,
    RULES_WITHIN = 60 /* s */
};

/* ---- on the member ---- */

static gboolean withdraw_invitation(const CommandContext *cmd, Connection *member,
                                    const char *task, GError **error)
{
    g_autoptr(json_t) cancelled =
        command_call_rpc(cmd, member, "task.cancel", command_build_task_id_params(task), error);
    if (!cancelled)
        return FALSE;

    g_autoptr(json_t) ended = command_wait_task(cmd, member, task, error);
    if (!ended)
        return FALSE;
    if (task_state_of(ended) != TASK_DONE)
        return TRUE;

    const ClusterInviteResult result = cluster_invite_result(task_result_of(ended));
    return wire_fail(error, WIRE_ERROR_STATE,
                     "too late to withdraw the invitation: %s has joined",
                     WIRE_OR(result, joined, "a machine"));
}

static gboolean cancel_invitations(const CommandContext *cmd, Connection *member,
                                   GError **error)
{
    g_autoptr(json_t) list =
        command_call_rpc(cmd, member, "task.list",
                         task_list_params_json(&(TaskListParams){.limit = TASKS_MAX}), error);
    if (!list)
        return FALSE;

    WIRE_EACH (task_item, task, task_list_result(list).tasks) {
        const char *id = WIRE_OR(task, id, "");
        if (g_str_equal(WIRE_OR(task, method, ""), cmd->method->name) && !task.given.ended)
            return withdraw_invitation(cmd, member, id, error) &&
                   command_print_prose_or_data(
                       cmd, json_pack("{s:s,s:s}", "node", connection_name(member), "task", id),
                       "The invitation is withdrawn: its code is no longer valid\n");
    }

    return wire_fail(
        error, WIRE_ERROR_NOT_FOUND,
        "%s has no open invitation; if another member issued it, name that member with --node",
        connection_name(member));
}

/* Waits until the member is ready to accept the join code, which must not be shown earlier. */
static gboolean await_ready_for_join_code(const CommandContext *cmd, Connection *member,
                                          const char *task, GError **error)
{
    do {
        g_autoptr(json_t) seen = command_call_rpc(cmd, member, "task.show",
                                                  command_build_task_id_params(task), error);
        if (!seen)
            return FALSE;

        const TaskItem item = task_item(seen);
        if (item.given.ended)
            return command_await_node_task(cmd, member, task, error);
        if (item.given.progress)
            return TRUE;
    } while (client_sleep(cmd->client, POLL_INTERVAL, error));
    return FALSE;
}

static void print_cluster_invitation(const CommandContext *cmd, Invitation invitation)
{
    const int seconds = (int)invitation.seconds;
    command_print_prose(
        cmd,
        "One machine can join the cluster %s within %d %s:\n\n"
        "  Member  %s\n  Code    %s\n\n"
        "On its own screen choose Cluster, and \"join by a code\". Or run there:\n\n"
        "  gantry cluster enter %s\n\n"
        "Whoever has the code gets the cluster's key.\n",
        invitation.cluster, seconds % 60 ? seconds : seconds / 60, seconds % 60 ? "s" : "min",
        invitation.address, invitation.code, invitation.address);
}

static gboolean await_joiner(const CommandContext *cmd, Connection *member, const char *task,
                             GError **error)
{
    g_autoptr(json_t) ended =
        command_await_task(cmd, member, task, connection_name(member), error);
    const ClusterInviteResult result = cluster_invite_result(task_result_of(ended));
    return ended &&
           command_print_prose_or_data(cmd, json_object(), "%s at %s has joined the cluster\n",
                                       result.joined, result.address);
}

/* A newly created or changed cluster takes a moment to become quorate. */
static gboolean await_quorum(const CommandContext *cmd, Connection *member, GError **error)
{
    const gint64 end = g_get_monotonic_time() + (gint64)QUORATE_WITHIN * G_USEC_PER_SEC;
    do {
        g_autoptr(json_t) status = command_call_rpc(cmd, member, "cluster.status", NULL, error);
        if (!status)
            return FALSE;

        const ClusterStatusResult seen = cluster_status_result(status);
        if (seen.quorate || g_str_equal(seen.state, "none") || g_get_monotonic_time() > end)
            return command_check_node_is_quorate(member, status, error);
    } while (client_sleep(cmd->client, POLL_INTERVAL, error));
    return FALSE;
}

gboolean command_cluster_invite(const CommandContext *cmd, GError **error)
{
    Connection *member = command_find_connection(cmd, error);
    if (!member)
        return FALSE;
    if (invite_arguments(cmd->params).withdraw)
        return cancel_invitations(cmd, member, error);

    if (!await_quorum(cmd, member, error))
        return FALSE;
    g_autoptr(json_t) reply = command_call_method(cmd, NULL, error);
    if (!reply)
        return FALSE;

    const Invitation invitation = invitation_of(reply);
    const char *task = invitation.task;
    g_autoptr(GError) failure = NULL;
    if (await_ready_for_join_code(cmd, member, task, &failure)) {
        if (!command_is_human_output(cmd))
            return command_print_result(cmd, reply);
        print_cluster_invitation(cmd, invitation);
        if (cmd->no_wait || await_joiner(cmd, member, task, &failure))
            return TRUE;
    }

    /* On Ctrl-C, withdraw the invitation: a user who cancels expects the code to stop
     * working. */
    if (wire_error_code(failure) != WIRE_ERROR_CANCELLED ||
        !client_clear_interrupt(cmd->client))
        return wire_pass(error, &failure);
    if (!withdraw_invitation(cmd, member, task, error))
        return FALSE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "the invitation is withdrawn");
}

/* ---- on the joining machine ---- */

static gboolean is_interactive(void)
{
    return prompts_are_shown_in_tui_dialog() || isatty(STDIN_FILENO);
}

/* Prompts for the code with echo on, since 20 characters are too many to type blind. reason:
 * the error for the previous attempt, or NULL. */
static char *ask_join_code(const char *reason, GError **error)
{
    char *code = NULL;
    if (is_interactive()) {
        g_autoptr(Prompt) prompt = prompt_new(
            PROMPT_QUESTIONS, "Join by a code",
            reason ? reason
                   : "Type the code that the member shows. Case and dashes do not matter.");
        prompt_add_field(prompt, "Code", TRUE);
        g_auto(AskAnswers) answers = ask_on_terminal(prompt);
        code = answers ? g_strdup(answers[0]) : NULL;
    } else {
        code = ask_secret("Code");
    }

    if (!code)
        wire_error_set(error, WIRE_ERROR_CANCELLED,
                       "no code was given: gantry cluster invite on a member shows one");
    return code;
}

/* Prompts again if the code was mistyped. Sets *code to the accepted code. */
static json_t *fetch_invitation(const CommandContext *cmd, Connection *joiner, char **code,
                                GError **error)
{
    const EnterArguments given = enter_arguments(cmd->params);
    *code = g_strdup(given.code);
    if (!*code)
        *code = ask_join_code(NULL, error);

    while (*code) {
        g_autoptr(GError) failure = NULL;
        const ClusterInvitationParams params = {.member = given.member, .code = *code};
        json_t *offer = command_call_rpc(cmd, joiner, "cluster.invitation",
                                         cluster_invitation_params_json(&params), &failure);
        if (offer)
            return offer;

        if (given.code || !is_interactive() ||
            wire_error_reason(failure) != WIRE_REASON_WRONG_INVITATION)
            return wire_pass_null(error, &failure);
        text_replace_owned(code, ask_join_code(failure->message, error));
    }
    return NULL;
}

/* Tests the firewall after a join. The user may have no session with the existing member, so
 * the test uses the new node, and first waits until that node has the cluster's rules. */
static void test_firewall_after_join(const CommandContext *cmd, Connection *joiner,
                                     const json_t *rules, gboolean filtered)
{
    const gint64 end = g_get_monotonic_time() + (gint64)RULES_WITHIN * G_USEC_PER_SEC;
    const FirewallListResult wanted = firewall_list_result(rules);
    if (!filtered && !wanted.enabled)
        return;

    do {
        g_autoptr(json_t) own =
            command_send_rpc(cmd, joiner, "firewall.list", json_object(), NULL);
        if (own && g_strcmp0(firewall_list_result(own).digest, wanted.digest) == 0)
            break;
    } while (g_get_monotonic_time() < end &&
             client_sleep(cmd->client, 5 * POLL_INTERVAL, NULL));

    firewall_check_access_after_join(cmd, joiner, joiner, filtered);
}

/* This test only adds a hint to an error, since a host name can also look like a join code. */
static gboolean looks_like_join_code(const char *member)
{
    return g_regex_match_simple("^([[:alnum:]]{5}-?){4}$", member, 0, 0);
}

gboolean command_cluster_join_with_code(const CommandContext *cmd, GError **error)
{
    const char *member = enter_arguments(cmd->params).member;
    Connection *joiner = command_find_connection(cmd, error);
    if (!joiner)
        return FALSE;

    g_autofree char *code = NULL;
    g_autoptr(json_t) offer = fetch_invitation(cmd, joiner, &code, error);
    if (!offer && error && looks_like_join_code(member))
        text_set_printf(&(*error)->message,
                        "%s. MEMBER looks like a code, but the member's address comes first: "
                        "gantry cluster enter MEMBER [CODE]",
                        (*error)->message);
    if (!offer)
        return FALSE;

    char *addresses[2] = {NULL};
    if (!join_show_plan_for_invitation(cmd, offer, joiner, addresses, error))
        return FALSE;
    g_autofree char *link0 = addresses[0], *link1 = addresses[1];
    const gboolean filtered = firewall_is_enabled_on_node(cmd, joiner);
    if (!command_ask_to_continue(cmd, "changed", error))
        return FALSE;

    const ClusterEnterParams params = {
        .member = member, .code = code, .link0 = link0, .link1 = link1};
    if (!command_run_task(cmd, joiner, "cluster.enter", cluster_enter_params_json(&params),
                          error))
        return FALSE;
    test_firewall_after_join(cmd, joiner, json_object_get(offer, "firewall.list"), filtered);
    join_warn_if_api_is_off(cmd, json_object_get(offer, "api.status"), joiner);

    const ClusterStatusResult status =
        cluster_status_result(json_object_get(offer, "cluster.status"));
    const char *cluster = WIRE_OR(status, cluster, "");
    return command_print_prose_or_data(
        cmd, json_pack("{s:s,s:s}", "node", connection_name(joiner), "cluster", cluster),
        "%s is a member of %s\n", connection_name(joiner), cluster);
}
