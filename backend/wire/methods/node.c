/* Methods: a node's status and information. */
#include "backend/wire/methods/table.h"

static const WireParameter history_parameters[] = {
    {"guest", WIRE_TYPE_GUEST, false, .help = "a guest" BY_DEFAULT("the node")},
    {"span", WIRE_TYPE_STRING, true, .choices = "hour|day|month", .help = "how far back"},
    {"since", WIRE_TYPE_INTEGER, false, 0, G_MAXINT64,
     .help = "only points after this time, in seconds since 1970"},
    {"step", WIRE_TYPE_INTEGER, false, 1, 86400,
     .help = "the minimum interval between points, in seconds"},
    {"former", WIRE_TYPE_BOOLEAN, false,
     .help = "the guest, given by its id, has migrated away: report its time on this node"},
    END_OF_PARAMETERS};

static const WireParameter time_parameters[] = {
    {"zone", WIRE_TYPE_STRING, false, 1, 64, .label = "Time zone", .offers = "node.zones",
     .help = "the time zone, e.g. Europe/Berlin"},
    {"servers", WIRE_TYPE_STRINGS, false, 0, 16, .label = "Time servers",
     .help = "time servers to use in addition to the system's own, comma-separated"},
    END_OF_PARAMETERS};

static const WireParameter key_add_parameters[] = {
    {"key", WIRE_TYPE_STRING, true, 1, WIRE_STRING_MAX, .syntax = WIRE_SYNTAX_SSH_KEYS,
     .label = "Key", .names = WIRE_NAMES_FILE,
     .help =
         "a public key, a file with keys, or a URL with keys: https://github.com/anna.keys"},
    END_OF_PARAMETERS};

FIELDS(file_system_fields, FIELD("path", TEXT, "its mount point"),
       FIELD("source", STRING, "its device or share"), FIELD("type", TEXT, "its type"),
       FIELD("total", INTEGER, "its size", NULL, AS_BYTES),
       FIELD("used", INTEGER, "its used space", NULL, AS_BYTES),
       FIELD("available", INTEGER, "the space that is left to users", NULL, AS_BYTES),
       FIELD("read_only", BOOLEAN, "it is mounted read-only"),
       FIELD("silent", INTEGER, "for how long it has not responded", NULL, AS_SECONDS));

FIELDS(block_device_fields, FIELD("name", STRING, "its kernel name"),
       FIELD("model", STRING, "its model"), FIELD("serial", STRING, "its serial number"),
       FIELD("size", INTEGER, "its capacity", NULL, AS_BYTES),
       FIELD("rotational", BOOLEAN, "it is no SSD"),
       FIELD("removable", BOOLEAN, "its medium can be removed"),
       FIELD("read_only", BOOLEAN, "it cannot be written"));

FIELDS(disk_rate_fields, FIELD("name", STRING, "the disk's kernel name"),
       FIELD("read", NUMBER, "what is read", NULL, AS_RATE),
       FIELD("write", NUMBER, "what is written", NULL, AS_RATE),
       FIELD("ops", NUMBER, "operations per second"),
       FIELD("busy", NUMBER, "the percentage of time in which it has requests"));

FIELDS(driver_fields, FIELD("name", STRING, "kvm or lxc"),
       FIELD("state", STRING, "ok, stale or absent"),
       FIELD("since", NUMBER, "when that began", NULL, AS_WHEN),
       FIELD("reason", STRING, "why it is not ok"));

FIELDS(key_fields, FIELD("type", TEXT, "its algorithm"),
       FIELD("print", TEXT, "its fingerprint"), FIELD("comment", TEXT, "its comment"));

const WireMethod wire_methods_node[] = {
    READ("node.list", NULL, "this node, as a list with one entry", "nodes"),
    READ("node.show", NULL, "all details of the node",
         "the node's fields and the members below",
         RETURNS(FIELD("system", STRING, "its operating system"),
                 FIELD("cpu_model", STRING, "its processor's name"),
                 FIELD("sockets", INTEGER, "its processors"),
                 FIELD("physical_cores", INTEGER, "their cores"),
                 FIELD("cores", JSON, "the usage of each logical processor, in percent"),
                 FIELD("iowait", NUMBER, "the percentage of CPU time spent waiting for I/O"),
                 FIELD("time_synchronised", BOOLEAN, "its clock is synchronised"),
                 FIELD("time_source", STRING, "the service that says so, or kernel")),
         LISTS({"filesystems", "file_system", file_system_fields},
               {"disks", "block_device", block_device_fields},
               {"disk_rates", "disk_rate", disk_rate_fields},
               {"drivers", "driver", driver_fields})),
    READ("node.system", NULL, "the node's clock, firmware and kernel", "these members",
         RETURNS(FIELD("time", INTEGER, "its clock, in seconds since 1970"),
                 FIELD("zone", STRING, "its time zone"),
                 FIELD("efi", BOOLEAN, "it has booted by UEFI"),
                 FIELD("machine", TEXT, "as uname -m prints it"),
                 FIELD("kernel_build", TEXT, "as uname -v prints it"))),
    READ("node.buses", NULL, "all PCI and USB devices of the node, with bridges and hubs",
         "pci and usb, as Proxmox VE's API describes them"),
    READ("node.history", history_parameters, "the usage history of the node or a guest",
         "the members below",
         RETURNS(FIELD("span", STRING, "as in the call"),
                 FIELD("start", INTEGER, "the time of the first point"),
                 FIELD("step", INTEGER, "the seconds between points"),
                 FIELD("series", JSON, "by name, an array of numbers or null"))),
    /* Admin only: the system log reveals what root does on the node. */
    {"node.syslog", ADMIN, false, false,
     PARAMETERS({"lines", WIRE_TYPE_INTEGER, false, 1, 1000,
                 .help = "how many lines" BY_DEFAULT("100")}),
     "the end of the system's log", "lines", RETURNS(FIELD("lines", STRINGS, "oldest first"))},
    {"node.setup", ADMIN, false, false, NULL,
     "the node's host name, time zone and root SSH keys", "the members below",
     RETURNS(FIELD("name", STRING, "the host name"), FIELD("zone", STRING, "the time zone"),
             FIELD("password", STRING, "root's: set, locked or empty"),
             FIELD("layout", STRING, "the keyboard's layout"),
             FIELD("variant", STRING, "its variant"),
             FIELD("package_lists", BOOLEAN, "apt has fetched any"),
             FIELD("ssh_password", BOOLEAN,
                   "sshd accepts root's password; absent if that is unknown")),
     LISTS({"keys", "root_key", key_fields})},
    {"node.keys", ADMIN, false, false, NULL, "the SSH keys authorized to log in as root",
     "offers", RETURNS(OFFERS_FIELD("key, with fingerprints and comments"))},
    READ("node.zones", NULL, "the time zones that the machine knows", "offers",
         RETURNS(OFFERS_FIELD("zone"))),
    CHANGE_COMMAND("node.rename", ADMIN,
                   PARAMETERS({"name", WIRE_TYPE_STRING, true, 1, 63, .label = "Host name",
                               .help = "lowercase letters, digits and dashes"}),
                   "changes the host name of a node that is not in a cluster",
                   "an empty object; the agent then restarts"),
    CHANGE_COMMAND("node.time", ADMIN, time_parameters,
                   "sets the machine's time zone and time servers", "an empty object"),
    CHANGE_COMMAND("node.key_add", ADMIN, key_add_parameters,
                   "authorizes an SSH key to log in as root", "added, how many are new"),
    CHANGE_COMMAND(
        "node.key_remove", ADMIN,
        PARAMETERS({"key", WIRE_TYPE_STRING, true, 1, 1024, .label = "Key",
                    .offers = "node.keys", .help = "the key's fingerprint, SHA256:..."}),
        "removes one of root's authorized SSH keys", "an empty object"),
    {.name = NULL},
};
