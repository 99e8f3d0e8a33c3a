/* methods/table - macros for the method tables, private to methods/.
 *
 * One file per noun, one row per method (backend/wire/method.h). Validation, authorisation,
 * audit, the command line, completion, the console form and gantry-protocol(7) are derived from
 * the row; the handler is in agent/NOUN/. */
#pragma once

#include "backend/wire/result.h"

enum { SECONDS_MAX = 86400 };
#define MIB (G_GINT64_CONSTANT(1) << 20)
#define TIB (G_GINT64_CONSTANT(1) << 40)

/* Braces for macros, where the formatter would take bare ones for a block. */
/* clang-format off */
#define ROW(...) {__VA_ARGS__}
/* clang-format on */

#define END_OF_PARAMETERS ROW(.name = NULL)
#define GUEST             ROW("guest", WIRE_TYPE_GUEST, true, .help = "vm/100, 100 or the guest's name")
#define GUEST_NUMBER                                                                           \
    ROW("number", WIRE_TYPE_INTEGER, true, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX,                 \
        .help = "the guest's number")
#define TARGET_NODE                                                                            \
    ROW("node", WIRE_TYPE_STRING, true, 1, 63, .names = WIRE_NAMES_NODE,                       \
        .help = "the target node")
#define CONFIRM(max, text) ROW("confirm", WIRE_TYPE_STRING, true, 1, (max), .help = (text))
#define LIST_LIMIT                                                                             \
    ROW("limit", WIRE_TYPE_INTEGER, false, 1, 10000,                                           \
        .help = "how many of the newest entries to list" BY_DEFAULT("200"))
#define TASK ROW("task", WIRE_TYPE_TASK, true, .help = "the task's identifier")

/* A short list of parameters, written in the method's row; long lists are named arrays. The
 * outer parentheses keep it one argument when a row's macro passes it on. */
#define PARAMETERS(...) ((const WireParameter[])ROW(__VA_ARGS__, END_OF_PARAMETERS))

/* Parameters common to all schedules, including backups; see agent/schedule/schedules.h. */
#define SCHEDULE_NAME                                                                          \
    ROW("name", WIRE_TYPE_STRING, true, 1, 64, .label = "Name", .help = "the schedule's name")
/* Parameter naming an existing schedule; a form omits it if the name is already known. */
#define SCHEDULE_KNOWN ROW("name", WIRE_TYPE_STRING, true, 1, 64, .help = "the schedule's name")
#define SCHEDULE_WHEN(needed)                                                                  \
    ROW("when", WIRE_TYPE_STRING, (needed), 1, 256, .label = "When",                           \
        .help = "daily, 02:30, 6:00,18:00, mon..fri 22:00, */15 or */2:00")
#define SCHEDULE_RETURNS                                                                       \
    RETURNS(FIELD("next_runs", JSON, "the times of its next three runs, unless it is off"))
#define SCHEDULE_NODE(text)                                                                    \
    ROW("node", WIRE_TYPE_STRING, false, 0, 64, .label = "Node", .names = WIRE_NAMES_NODE,     \
        .help = "" text)
#define SCHEDULE_ENABLED(value)                                                                \
    ROW("enabled", WIRE_TYPE_BOOLEAN, false, .label = "Switched on", .initial = (value),       \
        .help = "whether the schedule starts its task")
#define SCHEDULE_REPORTING                                                                     \
    ROW("notify", WIRE_TYPE_STRING, false, .choices = "failure|always", .label = "Notify",     \
        .help = "always: also report runs that succeed" BY_DEFAULT("failure")),                \
        ROW("ping", WIRE_TYPE_STRING, false, 0, 2048, .syntax = WIRE_SYNTAX_URL,               \
            .secret = true, .label = "Ping",                                                   \
            .help = "a monitor's URL, fetched when a run has succeeded on all its nodes"),     \
        ROW("grace", WIRE_TYPE_INTEGER, false, 0, SECONDS_MAX, .unit = "s", .label = "Grace",  \
            .help = "report a run that makes no progress for this long" BY_DEFAULT("3600")),   \
        ROW("mailto", WIRE_TYPE_STRINGS, false, 0, 32, .label = "Mail to",                     \
            .help = "addresses that get its reports, besides the cluster's recipients")

/* Parameters that select the guests of a job; see agent/backup/selection.h. */
#define GUEST_SELECTION                                                                        \
    ROW("guests", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Only these guests",             \
        .names = WIRE_NAMES_GUEST,                                                             \
        .help = "vm/100, 100 or names" BY_DEFAULT("all guests, including future ones")),       \
        ROW("except", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Except",                    \
            .names = WIRE_NAMES_GUEST, .help = "guests that are left out"),                    \
        ROW("tags", WIRE_TYPE_STRINGS, false, 0, 100, .label = "Only these tags",              \
            .names = WIRE_NAMES_TAG, .help = "only guests that have one of these tags"),       \
        ROW("pools", WIRE_TYPE_STRINGS, false, 0, 100, .label = "Only these pools",            \
            .names = WIRE_NAMES_POOL, .help = "only guests that are in one of these pools")

#define DROP_SNAPSHOTS(condition, ...)                                                         \
    ROW("drop_snapshots", WIRE_TYPE_BOOLEAN, false, .label = "Drop snapshots",                 \
        .help = condition "delete unprotected snapshots of jobs if they are in the way",       \
        __VA_ARGS__)

/* The revision that the caller read, for a conditional update: see agent/store/document.h. */
#define REVISION                                                                               \
    ROW("revision", WIRE_TYPE_INTEGER, false, 0, G_MAXINT64,                                   \
        .help =                                                                                \
            "apply only if the document still has this revision; 0: it must not exist yet")

#define PEER     WIRE_ROLE_PEER
#define VIEWER   WIRE_ROLE_VIEWER
#define OPERATOR WIRE_ROLE_OPERATOR
#define ADMIN    WIRE_ROLE_ADMIN

/* Macros that define a method. Designated initializers for WireMethod may follow. */
#define READ(name, parameters, help, result, ...)                                              \
    ROW(name, VIEWER, false, false, parameters, help, result, __VA_ARGS__)
#define CHANGE(name, role, parameters, help, result, ...)                                      \
    ROW(name, role, false, true, parameters, help, result, __VA_ARGS__)
#define TASK_ROW(name, role, parameters, help, ...)                                            \
    ROW(name, role, true, true, parameters, help, "task, the identifier of the task",          \
        __VA_ARGS__)
/* These read and change documents of the store. */
#define READ_STORE(...) READ(__VA_ARGS__, .documents = true)
#define STORED(...)     CHANGE(__VA_ARGS__, .stored = true)
/* Methods defined with these macros are also CLI commands: gantry NOUN VERB. */
#define CHANGE_COMMAND(...) CHANGE(__VA_ARGS__, .command = true)
#define STORED_COMMAND(...) STORED(__VA_ARGS__, .command = true)
#define TASK_COMMAND(...)   TASK_ROW(__VA_ARGS__, .command = true)

/* Results; see result.h. */
#define FIELD(name, type, ...) ROW(name, WIRE_MEMBER_##type, __VA_ARGS__)
#define FIELDS(table, ...)     static const WireField table[] = ROW(__VA_ARGS__, {NULL})
#define RETURNS(...)           .fields = (const WireField[])ROW(__VA_ARGS__, {NULL})
#define LISTS(...)             .lists = (const WireList[])ROW(__VA_ARGS__, {NULL})

#define STREAM_RETURNS      RETURNS(FIELD("stream", STRING, "its identifier, for hello"))
#define OFFERS_FIELD(names) FIELD("offers", JSON, "suggested values, by parameter: " names)
#define SILENT_FIELD        FIELD("silent", JSON, "why storages could not be listed, by name")
#define KEY_FILE_FIELDS                                                                        \
    FIELD("fingerprint", STRING, "the key's fingerprint"),                                     \
        FIELD("file", STRING, "the text of the key file")
#define NETWORK_PLAN_FIELDS                                                                    \
    FIELD("network", STRING, "the network; the node names a new bridge"),                      \
        FIELD("difference", TEXT, "the lines of its configuration, with - and +"),             \
        FIELD("warnings", STRINGS, "what may go wrong"),                                       \
        FIELD("seconds", INTEGER, "the time to confirm it", NULL, AS_SECONDS)

#define LOSES_LATER_DATA "everything written since the snapshot is lost"
#define LOSES_SNAPSHOT   "the snapshot is deleted for good, and nothing can be rolled back to it"

#define LOSES_AUTOMATIC_SNAPSHOTS                                                              \
    "the unprotected snapshots that jobs took are deleted for good"

/* The RPC method tables, in wire_method_get_all() order. Each ends with a row without a name.
 */
/* clang-format off */
#define METHOD_TABLES(X)                                                                       \
    X(api) X(backup) X(cluster) X(create) X(device) X(disk) X(firewall) X(guest) X(ha) X(move) \
    X(needs) X(net) X(node) X(notify) X(pool) X(record) X(role) X(schedule) X(session)         \
    X(storage) X(task) X(token) X(vnet) X(volume) X(offsite) X(replica) X(import) X(export)    \
    X(doctor) X(service) X(node_disk) X(updates) X(setup) X(ceph) X(snapshot) X(selftest)  \
    X(site) X(guest_update)
/* clang-format on */
#define DECLARE_TABLE(noun) extern const WireMethod wire_methods_##noun[];
METHOD_TABLES(DECLARE_TABLE)
