/* guest/lxc/terminal/stream - a container's console, or a shell or program inside it.
 *
 *   console  the container's tty1 with getty's login prompt, as in lxc-console. If the
 *            container has no ttys (lxc.tty.max 0) or its systemd runs nothing on tty1,
 *            /dev/console instead, preceded by its ring buffer. Nothing is shown until
 *            there is new output: pressing Enter repeats the prompt.
 *            One user at a time, else WIRE_ERROR_BUSY. liblxc cannot take a console
 *            over, so `take` waits LXC_STREAM_TAKE seconds, enough for the agent to end
 *            the stream that holds it; an external lxc-console must be ended by its user.
 *   shell    the container root's login shell, from its /etc/passwd or /bin/sh, in a
 *            new terminal.
 *   exec     the command, never through a shell; in a terminal if rows is set,
 *            otherwise stdout and stderr are merged and EOF on input is forwarded.
 *            A program that cannot be run gives exit status 127 (not found) or 126.
 *            On timeout it is killed: WIRE_ERROR_TIMEOUT.
 *
 * Programs get a clean environment and no descriptors but the terminal or the pipes. They end
 * with the stream: by SIGHUP on a terminal, otherwise they are killed. The exit status is the
 * program's, 128 plus the signal number if a signal ended it, and -1 for consoles. */
#pragma once

#include "backend/guest/driver.h"

#define LXC_STREAM_TAKE 4

gboolean lxc_run_console_or_command(const GuestSettings *settings, const char *native,
                                    const GuestStreamRequest *request, int *exit_status,
                                    GError **error);
