#include "agent/backup/live/begin.h"

#include "agent/guest/inventory/settings.h"
#include "agent/guest/rules/admission.h"
#include "backend/base/error.h"
#include "backend/formats/backup.h"
#include "backend/guest/backup/live.h"
#include "backend/ha/gate_files.h"
#include "backend/wire/params/backup.h"

#define JOURNAL_KEY "live"

static gboolean check_source(const BackupStore *store, const RestoreSource *source,
                             GError **error)
{
    const GuestDriver *driver = guest_driver_of(source->spec->kind);

    if (!driver->saver->restorer->live)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "live",
            "a %s cannot be restored live, because its backup has files, "
            "not a disk that can be read on demand: restore it without --live",
            driver->noun);
    if (!store->ops->open_reader)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "live",
                               "%s is an archive, which can only be read from start to end: "
                               "restore it without --live",
                               source->name);
    return TRUE;
}

/* A failover would start the VM on a node that lacks its writes and its export. */
static gboolean check_replaced_guest(const TaskRequest *request, GError **error)
{
    if (ha_guest_list_has(request->native))
        return wire_fail_field(error, WIRE_ERROR_STATE, "live",
                               "%s is under high availability, but cannot fail over during a "
                               "live restore: take it out with 'gantry ha remove' until then",
                               request->name);
    if (guest_has_replication_claim_file(request->object))
        return wire_fail_field(error, WIRE_ERROR_STATE, "live",
                               "%s is replicated, which cannot go on during a live restore: "
                               "end that with 'gantry replica rm', or restore without --live",
                               request->name);
    return TRUE;
}

json_t *live_restore_prepare(const TaskRequest *request, const BackupStore *store,
                             const RestoreSource *source, json_t *journal, GError **error)
{
    const BackupRestoreParams params = backup_restore_params(request->params);

    if (!check_source(store, source, error))
        return NULL;
    if (params.over && !check_replaced_guest(request, error))
        return NULL;
    if (params.replace_disks)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "replace_disks",
                                    "a live restore keeps the old disks, since the backup has "
                                    "not been read when the VM starts: delete them afterwards");

    json_t *record = live_record_json(&(LiveRecord){
        .backup = params.backup,
        .storage = params.storage,
        .files = backup_manifest(backup_source_get_reader(source)->manifest).files,
        .bandwidth = params.bandwidth,
        .salvage = params.salvage});
    json_t *disks = json_array();
    (void)json_object_set_new(record, "disks", disks);
    (void)json_object_set_new(journal, JOURNAL_KEY, record);
    return disks;
}

gboolean live_restore_commit(const TaskRequest *request, const json_t *journal, GError **error)
{
    const json_t *record = json_object_get(journal, JOURNAL_KEY);

    if (json_array_size(live_record(record).disks) == 0)
        return TRUE;
    if (live_record_exists(request->native))
        return TRUE;
    return live_record_write(request->native, record, error);
}

gboolean live_restore_recover(const TaskRequest *request, const json_t *journal,
                              gboolean *continues, GError **error)
{
    const json_t *disks = live_record(json_object_get(journal, JOURNAL_KEY)).disks;
    if (json_array_size(disks) == 0)
        return TRUE;

    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    g_autoptr(GError) failure = NULL;
    g_autoptr(GuestSpec) spec = driver->get_spec(&settings, request->native, TRUE, &failure);
    if (!spec && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    WIRE_EACH (live_record_disk, disk, disks) {
        if (!live_restore_uses_overlay(spec, &disk))
            continue;

        *continues = TRUE;
        return live_restore_commit(request, journal, error);
    }

    WIRE_EACH (live_record_disk, disk, disks)
        if (!live_restore_delete_overlay(&disk, error))
            return FALSE;
    return TRUE;
}
