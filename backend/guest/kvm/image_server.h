/* guest/kvm/image_server - a disk image of a VM that does not run, over NBD: qemu-nbd, which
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
/* Ends it. FALSE when what was written may not be on the disk. */
gboolean image_server_stop(ImageServer *server, GError **error);
