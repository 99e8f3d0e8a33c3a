/* gantry - the console, and the command line. See gantry(1). */
#include "backend/base/error.h"
#include "config.h"
#include "tui/app/setup.h"
#include "tui/command/command.h"
#include "tui/command/output.h"
#include "tui/command/spelling.h"
#include "tui/connection/connection.h"
#include "tui/connection/ssh/known_hosts.h"
#include "tui/view/views.h"

#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { EXIT_USAGE = 2, JOIN_TIMEOUT = 500 /* ms */, IDLE_MAX = 10080 /* minutes */ };

typedef struct {
    CommandOptions command;
    gboolean help, version, json, wide, plain, own_screen, readonly, ascii, mouse;
    int idle;
    const char *view;
} Options;

static gboolean on_host_option(const char *option, const char *value, gpointer user,
                               GError **error)
{
    g_ptr_array_add(((Options *)user)->command.targets, g_strdup(value));
    return TRUE;
}

static gboolean on_output(const char *option, const char *value, gpointer user, GError **error)
{
    if (command_parse_output_format(value, &((Options *)user)->command.format))
        return TRUE;
    g_set_error(error, G_OPTION_ERROR, G_OPTION_ERROR_BAD_VALUE,
                "-o must be table, json or yaml");
    return FALSE;
}

static gboolean parse_view_option(const char *option, const char *value, gpointer user,
                                  GError **error)
{
    const ViewClass *class = view_class_find(value);
    if (class) {
        ((Options *)user)->view = class->name;
        return TRUE;
    }
    g_set_error(error, G_OPTION_ERROR, G_OPTION_ERROR_BAD_VALUE,
                "there is no view %s: try guests, tasks or setup", value);
    return FALSE;
}

/* Parsing stops at the first non-option; the remaining arguments belong to the command. */
static gboolean parse_options(Options *options, int *argc, char ***argv, GError **error)
{
    const GOptionEntry entries[] = {
        {"host", 'H', 0, G_OPTION_ARG_CALLBACK, (gpointer)on_host_option, NULL, NULL},
        {"output", 'o', 0, G_OPTION_ARG_CALLBACK, (gpointer)on_output, NULL, NULL},
        {"ssh-config", 'F', 0, G_OPTION_ARG_FILENAME, &options->command.ssh_config, NULL, NULL},
        {"json", 0, 0, G_OPTION_ARG_NONE, &options->json, NULL, NULL},
        {"wide", 0, 0, G_OPTION_ARG_NONE, &options->wide, NULL, NULL},
        {"plain", 0, 0, G_OPTION_ARG_NONE, &options->plain, NULL, NULL},
        {"own-screen", 0, 0, G_OPTION_ARG_NONE, &options->own_screen, NULL, NULL},
        {"view", 0, 0, G_OPTION_ARG_CALLBACK, (gpointer)parse_view_option, NULL, NULL},
        {"idle", 0, 0, G_OPTION_ARG_INT, &options->idle, NULL, NULL},
        {"readonly", 0, 0, G_OPTION_ARG_NONE, &options->readonly, NULL, NULL},
        {"ascii", 0, 0, G_OPTION_ARG_NONE, &options->ascii, NULL, NULL},
        {"mouse", 0, 0, G_OPTION_ARG_NONE, &options->mouse, NULL, NULL},
        {"help", 'h', 0, G_OPTION_ARG_NONE, &options->help, NULL, NULL},
        {"version", 0, 0, G_OPTION_ARG_NONE, &options->version, NULL, NULL},
        G_OPTION_ENTRY_NULL};

    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    GOptionGroup *group = g_option_group_new("gantry", "", "", options, NULL);
    g_option_group_add_entries(group, entries);
    g_option_context_set_main_group(context, group);
    g_option_context_set_help_enabled(context, FALSE);
    g_option_context_set_strict_posix(context, TRUE);

    gboolean ok = g_option_context_parse(context, argc, argv, error);
    if (options->wide)
        output_set_wide();
    if (options->json)
        options->command.format = OUTPUT_JSON;
    return ok;
}

/* Whether "--" directly precedes the argument, making it a target rather than a command. */
static gboolean follows_double_dash(char *const *original, const char *word)
{
    for (size_t i = 1; original[i]; i++)
        if (original[i] == word)
            return g_str_equal(original[i - 1], "--");
    return FALSE;
}

/* Prints the error, and returns its exit status. */
static int report_error(const GError *error)
{
    fprintf(stderr, "gantry: %s\n", error->message);
    return wire_error_exit_status(wire_error_code(error));
}

/* Without a terminal, a word such as "problems" was meant as a command, not as a node. */
static int report_console_error(const Options *options, char *word, GError *error)
{
    const gboolean has_terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
    if (has_terminal || !word || !command_word_resembles_noun(word))
        return report_error(error);
    if (known_hosts_has_target(options->command.ssh_config, word))
        return report_error(error);

    g_free(error->message);
    error->message = command_explain_unknown_command((char *[]){word, NULL});
    return report_error(error);
}

static int run_console(const Options *options, char *const *targets)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    g_ptr_array_extend(words, options->command.targets, NULL, NULL);
    for (char *const *target = targets; *target; target++)
        g_ptr_array_add(words, *target);
    g_ptr_array_add(words, NULL);

    g_autoptr(ConsoleSetup) setup =
        console_setup_load((const char *const *)words->pdata, &error);
    if (!setup)
        return report_error(error);

    ConsoleOptions *console = console_setup_get_options(setup);
    console->ssh_config = options->command.ssh_config;
    console->view = options->view;
    console->idle = (guint)CLAMP(options->idle, 0, IDLE_MAX);
    console->readonly |= options->readonly;
    console->ascii |= options->ascii;
    console->mouse |= options->mouse;

    for (guint i = 0; options->plain && i < console->warnings->len; i++)
        fprintf(stderr, "gantry: %s\n", (const char *)console->warnings->pdata[i]);
    if (options->plain)
        return console_print_dashboard(console)
                   ? 0
                   : wire_error_exit_status(WIRE_ERROR_UNREACHABLE);

    if (!console_run(console, &error))
        return report_console_error(options, targets[0], error);
    return 0;
}

/* Words that look like a mistyped command are targets if SSH knows them all, since a node may
 * be named "clone". */
static gboolean argv_is_command_not_ssh_targets(const Options *options, char *const *words)
{
    if (command_is_top_level_name(words[0]))
        return TRUE;
    if (!command_argv_looks_like_command(words))
        return FALSE;

    while (*words && known_hosts_has_target(options->command.ssh_config, *words))
        words++;
    return *words != NULL;
}

static int dispatch_command(Options *options, char *const *original, char **words)
{
    if (words[0] && g_str_equal(words[0], "--"))
        words++;
    else if (words[0] && !follows_double_dash(original, words[0]) &&
             argv_is_command_not_ssh_targets(options, words)) {
        if (!options->help)
            return command_run(&options->command, words);
        const char *const help[] = {"help", words[0], words[1], NULL};
        return command_run(&options->command, (char *const *)(gintptr)help);
    }

    if (options->help || options->version) {
        const char *const only[] = {options->help ? "help" : "version", NULL};
        return command_run(&options->command, (char *const *)(gintptr)only);
    }

    if (!options->own_screen)
        return run_console(options, words);

    g_autoptr(GError) error = NULL;
    if (!console_run_status_screen(options->ascii, &error))
        return report_error(error);
    return 0;
}

int main(int argc, char **argv)
{
    setlocale(LC_ALL, "");
    /* Names are UTF-8 in the protocol and in pipes; the console detects its terminal's
     * charset. */
    if (strcmp(nl_langinfo(CODESET), "UTF-8") != 0)
        (void)setlocale(LC_CTYPE, "C.UTF-8");
    signal(SIGPIPE, SIG_IGN);
    actions_register();
    views_register();

    int status = EXIT_USAGE;
    if (connection_handle_askpass(argc, argv, &status))
        return status;

    Options options = {.command = {.targets = g_ptr_array_new_with_free_func(g_free)}};
    g_autofree char **original = g_memdup2(argv, sizeof *argv * ((size_t)argc + 1));
    g_autoptr(GError) error = NULL;
    if (parse_options(&options, &argc, &argv, &error))
        status = dispatch_command(&options, original, argv + 1);
    else
        fprintf(stderr, "gantry: %s; see gantry help options\n", error->message);

    connection_join_threads(JOIN_TIMEOUT);
    g_ptr_array_unref(options.command.targets);
    g_free(options.command.ssh_config);
    return status;
}
