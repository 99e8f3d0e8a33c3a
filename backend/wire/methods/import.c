/* Methods: importing guests from other hypervisors. A plan returns the parameters for the
 * import task. */
#include "backend/wire/methods/table.h"

/* clang-format off */
#define SOURCE                                                                                 \
    ROW("source", WIRE_TYPE_STRING, true, 1, 4096, .label = "From",                            \
        .help = "an OVA, OVF or VMX file, a vzdump archive, a disk image, or USER@HOST"),      \
    ROW("relay", WIRE_TYPE_STRING, false, 32, 32,                                              \
        .help = "the relay (see stream.relay) for a source that is not on the node; without it, source is a path or STORAGE:VOLUME")

#define CHOICES                                                                                \
    ROW("number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                \
        .help = "the guest's number" BY_DEFAULT("its own if that is free, else the lowest")),      \
    ROW("storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,                \
        .help = "the storage for the disks" \
                BY_DEFAULT("the one of the same name, or the first")), \
    ROW("storages", WIRE_TYPE_STRINGS, false, 1, 256,                                          \
        .help = "OLD=NEW for a storage or datastore, or DISK=NEW for one disk"),               \
    ROW("bridge", WIRE_TYPE_STRING, false, 1, 15, .names = WIRE_NAMES_BRIDGE,                  \
        .help = "the bridge for the NICs" BY_DEFAULT("the one of the same name, or vmbr0")),      \
    ROW("bridges", WIRE_TYPE_STRINGS, false, 1, 256,                                           \
        .help = "OLD=NEW or OLD=NEW:VLAN for a network, or net0=NEW for one NIC; 'none' omits the NICs"),                                                \
    ROW("set", WIRE_TYPE_STRINGS, false, 1, 64,                                                \
        .help = "SETTING=VALUE to override the source's: memory=4G, bios=ovmf, bus=sata"),     \
    ROW("shutdown", WIRE_TYPE_BOOLEAN, false,                                                  \
        .help = "shut down a running source guest once most of its data is copied"),          \
    ROW("convert", WIRE_TYPE_BOOLEAN, false,                                                   \
        .help = "have virt-v2v install VirtIO drivers in the copy, and use VirtIO"),           \
    ROW("trust", WIRE_TYPE_BOOLEAN, false,                                                     \
        .help = "accept ID maps that include the node's users, and archives of any unpacked size"),\
    ROW("start", WIRE_TYPE_BOOLEAN, false, .help = "start the guest once it is imported")
/* clang-format on */

static const WireParameter plan_parameters[] = {
    SOURCE,
    {"guests", WIRE_TYPE_STRINGS, false, 1, 256,
     .help = "which of the source's guests, by number or name" BY_DEFAULT("its only one")},
    {"all", WIRE_TYPE_BOOLEAN, false, .help = "all of the source's guests"},
    {"name", WIRE_TYPE_STRING, false, 1, 63, .help = "the guest's name" BY_DEFAULT("its own")},
    CHOICES,
    END_OF_PARAMETERS};

static const WireParameter guest_parameters[] = {
    SOURCE,
    {"type", WIRE_TYPE_STRING, true, .choices = "vm|ct", .help = "the guest's type"},
    {"name", WIRE_TYPE_STRING, true, 1, 63, .help = "the guest's name here"},
    {"entry", WIRE_TYPE_STRING, false, 1, 1024, .help = "its id in the source's list"},
    {"preferred_number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,
     .help = "its number, unless another guest has taken that by now"},
    {"uuid", WIRE_TYPE_STRING, false, 36, 36, .help = "a VM's UUID" BY_DEFAULT("a new one")},
    {"new_macs", WIRE_TYPE_BOOLEAN, false, .help = "give its NICs new MAC addresses"},
    {"document", WIRE_TYPE_OBJECT, false,
     .help = "its tags, notes, pool, start order and flags, as fields of a spec"},
    {"fingerprint", WIRE_TYPE_STRING, false, 1, 64,
     .help = "import only if the source is unchanged since the plan"},
    CHOICES,
    END_OF_PARAMETERS};

FIELDS(import_entry_fields, FIELD("id", TEXT, "its identifier in the source", "ID"),
       FIELD("name", TEXT, "its name", "NAME"), FIELD("type", TEXT, "vm or ct", "TYPE"),
       FIELD("state", TEXT, "running or stopped", "STATE"),
       FIELD("size", INTEGER, "the total size of its disks", "SIZE", AS_BYTES),
       FIELD("present", STRING, "the guest that it was imported as", "HERE AS"),
       FIELD("problem", STRING, "why it cannot be imported", "PROBLEM"));

FIELDS(import_guest_fields, FIELD("was", TEXT, "its name in the source"),
       FIELD("entry", STRING, "its identifier there"),
       FIELD("id", TEXT, "its ID here; absent if it is not to be imported"),
       FIELD("name", TEXT, "its name here"),
       FIELD("present", TEXT, "the guest that it was already imported as"),
       FIELD("task", TEXT, "the task that is already importing it"),
       FIELD("running", BOOLEAN, "it runs at the source"),
       FIELD("size", INTEGER, "the total size of its disks", NULL, AS_BYTES),
       FIELD("copy", INTEGER, "the data to copy, if known", NULL, AS_BYTES),
       FIELD("variables", BOOLEAN, "its UEFI variables are copied"),
       FIELD("tpm_state", BOOLEAN, "its TPM's state is copied"),
       FIELD("firewall", BOOLEAN, "its firewall rules are copied"),
       FIELD("convertible", BOOLEAN, "virt-v2v could switch it to VirtIO"),
       FIELD("disks", JSON, "see below"), FIELD("nics", JSON, "see below"),
       FIELD("settings", JSON, "its other fields"),
       FIELD("changes", STRINGS, "how it differs from the source"),
       FIELD("omitted", STRINGS, "what is not imported"),
       FIELD("obstacles", STRINGS, "what prevents the import"),
       FIELD("params", JSON, "the parameters for import.guest"));

FIELDS(import_disk_fields, FIELD("device", TEXT, "its name in the source"),
       FIELD("kind", TEXT, "disk, cd or cloud-init"),
       FIELD("from", TEXT, "its file or volume there"),
       FIELD("was", STRING, "its storage there"), FIELD("name", STRING, "its name here"),
       FIELD("bus", TEXT, "its bus here"), FIELD("size", INTEGER, "its size", NULL, AS_BYTES),
       FIELD("storage", TEXT, "its storage here"),
       FIELD("medium", STRING, "a CD drive's medium"),
       FIELD("settings", JSON, "its other fields"));

FIELDS(import_nic_fields, FIELD("device", TEXT, "its name in the source"),
       FIELD("was", STRING, "its network there"), FIELD("was_vlan", INTEGER, "its VLAN there"),
       FIELD("bridge", TEXT, "its bridge here; absent if it is left out"),
       FIELD("vlan", INTEGER, "its VLAN here"),
       FIELD("mac", STRING, "its MAC address, if it is kept"),
       FIELD("settings", JSON, "its other fields"));

const WireMethod wire_methods_import[] = {
    TASK_ROW("import.list", ADMIN, PARAMETERS(SOURCE),
             "lists the guests that can be imported from a file or a host",
             LISTS({"guests", "import_entry", import_entry_fields})),
    TASK_ROW("import.plan", ADMIN, plan_parameters,
             "shows how each guest would be imported, and the parameters for import.guest",
             LISTS({"guests", "import_guest", import_guest_fields},
                   {"guests[].disks", "import_disk", import_disk_fields},
                   {"guests[].nics", "import_nic", import_nic_fields})),
    TASK_ROW("import.guest", ADMIN, guest_parameters,
             "imports one guest, with the parameters that its plan gives",
             RETURNS(FIELD("guest", TEXT, "the new guest, as vm/100"))),
    READ_STORE("import.taken", NULL,
               "the numbers, names, UUIDs and MAC addresses in use, which an imported guest "
               "cannot keep",
               "taken: the guests' ids by 'number 100', 'name web', 'uuid ...' and 'mac ...'"),
    {.name = NULL},
};
