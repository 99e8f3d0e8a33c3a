/* kvm/backup/live - a VM's side of a live restore (guest/backup/live.h).
 *
 * The definition's metadata lists the unfinished disks. That marks their volumes as used, and
 * keeps the error policies that they get back in the end:
 *
 *   <gantry:live-restore xmlns:gantry="urn:gantry:live-restore:1">
 *     <disk dev="sda" volume="/dev/vg/vm-100-disk-0" error_policy="report"/>
 *
 * QEMU keeps the policy "stop" until it ends, and the live definition an empty list. */
#pragma once

#include "backend/guest/backup/live.h"
#include "backend/guest/kvm/spec/xml.h"

/* Replaces the volumes in a definition by their overlays. disks: of LiveRecordDisk, or NULL. */
gboolean kvm_live_restore_insert_overlays(KvmXml *xml, const json_t *disks, GError **error);

/* Whether the restore of that disk is unfinished. */
gboolean kvm_live_restore_lists_disk(KvmXml *xml, const char *name);
/* Whether the error policy of a <disk> may be that of a live restore. */
gboolean kvm_live_restore_chose_error_policy(const xmlNode *disk);
/* Whether a <disk> is an overlay that will be replaced by a block device. */
gboolean kvm_live_restore_ends_on_device(const xmlNode *disk);

extern const GuestLiveRestorer guest_live_restorer_kvm;
