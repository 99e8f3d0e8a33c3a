/* guest/lxc/refs - the host files that containers reference: see backend/guest/refs.h.
 *
 * A container owns its directory and root file system, recursively. Every other path in its
 * configuration, its include files, its mount table and those of its snapshots is referenced
 * individually. A mount that was removed from the configuration by hand is no longer
 * referenced, even if the running container still has it. */
#pragma once

#include "backend/guest/driver.h"

/* Implements GuestDriver.collect_paths_in_use. */
gboolean lxc_collect_paths_in_use(const GuestSettings *settings, GuestRefs *refs,
                                  GError **error);
/* Implements GuestDriver.collect_definition_paths. */
gboolean lxc_collect_paths_in_definition(const char *definition, GuestRefs *refs,
                                         GError **error);
/* Implements GuestDriver.find_unreachable_disks. */
gboolean lxc_find_unreachable_disks(const GuestSettings *settings, const GuestRefs *here,
                                    const char *definition, GPtrArray *disks, GError **error);

/* Implements GuestRestorer.warn_of_included_binds, for lxc.mount.fstab and lxc.include. */
void lxc_warn_of_included_binds(const char *definition, json_t *warnings);

/* Returns the directories in lxc.rootfs.path ("dir:/a", "overlay:/lower:/upper") as new
 * strings; none for NULL and for other backends (zfs:...). */
GStrv lxc_rootfs_parse_directories(const char *value);
