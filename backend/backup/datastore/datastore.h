/* datastore/datastore - the store of backups (store.h) that is a directory, as Proxmox Backup
 * Server lays it out. Any file system with POSIX files will do, also one that nodes share.
 *
 *   .lock                          sessions lock it for sharing, and a clean-up for itself
 *   .chunks/ab12/ab12...           a chunk: a blob, named by the SHA-256 of its data
 *   vm/100/2026-12-17T20:00:00Z/   a backup: name.h
 *
 * A chunk appears whole under its name or not at all, but for a crash of the machine. So a
 * chunk that is found and that no finished backup vouches for is checked before it is relied
 * upon. New files belong to whoever owns the directory, so that a server of Proxmox that has
 * the same directory can go on with them. A reserve of the disk is never used: full disks stop
 * guests.
 *
 * Format: https://pbs.proxmox.com/docs/technical-overview.html
 */
#pragma once

#include "backend/backup/store.h"

/* create: makes what is missing of the layout. WIRE_ERROR_NOT_FOUND when the directory holds no
 * datastore, WIRE_ERROR_UNAVAILABLE, WIRE_ERROR_STORAGE. */
BackupStore *datastore_open(const char *path, gboolean create, GError **error);
/* Whether the directory is one. */
gboolean datastore_is_at(const char *path);
