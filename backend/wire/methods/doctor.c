/* Methods: health and configuration checks of a node, and accepting their findings as
 * intended; the effects of a change on guests. */
#include "backend/wire/methods/table.h"
#include "backend/wire/values/effects.h"

#define FINDING                                                                                \
    ROW("finding", WIRE_TYPE_STRING, true, 1, 512,                                             \
        .help = "a finding's identifier, or a check's name for all its findings")

static const WireParameter accept_parameters[] = {
    FINDING,
    {"reason", WIRE_TYPE_STRING, false, 0, 256, .label = "Reason",
     .help = "why the finding is acceptable, for later reference"},
    {"days", WIRE_TYPE_INTEGER, false, 1, 3650, .label = "Days",
     .help = "report the finding again after this many days" BY_DEFAULT("never")},
    {"severity", WIRE_TYPE_STRING, false, .choices = "warning|error",
     .help = "the highest severity to accept" BY_DEFAULT("warning")},
    END_OF_PARAMETERS};

FIELDS(accepted_fields, FIELD("finding", STRING, "its identifier", "FINDING"),
       FIELD("severity", STRING, "the highest accepted severity", "UP TO"),
       FIELD("by", STRING, "who accepted it", "BY"),
       FIELD("since", INTEGER, "when", "SINCE", AS_WHEN),
       FIELD("until", INTEGER, "when the acceptance expires", "UNTIL", AS_WHEN),
       FIELD("reason", STRING, "the user's reason", "REASON"));

FIELDS(finding_fields, FIELD("id", TEXT, "its identifier"),
       FIELD("check", TEXT, "the check's name"), FIELD("severity", TEXT, "warning or error"),
       FIELD("node", STRING, "the affected node; null: the cluster"),
       FIELD("text", TEXT, "what is wrong"), FIELD("remedy", STRING, "what to do"),
       FIELD("command", STRING, "a command that applies the remedy or shows more"),
       FIELD("remedy_call", JSON, "the remedy as method, params and node, or null"),
       FIELD("run_on", STRING, "the node on which root runs it; null: anywhere"),
       FIELD("causes", STRINGS, "the findings that would explain this one"),
       FIELD("object", STRING, "what is affected"),
       FIELD("output", STRING, "the guest's last lines, for those who may read its log"),
       FIELD("advice", BOOLEAN, "it is a risk and no fault, so nobody is notified"),
       FIELD("accepted", JSON, "added by clients: its acceptance, or null"));

FIELDS(problem_fields, FIELD("key", TEXT, "identifies it on its node"),
       FIELD("since", INTEGER, "when the agent noticed it", "SINCE", AS_WHEN),
       FIELD("severity", TEXT, "warning or error", "SEVERITY"),
       FIELD("node", TEXT, "the node that reports it", "NODE"),
       FIELD("check", TEXT, "its code: the name of the doctor's check", "CHECK"),
       FIELD("object", TEXT, "what is affected", "OBJECT"),
       FIELD("accepted", BOOLEAN, "it is accepted, so nobody is notified", "ACCEPTED"),
       FIELD("text", TEXT, "what is wrong", "PROBLEM"),
       FIELD("cause", TEXT, "what is wrong, in a few words", "CAUSE"),
       FIELD("details", TEXT, "what else is known, such as the error"),
       FIELD("affects", STRINGS, "the guests that it harms, besides its object"),
       FIELD("task", STRING, "the failed task whose log tells more"),
       FIELD("id", TEXT, "its finding, for doctor.accept"),
       FIELD("alarm", STRING, "its identifier in alarm.list, if it is an alarm"),
       FIELD("remedy", STRING, "what to do"),
       FIELD("command", STRING, "a command that applies the remedy or shows more"),
       FIELD("remedy_call", JSON, "the remedy as method, params and node, or null"),
       FIELD("run_on", STRING, "the node on which root runs the command; null: anywhere"),
       FIELD("causes", STRINGS, "the findings that would explain it"),
       FIELD("output", STRING, "the guest's last lines, for those who may read its log"),
       FIELD("held", BOOLEAN, "it is not sent: unconfirmed, reported otherwise, or planned"),
       FIELD("guests", STRINGS, "the guests that each have it for a reason of their own"),
       FIELD("shared", STRING, "if other nodes can have it too: a name that they all give it"));

#define EFFECTS_TIMEOUT(needed)                                                                \
    ROW("timeout", WIRE_TYPE_INTEGER, (needed), 1, EFFECTS_PLAN_SECONDS, .unit = "s",          \
        .help = "how long to examine guests; the others are listed as unchecked")
#define CHOICE(method, prediction, reported) "|" method

static const WireParameter effects_parameters[] = {
    {"method", WIRE_TYPE_STRING, true, .choices = &EFFECTS_METHODS(CHOICE)[1],
     .help = "the change; the caller needs the right to make it"},
    {"params", WIRE_TYPE_OBJECT, true, .secret = true, .help = "its parameters"},
    EFFECTS_TIMEOUT(false),
    END_OF_PARAMETERS};

const WireMethod wire_methods_doctor[] = {
    READ_STORE("change.effects", effects_parameters,
               "what a change would do to guests' start, boot, live migration, failover, "
               "backups, snapshots and second site; changes nothing",
               "effects: guest, name, ability, change (lost, ended or gained), job, text, "
               "warning and repeated; unchecked: the guests that could not be examined; "
               "remarks, if it has other side effects"),
    ROW("change.examine", PEER, false, false,
        PARAMETERS({"order", WIRE_TYPE_OBJECT, true, .help = "cases: the guests"},
                   EFFECTS_TIMEOUT(true)),
        "examines this node's guests for another node's change.effects",
        "guests: the obstacles of each, before and after"),
    READ("doctor.check", NULL, "the node's faults and risky settings, with their remedies",
         "findings",
         RETURNS(FIELD("node", TEXT, "the node"), FIELD("cluster", STRING, "its cluster"),
                 FIELD("checks", INTEGER, "the number of checks"),
                 FIELD("advice", STRINGS, "remarks that are no findings"),
                 FIELD("accepted", JSON, "the accepted findings, as in doctor.accepted")),
         LISTS({"findings", "finding", finding_fields})),
    READ("problem.list",
         PARAMETERS(
             {"tasks", WIRE_TYPE_BOOLEAN, false,
              .help = "also list the failed tasks that were neither retried nor dismissed"}),
         "the alarms, and the faults that the periodic checks have found", "problems",
         LISTS({"problems", "problem", problem_fields})),
    READ("doctor.guest", PARAMETERS(GUEST),
         "a guest's disks, NICs and devices whose file, bridge or source this node lacks",
         "missing", RETURNS(FIELD("missing", STRINGS, "their names"))),
    READ_STORE("doctor.accepted", NULL, "the findings that are accepted",
               "accepted: finding, severity, reason, by, since and until",
               LISTS({"accepted", "accepted", accepted_fields})),
    STORED("doctor.accept", ADMIN, accept_parameters,
           "accepts a finding as intended, so that it is no longer reported as a problem",
           "an empty object"),
    STORED("doctor.revoke", ADMIN, PARAMETERS(FINDING),
           "revokes an acceptance, so that the finding is reported again", "an empty object"),
    {.name = NULL},
};
