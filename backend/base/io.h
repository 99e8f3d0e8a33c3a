/* base/io - complete reads and writes on file descriptors, for all Gantry programs.
 *
 * All functions block, retry on EINTR, and poll a non-blocking descriptor until it is ready; a
 * blocking socket's timeout makes them fail with EAGAIN. A main loop must therefore use them
 * only on descriptors that cannot hang. On failure they set errno, not a GError, since only the
 * caller can describe the descriptor. To remove a directory, see dir_tree_remove() in
 * backend/storage/tree/tree.h. */
#pragma once

#include <glib.h>
#include <sys/types.h>

/* Closes *descriptor unless it is negative, and sets it to -1. Preserves errno. */
void io_close(int *descriptor);
/* g_auto(Descriptor) file = open(...) is closed at scope exit, unless g_steal_fd() takes it. */
typedef int Descriptor;
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Descriptor, io_close)

gboolean io_write_all(int descriptor, const void *data, size_t length);
gboolean io_write_all_at(int descriptor, const void *data, size_t length, off_t offset);
gboolean io_write_text(int descriptor, const char *text);
/* Writes all data to a socket without raising SIGPIPE. */
gboolean io_send_all(int socket, const void *data, size_t length);
/* Like io_send_all(), for text plus a newline. Frees text, which must be from json_dumps(). */
gboolean io_send_line(int socket, char *text);

/* Reads exactly length bytes. Fails with EIO on early EOF. */
gboolean io_read_all(int descriptor, void *data, size_t length);
/* Returns the number of bytes read, which is less than length only at EOF, or -1. */
ssize_t io_read_up_to(int descriptor, void *data, size_t length);
ssize_t io_pread_up_to(int descriptor, void *data, size_t length, off_t offset);
/* Reads until EOF. Returns NULL on error, with EFBIG if there are more than max bytes. */
GString *io_read_to_end(int descriptor, size_t max);
/* Reads one line, consuming nothing after it, and returns it without the newline. Returns NULL
 * with EIO on early EOF, or with EFBIG if the line is longer than max bytes. */
char *io_read_line(int descriptor, size_t max);

/* Reads a whole regular file like io_read_to_end(). Fails with EINVAL for a FIFO or a device,
 * and ELOOP for a symbolic link. */
GString *io_read_file(int directory, const char *name, size_t max);
/* Replaces a file atomically by way of "NAME.new", so only one writer may run at a time. With
 * durable, the replacement is also atomic across a power failure. */
gboolean io_replace_file(int directory, const char *name, const void *data, size_t length,
                         mode_t mode, gboolean durable);
/* Like a durable io_replace_file(), for any number of writers, and with an error in the domain
 * G_FILE_ERROR. length is -1 for a string. */
gboolean io_replace_path(const char *path, const char *data, gssize length, mode_t mode,
                         GError **error);
/* Like io_replace_path(), but not atomic: for a file that a task's recovery removes by its
 * name. A kill leaves a part of the file, where io_replace_path() leaves a draft with a random
 * name. */
gboolean io_create_path(const char *path, const void *data, size_t length, mode_t mode,
                        GError **error);
/* Like io_replace_path(), for a single writer. A kill can leave a draft whose name is the path
 * and IO_DRAFT_SUFFIX, which the next call removes. */
#define IO_DRAFT_SUFFIX ".gantry-draft"
gboolean io_replace_own_path(const char *path, const void *data, size_t length, mode_t mode,
                             GError **error);
/* Like io_replace_path(), but in place and unsynced: for marks, scratch files and sysfs. */
gboolean io_write_path(const char *path, const char *data, gssize length, mode_t mode,
                       GError **error);
/* Calls fsync() on a file or directory. */
gboolean io_sync_path(const char *path);
/* Returns the descriptor of an in-memory file that holds text, at offset 0, or -1. */
int io_create_memfd(const char *name, const char *text);
/* Finds the next range of a file, from *begin on and within size, that is not a hole. Returns
 * FALSE if there is none. */
gboolean io_find_data_extent(int file, guint64 size, guint64 *begin, guint64 *end);
/* Returns the content (g_free) of a trusted file at a printf()-style path, or NULL. */
char *io_read_text(const char *format, ...) G_GNUC_PRINTF(1, 2);
