/* filesystem/mount_users - who needs a volume's mount on this node. For the mount point
 * DIRECTORY/NAME, the state files begin with STATE = DIRECTORY/.NAME:
 *
 *   STATE.lock       is locked while the mount or these files change
 *   STATE.users      has a shared lock of each process that uses the mount
 *   STATE.starting   has the monotonic time until which a starting guest needs the mount, and
 *                    the session of that start
 *
 * The kernel releases a killed process's locks. All functions block, and are thread-safe. */
#pragma once

#include <glib.h>

typedef struct {
    char *state;
    int lock; /* -1, with errno set, if it could not be locked */
} MountLock;

/* flags: 0 or LOCK_NB. */
MountLock mount_lock(const char *path, int flags);
void mount_unlock(MountLock *volume);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MountLock, mount_unlock)

/* Makes this process a user of the mount. Returns the descriptor of its shared lock, or -1 with
 * errno set. Close it if the mount fails, or else give it to mount_users_keep(). */
int mount_users_join(const MountLock *volume);
void mount_users_keep(const char *path, int descriptor);
/* Does nothing if this process is no user. */
void mount_users_leave(const char *path);
gboolean mount_users_has_joined(const char *path);
/* Returns the paths of all mounts that this process uses. */
GStrv mount_users_list_joined(void);

/* See filesystem_set_guest_starting(). */
void mount_users_set_starting(const MountLock *volume, gboolean starting);
/* Whether any process or starting guest needs the mount. */
gboolean mount_users_exist(const MountLock *volume);
