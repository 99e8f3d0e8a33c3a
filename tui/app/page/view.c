#include "tui/app/page/view.h"

#include "backend/base/each.h"
#include "tui/model/task_text.h"

static guint guest_identity_hash(const ModelObject *object)
{
    const ModelGuest *guest = (const ModelGuest *)object;
    if (object->kind != OBJECT_GUEST)
        return 0;
    return g_str_hash(guest->name ? guest->name : "") * 31 +
           g_str_hash(guest->native ? guest->native : "");
}

InventoryRef inventory_ref_from_object(const ModelObject *object)
{
    if (!object)
        return (InventoryRef){0};
    InventoryRef subject = {object->node, (ObjectKind)object->kind,
                            .identity = guest_identity_hash(object)};
    g_strlcpy(subject.id, model_object_get_id(object), sizeof subject.id);
    return subject;
}

ModelObject *inventory_ref_resolve(const InventoryRef *subject, const Model *model)
{
    if (subject->kind == OBJECT_NODE) {
        ModelNode *node = model_node_at(model, subject->node);
        return node ? &node->base : NULL;
    }
    return model_find_object(model, subject->node, subject->kind, subject->id);
}

ModelObject *inventory_ref_resolve_same_identity(const InventoryRef *subject,
                                                 const Model *model)
{
    ModelObject *object = inventory_ref_resolve(subject, model);
    return object && (!subject->identity || guest_identity_hash(object) == subject->identity)
               ? object
               : NULL;
}

bool task_belongs_to_viewed_object(const ModelObject *task, gpointer user)
{
    const TaskScope *scope = user;
    const InventoryRef *subject = &scope->subject;
    if (subject->kind == OBJECT_NODE)
        return task->node == subject->node;
    return g_strcmp0(((const ModelTask *)task)->object, subject->id) == 0 &&
           model_find_object(scope->model, task->node, OBJECT_GUEST, subject->id) ==
               inventory_ref_resolve(subject, scope->model) &&
           task_is_not_paired_migration_target(task, (gpointer)(gintptr)scope->model);
}

const ModelTask *task_find_newest(const Model *model, const ModelObject *object)
{
    TaskScope scope = {model, inventory_ref_from_object(object)};
    const ModelTask *newest = NULL;

    PTR_EACH (const ModelTask, task, model_get_objects_of_kind(model, OBJECT_TASK)) {
        if (newest && task->created <= newest->created)
            continue;
        if (task_belongs_to_viewed_object(&task->base, &scope))
            newest = task;
    }
    return newest;
}

GArray *inventory_refs_from_objects(const GPtrArray *objects)
{
    GArray *subjects = g_array_new(FALSE, TRUE, sizeof(InventoryRef));
    PTR_EACH (const ModelObject, object, objects) {
        InventoryRef subject = inventory_ref_from_object(object);
        g_array_append_val(subjects, subject);
    }
    return subjects;
}

GArray *inventory_ref_wrap_in_array(const InventoryRef *subject)
{
    return g_array_append_vals(g_array_new(FALSE, TRUE, sizeof(InventoryRef)), subject, 1);
}

GPtrArray *inventory_refs_resolve(const GArray *subjects, const Model *model)
{
    GPtrArray *objects = g_ptr_array_new();
    ARRAY_EACH (const InventoryRef, subject, subjects) {
        ModelObject *object = inventory_ref_resolve_same_identity(subject, model);
        if (object)
            g_ptr_array_add(objects, object);
    }
    return objects;
}

GPtrArray *object_to_array(ModelObject *object)
{
    GPtrArray *objects = g_ptr_array_new();
    if (object)
        g_ptr_array_add(objects, object);
    return objects;
}
