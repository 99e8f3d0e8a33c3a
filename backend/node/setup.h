/* node/setup - what a new machine has to be told: its name, its time, and who may come in as
 * root.
 *
 * Done by the system's own tools where systemd runs (hostnamectl, timedatectl), and in the
 * files that they write where it does not. Each change is whole or not made, and keeps what
 * else these files have. Everything here blocks on disks and programs: for a worker.
 */
#pragma once

#include "backend/wire/values/ssh_key.h"

#include <glib.h>

#define NODE_ROOT_KEYS "/root/.ssh/authorized_keys"

/* ---- its name ---- */

/* One word for host names and corosync: letters, digits and dashes, at most 63. In small
 * letters. WIRE_ERROR_PARAMS. Also in /etc/hosts, where the old one stands. */
gboolean node_name_set(const char *name, GError **error);
/* The text of /etc/hosts with another name in every place of the old one; "old.example.org"
 * becomes "new.example.org". To be g_freed. Pure. */
char *node_hosts_rename(const char *text, const char *old, const char *name);

/* ---- its time ---- */

/* "Europe/Berlin"; NULL when it can't be told. */
char *node_zone_read(void);
/* WIRE_ERROR_PARAMS when the system knows no such zone. */
gboolean node_zone_set(const char *zone, GError **error);
/* All that the system knows, ended by NULL, to be freed with g_strfreev(). */
GStrv node_zones(void);
/* Time servers beside those that the system has by itself; none: only those. Told to chrony, or
 * else to systemd-timesyncd. WIRE_ERROR_UNAVAILABLE when there is neither. */
gboolean node_time_servers_set(const char *const *servers, GError **error);

/* ---- who may come in as root ---- */

/* SshKey pointers, owned, of a text as authorized_keys. Pure. */
GPtrArray *node_keys_parse(const char *text);
/* Those of root; empty when there is no such file. */
GPtrArray *node_keys_read(const char *path);
/* source: a key, or a web address that has some (https://github.com/anna.keys). Keys that are
 * there already are added once. *added: how many are new. WIRE_ERROR_PARAMS when it has none.
 */
gboolean node_keys_add(const char *path, const char *source, guint *added, GError **error);
/* print: the fingerprint; what stands behind it is ignored. WIRE_ERROR_NOT_FOUND. */
gboolean node_keys_remove(const char *path, const char *print, GError **error);
