/* pvefs/caller - the process that uses a file of /etc/pve, as /proc shows it.
 *
 * thread: what FUSE calls the pid of a request. It is 0 when the kernel asks by itself.
 */
#pragma once

#include <glib.h>
#include <sys/types.h>

/* The thread's process; 0 when it is not known. */
pid_t pvefs_caller_process(pid_t thread);
gboolean pvefs_caller_is(pid_t thread, const char *program);
/* Whether a signal is ending it. */
gboolean pvefs_caller_is_killed(pid_t thread);

/* Says why a file can't be used: in the log, and on the caller's standard error if that is a
 * terminal or a pipe. An errno names no cause, and shells ignore that of close(). Never waits.
 */
void pvefs_caller_tell(pid_t thread, const char *message);
