#include "backend/formats/image.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/input.h"
#include "backend/storage/image/foreign.h"
#include "backend/storage/image/image.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PIECE = 1 << 20, BLOCK = 4096 };

#define DISK_MAX (G_GUINT64_CONSTANT(64) << 40)

typedef struct {
    ImportImage *image;
    const char *directory;
    const Job *job;
    gboolean takes_cd;
    StorageImage header;
} ImagePreparation;

/* ---- scratch files ---- */

static int create_scratch_file(const ImagePreparation *work, GError **error)
{
    g_autofree char *path = g_build_filename(work->directory, ".image.XXXXXX", NULL);
    int file = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    if (file >= 0)
        (void)unlink(path);
    else
        wire_error_set_errno(error, WIRE_ERROR_STORAGE, "cannot create a temporary file in %s",
                             work->directory);
    return file;
}

/* Returns the path by which other programs can open the scratch file. */
static char *scratch_path(int file)
{
    return g_strdup_printf("/proc/%d/fd/%d", (int)getpid(), file);
}

static void point_image_at_scratch_file(ImportImage *image, int file)
{
    io_close(&image->scratch);
    g_free(image->address.path);
    image->scratch = file;
    image->address.path = scratch_path(file);
}

/* ---- unpacking ---- */

static gboolean write_sparse(int file, const guint8 *data, size_t length, off_t offset)
{
    for (size_t at = 0, run; at < length; at += run) {
        gboolean zero;
        run = bytes_measure_zero_or_data_run(data + at, length - at, at, BLOCK, &zero);
        if (!zero && !io_write_all_at(file, data + at, run, offset + (off_t)at))
            return FALSE;
    }
    return TRUE;
}

static gboolean decompress_to_file(const ImagePreparation *work, ImportInput *input, int file,
                                   GError **error)
{
    g_autofree guint8 *piece = g_malloc(PIECE);
    g_autoptr(GError) failure = NULL;
    off_t size = 0;

    for (gssize got = PIECE; got == PIECE; size += got) {
        got = import_input_read(input, piece, PIECE, &failure);
        if (got < 0 && wire_error_code(failure) == WIRE_ERROR_LIMIT)
            return wire_fail(error, WIRE_ERROR_LIMIT,
                             "the image unpacks to more than 1 GiB and %d times its size; if "
                             "that is expected, unpack it first",
                             IMPORT_RATIO_MAX);
        if (got < 0)
            return wire_fail(error, wire_error_code(failure), "%s", failure->message);

        if (!write_sparse(file, piece, (size_t)got, size) || ftruncate(file, size + got) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot unpack the image in %s",
                                   work->directory);

        job_report_progress(work->job, import_input_percent_read(input), "unpacking the image");
        if (!job_may_continue(work->job, error))
            return FALSE;
    }
    return TRUE;
}

static int open_image(const ImagePreparation *work, GError **error)
{
    int file = open(work->image->address.path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        wire_error_set_errno(error, WIRE_ERROR_STORAGE, "cannot read the file");
    return file;
}

static gboolean unpack_image(ImagePreparation *work, GError **error)
{
    int packed = open_image(work, error);
    if (packed < 0)
        return FALSE;
    g_autoptr(ImportInput) input = import_input_open(packed, FALSE, error);
    if (!input)
        return FALSE;

    int file = create_scratch_file(work, error);
    if (file < 0)
        return FALSE;

    point_image_at_scratch_file(work->image, file);
    import_input_allow_trailing_bytes(input, work->job);
    return decompress_to_file(work, input, file, error);
}

/* ---- format detection ---- */

/* Fills work->header. Sets *reason to why the file is not usable as a disk, or to NULL. */
static gboolean inspect_image(ImagePreparation *work, const char **reason, GError **error)
{
    guint8 head[STORAGE_IMAGE_HEAD], tail[STORAGE_IMAGE_TAIL] = {0};
    struct stat status = {0};
    g_auto(Descriptor) file = open_image(work, error);
    if (file < 0)
        return FALSE;

    ssize_t length = fstat(file, &status) < 0 ? -1 : io_pread_up_to(file, head, sizeof head, 0);
    if (status.st_size >= STORAGE_IMAGE_TAIL &&
        io_pread_up_to(file, tail, sizeof tail, status.st_size - STORAGE_IMAGE_TAIL) < 0)
        length = -1;
    if (length < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot read the file");

    *reason = storage_image_validate(
        &(StorageImageFile){head, (size_t)length, tail, (guint64)status.st_size},
        &work->header);
    return TRUE;
}

static gboolean convert_image(ImagePreparation *work, GError **error)
{
    int file = create_scratch_file(work, error);
    if (file < 0)
        return FALSE;

    g_autofree char *to = scratch_path(file);
    job_log(work->job, "the image is converted from %s", work->header.format);
    gboolean ok = storage_foreign_image_convert(work->image->address.path, work->header.format,
                                                to, work->job, error);
    point_image_at_scratch_file(work->image, file);
    return ok;
}

static gboolean validate_and_convert_disk_image(ImagePreparation *work, GError **error)
{
    ImportImage *image = work->image;
    const char *reason = NULL;
    if (!inspect_image(work, &reason, error))
        return FALSE;
    if (work->header.packed) {
        if (!unpack_image(work, error))
            return FALSE;
        if (!inspect_image(work, &reason, error))
            return FALSE;
    }

    if (work->takes_cd && g_str_equal(work->header.format, "iso")) {
        job_warn(work->job, "the image is a CD: it is copied to the VM's disk unchanged");
        work->header.format = "raw";
    } else if (reason) {
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s", reason);
    }

    if (!storage_foreign_image_check(image->address.path, work->header.format, &image->size,
                                     error))
        return FALSE;
    if (image->size == 0 || image->size > DISK_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "its disk is %s",
                         image->size ? "larger than 64 TiB" : "empty");

    image->address.format = STORAGE_QCOW2;
    if (storage_format_from_name(work->header.format, &image->address.format))
        return TRUE;
    return convert_image(work, error);
}

ImportImage *import_image_open(const char *path, const char *directory, gboolean takes_cd,
                               const Job *job, GError **error)
{
    g_autoptr(ImportImage) image = g_new(ImportImage, 1);
    *image = (ImportImage){{STORAGE_AT_FILE, g_strdup(path), NULL, STORAGE_RAW}, .scratch = -1};
    if (validate_and_convert_disk_image(
            &(ImagePreparation){image, directory, job, takes_cd, {.format = "raw"}}, error))
        return g_steal_pointer(&image);
    return wire_fail_prefix_null(error, "the image %s can't be used: ", path);
}

void import_image_free(ImportImage *image)
{
    if (!image)
        return;
    io_close(&image->scratch);
    volume_locator_clear(&image->address);
    g_free(image);
}
