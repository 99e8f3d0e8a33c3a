/* An action's form, built from its entry in the method table. It opens once the node has sent
 * the choices; keys typed meanwhile are buffered for it. */
#include "tui/app/action/pending_action.h"

#include "backend/base/error.h"
#include "backend/base/error_remedy.h"
#include "backend/placement/answer.h"
#include "backend/wire/message.h"
#include "backend/wire/task.h"
#include "tui/app/action/command_line.h"
#include "tui/app/action/remedy.h"
#include "tui/app/form/network_form.h"
#include "tui/model/parameter.h"

#include <string.h>

bool form_has_fields(const PendingAction *pending)
{
    return method_form_has_fields(
        &(MethodFormSetup){.parameters = pending_action_parameters(pending),
                           .given = pending->given,
                           .only = pending->only});
}

static void on_form_closed(json_t *params, json_t *typed, gpointer user)
{
    PendingAction *pending = g_steal_pointer((PendingAction **)user);
    wire_json_unref_and_set(&pending->typed, typed);
    g_clear_pointer(&pending->notice, g_free);
    /* A form that edits a guest's settings sends only changes, and nothing has changed. */
    if (params && pending->now && pending->facts && !json_object_size(typed) &&
        !json_object_size(pending->preset))
        g_clear_pointer(&params, json_decref);
    pending->steps->submit(pending, params);
}

/* ---- choices that depend on other fields ---- */

/* A pending query for a form's choices. The form may close before the node replies. */
typedef struct {
    Console *console;
    Overlay *form;
} ChoiceQuery;

static void on_form_choices_reply(const json_t *result, const GError *error, gpointer user)
{
    g_autofree ChoiceQuery *asked = user;
    Console *console = asked->console;
    console->pending -= console->pending > 0;
    if (!error && console->screen && g_ptr_array_find(console->overlays, asked->form, NULL)) {
        method_form_set_field_choices(asked->form, offers_reply(result).offers);
        console_queue_redraw(console);
    }
}

static void query_choices(Overlay *form, const char *method, json_t *params, gpointer user)
{
    PendingAction *pending = *(PendingAction **)user;
    ChoiceQuery *asked = g_new(ChoiceQuery, 1);
    *asked = (ChoiceQuery){pending->console, form};
    pending_action_send_rpc(pending, method, params, on_form_choices_reply, asked);
}

/* ---- switching to another node ---- */

/* Returns whether it matters which node is called. The two listed methods are not tasks, but
 * use the node's own devices or storages. */
static bool is_node_specific(const Action *action)
{
    return wire_method_find(action->method)->task ||
           parameter_name_in_list(action->method, "mapping.add backup.prune");
}

/* For an action that targets a node rather than an existing object, such as creating a guest:
 * returns the next node that could run it, or NULL. */
static const ModelNode *find_next_eligible_node(const PendingAction *pending)
{
    const Model *model = console_inventory(pending->console);
    const GPtrArray *nodes = model_get_objects_of_kind(model, OBJECT_NODE);
    const Action *action = pending->action;
    guint at = 0;
    if (!is_node_specific(action) ||
        (action->needs & ~(unsigned)RUN_TAKES) != (RUN_ON_NODE | RUN_AT_NODE) ||
        (!action->any_node && (pending->name || json_object_size(pending->given) > 0)))
        return NULL;

    while (at < nodes->len && nodes->pdata[at] != pending_action_get_node(pending))
        at++;
    for (guint step = 1; step < nodes->len; step++) {
        const ModelNode *node = nodes->pdata[(at + step) % nodes->len];
        g_autofree char *refusal = action_refusal(action, model, &node->base, false);
        if (!refusal)
            return node;
    }
    return NULL;
}

static void reopen_form_on_next_node(json_t *typed, gpointer user)
{
    PendingAction *previous = g_steal_pointer((PendingAction **)user);
    const ModelNode *node = find_next_eligible_node(previous);
    wire_json_unref_and_set(&previous->typed, typed);
    g_clear_pointer(&previous->notice, g_free);
    if (!node) { /* no other node is eligible any more, unlike when the form opened */
        form_show(previous);
        return;
    }

    PendingAction *pending =
        pending_action_new(previous->console, previous->steps, previous->action, node);
    pending->typed = json_incref(typed);
    (void)json_object_update(pending->preset, previous->preset);
    (void)json_object_update(pending->given, previous->given);
    pending->name = g_strdup(previous->name);
    pending->about = g_strdup(previous->about);
    text_replace_with_copy(&pending->only, previous->only);
    pending->previous = previous;

    console_notify(pending->console, ROLE_TEXT, "Waiting for %s. Esc cancels.", node->name);
    form_open(pending);
}

bool form_reopen_previous(PendingAction *pending, const char *reason)
{
    PendingAction *previous = g_steal_pointer(&pending->previous);
    if (!previous)
        return false;

    g_clear_error(&previous->problem);
    wire_error_set(&previous->problem, WIRE_ERROR_FAILED,
                   "Cannot switch the form to node %s: %s", pending->node, reason);
    form_show(previous);
    return true;
}

/* ---- opening ---- */

/* Returns a title such as "Clone: vm/100 web" or "Create a guest on node1". It names no node if
 * the method acts on the cluster-wide store. */
static char *format_form_title(const PendingAction *pending)
{
    const Action *action = pending->action;
    g_autofree char *label = action_title(action);

    if (action->of_site)
        return g_strdup_printf("%s%s%s (in %s)", label, pending->about ? ": " : "",
                               pending->about ? pending->about : "",
                               console_cluster_display_name(pending->console));
    if (pending->about && action->any_node)
        return g_strdup_printf("%s on %s: %s", label, pending->node, pending->about);
    if (pending->about)
        return g_strdup_printf("%s: %s", label, pending->about);
    if ((wire_method_find(action->method)->stored && !is_node_specific(action)) ||
        !(action->needs & RUN_ON_NODE))
        return g_steal_pointer(&label);
    return g_strdup_printf("%s%s %s", label, action->command == DO_RUN ? ":" : " on",
                           pending->node);
}

/* Returns the equivalent command line, or NULL if no single command is equivalent. */
static char *format_command_line(json_t *params, gpointer user)
{
    const PendingAction *pending = *(PendingAction **)user;
    const Action *action = pending->action;
    if (pending->subjects ||
        (action->form && !action->compose && !is_network_add_or_edit_form(action->form)))
        return NULL;

    if (action->compose) {
        (void)json_object_update(params, pending->given);
        (void)json_object_del(params, "digest");
        action->compose(params);
    }

    g_autofree char *words = action_command_name(action);
    g_autofree char *command = g_strdup_printf("gantry -H %s %s", pending->node, words);
    const WireParameter *rows = action->compose ? wire_method_find(action->method)->parameters
                                                : pending_action_parameters(pending);
    return rows ? parameters_to_cli_command(command, rows, params,
                                            is_network_add_or_edit_form(action->form))
                : g_steal_pointer(&command);
}

void form_show(PendingAction *pending)
{
    const Action *action = pending->action;
    g_autofree char *title = format_form_title(pending);
    g_autofree char *button = action_button_label(action);
    g_autofree char *field_search = g_steal_pointer(&pending->console->field_search);
    g_autoptr(GError) problem = pending->problem ? g_error_copy(pending->problem) : NULL;
    if (problem)
        text_replace_owned(&problem->message,
                           command_line_reword_for_palette(pending->model, problem->message));

    MethodFormSetup setup = {
        .parameters = pending_action_parameters(pending),
        .field_search = field_search,
        .title = title,
        .command = format_command_line,
        .several = pending->subjects != NULL,
        .paths = action_runs_subcommand(action) ? "file to" : NULL,
        .spaced = "bridge-ports bond-slaves vxlan-remoteip dns-nameservers searchdomain",
        .button = button,
        .notice = pending->notice,
        .only = pending->only,
        .usual = action->usual,
        .rare = action->rare,
        .given = pending->given,
        .preset = pending->preset,
        .facts = pending->facts,
        .known = pending->known,
        .typed = pending->typed,
        .now = pending->now,
        .running = pending->running,
        .offers = pending->offers,
        .problem = problem,
        .assigns = is_network_add_or_edit_form(action->form),
        .chooser = NETWORK_FORM_TYPE,
        .answer = on_form_closed,
        .look_up = query_choices,
        .next_node = find_next_eligible_node(pending) ? reopen_form_on_next_node : NULL,
        .user = pending_action_alloc_pointer(pending),
        .free_user = free_boxed_pending_action};
    form_apply_layout(pending, &setup);

    Overlay *form = method_form_new(&setup);
    console_hide_message(pending->console);
    if (pending->problem)
        console_offer_remedy(pending->console, wire_error_get_remedy(pending->problem), NULL);
    console_push_overlay(pending->console, form);
}

/* Images on a storage are named STORAGE:VOLUME; other choices would have to be downloaded. */
static bool form_offers_stored_image(const PendingAction *pending)
{
    for (const WireParameter *row = pending_action_parameters(pending); row && row->name; row++)
        JSON_EACH (offer, json_object_get(pending->offers, row->name))
            if (row->names == WIRE_NAMES_MEDIUM &&
                strchr(wire_get_string(offer, "value", ""), ':'))
                return true;
    return false;
}

/* Prefers a node that has an image to create the guest from. Returns TRUE if the form has
 * switched to another node, or back to the one that automatic placement chose. */
static bool try_other_node_if_no_images(PendingAction *pending)
{
    if (!pending->placed || !pending->console->screen ||
        console_get_opening_form(pending->console) != pending)
        return false;

    bool elsewhere = strcmp(pending->node, pending->placed) != 0;
    if (form_offers_stored_image(pending)) {
        if (elsewhere)
            text_set_printf(&pending->notice, "%s has images to start from; %s has none.",
                            pending->node, pending->placed);
        return false;
    }

    const ModelNode *next = pending->searches ? find_next_eligible_node(pending) : NULL;
    if (!next && !elsewhere)
        return false;

    pending->searches -= next != NULL;
    text_replace_owned(&pending->node,
                       next ? g_strdup(next->name) : g_steal_pointer(&pending->placed));
    return true;
}

static void on_choices_loaded(PendingAction *pending)
{
    Console *console = pending->console;
    if (try_other_node_if_no_images(pending)) {
        form_choices_fill_from_inventory(pending);
        form_choices_fetch_from_node(pending, on_choices_loaded);
        return;
    }

    g_autoptr(GArray) held = pending_action_steal_typeahead(pending);
    if (held && !pending->lacks) {
        g_clear_pointer(&pending->previous, pending_action_free);
        form_show(pending);
        console->pasting = false;
        for (guint i = 0; i < held->len; i++)
            console_handle_key(console, g_array_index(held, Key, i));
        return;
    }

    if (held && !form_reopen_previous(pending, pending->lacks))
        console_show_refusal(console, pending->action, NULL, pending->lacks);
    if (!held && pending->problem && console->screen) /* Esc cancelled the form's reopening */
        pending_action_keep_as_draft(pending);
    else
        pending_action_free(pending);
}

void form_open(PendingAction *pending)
{
    pending_action_start_key_buffering(pending);
    form_choices_fill_from_inventory(pending);
    form_choices_fetch_from_node(pending, on_choices_loaded);
}

/* Opens the form on the node that the cluster chose if this console can use it, otherwise on
 * the node that was queried. */
static void on_placement_reply(const json_t *result, const GError *error, gpointer user)
{
    PendingAction *pending = user;
    Console *console = pending->console;
    const PlacementAnswer placed = placement_answer(result);
    pending_action_mark_rpc_done(pending);
    if (!console->screen || console_get_opening_form(console) != pending) {
        pending_action_free(pending);
        return;
    }

    const Model *model = console_inventory(console);
    const ModelNode *node = placed.node ? model_node_by_name(model, placed.node) : NULL;
    g_autofree char *refusal =
        node ? action_refusal(pending->action, model, &node->base, false) : NULL;
    pending->notice =
        error     ? g_strconcat("Automatic placement found no node: ", error->message, NULL)
        : refusal ? g_strdup_printf("The cluster would choose %s: %s", placed.node, refusal)
                  : g_strdup(placed.reason);

    if (node && !refusal) {
        text_replace_with_copy(&pending->node, node->name);
        pending->placed = g_strdup(node->name);
        pending->searches = model_get_objects_of_kind(model, OBJECT_NODE)->len - 1;
    }

    form_open(pending);
}

void form_open_on_auto_chosen_node(PendingAction *pending)
{
    pending_action_start_key_buffering(pending);
    pending_action_send_rpc(pending, "guest.place_new", json_object(), on_placement_reply,
                            pending);
}
