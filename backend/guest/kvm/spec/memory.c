/* A VM's memory backing and NUMA cells in libvirt's XML: see spec.h. */
#include "backend/guest/kvm/spec/fields.h"

#define MIB (G_GINT64_CONSTANT(1) << 20)

/* ---- NUMA ---- */

static void create_numa_cells(xmlNode *domain, const GuestSpec *spec)
{
    gint64 each = CLAMP(spec->cores, 1, 4096) * CLAMP(spec->threads, 1, 4096);
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "cpu/numa"));
    for (gint64 socket = 0; spec->numa && socket < CLAMP(spec->sockets, 1, 4096); socket++) {
        g_autofree char *cpus =
            g_strdup_printf("%d-%d", (int)(socket * each), (int)((socket + 1) * each - 1));
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, "cpu/numa"), "cell", "cpus",
                                   cpus, "id", KVM_DECIMAL(socket), NULL);
    }
}

/* Divides the memory among the cells. libvirt uses their sum as the VM's memory, and ignores
 * <memory>. */
static void split_memory_over_cells(xmlNode *domain, const GuestSpec *spec)
{
    gint64 unit = MAX(guest_spec_hugepage_size(spec), MIB), left = spec->memory, count = 0;
    XML_EACH (cell, domain, "cpu/numa/cell")
        count++;

    XML_EACH (cell, domain, "cpu/numa/cell") {
        gint64 share = count > 1 ? left / count / unit * unit : left;
        kvm_edit_set_attr(cell, "memory", KVM_DECIMAL(share / 1024));
        kvm_edit_set_attr(cell, "unit", "KiB");
        left -= share;
        count--;
    }
}

/* A manual cell layout is kept as long as the CPU topology is unchanged. */
void kvm_numa_cells_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    gboolean anew = spec->numa != old->numa || spec->sockets != old->sockets ||
                    spec->cores != old->cores || MAX(spec->threads, 1) != MAX(old->threads, 1);
    if (anew)
        create_numa_cells(domain, spec);
    if (!anew && spec->memory == old->memory)
        return;

    /* Drop DIMMs, which a snapshot or backup of the running VM may have put into the
     * definition. */
    if (old->hotplug)
        kvm_edit_remove_children(kvm_edit_ensure_element(domain, "devices"), "memory", "model",
                                 "dimm");
    split_memory_over_cells(domain, spec);
}

void kvm_hostnodes_write(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "numatune/memory"));
    if (spec->hostnodes)
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, "numatune"), "memory",
                                   "mode", "strict", "nodeset", spec->hostnodes, NULL);
    kvm_edit_remove_element_if_empty(kvm_edit_find_element(domain, "numatune"));
}

/* ---- huge pages and shared memory ---- */

/* Without a size, the node's default huge page size applies. libvirt writes sizes in KiB. */
void kvm_hugepages_read_xml(xmlNode *domain, GuestSpec *spec)
{
    xmlNode *pages = kvm_edit_find_element(domain, "memoryBacking/hugepages");
    if (pages)
        spec->hugepages = kvm_edit_find_element(pages, "page[@size=1048576]") ? "1G" : "2M";
}

void kvm_hugepages_write_xml(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "memoryBacking/hugepages"));
    if (spec->hugepages)
        kvm_edit_set_attr(
            kvm_edit_ensure_element(domain, "memoryBacking/hugepages/page[@unit=KiB]"), "size",
            KVM_DECIMAL(guest_spec_hugepage_size(spec) / 1024));
}

static gboolean has_shared_directory(const GuestSpec *spec)
{
    const GuestDeviceSpec *device = spec->devices;
    while (device && g_strcmp0(device->kind, "directory") != 0)
        device = device->next;
    return device != NULL;
}

/* virtiofsd needs shared access to the VM's memory. A memfd avoids a backing file on the node's
 * disk. Huge pages come from hugetlbfs, since AppArmor denies QEMU a huge-page memfd. */
void kvm_memory_backing_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    if (has_shared_directory(old) == has_shared_directory(spec) &&
        !old->hugepages == !spec->hugepages)
        return;

    xmlNode *backing = kvm_edit_ensure_element(domain, "memoryBacking");
    if (kvm_edit_find_element(domain, "devices/filesystem/driver[@type=virtiofs]") ||
        (has_shared_directory(spec) && !has_shared_directory(old)))
        kvm_edit_set_attr(kvm_edit_ensure_element(backing, "access"), "mode", "shared");
    else if (has_shared_directory(old) && !has_shared_directory(spec) &&
             !kvm_edit_find_element(domain, "devices/interface[@type=vhostuser]"))
        kvm_edit_remove_children(backing, "access", NULL, NULL);

    if (spec->hugepages || !kvm_edit_find_element(backing, "access[@mode=shared]"))
        kvm_edit_remove_children(backing, "source", "type", "memfd");
    else if (!kvm_xml_child(backing, "source"))
        (void)kvm_edit_add_element(backing, "source", "type", "memfd", NULL);
    kvm_edit_remove_element_if_empty(backing);
}
