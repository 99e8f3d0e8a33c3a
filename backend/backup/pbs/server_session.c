/* Reading and writing one backup on a Proxmox Backup Server.
 *
 * The server accepts a chunk only for an open index, but then lets every index of the session
 * reference it. Chunks are uploaded for the index that begin_index() named. A backup must have
 * no file outside its manifest: the server would count it as unencrypted. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/name.h"
#include "backend/backup/pbs/server_private.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define SPOOL "/var/tmp/gantry-chunks-XXXXXX"

/* Server limits: 64 KiB of parameters per request, and FILES_MAX indexes per session. */
enum { APPEND_MAX = 512, FILES_MAX = 256 };

typedef struct {
    off_t offset;
    size_t length;
} SpooledChunk;

typedef struct {
    BackupSession base;
    PbsHttp2 *connection; /* NULL after finish() */
    gboolean writes;
    GMutex mutex;        /* protects the fields below */
    GHashTable *known;   /* chunk digests that the server lets this session's indexes use */
    char *begun;         /* name of the index whose chunks are being uploaded; may be NULL */
    gint64 upload;       /* the server's upload ID for the index named `begun`; 0: none yet */
    GHashTable *spooled; /* digest -> SpooledChunk; kept as a write session cannot download */
    int spool;           /* unlinked temporary file with the spooled chunks; -1: none yet */
} Session;

static GBytes *send_pbs_session_request(const Session *session, PbsSessionCall what,
                                        GError **error)
{
    return pbs_session_call(pbs_client_of_store(session->base.store), session->connection, what,
                            error);
}

static gboolean call_discarding_reply(const Session *session, PbsSessionCall what,
                                      GError **error)
{
    g_autoptr(json_t) data =
        pbs_client_parse_reply(pbs_client_of_store(session->base.store),
                               send_pbs_session_request(session, what, error), error);
    return data != NULL;
}

static json_t *chunk_digest_to_json(const ChunkDigest *digest)
{
    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(digest, text);
    return json_string(text);
}

/* ---- opening ---- */

void pbs_store_close_session(BackupSession *base)
{
    Session *session = (Session *)base;
    pbs_http2_free(session->connection);
    g_hash_table_unref(session->known);
    g_hash_table_unref(session->spooled);
    g_free(session->begun);
    io_close(&session->spool);
    g_mutex_clear(&session->mutex);
    g_free(base->name);
    g_free(session);
}

static Session *open_pbs_session_for_backup(BackupStore *store, const char *name,
                                            gboolean writes, const Job *job, GError **error)
{
    json_t *params = pbs_store_backup_params_from_name(store, name, error);
    if (!params)
        return NULL;
    PbsHttp2 *connection =
        pbs_session_open(pbs_client_of_store(store), writes, params, job, error);
    if (!connection)
        return NULL;

    Session *session = g_new(Session, 1);
    *session =
        (Session){{store, g_strdup(name)},      connection, writes, .known = chunk_table_new(),
                  .spooled = chunk_table_new(), .spool = -1};
    g_mutex_init(&session->mutex);
    return session;
}

BackupSession *pbs_store_open_reader(BackupStore *store, const char *name, const Job *job,
                                     GError **error)
{
    g_autoptr(GError) failure = NULL;
    Session *session = open_pbs_session_for_backup(store, name, FALSE, job, &failure);
    if (session)
        return &session->base;

    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "there is no backup %s", name);
    return wire_pass_null(error, &failure);
}

/* Downloads a file of the previous backup. *content stays NULL if the server has no such file,
 * or no previous backup that it trusts. */
static gboolean download_file_of_previous_backup(const Session *session, const char *file,
                                                 size_t max, GBytes **content, GError **error)
{
    g_autoptr(GError) failure = NULL;
    *content = send_pbs_session_request(
        session,
        (PbsSessionCall){"GET", "/previous", json_pack("{s:s}", "archive-name", file),
                         .max = max},
        &failure);
    if (*content || wire_error_code(failure) == WIRE_ERROR_FAILED ||
        backup_error_is_damage(failure))
        return TRUE;
    return wire_pass(error, &failure);
}

static json_t *parse_manifest(GBytes *blob)
{
    size_t size = 0;
    g_autofree char *text = g_malloc(BACKUP_FILE_MAX);
    return blob_read(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), text,
                     BACKUP_FILE_MAX, &size, NULL)
               ? json_loadb(text, size, 0, NULL)
               : NULL;
}

/* Downloads the previous backup's indexes, so that this backup can reference their chunks. */
static gboolean load_previous_indexes(const Session *session, GError **error)
{
    g_autoptr(GBytes) blob = NULL;
    if (!download_file_of_previous_backup(session, BACKUP_MANIFEST,
                                          blob_max_size(BACKUP_FILE_MAX), &blob, error))
        return FALSE;

    g_autoptr(json_t) manifest = blob ? parse_manifest(blob) : NULL;
    const json_t *files = json_object_get(manifest, "files");
    for (size_t i = 0; i < MIN(json_array_size(files), FILES_MAX); i++) {
        const char *file = wire_get_string(json_array_get(files, i), "filename", "");
        g_autoptr(GBytes) content = NULL;
        if (g_str_has_suffix(file, "idx") && backup_name_part_is_valid(file, strlen(file)) &&
            !download_file_of_previous_backup(session, file, INDEX_FILE_MAX, &content, error))
            return FALSE;

        g_autoptr(BackupIndex) index = content
                                           ? backup_index_parse(g_bytes_get_data(content, NULL),
                                                                g_bytes_get_size(content), NULL)
                                           : NULL;
        for (guint k = 0;
             index && k < index->count && g_hash_table_size(session->known) < CHUNK_COUNT_MAX;
             k++)
            chunk_table_add(session->known, backup_index_digest_at(index, k), NULL, 0);
    }
    return TRUE;
}

/* Creates each level of the backup's namespace below the store's namespace. */
static gboolean create_backup_namespace(BackupStore *store, const char *name, GError **error)
{
    g_auto(GStrv) words = g_strsplit(name, "/", -1);
    g_autoptr(GString) parent = g_string_new(pbs_client_of_store(store)->namespace);
    for (char **word = words; g_str_equal(*word, "ns"); word += 2) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) made =
            pbs_client_call(pbs_client_of_store(store), "POST", "namespace",
                            json_pack("{s:s,s:s*}", "name", word[1], "parent",
                                      parent->len ? parent->str : NULL),
                            &failure);
        text_append_item(parent, "/", "%s", word[1]);
        if (!made && wire_error_code(failure) != WIRE_ERROR_CONFLICT)
            return wire_fail(error, wire_error_code(failure),
                             "cannot create the namespace %s, so add it on the server: %s",
                             parent->str, failure->message);
    }
    return TRUE;
}

/* The server refuses a writer if it cannot load the manifest of the group's last backup. Takes
 * ownership of *failure. */
static void explain_backup_session_refusal(BackupStore *store, const char *name,
                                           GError **failure, GError **error)
{
    g_autofree char *group = g_path_get_dirname(name);
    g_autoptr(GPtrArray) present = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    if (wire_error_code(*failure) == WIRE_ERROR_FAILED)
        (void)store->ops->list(store, group, present, NULL);

    PTR_EACH (const Backup, backup, present) {
        if (backup->problem && !backup->unreadable)
            g_prefix_error(failure,
                           "%s accepts no backup after the damaged %s, so delete that one with "
                           "'gantry backup rm': ",
                           store->label, backup->name);
        if (backup->problem || backup->manifest)
            break;
    }

    g_propagate_error(error, g_steal_pointer(failure));
}

BackupSession *pbs_store_open_writer_for_copy(BackupStore *store, const char *name,
                                              const Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    Session *session = open_pbs_session_for_backup(store, name, TRUE, job, &failure);
    if (!session && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        explain_backup_session_refusal(store, name, &failure, error);
    else if (!session && create_backup_namespace(store, name, error))
        session = open_pbs_session_for_backup(store, name, TRUE, job, error);
    if (!session)
        return NULL;

    if (load_previous_indexes(session, error))
        return &session->base;
    pbs_store_close_session(&session->base);
    return NULL;
}

BackupSession *pbs_store_open_writer(BackupStore *store, const char *group, gint64 earliest,
                                     const Job *job, GError **error)
{
    g_autofree char *name =
        backup_name_from_group_and_time(group, MAX(earliest, wire_now_unix_seconds()));
    return pbs_store_open_writer_for_copy(store, name, job, error);
}

/* ---- reading ---- */

GBytes *pbs_store_get_file(BackupSession *session, const char *file, size_t max, GError **error)
{
    return send_pbs_session_request(
        (Session *)session,
        (PbsSessionCall){"GET", "/download", json_pack("{s:s}", "file-name", file), .max = max},
        error);
}

static GBytes *read_spooled_chunk(Session *session, const ChunkDigest *digest, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&session->mutex);
    const SpooledChunk *spooled = g_hash_table_lookup(session->spooled, digest);
    if (!spooled)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "the backup chunk has no temporary copy in /var/tmp");

    g_autofree guint8 *blob = g_malloc(spooled->length);
    if (lseek(session->spool, spooled->offset, SEEK_SET) < 0 ||
        !io_read_all(session->spool, blob, spooled->length))
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE,
                                    "cannot read the chunk's copy in /var/tmp");
    return g_bytes_new_take(g_steal_pointer(&blob), spooled->length);
}

/* A server that has lost its datastore's mount finds no chunk either. */
static gboolean check_backup_is_present(BackupSession *session, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GBytes) manifest =
        pbs_store_get_file(session, BACKUP_MANIFEST, blob_max_size(BACKUP_FILE_MAX), &failure);
    if (manifest)
        return TRUE;
    if (!backup_error_is_damage(failure))
        return wire_pass(error, &failure);

    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "the backup %s has disappeared while it was read: check on the server "
                     "that the datastore's disk is mounted",
                     session->name);
}

GBytes *pbs_store_get_chunk(BackupSession *base, const ChunkDigest *digest, GError **error)
{
    Session *session = (Session *)base;
    if (session->writes)
        return read_spooled_chunk(session, digest, error);

    g_autoptr(GError) failure = NULL;
    GBytes *blob = send_pbs_session_request(
        session,
        (PbsSessionCall){"GET", "/chunk",
                         json_pack("{s:o}", "digest", chunk_digest_to_json(digest)),
                         .max = blob_max_size(CHUNK_MAX)},
        &failure);
    if (blob)
        return blob;

    if (backup_error_is_damage(failure) && !check_backup_is_present(base, error))
        return NULL;
    return wire_pass_null(error, &failure);
}

/* ---- indexes ---- */

/* Creates an index on the server. Returns its ID, or 0 on failure. */
static gint64 create_pbs_chunk_index(const Session *session, const char *file,
                                     const BackupIndex *index, GError **error)
{
    const PbsClient *client = pbs_client_of_store(session->base.store);
    if (!backup_store_check_chunk_size(session->base.store, index, error))
        return 0;

    const PbsSessionCall what = {
        "POST", index->fixed ? "/fixed_index" : "/dynamic_index",
        json_pack("{s:s,s:o*}", "archive-name", file, "size",
                  index->fixed ? json_integer((json_int_t)index->size) : NULL)};
    g_autoptr(json_t) number =
        pbs_client_parse_reply(client, send_pbs_session_request(session, what, error), error);
    if (!number)
        return 0;

    if (json_integer_value(number) <= 0) {
        (void)pbs_client_fail_invalid_reply(client, error);
        return 0;
    }
    return json_integer_value(number);
}

static gboolean upload_index_entries(const Session *session, gint64 number,
                                     const BackupIndex *index, GError **error)
{
    ChunkDigest sum;
    for (guint from = 0; from < index->count; from += APPEND_MAX) {
        json_t *digests = json_array(), *offsets = json_array();
        for (guint i = from; i < MIN(from + APPEND_MAX, index->count); i++) {
            json_array_append_new(digests,
                                  chunk_digest_to_json(backup_index_digest_at(index, i)));
            json_array_append_new(
                offsets, json_integer((json_int_t)backup_index_chunk_offset(index, i)));
        }

        if (!call_discarding_reply(
                session,
                (PbsSessionCall){"PUT", index->fixed ? "/fixed_index" : "/dynamic_index",
                                 json_pack("{s:I,s:o,s:o}", "wid", (json_int_t)number,
                                           "digest-list", digests, "offset-list", offsets)},
                error))
            return FALSE;
    }

    backup_index_checksum(index, &sum);
    return call_discarding_reply(
        session,
        (PbsSessionCall){"POST", index->fixed ? "/fixed_close" : "/dynamic_close",
                         json_pack("{s:I,s:I,s:I,s:o}", "wid", (json_int_t)number,
                                   "chunk-count", (json_int_t)index->count, "size",
                                   (json_int_t)index->size, "csum",
                                   chunk_digest_to_json(&sum))},
        error);
}

void pbs_store_begin_index(BackupSession *base, const char *file)
{
    Session *session = (Session *)base;
    text_replace_with_copy(&session->begun, file);
    session->upload = 0;
}

/* Returns the server's ID of the index being uploaded, created on first use; 0 on failure. */
static gint64 get_or_create_upload_index_id(Session *session, const BackupIndex *index,
                                            GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&session->mutex);
    g_assert(session->begun);
    if (!session->upload)
        session->upload = create_pbs_chunk_index(session, session->begun, index, error);
    return session->upload;
}

gboolean pbs_store_put_index(BackupSession *base, const char *file, const BackupIndex *index,
                             GError **error)
{
    Session *session = (Session *)base;
    gint64 number;
    if (g_strcmp0(file, session->begun) == 0)
        number = get_or_create_upload_index_id(session, index, error);
    else
        number = create_pbs_chunk_index(session, file, index, error);
    if (number <= 0)
        return FALSE;

    return upload_index_entries(session, number, index, error);
}

/* ---- chunks ---- */

gboolean pbs_store_has_chunk(BackupSession *base, const ChunkDigest *digest)
{
    Session *session = (Session *)base;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&session->mutex);
    return g_hash_table_contains(session->known, digest);
}

static gboolean spool_chunk(Session *session, const ChunkDigest *digest, GBytes *blob,
                            GError **error)
{
    char path[] = SPOOL;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&session->mutex);
    if (g_hash_table_contains(session->spooled, digest))
        return TRUE;

    if (session->spool < 0 && (session->spool = mkostemp(path, O_CLOEXEC)) >= 0)
        (void)unlink(path);
    const SpooledChunk spooled = {session->spool < 0 ? -1 : lseek(session->spool, 0, SEEK_END),
                                  g_bytes_get_size(blob)};
    if (spooled.offset < 0 ||
        !io_write_all(session->spool, g_bytes_get_data(blob, NULL), spooled.length))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot store the container's file list in /var/tmp");

    chunk_table_add(session->spooled, digest, &spooled, sizeof spooled);
    return TRUE;
}

gboolean pbs_store_put_chunk(BackupSession *base, const BackupChunk *chunk, ChunkPut *put,
                             GError **error)
{
    Session *session = (Session *)base;
    const gboolean known = pbs_store_has_chunk(base, &chunk->digest);
    *put = (ChunkPut){0};
    if (known && !chunk->reread)
        return TRUE;

    g_autoptr(GBytes) blob = backup_chunk_to_blob(base, chunk, error);
    if (!blob)
        return FALSE;
    if (chunk->reread && !spool_chunk(session, &chunk->digest, blob, error))
        return FALSE;
    if (known)
        return TRUE;

    const gint64 number = get_or_create_upload_index_id(session, chunk->index, error);
    if (!number ||
        !call_discarding_reply(
            session,
            (PbsSessionCall){"POST", chunk->index->fixed ? "/fixed_chunk" : "/dynamic_chunk",
                             json_pack("{s:I,s:o,s:I,s:I}", "wid", (json_int_t)number, "digest",
                                       chunk_digest_to_json(&chunk->digest), "size",
                                       (json_int_t)chunk->length, "encoded-size",
                                       (json_int_t)g_bytes_get_size(blob)),
                             blob},
            error))
        return FALSE;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&session->mutex);
    chunk_table_add(session->known, &chunk->digest, NULL, 0);
    put->stored = g_bytes_get_size(blob);
    return TRUE;
}

/* ---- blobs and finishing ---- */

/* Ignores the `secret` flag: the server's permissions control who may read a file. */
gboolean pbs_store_put_blob(BackupSession *session, const char *file, GBytes *blob,
                            gboolean secret, GError **error)
{
    return call_discarding_reply(
        (Session *)session,
        (PbsSessionCall){"POST", "/blob",
                         json_pack("{s:s,s:I}", "file-name", file, "encoded-size",
                                   (json_int_t)g_bytes_get_size(blob)),
                         blob},
        error);
}

/* Closes the connection at once: the server keeps the backup locked while it is open. */
gboolean pbs_store_finish(BackupSession *base, GBytes *manifest, GError **error)
{
    Session *session = (Session *)base;
    if (!pbs_store_put_blob(base, BACKUP_MANIFEST, manifest, FALSE, error) ||
        !call_discarding_reply(session, (PbsSessionCall){"POST", "/finish", .slow = TRUE},
                               error))
        return FALSE;
    g_clear_pointer(&session->connection, pbs_http2_free);
    return TRUE;
}
