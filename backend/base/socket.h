/* base/socket - Unix sockets, and the source port of a TCP socket.
 *
 * type is SOCK_STREAM or SOCK_SEQPACKET, optionally with SOCK_NONBLOCK. A path that begins with
 * '@' is in the abstract namespace. The functions return a close-on-exec descriptor, or -1 with
 * errno, which is ENAMETOOLONG for a path that does not fit. */
#pragma once

#include "backend/base/io.h"

#include <sys/socket.h>

/* After `seconds` (0: never), connecting and each later read or write fail with EAGAIN. */
int socket_connect(const char *path, int type, guint seconds);
/* The path must not exist. It gets the mode 0600, less the umask. */
int socket_listen(const char *path, int type, int backlog);
void socket_set_timeout(int socket, guint seconds);
/* Makes room for a write of 1 MiB, which would otherwise sleep and wake several times. Has no
 * effect without CAP_NET_ADMIN. */
void socket_enlarge_send_buffer(int socket);

#define SOCKET_FILES_MAX 5

/* Sends data, which must not be empty, with copies of up to SOCKET_FILES_MAX descriptors. */
gboolean socket_send_files(int socket, const void *data, gsize size, const int *files,
                           guint count);
/* Returns the number of bytes received; 0 on EOF or error. files has room for SOCKET_FILES_MAX,
 * of which the caller then owns *count. */
gsize socket_receive_files(int socket, void *data, gsize size, int *files, guint *count);

/* Binds to a random port in the range, which other connections may share. Sets errno. */
gboolean socket_bind_port_in_range(int socket, sa_family_t family, int first, int last);
