/* The cache of chunks. The store loses its chunk, so only the cache can answer. */
#include "backend/backup/chunk_cache.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/storage/tree/tree.h"

#include <glib/gstdio.h>

static const char content[] = "a chunk";

static gboolean can_read(ChunkCache *cache, BackupSession *session, const ChunkDigest *digest)
{
    char data[sizeof content];
    if (!chunk_cache_read(cache, session, digest, data, sizeof data, NULL))
        return FALSE;

    g_assert_cmpmem(data, sizeof data, content, sizeof content);
    return TRUE;
}

static void read_lost_chunk(BackupStore *store, const char *path)
{
    g_autoptr(BackupWriter) writer = backup_writer_new(store, "ct/100", NULL, NULL);
    BackupSession *session = writer->session;
    BackupChunk chunk = {.length = sizeof content, .data = content};
    chunk_digest_compute(content, sizeof content, &chunk.digest);
    g_assert_true(store->ops->put_chunk(session, &chunk, &(ChunkPut){0}, NULL));

    g_autoptr(ChunkCache) cache = chunk_cache_new();
    g_assert_true(can_read(cache, session, &chunk.digest));

    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(&chunk.digest, text);
    g_autofree char *file = g_strdup_printf("%s/.chunks/%.4s/%s", path, text, text);
    g_assert_cmpint(g_unlink(file), ==, 0);
    g_assert_false(can_read(NULL, session, &chunk.digest));

    chunk_cache_drop_unused(cache);
    g_assert_true(can_read(cache, session, &chunk.digest));

    /* Not with another length, nor for a backup with another key. */
    char longer[sizeof content + 1];
    g_assert_false(
        chunk_cache_read(cache, session, &chunk.digest, longer, sizeof longer, NULL));
    g_autoptr(BackupKey) key = backup_key_new(NULL);
    session->key = key;
    g_assert_false(can_read(cache, session, &chunk.digest));
    session->key = NULL;

    chunk_cache_drop_unused(cache);
    chunk_cache_drop_unused(cache);
    g_assert_false(can_read(cache, session, &chunk.digest));
}

static void test_lost_chunk(void)
{
    g_autofree char *directory = g_dir_make_tmp("backup-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "store", NULL);
    BackupStore *store = datastore_open(path, TRUE, NULL);
    read_lost_chunk(store, path);

    backup_store_close(store);
    g_assert_true(dir_tree_remove(directory, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/chunk-cache/lost-chunk", test_lost_chunk);
    return g_test_run();
}
