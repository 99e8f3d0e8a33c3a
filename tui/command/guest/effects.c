#include "tui/command/guest/effects.h"

#include "backend/wire/task.h"
#include "backend/wire/values/effects.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/plan.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"

#include <unistd.h>

enum { WARNINGS_MAX = 20 };

json_t *command_ask_for_effects(const CommandContext *cmd, Connection *connection,
                                const char *method, const json_t *params, GError **error)
{
    const int seconds =
        plan_arguments(cmd->params).plan ? EFFECTS_PLAN_SECONDS : EFFECTS_SECONDS;
    const guint deadline = (guint)(seconds + 1) * 1000;
    return client_call(cmd->client, connection, EFFECTS_METHOD,
                       effects_build_question(method, params, seconds), deadline, error);
}

static void print_remarks(const json_t *answer)
{
    STRINGS_EACH (remark, result_notes(answer).remarks)
        command_print_notice("%s", remark);
}

/* Only for a person: this depends on the nodes' load, and cron mails whatever a script prints.
 */
static void print_what_is_unchecked(const json_t *answer, const GError *failure)
{
    if (!isatty(STDERR_FILENO) && !prompts_are_shown_in_tui_dialog())
        return;

    /* Any other refusal is the change's own. */
    if (failure && wire_error_code(failure) == WIRE_ERROR_TIMEOUT)
        command_print_notice("Not checked: the effects on guests: %s", failure->message);
    STRINGS_EACH (line, effects_answer(answer).unchecked)
        command_print_notice("Not checked: %s", line);
}

void command_warn_of_effects(const CommandContext *cmd, Connection *connection,
                             const char *method, const json_t *params)
{
    if (!effects_are_known(method))
        return;

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer =
        command_ask_for_effects(cmd, connection, method, params, &failure);
    g_autoptr(json_t) warnings =
        effects_list_warnings(effects_answer(answer).effects, FALSE, WARNINGS_MAX);
    STRINGS_EACH (warning, wire_strings_from_json(warnings))
        command_print_warning("%s", warning);
    print_what_is_unchecked(answer, failure);
    print_remarks(answer);
}

gboolean command_wants_effects_plan(const CommandContext *cmd)
{
    return plan_is_wanted(cmd, PLAN_EFFECTS);
}

static gboolean add_to_plan(const CommandContext *cmd, Connection *connection,
                            const WireMethod *method, json_t *plan, GError **error)
{
    g_autoptr(json_t) params = command_params_for_method(cmd, method);
    g_autoptr(json_t) answer =
        command_ask_for_effects(cmd, connection, method->name, params, error);
    if (!answer)
        return FALSE;

    print_remarks(answer);
    JSON_MEMBERS (member, list, plan)
        (void)json_array_extend(list, json_object_get(answer, member));
    return TRUE;
}

static void print_plan(const CommandContext *cmd, const EffectsAnswer *plan)
{
    WIRE_EACH (guest_effect, effect, plan->effects) {
        if (effect.warning)
            command_begin_warning(cmd);
        (void)command_print_line(cmd, "%s%s", effect.warning ? "Warning: " : "", effect.text);
    }

    STRINGS_EACH (line, plan->unchecked) {
        command_begin_warning(cmd);
        (void)command_print_line(cmd, "Not checked: %s", line);
    }

    if (json_array_size(plan->effects) == 0 && plan->unchecked.count == 0)
        (void)command_print_line(cmd,
                                 "No guest's start, boot, live migration, failover, backups "
                                 "or snapshots would be affected.");
    (void)command_print_line(cmd, "This is the plan: nothing was changed.");
}

gboolean command_print_effects_plan(const CommandContext *cmd, const WireMethod *const *methods,
                                    GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    g_autoptr(json_t) plan = json_pack("{s:[],s:[]}", "effects", "unchecked");
    for (; *methods; methods++)
        if (!add_to_plan(cmd, connection, *methods, plan, error))
            return FALSE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, plan);

    const EffectsAnswer answer = effects_answer(plan);
    print_plan(cmd, &answer);
    return TRUE;
}
