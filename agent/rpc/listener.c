#include "agent/rpc/listener.h"

#include "backend/base/error.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { BACKLOG = 128 };

struct Listener {
    char *path;
    Door *door;
    dev_t device;
    ino_t inode;
};

static gboolean fill_address(struct sockaddr_un *address, const char *path, GError **error)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address->sun_path)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "socket: the path %s is longer than %zu bytes", path,
                         sizeof address->sun_path - 1);
    memcpy(address->sun_path, path, strlen(path) + 1);
    return TRUE;
}

static gboolean socket_is_in_use(const struct sockaddr_un *address)
{
    int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    gboolean answers =
        probe >= 0 && (connect(probe, (const struct sockaddr *)address, sizeof *address) == 0 ||
                       errno == EAGAIN);
    if (probe >= 0)
        close(probe);
    return answers;
}

static gboolean find_group(const char *name, gid_t *gid, GError **error)
{
    const struct group *found = getgrnam(name);
    if (!found)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "the group %s, which may open the socket, does not exist: "
                         "groupadd --system %s",
                         name, name);
    *gid = found->gr_gid;
    return TRUE;
}

static gboolean bind_in_place(Listener *listener, int descriptor, gid_t gid, GError **error)
{
    struct sockaddr_un address;
    g_autofree char *temporary = g_strdup_printf("%s.%d", listener->path, (int)getpid());
    struct stat made;
    if (!fill_address(&address, temporary, error))
        return FALSE;
    (void)unlink(temporary);
    mode_t mask = umask(0177);
    gboolean bound = bind(descriptor, (struct sockaddr *)&address, sizeof address) == 0;
    umask(mask);
    if (!bound || chown(temporary, (uid_t)-1, gid) < 0 || chmod(temporary, 0660) < 0 ||
        listen(descriptor, BACKLOG) < 0 || lstat(temporary, &made) < 0 ||
        rename(temporary, listener->path) < 0) {
        wire_error_set(error, WIRE_ERROR_FAILED, "cannot create the socket %s: %s",
                       listener->path, g_strerror(errno));
        (void)unlink(temporary);
        return FALSE;
    }
    listener->device = made.st_dev;
    listener->inode = made.st_ino;
    return TRUE;
}

Listener *listener_new(const char *path, const char *group, DoorOpened opened, gpointer user,
                       GError **error)
{
    struct sockaddr_un address;
    gid_t gid;
    if (!fill_address(&address, path, error) || !find_group(group, &gid, error))
        return NULL;
    if (socket_is_in_use(&address))
        return wire_fail_null(error, WIRE_ERROR_BUSY, "another agent answers on %s already",
                              path);
    int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (descriptor < 0)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "cannot create a socket: %s",
                              g_strerror(errno));
    Listener *listener = g_new0(Listener, 1);
    listener->path = g_strdup(path);
    if (!bind_in_place(listener, descriptor, gid, error)) {
        (void)close(descriptor);
        listener_free(listener);
        return NULL;
    }
    listener->door = door_new(descriptor, path, opened, user);
    return listener;
}

void listener_free(Listener *listener)
{
    if (!listener)
        return;
    struct stat present;
    door_free(listener->door);
    if (listener->inode && lstat(listener->path, &present) == 0 &&
        present.st_ino == listener->inode && present.st_dev == listener->device)
        (void)unlink(listener->path);
    g_free(listener->path);
    g_free(listener);
}
