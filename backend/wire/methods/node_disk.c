/* Methods: the disks of a node. Those of guests are in disk.c. */
#include "backend/wire/methods/table.h"

enum { DISKS_MAX = 128 };

#define DISK                                                                                   \
    ROW("disk", WIRE_TYPE_STRING, true, 1, 512,                                                \
        .help = "a disk or a partition: sdb, /dev/sdb, or its name in /dev/disk/by-id")

static const WireParameter list_parameters[] = {
    {"partitions", WIRE_TYPE_BOOLEAN, false, .help = "list the partitions too"},
    {"refresh", WIRE_TYPE_BOOLEAN, false,
     .help = "read SMART data now, from disks that are not in standby" BY_DEFAULT(
         "values up to 30 minutes old")},
    END_OF_PARAMETERS};

static const WireParameter wipe_parameters[] = {
    DISK,
    {"id", WIRE_TYPE_STRING, true, 1, 64,
     .help = "the expected disk's id; a different disk with that name is refused"},
    CONFIRM(512, "the disk's name, to confirm"),
    END_OF_PARAMETERS};

static const WireParameter replace_parameters[] = {
    {"disk", WIRE_TYPE_STRING, true, 1, 512, .label = "New disk",
     .help = "the new disk, which is erased: sdb, /dev/sdb, or its name in /dev/disk/by-id"},
    {"old", WIRE_TYPE_STRING, false, 1, 512, .label = "Old disk",
     .help = "the disk that leaves the mirror" BY_DEFAULT("the one that has failed")},
    {"id", WIRE_TYPE_STRING, false, 1, 64,
     .help = "the new disk's id, from a plan; needed for all but the plan"},
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "only show the plan"},
    END_OF_PARAMETERS};

static const WireParameter create_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 50, .label = "Name",
     .help = "the name of the storage, and of its mount point, volume group or pool"},
    {"kind", WIRE_TYPE_STRING, true, .choices = "dir|lvmthin|lvm|zfs|btrfs", .label = "Kind",
     .help = "dir: a file system on one disk; lvmthin: an LVM thin pool; lvm: a volume group; "
             "zfs: a ZFS pool; btrfs: btrfs on one disk"},
    {"disks", WIRE_TYPE_STRINGS, true, 1, DISKS_MAX, .label = "Disks", .offers = "disk.scan",
     .help = "unused disks or partitions of the node"},
    {"filesystem", WIRE_TYPE_STRING, false, .choices = "ext4|xfs", .when = "kind=dir",
     .label = "File system", .help = "the directory's file system" BY_DEFAULT("ext4")},
    {"raid", WIRE_TYPE_STRING, false, .choices = "single|mirror|raid10|raidz|raidz2|raidz3",
     .when = "kind=zfs", .label = "RAID level",
     .help = "the pool's redundancy" BY_DEFAULT("mirror for two disks, raidz for more")},
    {"compression", WIRE_TYPE_STRING, false, .choices = "on|off|lz4|zstd|gzip|lzjb|zle",
     .when = "kind=zfs", .label = "Compression", .help = "ZFS's compression" BY_DEFAULT("on")},
    {"ashift", WIRE_TYPE_INTEGER, false, 9, 16, .when = "kind=zfs", .label = "ashift",
     .help = "the pool's sector size as a power of two" BY_DEFAULT("12")},
    {"content", WIRE_TYPE_STRINGS, false, 1, 6, "images|rootdir|iso|template|import|backup",
     .label = "Content",
     .help = "what the storage may hold" BY_DEFAULT("all that the kind supports")},
    {"no_storage", WIRE_TYPE_BOOLEAN, false, .label = "Add no storage",
     .help = "only make the file system, volume group or pool"},
    END_OF_PARAMETERS};

static const WireParameter remove_parameters[] = {
    {"name", WIRE_TYPE_STRING, true, 1, 128, .label = "Name",
     .help = "the directory in /mnt/gantry, the volume group or the ZFS pool"},
    {"kind", WIRE_TYPE_STRING, true, .choices = "dir|lvmthin|lvm|zfs|btrfs", .label = "Kind",
     .help = "its kind, as for create-storage"},
    {"thin_pool", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=lvmthin", .label = "Thin pool",
     .help = "the thin pool in that group" BY_DEFAULT("the one named like the group")},
    {"wipe", WIRE_TYPE_BOOLEAN, false, .label = "Wipe its disks",
     .help = "also wipe its disks, and remove a thin pool's group"},
    {"no_storage", WIRE_TYPE_BOOLEAN, false, .label = "Remove no storage",
     .help = "fail if it is configured as a storage" BY_DEFAULT(
         "remove that storage from this node")},
    END_OF_PARAMETERS};

FIELDS(disk_fields, FIELD("disk", TEXT, "its kernel name", "DISK"),
       FIELD("node", TEXT, "its node", "NODE"),
       FIELD("kind", TEXT, "hdd, ssd, nvme, usb, lun, loop or partition", "KIND"),
       FIELD("size", INTEGER, "its capacity", "SIZE", AS_BYTES),
       FIELD("model", TEXT, "its model", "MODEL"),
       FIELD("serial", TEXT, "its serial number", "SERIAL"),
       FIELD("health", TEXT, "good, warning, failing or unknown", "HEALTH"),
       FIELD("wear", INTEGER, "the used percentage of an SSD's rated life", "WEAR%"),
       FIELD("use", TEXT, "what it is used for", "USE"),
       FIELD("id", TEXT, "an identifier that survives a change of name"),
       FIELD("path", TEXT, "its device node"),
       FIELD("stable_path", STRING, "a link that survives a reboot"),
       FIELD("links", STRINGS, "its links in /dev/disk"),
       FIELD("parent", STRING, "a partition's disk"), FIELD("wwn", TEXT, "its world wide name"),
       FIELD("finding", TEXT, "why its health is not good"),
       FIELD("temperature", INTEGER, "in degrees Celsius"),
       FIELD("content", TEXT, "the type of its signature"),
       FIELD("label", TEXT, "that signature's label"),
       FIELD("uuid", TEXT, "that signature's UUID"), FIELD("pool", TEXT, "its pool"),
       FIELD("mountpoint", TEXT, "where it is mounted"),
       FIELD("storage", TEXT, "the storage on it"),
       FIELD("refusal", STRING, "why it cannot be wiped"),
       FIELD("outsider", STRING, "why its pool or file system cannot be removed"),
       FIELD("unused", BOOLEAN, "it is blank and can be used"),
       FIELD("partitions", JSON, "in disk.show: each with disk, size and use"));

FIELDS(disk_pool_fields, FIELD("pool", TEXT, "its name", "POOL"),
       FIELD("node", TEXT, "its node", "NODE"),
       FIELD("kind", TEXT, "zfs, lvm, md or btrfs", "KIND"),
       FIELD("state", TEXT, "online, degraded, damaged or failed", "STATE"),
       FIELD("disks", STRINGS, "the members that are present", "DISKS"),
       FIELD("problem", STRING, "what is wrong, unless it is online", "PROBLEM"),
       FIELD("remedy", TEXT, "what to do about it"),
       FIELD("rebuilding", BOOLEAN, "data is being copied to a member"),
       FIELD("shared", BOOLEAN, "other machines may use the volume group"));

const WireMethod wire_methods_node_disk[] = {
    READ("disk.list", list_parameters, "the disks, with their use, SMART health and wear",
         "disks and pools",
         RETURNS(FIELD("unknown", JSON, "why pools or guests could not be queried")),
         LISTS({"disks", "disk", disk_fields}, {"pools", "disk_pool", disk_pool_fields})),
    READ("disk.show", PARAMETERS(DISK), "a disk, its partitions and its SMART attributes",
         "the disk; refusal says why it can't be wiped"),
    {"disk.scan", ADMIN, false, false,
     PARAMETERS({"probe", WIRE_TYPE_STRINGS, false, 1, DISKS_MAX,
                 .help = "disks to probe directly, regardless of udev's data"}),
     "finds the disks that are available for a new storage",
     "as disk.list with partitions, and offers: suggested values for disk.create_storage"},
    TASK_ROW("disk.wipe", ADMIN, wipe_parameters,
             "erases the partition table and the signatures of an unused disk",
             .loses = "everything on the disk is lost for good"),
    TASK_ROW("disk.replace", ADMIN, replace_parameters,
             "replaces a disk of the mirror that the installer has made for the system",
             RETURNS(FIELD("id", STRING, "in a plan: the new disk's id"))),
    TASK_COMMAND("disk.create_storage", ADMIN, create_parameters,
                 "creates a directory, an LVM pool or a ZFS pool on unused disks, and adds it "
                 "as a storage of their node"),
    TASK_COMMAND("disk.remove_storage", ADMIN, remove_parameters,
                 "removes an empty directory, LVM pool or ZFS pool, and removes its storage "
                 "from the node"),
    TASK_ROW("disk.init_gpt", ADMIN,
             PARAMETERS(DISK, {"uuid", WIRE_TYPE_STRING, false, 1, 36,
                               .help = "the table's UUID" BY_DEFAULT("a random one")}),
             "writes an empty partition table on an unused disk"),
    {.name = NULL},
};
