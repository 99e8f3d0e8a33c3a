/* guest/lxc/identity - a container's identity: host name, machine ID, SSH host keys, and root's
 * login credentials. Errors are those of rootfs.h. */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/lxc/rootfs.h"
#include "backend/guest/spec/spec.h"

/* Gives a root file system copied from a template or container its own identity: the host name,
 * a new machine ID, no DHCP leases, and new SSH and TLS keys if it has such. A template's RSA
 * host key is renewed only if sshd's configuration asks for one, and otherwise removed. Masks
 * systemd's kernel-related units. */
gboolean lxc_identity_renew(const LxcRootfs *root, const char *name, gboolean is_clone,
                            const Job *job, GError **error);
/* Returns the name in /etc/hostname, or "" if there is none. The caller frees it. */
char *lxc_identity_read_hostname(const LxcRootfs *root, GError **error);
/* Changes the host name if it is still the old name; any other was set inside the container and
 * is kept. Idempotent. */
gboolean lxc_identity_update_hostname(const LxcRootfs *root, const char *old, const char *new,
                                      const Job *job, GError **error);
/* Changes the host name, whatever it is. Does nothing without an /etc/hostname. */
gboolean lxc_identity_set_hostname(const LxcRootfs *root, const char *name, const Job *job,
                                   GError **error);
/* Whether /etc/hostname in the spec's root has the spec's host name. */
gboolean lxc_identity_has_configured_hostname(const GuestSpec *spec);
/* Restores the current host name after a rollback: a snapshot from before a rename has the old
 * one in its files. */
void lxc_identity_restore_hostname(const GuestSpec *spec, const Job *job);
/* Completes the host name in /etc/hosts with the first search domain, unless another domain was
 * set inside the container. old is NULL for a new root. A failure is a warning. */
void lxc_identity_update_domain(const LxcRootfs *root, const GuestSpec *old,
                                const GuestSpec *spec, const Job *job);
/* Returns TRUE, and warns, if Proxmox VE's marker .pve-ignore.NAME lies beside the file. */
gboolean lxc_identity_leaves_file(const LxcRootfs *root, const char *path, const Job *job);
/* Gives a container's new root the identity that its old one has, and its /etc/hosts. */
gboolean lxc_identity_copy(const LxcRootfs *from, const LxcRootfs *to, GError **error);
/* Sets the time zone: "Europe/Berlin", "host" for the node's current one, NULL to keep it. A
 * root that lacks the zone's file gets the node's. */
gboolean lxc_identity_set_timezone(const LxcRootfs *root, const char *zone, const Job *job,
                                   GError **error);
/* Applies the fields password (a hash) and sshkeys, if given. Root's existing keys are kept. */
gboolean lxc_identity_set_root_credentials(const LxcRootfs *root, const GuestSpec *spec,
                                           const Job *job, GError **error);
/* Applies revokes_password and revokes_sshkeys. Only keys that were given through Gantry are
 * removed; others are a shortfall if it cannot tell who added them. */
gboolean lxc_identity_revoke_root_credentials(const LxcRootfs *root, const GuestSpec *spec,
                                              const Job *job, GError **error);
gboolean lxc_identity_has_ssh_server(const LxcRootfs *root);
/* Returns ID and ID_LIKE from the container's os-release(5), lower-case and space-separated, as
 * a new string. NULL if the file is missing or its ID is not a plain word. */
char *lxc_identity_read_distribution(const LxcRootfs *root);
/* Returns the configuration lines that the system's init needs, or "". */
const char *lxc_config_lines_for_init_system(const LxcRootfs *root);
