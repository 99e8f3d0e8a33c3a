/* Methods: the services of a node, and its journal. */
#include "backend/wire/methods/table.h"

#define SERVICE                                                                                \
    ROW("service", WIRE_TYPE_STRING, true, 1, 255,                                             \
        .help = "the service, as 'gantry node services' lists it")
#define FORCE                                                                                  \
    ROW("force", WIRE_TYPE_BOOLEAN, false, .label = "Force",                                   \
        .help = "proceed even if guests or tasks may be disrupted")

static const WireParameter journal_parameters[] = {
    {"unit", WIRE_TYPE_STRINGS, false, 0, 16, .label = "Units",
     .help = "only these units, e.g. corosync,gantry* or kernel"},
    {"priority", WIRE_TYPE_STRING, false, 0, 16, .label = "Priority",
     .help = "only this priority or more severe: crit, err, warning, notice, info, or 0 to 7"},
    {"since", WIRE_TYPE_STRING, false, 0, 64, .label = "Since",
     .help = "from this time on: 2h, 09:30, yesterday, 2026-12-17 20:00"},
    {"until", WIRE_TYPE_STRING, false, 0, 64, .label = "Until", .help = "up to this time"},
    {"lines", WIRE_TYPE_INTEGER, false, 1, 5000, .label = "Lines",
     .help = "how many of the newest entries to show" BY_DEFAULT("100, or 5000 with since")},
    {"after", WIRE_TYPE_STRING, false, 1, 256,
     .help = "a cursor from a reply: return the oldest entries after it"},
    {"before", WIRE_TYPE_STRING, false, 1, 256,
     .help = "an entry's cursor: return the newest entries before it"},
    END_OF_PARAMETERS};

FIELDS(service_fields, FIELD("service", STRING, "its short name", "SERVICE"),
       FIELD("node", STRING, "its node", "NODE"),
       FIELD("state", STRING, "running, stopped, failed and so on", "STATE"),
       FIELD("boot", STRING, "whether systemd starts it at boot", "AT BOOT"),
       FIELD("since", INTEGER, "when its state last changed", "SINCE", AS_WHEN),
       FIELD("description", STRING, "its unit's description", "DESCRIPTION"),
       FIELD("unit", STRING, "its systemd unit"), FIELD("detail", STRING, "why it failed"),
       FIELD("harm", STRING, "what a restart would disrupt now"));

FIELDS(journal_entry_fields, FIELD("line", TEXT, "the entry as one line"),
       FIELD("priority", TEXT, "emerg, alert, crit, err, warning, notice, info or debug"));

const WireMethod wire_methods_service[] = {
    READ("node.services", NULL, "the services that a node depends on, and all failed units",
         "services: node, service, unit, state, detail, boot, since, description, and harm: "
         "what a restart would disrupt now",
         LISTS({"services", "service", service_fields})),
    TASK_ROW("node.restart", ADMIN, PARAMETERS(SERVICE, FORCE),
             "restarts a service of the node, unless that would disrupt guests"),
    TASK_ROW(
        "node.service", ADMIN,
        PARAMETERS(SERVICE,
                   {"action", WIRE_TYPE_STRING, true, .choices = "start|stop|restart|reload",
                    .label = "Action", .help = "what to do"},
                   FORCE),
        "starts, stops, restarts or reloads a service of the node"),
    /* Admin only: the journal reveals what root does on the node. */
    {"node.journal", ADMIN, false, false, journal_parameters,
     "the node's journal, by unit, priority and time",
     "source; entries, oldest first, each with time, priority, unit, program, pid, message and "
     "cursor",
     RETURNS(FIELD("more", BOOLEAN, "further entries match"),
             FIELD("cursor", STRING, "the cursor from which to follow")),
     LISTS({"entries", "journal_entry", journal_entry_fields})},
    {.name = NULL},
};
