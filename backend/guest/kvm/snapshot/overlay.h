/* snapshot/overlay - a qcow2 file that takes a running VM's writes while its disk is copied.
 *
 * QEMU's own copy of a whole disk writes every hole as zeros, and reads every hole of a device.
 * Below an overlay the disk is at rest, so it is copied by its data as a stopped VM's is, and
 * QEMU copies only what the overlay has.
 *
 * The overlay is in both of the VM's definitions. From kvm_overlay_add() until it has been
 * copied or merged, it holds guest data that is nowhere else.
 */
#pragma once

#include "backend/guest/kvm/disk.h"

/* Makes disk->overlay and puts it above the disk, which has that size now. live: the VM's spec.
 */
gboolean kvm_overlay_add(KvmDomain *domain, const GuestSpec *live, const GuestDisk *disk,
                         guint64 size, GError **error);
/* Whether that <disk>, which may be NULL, is at the overlay. */
gboolean kvm_overlay_is_top(const xmlNode *disk, const char *overlay);
/* Of a VM that is off: writes the overlay into the disk below it, and defines the VM with that.
 * It edits saved, and may be repeated. */
gboolean kvm_overlay_merge(KvmDomain *domain, KvmXml *saved, const char *name,
                           const char *overlay, GError **error);
/* Deletes the file, which need not be there. WIRE_ERROR_BUSY while the VM has it. */
gboolean kvm_overlay_remove(KvmDomain *domain, const char *overlay, GError **error);
