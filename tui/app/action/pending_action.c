#include "tui/app/action/pending_action.h"

#include "backend/wire/message.h"
#include "tui/app/action/call_queue.h"
#include "tui/model/parameter.h"
#include "tui/widget/cell.h"

struct PendingForms {
    PendingAction *draft;   /* the last form that has not succeeded, or NULL */
    PendingAction *opening; /* waits for a node's reply to open, or NULL */
};

PendingAction *pending_action_new(Console *console, const PendingSteps *steps,
                                  const Action *action, const ModelNode *node)
{
    PendingAction *pending = g_new(PendingAction, 1);
    *pending = (PendingAction){.console = console,
                               .steps = steps,
                               .action = action,
                               .cluster = console_current_cluster(console),
                               .model = console_inventory(console),
                               .node = g_strdup(node->name),
                               .only = g_strdup(action->only),
                               .given = json_object(),
                               .preset = json_object(),
                               .offers = json_object(),
                               .known = json_object(),
                               .warnings = json_array()};

    if (action->command == DO_RUN && action->needs & RUN_ON_NODE)
        wire_set_string(pending->given, "node", node->name);
    else if (action->command != DO_RUN && action->params)
        (void)json_object_update_new(pending->given, json_loads(action->params, 0, NULL));
    return pending;
}

void pending_action_free(gpointer data)
{
    PendingAction *pending = data;
    json_t *objects[] = {pending->given,   pending->preset, pending->facts,   pending->now,
                         pending->running, pending->offers, pending->known,   pending->typed,
                         pending->params,  pending->disks,  pending->warnings};
    char *texts[] = {pending->node,   pending->about,  pending->name,
                     pending->notice, pending->loss,   pending->only,
                     pending->lacks,  pending->placed, pending->task};

    for (size_t i = 0; i < G_N_ELEMENTS(objects); i++)
        json_decref(objects[i]);
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++)
        g_free(texts[i]);
    g_clear_error(&pending->problem);
    g_clear_pointer(&pending->held, g_array_unref);
    g_clear_pointer(&pending->subjects, g_array_unref);
    g_clear_pointer(&pending->previous, pending_action_free);
    g_free(pending);
}

PendingAction **pending_action_alloc_pointer(PendingAction *pending)
{
    return g_memdup2(&pending, sizeof pending);
}

void free_boxed_pending_action(gpointer box)
{
    g_clear_pointer((PendingAction **)box, pending_action_free);
    g_free(box);
}

const WireParameter *pending_action_parameters(const PendingAction *pending)
{
    const Action *action = pending->action;
    return action->form ? action->form : wire_method_find(action->method)->parameters;
}

const ModelNode *pending_action_get_node(const PendingAction *pending)
{
    return model_node_by_name(pending->model, pending->node);
}

/* Returns the node that has the guest chosen in the form, or else `node`. */
static const ModelNode *node_of_chosen_guest(const PendingAction *pending,
                                             const ModelNode *node)
{
    const Model *model = pending->model;
    const char *field = g_str_equal(pending->action->method, "backup.thaw") ? "of"
                        : json_object_get(pending->params, "over")          ? "over"
                                                                            : "guest";
    const char *word = wire_get_string(pending->params, field, NULL);
    if (!word || !node || !node->cluster)
        return node;

    const ModelNode *found = NULL;
    PTR_EACH (const ModelObject, guest, model_get_objects_of_kind(model, OBJECT_GUEST)) {
        const ModelNode *owner =
            model_guest_matches_id_or_name(guest, word)
                ? action_node_to_call_for_guest(pending->action, model, guest)
                : NULL;
        if (owner && owner->cluster == node->cluster && found != node &&
            is_owning_node_connected(model, guest))
            found = owner;
    }
    return found ? found : node;
}

guint pending_action_choose_node(const PendingAction *pending)
{
    const ModelNode *node = pending_action_get_node(pending);
    if (pending->action->needs & RUN_BY_MEMBER)
        node = action_choose_node_to_query(pending->model,
                                           pending->action->needs & RUN_ON_NODE ? node : NULL);
    else
        node = node_of_chosen_guest(pending, node);
    return node ? node->base.node : MODEL_NODES_MAX;
}

void pending_action_send_rpc(PendingAction *pending, const char *method, json_t *params,
                             RpcReply reply, gpointer user)
{
    pending->console->pending++;
    cluster_call_retry_if_busy(pending->console, pending->cluster,
                               pending_action_choose_node(pending), method, params,
                               ASKING_DEADLINE, reply, user);
}

void pending_action_mark_rpc_done(const PendingAction *pending)
{
    pending->console->pending -= pending->console->pending > 0;
}

/* ---- the form that is opening, and the draft ---- */

void pending_action_start_key_buffering(PendingAction *pending)
{
    if (!pending->held)
        pending->held = g_array_new(FALSE, FALSE, sizeof(Key));
    pending->console->forms->opening = pending;
}

GArray *pending_action_steal_typeahead(PendingAction *pending)
{
    Console *console = pending->console;
    if (console->forms->opening != pending)
        return NULL;
    console->forms->opening = NULL;
    return console->screen ? g_steal_pointer(&pending->held) : NULL;
}

PendingAction *console_get_opening_form(const Console *console)
{
    return console->forms->opening;
}

void console_cancel_opening_form(Console *console)
{
    console->forms->opening = NULL;
}

PendingAction *console_get_draft(const Console *console)
{
    return console->forms->draft;
}

void console_discard_draft(Console *console)
{
    g_clear_pointer(&console->forms->draft, pending_action_free);
}

void pending_action_keep_as_draft(PendingAction *pending)
{
    console_discard_draft(pending->console);
    pending->console->forms->draft = pending;
}

void console_init_forms(Console *console)
{
    console->forms = g_new0(struct PendingForms, 1);
}

void console_free_forms(Console *console)
{
    console_discard_draft(console);
    g_clear_pointer(&console->forms, g_free);
}
