#include "backend/base/io.h"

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

/* Special values for the offset argument. */
enum { STREAM = -1, SOCKET = -2 };

static void close_keeping_errno(int descriptor)
{
    int cause = errno;
    if (descriptor >= 0)
        (void)close(descriptor);
    errno = cause;
}

/* Returns whether a failed read or write may be retried; waits until a non-blocking descriptor
 * is ready. */
static gboolean may_retry(int descriptor, short event)
{
    if (errno != EAGAIN)
        return errno == EINTR;
    struct pollfd ready = {.fd = descriptor, .events = event};
    return (fcntl(descriptor, F_GETFL) & O_NONBLOCK) &&
           (poll(&ready, 1, -1) >= 0 || errno == EINTR);
}

static gboolean put(int descriptor, const char *data, size_t length, off_t offset)
{
    for (size_t done = 0; done < length;) {
        const char *rest = data + done;
        size_t left = length - done;
        ssize_t moved = offset == SOCKET ? send(descriptor, rest, left, MSG_NOSIGNAL)
                        : offset == STREAM
                            ? write(descriptor, rest, left)
                            : pwrite(descriptor, rest, left, offset + (off_t)done);
        if (moved == 0)
            errno = EIO;
        if (moved > 0)
            done += (size_t)moved;
        else if (!may_retry(descriptor, POLLOUT))
            return FALSE;
    }
    return TRUE;
}

static ssize_t get(int descriptor, char *data, size_t length, off_t offset)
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
        else if (!may_retry(descriptor, POLLIN))
            return -1;
    }
    return (ssize_t)done;
}

gboolean io_write_all(int descriptor, const void *data, size_t length)
{
    return put(descriptor, data, length, STREAM);
}

gboolean io_write_all_at(int descriptor, const void *data, size_t length, off_t offset)
{
    errno = EINVAL;
    return offset >= 0 && put(descriptor, data, length, offset);
}

gboolean io_write_text(int descriptor, const char *text)
{
    return put(descriptor, text, strlen(text), STREAM);
}

gboolean io_send_all(int socket, const void *data, size_t length)
{
    return put(socket, data, length, SOCKET);
}

gboolean io_send_line(int socket, char *text)
{
    size_t length = strlen(text);
    text[length] = '\n';
    gboolean good = put(socket, text, length + 1, SOCKET);
    free(text);
    return good;
}

gboolean io_read_all(int descriptor, void *data, size_t length)
{
    ssize_t got = get(descriptor, data, length, STREAM);
    if (got >= 0 && (size_t)got < length)
        errno = EIO;
    return got == (ssize_t)length;
}

ssize_t io_read_up_to(int descriptor, void *data, size_t length)
{
    return get(descriptor, data, length, STREAM);
}

ssize_t io_read_up_to_at(int descriptor, void *data, size_t length, off_t offset)
{
    errno = EINVAL;
    return offset < 0 ? -1 : get(descriptor, data, length, offset);
}

GString *io_read_rest(int descriptor, size_t max)
{
    char piece[16384];
    g_autoptr(GString) text = g_string_new(NULL);
    for (ssize_t got; (got = get(descriptor, piece, sizeof piece, STREAM)) >= 0;) {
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
    g_autoptr(GString) line = g_string_new(NULL);
    for (char byte = 0; io_read_all(descriptor, &byte, 1); g_string_append_c(line, byte)) {
        if (byte == '\n')
            return g_strdup(line->str);
        if (line->len == max) {
            errno = EFBIG;
            break;
        }
    }
    return NULL;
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
        text = io_read_rest(file, max);
    else
        errno = EINVAL;
    close_keeping_errno(file);
    return text;
}

gboolean io_replace_file(int directory, const char *name, const void *data, size_t length,
                         mode_t mode, gboolean durable)
{
    g_autofree char *draft = g_strconcat(name, ".new", NULL);
    int file =
        openat(directory, draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, mode);
    gboolean good = file >= 0 && io_write_all(file, data, length) &&
                    (!durable || fsync(file) == 0) &&
                    renameat(directory, draft, directory, name) == 0;
    int cause = errno;
    if (!good && file >= 0)
        (void)unlinkat(directory, draft, 0);
    errno = cause;
    close_keeping_errno(file);
    return good && (!durable || fsync(directory) == 0);
}

gboolean io_sync_path(const char *path)
{
    int file = open(path, O_RDONLY | O_CLOEXEC);
    gboolean good = file >= 0 && fsync(file) == 0;
    close_keeping_errno(file);
    return good;
}

int io_memory_file(const char *name, const char *text)
{
    int file = memfd_create(name, MFD_CLOEXEC);
    if (file < 0 || put(file, text, strlen(text), 0))
        return file;
    close_keeping_errno(file);
    return -1;
}
