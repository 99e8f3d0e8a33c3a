/* migration/place - where the sockets of a move lie, on both of its nodes.
 *
 * /run/libvirt/gantry/ID holds them, ID being twelve hexadecimal digits that the source
 * has drawn. A path is the same on both nodes, because libvirt's migration over Unix
 * sockets names one path for both ends; on the target QEMU listens there, on the source a
 * relay does.
 *
 * The directory is below /run/libvirt and the sockets of VMs are named as libvirt's own for
 * tunnelled migration, since libvirt's AppArmor profile lets QEMU use those. It is root's; only
 * "qemu" in it, where the sockets of VMs are, belongs on the target to the user that QEMU runs
 * as. A guest that has broken out of QEMU is that user: root makes nothing there, and connects
 * to nothing there that is not that user's own. "control" is the target's door: its task
 * listens there, and while it is there others are let in.
 */
#pragma once

#include "agent/peer/purpose.h"

#include <glib.h>
#include <sys/types.h>

#define MOVE_DIRECTORY "/run/libvirt/gantry"
#define MOVE_DOOR      "control"

/* Paths; caller frees. id and name (NULL: the directory) must be valid. */
char *move_place_path(const char *id, const char *name);
/* "memory.tunnelmigrate.dest.GUEST", or just the kind where that is too long. */
char *move_place_socket(const char *kind, const char *guest);

/* uid and gid own "qemu" in it: QEMU's where it listens, 0 where root does. */
gboolean move_place_make(const char *id, uid_t uid, gid_t gid, GError **error);
/* Lets QEMU, by its group, make its sockets in the place itself, where a source of the preview
 * has them. The directory becomes sticky, so what is root's there stays root's. */
gboolean move_place_share(const char *id, gid_t gid, GError **error);
/* A connection to a socket there, or -1. */
int move_place_connect(const char *id, const char *name, GError **error);
/* Whoever is let in to libvirt holds the place until libvirt has answered: a descriptor to be
 * closed; -1 when the incoming migration is not there (any more), or has shut the door. */
int move_place_hold(const char *id);
/* Shuts the door: nobody is let in any more. TRUE when nobody holds it (any more), as when it
 * is not there. */
gboolean move_place_shut(const char *id);
/* With what is left in it. No error when it is not there. */
void move_place_remove(const char *id);
