/* spec/spec - the reader and the writer of a container's configuration
 * (backend/guest/spec/spec.h). Pure, but for asking which control groups and CPUs this node
 * has.
 *
 * A field is one line of a table in spec.c. Limits are read and written in the keys of this
 * node's version of control groups, since no others take effect. Addresses and DNS settings are
 * JSON in a comment; network.h tells them to the system inside. The password and the SSH keys
 * are only in that system's files, so they are never read. A configuration does not have its
 * container's name.
 *
 * Format: lxc.container.conf(5)
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* The seccomp profile of a container with keyctl=no; conf/ has it. */
#define LXC_NO_KEYCTL "/usr/share/lxc/config/gantry-no-keyctl.seccomp"
/* The key of a line that is added to the generated AppArmor profile. */
#define LXC_APPARMOR_RULE "lxc.apparmor.raw"

/* Never NULL. */
GuestSpec *lxc_spec_read(const char *config);
/* The same, with the keys of NICs as find() has them, unless that is NULL; its texts are freed.
 */
typedef char *(*LxcSpecFind)(const char *key, gconstpointer user);
GuestSpec *lxc_spec_read_with(const char *config, LxcSpecFind find, gconstpointer user);
/* Sets `mount_types` by the values of LXC_APPARMOR_RULE, ended by NULL. */
void lxc_spec_read_mount_types(char *const *rules, GuestSpec *spec);

/* Writes what differs between old, which the text says, and spec. Disks are matched by their
 * mount points, NICs by their indexes. */
void lxc_spec_write(GString *config, const GuestSpec *old, const GuestSpec *spec);
/* The configuration of a new container. Its IDs are count of the node's from first on; with 0
 * it is privileged. */
GString *lxc_spec_write_new(const GuestSpec *spec, guint first, guint count);

/* Sets lxc.net.INDEX.KEY; the value NULL takes it away. */
void lxc_spec_write_nic_key(GString *config, gint64 index, const char *key, const char *value);
/* Whether the field of that name (fields.h) is an address, a gateway or a DNS setting. */
gboolean lxc_spec_is_of_network(const char *name);
