/* backup/backup - writes a backup to a store of any kind (store.h), and reads one with every
 * check that the format allows.
 *
 * Manifest: an object with "backup-type", "backup-id", "backup-time", "files" (filename, size,
 * csum, crypt-mode) and "unprotected", which has the notes, the last verification result and
 * Gantry's guest metadata ("gantry"). The manifest of an encrypted backup also has a
 * "signature" over everything except "unprotected", which names the key. A manifest is never
 * encrypted.
 */
#pragma once

#include "backend/backup/store.h"
#include "backend/wire/foreign.h"

/* A backup's manifest. Proxmox Backup Server's list rows also have the first four members. */
#define MANIFEST_MEMBERS(X)                                                                    \
    X(TEXT, type, "backup-type")                                                               \
    X(TEXT, id, "backup-id")                                                                   \
    X(INTEGER, time, "backup-time") X(JSON, files) X(TEXT, signature) X(JSON, unprotected)
FOREIGN_STRUCT(BackupManifest, backup_manifest, MANIFEST_MEMBERS)

#define MANIFEST_FILE(X)                                                                       \
    X(STRING, filename) X(INTEGER, size) X(STRING, csum) X(TEXT, crypt_mode, "crypt-mode")
FOREIGN_STRUCT(ManifestFile, manifest_file, MANIFEST_FILE)

/* The file that marks a partial backup. Unlike a member of "unprotected", it is signed,
 * and a server's brief list shows it. */
#define BACKUP_PARTIAL_MARK "partial.blob"

/* The "gantry" member of a manifest. Backups made by other programs lack it. */
#define BACKUP_INFO(X)                                                                         \
    X(STRING, name)                                                                            \
    X(STRING, native)                                                                          \
    X(STRING, uuid)          /* containers only */                                             \
    X(STRING, identity)      /* UUID that identifies the guest in its cluster */               \
    X(STRING, pool_identity) /* UUID of the guest's pool at the time of the backup */          \
    X(BOOLEAN, by_tenant)    /* the backup was made with only a role on a pool or a guest */   \
    X(STRING, cluster)       /* ID of the cluster, or single node, that made the backup */     \
    X(STRING, node)                                                                            \
    X(STRING, job)                                                                             \
    X(STRING, notes)   /* set only in older backups: see backup_notes_from_manifest() */       \
    X(STRING, bitmap)  /* name of the QEMU dirty bitmap that was started with this backup */   \
    X(INTEGER, size)   /* bytes of all disks or files */                                       \
    X(INTEGER, read)   /* bytes that were read from the guest for this backup */               \
    X(INTEGER, stored) /* bytes that were new to the store */                                  \
    X(INTEGER, chunk_size)                                                                     \
    X(INTEGER, full)           /* last full read of the guest, in seconds since 1970 */        \
    X(STRINGS, excluded_disks) /* by name: sdb, /srv */                                        \
    X(STRINGS, excluded_paths) /* patterns: pxar/exclude.h */                                  \
    X(BOOLEAN, whole)          /* the guest's settings and jobs make these exclusions too */   \
    X(JSON, excluded_binds)    /* ExcludedBind: backend/guest/backup/binds.h */                \
    X(JSON, disks)             /* VM only: the backup's file for each disk target */           \
    X(JSON, limits)            /* container's size limits in bytes (root, mp0, ...); 0: none */
WIRE_STRUCT(BackupInfo, backup_info_of, BACKUP_INFO)

/* The results of these getters borrow from the manifest, which may be NULL. */
BackupInfo backup_info_from_manifest(const json_t *manifest);
const char *backup_notes_from_manifest(const json_t *manifest);
/* Returns the result of the last verification, "ok" or "failed"; NULL if there was none. */
const char *backup_manifest_get_verify_state(const json_t *manifest);
/* Returns the ID of the server task that last verified the backup, or NULL. */
const char *backup_verification_task_upid(const json_t *manifest);
/* Returns the fingerprint of the signing key; NULL if the manifest names none. */
const char *backup_signing_key_fingerprint(const json_t *manifest);
gboolean backup_is_encrypted(const json_t *manifest);
/* Whether the backup omits more than its guest's settings and its job say. Such a backup
 * displaces no whole one, is not the guest's last backup, and no recovery picks it unasked. */
gboolean backup_is_partial(const json_t *manifest);
/* Returns the size of one file's data in bytes, or the total if file is NULL; -1 if there is no
 * such file. */
gint64 backup_file_size(const json_t *manifest, const char *file);

/* ---- finding ---- */

/* A backup that is further ahead of this node's clock is dated in the future. */
enum { BACKUP_CLOCK_SKEW_S = 300 };

/* Returns an array of Backup for one group, or for all groups if group is NULL. Each group is
 * sorted newest first. */
GPtrArray *backup_list(BackupStore *store, const char *group, GError **error);
/* The guest whose backups are wanted. */
typedef struct {
    const char *word; /* vm/100, 100 or a name; NULL: all guests */
    WireStrings ids;  /* the guests that have this name now; their backups may have another */
} BackupSearch;
/* Like backup_list(), for the groups that may have backups of that guest. They may have other
 * guests' too. */
GPtrArray *backup_list_for_guest(BackupStore *store, const BackupSearch *search,
                                 GError **error);
/* Like backup_list() for all groups, in one call: the store must have list_brief() or
 * lists_all. */
GPtrArray *backup_list_without_details(BackupStore *store, GError **error);
/* Whether the backup is known to be damaged. Reads nothing. */
gboolean backup_is_damaged(const Backup *backup);
/* Returns "good", "partial", "damaged", "unreadable" or "unfinished". */
const char *backup_get_state_name(const Backup *backup);
/* For g_ptr_array_sort() on an array of Backup. */
gint backup_compare_newest_first(gconstpointer a, gconstpointer b);
/* Returns a backup's row as a new reference, or NULL to omit it. May be called by several
 * threads at once. */
typedef json_t *(*BackupRowFunction)(const Backup *backup, gconstpointer user);
typedef struct {
    BackupRowFunction row;
    gconstpointer user;
    BackupSearch search; /* as in backup_list_for_guest() */
    /* Download no manifests from a server; the results then lack Gantry's own fields. */
    gboolean brief;
} BackupListing;
/* Adds a row per backup, in backup_list() order, without keeping all manifests in memory.
 * Fails with WIRE_ERROR_UNAVAILABLE if all finished backups are unreadable. */
gboolean backup_list_rows(BackupStore *store, const BackupListing *listing, json_t *rows,
                          GError **error);
/* Protects a backup, waiting for as long as it is in use: a server may verify each new one. */
gboolean backup_protect(BackupStore *store, const char *name, const Job *job, GError **error);
typedef gboolean (*BackupFilter)(const Backup *backup, gpointer user);
/* Returns the group's newest finished backup that is neither damaged nor dated in the future.
 * Returns NULL if there is none, or if it is encrypted differently from a new backup and so
 * could share no chunks with it. accepts, which may be NULL, is asked of each, newest first. */
Backup *backup_find_last(BackupStore *store, const char *group, BackupFilter accepts,
                         gpointer user);

/* ---- reading ---- */

typedef struct {
    BackupSession *session;
    json_t *manifest;
} BackupReader;

/* Opens a finished backup. Fails with WIRE_ERROR_NOT_FOUND, WIRE_ERROR_PARSE or
 * WIRE_ERROR_PARAMS, or with WIRE_ERROR_STATE if the store lacks the backup's key. */
BackupReader *backup_reader_open(BackupStore *store, const char *name, const Job *job,
                                 GError **error);
/* Like backup_reader_open(), but also works without the key. The reader is then locked and
 * provides only indexes and blobs in their stored form. */
BackupReader *backup_reader_open_allow_missing_key(BackupStore *store, const char *name,
                                                   const Job *job, GError **error);
gboolean backup_reader_lacks_key(const BackupReader *reader);
void backup_reader_close(BackupReader *reader);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupReader, backup_reader_close)

gboolean backup_reader_has_file(const BackupReader *reader, const char *file);
/* These three functions verify the file that they read against the manifest. */
GBytes *backup_reader_read_blob(const BackupReader *reader, const char *file, GError **error);
GBytes *backup_reader_read_raw_blob(const BackupReader *reader, const char *file,
                                    GError **error);
BackupIndex *backup_reader_read_index(const BackupReader *reader, const char *file,
                                      GError **error);

/* Reads a chunk of length bytes and verifies its digest. Thread-safe. */
gboolean backup_chunk_read(BackupSession *session, const ChunkDigest *digest, void *data,
                           size_t length, GError **error);
/* Whether a read failed because its object is missing or corrupt. After any other error the
 * data may be intact, so nothing is marked, verified or salvaged. */
gboolean backup_error_is_damage(const GError *error);
/* Whether the store gave no answer, so that further requests are pointless. */
gboolean backup_error_is_outage(const GError *error);
/* Sets error for backup data that a restore cannot read, with advice on how to proceed. Takes
 * ownership of damage, the original read error. */
gboolean backup_fail_damaged(GError **error, GError *damage);

/* ---- writing ---- */

typedef struct {
    BackupSession *session;
    json_t *files; /* the manifest's file list */
} BackupWriter;

/* Begins a backup, dated after all others in its group, except those dated in the future. */
BackupWriter *backup_writer_new(BackupStore *store, const char *group, const Job *job,
                                GError **error);
/* earliest: seconds since 1970. */
BackupWriter *backup_writer_new_not_before(BackupStore *store, const char *group,
                                           gint64 earliest, const Job *job, GError **error);
/* Removes the backup unless it was finished. Accepts NULL. */
void backup_writer_free(BackupWriter *writer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupWriter, backup_writer_free)

const char *backup_writer_get_backup_name(const BackupWriter *writer);
/* Adds a small file; name must end in ".blob". */
gboolean backup_writer_add_blob(BackupWriter *writer, const char *name, const void *data,
                                size_t length, GError **error);
/* Like backup_writer_add_blob(), but readable only by the store's owner. */
gboolean backup_writer_add_secret_blob(BackupWriter *writer, const char *name, const char *text,
                                       GError **error);
/* Call before storing an index's chunks. If several dynamic indexes are written together, call
 * it once, with the name of one of them. */
void backup_writer_begin_index(BackupWriter *writer, const char *name);
/* Adds an index whose chunks have all been stored; name must end in ".fidx" or ".didx". */
gboolean backup_writer_add_index(BackupWriter *writer, const char *name,
                                 const BackupIndex *index, GError **error);
/* Writes the manifest. unprotected is borrowed, or NULL. On success the backup is durable. */
gboolean backup_writer_finish(BackupWriter *writer, const json_t *unprotected, GError **error);
/* Removes an unfinished backup after a crash. Returns FALSE if the backup is finished. */
gboolean backup_remove_if_unfinished(BackupStore *store, const char *name);
/* Frees the chunks of failed writes, if the store's needs_gc() says so and nobody is using the
 * store. Only logs the outcome. */
void backup_reclaim_failed_writes(BackupStore *store, gboolean urgent, const Job *job);
