/* updates/guest_system - the scripts that update a guest's system, and what they print. Pure.
 *
 * A script is one line for /bin/sh (backend/guest/inside/script.h). Its output is the guest's
 * word, so each name in a result is short and has only plain characters, and each list has at
 * most GUEST_SYSTEM_NAMES_MAX. */
#pragma once

#include "backend/wire/struct.h"

enum { GUEST_SYSTEM_NAMES_MAX = 100 };

/* All that is particular to a package manager. Its scripts fail with any status but 0. */
typedef struct {
    const char *program; /* the first row whose program a guest has applies to it */
    /* Quick. Prints "unsound" if packages are half installed, with "installing" if a program
     * is at work on them; "reboot PACKAGE" for each that asks for one, and "reboot kernel". */
    const char *facts;
    const char *refresh; /* fails unless every source has answered */
    /* Changes nothing. Prints what parse_pending() reads, and sizes in KiB: "adds N" and
     * "frees N" for the new and old version of each package, and "fetches N". It may add
     * "security PACKAGE". */
    const char *survey;
    const char *download; /* fails if it could not begin to install now */
    /* Asks nothing, keeps changed files, and can be repeated. Unless $may_remove is "true", it
     * fails rather than remove a package: the lists may have changed since the survey. */
    const char *install;
    const char *repair; /* the command with which a user finishes an installation */
    json_t *(*parse_pending)(const char *text); /* as packages_parse_pending() */
    const char *kept;   /* a regular expression whose group is a file that install has kept */
    const char *locked; /* one for the output of a script that has met another's lock */
} PackageManager;

/* Returns NULL for NULL, or an unknown program. */
const PackageManager *guest_system_find_manager(const char *program);

/* ---- facts ---- */

/* system: "debian 13". manager: a program of the table. boot: differs after each boot. failed:
 * systemd's units that have failed, or wait for their restart. restarts: "UNIT:COUNT" of those
 * that systemd has restarted. needs_reboot: also if a process uses a replaced library. */
/* clang-format off */
#define SYSTEM_FACTS(X)                                                                        \
    X(STRING, system) X(STRING, manager) X(TEXT, boot) X(BOOLEAN, is_booting)                  \
    X(BOOLEAN, is_unsound) X(BOOLEAN, is_installing) X(BOOLEAN, needs_reboot)                  \
    X(STRINGS, failed) X(STRINGS, restarts)
/* clang-format on */
WIRE_STRUCT(SystemFacts, system_facts, SYSTEM_FACTS)

/* Both return new values. */
GStrv guest_system_build_facts_command(void);
json_t *guest_system_parse_facts(const char *output, gboolean has_own_kernel);
/* Returns how often systemd has restarted the unit since somebody last started it. */
gint64 guest_system_count_restarts(const SystemFacts *facts, const char *unit);

/* ---- long scripts ---- */

typedef enum {
    DETACHED_UNKNOWN, /* it has not begun, or the answer makes no sense */
    DETACHED_RUNNING,
    DETACHED_SUCCEEDED,
    DETACHED_FAILED,
} DetachedState;

/* Returns a command that starts the script apart from its caller and the guest agent, unless
 * one with that token has begun since the guest's boot. It then waits a few seconds for the
 * script's end. So it is repeated until then. token: a file's name. */
GStrv guest_system_build_detached_command(const char *token, const char *script);
/* Sets *log to the script's output, within that of the command. */
DetachedState guest_system_parse_detached(const char *output, const char **log);

/* Returns a new string. */
char *guest_system_build_install_script(const PackageManager *manager, gboolean may_remove);

gboolean guest_system_is_locked(const PackageManager *manager, const char *log);
/* Returns the cause of a script's failure in Gantry's own words, with the remedy; or NULL. */
const char *guest_system_explain_failure(const PackageManager *manager, const char *log);
/* Returns a new array of the configuration files that the installation has left alone. */
json_t *guest_system_parse_kept_files(const PackageManager *manager, const char *log);

/* packages: of PackageChange, security updates first. needs, room: bytes, set only if the
 * update does not fit. */
/* clang-format off */
#define SYSTEM_SURVEY(X)                                                                       \
    X(INTEGER, pending) X(INTEGER, security) X(INTEGER, held) X(JSON, packages)                \
    X(STRINGS, removed) X(INTEGER, needs) X(INTEGER, room)
/* clang-format on */
WIRE_STRUCT(SystemSurvey, system_survey, SYSTEM_SURVEY)

/* Both return new values. */
char *guest_system_build_survey_script(const PackageManager *manager);
json_t *guest_system_parse_survey(const PackageManager *manager, const char *log);

/* ---- what is known of a guest ---- */

/* Sets `status` and `reason` in a GuestUpdatesItem, from its other members. */
void guest_updates_set_status(json_t *item, gint64 now);
/* Sets `security_since` in a new answer, and `since` in its packages: a security update keeps
 * the time that it has in the earlier answer. Both are a GuestUpdatesItem. */
void guest_updates_date_packages(json_t *answer, const json_t *earlier);
/* Whether the guest has reported a security update for a week. An answer that only grows old
 * proves nothing, since the guest may update itself. */
gboolean guest_updates_are_overdue(const json_t *item);
/* Returns "12 (3 security)" for a GuestUpdatesItem (g_free), or NULL if none are known. */
char *guest_updates_format_count(const json_t *item);

/* window: "22:00-02:30", without its end. Sets *is_open for that minute of the day. */
gboolean guest_updates_parse_window(const char *window, int minute, gboolean *is_open,
                                    GError **error);
