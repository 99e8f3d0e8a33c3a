/* The format of backups, against known values. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/disk.h"
#include "backend/backup/name.h"
#include "backend/backup/pxar/private.h"

#include <string.h>

static void assert_digest(const ChunkDigest *digest, const char *expected)
{
    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(digest, text);
    g_assert_cmpstr(text, ==, expected);
}

static void test_blob(void)
{
    static const guint8 expected[] = {0x42, 0xab, 0x38, 0x07, 0xbe, 0x83, 0x70, 0xa1,
                                      0xc2, 0x41, 0x24, 0x35, 'a',  'b',  'c'};
    guint8 blob[256], data[8192];
    size_t size;
    g_autoptr(GError) error = NULL;
    g_assert_cmpmem(blob, blob_write(blob, "abc", 3), expected, sizeof expected);
    g_assert_true(blob_read(expected, sizeof expected, data, sizeof data, &size, &error));
    g_assert_cmpmem(data, size, "abc", 3);

    memset(data, 7, sizeof data);
    g_autofree guint8 *packed = g_malloc(blob_max_size(sizeof data));
    size_t length = blob_write(packed, data, sizeof data);
    g_assert_cmpuint(length, <, 100);
    g_assert_true(blob_read(packed, length, data, sizeof data, &size, &error));
    g_assert_cmpuint(size, ==, sizeof data);
    g_assert_false(blob_read(packed, length, data, sizeof data - 1, &size, NULL));
    for (size_t i = 0; i < length; i++) {
        packed[i] ^= 4;
        g_assert_false(blob_read(packed, length, data, sizeof data, &size, NULL));
        packed[i] ^= 4;
    }
}

static void test_index(void)
{
    ChunkDigest sum;
    g_autofree guint8 *zeros = g_malloc0(CHUNK_SIZE);
    g_autoptr(BackupIndex) fixed = backup_index_new_fixed(CHUNK_SIZE + 3, CHUNK_SIZE);
    g_autoptr(BackupIndex) dynamic = backup_index_new_dynamic();
    (void)backup_index_append(dynamic, CHUNK_SIZE);
    (void)backup_index_append(dynamic, 3);
    g_assert_cmpuint(fixed->count, ==, 2);
    g_assert_cmpuint(backup_index_chunk_length(fixed, 1), ==, 3);

    BackupIndex *both[] = {fixed, dynamic};
    for (size_t i = 0; i < G_N_ELEMENTS(both); i++) {
        chunk_digest_compute(zeros, CHUNK_SIZE, backup_index_digest_at(both[i], 0));
        chunk_digest_compute("abc", 3, backup_index_digest_at(both[i], 1));
        backup_index_checksum(both[i], &sum);
        assert_digest(
            &sum, i == 0 ? "3fa6db8310a97daafad66b46d1d89070c4fe821f88b40cb9a06fa9aca84e30ce"
                         : "02b99e9bb873bc892fd0dcdc36e4e82331de03bc3799a7919a19a8ed38145ffa");

        g_autoptr(GBytes) file = backup_index_serialize(both[i]);
        gsize length;
        const guint8 *data = g_bytes_get_data(file, &length);
        g_autoptr(BackupIndex) again = backup_index_parse(data, length, NULL);
        g_assert_nonnull(again);
        g_assert_cmpuint(again->size, ==, CHUNK_SIZE + 3);
        g_assert_cmpuint(backup_index_find_chunk(again, CHUNK_SIZE - 1), ==, 0);
        g_assert_cmpuint(backup_index_find_chunk(again, CHUNK_SIZE), ==, 1);

        g_assert_null(backup_index_parse(data, length - 1, NULL));
        g_autofree guint8 *wrong = g_memdup2(data, length);
        wrong[length - 1] ^= 1;
        g_assert_null(backup_index_parse(wrong, length, NULL));
    }

    assert_digest(backup_index_digest_at(fixed, 0),
                  "bb9f8df61474d25e71fa00722318cd387396ca1736605e1248821cc0de3d3af8");
}

static void test_names(void)
{
    static const char *const bad[] = {"vm/100",
                                      "vm/../2026-12-17T20:00:00Z",
                                      "x/1/2026-12-17T20:00:00Z",
                                      "vm/1/2026-12-17T20:00:61Z",
                                      "vm/1/2026-13-17T20:00:00Z",
                                      "a/b/vm/1/2026-12-17T20:00:00Z",
                                      "/vm/1/2026-12-17T20:00:00Z",
                                      "vm/.1/2026-12-17T20:00:00Z",
                                      "vm/1/2026-12-17T20:00:00Z/"};

    g_autofree char *group = NULL;
    gint64 time;
    g_assert_true(
        backup_name_split("ns/a/ns/b/ct/web-1/2026-12-17T20:00:00Z", &group, &time, NULL));
    g_assert_cmpstr(group, ==, "ns/a/ns/b/ct/web-1");
    g_assert_cmpint(time, ==, 1797537600);

    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_autofree char *none = NULL;
        g_assert_false(backup_name_split(bad[i], &none, &time, NULL));
    }

    g_assert_cmphex(archive_name_hash("etc"), ==, 0xd0c229edbd411e9a);
    g_assert_cmphex(archive_name_hash("passwd"), ==, 0x5c270b5c54db0265);
}

static void test_goodbye(void)
{
    static const guint64 expected[] = {3, 1, 4, 0, 2};
    g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(GoodbyeRow));
    for (guint64 i = 5; i-- > 0;)
        g_array_append_val(rows, ((GoodbyeRow){.hash = i}));

    archive_goodbye_build_tree(rows);
    for (guint i = 0; i < rows->len; i++)
        g_assert_cmpuint(g_array_index(rows, GoodbyeRow, i).hash, ==, expected[i]);
}

static void test_chunk_size(void)
{
    const guint64 most_small = (guint64)8 << 40;
    const struct {
        guint asked;
        gint64 previous;
        guint64 size;
        guint chosen;
    } cases[] = {
        {0, 0, 1 << 30, 4 << 20}, /* the only size that Proxmox Backup Server reads */
        {0, 4 << 20, 1 << 30, 4 << 20},
        {0, 1 << 20, 1 << 30, 1 << 20},
        {1 << 20, 0, 1 << 30, 1 << 20},
        {1 << 20, 4 << 20, 1 << 30, 1 << 20},
        {4 << 20, 1 << 20, 1 << 30, 4 << 20},
        {0, 1 << 20, most_small, 1 << 20},
        {0, 1 << 20, most_small + 1, 4 << 20},
        {1 << 20, 0, most_small + 1, 4 << 20},
        {0, -1, 1 << 30, 4 << 20}, /* a manifest may say anything */
        {0, ((gint64)1 << 32) + (1 << 20), 1 << 30, 4 << 20},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        g_assert_cmpuint(
            disk_choose_chunk_size(cases[i].asked, cases[i].previous, cases[i].size), ==,
            cases[i].chosen);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup/blob", test_blob);
    g_test_add_func("/backup/index", test_index);
    g_test_add_func("/backup/names", test_names);
    g_test_add_func("/backup/goodbye", test_goodbye);
    g_test_add_func("/backup/chunk-size", test_chunk_size);
    return g_test_run();
}
