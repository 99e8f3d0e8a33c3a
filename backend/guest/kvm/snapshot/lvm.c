#include "backend/guest/kvm/snapshot/lvm.h"

#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec/discard.h"
#include "backend/ha/keeper_client.h"
#include "backend/storage/device.h"
#include "backend/storage/drivers/lvm_image.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

static void warn_not_fitted(const KvmAction *action, const char *disk, const GError *failure)
{
    job_warn(action->job, "the volume of the disk %s keeps its size: %s", disk,
             failure->message);
}

/* ---- starting and resuming ---- */

static gboolean open_image(const KvmAction *action, const xmlNode *disk, VolumeHandle *volume,
                           GError **error)
{
    const char *path = kvm_xml_attribute_at(disk, "source", "dev");
    const VolumeLocator address = {STORAGE_AT_BLOCK, (char *)(gintptr)path, NULL,
                                   STORAGE_QCOW2};
    return volume_handle_from_locator(action->settings->storages, &address, volume, error);
}

static gboolean is_written_image(const xmlNode *disk)
{
    return kvm_disk_is_lvm_image(disk) && !kvm_xml_child(disk, "readonly");
}

static gboolean prepare_disk(const KvmAction *action, const xmlNode *disk, GError **error)
{
    const char *name = kvm_xml_attribute_at(disk, "target", "dev");
    g_auto(VolumeHandle) volume = {0};
    if (!open_image(action, disk, &volume, error))
        return FALSE;
    if (!lvm_is_image(&volume))
        return TRUE;

    /* libvirt's hook would ask only after the repair has written. */
    if (!keeper_check_guest_may_start(action->native, error))
        return FALSE;
    if (!lvm_image_repair(&volume, action->job, error))
        return wire_fail_prefix(error, "its disk %s can't be checked and repaired: ", name);

    g_autoptr(GError) failure = NULL;
    if (!lvm_image_fit(&volume, &failure))
        warn_not_fitted(action, name, failure);
    return TRUE;
}

gboolean kvm_lvm_prepare_start(const KvmAction *action, GError **error)
{
    g_autoptr(KvmXml) xml =
        kvm_domain_settings_xml(action->domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;

    XML_EACH (disk, kvm_xml_root(xml), "devices/disk") {
        if (!is_written_image(disk))
            continue;
        if (!prepare_disk(action, disk, error))
            return FALSE;
        lvm_image_note_prepared(kvm_xml_attribute_at(disk, "source", "dev"));
    }
    return TRUE;
}

static gboolean extend_disk(const KvmAction *action, const xmlNode *disk, GError **error)
{
    /* The target's mapping of the volume would keep the old size. */
    virDomainJobInfo job = {0};
    if (virDomainGetJobInfo(action->domain, &job) == 0 && job.type != VIR_DOMAIN_JOB_NONE)
        return wire_fail(error, WIRE_ERROR_BUSY, "the VM is being migrated or saved");

    g_auto(VolumeHandle) volume = {0};
    if (!open_image(action, disk, &volume, error))
        return FALSE;
    if (!lvm_is_image(&volume))
        return TRUE;

    return lvm_image_extend(&volume, error);
}

void kvm_lvm_prepare_resume(const KvmAction *action)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(action->domain, 0, NULL);
    XML_EACH (disk, kvm_xml_root(live), "devices/disk") {
        g_autoptr(GError) failure = NULL;
        if (is_written_image(disk) && !extend_disk(action, disk, &failure))
            warn_not_fitted(action, kvm_xml_attribute_at(disk, "target", "dev"), failure);
    }
}

/* ---- snapshots ---- */

static GPtrArray *list_images(const GPtrArray *disks)
{
    GPtrArray *volumes = g_ptr_array_new();
    PTR_EACH (KvmSnapshotDisk, disk, disks)
        if (lvm_is_image(&disk->volume))
            g_ptr_array_add(volumes, &disk->volume);
    return volumes;
}

gboolean kvm_lvm_reserve(const GPtrArray *disks, const char *rollback, const Job *job,
                         GError **error)
{
    g_autoptr(GPtrArray) volumes = list_images(disks);
    if (job_is_dry_run(job))
        return lvm_images_check_room(volumes, rollback, error);
    return lvm_images_reserve(volumes, rollback, error);
}

gboolean kvm_lvm_check_rollback(const GPtrArray *disks, const char *tag, GError **error)
{
    g_autoptr(GPtrArray) volumes = list_images(disks);
    return lvm_images_check_room(volumes, tag, error);
}

gboolean kvm_lvm_confirm(const GPtrArray *disks, GError **error)
{
    PTR_EACH (const KvmSnapshotDisk, disk, disks) {
        if (!disk->alias || !lvm_is_image(&disk->volume))
            continue;
        if (!lvm_image_extend(&disk->volume, error))
            return FALSE;
    }
    return TRUE;
}

gboolean kvm_lvm_may_be_open_elsewhere(const GPtrArray *disks)
{
    PTR_EACH (const KvmSnapshotDisk, disk, disks)
        if (!disk->alias && lvm_is_image(&disk->volume) &&
            storage_device_is_shared(disk->volume.address.path))
            return TRUE;
    return FALSE;
}

/* ---- the options of an open image ---- */

/* Returns the name (g_free) of the node below the image's, which only the statistics show. */
static char *find_device_node(KvmDomain *domain, const char *image, GError **error)
{
    g_autoptr(json_t) nodes = kvm_monitor_call(
        domain, "query-blockstats", json_pack("{s:b}", "query-nodes", TRUE), -1, error);
    if (!nodes)
        return NULL;

    const json_t *below = json_object_get(wire_array_find(nodes, "node-name", image), "parent");
    const char *name = wire_get_string(below, "node-name", NULL);
    if (!name)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "QEMU shows no device below %s",
                              image);
    return g_strdup(name);
}

/* Turns off the guest's discards, and those of a snapshot's deletion, for which libvirt has no
 * setting. QEMU resets each option that is left out. */
static gboolean reopen_without_discard(KvmDomain *domain, const char *alias, GError **error)
{
    g_autoptr(json_t) drives = kvm_monitor_call(domain, "query-block", NULL, -1, error);
    if (!drives)
        return FALSE;

    const json_t *image = kvm_monitor_find_drive(drives, alias).inserted;
    const char *name = wire_get_string(image, "node-name", "");
    g_autofree char *device = find_device_node(domain, name, error);
    if (!device)
        return FALSE;

    const json_t *cache = json_object_get(image, "cache");
    const char *zeroes = wire_get_string(image, "detect_zeroes", "off");
    if (g_str_equal(zeroes, "unmap"))
        zeroes = "on";

    json_t *options =
        json_pack("{s:s,s:s,s:s,s:n,s:s,s:s,s:b,s:{s:b,s:b}}", "driver", "qcow2", "node-name",
                  name, "file", device, "backing", "discard", "ignore", "detect-zeroes", zeroes,
                  "pass-discard-snapshot", FALSE, "cache", "direct",
                  wire_get_boolean(cache, "direct", FALSE), "no-flush",
                  wire_get_boolean(cache, "no-flush", FALSE));

    return kvm_monitor_run(domain, "blockdev-reopen", json_pack("{s:[o]}", "options", options),
                           error);
}

gboolean kvm_lvm_stop_discard(KvmDomain *domain, const char *target, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(domain, 0, error);
    if (!live)
        return FALSE;

    xmlNode *disk = kvm_disk_find(live, target);
    if (!kvm_discard_is_exposed(disk))
        return TRUE;
    if (!reopen_without_discard(domain, kvm_disk_alias(live, target), error))
        return FALSE;

    /* libvirt adds the namespace. */
    kvm_discard_withhold(disk);
    g_autoptr(KvmXml) list = kvm_xml_parse_with_any_root("<discard/>");
    XML_EACH (entry, kvm_discard_find_list(kvm_xml_root(live)), "disk")
        (void)kvm_edit_add_element(kvm_xml_root(list), "disk", "dev",
                                   kvm_xml_attribute(entry, "dev"), NULL);

    g_autofree char *text = kvm_edit_print_element(kvm_xml_root(list));
    if (virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, text, "gantry",
                             KVM_DISCARD_URI, VIR_DOMAIN_AFFECT_LIVE) < 0)
        return kvm_domain_fail(error, domain, "cannot change the metadata of ", "");
    return TRUE;
}

/* ---- deleting ---- */

void kvm_lvm_prepare_deletion(const KvmAction *action, const KvmSnapshotDisk *disk)
{
    if (!lvm_is_image(&disk->volume))
        return;

    /* A deletion needs only the reserve, and must work in a full group or without quorum. */
    (void)lvm_image_extend(&disk->volume, NULL);

    /* QEMU would send the SAN one discard for each freed range, while the disk stands still. */
    g_autoptr(GError) failure = NULL;
    if (!reopen_without_discard(action->domain, disk->alias, &failure))
        job_warn(action->job, "the disk %s may stall during the deletion: %s", disk->target,
                 failure->message);
}

void kvm_lvm_finish_deletion(const KvmAction *action, const KvmSnapshotDisk *disk)
{
    if (!lvm_is_image(&disk->volume))
        return;

    /* The definitions only say what QEMU should do. */
    g_autoptr(GError) failure = NULL;
    if (!reopen_without_discard(action->domain, disk->alias, &failure)) {
        warn_not_fitted(action, disk->target, failure);
        return;
    }

    if (!lvm_image_fit(&disk->volume, &failure))
        warn_not_fitted(action, disk->target, failure);
}
