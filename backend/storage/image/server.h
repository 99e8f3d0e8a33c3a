/* image/server - a disk that no VM writes to, over NBD: qemu-nbd, which
 * knows every format and storage that QEMU does.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    GPid process;
    char *place;  /* a directory that only root can enter */
    char *socket; /* in it */
} ImageServer;

/* Shows the image until image_server_stop(). Read-only, a VM may
 * start meanwhile and use the image. */
gboolean image_server_start(ImageServer *server, const StorageAddress *image,
                            const char *format, gboolean read_only, GError **error);
/* The same, read-only, at a snapshot inside of a qcow2 image; NULL: as the image is now. */
gboolean image_server_start_snapshot(ImageServer *server, const StorageAddress *image,
                                     const char *snapshot, GError **error);
/* Ends it. FALSE when what was written may not be on the disk. */
gboolean image_server_stop(ImageServer *server, GError **error);
