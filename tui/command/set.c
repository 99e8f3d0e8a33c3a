/* The verbs set and rm, where no single method implements them.
 *
 *  guest set changes both a guest's metadata (guest.set) and its fields (guest.configure). It
 *  first shows the changes to the fields and, on a terminal, asks for confirmation.
 */
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/task.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/effects.h"
#include "tui/command/guest/undo.h"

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

/* Returns the reply that names the task. The digest detects a concurrent change to the guest
 * while the prompt is open. */
static json_t *configure_guest(const CommandContext *cmd, Connection *connection,
                               const WireMethod *method, json_t *params, GError **error)
{
    g_autoptr(json_t) shown =
        command_call_with_command_params(cmd, connection, "guest.fields", error);
    if (!shown)
        return NULL;

    const GuestFieldsResult present = guest_fields_result(shown);
    print_changed_settings(method, present.fields, params);
    command_warn_of_effects(cmd, connection, method->name, params);

    GuestConfigureParams seen = {.digest = present.digest};
    if (isatty(STDIN_FILENO))
        (void)json_object_update_missing_new(params, guest_configure_params_json(&seen));
    if (isatty(STDIN_FILENO) && !command_ask_yes_no(cmd, "Change it? [y/N] ", 0))
        return wire_fail_null(error, WIRE_ERROR_CANCELLED, "nothing was changed");

    return client_call(cmd->client, connection, method->name, json_incref(params),
                       ANSWER_DEADLINE, error);
}

/* The fields must not change if the metadata would then be refused. */
static gboolean check_metadata(const CommandContext *cmd, Connection *connection,
                               GError **error)
{
    g_autoptr(json_t) plan =
        command_call_with_command_params(cmd, connection, "guest.set_plan", error);
    return plan != NULL;
}

static gboolean set_fields_and_metadata(const CommandContext *cmd, Connection *connection,
                                        json_t *fields, json_t *metadata, GError **error)
{
    const gboolean has_metadata = json_object_size(metadata) > 1;
    if (has_metadata && !check_metadata(cmd, connection, error))
        return FALSE;

    g_autoptr(json_t) started =
        configure_guest(cmd, connection, wire_method_find(cmd->command->also), fields, error);
    if (!command_await_and_print_result(cmd, connection, started, error))
        return FALSE;
    if (!has_metadata)
        return TRUE;

    command_join_change_to_task(metadata, task_reply(started).task);
    g_autoptr(json_t) done =
        command_send_rpc(cmd, connection, cmd->method->name, json_incref(metadata), error);
    if (!done)
        return wire_fail_prefix(
            error,
            "the guest's definition is changed, but not its tags, notes, pool or protection: ");
    return TRUE;
}

gboolean command_guest_set(const CommandContext *cmd, GError **error)
{
    const WireMethod *hardware = wire_method_find(cmd->command->also);
    g_autoptr(json_t) metadata = command_params_for_method(cmd, cmd->method);
    g_autoptr(json_t) fields = command_params_for_method(cmd, hardware);
    gboolean configures = json_object_size(fields) > 1;

    if (command_wants_effects_plan(cmd)) {
        const WireMethod *methods[] = {cmd->method, configures ? hardware : NULL, NULL};
        return command_print_effects_plan(cmd, methods, error);
    }

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;
    if (configures)
        return set_fields_and_metadata(cmd, connection, fields, metadata, error);

    g_autoptr(json_t) done =
        command_send_rpc(cmd, connection, cmd->method->name, json_incref(metadata), error);
    return command_await_and_print_result(cmd, connection, done, error);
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

    if (command_wants_effects_plan(cmd))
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
