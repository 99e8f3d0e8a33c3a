/* Maps VM hardware that depends on several GuestSpec fields to libvirt's XML: see spec.h. */
#include "backend/guest/kvm/spec/fields.h"

#include <string.h>

/* ---- the graphics card's memory ---- */

/* QXL has three memory sizes; vgamem is the frame buffer's. */
static const char *vga_memory_attribute(const GuestSpec *spec)
{
    return g_strcmp0(spec->vga, "qxl") == 0 ? "vgamem" : "vram";
}

void kvm_vga_memory_read(xmlNode *domain, GuestSpec *spec)
{
    guint64 kibibytes = 0;
    (void)kvm_xml_parse_number(
        kvm_xml_attribute_at(domain, "devices/video/model", vga_memory_attribute(spec)),
        &kibibytes);
    if (kibibytes / 1024 != KVM_VGA_USUAL && kibibytes >= 1024 && kibibytes <= G_MAXINT32)
        GUEST_SET(spec, vga_memory, (gint64)kibibytes / 1024);
}

static void set_size_attribute(xmlNode *model, const char *attribute, gint64 mebibytes)
{
    kvm_edit_set_attr(model, attribute, mebibytes ? KVM_DECIMAL(mebibytes * 1024) : NULL);
}

void kvm_vga_memory_write(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *model = kvm_edit_find_element(domain, "devices/video/model");
    if (!model || g_strcmp0(spec->vga, "none") == 0)
        return;

    set_size_attribute(model, vga_memory_attribute(spec), spec->vga_memory);
    if (g_strcmp0(spec->vga, "qxl") != 0)
        return;
    set_size_attribute(model, "ram", 4 * spec->vga_memory);
    set_size_attribute(model, "vram", 2 * spec->vga_memory);
}

/* ---- Hyper-V ---- */

void kvm_hv_vendor_write(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "features/hyperv/vendor_id"));
    if (spec->hv_vendor)
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, "features/hyperv"),
                                   "vendor_id", "state", "on", "value", spec->hv_vendor, NULL);
    kvm_edit_remove_element_if_empty(kvm_edit_find_element(domain, "features/hyperv"));
}

/* Returns the sign of hv-NAME in cpu_flags: '+', '-', or 0 if it is not listed. */
static char hyperv_flag_plus_or_minus(const GuestSpec *spec, const char *name)
{
    g_autofree char *flag = g_strconcat("hv-", name, NULL);
    const char *found = spec->cpu_flags ? strstr(spec->cpu_flags, flag) : NULL;
    return (char)(found && found > spec->cpu_flags && !spec->emulated ? found[-1] : 0);
}

/* libvirt has elements for these CPU flags, and each depends on another flag. */
static void write_hyperv_flags(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    static const struct {
        const char *name, *needs;
        gboolean of_windows;
    } flags[] = {{"tlbflush", "vpindex", TRUE}, {"evmcs", "vapic", FALSE}};
    gboolean windows = spec->ostype && g_str_has_prefix(spec->ostype, "win") && !spec->emulated;

    for (size_t i = 0; i < G_N_ELEMENTS(flags); i++) {
        char sign = hyperv_flag_plus_or_minus(spec, flags[i].name);
        if (!sign && !hyperv_flag_plus_or_minus(old, flags[i].name))
            continue;

        gboolean on = sign ? sign == '+' : windows && flags[i].of_windows;
        xmlNode *hyperv = kvm_edit_ensure_element(domain, "features/hyperv");
        kvm_edit_set_attr(kvm_edit_ensure_element(hyperv, flags[i].name), "state",
                          on ? "on" : "off");
        if (on)
            kvm_edit_set_attr(kvm_edit_ensure_element(hyperv, flags[i].needs), "state", "on");
    }
}

/* ---- the IOMMU ---- */

/* The Intel IOMMU remaps interrupts, which requires QEMU to emulate the I/O APIC. */
void kvm_iommu_write(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *devices = kvm_edit_ensure_element(domain, "devices");
    kvm_edit_remove_children(devices, "iommu", NULL, NULL);
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "features/ioapic[@driver=qemu]"));

    xmlNode *iommu =
        spec->iommu ? kvm_edit_add_element(devices, "iommu", "model", spec->iommu, NULL) : NULL;
    if (g_strcmp0(spec->iommu, "intel") != 0)
        return;
    (void)kvm_edit_add_element(iommu, "driver", "intremap", "on", "caching_mode", "on", NULL);
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "features/ioapic"), "driver", "qemu");
}

/* ---- a passed-through GPU as the primary display ---- */

/* Only SeaBIOS needs the legacy VGA ranges, and many GPUs have none. */
static gboolean needs_x_vga(const GuestSpec *spec, const GuestDeviceSpec *device)
{
    return device && device->primary && g_strcmp0(spec->bios, "ovmf") != 0;
}

/* Sets or removes x-vga. libvirt has no element for it, but can set a QEMU device property. */
static void write_x_vga(xmlNode *domain, const char *name, gboolean wanted)
{
    g_autofree char *alias = g_strconcat(KVM_ALIAS_PREFIX, name, NULL);
    xmlNode *all = kvm_edit_find_element(domain, "override");
    xmlNode *device = kvm_edit_find_element_by_attr(all, "device", "", "alias", alias);
    if (wanted) {
        all = all ? all : kvm_add_qemu_ns_element(domain, "override");
        device = device ? device : kvm_edit_add_element(all, "device", "alias", alias, NULL);
        (void)kvm_edit_add_element(kvm_edit_ensure_element(device, "frontend"), "property",
                                   "name", "x-vga", "type", "bool", "value", "true", NULL);
        return;
    }

    kvm_edit_remove_children(kvm_edit_find_element(device, "frontend"), "property", "name",
                             "x-vga");
    if (!kvm_edit_find_element(device, "frontend/property"))
        kvm_edit_remove_xml_node(device);
    kvm_edit_remove_element_if_empty(all);
}

void kvm_hv_flags_and_x_vga_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    write_hyperv_flags(domain, old, spec);

    for (const GuestDeviceSpec *one = old->devices; one; one = one->next)
        if (needs_x_vga(old, one) &&
            !needs_x_vga(spec, guest_spec_find_device(spec, one->name)))
            write_x_vga(domain, one->name, FALSE);
    for (const GuestDeviceSpec *one = spec->devices; one; one = one->next)
        if (needs_x_vga(spec, one) && !needs_x_vga(old, guest_spec_find_device(old, one->name)))
            write_x_vga(domain, one->name, TRUE);
}
