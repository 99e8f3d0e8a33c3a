#include "backend/formats/foreign_qemu.h"

#include "backend/backup/disk_export.h"
#include "backend/base/error.h"
#include "backend/base/subprocess.h"

#include <glib/gstdio.h>
#include <libnbd.h>
#include <string.h>
#include <sys/wait.h>

enum { POLL_US = 5000, SECTOR = 512, ASK_AT_ONCE = 1 << 30 };

/* QEMU reads zeros past the end of a file. So the export advertises a larger size, and a read
 * past the real end reveals that the file is truncated. */
#define SHOWN_SIZE (G_GUINT64_CONSTANT(1) << 47)

typedef struct {
    ImportFile base;
    ImportFile *image;
    GBytes *head;
    DiskExport *export;
    Subprocess server;
    struct nbd_handle *nbd;
} Decoded;

/* QEMU rounds the read of a compressed cluster up to the end of a sector. */
static gboolean serve_image(gpointer user, guint64 offset, guint8 *data, size_t length,
                            GError **error)
{
    const Decoded *decoded = user;
    const guint64 size = decoded->image->size;
    gsize head_size;
    const guint8 *head = g_bytes_get_data(decoded->head, &head_size);
    if (offset < size && offset + length > size && offset + length < size + SECTOR) {
        memset(data, 0, length);
        length = size - offset;
    }
    if (!import_file_read(decoded->image, offset, data, length, error))
        return FALSE;
    if (offset < head_size)
        memcpy(data, head + offset, MIN(length, head_size - offset));
    return TRUE;
}

static gboolean fail(const Decoded *decoded, const char *reason, GError **error)
{
    g_autoptr(GError) failure = disk_export_take_failure(decoded->export);
    return failure ? wire_pass(error, &failure)
                   : wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged: %s", decoded->base.name,
                               reason);
}

static gboolean decoded_read(ImportFile *file, guint64 offset, void *data, size_t length,
                             GError **error)
{
    const Decoded *decoded = (Decoded *)file;
    return nbd_pread(decoded->nbd, data, length, offset, 0) == 0 ||
           fail(decoded, "QEMU can't read a part of it", error);
}

typedef struct {
    guint64 begin, end; /* equal until data is found */
} Range;

static int on_extents(void *user, const char *context, uint64_t offset, uint32_t *entries,
                      size_t count, int *error)
{
    Range *range = user;
    for (size_t i = 0; i + 1 < count; i += 2) {
        const gboolean zeros = (entries[i + 1] & LIBNBD_STATE_ZERO) != 0;
        if (zeros && range->end > range->begin)
            break;
        range->end += entries[i];
        range->begin = zeros ? range->end : range->begin;
    }
    return 0;
}

/* Queries one extent at a time: for a fragmented image QEMU would return thousands per
 * query. */
static gboolean decoded_find_data(ImportFile *file, guint64 offset, guint64 *begin,
                                  guint64 *end, GError **error)
{
    const Decoded *decoded = (Decoded *)file;
    Range range = {offset, offset};
    while (range.begin == range.end && range.end < file->size) {
        const guint64 at = range.end;
        if (nbd_block_status(decoded->nbd, MIN(file->size - at, ASK_AT_ONCE), at,
                             (nbd_extent_callback){on_extents, &range},
                             LIBNBD_CMD_FLAG_REQ_ONE) < 0 ||
            range.end == at)
            return fail(decoded, "QEMU can't read its tables", error);
    }
    *begin = range.begin;
    *end = range.end;
    return TRUE;
}

static void decoded_clear(ImportFile *file)
{
    Decoded *decoded = (Decoded *)file;
    subprocess_clear(&decoded->server);
    nbd_close(decoded->nbd);
    if (decoded->export)
        disk_export_stop(decoded->export);
    g_bytes_unref(decoded->head);
    import_file_unref(decoded->image);
}

/* Starts qemu-nbd, which exits when its only client disconnects. Without force_size_calc it
 * would derive the size of some VHDs from their geometry and truncate them. */
static gboolean start_server(Decoded *decoded, const char *format, const char *from,
                             const char *to, GError **error)
{
    g_autofree char *options = g_strdup_printf(
        "driver=%s%s,file.driver=nbd,file.server.type=unix,file.server.path=%s", format,
        g_str_equal(format, "vpc") ? ",force_size_calc=current_size" : "", from);
    const char *argv[] = {"qemu-nbd",     "--read-only", "--socket", to,
                          "--image-opts", options,       NULL};
    if (!subprocess_start(&decoded->server, argv, SUBPROCESS_NULL, SUBPROCESS_NULL, error))
        return FALSE;
    for (; !subprocess_has_ended(&decoded->server); g_usleep(POLL_US)) {
        nbd_close(decoded->nbd);
        decoded->nbd = nbd_create();
        if (decoded->nbd &&
            nbd_add_meta_context(decoded->nbd, LIBNBD_CONTEXT_BASE_ALLOCATION) == 0 &&
            nbd_connect_unix(decoded->nbd, to) == 0) {
            decoded->base.size = (guint64)MAX(nbd_get_size(decoded->nbd), 0);
            return TRUE;
        }
    }
    g_autofree char *messages = NULL;
    (void)subprocess_finish(&decoded->server, &messages);
    if (g_str_equal(format, "vhdx") && strstr(messages, "Operation not supported"))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "QEMU cannot read %s: it does not support a VHDX with 4 KiB sectors "
                         "or with a parent; convert it to a plain disk in Hyper-V",
                         decoded->base.name);
    const char *reason = g_strrstr(messages, "': ");
    return fail(decoded, reason ? reason + strlen("': ") : messages, error);
}

ImportFile *foreign_qemu_open(ImportFile *image, const char *format, const guint8 *head,
                              size_t length, GError **error)
{
    static const ImportFileOps ops = {decoded_read, decoded_find_data, decoded_clear};
    g_autoptr(GError) failure = NULL;
    g_autofree char *place = g_dir_make_tmp("gantry-import-XXXXXX", &failure);
    if (!place)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "%s", failure->message);
    g_autofree char *from = g_build_filename(place, "image", NULL),
                    *to = g_build_filename(place, "disk", NULL);
    g_autoptr(ImportFile) file = import_file_new(sizeof(Decoded), &ops, image->name, 0);
    Decoded *decoded = (Decoded *)file;
    decoded->image = import_file_ref(image);
    decoded->head = g_bytes_new(head, length);
    decoded->export = disk_export_start_reader(SHOWN_SIZE, serve_image, decoded, from, error);
    const gboolean good = decoded->export && start_server(decoded, format, from, to, error);
    /* Both sockets are connected. Remove them now, so that a kill leaves no files behind. */
    (void)g_unlink(from);
    (void)g_unlink(to);
    (void)g_rmdir(place);
    return good ? g_steal_pointer(&file) : NULL;
}
