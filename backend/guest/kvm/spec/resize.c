#include "backend/guest/kvm/spec/resize.h"

#include "backend/base/error_reason.h"
#include "backend/base/wait.h"

#define MIB (G_GINT64_CONSTANT(1) << 20)
/* The address space for DIMMs. With QEMU's 1 GiB of padding per slot, it fits the 39 physical
 * address bits of desktop CPUs. */
#define HEADROOM (MIB * 256 * 1024)
#define SLOTS    "32"

enum { VCPUS_MAX = 4096, UNPLUG_SECONDS = 30, POLL_US = 200000 };

/* ---- the definition ---- */

/* Memory hotplug needs NUMA, because QEMU plugs each DIMM into a NUMA node. */
static gboolean has_dimm_slots(const GuestSpec *spec)
{
    return spec->numa && guest_spec_can_hotplug(spec, "memory");
}

static void write_dimm_slots(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    if (has_dimm_slots(old) == has_dimm_slots(spec) &&
        (!has_dimm_slots(spec) || old->memory == spec->memory))
        return;

    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "maxMemory"));
    if (!has_dimm_slots(spec) && !kvm_edit_find_element(domain, "devices/memory"))
        return;
    kvm_edit_set_text(domain, "maxMemory[@unit=KiB]", "%" G_GINT64_FORMAT,
                      spec->memory / 1024 + HEADROOM / 1024);
    kvm_edit_set_attr(kvm_edit_find_element(domain, "maxMemory"), "slots", SLOTS);
}

/* Writes <vcpus>; without it, the vCPUs that the VM starts with cannot be unplugged. */
static void write_hotpluggable_vcpus(xmlNode *domain, const GuestSpec *old,
                                     const GuestSpec *spec)
{
    gboolean wanted = guest_spec_can_hotplug(spec, "cpu");
    gint64 all = guest_spec_count_vcpus(spec, TRUE),
           plugged = guest_spec_count_vcpus(spec, FALSE);
    if (wanted == guest_spec_can_hotplug(old, "cpu") &&
        all == guest_spec_count_vcpus(old, TRUE) &&
        plugged == guest_spec_count_vcpus(old, FALSE))
        return;

    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "vcpus"));
    for (int i = 0; wanted && i < MIN(all, VCPUS_MAX); i++)
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, "vcpus"), "vcpu", "id",
                                   KVM_DECIMAL(i), "enabled", i < plugged ? "yes" : "no",
                                   "hotpluggable", i ? "yes" : "no", NULL);
}

void kvm_hotplug_slots_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    write_dimm_slots(domain, old, spec);
    write_hotpluggable_vcpus(domain, old, spec);
}

/* ---- the running VM ---- */

/* See probe_memory_block_size() in Linux's arch/x86/mm/init_64.c. */
gint64 kvm_memory_block_size(const KvmXml *live)
{
    const gint64 gib = 1024 * MIB, smallest = 128 * MIB;
    g_autoptr(GuestSpec) spec = kvm_spec_read(live);
    if (spec->ostype && g_str_has_prefix(spec->ostype, "win"))
        return smallest;

    /* The memory of the start ends later by the chipset's hole below 4 GiB. */
    gint64 end = spec->memory + (g_strcmp0(spec->machine, "q35") == 0 ? 2 * gib : gib);
    XML_EACH (dimm, kvm_xml_root(live), "devices/memory") {
        guint64 size = 0;
        if (kvm_xml_get_size_in_bytes(kvm_edit_find_element(dimm, "target/size"), &size))
            end -= (gint64)size;
    }
    if (end < 64 * gib)
        return smallest;

    gint64 block = 2 * gib;
    while (block > smallest && end % block != 0)
        block /= 2;
    return block;
}

static gint64 get_memory_bytes(KvmDomain *domain)
{
    return (gint64)virDomainGetMaxMemory(domain) * 1024;
}

static gboolean add_dimm(KvmDomain *domain, xmlNode *live, gint64 bytes, GError **error)
{
    int cells = 0, dimms = 0;
    XML_EACH (cell, live, "cpu/numa/cell")
        cells++;
    XML_EACH (dimm, live, "devices/memory")
        dimms++;

    g_autofree char *text =
        g_strdup_printf("<memory model='dimm'><target><size unit='KiB'>%" G_GINT64_FORMAT
                        "</size><node>%d</node></target></memory>",
                        bytes / 1024, dimms % MAX(cells, 1));
    return virDomainAttachDeviceFlags(domain, text, VIR_DOMAIN_AFFECT_LIVE) == 0 ||
           kvm_fail(error, "libvirt cannot add a DIMM");
}

static gboolean remove_dimm(KvmDomain *domain, xmlNode *dimm, const Job *job, GError **error)
{
    gint64 before = get_memory_bytes(domain);
    g_autofree char *text = kvm_edit_print_element(dimm);
    Waiter waiter = waiter_with_retry_timeout(job, UNPLUG_SECONDS, POLL_US);
    if (virDomainDetachDeviceFlags(domain, text, VIR_DOMAIN_AFFECT_LIVE) != 0)
        return kvm_fail(error, "libvirt cannot remove a DIMM");

    while (get_memory_bytes(domain) == before)
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error, "the guest OS did not release a DIMM");
    return TRUE;
}

/* Adds or removes DIMMs, removing the newest first. If that would remove too much memory, a
 * smaller DIMM is added beforehand, so the guest never has less than `wanted`. */
static gboolean resize_memory(KvmDomain *domain, gint64 wanted, const Job *job, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, error);
    gint64 kept = get_memory_bytes(domain);
    if (!xml || kept == wanted)
        return xml != NULL;
    xmlNode *live = kvm_xml_root(xml);
    if (!kvm_edit_find_element(live, "maxMemory"))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the VM was started without memory slots, which need the settings "
                         "numa and hotplug");
    g_autoptr(GPtrArray) dimms = g_ptr_array_new();
    XML_EACH (dimm, live, "devices/memory")
        if (kvm_xml_has_attribute(dimm, "model", "dimm"))
            g_ptr_array_insert(dimms, 0, dimm);
    guint surplus = 0;
    for (guint64 size = 0; kept > wanted && surplus < dimms->len; surplus++)
        if (kvm_xml_get_size_in_bytes(
                kvm_edit_find_element(dimms->pdata[surplus], "target/size"), &size))
            kept -= (gint64)size;
    if (kept > wanted)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the %d MiB of memory that the VM was started with cannot be unplugged",
            (int)(kept / MIB));

    const gint64 block = kvm_memory_block_size(xml);
    if ((wanted - kept) % block != 0)
        return wire_fail(error, WIRE_ERROR_STATE, "its memory is plugged in steps of %d MiB",
                         (int)(block / MIB));

    if (kept < wanted && !add_dimm(domain, live, wanted - kept, error))
        return FALSE;
    for (guint i = 0; i < surplus; i++)
        if (!remove_dimm(domain, dimms->pdata[i], job, error))
            return FALSE;
    return TRUE;
}

static int get_live_vcpus(KvmDomain *domain)
{
    return virDomainGetVcpusFlags(domain, VIR_DOMAIN_AFFECT_LIVE);
}

/* One CPU at a time: libvirt gives up on a slow guest, which may still release that CPU. */
static gboolean resize_vcpus(KvmDomain *domain, int wanted, gboolean emulated, const Job *job,
                             GError **error)
{
    /* Refuse to unplug without KVM: with QEMU 7.2 the guest loses the CPU, but libvirt goes on
     * counting it. */
    if (emulated && wanted < get_live_vcpus(domain))
        return wire_fail(error, WIRE_ERROR_STATE, "a vCPU cannot be unplugged without KVM");

    for (int now; (now = get_live_vcpus(domain)) != wanted;) {
        Waiter waiter = waiter_with_retry_timeout(job, UNPLUG_SECONDS, POLL_US);
        if (now < 0 || (virDomainSetVcpusFlags(domain, (unsigned)MAX(wanted, now - 1),
                                               VIR_DOMAIN_AFFECT_LIVE) != 0 &&
                        virGetLastErrorCode() != VIR_ERR_OPERATION_TIMEOUT))
            return kvm_fail(error, "libvirt cannot set %d vCPUs", wanted);
        while (get_live_vcpus(domain) == now)
            if (!wait_before_retry(&waiter))
                return wait_fail(&waiter, error, "the guest OS did not release a vCPU");
    }
    return TRUE;
}

/* As in Proxmox VE, CPUs and memory are hotplugged only if `hotplug` allowed that before this
 * change. A new CPU topology waits for the next start. */
gboolean kvm_resize_cpu_and_memory(KvmDomain *domain, const GuestSpec *old,
                                   const GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    gint64 vcpus = guest_spec_count_vcpus(spec, FALSE);
    int most = virDomainGetVcpusFlags(domain, VIR_DOMAIN_AFFECT_LIVE | VIR_DOMAIN_VCPU_MAXIMUM);
    if (guest_spec_can_hotplug(old, "cpu") && guest_spec_can_hotplug(spec, "cpu") &&
        vcpus != guest_spec_count_vcpus(old, FALSE) &&
        most == guest_spec_count_vcpus(spec, TRUE))
        (void)resize_vcpus(domain, (int)vcpus, old->emulated, job, &failure);

    if (guest_spec_can_hotplug(old, "memory") && guest_spec_can_hotplug(spec, "memory") &&
        spec->memory != old->memory)
        (void)resize_memory(domain, spec->memory, job, failure ? NULL : &failure);

    if (failure)
        return wire_fail_reason(error, WIRE_REASON_NOT_APPLIED_LIVE, WIRE_ERROR_STATE,
                                "hotplug", "cannot resize the running vm %s: %s", old->name,
                                failure->message);
    return TRUE;
}
