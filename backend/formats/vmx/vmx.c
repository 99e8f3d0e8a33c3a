/* Reads a VM of VMware ESXi, Workstation or Fusion from its .vmx file and the disks that it
 * names. VMware does not document the keys; their meaning is inferred from files that it wrote.
 */
#include "backend/base/error.h"
#include "backend/formats/foreign_vm.h"
#include "backend/formats/format.h"
#include "backend/formats/vmx/text.h"

#include <string.h>

enum { DEFAULT_MEMORY = 32 /* MiB */, NUMBER_MAX = 1 << 24 };

/* A device that the .vmx file declares, with a key such as scsi0:1.present. */
typedef struct {
    char *name; /* in lower case: scsi0:1 */
    int bus;    /* index in buses[]; -1 if the device is not a drive */
    guint rank; /* position of the device's bus in the guest's drive order */
    guint64 number, unit;
    gconstpointer item; /* the spec's disk or NIC that was created from this device */
} Device;

typedef struct {
    ForeignVm *vm;
    ImportFile *file;
    VmxText *text;
    GArray *devices; /* present devices, drives first and in the guest's order */
    const Job *job;
} Reader;

static const char *const buses[] = {"scsi", "nvme", "sata", "ide"};

/* Sets *number to 0 if the key is absent. */
static gboolean get_number(const Reader *reader, const char *key, guint64 *number,
                           GError **error)
{
    const char *text = vmx_text_get(reader->text, NULL, key);
    *number = 0;
    return !text || g_ascii_string_to_unsigned(text, 10, 0, NUMBER_MAX, number, NULL) ||
           wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged: its setting %s is '%.40s'",
                     reader->file->name, key, text);
}

/* ---- devices ---- */

static int compare_devices(gconstpointer a, gconstpointer b)
{
    const Device *one = a, *other = b;
    if (one->rank != other->rank)
        return one->rank < other->rank ? -1 : 1;
    if (one->number != other->number)
        return one->number < other->number ? -1 : 1;
    return (one->unit > other->unit) - (one->unit < other->unit);
}

static void vmx_device_free_fields(gpointer device)
{
    g_free(((Device *)device)->name);
}

/* With a BIOS, IDE sorts first, so IDE disks keep their positions when others move to IDE. */
static GArray *list_present_vmx_devices(VmxText *text)
{
    const gboolean bios = !regex_search_nocase("^efi", vmx_text_get(text, NULL, "firmware"));
    GArray *devices = g_array_new(FALSE, FALSE, sizeof(Device));
    g_array_set_clear_func(devices, vmx_device_free_fields);

    PTR_EACH (const VmxSetting, setting, text->settings) {
        g_autofree char *key = g_ascii_strdown(setting->key, -1);
        if (!g_str_has_suffix(key, ".present") || !vmx_text_is_true(text, NULL, key))
            continue;

        Device device = {g_strndup(key, strlen(key) - strlen(".present")), -1};
        const size_t stem = strcspn(device.name, G_CSET_DIGITS);
        char *rest = NULL;
        device.number = g_ascii_strtoull(device.name + stem, &rest, 10);
        device.unit = *rest == ':' ? g_ascii_strtoull(rest + 1, NULL, 10) : 0;

        for (size_t bus = 0; *rest == ':' && bus < G_N_ELEMENTS(buses); bus++)
            if (stem == strlen(buses[bus]) && g_str_has_prefix(device.name, buses[bus]))
                device.bus = (int)bus;
        device.rank = device.bus < 0                                  ? G_MAXUINT
                      : bios && g_str_equal(buses[device.bus], "ide") ? 0
                                                                      : (guint)device.bus + 1;
        g_array_append_val(devices, device);
    }

    g_array_sort(devices, compare_devices);
    return devices;
}

static ForeignController parse_disk_controller(const Reader *reader, const Device *drive)
{
    static const ForeignController plain[] = {FOREIGN_LSI, FOREIGN_NVME, FOREIGN_SATA,
                                              FOREIGN_IDE};

    g_autofree char *name = g_strndup(drive->name, strcspn(drive->name, ":"));
    const char *model = vmx_text_get(reader->text, name, "virtualDev");
    if (regex_search_nocase("pvscsi", model))
        return FOREIGN_PVSCSI;
    if (regex_search_nocase("lsisas", model))
        return FOREIGN_LSI_SAS;
    return regex_search_nocase("buslogic", model) ? FOREIGN_BUSLOGIC : plain[drive->bus];
}

static gboolean is_cd(const Reader *reader, const Device *drive)
{
    return regex_search_nocase("cdrom", vmx_text_get(reader->text, drive->name, "deviceType"));
}

static gboolean parse_vmx_disk(const Reader *reader, Device *drive, GError **error)
{
    RestoreSource *source = &reader->vm->base;
    const char *name = vmx_text_get(reader->text, drive->name, "fileName");
    if (vmx_text_equals(reader->text, drive->name, "deviceType", "scsi-passthru")) {
        foreign_vm_report_skipped_device(reader->vm, drive->name);
        return TRUE;
    }
    if (!name)
        return wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged: its disk %s has no file",
                         source->name, drive->name);

    g_autoptr(ImportFile) file = import_file_open_sibling(reader->file, name, error);
    GuestDiskSpec *disk = NULL;
    if (file)
        disk =
            foreign_vm_add_disk(reader->vm, drive->name, parse_disk_controller(reader, drive),
                                file, 0, reader->job, error);
    if (!disk && error && wire_error_code(*error) == WIRE_ERROR_NOT_FOUND)
        return wire_fail_prefix(error,
                                "a file of the disk %s is missing: copy all .vmdk files of "
                                "the VM into the folder of %s: ",
                                drive->name, source->name);
    if (!disk)
        return wire_fail_prefix(error, "the disk %s of %s: ", drive->name, source->name);

    drive->item = disk;
    if (regex_search_nocase("nonpersistent", vmx_text_get(reader->text, drive->name, "mode")))
        restore_source_add_warning(
            source, "the VM's disk %s was nonpersistent, and becomes persistent", drive->name);
    if (regex_search_nocase("multi-writer", vmx_text_get(reader->text, drive->name, "sharing")))
        restore_source_add_warning(
            source,
            "the VM's multi-writer disk %s becomes a private copy, which no other VM shares",
            drive->name);
    return TRUE;
}

static void read_nic(const Reader *reader, Device *device)
{
    static const char *const networks[] = {"networkName", "dvs.portgroupId", "opaqueNetwork.id",
                                           "vnet", "connectionType"};

    VmxText *text = reader->text;
    const char *name = device->name, *model = vmx_text_get(text, name, "virtualDev"),
               *fixed = vmx_text_get(text, name, "address"),
               *generated = vmx_text_get(text, name, "generatedAddress"), *network = NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(networks) && !network; i++)
        network = vmx_text_get(text, name, networks[i]);
    const char *mac =
        fixed && (vmx_text_equals(text, name, "addressType", "static") || !generated)
            ? fixed
            : generated;

    GuestNicSpec *nic = foreign_vm_add_nic(reader->vm, name, model ? model : "vlance", mac,
                                           network ? network : "bridged");
    device->item = nic;
    if (nic && vmx_text_equals(text, name, "startConnected", "false"))
        GUEST_SET(nic, disconnect, true);
}

static void read_non_disk_device(const Reader *reader, Device *device)
{
    const char *name = device->name;
    if (regex_search_nocase("^ethernet\\d+$", name))
        read_nic(reader, device);
    else if (regex_search_nocase("^sata\\d+$", name))
        reader->vm->has_sata = TRUE;
    else if (g_str_equal(name, "vtpm"))
        foreign_vm_add_tpm(reader->vm);
    else if (g_str_equal(name, "serial0"))
        restore_source_log_config_change(
            &reader->vm->base, "the VM's serial port is connected to Gantry's console");
    else if (!regex_search_nocase(
                 "^((scsi|nvme|ide|pcibridge|hpet)\\d+|svga|ehci(:.*)?|usb(_xhci)?(:.*)?)$",
                 name))
        foreign_vm_report_skipped_device(reader->vm, name);
}

/* Only an ISO in the VM's folder is its own. An absolute path leads to a library that many VMs
 * share, or is the folder's path on another machine. */
static ImportFile *open_own_iso(const Reader *reader, const char *medium)
{
    const char *name = medium;
    if (regex_search_nocase("^([/\\\\]|[a-z]:)", medium))
        for (const char *at = medium; *at; at++)
            if (*at == '/' || *at == '\\')
                name = at + 1;

    return *name ? import_file_open_sibling(reader->file, name, NULL) : NULL;
}

/* The plan reports an ISO that is missing. */
static GuestDiskSpec *read_cd_drive(const Reader *reader, const char *name)
{
    const char *medium = NULL;
    if (vmx_text_equals(reader->text, name, "deviceType", "cdrom-image"))
        medium = vmx_text_get(reader->text, name, "fileName");

    g_autoptr(ImportFile) iso = medium ? open_own_iso(reader, medium) : NULL;
    return foreign_vm_add_cd(reader->vm, name, medium, iso);
}

static gboolean read_devices(const Reader *reader, GError **error)
{
    ARRAY_EACH (Device, device, reader->devices)
        if (device->bus >= 0 && !is_cd(reader, device) &&
            !parse_vmx_disk(reader, device, error))
            return FALSE;

    ARRAY_EACH (Device, device, reader->devices) {
        const char *name = device->name;
        if (device->bus < 0)
            read_non_disk_device(reader, device);
        else if (is_cd(reader, device))
            device->item = read_cd_drive(reader, name);
    }
    return TRUE;
}

/* ---- the boot order ---- */

static void add_boot_device_by_name(const Reader *reader, const char *name)
{
    ARRAY_EACH (const Device, device, reader->devices)
        if (g_ascii_strcasecmp(device->name, name) == 0)
            foreign_vm_add_boot_device(reader->vm, device->item);
}

static GStrv get_vmx_bios_setting_as_list(const Reader *reader, const char *key,
                                          const char *fallback)
{
    const char *text = vmx_text_get(reader->text, "bios", key);
    return g_strsplit_set(text ? text : fallback, ", ", FOREIGN_DISKS_MAX);
}

/* Reads bios.bootOrder = "cdrom,hdd,ethernet0" and bios.hddOrder = "scsi0:1". */
static void read_boot_order(const Reader *reader)
{
    g_auto(GStrv) kinds = get_vmx_bios_setting_as_list(reader, "bootOrder", "hdd");
    g_auto(GStrv) disks = get_vmx_bios_setting_as_list(reader, "hddOrder", "");

    for (char **kind = kinds; *kind; kind++) {
        const gboolean hdd = g_ascii_strcasecmp(*kind, "hdd") == 0;
        for (char **disk = disks; hdd && *disk; disk++)
            add_boot_device_by_name(reader, *disk);
        if (hdd || g_ascii_strcasecmp(*kind, "cdrom") == 0)
            foreign_vm_append_boot_drives(reader->vm, !hdd);
        else
            add_boot_device_by_name(reader, *kind);
    }
}

/* ---- the VM as a whole ---- */

static gboolean read_general_vm_settings(const Reader *reader, GError **error)
{
    ForeignVm *vm = reader->vm;
    GuestSpec *spec = vm->base.spec;
    VmxText *text = reader->text;
    guint64 memory, cpus, cores, version;

    if (!get_number(reader, "memSize", &memory, error))
        return FALSE;
    if (!get_number(reader, "numvcpus", &cpus, error))
        return FALSE;
    if (!get_number(reader, "cpuid.coresPerSocket", &cores, error))
        return FALSE;
    if (!get_number(reader, "virtualHW.version", &version, error))
        return FALSE;
    if (!foreign_vm_set_os(vm, vmx_text_get(text, NULL, "guestOS"), error))
        return FALSE;

    spec->name = guest_spec_strdup(spec, vmx_text_get(text, NULL, "displayName"));
    spec->notes = guest_spec_strdup(spec, vmx_text_get(text, NULL, "annotation"));
    GUEST_SET(spec, memory, (gint64)(memory ? memory : DEFAULT_MEMORY) << 20);
    foreign_vm_set_cpus(vm, cpus, MAX(cores, 1));
    foreign_vm_set_uuid(vm, vmx_text_get(text, "uuid", "bios"),
                        vmx_text_equals(text, "acpi", "smbiosVersion2.7", "false") ? 0
                                                                                   : version);

    const gboolean has_low = vmx_text_get(text, "vm", "genid") != NULL;
    if (vmx_text_get(text, "vm", "genidX") && has_low)
        spec->genid = guest_spec_own_pointer(spec, g_uuid_string_random());
    if (vmx_text_get(text, "checkpoint", "vmState"))
        restore_source_add_loss(
            &vm->base, "the VM is suspended, and its memory is left out: it starts as after "
                       "a power cut, unless you shut it down in VMware first");

    GUEST_SET(spec, secureboot, vmx_text_is_true(text, "uefi", "secureBoot.enabled"));
    if (!regex_search_nocase("^efi", vmx_text_get(text, NULL, "firmware")))
        return TRUE;

    const char *nvram = vmx_text_get(text, NULL, "nvram");
    spec->bios = "ovmf";
    vm->nvram = import_file_open_sibling(reader->file, nvram ? nvram : "nvram", NULL);
    return TRUE;
}

/* Reports unused settings, except those of devices: a present device was already reported as a
 * whole, and an absent one's settings do not apply. */
static void report_skipped_settings(const Reader *reader)
{
    PTR_EACH (const VmxSetting, setting, reader->text->settings) {
        g_autofree char *device = g_strndup(setting->key, strcspn(setting->key, "."));
        if (setting->was_read ||
            regex_search_nocase("^(floppy|sound|serial|parallel|vtpm|encryption)", device) ||
            (regex_search_nocase("^(scsi|nvme|sata|ide|ethernet)\\d", device) &&
             (!vmx_text_is_true(reader->text, device, "present") ||
              regex_search_nocase(
                  "\\.(virtualDev|fileName|startConnected|clientDevice|autodetect|exclusive"
                  "|addressType|connectionType|vnet|(dvs|opaqueNetwork)\\..*)$",
                  setting->key))))
            continue;
        foreign_vm_record_skipped_setting(reader->vm, setting->key, setting->value);
    }
}

/* Fails with WIRE_ERROR_STATE if VMware has locked the VM, unless the files are read from the
 * VM's own host, which can tell directly whether it runs. */
static RestoreSource *open_vmx(const ImportSourceRef *from, const char *id, const Job *job,
                               GError **error)
{
    ImportFile *file = from->file;
    g_autoptr(GBytes) bytes = import_file_load(file, VMX_TEXT_MAX, error);
    if (!bytes || !import_file_check_no_vmware_lock(file, error))
        return NULL;

    g_autoptr(VmxText) text =
        vmx_text_parse(file->name, g_bytes_get_data(bytes, NULL), file->size, error);
    if (!text)
        return NULL;
    if (vmx_text_get(text, "encryption", "data") && !vmx_text_get(text, NULL, "memSize"))
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "%s is encrypted: decrypt the VM in VMware", file->name);

    g_autoptr(GArray) devices = list_present_vmx_devices(text);
    const Reader reader = {foreign_vm_new(file->name), file, text, devices, job};
    g_autoptr(RestoreSource) source = &reader.vm->base;
    if (text->lines->len)
        restore_source_add_warning(
            source, "%u lines of the .vmx file are not settings, and are ignored",
            text->lines->len);

    if (!read_general_vm_settings(&reader, error) || !read_devices(&reader, error))
        return NULL;
    read_boot_order(&reader);
    report_skipped_settings(&reader);

    if (!source->spec->name) {
        g_autofree char *name = g_path_get_basename(file->name);
        const char *dot = strrchr(name, '.');
        source->spec->name = guest_spec_own_pointer(
            source->spec, g_strndup(name, dot ? (size_t)(dot - name) : strlen(name)));
    }
    foreign_vm_complete_spec(reader.vm);
    return g_steal_pointer(&source);
}

static gboolean looks_like_vmx_file(const guint8 *head, size_t length)
{
    g_autoptr(VmxText) text = vmx_text_parse_head((const char *)head, length);
    if (vmx_text_get(text, "config", "version") || vmx_text_get(text, "virtualHW", "version") ||
        vmx_text_get(text, NULL, "memSize"))
        return TRUE;
    return vmx_text_get(text, "encryption", "data") && !vmx_text_get(text, NULL, "createType");
}

const ImportFormat import_format_vmx = {"vmx", "a VMware VM", looks_like_vmx_file, NULL,
                                        open_vmx};
