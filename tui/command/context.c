#include "tui/command/context.h"

#include "backend/base/text.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/stream.h"
#include "backend/wire/params/task.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/way_back.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/effects.h"
#include "tui/command/output.h"
#include "tui/command/plan.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"
#include "tui/screen/markup.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

int command_report_error(const GError *error)
{
    g_autofree char *message = wire_text_sanitize(error->message, -1, FALSE);
    fprintf(stderr, "gantry: %s\n", message);

    if (prompts_are_shown_in_tui_dialog()) {
        g_autoptr(json_t) note =
            json_pack("{s:s,s:O*}", "reason", wire_reason_name(wire_error_reason(error)),
                      REMEDY_MEMBER, wire_error_get_remedy(error));
        g_autofree char *line = json_dumps(note, JSON_COMPACT);
        fprintf(stderr, "%c%s\n", ASK_DIALOG_MARK, line);
    }
    return wire_error_exit_status(wire_error_code(error));
}

gboolean command_print_text(const CommandContext *cmd, const char *text)
{
    if (!output_print(text))
        *cmd->status = 1;
    return TRUE;
}

gboolean command_print_line(const CommandContext *cmd, const char *format, ...)
{
    g_autofree char *raw = TEXT_FROM_ARGUMENTS(format);
    g_autofree char *clean = text_sanitize(raw), *line = g_strconcat(clean, "\n", NULL);
    return command_print_text(cmd, line);
}

gboolean command_print_table(const CommandContext *cmd, const CommandColumn *columns,
                             const json_t *rows)
{
    g_autofree char *table = output_format_table(columns, rows);
    return command_print_text(cmd, table);
}

void command_print_notice(const char *format, ...)
{
    g_autofree char *raw = TEXT_FROM_ARGUMENTS(format), *clean = text_sanitize(raw);
    fprintf(stderr, "%s\n", clean);
}

/* In the console, both streams lead to the same dialog. */
static void print_warning_mark(void)
{
    if (!prompts_are_shown_in_tui_dialog())
        return;

    (void)fflush(stdout);
    (void)fputs(FORM_MARK_WARNING, stderr);
}

void command_print_warning(const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    print_warning_mark();
    command_print_notice("Warning: %s", text);
}

void command_begin_warning(const CommandContext *cmd)
{
    if (!cmd->quiet)
        print_warning_mark();
}

gboolean command_is_human_output(const CommandContext *cmd)
{
    return cmd->options->format == OUTPUT_TABLE;
}

gboolean command_print_result(const CommandContext *cmd, const json_t *value)
{
    gboolean table = command_is_human_output(cmd);
    g_autofree char *text = NULL;
    if (cmd->quiet)
        return TRUE;
    if (!table && cmd->results)
        return json_array_append(cmd->results, (json_t *)(gintptr)value) == 0;

    if (cmd->options->format == OUTPUT_YAML)
        text = output_format_yaml(value);
    else if (table && json_is_array(value) && cmd->command->columns)
        text = output_format_table(cmd->command->columns, value);
    else if (table && json_is_object(value))
        text = output_json_object_to_text(value, cmd->command->object);
    else
        text = output_format_json(value);
    return command_print_text(cmd, text);
}

gboolean command_report_if_unchanged(const char *before, const char *after)
{
    if (g_str_equal(before, after))
        command_print_notice("nothing was changed");
    return g_str_equal(before, after);
}

gboolean command_ask_yes_no(const CommandContext *cmd, const char *question, int seconds)
{
    if (confirm_arguments(cmd->params).yes)
        return TRUE;
    g_autofree char *answer = ask_yes_or_no(question, seconds);
    return answer && g_ascii_tolower(*answer) == 'y';
}

gboolean command_should_confirm(const CommandContext *cmd)
{
    return !confirm_arguments(cmd->params).yes && isatty(STDIN_FILENO);
}

gboolean command_confirm_data_loss(const CommandContext *cmd, const char *subject,
                                   GError **error)
{
    if (!cmd->command->loses || !command_should_confirm(cmd) ||
        plan_arguments(cmd->params).plan)
        return TRUE;

    g_autofree char *name = command_name(cmd->command);
    g_autoptr(GString) question = g_string_new(NULL);
    g_string_printf(question, "%s%s%s: %s.", name, *subject ? " " : "", subject,
                    cmd->command->loses);

    const char *finality = way_back_find_warning(cmd->command->method, cmd->params);
    if (finality)
        g_string_append_printf(question, " %s", finality);
    g_string_append(question, "\nGo on?");

    if (!command_ask_yes_no(cmd, question->str, 0))
        return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was changed");
    return TRUE;
}

gboolean command_id_or_name_matches(const json_t *object, const char *word)
{
    const ClusterGuestItem item = cluster_guest_item(object);
    const char *id = WIRE_OR(item, id, ""), *number = strchr(id, '/');
    return strcmp(id, word) == 0 || (number && strcmp(number + 1, word) == 0) ||
           strcmp(WIRE_OR(item, name, ""), word) == 0;
}

json_t *command_params_for_method(const CommandContext *cmd, const WireMethod *method)
{
    json_t *params = json_object();
    for (const WireParameter *row = method->parameters; row && row->name; row++)
        (void)json_object_set(params, row->name, json_object_get(cmd->params, row->name));
    return params;
}

json_t *command_send_rpc(const CommandContext *cmd, Connection *connection, const char *method,
                         json_t *params, GError **error)
{
    if (!plan_check_call(cmd, method, error)) {
        json_decref(params);
        return NULL;
    }

    command_warn_of_effects(cmd, connection, method, params);
    guint deadline = wire_method_find(method)->waits ? 0 : ANSWER_DEADLINE;
    return client_call(cmd->client, connection, method, params, deadline, error);
}

json_t *command_call_with_command_params(const CommandContext *cmd, Connection *connection,
                                         const char *method, GError **error)
{
    json_t *params = command_params_for_method(cmd, wire_method_find(method));
    return command_send_rpc(cmd, connection, method, params, error);
}

json_t *command_call_node(const CommandContext *cmd, guint index, const char *method,
                          json_t *params, GError **error)
{
    return command_send_rpc(cmd, client_connection(cmd->client, index, error), method, params,
                            error);
}

json_t *command_build_task_id_params(const char *task)
{
    return task_show_params_json(&(TaskShowParams){.task = task});
}

json_t *command_call_method(const CommandContext *cmd, Connection **connection, GError **error)
{
    Connection *found = command_find_connection(cmd, error);
    if (connection)
        *connection = found;
    return command_call_with_command_params(cmd, found, cmd->method->name, error);
}

int command_open_stream(Connection *connection, const json_t *answer, GError **error)
{
    if (!answer)
        return -1;

    const StreamWaitParams opened = stream_wait_params(answer);
    return connection_open_stream(connection, WIRE_OR(opened, stream, ""), error);
}

json_t *command_await_stream_end(const CommandContext *cmd, Connection *connection,
                                 const json_t *answer, GError **error)
{
    const StreamWaitParams opened = stream_wait_params(answer);
    StreamWaitParams params = {.stream = WIRE_OR(opened, stream, "")};
    g_autoptr(json_t) ended = command_send_rpc(cmd, connection, "stream.wait",
                                               stream_wait_params_json(&params), error);

    const StreamWaitResult end = stream_wait_result(ended);
    if (!end.error || end.given.exit)
        return g_steal_pointer(&ended);
    return wire_fail_null(error, wire_error_from_name(WIRE_OR(end, code, "failed")), "%s",
                          end.error);
}
