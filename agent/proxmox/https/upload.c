#include "agent/proxmox/https/upload.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"

#include <string.h>

enum { PIECE = 1 << 18, BOUNDARY_MAX = 200 };

/* Returns the value of name=VALUE or name="VALUE" among the parameters of a header. */
static char *parse_http_header_parameter(const char *header, const char *name)
{
    g_autofree char *pattern = g_strdup_printf(";\\s*%s=(?|\"([^\"]*)\"|([^\\s;]+))", name);
    g_autoptr(GRegex) expression =
        g_regex_new(pattern, G_REGEX_CASELESS | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    return g_regex_match(expression, header, 0, &match) ? g_match_info_fetch(match, 1) : NULL;
}

char *api_upload_get_multipart_boundary(const char *type)
{
    static const char multipart[] = "multipart/form-data";
    g_autofree char *boundary =
        type && g_ascii_strncasecmp(type, multipart, strlen(multipart)) == 0
            ? parse_http_header_parameter(type, "boundary")
            : NULL;
    return boundary && *boundary && strlen(boundary) <= BOUNDARY_MAX
               ? g_steal_pointer(&boundary)
               : NULL;
}

gboolean api_upload_parse(const char *text, const char *boundary, json_t *params)
{
    g_autofree char *whole = g_strconcat("\r\n", text, NULL);
    g_autofree char *mark = g_strconcat("\r\n--", boundary, "\r\n", NULL);
    g_auto(GStrv) parts = g_strsplit(whole, mark, -1);

    for (char **part = parts + 1; *part; part++) {
        g_auto(GStrv) halves = g_strsplit(*part, "\r\n\r\n", 2);
        if (g_strv_length(halves) != 2)
            return FALSE;

        g_autofree char *name = parse_http_header_parameter(halves[0], "name"),
                        *file = parse_http_header_parameter(halves[0], "filename");
        if (file) {
            g_autofree char *base = g_path_get_basename(file);
            wire_set_string(params, "filename", base);
            return !part[1] && !*halves[1];
        }
        wire_set_string(params, name, halves[1]);
    }
    return FALSE;
}

static char *multipart_closing_boundary(const ApiUpload *upload)
{
    return g_strconcat("\r\n--", upload->boundary, "--\r\n", NULL);
}

static gboolean read_closing_boundary(const ApiUpload *upload)
{
    g_autofree char *tail = multipart_closing_boundary(upload),
                    *found = g_malloc0(strlen(tail) + 1);
    return io_read_all(upload->body, found, strlen(tail)) && strcmp(found, tail) == 0;
}

/* Streams the upload to the node, skipping the part that the node reports it already has. */
static gboolean stream_upload_to_node(const ApiUpload *upload, int stream)
{
    g_autofree char *line = io_read_line(stream, WIRE_MESSAGE_MAX),
                    *mark = g_strconcat("\r\n--", upload->boundary, NULL);
    size_t overlap = strlen(mark); /* a multipart boundary may span two reads */
    g_autofree char *window = g_malloc0(overlap + PIECE);
    char *piece = window + overlap;
    guint64 skip = 0, size = upload->file.size;
    gboolean taken = line && g_ascii_string_to_unsigned(line, 10, 0, size, &skip, NULL);

    for (guint64 done = 0, length; done < size; done += length) {
        length = MIN((done < skip ? skip : size) - done, PIECE);
        if (!io_read_all(upload->body, piece, length) ||
            memmem(window, overlap + length, mark, overlap) ||
            (done + length == size && !read_closing_boundary(upload)))
            return FALSE;

        /* Keep reading after a failure: clients read no reply until they have sent
         * everything. */
        taken = taken && (done < skip || io_send_all(stream, piece, length));
        memmove(window, window + length, overlap);
    }
    return TRUE;
}

static gboolean send_file(const ProxmoxFile *file, const char *node, const char *name,
                          GError **error)
{
    const ApiUpload *upload = (const ApiUpload *)file;
    g_auto(Descriptor) stream =
        api_node_sessions_open_stream(upload->agents, node, name, error);
    if (stream < 0)
        return FALSE;
    return stream_upload_to_node(upload, stream) ||
           wire_fail_field(
               error, WIRE_ERROR_PARAMS, "filename",
               "the upload is truncated, or the file is not the last part of the form");
}

/* Reads byte by byte, so as not to consume any of the file's content. */
gboolean api_upload_begin(ApiUpload *upload, guint64 length, json_t *params, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autofree char *tail = multipart_closing_boundary(upload);
    char byte;

    while (text->len < API_UPLOAD_FIELDS_MAX && text->len + strlen(tail) < length &&
           io_read_all(upload->body, &byte, 1) && byte) {
        g_string_append_c(text, byte);
        if (!g_str_has_suffix(text->str, "\r\n\r\n") ||
            !api_upload_parse(text->str, upload->boundary, params))
            continue;
        upload->file = (ProxmoxFile){length - text->len - strlen(tail), send_file};
        return TRUE;
    }

    return wire_fail(error, WIRE_ERROR_PARAMS, "the upload request contains no file");
}
