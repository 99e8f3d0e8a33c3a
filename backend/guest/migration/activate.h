/* migration/activate - the disks of a VM that stays paused after a live migration.
 *
 * At the end of a migration neither QEMU holds the disks, and one takes them only when its VM
 * goes on. Until then it aborts if it has to change one, as for a resize, a snapshot or another
 * migration; and libvirt reports the VM like any paused one.
 */
#pragma once

#include "backend/guest/driver.h"

/* Makes QEMU take the disks, while the VM executes nothing. It may write to them from then on,
 * so call it only where the VM could be resumed. Blocks; can be repeated. A failure is a
 * warning of the job: the VM is whole, and its resume tries again. */
void guest_activate_disks(const GuestSettings *settings, const char *native, const Job *job);
