#include "backend/base/socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>

static int open_socket(const char *path, int type, struct sockaddr_un *address, socklen_t *size)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    *size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    errno = ENAMETOOLONG;
    if (g_strlcpy(address->sun_path, path, sizeof address->sun_path) >=
        sizeof address->sun_path)
        return -1;
    if (*path == '@')
        address->sun_path[0] = '\0';

    return socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
}

int socket_connect(const char *path, int type, guint seconds)
{
    struct sockaddr_un address;
    socklen_t size;
    g_auto(Descriptor) made = open_socket(path, type, &address, &size);
    if (made >= 0 && seconds)
        socket_set_timeout(made, seconds);
    return made >= 0 && connect(made, (struct sockaddr *)&address, size) == 0
               ? g_steal_fd(&made)
               : -1;
}

int socket_listen(const char *path, int type, int backlog)
{
    struct sockaddr_un address;
    socklen_t size;
    g_auto(Descriptor) made = open_socket(path, type, &address, &size);
    /* Set the mode before bind(): Linux gives the socket file that mode. Changing the umask
     * instead would affect other threads. */
    if (made < 0 || fchmod(made, 0600) < 0 ||
        bind(made, (struct sockaddr *)&address, size) < 0 || listen(made, backlog) < 0)
        return -1;
    return g_steal_fd(&made);
}

void socket_set_timeout(int socket, guint seconds)
{
    const struct timeval timeout = {.tv_sec = seconds};
    (void)setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

void socket_enlarge_send_buffer(int socket)
{
    const int bytes = 1 << 20;
    (void)setsockopt(socket, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes);
}

gboolean socket_send_files(int socket, const void *data, gsize size, const int *files,
                           guint count)
{
    char padding[CMSG_SPACE(sizeof(int) * SOCKET_FILES_MAX)] = {0};
    struct iovec piece = {(void *)(gintptr)data, size};
    struct msghdr message = {.msg_iov = &piece, .msg_iovlen = 1};

    if (count > 0) {
        message.msg_control = padding;
        message.msg_controllen = CMSG_SPACE(sizeof(int) * count);
        struct cmsghdr *head = CMSG_FIRSTHDR(&message);
        *head = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int) * count),
                                 .cmsg_level = SOL_SOCKET,
                                 .cmsg_type = SCM_RIGHTS};
        memcpy(CMSG_DATA(head), files, sizeof(int) * count);
    }

    return sendmsg(socket, &message, MSG_NOSIGNAL) == (ssize_t)size;
}

gsize socket_receive_files(int socket, void *data, gsize size, int *files, guint *count)
{
    char padding[CMSG_SPACE(sizeof(int) * SOCKET_FILES_MAX)];
    struct iovec piece = {data, size};
    struct msghdr message = {.msg_iov = &piece,
                             .msg_iovlen = 1,
                             .msg_control = padding,
                             .msg_controllen = CMSG_LEN(sizeof(int) * SOCKET_FILES_MAX)};

    ssize_t got = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *head = got > 0 ? CMSG_FIRSTHDR(&message) : NULL;
    *count = 0;
    if (head && head->cmsg_type == SCM_RIGHTS) {
        *count = (guint)((head->cmsg_len - CMSG_LEN(0)) / sizeof(int));
        memcpy(files, CMSG_DATA(head), sizeof(int) * *count);
    }
    return got > 0 ? (gsize)got : 0;
}

static gboolean bind_port(int socket, sa_family_t family, int number)
{
    const in_port_t port = htons((in_port_t)number);
    const struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = port};
    const struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_port = port};

    if (family == AF_INET6)
        return bind(socket, (const struct sockaddr *)&six, sizeof six) == 0;
    return bind(socket, (const struct sockaddr *)&four, sizeof four) == 0;
}

gboolean socket_bind_port_in_range(int socket, sa_family_t family, int first, int last)
{
    const int on = 1;
    if (setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0)
        return FALSE;

    const int count = last - first + 1, start = g_random_int_range(0, count);
    for (int i = 0; i < count; i++)
        if (bind_port(socket, family, first + (start + i) % count))
            return TRUE;
    return FALSE;
}
