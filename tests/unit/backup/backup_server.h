/* A second store of backups for the tests: it has no files and no locks, and refuses what a
 * Proxmox Backup Server refuses (its protocol: docs/backup-protocol.rst of proxmox-backup).
 *
 *   - An index may name only chunks that its session has uploaded, or that the group's last
 *     backup has.
 *   - A reader gets only the chunks of indexes that it has downloaded.
 *   - A writer downloads no chunk; it has a copy of those that it wants to read again.
 */
#pragma once

#include "backend/backup/store.h"

BackupStore *backup_server_new(void);
/* The blob of a chunk, borrowed, or NULL; and another one in its place, which is taken over. */
GBytes *backup_server_chunk(BackupStore *store, const ChunkDigest *digest);
void backup_server_replace_chunk(BackupStore *store, const ChunkDigest *digest, GBytes *blob);
/* Writes all that it has into a new directory, in the layout of a datastore. */
void backup_server_export(BackupStore *store, const char *directory);
