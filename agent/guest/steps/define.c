#include "agent/guest/steps/define.h"

#include "agent/guest/inventory/guests.h"
#include "backend/guest/migration/replicator.h"

/* Parameters that the task's check() adds. */
#define ADDED(X) X(STRING, definition) X(STRING, snapshots)
WIRE_STRUCT(Added, added, ADDED)

gboolean guest_define_from_task_params(const TaskRequest *request,
                                       const GuestSettings *settings, gboolean autostart,
                                       GError **error)
{
    const Added stored = added(request->params);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    const GuestReplicator *replicator = guest_replicator_for_kind(driver->kind);
    const char *native = request->native;
    g_autoptr(json_t) records = stored.snapshots ? json_loads(stored.snapshots, 0, NULL) : NULL;

    GuestPresence here = {0};
    if (!driver->mover->probe_presence(settings, native, &here, error))
        return FALSE;

    /* Write the snapshot records before defining the guest. Otherwise its empty snapshot list
     * would replace the store's copy. */
    const gboolean writes_records = !here.defined && replicator->write_snapshot_records;
    const gboolean creates_directory =
        writes_records && records && !g_file_test(native, G_FILE_TEST_IS_DIR);
    if (creates_directory && !driver->mover->create_directory(native, error))
        return FALSE;
    if ((!writes_records || replicator->write_snapshot_records(native, records, error)) &&
        driver->mover->define(settings, native, WIRE_OR(stored, definition, ""), autostart,
                              error))
        return TRUE;

    if (creates_directory)
        (void)driver->mover->remove_undefined(native, NULL);
    return FALSE;
}

void guest_task_add_snapshots_param(TaskStart *start)
{
    g_autofree char *records = guest_table_get_snapshot_records(
        start->agent->guests, guest_number_in_id(start->object));
    if (records)
        json_object_update_new(start->params, added_json(&(Added){.snapshots = records}));
}
