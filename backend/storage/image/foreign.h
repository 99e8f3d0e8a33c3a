/* image/foreign - qemu-img on an image file from outside, in any format that it reads.
 *
 * format is what storage_image_judge() has found, and it must have passed the file: qemu-img
 * opens the other files that a header names. Messages call the file "it". Both block.
 */
#pragma once

#include "backend/base/job.h"

/* Proves that it is whole and needs no other file. *size: the bytes that a guest sees. */
gboolean storage_foreign_check(const char *path, const char *format, guint64 *size,
                               GError **error);
/* Overwrites the file `to` with a thin qcow2 image. */
gboolean storage_foreign_convert(const char *path, const char *format, const char *to,
                                 const Job *job, GError **error);
