#include "backend/base/socket.h"

#include <errno.h>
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
