/* disk/pools - multi-disk devices: ZFS pools, LVM volume groups, md arrays and mounted btrfs
 * file systems.
 *
 * A pool is a DiskPoolItem of the method disk.list. A volume group also has its uuid, and its
 * size and free space in bytes.
 *
 * `devices` are those of devices.h. Each function appends to `pools`. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Parses the output of `zpool status`. Pure. */
void disk_pools_parse_zfs(const char *text, const json_t *devices, json_t *pools);
/* Parses `pvs --reportformat json`. Returns FALSE for any other text. Pure. */
gboolean disk_pools_parse_lvm(const char *text, const json_t *devices, json_t *pools);
/* Reads md arrays and btrfs file systems. sysfs is "/sys", or a directory like it. */
void disk_pools_read_md_and_btrfs(const char *sysfs, const json_t *devices, json_t *pools,
                                  json_t *unknown);

/* Reads the pools of all kinds. `unknown` gets an error for each kind that fails. Blocks. */
void disk_pools_read(const json_t *devices, json_t *pools, json_t *unknown);
/* "ZFS pool tank", "volume group fast". The caller frees it. */
char *disk_pool_format_kind_and_name(const json_t *pool);
