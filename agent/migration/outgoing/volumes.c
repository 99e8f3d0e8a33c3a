#include "agent/guest/disks/unused.h"
#include "agent/migration/outgoing/outgoing.h"
#include "agent/migration/outgoing/private.h"
#include "agent/migration/volume.h"
#include "agent/storage/owner.h"
#include "backend/guest/migration/replicator.h"
#include "backend/storage/clone.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

static VolumeHandle *get_volume_handle_by_index(const Outgoing *outgoing, guint index)
{
    return &g_array_index(outgoing->handles, VolumeHandle, index);
}

/* ---- finding the volumes ---- */

static gboolean describe_volume(const VolumeHandle *volume, MigrationDisk *disk, GError **error)
{
    gboolean file = volume->address.kind == STORAGE_AT_FILE;
    if (!volume->adhoc) {
        disk->storage = g_strdup(volume->storage.name);
        disk->volume = g_strdup(volume->volume);
    }
    if (volume->address.format == STORAGE_TREE)
        disk->limit = volume->size;
    if (!file && volume->adhoc)
        return TRUE;
    GPtrArray *snapshots = storage_list_user_snapshots(volume, error);
    if (!snapshots)
        return FALSE;
    g_ptr_array_extend_and_steal(disk->snapshots, snapshots);
    if (file)
        return TRUE;

    /* Only its storage knows these of a block device. */
    disk->allocation = volume->used;
    disk->size = disk->size ? disk->size : volume->size;
    return TRUE;
}

static void remove_snapshot_from_offer(const Outgoing *outgoing, const char *name)
{
    const char *prefix = guest_replicator_for_kind(outgoing->driver->kind)->snapshot_prefix;
    g_autofree char *on_volume = g_strconcat(prefix, name, NULL);
    PTR_EACH (const MigrationDisk, disk, outgoing->offer->disks) {
        guint index;
        if (g_ptr_array_find_with_equal_func(disk->snapshots, on_volume, g_str_equal, &index))
            g_ptr_array_remove_index(disk->snapshots, index);
    }

    /* A container's offer has records, and a VM's only names. */
    JSON_EACH (record, outgoing->offer->snapshots)
        if (g_strcmp0(wire_get_string(record, "name", json_string_value(record)), name) == 0) {
            json_array_remove(outgoing->offer->snapshots, EACH_INDEX(record));
            return;
        }
}

/* The storage is not queried for a disk that cannot be copied anyway or does not exist. */
gboolean outgoing_migration_open_volumes(Outgoing *outgoing, GError **error)
{
    const MigrationOffer *offer = outgoing->offer;
    g_array_set_size(outgoing->handles, offer->disks->len);
    PTR_EACH (MigrationDisk, disk, offer->disks) {
        VolumeHandle *volume = get_volume_handle_by_index(outgoing, EACH_INDEX(disk));
        if (!offer->with_disks || disk->readonly || migration_disk_is_state_file(disk))
            volume_handle_init_unmanaged(&disk->address, volume);
        else if (!volume_handle_find_and_mount(outgoing->settings->storages, &disk->address,
                                               volume, error) ||
                 !describe_volume(volume, disk, error))
            return FALSE;
    }

    WIRE_EACH (snapshot_item, ignored,
               check_options(outgoing->request->params).ignored_snapshots)
        remove_snapshot_from_offer(outgoing, ignored.name);
    return TRUE;
}

/* ---- sending ---- */

/* A linked clone is sent without its snapshots, so it arrives as a flat image. */
static StorageSendOptions build_send_options(const Outgoing *outgoing,
                                             const MigrationDisk *disk,
                                             const MigrationDestination *to)
{
    return (StorageSendOptions){
        .kind = to->kind,
        .format = to->address.format,
        .history = !disk->linked,
        .in_use = migration_disk_is_live_mirrored(outgoing->offer, outgoing->verdict, disk)};
}

gboolean outgoing_can_mirror_with_snapshots(const VolumeHandle *volume)
{
    return volume->driver->snapshot_locate != NULL;
}

static void check_volume_can_be_sent(const Outgoing *outgoing, const MigrationDisk *disk,
                                     const VolumeHandle *volume, const MigrationDestination *to)
{
    MigrationVerdict *verdict = outgoing->verdict;
    const StorageSendOptions options = build_send_options(outgoing, disk, to);
    g_autoptr(GError) failure = NULL;
    guint count = disk->snapshots->len;

    if (outgoing->offer->with_disks && volume->adhoc && disk->address.kind != STORAGE_AT_FILE)
        migration_add_obstacle(verdict, "move it into a storage with 'gantry guest disk-move'",
                               "disk %s (%s) is a device of this node that is in no storage",
                               disk->target, disk->path);
    else if (count && options.in_use && !outgoing_can_mirror_with_snapshots(volume))
        migration_add_obstacle(
            verdict,
            "migrate it with --restart or while it is shut down, or delete the snapshots",
            "disk %s has %u snapshot%s, which a live migration would lose", disk->target, count,
            count == 1 ? "" : "s");
    else if (count && disk->linked)
        migration_add_obstacle(verdict, "delete the snapshots first",
                               "disk %s is a linked clone, whose snapshots a copy would lose",
                               disk->target);
    else if (count && to->kind && to->format &&
             !storage_check_can_send(volume, &options, &failure))
        migration_add_obstacle(verdict,
                               "choose another storage with --storage, or delete the snapshots",
                               "%s", failure->message);
}

static void check_stays_encrypted(const Outgoing *outgoing, const MigrationDisk *disk,
                                  const VolumeHandle *volume, const MigrationDestination *to)
{
    if (!to->plain || !storage_is_encrypted(volume->driver, &volume->storage, volume->volume))
        return;

    g_autoptr(GError) refusal = NULL;
    if (job_check_consent(outgoing->job, WIRE_REASON_PLAIN_STORAGE, &refusal,
                          "disk %s is encrypted, but its copy on %s would be plain",
                          disk->target, outgoing->route.node))
        return;

    json_t *obstacle = migration_add_obstacle(outgoing->verdict,
                                              "or choose an encrypted storage with --storage",
                                              "%s", refusal->message);
    wire_set_string(obstacle, "reason", wire_reason_name(WIRE_REASON_PLAIN_STORAGE));
}

void outgoing_migration_check_volumes(const Outgoing *outgoing)
{
    PTR_EACH (const MigrationDisk, disk, outgoing->offer->disks) {
        const MigrationDestination *to =
            migration_verdict_find_disk_to_copy(outgoing->verdict, disk->target);
        if (to) {
            const VolumeHandle *volume = get_volume_handle_by_index(outgoing, EACH_INDEX(disk));
            check_volume_can_be_sent(outgoing, disk, volume, to);
            check_stays_encrypted(outgoing, disk, volume, to);
            continue;
        }

        if (outgoing->offer->storage && disk->storage &&
            !g_str_equal(disk->storage, outgoing->offer->storage))
            job_warn(outgoing->job,
                     "disk %s stays in the storage %s, which both nodes share: move it to %s "
                     "with 'gantry guest disk-move'",
                     disk->target, disk->storage, outgoing->offer->storage);
    }
}

gboolean outgoing_send_volume(Outgoing *outgoing, guint index, StorageChannel *channel,
                              GError **error)
{
    const MigrationDisk *disk = outgoing->offer->disks->pdata[index];
    const StorageSendOptions options = build_send_options(
        outgoing, disk, migration_verdict_find_disk_to_copy(outgoing->verdict, disk->target));
    return storage_send_volume(get_volume_handle_by_index(outgoing, index), &options, channel,
                               error);
}

/* ---- keeping and releasing volumes ---- */

void outgoing_migration_record_volumes(Outgoing *outgoing)
{
    const MigrationOffer *offer = outgoing->offer;
    json_array_clear(outgoing->volumes);
    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        if (!migration_verdict_find_disk_to_copy(outgoing->verdict, disk->target) ||
            migration_disk_is_in_guest_dir(offer, disk))
            continue;

        const GPtrArray *snapshots =
            disk->address.format == STORAGE_TREE ? disk->snapshots : NULL;
        const JournalVolume entry = {
            disk->path, disk->storage,
            get_volume_handle_by_index(outgoing, EACH_INDEX(disk))->volume};
        json_array_append_new(outgoing->volumes,
                              journal_entry_for_volume(entry, snapshots, TRUE));
    }
}

void outgoing_delete_temp_snapshots(const Outgoing *outgoing)
{
    WIRE_EACH (journal_volume, entry, outgoing->volumes) {
        g_auto(VolumeHandle) volume = {0};
        g_autoptr(GError) error = NULL;
        if (!entry.storage || !entry.volume)
            continue;

        if (!volume_handle_open(outgoing->settings->storages, entry.storage, entry.volume,
                                &volume, &error)) {
            if (wire_error_code(error) != WIRE_ERROR_NOT_FOUND)
                job_warn(outgoing->job,
                         "%s may keep the snapshot " STORAGE_SEND_SNAPSHOT ": %s", entry.path,
                         error->message);
            continue;
        }

        if (volume.driver->stream &&
            !volume.driver->snapshot_delete(&volume, STORAGE_SEND_SNAPSHOT, &error))
            job_warn(outgoing->job, "%s keeps the snapshot " STORAGE_SEND_SNAPSHOT ": %s",
                     entry.path, error->message);
    }
}

static gboolean migration_includes_volume(const MigrationOffer *offer, const char *volume)
{
    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        g_autofree char *name =
            g_strconcat(disk->storage ? disk->storage : "", ":", disk->volume, NULL);
        if (g_str_equal(name, volume))
            return TRUE;
    }
    return FALSE;
}

/* Returns a new catalog without the shared storages. */
static json_t *local_storages(const json_t *catalog)
{
    json_t *local = json_object();
    JSON_MEMBERS (name, document, catalog) {
        StorageConfig storage;
        const StorageDriver *driver =
            storage_config_find_even_if_down(catalog, name, &storage, NULL);
        if (driver && !storage_config_is_shared(driver, &storage))
            json_object_set(local, name, document);
    }
    return local;
}

void outgoing_migration_warn_unused_disks(const Outgoing *outgoing)
{
    g_autoptr(json_t) local = local_storages(outgoing->settings->storages);
    const GuestContext guest = {outgoing->driver, outgoing->settings, local,
                                outgoing->request->object, outgoing->request->native};
    g_autoptr(json_t) disks = guest_disks_list_attached(&guest, NULL);
    g_autoptr(json_t) unused = disks ? guest_unused_list_volumes(&guest, disks) : NULL;

    JSON_EACH (disk, unused) {
        const char *volume = wire_get_string(disk, "volume", "");
        if (migration_includes_volume(outgoing->offer, volume))
            continue;

        (void)guest_volume_assign_owner(outgoing->request, volume, NULL, outgoing->job);
        job_warn(outgoing->job, "%s is not migrated: %s stays on %s",
                 wire_get_string(disk, "disk", "an unused volume"), volume,
                 outgoing->route.local_node);
    }
}

/* why: the reason why their users are unknown; NULL if nobody has asked yet. */
static json_t *keep_all_paths(const GPtrArray *paths, const char *why)
{
    json_t *kept = json_array();
    PTR_EACH (const char, path, paths) {
        const MigrationKept file = {.path = path, .why = why, .unchecked = why != NULL};
        json_array_append_new(kept, migration_kept_json(&file));
    }
    return kept;
}

json_t *outgoing_find_kept_paths(const GuestSettings *settings, const GuestRefsQuery *query)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) users = guest_refs_query_who_uses_paths(settings, query, &error);
    if (!users)
        return keep_all_paths(query->paths, error->message);

    json_t *kept = json_array();
    PTR_EACH (const char, whom, users) {
        if (!whom)
            continue;

        g_autofree char *why = g_strdup_printf("it is also used by %s", whom);
        const MigrationKept file = {.path = query->paths->pdata[EACH_INDEX(whom)], .why = why};
        json_array_append_new(kept, migration_kept_json(&file));
    }
    return kept;
}

json_t *outgoing_migration_list_kept_volumes(const Outgoing *outgoing)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    WIRE_EACH (journal_volume, volume, outgoing->volumes)
        g_ptr_array_add(paths, g_strdup(WIRE_OR(volume, path, "")));
    if (outgoing->driver->mover->remove_undefined)
        g_ptr_array_add(paths, g_strdup(outgoing->request->native));

    if (check_options(outgoing->request->params).defers_kept)
        return keep_all_paths(paths, NULL);

    const GuestRefsQuery query = {.paths = paths,
                                  .kind = outgoing->driver->kind,
                                  .native = outgoing->request->native,
                                  .beside = outgoing->route.node};
    return outgoing_find_kept_paths(outgoing->settings, &query);
}

static void report_leftover(const Outgoing *outgoing, const char *path, const char *why)
{
    job_fall_short(outgoing->job, "the guest is on %s, but its old %s stays on %s: %s",
                   outgoing->route.node, path, outgoing->route.local_node, why);
}

/* Deletes a migrated volume on the source; if volume is NULL, the guest's directory at path. */
static void release_volume(const Outgoing *outgoing, const json_t *kept, const char *path,
                           const JournalVolume *volume)
{
    g_autoptr(GError) error = NULL;
    const MigrationKept one = migration_kept(wire_array_find(kept, "path", path));
    if (one.path) {
        if (one.unchecked)
            report_leftover(outgoing, path, one.why);
        else
            job_log(outgoing->job, "%s stays on this node: %s", path, one.why);

        g_autofree char *name = volume && volume->storage
                                    ? g_strconcat(volume->storage, ":", volume->volume, NULL)
                                    : NULL;
        if (volume_is_owned_by(outgoing->settings->storages, name, outgoing->request->object))
            (void)guest_volume_assign_owner(outgoing->request, name, NULL, outgoing->job);
        return;
    }

    gboolean removed;
    if (volume)
        removed = delete_journaled_volume(outgoing->settings->storages, *volume, &error);
    else
        removed = outgoing->driver->mover->remove_undefined(path, &error);

    if (removed)
        job_log(outgoing->job, "removed %s, which is on %s now", path, outgoing->route.node);
    else
        report_leftover(outgoing, path, error->message);
    if (!error && volume && volume->storage)
        guest_volume_clear_owner(outgoing->request, volume->storage, volume->volume);
}

json_t *outgoing_delete_source_volumes(const Outgoing *outgoing)
{
    json_t *kept = outgoing_migration_list_kept_volumes(outgoing);
    WIRE_EACH (journal_volume, volume, outgoing->volumes)
        release_volume(outgoing, kept, WIRE_OR(volume, path, ""), &volume);
    if (outgoing->driver->mover->remove_undefined)
        release_volume(outgoing, kept, outgoing->request->native, NULL);
    return kept;
}
