/* Methods: storages. */
#include "backend/wire/methods/table.h"
#include "backend/wire/storage_kinds.h"

#define STORAGE                                                                                \
    {                                                                                          \
        "storage", WIRE_TYPE_STRING, true, 1, 64, .help = "the storage's name"                 \
    }

static const WireParameter storage_parameters[] = {STORAGE, END_OF_PARAMETERS};

/* Each begins with its separator; the parameter leaves the first one out. */
#define CHOICE(name, ...)       "|" #name
#define WORDS(name, words, ...) "; " words
static const char kind_choices[] = WIRE_STORAGE_KINDS(CHOICE);
static const char kind_words[] = WIRE_STORAGE_KINDS(WORDS);

/* Which of these a kind takes, and which it needs, is in its driver (backend/storage/driver.h);
 * the driver tells what is there to choose from, too. */
static const WireParameter storage_add_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Name", .fresh = true,
     .help = "the storage's name"},
    {"kind", WIRE_TYPE_STRING, true, .choices = kind_choices + 1, .label = "Kind",
     .help = kind_words + 2},
    {"path", WIRE_TYPE_STRING, false, 2, 1024, .when = "kind=dir|btrfs", .label = "Directory",
     .offers = "storage.scan", .help = "its directory, an absolute path"},
    {"mountpoint", WIRE_TYPE_BOOLEAN, false, .when = "kind=dir|btrfs",
     .label = "Is a mount point",
     .help = "another file system is mounted on the directory; while none is, the storage is "
             "offline and nothing is written there"},
    {"shared", WIRE_TYPE_BOOLEAN, false, .when = "kind=dir", .label = "Is shared",
     .help = "all its nodes have the same directory, as in a file system of a cluster; each "
             "proves it by a marker, and is offline where that is another one"},
    {"server", WIRE_TYPE_STRING, false, 1, 255, .when = "kind=nfs", .label = "Server",
     .help = "the name or address of the NFS server"},
    {"export", WIRE_TYPE_STRING, false, 1, 1024, .when = "kind=nfs", .label = "Export",
     .offers = "storage.scan", .help = "the directory that it exports"},
    {"options", WIRE_TYPE_STRING, false, 1, 1024, .when = "kind=nfs", .label = "Options",
     .help = "of the mount, as nfs(5) has them: vers=4.2,nconnect=4"},
    {"group", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=lvmthin", .label = "Volume group",
     .offers = "storage.scan", .help = "the volume group that has the pool"},
    {"pool", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=lvmthin|zfs|rbd", .label = "Pool",
     .offers = "storage.scan",
     .help = "the pool that has its volumes; of ZFS also a file system in one: tank/guests"},
    {"config", WIRE_TYPE_STRING, false, 2, 1024, .when = "kind=rbd", .label = "Configuration",
     .offers = "storage.scan",
     .help = "the cluster's file on the nodes; /etc/ceph/ceph.conf when absent"},
    {"user", WIRE_TYPE_STRING, false, 1, 64, .when = "kind=rbd", .label = "User",
     .help = "whose keyring is used, which QEMU must be able to read; admin when absent"},
    {"content", WIRE_TYPE_STRINGS, false, 1, 6, .label = "Content",
     .help = "what it may hold: images, rootdir, iso, template, import, backup; all that its "
             "kind can when absent"},
    {"limit", WIRE_TYPE_BYTES, false, 64 << 10, G_GINT64_CONSTANT(1) << 40, .label = "Limit",
     .help =
         "how much copies, moves and downloads may write to it in a second; as much as they "
         "can when absent"},
    {"nodes", WIRE_TYPE_STRINGS, false, 1, 32, .label = "Nodes",
     .help = "the nodes that have it; all of the cluster when absent"},
    END_OF_PARAMETERS};

static const WireParameter storage_remove_parameters[] = {
    STORAGE,
    {"confirm", WIRE_TYPE_STRING, true, 1, 64, .help = "the storage's name, to be sure"},
    END_OF_PARAMETERS};

static const WireParameter image_get_parameters[] = {
    {"image", WIRE_TYPE_STRING, true, 1, 128,
     .help = "its name, as 'gantry image ls' shows it; or the name it gets, with url"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64,
     .help = "where it is kept; the first that may hold it when absent"},
    {"url", WIRE_TYPE_STRING, false, 8, 2048, .help = "where it is, when no list has it"},
    {"checksum", WIRE_TYPE_STRING, false, 64, 128, .help = "and its SHA-256 or SHA-512 sum"},
    {"unchecked", WIRE_TYPE_BOOLEAN, false,
     .help = "take it without a sum; what was cut begins anew"},
    END_OF_PARAMETERS};

static const WireParameter image_probe_parameters[] = {
    {"url", WIRE_TYPE_STRING, true, 8, 2048, .help = "where the image is"}, END_OF_PARAMETERS};

static const WireParameter image_put_parameters[] = {
    {"image", WIRE_TYPE_STRING, true, 1, 128, .help = "the name it gets, with its ending"},
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .help = "where it is kept"},
    {"size", WIRE_TYPE_BYTES, true, 1, G_GINT64_CONSTANT(1) << 50, .help = "its size"},
    {"checksum", WIRE_TYPE_STRING, false, 64, 128,
     .help = "its SHA-256 or SHA-512 sum; without one, what was cut begins anew"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_storage[] = {
    READ("storage.kinds", NULL, "what each kind of storage can do with volumes of each format",
         "kinds, a row a format: stopped and running, what can be done while the guest is off "
         "or on"),
    READ("image.list", NULL,
         "images that guests can be made from, of Gantry's list and this node's", "images"),
    TASK_COMMAND(
        "image.get", ADMIN, image_get_parameters,
        "downloads an image into a storage, checks its sum, and goes on where it was cut"),
    TASK_COMMAND("image.probe", ADMIN, image_probe_parameters,
                 "asks a web server for the size of an image"),
    CHANGE(
        "image.put", ADMIN, image_put_parameters,
        "takes an image over a stream: the node says as a line what it has, the rest follows",
        "stream"),
    READ("storage.list", NULL, "all storages", "storages"),
    READ("storage.show", storage_parameters, "a storage and its volumes",
         "storage and volumes"),
    {"storage.scan", ADMIN, false, false, storage_add_parameters + 1 /* all but the name */,
     "what this node has that a storage of a kind could be made of",
     "offers, words by parameter of storage.add"},
    STORED_COMMAND("storage.add", ADMIN, storage_add_parameters,
                   "adds a storage to the cluster, or changes one", "an empty object"),
    STORED_COMMAND("storage.remove", ADMIN, storage_remove_parameters,
                   "forgets a storage; what lies on it stays as it is", "an empty object"),
    {.name = NULL},
};
