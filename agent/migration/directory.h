/* migration/directory - a migration's files on both nodes: its sockets, and the marker of its
 * withdrawal.
 *
 * The sockets' directory is /run/libvirt/gantry/ID, where ID is twelve random hexadecimal
 * digits chosen by the source. Paths are the same on both nodes, because libvirt's migration
 * over Unix sockets takes one path for both ends: QEMU listens there on the target, and a relay
 * on the source.
 *
 * The directory is below /run/libvirt, and VM sockets are named like libvirt's own for
 * tunnelled migration, because libvirt's AppArmor profile lets QEMU use those. root owns the
 * directory. Only its subdirectory "qemu", with the VM sockets, belongs to QEMU's user on the
 * target. A guest that escapes from QEMU runs as that user, so root creates nothing there, and
 * connects only to sockets that this user owns. The target's task listens on "control"; other
 * connections are admitted only while that socket exists. */
#pragma once

#include "agent/peer/purpose.h"

#include <glib.h>
#include <sys/types.h>

#define MIGRATION_DIRECTORY      "/run/libvirt/gantry"
#define MIGRATION_CONTROL_SOCKET "control"

/* Returns the path (g_free) of `name` in the migration's directory, or of the directory if name
 * is NULL. id and name must be valid. */
char *migration_dir_path(const char *id, const char *name);
/* Returns a socket name like "memory.tunnelmigrate.dest.GUEST", or just `kind` if too long. */
char *migration_format_socket_name(const char *kind, const char *guest);

/* Creates the migration's socket directory. uid and gid own its subdirectory "qemu": pass
 * QEMU's user on the node where QEMU listens, and 0 where root listens. */
gboolean migration_dir_create(const char *id, uid_t uid, gid_t gid, GError **error);
/* Connects to a socket in the directory. Returns -1 on error. */
int migration_dir_connect_socket(const char *id, const char *name, GError **error);
/* Takes a shared lock on the directory for a libvirt client, to be kept until libvirt has
 * answered. Returns a descriptor to close, or -1 if the incoming migration does not exist or
 * admits no more connections. */
int migration_dir_lock_shared(const char *id);
/* Stops admitting connections. Returns TRUE if no connection holds the lock, or the directory
 * does not exist. */
gboolean migration_dir_unlink_socket(const char *id);
/* Removes the directory and its contents. A missing directory is not an error. */
void migration_dir_remove(const char *id);

/* Write and test the marker of a migration that ended with the guest staying on this node.
 *
 * A disconnected target may have a complete copy, and ask later who owns the guest. By then,
 * the guest's absence on the source proves nothing: it may have been deleted, or migrated to a
 * third node. So the source keeps an empty file STATE/withdrawn/ID for a year. state is the
 * agent's directory, and id must be valid. Both functions block. */
gboolean migration_mark_aborted(const char *state, const char *id, GError **error);
gboolean migration_is_marked_aborted(const char *state, const char *id);
