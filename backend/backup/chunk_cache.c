#include "backend/backup/chunk_cache.h"

#include <string.h>

enum { CACHE_BYTES = 128 << 20 };

/* An encrypted chunk's digest is no secret, so any backup's index may name it. */
typedef struct {
    ChunkDigest digest;
    size_t length;
    char fingerprint[sizeof((BackupKey *)NULL)->fingerprint];
} ChunkName;

typedef struct {
    gboolean is_used;
    guint8 data[];
} CachedChunk;

struct ChunkCache {
    GMutex mutex;
    GHashTable *chunks; /* GBytes with a ChunkName -> CachedChunk */
    size_t bytes;
};

ChunkCache *chunk_cache_new(void)
{
    ChunkCache *cache = g_new0(ChunkCache, 1);
    g_mutex_init(&cache->mutex);
    cache->chunks = g_hash_table_new_full(g_bytes_hash, g_bytes_equal,
                                          (GDestroyNotify)g_bytes_unref, g_free);
    return cache;
}

void chunk_cache_free(ChunkCache *cache)
{
    g_hash_table_unref(cache->chunks);
    g_mutex_clear(&cache->mutex);
    g_free(cache);
}

static gboolean drop_if_unused(gpointer key, gpointer value, gpointer user)
{
    const ChunkName *name = g_bytes_get_data(key, NULL);
    CachedChunk *chunk = value;
    ChunkCache *cache = user;
    if (chunk->is_used) {
        chunk->is_used = FALSE;
        return FALSE;
    }

    cache->bytes -= name->length;
    return TRUE;
}

void chunk_cache_drop_unused(ChunkCache *cache)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache->mutex);
    (void)g_hash_table_foreach_remove(cache->chunks, drop_if_unused, cache);
}

static GBytes *name_chunk(const BackupSession *session, const ChunkDigest *digest,
                          size_t length)
{
    ChunkName *name = g_new0(ChunkName, 1);
    name->digest = *digest;
    name->length = length;
    if (session->key)
        (void)g_strlcpy(name->fingerprint, session->key->fingerprint, sizeof name->fingerprint);
    return g_bytes_new_take(name, sizeof *name);
}

static gboolean copy_from_cache(ChunkCache *cache, GBytes *name, void *data, size_t length)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache->mutex);
    CachedChunk *chunk = g_hash_table_lookup(cache->chunks, name);
    if (!chunk)
        return FALSE;

    chunk->is_used = TRUE;
    memcpy(data, chunk->data, length);
    return TRUE;
}

/* A full cache evicts nothing: each backup is read in the same order, so a chunk would be gone
 * just before its next use. */
static void copy_to_cache(ChunkCache *cache, GBytes *name, const void *data, size_t length)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache->mutex);
    if (cache->bytes + length > CACHE_BYTES || g_hash_table_contains(cache->chunks, name))
        return;

    CachedChunk *chunk = g_malloc(sizeof *chunk + length);
    chunk->is_used = TRUE;
    memcpy(chunk->data, data, length);
    g_hash_table_insert(cache->chunks, g_bytes_ref(name), chunk);
    cache->bytes += length;
}

gboolean chunk_cache_read(ChunkCache *cache, BackupSession *session, const ChunkDigest *digest,
                          void *data, size_t length, GError **error)
{
    if (!cache)
        return backup_chunk_read(session, digest, data, length, error);

    g_autoptr(GBytes) name = name_chunk(session, digest, length);
    if (copy_from_cache(cache, name, data, length))
        return TRUE;

    if (!backup_chunk_read(session, digest, data, length, error))
        return FALSE;

    copy_to_cache(cache, name, data, length);
    return TRUE;
}
