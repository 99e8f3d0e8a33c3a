/* import/host_tree - a volume of a container of a Proxmox VE host, by rsync.
 *
 * Both ends run as the container's root, so owners come over as the container sees them. The
 * node's rsync is in the cell of backend/formats/vzdump/tar.h. The last pass compares contents,
 * since a file can change without its size or its time doing so. A cut pass keeps what has
 * come. A live pass that fails is repeated, since files change under it; what stays wrong is a
 * failure then, and not only after the shutdown. /lost+found is left out. Blocks.
 */
#pragma once

#include "backend/import/host.h"

/* key: rootfs, mp0. percent: where the job's progress stands meanwhile. */
gboolean host_tree_copy(const HostGuest *guest, const char *key, HostPass pass,
                        const char *directory, const GuestSourceRead *read, double percent,
                        GError **error);
