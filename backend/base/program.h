/* base/program - runs a program of the system to its end and takes what it says.
 *
 * No shell: the words go as they are. The program is found in PATH, runs in / with LC_ALL=C and
 * has nothing to read. When its time is over it is killed with everything that it has started,
 * and it ends when the thread that waits for it does. Blocks: for a worker or a task.
 */
#pragma once

#include "backend/base/job.h"

#include <glib.h>
#include <sys/types.h>

#define PROGRAM_OUTPUT_MAX (16u << 20) /* bytes on its standard output */

/* For a program that people name and root runs: a part of its path, as given or resolved, that
 * is missing or that somebody but root could replace. To be freed; NULL: there is none. */
char *program_find_unsafe(const char *path);

/* words: the program and its arguments, ended by NULL. *said (may be NULL; g_freed by the
 * caller) is what it wrote to standard output, valid UTF-8 without the last newline; it is set
 * only on success. WIRE_ERROR_FAILED with the words, why, and what it wrote to standard error;
 * WIRE_ERROR_UNAVAILABLE when there is no such program; WIRE_ERROR_TIMEOUT; WIRE_ERROR_LIMIT.
 */
gboolean program_run(const char *const *words, guint seconds, char **said, GError **error);

/* The same for one that reads input, such as what must not stand among its words. */
gboolean program_feed(const char *const *words, const char *input, guint seconds, char **said,
                      GError **error);

/* The same for one whose exit status tells failures apart: *status is that, or -1. */
gboolean program_feed_status(const char *const *words, const char *input, guint seconds,
                             int *status, GError **error);

/* The same for one that answers whatever its exit status is: only a signal is a failure. */
gboolean program_read(const char *const *words, guint seconds, char **said, GError **error);

/* The same for one that may take hours: until it ends or the job is cancelled. What it says of
 * its progress ("(12.50/100%)", " 12%") is the job's, with what it is doing in words. */
gboolean program_work(const char *const *words, const Job *job, const char *doing,
                      GError **error);

/* The agent's processes run with umask 077, which keeps disks, seeds and backups private. This
 * sets the usual one, for whatever runs in a guest, for a user, or changes the node's own
 * configuration. Returns the previous mask. Async-signal-safe. */
mode_t program_reset_umask(void);

/* For a caller of g_spawn: FALSE, and its problem as WIRE_ERROR_UNAVAILABLE. If the program is
 * missing, the message names the package to install (packages.inc). */
gboolean program_start_failed(const char *name, const GError *problem, GError **error);
