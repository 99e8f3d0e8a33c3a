#include "agent/guest/disks/last_copies.h"

#include "agent/guest/inventory/guests.h"
#include "agent/storage/catalog.h"
#include "agent/storage/owner.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/guest/migration/replicated.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/volume.h"

/* replicas: of Replica. replica_disks: of Disk, as the stored definition has them. */
#define ADDED_PARAMS(X) X(JSON, replicas) X(JSON, replica_disks)
WIRE_STRUCT(AddedParams, added_params, ADDED_PARAMS)

/* suspended: it is no longer updated, because it has data that the guest lacks. */
#define REPLICA(X) X(TEXT, node) X(BOOLEAN, suspended)
WIRE_STRUCT(Replica, replica_of, REPLICA)

/* The members that this file needs of a ReplicatedDisk (agent/replication/context.h). */
#define DISK(X) X(TEXT, name) X(TEXT, storage) X(TEXT, volume)
WIRE_STRUCT(Disk, disk_of, DISK)

/* ---- in the main loop ---- */

static json_t *list_stored_disks(const Agent *agent, const char *id)
{
    json_t *disks = json_array();
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", guest_number_in_id(id));
    g_autofree char *definition = document_dup_content_string(store_get(agent->store, path));
    if (!definition)
        return disks;

    g_autoptr(GuestSpec) spec = guest_driver_for_guest_id(id)->read_spec(definition, NULL);
    if (!spec)
        return disks;

    g_autoptr(json_t) catalog = storage_catalog_read_for_cluster(agent);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || !disk->source || disk->no_replicate)
            continue;

        g_autofree char *volume = NULL;
        const char *storage = storage_name_for_location(catalog, disk->source, &volume);
        if (storage && !storage_is_shared_by_nodes(catalog, storage))
            json_array_append_new(
                disks, disk_of_json(
                           &(Disk){.name = disk->name, .storage = storage, .volume = volume}));
    }
    return disks;
}

void guest_last_copies_add_params(const Agent *agent, const char *id, json_t *params)
{
    g_autofree char *path = g_strdup_printf("replica/%d", guest_number_in_id(id));
    g_autoptr(json_t) document = document_read(agent->store, path, NULL);
    g_autoptr(json_t) replicas = json_array();
    JSON_MEMBERS (node, copy, json_object_get(document, "copies")) {
        const Replica replica = {
            .node = node, .suspended = g_str_equal(wire_get_string(copy, "state", ""), "kept")};
        json_array_append_new(replicas, replica_of_json(&replica));
    }
    if (!json_array_size(replicas))
        return;

    g_autoptr(json_t) disks = list_stored_disks(agent, id);
    json_object_update_new(params, added_params_json(&(AddedParams){.replicas = replicas,
                                                                    .replica_disks = disks}));
}

/* ---- planning ---- */

/* Returns a new reference to the disks of the last replication run, or NULL. Unlike the
 * definition, they include a lost disk that has been detached since. */
static json_t *read_replicated_disks(const char *id)
{
    g_autofree char *path =
        replica_state_file_path(REPLICA_DIRECTORY, guest_number_in_id(id), "json");
    g_autoptr(json_t) record = json_load_file(path, 0, NULL);
    return json_incref(json_object_get(json_object_get(record, "moment"), "disks"));
}

/* A volume that cannot be seen, for whatever reason, may be lost. */
static gboolean may_be_lost(const GuestContext *guest, Disk disk)
{
    g_auto(VolumeHandle) volume = {0};
    if (!guest->native)
        return TRUE;
    return !volume_handle_open(guest->catalog, disk.storage, disk.volume, &volume, NULL);
}

static gboolean is_to_be_deleted(const GuestContext *guest, GuestDeleteParams params, Disk disk)
{
    if (wire_strings_contain(params.disks, disk.name))
        return TRUE;
    if (!params.all_disks)
        return FALSE;

    g_autofree char *volume = g_strconcat(disk.storage, ":", disk.volume, NULL);
    if (volume_record_find_loan(guest->catalog, volume, guest->id).lender)
        return FALSE;

    g_autofree char *owner = volume_owner(guest->catalog, volume);
    return !owner || g_str_equal(owner, guest->id);
}

static gboolean plan_replica(const GuestContext *guest, GuestDeleteParams params,
                             Replica replica, const json_t *disks, json_t *plan, GError **error)
{
    gboolean is_last = FALSE, stays = FALSE;
    WIRE_EACH (disk_of, disk, disks) {
        if (!replica.suspended && !may_be_lost(guest, disk))
            continue;

        is_last = TRUE;
        stays |= !is_to_be_deleted(guest, params, disk);
    }
    if (!is_last)
        return TRUE;

    g_autofree char *why =
        g_strdup_printf("its replica on %s, which may be the only copy", replica.node);
    WIRE_EACH (disk_of, disk, disks) {
        g_autofree char *volume = g_strconcat(disk.storage, ":", disk.volume, NULL);
        json_array_append_new(
            json_object_get(plan, stays ? "kept" : "files"),
            json_pack("{s:s,s:s,s:s}", "path", volume, "node", replica.node, "why", why));

        const VolumeAssignParams record = {
            .volume = volume, .owner = guest->id, .replica = replica.node};
        if (stays)
            json_array_append_new(json_object_get(plan, "last_copies"),
                                  volume_assign_params_json(&record));
    }
    return TRUE;
}

gboolean guest_last_copies_plan(const GuestContext *guest, const json_t *params, json_t *plan,
                                GError **error)
{
    const AddedParams added = added_params(params);
    if (!added.replicas)
        return TRUE;

    const GuestDeleteParams asked = guest_delete_params(params);
    g_autoptr(json_t) replicated = read_replicated_disks(guest->id);
    const json_t *disks = replicated ? replicated : added.replica_disks;

    json_object_set_new(plan, "last_copies", json_array());
    WIRE_EACH (replica_of, replica, added.replicas)
        if (!plan_replica(guest, asked, replica, disks, plan, error))
            return FALSE;
    return TRUE;
}

gboolean guest_last_copies_keep(const TaskRequest *request, const json_t *plan, const Job *job,
                                GError **error)
{
    WIRE_EACH (volume_assign_params, copy, json_object_get(plan, "last_copies")) {
        g_autoptr(json_t) answer =
            task_call_agent(request, "volume.assign", json_incref(copy.json), error);
        if (!answer)
            return wire_fail_prefix(
                error, "%s was not deleted, because its replica on %s cannot be protected: ",
                request->name, copy.replica);

        job_warn(job,
                 "%s stays on %s, as it may be the only copy: attach it to a guest there, or "
                 "delete it with 'gantry volume delete'",
                 copy.volume, copy.replica);
    }
    return TRUE;
}
