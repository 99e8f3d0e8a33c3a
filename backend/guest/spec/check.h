/* spec/check - from the spec that somebody asks for to one that a writer can take. Pure.
 *
 * old is the guest's saved spec, or NULL for a new guest. Both name their volumes in one way.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* Fills in what a guest cannot be without, and takes over from old what is only read. A disk
 * that continues one of old gets its name and address; no other keeps a name that old has. */
void guest_spec_complete(GuestSpec *spec, const GuestSpec *old);

/* Checks a completed spec where it differs from old, so that whatever others have written into
 * a definition passes. WIRE_ERROR_PARAMS with a field such as memory, net1.mtu or sdb.size. */
gboolean guest_spec_check(const GuestSpec *spec, const GuestSpec *old, GError **error);

/* The disk of old that this one continues, or NULL: a drive with its name or label, the seed,
 * or a disk with its volume; on the same bus or mount point. */
const GuestDiskSpec *guest_spec_disk_before(const GuestSpec *old, const GuestDiskSpec *disk);

/* In words, a setting that libvirt and LXC carry along but only Gantry applies, since 0.2.0.
 * NULL: the guest has none. */
const char *guest_spec_find_hooked(const GuestSpec *spec);
