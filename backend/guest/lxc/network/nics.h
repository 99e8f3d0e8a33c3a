/* guest/lxc/network/nics - adds, changes and removes the veth NICs of a running container.
 *
 * LXC's monitor keeps the configuration that it was started with: it reports the old NICs, and
 * creates them again when the container reboots. So each changed NIC is recorded in
 * /run/gantry-nics/LXCPATH/NAME, both as the monitor has it and as it is now. LXC's hooks
 * repeat the changes after a reboot, before init runs, and delete the record after a stop.
 *
 * native is LXCPATH/NAME. All functions block. */
#pragma once

#include "backend/guest/lxc/container.h"
#include "backend/guest/spec/spec.h"

/* Applies hotplugged NIC changes, including `tap`, to a spec read from LXC's monitor. */
void lxc_nics_merge_hotplugged(const char *native, pid_t init, GuestSpec *spec);

/* For each NIC that differs between old and saved, changes the one in `running` to match saved.
 * A NIC that cannot be changed stays pending; the error is that of the first. Idempotent. */
gboolean lxc_nics_hotplug(LxcHandle *handle, const GuestSpec *running, const GuestSpec *old,
                          const GuestSpec *saved, const Job *job, GError **error);

/* GuestDriver.set_ports and .release_ports, for the hooks start-host and post-stop. */
gboolean lxc_nics_handle_start(const char *native, const GuestSpec *spec, pid_t init,
                               GError **error);
void lxc_nics_handle_stop(const char *native, gboolean reboots);
