#include "backend/guest/host_lvm.h"

#include "backend/base/io.h"
#include "backend/guest/host_devices.h"
#include "backend/storage/drivers/lvm_tool.h"
#include "backend/wire/message.h"

#define STORAGE_GROUPS "/var/lib/gantry/storage-groups.json"

static gboolean is_writable_passthrough_disk(const GuestDiskSpec *disk)
{
    return disk->passthrough && !disk->readonly && disk->source;
}

static gboolean has_disk_in_use(const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *source = g_strdup(disk->source);
        if (is_writable_passthrough_disk(disk) &&
            !host_device_check_assignable("", &(HostDevice){"disk", source, NULL}, NULL, NULL))
            return TRUE;
    }
    return FALSE;
}

static gboolean is_writable_passthrough_of_guest(const GuestSpec *spec, const char *device)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_writable_passthrough_disk(disk) &&
            host_devices_conflict("", "disk", device, disk->source))
            return TRUE;
    return FALSE;
}

/* Returns whether a volume group lies entirely on the guest's disks. members: the rows of pvs.
 * Groups are compared by UUID, since a guest's may have the same name as another. */
static gboolean owns_volume_group(const GuestSpec *spec, const json_t *members,
                                  const char *uuid)
{
    gboolean found = FALSE;
    JSON_EACH (row, members) {
        if (!g_str_equal(lvm_row_text(row, "vg_uuid"), uuid))
            continue;
        if (!is_writable_passthrough_of_guest(spec, lvm_row_text(row, "pv_name")))
            return FALSE;
        found = TRUE;
    }
    return found;
}

/* Returns a new object whose keys are the names of the groups. */
static json_t *list_storage_volume_groups(const json_t *storages)
{
    json_t *groups = json_object();
    JSON_MEMBERS (name, storage, storages) {
        const char *group =
            wire_get_string(json_object_get(storage, "parameters"), "group", NULL);
        if (group)
            wire_set_boolean(groups, group, TRUE);
    }
    return groups;
}

void host_lvm_record_storage_vgs(const json_t *storages)
{
    g_autoptr(json_t) groups = list_storage_volume_groups(storages);
    g_autoptr(json_t) recorded = json_load_file(STORAGE_GROUPS, 0, NULL);
    if (recorded ? json_equal(groups, recorded) : json_object_size(groups) == 0)
        return;

    g_autofree char *text = json_dumps(groups, 0);
    if (text)
        (void)io_replace_path(STORAGE_GROUPS, text, -1, 0644, NULL);
}

void host_lvm_deactivate_guest_vgs(const GuestSpec *spec, const json_t *storages,
                                   const Job *job)
{
    if (spec->kind != GUEST_KIND_VM || !has_disk_in_use(spec))
        return;

    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) parameters = json_object();
    const StorageConfig storage = {.name = "LVM", .parameters = parameters};
    g_autoptr(json_t) members = lvm_report(&storage, "pvs", "pv_name,vg_uuid", NULL, &error);
    g_autoptr(json_t) groups = NULL;
    if (members)
        groups = lvm_report(&storage, "vgs", "vg_name,vg_uuid", NULL, &error);

    g_autoptr(json_t) kept = storages ? list_storage_volume_groups(storages)
                                      : json_load_file(STORAGE_GROUPS, 0, NULL);
    JSON_EACH (group, groups) {
        const char *name = lvm_row_text(group, "vg_name"),
                   *uuid = lvm_row_text(group, "vg_uuid");
        g_autofree char *selection = g_strconcat("vg_uuid=", uuid, NULL);
        if (!error && owns_volume_group(spec, members, uuid) && !json_object_get(kept, name) &&
            LVM_CHANGE(&storage, &error, "vgchange", "--activate", "n", "--select", selection))
            job_log(job, "deactivated the guest's volume group %s on this node", name);
    }

    if (error)
        job_log(job, "cannot release the disks from the node's LVM: %s", error->message);
}
