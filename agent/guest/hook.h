/* guest/hook - `gantryd guest-hook WHAT vm|ct`, which libvirt and LXC run through
 * conf/before-start. A VM's XML is on standard input; a container is in LXC's variables. None
 * of them calls libvirt or the agent, which may be waiting for the hook.
 *
 *   starting   At the node's boot, refuses libvirt's and LXC's own autostart to a guest with a
 *              hookscript. The agent then starts it (boot.h), with its script.
 *   mounts     Refuses to start a privileged container that has a symbolic link on the way to
 *              a mount point.
 *   ended      Sees to the hookscript's post-stop.
 *   devices    Gives a container the device files that have their own owner and mode, and
 *              limits or disconnects its NICs.
 */
#pragma once

int guest_hook_main(int argc, char **argv);
