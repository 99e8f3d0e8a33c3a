/* doctor, and doctor accept. */
#include "backend/doctor/doctor.h"
#include "backend/wire/params/doctor.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/output.h"
#include "tui/command/spelling.h"
#include "tui/model/findings.h"

#include <string.h>
#include <unistd.h>

enum { LISTED_MAX = 5 }; /* more warnings of one check are only counted on a terminal */

typedef struct {
    guint nodes; /* number of nodes that replied */
    gint64 checks;
    int failure_status; /* exit status for the last failed node query; 0 if none */
} Report;

static void print_advice(const CommandContext *cmd, const json_t *answer)
{
    if (!command_is_human_output(cmd))
        return;

    STRINGS_EACH (advice, doctor_check_result(answer).advice)
        command_print_notice("note: %s", advice);
}

/* Returns the merged findings of all nodes. */
static json_t *collect_doctor_findings(const CommandContext *cmd, Report *report,
                                       GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return NULL;

    g_autoptr(json_t) answers = json_array();
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        const ClientNode *node = client_node_at(cmd->client, i);
        g_autoptr(GError) failure = NULL;
        json_t *answer = command_call_node(cmd, i, "doctor.check", json_object(), &failure);
        if (!answer && wire_error_code(failure) == WIRE_ERROR_CANCELLED)
            return wire_pass_null(error, &failure);

        if (answer) {
            report->nodes++;
            report->checks = MAX(report->checks, doctor_check_result(answer).checks);
            print_advice(cmd, answer);
        } else {
            WireErrorCode code = wire_error_code(failure);
            report->failure_status = wire_error_exit_status(
                code == WIRE_ERROR_NOT_ALLOWED ? code : WIRE_ERROR_UNREACHABLE);
            answer = findings_from_node_error(
                node->name ? node->name : connection_name(node->connection), failure);
        }
        json_array_append_new(answers, answer);
    }
    return findings_merge(answers);
}

static gboolean is_doctor_finding_accepted(FindingItem finding)
{
    return json_is_object(finding.accepted);
}

/* Returns "gantry", with the -H option that this command used. */
static char *format_gantry_command_prefix(const CommandContext *cmd)
{
    const GPtrArray *targets = cmd->options->targets;
    if (targets->len != 1)
        return g_strdup("gantry");
    const char *target = targets->pdata[0];
    g_autofree char *quoted = g_shell_quote(target);
    return g_strconcat("gantry -H ", strpbrk(target, " '\"[]$*?;&|<>()\\") ? quoted : target,
                       NULL);
}

static gboolean has_same_remedy(FindingItem a, FindingItem b)
{
    return g_str_equal(a.check, b.check) && g_strcmp0(a.remedy, b.remedy) == 0 &&
           g_strcmp0(a.command, b.command) == 0 && g_strcmp0(a.run_on, b.run_on) == 0;
}

/* Findings with the same remedy are printed as one block, the remedy last. next may be NULL. */
static void print_finding(const CommandContext *cmd, FindingItem finding, const json_t *next,
                          const char *gantry)
{
    const AcceptedItem acceptance = accepted_item(finding.accepted);
    const char *command = finding.command;
    command_print_line(cmd, "%-8s %s",
                       is_doctor_finding_accepted(finding) ? "accepted"
                                                           : WIRE_OR(finding, severity, "?"),
                       WIRE_OR(finding, id, "?"));
    command_print_line(cmd, "  %s", finding.text);
    if (is_doctor_finding_accepted(finding))
        command_print_line(cmd, "  Accepted by %s: %s", WIRE_OR(acceptance, by, "?"),
                           WIRE_OR(acceptance, reason, "no reason was given"));

    if (command && has_same_remedy(finding, finding_item(next)))
        return;
    if (finding.remedy)
        command_print_line(cmd, "  Remedy: %s", finding.remedy);
    if (command && finding.run_on)
        command_print_line(cmd, "    %s    # as root on %s", command, finding.run_on);
    else if (command && g_str_has_prefix(command, "gantry ") &&
             !g_str_has_prefix(command, "gantry install "))
        command_print_line(cmd, "    %s%s", gantry, command + strlen("gantry"));
    else if (command)
        command_print_line(cmd, "    %s", command);
    command_print_text(cmd, "\n");
}

/* Alarms of one check may have quite different causes. */
static gboolean can_be_counted(FindingItem finding)
{
    if (is_doctor_finding_accepted(finding) || doctor_is_alarm_check_name(finding.check))
        return FALSE;
    return g_str_equal(finding.severity, "warning");
}

/* Returns a new array, in which the first of a check's many warnings stands for all. */
static json_t *count_similar_warnings(const json_t *findings)
{
    g_autoptr(json_t) counts = json_object();
    WIRE_EACH (finding_item, finding, findings)
        if (can_be_counted(finding))
            wire_set_integer(counts, finding.check,
                             wire_get_integer(counts, finding.check, 0) + 1);

    json_t *rows = json_array();
    WIRE_EACH (finding_item, finding, findings) {
        const int count = (int)wire_get_integer(counts, finding.check, 0);
        if (!can_be_counted(finding) || count <= LISTED_MAX) {
            json_array_append(rows, finding.json);
            continue;
        }
        if (wire_array_find(rows, "id", finding.check))
            continue;

        json_t *row = json_copy(finding.json);
        wire_set_string(row, "id", finding.check);
        wire_set_string_printf(row, "text", "%s (and %d more; --wide lists them)", finding.text,
                               count - 1);
        json_array_append_new(rows, row);
    }
    return rows;
}

static const char *plural_suffix(gint64 count)
{
    return count == 1 ? "" : "s";
}

gboolean command_doctor(const CommandContext *cmd, GError **error)
{
    Report report = {0};
    g_autoptr(json_t) findings = collect_doctor_findings(cmd, &report, error);
    if (!findings)
        return FALSE;
    g_autofree char *gantry = format_gantry_command_prefix(cmd);
    g_autoptr(json_t) shown = json_array();
    guint errors = 0, warnings = 0, accepted = 0;
    gboolean is_incomplete = FALSE;
    WIRE_EACH (finding_item, finding, findings) {
        if (!is_doctor_finding_accepted(finding) || doctor_arguments(cmd->params).all)
            json_array_append(shown, finding.json);
        if (is_doctor_finding_accepted(finding)) {
            accepted++;
            continue;
        }
        gboolean is_error = g_str_equal(finding.severity, "error");
        errors += is_error;
        warnings += !is_error;
        is_incomplete |= doctor_finding_has_name(finding.json, "node-down") ||
                         g_str_has_prefix(finding.id, "unchecked@");
    }
    if (errors + warnings)
        *cmd->status = is_incomplete && report.failure_status ? report.failure_status : 1;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, shown);

    if (isatty(STDOUT_FILENO) && !output_is_wide()) {
        wire_json_unref_and_set(&shown, count_similar_warnings(shown));
        wire_json_unref_and_set(&shown, findings_fold_nodes(shown));
    }
    for (size_t i = 0; i < json_array_size(shown); i++)
        print_finding(cmd, finding_item(json_array_get(shown, i)), json_array_get(shown, i + 1),
                      gantry);
    command_print_line(
        cmd, "%u error%s, %u warning%s, %u accepted; %" G_GINT64_FORMAT " checks on %u node%s",
        errors, plural_suffix(errors), warnings, plural_suffix(warnings), accepted,
        report.checks, report.nodes, plural_suffix(report.nodes));
    if (warnings && report.nodes)
        command_print_line(
            cmd, "To accept a finding as intended: %s doctor accept FINDING --reason TEXT",
            gantry);
    return TRUE;
}

/* Returns the id that name misspells or abbreviates, e.g. no-backup:vm/100/web for
 * no-backup:web, or NULL. */
static const char *suggest_doctor_finding_id(const char *name, const GPtrArray *ids)
{
    const char *object = strchr(name, ':');
    g_autofree char *pattern =
        object ? g_strdup_printf("%.*s:*%s*", (int)(object - name), name, object + 1) : NULL;
    PTR_EACH (const char, id, ids)
        if (pattern && g_pattern_match_simple(pattern, id))
            return id;
    return match_nearest_spelling(name, ids);
}

/* Runs the doctor's checks to validate the finding's id: a typo would go unnoticed. */
gboolean command_doctor_accept(const CommandContext *cmd, GError **error)
{
    DoctorAcceptParams params = doctor_accept_params(cmd->params);
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;
    g_autoptr(json_t) findings = collect_doctor_findings(cmd, &(Report){0}, error);
    if (!findings)
        return FALSE;

    g_autoptr(GPtrArray) ids = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) checks = g_ptr_array_new_with_free_func(g_free);
    gboolean exists = FALSE;
    WIRE_EACH (finding_item, finding, findings) {
        g_ptr_array_add(checks, g_strdup(finding.check));
        g_ptr_array_add(ids, g_strdup(finding.id));
        if (!doctor_finding_has_name(finding.json, params.finding))
            continue;
        exists = TRUE;
        if (!params.given.severity && g_str_equal(finding.severity, "error"))
            params.severity = "error";
    }

    if (!exists && strpbrk(params.finding, ":@")) {
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "finding",
                             "there is no finding %s now: 'gantry doctor' lists them",
                             params.finding);
        return command_add_did_you_mean_hint(error,
                                             suggest_doctor_finding_id(params.finding, ids));
    }

    g_autoptr(json_t) answer = command_send_rpc(cmd, connection, cmd->method->name,
                                                doctor_accept_params_json(&params), error);
    if (!answer && error && wire_error_code(*error) == WIRE_ERROR_NOT_FOUND)
        return command_add_did_you_mean_hint(error,
                                             match_nearest_spelling(params.finding, checks));
    return command_await_and_print_result(cmd, connection, answer, error);
}
