/* Digests that are made side by side against OpenSSL's, which are made one by one. */
#include "backend/backup/backup.h"
#include "backend/backup/chunk_writer.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/backup/sha256.h"
#include "backend/storage/tree/tree.h"

static void fill(guint8 *data, size_t length)
{
    for (size_t i = 0; i < length; i++)
        data[i] = (guint8)g_test_rand_int();
}

/* Each length up to several blocks, so each way to pad, at odd addresses. */
static void test_lengths(void)
{
    const size_t lanes = sha256_lanes();
    if (lanes == 1) {
        g_test_skip("this processor hashes one message at a time");
        return;
    }

    g_autoptr(BackupKey) key = backup_key_new(NULL);
    const BackupKey *keys[] = {NULL, key};
    for (size_t length = 0; length < 300; length++) {
        g_autofree guint8 *data = g_malloc(1 + lanes * length);
        const guint8 *chunks[SHA256_LANES_MAX];
        fill(data, 1 + lanes * length);
        for (size_t lane = 0; lane < lanes; lane++)
            chunks[lane] = data + 1 + lane * length;

        for (size_t k = 0; k < G_N_ELEMENTS(keys); k++) {
            ChunkDigest together[SHA256_LANES_MAX], alone;
            backup_key_hash_chunks_multibuffer(keys[k], chunks, length, together);
            for (size_t lane = 0; lane < lanes; lane++) {
                backup_key_hash_chunk(keys[k], chunks[lane], length, &alone);
                g_assert_true(chunk_digest_equal(&together[lane], &alone));
            }
        }
    }
}

/* glibc reads that only when a program starts. */
static void test_without(gconstpointer tunables)
{
    if (g_test_subprocess()) {
        if (sha256_lanes() > 1)
            test_lengths();
        return;
    }

    g_setenv("GLIBC_TUNABLES", tunables, TRUE);
    g_test_trap_subprocess(NULL, 0, 0);
    g_test_trap_assert_passed();
}

/* Two full sets of lanes, some chunks that are left over, and a short one. */
static void test_packer(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *directory = g_dir_make_tmp("gantry-sha256-XXXXXX", NULL);
    g_autoptr(BackupStore) store = datastore_open(directory, TRUE, NULL);
    g_autoptr(BackupWriter) writer = backup_writer_new(store, "vm/100", NULL, &error);
    g_assert_no_error(error);

    g_autoptr(BackupIndex) index = backup_index_new_fixed(
        (guint64)(2 * SHA256_LANES_MAX + 3) * CHUNK_SIZE_SMALL + 5, CHUNK_SIZE_SMALL);
    g_autofree ChunkDigest *expected = g_new(ChunkDigest, index->count);
    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 1);

    for (guint i = 0; i < index->count; i++) {
        const size_t length = backup_index_chunk_length(index, i);
        guint8 *buffer = chunk_writer_acquire_buffer(packer, NULL);
        memset(buffer, (int)i, length);
        fill(buffer, MIN(length, 1000));
        backup_key_hash_chunk(NULL, buffer, length, &expected[i]);
        chunk_writer_put_chunk(packer, index, i, buffer, length, NULL);
    }
    g_assert_true(chunk_writer_flush(packer, NULL));
    g_assert_cmpuint(chunk_writer_get_stats(packer).new_bytes, ==, index->size);

    g_autofree guint8 *back = g_malloc(CHUNK_SIZE_SMALL);
    for (guint i = 0; i < index->count; i++) {
        g_assert_true(chunk_digest_equal(backup_index_digest_at(index, i), &expected[i]));
        g_assert_true(backup_chunk_read(writer->session, &expected[i], back,
                                        backup_index_chunk_length(index, i), NULL));
    }

    g_clear_pointer(&packer, chunk_writer_free);
    g_clear_pointer(&writer, backup_writer_free);
    g_assert_true(dir_tree_remove(directory, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sha256/lengths", test_lengths);
    g_test_add_data_func("/sha256/without-avx512", "glibc.cpu.hwcaps=-AVX512F", test_without);
    /* glibc cannot hide the SHA extensions, but they are not used without SSSE3. */
    g_test_add_data_func("/sha256/avx2", "glibc.cpu.hwcaps=-AVX512F,-SSSE3", test_without);
    g_test_add_func("/sha256/packer", test_packer);
    return g_test_run();
}
