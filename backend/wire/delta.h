/* wire/delta - the notification watch.delta, as agent/core/inventory.h describes it. */
#pragma once

#include "backend/wire/struct.h"

/* ready: it completes the first report of all objects. */
#define WATCH_DELTA(X)                                                                         \
    X(INTEGER, watch) X(INTEGER, seq) X(JSON, gone) X(JSON, objects) X(BOOLEAN, ready)
WIRE_STRUCT(WatchDelta, watch_delta, WATCH_DELTA)

/* What names an item of `gone` or `objects`. */
#define DELTA_KEY(X) X(TEXT, kind) X(STRING, id)
WIRE_STRUCT(DeltaKey, delta_key, DELTA_KEY)
