#include "backend/formats/input.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PIPE_SIZE = 1 << 20, ALWAYS_ALLOWED = 1 << 30, TRAILER_MAX = 64 << 10, MAGIC_MAX = 4 };

static const struct {
    const char *magic;
    const char *argv[4];
} compressors[] = {
    {"\x28\xb5\x2f\xfd", {"zstd", "-qdc"}},
    {"\x1f\x8b", {"gzip", "-dc"}},
    {"\xfd\x37zX", {"xz", "-dc", "--memlimit-decompress=1GiB"}},
    {"BZh", {"bzip2", "-dc"}},
    {"\x89LZO", {"lzop", "-dc"}},
};

struct ImportInput {
    int file, pipe; /* pipe: the child's output, or -1 */
    Subprocess child;
    guint64 size, given, limit; /* file size; bytes unpacked so far; maximum to unpack */
    gboolean allows_trailer;
    const Job *job; /* gets the warning about trailing bytes after gzip data */

    /* The ImportFile being read, if the input is one. If it is compressed, the feeder thread
     * sends it to the decompressor through the descriptor `file`. */
    ImportFile *source;
    _Atomic guint64 at;
    GThread *feeder;
    /* The members below belong to the feeder thread until it is joined. */
    GError *failure;
    guint64 fed; /* bytes sent to the decompressor, including a send in progress */
};

/* Returns the decompressor's argv, or NULL if the data is not compressed. */
static const char *const *find_decompressor(const void *head, size_t length)
{
    for (size_t i = 0; i < G_N_ELEMENTS(compressors); i++)
        if (length >= strlen(compressors[i].magic) &&
            memcmp(head, compressors[i].magic, strlen(compressors[i].magic)) == 0)
            return compressors[i].argv;
    return NULL;
}

gboolean import_input_is_compressed(const guint8 *head, size_t length)
{
    return find_decompressor(head, length) != NULL;
}

int import_spawn_with_stdin_socket(Subprocess *child, const char *const *argv, int output,
                                   GError **error)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_FAILED, "cannot create a socket");
    g_auto(Descriptor) theirs = ends[0], ours = ends[1];
    return subprocess_start(child, argv, theirs, output, error) ? g_steal_fd(&ours) : -1;
}

static gssize read_from_source_file(ImportInput *input, void *data, size_t length,
                                    GError **error)
{
    length = (size_t)MIN(length, input->size - input->at);
    if (length && !import_file_read(input->source, input->at, data, length, error))
        return -1;
    input->at += length;
    return (gssize)length;
}

/* Sends in small parts, so that `fed` tells roughly where the child stopped reading. */
static gboolean send_bytes_to_decompressor(ImportInput *input, const guint8 *piece,
                                           size_t length)
{
    for (size_t at = 0; at < length; at += TRAILER_MAX) {
        const size_t part = MIN(length - at, TRAILER_MAX);
        input->fed += part;
        if (!io_send_all(input->file, piece + at, part))
            return FALSE;
    }
    return TRUE;
}

/* Sends the file to the decompressor process until EOF or until that process exits. */
static gpointer feed_decompressor(gpointer data)
{
    ImportInput *input = data;
    g_autofree guint8 *piece = g_malloc(PIPE_SIZE);
    gssize got;
    while ((got = read_from_source_file(input, piece, PIPE_SIZE, &input->failure)) > 0 &&
           send_bytes_to_decompressor(input, piece, (size_t)got))
        ;

    (void)shutdown(input->file, SHUT_WR);
    return NULL;
}

/* Sets the unpacked size limit, and starts a decompressor if the magic bytes call for one. */
static gboolean set_up_decompression(ImportInput *input, const char head[MAGIC_MAX],
                                     gboolean trusted, GError **error)
{
    const char *const *argv = find_decompressor(head, MAGIC_MAX);
    int ends[2];
    input->limit = trusted ? G_MAXUINT64 : ALWAYS_ALLOWED + input->size * IMPORT_RATIO_MAX;
    if (!argv)
        return TRUE;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create a pipe");
    g_auto(Descriptor) output = ends[1];
    input->pipe = ends[0];
    (void)fcntl(input->pipe, F_SETPIPE_SZ, PIPE_SIZE);

    if (!input->source)
        return subprocess_start(&input->child, argv, input->file, output, error);

    input->file = import_spawn_with_stdin_socket(&input->child, argv, output, error);
    if (input->file < 0)
        return FALSE;
    input->feeder = g_thread_new("input", feed_decompressor, input);
    return TRUE;
}

ImportInput *import_input_open(int file, gboolean trusted, GError **error)
{
    char head[MAGIC_MAX] = "";
    struct stat status;
    g_autoptr(ImportInput) input = g_new(ImportInput, 1);
    *input = (ImportInput){.file = file, .pipe = -1};

    if (fstat(file, &status) != 0 || io_pread_up_to(file, head, sizeof head, 0) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "cannot read the source image or archive");
    input->size = (guint64)status.st_size;
    return set_up_decompression(input, head, trusted, error) ? g_steal_pointer(&input) : NULL;
}

ImportInput *import_input_open_file(ImportFile *file, gboolean trusted, GError **error)
{
    char head[MAGIC_MAX] = "";
    if (!import_file_read(file, 0, head, (size_t)MIN(sizeof head, file->size), error))
        return NULL;

    g_autoptr(ImportInput) input = g_new(ImportInput, 1);
    *input = (ImportInput){
        .file = -1, .pipe = -1, .size = file->size, .source = import_file_ref(file)};
    return set_up_decompression(input, head, trusted, error) ? g_steal_pointer(&input) : NULL;
}

void import_input_close(ImportInput *input)
{
    if (!input)
        return;

    subprocess_clear(&input->child);
    g_clear_pointer(&input->feeder, g_thread_join);
    g_clear_error(&input->failure);
    import_file_unref(input->source);
    io_close(&input->pipe);
    io_close(&input->file);
    g_free(input);
}

void import_input_allow_trailing_bytes(ImportInput *input, const Job *job)
{
    input->allows_trailer = TRUE;
    input->job = job;
}

/* Returns whether gzip only complained of a trailer. It prints this message after verifying the
 * checksum. A large unread remainder would be another gzip member with a damaged header. */
static gboolean tolerate_gzip_trailing_garbage(const ImportInput *input, const char *messages)
{
    const guint64 consumed =
        input->source ? input->fed : (guint64)lseek(input->file, 0, SEEK_CUR);
    if (!input->allows_trailer ||
        !g_str_equal(messages, "gzip: stdin: decompression OK, trailing garbage ignored") ||
        consumed + TRAILER_MAX < input->size)
        return FALSE;
    job_warn(input->job, "the bytes after the packed data are left out; an OpenWrt image has "
                         "its signature there");
    return TRUE;
}

/* The feeder's read error takes precedence, since the child sees it only as truncated input. */
static gboolean finish_decompressor(ImportInput *input, GError **error)
{
    g_autofree char *messages = NULL;
    const gboolean ok = subprocess_finish(&input->child, &messages);
    g_clear_pointer(&input->feeder, g_thread_join);
    if (input->failure)
        return wire_pass(error, &input->failure);

    if (ok || tolerate_gzip_trailing_garbage(input, messages))
        return TRUE;

    const char *name = strstr(messages, "stdin"); /* drop the "stdin: " prefix */
    const char *reason = name ? strstr(name, ": ") : NULL;
    return wire_fail(error, WIRE_ERROR_PARSE, "the data is damaged or cut short: %s",
                     reason ? reason + 2 : messages);
}

gssize import_input_read(ImportInput *input, void *data, size_t length, GError **error)
{
    if (input->source && input->pipe < 0)
        return read_from_source_file(input, data, length, error);

    gssize got = io_read_up_to(input->pipe >= 0 ? input->pipe : input->file, data, length);
    if (got < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_STORAGE,
                                        "cannot read the source image or archive");

    input->given += (guint64)got;
    if (input->given > input->limit) {
        wire_error_set_field(error, WIRE_ERROR_LIMIT, "trust",
                             "the file unpacks to more than %d times its size. If that is "
                             "expected, use --trust",
                             IMPORT_RATIO_MAX);
        return -1;
    }

    if ((size_t)got != length && input->child.pid && !finish_decompressor(input, error))
        return -1;
    return got;
}

/* The child shares the open file description, and thus the offset. */
double import_input_percent_read(const ImportInput *input)
{
    const double done =
        input->source ? (double)input->at : (double)lseek(input->file, 0, SEEK_CUR);
    return 100.0 * done / (double)MAX(input->size, 1);
}
