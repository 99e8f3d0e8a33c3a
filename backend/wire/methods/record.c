/* Methods: events, alarms and the audit log. */
#include "backend/wire/methods/table.h"

static const WireParameter list_parameters[] = {
    {"limit", WIRE_TYPE_INTEGER, false, 1, 10000,
     .help = "how many of the newest entries to list; default: 200"},
    END_OF_PARAMETERS};

const WireMethod wire_methods_record[] = {
    READ("event.list", list_parameters, "the newest events", "events"),
    READ("alarm.list", NULL, "the active alarms", "alarms"),
    {"audit.list", ADMIN, false, false, list_parameters,
     "the audit log: who asked for what, newest first", "entries"},
    {.name = NULL},
};
