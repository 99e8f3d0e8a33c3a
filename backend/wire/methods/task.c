/* Methods: tasks and their history. */
#include "backend/wire/methods/table.h"

static const WireParameter sequence_parameters[] = {
    {"title", WIRE_TYPE_STRING, true, 1, 128, .help = "the title shown in task lists"},
    {"steps", WIRE_TYPE_STRING, true, 2, 1 << 20, .secret = true,
     .help = "JSON: an array of objects with method, params and perhaps undo"},
    END_OF_PARAMETERS};

static const WireParameter action_parameters[] = {
    {"work", WIRE_TYPE_OBJECT, true, .secret = true,
     .help =
         "calls: objects with method and params; targets: objects with guest, node or calls"},
    {"guests", WIRE_TYPE_STRINGS, false, 0, 1000, .names = WIRE_NAMES_GUEST,
     .help = "further targets: IDs, names, tag:NAME or pool:NAME"},
    {"parallel", WIRE_TYPE_INTEGER, false, 1, 1000,
     .help = "the most targets at a time" BY_DEFAULT("as many as the nodes take")},
    {"in_turn", WIRE_TYPE_BOOLEAN, false,
     .help = "take one target at a time, and stop at the first that fails"},
    {"title", WIRE_TYPE_STRING, false, 1, 256,
     .help = "the title in task lists" BY_DEFAULT("that of the first call")},
    END_OF_PARAMETERS};

const WireMethod wire_methods_task[] = {
    READ("task.list",
         PARAMETERS(
             LIST_LIMIT,
             {"brief", WIRE_TYPE_BOOLEAN, false,
              .help = "faster for thousands, but without their titles, progress and outcomes"}),
         "the newest tasks", "tasks", RETURNS(FIELD("tasks", JSON, "task objects"))),
    READ("task.show", PARAMETERS(TASK), "a task", "the task's fields and the members below",
         RETURNS(FIELD("params", JSON, "its parameters, without secrets"),
                 FIELD("result", JSON, "its result, or null"),
                 FIELD("code", STRING, "the kind of its error"),
                 FIELD("field", STRING, "the parameter that the error is about"))),
    READ("task.log",
         PARAMETERS(TASK, {"offset", WIRE_TYPE_INTEGER, false, 0, G_MAXINT64,
                           .help = "the byte offset to begin at"}),
         "a piece of a task's log", "a piece of the log",
         RETURNS(FIELD("text", TEXT, "a piece of the log"),
                 FIELD("offset", INTEGER, "where the next piece begins"),
                 FIELD("end", BOOLEAN, "the log is complete"))),
    {"task.cancel", OPERATOR, false, true, PARAMETERS(TASK),
     "cancels a task; requires the role needed to start it", "an empty object",
     .command = true},
    CHANGE_COMMAND("task.dismiss", OPERATOR, PARAMETERS(TASK),
                   "takes a failed task off the list of problems, for all users",
                   "an empty object"),
    READ("task.seen", PARAMETERS(TASK),
         "says that the person who typed a task has read its error, so that a refusal is not "
         "sent",
         "an empty object"),
    READ("task.label",
         PARAMETERS(TASK, {"label", WIRE_TYPE_STRING, true, 1, 512, .help = "TYPE:ID"}),
         "records how Proxmox VE's API has named a task of yours; the first label stays",
         "the task's fields"),
    READ("task.wait",
         PARAMETERS(TASK, {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX,
                           .help = "seconds to wait" BY_DEFAULT("no limit")}),
         "waits for the end of a task", "the task's fields", .waits = true),
    TASK_ROW("task.sequence", OPERATOR, sequence_parameters,
             "calls methods in order, with your permissions, until one fails"),
    TASK_ROW("action.run", OPERATOR, action_parameters,
             "makes calls for several guests on any nodes, with your permissions"),
    {.name = NULL},
};
