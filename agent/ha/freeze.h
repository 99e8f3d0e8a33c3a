/* ha/freeze - suspends high availability, for network maintenance.
 *
 *    ha/freeze  {"since":SECONDS,"until":SECONDS,"by":WHO,"reason":TEXT}, in seconds since 1970
 *
 * During a freeze, every node keeps its lease on its own, and no guest is failed over or
 * migrated by a rule. The document is only a request. backend/ha/SAFETY.md explains why no
 * guest runs twice when a freeze begins or ends; that does not depend on wall-clock time. */
#pragma once

#include "backend/store/store.h"
#include "backend/wire/struct.h"

#define HA_FREEZE_PATH "ha/freeze"

#define HA_FREEZE(X) X(INTEGER, since) X(INTEGER, until) X(STRING, by) X(STRING, reason)
WIRE_STRUCT(HaFreeze, ha_freeze, HA_FREEZE)

/* Returns when the freeze ends, in seconds since 1970, or 0 if none is active. */
gint64 ha_freeze_end_time(const Store *store);
/* Returns the seconds until the HA freeze ends, or 0. */
gint64 ha_freeze_seconds_left(const Store *store);

/* Returns the freeze document, with a human-readable "text", as a new object; NULL if none. */
json_t *ha_freeze_status_json(const Store *store);
