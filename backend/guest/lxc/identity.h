/* guest/lxc/identity - what makes the system in a container one of its own: host name, machine
 * ID, SSH host keys, and who may log in as root. Errors are those of rootfs.h. */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/spec/spec.h"

/* For a root file system that is a copy of a template or of another container: the host name, a
 * new machine ID, no DHCP leases, and new host keys where it has an SSH server. systemd's units
 * for the kernel are masked. */
gboolean lxc_identity_renew(const LxcRootfs *root, const char *name, const Job *job,
                            GError **error);
/* A host name other than the old name was chosen inside, and stays. Can be done again. */
gboolean lxc_identity_rename(const LxcRootfs *root, const char *old, const char *new,
                             const Job *job, GError **error);
/* zone: Europe/Berlin, host for the one that the node has now, or NULL to change nothing. */
gboolean lxc_identity_set_zone(const LxcRootfs *root, const char *zone, const Job *job,
                               GError **error);
/* Applies the fields password (a hash) and sshkeys, where given. Keys that root has stay. */
gboolean lxc_identity_set_login(const LxcRootfs *root, const GuestSpec *spec, const Job *job,
                                GError **error);
/* ID and then ID_LIKE of its os-release(5), in lower case with blanks between: a new text. NULL
 * if it has no such file, or no ID that is a plain word. */
char *lxc_identity_distribution(const LxcRootfs *root);
