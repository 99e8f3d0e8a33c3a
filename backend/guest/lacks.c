#include "backend/guest/lacks.h"

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/xml.h"
#include "backend/guest/lxc/cpuset.h"
#include "backend/guest/needs.h"
#include "backend/guest/spec.h"

#include <libvirt/virterror.h>
#include <net/if.h>
#include <unistd.h>

#define USB_DEVICES "/sys/bus/usb/devices"

static void add(GString *lacks, const char *what, const char *name)
{
    g_string_append_printf(lacks, "%s%s%s", lacks->len ? ", " : "", what, name);
}

static guint64 read_usb_id(const char *device, const char *name)
{
    g_autofree char *path = g_build_filename(USB_DEVICES, device, name, NULL), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) ? g_ascii_strtoull(text, NULL, 16) : 0;
}

/* id: "0x046d:0xc52b". */
static gboolean has_usb(const char *id)
{
    char *rest;
    guint64 vendor = g_ascii_strtoull(id, &rest, 16);
    guint64 product = *rest ? g_ascii_strtoull(rest + 1, NULL, 16) : 0;
    g_autoptr(GDir) devices = g_dir_open(USB_DEVICES, 0, NULL);
    const char *device;
    while (devices && (device = g_dir_read_name(devices)))
        if (read_usb_id(device, "idVendor") == vendor &&
            read_usb_id(device, "idProduct") == product)
            return TRUE;
    return FALSE;
}

static void check_device(const GuestDeviceSpec *device, GString *lacks)
{
    g_autofree char *path =
        g_build_filename("/sys/bus", device->kind, "devices", device->source, NULL);
    if (g_str_equal(device->kind, "usb") && !has_usb(device->source))
        add(lacks, "the USB device ", device->source);
    else if (g_str_equal(device->kind, "pci") && access(path, F_OK) != 0)
        add(lacks, "the PCI device ", device->source);
    else if (*device->source == '/' && !guest_needs_reaches(NULL, device->source))
        add(lacks, "", device->source);
}

/* Without a check, libvirt starts the VM with the features that there are. */
static gboolean lacks_cpu(KvmConnection *connection, const char *definition)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), NULL);
    const xmlNode *root = xml ? kvm_xml_root(xml) : NULL, *cpu = kvm_xml_child(root, "cpu");
    const xmlNode *type = kvm_xml_child(kvm_xml_child(root, "os"), "type");
    const char *check = kvm_xml_attribute(cpu, "check");
    if (g_strcmp0(kvm_xml_attribute(cpu, "mode"), "custom") != 0 || !check ||
        g_str_equal(check, "none"))
        return FALSE;
    xmlBuffer *buffer = xmlBufferCreate();
    (void)xmlNodeDump(buffer, cpu->doc, (xmlNode *)(gintptr)cpu, 0, 0);
    int result = virConnectCompareHypervisorCPU(
        connection, NULL, kvm_xml_attribute(type, "arch"), kvm_xml_attribute(type, "machine"),
        kvm_xml_attribute(root, "type"), (const char *)xmlBufferContent(buffer), 0);
    xmlBufferFree(buffer);
    return result == VIR_CPU_COMPARE_INCOMPATIBLE;
}

static void check_vm(const GuestSettings *settings, const GuestSpec *spec, GString *lacks)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, NULL);
    if (!spec->emulated && access("/dev/kvm", F_OK) != 0)
        add(lacks, "KVM", "");
    else if (connection && lacks_cpu(connection, spec->definition))
        add(lacks, "features of the CPU model ", spec->cpu ? spec->cpu : "in its definition");
    for (const GuestNicSpec *nic = spec->nics; connection && nic; nic = nic->next) {
        virNetworkPtr network =
            nic->network ? virNetworkLookupByName(connection, nic->network) : NULL;
        if (nic->network && (network ? virNetworkIsActive(network) == 0
                                     : virGetLastErrorCode() == VIR_ERR_NO_NETWORK))
            add(lacks, "the libvirt network ", nic->network);
        if (network)
            (void)virNetworkFree(network);
    }
}

static void check_container(const GuestSpec *spec, GString *lacks)
{
    LxcCpus cpus;
    lxc_cpus_read(&cpus, "");
    int missing = lxc_cpuset_find_missing(spec->definition, &cpus);
    g_autofree char *number = g_strdup_printf("%d", missing);
    if (missing >= 0)
        add(lacks, "the CPU ", number);
}

char *guest_lacks(const GuestSettings *settings, GuestKind kind, const char *definition,
                  GPtrArray *unreached)
{
    g_autoptr(GuestSpec) spec = guest_driver_of(kind)->read_spec(definition, NULL);
    if (!spec)
        return NULL;
    GString *lacks = g_string_new(NULL);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->source && *disk->source == '/' && !disk->optional &&
            !g_ptr_array_find_with_equal_func(unreached, disk->source, g_str_equal, NULL) &&
            !guest_needs_reaches(NULL, disk->source))
            add(lacks, "", disk->source);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (nic->bridge && *nic->bridge && !nic->network && !if_nametoindex(nic->bridge))
            add(lacks, "the bridge ", nic->bridge);
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (device->kind && device->source && !device->optional)
            check_device(device, lacks);
    if (kind == GUEST_KIND_VM)
        check_vm(settings, spec, lacks);
    else
        check_container(spec, lacks);
    return g_string_free(lacks, lacks->len == 0);
}
