#include "backend/base/text_file.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

const char *text_file_display_name(const char *path)
{
    return g_str_equal(path, TEXT_FILE_STDIN) ? "standard input" : path;
}

static GString *read_bytes(const char *path, gsize max, GError **error)
{
    const char *name = text_file_display_name(path);
    g_auto(Descriptor) file = g_str_equal(path, TEXT_FILE_STDIN)
                                  ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                  : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (file < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_NOT_FOUND, "cannot read %s", name);

    GString *bytes = io_read_to_end(file, max);
    if (!bytes && errno == EFBIG)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "%s: more than %zu bytes", name, max);
    if (!bytes)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot read %s", name);
    return bytes;
}

/* Returns NULL without a mark of UTF-8 or UTF-16. */
static const char *charset_of_byte_order_mark(const char *bytes, gsize size)
{
    if (size >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0)
        return "UTF-8";
    if (size >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0))
        return "UTF-16";
    return NULL;
}

static guint find_line_number(const char *text, const char *at)
{
    guint line = 1;
    for (; text < at; text++)
        line += *text == '\n';
    return line;
}

char *text_file_decode(const char *name, const char *bytes, gsize size, const char *charset,
                       GError **error)
{
    const char *marked = charset_of_byte_order_mark(bytes, size);
    if (marked)
        charset = marked;
    else if (!charset)
        charset = "UTF-8";

    gsize taken = 0, length = 0;
    g_autoptr(GError) failure = NULL;
    g_autofree char *text =
        g_convert(size ? bytes : "", (gssize)size, "UTF-8", charset, &taken, &length, &failure);

    /* For an unknown charset, GLib gives either code. */
    if (g_error_matches(failure, G_CONVERT_ERROR, G_CONVERT_ERROR_NO_CONVERSION) ||
        g_error_matches(failure, G_CONVERT_ERROR, G_CONVERT_ERROR_FAILED))
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s declares the unknown encoding %s",
                              name, charset);
    if (!text || taken < size)
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "%s is not %s, in line %u: save it as uncompressed text in that "
                              "encoding",
                              name, charset, find_line_number(bytes, bytes + taken));

    const char *end = NULL;
    if (!g_utf8_validate_len(text, length, &end))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "%s is not text, in line %u: save it as UTF-8, uncompressed",
                              name, find_line_number(text, end));
    return g_strdup(text_skip_bom(text));
}

char *text_file_decode_head(const char *bytes, gsize size)
{
    /* Given a place for the count, g_convert() accepts a character that is cut off. */
    gsize taken = 0;
    const char *charset = charset_of_byte_order_mark(bytes, size);
    g_autofree char *text = NULL;
    if (charset)
        text = g_convert(bytes, (gssize)size, "UTF-8", charset, &taken, NULL, NULL);
    if (!text)
        text = g_strndup(size ? bytes : "", size);

    return g_utf8_make_valid(text_skip_bom(text), -1);
}

char *text_file_read(const char *path, gsize max, GError **error)
{
    g_autoptr(GString) bytes = read_bytes(path, max, error);
    if (!bytes)
        return NULL;

    return text_file_decode(text_file_display_name(path), bytes->str, bytes->len, NULL, error);
}

char *text_file_edit_resolv_conf(const char *text, const char *servers, const char *search)
{
    GString *edited = g_string_new(NULL);
    g_autofree char *trimmed = g_strchomp(g_strdup(text ? text : ""));

    SPLIT_EACH (line, trimmed, "\n") {
        const char *start = line + strspn(line, " \t");
        g_autofree char *keyword = g_strndup(start, strcspn(start, " \t\r"));
        if (servers && text_is_any(keyword, "nameserver"))
            continue;
        if (search && text_is_any(keyword, "search", "domain"))
            continue;
        g_string_append_printf(edited, "%s\n", line);
    }

    if (search && *search)
        g_string_append_printf(edited, "search %s\n", search);

    g_auto(GStrv) addresses = g_strsplit_set(servers ? servers : "", " \t", -1);
    for (char **address = addresses; *address; address++)
        if (**address)
            g_string_append_printf(edited, "nameserver %s\n", *address);
    return g_string_free(edited, FALSE);
}
