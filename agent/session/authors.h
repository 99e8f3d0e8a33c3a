/* session/authors - the present rights of a schedule's author (schedule/author.h).
 *
 * They are what a new session of that user, or of that token, would have on this node. */
#pragma once

#include "agent/schedule/author.h"

extern const ScheduleAuthority session_schedule_authority;
