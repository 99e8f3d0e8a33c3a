/* Methods: storages. */
#include "backend/wire/methods/table.h"
#include "backend/wire/storage_kinds.h"

#define STORAGE                                                                                \
    ROW("storage", WIRE_TYPE_STRING, true, 1, 64, .names = WIRE_NAMES_STORAGE,                 \
        .help = "the storage's name")

static const WireParameter storage_parameters[] = {{"storage", WIRE_TYPE_STRING, true, 1, 256,
                                                    .names = WIRE_NAMES_STORAGE,
                                                    .help = "the storage's name"},
                                                   END_OF_PARAMETERS};

/* These macros put a separator before each item; the parameter "kind" skips the first one. */
#define CHOICE(name, ...)       "|" #name
#define WORDS(name, words, ...) "; " #name ": " words
static const char kind_choices[] = WIRE_STORAGE_KINDS(CHOICE);
static const char kind_words[] = WIRE_STORAGE_KINDS(WORDS);

/* Each kind's driver (backend/storage/driver.h) defines which of these it accepts and requires,
 * and also suggests values for them. */
static const WireParameter storage_add_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Name", .help = "the storage's name"},
    {"kind", WIRE_TYPE_STRING, true, .choices = kind_choices + 1, .label = "Kind",
     .help = kind_words + 2},
    {"path", WIRE_TYPE_STRING, false, 2, 1024, .when = "kind=dir|btrfs", .label = "Directory",
     .offers = "storage.scan",
     .help = "the storage's directory, an absolute path; created if it is missing"},
    {"mountpoint", WIRE_TYPE_BOOLEAN, false, .when = "kind=dir|btrfs",
     .label = "Is a mount point",
     .help = "the directory is a mount point; while nothing is mounted, the storage is offline "
             "and is not written to"},
    {"shared", WIRE_TYPE_BOOLEAN, false, .when = "kind=dir|lvm", .label = "Is shared",
     .help = "all nodes see the same directory or volume group; the storage is offline on a "
             "node that sees a different one"},
    {"server", WIRE_TYPE_STRING, false, 1, 255, .when = "kind=nfs|cifs|pbs", .label = "Server",
     .help = "the name or address of the NFS, SMB or backup server"},
    {"datastore", WIRE_TYPE_STRING, false, 1, 64, .when = "kind=pbs", .label = "Datastore",
     .help = "the datastore's name on the backup server"},
    {"namespace", WIRE_TYPE_STRING, false, 0, 256, .when = "kind=pbs", .label = "Namespace",
     .help = "the namespace in the datastore, e.g. berlin" BY_DEFAULT("the root")},
    {"token", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=pbs", .label = "API token",
     .help = "the token's ID on the backup server, USER@REALM!NAME; or a user, USER@REALM"},
    {"url", WIRE_TYPE_STRING, false, 1, 512, .syntax = WIRE_SYNTAX_URL, .when = "kind=s3",
     .label = "URL", .help = "the bucket: https://HOST/BUCKET or https://HOST/BUCKET/PREFIX"},
    {"access_key", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=s3", .label = "Access key",
     .help = "the ID of the bucket's access key"},
    {"secret", WIRE_TYPE_STRING, false, 0, 255, .when = "kind=pbs|s3", .label = "Secret",
     .secret = true,
     .help =
         "the token's or access key's secret, or user's password, kept encrypted" BY_DEFAULT(
             "the one given before")},
    {"lock_days", WIRE_TYPE_INTEGER, false, 0, 3650, .when = "kind=s3", .label = "Lock for",
     .unit = "days",
     .help =
         "days for which nobody, not even you, can delete a new backup" BY_DEFAULT("no lock")},
    {"region", WIRE_TYPE_STRING, false, 0, 64, .when = "kind=s3", .label = "Region",
     .help = "the bucket's region" BY_DEFAULT("that in the URL, or us-east-1")},
    {"proxy", WIRE_TYPE_STRING, false, 0, 255, .syntax = WIRE_SYNTAX_URL, .when = "kind=s3",
     .label = "Proxy", .help = "a proxy for the bucket, http://HOST:PORT" BY_DEFAULT("none")},
    {"fingerprint", WIRE_TYPE_STRING, false, 0, 95, .when = "kind=pbs|s3",
     .label = "Fingerprint",
     .help =
         "SHA-256 of the server's certificate" BY_DEFAULT("verify it against the trusted CAs")},
    {"timeout", WIRE_TYPE_INTEGER, false, 1, 3600, .when = "kind=pbs|s3", .label = "Timeout",
     .unit = "s",
     .help = "how long to wait for a reply from the backup server" BY_DEFAULT("60")},
    {"export", WIRE_TYPE_STRING, false, 1, 1024, .when = "kind=nfs", .label = "Export",
     .offers = "storage.scan", .help = "the directory that the server exports"},
    {"share", WIRE_TYPE_STRING, false, 1, 255, .when = "kind=cifs", .label = "Share",
     .help = "the name of the share on the server"},
    {"subdirectory", WIRE_TYPE_STRING, false, 1, 1024, .when = "kind=cifs",
     .label = "Subdirectory",
     .help = "the directory in the share that is the storage" BY_DEFAULT("the whole share")},
    {"portals", WIRE_TYPE_STRINGS, false, 1, 4, .when = "kind=iscsi", .label = "Portals",
     .help = "the SAN's addresses, each as HOST or HOST:PORT"},
    {"target", WIRE_TYPE_STRING, false, 1, 223, .when = "kind=iscsi", .label = "Target",
     .offers = "storage.scan", .help = "the iSCSI name of the target"},
    {"group", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=lvm|lvmthin",
     .label = "Volume group", .offers = "storage.scan", .help = "the LVM volume group"},
    {"base", WIRE_TYPE_STRING, false, 1, 255, .when = "kind=lvm", .label = "Base device",
     .offers = "storage.scan",
     .help = "the LUN (STORAGE:LUN) or device that the group is on; a missing group is created "
             "on it if it is blank"},
    {"pool", WIRE_TYPE_STRING, false, 1, 128, .when = "kind=lvmthin|zfs|rbd", .label = "Pool",
     .offers = "storage.scan",
     .help = "the pool for the volumes; for ZFS also a dataset, e.g. tank/guests"},
    {"config", WIRE_TYPE_STRING, false, 2, 1024, .when = "kind=rbd", .label = "Configuration",
     .offers = "storage.scan",
     .help = "Ceph's configuration on the nodes" BY_DEFAULT("/etc/ceph/ceph.conf")},
    {"user", WIRE_TYPE_STRING, false, 1, 64, .when = "kind=rbd|cifs|iscsi", .label = "User",
     .help = "the Ceph, SMB or CHAP user" BY_DEFAULT("admin for Ceph, else none")},
    {"password", WIRE_TYPE_STRING, false, 0, 255, .when = "kind=cifs|iscsi",
     .label = "Password", .secret = true,
     .help = "the user's password, kept encrypted for all nodes" BY_DEFAULT(
         "the one given before")},
    {"domain", WIRE_TYPE_STRING, false, 1, 255, .when = "kind=cifs", .label = "Domain",
     .help = "the user's domain or workgroup"},
    {"smb_version", WIRE_TYPE_STRING, false, .choices = "2.0|2.1|3|3.0|3.1.1",
     .when = "kind=cifs", .label = "SMB version",
     .help = "the version of the protocol" BY_DEFAULT("the newest that the server has")},
    {"options", WIRE_TYPE_STRING, false, 1, 1024, .syntax = WIRE_SYNTAX_MOUNT_OPTIONS,
     .when = "kind=nfs|cifs", .label = "Options",
     .help = "mount options as in nfs(5) or mount.cifs(8), e.g. vers=4.2,nconnect=4"},
    {"key", WIRE_TYPE_STRING, false, 0, 256, .when = "kind=rbd", .label = "Key", .secret = true,
     .help = "the user's key, kept encrypted for all nodes" BY_DEFAULT(
         "the one given before, or each node's keyring")},
    {"content", WIRE_TYPE_STRINGS, false, 1, 6, "images|rootdir|iso|template|import|backup",
     .label = "Content",
     .help = "what the storage may hold" BY_DEFAULT("all that the kind supports")},
    {"format", WIRE_TYPE_STRING, false, .choices = "qcow2|raw", .when = "kind=dir|nfs|cifs|lvm",
     .label = "Disk format",
     .help = "the format of new disks, where raw has no snapshots" BY_DEFAULT(
         "qcow2, but raw on lvm")},
    {"limit", WIRE_TYPE_BYTES, false, 64 << 10, G_GINT64_CONSTANT(1) << 40,
     .syntax = WIRE_SYNTAX_RATE_BYTES, .label = "Write limit", .unit = "per second",
     .help = "bytes per second that a copy, restore, import, migration, replication or "
             "download may write to the storage; a container's files are exempt" BY_DEFAULT(
                 "no limit")},
    {"nodes", WIRE_TYPE_STRINGS, false, 1, 32, .label = "Nodes", .names = WIRE_NAMES_NODE,
     .help = "the nodes that have the storage" BY_DEFAULT("all")},
    {"keep_jobs", WIRE_TYPE_BOOLEAN, false, .label = "Leave jobs alone", .initial = "yes",
     .help = "backup jobs that name no storage stay where they are, if the default changes"},
    {"encrypt", WIRE_TYPE_BOOLEAN, false, .when = "kind=pbs|s3", .label = "Encrypt with a key",
     .help = "encrypt new backups with a key of the storage's name, created if it is missing"},
    {"unchecked", WIRE_TYPE_BOOLEAN, false, .label = "Add while offline",
     .help = "add the storage even if it does not work now"},
    {"replace", WIRE_TYPE_BOOLEAN, false, .label = "Replace while in use",
     .help = "change the location or the nodes of a storage that guests have disks on"},
    END_OF_PARAMETERS};

static const WireParameter storage_drain_parameters[] = {
    STORAGE,
    {"to", WIRE_TYPE_STRING, true, 1, 64, .label = "To", .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the disks"},
    {"keep", WIRE_TYPE_BOOLEAN, false, .label = "Keep the old ones",
     .help = "keep the source volumes unchanged"},
    DROP_SNAPSHOTS("", ),
    {"parallel", WIRE_TYPE_INTEGER, false, 1, 64, .label = "Guests at a time",
     .help = "the most guests that move at a time" BY_DEFAULT("2")},
    END_OF_PARAMETERS};

static const WireParameter storage_lock_parameters[] = {
    {"name", WIRE_TYPE_STRING, true, 1, 200, .help = "the lock's name"},
    {"token", WIRE_TYPE_STRING, true, 1, 64,
     .help = "a random string that identifies the holder"},
    END_OF_PARAMETERS};

#define INSECURE                                                                               \
    ROW("insecure", WIRE_TYPE_BOOLEAN, false, .help = "do not verify the server's certificate")
#define KEEP_CASE                                                                              \
    ROW("keep_case", WIRE_TYPE_BOOLEAN, false,                                                 \
        .help = "keep upper case in the file extension, as in .ISO")

static const WireParameter image_get_parameters[] = {
    {"image", WIRE_TYPE_STRING, true, 1, 128,
     .help = "the name to save it as; without a URL, a name from 'gantry image ls'"},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the image" BY_DEFAULT("the oldest that may hold it")},
    {"url", WIRE_TYPE_STRING, false, 8, 2048, .syntax = WIRE_SYNTAX_URL, .label = "URL",
     .help = "the URL of an image that is not listed"},
    {"checksum", WIRE_TYPE_STRING, false, 1, 2048, .syntax = WIRE_SYNTAX_URL,
     .help = "the download's SHA-256 or SHA-512 checksum, or the URL of a list that has it"},
    {"unchecked", WIRE_TYPE_BOOLEAN, false,
     .help = "download without a checksum; an interrupted download starts over"},
    INSECURE,
    {"unpack", WIRE_TYPE_BOOLEAN, false,
     .help = "store a compressed download unpacked; the checksum is that of the download"},
    {"reuse", WIRE_TYPE_BOOLEAN, false,
     .help = "succeed if the storage has a file of that name with the checksum"},
    {"refresh", WIRE_TYPE_BOOLEAN, false,
     .help =
         "replace the storage's file if its checksum differs, once the new one is verified"},
    KEEP_CASE,
    END_OF_PARAMETERS};

static const WireParameter image_put_parameters[] = {
    {"image", WIRE_TYPE_STRING, true, 1, 128,
     .help = "the image's file name, with its extension"},
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .names = WIRE_NAMES_STORAGE,
     .help = "the storage for the image"},
    {"size", WIRE_TYPE_BYTES, true, 1, G_GINT64_CONSTANT(1) << 50, .help = "the image's size"},
    {"checksum", WIRE_TYPE_STRING, false, 1, 256,
     .help = "SHA-256 or SHA-512 checksum; without it, an interrupted upload starts over"},
    {"replace", WIRE_TYPE_BOOLEAN, false,
     .help = "replace an unused CD or template of that name; any other existing file must be "
             "identical"},
    KEEP_CASE,
    END_OF_PARAMETERS};

FIELDS(image_fields, FIELD("name", STRING, "its name", "IMAGE"),
       FIELD("content", STRING, "its content type", "USE WITH", AS_USE),
       FIELD("about", STRING, "a description", "ABOUT"),
       FIELD("url", STRING, "where it is downloaded from", "URL"));

FIELDS(kind_fields, FIELD("kind", STRING, "the kind of storage", "KIND"),
       FIELD("format", STRING, "a volume format", "FORMAT"),
       FIELD("stopped", STRINGS, "operations on a stopped guest", "GUEST OFF"),
       FIELD("running", STRINGS, "operations on a running guest", "GUEST RUNS"));

const WireMethod wire_methods_storage[] = {
    READ("storage.kinds", NULL, "what each kind of storage can do with volumes of each format",
         "kinds, one row per format; stopped and running list the operations possible in that "
         "guest state",
         LISTS({"kinds", "kind", kind_fields})),
    READ("image.list", NULL,
         "the images available for download, from Gantry's list and this node's", "images",
         LISTS({"images", "image", image_fields})),
    TASK_COMMAND(
        "image.get", ADMIN, image_get_parameters,
        "downloads an image to a storage and verifies its checksum; resumes if interrupted"),
    TASK_COMMAND("image.probe", ADMIN,
                 PARAMETERS({"url", WIRE_TYPE_STRING, true, 8, 2048, .syntax = WIRE_SYNTAX_URL,
                             .help = "the image's URL"},
                            INSECURE),
                 "asks a web server for the size of an image"),
    CHANGE("image.put", ADMIN, image_put_parameters,
           "uploads an image over a stream: the node sends a line saying how much it has, the "
           "client sends the rest",
           "the members below",
           RETURNS(FIELD("stream", STRING, "its identifier, for hello"),
                   FIELD("image", STRING,
                         "the name that the image gets; a tenant's has a prefix"))),
    READ(
        "storage.list", NULL, "all storages", "the members below",
        RETURNS(FIELD("storages", JSON, "storage objects"),
                FIELD("definitions", JSON, "the settings of the cluster's storages, by name"))),
    READ_STORE("storage.defaults", NULL,
               "the storages that this node uses when a request names none",
               "the members below, each if there is a default",
               RETURNS(FIELD("backup", STRING, "the storage for backups"),
                       FIELD("vm", STRING, "that for the disks of VMs"),
                       FIELD("ct", STRING, "that for containers"))),
    READ("storage.show", storage_parameters, "a storage and its volumes", "storage and volumes",
         RETURNS(FIELD("storage", JSON, "a storage object"),
                 FIELD("volumes", JSON, "as in volume.list, without volume, users and node"),
                 FIELD("more", BOOLEAN, "the list is incomplete"))),
    {"storage.scan", ADMIN, false, false, storage_add_parameters + 1 /* skips the name */,
     "finds what this node could use for a new storage of a given kind", "offers",
     RETURNS(OFFERS_FIELD("those of storage.add"))},
    STORED_COMMAND(
        "storage.add", ADMIN, storage_add_parameters,
        "adds a storage to the cluster, or changes one; fails if it does not work on this node",
        "warnings, if any: of redirected jobs, unencrypted backups, or another name for the "
        "storage; file",
        RETURNS(FIELD("file", STRING, "the key file, if a key was created"))),
    {"storage.settings", ADMIN, false, false, storage_parameters,
     "a storage's configuration, even while it is offline",
     "the parameters of storage.add, without the secret ones", .documents = true},
    STORED_COMMAND("storage.remove", ADMIN,
                   PARAMETERS(STORAGE, CONFIRM(64, "the storage's name, to confirm")),
                   "removes a storage from the configuration; its data is kept",
                   "warnings, if guests have disks on it or jobs are redirected"),
    TASK_COMMAND("storage.grow", ADMIN, PARAMETERS(STORAGE),
                 "gives an lvm storage the space that its disks have gained, once all its "
                 "nodes see it"),
    TASK_COMMAND("storage.drain", ADMIN, storage_drain_parameters,
                 "moves every guest's disks to another storage, on all nodes, and names what "
                 "stays"),
    {"storage.rescan", ADMIN, false, false, storage_parameters,
     "reads the sizes of an lvm storage's disks anew, for a task of any node",
     "disks: the bytes of each, by its LVM UUID"},
    {"storage.lock", ADMIN, false, false, storage_lock_parameters,
     "acquires a cluster-wide lock for a task of this node, for at most a minute",
     "an empty object"},
    {"storage.unlock", ADMIN, false, false, storage_lock_parameters,
     "releases a cluster-wide lock", "an empty object"},
    {.name = NULL},
};
