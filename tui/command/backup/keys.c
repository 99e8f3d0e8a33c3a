#include "tui/command/backup/keys.h"

#include "backend/wire/params/backup.h"
#include "tui/command/warning.h"

static json_t *preview_removal(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return NULL;

    json_t *params = command_params_for_method(cmd, cmd->method);
    wire_set_boolean(params, "preview", TRUE);
    return command_send_rpc(cmd, connection, cmd->method->name, params, error);
}

static gboolean print_preview(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) preview = preview_removal(cmd, error);
    if (!preview)
        return FALSE;

    command_print_reply_warnings(preview);
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, preview);
    return command_print_line(cmd, "would remove the key %s",
                              backup_key_remove_params(cmd->params).name);
}

static gboolean confirm_removal(const CommandContext *cmd, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) preview = preview_removal(cmd, &failure);
    /* An agent before 0.5.0 refuses the parameter. */
    if (!preview && wire_error_code(failure) != WIRE_ERROR_PARAMS)
        return wire_pass(error, &failure);

    command_print_reply_warnings(preview);

    Command removing = *cmd->command;
    removing.loses = cmd->method->loses;
    CommandContext asking = *cmd;
    asking.command = &removing;
    return command_confirm_data_loss(&asking, backup_key_remove_params(cmd->params).name,
                                     error);
}

gboolean command_backup_key_remove(const CommandContext *cmd, GError **error)
{
    if (backup_key_remove_params(cmd->params).preview)
        return print_preview(cmd, error);

    if (command_should_confirm(cmd) && !confirm_removal(cmd, error))
        return FALSE;
    return command_run_method(cmd, error);
}
