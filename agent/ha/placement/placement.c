/* Gathers the inputs for every placement (backend/placement/placement.h). They come from the
 * store and the membership, so that all nodes get the same. */
#include "agent/cluster/nodes.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/ha/away.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager/private.h"
#include "agent/ha/placement/reach.h"
#include "agent/replication/document.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/guest/backup/live.h"
#include "backend/wire/params/node.h"
#include "backend/wire/release/version.h"

/* Caps a guest's memory, so that sums cannot overflow whatever the definitions say. */
#define MEMORY_MAX (G_GINT64_CONSTANT(1) << 44)

/* ha/status/NODE. trouble: why the node cannot run HA guests. memory: what its guests without a
 * memory limit use beyond HA_MEMORY_STEP each. migrating: see
 * ha_find_node_with_running_migration(). storages: see ha_storage_list_faults(). */
#define HA_STATUS(X)                                                                           \
    X(STRING, trouble) X(INTEGER, memory) X(BOOLEAN, migrating) X(JSON, storages)
WIRE_STRUCT(HaStatus, ha_status, HA_STATUS)

/* ---- publishing this node's status ---- */

static gint64 memory_of_unlimited_guests(const HaManager *manager)
{
    gint64 steps = 0;
    HASH_EACH (const Guest, guest, manager->agent->guests->by_native) {
        const gboolean is_large = guest->figures.memory_used >= (double)HA_MEMORY_STEP;
        if (!is_large || !ha_guest_is_active(guest) || guest->summary->memory_max)
            continue;

        const HaOwner *owner =
            g_hash_table_lookup(manager->owners, GINT_TO_POINTER(guest->number));
        if (owner && g_str_equal(owner->native, guest->summary->native))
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

const char *ha_find_node_with_running_migration(const HaManager *manager, gboolean own_plans)
{
    const Agent *agent = manager->agent;
    const char *node;
    for (guint i = 0; *(node = ha_manager_node_name_at(manager, i)); i++) {
        g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", node, NULL);
        g_autoptr(json_t) status = document_read(agent->store, path, NULL);
        if (g_str_equal(node, agent->node)
                ? has_migrating_task(agent, own_plans)
                : ha_status(status).migrating && !ha_node_is_lost(manager, node))
            return node;
    }
    return NULL;
}

static void on_node_ha_status_written(guint64 revision, const GError *error, gpointer user)
{
    if (!error || wire_error_code(error) != WIRE_ERROR_CANCELLED)
        ((HaManager *)user)->is_publishing = FALSE;
}

void ha_status_publish(HaManager *manager)
{
    Store *store = manager->agent->store;
    if (manager->is_publishing || !manager->has_answered ||
        !guest_table_is_complete(manager->agent->guests))
        return;

    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", manager->agent->node, NULL);
    g_autoptr(json_t) before = document_read(store, path, NULL);
    g_autoptr(json_t) faults = ha_storage_list_faults(manager->agent);
    const HaStatus now = {
        ha_manager_get_watchdog_error(manager), memory_of_unlimited_guests(manager),
        has_migrating_task(manager->agent, TRUE), faults, .given.memory = true};
    g_autoptr(json_t) status = ha_status_json(&now);
    document_preserve_unknown_keys(store, path, status, "trouble memory migrating");
    if (json_equal(status, before))
        return;

    const HaStatus last = ha_status(before);
    if (g_hash_table_size(manager->entries) == 0 && now.memory == last.memory &&
        now.migrating == last.migrating)
        return;

    manager->is_publishing = TRUE;
    store_commit(store, document_replace(store, path, status), on_node_ha_status_written,
                 manager);
}

/* ---- guests ---- */

GuestSpec *ha_read_guest_spec(const HaManager *manager, GuestKind kind, int number)
{
    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", number);
    g_autofree char *text = document_dup_content_string(store_get(manager->agent->store, path));
    return text ? guest_driver_of(kind)->read_spec(text, NULL) : NULL;
}

/* Returns the guest's memory size, cached until the guest's definition changes. */
static gint64 guest_memory_size(const HaManager *manager, HaOwner *owner)
{
    if (owner->memory)
        return owner->memory;
    g_autoptr(GuestSpec) spec = ha_read_guest_spec(manager, owner->kind, owner->number);
    owner->is_restoring =
        spec && spec->definition && live_restore_is_in_definition(spec->definition);
    owner->memory = spec && spec->memory > 0 ? MIN(spec->memory, MEMORY_MAX) : HA_MEMORY_STEP;
    return owner->memory;
}

/* Returns what only the guest's node has, whatever its storages, or NULL. It comes from the
 * store, since the node may fail before the others have been asked what they reach. */
static const char *find_state_of_own_node(const HaOwner *owner, const PlacementGuest *guest,
                                          const char *node)
{
    if (!owner)
        return NULL;
    if (owner->is_restoring && g_strcmp0(node, owner->node) != 0)
        return "the disks of its unfinished live restore";

    const gboolean is_saved = owner->state == GUEST_STATE_SAVED && !guest->runs;
    if (is_saved && guest->purpose == PLACEMENT_FAILOVER)
        return "its saved memory";
    return NULL;
}

static guint32 node_bitmask(const HaManager *manager, const char *node)
{
    guint index = ha_manager_node_index(manager, node);
    return index < PLACEMENT_NODES_MAX ? 1U << index : 0;
}

PlacementGuest ha_placement_build_guest_input(const HaManager *manager, int number,
                                              PlacementPurpose purpose)
{
    HaOwner *owner = g_hash_table_lookup(manager->owners, GINT_TO_POINTER(number));
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    const HaGuestDocument *document = entry ? entry->document : NULL;

    PlacementGuest guest = {
        .name = "", .number = number, .purpose = purpose, .memory = HA_MEMORY_STEP};
    if (owner) {
        guest.name = owner->name;
        guest.memory = guest_memory_size(manager, owner);
        guest.runs = guest_state_is_active(owner->state);
        guest.here = node_bitmask(manager, owner->node);
    }
    if (document) {
        guest.ha = TRUE;
        guest.priority = document->priority;
        guest.runs = document->wanted;
        guest.here =
            node_bitmask(manager, document->node) | node_bitmask(manager, document->to);
        STRINGS_EACH (name, wire_strings_from_json(document->tried))
            guest.tried |= node_bitmask(manager, name);
    }

    g_autoptr(json_t) replica = replica_document_read(manager->agent->store, number);
    const char *node;
    for (guint i = 0; i < PLACEMENT_NODES_MAX && *(node = ha_manager_node_name_at(manager, i));
         i++) {
        HaGuestProbe look =
            ha_guest_probe(document ? json_object_get(document->lacks, node) : NULL);
        const HaOwner *namesake = NULL;
        if (entry)
            namesake = ha_entry_find_same_named_guest(entry, node);
        else if (owner)
            namesake = ha_find_guest_with_same_lxc_path(manager, owner, node);
        const char *disks = replica_describe_disks_node_lacks(manager->agent, replica, node,
                                                              look.unreached, look.shared);

        PlacementMissing *gap = &guest.gaps[i];
        const char *local = find_state_of_own_node(owner, &guest, node);
        gap->disks = local ? local : disks;
        gap->disks_absent = !local && disks != look.unreached && disks != look.shared;
        gap->others = look.lacks;
        if (purpose != PLACEMENT_MIGRATION)
            gap->loss = replica_expected_age_at_next_run(replica, node);
        if (namesake)
            gap->namesake = namesake->id;
    }

    if (entry)
        ha_storage_exclude_faulty_nodes(entry, &guest);
    return guest;
}

/* ---- nodes ---- */

static PlacementNode build_placement_node(const HaManager *manager, const char *name)
{
    const Agent *agent = manager->agent;
    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", name, NULL);
    g_autoptr(json_t) known = cluster_nodes_read_document(agent->store, name);
    g_autoptr(json_t) stored = document_read(agent->store, path, NULL);
    if (!json_equal(stored, json_object_get(manager->statuses, name)))
        json_object_set(manager->statuses, name, stored);

    HaStatus status = ha_status(json_object_get(manager->statuses, name));
    return (PlacementNode){.name = name,
                           .lost = ha_node_is_lost(manager, name),
                           .leaving = ha_node_shutdown_state(agent->store, name) != HA_STAYS,
                           .maintenance = ha_maintenance_since(agent->store, name) > 0,
                           .ha_error = status.trouble,
                           .outdated =
                               wire_version_is_too_old(wire_get_string(known, "agent", NULL)),
                           .memory = wire_get_integer(known, "memory", 0),
                           .running = status.memory};
}

void ha_placement_build_cluster_input(const HaManager *manager, PlacementCluster *cluster)
{
    const char *name;
    for (cluster->count = 0; cluster->count < PLACEMENT_NODES_MAX &&
                             *(name = ha_manager_node_name_at(manager, cluster->count));
         cluster->count++)
        cluster->nodes[cluster->count] = build_placement_node(manager, name);
    ha_rules_add_to_placement_input(manager, NULL, cluster);

    HASH_EACH (HaOwner, owner, manager->owners) {
        const HaEntry *entry = ha_manager_find_guest_entry(manager, owner->number);
        gboolean runs = entry ? entry->document->wanted : guest_state_is_active(owner->state);
        for (guint i = 0; i < cluster->count && owner->state != GUEST_STATE_TEMPLATE; i++) {
            PlacementNode *node = &cluster->nodes[i];
            if (g_str_equal(node->name, entry ? entry->document->node : owner->node))
                *(runs ? &node->running : &node->stopped) += guest_memory_size(manager, owner);
        }
    }
}
