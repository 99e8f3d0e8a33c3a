/* storage/query - runs storage queries in a helper process.
 *
 * A process that accesses a dead server or disk can block forever and be unkillable. So the
 * agent leaves this to `gantryd storage`, which has the full root privileges (core/launch.h)
 * that mounts and pools need, and handles queries one at a time. When a query times out, the
 * agent kills the process, or abandons it if that has no effect, and starts another. That
 * storage gets no more queries until the old process has exited, so a hung storage costs one
 * process and delays nothing else.
 *
 *    measure  {filesystem, total, used, fullness, metadata}; a storage fault is an error.
 *             fullness is 0 if running full would stop no guests, or if the node's space
 *             alarm covers the storage's file system. A shared storage adds its
 *             `marker`, or `marker_error` if that is unreadable. If it has none, it gets one,
 *             unless its document records one already: then it adds `marker_missing`
 *             and `paths`, if the driver's find_path_problem() reports one
 *    prepare  the same for a new storage; creates its directory if missing
 *    add      prepare, after the setup done only by the adding node: see the driver's set_up()
 *    list     {volumes, more}
 *    scan     {offers}: candidates for a storage of that kind
 *    rescan   {disks}: lvm_disks_rescan() of an lvm storage
 *    leave    {}: detaches the storage from this node
 *    media    {image, iso, template}: installation sources in the whole catalog
 *    inodes   {NAME: "DEVICE:INODE"} for the directories of the catalog's online storages
 *
 * These take other input in place of the catalog. Local disks and Ceph can hang too:
 *
 *    volume   {size, used} of {catalog, volume}, by ext4_layer_read_volume_usage(); or {}
 *    image    the GuestRootImage of {catalog, template, by_root}
 *    space    storage_survey_space() of a SpaceOrder
 *    disks    disk_scan_disks_and_pools() with the agent's data
 *    smart    disk_smart_read() of {disk}
 *    ceph     ceph_probe_read_status() of a CephProbe
 */
#pragma once

#include "backend/storage/storage.h"

#include <glib.h>
#include <jansson.h>

/* Queries the storage `name` in catalog (catalog.h), and gives up after that many seconds
 * without progress. Blocks; call in a worker. Fails with the storage's own error, or
 * WIRE_ERROR_TIMEOUT. */
json_t *storage_run_query(const char *operation, const char *name, const json_t *catalog,
                          guint seconds, GError **error);

/* Returns the reply to the query `list`, {volumes, more}, as a new object. */
json_t *storage_listing_json(const StorageListing *listing);

/* `gantryd storage`: prints an empty line, then reads queries, {act, name, catalog}, from
 * standard input until EOF, and answers each with one line on standard output. Further
 * empty lines report progress. */
int storage_query_main(int argc, char **argv);
