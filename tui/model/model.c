/* The console's in-memory model of the cluster: its objects, change listeners and lookups. */
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/model/duplicates.h"
#include "tui/model/model_private.h"

#include <string.h>

static guint hash_model_object_key(gconstpointer key)
{
    const ModelObject *object = key;
    guint hash = object->id ? g_str_hash(object->id) : object->number * 2654435761u;
    return hash ^ ((guint)object->node * 40503u);
}

static gboolean objects_have_same_identity(gconstpointer a, gconstpointer b)
{
    const ModelObject *x = a, *y = b;
    if (x->node != y->node || x->number != y->number)
        return FALSE;
    if (x->kind == OBJECT_GUEST)
        return ((const ModelGuest *)x)->kind == ((const ModelGuest *)y)->kind;
    return g_strcmp0(x->id, y->id) == 0;
}

static void model_object_free(gpointer data)
{
    model_object_clear(data);
    g_free(data);
}

Model *model_inventory_new(void)
{
    Model *model = g_new0(Model, 1);
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        model->objects[kind] = g_ptr_array_new_with_free_func(model_object_free);
        model->hidden[kind] = g_ptr_array_new_with_free_func(model_object_free);
        model->index[kind] =
            g_hash_table_new(hash_model_object_key, objects_have_same_identity);
    }

    model->nodes = g_ptr_array_new();
    model->waiting = g_ptr_array_new_with_free_func(wire_json_free);
    model->subscribers = g_array_new(FALSE, FALSE, sizeof(ModelSubscriber));
    model->catalog = catalog_new();
    return model;
}

void model_inventory_free(Model *model)
{
    if (!model)
        return;

    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        g_hash_table_unref(model->index[kind]);
        g_ptr_array_unref(model->objects[kind]);
        g_ptr_array_unref(model->hidden[kind]);
    }
    g_ptr_array_unref(model->nodes);
    g_ptr_array_unref(model->waiting);
    g_array_unref(model->subscribers);
    catalog_free(model->catalog);
    g_free(model);
}

void model_add_change_listener(Model *model, ModelListener listener, gpointer user)
{
    ModelSubscriber subscriber = {listener, user};
    g_array_append_val(model->subscribers, subscriber);
}

void model_remove_change_listener(Model *model, ModelListener listener, gpointer user)
{
    ARRAY_EACH (const ModelSubscriber, subscriber, model->subscribers)
        if (subscriber->listener == listener && subscriber->user == user) {
            g_array_remove_index(model->subscribers, EACH_INDEX(subscriber));
            return;
        }
}

void model_notify_subscribers(const Model *model, ModelChange change, ModelObject *object,
                              guint64 fields)
{
    catalog_note_change(model->catalog, change, object, fields);
    ARRAY_EACH (const ModelSubscriber, subscriber, model->subscribers)
        subscriber->listener(change, object, fields, subscriber->user);

    /* A listener may have had it made anew, with a guest that is about to be freed. */
    catalog_note_change(model->catalog, change, object, fields);
}

guint64 model_get_field_change_mask(ObjectKind kind, const char *name)
{
    int index = model_find_field_index(kind, name);
    return index < 0 ? 0 : G_GUINT64_CONSTANT(1) << index;
}

/* ---- objects ---- */

gboolean model_init_inventory_lookup_key(ModelGuest *key, guint node, ObjectKind kind,
                                         const char *id)
{
    *key = (ModelGuest){.base = {.kind = (guint8)kind, .node = (guint16)node}};
    if (kind != OBJECT_GUEST) {
        key->base.id = (char *)(gintptr)id;
        return id && *id && strlen(id) < 512;
    }

    GuestKind guest_kind;
    int number;
    if (!guest_id_parse(id, &guest_kind, &number))
        return FALSE;
    key->kind = (guint8)guest_kind;
    key->base.number = (guint32)number;
    return TRUE;
}

ModelObject *model_find_object(const Model *model, guint node, ObjectKind kind, const char *id)
{
    if (kind == OBJECT_NODE)
        return (ModelObject *)model_node_by_name(model, id);

    ModelGuest key;
    if (!model_init_inventory_lookup_key(&key, node, kind, id))
        return NULL;

    ModelObject *found = g_hash_table_lookup(model->index[kind], &key);
    if (found)
        return inventory_dedup_get_shown_copy(model, found);
    return kind == OBJECT_GUEST ? inventory_find_guest_on_other_node(model, &key) : NULL;
}

ModelGuest *model_find_guest_by_id(const Model *model, const char *id)
{
    for (guint node = 0; node < model_node_count(model); node++) {
        ModelObject *found = model_find_object(model, node, OBJECT_GUEST, id);
        if (found)
            return (ModelGuest *)found;
    }
    return NULL;
}

ModelGuest *model_find_guest_near(const Model *model, guint node, const char *id)
{
    if (!id)
        return NULL;
    if (node >= model_node_count(model))
        return model_find_guest_by_id(model, id);
    return (ModelGuest *)model_find_object(model, node, OBJECT_GUEST, id);
}

const GPtrArray *model_get_objects_of_kind(const Model *model, ObjectKind kind)
{
    return model->objects[kind];
}

void model_adjust_guest_counts_of_node(Model *model, const ModelObject *object, int sign)
{
    const ModelGuest *guest = (const ModelGuest *)object;
    ModelNode *node = model_node_at(model, object->node);
    if (object->kind != OBJECT_GUEST || object->hidden || !node)
        return;

    node->in_state[guest->stale_since >= 0 ? GUEST_STATE_UNKNOWN : guest->state] += sign;
    if (guest_state_is_active((GuestState)guest->state) && guest->mem_max > 0)
        node->mem_promised += sign * (double)guest->mem_max;

    node->guests += sign;
    if (guest->state == GUEST_STATE_RUNNING)
        node->running += sign;
    else if (guest->state == GUEST_STATE_STOPPED || guest->state == GUEST_STATE_SAVED)
        node->stopped += sign;
}

ModelObject *model_add_object(Model *model, const ModelGuest *key)
{
    ObjectKind kind = (ObjectKind)key->base.kind;
    ModelObject *object = g_malloc(model_struct_size_for_object_kind(kind));
    model_object_init(object, kind);
    object->node = key->base.node;
    object->number = key->base.number;
    if (kind == OBJECT_GUEST)
        ((ModelGuest *)object)->kind = key->kind;
    else
        object->id = g_ref_string_new(key->base.id);

    g_hash_table_add(model->index[kind], object);
    g_ptr_array_add(model->objects[kind], object);
    return object;
}

void model_remove_object(Model *model, ModelObject *object)
{
    inventory_cancel_deferred_removal(model, object);
    object = inventory_dedup_show_next_copy(model, object);
    if (!object->hidden)
        model_notify_subscribers(model, MODEL_GONE, object, 0);

    model_adjust_guest_counts_of_node(model, object, -1);
    g_hash_table_remove(model->index[object->kind], object);
    g_ptr_array_remove_fast(
        object->hidden ? model->hidden[object->kind] : model->objects[object->kind], object);
}

void model_remove_objects_of_node(Model *model, guint index, gboolean untouched)
{
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        GPtrArray *const lists[] = {model->objects[kind], model->hidden[kind]};
        gboolean kept = kind == OBJECT_NODE || (untouched && kind == OBJECT_EVENT);
        for (guint l = 0; !kept && l < G_N_ELEMENTS(lists); l++)
            for (guint i = lists[l]->len; i-- > 0;) {
                ModelObject *object = i < lists[l]->len ? lists[l]->pdata[i] : NULL;
                if (object && object->node == index && !(untouched && object->touched))
                    model_remove_object(model, object);
            }
    }
}

/* ---- queries ---- */

static void update_quorum_counts(const ModelNode *node, ModelCounts *out)
{
    bool quorate = node->quorate == TRUE;
    if (node->connection != MODEL_CONNECTION_UP || !node->cluster || node->cluster_size <= 0)
        return;
    if (out->cluster_size && (out->quorate || (!quorate && node->members <= out->members)))
        return;

    out->members = MAX(node->members, 0);
    out->cluster_size = node->cluster_size;
    out->quorate = quorate;
}

ModelCounts model_count_cluster_objects(const Model *model)
{
    ModelCounts counts = {.nodes = model->objects[OBJECT_NODE]->len,
                          .guests = model->objects[OBJECT_GUEST]->len,
                          .alarms = model->objects[OBJECT_ALARM]->len};
    PTR_EACH (const ModelNode, node, model->objects[OBJECT_NODE]) {
        counts.nodes_up += node->connection == MODEL_CONNECTION_UP;
        counts.nodes_ready += node->connection == MODEL_CONNECTION_UP && node->ready;
        counts.running += (guint)node->running;
        counts.stopped += (guint)node->stopped;
        update_quorum_counts(node, &counts);
    }
    counts.other = counts.guests - counts.running - counts.stopped;

    PTR_EACH (const ModelAlarm, alarm, model->objects[OBJECT_ALARM])
        counts.errors += g_strcmp0(alarm->severity, "error") == 0;
    PTR_EACH (const ModelTask, task, model->objects[OBJECT_TASK])
        counts.tasks += text_is_any(task->state, "running", "queued");
    return counts;
}

bool model_node_is_unresponsive(const ModelNode *node)
{
    return node->connection == MODEL_CONNECTION_UP && node->ready &&
           g_get_real_time() / G_USEC_PER_SEC - node->heard > MODEL_SILENCE;
}

bool model_object_is_stale(const Model *model, const ModelObject *object, gint64 *since)
{
    const ModelNode *node = model_node_at(model, object->node);
    gint64 silent = MODEL_UNKNOWN;
    if (node && (node->connection != MODEL_CONNECTION_UP || model_node_is_unresponsive(node)))
        silent = node->heard;
    else if (object->kind == OBJECT_GUEST)
        silent = ((const ModelGuest *)object)->stale_since;
    else if (object->kind == OBJECT_STORAGE)
        silent = ((const ModelStorage *)object)->stale_since;
    if (silent < 0)
        return false;

    if (since)
        *since = silent;
    return true;
}
