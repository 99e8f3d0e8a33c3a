/* backup/schedules - what the page of backup jobs shares with that of the other schedules. */
#pragma once

#include "tui/app/page/list_page.h"

/* A copy of a schedule with "result", a word for LIST_STATE, and "settings", what its form
 * begins with. */
json_t *schedule_row(const json_t *schedule);
