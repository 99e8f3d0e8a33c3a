/* vmdk/vmdk - random access to a VMware disk, including the deltas of its snapshots.
 *
 * A disk has layers, the newest on top. A layer is a descriptor that names extents, or one
 * sparse file with its descriptor inside. Extents are flat, or sparse in one of three formats
 * (extent.h); one of each layer is open at a time. For streamOptimized, see stream.h.
 *
 * QEMU does not replace this reader: it finds the files that a descriptor names only in a local
 * directory, not in an OVA or on another host, and opens no snapshot's or split extent alone.
 *
 * Every file is opened in the origin of the first, and must be named .vmdk; an extent must be
 * in its descriptor's directory. A layer whose parent was changed after the snapshot is
 * refused. All calls block; errors name the file.
 */
#pragma once

#include "backend/formats/origin.h"

#define VMDK_LAYERS_MAX  64
#define VMDK_EXTENTS_MAX 4096 /* per layer */

typedef struct {
    guint64 size;          /* bytes that the guest sees */
    guint64 stored;        /* bytes of all extents */
    char *misnamed_extent; /* the first extent that is not named after its descriptor; may be
                              NULL */
    char *extent;          /* file name of the top layer's first extent; may be NULL */
    GPtrArray *layers;
} Vmdk;

/* Returns whether these first bytes are those of a descriptor or a sparse extent. */
gboolean vmdk_has_header(const guint8 *head, size_t length);
/* Reads the descriptors, and gets the sizes of the extents that they name. */
Vmdk *vmdk_open(ImportFile *file, GError **error);
void vmdk_free(Vmdk *vmdk);

/* Returns a view of the disk's content as of `layer` (0 is the top). If `alone` is set, only
 * ranges allocated in that layer, including explicit zeros, count as data. Only one view may
 * exist at a time, and the disk must outlive it. */
ImportFile *vmdk_open_layer(Vmdk *vmdk, guint layer, gboolean alone);
