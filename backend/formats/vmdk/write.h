/* vmdk/write - a disk as a streamOptimized VMDK (format.h), from front to back.
 *
 * A few threads deflate. Grains of zeros are left out. Blocks.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/formats/origin.h"

typedef struct {
    gboolean (*write)(gpointer user, const void *data, size_t length, GError **error);
    gpointer user;
    const char *name; /* of the file, for its descriptor */
    const Job *job;
    double from, to; /* percent of the job's progress */
} VmdkOutput;

/* The size that a disk has in a VMDK: whole grains. */
guint64 vmdk_write_capacity(guint64 size);
/* WIRE_ERROR_LIMIT when the file would pass 2 TiB, which its tables cannot address. */
gboolean vmdk_write(ImportFile *disk, const VmdkOutput *output, GError **error);
