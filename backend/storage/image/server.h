/* image/server - exports a disk that no VM writes to over NBD, using qemu-nbd, which supports
 * every format and storage that QEMU does.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    GPid process;
    char *directory; /* root-only directory that holds the socket */
    char *socket;    /* in that directory */
} ImageNbdServer;

/* Exports the image until image_nbd_server_stop(). If the export is read-only, a VM may start
 * and use the image meanwhile. */
gboolean image_nbd_server_start(ImageNbdServer *server, const VolumeLocator *image,
                                const char *format, gboolean read_only, GError **error);
/* Like image_nbd_server_start(), read-only, for an internal qcow2 snapshot (NULL: current
 * state). */
gboolean image_nbd_server_export_snapshot(ImageNbdServer *server, const VolumeLocator *image,
                                          const char *snapshot, GError **error);
/* Like image_nbd_server_start(), read-only, but also lets QEMU mirror onto the image. */
gboolean image_nbd_server_start_unlocked(ImageNbdServer *server, const VolumeLocator *image,
                                         GError **error);
/* Stops the server. Returns FALSE if written data may not have been flushed. */
gboolean image_nbd_server_stop(ImageNbdServer *server, GError **error);
