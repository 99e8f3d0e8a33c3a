#include "tui/command/guest/tune.h"

#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/steps.h"
#include "tui/prompt/ask.h"

gboolean command_guest_tune(const CommandContext *cmd, GError **error)
{
    const GuestTuneParams params = guest_tune_params(cmd->params);
    if (!params.plan && !command_is_human_output(cmd))
        return command_run_method(cmd, error);

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    g_autoptr(json_t) plan = command_fetch_own_plan(cmd, connection, error);
    if (!plan)
        return FALSE;
    if (params.plan)
        return command_print_plan(cmd, plan);

    command_print_plan_lines(cmd, plan);
    if (json_array_size(guest_tune_result(plan).changes) == 0)
        return TRUE;

    if (ask_can_prompt_user() && !command_ask_to_continue(cmd, "changed", error))
        return FALSE;
    return command_run_method(cmd, error);
}
