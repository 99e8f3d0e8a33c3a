/* backup/chunk_cache - keeps the chunks that were read from one backup, for the next.
 *
 * It is for reading the same things from many backups of one store, in turn. It holds only
 * chunks that matched their digests, up to 128 MiB, and gives each only to backups that have
 * the key with which it was read. Any number of threads may use it. */
#pragma once

#include "backend/backup/stream.h"

typedef struct ChunkCache ChunkCache;

ChunkCache *chunk_cache_new(void);
void chunk_cache_free(ChunkCache *cache);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ChunkCache, chunk_cache_free)

/* Drops the chunks that were not read since the last call. */
void chunk_cache_drop_unused(ChunkCache *cache);
/* Like backup_chunk_read(). cache may be NULL. */
gboolean chunk_cache_read(ChunkCache *cache, BackupSession *session, const ChunkDigest *digest,
                          void *data, size_t length, GError **error);

/* Call it before the reader's first use. cache may be NULL, and must outlive the reader. */
void chunk_reader_set_cache(ChunkReader *reader, ChunkCache *cache);
