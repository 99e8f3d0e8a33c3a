/* image/copy - copies disks between any two addresses with qemu-img, and copies directory
 * trees.
 *
 * The StorageConfig argument is the destination storage, whose bandwidth limit applies.
 *
 * Functions that create a file leave a partial one behind on failure; the caller removes it. A
 * successful copy has been flushed to disk, so its source may be deleted. */
#pragma once

#include "backend/base/program.h"
#include "backend/storage/driver.h"

/* Like program_run(). */
#define QEMU_IMG(seconds, output, error, ...)                                                  \
    program_run((const char *const[]){"qemu-img", __VA_ARGS__, NULL}, seconds, output, error)

/* Returns the address in qemu-img's syntax: a path, or rbd:pool/image:id=admin:conf=... The
 * caller frees it. Holds the device for qemu-img (device.h), and so may block. */
char *volume_locator_to_qemu_img_arg(const VolumeLocator *address);

typedef enum {
    STORAGE_COPY_CREATE,    /* a new file */
    STORAGE_COPY_OVERWRITE, /* an existing, large enough volume; holes are written as zeros */
    STORAGE_COPY_SPARSE,    /* an existing volume that reads as zeros; holes are kept */
} StorageCopyTarget;

/* Copies the whole disk `from` (at an internal qcow2 snapshot, or NULL) to `to`. Raw files on
 * one file system share their blocks instead, where that is supported. */
gboolean storage_copy_image(const StorageConfig *storage, const VolumeLocator *from,
                            const char *snapshot, const VolumeLocator *to,
                            StorageCopyTarget kind, const Job *job, GError **error);
/* Flushes the file at path, or a directory's whole file system. Returns 0 or an errno. */
int storage_flush_path_to_disk(const char *path);
/* Reads the image's virtual size. */
gboolean storage_image_size(const VolumeLocator *image, guint64 *size, GError **error);
/* Estimates the size of a sparse copy. Holes in a block device are not detected. */
gboolean storage_image_allocation(const VolumeLocator *image, guint64 *bytes, GError **error);
gboolean storage_image_resize(const VolumeLocator *image, guint64 size, GError **error);

/* Copies the content, owner and mode of directory `from` into the empty directory `to`.
 * Preserves hard links, holes, extended attributes, ACLs, flags and nested subvolumes, or
 * fails. See tree/metadata.h for btrfs features. `from` must not change during the copy. */
gboolean storage_copy_tree(const char *from, const char *to, const Job *job, GError **error);
/* Like storage_copy_tree(), into a new subvolume `to` without a size limit. If `from` is a
 * subvolume of the same btrfs, this takes snapshots and reads no file. A failure may leave a
 * part of the copy. */
gboolean storage_copy_tree_to_subvolume(const char *from, const char *to, const Job *job,
                                        GError **error);
/* Like storage_copy_tree(), into a new directory that can replace model: if model is a btrfs
 * subvolume, so is the copy, with the same limit. model and `to` must have the same parent. */
gboolean storage_copy_tree_as_replacement(const char *from, const char *to, const char *model,
                                          const Job *job, GError **error);
/* Returns whether one btrfs snapshot copies all of the tree: it is a subvolume without a size
 * limit, nested subvolumes or mounts. */
gboolean storage_tree_is_bare_subvolume(const char *path);
/* Returns the size limit of a btrfs subvolume; 0 if it has none, or is not a subvolume. */
guint64 storage_subvolume_size_limit(const char *path);
