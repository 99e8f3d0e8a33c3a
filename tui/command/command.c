#include "tui/command/command.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "config.h"
#include "tui/command/act.h"
#include "tui/command/arguments.h"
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

static gboolean ask_for_secrets(const WireParameter *rows, json_t *params, GError **error)
{
    for (const WireParameter *row = rows; row->name; row++) {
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
static gboolean offer_own_keys(const WireParameter *rows, const CommandOptions *options,
                               json_t *params, GError **error)
{
    if (!parameter_lacks_login(rows, params) || options->format != OUTPUT_TABLE ||
        !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO) || !ask_is_possible())
        return TRUE;
    g_autoptr(json_t) files = parameter_own_keys();
    g_autofree char *list =
        wire_parameter_to_text(wire_parameters_find(rows, "sshkeys"), files);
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

static gboolean parse(const Command *command, char *const *words, CommandOptions *options,
                      Arguments *arguments, GError **error)
{
    return arguments_parse(command, words, options, arguments, error) &&
           (arguments->help ||
            (offer_own_keys(command->parameters, options, arguments->params, error) &&
             parameter_read_files(command->parameters, arguments->params, error) &&
             ask_for_secrets(command->parameters, arguments->params, error)));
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
               .params = arguments.params,
               .no_wait = arguments.no_wait && !command->attended,
               .status = &status};
    if (!client || !command->run(&act, &error))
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
