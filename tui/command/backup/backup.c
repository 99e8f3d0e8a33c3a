/* backup prune and backup all: the commands whose options determine which backups are
 * deleted. */
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/output.h"
#include "tui/command/steps.h"

#include <stdio.h>
#include <string.h>

/* In interactive use, shows the list first and restricts the deletion to it. */
gboolean command_backup_prune(const CommandContext *cmd, GError **error)
{
    BackupPruneParams params = backup_prune_params(cmd->params);
    if (params.preview || !command_should_confirm(cmd))
        return command_list(cmd, error);

    params.preview = true;
    g_autoptr(json_t) previewed = backup_prune_params_json(&params), results = json_array();
    CommandOptions collecting = {cmd->options->targets, OUTPUT_JSON, cmd->options->ssh_config};
    CommandContext preview = *cmd;
    preview.params = previewed;
    preview.options = &collecting;
    preview.results = results;
    if (!command_list(&preview, error))
        return FALSE;

    const json_t *rows = json_array_get(results, 0);
    g_autoptr(json_t) victims = json_array();
    WIRE_EACH (pruned_backup_item, row, rows)
        if (!row.kept)
            json_array_append_new(victims, json_string(row.id));
    const size_t count = json_array_size(victims);
    if (count == 0)
        return !rows || command_print_result(cmd, rows);

    g_autofree char *table = output_format_table(cmd->command->columns, rows);
    fprintf(stderr, "%s%zu of these backups will be deleted for good.\n", table, count);
    json_object_set(cmd->params, "only", victims);
    if (!command_ask_to_continue(cmd, "deleted", error))
        return FALSE;

    return command_list(cmd, error);
}

gboolean command_backup_all(const CommandContext *cmd, GError **error)
{
    BackupAllParams params = backup_all_params(cmd->params);
    Command pruning = *cmd->command;
    CommandContext asking = *cmd;
    if (params.keep_last || params.keep_hourly || params.keep_daily || params.keep_weekly ||
        params.keep_monthly || params.keep_yearly)
        pruning.loses = "older backups that the options do not keep are deleted for good";
    asking.command = &pruning;
    if (!command_confirm_data_loss(&asking, "", error))
        return FALSE;

    return command_run_method(cmd, error);
}
