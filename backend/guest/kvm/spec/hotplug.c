/* Applies as much of a change as possible to a running VM: GuestDriver.hotplug. Each step
 * checks the VM's current state, so the whole operation is idempotent. */
#include "backend/base/error_reason.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec/resize.h"
#include "backend/guest/kvm/vlans.h"
#include "backend/guest/vlan.h"

enum { NIC_SECONDS = 20, DISK_SECONDS = 60, POLL_US = 200000 };

typedef struct {
    KvmDomain *domain;
    const char *native;
    const GuestSpec *old, *spec;
    KvmXml *saved; /* persistent XML; reusing its slots keeps guest device names stable */
    const Job *job;
} Hotplug;

/* Identifies a disk by name, a NIC by MAC address, or a passed-through device by source. */
typedef struct {
    enum { DISK, NIC, DEVICE } kind;
    const char *name;
    const GuestDeviceSpec *device;
} DeviceRef;

static const char *const nouns[] = {[DISK] = "disk", [NIC] = "NIC", [DEVICE] = "device"};

/* xml may be NULL. */
static xmlNode *find_device(KvmXml *xml, DeviceRef part)
{
    if (part.kind == DISK)
        return kvm_disk_find(xml, part.name);
    if (part.kind == DEVICE)
        return kvm_spec_find_hostdev(xml, part.device, part.name);
    return kvm_edit_find_element_by_attr(kvm_xml_root(xml), "devices/interface", "mac",
                                         "address", part.name);
}

static gboolean apply_device_live(const Hotplug *work, xmlNode *element,
                                  int (*call)(virDomainPtr domain, const char *xml,
                                              unsigned flags))
{
    g_autofree char *text = kvm_edit_print_element(element);
    return call(work->domain, text, VIR_DOMAIN_AFFECT_LIVE) == 0;
}

/* Moves a hotplugged disk to a SCSI controller with an I/O thread, until the next start: a
 * running controller cannot be given one. libvirt itself assigns only units below
 * FIRST_UNIT. */
static gboolean move_to_iothread_controller(const Hotplug *work, xmlNode *live, xmlNode *disk)
{
    enum { FIRST_UNIT = 16 };
    guint64 index = 0, unit = FIRST_UNIT, number = 0;
    gboolean found = FALSE;
    XML_EACH (one, live, "devices/controller")
        if (!found && kvm_xml_has_attribute(one, "type", "scsi") &&
            kvm_xml_parse_number(kvm_xml_attribute(one, "index"), &number)) {
            found = kvm_xml_attribute_at(one, "driver", "iothread") != NULL;
            index = found ? number : number + 1;
        }
    if (index == 0)
        return TRUE;

    XML_EACH (one, live, "devices/disk")
        if (kvm_xml_parse_number(kvm_xml_attribute_at(one, "address", "unit"), &number))
            unit = MAX(unit, number + 1);

    g_autofree char *text = g_strdup_printf("<controller type='scsi' model='virtio-scsi' "
                                            "index='%d'><driver iothread='1'/></controller>",
                                            (int)index);
    kvm_edit_remove_children(disk, "address", NULL, NULL);
    (void)kvm_edit_add_element(disk, "address", "type", "drive", "controller",
                               KVM_DECIMAL(index), "unit", KVM_DECIMAL(unit), NULL);
    return found || virDomainAttachDeviceFlags(work->domain, text, VIR_DOMAIN_AFFECT_LIVE) == 0;
}

static gboolean ensure_iothread(const Hotplug *work, xmlNode *live, xmlNode *disk)
{
    gboolean scsi = kvm_edit_find_element(disk, "target[@bus=scsi]") &&
                    kvm_edit_find_element(kvm_xml_root(work->saved),
                                          "devices/controller[@type=scsi]/driver[@iothread=1]");
    if (!scsi && !kvm_edit_find_element(disk, "driver[@iothread=1]"))
        return TRUE;
    return (kvm_edit_find_element(live, "iothreads") ||
            virDomainAddIOThread(work->domain, 1, VIR_DOMAIN_AFFECT_LIVE) == 0) &&
           (!scsi || move_to_iothread_controller(work, live, disk));
}

static gboolean plug_device(const Hotplug *work, DeviceRef part, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(work->domain, 0, error);
    xmlNode *element = find_device(work->saved, part);
    static const char scsi[] = "devices/controller[@type=scsi]";
    if (!live || !element || find_device(live, part))
        return live != NULL;

    if (kvm_edit_find_element(element, "target[@bus=sata]") ||
        kvm_edit_find_element(element, "target[@bus=ide]"))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the disk %s is on a bus that does not support hotplug", part.name);
    if (kvm_edit_find_element(element, "driver[@type=virtiofs]") &&
        !kvm_edit_find_element(kvm_xml_root(live), "memoryBacking/access[@mode=shared]"))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the VM was started without the shared memory that the virtiofs share %s needs",
            part.name);

    if (!ensure_iothread(work, kvm_xml_root(live), element))
        return wire_fail_reason(error, WIRE_REASON_NOT_APPLIED_LIVE, WIRE_ERROR_STATE,
                                "hotplug", "cannot give the disk %s an I/O thread: %s",
                                part.name, virGetLastErrorMessage());
    if (kvm_edit_find_element(element, "target[@bus=scsi]") &&
        !kvm_edit_find_element(kvm_xml_root(live), scsi))
        (void)apply_device_live(work, kvm_edit_find_element(kvm_xml_root(work->saved), scsi),
                                virDomainAttachDeviceFlags);
    if (part.kind == DISK &&
        !kvm_host_io_record_hotplug(work->domain, kvm_xml_root(live), element, error))
        return FALSE;

    /* Drop the boot order and, on the retry, the PCI address: until the next start, another
     * device may be using them. */
    kvm_edit_remove_children(element, "boot", NULL, NULL);
    for (int attempt = 0; attempt < 2; attempt++) {
        g_autofree char *text = kvm_edit_print_element(element);
        if (kvm_attach_device(work->domain, work->native, text, VIR_DOMAIN_AFFECT_LIVE))
            return TRUE;
        if (!kvm_edit_find_element(element, "address[@type=pci]"))
            break;
        kvm_edit_remove_children(element, "address", NULL, NULL);
    }
    return kvm_fail(error, "the %s %s can't be plugged in now", nouns[part.kind], part.name);
}

static gboolean check_keeps_network(const Hotplug *work, KvmXml *live, GError **error)
{
    if (!kvm_disk_copy_cuts_network(kvm_xml_root(live)))
        return TRUE;

    return wire_fail(error, WIRE_ERROR_STATE,
                     "cannot change the drives of vm %s while it runs: under AppArmor, libvirt "
                     "would cut off its macvtap NIC; shut the VM down first",
                     work->old->name);
}

/* The guest OS must release the device, which takes time, and it may refuse. */
static gboolean unplug_device(const Hotplug *work, DeviceRef part, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(
        work->job, part.kind == NIC ? NIC_SECONDS : DISK_SECONDS, POLL_US);
    for (gboolean asked = FALSE; job_may_continue(work->job, error); asked = TRUE) {
        g_autoptr(KvmXml) live = kvm_domain_settings_xml(work->domain, 0, error);
        xmlNode *element = find_device(live, part);
        if (!element || virDomainIsActive(work->domain) == 0)
            return live != NULL;

        if (!asked && part.kind == DISK && !check_keeps_network(work, live, error))
            return FALSE;
        if (!asked && !apply_device_live(work, element, virDomainDetachDeviceFlags))
            return kvm_fail(error, "vm %s: cannot unplug the %s %s", work->old->name,
                            nouns[part.kind], part.name);

        job_report_progress(work->job, -1, "waiting for the guest to release a device");
        if (asked && !wait_before_retry(&waiter))
            return wait_fail(&waiter, error,
                             "the guest OS in vm %s did not release the %s %s: stop using it "
                             "in the guest, or shut the VM down",
                             work->old->name, nouns[part.kind], part.name);
    }
    return FALSE;
}

/* ---- drives ---- */

/* Opens or closes the tray via QEMU: libvirt does not know that a hotplugged drive has one. */
static void set_tray_open(const Hotplug *work, const char *alias, gboolean open)
{
    (void)kvm_monitor_run(
        work->domain, open ? "blockdev-open-tray" : "blockdev-close-tray",
        json_pack("{s:s,s:o*}", "id", alias, "force", open ? json_true() : NULL), NULL);
}

/* The guest may lock the tray. Forcing it open loses nothing, since a CD is read-only. */
static gboolean change_medium(const Hotplug *work, const GuestDiskSpec *drive, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(work->domain, 0, error);
    /* Find the cloud-init seed by alias: a pending chipset change may have renamed its
     * drive. */
    xmlNode *element = live && drive->seed
                           ? kvm_edit_find_element_by_attr(kvm_xml_root(live), "devices/disk",
                                                           "alias", "name", KVM_SEED_ALIAS)
                           : find_device(live, (DeviceRef){DISK, drive->name});
    if (!element)
        return live != NULL;
    if (!check_keeps_network(work, live, error))
        return FALSE;

    const char *alias = kvm_xml_attribute_at(element, "alias", "name");
    kvm_disk_replace_source(element, drive->source ? &drive->address : NULL);
    if (apply_device_live(work, element, virDomainUpdateDeviceFlags))
        return TRUE;

    g_autofree char *text = kvm_edit_print_element(element);
    set_tray_open(work, alias ? alias : "", TRUE);
    gboolean done =
        virDomainUpdateDeviceFlags(
            work->domain, text, VIR_DOMAIN_AFFECT_LIVE | VIR_DOMAIN_DEVICE_MODIFY_FORCE) == 0 ||
        kvm_fail(error, "the medium in the drive %s of vm %s can't be changed", drive->name,
                 work->old->name);
    set_tray_open(work, alias ? alias : "", FALSE);
    return done;
}

/* ---- NICs, CPUs and memory: changes that libvirt refuses stay pending ---- */

/* A rate of 0 is no limit. */
static gboolean set_nic_rate(const Hotplug *work, const char *mac, gint64 megabytes)
{
    const unsigned kibibytes = (unsigned)(megabytes * 1000000 / 1024);
    virTypedParameter limits[] = {
        {.field = VIR_DOMAIN_BANDWIDTH_IN_AVERAGE,
         .type = VIR_TYPED_PARAM_UINT,
         .value.ui = kibibytes},
        {.field = VIR_DOMAIN_BANDWIDTH_OUT_AVERAGE,
         .type = VIR_TYPED_PARAM_UINT,
         .value.ui = kibibytes},
    };
    return virDomainSetInterfaceParameters(work->domain, mac, limits, G_N_ELEMENTS(limits),
                                           VIR_DOMAIN_AFFECT_LIVE) == 0;
}

static gboolean update_nic_rate(const Hotplug *work, const GuestNicSpec *old,
                                const GuestNicSpec *nic, GError **error)
{
    if (old->rate == nic->rate)
        return TRUE;

    g_autoptr(KvmXml) live = kvm_domain_settings_xml(work->domain, 0, error);
    if (!live)
        return FALSE;
    if (!kvm_xml_child(find_device(live, (DeviceRef){NIC, old->mac}), "target"))
        return TRUE; /* it has no port on the node yet */
    if (set_nic_rate(work, old->mac, nic->rate))
        return TRUE;

    kvm_error_set(error,
                  "cannot limit the rate of net%d of vm %s, which needs the kernel's "
                  "sch_htb, sch_sfq, cls_fw and act_police",
                  (int)nic->index, work->old->name);
    (void)set_nic_rate(work, old->mac, old->rate); /* libvirt leaves half of its rules */
    return FALSE;
}

/* Updates one field at a time, since libvirt rejects a whole change if it rejects any part. */
static void update_nic(const Hotplug *work, const GuestNicSpec *old, const GuestNicSpec *nic)
{
    static const WireMember fields[] = {GUEST_FIELD(GuestNicSpec, bridge),
                                        GUEST_FIELD(GuestNicSpec, vlan),
                                        GUEST_FIELD(GuestNicSpec, disconnect)};
    g_autoptr(GuestSpec) values = guest_spec_new(GUEST_KIND_VM);
    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++) {
        g_autoptr(KvmXml) live = guest_field_differs(&fields[i], old, nic)
                                     ? kvm_domain_settings_xml(work->domain, 0, NULL)
                                     : NULL;
        xmlNode *element = find_device(live, (DeviceRef){NIC, old->mac});
        GuestNicSpec step = *old;
        if (!element)
            continue;

        (void)guest_field_set(values, &fields[i], &step, guest_field_get(&fields[i], nic));
        kvm_spec_write_nic(element, old, &step);
        (void)apply_device_live(work, element, virDomainUpdateDeviceFlags);
    }
}

/* libvirt lists a hotplugged NIC last, so an alias must keep its index if other NICs follow. */
static void store_nic_index_in_alias(const Hotplug *work, const GuestNicSpec *nic,
                                     xmlNode *element)
{
    const GuestNicSpec *later = work->spec->nics;
    while (later && later->index <= nic->index)
        later = later->next;
    g_autofree char *alias = g_strdup_printf(KVM_ALIAS_PREFIX "net%d", (int)nic->index);
    if (later && element && !kvm_xml_child(element, "alias"))
        (void)kvm_edit_add_element(element, "alias", "name", alias, NULL);
}

/* Hotplugs a NIC. With a VLAN, its link stays down until the bridge port is in that VLAN. */
static gboolean plug_nic(const Hotplug *work, const GuestNicSpec *nic, GError **error)
{
    const DeviceRef part = {NIC, nic->mac};
    xmlNode *element = find_device(work->saved, part);
    if (!guest_vlan_check_bridge(nic, error))
        return FALSE;

    store_nic_index_in_alias(work, nic, element);
    if (!element || !kvm_vlans_find_tag(kvm_xml_root(work->saved), nic->mac))
        return plug_device(work, part, error);

    GuestNicSpec unplugged = *nic;
    GUEST_SET(&unplugged, disconnect, true);
    kvm_spec_write_nic(element, nic, &unplugged);
    if (!plug_device(work, part, error) ||
        !kvm_vlans_set_nic_tag(work->domain, nic->mac, nic->vlan, error))
        return FALSE;
    update_nic(work, &unplugged, nic);
    return TRUE;
}

/* Changes a live NIC. A port that moves to another bridge starts in the default VLAN, and must
 * be tagged again. */
static gboolean change_nic(const Hotplug *work, const GuestNicSpec *old,
                           const GuestNicSpec *nic, GError **error)
{
    gboolean moves = old->vlan != nic->vlan || g_strcmp0(old->bridge, nic->bridge) != 0;
    if (moves && !guest_vlan_check_bridge(nic, error))
        return FALSE;

    update_nic(work, old, nic);
    g_autoptr(KvmXml) live = moves ? kvm_domain_settings_xml(work->domain, 0, NULL) : NULL;
    if (!live)
        return TRUE;

    /* Where libvirt has set the tag, it has cleared the port's trunks. */
    if (kvm_xml_child(find_device(live, (DeviceRef){NIC, old->mac}), "vlan") ||
        kvm_xml_child(find_device(work->saved, (DeviceRef){NIC, nic->mac}), "vlan"))
        return kvm_vlans_apply(live, error);

    return kvm_vlans_set_nic_tag(work->domain, old->mac, nic->vlan, error);
}

static void update_disk_limits(const Hotplug *work, const GuestDiskSpec *old,
                               const GuestDiskSpec *disk)
{
    const struct {
        const char *name;
        gint64 before, after;
    } limits[] = {
        {VIR_DOMAIN_BLOCK_IOTUNE_READ_BYTES_SEC, old->read_bps, disk->read_bps},
        {VIR_DOMAIN_BLOCK_IOTUNE_WRITE_BYTES_SEC, old->write_bps, disk->write_bps},
        {VIR_DOMAIN_BLOCK_IOTUNE_READ_IOPS_SEC, old->read_iops, disk->read_iops},
        {VIR_DOMAIN_BLOCK_IOTUNE_WRITE_IOPS_SEC, old->write_iops, disk->write_iops},
        {VIR_DOMAIN_BLOCK_IOTUNE_TOTAL_BYTES_SEC, old->total_bps, disk->total_bps},
        {VIR_DOMAIN_BLOCK_IOTUNE_READ_BYTES_SEC_MAX, old->read_bps_burst, disk->read_bps_burst},
        {VIR_DOMAIN_BLOCK_IOTUNE_WRITE_BYTES_SEC_MAX, old->write_bps_burst,
         disk->write_bps_burst},
        {VIR_DOMAIN_BLOCK_IOTUNE_TOTAL_IOPS_SEC, old->total_iops, disk->total_iops},
        {VIR_DOMAIN_BLOCK_IOTUNE_READ_IOPS_SEC_MAX, old->read_iops_burst,
         disk->read_iops_burst},
        {VIR_DOMAIN_BLOCK_IOTUNE_WRITE_IOPS_SEC_MAX, old->write_iops_burst,
         disk->write_iops_burst}};

    virTypedParameterPtr parameters = NULL;
    int count = 0, capacity = 0;
    gboolean differs = FALSE;
    /* Pass all limits: libvirt clears a write limit when given only a read limit. */
    for (size_t i = 0; i < G_N_ELEMENTS(limits); i++) {
        differs |= limits[i].before != limits[i].after;
        (void)virTypedParamsAddULLong(&parameters, &count, &capacity, limits[i].name,
                                      (guint64)limits[i].after);
    }

    if (differs)
        (void)virDomainSetBlockIoTune(work->domain, disk->name, parameters, count,
                                      VIR_DOMAIN_AFFECT_LIVE);
    virTypedParamsFree(parameters, count);
}

static void update_cpu_limits(const Hotplug *work)
{
    const GuestSpec *old = work->old, *spec = work->spec;
    virTypedParameterPtr parameters = NULL;
    int count = 0, capacity = 0;
    if (spec->cpuunits != old->cpuunits)
        (void)virTypedParamsAddULLong(&parameters, &count, &capacity,
                                      VIR_DOMAIN_SCHEDULER_CPU_SHARES,
                                      (guint64)kvm_cpu_units_to_shares(spec->cpuunits));
    if (spec->millicpus != old->millicpus) {
        (void)virTypedParamsAddULLong(&parameters, &count, &capacity,
                                      VIR_DOMAIN_SCHEDULER_GLOBAL_PERIOD, KVM_CPU_PERIOD);
        (void)virTypedParamsAddLLong(
            &parameters, &count, &capacity, VIR_DOMAIN_SCHEDULER_GLOBAL_QUOTA,
            spec->millicpus ? spec->millicpus * KVM_CPU_PERIOD / 1000 : -1);
    }

    if (count > 0)
        (void)virDomainSetSchedulerParametersFlags(work->domain, parameters, count,
                                                   VIR_DOMAIN_AFFECT_LIVE);
    virTypedParamsFree(parameters, count);
}

/* The balloon can shrink the memory, and grow it again up to the size at start. */
static void update_balloon(const Hotplug *work)
{
    const GuestSpec *old = work->old, *spec = work->spec;
    unsigned long kibibytes =
        (unsigned long)((spec->balloon ? spec->balloon : spec->memory) / 1024);
    const gboolean ends_automatic = old->balloon_min && !spec->balloon_min;
    if ((spec->memory != old->memory || spec->balloon != old->balloon || ends_automatic) &&
        kibibytes <= virDomainGetMaxMemory(work->domain))
        (void)virDomainSetMemoryFlags(work->domain, kibibytes, VIR_DOMAIN_AFFECT_LIVE);
}

/* ---- applying a change ---- */

static gboolean nic_remains_in_new_spec(const Hotplug *work, const GuestNicSpec *old)
{
    const GuestNicSpec *nic = work->spec->nics;
    while (nic && guest_spec_find_old_nic(work->old, work->spec, nic) != old)
        nic = nic->next;
    return nic != NULL;
}

static int error_severity(const GError *error)
{
    const WireReason reason = wire_error_reason(error);
    if (reason == WIRE_REASON_NOT_APPLIED_LIVE)
        return 2;
    return reason == WIRE_REASON_NIC_NOT_PLUGGED || reason == WIRE_REASON_DISK_NOT_PLUGGED;
}

/* Keeps the first of the most severe failures as the error, and logs the others as warnings.
 * reason: what has failed (see GuestDriver.hotplug). */
static void keep_most_severe_error(const Hotplug *work, WireReason reason, GError **failure,
                                   GError **first)
{
    g_autoptr(GError) given = g_steal_pointer(failure), next = NULL;
    if (!given)
        return;

    const char *field = wire_error_get_field_name(given);
    if (!field)
        field = reason == WIRE_REASON_NIC_NOT_PLUGGED ? "network" : "disk";
    if (reason != WIRE_REASON_OTHER && error_severity(given) == 0)
        wire_error_set_with_reason(&next, reason, wire_error_code(given), field, "%s",
                                   given->message);
    else
        next = g_steal_pointer(&given);

    gboolean replaces = !*first || error_severity(next) > error_severity(*first);
    if (*first)
        job_warn(work->job, "%s", replaces ? (*first)->message : next->message);
    if (replaces) {
        g_clear_error(first);
        *first = g_steal_pointer(&next);
    }
}

static WireReason reason_for_disk(const GuestDiskSpec *disk)
{
    gboolean pluggable = text_is_any(disk->bus, "scsi", "virtio");
    return pluggable && !disk->cdrom && !disk->seed ? WIRE_REASON_DISK_NOT_PLUGGED
                                                    : WIRE_REASON_OTHER;
}

/* Returns TRUE if the disk's volume stays attached under another name, e.g. on another bus.
 * Such a change waits for the next start. */
static gboolean is_disk_renamed(const GuestSpec *from, const GuestSpec *to,
                                const GuestDiskSpec *disk)
{
    for (const GuestDiskSpec *one = to->disks; one && disk->source; one = one->next)
        if (!disk->cdrom && g_strcmp0(one->source, disk->source) == 0 &&
            !guest_spec_disk(from, one->name))
            return TRUE;
    return FALSE;
}

/* Plugs or unplugs the host devices that `spec` has and `other` lacks. */
static void plug_or_unplug_hostdevs(const Hotplug *work, const GuestSpec *spec,
                                    const GuestSpec *other,
                                    gboolean (*how)(const Hotplug *, DeviceRef, GError **),
                                    GError **first)
{
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next) {
        const GuestDeviceSpec *same = other->devices;
        while (same && (g_strcmp0(same->source, device->source) != 0 ||
                        g_strcmp0(same->target, device->target) != 0))
            same = same->next;

        g_auto(GStrv) sources = same ? NULL : kvm_split_hostdev_source(device);
        GError *failure = NULL;
        for (char **source = sources; source && *source && !failure; source++)
            (void)how(work, (DeviceRef){DEVICE, *source, device}, &failure);
        keep_most_severe_error(work, WIRE_REASON_OTHER, &failure, first);
    }
}

static GError *apply_hotplug_changes(const Hotplug *work)
{
    GError *failure = NULL, *first = NULL;
    if (kvm_resize_cpu_and_memory(work->domain, work->old, work->spec, work->job, &first))
        update_balloon(work);
    update_cpu_limits(work);

    for (const GuestDiskSpec *disk = work->old->disks; disk; disk = disk->next)
        if (disk->name && !guest_spec_disk(work->spec, disk->name) &&
            !is_disk_renamed(work->old, work->spec, disk) &&
            !unplug_device(work, (DeviceRef){DISK, disk->name}, &failure))
            keep_most_severe_error(work, reason_for_disk(disk), &failure, &first);
    for (const GuestNicSpec *nic = work->old->nics; nic; nic = nic->next)
        if (!nic_remains_in_new_spec(work, nic) &&
            !unplug_device(work, (DeviceRef){NIC, nic->mac}, &failure))
            keep_most_severe_error(work, WIRE_REASON_NIC_NOT_PLUGGED, &failure, &first);
    plug_or_unplug_hostdevs(work, work->old, work->spec, unplug_device, &first);

    plug_or_unplug_hostdevs(work, work->spec, work->old, plug_device, &first);
    for (const GuestDiskSpec *disk = work->spec->disks; disk; disk = disk->next) {
        const GuestDiskSpec *before = guest_spec_disk(work->old, disk->name);
        if (!before && !is_disk_renamed(work->spec, work->old, disk))
            (void)plug_device(work, (DeviceRef){DISK, disk->name}, &failure);
        else if (before && (disk->cdrom || disk->seed) &&
                 g_strcmp0(before->source, disk->source) != 0)
            (void)change_medium(work, disk, &failure);
        else if (before)
            update_disk_limits(work, before, disk);
        keep_most_severe_error(work, reason_for_disk(disk), &failure, &first);
    }

    for (const GuestNicSpec *nic = work->spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_find_old_nic(work->old, work->spec, nic);
        gboolean applied;
        if (before)
            applied = change_nic(work, before, nic, &failure);
        else
            applied = plug_nic(work, nic, &failure);
        if (!applied)
            keep_most_severe_error(work, WIRE_REASON_NIC_NOT_PLUGGED, &failure, &first);
        if (before && !update_nic_rate(work, before, nic, &failure))
            keep_most_severe_error(work, WIRE_REASON_NIC_NOT_PLUGGED, &failure, &first);
    }
    return first;
}

gboolean kvm_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain || virDomainIsActive(domain) != 1)
        return domain != NULL;
    g_autoptr(KvmXml) saved = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!saved)
        return FALSE;
    if (virDomainIsPersistent(domain) != 1) {
        g_autoptr(GuestSpec) now = kvm_spec_read(saved);
        kvm_spec_write(saved, now, spec);
    }

    g_autoptr(GError) failure =
        apply_hotplug_changes(&(const Hotplug){domain, native, old, spec, saved, job});
    if (!failure)
        return TRUE;

    return wire_pass(error, &failure);
}
