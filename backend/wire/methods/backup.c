/* Methods: backups of guests. */
#include "backend/wire/methods/table.h"

#define STORAGE                                                                                \
    {                                                                                          \
        "storage", WIRE_TYPE_STRING, false, 1, 256,                                            \
            .label = "Backup storage",                                                         \
            .help = "the storage with the backups; when absent the one for backups, or the "   \
                    "only one"                                                                 \
    }
#define BACKUP                                                                                 \
    {                                                                                          \
        "backup", WIRE_TYPE_STRING, true, 1, 512,                                              \
            .label = "Backup", .help = "the backup, as vm/100/2026-12-17T20:00:00Z"            \
    }

#define NAMESPACE                                                                              \
    {                                                                                          \
        "namespace", WIRE_TYPE_STRING, false, 0, 256,                                          \
            .label = "Namespace",                                                              \
            .help =                                                                            \
                "keeps the backups apart from those of other clusters in the storage: berlin"  \
    }

#define CHUNKS                                                                                 \
    {                                                                                          \
        "chunk_size", WIRE_TYPE_STRING, false,                                                 \
            .choices = "4M|1M", .label = "Chunk size",                                         \
            .help = "1M makes a VM's later backups smaller, in four times as many files; "     \
                    "when absent the size stays, at first 4M"                                  \
    }

#define PROTECTED                                                                              \
    {                                                                                          \
        "protected", WIRE_TYPE_BOOLEAN, false,                                                 \
            .admin = true, .label = "Protected",                                               \
            .help = "may not be deleted, also not by pruning"                                  \
    }

static const WireParameter run_parameters[] = {
    GUEST,
    STORAGE,
    NAMESPACE,
    {"notes", WIRE_TYPE_STRING, false, 0, 4096,
     .help = "free text; {{guestname}}, {{vmid}} and {{node}} are filled in"},
    PROTECTED,
    CHUNKS,
    END_OF_PARAMETERS};

/* What a job says of the guests that it saves; see agent/backup/choice.h. */
#define CHOICE                                                                                 \
    {"guests",                                                                                 \
     WIRE_TYPE_STRINGS,                                                                        \
     false,                                                                                    \
     0,                                                                                        \
     1000,                                                                                     \
     .label = "Only these guests",                                                             \
     .help = "vm/100, 100 or names; all guests when absent, also those that are made later"},  \
        {"except",                                                                             \
         WIRE_TYPE_STRINGS,                                                                    \
         false,                                                                                \
         0,                                                                                    \
         1000,                                                                                 \
         .label = "But not these",                                                             \
         .help = "guests that are left out"},                                                  \
        {"tags",                                                                               \
         WIRE_TYPE_STRINGS,                                                                    \
         false,                                                                                \
         0,                                                                                    \
         100,                                                                                  \
         .label = "Only with a tag of",                                                        \
         .help = "only guests that have one of these tags"},                                   \
        {"pools",                                                                              \
         WIRE_TYPE_STRINGS,                                                                    \
         false,                                                                                \
         0,                                                                                    \
         100,                                                                                  \
         .label = "Only in a pool of",                                                         \
         .help = "only guests that are in one of these pools"},                                \
        {"storage",                                                                            \
         WIRE_TYPE_STRING,                                                                     \
         false,                                                                                \
         0,                                                                                    \
         256,                                                                                  \
         .label = "Storage",                                                                   \
         .help =                                                                               \
             "where the backups go; when absent the storage for backups, or the only one"},    \
        NAMESPACE,                                                                             \
        {"parallel",                                                                           \
         WIRE_TYPE_INTEGER,                                                                    \
         false,                                                                                \
         0,                                                                                    \
         16,                                                                                   \
         .label = "At once",                                                                   \
         .help = "how many guests a node saves at once; 1 when absent"},                       \
        CHUNKS,                                                                                \
    {                                                                                          \
        "notes", WIRE_TYPE_STRING, false, 0, 4096, .label = "Notes", .help = "free text"       \
    }

/* Which backups of a guest stay once it has a new one. */
#define KEEP(name, text)                                                                       \
    {                                                                                          \
        "keep_" name, WIRE_TYPE_INTEGER, false, 0, 1000, .admin = true, .label = "Keep " name, \
                                                         .help = (text)                        \
    }
#define RETENTION                                                                              \
    {"keep_last",                                                                              \
     WIRE_TYPE_INTEGER,                                                                        \
     false,                                                                                    \
     0,                                                                                        \
     1000,                                                                                     \
     .admin = true,                                                                            \
     .label = "Keep last",                                                                     \
     .page = "Keep",                                                                           \
     .help = "keep so many of a guest's newest backups; with all rules 0 all are kept"},       \
        KEEP("hourly", "and the newest of so many hours"), KEEP("daily", "of so many days"),   \
        KEEP("weekly", "of so many weeks"), KEEP("monthly", "of so many months"),              \
        KEEP("yearly", "and of so many years")

static const WireParameter all_parameters[] = {CHOICE, PROTECTED, RETENTION, END_OF_PARAMETERS};

#define JOB_NODE SCHEDULE_NODE("only this node does it; all of them when absent")
static const WireParameter job_add_parameters[] = {
    SCHEDULE_NAME, SCHEDULE_WHEN(true), CHOICE, JOB_NODE, SCHEDULE_ENABLED("true"),
    RETENTION,     END_OF_PARAMETERS};
static const WireParameter job_set_parameters[] = {
    SCHEDULE_KNOWN, SCHEDULE_WHEN(false), CHOICE, JOB_NODE, SCHEDULE_ENABLED(NULL),
    RETENTION,      END_OF_PARAMETERS};

static const WireParameter list_parameters[] = {
    {"of", WIRE_TYPE_STRING, false, 1, 256,
     .help = "only those of this guest: vm/100, 100 or its name"},
    STORAGE,
    END_OF_PARAMETERS};

static const WireParameter restore_parameters[] = {
    BACKUP,
    {"name", WIRE_TYPE_STRING, false, 1, 128, .label = "Name",
     .help =
         "the new guest's name; when absent the old one's, with -restored if that is taken"},
    {"number", WIRE_TYPE_INTEGER, false, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX, .label = "Number",
     .help = "the new guest's number; the lowest free one when absent"},
    {"over", WIRE_TYPE_GUEST, false, .label = "In the place of",
     .help = "a guest that is off: it gets this state, and its old disks stay, unused"},
    {"to", WIRE_TYPE_STRING, false, 1, 256, .label = "Disks go to",
     .help = "the storage for its disks, of any kind; where they were when absent"},
    {"disks", WIRE_TYPE_STRINGS, false, 1, 64, .label = "Only the disks",
     .help = "only these disks of a VM, as vda,vdb: the new one has no others"},
    {"same_macs", WIRE_TYPE_BOOLEAN, false, .label = "Same MACs",
     .help = "with the old one's MAC addresses, for when that is gone"},
    {"trust", WIRE_TYPE_BOOLEAN, false, .label = "Trust it",
     .help = "its definition may name programs, files and devices of the node"},
    STORAGE,
    END_OF_PARAMETERS};

static const WireParameter delete_parameters[] = {BACKUP, STORAGE, END_OF_PARAMETERS};

static const WireParameter set_parameters[] = {
    BACKUP,
    PROTECTED,
    {"notes", WIRE_TYPE_STRING, false, 0, 4096, .help = "free text"},
    STORAGE,
    END_OF_PARAMETERS};

static const WireParameter prune_parameters[] = {
    {"last", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "keep so many of the newest"},
    {"hourly", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "and the newest of so many hours"},
    {"daily", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "of so many days"},
    {"weekly", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "of so many weeks"},
    {"monthly", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "of so many months"},
    {"yearly", WIRE_TYPE_INTEGER, false, 0, 1000, .help = "and of so many years"},
    {"of", WIRE_TYPE_STRING, false, 1, 256,
     .help = "only those of this guest: vm/100, 100 or its name"},
    {"preview", WIRE_TYPE_BOOLEAN, false, .help = "delete nothing, only say what would go"},
    STORAGE,
    END_OF_PARAMETERS};

static const WireParameter clean_parameters[] = {
    {"complete", WIRE_TYPE_BOOLEAN, false,
     .help = "also make all folders that Proxmox Backup Server wants to see"},
    STORAGE,
    END_OF_PARAMETERS};

static const WireParameter verify_parameters[] = {STORAGE, END_OF_PARAMETERS};

const WireMethod wire_methods_backup[] = {
    TASK_COMMAND("backup.run", OPERATOR, run_parameters,
                 "saves a guest, also while it runs; only what changed is read and stored"),
    TASK_COMMAND(
        "backup.all", OPERATOR, all_parameters,
        "saves the guests of a node, one after the other, and deletes what is too old"),
    READ_STORE("backup.jobs", NULL, "the jobs that save guests at certain times",
               "jobs, and uncovered, the guests that none of them saves"),
    STORED_COMMAND("backup.job_add", ADMIN, job_add_parameters,
                   "has guests saved at certain times, each by its own node",
                   "an empty object"),
    STORED_COMMAND("backup.job_set", ADMIN, job_set_parameters,
                   "changes a backup job; an empty text or 0 takes a setting back",
                   "an empty object"),
    READ("backup.list", list_parameters, "the backups of a storage", "backups"),
    TASK_COMMAND("backup.restore", ADMIN, restore_parameters,
                 "makes a new guest from a backup, beside the old one"),
    CHANGE_COMMAND("backup.delete", ADMIN, delete_parameters,
                   "deletes a backup; its space comes back with the next clean-up", "nothing"),
    CHANGE_COMMAND("backup.set", OPERATOR, set_parameters,
                   "protects a backup, or notes something on it", "nothing"),
    CHANGE("backup.prune", ADMIN, prune_parameters,
           "deletes old backups of every guest but those to keep",
           "backups, each with kept and why"),
    TASK_COMMAND("backup.clean", ADMIN, clean_parameters,
                 "gives back the space that no backup needs any more"),
    TASK_COMMAND("backup.verify", OPERATOR, verify_parameters,
                 "reads all that is stored and names what is damaged"),
    {.name = NULL},
};
