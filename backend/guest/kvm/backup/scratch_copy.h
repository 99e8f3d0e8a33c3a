/* backup/scratch_copy - the point-in-time view of fleecing.h for a VM whose disks cannot be
 * exported, because an old QEMU runs them in an I/O thread (host_io.h).
 *
 * QEMU's backup job is safe there. It copies a disk's data, or only its changes, into a qcow2
 * image in the scratch file. The finished image belongs to QEMU's main thread, and is exported
 * instead of the disk. Private to fleecing.c. */
#pragma once

#include "backend/guest/kvm/backup/fleecing.h"

/* Writes an empty image into the disk's scratch file, which QEMU must not have yet. */
gboolean kvm_scratch_copy_format(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                                 GError **error);
/* Opens the image in the disk's "scratch" node as its "snap" node. */
gboolean kvm_scratch_copy_open(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                               GError **error);
/* Starts the copies and switches the dirty bitmaps of all disks, at one point in time. */
gboolean kvm_scratch_copy_start(const KvmFleecing *frozen, GError **error);
/* Waits until the "snap" node can be exported. Fails before the scratch storage is full. */
gboolean kvm_scratch_copy_finish(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                                 GError **error);
/* Cancels and removes the disk's job, if there is one. */
void kvm_scratch_copy_cancel(KvmDomain *domain, const char *target);
