/* formats/image - a file that a VM's disk is to be made from, as something that storages copy.
 *
 * What a file is, its bytes say, not its name. Raw and qcow2 are used where they are. One that
 * is packed (input.h, whose limit holds) is unpacked first, and vmdk, vhdx, vhd and vdi become
 * qcow2; zeros take no space on the way. The scratch files have no names, so they go with the
 * process.
 *
 * The file is not trusted. It is refused if it is no disk, is cut short, or names another file:
 * qemu-img would copy that one into the guest. Blocks.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    StorageAddress address; /* a raw or qcow2 file, until the image is freed */
    guint64 size;           /* bytes that the guest sees */
    int scratch;            /* private */
} ImportImage;

/* directory: for the scratch files. takes_cd: an ISO image is a raw disk, with a warning.
 * WIRE_ERROR_PARAMS and WIRE_ERROR_LIMIT with the cause. */
ImportImage *import_image_open(const char *path, const char *directory, gboolean takes_cd,
                               const Job *job, GError **error);
void import_image_free(ImportImage *image);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportImage, import_image_free)
