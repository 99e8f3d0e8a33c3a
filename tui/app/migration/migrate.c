/* Migration of guests: the picker for the target node, ordered by the cluster's placement. A
 * node that is drained chooses the targets itself. */
#include "tui/app/core/core.h"

#include "backend/base/text.h"
#include "backend/placement/answer.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/app/migration/migrate.h"
#include "tui/model/units.h"

enum { NODE_SECONDS = 5, RETRY_SECONDS = 3, DEADLINE = 10000 /* ms */ };

typedef struct {
    Console *console;
    const Action *action;
    GArray *subjects; /* of InventoryRef: the guests that can be migrated */
    char *title;
    Overlay *waiting; /* overlay that takes key presses until the placement reply arrives */
    ClusterCall *ask;
    bool accepts;   /* Enter was pressed before the placement reply arrived */
    json_t *placed; /* placement reply (PlacementAnswer) for the first guest, or NULL */
    Overlay *picker;
    guint retry;
    /* Each node's line, from 1. Lines stay in place, so that a reply cannot change the choice.
     */
    guint lines[MODEL_NODES_MAX], line_count;
} TargetChoice;

static void choice_clear(gpointer user)
{
    TargetChoice *choice = user;
    cluster_call_cancel(&choice->ask);
    g_clear_handle_id(&choice->retry, g_source_remove);
    g_array_unref(choice->subjects);
    json_decref(choice->placed);
    g_free(choice->title);
}

static void choice_unref(gpointer user)
{
    g_rc_box_release_full(user, choice_clear);
}

/* Returns the node of the first guest to migrate, or NULL if that guest no longer exists. */
static const ModelNode *find_migration_source_node(const TargetChoice *choice)
{
    Model *model = console_inventory(choice->console);
    const ModelObject *first = inventory_ref_resolve_same_identity(
        &g_array_index(choice->subjects, InventoryRef, 0), model);
    return first ? model_node_at(model, first->node) : NULL;
}

static bool all_guests_are_on_node(const TargetChoice *choice, guint node)
{
    Model *model = console_inventory(choice->console);
    ARRAY_EACH (const InventoryRef, subject, choice->subjects) {
        const ModelObject *object = inventory_ref_resolve_same_identity(subject, model);
        if (object && object->node != node)
            return false;
    }
    return true;
}

/* Returns why no guest can migrate to the node, or NULL if one can. The caller frees. */
static char *target_node_refusal(const TargetChoice *choice, const ModelNode *node)
{
    const ModelNode *source = find_migration_source_node(choice);
    if (all_guests_are_on_node(choice, node->base.node))
        return g_strdup("current node");
    if (!source || !source->cluster)
        return g_strdup("guests can migrate only within one cluster");

    if (node->lost)
        return g_strdup("lost from cluster");
    if (node->connection != MODEL_CONNECTION_UP)
        return g_strdup("it is unreachable");
    if (g_strcmp0(node->cluster, source->cluster) != 0)
        return node->cluster ? g_strdup_printf("it is in the cluster %s", node->cluster)
                             : g_strdup("it is in no cluster");
    return node->quorate == FALSE ? g_strdup("it is not quorate") : NULL;
}

static char *describe_node(const ModelNode *node, PlacementOption option)
{
    GString *text = g_string_new(NULL);
    if (option.memory)
        g_string_printf(text, "%s of %s free   ", UNITS_BYTES((double)MAX(option.free, 0)),
                        UNITS_BYTES((double)option.memory));
    g_string_append_printf(text, "%d guests", MAX(node->guests, 0));
    if (option.objection && *option.objection)
        g_string_append_printf(text, "   %s", option.objection);
    return g_string_free(text, FALSE);
}

/* Returns the node's rank among the placement candidates, or their count if it is not one. */
static size_t node_rank_in_placement_options(const json_t *options, const ModelNode *node)
{
    size_t rank = 0;
    while (rank < json_array_size(options) &&
           g_strcmp0(placement_option(json_array_get(options, rank)).node, node->name) != 0)
        rank++;
    return rank;
}

static gint compare_by_rank(gconstpointer a, gconstpointer b)
{
    const PickerItem *one = *(PickerItem *const *)a, *two = *(PickerItem *const *)b;
    int refused = (one->refusal != NULL) - (two->refusal != NULL);
    return refused ? refused : GPOINTER_TO_INT(one->data) - GPOINTER_TO_INT(two->data);
}

static gint compare_by_line(gconstpointer a, gconstpointer b, gpointer user)
{
    const TargetChoice *choice = user;
    const PickerItem *one = *(PickerItem *const *)a, *two = *(PickerItem *const *)b;
    return (int)choice->lines[one->id] - (int)choice->lines[two->id];
}

/* The user may pick a node that the cluster would not: the plan then shows the obstacles. */
static GPtrArray *list_target_node_picker_items(const char *typed, gpointer user)
{
    TargetChoice *choice = user;
    const GPtrArray *nodes =
        model_get_objects_of_kind(console_inventory(choice->console), OBJECT_NODE);
    const json_t *options = placement_answer(choice->placed).nodes;
    GPtrArray *items = picker_items_new();
    PTR_EACH (const ModelNode, node, nodes) {
        size_t rank = node_rank_in_placement_options(options, node);
        g_autofree char *note =
            describe_node(node, placement_option(json_array_get(options, rank)));
        PickerItem *item = picker_add(items, (int)node->base.node, node->name, note);
        item->refusal = target_node_refusal(choice, node);
        item->data = GSIZE_TO_POINTER(rank);
    }
    g_ptr_array_sort(items, compare_by_rank);

    PTR_EACH (const PickerItem, item, items)
        if (!choice->lines[item->id])
            choice->lines[item->id] = ++choice->line_count;
    g_ptr_array_sort_with_data(items, compare_by_line, choice);
    return items;
}

static bool on_node_picked(const PickerItem *item, gpointer user)
{
    const TargetChoice *choice = user;
    Console *console = choice->console;
    if (item->refusal) {
        console_notify(console, ROLE_WARNING, "not to %s: %s", item->label, item->refusal);
        return false;
    }

    console_open_migration_plan(console, choice->action, choice->subjects, item->label);
    return true;
}

static Overlay *push_picker(TargetChoice *choice, PickerSetup setup)
{
    setup.user = g_rc_box_acquire(choice);
    setup.free_user = choice_unref;
    Overlay *picker = picker_new(&setup);
    console_push_overlay(choice->console, picker);
    return picker;
}

static gboolean ask_again(gpointer user);

/* A node that returns may answer its peers before it answers the console, or after. */
static bool is_any_node_silent(const TargetChoice *choice)
{
    WIRE_EACH (placement_option, option, placement_answer(choice->placed).nodes)
        if (!option.memory)
            return true;

    const Model *model = console_inventory(choice->console);
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        if (node->lost || node->connection != MODEL_CONNECTION_UP)
            return true;
    return false;
}

static void retry_if_node_is_silent(TargetChoice *choice)
{
    if (is_any_node_silent(choice))
        choice->retry = g_timeout_add_seconds(RETRY_SECONDS, ask_again, choice);
}

/* After an error, the earlier answer stays on the screen. */
static void on_repeated_reply(const json_t *result, const GError *error, gpointer user)
{
    TargetChoice *choice = user;
    choice->ask = NULL;
    if (!choice->console->screen)
        return;

    const json_t *placed = json_array_get(guest_place_result(result).guests, 0);
    if (placed)
        wire_json_unref_and_set(&choice->placed, json_deep_copy(placed));
    picker_reload(choice->picker);
    console_queue_redraw(choice->console);
    retry_if_node_is_silent(choice);
}

static void on_placement_reply(const json_t *result, const GError *error, gpointer user)
{
    TargetChoice *choice = user;
    Console *console = choice->console;
    choice->ask = NULL;
    if (!console->screen) /* the console is shutting down */
        return;
    choice->placed = json_deep_copy(json_array_get(guest_place_result(result).guests, 0));
    const PlacementAnswer placed = placement_answer(choice->placed);
    if (choice->accepts && placed.node)
        console_open_migration_plan(console, choice->action, choice->subjects, placed.node);
    else
        choice->picker =
            push_picker(choice, (PickerSetup){.title = choice->title,
                                              .items = list_target_node_picker_items,
                                              .chosen = on_node_picked});
    if (choice->picker)
        retry_if_node_is_silent(choice);

    if (error)
        console_notify(console, ROLE_WARNING, "No node is suggested: %s", error->message);
    else
        console_notify(console, placed.node ? ROLE_TEXT : ROLE_WARNING, "%s: %s", placed.guest,
                       placed.reason);
    console_remove_overlay(console, choice->waiting);
}

static GPtrArray *list_suggested_node_as_only_choice(const char *typed, gpointer user)
{
    GPtrArray *items = picker_items_new();
    (void)picker_add(items, 0, "the node that the cluster suggests", NULL);
    return items;
}

static bool on_suggested_node_picked(const PickerItem *item, gpointer user)
{
    ((TargetChoice *)user)->accepts = true;
    return false;
}

/* Asks which node the guest should migrate to. */
static void request_placement(TargetChoice *choice, const ModelNode *source, RpcReply reply)
{
    g_autoptr(json_t) ids =
        json_pack("[s]", g_array_index(choice->subjects, InventoryRef, 0).id);
    const GuestPlaceParams params = {
        .from = source->name, .guests = wire_strings_from_json(ids), .timeout = NODE_SECONDS};
    choice->ask =
        cluster_call(console_current_cluster(choice->console), source->base.node, "guest.place",
                     guest_place_params_json(&params), DEADLINE, reply, choice);
}

static gboolean ask_again(gpointer user)
{
    TargetChoice *choice = user;
    choice->retry = 0;
    if (!choice->console->screen)
        return G_SOURCE_REMOVE;

    const ModelNode *source = find_migration_source_node(choice);
    if (source)
        request_placement(choice, source, on_repeated_reply);
    return G_SOURCE_REMOVE;
}

/* Opens the drain plan for the selected node. That node chooses each guest's destination. */
static void drain_node(Console *console, const Action *action, const GPtrArray *targets)
{
    const ModelObject *node = targets->len ? targets->pdata[0] : NULL;
    g_autofree char *reason =
        action_refusal(action, console_inventory(console), node, console->options->readonly);
    if (reason || targets->len != 1)
        console_show_refusal(console, action,
                             node ? model_object_display_name(console_inventory(console), node)
                                  : NULL,
                             reason ? reason : "one node at a time");
    else
        console_open_drain_plan(console, action, node);
}

void console_begin_migration(Console *console, const Action *action, GPtrArray *targets)
{
    if (action->where & ON_NODE) {
        drain_node(console, action, targets);
        return;
    }

    Model *model = console_inventory(console);
    g_autofree char *refusal = NULL;
    g_autoptr(GPtrArray) movable = g_ptr_array_new();
    PTR_EACH (ModelObject, target, targets) {
        char *reason = action_refusal(action, model, target, console->options->readonly);
        if (reason)
            text_replace_owned(&refusal, reason);
        else
            g_ptr_array_add(movable, target);
    }
    if (movable->len == 0) {
        console_show_refusal(console, action, NULL, refusal ? refusal : "nothing is selected");
        return;
    }

    const ModelObject *first = movable->pdata[0];
    char *title = movable->len == 1
                      ? g_strdup_printf("Target node for %s %s", model_object_get_id(first),
                                        model_object_display_name(model, first))
                      : g_strdup_printf("Target node for %u guests", movable->len);
    TargetChoice *choice = g_rc_box_new0(TargetChoice);
    *choice = (TargetChoice){console, action, inventory_refs_from_objects(movable), title};
    choice->waiting =
        push_picker(choice, (PickerSetup){.title = "Asking the nodes",
                                          .items = list_suggested_node_as_only_choice,
                                          .chosen = on_suggested_node_picked});

    request_placement(choice, find_migration_source_node(choice), on_placement_reply);
    choice_unref(choice);
}
