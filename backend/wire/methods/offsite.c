/* Methods: encrypting backups, and copying them to another storage. */
#include "backend/wire/methods/table.h"

/* ---- encryption keys ---- */

#define NEW_KEY                                                                                \
    ROW("name", WIRE_TYPE_STRING, true, 1, 64, .label = "Name", .help = "a name for the key")
#define KNOWN_KEY                                                                              \
    ROW("name", WIRE_TYPE_STRING, true, 1, 95, .help = "the key's name or fingerprint")
#define PASSPHRASE(title, ...)                                                                 \
    ROW("passphrase", WIRE_TYPE_STRING, false, 0, 1024, .secret = true, .label = (title),      \
        __VA_ARGS__)
#define PROTECTS                                                                               \
    PASSPHRASE("New passphrase", .typed_twice = true,                                          \
               .help = "protects the key file that is printed" BY_DEFAULT("none"))

static const WireParameter import_parameters[] = {
    NEW_KEY,
    {"key", WIRE_TYPE_STRING, true, 1, 16384, .label = "Key file", .names = WIRE_NAMES_FILE,
     .secret = true, .help = "a key file of Gantry or Proxmox Backup Server, or its text"},
    PASSPHRASE("Passphrase", .help = "the key file's passphrase, if it has one"),
    END_OF_PARAMETERS};

static const WireParameter encrypt_parameters[] = {
    {"storage", WIRE_TYPE_STRING, true, 1, 64, .label = "Storage", .names = WIRE_NAMES_STORAGE,
     .help = "the storage whose new backups are encrypted"},
    {"key", WIRE_TYPE_STRING, true, 1, 95, .label = "Key",
     .help = "the key's name or fingerprint; 'none' turns encryption off"},
    END_OF_PARAMETERS};

/* ---- copying backups ---- */

#define KEEP(name, text, ...)                                                                  \
    ROW("keep_" name, WIRE_TYPE_INTEGER, false, 0, 1000, .label = "Keep " name,                \
        .help = (text), __VA_ARGS__)
#define COPYING(needed)                                                                        \
    ROW("from", WIRE_TYPE_STRING, (needed), 1, 64, .label = "From",                            \
        .names = WIRE_NAMES_STORAGE, .help = "the storage that has the backups"),              \
        ROW("to", WIRE_TYPE_STRING, (needed), 1, 64, .label = "To",                            \
            .names = WIRE_NAMES_STORAGE, .help = "the storage that gets the copies"),          \
        ROW("guests", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Only these guests",         \
            .help = "vm/100, 100 or names" BY_DEFAULT("all guests that have backups"))
#define RETENTION                                                                              \
    KEEP("last", "keep each guest's newest N copies; if all rules are 0, keep all",            \
         .page = "Keep"),                                                                      \
        KEEP("hourly", "also keep the newest copy of each of N hours"),                        \
        KEEP("daily", "also keep the newest copy of each of N days"),                          \
        KEEP("weekly", "also keep the newest copy of each of N weeks"),                        \
        KEEP("monthly", "also keep the newest copy of each of N months"),                      \
        KEEP("yearly", "also keep the newest copy of each of N years")
#define COPY_NODE                                                                              \
    SCHEDULE_NODE(                                                                             \
        "the node that copies, or all" BY_DEFAULT("all, or one node if the source is shared"))

static const WireParameter copy_add_parameters[] = {
    SCHEDULE_NAME, SCHEDULE_WHEN(true),      COPYING(true),
    COPY_NODE,     SCHEDULE_ENABLED("true"), SCHEDULE_REPORTING,
    RETENTION,     END_OF_PARAMETERS};
static const WireParameter copy_set_parameters[] = {
    SCHEDULE_KNOWN,         SCHEDULE_WHEN(false), COPYING(false), COPY_NODE,
    SCHEDULE_ENABLED(NULL), SCHEDULE_REPORTING,   RETENTION,      END_OF_PARAMETERS};

FIELDS(copy_fields, FIELD("name", STRING, "its name", "JOB"),
       FIELD("when", STRING, "its calendar event", "WHEN"),
       FIELD("from", STRING, "the source storage", "FROM"),
       FIELD("to", STRING, "the target storage", "TO"),
       FIELD("keeps", STRING, "its retention rules", "KEEPS"),
       FIELD("next", INTEGER, "its next run", "NEXT", AS_WHEN),
       FIELD("last", INTEGER, "its last run", "LAST", AS_WHEN),
       FIELD("state", STRING, "the last run's result", "RESULT"),
       FIELD("error", STRING, "why the last run failed", "ERROR"));

FIELDS(backup_key_fields, FIELD("name", STRING, "its name", "KEY"),
       FIELD("state", STRING, "available or missing", "STATE"),
       FIELD("storages", STRINGS, "the storages that use it", "ENCRYPTS"),
       FIELD("created", INTEGER, "when it was created", "CREATED", AS_WHEN),
       FIELD("fingerprint", STRING, "identifies the key", "FINGERPRINT"),
       FIELD("problem", STRING, "what is wrong with it"));

const WireMethod wire_methods_offsite[] = {
    READ_STORE("backup.keys", NULL, "the keys that encrypt backups",
               "keys, each with name, fingerprint, created, state and storages",
               LISTS({"keys", "backup_key", backup_key_fields})),
    STORED("backup.key_create", ADMIN, PARAMETERS(NEW_KEY, PROTECTS),
           "makes a key for backups, and prints its key file to keep in a safe place",
           "the members below", RETURNS(KEY_FILE_FIELDS)),
    STORED_COMMAND(
        "backup.key_import", ADMIN, import_parameters,
        "imports a key from its key file, so that backups encrypted with it can be read",
        "fingerprint"),
    CHANGE("backup.key_export", ADMIN, PARAMETERS(KNOWN_KEY, PROTECTS),
           "prints a key's file, to keep in a safe place", "the members below",
           .documents = true, RETURNS(KEY_FILE_FIELDS)),
    STORED_COMMAND("backup.key_remove", ADMIN,
                   PARAMETERS(KNOWN_KEY,
                              {"preview", WIRE_TYPE_BOOLEAN,
                               .help = "only warn of the backups that need it"},
                              {"confirm", WIRE_TYPE_STRING, false, 1, 95,
                               .help = "the key's name, if backups may need it"}),
                   "removes a key that no storage encrypts with",
                   "warnings, if backups may need it",
                   .loses = "without a copy of its key file, the backups that it has encrypted "
                            "can never be read again"),
    STORED_COMMAND("backup.encrypt", ADMIN, encrypt_parameters,
                   "chooses the key that encrypts a storage's new backups", "an empty object"),
    TASK_COMMAND("backup.copy", ADMIN,
                 PARAMETERS(COPYING(true), RETENTION,
                            {"site", WIRE_TYPE_STRING, false, 1, 32, .label = "",
                             .help = "only the backups of this other site"}),
                 "copies missing backups to another storage; only missing chunks are sent"),
    READ_STORE("backup.copies", NULL, "the scheduled jobs that copy backups", "jobs",
               LISTS({"jobs", "copy", copy_fields})),
    STORED_COMMAND("backup.copy_add", ADMIN, copy_add_parameters,
                   "adds a scheduled job that copies backups to another storage", "next_runs",
                   SCHEDULE_RETURNS),
    STORED_COMMAND("backup.copy_set", ADMIN, copy_set_parameters,
                   "changes a copy job; an empty value or 0 resets a setting", "next_runs",
                   SCHEDULE_RETURNS),
    {.name = NULL},
};
