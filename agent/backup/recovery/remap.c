#include "agent/backup/recovery/remap.h"

#include "agent/guest/inventory/facts.h"
#include "backend/guest/spec/renames.h"
#include "backend/wire/params/backup.h"

const char *backup_remap_storage(WireStrings renames, const json_t *facts,
                                 const GuestDiskSpec *disk)
{
    const char *old = disk->storage;
    if (facts && disk->source)
        old = wire_get_string(json_object_get(facts, GUEST_FACT_STORAGES), disk->source, NULL);

    const char *name = renames_find(renames, disk->name);
    if (!name)
        name = renames_find(renames, old);
    return name ? name : old;
}

gboolean backup_remap_bridges(WireStrings renames, GuestSpec *spec, const GuestSpec *present,
                              GError **error)
{
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        if (present && guest_spec_find_old_nic(present, spec, nic))
            continue;
        if (!renames_apply_to_nic(renames, spec, nic, error))
            return FALSE;
    }
    return TRUE;
}

gboolean backup_remap_apply(const json_t *json, const GuestTransition *parts, GError **error)
{
    const BackupRestoreParams params = backup_restore_params(json);
    if (!renames_check(params.storages, FALSE, "storages", error))
        return FALSE;
    if (!renames_check(params.bridges, TRUE, "bridges", error))
        return FALSE;

    return backup_remap_bridges(params.bridges, parts->spec, parts->present, error);
}
