/* Methods: creating guests. A guest's fields are defined here once, with Proxmox VE's names:
 * the form, the command line, validation, the defaults and the members of GuestSpec are all
 * derived from these rows. */
#include "backend/wire/methods/table.h"
#include "backend/wire/spec_rows.h"

#define NUMBER                                                                                 \
    ROW("number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                \
        .label = "Number", .help = "the guest's number" BY_DEFAULT("the lowest free one"))

#define WINDOWS    "ostype=win11|win10"
#define WINDOWS_11 "ostype=win11"
#define OSTYPE                                                                                 \
    ROW("ostype", WIRE_TYPE_STRING, false, .choices = "l26|win11|win10|other",                 \
        .label = "OS type", .when = "type=vm", .initial = "l26",                               \
        .help = "the guest's OS, l26 for Linux; a new VM gets hardware to suit it")
#define NIC                                                                                    \
    ROW("nic", WIRE_TYPE_STRING, true, 4, 5, .page = "Network", .label = "NIC",                \
        .names = WIRE_NAMES_NIC, .help = "the NIC: net0, net1")
#define NO_FIREWALL                                                                            \
    ROW("no_firewall", WIRE_TYPE_BOOLEAN, false, .label = "No firewall",                       \
        .help = "exempt this NIC from the guest's firewall")
#define QUEUES                                                                                 \
    ROW("queues", WIRE_TYPE_INTEGER, false, 1, 64, .label = "Queues", .when = "type=vm",       \
        .help = "the queues of a virtio NIC; up to one for each vCPU is useful")
#define HOTPLUG                                                                                \
    ROW("hotplug", WIRE_TYPE_STRING, false, .choices = "none|cpu|memory|cpu,memory",           \
        .page = "CPU and memory", .label = "Hotplug", .when = "type=vm",                       \
        .help = "what can be added and removed while the VM runs" BY_DEFAULT("none"))
#define UNSET                                                                                  \
    ROW("unset", WIRE_TYPE_STRINGS, false, 1, 64, .label = "Unset",                            \
        .help = "settings to remove, e.g. vlan or gateway")

/* These apply to both VMs and containers, unless `when` restricts them. */
static const WireParameter create_parameters[] = {
    {"type", WIRE_TYPE_STRING, true, .choices = "vm|ct", .page = "General", .label = "Type",
     .initial = "vm", .help = "a virtual machine or a container"},
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "the guest's name and host name: letters, digits, '-' and '.'"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start when created",
     .help = "start the guest once it is created"},
    {"onboot", WIRE_TYPE_BOOLEAN, false, .label = "Start at boot",
     .help = "start the guest when the node boots"},
    {"unprivileged", WIRE_TYPE_BOOLEAN, false, .label = "Unprivileged", .when = "type=ct",
     .initial = "true", .help = "the container's root has no privileges on the node"},
    NUMBER,
    OSTYPE,
    {"pool", WIRE_TYPE_STRING, false, 1, 64, .label = "Pool", .names = WIRE_NAMES_POOL,
     .help = "the pool for the guest" BY_DEFAULT("none")},
    {"tags", WIRE_TYPE_STRINGS, false, 0, 64, .label = "Tags", .help = "the guest's tags"},
    {"image", WIRE_TYPE_STRING, false, 1, 1024, .page = "Disks", .label = "Disk image",
     .when = "type=vm", .names = WIRE_NAMES_MEDIUM,
     .help = "a cloud image to copy as the first disk: STORAGE:VOLUME or a path on the node"},
    {"iso", WIRE_TYPE_STRING, false, 1, 1024, .label = "ISO image", .when = "type=vm",
     .names = WIRE_NAMES_MEDIUM,
     .help = "the ISO for the CD drive: STORAGE:VOLUME or a path on the node"},
    {"press_key", WIRE_TYPE_BOOLEAN, false, .label = "Press the CD's key", .when = WINDOWS,
     .unless = {WINDOWS, "true"},
     .help =
         "answer Windows's 'Press any key to boot from CD' at the first start, if the disks "
         "are empty"},
    {"template", WIRE_TYPE_STRING, false, 1, 1024, .label = "Template", .when = "type=ct",
     .names = WIRE_NAMES_MEDIUM,
     .help = "the container template: STORAGE:VOLUME, a node's path, or docker://IMAGE"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the disks" BY_DEFAULT("the first that may hold them")},
    {"disk", WIRE_TYPE_BYTES, false, 0, 64 * TIB, .syntax = WIRE_SYNTAX_DISK_GIB,
     .label = "Disk size", .unless = {WINDOWS, "64G"},
     .help = "size of the first disk; default: the image's size, or 32G; 0: no disk",
     .default_text = "the image's size, or 32G"},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw|tree", .label = "Format",
     .help = "in a directory, raw has no snapshots, and a container's tree no size limit"},
    {"volume", WIRE_TYPE_STRINGS, false, 0, 32, .label = "Volumes", .when = "type=ct",
     .offers = "guest.image_volumes",
     .help = "PATH:SIZE[:STORAGE], e.g. /data:20G: a volume that starts with that directory's "
             "files"},
    {"bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",
     .when = "type=vm", .initial = "scsi", .unless = {WINDOWS, "sata"},
     .help = "the bus that the disks are attached to"},
#include "backend/wire/methods/disk_fields.inc"

#include "backend/wire/methods/guest_fields.inc"
    {"spec", WIRE_TYPE_OBJECT, false, .secret = true,
     .help = "the whole guest, in the format of 'gantry guest spec', instead of the other "
             "settings"},
    END_OF_PARAMETERS};

static const WireParameter change_parameters[] = {
    GUEST,
    {"spec", WIRE_TYPE_OBJECT, true, .secret = true,
     .help = "the desired guest spec, in the format of 'gantry guest spec'"},
    {"digest", WIRE_TYPE_STRING, false, 1, 32, .names = WIRE_NAMES_DIGEST,
     .help = "apply only if the definition still has this digest of the guest's spec"},
    {"password", WIRE_TYPE_STRING, false, 1, 256, .secret = true,
     .help = "a new password for the login user, in place of the spec's"},
    {"live", WIRE_TYPE_STRINGS, false, 0, 2, .choices = "network|disk",
     .help = "fail if a running VM cannot plug or unplug such a device; network also replugs a "
             "NIC whose model, MAC address, MTU or queues change"},
    END_OF_PARAMETERS};

static const WireParameter configure_parameters[] = {
    GUEST,
    {"digest", WIRE_TYPE_STRING, false, 1, 32, .names = WIRE_NAMES_DIGEST,
     .help = "apply only if the definition still has this digest from 'gantry guest fields'"},
#include "backend/wire/methods/guest_fields.inc"
    {"seed", WIRE_TYPE_STRING, false, 1, 64, .label = "Cloud-init storage", .when = "type=vm",
     .names = WIRE_NAMES_STORAGE,
     .help =
         "rewrite the cloud-init seed image on this storage" BY_DEFAULT("the first disk's")},
#include "backend/wire/methods/disk_fields.inc"
    {"boot", WIRE_TYPE_STRINGS, false, 1, 32, .page = "Boot", .label = "Boot order",
     .when = "type=vm",
     .help = "boot devices in order: disks and drives as 'gantry guest disks' lists them, and "
             "net0 for the first NIC"},
    OSTYPE,
    HOTPLUG,
    {"vcpus", WIRE_TYPE_INTEGER, false, 1, 4096, .label = "vCPUs", .when = "type=vm",
     .help = "how many of its CPUs are plugged in" BY_DEFAULT("all")},
    {"unset_env", WIRE_TYPE_STRINGS, false, 1, 512, .page = WIRE_PAGE_APPLICATION,
     .label = "Remove variables", .when = "type=ct",
     .help = "the names of your variables to remove; the image's values apply again"},
    {"revert", WIRE_TYPE_STRINGS, false, 1, 64, .page = "Pending", .label = "Revert",
     .help = "settings whose pending change is to be discarded"},
    UNSET,
    END_OF_PARAMETERS};

static const WireParameter nic_add_parameters[] = {GUEST,
#include "backend/wire/methods/card_fields.inc"
                                                   NO_FIREWALL, QUEUES, END_OF_PARAMETERS};

static const WireParameter nic_set_parameters[] = {GUEST,       NIC,
#include "backend/wire/methods/card_fields.inc"
                                                   NO_FIREWALL, QUEUES,
                                                   UNSET,       END_OF_PARAMETERS};

static const WireParameter disk_set_parameters[] = {
    GUEST,
    {"disk", WIRE_TYPE_STRING, true, 1, 64, .page = "Disks", .label = "Disk",
     .names = WIRE_NAMES_VM_DISK, .help = "the disk, as 'gantry guest disks' lists it: sda"},
    {"bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata", .label = "Bus",
     .when = "type=vm",
     .help = "the bus that the disk is attached to; the VM must be off, and have its driver"},
#include "backend/wire/methods/disk_fields.inc"
    {"aio", WIRE_TYPE_STRING, false, .choices = "threads|native|io_uring", .label = "I/O mode",
     .when = "type=vm",
     .help = "QEMU's I/O mode; native needs the cache mode none or directsync"},
    UNSET,
    END_OF_PARAMETERS};

static const WireParameter tune_parameters[] = {
    GUEST,
    {"keep", WIRE_TYPE_STRINGS, false, 1, 5,
     .choices = "emulation|iothread|channels|sleep|address",
     .help = "settings to leave as they are"},
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "only show what would change"},
    END_OF_PARAMETERS};

static const WireParameter spec_parameters[] = {
    GUEST,
    {"snapshot", WIRE_TYPE_STRING, false, 1, 128, .names = WIRE_NAMES_SNAPSHOT,
     .help = "the guest as it was at this snapshot" BY_DEFAULT("as it is now")},
    END_OF_PARAMETERS};

static const WireParameter clone_parameters[] = {
    GUEST,
    {"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Name",
     .help = "the new guest's name, which is its host name too"},
    {"snapshot", WIRE_TYPE_STRING, false, 1, 128, .label = "From snapshot",
     .names = WIRE_NAMES_SNAPSHOT,
     .help = "clone the guest as it was at this snapshot" BY_DEFAULT("as it is now")},
    {"target", WIRE_TYPE_STRING, false, 1, 63, .label = "Node", .names = WIRE_NAMES_NODE,
     .help = "the node for the clone" BY_DEFAULT("the original's")},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the clone's disks" BY_DEFAULT("the original's")},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw", .label = "Format",
     .when = "type=vm", .help = "the format of a VM's disks" BY_DEFAULT("the original's")},
    {"linked", WIRE_TYPE_BOOLEAN, false, .label = "Linked", .when = "state=template",
     .help = "templates only: an instant, small clone based on the template's disks"},
    {"start", WIRE_TYPE_BOOLEAN, false, .label = "Start when created",
     .help = "start the guest once it is created"},
    NUMBER,
    {"address", WIRE_TYPE_STRING, false, 1, 49, .label = "IPv4 address",
     .names = WIRE_NAMES_ADDRESS,
     .help = "e.g. 192.0.2.5/24, or dhcp" BY_DEFAULT("the same as the original")},
    {"gateway", WIRE_TYPE_STRING, false, 1, 45, .label = "Gateway", .names = WIRE_NAMES_ADDRESS,
     .help = "the default gateway, or none" BY_DEFAULT("the same as the original")},
    {"address6", WIRE_TYPE_STRING, false, 1, 49, .label = "IPv6 address",
     .names = WIRE_NAMES_ADDRESS,
     .help = "e.g. 2001:db8::5/64, auto or dhcp" BY_DEFAULT("the same as the original")},
    {"gateway6", WIRE_TYPE_STRING, false, 1, 45, .label = "IPv6 gateway",
     .names = WIRE_NAMES_ADDRESS,
     .help = "the IPv6 default gateway, or none" BY_DEFAULT("the same as the original")},
    {"hostname", WIRE_TYPE_STRING, false, 1, 63, .label = "",
     .help = "its host name, and its name for Proxmox VE's clients" BY_DEFAULT("the name")},
    END_OF_PARAMETERS};

const WireMethod wire_methods_create[] = {
    READ("guest.media", NULL, "the disk images, ISOs and container templates on this node",
         "the members below",
         RETURNS(FIELD("image", STRINGS, "disk images, as STORAGE:VOLUME"),
                 FIELD("iso", STRINGS, "ISOs, likewise"),
                 FIELD("template", STRINGS, "container templates, likewise"), SILENT_FIELD)),
    READ("guest.fields", PARAMETERS(GUEST), "a guest's settings and pending changes",
         "the members below",
         RETURNS(FIELD("type", STRING, "vm or ct"),
                 FIELD("digest", STRING, "for guest.configure"),
                 FIELD("fields", JSON, "the values for the next start"),
                 FIELD("pending", JSON, "the running values that still differ"))),
    READ("guest.spec", spec_parameters, "a guest's whole description, with its disks and NICs",
         "the members below; for another node's guest only type, spec and node",
         RETURNS(FIELD("type", TEXT, "vm or ct"), FIELD("digest", STRING, "for guest.change"),
                 FIELD("spec", JSON, "effective from the next start"),
                 FIELD("running", JSON, "the spec in effect, while it runs"),
                 FIELD("node", STRING, "its node, if that is another"))),
    TASK_COMMAND("guest.change", OPERATOR, change_parameters,
                 "changes a guest to match a spec, all or nothing; operators may change only "
                 "tags, notes, pool, start at boot and CDs"),
    TASK_COMMAND("guest.nic_add", ADMIN, nic_add_parameters,
                 "adds a NIC to a guest; a running VM gets it immediately"),
    TASK_COMMAND("guest.nic_set", ADMIN, nic_set_parameters,
                 "changes the given settings of a NIC"),
    TASK_COMMAND("guest.nic_remove", ADMIN, PARAMETERS(GUEST, NIC),
                 "removes a NIC; a VM's later NICs are renumbered"),
    STORED_COMMAND(
        "guest.identify", ADMIN,
        PARAMETERS(
            GUEST,
            {"as", WIRE_TYPE_STRING, true, .choices = "same|new",
             .help =
                 "same: it keeps its number, roles and backups; new: it gets another number, "
                 "and the old guest's roles, tags, firewall rules and replicas are removed"}),
        "decides whether a container that was changed outside of Gantry is still the same "
        "guest",
        "guest, its ID from now on"),
    TASK_COMMAND("guest.reconnect", ADMIN, PARAMETERS(GUEST),
                 "attaches a running guest's NICs to their bridges again, with their VLANs and "
                 "firewall rules"),
    TASK_COMMAND("guest.disk_set", ADMIN, disk_set_parameters,
                 "changes one disk of a VM; limits apply at once, the rest at its next start"),
    TASK_ROW("guest.tune", ADMIN, tune_parameters,
             "gives a VM the fastest settings that its node supports, or an application the "
             "surroundings of a new one, from its next start on",
             RETURNS(FIELD("changes", JSON, "the settings that change"))),
    TASK_COMMAND(
        "guest.enroll_keys", ADMIN,
        PARAMETERS(GUEST, {"bitlocker_suspended", WIRE_TYPE_BOOLEAN, false,
                           .label = "BitLocker is suspended",
                           .help = "BitLocker is suspended or not in use; otherwise it "
                                   "would ask for its recovery key"}),
        "adds Microsoft's Secure Boot certificates of 2023 to a stopped VM"),
    {"guest.configure", ADMIN, true, true, configure_parameters,
     "changes the given settings of a guest", "task, the identifier of the task",
     .words = "guest set"},
    {"guest.image_volumes", ADMIN, false, false,
     PARAMETERS({"template", WIRE_TYPE_STRING, true, 1, 1024, .names = WIRE_NAMES_MEDIUM,
                 .help = "docker://IMAGE, or an archive"}),
     "the directories in which an OCI image keeps its data", "offers",
     RETURNS(OFFERS_FIELD("volume"))},
    TASK_COMMAND("guest.clone", ADMIN, clone_parameters,
                 "clones a guest; the clone gets its own name, addresses and keys"),
    TASK_ROW("guest.clone_plan", ADMIN, clone_parameters,
             "lists what guest.clone would renew or leave out"),
    TASK_ROW("guest.clone_to", ADMIN, clone_parameters,
             "the task of guest.clone for another node: clones here, then migrates the clone"),
    TASK_COMMAND(
        "guest.template", ADMIN,
        PARAMETERS(
            GUEST,
            {"off", WIRE_TYPE_BOOLEAN, false,
             .help = "turn the template back into a guest; it must have no linked clones"}),
        "turns a guest into a template, which can be cloned but not started"),
    TASK_COMMAND(
        "guest.create", ADMIN, create_parameters,
        "creates a VM (from a disk image, an ISO or empty) or a container (from a template)"),
    {.name = NULL},
};

/* ---- a spec ---- */

#define VM .when = "type=vm"
#define CT .when = "type=ct"
#define SMBIOS(name)                                                                           \
    ROW("smbios_" name, WIRE_TYPE_STRING, false, 1, 512, VM,                                   \
        .help = "the system's " name " in the SMBIOS tables; visible to viewers")
#define SNIPPET(name, file)                                                                    \
    ROW("snippet_" name, WIRE_TYPE_STRING, false, 1, 256, VM,                                  \
        .help = "STORAGE:snippets/FILE, used as the cloud-init seed's entire " file)

const WireParameter wire_spec_guest[] = {
    {"name", WIRE_TYPE_STRING, false, 1, 128, .help = "the guest's name"},
    {"uuid", WIRE_TYPE_STRING, false, 36, 36, .help = "set when the guest is created"},
#define SPEC
#include "backend/wire/methods/guest_fields.inc"
    OSTYPE,
    {"boot", WIRE_TYPE_STRINGS, false, 0, 32, VM, .help = "names or labels of disks, and net0"},
    {"millicpus", WIRE_TYPE_INTEGER, false, 0, 512000,
     .help = "the CPU limit in thousandths of a node's CPU; 0: none"},
    {"threads", WIRE_TYPE_INTEGER, false, 1, 8, VM,
     .help = "threads per core; absent where the definition has no topology"},
    {"vcpus", WIRE_TYPE_INTEGER, false, 1, 4096, VM,
     .help = "plugged-in CPUs" BY_DEFAULT("all")},
    HOTPLUG,
    {"emulated", WIRE_TYPE_BOOLEAN, false, VM, .help = "the CPU is emulated, without KVM"},
    {"cpu_flags", WIRE_TYPE_STRING, false, 2, 512, VM,
     .help = "CPU flags to add to or remove from the CPU type: +aes -pcid"},
    {"kvm_hidden", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "hide the KVM signature from the guest"},
    {"serial1", WIRE_TYPE_BOOLEAN, false, VM, .help = "a second serial port"},
    {"serial2", WIRE_TYPE_BOOLEAN, false, VM, .help = "a third serial port"},
    {"serial3", WIRE_TYPE_BOOLEAN, false, VM, .help = "a fourth serial port"},
    {"watchdog", WIRE_TYPE_STRING, false, .choices = "i6300esb|ib700", VM,
     .help = "the model of its watchdog"},
    {"watchdog_action", WIRE_TYPE_STRING, false,
     .choices = "reset|shutdown|poweroff|pause|none", VM,
     .help = "the action when the watchdog expires" BY_DEFAULT("reset")},
    SMBIOS("manufacturer"),
    SMBIOS("product"),
    SMBIOS("version"),
    SMBIOS("serial"),
    SMBIOS("sku"),
    SMBIOS("family"),
    {"vga_memory", WIRE_TYPE_INTEGER, false, 4, 512, VM, .unit = "MiB",
     .help = "video memory, rounded up to a power of two" BY_DEFAULT("16")},
    {"clipboard", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "share the clipboard over VNC; the guest needs spice-vdagent"},
    {"audio", WIRE_TYPE_STRING, false, .choices = "ich9|ich6|ac97", VM,
     .help = "the sound card's model; it has no audio backend"},
    {"hv_vendor", WIRE_TYPE_STRING, false, 1, 12, VM,
     .help = "the vendor ID that the Hyper-V interface reports"},
    {"iommu", WIRE_TYPE_STRING, false, .choices = "intel|virtio", VM,
     .help = "the model of the virtual IOMMU; needs the q35 chipset"},
    {"config_drive", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "use OpenStack's config drive format for the cloud-init seed" BY_DEFAULT(
         "NoCloud, except for Windows")},
    {"smbios_uuid", WIRE_TYPE_STRING, false, 36, 36, VM,
     .help = "the UUID that the guest OS sees" BY_DEFAULT("uuid")},
    {"args", WIRE_TYPE_STRING, false, 1, 16384, VM, .secret = true,
     .help = "extra QEMU arguments, quoted as in a shell"},
    {"lxc", WIRE_TYPE_STRING, false, 1, 32768, CT, .secret = true,
     .help = "extra LXC configuration lines, e.g. 'lxc.cap.drop = mknod'; appended last"},
    {"hookscript", WIRE_TYPE_STRING, false, 1, 256,
     .help = "STORAGE:snippets/FILE, which root runs before and after each start and stop"},
    SNIPPET("user", "user-data"),
    SNIPPET("vendor", "vendor-data"),
    SNIPPET("network", "network-config"),
    SNIPPET("meta", "meta-data"),
    {"acpi", WIRE_TYPE_BOOLEAN, false, VM, .help = "ACPI; a new VM has it"},
    {"tablet", WIRE_TYPE_BOOLEAN, false, VM, .help = "a USB tablet; a new VM has one"},
    {"localtime", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "the hardware clock uses local time" BY_DEFAULT("on for Windows")},
    {"keyboard", WIRE_TYPE_STRING, false, 2, 16, VM, .help = "the display's keymap, e.g. de"},
    {"genid", WIRE_TYPE_STRING, false, 36, 36, VM, .help = "the VM generation ID, a UUID"},
    {"identity", WIRE_TYPE_STRING, false, 1, 36, VM,
     .help = "if this is the VM's UUID, cloud-init keeps the machine ID and SSH host keys"},
    {"hostname", WIRE_TYPE_STRING, false, 1, 64, CT, .help = "default: the guest's name",
     .default_text = "the guest's name"},
    {"timezone", WIRE_TYPE_STRING, false, 1, 64, CT,
     .help = "Europe/Berlin, or host for the node's" BY_DEFAULT("the template's")},
    {"mount_types", WIRE_TYPE_STRING, false, 1, 256, CT,
     .help = "extra file system types that AppArmor lets the container mount: nfs cifs"},
    {"unprivileged", WIRE_TYPE_BOOLEAN, false, CT, .initial = "true",
     .help = "set when the container is created"},
    {"remembered", WIRE_TYPE_STRING, false, 0, WIRE_STRING_MAX,
     .help = "free text for clients, stored in the definition and visible to viewers"},
    {"onboot", WIRE_TYPE_BOOLEAN, false, .help = "start the guest when the node boots"},
    /* These are stored in the guest's document in the cluster store. */
    {"start_order", WIRE_TYPE_INTEGER, false, 0, 100000, .help = "with onboot; lowest first"},
    {"start_delay", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .unit = "s",
     .help = "with onboot: the wait before the next guest starts"},
    {"tags", WIRE_TYPE_STRINGS, false, 0, 64, .help = "the guest's tags"},
    {"notes", WIRE_TYPE_STRING, false, 0, WIRE_STRING_MAX, .help = "free text"},
    {"description", WIRE_TYPE_STRING, false, 0, 256, .help = "a one-line description"},
    {"pool", WIRE_TYPE_STRING, false, 0, 64, .help = "the guest's pool"},
    {"is_template", WIRE_TYPE_BOOLEAN, false,
     .help = "the guest is a template: it can be cloned but not started"},
    {"protection", WIRE_TYPE_BOOLEAN, false,
     .help = "the guest and its disks cannot be deleted"},
    /* These are read-only. */
    {"arch", WIRE_TYPE_STRING, false, .help = "the architecture: x86_64"},
    {"nvram", WIRE_TYPE_STRING, false, VM, .help = "the file of the UEFI variables"},
    {"shared_memory", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "the VM uses shared memory, which virtiofs needs"},
    {"osinfo", WIRE_TYPE_STRING, false, VM, .help = "libosinfo's identifier of the system"},
    {"distribution", WIRE_TYPE_STRING, false, CT,
     .help = "ID and ID_LIKE of its template's os-release: ubuntu debian"},
    {"node_nameserver", WIRE_TYPE_STRING, false, CT,
     .help =
         "the nameserver inherited from the node because the Proxmox configuration set none"},
    {"oci_image", WIRE_TYPE_STRING, false, CT, .label = "Image",
     .help = "the OCI image that the root was made from"},
    {"oci_digest", WIRE_TYPE_STRING, false, CT, .label = "Digest",
     .help = "that image's digest"},
    {"oci_config", WIRE_TYPE_STRING, false, CT, .secret = true,
     .help = "that image's defaults for the application, as JSON"},
    {"copy_of", WIRE_TYPE_STRINGS, false, CT,
     .help = "fingerprints of the originals whose bound VOLUME it got; see share_data"},
    {"unknown", WIRE_TYPE_STRINGS, false, CT,
     .help = "configuration lines that match no field, as 'key = value'"},
    END_OF_PARAMETERS};

#define BYTES_LIMIT(name, text)                                                                \
    ROW(name, WIRE_TYPE_BYTES, false, 1024, TIB, VM, .syntax = WIRE_SYNTAX_RATE_BYTES,         \
        .help = (text))
#define IOPS_LIMIT(name, text)                                                                 \
    ROW(name, WIRE_TYPE_INTEGER, false, 1, G_MAXINT32, VM, .help = (text))

const WireParameter wire_spec_disk[] = {
    {"name", WIRE_TYPE_STRING, false, 1, 1024,
     .help = "sda, or a container's mount point" BY_DEFAULT("the first free one")},
    {"label", WIRE_TYPE_STRING, false, 1, 32, .help = "your own name for it"},
    {"cdrom", WIRE_TYPE_BOOLEAN, false, VM, .help = "a CD drive, empty without a volume"},
    {"seed", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "the cloud-init seed image; regenerated if volume is absent"},
    {"volume", WIRE_TYPE_STRING, false, 1, 1024,
     .help = "STORAGE:VOLUME, or a path that is in no storage; absent: a new one"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .help = "where a new volume is created"},
    {"size", WIRE_TYPE_BYTES, false, 0, 64 * TIB, .syntax = WIRE_SYNTAX_DISK_GIB,
     .help = "default: the image's size", .default_text = "the image's size"},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw|tree",
     .help = "default: what suits the storage", .default_text = "what suits the storage"},
    {"image", WIRE_TYPE_STRING, false, 1, 1024,
     .help = "the disk image or container template that a new volume is filled from"},
    {"path", WIRE_TYPE_STRING, false, 1, 1024, CT, .help = "the mount point; / for the root"},
    {"bus", WIRE_TYPE_STRING, false, .choices = "scsi|virtio|sata|ide", VM,
     .help = "default: the first disk's", .default_text = "the first disk's"},
    {"readonly", WIRE_TYPE_BOOLEAN, false, .help = "the guest cannot write to it"},
#include "backend/wire/methods/disk_fields.inc"
    {"aio", WIRE_TYPE_STRING, false, .choices = "threads|native|io_uring", VM,
     .help = "QEMU's asynchronous I/O mode"},
    {"serial", WIRE_TYPE_STRING, false, 1, 36, VM, .help = "its serial number"},
    {"wwn", WIRE_TYPE_STRING, false, 16, 18, VM,
     .help = "its world wide name, of 16 hexadecimal digits; scsi and ide only"},
    BYTES_LIMIT("total_bps", "the limit for bytes read and written per second"),
    BYTES_LIMIT("read_bps_burst", "the burst limit, above --read-bps"),
    BYTES_LIMIT("write_bps_burst", "the burst limit, above --write-bps"),
    IOPS_LIMIT("total_iops", "the limit for read and write operations per second"),
    IOPS_LIMIT("read_iops_burst", "the burst limit, above --read-iops"),
    IOPS_LIMIT("write_iops_burst", "the burst limit, above --write-iops"),
    {"passthrough", WIRE_TYPE_BOOLEAN, false,
     .help = "volume is a disk or directory of the node, excluded from snapshots and backups"},
    {"mapping", WIRE_TYPE_STRING, false, 1, 32, .help = "the mapping that names such a volume"},
    {"no_backup", WIRE_TYPE_BOOLEAN, false, .label = "Not backed up",
     .help = "exclude the disk from backups"},
    {"no_replicate", WIRE_TYPE_BOOLEAN, false, .label = "Not replicated",
     .help = "exclude the disk from replication"},
    {"shareable", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "shared with other VMs; read-only field"},
    END_OF_PARAMETERS};

const WireParameter wire_spec_nic[] = {
    {"index", WIRE_TYPE_INTEGER, false, 0, 31, .help = "1 for net1; there may be gaps"},
#include "backend/wire/methods/card_fields.inc"
    NO_FIREWALL,
    {"trunks", WIRE_TYPE_STRING, false, 1, 1024,
     .help = "the VLANs that pass through tagged: 10,20-30"},
    {"queues", WIRE_TYPE_INTEGER, false, 1, 64, VM,
     .help = "the number of queues of a virtio NIC"},
    {"ifname", WIRE_TYPE_STRING, false, 1, 15, CT,
     .help = "the interface name in the container" BY_DEFAULT("eth1")},
    {"connection", WIRE_TYPE_STRING, false,
     .help = "bridge, network, ...; read-only, except that a new NIC without a bridge sets "
             "user or veth"},
    {"network", WIRE_TYPE_STRING, false, VM, .help = "the libvirt network; read-only"},
    END_OF_PARAMETERS};

const WireParameter wire_spec_device[] = {
    {"name", WIRE_TYPE_STRING, false, 1, 32,
     .help = "hostpci0, usb0, virtiofs0 or dev0" BY_DEFAULT("the first free one")},
    {"kind", WIRE_TYPE_STRING, false, .choices = "pci|usb|directory|device",
     .help = "containers support only device; libvirt's mdev and scsi are reported but cannot "
             "be set"},
    {"source", WIRE_TYPE_STRING, false, 1, 1024, .help = "its address or path on the node"},
    {"mapping", WIRE_TYPE_STRING, false, 1, 32, .help = "the mapping that names its source"},
    {"target", WIRE_TYPE_STRING, false, 1, 1024,
     .help = "a directory's virtiofs tag, or a device's path in the container"},
    {"readonly", WIRE_TYPE_BOOLEAN, false,
     .help = "the guest cannot write to the directory or the device file"},
    {"mode", WIRE_TYPE_STRING, false, 3, 4, CT,
     .help = "the device file's permissions, e.g. 0660" BY_DEFAULT("use the node's own file")},
    {"uid", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32, CT,
     .help = "with mode: its owner in the container"},
    {"gid", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32, CT,
     .help = "with mode: its group in the container"},
    {"optional", WIRE_TYPE_BOOLEAN, false,
     .help = "start the VM even if the USB device is missing"},
    {"no_rom", WIRE_TYPE_BOOLEAN, false, VM, .help = "the PCI device's ROM is hidden"},
    {"rom", WIRE_TYPE_STRING, false, 1, 1024, VM,
     .help = "a file on the node that replaces the PCI device's ROM"},
    {"primary", WIRE_TYPE_BOOLEAN, false, VM,
     .help = "SeaBIOS may use the PCI device as its VGA card"},
    {"id", WIRE_TYPE_STRING, false,
     .help = "vendor:product, or a device file's numbers; read-only"},
    {"managed", WIRE_TYPE_BOOLEAN, false,
     .help = "libvirt detaches the device from the node's driver; read-only"},
    END_OF_PARAMETERS};
