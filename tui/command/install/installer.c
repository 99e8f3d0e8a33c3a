#include "tui/command/install/installer.h"

#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/wire/params/results.h"
#include "conf/installer/answers.h"
#include "conf/installer/medium.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/steps.h"
#include "tui/connection/target.h"
#include "tui/prompt/ask.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

enum { OUTPUT_MAX = 1 << 20, COMMAND_SECONDS = 300 };

gboolean command_installer_check(const CommandContext *cmd, GError **error)
{
    const char *file = installer_check_arguments(cmd->params).file;
    g_autoptr(ConfNode) answers = conf_answers_load(file, error);
    if (!answers)
        return FALSE;

    const ConfNode *network = conf_member(answers, "network");
    const gboolean dhcp = g_str_equal(conf_string(network, "address"), "dhcp");
    if (!dhcp && conf_length(conf_member(network, "dns")) == 0)
        command_print_notice(
            "warning: without network.dns, the node cannot look up time servers "
            "or package sources");

    const ConfNode *root = conf_member(answers, "root");
    if (conf_length(conf_member(root, "ssh_keys")) == 0 &&
        !conf_member(root, "ssh_password")->number)
        command_print_notice("warning: without root.ssh_keys or root.ssh_password, nobody can "
                             "log in over SSH");

    const char *name = conf_string(answers, "name");
    return command_print_prose_or_data(
        cmd, json_pack("{s:s}", "name", name),
        "The answers for %s are valid. Disks and ports are checked on the machine.\n", name);
}

/* ---- the helper ---- */

typedef struct {
    json_t *disks; /* their names */
    char *root_size;
} Choice;

static void choice_clear(Choice *choice)
{
    json_decref(choice->disks);
    g_free(choice->root_size);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Choice, choice_clear)

static void show_progress(const char *line)
{
    const gboolean passing =
        prompts_are_shown_in_tui_dialog() && !g_str_has_prefix(line, JOB_WARNING);
    g_autofree char *text = wire_text_sanitize(line, -1, FALSE);
    fprintf(stderr, "%s%s\n", passing ? "\r" : "", text);
}

/* Appends the helper's lines to output or, if that is NULL, shows them. */
static gboolean run_helper_with(const char *const *words, GString *output, GError **error)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "gantryd", "install", NULL);
    for (; *words; words++)
        g_strv_builder_add(builder, *words);

    g_auto(GStrv) argv = g_strv_builder_end(builder);
    g_auto(Subprocess) child = {.death_signal = SIGKILL};
    if (!subprocess_start(&child, (const char *const *)argv, SUBPROCESS_NULL, SUBPROCESS_PIPE,
                          error))
        return FALSE;

    g_auto(Descriptor) lines = child.pipes[1];
    for (char *line; (line = io_read_line(lines, OUTPUT_MAX)); g_free(line)) {
        if (output)
            g_string_append_printf(output, "%s\n", line);
        else
            show_progress(line);
    }

    g_autofree char *message = NULL;
    if (!subprocess_finish(&child, &message))
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", message);
    return TRUE;
}

static gboolean run_helper(const char *verb, const Choice *choice, GString *output,
                           GError **error)
{
    const char *const words[] = {verb,
                                 *choice->root_size ? choice->root_size : "0",
                                 json_string_value(json_array_get(choice->disks, 0)),
                                 json_string_value(json_array_get(choice->disks, 1)),
                                 json_string_value(json_array_get(choice->disks, 2)),
                                 NULL};
    return run_helper_with(words, output, error);
}

static json_t *list_disks(GError **error)
{
    g_autoptr(GString) output = g_string_new(NULL);
    if (!run_helper_with((const char *const[]){"disks", NULL}, output, error))
        return NULL;

    g_autoptr(json_t) items = json_loads(output->str, 0, NULL);
    if (json_array_size(items) == 0)
        return wire_fail_null(
            error, WIRE_ERROR_NOT_FOUND,
            "no disk was found: check the cables, and the controller's mode in the firmware");
    return g_steal_pointer(&items);
}

/* ---- the questions ---- */

static gboolean print_disks(const CommandContext *cmd, GError **error)
{
    static const CommandColumn columns[] = {
        {"label", "DISK"}, {"note", "CONTENT"}, {"refusal", "OBSTACLE"}, {NULL}};
    g_autoptr(json_t) items = list_disks(error);
    if (!items)
        return FALSE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, items);
    return command_print_table(cmd, columns, items);
}

/* The content needs room too. A label keeps its name and size, and the serial number's end. */
static void fit_to_picker(json_t *item)
{
    enum { HEAD = 30, TAIL = 10 };
    const char *label = ask_mark(item).label;
    const glong length = g_utf8_strlen(label, -1);

    wire_set_boolean(item, "singly", true);
    if (length <= HEAD + TAIL + 2)
        return;

    g_autofree char *head = g_utf8_substring(label, 0, HEAD);
    wire_set_string_printf(item, "label", "%s..%s", head,
                           g_utf8_offset_to_pointer(label, length - TAIL));
}

static gboolean ask_for_disks(Choice *choice, GError **error)
{
    g_autoptr(json_t) items = list_disks(error);
    if (!items)
        return FALSE;

    JSON_EACH (item, items)
        fit_to_picker(item);

    g_autoptr(json_t) marked =
        ask_select_items("Install on one disk, or mark two for a mirror", items);
    if (!marked)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "no disk was changed");

    choice->disks = json_array();
    JSON_EACH (index, marked) {
        const json_t *item = json_array_get(items, (size_t)json_integer_value(index));
        json_array_append(choice->disks, json_object_get(item, "id"));
    }
    return TRUE;
}

/* Asks until the size fits, and replaces the plan. Esc keeps both as they were. */
static void ask_for_root_size(Choice *choice, GString *plan)
{
    g_autofree char *text =
        g_strdup("The system also holds images and backups. Guests get the rest of the disk.");
    for (;;) {
        g_autoptr(Prompt) prompt = prompt_new(PROMPT_QUESTIONS, "Size of the system", text);
        prompt_add_field(prompt, "Size, such as 32G", TRUE);
        g_auto(AskAnswers) answers = ask_on_terminal(prompt);
        if (!answers)
            return;

        const Choice tried = {.disks = choice->disks, .root_size = answers[0]};
        g_autoptr(GString) output = g_string_new(NULL);
        g_autoptr(GError) failure = NULL;
        if (run_helper("plan", &tried, output, &failure)) {
            text_replace_with_copy(&choice->root_size, answers[0]);
            g_string_assign(plan, output->str);
            return;
        }
        text_replace_with_copy(&text, failure->message);
    }
}

static gboolean confirm_plan(const CommandContext *cmd, Choice *choice, GError **error)
{
    g_autoptr(GString) plan = g_string_new(NULL);
    if (!run_helper("plan", choice, plan, error))
        return FALSE;

    for (;;) {
        command_print_labelled_plan(cmd, plan->str);
        if (confirm_arguments(cmd->params).yes && !prompts_are_shown_in_tui_dialog())
            return run_helper("check", choice, NULL, error);
        if (!prompts_are_shown_in_tui_dialog())
            return command_ask_to_continue(cmd, "changed", error);

        const AskAnswer answer = ask_yes_no_or_change(
            "The data marked ERASE, LOSE or DAMAGE is lost. Install?", TRUE);
        if (answer == ASK_YES)
            return TRUE;
        if (answer == ASK_NO)
            return wire_fail(error, WIRE_ERROR_CANCELLED, "no disk was changed");
        ask_for_root_size(choice, plan);
    }
}

/* Debian's sshd refuses root's password, and most people would notice that only at their desk.
 */
static gboolean offer_ssh_password(GError **error)
{
    static const char *const show[] = {"gantry", "-H", "local", "api", "node.setup", NULL};
    static const char *const allow[] = {"gantry",       "-H", "local", "node",
                                        "ssh-password", "on", NULL};
    g_autofree char *output = NULL;
    if (!program_run(show, COMMAND_SECONDS, &output, error))
        return FALSE;

    g_autoptr(json_t) reply = json_loads(output, 0, NULL);
    const NodeSetupResult setup = node_setup_result(reply);
    if (json_array_size(setup.keys) > 0 || WIRE_OR(setup, ssh_password, TRUE) ||
        !text_is_any(setup.password, "set"))
        return TRUE;

    if (ask_yes_no_or_change("Root has no SSH key. Let its password log in over SSH?", FALSE) !=
        ASK_YES)
        return TRUE;
    return program_run(allow, COMMAND_SECONDS, NULL, error);
}

static gboolean offer_restart(const CommandContext *cmd, GError **error)
{
    static const char *const reboot[] = {"systemctl", "--no-block", "reboot", NULL};
    if (ask_yes_no_or_change("Restart now?", FALSE) == ASK_YES)
        return program_run(reboot, COMMAND_SECONDS, NULL, error);

    command_print_prose(cmd, "Done. The numbered steps no longer change the node.\n");
    return TRUE;
}

static gboolean check_on_medium(const CommandContext *cmd, GError **error)
{
    PTR_EACH (const char, target, cmd->options->targets)
        if (!text_is_any(target, "local", "unix:" TARGET_LOCAL_SOCKET))
            return wire_fail(error, WIRE_ERROR_PARAMS,
                             "the installer works only on this machine, not on %s", target);
    return installer_medium_require(error);
}

gboolean command_installer_run(const CommandContext *cmd, GError **error)
{
    if (!check_on_medium(cmd, error))
        return FALSE;

    const InstallerRunArguments given = installer_run_arguments(cmd->params);
    g_auto(Choice) choice = {.disks = json_deep_copy(given.disks.items),
                             .root_size = g_strdup(WIRE_OR(given, root_size, ""))};
    if (!choice.disks && !prompts_are_shown_in_tui_dialog())
        return print_disks(cmd, error);
    if (prompts_are_shown_in_tui_dialog() && !offer_ssh_password(error))
        return FALSE;
    if (!choice.disks && !ask_for_disks(&choice, error))
        return FALSE;
    if (!confirm_plan(cmd, &choice, error))
        return FALSE;

    /* No main loop runs meanwhile that would notice Ctrl-C. The helper ends with this process.
     */
    (void)signal(SIGINT, SIG_DFL);
    if (!run_helper("write", &choice, NULL, error))
        return wire_fail_prefix(error, "the installation stopped: ");

    if (!prompts_are_shown_in_tui_dialog())
        return command_print_prose_or_data(
            cmd, json_object(), "The installation is complete. Restart the machine.\n");

    command_print_prose(cmd,
                        "The installation is complete. After the restart, remove the medium. "
                        "Then log in, and create or join a cluster in Set up.\n");
    return offer_restart(cmd, error);
}

/* ---- repairs ---- */

/* Sets the medium's password, which the repair copies. A script has set that itself. */
static gboolean ask_for_password(const CommandContext *cmd, GError **error)
{
    static const char *const set[] = {"gantry", "-H", "local", "node", "password", NULL};
    if (confirm_arguments(cmd->params).yes)
        return TRUE;

    g_autoptr(Prompt) prompt = prompt_new(PROMPT_QUESTIONS, "Root's password", "");
    prompt_add_field(prompt, "New password", FALSE);
    prompt_add_field(prompt, "Once more", FALSE);
    g_auto(AskAnswers) answers = ask_on_terminal(prompt);
    if (!answers)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "no disk was changed");
    if (!g_str_equal(answers[0], answers[1]))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "the password was not the same both times: type it again");

    return program_run_with_input(set, answers[0], COMMAND_SECONDS, NULL, error);
}

gboolean command_installer_repair(const CommandContext *cmd, GError **error)
{
    const InstallerRepairArguments given = installer_repair_arguments(cmd->params);
    if (!check_on_medium(cmd, error))
        return FALSE;

    g_autoptr(GString) output = g_string_new(NULL);
    if (!run_helper_with((const char *const[]){"repair-plan", given.what, given.disk, NULL},
                         output, error))
        return FALSE;

    g_autofree char *id = g_strndup(output->str, strcspn(output->str, "\n"));
    command_print_labelled_plan(cmd, output->str + strlen(id));
    if (!command_ask_to_continue(cmd, "changed", error))
        return FALSE;
    if (g_str_equal(given.what, "password") && !ask_for_password(cmd, error))
        return FALSE;

    (void)signal(SIGINT, SIG_DFL);
    if (!run_helper_with((const char *const[]){"repair", given.what, id, NULL}, NULL, error))
        return wire_fail_prefix(error, "the repair stopped: ");

    if (!prompts_are_shown_in_tui_dialog())
        return command_print_prose_or_data(cmd, json_object(),
                                           "The repair is complete. Restart the machine.\n");

    command_print_prose(cmd, "The repair is complete. After the restart, remove the medium.\n");
    return offer_restart(cmd, error);
}
