/* guest/lxc/needs - the host files that containers reference: see backend/guest/needs.h.
 *
 * A container owns its directory and root file system, recursively. Every other path in its
 * configuration, its include files, its mount table and those of its snapshots is referenced
 * individually. */
#pragma once

#include "backend/guest/driver.h"

/* GuestDriver.needs */
gboolean lxc_needs(const GuestSettings *settings, GuestNeeds *needs, GError **error);
/* GuestDriver.definition_needs */
gboolean lxc_definition_needs(const char *definition, GuestNeeds *needs, GError **error);
/* GuestDriver.unreached */
gboolean lxc_unreached(const GuestSettings *settings, const GuestNeeds *here,
                       const char *definition, GPtrArray *disks, GError **error);

/* The directories of a value of lxc.rootfs.path ("dir:/a", "overlay:/lower:/upper"): new
 * strings, none for what is no directory (zfs:...). */
GStrv lxc_rootfs_directories(const char *value);
