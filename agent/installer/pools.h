/* installer/pools - whatever can span several of a machine's disks, such as a volume group or a
 * RAID array, as its labels describe it.
 *
 * backend/disk/pools.h knows only what is imported, mounted or assembled, and on the medium
 * nothing is. This module starts no pool either, and writes to no disk. */
#pragma once

#include "backend/wire/struct.h"

/* The texts come from the disks, and are not sanitized. */
#define INSTALLER_POOL(X)                                                                      \
    X(TEXT, title)       /* "volume group pve" */                                              \
    X(STRINGS, disks)    /* the kernel's names of the whole disks that it is on */             \
    X(STRINGS, volumes)  /* all of LVM's, and those of btrfs that are named after a guest */   \
    X(BOOLEAN, unlisted) /* it may have volumes, but they cannot be listed */                  \
    X(BOOLEAN, guessed)  /* a member was not found, so `disks` has all that could hide it */
WIRE_STRUCT(InstallerPool, installer_pool, INSTALLER_POOL)

/* Returns a new array of InstallerPool. devices: from disk_devices_read(). Blocks. */
json_t *installer_pools_read(const json_t *devices);
