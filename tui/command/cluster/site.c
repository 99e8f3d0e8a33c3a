#include "tui/command/cluster/site.h"

#include "backend/base/error_reason.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/task.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/output.h"
#include "tui/command/steps.h"
#include "tui/model/recovery/sites.h"
#include "tui/prompt/ask.h"

/* Prints a method's list without its last column, `omitted`: that has sentences, which follow
 * the table instead. With JSON or YAML, standard output is for the result alone. */
static void print_table(const CommandContext *cmd, const char *method, const char *key,
                        const char *omitted, const json_t *rows)
{
    if (!json_array_size(rows))
        return;

    g_autofree CommandColumn *columns =
        command_columns_for_rpc_result(wire_method_find(method), key);
    for (CommandColumn *column = columns; column->key; column++)
        if (g_str_equal(column->key, omitted))
            column->key = NULL;

    g_autofree char *table = output_format_table(columns, rows);
    if (command_is_human_output(cmd))
        command_print_text(cmd, table);
    else
        command_print_notice("%s", g_strchomp(table));
}

static void print_remarks(const CommandContext *cmd, const json_t *guests, const char *member,
                          const char *title)
{
    g_auto(GStrv) lines = site_list_remarks(guests, member);
    if (!*lines)
        return;

    /* Not wrapped, since they have commands to copy. */
    if (command_is_human_output(cmd)) {
        g_autofree char *joined = g_strjoinv("\n", lines);
        g_autofree char *text = g_strdup_printf("\n%s:\n%s\n", title, joined);
        command_print_text(cmd, text);
        return;
    }

    command_print_notice("%s:", title);
    for (char **line = lines; *line; line++)
        command_print_notice("%s", *line);
}

gboolean command_site_show(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) reply = command_call_method(cmd, NULL, error);
    if (!reply)
        return FALSE;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, reply);

    const ClusterSiteShowResult shown = cluster_site_show_result(reply);
    g_autoptr(json_t) summary = json_pack("[o*]", json_deep_copy(shown.summary));
    print_table(cmd, "cluster.sites", "sites", "problem", summary);

    g_autofree char *settings = output_json_object_to_text(shown.settings, OBJECT_KIND_COUNT);
    command_print_text(cmd, "\nSettings:\n");
    command_print_text(cmd, settings);

    if (shown.problems.count)
        command_print_text(cmd, "\nProblems:\n");
    STRINGS_EACH (problem, shown.problems)
        command_print_line(cmd, "%s", problem);

    command_print_text(cmd,
                       json_array_size(shown.guests) ? "\n" : "\nNo guest is protected.\n");
    print_table(cmd, cmd->method->name, "guests", "obstacles", shown.guests);
    print_remarks(cmd, shown.guests, "obstacles", "Obstacles");
    print_remarks(cmd, shown.guests, "warnings", "Warnings");
    return TRUE;
}

/* ---- drills and recoveries ---- */

static void print_guests(const CommandContext *cmd, const json_t *guests)
{
    print_table(cmd, "cluster.site_recover", "guests", "obstacles", guests);
    print_remarks(cmd, guests, "obstacles", "Obstacles");
    print_remarks(cmd, guests, "warnings", "Warnings");
}

/* Runs the command's task, and prints each guest's result even if the task fails. */
static gboolean run_and_print_guests(const CommandContext *cmd, Connection *connection,
                                     GError **error)
{
    g_autoptr(json_t) reply =
        command_call_with_command_params(cmd, connection, cmd->method->name, error);
    if (!reply || cmd->no_wait)
        return command_await_and_print_result(cmd, connection, reply, error);

    g_autoptr(json_t) ended = NULL;
    const gboolean succeeded =
        command_follow_task(cmd, connection, task_reply(reply).task, &ended, error);
    const json_t *guests = cluster_site_recover_result(task_result_of(ended)).guests;
    if (!guests)
        return succeeded;

    if (site_count_results(guests, "blocked") || site_count_results(guests, "failed"))
        *cmd->status = 1;
    if (!command_is_human_output(cmd)) {
        command_print_result(cmd, task_result_of(ended));
        return succeeded;
    }

    g_autofree char *summary = site_summarize_results(guests);
    print_guests(cmd, guests);
    command_print_line(cmd, "\n%s", summary);
    return succeeded;
}

gboolean command_site_test(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    return run_and_print_guests(cmd, connection, error);
}

/* Prints what only this plan has. */
static void print_plan_table(const CommandContext *cmd, const char *site, const json_t *plan)
{
    const ClusterSiteRecoverResult result = cluster_site_recover_result(plan);
    if (!json_array_size(result.guests))
        return;

    command_print_prose(cmd, "The plan to recover the guests of %s at %s:\n", site, result.as);
    print_table(cmd, cmd->method->name, "guests", "obstacles", result.guests);

    g_autofree char *risk = site_describe_recovery_risk(site, plan);
    command_print_prose(cmd, "\n%s\n\n", risk);
}

/* The name comes from --confirm, or else from the terminal. */
static gboolean confirm_site_name(const CommandContext *cmd, const char *site,
                                  const json_t *plan, GError **error)
{
    const ClusterSiteRecoverParams given = cluster_site_recover_params(cmd->params);
    const ClusterSiteRecoverResult result = cluster_site_recover_result(plan);
    const guint count = site_count_recoverable(result.guests, given.force);
    g_autofree char *question = g_strdup_printf(
        "Type %s to recover %u of its guests here, at %s: ", site, count, result.as);

    g_autofree char *typed = given.confirm ? g_strdup(given.confirm) : ask_line(question);
    if (!typed || !g_str_equal(g_strstrip(typed), site))
        return wire_fail_reason(
            error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
            "nothing was recovered at %s: repeat the other site's name with "
            "--confirm %s",
            result.as, site);

    wire_set_string(cmd->params, "confirm", site);
    return TRUE;
}

gboolean command_site_recover(const CommandContext *cmd, GError **error)
{
    const ClusterSiteRecoverParams given = cluster_site_recover_params(cmd->params);
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    g_autoptr(json_t) plan = command_fetch_own_plan(cmd, connection, error);
    if (!plan)
        return FALSE;

    if (!given.plan || command_is_human_output(cmd))
        print_plan_table(cmd, given.site, plan);
    if (given.plan)
        return command_print_plan(cmd, plan);

    command_print_plan_for_question(cmd, plan);
    const json_t *guests = cluster_site_recover_result(plan).guests;
    const gboolean is_empty = site_count_recoverable(guests, given.force) == 0;
    if (is_empty && !command_is_human_output(cmd))
        command_print_result(cmd, plan);
    if (is_empty)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "no guest of %s can be recovered: see 'gantry cluster site-show %s'",
                         given.site, given.site);

    if (!confirm_site_name(cmd, given.site, plan, error))
        return FALSE;

    command_print_prose(cmd, "\n");
    return run_and_print_guests(cmd, connection, error);
}
