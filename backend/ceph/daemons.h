/* ceph/daemons - creates and removes this node's Ceph daemons, with ceph-volume(8) and the
 * packages' systemd units.
 *
 * A monitor and a manager have their node's name. All functions block, need root and a umask
 * of 022, and may be called again after a failure. */
#pragma once

#include "backend/base/job.h"
#include "backend/wire/struct.h"

/* Installs the packages of a client, or of a node with daemons, that are missing. */
gboolean ceph_install(gboolean daemons, const Job *job, GError **error);
/* Returns the major version that is installed, or else would be; 0 if that is unknown. */
int ceph_find_release(void);
/* Returns a new random key (g_free). */
char *ceph_generate_key(GError **error);

gboolean ceph_monitor_exists(const char *node);
/* Replaces the node's monitor, if any, by an empty one that is not started. The first monitor
 * founds the cluster; for others the cluster must be running. */
gboolean ceph_monitor_create(const char *node, const char *address, gboolean first,
                             GError **error);
gboolean ceph_monitor_start(const char *node, GError **error);
/* Creates the cephx key of this node's Ceph manager, and starts that daemon. */
gboolean ceph_start_mgr_daemon(const char *node, GError **error);
/* Stops the monitor and the manager, and deletes their directories. The caller has removed the
 * monitor from the cluster. */
gboolean ceph_monitor_remove_local(const char *node, GError **error);

/* An OSD on this node's disks. devices: paths of the disks with its data. */
#define CEPH_VOLUME(X) X(INTEGER, osd) X(TEXT, uuid) X(STRINGS, devices)
WIRE_STRUCT(CephVolume, ceph_volume, CEPH_VOLUME)

/* Returns a new array of the CephVolume of one cluster, from `ceph-volume lvm list`. Pure. */
json_t *ceph_osd_volumes_parse(const json_t *listing, const char *fsid);
/* Returns the CephVolumes of this node's cluster; empty if the node is not configured or has no
 * ceph-volume. */
json_t *ceph_osd_volumes_read(GError **error);
/* Returns the OSD volume on the device at path; its `json` is NULL if there is none. Pure. */
CephVolume ceph_osd_volumes_find_by_device(const json_t *volumes, const char *path);
/* Fails with WIRE_ERROR_CONFLICT if `ceph-volume lvm list` has an OSD that is not in `map`, the
 * output of `ceph osd dump`. Pure. */
gboolean ceph_osd_volumes_check_none_foreign(const json_t *listing, const json_t *map,
                                             GError **error);
/* Fails as ceph_osd_create() would because of such an OSD, once the devices at the paths in the
 * array `erased` are blank. Succeeds if the volumes or the cluster's map cannot be read. */
gboolean ceph_osd_check_can_create(const json_t *erased, GError **error);

/* Creates an OSD on a blank device, and waits until it is up. Refuses while the node has the
 * disk of a removed OSD, or of another cluster. */
gboolean ceph_osd_create(const char *path, const Job *job, GError **error);
/* Whether the cluster no longer has this OSD. FALSE if Ceph does not answer. */
gboolean ceph_osd_is_removed(CephVolume volume);
/* Starts an existing OSD and waits until it is up. If it has never run, erases it instead and
 * sets *erased. A removed OSD may still have data: it is erased only with `wipe`, and otherwise
 * this fails with WIRE_ERROR_STATE. */
gboolean ceph_osd_start_or_erase_unusable(CephVolume volume, gboolean wipe, gboolean *erased,
                                          const Job *job, GError **error);
/* Stops an OSD, and disables its unit. */
gboolean ceph_osd_stop(gint64 osd, GError **error);
/* Erases a stopped OSD's disk. Fails with WIRE_ERROR_STATE if Ceph still lists the OSD. */
gboolean ceph_osd_erase(gint64 osd, const char *uuid, const Job *job, GError **error);
