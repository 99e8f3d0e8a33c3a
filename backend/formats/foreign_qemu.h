/* formats/foreign_qemu - an image in a format that QEMU knows, as the disk that a guest sees.
 *
 * qemu-nbd decodes it. That gets the image from this process, over NBD too, so the image may be
 * in any origin. It sees the head that storage_image_judge() has passed, whatever becomes of
 * the file meanwhile, and so opens no other file. Blocks.
 */
#pragma once

#include "backend/formats/origin.h"

/* format: QEMU's name. Nobody else reads the image's origin until the result is released. */
ImportFile *foreign_qemu_open(ImportFile *image, const char *format, const guint8 *head,
                              size_t length, GError **error);
