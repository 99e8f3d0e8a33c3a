/* spec/pending - what a running guest gets at its next start, and taking that back. Pure.
 *
 * An item is a field by its flat name (fields.h), or a whole disk, NIC or device that only one
 * of the two specs has: "memory", "sda.cache", "sdb", "net1", "hostpci0".
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* A new array of {item, now, next}; the values are texts for people, and absent where it is not
 * set. Secrets are hidden. */
json_t *guest_pending(const GuestSpec *running, const GuestSpec *saved);

/* Makes the items (none: all) in spec as they are in running, which must outlive it. The name
 * of a disk, NIC or device stands for all of its fields. WIRE_ERROR_NOT_FOUND for one that is
 * not pending. */
gboolean guest_pending_revert(GuestSpec *spec, const GuestSpec *running, WireStrings items,
                              GError **error);
