/* application/log - an application's output, and what its init has recorded there.
 *
 * LXC's monitor writes the log and bounds its size, so it is complete without the agent, and
 * the container cannot fill the node's disk. Its content is untrusted: an application can forge
 * the records (init/protocol.h) about itself. All functions block. */
#pragma once

#include "backend/guest/driver.h"

/* Appends the record that makes those of earlier starts void. */
void lxc_application_log_start(const char *native);

/* Returns the log's last 128 KiB since the last change of pool, as they are. */
GString *lxc_application_read_tail(const char *native);

/* Implements GuestDriver.read_output. */
json_t *lxc_application_read_output(const GuestSettings *settings, const char *native,
                                    const json_t *params, GError **error);

/* What has happened since the container's start. */
typedef struct {
    gboolean has_started, has_exited;
    int status;        /* of the last exit */
    gboolean restarts; /* after that exit */
    gint64 restarted;  /* when, in seconds since 1970; 0: not yet */
    char *last_words;  /* the output before that exit, or NULL */
} LxcApplicationState;

LxcApplicationState lxc_application_read_state(const char *native);
void lxc_application_state_clear(LxcApplicationState *state);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(LxcApplicationState, lxc_application_state_clear)

/* Returns a new quote (backend/wire/quote.h) of the lines before the last exit, or NULL. The
 * user's values are masked. It never spans a change of pool. */
json_t *lxc_application_quote_last_lines(const char *native);

/* Returns one line (g_free) with the exit status. */
char *lxc_application_describe_exit(const LxcApplicationState *state);

/* Returns GuestSummary.failure: such a line if a failure has stopped the container, or if the
 * application has not run for INIT_STABLE_SECONDS since. */
char *lxc_application_find_failure(const char *native, gboolean container_runs);

/* For a container that was just started: waits until its application has run for that long.
 * Fails with WIRE_ERROR_FAILED and a quote at its first exit, whatever the restart policy. */
gboolean lxc_application_wait_until_up(const char *native, int seconds, const Job *job,
                                       GError **error);
