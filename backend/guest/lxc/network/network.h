/* guest/lxc/network/network - configures addresses and DNS inside a container.
 *
 * The network manager is recognised by its files in the root file system, and gets the settings
 * in its own format (files.h). Where there is none, LXC assigns the static addresses.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/spec/spec.h"

/* Writes the differences between the specs before (NULL: a new container) and after into the
 * root file system or config. Fails with WIRE_ERROR_CONFLICT, writing nothing, if one of the
 * files was edited by hand. */
gboolean lxc_network_write(const LxcRootfs *root, const GuestSpec *before,
                           const GuestSpec *after, GString *config, const Job *job,
                           GError **error);

/* Like lxc_network_write(), for the root of `after` when it comes from a snapshot or backup. A
 * failure is a warning. */
void lxc_network_write_after_restore(const GuestSpec *before, const GuestSpec *after,
                                     GString *config, const Job *job);

/* These run the network manager's commands in a running container: the first releases a NIC of
 * `running`, the second configures a NIC from the files already written. Failures only warn. */
void lxc_network_stop_nic(LxcHandle *handle, const GuestSpec *running, const GuestNicSpec *nic,
                          const Job *job);
void lxc_network_start_nic(LxcHandle *handle, const GuestNicSpec *nic, const Job *job);

/* Whether the container's network manager sets DNS, so changes wait for its next start. */
gboolean lxc_network_manager_sets_dns(const LxcRootfs *root);
/* Whether LXC assigns the IP addresses; a reboot from inside then keeps the old ones. */
gboolean lxc_network_is_set_by_lxc(const LxcRootfs *root);

/* Tells a running application container's DHCP script of changed DNS settings. Failures are
 * warnings. */
void lxc_network_update_application_dns(LxcHandle *handle, const GuestSpec *old,
                                        const GuestSpec *spec, const Job *job);
