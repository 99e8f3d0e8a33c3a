/* Methods: backups of guests. */
#include "backend/wire/methods/table.h"

#define STORAGE                                                                                \
    ROW("storage", WIRE_TYPE_STRING, false, 1, 256, .label = "Backup storage",                 \
        .names = WIRE_NAMES_STORAGE,                                                           \
        .help = "the storage with the backups" BY_DEFAULT("the oldest backup storage"))
#define BACKUP                                                                                 \
    ROW("backup", WIRE_TYPE_STRING, true, 1, 512, .label = "Backup",                           \
        .names = WIRE_NAMES_BACKUP,                                                            \
        .help = "the backup, e.g. vm/100/2026-12-17T20:00:00Z, or a vzdump archive's name")

#define NAMESPACE                                                                              \
    ROW("namespace", WIRE_TYPE_STRING, false, 0, 256, .label = "Namespace",                    \
        .help = "separates this cluster's backups from others in the storage, e.g. berlin")

#define CLUSTER                                                                                \
    ROW("cluster", WIRE_TYPE_STRING, false, 1, 64, .label = "Made by cluster",                 \
        .help = "use only the backups of the cluster with this ID" BY_DEFAULT(                 \
            "this cluster's, or else the newest"))

#define CHUNKS                                                                                 \
    ROW("chunk_size", WIRE_TYPE_STRING, false, .choices = "4M|1M", .label = "Chunk size",      \
        .help =                                                                                \
            "1M makes a VM's later backups smaller, but Proxmox cannot read them" BY_DEFAULT(  \
                "as before, initially 4M"))

#define PROTECTED                                                                              \
    ROW("protected", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "Protected",            \
        .help = "protect the backup from deletion and pruning")

#define LOCK_DAYS                                                                              \
    ROW("lock_days", WIRE_TYPE_INTEGER, false, 0, 3650, .admin = true, .unit = "days",         \
        .label = "Lock for",                                                                   \
        .help = "on S3, lock the backups for longer than the storage does")

/* Parameters that control how a guest's data is read. */
#define FULL                                                                                   \
    ROW("full", WIRE_TYPE_BOOLEAN, false, .help = "read everything, not only what has changed")
#define READING                                                                                \
    ROW("full_days", WIRE_TYPE_INTEGER, false, 0, 3650,                                        \
        .help = "read everything if the last full read was N days ago" BY_DEFAULT("30")),      \
        ROW("freeze_timeout", WIRE_TYPE_INTEGER, false, 0, 3600,                               \
            .help = "seconds to wait for a VM's guest agent to freeze its file "               \
                    "systems" BY_DEFAULT("60")),                                               \
        ROW("no_freeze", WIRE_TYPE_BOOLEAN, false,                                             \
            .help = "do not ask a VM's agent to freeze its file systems"),                     \
        ROW("mode", WIRE_TYPE_STRING, false, .choices = "snapshot|suspend|stop",               \
            .label = "Mode",                                                                   \
            .help = "suspend pauses a running guest for its backup, stop shuts it "            \
                    "down" BY_DEFAULT("snapshot")),                                            \
        ROW("stop_timeout", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .unit = "s",             \
            .label = "Time to shut down",                                                      \
            .help =                                                                            \
                "in stop mode, seconds to wait for a guest to shut down" BY_DEFAULT("600"))

/* clang-format off */
#define BANDWIDTH ROW("bandwidth", WIRE_TYPE_INTEGER, false, 0, 1048576, .unit = "MiB/s", .label = "Bandwidth limit", .help = "limit in MiB/s for each " \
                                                                                                                                                "guest's data" \
                                                                                                                                                BY_DEFAULT("none"))
#define SCRATCH ROW("scratch", WIRE_TYPE_STRING, false, 0, 256, .label = "Scratch storage", .names = WIRE_NAMES_STORAGE, .help = "a directory storage for " \
                                                                                                                                                   "temporary data" \
                                                                                                                                                   BY_DEFAULT("one of the node's own"))
#define TEST_TIMEOUT ROW("test_timeout", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .unit = "s", .label = "Time to boot", .help = "seconds to wait for the test " \
                                                                                                                                                   "copy to boot" \
                                                                                                                                                   BY_DEFAULT("300"))

#define FORMAT(text) ROW("format", WIRE_TYPE_STRING, false, .choices = "datastore|vzdump", .label = "Format", .help = "" text)

/* Parameters that a job passes on to each of its backups. */
#define EXTRAS FORMAT("vzdump writes a whole archive into dump/ each time" \
                      BY_DEFAULT("datastore")), ROW("exclude_disks", WIRE_TYPE_STRINGS, false, 0, 256, .label = "Exclude disks", .help = "disks or mount points to leave out, e.g. sdb,/srv"), ROW("exclude_paths", WIRE_TYPE_STRINGS, false, 0, 256, .label = "Exclude paths", .help = "patterns of a container's paths to leave out, e.g. /var/cache/*,*.tmp"), BANDWIDTH, SCRATCH, ROW("hook", WIRE_TYPE_STRING, false, 0, 128, .admin = true, .label = "Hook", .help = "a program in /etc/gantry/backup-hooks to run at each phase, as vzdump does"), ROW("hook_timeout", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .admin = true, .unit = "s", .label = "Hook timeout", .help = "seconds that the hook may run " \
                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                              "in each phase" \
                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                                              BY_DEFAULT("300")), ROW("test", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "Boot test", .help = "boot a copy of each new backup, and fail if it does not come up"), TEST_TIMEOUT, LOCK_DAYS
/* clang-format on */

static const WireParameter run_parameters[] = {
    GUEST,
    {"storage", WIRE_TYPE_STRING, false, 1, 256, .label = "Backup storage",
     .names = WIRE_NAMES_STORAGE,
     .help = "where the backup goes" BY_DEFAULT(
         "the storage of the guest's job, or else the oldest backup storage")},
    NAMESPACE,
    {"notes", WIRE_TYPE_STRING, false, 0, 4096,
     .help = "free text; {{guestname}}, {{vmid}} and {{node}} are filled in"},
    PROTECTED,
    CHUNKS,
    FULL,
    READING,
    EXTRAS,
    {"every_disk", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "",
     .help = "also save the disks whose backup is off"},
    {"site", WIRE_TYPE_STRING, false, 1, 32, .admin = true, .label = "",
     .help = "act as the job of this other site, with its storage and namespace"},
    {"job", WIRE_TYPE_STRING, false, 1, 64, .admin = true, .label = "",
     .help = "act for this job, whose run on another node has followed the guest"},
    END_OF_PARAMETERS};

/* Parameters that select the guests a job backs up; see agent/backup/selection.h. */
#define CHOICE                                                                                 \
    GUEST_SELECTION,                                                                           \
        ROW("storage", WIRE_TYPE_STRING, false, 0, 256, .label = "Storage",                    \
            .names = WIRE_NAMES_STORAGE,                                                       \
            .help = "where the backups go" BY_DEFAULT("the oldest backup storage")),           \
        NAMESPACE,                                                                             \
        ROW("parallel", WIRE_TYPE_INTEGER, false, 0, 16, .label = "Guests at once",            \
            .help = "how many guests a node backs up at once" BY_DEFAULT("1")),                \
        CHUNKS,                                                                                \
        ROW("notes", WIRE_TYPE_STRING, false, 0, 4096, .label = "Notes", .help = "free text")

#define OF_SITE                                                                                \
    ROW("site", WIRE_TYPE_STRING, false, 1, 32, .admin = true, .label = "",                    \
        .help = "only the guests that this other site protects")

/* Retention: which of a guest's backups are kept after a new one. */
#define KEEP(name, text)                                                                       \
    ROW("keep_" name, WIRE_TYPE_INTEGER, false, 0, 1000, .admin = true, .label = "Keep " name, \
        .help = (text))
#define RETENTION                                                                              \
    ROW("keep_last", WIRE_TYPE_INTEGER, false, 0, 1000, .admin = true, .label = "Keep last",   \
        .page = "Keep",                                                                        \
        .help = "keep each guest's newest N backups; if all rules are 0, keep all"),           \
        KEEP("hourly", "also keep the newest backup of each of N hours"),                      \
        KEEP("daily", "also keep the newest backup of each of N days"),                        \
        KEEP("weekly", "also keep the newest backup of each of N weeks"),                      \
        KEEP("monthly", "also keep the newest backup of each of N months"),                    \
        KEEP("yearly", "also keep the newest backup of each of N years"),                      \
        ROW("prune_deleted", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "",             \
            .help = "also prune the backups of deleted guests that had a saved guest's name")

#define JOB_NODE SCHEDULE_NODE("run the job on this node only" BY_DEFAULT("all nodes"))
#define PROXMOX_TIME                                                                           \
    ROW("proxmox_time", WIRE_TYPE_BOOLEAN, false, .label = "Proxmox's time",                   \
        .help = "read the time as Proxmox VE does, where 22 is a minute of each hour")
static const WireParameter job_add_parameters[] = {
    SCHEDULE_NAME,      SCHEDULE_WHEN(true), CHOICE, JOB_NODE, SCHEDULE_ENABLED("true"),
    SCHEDULE_REPORTING, RETENTION,           FULL,   READING,  EXTRAS,
    PROXMOX_TIME,       END_OF_PARAMETERS};
static const WireParameter job_set_parameters[] = {SCHEDULE_KNOWN,
                                                   SCHEDULE_WHEN(false),
                                                   CHOICE,
                                                   JOB_NODE,
                                                   SCHEDULE_ENABLED(NULL),
                                                   SCHEDULE_REPORTING,
                                                   RETENTION,
                                                   FULL,
                                                   READING,
                                                   EXTRAS,
                                                   PROXMOX_TIME,
                                                   END_OF_PARAMETERS};

static const WireParameter list_parameters[] = {
    {"of", WIRE_TYPE_STRING, false, 1, 256, .names = WIRE_NAMES_GUEST,
     .help = "only this guest's backups: vm/100, 100 or its name"},
    {"storage", WIRE_TYPE_STRING, false, 1, 256, .label = "Backup storage",
     .names = WIRE_NAMES_STORAGE, .help = "only this storage's backups"},
    {"brief", WIRE_TYPE_BOOLEAN,
     .help = "faster for a backup server, but without its backups' guest names, jobs and boot "
             "tests"},
    END_OF_PARAMETERS};

#define TRUST                                                                                  \
    {                                                                                          \
        "trust", WIRE_TYPE_BOOLEAN, false, .label = "Trust it",                                \
                                           .help = "take an unsigned backup from a storage "   \
                                                   "that encrypts, and allow a guest to use "  \
                                                   "the node's programs, files and devices"    \
    }

static const WireParameter restore_parameters[] = {
    BACKUP,
    {"name", WIRE_TYPE_STRING, false, 1, 128, .label = "Name",
     .help = "the new guest's name" BY_DEFAULT("the original's, plus -restored if taken")},
    {"number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX, .label = "Number",
     .help = "the new number" BY_DEFAULT("the original's if free")},
    {"over", WIRE_TYPE_GUEST, false, .label = "Restore over",
     .help = "a stopped guest to restore into; its old disks are kept, unused",
     .loses = "the guest's settings and disks are replaced by the backup's; its present disks "
              "stay as unused volumes"},
    {"to", WIRE_TYPE_STRING, false, 1, 256, .label = "Disks go to", .names = WIRE_NAMES_STORAGE,
     .help = "any storage for the restored disks" BY_DEFAULT(
         "their original one, or with --over their current one")},
    {"disks", WIRE_TYPE_STRINGS, false, 1, 64, .label = "Only the disks",
     .help = "restore only these disks of a VM, e.g. vda,vdb"},
    /* Hidden in forms: a checkbox cannot show a default that is neither yes nor no. */
    {"same_macs", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "keep the MAC addresses" BY_DEFAULT("unless a guest has one")},
    {"hostname", WIRE_TYPE_STRING, false, 1, 64, .label = "",
     .help = "a new host name for the system in a container" BY_DEFAULT("it keeps its own")},
    {"unprivileged", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help =
         "yes makes a container unprivileged, no makes it privileged" BY_DEFAULT("unchanged")},
    {"unique", WIRE_TYPE_BOOLEAN, false, .label = "New MACs and UUID",
     .help = "make new MAC addresses and a new UUID; use when the original runs elsewhere"},
    {"old_settings", WIRE_TYPE_BOOLEAN, false, .label = "Old settings too",
     .help = "with --over, also restore the backup's firewall rules, networks, addresses, "
             "storages, backup selection and tags; default: the guest keeps its current ones; "
             "without --over, also restore its forwarded ports",
     .default_text = "the guest keeps its current ones"},
    {"replace_disks", WIRE_TYPE_BOOLEAN, false, .label = "Delete old disks",
     .loses = "the guest's present disks are deleted for good",
     .help = "with --over, delete the replaced disks once the restore has succeeded; a pool's "
             "quota then needs no room for both"},
    DROP_SNAPSHOTS("with --over, ", .loses = LOSES_AUTOMATIC_SNAPSHOTS),
    {"live", WIRE_TYPE_BOOLEAN, false, .admin = true, .label = "Start at once",
     .help = "start a VM at once, and copy its disks while it runs"},
    {"salvage", WIRE_TYPE_BOOLEAN, false,
     .help = "restore what is left of a damaged backup, and list what is lost"},
    TRUST,
    BANDWIDTH,
    STORAGE,
    {"storages", WIRE_TYPE_STRINGS, false, 0, 256, .admin = true, .label = "",
     .help =
         "OLD=NEW for a storage, or DISK=NEW for one disk; --over keeps what the guest has"},
    {"bridges", WIRE_TYPE_STRINGS, false, 0, 256, .admin = true, .label = "",
     .help = "OLD=NEW or OLD=NEW:VLAN for a bridge, or net0=NEW for one NIC; likewise"},
    {"site_guest", WIRE_TYPE_STRING, false, 1, 64, .admin = true, .label = "",
     .help = "for a second site: the backup must be signed and of the guest with this key, "
             "and without --trust may have only what a tenant's guest may"},
    END_OF_PARAMETERS};

static const WireParameter restore_resume_parameters[] = {
    GUEST,
    {"storage", WIRE_TYPE_STRING, false, 1, 256, .label = "Backup storage",
     .names = WIRE_NAMES_STORAGE,
     .help = "another storage with a copy of the backup" BY_DEFAULT("as before")},
    {"bandwidth", WIRE_TYPE_INTEGER, false, 0, 1 << 20, .unit = "MiB/s",
     .label = "Bandwidth limit",
     .help = "a new limit in MiB/s, or 0 for none" BY_DEFAULT("as before")},
    {"salvage", WIRE_TYPE_BOOLEAN, false,
     .help = "put zeros in the place of damaged data, and list what is lost"},
    END_OF_PARAMETERS};

static const WireParameter restore_all_parameters[] = {
    {"guests", WIRE_TYPE_STRINGS, false, 0, 1000,
     .help = "only these, even if they were deleted: vm/100, 100 or names"},
    {"except", WIRE_TYPE_STRINGS, false, 0, 1000, .help = "guests that are left out"},
    {"to", WIRE_TYPE_STRING, false, 1, 256, .names = WIRE_NAMES_STORAGE,
     .help = "any storage for the restored disks" BY_DEFAULT("their original storages")},
    TRUST,
    BANDWIDTH,
    STORAGE,
    NAMESPACE,
    CLUSTER,
    {"partial", WIRE_TYPE_STRING, false, .choices = "skip|use", .label = "Partial backups",
     .help = "if a guest's newest backup is partial: skip to its newest whole one, or use "
             "it" BY_DEFAULT("that guest is not restored")},
    END_OF_PARAMETERS};

static const WireParameter restore_settings_parameters[] = {
    {"backup", WIRE_TYPE_STRING, false, 1, 512,
     .help = "the guest backup to read the settings from" BY_DEFAULT("the newest")},
    {"preview", WIRE_TYPE_BOOLEAN, false, .help = "only show what would be added"},
    STORAGE,
    NAMESPACE,
    CLUSTER,
    {"disable_jobs", WIRE_TYPE_BOOLEAN, false, .label = "Disable jobs",
     .help = "restore jobs and schedules switched off, as for a rehearsal"},
    TRUST,
    END_OF_PARAMETERS};

static const WireParameter adopt_parameters[] = {
    {"cluster", WIRE_TYPE_STRING, true, 1, 64, .label = "Made by cluster",
     .help = "the other cluster's ID, as in the list of backups"},
    {"of", WIRE_TYPE_STRING, false, 1, 256, .names = WIRE_NAMES_GUEST,
     .help = "only this guest's backups: vm/100, 100 or its name"},
    {"preview", WIRE_TYPE_BOOLEAN, false, .help = "only show what would be adopted"},
    END_OF_PARAMETERS};

static const WireParameter export_parameters[] = {
    BACKUP,
    {"to", WIRE_TYPE_STRING, true, 1, 1024, .label = "To", .names = WIRE_NAMES_STORAGE,
     .help =
         "a storage (the archive goes into its dump/), or for root a directory on the node"},
    TRUST,
    STORAGE,
    END_OF_PARAMETERS};

#define PATH(needed)                                                                           \
    ROW("path", WIRE_TYPE_STRING, (needed), 1, 16384, .label = "Path",                         \
        .help = "the path in the guest, e.g. /etc; a VM's file systems are under @, e.g. "     \
                "@vdb1/data")

/* What backup.files and guest.files list. */
#define LISTING                                                                                \
    PATH(false),                                                                               \
        ROW("from", WIRE_TYPE_INTEGER, false, 0, G_MAXINT32,                                   \
            .help = "the number of entries to skip"),                                          \
        ROW("itself", WIRE_TYPE_BOOLEAN, false,                                                \
            .help = "list only the path itself, with a small file's digest"),                  \
        ROW("pattern", WIRE_TYPE_STRING, false, 1, 1024,                                       \
            .help = "instead, search all directories for these names, and list paths"),        \
        ROW("cursor", WIRE_TYPE_STRING, false, 1, 32768,                                       \
            .help = "go on with the search whose reply had this")
#define LISTING_RESULT                                                                         \
    RETURNS(FIELD("total", INTEGER, "the number of files in the directory"),                   \
            FIELD("directory", BOOLEAN, "the path is a directory, and these are its entries"), \
            FIELD("waiting", BOOLEAN, "a VM's disks are still being opened: call again"),      \
            FIELD("cursor", STRING, "the search is not complete: call again with this"),       \
            FIELD("percent", INTEGER, "how much of it is done, if that is known"),             \
            FIELD("warnings", STRINGS, "what is missing there"))
#define TEXT_RESULT                                                                            \
    RETURNS(FIELD("text", TEXT, "UTF-8, without control characters but tabs and line breaks"), \
            FIELD("waiting", BOOLEAN, "a VM's disks are still being opened: call again"))
#define ONCE                                                                                   \
    ROW("once", WIRE_TYPE_BOOLEAN, false,                                                      \
        .help = "close a VM's backup soon, since the next call is for another")

static const WireParameter prune_parameters[] = {
    {"last", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "keep each guest's newest N backups"},
    {"hourly", WIRE_TYPE_INTEGER, false, 0, 1000,
     .help = "also keep the newest backup of each of N hours"},
    {"daily", WIRE_TYPE_INTEGER, false, 0, 1000,
     .help = "also keep the newest backup of each of N days"},
    {"weekly", WIRE_TYPE_INTEGER, false, 0, 1000,
     .help = "also keep the newest backup of each of N weeks"},
    {"monthly", WIRE_TYPE_INTEGER, false, 0, 1000,
     .help = "also keep the newest backup of each of N months"},
    {"yearly", WIRE_TYPE_INTEGER, false, 0, 1000,
     .help = "also keep the newest backup of each of N years"},
    {"of", WIRE_TYPE_STRING, false, 1, 256, .names = WIRE_NAMES_GUEST,
     .help = "only this guest's backups: vm/100, 100 or its name"},
    {"preview", WIRE_TYPE_BOOLEAN, false, .help = "only show what would be deleted"},
    {"only", WIRE_TYPE_STRINGS, false, 0, 100000, .label = "Only these backups",
     .help = "delete only these backups, e.g. those that a preview listed"},
    FORMAT("vzdump prunes the archives of backups in that format" BY_DEFAULT("datastore")),
    STORAGE,
    {"deleted", WIRE_TYPE_BOOLEAN, false, .label = "Deleted guests",
     .help = "with --of NAME: prune the backups of the deleted guests of that name instead, "
             "counted together"},
    END_OF_PARAMETERS};

FIELDS(backup_job_fields, FIELD("name", TEXT, "its name", "JOB"),
       FIELD("when", TEXT, "its calendar event", "WHEN"),
       FIELD("guests", STRING, "its selection in words", "GUESTS"),
       FIELD("keeps", STRING, "its retention in words", "KEEPS"),
       FIELD("storage", STRING, "its storage", "STORAGE"),
       FIELD("next", INTEGER, "its next run", "NEXT", AS_WHEN),
       FIELD("last", INTEGER, "its last run", "LAST", AS_WHEN),
       FIELD("state", STRING, "the last run's result", "RESULT"),
       FIELD("error", STRING, "why that failed", "ERROR"),
       FIELD("destination", STRING, "its storage, or else its nodes' default"),
       FIELD("made_up", BOOLEAN, "it failed, but its guests have been saved since"),
       FIELD("node", STRING, "its node; null: all"),
       FIELD("enabled", BOOLEAN, "it is switched on"),
       FIELD("params", JSON, "the parameters of backup.all"),
       FIELD("covered", STRINGS, "the guests that it selects"));

FIELDS(uncovered_guest_fields, FIELD("id", TEXT, "a guest that no job covers", "GUEST"),
       FIELD("name", TEXT, "its name", "NAME"), FIELD("node", TEXT, "its node", "NODE"),
       FIELD("tags", STRINGS, "its tags", "TAGS"));

FIELDS(backup_fields, FIELD("id", TEXT, "its identifier", "BACKUP"),
       FIELD("name", TEXT, "the guest's name", "NAME"),
       FIELD("size", INTEGER, "of the guest's data", "SIZE", AS_BYTES),
       FIELD("state", TEXT, "good, partial, no-key, damaged, unreadable or unfinished",
             "STATE"),
       FIELD("checked", STRING, "the result of its last verification", "CHECKED"),
       FIELD("tested", TEXT, "the result of its last boot test", "TESTED"),
       FIELD("protected", BOOLEAN, "it cannot be deleted", "PROTECTED", AS_YES),
       FIELD("storage", TEXT, "its storage", "STORAGE"),
       FIELD("node", TEXT, "the node that listed it", "NODE"),
       FIELD("notes", STRING, "its notes", "NOTES"),
       FIELD("guest", TEXT, "the guest's ID, after its namespace"),
       FIELD("time", INTEGER, "when it was made", NULL, AS_WHEN),
       FIELD("problem", STRING, "what is wrong with it"),
       FIELD("locked_until", INTEGER, "when its Object Lock ends", NULL, AS_WHEN),
       FIELD("current_name", STRING, "the guest's name now, if the cluster still has it"),
       FIELD("earlier_guest", BOOLEAN, "its guest is gone, and another has the name or ID"),
       FIELD("identity", STRING, "its guest's identity in the cluster that made it"),
       FIELD("uuid", STRING, "its guest's UUID, or the path of a container without one"),
       FIELD("cluster", STRING, "the ID of the cluster that made it"),
       FIELD("other_cluster", BOOLEAN, "it is another cluster's, and not adopted"),
       FIELD("other_node", STRING, "if so, the node that made it"),
       FIELD("local_name", STRING, "if so, the guest here that has its ID and UUID"),
       FIELD("not_signed", BOOLEAN, "it has no signature, though its storage encrypts"),
       FIELD("excluded_binds", JSON, "the bound directories that it lacks: name and source"));

FIELDS(backup_file_fields, FIELD("type", STRING, "the type of file", "TYPE"),
       FIELD("mode", STRING, "its permissions", "MODE"),
       FIELD("uid", INTEGER, "its owner", "UID"), FIELD("gid", INTEGER, "its group", "GID"),
       FIELD("size", INTEGER, "its size", "SIZE", AS_BYTES),
       FIELD("modified", INTEGER, "its last change", "MODIFIED", AS_WHEN),
       FIELD("name", STRING, "its name", "NAME"),
       FIELD("target", STRING, "a link's target", "TARGET"),
       FIELD("digest", STRING, "with itself: the SHA-256 of a file of up to 4 MiB"));

FIELDS(pruned_backup_fields, FIELD("id", TEXT, "its identifier", "BACKUP"),
       FIELD("name", STRING, "the guest's name", "NAME"),
       FIELD("kept", BOOLEAN, "it is not deleted", "STAYS", AS_YES),
       FIELD("why", STRING, "the reason", "WHY"),
       FIELD("other_cluster", BOOLEAN, "it is another cluster's, and so is kept"),
       FIELD("cluster", STRING, "if so, that cluster's ID"),
       FIELD("surplus", BOOLEAN, "it is spared, though the rules would not keep it"));

static const WireParameter audited_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 256, .help = "the storage with the backups"},
    {"began", WIRE_TYPE_INTEGER, true, 0, G_MAXUINT32,
     .help = "its start, in seconds since 1970"},
    {"failure", WIRE_TYPE_STRING, false, 1, 16384, .help = "why it did not finish"},
    {"marked", WIRE_TYPE_INTEGER, false, 0, G_MAXINT,
     .help = "backups that audits have marked"},
    {"unmarked", WIRE_TYPE_INTEGER, false, 0, G_MAXINT, .help = "bad backups without a mark"},
    {"rewritten", WIRE_TYPE_INTEGER, false, 0, G_MAXINT,
     .help = "backups with rewritten files"},
    {"hidden", WIRE_TYPE_INTEGER, false, 0, G_MAXINT, .help = "overwritten or hidden objects"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_backup[] = {
    TASK_COMMAND("backup.run", OPERATOR, run_parameters,
                 "backs up a guest, even while it runs; only changes are read and stored",
                 RETURNS(FIELD("backup", TEXT, "the new backup's identifier"),
                         FIELD("storage", STRING, "its storage"))),
    TASK_COMMAND("backup.all", OPERATOR,
                 PARAMETERS(CHOICE, PROTECTED, RETENTION, FULL, READING, EXTRAS, OF_SITE),
                 "backs up a node's guests in turn and prunes their old backups"),
    READ_STORE("backup.jobs", NULL, "the scheduled backup jobs", "jobs and uncovered",
               LISTS({"jobs", "backup_job", backup_job_fields},
                     {"uncovered", "uncovered_guest", uncovered_guest_fields})),
    STORED_COMMAND("backup.job_add", ADMIN, job_add_parameters,
                   "adds a scheduled backup job; each node backs up its own guests",
                   "next_runs; warnings, if the job's storage cannot take its backups",
                   SCHEDULE_RETURNS),
    STORED_COMMAND("backup.job_set", ADMIN, job_set_parameters,
                   "changes a backup job; an empty value or 0 resets a setting",
                   "as for backup.job_add", SCHEDULE_RETURNS),
    STORED_COMMAND(
        "guest.unschedule", ADMIN,
        PARAMETERS({"names", WIRE_TYPE_STRINGS, true, 1, 3,
                    .help = "how jobs may name the guest: web, 100, vm/100"},
                   {"everywhere", WIRE_TYPE_BOOLEAN, false,
                    .help = "also from copy jobs and other schedules"},
                   {"keep", WIRE_TYPE_BOOLEAN, false, .label = "",
                    .help = "instead, let them keep these words after its deletion"}),
        "removes a guest from all backup jobs, and removes jobs that become empty",
        "an empty object"),
    READ("backup.list", list_parameters, "the backups of a storage", "backups",
         RETURNS(SILENT_FIELD, FIELD("hint", TEXT, "advice if the list is empty")),
         LISTS({"backups", "backup", backup_fields})),
    TASK_COMMAND("backup.restore", ADMIN, restore_parameters,
                 "restores a backup, by default as a new guest",
                 RETURNS(FIELD("guest", STRING, "the restored guest, as vm/100"),
                         FIELD("name", STRING, "its name"))),
    TASK_ROW("backup.restore_plan", ADMIN, restore_parameters,
             "lists what backup.restore would change, keep or leave out"),
    TASK_COMMAND(
        "backup.restore_resume", ADMIN, restore_resume_parameters,
        "continues a VM's live restore; the agent does that itself, unless it was cancelled"),
    TASK_COMMAND(
        "backup.restore_abandon", ADMIN, PARAMETERS(GUEST),
        "gives up the live restore of a stopped VM, and deletes its unfinished disks",
        .loses = "the unfinished disks are deleted, with all that the VM has written to them"),
    TASK_COMMAND("backup.restore_all", ADMIN, restore_all_parameters,
                 "restores each guest that is missing from the cluster from its newest backup"),
    TASK_COMMAND("backup.export", ADMIN, export_parameters,
                 "writes a backup as a vzdump archive, the form that Proxmox VE restores"),
    {"backup.files", ADMIN, false, false, PARAMETERS(BACKUP, LISTING, ONCE, STORAGE),
     "lists a directory in a backup", "files, up to 10,000 of the total; warnings",
     LISTING_RESULT, LISTS({"files", "backup_file", backup_file_fields})},
    {"guest.files", ADMIN, false, false, PARAMETERS(GUEST, LISTING),
     "lists a directory in a container, or in a VM whose guest agent answers",
     "as for backup.files"},
    CHANGE("backup.read", ADMIN, PARAMETERS(BACKUP, PATH(true), ONCE, STORAGE),
           "reads a text of up to 1 MiB from a backup", "the members below", TEXT_RESULT),
    CHANGE("guest.read", ADMIN, PARAMETERS(GUEST, PATH(true)),
           "reads a text of up to 1 MiB from a guest", "as for backup.read"),
    TASK_ROW(
        "backup.restore_file", ADMIN,
        PARAMETERS(BACKUP,
                   {"path", WIRE_TYPE_STRING, true, 1, 16384, .label = "Path",
                    .help = "the file or directory, e.g. /etc/hosts"},
                   GUEST, STORAGE,
                   {"trust", WIRE_TYPE_BOOLEAN, false, .label = "Trust it",
                    .help = "take an unsigned backup from a storage that encrypts"}),
        "puts a file or directory of a backup back into the guest, and keeps what is there "
        "beside it",
        RETURNS(FIELD("kept", STRING, "the new path of what was there"))),
    CHANGE(
        "backup.get", ADMIN,
        PARAMETERS(
            BACKUP, PATH(true),
            {"no_tar", WIRE_TYPE_BOOLEAN, false, .help = "fail if the path is a directory"},
            STORAGE),
        "writes a file from a backup, or a directory as a tar archive, to standard output",
        "stream: frames, each its length in 4 bytes (big-endian) and its data; after an empty "
        "one, a response or a failure as a line"),
    TASK_ROW("backup.config", OPERATOR, PARAMETERS(BACKUP, STORAGE),
             "reads the guest's configuration from a backup, in Proxmox VE's format; the "
             "result's config is the text, without possible secrets"),
    TASK_COMMAND(
        "backup.test", ADMIN,
        PARAMETERS(
            BACKUP, TEST_TIMEOUT, SCRATCH, BANDWIDTH, STORAGE, TRUST,
            {"drill", WIRE_TYPE_BOOLEAN, false, .label = "",
             .help = "for cluster site-test, which records and reports the result itself"}),
        "boots a copy of a backup without network, and records whether it came up"),
    CHANGE("backup.restore_settings", ADMIN, restore_settings_parameters,
           "restores storages, jobs, roles and other settings that are missing from the "
           "cluster from a backup",
           "the restored settings",
           RETURNS(FIELD("backup", TEXT, "the backup that has the settings"),
                   FIELD("added", STRINGS, "the paths of the settings that were added"),
                   FIELD("kept", STRINGS, "those that existed already"),
                   FIELD("withheld", STRINGS, "those that may have been revoked since"),
                   FIELD("files", STRINGS, "copies of the nodes' configuration"),
                   FIELD("other_cluster", BOOLEAN, "the backup is another cluster's"),
                   FIELD("report", STRINGS, "the same as lines of text"))),
    {"backup.settings", ADMIN, false, false, NULL,
     "the cluster's settings, as stored in each backup", "documents, texts by path",
     .documents = true},
    TASK_COMMAND("backup.thaw", OPERATOR,
                 PARAMETERS({"of", WIRE_TYPE_STRING, true, 1, 256, .names = WIRE_NAMES_GUEST,
                             .help = "the VM"}),
                 "thaws a VM's file systems as soon as its agent answers; a backup starts it "
                 "after a freeze has timed out"),
    CHANGE_COMMAND("backup.delete", ADMIN, PARAMETERS(BACKUP, STORAGE),
                   "deletes a backup; the next clean-up reclaims its space", "nothing",
                   .loses = "the backup is deleted for good"),
    CHANGE_COMMAND("backup.set", OPERATOR,
                   PARAMETERS(BACKUP, PROTECTED,
                              {"notes", WIRE_TYPE_STRING, false, 0, 4096, .help = "free text"},
                              STORAGE),
                   "sets a backup's protection or notes", "nothing"),
    CHANGE("backup.prune", ADMIN, prune_parameters,
           "deletes the backups that the retention rules do not keep", "the members below",
           RETURNS(FIELD("storage", STRING, "the storage that was pruned"),
                   FIELD("only", STRINGS, "the ids of the backups that are not kept")),
           .loses = "the backups that the rules do not keep are deleted for good",
           LISTS({"backups", "pruned_backup", pruned_backup_fields})),
    CHANGE(
        "backup.adopt", ADMIN, adopt_parameters,
        "makes another cluster's present backups count as this one's, so that jobs prune them",
        "the adopted backups; warnings",
        RETURNS(FIELD("backups", JSON, "their rows of backup.list, from before the adoption"),
                FIELD("report", STRINGS, "the same as lines of text"))),
    TASK_COMMAND(
        "backup.clean", ADMIN,
        PARAMETERS({"complete", WIRE_TYPE_BOOLEAN, false,
                    .help = "also create all directories that Proxmox Backup Server expects"},
                   STORAGE),
        "reclaims the space that no backup uses any more"),
    TASK_COMMAND(
        "backup.verify", OPERATOR,
        PARAMETERS(STORAGE,
                   {"quick", WIRE_TYPE_BOOLEAN, false, .label = "Quick",
                    .help = "only check that all data is there, as the daily audit does"}),
        "reads all backup data and lists the damaged backups"),
    {"backup.audited", ADMIN, false, false, audited_parameters,
     "records the result of an audit; called by its task", "an empty object"},
    {.name = NULL},
};
