/* ceph/downtime - protects the nodes' own Ceph cluster when a node goes down or leaves.
 *
 * Before a planned downtime a node is held: its CRUSH host gets the flag noout. Ceph then does
 * not copy its data elsewhere, and other nodes count it as down while it is still shutting
 * down. A file with the boot ID records that the flag is Gantry's to remove.
 *
 * All functions block, and do nothing for a cluster that Gantry has not created. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Whether this node has a monitor or an OSD, or Gantry set noout on it. Does not ask Ceph. */
gboolean ceph_has_local_daemons_or_noout(void);
/* Removes the empty directories of OSDs that Ceph does not have, as a failed creation leaves
 * them: they would count as OSDs. Does nothing if Ceph does not answer. Returns a new array
 * of the removed paths. */
json_t *ceph_remove_stale_osd_directories(void);

/* Asks Ceph whether the monitors' majority and all data stay available without this node and
 * the nodes flagged noout. Fails with WIRE_ERROR_STATE, also if Ceph does not answer. */
gboolean ceph_downtime_check_ok_to_stop(const char *node, GError **error);

gboolean ceph_downtime_set_noout(const char *node, GError **error);
gboolean ceph_downtime_unset_noout(const char *node, GError **error);
/* Whether Gantry set this node's noout flag before the current boot. Does not ask Ceph. */
gboolean ceph_noout_predates_boot(void);
gboolean ceph_node_osds_are_up(const char *node);

/* Fails with WIRE_ERROR_STATE if Ceph still has a monitor or an OSD on that node, and with
 * another code if it does not answer. */
gboolean ceph_check_node_has_no_daemons(const char *node, GError **error);
