#include "agent/backup/recovery/untrusted.h"

#include "agent/guest/rules/tenant.h"
#include "agent/store/sites.h"
#include "backend/base/error.h"
#include "backend/guest/backup/backup.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/wire/params/backup.h"

#include <string.h>

gint64 backup_get_signed_generation(const RestoreSource *source, const char *uuid)
{
    const SiteMark mark = site_mark_of(source->facts);
    if (!g_str_equal(mark.uuid, uuid))
        return 0;
    return source->is_signed ? mark.generation : 0;
}

/* Finds a disk that is a file or device of the node, not a volume of the guest. A restore does
 * not replace it, so the guest would get whatever is at that path here. */
static const GuestDiskSpec *find_host_disk(const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->source && !disk->own && (!disk->cdrom || !disk->name))
            return disk;
    return NULL;
}

char *backup_untrusted_find_privilege(const GuestSpec *spec)
{
    const GuestRestorer *restorer = guest_driver_of(spec->kind)->saver->restorer;
    g_autofree char *setting = restorer->find_privilege(spec->definition);
    if (setting)
        return g_strdup_printf("the setting '%.200s'", setting);

    const GuestDiskSpec *disk = find_host_disk(spec);
    if (disk)
        return g_strdup_printf("the node's %.200s", disk->source);

    char *privilege = guest_tenant_find_privilege(spec);
    return privilege ? privilege : restorer->find_node_resource(spec->definition);
}

gboolean backup_untrusted_is_unsafe_cdrom(const json_t *storages, const GuestDiskSpec *disk)
{
    if (!disk->cdrom || disk->own || !disk->source)
        return FALSE;
    if (!g_str_has_suffix(disk->source, ".iso") || strstr(disk->source, ".."))
        return TRUE;

    g_autofree char *volume = NULL;
    return storage_name_for_location(storages, disk->source, &volume) == NULL;
}

static void eject_unsafe_cdroms(const GuestRestore *restore, GuestSpec *spec)
{
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!backup_untrusted_is_unsafe_cdrom(restore->settings->storages, disk))
            continue;

        job_warn(restore->job, "the drive %s is empty: %s is no ISO image in a storage here",
                 disk->name, disk->source);
        guest_spec_set_disk_source(spec, disk, NULL);
    }
}

gboolean backup_untrusted_restrict_site_guest(const json_t *json, const GuestRestore *restore,
                                              GuestSpec *spec, GError **error)
{
    const BackupRestoreParams params = backup_restore_params(json);
    const RestoreSource *source = restore->source;
    if (!params.site_guest)
        return TRUE;

    if (!backup_get_signed_generation(source, params.site_guest))
        return wire_fail_field(error, WIRE_ERROR_STATE, "site_guest",
                               "%s is not a signed backup of that guest", source->name);
    if (params.trust)
        return TRUE;

    g_autofree char *privilege = backup_untrusted_find_privilege(source->spec);
    if (privilege)
        return wire_fail_field(error, WIRE_ERROR_STATE, "trust",
                               "the guest in %s would get %s, and its site is not trusted",
                               source->name, privilege);

    const GuestDiskSpec *root = guest_spec_disk(source->spec, "/");
    if (root && !guest_restore_includes_disk(restore, root))
        return wire_fail(error, WIRE_ERROR_STATE, "%s lacks the container's root",
                         source->name);

    eject_unsafe_cdroms(restore, spec);
    return TRUE;
}
