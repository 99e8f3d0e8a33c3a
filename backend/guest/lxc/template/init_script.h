/* template/init_script - reads the /sbin/init that Gantry writes into a container from an
 * OCI image. In release 0.3.0, editing it was the way to set variables and the command. */
#pragma once

#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/spec/spec.h"

/* If the script was edited, adds to spec->env its variables that neither the spec nor the new
 * image sets, and warns of the rest. No value is logged. Blocks. */
void lxc_init_script_convert(const LxcRootfs *root, WireStrings image_env, GuestSpec *spec,
                             const Job *job);
