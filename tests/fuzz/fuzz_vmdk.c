/* Bytes as a VMDK: a descriptor, a sparse extent of any format, and a stream. */
#include "backend/formats/vmdk/extent.h"
#include "backend/formats/vmdk/stream.h"
#include "backend/formats/vmdk/vmdk.h"
#include "tests/fuzz/foreign.h"

#include <string.h>

enum { LOOKED_AT = 1 << 16, WALKED_MAX = 1 << 24 };

static guint8 piece[VMDK_BATCH];

static void try_disk(ImportFile *file)
{
    Vmdk *vmdk = vmdk_open(file, NULL);
    ImportFile *view = vmdk ? vmdk_open_layer(vmdk, 0, FALSE) : NULL;
    guint64 begin, end;
    if (view && view->size <= WALKED_MAX &&
        import_file_find_data_extent(view, 0, &begin, &end, NULL))
        (void)import_file_read(view, begin, piece, MIN(end - begin, LOOKED_AT), NULL);

    import_file_unref(view);
    vmdk_free(vmdk);
}

/* Zeros follow, since a table of ESXi is larger than an input. */
static void try_extent(const guint8 *data, size_t size)
{
    g_autofree guint8 *padded = g_malloc0(size + LOOKED_AT);
    g_autoptr(ImportFile) file = fuzz_input(memcpy(padded, data, size), size + LOOKED_AT);
    g_autoptr(VmdkExtent) extent = vmdk_extent_open(file, FALSE, 0, LOOKED_AT, NULL);
    VmdkRun run;
    for (guint64 at = 0; extent && at < LOOKED_AT &&
                         vmdk_extent_map_offset(extent, at, LOOKED_AT - at, &run, NULL);
         at += run.length)
        g_assert_cmpuint(run.length, >, 0);
}

typedef struct {
    const guint8 *data;
    size_t left;
} Input;

static gssize read_input(gpointer user, void *data, size_t length, GError **error)
{
    Input *input = user;
    length = MIN(length, input->left);
    memcpy(data, input->data, length);
    input->data += length;
    input->left -= length;
    return (gssize)length;
}

static void try_stream(const guint8 *data, size_t length)
{
    static VmdkBatch batch;
    Input input = {data, length};
    guint64 size;
    if (!vmdk_stream_check_header("input", data, length, &size, NULL))
        return;

    g_autoptr(VmdkStream) stream = vmdk_stream_new("input", read_input, &input, NULL);
    while (stream && vmdk_stream_next(stream, &batch, NULL) && batch.length &&
           vmdk_stream_inflate(stream, &batch, piece, NULL))
        g_assert_cmpuint(batch.offset + batch.length, <=, size);
}

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autoptr(ImportFile) file = fuzz_input(data, size);
    (void)vmdk_has_header(data, size);
    try_disk(file);
    try_extent(data, size);
    try_stream(data, size);
    return 0;
}
