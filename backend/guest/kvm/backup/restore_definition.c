/* Builds the definition of a VM from another hypervisor (guest/backup/restore.h), as close to
 * the original as this node's QEMU allows. */
#include "backend/guest/backup/restore.h"

#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/guest/kvm/spec/edit.h"

#include <string.h>

#define USUAL_CPU "x86-64-v2-AES"

/* Proxmox VE puts net0 to net5 in consecutive PCI slots from PROXMOX_SLOT on. On q35 they are
 * on bus 6, behind a bridge, since four ports and another bridge come first. */
enum { PROXMOX_SLOT = 18, PROXMOX_NICS = 6, PROXMOX_PORTS = 4 };
enum { PORTS_SLOT = 2, BRIDGE_SLOT = 3 }; /* PCI slots; libvirt adds more ports after them */

static gboolean supports_machine_type(KvmConnection *connection, const char *machine)
{
    g_autofree char *element = g_strconcat(">", machine, "</machine>", NULL);
    g_autofree char *capabilities = virConnectGetCapabilities(connection);
    return !capabilities || strstr(capabilities, element);
}

static void adapt_cpu_type_to_host(KvmConnection *connection, RestoreSource *source)
{
    GuestSpec *spec = source->spec;
    g_autofree char *kvm =
        virConnectGetDomainCapabilities(connection, NULL, NULL, NULL, "kvm", 0);
    if (!kvm && !spec->emulated) {
        restore_source_log_config_change(
            source, "the node has no KVM: the VM's processor is emulated, which is slow");
        GUEST_SET(spec, emulated, true);
    }

    if (kvm_cpu_normalize_type(connection, spec, NULL) &&
        !(spec->emulated && g_strcmp0(spec->cpu, "host") == 0))
        return;
    restore_source_log_config_change(
        source, "this node has no CPU type %s for it: it gets " USUAL_CPU, spec->cpu);
    spec->cpu = USUAL_CPU;
}

static void adapt_machine_to_host(KvmConnection *connection, RestoreSource *source)
{
    GuestSpec *spec = source->spec;
    if (spec->machine_type && !supports_machine_type(connection, spec->machine_type)) {
        restore_source_log_config_change(
            source,
            "this node's QEMU has no machine %s: the VM gets the newest "
            "version of that chipset",
            spec->machine_type);
        GUEST_UNSET(spec, machine_type);
    }

    if (spec->secureboot && g_strcmp0(spec->machine, "q35") != 0) {
        restore_source_add_warning(
            source, "Secure Boot is left out, since it needs the machine q35 here");
        GUEST_SET(spec, secureboot, false);
    }
}

/* Proxmox VE's wizard gives every VM an I/O thread, so it is rarely the user's choice. */
static void adapt_iothread_to_host(KvmConnection *connection, KvmXml *xml,
                                   RestoreSource *source)
{
    if (!source->spec->iothread)
        return;

    kvm_tuning_set_auto_iothread(kvm_xml_root(xml), TRUE);
    if (!kvm_host_io_probe(connection).iothreads)
        restore_source_log_config_change(
            source,
            "the VM's I/O thread is used from QEMU %d on: here each backup would need a "
            "temporary copy of its disks",
            KVM_QEMU_WITH_IOTHREADS);
}

/* ---- PCI addresses of NICs, from which Linux derives their names ---- */

static xmlNode *add_pci_address(xmlNode *device, int bus, int slot, int function)
{
    char texts[3][16];
    const int numbers[] = {bus, slot, function};
    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++)
        g_snprintf(texts[i], sizeof texts[i], "0x%x", (unsigned)numbers[i]);
    return kvm_edit_add_element(device, "address", "type", "pci", "domain", "0x0", "bus",
                                texts[0], "slot", texts[1], "function", texts[2], NULL);
}

static xmlNode *add_pci_controller(xmlNode *devices, int index, const char *model)
{
    return kvm_edit_add_element(devices, "controller", "type", "pci", "index",
                                KVM_DECIMAL(index), "model", model, NULL);
}

static void add_root_port(xmlNode *devices, int index, int slot, int function)
{
    xmlNode *port = add_pci_controller(devices, index, "pcie-root-port");
    kvm_edit_set_attr(add_pci_address(port, 0, slot, function), "multifunction",
                      function ? NULL : "on");
}

/* Adds PCI bridges as in Proxmox VE, and returns the index of the NICs' bus. The VM keeps as
 * many PCIe root ports as it had. */
static int add_proxmox_pci_bridges(xmlNode *devices)
{
    const int bus = PROXMOX_PORTS + 2;
    int ports = 0;
    XML_EACH (one, devices, "controller")
        ports += kvm_xml_has_attribute(one, "model", "pcie-root-port");

    kvm_edit_remove_children(devices, "controller", "type", "pci");
    (void)add_pci_controller(devices, 0, "pcie-root");
    for (int port = 0; port < PROXMOX_PORTS; port++)
        add_root_port(devices, port + 1, PORTS_SLOT, port);

    (void)add_pci_address(add_pci_controller(devices, bus - 1, "dmi-to-pci-bridge"), 0,
                          BRIDGE_SLOT, 0);
    (void)add_pci_address(add_pci_controller(devices, bus, "pci-bridge"), bus - 1, 1, 0);
    for (int port = 0; port < ports - PROXMOX_PORTS; port++)
        add_root_port(devices, bus + 1 + port, BRIDGE_SLOT + 1 + port / 8, port % 8);
    return bus;
}

static void assign_nic_pci_slots(KvmXml *xml, RestoreSource *source)
{
    const GuestSpec *spec = source->spec;
    xmlNode *devices = kvm_edit_ensure_element(kvm_xml_root(xml), "devices");
    const int bus = g_strcmp0(spec->machine, "q35") == 0 ? add_proxmox_pci_bridges(devices) : 0;

    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        xmlNode *element =
            kvm_edit_find_element_by_attr(devices, "interface", "mac", "address", nic->mac);
        if (element && nic->index < PROXMOX_NICS)
            (void)add_pci_address(element, bus, PROXMOX_SLOT + (int)nic->index, 0);
        else
            restore_source_log_config_change(
                source, "net%d is in another PCI slot, so Linux gives it another name",
                (int)nic->index);
    }
}

/* ---- dry run ---- */

/* Validates the definition before hours of copying, by having libvirt convert it to a QEMU
 * command line, which stores nothing. Other errors are ignored: they concern the disks, which
 * do not exist yet, or resources that the node may have by the time the VM starts. */
static gboolean validate_definition(KvmConnection *connection, RestoreSource *source,
                                    const char *text, GError **error)
{
    g_autofree char *argv = virConnectDomainXMLToNative(connection, "qemu-argv", text, 0);
    const int code = argv ? VIR_ERR_OK : virGetLastErrorCode();
    if (code == VIR_ERR_CPU_INCOMPATIBLE)
        restore_source_log_config_change(
            source,
            "the VM can't start on this node with the CPU type %s; choose "
            "another with --set cpu=" USUAL_CPU " (%s)",
            source->spec->cpu, virGetLastErrorMessage());
    return (code != VIR_ERR_CONFIG_UNSUPPORTED && code != VIR_ERR_XML_ERROR &&
            code != VIR_ERR_XML_DETAIL && code != VIR_ERR_OPERATION_FAILED) ||
           kvm_fail(error, "libvirt rejects the VM's definition");
}

char *kvm_restore_build_definition(const GuestRestore *restore, GError **error)
{
    RestoreSource *source = restore->source;
    g_autoptr(KvmConnection) connection = kvm_connect(restore->settings->libvirt_uri, error);
    if (!connection)
        return NULL;

    adapt_cpu_type_to_host(connection, source);
    adapt_machine_to_host(connection, source);
    g_autofree char *plain =
        kvm_definition_from_spec(restore->settings, source->spec, NULL, error);
    if (!plain)
        return NULL;
    g_autoptr(KvmXml) xml = kvm_xml_parse(plain, strlen(plain), error);
    if (!xml)
        return NULL;

    adapt_iothread_to_host(connection, xml, source);
    if (source->proxmox_slots && source->spec->nics)
        assign_nic_pci_slots(xml, source);

    g_autofree char *text = kvm_edit_serialize_xml(xml);
    if (restore->imported && !validate_definition(connection, source, text, error))
        return NULL;
    return g_steal_pointer(&text);
}
