/* guest/lxc/network/ports - the veth pairs of a container's NICs. Blocks.
 *
 * A NIC's port is the node's end of its pair, named by GuestNicSpec.tap. `init` selects the
 * container's network namespace; only the node's programs run in it.
 *
 * LXC has no keys for the fields `rate` and `disconnect`. They are set on the port, which the
 * container cannot reach, and go away with it. What goes to the container is queued by
 * tc-tbf(8); what comes from it too fast is dropped by tc-police(8).
 */
#pragma once

#include "backend/guest/spec/fields.h"

#include <sys/types.h>

/* If spec has a rate limit that old (may be NULL) lacks, tests one in a temporary network
 * namespace, since not every kernel supports it. */
gboolean lxc_ports_check_rate_support(const GuestSpec *old, const GuestSpec *spec,
                                      GError **error);
/* Applies the NIC's `rate` and `disconnect`. Call once the NICs exist, before init runs. */
gboolean lxc_ports_apply_rate_and_link(const GuestSpec *spec, pid_t init, GError **error);

/* Returns the NIC's interface name in the container, borrowed. */
const char *lxc_ports_guest_ifname(const GuestNicSpec *nic);
/* Returns the NIC's port, or NULL; the caller frees it. This trusts the container's side of the
 * pair, so it is only for use before init runs. */
char *lxc_ports_find_host_veth(pid_t init, const GuestNicSpec *nic);
gboolean lxc_ports_has_new_static_mac(const GuestNicSpec *old, const GuestNicSpec *nic);

/* Fails if the container has stopped, or shares the node's network namespace. */
gboolean lxc_ports_require_private_netns(pid_t init, GError **error);
/* Checks that the change from old (may be NULL) to nic involves only usable Linux bridges. */
gboolean lxc_ports_check_bridge(const GuestNicSpec *old, const GuestNicSpec *nic,
                                GError **error);
/* Create, change and delete a veth pair, with all settings except addresses. They undo their
 * steps on failure, and are idempotent. A change keeps the names of both ends. */
gboolean lxc_ports_plug(pid_t init, const GuestNicSpec *nic, GError **error);
gboolean lxc_ports_reconfigure_veth(pid_t init, const GuestNicSpec *old,
                                    const GuestNicSpec *nic, GError **error);
gboolean lxc_ports_unplug_veth(const GuestNicSpec *nic, GError **error);

gboolean lxc_ports_set_guest_link_up(pid_t init, const GuestNicSpec *nic, GError **error);
/* Adds the NIC's static address and gateway of that family, unless they are there. */
gboolean lxc_ports_add_ip_in_container(pid_t init, const GuestNicSpec *nic,
                                       GuestIpFamily family, GError **error);
/* Removes the NIC's address and gateway of that family, whether static, DHCP or SLAAC. */
void lxc_ports_remove_ip_in_container(pid_t init, const GuestNicSpec *nic,
                                      GuestIpFamily family);

/* For temporary bridges. */
gboolean lxc_ports_create_bridge(const char *name);
void lxc_ports_delete_link(const char *name);
