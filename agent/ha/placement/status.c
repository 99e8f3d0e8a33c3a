#include "agent/ha/placement/status.h"

#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/ha/facts.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"

struct HaStatuses {
    const Agent *agent;
    const HaOwners *owners;
    json_t *documents; /* node -> its status as last read; PlacementCluster borrows these */
    gboolean is_publishing;
};

HaStatuses *ha_statuses_new(const Agent *agent, const HaOwners *owners)
{
    HaStatuses *statuses = g_new(HaStatuses, 1);
    *statuses = (HaStatuses){agent, owners, json_object()};
    return statuses;
}

void ha_statuses_free(HaStatuses *statuses)
{
    json_decref(statuses->documents);
    g_free(statuses);
}

HaStatus ha_statuses_read(HaStatuses *statuses, const char *node)
{
    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", node, NULL);
    g_autoptr(json_t) stored = document_read(statuses->agent->store, path, NULL);
    if (!json_equal(stored, json_object_get(statuses->documents, node)))
        json_object_set(statuses->documents, node, stored);
    return ha_status(json_object_get(statuses->documents, node));
}

const json_t *ha_statuses_get_storage_faults(const HaStatuses *statuses, const char *node)
{
    return json_object_get(json_object_get(statuses->documents, node), "storages");
}

/* ---- publishing this node's status ---- */

static json_t *list_storage_faults(const Agent *agent)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    json_t *faults = json_object();
    JSON_MEMBERS (name, document, catalog) {
        const StorageItem storage =
            storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, name));
        const char *state = WIRE_OR(storage, state, "");
        if (text_is_any(state, "failed", "silent"))
            json_object_set_new(faults, name, json_string(state));
    }
    return faults;
}

static gint64 memory_of_unlimited_guests(const HaStatuses *statuses)
{
    gint64 steps = 0;
    HASH_EACH (const Guest, guest, statuses->agent->guests->by_native) {
        const gboolean is_large = guest->figures.memory_used >= (double)HA_MEMORY_STEP;
        if (!is_large || !ha_guest_is_active(guest) || guest->summary->memory_max)
            continue;

        const LedgerRecord *owner = ha_owners_find(statuses->owners, guest->number);
        if (owner && g_str_equal(owner->entry.native, guest->summary->native))
            steps += (gint64)guest->figures.memory_used / HA_MEMORY_STEP;
    }
    return steps * HA_MEMORY_STEP;
}

static gboolean has_migrating_task(const Agent *agent, gboolean with_plans)
{
    g_autoptr(GPtrArray) tasks =
        task_engine_list(task_manager_get_engine(agent->tasks), TASK_KEPT_IN_MEMORY);
    PTR_EACH (const TaskInfo, task, tasks) {
        const TaskKind *kind = task_info_has_ended(task)
                                   ? NULL
                                   : task_manager_get_hooks(agent->tasks)->find(task->method);
        if (kind && kind->migrates && !node_drain_params(task->params).plan &&
            (with_plans || g_strcmp0(task->object, HA_PLAN_OBJECT) != 0))
            return TRUE;
    }
    return FALSE;
}

const char *ha_find_node_with_running_migration(const Agent *agent, const HaMembers *members,
                                                gboolean own_plans)
{
    const char *node;
    for (guint i = 0; *(node = ha_members_name_at(members, i)); i++) {
        g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", node, NULL);
        g_autoptr(json_t) status = document_read(agent->store, path, NULL);
        if (g_str_equal(node, agent->node)
                ? has_migrating_task(agent, own_plans)
                : ha_status(status).migrating && !ha_node_is_lost(agent, node))
            return node;
    }
    return NULL;
}

static void on_node_ha_status_written(guint64 revision, const GError *error, gpointer user)
{
    if (!error || wire_error_code(error) != WIRE_ERROR_CANCELLED)
        ((HaStatuses *)user)->is_publishing = FALSE;
}

void ha_statuses_publish(HaStatuses *statuses, const char *trouble, gboolean has_guests)
{
    Store *store = statuses->agent->store;
    if (statuses->is_publishing || !guest_table_is_complete(statuses->agent->guests))
        return;

    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", statuses->agent->node, NULL);
    g_autoptr(json_t) before = document_read(store, path, NULL);
    g_autoptr(json_t) faults = list_storage_faults(statuses->agent);
    const HaStatus now = {trouble, memory_of_unlimited_guests(statuses),
                          has_migrating_task(statuses->agent, TRUE), faults,
                          .given.memory = true};
    g_autoptr(json_t) status = ha_status_json(&now);
    document_preserve_unknown_keys(store, path, status, "trouble memory migrating");
    if (json_equal(status, before))
        return;

    const HaStatus last = ha_status(before);
    if (!has_guests && now.memory == last.memory && now.migrating == last.migrating)
        return;

    statuses->is_publishing = TRUE;
    store_commit(store, document_replace(store, path, status), on_node_ha_status_written,
                 statuses);
}
