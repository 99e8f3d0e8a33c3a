/* disk/layout - what is made of blank disks, to be a storage: a mounted file system, a volume
 * group, a thin pool or a ZFS pool. One row a kind.
 *
 * The caller has pinned the disks and found them unused (claim.h). What is made comes back at
 * the next boot by the system's own means, without Gantry.
 */
#pragma once

#include "backend/base/job.h"

#define DISK_MOUNTS "/mnt/gantry"

typedef struct {
    const char *kind;       /* of storage: dir, lvm, lvmthin or zfs */
    const char *name;       /* of the mount point, the group and its thin pool, or the pool */
    const json_t *disks;    /* rows of usage.h */
    const char *thin_pool;  /* lvmthin, when it is taken down: its name in the group */
    const char *filesystem; /* dir: ext4 or xfs */
    const char *uuid;       /* dir: of the file system */
    const char *raid;       /* zfs: NULL chooses by the number of disks */
    const char *compression;
    int ashift;
} DiskLayout;

/* Whether the kind can be made of so many disks, with that name. Pure. WIRE_ERROR_PARAMS. */
gboolean disk_layout_check(const DiskLayout *layout, size_t count, GError **error);
/* The parameters of its storage, as in storage.add: a new object. Pure. */
json_t *disk_layout_parameters(const DiskLayout *layout);
/* The arguments of `zpool create`. Pure. */
GStrv disk_layout_zpool_argv(const DiskLayout *layout);

/* These block. The first changes nothing: the programs are there, and the name is free among
 * `pools` (pools.h). */
gboolean disk_layout_prepare(const DiskLayout *layout, const json_t *pools, GError **error);
gboolean disk_layout_make(const DiskLayout *layout, const Job *job, GError **error);
/* Takes down whatever disk_layout_make() has left, wherever it stopped, but for the signatures
 * on the disks. `disks` are as they are now, and may be fewer. May be repeated. */
gboolean disk_layout_undo(const DiskLayout *layout, GError **error);
/* Whether a row shows nothing but what disk_layout_make() puts on a disk. Pure. */
gboolean disk_layout_owns(const DiskLayout *layout, const json_t *row);

/* ---- taking down, whoever has made it. Only what holds nothing is taken down ---- */

/* The rows of its disks in a survey (usage.h): a new array. WIRE_ERROR_NOT_FOUND only when it
 * is known not to be there. Blocks. */
json_t *disk_layout_find(const DiskLayout *layout, const json_t *survey, GError **error);
/* Where its files are; NULL: it has none. Pure. The caller frees it. */
char *disk_layout_place(const DiskLayout *layout);
/* Whether the document of a storage lies on it. Pure. */
gboolean disk_layout_carries(const DiskLayout *layout, const json_t *storage);
/* Refuses while it holds a volume or a file, or its disks may be somebody else's. whole: a thin
 * pool's group goes too. Blocks. */
gboolean disk_layout_check_empty(const DiskLayout *layout, const json_t *survey, gboolean whole,
                                 GError **error);
/* After that check. The signatures stay on the disks. Blocks. */
gboolean disk_layout_remove(const DiskLayout *layout, gboolean whole, GError **error);
