#include "agent/effects/prediction.h"

#include "agent/guest/inventory/task_target.h"
#include "agent/guest/steps/metadata.h"
#include "agent/ha/placement/placer.h"
#include "agent/replication/document.h"
#include "agent/storage/encryption.h"
#include "agent/store/paths.h"
#include "agent/store/sites.h"
#include "agent/task/manager.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/replica.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/schedule.h"
#include "backend/wire/params/storage.h"
#include "backend/wire/values/effects.h"

void prediction_free(Prediction *prediction)
{
    json_decref(prediction->documents);
    json_decref(prediction->guest);
    json_decref(prediction->changed);
    g_clear_pointer(&prediction->order, effects_edit_free);
    g_free(prediction->remark);
    g_free(prediction);
}

/* ---- the guest ---- */

/* changes: members that replace those of its metadata, or NULL. */
static json_t *describe_local_guest(const Agent *agent, const Guest *guest,
                                    const json_t *changes)
{
    g_autoptr(json_t) metadata = guest_table_get_metadata(agent->guests, guest);
    (void)json_object_update_new(metadata, json_deep_copy(changes));

    const SiteMark mark = site_mark_of(metadata);
    ClusterGuestItem item = cluster_guest_item(metadata);
    item.id = guest->id;
    item.name = guest->summary->name;
    item.node = agent->node;
    item.site = mark.site;
    item.site_state = mark.site ? mark.state : NULL;
    return cluster_guest_item_json(&item);
}

static json_t *find_remote_guest(const Agent *agent, const char *word)
{
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL);
    json_t *found = NULL;

    WIRE_EACH (cluster_guest_item, guest, guests) {
        g_autofree char *number = g_strdup_printf("%d", guest_number_in_id(guest.id));
        if (!text_is_any(word, guest.id, guest.name, number))
            continue;
        if (found)
            return NULL;

        found = guest.json;
    }
    return json_incref(found);
}

static gboolean select_guest_of_any_node(Prediction *prediction, const Request *change,
                                         GError **error)
{
    const char *word = guest_show_params(change->params).guest;
    g_autoptr(GError) failure = NULL;
    const Guest *guest = guest_table_resolve(change->agent->guests, word, &failure);

    if (guest)
        prediction->guest = describe_local_guest(change->agent, guest, NULL);
    else
        prediction->guest = find_remote_guest(change->agent, word);

    if (!prediction->guest)
        return wire_pass(error, &failure);
    return TRUE;
}

static int get_guest_number(const Prediction *prediction)
{
    return guest_number_in_id(cluster_guest_item(prediction->guest).id);
}

/* ---- tasks ---- */

static void task_start_clear(TaskStart *start)
{
    json_decref(start->params);
    g_free(start->object);
    g_free(start->name);
    g_free(start->native);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TaskStart, task_start_clear)

/* Takes a task on a local guest up to the point at which it would be submitted. */
static gboolean check_task(Prediction *prediction, const Request *change, TaskStart *start,
                           GError **error)
{
    *start = (TaskStart){
        .agent = change->agent,
        .request = change,
        .kind = task_manager_get_hooks(change->agent->tasks)->find(change->method->name),
        .params = json_copy(change->params)};

    if (!guest_resolve_from_task_params(start, error))
        return FALSE;
    if (!start->kind->check(start, error))
        return FALSE;

    prediction->guest = describe_local_guest(change->agent, guest_of_task(start), NULL);
    return TRUE;
}

static gboolean predict_definition(Prediction *prediction, const Request *change,
                                   EffectsEditKind kind, GError **error)
{
    g_auto(TaskStart) start = {0};
    if (!check_task(prediction, change, &start, error))
        return FALSE;

    const json_t *changes = guest_metadata_changes_from_params(start.params);
    if (json_object_size(changes) > 0)
        prediction->changed =
            describe_local_guest(change->agent, guest_of_task(&start), changes);

    prediction->edit = TRUE;
    prediction->order = effects_edit_new(&start, kind);
    return TRUE;
}

static gboolean predict_edit(Prediction *prediction, Request *change, GError **error)
{
    return predict_definition(prediction, change, EFFECTS_EDIT_SPEC, error);
}

static gboolean predict_disk_move(Prediction *prediction, Request *change, GError **error)
{
    return predict_definition(prediction, change, EFFECTS_EDIT_DISK_MOVE, error);
}

/* ---- tags and pool ---- */

static gboolean predict_metadata(Prediction *prediction, Request *change, GError **error)
{
    const char *word = guest_set_params(change->params).guest;
    const Guest *guest = guest_table_resolve(change->agent->guests, word, error);
    if (!guest)
        return FALSE;

    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/gantry", guest->number);
    prediction->guest = describe_local_guest(change->agent, guest, NULL);
    prediction->changed = describe_local_guest(change->agent, guest,
                                               json_object_get(prediction->documents, path));
    return TRUE;
}

/* ---- documents ---- */

static gboolean predict_documents(Prediction *prediction, Request *change, GError **error)
{
    return TRUE;
}

static gboolean predict_guest_documents(Prediction *prediction, Request *change, GError **error)
{
    return select_guest_of_any_node(prediction, change, error);
}

static gboolean predict_rules(Prediction *prediction, Request *change, GError **error)
{
    prediction->places = TRUE;
    return ha_placement_is_ready(change->agent, error);
}

/* A dry run creates no key, so its documents lack the storage's. */
static gboolean predict_storage(Prediction *prediction, Request *change, GError **error)
{
    const StorageAddParams params = storage_add_params(change->params);
    g_autofree char *key = g_strconcat(ENCRYPTION_STORAGES "/", params.storage, NULL);
    if (params.encrypt)
        json_object_set_new(prediction->documents, key, json_object());
    return TRUE;
}

/* ---- replicas ---- */

static gboolean predict_replica(Prediction *prediction, Request *change, GError **error)
{
    g_auto(TaskStart) start = {0};
    if (!check_task(prediction, change, &start, error))
        return FALSE;

    const int number = get_guest_number(prediction);
    json_t *document = replica_document_read(change->agent->store, number);
    replica_document_update_node_copy(document, replica_add_params(change->params).node,
                                      (ReplicaCopy){.state = REPLICA_NEW});

    g_autofree char *path = g_strdup_printf(REPLICA_FOLDER "/%d", number);
    json_object_set_new(prediction->documents, path, document);
    return TRUE;
}

/* ---- high availability ---- */

static gboolean predict_ha(Prediction *prediction, Request *change, GError **error)
{
    if (!select_guest_of_any_node(prediction, change, error))
        return FALSE;

    g_autofree char *path = ha_guest_store_path(get_guest_number(prediction));
    json_object_set_new(prediction->documents, path, json_object());
    prediction->places = ha_placement_is_ready(change->agent, NULL);

    const ClusterGuestItem guest = cluster_guest_item(prediction->guest);
    const GuestDriver *driver = guest_driver_for_guest_id(guest.id);
    if (driver && driver->renamed_native_id)
        prediction->remark = g_strdup_printf("%s is a container, so it cannot be renamed while "
                                             "it is under high availability",
                                             guest.name);
    return TRUE;
}

/* ---- the table ---- */

#define PREDICTOR(method, name, reported) {method, predict_##name, reported},

static const struct Predictor {
    const char *method;
    gboolean (*predict)(Prediction *prediction, Request *change, GError **error);
    const char *reported;
} predictors[] = {EFFECTS_METHODS(PREDICTOR)};

static const struct Predictor *find_predictor(const WireMethod *method)
{
    const struct Predictor *row = predictors;
    while (!g_str_equal(row->method, method->name))
        row++;
    return row;
}

/* The manager writes the document of ha.add, once its node has a lease. */
gboolean prediction_needs_documents(const WireMethod *method)
{
    return !method->task && find_predictor(method)->predict != predict_ha;
}

/* Whether the user has asked to remove something, or to switch it off. */
static gboolean is_meant_to_end(const Request *change)
{
    const ScheduleSetParams params = schedule_set_params(change->params);
    if (params.given.enabled && !params.enabled)
        return TRUE;

    return g_str_has_suffix(change->method->name, "remove");
}

Prediction *prediction_new(Request *change, json_t *documents, GError **error)
{
    const struct Predictor *row = find_predictor(change->method);
    g_autoptr(Prediction) prediction = g_new0(Prediction, 1);
    prediction->documents = documents ? json_incref(documents) : json_object();
    prediction->warns_of_ends = !is_meant_to_end(change);
    prediction->reported = row->reported;
    if (!row->predict(prediction, change, error))
        return NULL;

    return g_steal_pointer(&prediction);
}
