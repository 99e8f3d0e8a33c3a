#include "backend/guest/kvm/spec/fields.h"

#include "backend/base/text.h"
#include "backend/guest/kvm/spec/balloon.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/guest/kvm/spec/pci.h"
#include "backend/guest/kvm/spec/resize.h"
#include "backend/guest/kvm/spec/tuning.h"
#include "backend/guest/kvm/vlans.h"
#include "backend/guest/spec/fields.h"

#include <string.h>
#include <unistd.h>

#define SYSTEM_URI "urn:gantry:system:1"
#define VDAGENT    "devices/channel[@type=qemu-vdagent]"

enum { ROOT_PORTS = 12 };

/* Returns 0 if the number is missing or invalid. */
static gint64 number_at_xml_path(xmlNode *node, const char *path)
{
    guint64 number = 0;
    (void)kvm_xml_parse_number(kvm_xml_text_at(node, path), &number);
    return number <= G_MAXINT32 ? (gint64)number : 0;
}

/* ---- CPUs and memory ---- */

static void read_memory(xmlNode *domain, GuestSpec *spec)
{
    guint64 most, now;
    if (!kvm_xml_get_size_in_bytes(kvm_edit_find_element(domain, "memory"), &most) ||
        most > G_MAXINT64)
        return;
    GUEST_SET(spec, memory, (gint64)most);
    if (kvm_xml_get_size_in_bytes(kvm_edit_find_element(domain, "currentMemory"), &now) &&
        now < most)
        GUEST_SET(spec, balloon, (gint64)now);
}

static void write_size_kib(xmlNode *domain, const char *name, gint64 bytes)
{
    kvm_edit_set_text(domain, name, "%" G_GINT64_FORMAT, bytes / 1024);
    kvm_edit_set_attr(kvm_edit_find_element(domain, name), "unit", "KiB");
}

static void write_memory_size_elements(xmlNode *domain, const GuestSpec *spec)
{
    write_size_kib(domain, "memory", spec->memory);
    write_size_kib(domain, "currentMemory", spec->balloon ? spec->balloon : spec->memory);
}

/* Without a topology each CPU is a socket. */
static void read_cpu_topology(xmlNode *domain, GuestSpec *spec)
{
    GUEST_SET(spec, sockets,
              spec->sockets ? spec->sockets : MAX(number_at_xml_path(domain, "vcpu"), 1));
    GUEST_SET(spec, cores, MAX(spec->cores, 1));
}

/* Writes the CPU topology. Resets dies and clusters, which another tool may have set, to 1. */
static void write_cpu_topology(xmlNode *domain, const GuestSpec *spec)
{
    gint64 sockets = CLAMP(spec->sockets, 1, 4096), cores = CLAMP(spec->cores, 1, 4096);
    gint64 threads = CLAMP(spec->threads, 1, 4096);

    xmlNode *topology = kvm_edit_ensure_element(domain, "cpu/topology");
    kvm_edit_set_attr(topology, "sockets", KVM_DECIMAL(sockets));
    kvm_edit_set_attr(topology, "cores", KVM_DECIMAL(cores));
    kvm_edit_set_attr(topology, "threads", KVM_DECIMAL(threads));
    kvm_edit_set_attr(topology, "dies", NULL);
    kvm_edit_set_attr(topology, "clusters", NULL);
    kvm_edit_set_text(domain, "vcpu", "%" G_GINT64_FORMAT, sockets * cores * threads);
}

/* Also sets placement='static': with 'auto' libvirt ignores the cpuset. */
static void write_affinity(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "vcpu"), "placement", "static");
    kvm_edit_set_attr(kvm_edit_find_element(domain, "vcpu"), "cpuset", spec->affinity);
}

static void read_cpu_model(xmlNode *domain, GuestSpec *spec)
{
    spec->cpu = guest_spec_strdup(spec, kvm_cpu_get_type(domain));
}

static void write_cpu_model_and_flags(xmlNode *domain, const GuestSpec *spec)
{
    g_auto(GStrv) flags = g_strsplit(spec->cpu_flags ? spec->cpu_flags : "", " ", -1);
    kvm_cpu_set_type(domain, spec->cpu ? spec->cpu : "qemu64");

    xmlNode *cpu = kvm_edit_find_element(domain, "cpu");
    for (char **flag = flags; *flag && **flag; flag++) {
        if (g_str_has_prefix(*flag + 1, "hv-")) /* handled by kvm_hv_flags_and_x_vga_write() */
            continue;
        kvm_edit_remove_children(cpu, "feature", "name", *flag + 1);
        (void)kvm_edit_add_element(cpu, "feature", "policy",
                                   **flag == '+' ? "require" : "disable", "name", *flag + 1,
                                   NULL);
    }
}

static void read_cpu_limit(xmlNode *domain, GuestSpec *spec)
{
    gint64 period = number_at_xml_path(domain, "cputune/global_period");
    GUEST_SET(spec, millicpus,
              number_at_xml_path(domain, "cputune/global_quota") * 1000 /
                  (period ? period : KVM_CPU_PERIOD));
}

static void write_cpu_limit(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "cputune/global_period"));
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "cputune/global_quota"));
    if (!spec->millicpus)
        return;
    kvm_edit_set_text(domain, "cputune/global_period", "%d", KVM_CPU_PERIOD);
    kvm_edit_set_text(domain, "cputune/global_quota", "%" G_GINT64_FORMAT,
                      spec->millicpus * KVM_CPU_PERIOD / 1000);
}

/* The default CPU weight is 1024 in cgroup v1 and 100 in cgroup v2. */
gint64 kvm_cpu_units_to_shares(gint64 cpuunits)
{
    return access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0
               ? cpuunits
               : MAX(2, cpuunits * 1024 / 100);
}

static void read_cpu_units(xmlNode *domain, GuestSpec *spec)
{
    gint64 shares = number_at_xml_path(domain, "cputune/shares"),
           usual = kvm_cpu_units_to_shares(100);
    GUEST_SET(spec, cpuunits, shares ? (shares * 100 + usual / 2) / usual : 100);
}

static void write_cpu_units(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "cputune/shares"));
    if (spec->cpuunits != 100)
        kvm_edit_set_text(domain, "cputune/shares", "%" G_GINT64_FORMAT,
                          kvm_cpu_units_to_shares(spec->cpuunits));
}

/* ---- machine and firmware ---- */

/* Enables the Hyper-V enlightenments for Windows that QEMU's docs/system/i386/hyperv.rst
 * recommends, except those that need a specific CPU or TSC and so would hinder migration.
 * Without the clock and the timers an idle Windows keeps a CPU of the node busy. */
static void write_windows_features(xmlNode *domain, const GuestSpec *spec)
{
    static const char *const names[] = {"relaxed", "vapic",  "spinlocks", "vpindex", "runtime",
                                        "synic",   "stimer", "tlbflush",  "ipi"};
    if (!spec->ostype || !g_str_has_prefix(spec->ostype, "win") || spec->emulated)
        return;

    xmlNode *hyperv = kvm_edit_ensure_element(domain, "features/hyperv");
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        kvm_edit_set_attr(kvm_edit_ensure_element(hyperv, names[i]), "state", "on");
    kvm_edit_set_attr(kvm_edit_ensure_element(hyperv, "spinlocks"), "retries", "4095");
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "clock/timer[@name=hypervclock]"),
                      "present", "yes");
}

/* libvirt's schema requires <genid> next to <name>, before all other elements. */
static void write_genid(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *name = kvm_edit_find_element(domain, "name");
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "genid"));
    if (spec->genid)
        kvm_edit_set_text(domain, "genid", "%s", spec->genid);
    if (spec->genid && name)
        (void)xmlAddNextSibling(name, kvm_edit_find_element(domain, "genid"));
}

/* Switches between KVM and emulation. Limits QEMU's translated code cache (1 GiB by
 * default). */
static void write_domain_type(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_set_attr(domain, "type", spec->emulated ? "qemu" : "kvm");
    kvm_cpu_adapt_to_domain_type(domain);
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, "features/tcg"));
    if (spec->emulated)
        write_size_kib(domain, "features/tcg/tb-cache", 128 << 20);
    write_windows_features(domain, spec);
}

static void derive_chipset_from_machine_type(xmlNode *domain, GuestSpec *spec)
{
    if (spec->machine_type)
        spec->machine = strstr(spec->machine_type, "q35") ? "q35" : "pc";
}

static void write_machine_type(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "os/type"), "machine",
                      spec->machine_type ? spec->machine_type : spec->machine);
}

/* Another chipset has other buses, so libvirt must reassign the PCI addresses. On q35 a device
 * can only be hotplugged into a port that existed at start. */
static void write_machine_type_and_buses(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *devices = kvm_edit_ensure_element(domain, "devices");
    write_machine_type(domain, spec);

    kvm_edit_remove_children(devices, "controller", "type", "pci");
    kvm_edit_remove_children(devices, "controller", "type", "ide");
    if (g_strcmp0(spec->machine, "q35") == 0)
        kvm_move_cloudinit_off_ide(domain, spec);
    kvm_edit_remove_children(devices, "watchdog", "model", "itco");
    for (xmlNode *one = xmlFirstElementChild(devices); one; one = xmlNextElementSibling(one))
        kvm_edit_remove_children(one, "address", "type", "pci");

    for (int port = 0; g_strcmp0(spec->machine, "q35") == 0 && port <= ROOT_PORTS; port++)
        (void)kvm_edit_add_element(devices, "controller", "type", "pci", "model",
                                   port ? "pcie-root-port" : "pcie-root", NULL);
}

static void read_firmware_settings(xmlNode *domain, GuestSpec *spec)
{
    const xmlNode *feature =
        kvm_edit_find_element(domain, "os/firmware/feature[@name=secure-boot]");
    spec->bios = kvm_edit_find_element(domain, "os[@firmware=efi]") ||
                         kvm_edit_find_element(domain, "os/loader[@type=pflash]")
                     ? "ovmf"
                     : "seabios";
    GUEST_SET(spec, secureboot,
              feature ? kvm_xml_has_attribute(feature, "enabled", "yes")
                      : kvm_edit_find_element(domain, "os/loader[@secure=yes]") != NULL);
}

/* libvirt selects a matching loader and NVRAM. The Secure Boot keys are in the NVRAM, so a VM
 * that already has one gets a new file; the old file is kept. */
static void write_secureboot(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *os = kvm_edit_ensure_element(domain, "os");
    const char *enabled = spec->secureboot ? "yes" : "no";
    if (g_strcmp0(spec->bios, "ovmf") != 0)
        return;

    kvm_edit_set_attr(os, "firmware", "efi");
    g_autofree char *old = kvm_xml_nvram_path(domain->doc, spec->name);
    g_autofree char *directory = old ? g_path_get_dirname(old) : NULL;
    kvm_edit_remove_children(os, "loader", NULL, NULL);
    kvm_edit_remove_children(os, "nvram", NULL, NULL);
    if (old)
        kvm_edit_set_text(os, "nvram", "%s/%s_VARS-%08x.fd", directory, spec->name,
                          g_random_int());

    xmlNode *firmware = kvm_edit_ensure_element(os, "firmware");
    kvm_edit_remove_children(firmware, "feature", NULL, NULL);
    (void)kvm_edit_add_element(firmware, "feature", "enabled", enabled, "name", "secure-boot",
                               NULL);
    (void)kvm_edit_add_element(firmware, "feature", "enabled", enabled, "name", "enrolled-keys",
                               NULL);
    if (spec->secureboot)
        kvm_edit_set_attr(kvm_edit_ensure_element(domain, "features/smm"), "state", "on");
}

/* libvirt would enable Secure Boot unless it is set explicitly. */
static void write_bios(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *os = kvm_edit_ensure_element(domain, "os");
    static const char *const parts[] = {"loader", "nvram", "firmware"};
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++)
        kvm_edit_remove_children(os, parts[i], NULL, NULL);
    kvm_edit_set_attr(os, "firmware", NULL);
    write_secureboot(domain, spec);
}

/* ---- devices ---- */

/* Removes all devices with this element name, and adds a new one if `wanted`. */
static xmlNode *replace_device_in_domain_xml(xmlNode *domain, const char *name, gboolean wanted)
{
    xmlNode *devices = kvm_edit_ensure_element(domain, "devices");
    kvm_edit_remove_children(devices, name, NULL, NULL);
    return wanted ? kvm_edit_add_element(devices, name, NULL) : NULL;
}

static void read_iothread(xmlNode *domain, GuestSpec *spec)
{
    GUEST_SET(spec, iothread,
              kvm_tuning_uses_iothread(domain) || kvm_tuning_has_auto_iothread(domain));
}

static void write_iothread(xmlNode *domain, const GuestSpec *spec)
{
    kvm_tuning_assign_iothread(domain, spec->iothread);
    if (!spec->iothread)
        kvm_tuning_set_auto_iothread(domain, FALSE);
}

/* Sets the SCSI controller model. Removes <driver>, which only virtio-scsi may have;
 * write_iothread() adds it back. */
static void write_scsi_controller(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *one = kvm_edit_ensure_element(domain, "devices/controller[@type=scsi]");
    for (; one; one = kvm_xml_next_same_name_sibling(one)) {
        if (!kvm_xml_has_attribute(one, "type", "scsi"))
            continue;
        kvm_edit_set_attr(one, "model", spec->scsi_controller);
        kvm_edit_remove_children(one, "driver", NULL, NULL);
    }

    write_iothread(domain, spec);
}

static void write_tpm(xmlNode *domain, const GuestSpec *spec)
{
    if (!replace_device_in_domain_xml(domain, "tpm", spec->tpm))
        return;
    kvm_edit_set_attr(kvm_edit_find_element(domain, "devices/tpm"), "model", "tpm-crb");
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "devices/tpm/backend[@type=emulator]"),
                      "version", "2.0");
}

static void read_vga(xmlNode *domain, GuestSpec *spec)
{
    spec->vga = !spec->vga                        ? "none"
                : g_str_equal(spec->vga, "vga")   ? "std"
                : g_str_equal(spec->vga, "vmvga") ? "vmware"
                                                  : spec->vga;
}

/* VNC listens on a Unix socket that libvirt names; no TCP port is opened. */
static void write_vga(xmlNode *domain, const GuestSpec *spec)
{
    (void)kvm_edit_add_element(replace_device_in_domain_xml(domain, "video", TRUE), "model",
                               "type",
                               g_str_equal(spec->vga, "std")      ? "vga"
                               : g_str_equal(spec->vga, "vmware") ? "vmvga"
                                                                  : spec->vga,
                               NULL);
    kvm_vga_memory_write(domain, spec);
    if (g_str_equal(spec->vga, "none"))
        (void)replace_device_in_domain_xml(domain, "graphics", FALSE);
    else if (!kvm_edit_find_element(domain, "devices/graphics"))
        (void)kvm_edit_ensure_element(domain,
                                      "devices/graphics[@type=vnc]/listen[@type=socket]");
}

/* Returns the first serial port numbered `port` or higher; with `exact`, only that number. */
static xmlNode *find_serial_port(xmlNode *domain, guint64 port, gboolean exact)
{
    XML_EACH (one, domain, "devices/serial") {
        guint64 number = 0;
        (void)kvm_xml_parse_number(kvm_xml_attribute_at(one, "target", "port"), &number);
        if (exact ? number == port : number >= port)
            return one;
    }
    return NULL;
}

static void read_serial_ports(xmlNode *domain, GuestSpec *spec)
{
    GUEST_SET(spec, serial, find_serial_port(domain, 0, TRUE) != NULL);
    spec->serial1 = find_serial_port(domain, 1, TRUE) != NULL;
    spec->serial2 = find_serial_port(domain, 2, TRUE) != NULL;
    spec->serial3 = find_serial_port(domain, 3, TRUE) != NULL;
}

/* libvirt uses the first <serial> as the console, so the elements are kept in port order. */
static void write_serial_ports(xmlNode *domain, const GuestSpec *spec)
{
    const bool wanted[] = {spec->serial, spec->serial1, spec->serial2, spec->serial3};
    gboolean first_changed = FALSE;
    for (guint port = 0; port < G_N_ELEMENTS(wanted); port++) {
        xmlNode *one = find_serial_port(domain, port, TRUE),
                *next = find_serial_port(domain, port, FALSE);
        xmlNode *first = kvm_edit_find_element(domain, "devices/serial");
        if (wanted[port] == (one != NULL))
            continue;

        first_changed |= (one ? one : next) == first;
        kvm_edit_remove_xml_node(one);
        if (!wanted[port])
            continue;

        one = kvm_edit_add_element(kvm_edit_ensure_element(domain, "devices"), "serial", "type",
                                   "pty", NULL);
        (void)kvm_edit_add_element(one, "target", "port", KVM_DECIMAL(port), NULL);
        if (next)
            (void)xmlAddPrevSibling(next, one);
    }

    if (first_changed)
        (void)replace_device_in_domain_xml(domain, "console", FALSE);
    if (first_changed && spec->serial)
        (void)kvm_edit_ensure_element(domain,
                                      "devices/console[@type=pty]/target[@type=serial]");
}

static void write_agent_channel_xml(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, KVM_AGENT_CHANNEL));
    if (!spec->agent)
        return;
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, KVM_AGENT_CHANNEL), "type", "unix");
    kvm_edit_set_attr(kvm_edit_find_element(domain, KVM_AGENT_CHANNEL "/target"), "type",
                      "virtio");
}

static void read_clipboard(xmlNode *domain, GuestSpec *spec)
{
    spec->clipboard =
        kvm_edit_find_element(domain, VDAGENT "/source/clipboard[@copypaste=yes]") != NULL;
}

static void write_clipboard(xmlNode *domain, const GuestSpec *spec)
{
    kvm_edit_remove_xml_node(kvm_edit_find_element(domain, VDAGENT));
    if (!spec->clipboard)
        return;
    (void)kvm_edit_ensure_element(domain, VDAGENT "/source/clipboard[@copypaste=yes]");
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, VDAGENT "/target[@type=virtio]"), "name",
                      "com.redhat.spice.0");
}

static void write_audio(xmlNode *domain, const GuestSpec *spec)
{
    xmlNode *card = replace_device_in_domain_xml(domain, "sound", spec->audio != NULL);
    if (card)
        kvm_edit_set_attr(card, "model", spec->audio);
}

static void write_rng(xmlNode *domain, const GuestSpec *spec)
{
    (void)replace_device_in_domain_xml(domain, "rng", FALSE);
    if (spec->rng)
        kvm_edit_set_text(domain, "devices/rng[@model=virtio]/backend[@model=random]",
                          "/dev/urandom");
}

/* Skips the itco watchdog, which is built into q35 and not the user's choice. */
static xmlNode *find_watchdog(xmlNode *domain)
{
    XML_EACH (one, domain, "devices/watchdog")
        if (!kvm_xml_has_attribute(one, "model", "itco"))
            return one;
    return NULL;
}

static void read_watchdog_from_domain_xml(xmlNode *domain, GuestSpec *spec)
{
    spec->watchdog = guest_spec_strdup(spec, kvm_xml_attribute(find_watchdog(domain), "model"));
    spec->watchdog_action =
        guest_spec_strdup(spec, kvm_xml_attribute(find_watchdog(domain), "action"));
}

/* Sets the action on every <watchdog>, since QEMU has one action for all of them. */
static void write_watchdog_element(xmlNode *domain, const GuestSpec *spec)
{
    if (!kvm_xml_has_attribute(find_watchdog(domain), "model", spec->watchdog))
        kvm_edit_remove_xml_node(find_watchdog(domain));
    if (spec->watchdog && !find_watchdog(domain))
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, "devices"), "watchdog",
                                   "model", spec->watchdog, NULL);
    XML_EACH (one, domain, "devices/watchdog")
        kvm_edit_set_attr(one, "action", spec->watchdog ? spec->watchdog_action : NULL);
}

/* ---- fields without a libvirt element, or with one that cannot be read back ---- */

#define AT(member) GUEST_FIELD(GuestSpec, member)
#define SMBIOS(name)                                                                           \
    {                                                                                          \
        AT(smbios_##name), "sysinfo[@type=smbios]/system/entry[@name=" #name "]"               \
    }

/* Write-only: entries set by other tools may hold a password, and viewers can read the spec. */
static void write_smbios(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    static const KvmField entries[] = {
        SMBIOS(manufacturer), SMBIOS(product), SMBIOS(version), SMBIOS(serial),
        SMBIOS(sku),          SMBIOS(family),  {{NULL}}};
    kvm_fields_write_to_xml(entries, &guest_spec_part_guest, domain, old, spec);
    for (const KvmField *row = entries; row->field.name; row++)
        if (guest_field_differs(&row->field, old, spec) &&
            kvm_edit_find_element(domain, row->path))
            kvm_edit_set_attr(kvm_edit_ensure_element(domain, "os/smbios"), "mode", "sysinfo");
}

static gboolean field_is_stored_in_metadata(const char *name)
{
    if (guest_field_is_os_setting(name) || g_str_has_prefix(name, "snippet_"))
        return TRUE;
    if (text_is_any(name, "ostype", "remembered", "identity", "cpu_flags", "hotplug",
                    "hookscript", "config_drive", "check", "balloon_min"))
        return TRUE;
    if (g_str_has_prefix(name, "smbios_") && !g_str_equal(name, "smbios_uuid"))
        return TRUE;

    return text_is_any(strrchr(name, '.'), ".primary", ".mapping", ".id", ".no_backup",
                       ".no_replicate") ||
           text_is_any(guest_field_base_name(name), "trunks", "no_firewall");
}

static xmlNode *find_spec_metadata_element(xmlNode *domain)
{
    return kvm_edit_find_in_namespace(domain, "metadata/system", SYSTEM_URI);
}

static void write_spec_metadata_xml(xmlNode *domain, const GuestSpec *spec)
{
    const char *before = kvm_xml_get_element_text(find_spec_metadata_element(domain));
    g_autofree char *text = guest_fields_serialize(spec, before, field_is_stored_in_metadata);
    if (g_strcmp0(text, before) == 0)
        return;

    kvm_edit_remove_xml_node(find_spec_metadata_element(domain));
    if (!text)
        return;

    xmlNode *element =
        kvm_edit_add_element(kvm_edit_ensure_element(domain, "metadata"), "system", NULL);
    xmlSetNs(element, xmlNewNs(element, BAD_CAST SYSTEM_URI, BAD_CAST "inside"));
    xmlNodeAddContent(element, BAD_CAST text);
}

/* Does nothing: kvm_numa_cells_write() writes the fields with this callback. */
static void noop_xml_writer(xmlNode *domain, const GuestSpec *spec)
{
}

/* ---- the whole spec ---- */

static const KvmField rows[] = {
    {AT(name), "name"},
    {AT(uuid), "uuid"},
    {AT(genid), "genid", .write = write_genid},
    {AT(emulated), "", "type", .yes = "qemu", .write = write_domain_type},
    {AT(memory), .read = read_memory, .write = write_memory_size_elements},
    {AT(balloon), .write = write_memory_size_elements},
    {AT(sockets), "cpu/topology", "sockets", .write = write_cpu_topology},
    {AT(threads), "cpu/topology", "threads", .write = write_cpu_topology},
    {AT(cores), "cpu/topology", "cores", .read = read_cpu_topology,
     .write = write_cpu_topology},
    {AT(vcpus), "vcpu", "current"},
    {AT(cpu), .read = read_cpu_model, .write = write_cpu_model_and_flags},
    {AT(cpu_flags), .write = write_cpu_model_and_flags},
    {AT(kvm_hidden), "features/kvm/hidden", "state", .yes = "on"},
    {AT(numa), "cpu/numa", .form = KVM_PRESENT, .write = noop_xml_writer},
    {AT(affinity), "vcpu", "cpuset", .write = write_affinity},
    {AT(hostnodes), "numatune/memory", "nodeset", .write = kvm_hostnodes_write},
    {AT(hugepages), .read = kvm_hugepages_read_xml, .write = kvm_hugepages_write_xml},
    {AT(shared_memory), "memoryBacking/access", "mode", .yes = "shared"},
    {AT(millicpus), .read = read_cpu_limit, .write = write_cpu_limit},
    {AT(cpuunits), .read = read_cpu_units, .write = write_cpu_units},
    {AT(ostype), .write = write_windows_features},
    {AT(hv_vendor), "features/hyperv/vendor_id[@state=on]", "value",
     .write = kvm_hv_vendor_write},
    {AT(osinfo), "metadata/libosinfo/os", "id"},
    {AT(localtime), "clock", "offset", .yes = "localtime", .no = "utc"},
    {AT(acpi), "features/acpi", .form = KVM_PRESENT},
    {AT(arch), "os/type", "arch"},
    {AT(machine_type), "os/type", "machine", .write = write_machine_type},
    {AT(machine), .read = derive_chipset_from_machine_type,
     .write = write_machine_type_and_buses},
    {AT(nvram), "os/nvram"},
    {AT(bios), .read = read_firmware_settings, .write = write_bios},
    {AT(secureboot), .write = write_secureboot},
    {AT(scsi_controller), "devices/controller[@type=scsi]", "model",
     .write = write_scsi_controller},
    {AT(iothread), .read = read_iothread, .write = write_iothread},
    {AT(tpm), "devices/tpm", .form = KVM_PRESENT, .write = write_tpm},
    {AT(vga), "devices/video/model", "type", .read = read_vga, .write = write_vga},
    {AT(vga_memory), .read = kvm_vga_memory_read, .write = kvm_vga_memory_write},
    {AT(clipboard), .read = read_clipboard, .write = write_clipboard},
    {AT(audio), "devices/sound", "model", .write = write_audio},
    {AT(iommu), "devices/iommu", "model", .write = kvm_iommu_write},
    {AT(keyboard), "devices/graphics", "keymap"},
    {AT(tablet), "devices/input[@type=tablet]", .form = KVM_PRESENT},
    {AT(serial), .read = read_serial_ports, .write = write_serial_ports},
    {AT(serial1), .write = write_serial_ports},
    {AT(serial2), .write = write_serial_ports},
    {AT(serial3), .write = write_serial_ports},
    {AT(agent), KVM_AGENT_CHANNEL, .form = KVM_PRESENT, .write = write_agent_channel_xml},
    {AT(rng), "devices/rng", .form = KVM_PRESENT, .write = write_rng},
    {AT(watchdog), .read = read_watchdog_from_domain_xml, .write = write_watchdog_element},
    {AT(watchdog_action), .write = write_watchdog_element},
    {AT(boot), .read = kvm_boot_order_read, .write = kvm_boot_order_write},
    {{NULL}},
};

GuestSpec *kvm_spec_read(const KvmXml *xml)
{
    GuestSpec *spec = guest_spec_new(GUEST_KIND_VM);
    xmlNode *domain = xmlDocGetRootElement(xml);
    kvm_devices_read(domain, spec);
    kvm_fields_read_from_xml(rows, domain, spec, spec);
    kvm_read_extra_qemu_args(domain, spec);
    guest_fields_deserialize(spec, kvm_xml_get_element_text(find_spec_metadata_element(domain)),
                             field_is_stored_in_metadata);

    /* Drop a passthrough mapping recorded under a name that now belongs to an ordinary disk. */
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!disk->passthrough)
            GUEST_UNSET(disk, mapping);
    return spec;
}

GuestSpec *kvm_spec_parse(const char *definition, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(definition, error);
    GuestSpec *spec = xml ? kvm_spec_read(xml) : NULL;
    if (spec)
        spec->definition = guest_spec_strdup(spec, definition);
    return spec;
}

void kvm_spec_write(KvmXml *xml, const GuestSpec *old, const GuestSpec *spec)
{
    xmlNode *domain = kvm_xml_root(xml);
    (void)kvm_vlans_move_metadata_to_nics(domain);
    kvm_devices_write(domain, old, spec);
    kvm_fields_write_to_xml(rows, &guest_spec_part_guest, domain, old, spec);
    kvm_numa_cells_write(domain, old, spec);
    kvm_memory_backing_write(domain, old, spec);
    kvm_hotplug_slots_write(domain, old, spec);
    kvm_hv_flags_and_x_vga_write(domain, old, spec);
    write_smbios(domain, old, spec);
    kvm_args_write(domain, old, spec);
    kvm_pci_follow_change(domain, old, spec);
    kvm_balloon_follow_change(domain, old, spec);
    kvm_tuning_follow_change(domain, old, spec);
    write_spec_metadata_xml(domain, spec);
}

KvmXml *kvm_spec_to_new_xml(GuestSpec *spec)
{
    static const char plain[] =
        "<domain type='kvm'>"
        "<os><type>hvm</type></os>"
        "<features><acpi/><apic/></features>"
        "<clock offset='utc'><timer name='rtc' tickpolicy='catchup'/>"
        "<timer name='hpet' present='no'/></clock>"
        "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot>"
        "<on_crash>destroy</on_crash>"
        "<devices>"
        "<controller type='usb' model='qemu-xhci'/>"
        "<controller type='scsi' model='virtio-scsi'/>"
        "<input type='tablet' bus='usb'/>"
        "<memballoon model='virtio'><stats period='5'/></memballoon>"
        "</devices></domain>";
    KvmXml *xml = kvm_xml_parse(plain, strlen(plain), NULL);
    kvm_spec_assign_disk_names(spec, NULL, NULL);
    kvm_spec_write(xml, &(const GuestSpec){0}, spec);
    return xml;
}
