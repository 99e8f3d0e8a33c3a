/* guest/lookup - lets the filter of the guests find what only agents know: a MAC address, and
 * the guests that have a volume on a storage. The nodes are asked in turn. */
#pragma once

#include "tui/app/core/core.h"

/* The caller sets `console` and `table`, and zeroes the rest. */
typedef struct {
    Console *console;
    Table *table;
    char *filter; /* the one that was looked up last */
    guint next_node;
    ClusterCall *call;
} GuestLookup;

/* Call on every draw. It asks only after the filter has changed. */
void guest_lookup_follow_filter(GuestLookup *lookup);
void guest_lookup_clear(GuestLookup *lookup);
