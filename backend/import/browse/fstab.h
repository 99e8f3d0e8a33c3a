/* browse/fstab - which disk of a VM its /etc/fstab means by /dev/sdb1 or /dev/vda. Pure.
 *
 * Linux counts virtio's disks as vda, vdb..., and all others as sda, sdb..., without gaps and
 * without CD drives. Which of two kinds of controller it counts first, no definition tells.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* Such a name, without a partition's number. */
#define FSTAB_DEVICE "/dev/(s|v|h|xv)d([a-z]+)"

/* The device that the text mounts at that path, if it is named so; else NULL, as for a label or
 * a UUID. The caller frees it. */
char *fstab_device_at(const char *text, const char *path);
/* The disk of the spec; NULL: it has no such disk, or which it is can't be known. */
const GuestDiskSpec *fstab_disk(const GuestSpec *spec, const char *device);
