/* The nodes and their connection states. */
#include "backend/base/each.h"
#include "tui/model/duplicates.h"
#include "tui/model/model_private.h"

#include <string.h>

guint model_add_cluster_node(Model *model, const char *target, const char *name)
{
    guint index = model->nodes->len;
    if (index >= MODEL_NODES_MAX) /* reuse the index of a removed node */
        (void)g_ptr_array_find(model->nodes, NULL, &index);
    g_return_val_if_fail(index < MODEL_NODES_MAX, 0);

    ModelNode *node = g_new(ModelNode, 1);
    model_object_init(&node->base, OBJECT_NODE);
    node->base.node = (guint16)index;
    node->target = g_ref_string_new_intern(target);
    node->name = g_ref_string_new_intern(name ? name : target);
    node->base.id = g_ref_string_new_intern(target);

    if (index == model->nodes->len)
        g_ptr_array_add(model->nodes, node);
    else
        model->nodes->pdata[index] = node;
    g_ptr_array_add(model->objects[OBJECT_NODE], node);

    model_notify_subscribers(model, MODEL_ADDED, &node->base, ~G_GUINT64_CONSTANT(0));
    offline_node_add_queued_guests(model, node);
    return index;
}

void model_node_remove(Model *model, guint index)
{
    ModelNode *node = model_node_at(model, index);
    if (!node)
        return;

    model_remove_objects_of_node(model, index, FALSE);
    offline_node_drop_queued_guests(model, index, NULL);
    model_notify_subscribers(model, MODEL_GONE, &node->base, 0);

    model->nodes->pdata[index] = NULL;
    model->watches[index] = (NodeWatch){0};
    g_ptr_array_remove(model->objects[OBJECT_NODE], node);
}

guint model_node_count(const Model *model)
{
    return model->nodes->len;
}

ModelNode *model_node_at(const Model *model, guint node)
{
    return node < model->nodes->len ? model->nodes->pdata[node] : NULL;
}

ModelNode *model_node_by_name(const Model *model, const char *name)
{
    PTR_EACH (ModelNode, node, model->objects[OBJECT_NODE])
        if (g_strcmp0(node->name, name) == 0)
            return node;
    return NULL;
}

guint model_choose_node_to_query(const Model *model, guint index)
{
    const ModelNode *node = model_node_at(model, index);
    if (!node || node->connection == MODEL_CONNECTION_UP || !node->cluster)
        return index;

    for (guint i = 0; i < model->nodes->len; i++) {
        const ModelNode *other = model_node_at(model, i);
        if (other && other->connection == MODEL_CONNECTION_UP &&
            other->cluster == node->cluster)
            return i;
    }
    return index;
}

const ModelAlarm *model_find_node_lost_alarm(const Model *model, const ModelNode *node)
{
    if (node->connection == MODEL_CONNECTION_UP)
        return NULL;
    PTR_EACH (const ModelAlarm, alarm, model->objects[OBJECT_ALARM])
        if (alarm->object == node->name && g_str_has_prefix(alarm->base.id, "cluster/node/") &&
            !model_object_is_stale(model, &alarm->base, NULL))
            return alarm;
    return NULL;
}

const char *model_node_why_disconnected(const ModelNode *node)
{
    const char *reason = node->trouble ? node->trouble : "no reason known";
    gsize prefix = strlen(node->target);
    if (g_str_has_prefix(reason, node->target) && g_str_has_prefix(reason + prefix, ": "))
        return reason + prefix + 2;
    return reason;
}

static void set_interned_string(char **member, const char *text)
{
    char *made = text ? g_ref_string_new_intern(text) : NULL;
    g_clear_pointer(member, g_ref_string_release);
    *member = made;
}

void model_set_connection_state_of_node(Model *model, ModelNode *node, ModelConnection state,
                                        const char *problem)
{
    gboolean toggled =
        (node->connection == MODEL_CONNECTION_UP) != (state == MODEL_CONNECTION_UP);
    node->connection = (guint8)state;
    set_interned_string(&node->trouble, problem);
    model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                             model_get_field_change_mask(OBJECT_NODE, "state") |
                                 model_get_field_change_mask(OBJECT_NODE, "trouble"));
    if (toggled)
        inventory_dedup_objects_of_node(model, node->base.node);
}

void model_node_set_connection_state(Model *model, guint index, ModelConnection state,
                                     const char *problem)
{
    ModelNode *node = model_node_at(model, index);
    if (!node || (node->connection == state && g_strcmp0(node->trouble, problem) == 0))
        return;

    if (state == MODEL_CONNECTION_UP)
        node->heard = g_get_real_time() / G_USEC_PER_SEC;
    else
        model->watches[index].watch = 0;
    node->lost = FALSE;
    model_set_connection_state_of_node(model, node, state, problem);
}

void model_node_set_name(Model *model, guint index, const char *name)
{
    ModelNode *node = model_node_at(model, index);
    if (!node || g_strcmp0(node->name, name) == 0)
        return;
    set_interned_string(&node->name, name);
    model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                             model_get_field_change_mask(OBJECT_NODE, "name"));
    offline_node_add_queued_guests(model, node);
}

void model_node_mark_lost_by_peers(Model *model, guint index, const char *problem, gint64 since)
{
    ModelNode *node = model_node_at(model, index);
    if (!node)
        return;

    /* Handle the case that the console is not connected to the lost node either. */
    if (node->connection != MODEL_CONNECTION_UP) {
        bool tries = node->connection == MODEL_CONNECTION_CONNECTING;
        node->heard = node->heard ? node->heard : since;
        model_set_connection_state_of_node(
            model, node, tries ? MODEL_CONNECTION_DOWN : (ModelConnection)node->connection,
            tries ? problem : node->trouble);
        return;
    }

    /* Stay subscribed to the node's updates: it may be healthy and only cut off from its
     * peers. */
    node->lost = TRUE;
    model_set_connection_state_of_node(model, node, MODEL_CONNECTION_DOWN, problem);
}

void model_node_apply_hello(Model *model, guint index, const char *name, const char *agent,
                            WireRole role)
{
    ModelNode *node = model_node_at(model, index);
    if (!node)
        return;

    if (name && *name)
        set_interned_string(&node->name, name);
    set_interned_string(&node->agent, agent);
    node->role = (gint8)role;

    model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                             model_get_field_change_mask(OBJECT_NODE, "name") |
                                 model_get_field_change_mask(OBJECT_NODE, "agent"));
}
