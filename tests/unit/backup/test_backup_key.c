/* Keys of backups against values that Proxmox Backup Server's own tests have or that were
 * computed from its documentation; and what a changed backup gets. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/base/error.h"
#include "backend/storage/tree/tree.h"

#include <openssl/evp.h>
#include <string.h>

static BackupKey *counting_key(void)
{
    guint8 bytes[BACKUP_KEY_BYTES];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (guint8)i;
    return backup_key_new(bytes);
}

static void test_values(void)
{
    static const char hex[] = "7b6785be222d4cf0241b2267000102030405060708090a0b0c0d0e0f"
                              "11ff6d75324a6611f7b6c67cc7de332a060ec3";
    guint8 blob[sizeof hex / 2], data[3];
    char text[CHUNK_DIGEST_TEXT];
    ChunkDigest digest;
    size_t size;

    g_autoptr(BackupKey) key = counting_key();
    g_autoptr(BackupKey) other = backup_key_new(NULL);
    g_assert_cmpstr(key->fingerprint, ==,
                    "0e:ab:d4:46:0b:6e:b9:ca:34:50:23:de:e2:b7:78:c7:"
                    "90:e5:4a:16:83:b9:65:9c:0a:57:ae:19:90:90:15:9b");

    backup_key_hash_chunk(key, "abc", 3, &digest);
    chunk_digest_to_hex(&digest, text);
    g_assert_cmpstr(text, ==,
                    "ae52f0812a2f1ac3f368d9295cf6419bdff5fe1fe197e48052dd2f7e6d00a6fd");

    for (size_t i = 0; i < sizeof blob; i++)
        blob[i] = (guint8)(g_ascii_xdigit_value(hex[2 * i]) * 16 +
                           g_ascii_xdigit_value(hex[2 * i + 1]));
    g_assert_true(blob_decode(key, blob, sizeof blob, data, sizeof data, &size, NULL));
    g_assert_cmpmem(data, size, "abc", 3);
    g_assert_false(blob_decode(other, blob, sizeof blob, data, sizeof data, &size, NULL));
    g_assert_false(blob_read(blob, sizeof blob, data, sizeof data, &size, NULL));

    for (size_t i = 0; i < sizeof blob; i++) {
        g_assert_false(blob_decode(key, blob, i, data, sizeof data, &size, NULL));
        blob[i] ^= 1;
        g_assert_false(blob_decode(key, blob, sizeof blob, data, sizeof data, &size, NULL));
        blob[i] ^= 1;
    }
}

static json_t *file_json(const char *name, const char *mode, const char *pair)
{
    g_autoptr(GString) sum = g_string_new(NULL);
    while (sum->len < 64)
        g_string_append(sum, pair);
    return json_pack("{s:s,s:i,s:s,s:s}", "filename", name, "size", 200, "csum", sum->str,
                     "crypt-mode", mode);
}

static void test_signature(void)
{
    guint8 bytes[BACKUP_KEY_BYTES];
    char signature[CHUNK_DIGEST_TEXT];
    g_assert_true(
        EVP_PBE_scrypt("test", 4, NULL, 0, 65536, 8, 1, 1 << 27, bytes, sizeof bytes));
    g_autoptr(BackupKey) key = backup_key_new(bytes);

    g_autoptr(json_t) manifest = json_pack(
        "{s:s,s:s,s:i,s:[o,o],s:{s:s},s:n}", "backup-type", "host", "backup-id", "elsa",
        "backup-time", 1593179765, "files", file_json("test1.img.fidx", "encrypt", "01"),
        file_json("abc.blob", "none", "02"), "unprotected", "note", "any", "signature");

    backup_key_sign(key, manifest, signature);
    g_assert_cmpstr(signature, ==,
                    "d7b446fb7db081662081d4b40fedd858a1d6307a5aff4ecff7d5bf4fd35679e9");
}

static void assert_refused(const char *text, const char *passphrase, const char *field)
{
    g_autoptr(GError) error = NULL;
    g_assert_null(backup_key_parse(text, passphrase, &error));
    g_assert_cmpstr(wire_error_get_field_name(error), ==, field);
}

static void test_file(void)
{
    g_autoptr(BackupKey) key = counting_key();
    g_autofree char *clear = backup_key_serialize(key, NULL, NULL);
    g_autofree char *paper = g_strconcat("-----BEGIN PROXMOX BACKUP KEY-----\n", clear,
                                         "\n-----END PROXMOX BACKUP KEY-----\n", NULL);
    g_autofree char *locked = backup_key_serialize(key, "sesame", NULL);
    g_autoptr(BackupKey) first = backup_key_parse(paper, NULL, NULL);
    g_autoptr(BackupKey) second = backup_key_parse(locked, "sesame", NULL);
    g_assert_cmpmem(first, sizeof *first, key, sizeof *key);
    g_assert_cmpmem(second, sizeof *second, key, sizeof *key);
    g_assert_null(backup_key_serialize(key, "four", NULL));
    assert_refused(locked, NULL, "passphrase");
    assert_refused(locked, "barley", "passphrase");
    assert_refused("ssh-ed25519 AAAA", NULL, "key");

    g_autoptr(GString) changed = g_string_new(clear);
    g_assert_cmpuint(g_string_replace(changed, "AAEC", "AAED", 1), ==, 1);
    assert_refused(changed->str, NULL, "key");
    g_string_assign(changed, locked);
    g_assert_cmpuint(g_string_replace(changed, ": 65536", ": 1073741824", 1), ==, 1);
    assert_refused(changed->str, "sesame", "key");
}

/* Writes the manifest with that member changed, and says why the backup is refused then. */
static void assert_forged(BackupStore *store, const char *name, const json_t *manifest,
                          const char *member, json_t *value)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) forged = json_deep_copy(manifest);
    json_object_set_new(forged, member, value);
    g_autoptr(GBytes) blob = backup_manifest_encode(forged);
    g_autofree char *path = g_build_filename(store->label, name, BACKUP_MANIFEST, NULL);
    g_assert_true(g_file_set_contents(path, g_bytes_get_data(blob, NULL),
                                      (gssize)g_bytes_get_size(blob), NULL));

    g_assert_null(backup_reader_open(store, name, NULL, &error));
    g_assert_nonnull(strstr(error->message, "signature"));
}

static void key_free(gpointer key)
{
    backup_key_free(key);
}

static void test_backup(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *directory = g_dir_make_tmp("backup-key-XXXXXX", NULL);
    g_autoptr(BackupStore) store = datastore_open(directory, TRUE, NULL);
    store->keys = g_ptr_array_new_with_free_func(key_free);
    g_ptr_array_add(store->keys, backup_key_new(NULL));
    g_ptr_array_add(store->keys, counting_key());
    store->key = store->keys->pdata[1];
    g_autoptr(BackupWriter) writer = backup_writer_new(store, "vm/100", NULL, NULL);
    const char *name = backup_writer_get_backup_name(writer);
    g_assert_true(backup_writer_add_blob(writer, "a.blob", "abc", 3, NULL));
    g_assert_true(backup_writer_finish(writer, NULL, NULL));
    g_autoptr(Backup) last = backup_find_last(store, "vm/100", NULL, NULL);
    g_assert_nonnull(last);

    /* After a change of keys it is still read, but nothing is built on it. */
    store->key = store->keys->pdata[0];
    g_assert_null(backup_find_last(store, "vm/100", NULL, NULL));
    g_assert_true(store->ops->set_notes(store, name, "not signed", NULL));
    g_autoptr(BackupReader) reader = backup_reader_open(store, name, NULL, NULL);
    g_autoptr(GBytes) blob = backup_reader_read_blob(reader, "a.blob", NULL);
    g_assert_cmpmem(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), "abc", 3);

    assert_forged(store, name, last->manifest, "files", json_array());
    assert_forged(store, name, last->manifest, "signature", json_null());
    g_ptr_array_remove_index(store->keys, 1);
    g_assert_null(backup_reader_open(store, name, NULL, &error));
    g_assert_nonnull(strstr(error->message, "the key 0e:ab:d4:46:0b:6e:b9:ca,"));
    g_assert_true(dir_tree_remove(directory, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup_key/values", test_values);
    g_test_add_func("/backup_key/signature", test_signature);
    g_test_add_func("/backup_key/file", test_file);
    g_test_add_func("/backup_key/backup", test_backup);
    return g_test_run();
}
