#include "backend/import/browse/files.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/import/browse/present.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

enum { PAGE_ROWS = 10000, PAGE_BYTES = 4 << 20, ROW_BYTES = 150 };

void backup_browser_close(BackupBrowser *files)
{
    files->ops->close(files);
}

GuestFiles *guest_files_open(const GuestDriver *driver, const GuestSettings *settings,
                             const char *native, GError **error)
{
    if (driver->roots)
        return guest_files_open_container(driver, settings, native, error);
    return guest_files_open_vm(driver, settings, native);
}

void guest_files_close(GuestFiles *files)
{
    backup_browser_close(&files->browser);
}

/* ---- names ---- */

/* Returns the byte that a leading \xNN encodes, or 0. Only escapes that
 * backup_browser_escape_name() writes count, so that names such as systemd's a\x2db.mount stay
 * unchanged. */
static char decode_hex_escape(const char *text)
{
    if (text[0] != '\\' || text[1] != 'x' || !g_ascii_isxdigit(text[2]) ||
        !g_ascii_isxdigit(text[3]))
        return 0;
    const int byte = g_ascii_xdigit_value(text[2]) * 16 + g_ascii_xdigit_value(text[3]);
    return (char)(byte < ' ' || byte == '\\' || byte > '~' ? byte : 0);
}

static char *escape_bytes(const char *bytes, gboolean (*is_plain)(gunichar, const char *at))
{
    GString *text = g_string_new(NULL);
    while (*bytes) {
        const gunichar letter = g_utf8_get_char_validated(bytes, -1);
        if (!g_unichar_validate(letter) || !is_plain(letter, bytes)) {
            g_string_append_printf(text, "\\x%02x", (guint8)*bytes++);
        } else {
            g_string_append_unichar(text, letter);
            bytes = g_utf8_next_char(bytes);
        }
    }
    return g_string_free(text, FALSE);
}

static gboolean is_plain_in_name(gunichar letter, const char *at)
{
    return g_unichar_isprint(letter) && !decode_hex_escape(at);
}

static gboolean is_plain_in_text(gunichar letter, const char *at)
{
    return !g_unichar_iscntrl(letter) || letter == '\n' || letter == '\t';
}

char *backup_browser_escape_name(const char *bytes)
{
    return escape_bytes(bytes, is_plain_in_name);
}

char *backup_browser_unescape_path(const char *text)
{
    GString *bytes = g_string_new(NULL);
    for (; *text; text++) {
        const char byte = decode_hex_escape(text);
        g_string_append_c(bytes, byte ? byte : *text);
        text += byte ? 3 : 0;
    }
    return g_string_free(bytes, FALSE);
}

/* ---- listings ---- */

gboolean backup_browser_listing_is_full(const BackupBrowserListing *listing)
{
    return json_array_size(listing->rows) >= PAGE_ROWS || listing->bytes >= PAGE_BYTES;
}

static const char *file_type_name(mode_t mode)
{
    switch (mode & S_IFMT) {
    case S_IFDIR:
        return "directory";
    case S_IFREG:
        return "file";
    case S_IFLNK:
        return "link";
    case S_IFIFO:
        return "fifo";
    case S_IFSOCK:
        return "socket";
    default:
        return mode == 0 ? "filesystem" : "device";
    }
}

void backup_browser_listing_add(BackupBrowserListing *listing, const BackupFile *file)
{
    g_autofree char *name = backup_browser_escape_name(file->name);
    g_autofree char *target = file->target ? backup_browser_escape_name(file->target) : NULL;
    json_t *row = json_pack("{s:s,s:s,s:s*}", "name", name, "type", file_type_name(file->mode),
                            "target", target);
    if (file->mode)
        (void)json_object_update_new(row, json_pack("{s:o,s:I,s:I,s:I}", "mode",
                                                    json_sprintf("%04o", file->mode & 07777),
                                                    "uid", (json_int_t)file->uid, "gid",
                                                    (json_int_t)file->gid, "modified",
                                                    (json_int_t)file->modified));
    if (S_ISREG(file->mode))
        wire_set_integer(row, "size", file->size);

    json_array_append_new(listing->rows, row);
    listing->bytes += ROW_BYTES + 2 * (strlen(name) + (target ? strlen(target) : 0));
}

/* ---- single files ---- */

json_t *backup_browser_stat(BackupBrowser *files, const char *path, const Job *job,
                            GError **error)
{
    g_autoptr(json_t) rows = json_array();
    if (!files->ops->stat(files, path, &(BackupBrowserListing){.rows = rows}, job, error))
        return NULL;

    if (json_array_size(rows) == 0) {
        (void)backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, path, "has vanished");
        return NULL;
    }
    return json_incref(json_array_get(rows, 0));
}

typedef struct {
    GString *bytes;
    gsize max;
} Content;

static gboolean collect_content(gpointer user, const void *data, size_t length, GError **error)
{
    const Content *content = user;
    if (length > content->max - content->bytes->len)
        return wire_fail_field(error, WIRE_ERROR_STATE, "path",
                               "the file is larger than %zu MiB: save it with 'gantry backup "
                               "get'",
                               content->max >> 20);

    g_string_append_len(content->bytes, data, (gssize)length);
    return TRUE;
}

static GString *read_content(BackupBrowser *files, const char *path, gsize max, const Job *job,
                             GError **error)
{
    g_autoptr(GString) bytes = g_string_new(NULL);
    const BackupBrowserOutput output = {collect_content, &(Content){bytes, max},
                                        .no_tar = TRUE};
    if (!files->ops->get(files, path, &output, job, error))
        return NULL;
    return g_steal_pointer(&bytes);
}

json_t *backup_browser_identify(BackupBrowser *files, const char *path, const Job *job,
                                GError **error)
{
    g_autoptr(json_t) row = backup_browser_stat(files, path, job, error);
    if (!row)
        return NULL;

    const gint64 size = wire_get_integer(row, "size", -1);
    if (size < 0 || size > BROWSER_DIGEST_MAX)
        return g_steal_pointer(&row);

    g_autoptr(GString) bytes = read_content(files, path, BROWSER_DIGEST_MAX, job, error);
    if (!bytes)
        return NULL;

    g_autofree char *digest =
        g_compute_checksum_for_data(G_CHECKSUM_SHA256, (guchar *)bytes->str, bytes->len);
    wire_set_string(row, "digest", digest);
    return g_steal_pointer(&row);
}

char *backup_browser_read_text(BackupBrowser *files, const char *path, const Job *job,
                               GError **error)
{
    g_autoptr(GString) bytes = read_content(files, path, BROWSER_TEXT_MAX, job, error);
    if (!bytes)
        return NULL;

    if (memchr(bytes->str, 0, bytes->len)) {
        (void)backup_browser_fail_at_path(error, WIRE_ERROR_STATE, path,
                                          "is binary: save it with 'gantry backup get'");
        return NULL;
    }

    (void)g_string_replace(bytes, "\r\n", "\n", 0);
    return escape_bytes(bytes->str, is_plain_in_text);
}

/* ---- errors ---- */

gboolean backup_browser_fail_at_path(GError **error, int code, const char *path,
                                     const char *what)
{
    g_autofree char *text = backup_browser_escape_name(path);
    return wire_fail_field(error, (WireErrorCode)code, "path", "%s %s", text, what);
}

gboolean backup_browser_fail_errno_at_path(GError **error, const char *path, const char *what)
{
    g_autofree char *text = g_strconcat(what, ": ", g_strerror(errno), NULL);
    return backup_browser_fail_at_path(error, WIRE_ERROR_STORAGE, path, text);
}

gboolean backup_browser_check_extractable(const char *path, mode_t mode,
                                          const BackupBrowserOutput *output, GError **error)
{
    if (output->as_tar && !S_ISSOCK(mode))
        return TRUE;

    if (S_ISDIR(mode) && output->no_tar)
        return backup_browser_fail_at_path(
            error, WIRE_ERROR_STATE, path,
            "is a directory, which comes as a tar archive: redirect the output, "
            "or give --to FILE");
    return S_ISDIR(mode) || S_ISREG(mode) ||
           backup_browser_fail_at_path(error, WIRE_ERROR_STATE, path,
                                       "has no content: it is a device, a FIFO or a socket");
}
