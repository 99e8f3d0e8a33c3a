/* datastore/datastore - a backup store (store.h) in a directory, with Proxmox Backup Server's
 * layout. Works on any POSIX file system, including shared ones.
 *
 *   .lock                          shared lock for sessions, exclusive for garbage collection
 *   .gc-due                        a write has failed since the last garbage collection
 *   .chunks/ab12/ab12...           a chunk: a blob, named by the SHA-256 of its data
 *   vm/100/2026-12-17T20:00:00Z/   a backup: name.h
 *
 * Chunks are written atomically, except across a machine crash. So an existing chunk that no
 * finished backup references is verified before it is reused. New files get the directory's
 * owner, so that a Proxmox Backup Server on the same directory can use them. Some disk space is
 * always kept free, because a full disk stops guests.
 *
 * Format: https://pbs.proxmox.com/docs/technical-overview.html */
#pragma once

#include "backend/backup/store.h"

/* Opens a datastore. With create, creates the missing parts of its layout. Fails with
 * WIRE_ERROR_NOT_FOUND if the directory holds no datastore, or with WIRE_ERROR_UNAVAILABLE or
 * WIRE_ERROR_STORAGE. */
BackupStore *datastore_open(const char *path, gboolean create, GError **error);
gboolean datastore_exists(const char *path);
/* Whether the store is a directory that a Proxmox Backup Server uses too. Such a store is
 * opened with the chunk_size CHUNK_SIZE: the server reads no other from its release 4.2.8 on,
 * and one index with another aborts its garbage collection. */
gboolean datastore_is_used_by_server(const BackupStore *store);
