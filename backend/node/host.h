/* node/host - what a machine needs for hundreds of guests, beyond Debian's defaults.
 *
 * The kernel's limits are in conf/sysctl.conf, which systemd applies. This is the rest: what
 * gantry-host.service sets at each boot, and the doctor checks. Nothing is written outside
 * /proc/sys and /run.
 *
 * `root` is put before every path: "" for this machine. All functions block. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Exists while gantry-host.service is active. */
#define HOST_PREPARED "/run/gantry-host"

/* Applies every setting that it can. The error names all that failed. Needs root's full rights,
 * which the agent lacks. */
gboolean host_prepare(const char *root, GError **error);

/* Returns a new object that maps each setting that host_prepare() would change to a description
 * of what is wrong. Only reads. */
json_t *host_list_unprepared(const char *root);

/* Returns a new array of {user, limit, used, quota}, with two rows for each user that has
 * kernel keys. limit: the sysctl that sets the quota. */
json_t *host_list_key_quotas(const char *root);
