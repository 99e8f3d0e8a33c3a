/* Methods: notifications and their recipients. */
#include "backend/wire/methods/table.h"

#define NAME(needed, text)                                                                     \
    ROW("name", WIRE_TYPE_STRING, (needed), 1, 64, .label = "Name", .help = "" text)
/* The agent fills in the recipients, because the task's process does not read the store. */
#define TO                                                                                     \
    ROW("to", WIRE_TYPE_STRINGS, false, 0, 1000, .secret = true,                               \
        .help = "the recipients' addresses; filled in by the agent")

static const WireParameter add_parameters[] = {
    NAME(true, "a name for the recipient"),
    {"to", WIRE_TYPE_STRING, true, 1, 2048, .syntax = WIRE_SYNTAX_URL, .secret = true,
     .label = "To",
     .help = "a mail address (delivered by each node's sendmail) or a webhook URL"},
    {"severity", WIRE_TYPE_STRING, false, .choices = "error|warning", .label = "Severity",
     .help = "the lowest severity to report" BY_DEFAULT("error")},
    {"format", WIRE_TYPE_STRING, false, .choices = "json|discord|slack|ntfy|gotify",
     .label = "Format",
     .help = "the webhook's payload format" BY_DEFAULT("detected from its URL, else json")},
    {"heartbeat", WIRE_TYPE_INTEGER, false, 5, 86400, .label = "Heartbeat", .unit = "s",
     .help = "send no messages, but fetch the URL from this node at this interval, so that a "
             "monitor notices when the node dies"},
    END_OF_PARAMETERS};

static const WireParameter send_parameters[] = {
    NAME(false, "only this recipient" BY_DEFAULT("all")),
    {"subject", WIRE_TYPE_STRING, true, 1, 4096, .help = "the subject line"},
    {"text", WIRE_TYPE_STRING, false, 0, 65536, .help = "the message"},
    {"mailto", WIRE_TYPE_STRINGS, false, 1, 32,
     .help = "mail addresses, in place of the cluster's recipients"},
    TO,
    END_OF_PARAMETERS};

FIELDS(notify_fields, FIELD("name", STRING, "its name", "NAME"),
       FIELD("to", STRING, "a mail address or a URL", "TO"),
       FIELD("severity", STRING, "the lowest severity that is sent", "SEVERITY"),
       FIELD("format", STRING, "the format of its messages", "FORMAT"),
       FIELD("heartbeat", INTEGER, "of a monitor: the seconds between requests"),
       FIELD("sender", STRING, "of a monitor: the node that it watches"));

const WireMethod wire_methods_notify[] = {
    READ_STORE("notify.list", NULL, "the recipients of notifications", "targets",
               LISTS({"targets", "notify", notify_fields})),
    STORED_COMMAND("notify.add", ADMIN, add_parameters,
                   "adds a recipient for notifications of alarms and failed tasks",
                   "an empty object"),
    STORED_COMMAND("notify.remove", ADMIN, PARAMETERS(NAME(true, "the recipient to remove")),
                   "removes a recipient of notifications", "an empty object"),
    TASK_COMMAND("notify.test", ADMIN,
                 PARAMETERS(NAME(false, "only this recipient" BY_DEFAULT("all")), TO),
                 "sends a test notification and reports why if it fails"),
    TASK_COMMAND("notify.send", ADMIN, send_parameters,
                 "sends a notification; the agent calls it for alarms and failed tasks"),
    TASK_COMMAND("notify.ping", ADMIN,
                 PARAMETERS({"schedule", WIRE_TYPE_STRING, true, 1, 64,
                             .help = "the schedule or backup job"},
                            TO),
                 "pings a schedule's monitor; the agent calls it after a successful run"),
    {.name = NULL},
};
