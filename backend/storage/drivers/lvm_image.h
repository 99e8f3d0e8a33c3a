/* drivers/lvm_image - a qcow2 image, with its snapshots, in a volume of an lvm storage.
 *
 * The volume is extended beforehand, so that a guest's write never waits for LVM, the agent or
 * quorum. It holds
 *
 *    the image's end + what the guest can still allocate + a reserve for tables
 *
 * and a snapshot makes the whole disk allocatable again. So does a rollback, which frees what
 * was allocated since, and needs no more. The rule breaks only if QEMU frees clusters on
 * discard: it cannot always reuse the holes. So no discard may reach the image.
 *
 * The tag gantry_qcow2=BYTES marks such a volume, and has the disk's size. The content is never
 * probed, as a guest can write any header into a raw disk. The volume is not zeroed, so only
 * QEMU may read it: its unused parts hold other guests' old data.
 *
 * Nothing locks an image between nodes. The caller must hold the guest or volume on the node
 * that owns it. All functions that take a GError block. */
#pragma once

#include "backend/storage/driver.h"

/* Whether the handle is of a qcow2 disk in an lvm storage. One that was put there by hand has
 * no tag: it is never extended or repaired, and gets no snapshots. */
gboolean lvm_is_image(const VolumeHandle *volume);
/* Returns the disk's size from a report's lv_tags, or 0 if the volume has no such tag. */
guint64 lvm_image_size_in_row(const json_t *row);

/* For a new disk of that size: the size of its volume, and its tag (g_free). */
guint64 lvm_image_first_volume_size(guint64 size);
char *lvm_image_make_tag(guint64 size);
gboolean lvm_image_create(const char *device, guint64 size, GError **error);

/* Extends the volumes (VolumeHandle *) for a new snapshot, or else for a rollback to the one
 * that is named. Fails with WIRE_ERROR_STORAGE, before any change, if a group lacks the space.
 * A QEMU may have the images open, here and in the next four functions. */
gboolean lvm_images_reserve(const GPtrArray *volumes, const char *rollback, GError **error);
/* Fails as lvm_images_reserve() would, but changes nothing. */
gboolean lvm_images_check_room(const GPtrArray *volumes, const char *rollback, GError **error);
/* Extends the volume for a disk that is about to grow to that size. */
gboolean lvm_image_reserve_size(const VolumeHandle *volume, guint64 size, GError **error);
/* Restores the rule, and the tag, after a change. Needs no lock if they hold. */
gboolean lvm_image_extend(const VolumeHandle *volume, GError **error);
/* Like lvm_image_extend(), and returns to the group what an image without snapshots does not
 * need. A QEMU that has it open must not free clusters on discard. */
gboolean lvm_image_fit(const VolumeHandle *volume, GError **error);

/* Repairs what a crash has left. No QEMU may have the image open, here and below. */
gboolean lvm_image_repair(const VolumeHandle *volume, const Job *job, GError **error);

/* Whether the device is a qcow2 volume of an lvm storage that no start has prepared since the
 * boot. libvirt's own autostart would skip the repair. Neither function blocks. */
gboolean lvm_image_is_unprepared(const VolumeLocator *address);
void lvm_image_note_prepared(const char *device);

/* The driver's functions of these names. A raw volume has no snapshots. */
gboolean lvm_image_resize(const VolumeHandle *volume, guint64 size, GError **error);
GPtrArray *lvm_image_snapshots(const VolumeHandle *volume, GError **error);
gboolean lvm_image_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                            GError **error);
gboolean lvm_image_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                   GError **error);
gboolean lvm_image_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                             GError **error);
gboolean lvm_image_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                   VolumeLocator *address, GError **error);
