/* ha/gate - whoever starts a guest past the agent is asked to wait for the keeper's word.
 *
 * libvirt and LXC run conf/before-start first, for virsh and lxc-start as for the autostart of
 * a machine that is back. For a node with guests under high availability that runs `gantryd
 * may-start vm|ct`: with libvirt's XML on its standard input, or LXC_CONFIG_FILE. What it
 * refuses does not start.
 *
 * Without a majority nobody knows whether a guest runs elsewhere. A person may: `gantryd
 * let-start GUEST` opens the gate for it, for HA_GATE_OPEN.
 */
#pragma once

#include <glib.h>

/* As keeper_lets_start(). This node's keeper may just be hearing that it may run the guest,
 * which comes from another one: it is asked again for two seconds. */
gboolean ha_gate_await(const char *native, GError **error);

int ha_gate_main(int argc, char **argv);
int ha_gate_open_main(int argc, char **argv);
