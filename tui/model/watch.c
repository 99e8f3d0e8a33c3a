/* Applies the updates from the nodes' watches. */
#include "backend/wire/delta.h"
#include "backend/wire/message.h"
#include "tui/model/duplicates.h"
#include "tui/model/model_private.h"

#include <malloc.h>

void model_set_client_side_fields(Model *model, ModelObject *object, json_t *fields)
{
    guint64 changed = model_object_update_from_json(object, fields, false);
    json_decref(fields);
    if (changed)
        model_notify_subscribers(model, MODEL_CHANGED, object, changed);
}

void model_begin_node_inventory_sync(Model *model, guint index, gint64 watch)
{
    if (!model_node_at(model, index))
        return;

    model->watches[index] = (NodeWatch){.watch = watch, .snapshot = TRUE};
    offline_node_drop_queued_guests(model, index, NULL);

    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        const GPtrArray *lists[] = {model->objects[kind], model->hidden[kind]};
        for (size_t i = 0; i < G_N_ELEMENTS(lists); i++)
            PTR_EACH (ModelObject, object, lists[i])
                if (object->node == index)
                    object->touched = FALSE;
    }
}

static void update_node_fields_from_json(Model *model, ModelNode *node, const json_t *json)
{
    guint64 fields = model_object_update_from_json(&node->base, json, false);
    if (fields)
        model_notify_subscribers(model, MODEL_CHANGED, &node->base, fields);
    if (fields & model_get_field_change_mask(OBJECT_NODE, "cluster"))
        inventory_dedup_objects_of_node(model, node->base.node);
}

static void apply_object_delta(Model *model, guint index, const json_t *json)
{
    const DeltaKey named = delta_key(json);
    ObjectKind kind;
    if (!object_kind_from_name(named.kind, &kind)) {
        /* A guest's JSON has its type, vm or ct, in "kind" instead of the object kind. */
        GuestKind guest_kind;
        if (!guest_kind_from_name(named.kind, &guest_kind))
            return;
        kind = OBJECT_GUEST;
    }

    if (kind == OBJECT_NODE) {
        update_node_fields_from_json(model, model_node_at(model, index), json);
        return;
    }
    if (kind == OBJECT_LOST_GUEST) {
        model_add_guest_of_offline_node(model, index, json);
        return;
    }

    ModelGuest key;
    if (!model_init_inventory_lookup_key(&key, index, kind, named.id))
        return;
    ModelObject *object = g_hash_table_lookup(model->index[kind], &key);
    gboolean fresh = !object;
    if (fresh) {
        if (model->objects[kind]->len >= MODEL_OBJECTS_MAX)
            return;
        object = model_add_object(model, &key);
    } else {
        model_adjust_guest_counts_of_node(model, object, -1);
    }

    /* A new watch's initial snapshot omits fields that lost their value while no watch was
     * open. */
    gboolean whole = !fresh && !object->touched && model->watches[index].snapshot;
    object->touched = TRUE;
    object->recalled = FALSE;
    inventory_cancel_deferred_removal(model, object);
    guint64 fields = model_object_update_from_json(object, json, whole);
    model_adjust_guest_counts_of_node(model, object, 1);

    if (fresh && kind == OBJECT_EVENT &&
        inventory_dedup_event_already_seen(model, (ModelEvent *)object)) {
        g_hash_table_remove(model->index[kind], object);
        g_ptr_array_remove_fast(model->objects[kind], object);
    } else if (fresh && inventory_dedup_new_object(model, object)) {
        model_notify_subscribers(model, MODEL_ADDED, object, ~G_GUINT64_CONSTANT(0));
    } else if (!fresh && fields && inventory_dedup_reselect_shown_copy(model, object)) {
        model_notify_subscribers(model, MODEL_CHANGED, object, fields);
    }
}

static void apply_object_removal(Model *model, guint index, const json_t *json)
{
    const DeltaKey named = delta_key(json);
    ObjectKind kind;
    if (!object_kind_from_name(named.kind, &kind) || kind == OBJECT_NODE)
        return;
    if (kind == OBJECT_LOST_GUEST) {
        offline_node_drop_queued_guests(model, index, WIRE_OR(named, id, ""));
        return;
    }

    ModelGuest key;
    ModelObject *object = NULL;
    if (model_init_inventory_lookup_key(&key, index, kind, named.id))
        object = g_hash_table_lookup(model->index[kind], &key);
    if (object && !inventory_defer_removal_if_migrating(model, object))
        model_remove_object(model, object);
}

/* Drops the oldest events to stay within the limit; their ids sort by time. */
static void drop_excess_events(Model *model)
{
    GPtrArray *events = model->objects[OBJECT_EVENT];
    while (events->len > MODEL_EVENTS_MAX) {
        ModelEvent *oldest = events->pdata[0];
        PTR_EACH (ModelEvent, event, events)
            if (event->time < oldest->time)
                oldest = event;
        model_remove_object(model, &oldest->base);
    }
}

ModelApply model_apply_inventory_delta(Model *model, guint index, const json_t *params,
                                       gboolean *ready)
{
    ModelNode *node = model_node_at(model, index);
    if (!node)
        return MODEL_FOREIGN;
    const WatchDelta delta = watch_delta(params);
    NodeWatch *watch = &model->watches[index];
    if (!watch->watch || delta.watch != watch->watch)
        return MODEL_FOREIGN;
    gint64 seq = WIRE_OR(delta, seq, -1);
    if (watch->seq && seq != watch->seq + 1) {
        watch->watch = 0;
        return MODEL_GAP;
    }
    watch->seq = seq;
    node->heard = wire_now_unix_seconds();
    if (node->lost) {
        node->lost = FALSE;
        model_set_connection_state_of_node(model, node, MODEL_CONNECTION_UP, NULL);
    }

    /* Removals first: an object that was removed and re-added is in both lists. */
    JSON_EACH (item, delta.gone)
        apply_object_removal(model, index, item);
    JSON_EACH (item, delta.objects)
        apply_object_delta(model, index, item);
    drop_excess_events(model);
    if (watch->snapshot && delta.ready) {
        watch->snapshot = FALSE;
        node->ready = TRUE;
        /* Objects missing from the snapshot disappeared while no watch was open. */
        model_remove_objects_of_node(model, index, TRUE);
        /* Return the memory of the snapshot's JSON to the system. */
        (void)malloc_trim(0);
        model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                                 model_get_field_change_mask(OBJECT_NODE, "state"));
        if (ready)
            *ready = TRUE;
    }
    return MODEL_APPLIED;
}
