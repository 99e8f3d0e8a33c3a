/* updates/apt - runs apt-get and dpkg for a task, with their output in its log as it comes.
 *
 * They never ask, and keep configuration files that were changed locally. They run in a session
 * of their own and write to a file, so they go on when the task's process is killed: dpkg must
 * not be cut off. All functions block.
 */
#pragma once

#include "backend/base/job.h"

/* Information parsed from the output. */
typedef struct {
    GString *errors; /* apt's and dpkg's complaints, with "; " between */
    json_t *kept;    /* locally changed configuration files kept over a package's version */
    guint64 grows;   /* bytes of disk space that the installation takes */
    char *file;      /* the configuration file that dpkg is talking about */
} AptReport;

void apt_report_init(AptReport *report);
void apt_report_clear(AptReport *report);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(AptReport, apt_report_clear)
/* Takes a line of output. Pure. */
void apt_report_read(AptReport *report, const char *line);

typedef struct {
    const char *const *words; /* the program and its arguments, ended by NULL */
    const char *doing;        /* for the job's progress */
    gboolean harmless;        /* installs nothing, so cancelling the job may stop it */
} AptCall;

/* WIRE_ERROR_FAILED with the program's complaints; WIRE_ERROR_CANCELLED. */
gboolean apt_run(const AptCall *call, const Job *job, AptReport *report, GError **error);

/* WIRE_ERROR_BUSY, which names the process, while another holds a lock of dpkg's or apt's. */
gboolean apt_check_unlocked(GError **error);
/* Returns whether dpkg's journal has entries, as it does while dpkg runs or after an
 * interruption. */
gboolean apt_has_journal(void);
