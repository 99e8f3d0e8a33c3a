/* datastore/private - declarations shared by the datastore's source files. */
#pragma once

#include "backend/backup/check/audit.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/base/error.h"

#include <sys/stat.h>

typedef struct {
    BackupStore base; /* base.label is the datastore's path */
    int directory, chunks;
    uid_t user;
    gid_t group;
} Datastore;

static inline const Datastore *store_as_datastore(const BackupStore *store)
{
    return (const Datastore *)store;
}

/* ---- datastore.c ---- */

/* Returns a descriptor that holds the lock until it is closed; or -1 with WIRE_ERROR_CANCELLED
 * or, without `wait`, WIRE_ERROR_BUSY. Chunks are deleted only under the exclusive lock. */
int datastore_lock(const Datastore *store, gboolean exclusive, gboolean wait, const Job *job,
                   GError **error);
/* Fails with WIRE_ERROR_STORAGE if writing that many bytes would use the reserved space. */
gboolean datastore_check_free_space(const Datastore *store, guint64 bytes, GError **error);
/* Changes the owner of a new file or directory to the store's owner. */
void datastore_chown_file(const Datastore *store, int descriptor);
/* Creates the directory unless it exists. */
gboolean datastore_make_folder(const Datastore *store, int parent, const char *name,
                               mode_t mode);
/* Classifies the errno of opening or reading a file:
 *   WIRE_ERROR_NOT_FOUND    the file is missing
 *   WIRE_ERROR_PARSE        something else is at its path
 *   WIRE_ERROR_STORAGE      its data is unreadable, temporarily or permanently
 *   WIRE_ERROR_UNAVAILABLE  not the file's fault: the node lacks memory or descriptors,
 *                           or the mount is stale
 */
WireErrorCode datastore_error_code(int reason);
/* Returns the sorted, non-hidden names in a datastore subdirectory; an empty array if it does
 * not exist. Returns NULL if it is unreadable, which must not be mistaken for empty. */
GPtrArray *datastore_list_directory(const Datastore *store, const char *path, GError **error);
/* Lists the existing chunk directories, such as "ab12". A small store has few of the 65536
 * possible ones. */
GPtrArray *datastore_list_chunk_directories(const Datastore *store, GError **error);
/* Reads a regular file of at most max bytes. Errors: datastore_error_code(). */
GBytes *datastore_file_read(int directory, const char *name, size_t max, GError **error);
/* Writes a file atomically: syncs a temporary file, then renames it. */
gboolean datastore_file_write(const Datastore *store, int directory, const char *name,
                              GBytes *content, mode_t mode, GError **error);

/* ---- backups.c ---- */

extern const BackupStoreOps datastore_operations;

/* ---- audit.c, chunks.c, gc.c, verify.c ---- */

extern const BackupAuditOps datastore_audit_operations;

enum { CHUNK_PATH_MAX = 96 };

/* Formats a chunk's path relative to .chunks: "ab12/ab12...". */
void datastore_format_chunk_path(const ChunkDigest *digest, char path[CHUNK_PATH_MAX]);
GBytes *datastore_get_chunk(BackupSession *session, const ChunkDigest *digest, GError **error);
gboolean datastore_has_chunk(BackupSession *session, const ChunkDigest *digest);
/* Judges a chunk's file by its status, and reads it only if its size suggests that it was
 * truncated. FALSE also if that read fails. path is relative to .chunks. */
gboolean datastore_chunk_looks_whole(const Datastore *store, const char *path,
                                     const struct stat *status);
/* TRUE only if the chunk is certainly not there. */
gboolean datastore_chunk_is_missing(const Datastore *store, const ChunkDigest *digest);
gboolean datastore_put_chunk(BackupSession *session, const BackupChunk *chunk, ChunkPut *put,
                             GError **error);
gboolean datastore_gc(BackupStore *store, CollectOptions options, const Job *job,
                      CollectStats *stats, GError **error);
gboolean datastore_verify(BackupStore *store, const char *node, const Job *job,
                          VerifyStats *stats, GError **error);
gboolean datastore_record_damage(BackupStore *store, const char *name, GHashTable *suspects,
                                 const Job *job, GError **error);
gboolean datastore_needs_gc(BackupStore *store, gboolean urgent);
/* Records that a failed write may have left chunks. */
void datastore_request_gc(const Datastore *store);
/* Whether a damaged copy of the chunk was set aside. path is relative to .chunks. */
gboolean datastore_chunk_is_quarantined(const Datastore *store, const char *path);
/* Sets a damaged chunk aside. Returns FALSE if it has to stay, as on a read-only disk. */
gboolean datastore_quarantine_chunk(const Datastore *store, const char *path);
