/* Conversion between a chunk's data and its blob. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/damage.h"
#include "backend/base/error.h"

gboolean backup_store_check_chunk_size(const BackupStore *store, const BackupIndex *index,
                                       GError **error)
{
    return !index->fixed || !store->chunk_size || index->chunk_size == store->chunk_size ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "chunk_size",
                           "%s accepts disks only in chunks of %u MiB: back the VM up with "
                           "--chunk-size %uM",
                           store->label, store->chunk_size >> 20, store->chunk_size >> 20);
}

/* Takes ownership of *failure. */
static gboolean fail_chunk_read(BackupSession *session, const ChunkDigest *digest,
                                GError **failure, GError **error)
{
    backup_damage_report(session, digest, *failure);

    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(digest, text);
    return wire_pass_prefix(error, failure, "chunk %s in %s: ", text, session->store->label);
}

/* A backup that is signed but not encrypted has a key, yet its chunks are plaintext. */
static gboolean decode_chunk(const BackupSession *session, GBytes *encoded,
                             const ChunkDigest *digest, void *data, size_t length,
                             GError **error)
{
    gsize stored;
    size_t size = 0;
    ChunkDigest found;
    const void *blob = g_bytes_get_data(encoded, &stored);
    const BackupKey *key = blob_is_encrypted(blob, stored) ? session->key : NULL;
    if (!blob_decode(key, blob, stored, data, length, &size, error))
        return FALSE;

    backup_key_hash_chunk(key, data, size, &found);
    if (size != length || !chunk_digest_equal(&found, digest))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "the chunk is damaged: its data does not match its digest");
    return TRUE;
}

/* Verifies a chunk so that corruption does not spread to a copy. Without the key, only the
 * checksum can be verified. */
static gboolean verify_chunk_for_copy(const BackupSession *session, GBytes *encoded,
                                      const ChunkDigest *digest, void *data, size_t length,
                                      GError **error)
{
    gsize stored;
    const void *blob = g_bytes_get_data(encoded, &stored);
    if (session->key || !blob_is_encrypted(blob, stored))
        return decode_chunk(session, encoded, digest, data, length, error);

    if (!blob_is_intact(blob, stored))
        return wire_fail(error, WIRE_ERROR_PARSE, "the data is damaged: its checksum is wrong");
    return TRUE;
}

typedef gboolean (*ChunkCheck)(const BackupSession *session, GBytes *encoded,
                               const ChunkDigest *digest, void *data, size_t length,
                               GError **error);

static GBytes *get_checked_blob(BackupSession *session, const ChunkDigest *digest,
                                ChunkCheck check, void *data, size_t length, GError **error)
{
    const BackupStoreOps *ops = session->store->ops;
    g_autoptr(GBytes) blob = ops->get_chunk(session, digest, error);
    if (!blob)
        return NULL;

    g_autoptr(GError) failure = NULL;
    if (check(session, blob, digest, data, length, &failure))
        return g_steal_pointer(&blob);
    if (!ops->recover_chunk)
        return wire_pass_null(error, &failure);

    g_autoptr(GBytes) other = ops->recover_chunk(session, digest, error);
    if (!other)
        return NULL;
    if (!check(session, other, digest, data, length, error))
        return NULL;
    return g_steal_pointer(&other);
}

gboolean backup_chunk_read(BackupSession *session, const ChunkDigest *digest, void *data,
                           size_t length, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GBytes) blob =
        get_checked_blob(session, digest, decode_chunk, data, length, &failure);
    if (!blob)
        return fail_chunk_read(session, digest, &failure, error);
    return TRUE;
}

GBytes *backup_chunk_to_blob(const BackupSession *session, const BackupChunk *chunk,
                             GError **error)
{
    if (chunk->data) {
        guint8 *buffer = g_malloc(blob_max_size(chunk->length) + BACKUP_BLOB_ALIGNMENT);
        guint8 *blob =
            buffer + BACKUP_BLOB_ALIGNMENT - (guintptr)buffer % BACKUP_BLOB_ALIGNMENT;
        return g_bytes_new_with_free_func(
            blob, blob_encode(session->key, blob, chunk->data, chunk->length), g_free, buffer);
    }

    g_autoptr(GError) failure = NULL;
    g_autofree guint8 *data = g_malloc(chunk->length);
    GBytes *blob = get_checked_blob(chunk->from, &chunk->digest, verify_chunk_for_copy, data,
                                    chunk->length, &failure);
    if (!blob)
        (void)fail_chunk_read(chunk->from, &chunk->digest, &failure, error);
    return blob;
}

gboolean backup_error_is_damage(const GError *error)
{
    const WireErrorCode code = wire_error_code(error);
    return code == WIRE_ERROR_NOT_FOUND || code == WIRE_ERROR_PARSE;
}

gboolean backup_error_is_outage(const GError *error)
{
    const WireErrorCode code = wire_error_code(error);
    return code == WIRE_ERROR_UNAVAILABLE || code == WIRE_ERROR_TIMEOUT ||
           code == WIRE_ERROR_CANCELLED;
}

gboolean backup_fail_damaged(GError **error, GError *damage)
{
    if (backup_error_is_damage(damage))
        g_prefix_error(&damage, "the backup is damaged (--salvage restores the rest; run "
                                "'gantry backup verify' to look for more damage): ");
    return wire_pass(error, &damage);
}
