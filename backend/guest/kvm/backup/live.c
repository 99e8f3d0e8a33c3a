#include "backend/guest/kvm/backup/live.h"

#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/disk.h"
#include "backend/storage/credentials.h"
#include "backend/storage/device.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/qcow2.h"

#include <fcntl.h>
#include <unistd.h>

#define LIST_URI    "urn:gantry:live-restore:1"
#define DEFINITIONS "/etc/libvirt/qemu"

enum { POLL_US = 100000, DISKS_MAX = 256 };

static const char *const policies[] = {"error_policy", "rerror_policy"};

/* ---- definitions ---- */

static xmlNode *find_list(KvmXml *xml)
{
    return kvm_edit_find_in_namespace(kvm_xml_root(xml), "metadata/" LIVE_LIST_NAME, LIST_URI);
}

static xmlNode *find_entry(KvmXml *xml, const char *name)
{
    return kvm_edit_find_element_by_attr(find_list(xml), "disk", "", "dev", name);
}

static void remove_entry(KvmXml *xml, const LiveRecordDisk *disk)
{
    kvm_edit_remove_xml_node(find_entry(xml, disk->name));
    kvm_edit_remove_element_if_empty(find_list(xml));
}

static gboolean has_overlay(KvmXml *xml, const LiveRecordDisk *disk)
{
    const xmlNode *element = kvm_disk_find(xml, disk->name);
    return g_strcmp0(kvm_xml_attribute_at(element, "source", "file"), disk->overlay) == 0;
}

static void insert_overlay(xmlNode *element, xmlNode *list, const LiveRecordDisk *disk)
{
    g_auto(VolumeLocator) volume = live_record_get_volume(disk);
    g_autofree char *path = volume_locator_to_absolute_path(&volume);
    xmlNode *entry =
        kvm_edit_add_element(list, "disk", "dev", disk->name, "volume", path, NULL);

    xmlNode *driver = kvm_edit_ensure_element(element, "driver");
    for (size_t i = 0; i < G_N_ELEMENTS(policies); i++) {
        kvm_edit_set_attr(entry, policies[i], kvm_xml_attribute(driver, policies[i]));
        kvm_edit_set_attr(driver, policies[i], "stop");
    }

    g_auto(VolumeLocator) overlay = {
        .kind = STORAGE_AT_FILE, .path = g_strdup(disk->overlay), .format = STORAGE_QCOW2};
    kvm_disk_replace_source(element, &overlay);

    xmlNode *below = kvm_edit_add_element(element, "backingStore", "type", "network", NULL);
    (void)kvm_edit_add_element(below, "format", "type", "raw", NULL);
    xmlNode *source = kvm_edit_add_element(below, "source", "protocol", "nbd", NULL);
    (void)kvm_edit_add_element(source, "host", "transport", "unix", "socket", disk->socket,
                               NULL);
    (void)kvm_edit_add_element(below, "backingStore", NULL);
}

gboolean kvm_live_restore_lists_disk(KvmXml *xml, const char *name)
{
    return find_entry(xml, name) != NULL;
}

gboolean kvm_live_restore_chose_error_policy(const xmlNode *disk)
{
    return find_list(disk->doc) != NULL;
}

gboolean kvm_live_restore_ends_on_device(const xmlNode *disk)
{
    const char *name = kvm_xml_attribute_at(disk, "target", "dev");
    const char *volume = kvm_xml_attribute(find_entry(disk->doc, name), "volume");

    return volume && g_str_has_prefix(volume, "/dev/");
}

gboolean kvm_live_restore_insert_overlays(KvmXml *xml, const json_t *disks, GError **error)
{
    kvm_edit_remove_xml_node(find_list(xml));
    if (json_array_size(disks) == 0)
        return TRUE;

    xmlNode *metadata = kvm_edit_ensure_element(kvm_xml_root(xml), "metadata");
    xmlNode *list = kvm_edit_add_element(metadata, LIVE_LIST_NAME, NULL);
    WIRE_EACH (live_record_disk, disk, disks) {
        xmlNode *element = kvm_disk_find(xml, disk.name);
        if (!element)
            return wire_fail(error, WIRE_ERROR_INTERNAL, "the restored VM has no disk %s",
                             disk.name);

        insert_overlay(element, list, &disk);
    }

    xmlSetNs(list,
             xmlNewNs(list, (const xmlChar *)LIST_URI, (const xmlChar *)LIVE_LIST_PREFIX));
    return TRUE;
}

static gboolean define_durably(KvmDomain *domain, KvmXml *xml, GError **error)
{
    if (!kvm_define_xml(virDomainGetConnect(domain), xml, 0))
        return kvm_domain_fail(error, domain, "cannot change the disks of ", "");

    /* libvirt does not sync its rename, so a power failure could bring the overlay back. */
    (void)io_sync_path(DEFINITIONS);
    return TRUE;
}

static gboolean define_with_volume(KvmDomain *domain, const LiveRecordDisk *disk,
                                   GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    xmlNode *element = kvm_disk_find(xml, disk->name);
    const xmlNode *entry = find_entry(xml, disk->name);
    if (element) {
        g_auto(VolumeLocator) volume = live_record_get_volume(disk);
        kvm_disk_replace_source(element, &volume);
    }
    for (size_t i = 0; element && entry && i < G_N_ELEMENTS(policies); i++)
        kvm_edit_set_attr(kvm_edit_ensure_element(element, "driver"), policies[i],
                          kvm_xml_attribute(entry, policies[i]));

    remove_entry(xml, disk);
    return define_durably(domain, xml, error);
}

/* ---- pausing ---- */

static char *get_pause_marker(KvmDomain *domain)
{
    char native[VIR_UUID_STRING_BUFLEN] = "";
    (void)virDomainGetUUIDString(domain, native);
    return live_restore_run_path(native, LIVE_PAUSED);
}

static gboolean is_out_of_space(KvmDomain *domain)
{
    virDomainDiskError errors[DISKS_MAX];
    const int count = virDomainGetDiskErrors(domain, errors, DISKS_MAX, 0);

    gboolean is_full = FALSE;
    for (int i = 0; i < count; i++) {
        is_full |= errors[i].error == VIR_DOMAIN_DISK_ERROR_NO_SPACE;
        free(errors[i].disk);
    }
    return is_full;
}

static gboolean resume_after_read_error(KvmDomain *domain)
{
    int state, reason;
    if (virDomainGetState(domain, &state, &reason, 0) != 0)
        return FALSE;
    if (state != VIR_DOMAIN_PAUSED || reason != VIR_DOMAIN_PAUSED_IOERROR)
        return FALSE;
    if (is_out_of_space(domain))
        return FALSE;

    return virDomainResume(domain) == 0;
}

static gboolean resume_stalled_vm(const GuestSettings *settings, const char *native)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, NULL);
    if (!domain)
        return FALSE;
    return resume_after_read_error(domain);
}

static gboolean begin_pause(KvmDomain *domain, GError **error)
{
    GuestState state;
    if (!kvm_state_read(domain, &state, error))
        return FALSE;
    if (state != GUEST_STATE_RUNNING)
        return TRUE;

    g_autofree char *marker = get_pause_marker(domain);
    if (!io_replace_file(AT_FDCWD, marker, "", 0, 0600, FALSE))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", marker);

    if (virDomainSuspend(domain) != 0)
        return kvm_domain_fail(error, domain, "cannot pause ", "");
    return TRUE;
}

/* Also ends the pause of a task that was killed. */
static gboolean end_pause(KvmDomain *domain, GError **error)
{
    g_autofree char *marker = get_pause_marker(domain);
    if (access(marker, F_OK) != 0)
        return TRUE;

    GuestState state;
    if (!kvm_state_read(domain, &state, error))
        return FALSE;
    if (state == GUEST_STATE_PAUSED && virDomainResume(domain) != 0)
        return kvm_domain_fail(error, domain, "cannot resume ", "");

    (void)unlink(marker);
    return TRUE;
}

/* ---- merging ---- */

/* The query also waits until libvirt has finished any call of a killed task. */
static gboolean abort_mirror(KvmDomain *domain, const char *name, GError **error)
{
    virDomainBlockJobInfo info;
    if (virDomainGetBlockJobInfo(domain, name, &info, 0) != 1)
        return TRUE;

    if (virDomainBlockJobAbort(domain, name, 0) != 0)
        return kvm_fail(error, "cannot abort an earlier merge of the disk %s", name);
    return TRUE;
}

static gboolean start_mirror(KvmDomain *domain, const LiveRecordDisk *disk, GError **error)
{
    g_auto(VolumeLocator) volume = live_record_get_volume(disk);
    g_autoptr(KvmXml) scratch = kvm_xml_parse_with_any_root("<domain/>");
    xmlNode *element = kvm_edit_add_element(kvm_xml_root(scratch), "disk", NULL);
    kvm_disk_replace_source(element, &volume);
    g_autofree char *text = kvm_edit_print_element(element);

    const unsigned flags = VIR_DOMAIN_BLOCK_COPY_REUSE_EXT | VIR_DOMAIN_BLOCK_COPY_SHALLOW |
                           VIR_DOMAIN_BLOCK_COPY_SYNCHRONOUS_WRITES |
                           VIR_DOMAIN_BLOCK_COPY_TRANSIENT_JOB;
    (void)storage_sync_libvirt_secrets(virDomainGetConnect(domain), NULL);
    if (virDomainBlockCopy(domain, disk->name, text, NULL, 0, flags) != 0)
        return kvm_fail(error, "cannot merge the VM's writes into the disk %s", disk->name);
    return TRUE;
}

/* A job that has failed just vanishes, so only a mirror that is ready counts. */
static gboolean wait_for_mirror(KvmDomain *domain, const char *name, const Job *job,
                                GError **error)
{
    do {
        g_autoptr(KvmXml) live = kvm_domain_xml(domain, 0, error);
        if (!live)
            return FALSE;

        const xmlNode *mirror = kvm_xml_child(kvm_disk_find(live, name), "mirror");
        if (!mirror)
            return wire_fail(error, WIRE_ERROR_STORAGE,
                             "QEMU aborted merging the VM's writes into the disk %s: its "
                             "storage may be full or failing",
                             name);
        if (kvm_xml_has_attribute(mirror, "ready", "yes"))
            return TRUE;

        (void)resume_after_read_error(domain);
    } while (wait_sleep_cancellable(job, POLL_US, error));
    return FALSE;
}

/* Leaves the VM paused: until its saved definition has the volume too, a crash would bring the
 * overlay back, which lacks any later write. */
static gboolean switch_to_volume(KvmDomain *domain, const LiveRecordDisk *disk, const Job *job,
                                 GError **error)
{
    if (!end_pause(domain, error))
        return FALSE;
    if (!start_mirror(domain, disk, error))
        return FALSE;
    if (!wait_for_mirror(domain, disk->name, job, error))
        return FALSE;

    if (!begin_pause(domain, error))
        return FALSE;
    if (virDomainBlockJobAbort(domain, disk->name, VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT) != 0)
        return kvm_fail(error, "the VM cannot switch to its restored disk %s", disk->name);

    g_autoptr(KvmXml) live = kvm_domain_xml(domain, 0, error);
    if (!live)
        return FALSE;
    if (has_overlay(live, disk))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "QEMU did not switch to the restored disk %s: its storage may be full "
                         "or failing",
                         disk->name);
    return TRUE;
}

static gboolean merge_running(KvmDomain *domain, const LiveRecordDisk *disk, const Job *job,
                              GError **error)
{
    if (!abort_mirror(domain, disk->name, error))
        return FALSE;

    g_autoptr(KvmXml) live = kvm_domain_xml(domain, 0, error);
    if (!live)
        return FALSE;
    if (has_overlay(live, disk) && !switch_to_volume(domain, disk, job, error))
        return FALSE;

    if (!define_with_volume(domain, disk, error))
        return FALSE;
    if (!end_pause(domain, error))
        return FALSE;

    if (virDomainSetMetadata(domain, VIR_DOMAIN_METADATA_ELEMENT, "<" LIVE_LIST_NAME "/>",
                             LIVE_LIST_PREFIX, LIST_URI, VIR_DOMAIN_AFFECT_LIVE) != 0)
        return kvm_domain_fail(error, domain, "cannot change the metadata of ", "");
    return TRUE;
}

static gboolean check_stopped(KvmDomain *domain, GError **error)
{
    GuestState state;
    if (!kvm_state_read(domain, &state, error))
        return FALSE;

    if (state == GUEST_STATE_SAVED || virDomainIsActive(domain) != 0)
        return wire_fail(error, WIRE_ERROR_CONFLICT, "vm %s is not off: stop it first",
                         virDomainGetName(domain));
    return TRUE;
}

static gboolean merge_stopped(KvmDomain *domain, const LiveRecordDisk *disk, GError **error)
{
    if (!check_stopped(domain, error))
        return FALSE;

    g_autoptr(KvmXml) saved = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!saved)
        return FALSE;

    if (!storage_device_acquire(disk->path, error))
        return FALSE;

    g_auto(VolumeLocator) volume = live_record_get_volume(disk);
    if (has_overlay(saved, disk) && !qcow2_overlay_commit(disk->overlay, &volume, error))
        return FALSE;

    return define_with_volume(domain, disk, error);
}

static gboolean merge_overlay(const GuestSettings *settings, const char *native,
                              const LiveRecordDisk *disk, gboolean runs, const Job *job,
                              GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (!runs)
        return merge_stopped(domain, disk, error);

    g_autoptr(GError) failure = NULL;
    if (merge_running(domain, disk, job, &failure))
        return TRUE;

    (void)abort_mirror(domain, disk->name, NULL);
    if (virDomainIsActive(domain) == 0)
        return wire_fail(error, WIRE_ERROR_CONFLICT, "the VM was stopped during the merge");
    return wire_pass(error, &failure);
}

static gboolean detach_unfinished_disk(const GuestSettings *settings, const char *native,
                                       const LiveRecordDisk *disk, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (!check_stopped(domain, error))
        return FALSE;

    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    if (has_overlay(xml, disk))
        kvm_edit_remove_xml_node(kvm_disk_find(xml, disk->name));
    remove_entry(xml, disk);
    return define_durably(domain, xml, error);
}

static gboolean read_state(const GuestSettings *settings, const char *native, GuestState *state,
                           GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (!kvm_state_read(domain, state, error))
        return FALSE;

    if (*state != GUEST_STATE_SAVED)
        *state = virDomainIsActive(domain) == 0 ? GUEST_STATE_STOPPED : GUEST_STATE_RUNNING;
    return TRUE;
}

const GuestLiveRestorer guest_live_restorer_kvm = {
    .read_state = read_state,
    .resume = resume_stalled_vm,
    .merge = merge_overlay,
    .detach = detach_unfinished_disk,
};
