/* Runs a command line typed into the console, or formats it as gantry commands. */
#include "tui/app/action/command_line.h"

#include "backend/wire/message.h"
#include "tui/app/action/call.h"
#include "tui/app/action/run.h"
#include "tui/app/action/site.h"
#include "tui/app/core/core.h"
#include "tui/app/migration/migrate.h"
#include "tui/app/page/sections.h"
#include "tui/model/parameter.h"

static void append_equivalent_cli_command(GString *text, const CommandLine *self,
                                          const Model *model, const ModelObject *target)
{
    const Action *action = self->action;
    const WireMethod *method = wire_method_find(action->method);
    const ModelNode *node = target ? model_node_at(model, target->node) : NULL;

    g_autoptr(json_t) params = json_deep_copy(self->params);
    if (action->params && action->command != DO_RUN)
        (void)json_object_update_new(params, json_loads(action->params, 0, NULL));
    if (action->field && json_object_del(params, action->field) == 0)
        action_add_input_to_params(action, wire_get_string(self->params, action->field, ""),
                                   params);
    if (target && action->where & 1u << target->kind)
        wire_set_string(params, object_kind_name((ObjectKind)target->kind),
                        target->kind == OBJECT_GUEST
                            ? model_object_get_id(target)
                            : model_object_display_name(model, target));

    if (!node || action->needs & RUN_BY_MEMBER)
        node = action_choose_node_to_query(model, node);
    g_autofree char *words = action_command_name(action);
    g_autofree char *command =
        g_strdup_printf("gantry -H %s %s", node ? node->name : "NODE", words);
    g_autofree char *line =
        method->parameters
            ? parameters_to_cli_command(command, method->parameters, params, false)
            : g_strdup(command);
    text_append_item(text, "\n", "%s", line);
}

char *command_line_format(const CommandLine *self, const Model *model)
{
    if (!self->action || !self->action->method || self->action->form ||
        action_runs_subcommand(self->action))
        return NULL;

    GString *text = g_string_new(NULL);
    if (self->targets->len == 0)
        append_equivalent_cli_command(text, self, model, NULL);
    PTR_EACH (const ModelObject, target, self->targets) {
        g_autofree char *reason =
            self->targets->len > 1 ? action_refusal(self->action, model, target, false) : NULL;
        if (!reason)
            append_equivalent_cli_command(text, self, model, target);
    }
    return g_string_free(text, text->len == 0);
}

/* Runs a list page's action, with parameters from the typed command line instead of a row. */
static void run_list_page_action(Console *console, const CommandLine *self,
                                 const ModelObject *node)
{
    ActionCall call = {.node = node ? node->node : CALL_ANY_NODE};
    if (action_has_form(self->action)) {
        call.preset = json_deep_copy(self->params);
        if (node)
            call.name = model_object_display_name(console_inventory(console), node);
    } else {
        call.given = json_deep_copy(self->params);
    }

    console_begin_action(console, self->action, &call);
}

void command_line_run(Console *console, const CommandLine *self, bool at_once)
{
    const Action *action = self->action;
    const ModelObject *first = self->targets->len ? self->targets->pdata[0] : NULL;

    if (!action) {
        console_open_view(console, self->view, NULL);
    } else if (first && first->kind == OBJECT_NODE && action->recovery &&
               model_find_node_lost_alarm(console_inventory(console),
                                          (const ModelNode *)first)) {
        console_open_object(console, first); /* opens the recovery page; any user may view it */
    } else if (!action->where && action->of_site && json_object_get(self->params, "site")) {
        site_begin_action(console, action, self->params);
    } else if (!action->where) {
        run_list_page_action(console, self, first);
    } else if (json_object_size(self->params) == 0) {
        console_dispatch_action(console, action, self->targets);
    } else if (action->command == DO_MOVE) {
        g_autoptr(GArray) subjects = inventory_refs_from_objects(self->targets);
        g_autofree char *reason = action_refusal_if_no_target_allowed(
            action, console_inventory(console), self->targets, console->options->readonly);
        if (reason)
            console_show_refusal(console, action, NULL, reason);
        else
            console_open_migration_plan(console, action, subjects,
                                        wire_get_string(self->params, "node", ""));
    } else if (action->command == DO_NONE) {
        console_run_action_with_params(console, action, self->targets, self->params);
    } else {
        console_open_action_form(console, action, self->targets, self->params,
                                 at_once && action_accepts_many_guests(action));
    }
}
