/* schedule/calendar - when a calendar event comes next: "daily", "mon..fri 02:30".
 *
 * systemd-analyze(1) evaluates events, so they mean what they mean in a timer of systemd, with
 * two differences: the spellings that Proxmox VE adds are understood, and a time that daylight
 * saving skips comes at the moment when the clocks go forward.
 */
#pragma once

#include <glib.h>

/* Later than any time that comes: an event such as "2020-01-01" is over. */
#define CALENDAR_NEVER G_MAXINT64

/* The event in systemd's spelling, to be g_freed. Rewrites only what systemd refuses and
 * Proxmox VE takes: a step after a star, minutes without an hour, a step that never repeats,
 * and a range of days that begins with Sunday. Checks nothing. Pure. */
char *calendar_to_systemd(const char *event);

/* The first time after `after`, both in seconds since 1970. WIRE_ERROR_PARAMS, with the field
 * "when", for an event that is not understood. Runs a program: for a worker. */
gboolean calendar_next(const char *event, gint64 after, gint64 *next, GError **error);
