/* schedule/times - what a typed time means. Pure.
 *
 * A calendar event (calendar.h) is hours:minutes:seconds, each of them a list, and a number
 * alone is a minute. So as events, 6:00,18:00 is 06:00 and 06:18, and 22 is hourly. This module
 * stands between what people type and events. */
#pragma once

#include "agent/store/schedule_record.h"

/* Returns the event (g_free) that means what was typed: 06,18:00 for 6:00,18:00. Fails with
 * WIRE_ERROR_PARAMS, field "when", if the text has two readings or no event can express it. The
 * result may still be invalid. */
char *schedule_times_read(const char *typed, GError **error);

/* Whether an event means what it would mean to schedule_times_read(). */
gboolean schedule_times_are_plain(const char *event);

/* These two return a member of the schedule. */

/* Its time as an event: as it was typed, if that is the same. */
const char *schedule_times_get_event(const ScheduleDocument *schedule);
/* Its time for lists and forms. */
const char *schedule_times_get_text(const ScheduleDocument *schedule);

/* Whether its time was taken for an event, and its user may have meant something else. */
gboolean schedule_times_are_misread(const ScheduleDocument *schedule);
