/* node/upkeep - reads the system log and detects package changes. Both may block: call from a
 * worker. */
#pragma once

#include <glib.h>

#define NODE_LOG_LINES_MAX 1000
#define NODE_LOG_LINE_MAX  4096 /* bytes; longer lines are cut */

/* The last lines (at most NODE_LOG_LINES_MAX) of the system's log, oldest first, fit to
 * be shown: from journald where it runs, else the end of /var/log/syslog or
 * /var/log/messages, else the kernel's own messages. *source, which may be NULL, becomes
 * where they come from; static. */
GPtrArray *node_log_read(guint lines, guint seconds, const char **source, GError **error);

/* Returns a stamp that changes whenever the pending upgrades may have changed. Fast. */
guint64 node_updates_stamp(void);
