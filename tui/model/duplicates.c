#include "tui/model/duplicates.h"
#include "backend/base/each.h"
#include "tui/model/task_text.h"

#include <string.h>

enum { SAME_EVENT = 15 /* max. seconds between two nodes' reports of the same event */ };

/* Cluster names are interned, so they can be compared by pointer. */
static const char *node_cluster_name(const Model *model, guint node)
{
    const ModelNode *at = model_node_at(model, node);
    return at ? at->cluster : NULL;
}

/* Returns whether several nodes can report the object: guests, and cluster alarms about other
 * nodes. */
static bool may_be_reported_by_several_nodes(const ModelObject *object)
{
    return object->kind == OBJECT_GUEST ||
           (object->kind == OBJECT_ALARM && (g_str_has_prefix(object->id, "cluster/node/") ||
                                             g_str_has_prefix(object->id, "cluster/link/")));
}

static ModelObject *find_same_object_on_node(const Model *model, guint node,
                                             const ModelObject *object)
{
    ModelGuest key = {.base = *object};
    key.base.node = (guint16)node;
    if (object->kind != OBJECT_GUEST)
        return g_hash_table_lookup(model->index[object->kind], &key);

    const ModelGuest *guest = (const ModelGuest *)object;
    key.kind = guest->kind;
    ModelGuest *found = g_hash_table_lookup(model->index[OBJECT_GUEST], &key);
    return found && guest->native && guest->native == found->native ? &found->base : NULL;
}

static int rank_object_copy_for_display(const Model *model, const ModelObject *object)
{
    const ModelNode *node = model_node_at(model, object->node);
    int reached = node && node->connection == MODEL_CONNECTION_UP ? 8 : 0;
    if (object->leaving)
        return -1;
    if (object->kind != OBJECT_GUEST)
        return reached;

    switch ((GuestState)((const ModelGuest *)object)->state) {
    case GUEST_STATE_RUNNING:
        return reached + 3;
    case GUEST_STATE_UNKNOWN:
        return reached;
    case GUEST_STATE_STOPPED:
    case GUEST_STATE_SAVED:
        return reached + 1;
    default:
        return reached + 2;
    }
}

typedef enum { CLAIM_SHOWN, CLAIM_HIDDEN } ClaimVisibility;

/* Returns the preferred copy of the same object as reported by another node, or NULL. `wanted`
 * selects whether shown or hidden copies are searched. */
static ModelObject *find_preferred_object_duplicate(const Model *model,
                                                    const ModelObject *object,
                                                    ClaimVisibility wanted)
{
    const char *cluster = may_be_reported_by_several_nodes(object)
                              ? node_cluster_name(model, object->node)
                              : NULL;

    ModelObject *best = NULL;
    for (guint node = 0; cluster && node < model->nodes->len; node++) {
        if (node == object->node || node_cluster_name(model, node) != cluster)
            continue;
        ModelObject *claim = find_same_object_on_node(model, node, object);
        if (claim && claim->hidden == (wanted == CLAIM_HIDDEN) &&
            (!best || rank_object_copy_for_display(model, claim) >
                          rank_object_copy_for_display(model, best)))
            best = claim;
    }
    return best;
}

/* Moves the object from one list to the other without freeing it. */
static void move_between_ptr_arrays(GPtrArray *from, GPtrArray *to, ModelObject *object)
{
    guint at;
    if (g_ptr_array_find(from, object, &at))
        (void)g_ptr_array_steal_index_fast(from, at);
    g_ptr_array_add(to, object);
}

static void hide_duplicate_object(Model *model, ModelObject *object)
{
    model_adjust_guest_counts_of_node(model, object, -1);
    object->hidden = TRUE;
    move_between_ptr_arrays(model->objects[object->kind], model->hidden[object->kind], object);
}

/* Shows the hidden duplicate in place of the shown object, by swapping the two structs'
 * contents, and notifies the listeners. */
static void swap_shown_and_hidden_objects(Model *model, ModelObject *shown, ModelObject *hidden)
{
    ModelAny kept;
    size_t size = model_struct_size_for_object_kind((ObjectKind)shown->kind);
    GHashTable *index = model->index[shown->kind];

    model_adjust_guest_counts_of_node(model, shown, -1);
    g_hash_table_steal(index, shown);
    g_hash_table_steal(index, hidden);

    memcpy(&kept, shown, size);
    memcpy(shown, hidden, size);
    memcpy(hidden, &kept, size);
    shown->hidden = FALSE;
    hidden->hidden = TRUE;

    g_hash_table_add(index, shown);
    g_hash_table_add(index, hidden);
    model_adjust_guest_counts_of_node(model, shown, 1);
    model_notify_subscribers(model, MODEL_CHANGED, shown, ~G_GUINT64_CONSTANT(0));
}

gboolean inventory_dedup_new_object(Model *model, ModelObject *object)
{
    ModelObject *shown = find_preferred_object_duplicate(model, object, CLAIM_SHOWN);
    if (!shown)
        return TRUE;

    hide_duplicate_object(model, object);
    if (rank_object_copy_for_display(model, object) >
        rank_object_copy_for_display(model, shown)) {
        swap_shown_and_hidden_objects(model, shown, object);
        /* After the swap, `object` holds the duplicate that was displayed until now. */
        if (object->leaving)
            model_remove_object(model, object);
    }
    return FALSE;
}

gboolean inventory_dedup_reselect_shown_copy(Model *model, ModelObject *object)
{
    ModelObject *shown =
        object->hidden ? find_preferred_object_duplicate(model, object, CLAIM_SHOWN) : object;
    ModelObject *hidden =
        object->hidden ? object : find_preferred_object_duplicate(model, object, CLAIM_HIDDEN);
    if (!shown || !hidden ||
        rank_object_copy_for_display(model, hidden) <=
            rank_object_copy_for_display(model, shown))
        return !object->hidden;
    swap_shown_and_hidden_objects(model, shown, hidden);
    return FALSE;
}

/* Returns whether the guest's node has reported a task that migrates it. */
static bool has_outgoing_migration(const Model *model, const ModelObject *object)
{
    if (object->kind != OBJECT_GUEST)
        return false;
    const ModelTask *task = (const ModelTask *)model_find_object(
        model, object->node, OBJECT_TASK, ((const ModelGuest *)object)->task);
    return task && task_is_outgoing_migration(task);
}

gboolean inventory_defer_removal_if_migrating(Model *model, ModelObject *object)
{
    if (object->hidden || object->leaving || !node_cluster_name(model, object->node) ||
        !has_outgoing_migration(model, object) ||
        find_preferred_object_duplicate(model, object, CLAIM_HIDDEN))
        return FALSE;
    object->leaving = TRUE;
    model->leaving++;
    model->leave_by = g_get_monotonic_time() + (gint64)CLAIMS_LEAVE_S * G_USEC_PER_SEC;
    return TRUE;
}

void inventory_cancel_deferred_removal(Model *model, ModelObject *object)
{
    model->leaving -= object->leaving;
    object->leaving = FALSE;
}

void model_expire_node_and_guest_state(Model *model, gint64 now)
{
    const GPtrArray *guests = model->objects[OBJECT_GUEST];
    PTR_EACH (ModelNode, node, model->objects[OBJECT_NODE])
        if (node->silent != model_node_is_unresponsive(node)) {
            node->silent = !node->silent;
            model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                                     model_get_field_change_mask(OBJECT_NODE, "state"));
        }

    if (model->leaving == 0 || now < model->leave_by)
        return;
    for (guint i = guests->len; i-- > 0;)
        if (i < guests->len && ((ModelObject *)guests->pdata[i])->leaving)
            model_remove_object(model, guests->pdata[i]);
}

ModelObject *inventory_dedup_show_next_copy(Model *model, ModelObject *object)
{
    ModelObject *next =
        object->hidden ? NULL : find_preferred_object_duplicate(model, object, CLAIM_HIDDEN);
    if (!next)
        return object;
    swap_shown_and_hidden_objects(model, object, next);
    return next;
}

/* Decides again whether this node's report of the object is the one to show: another cluster
 * node may now report the object too, or the report's priority may have changed. */
static void recheck_which_duplicate_to_show(Model *model, ModelObject *object)
{
    ModelObject *other = find_preferred_object_duplicate(model, object, CLAIM_SHOWN);
    if (!other) {
        (void)inventory_dedup_reselect_shown_copy(model, object);
        return;
    }

    ModelObject *worse = rank_object_copy_for_display(model, other) >=
                                 rank_object_copy_for_display(model, object)
                             ? object
                             : other;
    model_notify_subscribers(model, MODEL_GONE, worse, 0);
    hide_duplicate_object(model, worse);
}

/* Checks whether an object hidden as a duplicate can be shown again: the node that reported the
 * other copy may now be in another cluster. */
static void unhide_object_unless_duplicate(Model *model, ModelObject *object)
{
    if (find_preferred_object_duplicate(model, object, CLAIM_SHOWN)) {
        (void)inventory_dedup_reselect_shown_copy(model, object);
        return;
    }

    object->hidden = FALSE;
    move_between_ptr_arrays(model->hidden[object->kind], model->objects[object->kind], object);
    model_adjust_guest_counts_of_node(model, object, 1);
    model_notify_subscribers(model, MODEL_ADDED, object, ~G_GUINT64_CONSTANT(0));
}

void inventory_dedup_objects_of_node(Model *model, guint node)
{
    static const ObjectKind kinds[] = {OBJECT_GUEST, OBJECT_ALARM};
    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        const GPtrArray *hidden = model->hidden[kinds[k]], *shown = model->objects[kinds[k]];
        /* Iterate backwards: the current element may be removed from either list. */
        for (guint i = hidden->len; i-- > 0;)
            if (i < hidden->len)
                unhide_object_unless_duplicate(model, hidden->pdata[i]);

        for (guint i = shown->len; i-- > 0;)
            if (i < shown->len && ((ModelObject *)shown->pdata[i])->node == node)
                recheck_which_duplicate_to_show(model, shown->pdata[i]);
    }
}

ModelObject *inventory_dedup_get_shown_copy(const Model *model, ModelObject *object)
{
    ModelObject *shown =
        object->hidden ? find_preferred_object_duplicate(model, object, CLAIM_SHOWN) : NULL;
    return shown ? shown : object;
}

ModelObject *inventory_find_guest_on_other_node(const Model *model, const ModelGuest *key)
{
    const char *cluster = node_cluster_name(model, key->base.node);
    for (guint node = 0; cluster && node < model->nodes->len; node++) {
        ModelGuest there = *key;
        there.base.node = (guint16)node;
        ModelObject *found = node_cluster_name(model, node) == cluster
                                 ? g_hash_table_lookup(model->index[OBJECT_GUEST], &there)
                                 : NULL;
        if (found && !found->hidden)
            return found;
    }
    return NULL;
}

/* ---- events ---- */

static bool is_cluster_or_node_event(const Model *model, const ModelEvent *event)
{
    return event->object &&
           (strcmp(event->object, "cluster") == 0 || model_node_by_name(model, event->object));
}

gboolean inventory_dedup_event_already_seen(Model *model, ModelEvent *event)
{
    const GPtrArray *events = model->objects[OBJECT_EVENT];
    /* A restarted agent reports its stored events again, under new ids. */
    PTR_EACH (ModelEvent, other, events)
        if (!other->base.touched && other->base.node == event->base.node &&
            other->text == event->text && ABS(other->time - event->time) < SAME_EVENT) {
            other->base.touched = TRUE;
            return TRUE;
        }

    if (!node_cluster_name(model, event->base.node) || !is_cluster_or_node_event(model, event))
        return FALSE;
    PTR_EACH (ModelEvent, other, events) {
        if (other->base.node == event->base.node || other->object != event->object ||
            other->text != event->text || ABS(other->time - event->time) > SAME_EVENT)
            continue;
        /* Copy who caused the event: only the node that received the request knows that. */
        if (!other->who && event->who) {
            other->who = g_ref_string_acquire(event->who);
            model_notify_subscribers(model, MODEL_CHANGED, &other->base,
                                     ~G_GUINT64_CONSTANT(0));
        }
        return TRUE;
    }
    return FALSE;
}
