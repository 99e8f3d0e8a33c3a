/* timeline/tenancy - since when a guest has been in its pool.
 *
 * A confined caller (Caller.confined) sees no event, task or output of a guest from before that
 * time. It is stored in the guest's metadata together with the pool, so all nodes agree on it.
 * Release 0.4.0 recorded a move only in the history of the guest's node. */
#pragma once

#include "agent/guest/inventory/guests.h"

typedef struct Tenancy Tenancy;

Tenancy *tenancy_new(GuestTable *table);
void tenancy_free(Tenancy *tenancy);

/* Adds the present time to changes of a guest's metadata, if they move it to another pool. */
void tenancy_stamp_move(const json_t *metadata, json_t *changes);
/* Notes in a new guest's metadata that it has always been in its pool. */
void tenancy_stamp_new_guest(json_t *changes);

/* Returns seconds since 1970, or 0 if the guest has never moved. It may be on any node. */
double tenancy_get_start(const Tenancy *tenancy, const char *id);

/* Has the driver mark a move in the guest's output, which has no times of its own. */
void tenancy_observe_guest(Tenancy *tenancy, const Guest *guest);
