#include "tui/command/plan.h"

#include "backend/base/text.h"
#include "backend/wire/values/effects.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/steps.h"
#include "tui/prompt/ask.h"

#define PLAN_SHOWN g_quark_from_static_string("gantry-plan-shown")

/* Whether all that the command changes goes through command_run_method(), or an action. */
static gboolean makes_plain_call(const Command *command)
{
    CommandFunction *const run = command->run;
    return run == command_run_method || run == command_guest_set ||
           run == command_storage_set || run == command_guest_create ||
           run == command_guest_delete;
}

static gboolean has_dry_run(const Command *command)
{
    if (!makes_plain_call(command))
        return FALSE;
    if (effects_are_known(command->method) || command->run == command_guest_create)
        return TRUE;

    const WireMethod *method = command_find_rpc_method(command);
    if (!wire_parameter_find(method, "guest"))
        return method->cluster_wide && wire_parameter_find(method, "guests");
    return method->audited && (method->task || g_str_equal(command->noun, "ha"));
}

CommandPlan plan_choose_kind(const Command *command, const WireParameter *parameters)
{
    if (wire_parameters_find(parameters, "plan"))
        return PLAN_OWN;
    if (wire_parameters_find(parameters, "preview"))
        return PLAN_PREVIEW;
    if (command->confirms && command->attended)
        return PLAN_UNTIL_QUESTION;
    return has_dry_run(command) ? PLAN_DRY_RUN : PLAN_NONE;
}

void plan_add_option(CommandPlan kind, GArray *parameters)
{
    if (kind == PLAN_NONE || kind == PLAN_OWN)
        return;

    WireParameter plan = {"plan", WIRE_TYPE_BOOLEAN, .help = "only show what would be done"};
    if (kind == PLAN_DRY_RUN)
        plan.help = "only check it, and show its steps, losses and effects on guests";

    ARRAY_EACH (WireParameter, row, parameters) {
        if (!g_str_equal(row->name, "preview"))
            continue;
        plan.help = row->help;
        row->help = "the same as --plan";
    }
    g_array_append_val(parameters, plan);
}

const WireParameter *plan_find_option(const Command *command, const char *name)
{
    if (!text_is_any(name, "plan", "preview", "dry_run"))
        return NULL;

    return wire_parameters_find(command->parameters,
                                command->plan == PLAN_PREVIEW ? "preview" : "plan");
}

gboolean plan_is_wanted(const CommandContext *cmd, CommandPlan kind)
{
    return cmd->command && cmd->command->plan == kind && plan_arguments(cmd->params).plan;
}

gboolean plan_wants_dry_run(const CommandContext *cmd)
{
    if (plan_is_wanted(cmd, PLAN_DRY_RUN))
        return TRUE;
    return plan_is_wanted(cmd, PLAN_OWN) && !wire_parameter_find(cmd->method, "plan");
}

gboolean plan_check_call(const CommandContext *cmd, const char *method, GError **error)
{
    /* With PLAN_OWN the method itself may be what makes the plan. */
    if (!plan_arguments(cmd->params).plan || !cmd->command)
        return TRUE;
    if (cmd->command->plan == PLAN_NONE || cmd->command->plan == PLAN_OWN)
        return TRUE;
    if (!wire_method_find(method)->audited)
        return TRUE;

    return wire_fail(error, WIRE_ERROR_INTERNAL, "%s has no plan: nothing was changed", method);
}

gboolean plan_stop_command(GError **error)
{
    g_set_error_literal(error, PLAN_SHOWN, 0, "nothing was changed");
    return FALSE;
}

static gboolean run_until_question(const CommandContext *cmd, GError **error)
{
    (void)json_object_del(cmd->params, "yes"); /* it would skip the question */
    g_unsetenv(ASK_DIALOG_VARIABLE);           /* a dialog has questions of its own */

    g_autoptr(GError) failure = NULL;
    if (cmd->command->run(cmd, &failure))
        return TRUE;
    if (!g_error_matches(failure, PLAN_SHOWN, 0))
        return wire_pass(error, &failure);

    return command_print_prose_or_data(cmd, json_pack("{s:b}", "changed", FALSE),
                                       "This is the plan: nothing was changed.\n");
}

gboolean plan_run_command(const CommandContext *cmd, GError **error)
{
    if (plan_is_wanted(cmd, PLAN_UNTIL_QUESTION))
        return run_until_question(cmd, error);
    return cmd->command->run(cmd, error);
}
