/* vmdk/stream - a streamOptimized VMDK, the disk of an OVA, from front to back.
 *
 * The reader follows the markers and never goes back, so the file may come through a
 * decompressor. It gives batches that are still deflated, for several threads to inflate.
 */
#pragma once

#include "backend/formats/origin.h"

#define VMDK_BATCH     (2u << 20) /* bytes of the disk */
#define VMDK_GRAIN_MIN 4096

/* Returns whether the header is that of a streamOptimized VMDK. */
gboolean vmdk_stream_is(const guint8 *head, size_t length);
/* Gets the virtual size from the header. Rejects a disk that has a parent. */
gboolean vmdk_stream_check(const char *name, const guint8 *head, size_t length, guint64 *size,
                           GError **error);

/* Grains that follow each other in the disk. */
typedef struct {
    guint64 offset;
    size_t length; /* 0: the stream has ended */
    size_t grain;
    guint32 sizes[VMDK_BATCH / VMDK_GRAIN_MIN];
    guint8 deflated[2 * VMDK_BATCH];
} VmdkBatch;

/* Gives fewer bytes than length only at the end; -1 on failure. */
typedef gssize (*VmdkStreamRead)(gpointer user, void *data, size_t length, GError **error);
typedef struct VmdkStream VmdkStream;

/* name: for errors. */
VmdkStream *vmdk_stream_new(const char *name, VmdkStreamRead read, gpointer user,
                            GError **error);
void vmdk_stream_free(VmdkStream *stream);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmdkStream, vmdk_stream_free)

/* One thread at a time. The end is only reported of a stream that is whole. WIRE_ERROR_PARSE.
 */
gboolean vmdk_stream_next(VmdkStream *stream, VmdkBatch *batch, GError **error);
/* Into VMDK_BATCH bytes. Any thread. */
gboolean vmdk_stream_inflate(const VmdkStream *stream, const VmdkBatch *batch, guint8 *data,
                             GError **error);
