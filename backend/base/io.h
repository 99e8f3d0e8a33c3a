/* base/io - whole reads and writes on descriptors, for every program of Gantry.
 *
 * All of them block, go on after a signal, and wait for a non-blocking descriptor to be ready;
 * the timeout of a blocking socket ends them with EAGAIN. So a main loop uses them only on
 * what can't hang. They fail with errno set and no GError, since only the caller can say what
 * the descriptor is. To remove a directory, see tree_remove() in backend/storage/tree/tree.h.
 */
#pragma once

#include <glib.h>
#include <sys/types.h>

gboolean io_write_all(int descriptor, const void *data, size_t length);
gboolean io_write_all_at(int descriptor, const void *data, size_t length, off_t offset);
gboolean io_write_text(int descriptor, const char *text);
/* To a socket, without SIGPIPE. */
gboolean io_send_all(int socket, const void *data, size_t length);
/* The same for a text and a newline. Frees the text, which is json_dumps()'s. */
gboolean io_send_line(int socket, char *text);

/* Exactly so many bytes; EIO when the data ends before. */
gboolean io_read_all(int descriptor, void *data, size_t length);
/* How many bytes were read, fewer than length only at the end of the data; or -1. */
ssize_t io_read_up_to(int descriptor, void *data, size_t length);
ssize_t io_read_up_to_at(int descriptor, void *data, size_t length, off_t offset);
/* All that is left, or NULL; EFBIG when that is more than max bytes. */
GString *io_read_rest(int descriptor, size_t max);
/* A line without its newline, and not a byte of what follows it. NULL with EIO when the data
 * ends before, with EFBIG when the line is longer than max bytes. */
char *io_read_line(int descriptor, size_t max);

/* A whole regular file, as io_read_rest(). EINVAL for a FIFO or a device, ELOOP for a symbolic
 * link. */
GString *io_read_file(int directory, const char *name, size_t max);
/* Readers find the old file or the new one, which is written as "NAME.new" first: one writer
 * at a time. durable: the same holds after a power failure. */
gboolean io_replace_file(int directory, const char *name, const void *data, size_t length,
                         mode_t mode, gboolean durable);
/* fsync() of a file, or of the names in a directory. */
gboolean io_sync_path(const char *path);
/* A file in memory that holds the text, to be read from its start; or -1. */
int io_memory_file(const char *name, const char *text);
