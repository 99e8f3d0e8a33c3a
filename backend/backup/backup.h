/* backup/backup - one backup: its directory, its files and the manifest that names them.
 *
 * A backup is finished when its manifest, index.json.blob, is there; the manifest is
 * written last, after everything else is on the disk. So a crash leaves a finished backup
 * or a directory without a manifest, which the next clean-up removes.
 *
 * The datastore must be locked for sharing (datastore_lock) while a backup is written and
 * while one is read that nothing else keeps.
 *
 * Manifest: an object with "backup-type", "backup-id", "backup-time", "files" (filename,
 * size, csum, crypt-mode) and "unprotected", where notes, the state of the last check and
 * Gantry's own words ("gantry") are.
 */
#pragma once

#include "backend/backup/datastore.h"

#include <jansson.h>

#define BACKUP_FILE_MAX (16u << 20) /* of a small file, and of a manifest */

/* ---- writing ---- */

typedef struct BackupWriter BackupWriter;

/* Makes the directory of a new backup, later than all of its group that are not dated in the
 * future. owner: "root@pam". */
BackupWriter *backup_writer_new(Datastore *store, const char *group, const char *owner,
                                GError **error);
const char *backup_writer_name(const BackupWriter *writer);
/* Small content; name ends in ".blob". */
gboolean backup_writer_add_blob(BackupWriter *writer, const char *name, const void *data,
                                size_t length, GError **error);
/* The same, readable by its owner alone. It changes the umask for a moment: call it before
 * any chunk is packed. */
gboolean backup_writer_add_secret(BackupWriter *writer, const char *name, const char *text,
                                  GError **error);
/* name ends in ".fidx" or ".didx". All of its chunks have been stored. */
gboolean backup_writer_add_index(BackupWriter *writer, const char *name,
                                 const BackupIndex *index, GError **error);
/* unprotected (may be NULL) is borrowed. After TRUE the backup outlives any crash. */
gboolean backup_writer_finish(BackupWriter *writer, const json_t *unprotected, GError **error);
/* Removes the backup unless it was finished. Accepts NULL. */
void backup_writer_free(BackupWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupWriter, backup_writer_free)

/* ---- reading ---- */

typedef struct {
    char *name;       /* vm/100/2026-12-17T20:00:00Z */
    char *group;      /* vm/100 */
    gint64 time;      /* seconds since 1970 */
    json_t *manifest; /* NULL: unfinished, or damaged (problem) */
    char *problem;    /* may be NULL */
    gboolean kept;    /* protected from being deleted */
    gboolean future;  /* dated later than now: this clock or that of its node was wrong */
} Backup;

void backup_free(Backup *backup);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Backup, backup_free)

/* All backups, of one group or (NULL) of all; the newest of a group first. Elements are
 * Backup. */
GPtrArray *backup_list(const Datastore *store, const char *group, GError **error);
/* WIRE_ERROR_NOT_FOUND, WIRE_ERROR_PARSE. */
json_t *backup_manifest_read(const Datastore *store, const char *name, GError **error);
/* The newest finished backup of a group that is not damaged or of the future; NULL: none. */
Backup *backup_find_last(const Datastore *store, const char *group);
/* The entry of a file in a manifest, or NULL. Borrowed. */
const json_t *backup_file_find(const json_t *manifest, const char *file);
/* Each is checked against the manifest. */
GBytes *backup_blob_read(const Datastore *store, const char *name, const json_t *manifest,
                         const char *file, GError **error);
BackupIndex *backup_index_load(const Datastore *store, const char *name, const json_t *manifest,
                               const char *file, GError **error);

/* ---- changing ---- */

/* Sets a key of "unprotected" (value NULL: removes it). */
gboolean backup_set(const Datastore *store, const char *name, const char *key,
                    const json_t *value, GError **error);
gboolean backup_protect(const Datastore *store, const char *name, gboolean keep,
                        GError **error);
/* Removes one that was never finished, after a crash. FALSE when it is a finished one. */
gboolean backup_discard(const Datastore *store, const char *name);
/* Its chunks stay until the next clean-up. WIRE_ERROR_STATE when it is protected. */
gboolean backup_delete(const Datastore *store, const char *name, GError **error);

/* What Gantry has noted in a manifest (which may be NULL), as the guest's name; or NULL. */
const json_t *backup_words(const json_t *manifest);
