/* template/volumes - gives a container's new volume what the directory under it has: its owner
 * and mode, and its files if GuestDiskSpec.takes_files is set. Otherwise the job is warned of
 * the files that the volume hides. All functions block. */
#pragma once

#include "backend/guest/driver.h"
#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/spec/spec.h"

/* Follows the links in the part of an absolute path that exists. The caller frees the result.
 */
char *lxc_path_follow_links(const LxcRootfs *volume, const char *path);

/* For a bind or an existing volume that is about to be mounted: warns of the files that it
 * hides. Fails with WIRE_ERROR_PARAMS if a file could not be mounted there. */
gboolean lxc_volumes_check_mount_point(const GuestSpec *spec, const GuestDiskSpec *disk,
                                       const Job *job, GError **error);

/* See GuestRootOps.prepare_volume. */
gboolean lxc_volumes_prepare_added(const char *native, const GuestSpec *old,
                                   const GuestDiskSpec *disk, const Job *job, GError **error);
/* Prepares the fresh volumes of a container that is being created. The files are moved. */
gboolean lxc_volumes_prepare_first(const GuestSpec *spec, const Job *job, GError **error);
/* Deletes the files that volumes cover in a root that was just unpacked. */
gboolean lxc_volumes_clear_mount_points(const GuestSpec *spec, GError **error);
