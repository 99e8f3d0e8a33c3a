/* updates/upgrade - refreshes the package lists, and upgrades this machine.
 *
 * Everything that can be known to fail is found before dpkg begins: a lock, an earlier run that
 * was cut off, a source that does not answer, a vital package that would go, too little space,
 * a file that can't be fetched, another release, a machine that is going down. Until then a
 * failure or a cancellation changes nothing but the lists and apt's cache. From then on the
 * work is finished, by upgrade_finish() if need be. All functions block.
 */
#pragma once

#include "backend/base/job.h"

typedef struct {
    const char *node; /* for messages */
    gboolean refresh; /* fetch the lists first */
    gboolean repair;  /* finish what an interrupted dpkg has left, first */
    gboolean remove;  /* go on though vital packages are removed */
    gboolean force;   /* go on though that leads to another Debian release */
} UpgradeOptions;

/* A new object: the members of packages_pending() and packages_installed(). If dpkg has left
 * work undone and apt therefore fails, no package is pending. */
json_t *upgrade_survey(gboolean idle, GError **error);
/* Adds what is quick to find and changes by itself: reboot_needed, reboot_reasons, interrupted
 * and kernel; and new_release, if there is one. */
void upgrade_survey_complete(json_t *survey);

/* A source that does not answer is an error, though apt-get by itself only warns. */
gboolean upgrade_refresh(const Job *job, GError **error);

/* The complete survey, with obstacles and notices (texts), and reboot_expected. */
json_t *upgrade_plan(const UpgradeOptions *options, const Job *job, GError **error);
/* A new object: packages (what was done), count, kept_files, reboot_needed and reboot_reasons.
 * Leaves a note in the job while dpkg runs. */
json_t *upgrade_run(const UpgradeOptions *options, const Job *job, GError **error);
/* After a run that left its note: waits for an apt that is still at work, and has dpkg finish
 * what it has begun. *outcome is the caller's. */
gboolean upgrade_finish(const char *node, const Job *job, char **outcome, GError **error);
