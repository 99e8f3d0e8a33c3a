#include "tui/command/backup/keys.h"

#include "backend/wire/action/plan.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/release/version.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/print_plan.h"

static json_t *preview_removal(const CommandContext *cmd, Connection *connection,
                               GError **error)
{
    json_t *params = command_params_for_method(cmd, cmd->method);
    wire_set_boolean(params, "preview", TRUE);
    return command_send_rpc(cmd, connection, cmd->method->name, params, error);
}

static gboolean print_preview(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    g_autoptr(json_t) preview = preview_removal(cmd, connection, error);
    if (!preview)
        return FALSE;

    return command_print_plan(cmd, preview);
}

/* The agent wants the key's name if its preview has warnings. One with 0.5.0 would refuse it.
 */
static gboolean confirm_removal(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    g_autoptr(json_t) preview = preview_removal(cmd, connection, error);
    if (!preview)
        return FALSE;

    command_print_plan_for_question(cmd, preview);
    const gboolean takes_name = !wire_version_is_older(connection_peer(connection)->agent);
    if (takes_name && plan_of(preview).warnings.count > 0)
        return command_confirm_by_typing_name(cmd, error);

    Command removing = *cmd->command;
    removing.loses = cmd->method->loses;
    CommandContext asking = *cmd;
    asking.command = &removing;
    return command_confirm_data_loss(&asking, backup_key_remove_params(cmd->params).name,
                                     error);
}

gboolean command_backup_key_remove(const CommandContext *cmd, GError **error)
{
    const BackupKeyRemoveParams params = backup_key_remove_params(cmd->params);
    if (params.preview)
        return print_preview(cmd, error);

    const gboolean asks = !params.confirm && command_should_confirm(cmd);
    if (asks && !confirm_removal(cmd, error))
        return FALSE;

    Connection *connection = NULL;
    g_autoptr(json_t) answer = command_call_method(cmd, &connection, error);
    return command_await_and_print_result(cmd, connection, answer, error);
}
