/* guest/lxc/oci - makes a container's root and application from an OCI image.
 *
 * Such an image has no init system, so the node supplies one at each start (application/). The
 * root only gets a static busybox, as its DHCP client and for a shell. A container of release
 * 0.3.0 has a script as its /sbin/init instead, with the image's settings in it. */
#pragma once

#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/lxc/template/image.h"
#include "backend/guest/spec/spec.h"

/* Path of busybox in the rootfs; its presence marks a container made from an OCI image. */
#define LXC_OCI_BUSYBOX ".gantry/busybox"
/* In a container of 0.3.0: the shell command that starts the DHCP client for the interface
 * $nic. Its PID file is in /dev, which is empty at each boot. */
#define LXC_OCI_DHCP_PID    "\"/dev/udhcpc-$nic.pid\""
#define LXC_OCI_DHCP_SCRIPT ".gantry/dhcp"
#define LXC_OCI_DHCP                                                                           \
    "/" LXC_OCI_BUSYBOX " udhcpc -b -i \"$nic\" -s /" LXC_OCI_DHCP_SCRIPT                      \
    " -p " LXC_OCI_DHCP_PID

/* Fills the empty root, and replaces the image's fields in spec; oci_image is the root disk's
 * `image` if that is set. The variables in the field `lxc` move to `env`. If the image runs
 * /sbin/init, the spec is no application afterwards. Blocks. */
gboolean lxc_oci_unpack(const char *root, const char *template, const LxcSubidRange *mapping,
                        GuestSpec *spec, const Job *job, GError **error);
/* The same for a root that has the image's files already. */
gboolean lxc_oci_set_up(const char *root, const char *template, const LxcImage *image,
                        GuestSpec *spec, const Job *job, GError **error);

/* Gives an application's root that another program has unpacked what the init needs. Fails like
 * lxc_oci_check_busybox() if the root and the node both lack a static busybox. Both block. */
gboolean lxc_oci_adopt_root(const LxcRootfs *root, GError **error);
gboolean lxc_oci_check_busybox(GError **error);
