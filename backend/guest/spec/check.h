/* spec/check - completes and validates a requested spec before it is written. Pure.
 *
 * old is the guest's persistent spec, or NULL for a new guest. Both must name their volumes in
 * the same way. */
#pragma once

#include "backend/guest/spec/spec.h"

/* Fills in required fields and copies read-only ones from old. A disk that corresponds to one
 * in old inherits its name and address; no other disk keeps a name that old uses. */
void guest_spec_fill_defaults(GuestSpec *spec, const GuestSpec *old);

/* Validates a completed spec only where it differs from old, so that values written by other
 * tools are accepted. WIRE_ERROR_PARAMS with a field such as memory, net1.mtu or sdb.size. */
gboolean guest_spec_check(const GuestSpec *spec, const GuestSpec *old, GError **error);

/* Returns the corresponding disk in old, or NULL: a drive with the same name or label, the
 * seed, or a disk with the same volume; always on the same bus or mount point. */
const GuestDiskSpec *guest_spec_find_disk_in_old_spec(const GuestSpec *old,
                                                      const GuestDiskSpec *disk);
