#include "agent/rpc/listener.h"

#include "backend/base/error.h"
#include "backend/base/socket.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BACKLOG = 128 };

struct Listener {
    char *path;
    Acceptor *acceptor;
    dev_t device;
    ino_t inode;
};

static gboolean socket_is_in_use(const char *path)
{
    g_auto(Descriptor) probe = socket_connect(path, SOCK_STREAM | SOCK_NONBLOCK, 0);
    return probe >= 0 || errno == EAGAIN;
}

Listener *listener_new(const char *path, const char *group, AcceptorCallback opened,
                       gpointer user, GError **error)
{
    const struct group *found = getgrnam(group);
    if (!found)
        return wire_fail_null(error, WIRE_ERROR_CONFIG,
                              "the group %s, which may open the socket, does not exist: "
                              "groupadd --system %s",
                              group, group);
    if (socket_is_in_use(path))
        return wire_fail_null(error, WIRE_ERROR_BUSY,
                              "another gantryd is already listening on %s", path);

    g_autofree char *temporary = g_strdup_printf("%s.%d", path, (int)getpid());
    struct stat made;
    (void)unlink(temporary);
    g_auto(Descriptor) descriptor =
        socket_listen(temporary, SOCK_STREAM | SOCK_NONBLOCK, BACKLOG);
    if (descriptor < 0 || chown(temporary, (uid_t)-1, found->gr_gid) < 0 ||
        chmod(temporary, 0660) < 0 || lstat(temporary, &made) < 0 ||
        rename(temporary, path) < 0) {
        wire_error_set_errno(error,
                             errno == ENAMETOOLONG ? WIRE_ERROR_CONFIG : WIRE_ERROR_FAILED,
                             "cannot create the socket %s", path);
        (void)unlink(temporary);
        return NULL;
    }

    Listener *listener = g_new(Listener, 1);
    *listener = (Listener){.path = g_strdup(path), .device = made.st_dev, .inode = made.st_ino};
    listener->acceptor = socket_acceptor_new(g_steal_fd(&descriptor), path, opened, user);
    return listener;
}

void listener_free(Listener *listener)
{
    if (!listener)
        return;

    struct stat present;
    socket_acceptor_free(listener->acceptor);
    if (lstat(listener->path, &present) == 0 && present.st_ino == listener->inode &&
        present.st_dev == listener->device)
        (void)unlink(listener->path);

    g_free(listener->path);
    g_free(listener);
}
