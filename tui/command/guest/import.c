/* import: finds the source, gets a plan from the node, shows it and asks for confirmation, then
 * imports the guests one by one, each with the parameters from its plan. */
#include "backend/wire/params/import.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/import_plan.h"
#include "tui/command/guest/relay.h"
#include "tui/command/output.h"
#include "tui/command/steps.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef struct {
    const CommandContext *cmd;
    Connection *connection;
    Relayed *relayed; /* relay to the import source; NULL if the source is on the node */
    gboolean is_host;
    json_t *params; /* of import.plan */
} Import;

static void import_clear(Import *import)
{
    file_relay_free(import->relayed);
    json_decref(import->params);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Import, import_clear)

/* ---- the source ---- */

static gboolean matches_pattern(const char *pattern, const char *word)
{
    return g_regex_match_simple(pattern, word, G_REGEX_CASELESS, 0);
}

/* Resolves the import source: tries a local file, then a file on the node, then a host. */
static gboolean resolve_import_source(Import *import, GError **error)
{
    static const char volume[] = "^[\\w.-]+:(?![0-9]+$|//)",
                      file[] = "^(?!ssh://)[^@]*(/|\\.(ov[af]|vmx|vmdk|vhdx?|vdi|qcow2|raw|img|"
                               "vma|tar|tgz|zst|gz|xz|lzo|bz2)$)",
                      far[] = "^(?!ssh://)([^/:]+@[^/:]+:[^:]*[/.][^:]*$|[\\w.-]+:/(?!/))";
    const CommandContext *cmd = import->cmd;
    const ImportPlanParams given = import_plan_params(cmd->params);
    g_autofree char *path = import_make_path_absolute(given.source);
    const gboolean on_node = import_arguments(cmd->params).on_node;
    const gboolean here = !on_node && access(path, F_OK) == 0;
    if (here && g_file_test(path, G_FILE_TEST_IS_DIR))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%s is a directory: name the .vmx or .ovf file in it", given.source);

    const Target *target = connection_target(import->connection);
    if (here && target->path && !target->relay && geteuid() == 0)
        return json_object_set_new(import->params, "source", wire_json_string_new(path)) == 0;
    if (!here && matches_pattern(far, given.source))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%s is a file on another machine: fetch it with scp first. To import "
                         "the guests of a Proxmox VE or ESXi host, name only %.*s",
                         given.source, (int)strcspn(given.source, ":"), given.source);
    if (!here && (*given.source == '/' || matches_pattern(volume, given.source)))
        return TRUE;
    if (!here && (matches_pattern(file, given.source) || on_node))
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "there is no file %s: name a file on this machine, or one on the node "
                         "by its absolute path",
                         given.source);

    /* Referenced files are next to the real file, not next to a symlink to it. */
    g_autofree char *real = here ? realpath(path, NULL) : NULL;
    import->is_host = !here;
    if (here)
        import->relayed = file_relay_serve_local_file(cmd, import->connection,
                                                      real ? real : path, FALSE, error);
    else
        import->relayed =
            file_relay_start_for_ssh_source(cmd, import->connection, given.source, error);
    if (!import->relayed && !here && !strchr(given.source, '@') && error &&
        wire_error_code(*error) == WIRE_ERROR_UNREACHABLE)
        return wire_fail_prefix(error,
                                "there is no file %s (a name with spaces needs quotes), so it "
                                "was tried as a host name: ",
                                given.source);
    if (!import->relayed)
        return FALSE;

    wire_set_string(import->params, "relay", file_relay_get_id(import->relayed));
    return TRUE;
}

/* Runs a read-only task and returns its result. Takes ownership of params. */
static json_t *run_read_only_task(const Import *import, const char *method, json_t *params,
                                  GError **error)
{
    g_autoptr(json_t) reply =
        command_send_rpc(import->cmd, import->connection, method, params, error);
    if (!reply)
        return NULL;

    g_autoptr(json_t) ended = command_await_task(import->cmd, import->connection,
                                                 task_reply(reply).task, NULL, error);
    return json_incref(task_result_of(ended));
}

/* ---- a host's guests ---- */

static json_t *importable_guest_to_picker_item(ImportEntryItem entry)
{
    g_autoptr(json_t) bytes = entry.given.size ? json_integer(entry.size) : NULL;
    g_autofree char *size = output_format_cell(&(CommandColumn){.as = AS_BYTES}, bytes);
    return json_pack(
        "{s:o,s:o,s:s*}", "label", json_sprintf("%s %s", entry.id, entry.name), "note",
        json_sprintf("%s  %-7s %10s%s%s", entry.type, entry.state, size,
                     entry.present ? "  here as " : "", entry.present ? entry.present : ""),
        "refusal", entry.problem);
}

static gboolean select_guests(const Import *import, const json_t *entries, GError **error)
{
    g_autoptr(json_t) items = json_array(), ids = json_array();
    g_autofree char *title =
        g_strdup_printf("Guests of %s", import_plan_params(import->params).source);
    WIRE_EACH (import_entry_item, entry, entries)
        json_array_append_new(items, importable_guest_to_picker_item(entry));

    g_autoptr(json_t) marked = ask_select_items(title, items);
    JSON_EACH (index, marked) {
        const json_t *entry = json_array_get(entries, (size_t)json_integer_value(index));
        wire_array_add(ids, import_entry_item(entry).id);
    }

    if (json_array_size(ids) == 0)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was imported");
    return json_object_set(import->params, "guests", ids) == 0;
}

/* Lists the source's guests. Sets *chosen if the user picks some to import in the console. */
static gboolean list_or_pick_guests(const Import *import, gboolean *chosen, GError **error)
{
    const CommandContext *cmd = import->cmd;
    const ImportListParams params = import_list_params(import->params);
    g_autoptr(json_t) list =
        run_read_only_task(import, "import.list", import_list_params_json(&params), error);
    const json_t *entries = import_list_result(list).guests;
    if (!list)
        return FALSE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, entries);
    if (json_array_size(entries) == 0)
        return command_print_line(cmd, "%s has no guests", params.source);
    if (prompts_are_shown_in_tui_dialog())
        return *chosen = select_guests(import, entries, error);

    g_autofree char *table = output_format_result_as_table("import.list", "guests", entries);
    (void)command_print_text(cmd, table);
    const ImportEntryItem first = import_entry_item(json_array_get(entries, 0));
    command_print_notice("Name some of them, or give --all: gantry import %s %s --plan",
                         params.source, WIRE_OR(first, id, "ID"));
    return TRUE;
}

/* ---- the plan ---- */

static gboolean is_import_blocked(ImportGuestItem plan)
{
    return plan.obstacles.count > 0;
}

static gboolean is_ready_to_import(ImportGuestItem plan)
{
    return plan.given.task || (plan.given.id && !is_import_blocked(plan));
}

static guint count_matching_import_plans(const json_t *plans,
                                         gboolean (*is)(ImportGuestItem plan))
{
    guint count = 0;
    WIRE_EACH (import_guest_item, item, plans)
        count += is(item) ? 1 : 0;
    return count;
}

static gboolean check_no_import_obstacles(const Import *import, const json_t *plans,
                                          GError **error)
{
    if (import_arguments(import->cmd->params).skip &&
        count_matching_import_plans(plans, is_ready_to_import))
        return TRUE;
    WIRE_EACH (import_guest_item, plan, plans)
        if (is_import_blocked(plan))
            return wire_fail(error, WIRE_ERROR_STATE, "nothing was imported%s: %s: %s",
                             count_matching_import_plans(plans, is_ready_to_import)
                                 ? " (--skip imports those without obstacles)"
                                 : "",
                             plan.was, wire_strings_get_nth(plan.obstacles, 0));
    return TRUE;
}

/* Shows and revises the plan until the user accepts it or gives up. */
static json_t *revise_plan_until_accepted(const Import *import, GError **error)
{
    const CommandContext *cmd = import->cmd;
    const gboolean asks = !confirm_arguments(cmd->params).yes && command_is_human_output(cmd) &&
                          ask_can_prompt_user();

    for (;;) {
        g_autoptr(json_t) result =
            run_read_only_task(import, "import.plan", json_incref(import->params), error);
        const json_t *plans = import_plan_result(result).guests;
        import_plan_print(cmd, plans);
        if (!result || import_arguments(cmd->params).plan)
            return g_steal_pointer(&result);

        const gboolean possible = check_no_import_obstacles(import, plans, NULL);
        if (possible && !count_matching_import_plans(plans, is_ready_to_import))
            return g_steal_pointer(&result);
        const char *question = possible ? "\nImport?" : "\nThis plan has obstacles. Change it?";
        const AskAnswer answer = asks ? ask_yes_no_or_change(question, possible) : ASK_NO;
        if (answer == ASK_CHANGE || (answer == ASK_YES && !possible)) {
            import_plan_ask_for_changes(plans, import->params);
            continue;
        }

        if (!check_no_import_obstacles(import, plans, error))
            return NULL;
        if (!asks && !command_ask_to_continue(cmd, "imported", error))
            return NULL;
        if (asks && answer != ASK_YES)
            return wire_fail_null(error, WIRE_ERROR_CANCELLED, "nothing was imported");
        return g_steal_pointer(&result);
    }
}

/* ---- the guests ---- */

/* Imports one guest, and adds "guest" (its new id) and the task's "warnings" to the plan. */
static gboolean import_guest(const Import *import, ImportGuestItem plan, GError **error)
{
    const CommandContext *cmd = import->cmd;
    g_autoptr(json_t) ended = NULL;
    if (import_plan_params(import->params).shutdown)
        file_relay_allow_guest_shutdown(import->relayed, plan.entry);

    g_autoptr(json_t) reply = NULL;
    if (plan.given.task)
        reply = json_incref(plan.json);
    else
        reply = command_send_rpc(cmd, import->connection, "import.guest",
                                 json_deep_copy(plan.params), error);
    const TaskReply begun = task_reply(reply);
    if (!begun.given.task)
        return FALSE;

    if (!plan.given.task)
        command_print_reply_warnings(reply);

    gboolean ok;
    if (import->relayed)
        ok = file_relay_follow_task_with_retry(import->relayed, begun.task, &ended, error);
    else
        ok = command_follow_task(cmd, import->connection, begun.task, &ended, error);
    if (!ok)
        return FALSE;

    const json_t *result = task_result_of(ended);
    const char *guest = import_guest_result(result).guest;
    wire_set_nonempty_string(plan.json, "guest", guest);
    json_object_update_new(plan.json, result_notes_json(&(ResultNotes){
                                          .warnings = result_notes(result).warnings}));
    if (command_is_human_output(cmd))
        command_print_line(cmd, "%s is imported as %s", plan.was, guest);
    return TRUE;
}

/* A failed import does not stop the others, but cancelling one cancels all. */
static gboolean import_guests(const Import *import, const json_t *plans, GError **error)
{
    guint failed = count_matching_import_plans(plans, is_import_blocked);
    WIRE_EACH (import_guest_item, plan, plans) {
        g_autoptr(GError) failure = NULL;
        if (!is_ready_to_import(plan) || import_guest(import, plan, &failure))
            continue;

        wire_set_nonempty_string(plan.json, "error", failure->message);
        if (json_array_size(plans) == 1 || wire_error_code(failure) == WIRE_ERROR_CANCELLED ||
            wire_error_code(failure) == WIRE_ERROR_UNREACHABLE)
            return wire_pass(error, &failure);
        (void)command_report_error(failure);
        failed++;
    }

    if (failed)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "%u of the %zu guests %s not imported, or only in part", failed,
                         json_array_size(plans), failed == 1 ? "is" : "are");
    return TRUE;
}

gboolean command_import(const CommandContext *cmd, GError **error)
{
    const ImportPlanParams given = import_plan_params(cmd->params);
    g_auto(Import) import = {cmd, command_find_connection(cmd, error),
                             .params = command_params_for_method(cmd, cmd->method)};
    if (!import.connection || !resolve_import_source(&import, error))
        return FALSE;

    gboolean chosen = !import.is_host || given.all || given.guests.count;
    if (!chosen && !list_or_pick_guests(&import, &chosen, error))
        return FALSE;
    if (!chosen)
        return TRUE;

    g_autoptr(json_t) result = revise_plan_until_accepted(&import, error);
    if (!result)
        return FALSE;

    const json_t *plans = import_plan_result(result).guests;
    gboolean ok = TRUE;
    if (!import_arguments(cmd->params).plan)
        ok = import_guests(&import, plans, error);
    else if (count_matching_import_plans(plans, is_import_blocked))
        *cmd->status = wire_error_exit_status(WIRE_ERROR_FAILED);

    if (!command_is_human_output(cmd) && !command_print_result(cmd, result))
        return FALSE;
    return ok;
}
