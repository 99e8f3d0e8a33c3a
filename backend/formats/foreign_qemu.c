#include "backend/formats/foreign_qemu.h"

#include "backend/backup/disk_export.h"
#include "backend/base/error.h"
#include "backend/base/subprocess.h"
#include "backend/base/wait.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/image/foreign.h"

#include <glib/gstdio.h>
#include <string.h>

enum { POLL_US = 5000, SECTOR = 512 };

/* QEMU reads zeros past the end of a file. So the export advertises a larger size, and a read
 * past the real end reveals that the file is truncated. */
#define SHOWN_SIZE (G_GUINT64_CONSTANT(1) << 47)

typedef struct {
    ImportFile base;
    ImportFile *image;
    GBytes *head;
    DiskExport *export;
    Subprocess server;
    DiskReader disk;
} DecodedImage;

/* QEMU rounds the read of a compressed cluster up to the end of a sector. */
static gboolean read_image_for_nbd(gpointer user, guint64 offset, guint8 *data, size_t length,
                                   GError **error)
{
    const DecodedImage *decoded = user;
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

static gboolean fail_image_damaged(const DecodedImage *decoded, const char *reason,
                                   GError **error)
{
    g_autoptr(GError) failure = disk_export_steal_read_error(decoded->export);
    if (failure)
        return wire_pass(error, &failure);
    return wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged: %s", decoded->base.name, reason);
}

static gboolean read_image_through_qemu(ImportFile *file, guint64 offset, void *data,
                                        size_t length, GError **error)
{
    DecodedImage *decoded = (DecodedImage *)file;
    return disk_reader_read(&decoded->disk, offset, data, length, NULL) ||
           fail_image_damaged(decoded, "QEMU can't read a part of it", error);
}

static gboolean decoded_image_find_data(ImportFile *file, guint64 offset, guint64 *begin,
                                        guint64 *end, GError **error)
{
    DecodedImage *decoded = (DecodedImage *)file;
    StorageExtent found;
    if (!disk_reader_next_extent(&decoded->disk, offset, &found, NULL))
        return fail_image_damaged(decoded, "QEMU can't read its tables", error);

    *begin = MIN(found.offset, file->size);
    *end = *begin + found.length;
    return TRUE;
}

static void decoded_image_clear(ImportFile *file)
{
    DecodedImage *decoded = (DecodedImage *)file;
    subprocess_clear(&decoded->server);
    disk_reader_clear(&decoded->disk);
    if (decoded->export)
        disk_export_stop(decoded->export);
    g_bytes_unref(decoded->head);
    import_file_unref(decoded->image);
}

/* Starts qemu-nbd, which exits when its only client disconnects. Without force_size_calc it
 * would derive the size of some VHDs from their geometry and truncate them. */
static gboolean start_qemu_nbd(DecodedImage *decoded, const char *format, const char *from,
                               const char *to, GError **error)
{
    g_autofree char *options = g_strdup_printf(
        "driver=%s%s,file.driver=nbd,file.server.type=unix,file.server.path=%s", format,
        g_str_equal(format, "vpc") ? ",force_size_calc=current_size" : "", from);
    const char *argv[] = {"qemu-nbd",     "--read-only", "--socket", to,
                          "--image-opts", options,       NULL};
    if (!subprocess_start(&decoded->server, argv, SUBPROCESS_NULL, SUBPROCESS_NULL, error))
        return FALSE;

    while (wait_sleep_cancellable(NULL, POLL_US, NULL) &&
           !subprocess_has_ended(&decoded->server))
        if (disk_reader_open(&decoded->disk, &(DiskServer){to, "", decoded->base.name}, NULL,
                             NULL)) {
            decoded->base.size = decoded->disk.size;
            return TRUE;
        }

    g_autofree char *messages = NULL;
    (void)subprocess_finish(&decoded->server, &messages);
    if (storage_foreign_image_has_dirty_log(messages))
        return wire_fail(error, WIRE_ERROR_STATE, "%s " STORAGE_FOREIGN_PENDING_LOG,
                         decoded->base.name);
    if (g_str_equal(format, "vhdx") && strstr(messages, "Operation not supported"))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "QEMU cannot read %s: it does not support a VHDX with 4 KiB sectors "
                         "or with a parent; convert it to a plain disk in Hyper-V",
                         decoded->base.name);
    const char *reason = g_strrstr(messages, "': ");
    return fail_image_damaged(decoded, reason ? reason + strlen("': ") : messages, error);
}

ImportFile *foreign_image_open_via_qemu_nbd(ImportFile *image, const char *format,
                                            const guint8 *head, size_t length, GError **error)
{
    static const ImportFileOps ops = {read_image_through_qemu, decoded_image_find_data,
                                      decoded_image_clear};
    g_autoptr(GError) failure = NULL;
    g_autofree char *directory = g_dir_make_tmp("gantry-import-XXXXXX", &failure);
    if (!directory)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "%s", failure->message);

    g_autofree char *from = g_build_filename(directory, "image", NULL),
                    *to = g_build_filename(directory, "disk", NULL);
    g_autoptr(ImportFile) file = import_file_new(sizeof(DecodedImage), &ops, image->name, 0);
    DecodedImage *decoded = (DecodedImage *)file;
    decoded->image = import_file_ref(image);
    decoded->head = g_bytes_new(head, length);

    decoded->export =
        disk_export_start_with_callback(SHOWN_SIZE, read_image_for_nbd, decoded, from, error);
    const gboolean ok = decoded->export && start_qemu_nbd(decoded, format, from, to, error);

    /* Both sockets are connected. Remove them now, so that a kill leaves no files behind. */
    (void)g_unlink(from);
    (void)g_unlink(to);
    (void)g_rmdir(directory);
    return ok ? g_steal_pointer(&file) : NULL;
}
