/* The verbs set and rm, where no single method implements them.
 *
 *  guest set changes both a guest's metadata (guest.set) and its fields (guest.configure). It
 *  first shows the changes to the fields and, on a terminal, asks for confirmation. Both
 *  together are an action, which checks both calls before it makes the first.
 */
#include "backend/wire/action/action.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/params/volume.h"
#include "tui/command/action/run_action.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/effects.h"
#include "tui/command/plan.h"

#include <string.h>
#include <unistd.h>

static void print_changed_settings(const WireMethod *method, const json_t *before,
                                   const json_t *params)
{
    for (const WireParameter *row = method->parameters; row->name; row++) {
        g_autofree char *new = wire_parameter_to_text(row, json_object_get(params, row->name));
        g_autofree char *old = wire_parameter_to_text(row, json_object_get(before, row->name));
        if (!new || !row->label || g_strcmp0(new, old) == 0)
            continue;

        if (row->secret)
            command_print_notice("%s: a new value (not shown)", row->name);
        else
            command_print_notice("%s: %s%s%s", row->name, old ? old : "", old ? " -> " : "",
                                 new);
    }
}

static const WireMethod *get_fields_method(const CommandContext *cmd)
{
    return wire_method_find(cmd->command->also);
}

static gboolean has_settings_for(const CommandContext *cmd, const WireMethod *method)
{
    g_autoptr(json_t) params = command_params_for_method(cmd, method);
    return json_object_size(params) > 1;
}

/* Returns a new array of ActionStep. digest, which may be NULL, detects a concurrent change to
 * the guest while the prompt is open. */
static json_t *list_calls(const CommandContext *cmd, const char *digest)
{
    json_t *calls = json_array();
    const WireMethod *fields = get_fields_method(cmd);
    if (has_settings_for(cmd, fields)) {
        json_t *params = command_params_for_method(cmd, fields);
        (void)json_object_update_missing_new(
            params, guest_configure_params_json(&(GuestConfigureParams){.digest = digest}));
        command_add_action_call(calls, fields->name, params);
    }

    if (json_array_size(calls) == 0 || has_settings_for(cmd, cmd->method))
        command_add_action_call(calls, cmd->method->name,
                                command_params_for_method(cmd, cmd->method));
    return calls;
}

static json_t *build_params_for_guest(const ActionStep *call, const SelectedGuest *guest)
{
    json_t *params = json_deep_copy(call->params);
    wire_set_string(params, "guest", guest->id);
    return params;
}

/* Returns a ClientCall of guest.fields for each guest, or none if no field is to change. */
static GArray *fetch_fields(const CommandContext *cmd, const GArray *guests, GError **error)
{
    g_autoptr(GArray) queries = client_calls_new();
    if (!has_settings_for(cmd, get_fields_method(cmd)))
        return g_steal_pointer(&queries);

    ARRAY_EACH (const SelectedGuest, guest, guests) {
        json_t *params = command_params_for_method(cmd, wire_method_find("guest.fields"));
        wire_set_string(params, "guest", guest->id);
        client_calls_add(queries, guest->connection, "guest.fields", params);
    }
    if (!client_call_all(cmd->client, queries, ANSWER_DEADLINE, error))
        return NULL;

    /* Of several guests, the action reports those that cannot be changed. */
    ClientCall *first = &g_array_index(queries, ClientCall, 0);
    if (first->error && !cmd->results)
        return wire_pass_null(error, &first->error);
    return g_steal_pointer(&queries);
}

/* On a terminal, it also gives each guest calls with the digest of what was shown. */
static gboolean print_changes(const CommandContext *cmd, GArray *guests, GError **error)
{
    g_autoptr(GArray) queries = fetch_fields(cmd, guests, error);
    if (!queries)
        return FALSE;

    ARRAY_EACH (SelectedGuest, guest, guests) {
        const size_t index = EACH_INDEX(guest);
        if (cmd->results && command_is_human_output(cmd))
            (void)command_print_line(cmd, "%s%s %s:", index ? "\n" : "", guest->id,
                                     guest->name);
        if (queries->len == 0)
            continue;

        const GuestFieldsResult present =
            guest_fields_result(g_array_index(queries, ClientCall, index).result);
        if (present.json)
            print_changed_settings(get_fields_method(cmd), present.fields, cmd->params);
        if (present.json && isatty(STDIN_FILENO))
            guest->calls = list_calls(cmd, present.digest);
    }
    return TRUE;
}

static void warn_of_effects(const CommandContext *cmd, const CommandAction *action)
{
    g_autoptr(GArray) questions = client_calls_new();
    ARRAY_EACH (const SelectedGuest, guest, action->guests) {
        WIRE_EACH (action_step, call, action->calls) {
            g_autoptr(json_t) params = build_params_for_guest(&call, guest);
            command_add_effects_question(questions, guest->connection, call.method, params);
        }
    }
    command_warn_of_all_effects(cmd, questions);
}

static gboolean confirm_fields(const CommandContext *cmd, GError **error)
{
    if (!isatty(STDIN_FILENO) || !has_settings_for(cmd, get_fields_method(cmd)))
        return TRUE;
    if (command_ask_yes_no(cmd, "Change it?", 0))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was changed");
}

static gboolean make_only_call(const CommandContext *cmd, const CommandAction *action,
                               GError **error)
{
    const SelectedGuest *guest = &g_array_index(action->guests, SelectedGuest, 0);
    const ActionStep call =
        action_step(json_array_get(guest->calls ? guest->calls : action->calls, 0));
    g_autoptr(json_t) reply =
        client_call(cmd->client, guest->connection, call.method,
                    build_params_for_guest(&call, guest), ANSWER_DEADLINE, error);
    return command_await_and_print_result(cmd, guest->connection, reply, error);
}

gboolean guests_set(const CommandContext *cmd, GArray *guests, GError **error)
{
    g_autoptr(json_t) calls = list_calls(cmd, NULL);
    const CommandAction action = {guests, calls};
    if (plan_wants_dry_run(cmd))
        return command_plan_action(cmd, &action, error);

    if (!print_changes(cmd, guests, error))
        return FALSE;
    warn_of_effects(cmd, &action);
    if (!confirm_fields(cmd, error))
        return FALSE;

    if (!cmd->results && json_array_size(calls) == 1)
        return make_only_call(cmd, &action, error);
    command_run_action(cmd, &action);
    return TRUE;
}

gboolean command_guest_set(const CommandContext *cmd, GError **error)
{
    const gboolean is_action =
        plan_wants_dry_run(cmd) ||
        (has_settings_for(cmd, cmd->method) && has_settings_for(cmd, get_fields_method(cmd)));
    g_autoptr(GArray) guests = guests_select_one(cmd, is_action, error);
    if (!guests)
        return FALSE;

    return guests_set(cmd, guests, error);
}

/* Calls the method with the user's options, plus current values for its other parameters. */
static gboolean call_method_with_merged_settings(const CommandContext *cmd,
                                                 const json_t *present, GError **error)
{
    g_autoptr(json_t) params = command_params_for_method(cmd, cmd->method);
    for (const WireParameter *row = cmd->method->parameters; row->name; row++) {
        json_t *value = json_object_get(present, row->name);
        g_autofree char *text = wire_parameter_to_text(row, value);
        g_autoptr(json_t) valid = text ? wire_parameter_from_text(row, text, NULL) : NULL;
        if (valid && !row->secret && !json_object_get(params, row->name))
            json_object_set(params, row->name, value);
    }

    (void)json_object_set(params, "plan", json_object_get(cmd->params, "plan"));
    CommandContext again = *cmd;
    again.params = params;
    return command_run_method(&again, error);
}

gboolean command_modify_object_settings(const CommandContext *cmd, GError **error)
{
    const char *name = wire_get_string(cmd->params, cmd->command->parameters->name, NULL);
    g_autoptr(json_t) rows = command_find_rows_by_name(cmd, name, error);
    if (!rows)
        return FALSE;
    if (json_array_size(rows) == 0)
        return TRUE;

    return call_method_with_merged_settings(cmd, json_array_get(rows, 0), error);
}

static gboolean grow_storage(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) settings = command_params_for_method(cmd, cmd->method);
    if (json_object_size(settings) > 1)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "grow",
            "--grow takes no other settings: change those in a second command");

    if (plan_wants_dry_run(cmd))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "grow",
                               "--grow has no plan, as it changes no guest");

    CommandContext grow = *cmd;
    grow.method = wire_method_find("storage.grow");
    grow.params = settings;
    return command_run_method(&grow, error);
}

gboolean command_storage_set(const CommandContext *cmd, GError **error)
{
    if (storage_set_arguments(cmd->params).grow)
        return grow_storage(cmd, error);

    StorageSettingsParams params = {.storage = storage_add_params(cmd->params).storage};
    g_autoptr(json_t) present =
        command_send_rpc(cmd, command_find_connection(cmd, error), "storage.settings",
                         storage_settings_params_json(&params), error);
    return present && call_method_with_merged_settings(cmd, present, error);
}

/* The user names an image as STORAGE:FILE, so look up the volume: its name has a directory. */
gboolean command_image_remove(const CommandContext *cmd, GError **error)
{
    if (!command_confirm_by_typing_name(cmd, error))
        return FALSE;

    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) listed =
        command_send_rpc(cmd, connection, "volume.list", json_object(), error);
    if (!listed)
        return FALSE;

    VolumeDeleteParams params = volume_delete_params(cmd->params);
    WIRE_EACH (volume_item, volume, volume_list_result(listed).volumes) {
        const char *id = volume.volume, *file = strrchr(id, '/');
        g_autofree char *image =
            g_strdup_printf("%.*s:%s", (int)strcspn(id, ":"), id, file ? file + 1 : "");
        if (!volume.owner && g_str_equal(image, params.volume) &&
            g_str_equal(image, params.confirm))
            params.volume = params.confirm = id;
    }

    g_autoptr(json_t) reply = command_send_rpc(cmd, connection, cmd->method->name,
                                               volume_delete_params_json(&params), error);
    return command_await_and_print_result(cmd, connection, reply, error);
}
