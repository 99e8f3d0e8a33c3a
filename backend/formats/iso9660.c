#include "backend/formats/iso9660.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum {
    BLOCK = 2048,
    LABEL_AT = 16 * BLOCK + 40, /* in the primary volume descriptor: ECMA-119, 8.4.6 */
    OVERHEAD_MIN = 183 * BLOCK  /* an image's size without its files' blocks */
};

typedef struct archive IsoWriter;
typedef struct archive_entry IsoEntry;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(IsoWriter, archive_write_free)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(IsoEntry, archive_entry_free)

static gboolean add_file(IsoWriter *writer, const char *name, const json_t *text)
{
    const size_t length = json_string_length(text);
    g_autoptr(IsoEntry) entry = archive_entry_new();
    archive_entry_set_pathname(entry, name);
    archive_entry_set_mode(entry, AE_IFREG | 0444);
    archive_entry_set_nlink(entry, 1);
    archive_entry_set_size(entry, (la_int64_t)length);
    archive_entry_set_mtime(entry, wire_now_unix_seconds(), 0);

    if (archive_write_header(writer, entry) != ARCHIVE_OK)
        return FALSE;
    return archive_write_data(writer, json_string_value(text), length) == (la_ssize_t)length;
}

/* After a failure, the writer has the cause. */
static gboolean write_image(IsoWriter *writer, int image, const char *label, json_t *files)
{
    if (archive_write_set_format_iso9660(writer) != ARCHIVE_OK)
        return FALSE;
    if (archive_write_set_format_option(writer, NULL, "volume-id", label) != ARCHIVE_OK)
        return FALSE;
    if (archive_write_set_format_option(writer, NULL, "pad", NULL) != ARCHIVE_OK)
        return FALSE;
    if (archive_write_open_fd(writer, image) != ARCHIVE_OK)
        return FALSE;

    JSON_MEMBERS (name, text, files)
        if (!add_file(writer, name, text))
            return FALSE;

    return archive_write_close(writer) == ARCHIVE_OK;
}

static gboolean fail_writer(IsoWriter *writer, const char *path, GError **error)
{
    const char *cause = archive_error_string(writer);
    if (archive_errno(writer) > 0 || !cause)
        cause = g_strerror(archive_errno(writer));

    return wire_fail(error, WIRE_ERROR_STORAGE, "cannot write %s: %s", path, cause);
}

/* Linux reads ahead of a CD's last file, so an image ends with zeros. They give it the size of
 * xorriso's image. Returns FALSE with errno. */
static gboolean pad_image(int image, json_t *files)
{
    size_t size = OVERHEAD_MIN;
    JSON_MEMBERS (name, text, files)
        size += (json_string_length(text) + BLOCK - 1) / BLOCK * BLOCK;

    const off_t written = lseek(image, 0, SEEK_END);
    if (written < 0)
        return FALSE;

    return ftruncate(image, MAX(written, (off_t)size)) == 0;
}

gboolean iso9660_write(const char *path, const char *label, json_t *files, GError **error)
{
    const size_t length = strlen(label);
    g_assert(length <= ISO9660_LABEL_MAX);

    g_auto(Descriptor) image = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (image < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", path);

    g_autoptr(IsoWriter) writer = archive_write_new();
    if (!write_image(writer, image, label, files))
        return fail_writer(writer, path, error);

    if (!pad_image(image, files))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);

    /* libarchive has made CONFIG_2 of config-2 here, as the standard demands. Guests look for
     * the exact label, and not all read Joliet's. */
    if (pwrite(image, label, length, LABEL_AT) != (ssize_t)length)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
    return TRUE;
}
