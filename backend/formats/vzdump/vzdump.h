/* vzdump/vzdump - the archives that Proxmox VE's vzdump leaves in a storage's dump/, as a
 * backup store (backup/store.h) and as guest sources.
 *
 *   vzdump-qemu-100-2026_12_17-20_00_00.vma.zst      also .gz, .lzo and plain; in local time
 *   vzdump-lxc-101-2026_12_17-20_00_00.tar.zst       the same, and .tgz
 *   ARCHIVE.notes, ARCHIVE.protected, and a .log     beside it
 *   ARCHIVE.damaged                                  Gantry's: a reader has found damage
 *
 * A backup's name is that of its file. The store has no sessions, garbage collection or
 * verification.
 */
#pragma once

#include "backend/backup/store.h"
#include "backend/guest/backup/source.h"

/* Parses the name of a vzdump archive, and sets *group (g_free) to e.g. vm/100. Fails with
 * WIRE_ERROR_PARAMS. */
gboolean vzdump_name_split(const char *name, char **group, gint64 *time, GError **error);

/* Fails with WIRE_ERROR_NOT_FOUND if the directory does not exist. */
BackupStore *vzdump_store_open(const char *directory, GError **error);
/* Reads the beginning of an archive in a store from vzdump_store_open(). The store must outlive
 * the returned RestoreSource. Fails with WIRE_ERROR_NOT_FOUND or WIRE_ERROR_PARSE. */
RestoreSource *vzdump_source_open(BackupStore *store, const char *name, const Job *job,
                                  GError **error);

/* Returns the archive name (g_free) for a backup of that group and time. */
char *vzdump_archive_name(const char *group, gint64 time);
/* Atomically writes a source from backup_open_as_guest_source() as the archive at path. Beside
 * it go its notes and a log that ends with `log`. A killed process leaves PATH.part. Fails with
 * WIRE_ERROR_STATE if the archive exists. */
gboolean vzdump_export(RestoreSource *source, const char *path, const char *log, const Job *job,
                       GError **error);

/* Exports the source as a new backup in the store. Its log records the guest and the job, which
 * retention relies on. Returns its name (g_free), and sets *size in bytes. */
char *vzdump_store_add_archive(BackupStore *store, RestoreSource *source, const Job *job,
                               guint64 *size, GError **error);

/* Prefixes of the log lines that record the guest, its node and cluster, and the job. */
#define VZDUMP_LOG_GUEST    "INFO: Gantry guest: "
#define VZDUMP_LOG_IDENTITY "INFO: Gantry identity: "
#define VZDUMP_LOG_NODE     "INFO: Gantry node: "
#define VZDUMP_LOG_CLUSTER  "INFO: Gantry cluster: "
#define VZDUMP_LOG_JOB      "INFO: Gantry job: "
/* The log line of a partial backup: see backup_is_partial(). */
#define VZDUMP_LOG_PARTIAL "INFO: Gantry backup: partial\n"

/* For source.c: marks the archive as damaged until its file changes, or removes the mark. */
gboolean vzdump_store_set_damaged(BackupStore *store, const char *name, gboolean damaged,
                                  GError **error);
/* For source.c: opens the archive. Returns its descriptor, or -1. */
int vzdump_store_open_archive(BackupStore *store, const char *name, GError **error);
