/* Methods: a second site (agent/site/). */
#include "backend/wire/methods/table.h"

#define SITE                                                                                   \
    ROW("site", WIRE_TYPE_STRING, true, 1, 32, .label = "Other site",                          \
        .help = "the other site's name")
#define UUID                                                                                   \
    ROW("uuid", WIRE_TYPE_STRING, true, 1, 64, .help = "the guest's key in the records")

#define SETTINGS                                                                               \
    ROW("every", WIRE_TYPE_STRING, false, 1, 16, .label = "Back up every",                     \
        .help = "the time between backups: 1m to 30m, or 1h to 24h" BY_DEFAULT("15m")),        \
        ROW("all", WIRE_TYPE_BOOLEAN, false, .label = "All guests",                            \
            .help = "protect all guests of this cluster, including future ones"),              \
        ROW("guests", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Guests",                    \
            .names = WIRE_NAMES_GUEST, .help = "protect these guests"),                        \
        ROW("tags", WIRE_TYPE_STRINGS, false, 0, 100, .label = "Tags",                         \
            .names = WIRE_NAMES_TAG,                                                           \
            .help = "protect the guests that have one of these tags"),                         \
        ROW("pools", WIRE_TYPE_STRINGS, false, 0, 100, .label = "Pools",                       \
            .names = WIRE_NAMES_POOL, .help = "protect the guests in these pools"),            \
        ROW("except", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Except",                    \
            .names = WIRE_NAMES_GUEST, .help = "never protect these guests"),                  \
        ROW("copy_to", WIRE_TYPE_STRING, false, 0, 64, .label = "Copy to", .page = "Arrivals", \
            .names = WIRE_NAMES_STORAGE,                                                       \
            .help = "a storage of this site that gets a copy of the other's backups"),         \
        ROW("storages", WIRE_TYPE_STRINGS, false, 0, 256, .label = "Map storages",             \
            .help = "OLD=NEW: where the disks of the other site's storages go here"),          \
        ROW("bridges", WIRE_TYPE_STRINGS, false, 0, 256, .label = "Map bridges",               \
            .help = "OLD=NEW or OLD=NEW:VLAN: the bridges that its guests get here"),          \
        ROW("trust", WIRE_TYPE_BOOLEAN, false, .label = "Trust it",                            \
            .help = "allow its guests to be privileged, and to use the nodes' programs, "      \
                    "files and devices")

static const WireParameter add_parameters[] = {
    SITE,
    {"as", WIRE_TYPE_STRING, false, 1, 32, .label = "This site",
     .help = "this site's name, as the other one knows it" BY_DEFAULT("the cluster's name")},
    {"storage", WIRE_TYPE_STRING, false, 1, 64, .label = "Shared storage",
     .names = WIRE_NAMES_STORAGE,
     .help = "the encrypted backup storage that both sites reach" BY_DEFAULT(
         "the oldest backup storage")},
    {"replace", WIRE_TYPE_BOOLEAN, false, .label = "",
     .help = "take this site's name over from an earlier cluster, which is gone for good"},
    SETTINGS,
    END_OF_PARAMETERS};

#define CHOICE                                                                                 \
    ROW("guests", WIRE_TYPE_STRINGS, false, 0, 1000, .label = "Only these guests",             \
        .help = "names, or IDs at the other site; also of deleted guests" BY_DEFAULT(          \
            "all of its guests")),                                                             \
        ROW("at", WIRE_TYPE_STRING, false, 1, 64, .label = "As of",                            \
            .help = "use no backup after this time, e.g. '2026-12-17 20:00'" BY_DEFAULT(       \
                "the newest"))

static const WireParameter recover_parameters[] = {
    SITE,
    CHOICE,
    {"plan", WIRE_TYPE_BOOLEAN, false, .help = "only show what would be done"},
    {"confirm", WIRE_TYPE_STRING, false, 1, 32, .help = "the other site's name, to confirm"},
    {"originals", WIRE_TYPE_BOOLEAN, false, .label = "Use the originals",
     .help = "restore nothing: take guests back as they were when they left this site"},
    {"force", WIRE_TYPE_BOOLEAN, false, .label = "Despite obstacles",
     .help = "also restore the guests that lack something here, and go on if the other site "
             "cannot be told"},
    END_OF_PARAMETERS};

static const WireParameter test_parameters[] = {
    {"site", WIRE_TYPE_STRING, true, 1, 32, .label = "Other site",
     .help = "the other site's name"},
    CHOICE,
    {"test_timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s",
     .label = "Time to boot", .help = "seconds to wait for each guest" BY_DEFAULT("300")},
    {"scratch", WIRE_TYPE_STRING, false, 1, 256, .label = "Scratch storage",
     .names = WIRE_NAMES_STORAGE,
     .help = "a directory storage for the copies" BY_DEFAULT("one of each node's own")},
    END_OF_PARAMETERS};

static const WireParameter handover_parameters[] = {
    GUEST,
    SITE,
    {"timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s", .label = "Time to wait",
     .help = "seconds to wait for each answer of the other site" BY_DEFAULT("1800")},
    {"stop_timeout", WIRE_TYPE_INTEGER, false, 1, SECONDS_MAX, .unit = "s",
     .label = "Time to shut down", .help = "seconds to wait for the guest" BY_DEFAULT("180")},
    {"plan", WIRE_TYPE_BOOLEAN, false,
     .help = "only ask the other site whether it could take the guest"},
    END_OF_PARAMETERS};

static const WireParameter change_parameters[] = {
    SITE,
    {"step", WIRE_TYPE_STRING, true,
     .choices = "offer|hold|give|withdraw|answer|probe|seize|reinstate|begin|arrive|end|drill",
     .help = "what happens to the guests"},
    {"task", WIRE_TYPE_TASK, true, .help = "the calling task"},
    {"guests", WIRE_TYPE_OBJECT, true, .help = "the step's details, by the guests' keys"},
    END_OF_PARAMETERS};

FIELDS(site_fields, FIELD("name", TEXT, "the other site's name", "SITE"),
       FIELD("as", TEXT, "this site's name", "AS"),
       FIELD("storage", TEXT, "the storage that both reach", "STORAGE"),
       FIELD("every", INTEGER, "the time between this site's backups", "EVERY", AS_SECONDS),
       FIELD("ours", INTEGER, "this site's protected guests", "OURS"),
       FIELD("theirs", INTEGER, "the other site's protected guests", "THEIRS"),
       FIELD("ready", INTEGER, "how many of those could start here", "READY"),
       FIELD("loss", INTEGER, "the most that one of those would lose now", "LOSS", AS_SECONDS),
       FIELD("wrote", INTEGER, "when the other site last wrote", "WROTE", AS_WHEN),
       FIELD("drilled", INTEGER, "the last drill", "DRILL", AS_WHEN),
       FIELD("problem", STRING, "the first thing that is wrong", "PROBLEM"),
       FIELD("paired", BOOLEAN, "the other site has written its record"));

FIELDS(site_guest_fields, FIELD("name", TEXT, "its name", "GUEST"),
       FIELD("owner", TEXT, "the site that may run it", "OWNER"),
       FIELD("state", TEXT,
             "protected, leaving or arriving; of the other site's: ready, blocked or unchecked",
             "STATE"),
       FIELD("loss", INTEGER, "what a recovery here would lose now", "LOSS", AS_SECONDS),
       FIELD("node", STRING, "its node here, or the one that it would get", "NODE"),
       FIELD("drill", STRING, "the result of its last drill: passed or failed", "DRILL"),
       FIELD("obstacles", STRINGS, "what keeps it from starting here", "OBSTACLES"),
       FIELD("warnings", STRINGS, "what would change, or stay behind"),
       FIELD("uuid", TEXT, "its key in the records"),
       FIELD("id", STRING, "its ID at its owner"),
       FIELD("original", STRING, "the ID of its old copy here"),
       FIELD("generation", INTEGER, "rises with each change of its owner"),
       FIELD("runs", BOOLEAN, "it runs at its owner"),
       FIELD("backup", STRING, "the backup that a recovery would restore"),
       FIELD("drilled", INTEGER, "its last drill", NULL, AS_WHEN));

FIELDS(site_plan_fields, FIELD("name", TEXT, "its name at the other site", "GUEST"),
       FIELD("node", STRING, "the node that gets it", "NODE"),
       FIELD("way", TEXT, "live restore, restore, original, or none", "WAY"),
       FIELD("loss", INTEGER, "the age of its backup", "LOSS", AS_SECONDS),
       FIELD("seconds", INTEGER, "an estimate of the wait for its restore", "WAIT", AS_SECONDS),
       FIELD("runs", BOOLEAN, "it is started", "STARTS", AS_YES),
       FIELD("result", TEXT, "planned, blocked, recovered, passed, skipped or failed",
             "RESULT"),
       FIELD("obstacles", STRINGS, "why it is blocked, or has failed", "OBSTACLES"),
       FIELD("warnings", STRINGS, "what changes, or stays behind"),
       FIELD("uuid", TEXT, "its key in the records"),
       FIELD("id", TEXT, "its ID at the other site"),
       FIELD("guest", STRING, "its ID here: the original's, or once it is recovered"),
       FIELD("backup", STRING, "the backup to restore"),
       FIELD("storage", STRING, "the storage that it is read from"),
       FIELD("time", INTEGER, "when that was made", NULL, AS_WHEN));

const WireMethod wire_methods_site[] = {
    READ_STORE("cluster.sites", NULL, "the other sites, and what a recovery would lose",
               "sites", LISTS({"sites", "site", site_fields})),
    READ_STORE("cluster.site_show", PARAMETERS(SITE),
               "a site's settings, and each guest's owner, possible loss and obstacles",
               "the members below",
               RETURNS(FIELD("summary", JSON, "its row of cluster.sites"),
                       FIELD("settings", JSON, "as parameters of cluster.site_set"),
                       FIELD("problems", STRINGS, "all that is wrong")),
               LISTS({"guests", "site_guest", site_guest_fields})),
    STORED_COMMAND("cluster.site_add", ADMIN, add_parameters,
                   "pairs this cluster with another through a backup storage; run it in both",
                   "warnings"),
    STORED_COMMAND("cluster.site_set", ADMIN, PARAMETERS(SITE, SETTINGS),
                   "changes which guests are protected, and how the other site's arrive; an "
                   "empty value resets a setting",
                   "warnings"),
    STORED("cluster.site_remove", ADMIN, PARAMETERS(SITE),
           "ends the pairing and its jobs; guests and backups stay", "warnings"),
    CHANGE_COMMAND("cluster.site_sync", OPERATOR, PARAMETERS(SITE),
                   "exchanges records with the other site and checks its backups now",
                   "an empty object", .documents = true),
    TASK_ROW("cluster.site_test", ADMIN, test_parameters,
             "a drill: boots copies of the other site's guests in order, without a network",
             .cluster_wide = true,
             RETURNS(FIELD("guests", JSON, "as in cluster.site_recover"))),
    TASK_ROW("cluster.site_recover", ADMIN, recover_parameters,
             "takes over the guests of a site that is lost, from their backups",
             RETURNS(FIELD("as", TEXT, "this site's name"),
                     FIELD("wrote", INTEGER, "when the other site last wrote", NULL, AS_WHEN)),
             LISTS({"guests", "site_plan", site_plan_fields})),
    TASK_COMMAND("guest.handover", ADMIN, handover_parameters,
                 "moves a guest to the other site without losing a write; it is shut down for "
                 "that"),

    /* For the agents and their tasks. */
    ROW("site.state", ADMIN, false, false, PARAMETERS(SITE),
        "a site's documents, and this cluster's copies of its guests",
        "pairing, own, other, copies", .documents = true),
    ROW("site.exchange", ADMIN, false, false, PARAMETERS(SITE),
        "reads the other site's record and publishes this one's", "as site.state",
        .documents = true),
    STORED("site.change", ADMIN, change_parameters,
           "records a step of a handover, recovery or drill; called by its task",
           "an empty object"),
    ROW("site.backups", ADMIN, false, false,
        PARAMETERS(SITE,
                   {"guests", WIRE_TYPE_OBJECT, true, .help = "what to look for, by key"}),
        "finds the backups that a recovery would restore", "guests, by key", .documents = true),
    ROW("site.fit", ADMIN, false, false,
        PARAMETERS(SITE, {"guests", WIRE_TYPE_OBJECT, true, .help = "from site.backups"}),
        "what this node lacks for the other site's guests", "guests, memory, storages",
        .documents = true),
    TASK_ROW("site.receive", ADMIN, PARAMETERS(SITE, UUID),
             "answers the announcement of a handover, or restores the guest that was handed "
             "over"),
    {.name = NULL},
};
