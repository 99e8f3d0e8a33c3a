/* ha/gate - makes guest starts that bypass the agent wait for permission from the keeper, the
 * HA watchdog process.
 *
 * libvirt and LXC run conf/before-start before every start: virsh, lxc-start, or autostart
 * after a boot. On a node with HA guests, that hook runs `gantryd may-start vm|ct`, with
 * libvirt's XML on standard input or with LXC_CONFIG_FILE. If it refuses, the guest does not
 * start.
 *
 * Without quorum, the node cannot tell whether a guest runs elsewhere. An administrator who
 * knows can run `gantryd let-start GUEST`, which allows the guest to start for HA_GATE_OPEN. */
#pragma once

#include <glib.h>

/* Like keeper_check_guest_may_start(), but retries for two seconds, since gantry-keeper
 * may be about to learn that a guest arriving from another node may run here. */
gboolean ha_gate_await_start_permission(const char *native, GError **error);

int ha_start_hook_main(int argc, char **argv);
int ha_override_guest_start_block_main(int argc, char **argv);
