/* image/copy - disks from one address to another, by qemu-img, whatever lies between; and
 * trees of files.
 *
 * place is the storage that an image is written to, whose limit holds.
 *
 * Functions that make a file leave a part of it behind when they fail: the caller removes it. A
 * copy that is made is on the disk, so that what it was made from may be deleted.
 */
#pragma once

#include "backend/storage/driver.h"

/* What qemu-img calls an address: a path, or rbd:pool/image:id=admin:conf=... Caller frees.
 * It holds the device for qemu-img (device.h), and so may block. */
char *storage_address_name(const StorageAddress *address);

typedef enum {
    STORAGE_COPY_CREATE,    /* a file that is not there yet */
    STORAGE_COPY_OVERWRITE, /* a volume that is large enough; holes are written, too */
    STORAGE_COPY_SPARSE,    /* the same, but it reads as zeros: holes stay unallocated */
} StorageCopyTarget;

/* The whole disk at from (at a snapshot inside of a qcow2 image, or NULL) into to. Between raw
 * files of one file system nothing is copied where that can share blocks. */
gboolean storage_copy_image(const StoragePlace *place, const StorageAddress *from,
                            const char *snapshot, const StorageAddress *to,
                            StorageCopyTarget kind, const Job *job, GError **error);
/* What was written at that path is on the disk; of a directory, all of its file system. 0, or
 * an errno. */
int storage_copy_settle(const char *path);
/* The size that a guest sees. */
gboolean storage_image_size(const StorageAddress *image, guint64 *size, GError **error);
/* About what a copy without its holes takes. A block device shows no holes. */
gboolean storage_image_data(const StorageAddress *image, guint64 *bytes, GError **error);
gboolean storage_image_resize(const StorageAddress *image, guint64 size, GError **error);

/* The content of the directory from into the empty directory to, and its own owner and mode:
 * with hard links, holes, extended attributes, ACLs, flags and nested subvolumes, or it fails.
 * See tree/extras.h for what only btrfs has. from is only read, and must not change meanwhile.
 */
gboolean storage_copy_tree(const char *from, const char *to, const Job *job, GError **error);
/* The same into a new directory that can take the place of model: a btrfs subvolume with
 * model's limit, if model is one. model and to are in one directory. */
gboolean storage_copy_tree_like(const char *from, const char *to, const char *model,
                                const Job *job, GError **error);
/* The size limit of a btrfs subvolume; 0: it has none, or is none. */
guint64 storage_tree_limit(const char *path);
