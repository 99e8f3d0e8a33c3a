/* Giving a running VM as much of a change as it takes: GuestDriver.hotplug. Each step looks at
 * what the VM has now, so all of it can be done again. */
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec.h"

enum { NIC_SECONDS = 20, DISK_SECONDS = 60, POLL_US = 200000 };

typedef struct {
    KvmDomain *domain;
    const char *native;
    const GuestSpec *old, *spec;
    KvmXml *saved; /* it has the slots that libvirt has chosen, so the system keeps its names */
    const Job *job;
} Hotplug;

/* The element of a disk by its name, or of a NIC by its MAC address. xml may be NULL. */
static xmlNode *find_device(KvmXml *xml, const char *disk, const char *mac)
{
    if (!xml || disk)
        return xml ? kvm_disk_find(xml, disk) : NULL;
    xmlNode *nic = kvm_edit_find(kvm_edit_root(xml), "devices/interface");
    while (nic && g_strcmp0(kvm_xml_attribute(kvm_xml_child(nic, "mac"), "address"), mac) != 0)
        nic = kvm_edit_next(nic);
    return nic;
}

static gboolean tell_qemu(const Hotplug *work, xmlNode *element,
                          int (*call)(virDomainPtr domain, const char *xml, unsigned flags))
{
    g_autofree char *text = kvm_edit_print_element(element);
    return call(work->domain, text, VIR_DOMAIN_AFFECT_LIVE) == 0;
}

static gboolean plug(const Hotplug *work, const char *disk, const char *mac, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_xml(work->domain, 0, error);
    xmlNode *element = find_device(work->saved, disk, mac);
    static const char scsi[] = "devices/controller[@type=scsi]";
    if (!live || !element || find_device(live, disk, mac))
        return live != NULL;
    if (kvm_edit_find(element, "target[@bus=sata]") ||
        kvm_edit_find(element, "target[@bus=ide]"))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the disk %s is on a bus where nothing can be plugged in while the VM runs", disk);
    if (kvm_edit_find(element, "target[@bus=scsi]") &&
        !kvm_edit_find(kvm_edit_root(live), scsi))
        (void)tell_qemu(work, kvm_edit_find(kvm_edit_root(work->saved), scsi),
                        virDomainAttachDeviceFlags);
    /* Until the next start, another device may hold its place in the boot order, or its slot.
     */
    kvm_edit_remove(element, "boot", NULL, NULL);
    for (int attempt = 0; attempt < 2; attempt++) {
        g_autofree char *text = kvm_edit_print_element(element);
        if (kvm_attach(work->domain, work->native, text, VIR_DOMAIN_AFFECT_LIVE))
            return TRUE;
        if (!kvm_edit_find(element, "address[@type=pci]"))
            break;
        kvm_edit_remove(element, "address", NULL, NULL);
    }
    kvm_error_set(error, "the %s %s can't be plugged in now", disk ? "disk" : "NIC",
                  disk ? disk : mac);
    return FALSE;
}

/* The system inside has to let go of it, takes its time, and may refuse. */
static gboolean unplug(const Hotplug *work, const char *disk, const char *mac, GError **error)
{
    gint64 end =
        g_get_monotonic_time() + (gint64)(disk ? DISK_SECONDS : NIC_SECONDS) * G_USEC_PER_SEC;
    for (gboolean asked = FALSE; job_continue(work->job, error); asked = TRUE) {
        g_autoptr(KvmXml) live = kvm_domain_xml(work->domain, 0, error);
        xmlNode *element = find_device(live, disk, mac);
        if (!element || virDomainIsActive(work->domain) == 0)
            return live != NULL;
        if (!asked && !tell_qemu(work, element, virDomainDetachDeviceFlags)) {
            kvm_error_set(error, "vm %s keeps the %s %s", work->old->name,
                          disk ? "disk" : "NIC", disk ? disk : mac);
            return FALSE;
        }
        if (g_get_monotonic_time() > end)
            return wire_fail(error, WIRE_ERROR_TIMEOUT,
                             "the system in vm %s does not part with the %s %s: stop using it "
                             "there, or shut the VM down",
                             work->old->name, disk ? "disk" : "NIC", disk ? disk : mac);
        job_progress(work->job, -1, "waiting for the guest to part with a device");
        g_usleep(asked ? POLL_US : 0);
    }
    return FALSE;
}

/* ---- drives ---- */

/* libvirt does not know that a drive has a tray which the VM was given while it runs. */
static void move_tray(const Hotplug *work, const char *alias, gboolean open)
{
    (void)kvm_monitor_do(
        work->domain, open ? "blockdev-open-tray" : "blockdev-close-tray",
        json_pack("{s:s,s:o*}", "id", alias, "force", open ? json_true() : NULL), NULL);
}

/* A system may hold its drive shut. Nothing is written to a CD, so nothing is lost. */
static gboolean change_medium(const Hotplug *work, const GuestDiskSpec *drive, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_xml(work->domain, 0, error);
    xmlNode *element = find_device(live, drive->name, NULL);
    if (!element)
        return live != NULL;
    const char *alias = kvm_xml_attribute(kvm_xml_child(element, "alias"), "name");
    kvm_disk_replace_source(element, drive->source ? &drive->address : NULL);
    if (tell_qemu(work, element, virDomainUpdateDeviceFlags))
        return TRUE;
    g_autofree char *text = kvm_edit_print_element(element);
    move_tray(work, alias ? alias : "", TRUE);
    gboolean done =
        virDomainUpdateDeviceFlags(
            work->domain, text, VIR_DOMAIN_AFFECT_LIVE | VIR_DOMAIN_DEVICE_MODIFY_FORCE) == 0;
    if (!done)
        kvm_error_set(error, "the medium in the drive %s of vm %s can't be changed",
                      drive->name, work->old->name);
    move_tray(work, alias ? alias : "", FALSE);
    return done;
}

/* ---- NICs, CPUs and memory: what libvirt refuses of these is pending ---- */

/* Field by field, since libvirt refuses all of a change when it refuses a part. */
static void update_nic(const Hotplug *work, const GuestNicSpec *old, const GuestNicSpec *nic)
{
    static const WireMember fields[] = {
        GUEST_FIELD(GuestNicSpec, bridge), GUEST_FIELD(GuestNicSpec, vlan),
        GUEST_FIELD(GuestNicSpec, rate), GUEST_FIELD(GuestNicSpec, disconnect)};
    g_autoptr(GuestSpec) values = guest_spec_new(GUEST_KIND_VM);
    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++) {
        g_autoptr(KvmXml) live = guest_field_differs(&fields[i], old, nic)
                                     ? kvm_domain_xml(work->domain, 0, NULL)
                                     : NULL;
        xmlNode *element = find_device(live, NULL, old->mac);
        GuestNicSpec step = *old;
        if (!element)
            continue;
        (void)guest_field_set(values, &fields[i], &step, guest_field_get(&fields[i], nic));
        kvm_spec_write_nic(element, old, &step);
        (void)tell_qemu(work, element, virDomainUpdateDeviceFlags);
    }
}

static void update_limits(const Hotplug *work)
{
    const GuestSpec *old = work->old, *spec = work->spec;
    virTypedParameterPtr parameters = NULL;
    int count = 0, room = 0;
    if (spec->cpuunits != old->cpuunits)
        (void)virTypedParamsAddULLong(&parameters, &count, &room,
                                      VIR_DOMAIN_SCHEDULER_CPU_SHARES,
                                      (guint64)kvm_spec_shares(spec->cpuunits));
    if (spec->millicpus != old->millicpus) {
        (void)virTypedParamsAddULLong(&parameters, &count, &room,
                                      VIR_DOMAIN_SCHEDULER_GLOBAL_PERIOD, KVM_CPU_PERIOD);
        (void)virTypedParamsAddLLong(
            &parameters, &count, &room, VIR_DOMAIN_SCHEDULER_GLOBAL_QUOTA,
            spec->millicpus ? spec->millicpus * KVM_CPU_PERIOD / 1000 : -1);
    }
    if (count > 0)
        (void)virDomainSetSchedulerParametersFlags(work->domain, parameters, count,
                                                   VIR_DOMAIN_AFFECT_LIVE);
    virTypedParamsFree(parameters, count);
    /* The balloon gives back what is above, and takes it again up to the memory at the start.
     */
    unsigned long kibibytes =
        (unsigned long)((spec->balloon ? spec->balloon : spec->memory) / 1024);
    if ((spec->memory != old->memory || spec->balloon != old->balloon) &&
        kibibytes <= virDomainGetMaxMemory(work->domain))
        (void)virDomainSetMemoryFlags(work->domain, kibibytes, VIR_DOMAIN_AFFECT_LIVE);
}

/* ---- all of it ---- */

static gboolean stays(const Hotplug *work, const GuestNicSpec *old)
{
    const GuestNicSpec *nic = work->spec->nics;
    while (nic && guest_spec_nic_before(work->old, work->spec, nic) != old)
        nic = nic->next;
    return nic != NULL;
}

/* The first failure is the error, and the others are warnings. */
static void collect(const Hotplug *work, GError **failure, GError **first)
{
    if (*failure && *first)
        job_warn(work->job, "%s", (*failure)->message);
    else if (*failure)
        *first = g_steal_pointer(failure);
    g_clear_error(failure);
}

/* Its volume goes on under another name, as on another bus. That waits for the next start. */
static gboolean is_renamed(const GuestSpec *from, const GuestSpec *to,
                           const GuestDiskSpec *disk)
{
    for (const GuestDiskSpec *one = to->disks; one && disk->source; one = one->next)
        if (!disk->cdrom && g_strcmp0(one->source, disk->source) == 0 &&
            !guest_spec_disk(from, one->name))
            return TRUE;
    return FALSE;
}

static GError *apply(const Hotplug *work)
{
    GError *failure = NULL, *first = NULL;
    update_limits(work);
    for (const GuestDiskSpec *disk = work->old->disks; disk; disk = disk->next)
        if (disk->name && !guest_spec_disk(work->spec, disk->name) &&
            !is_renamed(work->old, work->spec, disk) &&
            !unplug(work, disk->name, NULL, &failure))
            collect(work, &failure, &first);
    for (const GuestNicSpec *nic = work->old->nics; nic; nic = nic->next)
        if (!stays(work, nic) && !unplug(work, NULL, nic->mac, &failure))
            collect(work, &failure, &first);
    for (const GuestDiskSpec *disk = work->spec->disks; disk; disk = disk->next) {
        const GuestDiskSpec *before = guest_spec_disk(work->old, disk->name);
        if (!before && !is_renamed(work->spec, work->old, disk))
            (void)plug(work, disk->name, NULL, &failure);
        else if (before && (disk->cdrom || disk->seed) &&
                 g_strcmp0(before->source, disk->source) != 0)
            (void)change_medium(work, disk, &failure);
        collect(work, &failure, &first);
    }
    for (const GuestNicSpec *nic = work->spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_nic_before(work->old, work->spec, nic);
        if (before)
            update_nic(work, before, nic);
        else if (!plug(work, NULL, nic->mac, &failure))
            collect(work, &failure, &first);
    }
    return first;
}

gboolean kvm_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    if (!domain || virDomainIsActive(domain) != 1)
        return domain != NULL;
    g_autoptr(KvmXml) saved = kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!saved)
        return FALSE;
    if (virDomainIsPersistent(domain) != 1) {
        g_autoptr(GuestSpec) now = kvm_spec_read(saved);
        kvm_spec_write(saved, now, spec);
    }
    GError *failure = apply(&(const Hotplug){domain, native, old, spec, saved, job});
    if (failure)
        g_propagate_error(error, failure);
    return !failure;
}
