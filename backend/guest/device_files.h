/* guest/device_files - a container's devices with an owner and a mode of their own.
 *
 * LXC binds the node's file, which keeps the node's owner. For a device with a `mode`, a new
 * file with the same numbers is mounted over that. It is on a tmpfs that is mounted nowhere
 * else, so the node's file stays as it is, and nothing is left when the container ends.
 *
 * An unprivileged container has no rules for devices. Its read-only device belongs to the
 * node's root and has no bit for writing, which nobody inside can overrule or change.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* For LXC's hook pre-start: lxc_mounts_check_targets() of the container's configuration. */
gboolean guest_mount_points_check(const char *config, GError **error);
/* For LXC's hook start-host. pid: the container's first process, before it becomes init. */
gboolean guest_device_files_make(const GuestSpec *spec, int pid, GError **error);
