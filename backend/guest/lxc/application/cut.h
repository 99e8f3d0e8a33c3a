/* application/cut - where in a container's output its time in the present pool begins.
 *
 * The offset is an extended attribute of each log file, so it follows a rotation and ends with
 * the file. A mark that is made late hides too much, never too little. Times are in seconds
 * since 1970. All functions block. */
#pragma once

#include <glib.h>

/* Values of `since` that are no time. */
enum { LXC_CUT_NONE = 0, LXC_CUT_LAST = -1 /* whatever was marked last */ };

/* Returns the offset in an open log file from which on all was written after `since`. */
guint64 lxc_cut_find_offset(int file, double since);

/* Implements GuestDriver.cut_output. */
gboolean lxc_cut_output(const char *native, double since, gboolean is_news, GError **error);
