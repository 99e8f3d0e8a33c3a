/* image put: uploads a local file as an image to a storage. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/params/image.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/volume.h"
#include "backend/wire/values/image_name.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/prompt/ask.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PIECE = 1 << 18, LINE_MAX_LENGTH = 24 };

static gboolean fail_upload(GError **error, const char *path, const char *reason)
{
    return wire_fail(error, WIRE_ERROR_PARAMS, "%s can't be sent: %s", path, reason);
}

static void show_progress(const char *activity, gint64 done, gint64 size)
{
    int percent = (int)(100.0 * (double)done / (double)size);
    bool in_dialog =
        prompts_are_shown_in_tui_dialog(); /* a console dialog reads only whole lines */
    if (in_dialog || isatty(STDERR_FILENO))
        (void)fprintf(stderr, "\r%s %3d%%%s", activity, percent,
                      in_dialog || done == size ? "\n" : "");
}

static char *compute_sha256(Client *client, int file, const char *path, gint64 size,
                            GError **error)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    g_autofree guint8 *piece = g_malloc(PIECE);
    for (gint64 at = 0; at < size;) {
        if (!client_wait_for_io(client, file, G_IO_IN, error))
            return NULL;
        ssize_t got = pread(file, piece, PIECE, (off_t)at);
        if (got <= 0) {
            (void)fail_upload(error, path,
                              got < 0 ? g_strerror(errno) : "it shrank while being read");
            return NULL;
        }

        g_checksum_update(sum, piece, got);
        at += got;
        show_progress("reading", at, size);
    }
    return g_strdup(g_checksum_get_string(sum));
}

/* Sends until the end of the file or until the node stops reading; stream.wait reports the
 * reason. The stream's first line says how many bytes the node already has. Fails only if a
 * signal interrupts it. */
static gboolean send_file(Client *client, int file, int stream, gint64 size, GError **error)
{
    if (!client_wait_for_io(client, stream, G_IO_IN, error))
        return FALSE;
    g_autofree char *line = io_read_line(stream, LINE_MAX_LENGTH);
    gint64 at = line ? g_ascii_strtoll(line, NULL, 10) : -1;

    g_autofree char *piece = g_malloc(PIECE);
    while (at >= 0 && at < size) {
        if (!client_wait_for_io(client, stream, G_IO_OUT, error))
            return FALSE;
        const ssize_t got = pread(file, piece, PIECE, (off_t)at);
        const ssize_t sent = got > 0 ? send(stream, piece, (size_t)got, MSG_DONTWAIT) : 0;
        if (sent == 0 || (sent < 0 && errno != EAGAIN && errno != EINTR))
            break;

        at += MAX(sent, 0);
        show_progress("sending", at, size);
    }
    return TRUE;
}

/* Looks up the volume's name, since the node chose its directory. */
static gboolean print_uploaded_volume(const CommandContext *cmd, Connection *connection,
                                      const ImagePutParams *image)
{
    g_autoptr(json_t) listed = command_send_rpc(
        cmd, connection, "volume.list",
        volume_list_params_json(&(VolumeListParams){.storage = image->storage}), NULL);

    WIRE_EACH (volume_item, volume, volume_list_result(listed).volumes) {
        g_autofree char *name = g_path_get_basename(volume.volume);
        g_autoptr(json_t) result = json_pack("{s:s}", "volume", volume.volume);
        if (g_str_equal(name, image->image))
            return command_is_human_output(cmd) ? command_print_line(cmd, "%s", volume.volume)
                                                : command_print_result(cmd, result);
    }
    return TRUE;
}

gboolean command_image_upload(const CommandContext *cmd, GError **error)
{
    const UploadArguments arguments = upload_arguments(cmd->params);
    const char *path = arguments.file;
    struct stat status;
    g_auto(Descriptor) file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0 || fstat(file, &status) != 0)
        return fail_upload(error, path, g_strerror(errno));
    if (!S_ISREG(status.st_mode) || status.st_size == 0)
        return fail_upload(error, path, "it is empty or not a regular file");

    g_autofree char *own = g_path_get_basename(path);
    g_autofree char *name = image_name_sanitize(WIRE_OR(arguments, name, own), own);
    g_autofree char *sum = compute_sha256(cmd->client, file, path, status.st_size, error);
    if (!sum)
        return FALSE;

    Connection *connection = command_find_connection(cmd, error);
    ImagePutParams params = {
        .image = name, .storage = arguments.storage, .size = status.st_size, .checksum = sum};
    g_autoptr(json_t) answer = command_send_rpc(cmd, connection, cmd->method->name,
                                                image_put_params_json(&params), error);
    g_auto(Descriptor) descriptor = command_open_stream(connection, answer, error);
    if (descriptor < 0)
        return FALSE;

    if (!send_file(cmd->client, file, descriptor, status.st_size, error))
        return FALSE;
    g_autoptr(json_t) ended = command_await_stream_end(cmd, connection, answer, error);
    if (!ended)
        return FALSE;

    const ImagePutResult put = image_put_result(answer);
    params.image = WIRE_OR(put, image, name); /* a tenant's gets a prefix */
    return print_uploaded_volume(cmd, connection, &params);
}
