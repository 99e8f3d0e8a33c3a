#include "tui/view/view.h"

#include <string.h>

const ViewClass *view_class_find(const char *name)
{
    static const ViewClass *const classes[] = {
        &view_dashboard, &view_guests, &view_nodes,    &view_storage,  &view_links,
        &view_tasks,     &view_events, &view_alarms,   &view_clusters, &view_consoles,
        &view_quorum,    &view_audit,  &view_messages, &view_settings, &view_backups,
        &view_ha,        &view_setup,
    };
    for (size_t i = 0; i < G_N_ELEMENTS(classes); i++)
        if (strcmp(classes[i]->name, name) == 0)
            return classes[i];
    return NULL;
}

void subject_set(Subject *subject, const ModelObject *object)
{
    subject->node = object->node;
    subject->kind = (ObjectKind)object->kind;
    g_strlcpy(subject->id, model_object_id(object), sizeof subject->id);
}

ModelObject *subject_find(const Subject *subject, const Model *model)
{
    if (subject->kind == OBJECT_NODE) {
        ModelNode *node = model_node(model, subject->node);
        return node ? &node->base : NULL;
    }
    return model_find(model, subject->node, subject->kind, subject->id);
}

GArray *subjects_from(const GPtrArray *objects)
{
    GArray *subjects = g_array_new(FALSE, TRUE, sizeof(Subject));
    for (guint i = 0; i < objects->len; i++) {
        Subject subject = {0};
        subject_set(&subject, objects->pdata[i]);
        g_array_append_val(subjects, subject);
    }
    return subjects;
}

GPtrArray *subjects_find(const GArray *subjects, const Model *model)
{
    GPtrArray *objects = g_ptr_array_new();
    for (guint i = 0; i < subjects->len; i++) {
        ModelObject *object = subject_find(&g_array_index(subjects, Subject, i), model);
        if (object)
            g_ptr_array_add(objects, object);
    }
    return objects;
}
