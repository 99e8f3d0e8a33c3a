/* filesystem/attach - gives a raw volume a block device on this node.
 *
 * A volume's "source" is the block device or regular file that has its bytes. A file gets a
 * loop device, which vanishes with its last user, or on SMB in detach_volume(). A Ceph image is
 * mapped by the kernel, or, if that has no rbd module, by qemu-storage-daemon as a file.
 *
 * `state` is the prefix of the volume's files in /run; STATE.source links to its source. The
 * caller serializes the calls for one volume. All functions block. */
#pragma once

#include "backend/storage/driver.h"

/* An open block device. */
typedef struct {
    char *path;
    int descriptor;
} AttachedDevice;

void attached_device_clear(AttachedDevice *device);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(AttachedDevice, attached_device_clear)

/* Reuses the volume's device if it has one: a second device would corrupt its file system. */
gboolean attach_volume(const char *state, const VolumeLocator *raw, AttachedDevice *device,
                       GError **error);
/* Returns TRUE if the volume is mounted, in any mount namespace. */
gboolean attached_device_open_if_mounted(const char *state, AttachedDevice *device);
gboolean attached_device_refresh_size(const char *state, const AttachedDevice *device,
                                      guint64 size, GError **error);
/* Undoes attach_volume(). Returns FALSE while the volume is in use. */
gboolean detach_volume(const char *state);

/* Returns a new table of this node's attached volumes. Needs no lock, and touches no storage.
 * Returns NULL if a directory cannot be read. */
json_t *attached_volumes_list(GError **error);
/* Returns an array, borrowed or NULL, of the paths (mount.h) of the volumes in that table that
 * the device MAJOR:MINOR may have. Attached files of the same name are not told apart. */
const json_t *attached_volumes_find(const json_t *volumes, const char *device);
