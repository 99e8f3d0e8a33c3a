#include "backend/base/io.h"

#include "backend/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Pseudo offsets that select non-positional I/O on a stream or a socket. */
enum { STREAM = -1, SOCKET = -2 };

void io_close(int *descriptor)
{
    int cause = errno;
    if (*descriptor >= 0)
        (void)close(g_steal_fd(descriptor));
    errno = cause;
}

/* Returns whether a failed read or write may be retried; waits until a non-blocking descriptor
 * is ready. */
static gboolean wait_if_retryable(int descriptor, short event)
{
    if (errno != EAGAIN)
        return errno == EINTR;
    struct pollfd ready = {.fd = descriptor, .events = event};
    return (fcntl(descriptor, F_GETFL) & O_NONBLOCK) &&
           (poll(&ready, 1, -1) >= 0 || errno == EINTR);
}

static gboolean write_fully(int descriptor, const char *data, size_t length, off_t offset)
{
    for (size_t done = 0; done < length;) {
        const char *rest = data + done;
        size_t left = length - done;
        ssize_t moved;
        if (offset == SOCKET)
            moved = send(descriptor, rest, left, MSG_NOSIGNAL);
        else if (offset == STREAM)
            moved = write(descriptor, rest, left);
        else
            moved = pwrite(descriptor, rest, left, offset + (off_t)done);

        if (moved == 0)
            errno = EIO;
        if (moved > 0)
            done += (size_t)moved;
        else if (!wait_if_retryable(descriptor, POLLOUT))
            return FALSE;
    }
    return TRUE;
}

static ssize_t read_fully(int descriptor, char *data, size_t length, off_t offset)
{
    size_t done = 0;
    while (done < length) {
        ssize_t moved = offset == STREAM ? read(descriptor, data + done, length - done)
                                         : pread(descriptor, data + done, length - done,
                                                 offset + (off_t)done);

        if (moved == 0)
            break;
        if (moved > 0)
            done += (size_t)moved;
        else if (!wait_if_retryable(descriptor, POLLIN))
            return -1;
    }
    return (ssize_t)done;
}

gboolean io_write_all(int descriptor, const void *data, size_t length)
{
    return write_fully(descriptor, data, length, STREAM);
}

gboolean io_write_all_at(int descriptor, const void *data, size_t length, off_t offset)
{
    errno = EINVAL;
    return offset >= 0 && write_fully(descriptor, data, length, offset);
}

gboolean io_write_text(int descriptor, const char *text)
{
    return write_fully(descriptor, text, strlen(text), STREAM);
}

gboolean io_send_all(int socket, const void *data, size_t length)
{
    return write_fully(socket, data, length, SOCKET);
}

gboolean io_send_line(int socket, char *text)
{
    size_t length = strlen(text);
    text[length] = '\n';
    gboolean ok = write_fully(socket, text, length + 1, SOCKET);
    free(text);
    return ok;
}

gboolean io_read_all(int descriptor, void *data, size_t length)
{
    ssize_t got = read_fully(descriptor, data, length, STREAM);
    if (got >= 0 && (size_t)got < length)
        errno = EIO;
    return got == (ssize_t)length;
}

ssize_t io_read_up_to(int descriptor, void *data, size_t length)
{
    return read_fully(descriptor, data, length, STREAM);
}

ssize_t io_pread_up_to(int descriptor, void *data, size_t length, off_t offset)
{
    errno = EINVAL;
    return offset < 0 ? -1 : read_fully(descriptor, data, length, offset);
}

GString *io_read_to_end(int descriptor, size_t max)
{
    char piece[16384];
    g_autoptr(GString) text = g_string_new(NULL);
    for (ssize_t got; (got = read_fully(descriptor, piece, sizeof piece, STREAM)) >= 0;) {
        if ((size_t)got > max - text->len) {
            errno = EFBIG;
            break;
        }

        g_string_append_len(text, piece, got);
        if ((size_t)got < sizeof piece)
            return g_steal_pointer(&text);
    }
    return NULL;
}

char *io_read_line(int descriptor, size_t max)
{
    char piece[16384];
    g_autoptr(GString) line = g_string_new(NULL);
    for (;;) {
        /* Peek at a socket to find the line's end; read other descriptors byte by byte. */
        const ssize_t ready = recv(descriptor, piece, sizeof piece, MSG_PEEK | MSG_DONTWAIT);
        const char *newline = ready > 0 ? memchr(piece, '\n', (size_t)ready) : NULL;
        const size_t length = (size_t)(newline ? newline + 1 - piece : MAX(ready, 1));
        if (!io_read_all(descriptor, piece, length))
            return NULL;

        const gboolean complete = piece[length - 1] == '\n';
        if (g_string_append_len(line, piece, (gssize)length - complete)->len > max) {
            errno = EFBIG;
            return NULL;
        }
        if (complete)
            return g_strdup(line->str);
    }
}

GString *io_read_file(int directory, const char *name, size_t max)
{
    struct stat status;
    GString *text = NULL;
    int file =
        openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY);
    if (file < 0)
        return NULL;

    if (fstat(file, &status) == 0 && S_ISREG(status.st_mode))
        text = io_read_to_end(file, max);
    else
        errno = EINVAL;
    io_close(&file);
    return text;
}

/* Returns FALSE, and preserves errno. */
static gboolean discard_draft(int directory, const char *draft)
{
    const int cause = errno;
    (void)unlinkat(directory, draft, 0);
    errno = cause;
    return FALSE;
}

/* Fills the open file `draft`, and renames it. A draft that fails is removed. */
static gboolean commit_draft(int file, int directory, const char *draft, const char *name,
                             const void *data, size_t length, gboolean durable)
{
    if (!io_write_all(file, data, length))
        return discard_draft(directory, draft);
    if (durable && fsync(file) < 0)
        return discard_draft(directory, draft);
    if (renameat(directory, draft, directory, name) < 0)
        return discard_draft(directory, draft);
    return TRUE;
}

gboolean io_replace_file(int directory, const char *name, const void *data, size_t length,
                         mode_t mode, gboolean durable)
{
    g_autofree char *draft = g_strconcat(name, ".new", NULL);
    g_auto(Descriptor) file =
        openat(directory, draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
    if (file < 0)
        return FALSE;

    if (!commit_draft(file, directory, draft, name, data, length, durable))
        return FALSE;
    return !durable || fsync(directory) == 0;
}

static gboolean fail_to_write(const char *path, GError **error)
{
    const int cause = errno;
    g_autofree char *shown = g_filename_display_name(path);

    g_set_error(error, G_FILE_ERROR, g_file_error_from_errno(cause), "cannot write %s: %s",
                shown, g_strerror(cause));
    errno = cause;
    return FALSE;
}

gboolean io_replace_path(const char *path, const char *data, gssize length, mode_t mode,
                         GError **error)
{
    g_return_val_if_fail(path && (data || length == 0), FALSE);

    g_autofree char *draft = g_strconcat(path, ".XXXXXX", NULL);
    g_auto(Descriptor) file = g_mkstemp_full(draft, O_WRONLY | O_CLOEXEC, (int)mode);
    if (file < 0)
        return fail_to_write(path, error);

    const size_t size = length < 0 ? strlen(data) : (size_t)length;
    if (!commit_draft(file, AT_FDCWD, draft, path, data, size, TRUE))
        return fail_to_write(path, error);

    /* The file is replaced by now, and not every file system can sync a directory. */
    g_autofree char *directory = g_path_get_dirname(path);
    (void)io_sync_path(directory);
    return TRUE;
}

gboolean io_create_path(const char *path, const void *data, size_t length, mode_t mode,
                        GError **error)
{
    if (unlink(path) < 0 && errno != ENOENT)
        return fail_to_write(path, error);

    g_auto(Descriptor) file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file < 0)
        return fail_to_write(path, error);
    if (!io_write_all(file, data, length))
        return fail_to_write(path, error);
    if (fsync(file) < 0)
        return fail_to_write(path, error);

    g_autofree char *directory = g_path_get_dirname(path);
    (void)io_sync_path(directory);
    return TRUE;
}

gboolean io_replace_own_path(const char *path, const void *data, size_t length, mode_t mode,
                             GError **error)
{
    g_autofree char *draft = g_strconcat(path, IO_DRAFT_SUFFIX, NULL);
    if (!io_create_path(draft, data, length, mode, error))
        return discard_draft(AT_FDCWD, draft);
    if (rename(draft, path) < 0) {
        (void)discard_draft(AT_FDCWD, draft);
        return fail_to_write(path, error);
    }

    g_autofree char *directory = g_path_get_dirname(path);
    (void)io_sync_path(directory);
    return TRUE;
}

gboolean io_write_path(const char *path, const char *data, gssize length, mode_t mode,
                       GError **error)
{
    g_return_val_if_fail(path && (data || length == 0), FALSE);

    g_auto(Descriptor) file =
        open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
    if (file < 0 && errno == ELOOP)
        return io_replace_path(path, data, length, mode, error);
    if (file < 0)
        return fail_to_write(path, error);

    const size_t size = length < 0 ? strlen(data) : (size_t)length;
    if (!io_write_all(file, data, size))
        return fail_to_write(path, error);
    if (close(g_steal_fd(&file)) < 0)
        return fail_to_write(path, error);
    return TRUE;
}

gboolean io_sync_path(const char *path)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    gboolean ok = file >= 0 && fsync(file) == 0;
    io_close(&file);
    return ok;
}

int io_create_memfd(const char *name, const char *text)
{
    int file = memfd_create(name, MFD_CLOEXEC);
    if (file < 0 || write_fully(file, text, strlen(text), 0))
        return file;
    io_close(&file);
    return -1;
}

gboolean io_find_data_extent(int file, guint64 size, guint64 *begin, guint64 *end)
{
    const off_t data = lseek(file, (off_t)*begin, SEEK_DATA);
    /* ENXIO can also mean that the file has shrunk; then let the caller's read fail. */
    if (data >= 0)
        *begin = MIN((guint64)data, size);
    else if (errno == ENXIO && lseek(file, 0, SEEK_END) >= (off_t)size)
        *begin = size;

    const off_t hole = data < 0 ? -1 : lseek(file, data, SEEK_HOLE);
    *end = hole < 0 ? size : MIN((guint64)hole, size);
    return *begin < size;
}

char *io_read_text(const char *format, ...)
{
    g_autofree char *path = TEXT_FROM_ARGUMENTS(format);
    char *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) ? text : NULL;
}
