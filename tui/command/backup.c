/* backup prune and backup all: the commands whose options say what is deleted. */
#include "backend/wire/params/backup.h"
#include "backend/wire/message.h"
#include "tui/command/act.h"
#include "tui/command/steps.h"

gboolean act_backup_prune(const Act *act, GError **error)
{
    BackupPruneParams params = backup_prune_params(act->params);
    if (params.preview || !act_should_ask(act))
        return act_list(act, error);
    params.preview = true;
    g_autoptr(json_t) previewed = backup_prune_params_json(&params);
    Act preview = *act;
    preview.params = previewed;
    if (!act_list(&preview, error))
        return FALSE;
    steps_say(act, "The backups that do not stay are deleted for good.\n");
    return steps_confirm(act, "deleted", error) && act_list(act, error);
}

gboolean act_backup_all(const Act *act, GError **error)
{
    BackupAllParams params = backup_all_params(act->params);
    Command pruning = *act->command;
    Act asking = *act;
    if (params.keep_last || params.keep_hourly || params.keep_daily || params.keep_weekly ||
        params.keep_monthly || params.keep_yearly)
        pruning.loses = "older backups that the options do not keep are deleted for good";
    asking.command = &pruning;
    return act_accepts_loss(&asking, "", error) && act_change(act, error);
}
