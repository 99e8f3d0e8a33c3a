/* vzdump/vzdump - the archives that Proxmox VE's vzdump leaves in a storage's dump/, as a store
 * of backups (backup/store.h) and as sources of guests.
 *
 *   vzdump-qemu-100-2026_12_17-20_00_00.vma.zst      also .gz, .lzo and plain; in local time
 *   vzdump-lxc-101-2026_12_17-20_00_00.tar.zst       the same, and .tgz
 *   ARCHIVE.notes, ARCHIVE.protected, and a .log     beside it
 *
 * A backup's name is that of its file. The store has no sessions, clean-up or check.
 */
#pragma once

#include "backend/backup/store.h"
#include "backend/guest/backup/source.h"

/* Whether it is the name of such an archive; then *group is vm/100 (to be freed).
 * WIRE_ERROR_PARAMS. */
gboolean vzdump_name_split(const char *name, char **group, gint64 *time, GError **error);

/* WIRE_ERROR_NOT_FOUND when the directory is not there. */
BackupStore *vzdump_store_open(const char *directory, GError **error);
/* Reads the beginning of an archive of that store, which must outlive the source.
 * WIRE_ERROR_NOT_FOUND, WIRE_ERROR_PARSE. */
GuestSource *vzdump_source_open(BackupStore *store, const char *name, const Job *job,
                                GError **error);

/* The name of the archive for a backup of that group and time. The caller frees it. */
char *vzdump_name(const char *group, gint64 time);
/* Writes the guest of a source from backup_source_open() as the archive at path, whole or not
 * at all, with its notes and a log beside it, which ends with `log`. What a killed process
 * leaves is at PATH.part. WIRE_ERROR_STATE when the archive is there. */
gboolean vzdump_export(GuestSource *source, const char *path, const char *log, const Job *job,
                       GError **error);

/* The same as a new backup of the store, whose log says of which guest and job it is: retention
 * goes by that. Returns its name (g_free), and its *size in bytes. */
char *vzdump_store_add(BackupStore *store, GuestSource *source, const Job *job, guint64 *size,
                       GError **error);

/* Labels of those lines in a log. */
#define VZDUMP_LOG_GUEST "INFO: Gantry guest: "
#define VZDUMP_LOG_JOB   "INFO: Gantry job: "

/* For source.c: the archive's descriptor, or -1. */
int vzdump_store_open_file(BackupStore *store, const char *name, GError **error);
