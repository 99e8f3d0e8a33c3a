#include "agent/ha/keeper/private.h"

#include "backend/base/subprocess.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SYSTEMS_MAX = 64, GFS2_SUPER_MAGIC = 0x01161970 };

/* Whether other nodes may also write to this file system. FUSE covers GlusterFS and similar. */
static gboolean is_shared_filesystem(int directory)
{
    static const guint32 kinds[] = {NFS_SUPER_MAGIC,  CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC,
                                    CEPH_SUPER_MAGIC, FUSE_SUPER_MAGIC, OCFS2_SUPER_MAGIC,
                                    GFS2_SUPER_MAGIC};

    struct statfs system;
    if (fstatfs(directory, &system) < 0)
        return TRUE;

    for (guint i = 0; i < G_N_ELEMENTS(kinds); i++)
        if ((guint32)system.f_type == kinds[i])
            return TRUE;
    return FALSE;
}

/* Opens one directory on each shared file system; returns the count. */
static guint open_shared_filesystems(const json_t *paths, int *directories)
{
    dev_t devices[SYSTEMS_MAX];
    guint count = 0;
    for (size_t i = 0; i < json_array_size(paths) && count < SYSTEMS_MAX; i++) {
        struct stat status;
        const char *path = json_string_value(json_array_get(paths, i));
        int directory = path ? open(path, O_RDONLY | O_DIRECTORY) : -1;
        if (directory < 0)
            continue;

        gboolean is_new = fstat(directory, &status) == 0;
        for (guint j = 0; is_new && j < count; j++)
            is_new = devices[j] != status.st_dev;
        if (is_new && is_shared_filesystem(directory)) {
            devices[count] = status.st_dev;
            directories[count++] = directory;
        } else {
            (void)close(directory);
        }
    }
    return count;
}

/* The child's loop: syncs for each byte received and replies with one byte. Retries because
 * syncfs() also reports an old error, once. */
G_GNUC_NORETURN static void run_syncfs_loop(const json_t *paths, int socket)
{
    int directories[SYSTEMS_MAX];
    char byte;
    (void)prctl(PR_SET_NAME, "gantry-flush");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);

    guint count = open_shared_filesystems(paths, directories);
    while (read(socket, &byte, 1) == 1) {
        for (guint i = 0; i < count; i++)
            while (syncfs(directories[i]) < 0)
                g_usleep(LEASE_HURRY);
        (void)!write(socket, &byte, 1);
    }
    _exit(0);
}

static void kill_syncfs_process(HaSyncfsProcess *flush)
{
    if (!flush->child)
        return;
    (void)kill(flush->child, SIGKILL);
    (void)close(flush->socket);
    flush->child = 0;
    flush->is_asked = FALSE;
}

static void spawn_child(HaSyncfsProcess *flush)
{
    int pair[2];
    while (waitpid(-1, NULL, WNOHANG) > 0)
        continue;

    if (json_array_size(flush->paths) == 0 ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return;

    pid_t child = subprocess_fork(pair[1]);
    if (child == 0)
        run_syncfs_loop(flush->paths, pair[1]);

    (void)close(pair[1]);
    if (child < 0)
        (void)close(pair[0]);
    flush->child = MAX(child, 0);
    flush->socket = pair[0];
}

void ha_syncfs_process_set_directories(HaSyncfsProcess *flush, json_t *paths)
{
    if (paths == flush->paths)
        return;
    kill_syncfs_process(flush);
    wire_json_unref_and_set(&flush->paths, json_incref(paths));
    spawn_child(flush);
}

gboolean ha_syncfs_start_or_poll(HaSyncfsProcess *flush)
{
    char byte = 0;
    if (json_array_size(flush->paths) == 0)
        return TRUE;

    if (!flush->child)
        spawn_child(flush);
    if (!flush->child)
        return FALSE;

    if (!flush->is_asked)
        (void)send(flush->socket, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    ssize_t size = recv(flush->socket, &byte, 1, MSG_DONTWAIT);
    flush->is_asked = size != 1;
    if (size == 0 || (size < 0 && errno != EAGAIN))
        kill_syncfs_process(flush);
    return size == 1;
}

void ha_syncfs_process_restart(HaSyncfsProcess *flush)
{
    kill_syncfs_process(flush);
    spawn_child(flush);
}
