/* Methods: updates of guests, both of applications and of systems. */
#include "backend/wire/methods/table.h"

/* What guest.update_all passes on. */
#define UPDATE_OPTIONS                                                                         \
    ROW("trial", WIRE_TYPE_INTEGER, false, 0, 3600, .unit = "s", .label = "Trial",             \
        .help = "how long the new version must stay up; 0: no trial" BY_DEFAULT("15")),        \
        ROW("timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s",                  \
            .label = "Timeout",                                                                \
            .help = "how long to wait for a shutdown, and for a system's lock, boot and "      \
                    "check" BY_DEFAULT("180")),                                                \
        ROW("require_check", WIRE_TYPE_BOOLEAN, false, .label = "Undo if unhealthy",           \
            .help = "go back unasked if the guest is unhealthy afterwards; a system loses "    \
                    "what it has written since"),                                              \
        ROW("reboot", WIRE_TYPE_BOOLEAN, false, .label = "Reboot if needed",                   \
            .help = "reboot a system that needs it"),                                          \
        ROW("restart", WIRE_TYPE_BOOLEAN, false, .label = "Stop for the snapshot",             \
            .help = "shut a system down for its snapshot, if its storage needs that"),         \
        ROW("keep", WIRE_TYPE_INTEGER, false, 0, 365, .unit = "days",                          \
            .label = "Keep the snapshot",                                                      \
            .help = "how long a system's snapshot outlasts a good update" BY_DEFAULT("7"))

static const WireParameter update_parameters[] = {
    GUEST,
    {"template", WIRE_TYPE_STRING, false, 1, 1024, .label = "Image", .names = WIRE_NAMES_MEDIUM,
     .help = "docker://IMAGE, or an archive" BY_DEFAULT("the present one, fetched again")},
    {"leave_data", WIRE_TYPE_BOOLEAN, false, .label = "Leave data behind",
     .help = "update although a data directory of the image has files and no volume"},
    {"force", WIRE_TYPE_BOOLEAN, false, .label = "Even if unchanged",
     .help = "replace the root even if the image's digest is unchanged"},
    UPDATE_OPTIONS,
    {"if_possible", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "skip a template, or a system that is off or unknown, with a warning"},
    END_OF_PARAMETERS};

static const WireParameter update_all_parameters[] = {
    GUEST_SELECTION,
    {"window", WIRE_TYPE_STRING, false, 9, 11, .label = "Window",
     .help = "begin with a guest only at these times, such as 04:00-06:00" BY_DEFAULT("any")},
    {"only_refresh", WIRE_TYPE_BOOLEAN, false, .label = "Only ask",
     .help = "only ask the guests for their updates, and install nothing"},
    UPDATE_OPTIONS,
    END_OF_PARAMETERS};

static const WireParameter list_parameters[] = {
    {"guests", WIRE_TYPE_STRINGS, false, 0, 1000, .names = WIRE_NAMES_GUEST,
     .help = "IDs, names, tag:NAME or pool:NAME" BY_DEFAULT("all")},
    {"packages", WIRE_TYPE_BOOLEAN, false, .help = "list the pending packages"},
    END_OF_PARAMETERS};

FIELDS(update_fields, FIELD("image", STRING, "the new image"),
       FIELD("digest", STRING, "its digest"),
       FIELD("old_digest", STRING, "that of the old image, if it is known"),
       FIELD("changed", BOOLEAN, "whether the root is replaced, or packages are installed"),
       FIELD("old_root", STRING, "the volume that keeps the old root"),
       FIELD("fails_check", BOOLEAN, "whether the new root stays although its check fails"),
       FIELD("outside", JSON, "path, files and bytes of what was written outside the volumes"),
       FIELD("remarks", STRINGS, "the same for people"),
       FIELD("summary", STRING, "for a system: the outcome in a line"),
       FIELD("skipped", BOOLEAN, "with if_possible: it could not be updated"),
       FIELD("installed", STRINGS, "the first of a system's packages that have changed"),
       FIELD("kept_files", STRINGS, "its changed configuration files, which stay as they were"),
       FIELD("rebooted", BOOLEAN, "it was rebooted"),
       FIELD("undo", JSON, "the call that takes it back"),
       FIELD("updates", JSON, "the members of its row in guest.updates that change"));

FIELDS(list_fields, FIELD("id", TEXT, "the guest", "ID"),
       FIELD("name", TEXT, "its name", "NAME"), FIELD("node", STRING, "its node"),
       FIELD("state", TEXT, "its power state"),
       FIELD("system", STRING, "its distribution and release", "SYSTEM"),
       FIELD("status", TEXT,
             "failed, unknown, pending, old answer, needs reboot, held or up to date",
             "STATUS"),
       FIELD("pending", INTEGER, "how many packages an update would change", "PENDING"),
       FIELD("security", INTEGER, "how many of them are security updates", "SECURITY"),
       FIELD("security_since", INTEGER, "when it first reported the oldest of those"),
       FIELD("held", INTEGER, "how many more are held back", "HELD"),
       FIELD("reboot", BOOLEAN, "it needs a reboot", "REBOOT"),
       FIELD("checked", INTEGER, "when it gave that answer", "AGE", AS_SINCE),
       FIELD("reason", STRING, "why its status is failed or unknown", "REASON"),
       FIELD("error", STRING, "why there is no newer answer"),
       FIELD("failure", STRING, "what is wrong with it since its last update"),
       FIELD("units", STRINGS, "the units that have failed since then"),
       FIELD("failed_before", STRINGS, "the units that had failed before that update"),
       FIELD("updated", INTEGER, "when an update last ended well"),
       FIELD("saved", INTEGER, "when the last update that took a snapshot ended"),
       FIELD("expires", INTEGER, "when the snapshot of its last update is deleted"),
       FIELD("packages", JSON, "the first 100: package, old, new, security and since"));

const WireMethod wire_methods_guest_update[] = {
    TASK_ROW(
        "guest.update", ADMIN, update_parameters,
        "updates a system's packages after a snapshot, or gives an application a new image",
        .fields = update_fields),
    TASK_ROW("guest.update_plan", ADMIN, update_parameters,
             "says what guest.update would do, and which files it would leave behind",
             .fields = update_fields),
    TASK_ROW("guest.update_all", ADMIN, update_all_parameters,
             "updates the selected guests one at a time until one fails, as a schedule does",
             RETURNS(FIELD("summary", STRING, "what became of the guests, in a line"),
                     FIELD("changed", BOOLEAN, "a guest was updated"),
                     FIELD("targets", JSON, "each guest's outcome, as in action.run")),
             .cluster_wide = true),
    READ_STORE("guest.updates", list_parameters,
               "the pending updates of the cluster's guests, as they last reported them",
               "guests", LISTS({"guests", "guest_updates", list_fields})),
    TASK_ROW("guest.updates_refresh", ADMIN, PARAMETERS(GUEST),
             "has a guest fetch its package lists, and report its pending updates",
             .fields = update_fields),
    {.name = NULL},
};
