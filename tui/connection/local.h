/* connection/local - connections without SSH, on the node itself: the agent's Unix socket, a
 * shell or program on a pty, and a stream over a second connection. Also runs the user's local
 * tools. */
#pragma once

#include <glib.h>

#define LOCAL_STREAM_DEADLINE 30 /* seconds for the agent to answer a stream's hello */

/* Connects to the agent. On failure returns -1 and an error that suggests a remedy. name is the
 * target's, for messages. */
int local_agent_connect(const char *path, const char *name, GError **error);

/* Returns a descriptor for a stream's raw bytes. Takes ownership of `agent`, a connection to a
 * local or remote agent. A thread exchanges the hello and then copies bytes until either side
 * closes. The descriptor is usable immediately. */
int local_open_agent_stream_fd(int agent, const char *name, const char *relay,
                               const char *stream, GError **error);

/* Long, because ssh's tools and the commands in its configuration may wait for the user. */
#define LOCAL_PROGRAM_SECONDS 600

/* Runs a program with empty stdin, and returns its stdout unchanged, whatever its exit status.
 * Unlike program_run(), it keeps the user's directory, locale and process group: relative paths
 * work, the program can prompt on /dev/tty, and Ctrl-C reaches it. *status is as in waitpid(2)
 * and *messages is the start of its stderr; both may be NULL. The caller frees the texts. Fails
 * with WIRE_ERROR_UNAVAILABLE if it cannot be started, or WIRE_ERROR_TIMEOUT. Blocks. */
char *local_run_program(const char *const *argv, guint seconds, int *status, char **messages,
                        GError **error);

/* Starts the user's login shell on a new pty. Reap *pid with local_shell_close(). */
int local_open_shell(const char *term, int rows, int columns, GPid *pid, GError **error);
/* Like local_open_shell(), for the program at `path`, run in `directory` (NULL: the current
 * one). */
int local_spawn_program_on_pty(const char *path, char *const *arguments, const char *directory,
                               const char *term, int rows, int columns, GPid *pid,
                               GError **error);
void local_shell_resize(int descriptor, int rows, int columns);
/* Closes the pty, hanging up the shell, and reaps the process from the main loop on its
 * exit. */
void local_shell_close(int descriptor, GPid pid);
