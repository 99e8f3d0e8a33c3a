/* cluster settings and cluster console-settings: show and change the cluster-wide settings. */
#include "backend/base/text_file.h"
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "backend/wire/struct.h"
#include "tui/app/names.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/prompt/ask.h"
#include "tui/screen/edit.h"

#include <string.h>

static const CommandColumn columns[] = {{"name", "SETTING"},
                                        {"value", "VALUE"},
                                        {"set", "SET", AS_YES},
                                        {"help", "WHAT IT IS"},
                                        {NULL}};

/* A certificate or long notes would make each row as wide as their whole text. */
static json_t *shorten_value(json_t *value)
{
    const char *text = json_string_value(value);
    const char *end = text ? strchr(text, '\n') : NULL;
    if (!end || !end[1])
        return json_incref(value);
    return json_sprintf("%.*s ...", (int)(end - text), text);
}

/* Lists the settings in the order of the method's parameters, which supply the descriptions. */
static json_t *build_setting_rows(const WireMethod *method, ClusterSettingsResult answer)
{
    json_t *rows = json_array();
    for (const WireParameter *p = method->parameters; p && p->name; p++) {
        json_t *value = json_object_get(answer.settings, p->name);
        if (value)
            json_array_append_new(rows, json_pack("{s:s,s:o,s:b,s:s}", "name", p->name, "value",
                                                  shorten_value(value), "set",
                                                  wire_strings_contain(answer.set, p->name),
                                                  "help", p->help));
    }
    return rows;
}

gboolean command_cluster_settings(const CommandContext *cmd, GError **error)
{
    if (json_object_size(cmd->params) > 0)
        return command_run_method(cmd, error);

    g_autoptr(json_t) answer = command_send_rpc(cmd, command_find_connection(cmd, error),
                                                "cluster.settings", json_object(), error);
    if (!answer)
        return FALSE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, answer);
    g_autoptr(json_t) rows = build_setting_rows(cmd->method, cluster_settings_result(answer));
    return command_print_table(cmd, columns, rows);
}

/* ---- the console defaults for all users ---- */

#define FILE_NAME "console-settings.yaml"

static const char template[] =
    "# The default appearance and keys of the console for all users of this cluster. A user's\n"
    "# own ~/.config/gantry/config.yaml, and choices made in the console, take precedence.\n"
    "# Commands are per user and are never read from here. See gantry(1).\n"
    "#\n"
    "#skin: terminal\n"
    "#charts: blocks\n"
    "#keys:\n"
    "#  palette: [\":\", Ctrl-P]\n"
    "#columns:\n"
    "#  guests: [id, name, node, state, cpu, mem, tags]\n";

/* Saves the cluster-wide console settings. A negative revision overwrites unconditionally. */
static gboolean save_cluster_console_settings(const CommandContext *cmd, Connection *connection,
                                              const char *text, gint64 revision, GError **error)
{
    ClusterConsoleSetParams params = {
        .text = text, .revision = MAX(revision, 0), .given.revision = revision >= 0};
    g_autoptr(json_t) done = command_send_rpc(cmd, connection, cmd->method->name,
                                              cluster_console_set_params_json(&params), error);
    return done != NULL;
}

/* Validates console settings locally: the agent does not know the names that they may use. */
static gboolean validate_console_settings(const char *name, const char *text, GError **error)
{
    g_autoptr(ConsoleConfig) parsed = conf_shared_parse(
        name, text, strlen(text), console_get_settings_validators(), NULL, error);
    return parsed != NULL;
}

/* Saves edited text that was not stored, and tells the user where it is. */
static void save_unapplied_edits_to_file(const char *text)
{
    g_autofree char *path = edit_save_draft(text, "gantry-console-settings-XXXXXX.yaml");
    if (path)
        command_print_notice(
            "your edits are saved: apply them with 'gantry cluster console-settings set %s'",
            path);
}

/* Runs the editor until the text is valid or the user gives up. */
static char *edit_until_valid(const char *before, GError **error)
{
    g_autofree char *text = g_strdup(before);
    for (;;) {
        g_autoptr(GError) wrong = NULL;
        g_autofree char *edited = edit_text(text, FILE_NAME, CONF_SHARED_MAX, error);
        if (!edited && !g_str_equal(text, before))
            save_unapplied_edits_to_file(text);
        if (!edited || validate_console_settings(FILE_NAME, edited, &wrong))
            return g_steal_pointer(&edited);

        (void)command_report_error(wrong);
        g_autofree char *answer = ask_line("Edit it again? [Y/n] ");
        if (!answer || g_ascii_strncasecmp(answer, "n", 1) == 0) {
            save_unapplied_edits_to_file(edited);
            return wire_fail_null(error, WIRE_ERROR_CANCELLED, "nothing was changed");
        }
        text_replace_owned(&text, g_steal_pointer(&edited));
    }
}

static gboolean edit_settings(const CommandContext *cmd, Connection *connection,
                              ClusterConsoleResult stored, GError **error)
{
    const char *before = WIRE_OR(stored, text, template);
    g_autofree char *text = edit_until_valid(before, error);
    if (!text || command_report_if_unchanged(before, text))
        return text != NULL;

    if (save_cluster_console_settings(cmd, connection, text, stored.revision, error))
        return TRUE;
    save_unapplied_edits_to_file(text);
    return FALSE;
}

gboolean command_console_settings(const CommandContext *cmd, GError **error)
{
    WireStrings words = console_settings_arguments(cmd->params).act;
    const char *verb = wire_strings_get_nth(words, 0), *file = wire_strings_get_nth(words, 1);
    gboolean sets = strcmp(verb, "set") == 0;
    if (sets != (file != NULL))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "act",
                               sets ? "set needs a file, or - for standard input"
                                    : "only set takes a file argument");

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    if (sets) {
        g_autofree char *text = text_file_read(file, CONF_SHARED_MAX, error);
        if (!text)
            return FALSE;
        if (!validate_console_settings(file, text, error))
            return FALSE;
        return save_cluster_console_settings(cmd, connection, text, -1, error);
    }
    if (strcmp(verb, "remove") == 0)
        return save_cluster_console_settings(cmd, connection, "", -1, error);
    if (!text_is_any(verb, "show", "edit"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "act",
                               "expected show, edit, set FILE or remove, not %s", verb);

    g_autoptr(json_t) answer =
        command_send_rpc(cmd, connection, "cluster.console", NULL, error);
    if (!answer)
        return FALSE;
    if (strcmp(verb, "edit") == 0)
        return edit_settings(cmd, connection, cluster_console_result(answer), error);
    return command_is_human_output(cmd)
               ? command_print_text(cmd, cluster_console_result(answer).text)
               : command_print_result(cmd, answer);
}
