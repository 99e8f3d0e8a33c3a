/* The guests of an unreachable node, as reported by other nodes.
 *
 * A node that has lost sight of another reports that node's guests from the cluster's store
 * (objects of kind lost_guest). If it still sees the node and only this console cannot reach
 * it, the console asks for them (cluster.guests). Each guest becomes a row of the lost node,
 * marked as recalled, with name, state and tags but no metrics. Rows that the node reported
 * itself before it was lost have more detail and are left alone.
 *
 * Once the node is reachable, its own reports take over: the guests it reports are no longer
 * recalled, and those missing from its snapshot are removed, so no guest appears twice. Until
 * then a row stays even if no node reports it any more, just as for a node that was lost while
 * this console was connected. A guest that another node has taken over is a single row, by the
 * rules of duplicates.h.
 *
 * The lost node may become known only after its guests. Their reports are queued here until
 * then. */
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/duplicates.h"

#define REPORTER "(reporter)" /* key in a queued report: the index of the reporting node */

/* Finds a node by name. Its cluster must be that of node `reporter`, or be unknown. */
static ModelNode *find_node(const Model *model, guint reporter, const char *name)
{
    const ModelNode *by = model_node_at(model, reporter);
    for (guint i = 0; by && i < model_node_count(model); i++) {
        ModelNode *node = model_node_at(model, i);
        if (node && i != reporter && g_strcmp0(node->name, name) == 0 &&
            (!node->cluster || g_strcmp0(node->cluster, by->cluster) == 0))
            return node;
    }
    return NULL;
}

/* A node that was never reached has no cluster name yet; copy it from the node that reports its
 * guests. */
static void copy_cluster_name_from_peer_node(Model *model, ModelNode *node,
                                             const ModelNode *reporter)
{
    if (node->cluster || !reporter->cluster)
        return;
    node->cluster = g_ref_string_acquire(reporter->cluster);
    model_notify_subscribers(model, MODEL_CHANGED, &node->base,
                             model_get_field_change_mask(OBJECT_NODE, "cluster"));
    inventory_dedup_objects_of_node(model, node->base.node);
}

static void apply_lost_guest_report(Model *model, ModelNode *node, guint reporter,
                                    const json_t *json)
{
    const ClusterGuestItem guest = cluster_guest_item(json);
    ModelGuest key;
    copy_cluster_name_from_peer_node(model, node, model_node_at(model, reporter));
    if (node->connection == MODEL_CONNECTION_UP ||
        !model_init_inventory_lookup_key(&key, node->base.node, OBJECT_GUEST,
                                         WIRE_OR(guest, id, NULL)))
        return;

    ModelObject *object = g_hash_table_lookup(model->index[OBJECT_GUEST], &key);
    gboolean fresh = !object;
    if (fresh ? model->objects[OBJECT_GUEST]->len >= MODEL_OBJECTS_MAX : !object->recalled)
        return;

    if (fresh)
        object = model_add_object(model, &key);
    else
        model_adjust_guest_counts_of_node(model, object, -1);
    object->recalled = TRUE;
    guint64 fields = model_object_update_from_json(object, json, false);
    model_adjust_guest_counts_of_node(model, object, 1);

    if (fresh && inventory_dedup_new_object(model, object))
        model_notify_subscribers(model, MODEL_ADDED, object, ~G_GUINT64_CONSTANT(0));
    else if (!fresh && fields && inventory_dedup_reselect_shown_copy(model, object))
        model_notify_subscribers(model, MODEL_CHANGED, object, fields);
}

void model_add_guest_of_offline_node(Model *model, guint reporter, const json_t *json)
{
    const ClusterGuestItem guest = cluster_guest_item(json);
    const char *name = WIRE_OR(guest, node, NULL);
    ModelNode *node = name ? find_node(model, reporter, name) : NULL;
    if (node) {
        apply_lost_guest_report(model, node, reporter, json);
        return;
    }

    if (!name || model->waiting->len >= MODEL_OBJECTS_MAX)
        return;
    json_t *queued = json_deep_copy(json);
    wire_set_integer(queued, REPORTER, reporter);
    g_ptr_array_add(model->waiting, queued);
}

void offline_node_drop_queued_guests(Model *model, guint reporter, const char *id)
{
    for (guint i = model->waiting->len; i-- > 0;) {
        const json_t *report = model->waiting->pdata[i];
        if (wire_get_integer(report, REPORTER, 0) == reporter &&
            (!id || g_str_equal(cluster_guest_item(report).id, id)))
            g_ptr_array_remove_index_fast(model->waiting, i);
    }
}

void offline_node_add_queued_guests(Model *model, ModelNode *node)
{
    for (guint i = model->waiting->len; i-- > 0;) {
        const json_t *report = model->waiting->pdata[i];
        guint reporter = (guint)wire_get_integer(report, REPORTER, 0);
        const ModelNode *found = find_node(model, reporter, cluster_guest_item(report).node);
        if (!found || found != node)
            continue;

        apply_lost_guest_report(model, node, reporter, report);
        g_ptr_array_remove_index_fast(model->waiting, i);
    }
}
