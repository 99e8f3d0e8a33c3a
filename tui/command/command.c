#include "tui/command/command.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "config.h"
#include "tui/command/act.h"
#include "tui/command/ask.h"
#include "tui/command/complete.h"
#include "tui/command/help.h"
#include "tui/command/output.h"
#include "tui/model/parameter.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { EXIT_USAGE = 2 };

gboolean command_format_from_name(const char *name, OutputFormat *out)
{
    static const char *const names[] = {"table", "json", "yaml"};
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        if (g_str_equal(name, names[i])) {
            *out = (OutputFormat)i;
            return TRUE;
        }
    }
    return FALSE;
}

static gboolean has_verbs(const char *noun)
{
    for (const Command *c = command_table(); c->noun; c++)
        if (g_str_equal(c->noun, noun))
            return TRUE;
    return FALSE;
}

gboolean command_is_noun(const char *word)
{
    return has_verbs(word) || g_str_equal(word, "help") || g_str_equal(word, "version") ||
           g_str_equal(word, "__complete");
}

static int print_and_free(char *text)
{
    gboolean good = output_print(text);
    g_free(text);
    return good ? 0 : 1;
}

static int unknown_command(const char *word)
{
    g_autofree char *clean = g_utf8_make_valid(word, -1);
    fprintf(stderr, "gantry: there is no command '%s'; see gantry help\n", clean);
    return EXIT_USAGE;
}

static int help(char *const *words)
{
    if (!words[0])
        return print_and_free(help_all());
    const Command *command = command_find(words[0], words[1]);
    if (command)
        return print_and_free(help_command(command));
    if (words[1] || !has_verbs(words[0]))
        return unknown_command(words[1] ? words[1] : words[0]);
    return print_and_free(help_noun(words[0]));
}

static gboolean perform(const Act *act, char *const *words, GError **error)
{
    switch (act->command->kind) {
    case COMMAND_AUDIT:
        return act_audit(act, error);
    case COMMAND_LIST:
    case COMMAND_SHARED:
    case COMMAND_SAME:
        return act_list(act, error);
    case COMMAND_SHOW:
        return act_show(act, error);
    case COMMAND_ACT:
        return act_change(act, error);
    case COMMAND_TEXT:
    case COMMAND_LINES:
        return act_text(act, error);
    case COMMAND_CONSOLE:
        return act_console(act, error);
    case COMMAND_EXEC:
        return act_exec(act, error);
    case COMMAND_DISPLAY:
        return act_display(act, error);
    case COMMAND_LOG:
        return act_log(act, error);
    case COMMAND_EVENTS:
        return act_events(act, error);
    case COMMAND_CLUSTER_STATUS:
        return act_cluster_status(act, error);
    case COMMAND_CLUSTER_JOIN:
        return act_cluster_join(act, error);
    case COMMAND_CLUSTER_DEVICE:
        return act_cluster_quorum_device(act, error);
    case COMMAND_CLUSTER_ADDRESS:
        return act_cluster_address(act, error);
    case COMMAND_CLUSTER_LINK:
        return act_cluster_link(act, error);
    case COMMAND_CLUSTER_REKEY:
        return act_cluster_rekey(act, error);
    case COMMAND_CLUSTER_REMOVE:
        return act_cluster_remove(act, error);
    case COMMAND_CLUSTER_RENAME:
        return act_cluster_rename(act, error);
    case COMMAND_CONSOLE_SETTINGS:
        return act_console_settings(act, error);
    case COMMAND_CLUSTER_SETTINGS:
        return act_cluster_settings(act, error);
    case COMMAND_GUEST_MIGRATE:
        return act_guest_migrate(act, error);
    case COMMAND_VIEW:
        return act_view(act, error);
    case COMMAND_SCREENSHOT:
        return act_screenshot(act, error);
    case COMMAND_GUEST_EDIT:
        return act_guest_edit(act, error);
    case COMMAND_GUEST_NOTES:
        return act_guest_notes(act, error);
    case COMMAND_GUEST_SET:
        return act_guest_set(act, error);
    case COMMAND_IMAGE_PUT:
        return act_image_put(act, error);
    case COMMAND_NETWORK_SET:
        return act_network_set(act, error);
    case COMMAND_NODE_DRAIN:
        return act_node_drain(act, error);
    case COMMAND_GUEST_RECOVER:
        return act_guest_recover(act, error);
    case COMMAND_WHOAMI:
        return act_whoami(act, error);
    case COMMAND_API:
    default:
        return act_api(act, words, error);
    }
}

static gboolean ask_for_secrets(const WireMethod *method, json_t *params, GError **error)
{
    for (const WireParameter *row = method->parameters; row && row->name; row++) {
        if (!row->secret || strcmp(wire_get_string(params, row->name, ""), PARAMETER_ASK) != 0)
            continue;
        g_autofree char *text = ask_secret(row->label ? row->label : row->name);
        json_t *value = wire_parameter_from_text(row, text ? text : "", error);
        if (!value)
            return FALSE;
        json_object_set_new(params, row->name, value);
    }
    return TRUE;
}

/* Only a person is asked: a script gets what it says and no more. */
static gboolean offer_own_keys(const WireMethod *method, const CommandOptions *options,
                               json_t *params, GError **error)
{
    if (!parameter_lacks_login(method, params) || options->format != OUTPUT_TABLE ||
        !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO) || !ask_is_possible())
        return TRUE;
    g_autoptr(json_t) files = parameter_own_keys();
    g_autofree char *list =
        wire_parameter_to_text(wire_parameter_find(method, "sshkeys"), files);
    if (json_array_size(files) == 0)
        return TRUE;
    g_autofree char *clean = text_clean(list);
    g_autofree char *question = g_strdup_printf("Let your SSH keys log in (%s)? [Y/n] ", clean);
    g_autofree char *answer = ask_line(question);
    if (!answer)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was created");
    if (!*g_strstrip(answer) || g_ascii_tolower(*answer) == 'y')
        json_object_set(params, "sshkeys", files);
    return TRUE;
}

/* api takes its words as they are; the others by their method. */
static gboolean parse(const Command *command, char *const *words, CommandOptions *options,
                      Arguments *arguments, GError **error)
{
    if (command->kind == COMMAND_API) {
        arguments->help =
            words[0] && (g_str_equal(words[0], "--help") || g_str_equal(words[0], "-h"));
        return TRUE;
    }
    const WireMethod *method = command->kind != COMMAND_EVENTS ? command_method(command) : NULL;
    return arguments_parse(method, words, options, arguments, error) &&
           (!method || arguments->help ||
            (offer_own_keys(method, options, arguments->params, error) &&
             parameter_read_files(method, arguments->params, error) &&
             ask_for_secrets(method, arguments->params, error)));
}

static int run(const Command *command, CommandOptions *options, char *const *words)
{
    g_autoptr(GError) error = NULL;
    g_auto(Arguments) arguments = {0};
    if (!parse(command, words, options, &arguments, &error)) {
        int status = act_complain(error);
        fprintf(stderr, "See: gantry %s%s%s --help\n", command->noun, command->verb ? " " : "",
                command->verb ? command->verb : "");
        return status;
    }
    if (arguments.help)
        return print_and_free(help_command(command));
    int status = 0;
    g_autoptr(Client) client = client_new(options, &error);
    Act act = {.client = client,
               .command = command,
               .method = command_method(command),
               .options = options,
               .arguments = &arguments,
               .status = &status};
    if (!client || !perform(&act, words, &error))
        return act_complain(error);
    return status;
}

int command_run(CommandOptions *options, char *const *words)
{
    const char *noun = words[0], *verb = words[1];
    if (g_str_equal(noun, "help"))
        return help(words + 1);
    if (g_str_equal(noun, "version"))
        return print_and_free(g_strdup("gantry " GANTRY_VERSION "\n"));
    if (g_str_equal(noun, "__complete"))
        return complete_run(words + 1);
    const Command *command = command_find(noun, verb);
    if (command)
        return run(command, options, words + (command->verb ? 2 : 1));
    if (verb && (g_str_equal(verb, "--help") || g_str_equal(verb, "-h")))
        return print_and_free(help_noun(noun));
    g_autofree char *known = help_noun(noun);
    if (verb)
        fprintf(stderr, "gantry: %s has no verb '%s'\n", noun, verb);
    fputs(known, stderr);
    return EXIT_USAGE;
}
