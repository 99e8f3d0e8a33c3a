/* The store of backups: what is written is read again, also by tests/lib/datastore.py, which
 * shares no code with it. All that needs a store runs against a datastore and against a server
 * (backup_server.h). */
#include "tests/unit/backup/backup_server.h"

#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/backup/name.h"
#include "backend/backup/prune.h"
#include "backend/backup/pxar/private.h"
#include "backend/base/error.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---- a store ---- */

typedef struct {
    BackupStore *store;
    char *directory; /* the test's own */
    char *path;      /* of the datastore; NULL: it is a server */
} Fixture;

static void set_up(Fixture *fixture, gconstpointer is_server)
{
    fixture->directory = g_dir_make_tmp("backup-XXXXXX", NULL);
    fixture->path = is_server ? NULL : g_build_filename(fixture->directory, "store", NULL);
    fixture->store =
        is_server ? backup_server_new() : datastore_open(fixture->path, TRUE, NULL);
    g_assert_nonnull(fixture->store);
}

static void tear_down(Fixture *fixture, gconstpointer is_server)
{
    backup_store_close(fixture->store);
    g_assert_true(dir_tree_remove(fixture->directory, NULL));
    g_free(fixture->directory);
    g_free(fixture->path);
}

/* What the reader in Python prints. */
static char *look(const char *what, const Fixture *fixture, const char *backup,
                  const char *name)
{
    g_autofree char *program =
        g_build_filename(g_getenv("SOURCE_ROOT"), "tests/lib/datastore.py", NULL);
    g_autofree char *copy = g_build_filename(fixture->directory, "export", NULL);
    const char *argv[] = {"python3", program, what, fixture->path ? fixture->path : copy,
                          backup,    name,    NULL};
    char *output = NULL;
    int status;

    if (!fixture->path)
        backup_server_export(fixture->store, copy);
    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)argv, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, &output, NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);

    g_assert_true(dir_tree_remove(copy, NULL));
    return output;
}

static ChunkDigest chunk_of(BackupStore *store, const char *backup, guint place)
{
    g_autoptr(BackupReader) reader = backup_reader_open(store, backup, NULL, NULL);
    g_autoptr(BackupIndex) index =
        backup_reader_read_index(reader, "drive-scsi0.img.fidx", NULL);
    return *backup_index_digest_at(index, place);
}

static char *chunk_path(const Fixture *fixture, const ChunkDigest *digest)
{
    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(digest, text);
    return g_strdup_printf("%s/.chunks/%.4s/%s", fixture->path, text, text);
}

/* As it is stored, past the table; NULL: it is not there. */
static GByteArray *stored_chunk(const Fixture *fixture, const ChunkDigest *digest)
{
    char *content;
    gsize length;
    if (!fixture->path) {
        GBytes *blob = backup_server_chunk(fixture->store, digest);
        return blob ? g_bytes_unref_to_array(g_bytes_ref(blob)) : NULL;
    }

    g_autofree char *path = chunk_path(fixture, digest);
    return g_file_get_contents(path, &content, &length, NULL)
               ? g_byte_array_new_take((guint8 *)content, length)
               : NULL;
}

static gboolean has_chunk(const Fixture *fixture, const ChunkDigest *digest)
{
    g_autoptr(GByteArray) blob = stored_chunk(fixture, digest);
    return blob != NULL;
}

static void replace_chunk(const Fixture *fixture, const ChunkDigest *digest, const guint8 *blob,
                          gsize length)
{
    g_autofree char *path = fixture->path ? chunk_path(fixture, digest) : NULL;
    if (path)
        g_assert_true(g_file_set_contents(path, (const char *)blob, (gssize)length, NULL));
    else
        backup_server_replace_chunk(fixture->store, digest, g_bytes_new(blob, length));
}

static void fill(guint8 *data, size_t length, guint32 seed)
{
    for (size_t i = 0; i < length; i++)
        data[i] = (guint8)((seed = seed * 1664525 + 1013904223) >> 24);
}

/* An image of so many chunks; those from `changed` on have other data in each round. */
static char *save_image(BackupStore *store, const char *group, guint chunks, guint changed,
                        guint32 round, ChunkWriterStats *stats)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(BackupWriter) writer = backup_writer_new(store, group, NULL, &error);
    g_assert_no_error(error);

    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 2);
    g_autoptr(BackupIndex) index =
        backup_index_new_fixed((guint64)chunks * CHUNK_SIZE + 5, CHUNK_SIZE);
    for (guint i = 0; i < index->count; i++) {
        size_t length = backup_index_chunk_length(index, i);
        if (i == 1) {
            g_assert_true(chunk_writer_put_zero_chunk(packer, index, i, &error));
            continue;
        }

        guint8 *buffer = chunk_writer_acquire_buffer(packer, &error);
        fill(buffer, length, i + (i >= changed ? 1000 * round : 0));
        chunk_writer_put_chunk(packer, index, i, buffer, length, NULL);
    }

    g_assert_true(chunk_writer_flush(packer, &error));
    *stats = chunk_writer_get_stats(packer);

    g_assert_true(backup_writer_add_index(writer, "drive-scsi0.img.fidx", index, &error));
    g_assert_true(backup_writer_add_blob(writer, "domain.xml.blob", "<domain/>", 9, &error));
    g_assert_true(backup_writer_finish(writer, NULL, &error));
    g_assert_no_error(error);
    return g_strdup(backup_writer_get_backup_name(writer));
}

/* A server does its own locking. */
static void test_busy_while_writing(Fixture *fixture, gconstpointer unused)
{
    BackupStore *store = fixture->store;
    g_autoptr(GError) error = NULL;
    BackupWriter *running = backup_writer_new(store, "vm/100", NULL, NULL);

    g_assert_false(store->ops->remove(store, running->session->name, &error));
    g_assert_cmpint(wire_error_code(error), ==, WIRE_ERROR_BUSY);
    backup_writer_free(running);
}

static void test_image(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    BackupStore *store = fixture->store;
    g_autofree char *first = save_image(store, "vm/100", 4, 3, 1, &stats);
    g_assert_cmpuint(stats.new_bytes, ==, 3 * CHUNK_SIZE + 5);
    g_autofree char *second = save_image(store, "vm/100", 4, 3, 2, &stats);
    g_assert_cmpuint(stats.new_bytes, ==, CHUNK_SIZE + 5);
    g_assert_cmpstr(first, <, second);

    g_autofree char *checked = look("check", fixture, NULL, NULL);
    g_assert_nonnull(strstr(checked, first));
    g_assert_nonnull(strstr(checked, second));

    g_autoptr(GPtrArray) all = backup_list(store, "vm/100", NULL);
    g_assert_cmpuint(all->len, ==, 2);
    const Backup *newest = all->pdata[0];
    g_assert_cmpstr(newest->name, ==, second);
    g_autoptr(BackupReader) reader = backup_reader_open(store, second, NULL, NULL);
    g_autoptr(GBytes) xml = backup_reader_read_blob(reader, "domain.xml.blob", NULL);
    g_assert_cmpmem(g_bytes_get_data(xml, NULL), g_bytes_get_size(xml), "<domain/>", 9);

    g_assert_true(store->ops->protect(store, first, TRUE, NULL));
    g_assert_false(store->ops->remove(store, first, NULL));
    g_assert_true(store->ops->protect(store, first, FALSE, NULL));
    g_assert_true(store->ops->remove(store, first, NULL));
    g_assert_true(store->ops->set_notes(store, second, "the last", NULL));
    g_autoptr(GPtrArray) rest = backup_list(store, NULL, NULL);
    g_assert_cmpuint(rest->len, ==, 1);
    g_assert_cmpstr(backup_notes_from_manifest(((Backup *)rest->pdata[0])->manifest), ==,
                    "the last");
}

/* A crash may leave a chunk without its data under its name; the next backup that has the
 * same data must not rely on it. */
static void test_torn_chunk(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    BackupStore *store = fixture->store;
    g_autofree char *first = save_image(store, "vm/200", 2, 9, 0, &stats);
    const ChunkDigest chunk = chunk_of(store, first, 0);
    g_autoptr(GByteArray) blob = stored_chunk(fixture, &chunk);
    replace_chunk(fixture, &chunk, blob->data, 100);

    g_autofree char *second = save_image(store, "vm/200", 2, 9, 0, &stats);
    g_assert_cmpuint(stats.repaired, ==, 1);
    g_free(look("check", fixture, NULL, NULL));
}

static void test_unfinished(Fixture *fixture, gconstpointer data)
{
    BackupStore *store = fixture->store;
    BackupWriter *writer = backup_writer_new(store, "ct/7", NULL, NULL);
    g_autofree char *name = g_strdup(backup_writer_get_backup_name(writer));
    g_assert_true(backup_writer_add_blob(writer, "a.blob", "x", 1, NULL));
    g_assert_null(backup_reader_open(store, name, NULL, NULL));
    g_assert_null(backup_find_last(store, "ct/7", NULL, NULL));

    backup_writer_free(writer);
    g_autoptr(GPtrArray) all = backup_list(store, NULL, NULL);
    g_assert_cmpuint(all->len, ==, 0);
}

/* Sessions go on side by side, and no chunk is taken from under one. */
static void test_sessions(Fixture *fixture, gconstpointer data)
{
    BackupStore *store = fixture->store;
    const CollectOptions at_once = {.wait = FALSE};
    CollectStats collected;
    ChunkWriterStats stats;
    g_autoptr(GError) error = NULL;
    BackupWriter *writer = backup_writer_new(store, "ct/7", NULL, NULL);
    g_autofree char *name = save_image(store, "vm/8", 0, 0, 0, &stats);

    g_assert_false(store->ops->gc(store, at_once, NULL, &collected, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_BUSY);
    backup_writer_free(writer);

    BackupReader *reader = backup_reader_open(store, name, NULL, NULL);
    g_autoptr(BackupIndex) index =
        backup_reader_read_index(reader, "drive-scsi0.img.fidx", NULL);
    g_assert_false(store->ops->gc(store, at_once, NULL, &collected, NULL));
    backup_reader_close(reader);

    g_assert_true(store->ops->gc(store, at_once, NULL, &collected, NULL));
}

/* What only a deleted backup had goes, and nothing else. */
static void test_collect(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    CollectStats collected;
    g_autoptr(GError) error = NULL;
    BackupStore *store = fixture->store;
    g_autofree char *first = save_image(store, "vm/300", 3, 2, 31, &stats);
    g_autofree char *second = save_image(store, "vm/300", 3, 2, 32, &stats);
    const ChunkDigest common = chunk_of(store, first, 0), own = chunk_of(store, first, 2);

    g_assert_true(store->ops->remove(store, first, NULL));
    g_assert_true(has_chunk(fixture, &own));

    g_assert_true(store->ops->gc(store, (CollectOptions){0}, NULL, &collected, &error));
    g_assert_no_error(error);
    g_assert_cmpuint(collected.removed, >=, 2);
    g_assert_false(has_chunk(fixture, &own));
    g_assert_true(has_chunk(fixture, &common));
    g_free(look("check", fixture, NULL, NULL));
}

/* One flipped bit is found, its backup named, and the next backup heals it. */
static void test_verify(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    VerifyStats verified;
    BackupStore *store = fixture->store;
    g_autofree char *name = save_image(store, "vm/400", 2, 0, 41, &stats);
    const ChunkDigest chunk = chunk_of(store, name, 0);
    g_autoptr(GByteArray) blob = stored_chunk(fixture, &chunk);

    g_assert_true(store->ops->verify(store, "node1", NULL, &verified, NULL));
    g_assert_cmpuint(verified.damaged_chunks + verified.damaged_backups, ==, 0);

    blob->data[blob->len / 2] ^= 1;
    replace_chunk(fixture, &chunk, blob->data, blob->len);
    g_assert_true(store->ops->verify(store, "node1", NULL, &verified, NULL));
    g_assert_cmpuint(verified.damaged_chunks, ==, 1);
    g_assert_cmpuint(verified.damaged_backups, ==, 1);
    g_assert_null(backup_find_last(store, "vm/400", NULL, NULL));

    g_autofree char *again = save_image(store, "vm/400", 2, 0, 41, &stats);
    g_assert_true(store->ops->verify(store, "node1", NULL, &verified, NULL));
    g_assert_cmpuint(verified.damaged_chunks + verified.damaged_backups, ==, 0);
}

/* The verification cannot mark a backup that has no manifest yet. */
static void test_damage_while_writing(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    BackupStore *store = fixture->store;
    g_autofree char *name = save_image(store, "vm/400", 0, 0, 41, &stats);
    const ChunkDigest chunk = chunk_of(store, name, 0);

    g_autoptr(BackupWriter) writer = backup_writer_new(store, "vm/401", NULL, NULL);
    g_autoptr(BackupIndex) index = backup_index_new_fixed(5, CHUNK_SIZE);
    *backup_index_digest_at(index, 0) = chunk;
    g_assert_true(backup_writer_add_index(writer, "drive-scsi0.img.fidx", index, NULL));

    VerifyStats verified;
    g_autoptr(GByteArray) blob = stored_chunk(fixture, &chunk);
    blob->data[blob->len - 1] ^= 1;
    replace_chunk(fixture, &chunk, blob->data, blob->len);
    g_assert_true(store->ops->verify(store, "node1", NULL, &verified, NULL));
    g_assert_cmpuint(verified.damaged_chunks, ==, 1);

    g_autoptr(GError) error = NULL;
    g_assert_false(backup_writer_finish(writer, NULL, &error));
    g_assert_cmpint(wire_error_code(error), ==, WIRE_ERROR_STORAGE);
    g_clear_pointer(&writer, backup_writer_free);
    g_assert_null(backup_find_last(store, "vm/401", NULL, NULL));
}

/* Wherever the descriptors run out, that is a failure: no damage, and no store without backups.
 */
static void test_verify_starved(Fixture *fixture, gconstpointer data)
{
    ChunkWriterStats stats;
    VerifyStats verified;
    struct rlimit usual;
    BackupStore *store = fixture->store;
    g_autofree char *name = save_image(store, "vm/400", 0, 0, 41, &stats);
    const ChunkDigest chunk = chunk_of(store, name, 0);
    g_assert_cmpint(getrlimit(RLIMIT_NOFILE, &usual), ==, 0);

    guint failures = 0;
    for (gboolean done = FALSE; !done; failures += !done) {
        g_autoptr(GError) error = NULL, unlisted = NULL;
        g_assert_cmpint(setrlimit(RLIMIT_NOFILE, &(struct rlimit){failures, usual.rlim_max}),
                        ==, 0);
        done = store->ops->verify(store, "node1", NULL, &verified, &error);
        g_autoptr(GPtrArray) all = backup_list(store, NULL, &unlisted);
        g_assert_cmpint(setrlimit(RLIMIT_NOFILE, &usual), ==, 0);

        g_assert_true(done || !backup_error_is_damage(error));
        g_assert_true(all ? all->len == 1 && ((Backup *)all->pdata[0])->manifest
                          : !backup_error_is_damage(unlisted));
        g_assert_true(has_chunk(fixture, &chunk));
        g_autoptr(Backup) last = backup_find_last(store, "vm/400", NULL, NULL);
        g_assert_nonnull(last);
    }

    g_assert_cmpuint(failures, >, 0);
    g_assert_cmpuint(verified.backups, ==, 1);
    g_assert_cmpuint(verified.chunks, ==, 1);
    g_assert_cmpuint(
        verified.damaged_chunks + verified.unreadable_chunks + verified.damaged_backups, ==, 0);
}

/* The last backup that boots outlives any number that do not, and those go in their turn. */
static void test_prune_tested(void)
{
    static const char failed[] = "mine\nBoot test failed 2026-12-17T20:05:00Z: it stopped";
    static const char passed[] = "Boot test passed 2026-12-17T20:05:00Z: its agent answered";
    static const char *const notes[] = {failed, failed, failed, passed, failed, "", passed};
    static const char *const expected[] = {"last", "last", NULL, "last", NULL, "last", NULL};
    const char *reason[G_N_ELEMENTS(notes)];

    g_autoptr(GPtrArray) backups = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    for (size_t i = 0; i < G_N_ELEMENTS(notes); i++) {
        Backup *backup = backup_new("vm/100", 1797537600 - (gint64)i * 86400, NULL);
        backup->manifest = json_pack("{s:{s:s}}", "unprotected", "notes", notes[i]);
        g_ptr_array_add(backups, backup);
    }

    prune_select_kept(&(PruneKeep){.last = 2}, backups, reason);
    for (size_t i = 0; i < G_N_ELEMENTS(notes); i++)
        g_assert_cmpstr(reason[i], ==, expected[i]);
}

static void test_prune(void)
{
    static const int hours[] = {22, 20, 16, 12, 8, 4, 0, -2};
    const char *reason[G_N_ELEMENTS(hours)];
    g_autoptr(GPtrArray) backups = g_ptr_array_new_with_free_func((GDestroyNotify)backup_free);
    g_autoptr(GDateTime) midnight = g_date_time_new_local(2026, 12, 17, 0, 0, 0);
    for (size_t i = 0; i < G_N_ELEMENTS(hours); i++) {
        Backup *backup = g_new0(Backup, 1);
        backup->time = g_date_time_to_unix(midnight) + (gint64)hours[i] * 3600;
        backup->manifest = json_object();
        backup->is_protected = i == 4;
        g_ptr_array_add(backups, backup);
    }

    prune_select_kept(&(PruneKeep){.last = 2, .daily = 2}, backups, reason);
    /* The day of the last two is covered by them: the days before it count. */
    g_assert_cmpstr(reason[0], ==, "last");
    g_assert_cmpstr(reason[1], ==, "last");
    g_assert_null(reason[2]);
    g_assert_cmpstr(reason[4], ==, "protected");
    g_assert_cmpstr(reason[7], ==, "daily");

    prune_select_kept(&(PruneKeep){0}, backups, reason);
    for (size_t i = 0; i < G_N_ELEMENTS(hours); i++)
        g_assert_nonnull(reason[i]);
}

/* ---- trees ---- */

static void put_file(const char *root, const char *name, size_t length, guint32 seed)
{
    g_autofree char *path = g_build_filename(root, name, NULL);
    g_autofree char *data = g_malloc(length + 1);
    fill((guint8 *)data, length, seed);
    g_assert_true(g_file_set_contents(path, data, (gssize)length, NULL));
}

typedef struct {
    ArchiveStats stats;
    ChunkWriterStats packed;
    guint omitted;
} Saved;

static Archive open_archive(const BackupReader *reader)
{
    return (Archive){backup_reader_read_index(reader, "root.mpxar.didx", NULL),
                     backup_reader_read_index(reader, "root.ppxar.didx", NULL),
                     backup_reader_read_index(reader, "root.stamps.didx", NULL),
                     reader->session};
}

static void write_archive(const ArchiveSource *source, Archive *archive, ArchiveStats *stats)
{
    g_autoptr(GError) error = NULL;
    const gboolean written = archive_write(source, archive, stats, &error);
    g_assert_no_error(error);
    g_assert_true(written);

    const gboolean flushed = chunk_writer_flush(source->packer, &error);
    g_assert_no_error(error);
    g_assert_true(flushed);
}

static void add_index(BackupWriter *writer, const char *name, const BackupIndex *index)
{
    g_autoptr(GError) error = NULL;
    const gboolean added = backup_writer_add_index(writer, name, index, &error);
    g_assert_no_error(error);
    g_assert_true(added);
}

/* With a second pass as for a container that runs, which must read what the first has stored.
 */
static char *save_tree(BackupStore *store, const char *root, const char *last, Saved *saved)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(BackupWriter) writer = backup_writer_new(store, "ct/101", NULL, &error);
    g_autoptr(BackupReader) reader = last ? backup_reader_open(store, last, NULL, NULL) : NULL;
    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 2);
    g_autoptr(GPtrArray) omitted = g_ptr_array_new_with_free_func(g_free);
    g_auto(Archive) previous = last ? open_archive(reader) : (Archive){0}, first = {0},
                    second = {0};
    ArchiveStats again = {0};

    const ArchiveVolume volume = {"", open(root, O_RDONLY | O_DIRECTORY),
                                  .flushed_at = G_MAXINT64};
    ArchiveSource source = {.volumes = &volume,
                            .volume_count = 1,
                            .previous = last ? &previous : NULL,
                            .session = writer->session,
                            .packer = packer,
                            .omitted = omitted};

    write_archive(&source, &first, &saved->stats);
    saved->omitted = omitted->len;

    source.previous = &first;
    source.use_all = TRUE;
    write_archive(&source, &second, &again);
    g_assert_cmpuint(again.read, ==, 0);

    add_index(writer, "root.mpxar.didx", first.metadata);
    add_index(writer, "root.ppxar.didx", first.payload);
    add_index(writer, "root.stamps.didx", first.stamps);
    const gboolean finished = backup_writer_finish(writer, NULL, &error);
    g_assert_no_error(error);
    g_assert_true(finished);

    saved->packed = chunk_writer_get_stats(packer);
    (void)close(volume.directory);
    return g_strdup(backup_writer_get_backup_name(writer));
}

static void unpack_tree(BackupStore *store, const char *name, const char *to)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(BackupReader) backup = backup_reader_open(store, name, NULL, NULL);
    g_auto(Archive) archive = open_archive(backup);
    g_autoptr(ChunkReader) metadata = chunk_reader_new(backup->session, archive.metadata);
    g_autoptr(ChunkReader) payload = chunk_reader_new(backup->session, archive.payload);
    g_autoptr(ArchiveReader) reader = archive_reader_new(metadata, payload);

    g_assert_cmpint(g_mkdir(to, 0700), ==, 0);
    int directory = open(to, O_RDONLY | O_DIRECTORY);
    (void)archive_unpack(reader, &(ArchiveTarget){.directory = directory}, &error);
    g_assert_no_error(error);
    (void)close(directory);
}

/* Names, modes, owners, times, links and sizes of a tree, then its content. */
static char *describe(const char *root)
{
    g_autofree char *command = g_strdup_printf(
        "cd '%s' && find . -printf '%%P %%M %%U %%G %%T@ %%s %%l %%n\\n' | grep -v '^ \\|^d' "
        "| sort && find . -type f | sort | xargs sha256sum && getfattr -Rd -m- . 2>/dev/null",
        root);
    const char *words[] = {"sh", "-c", command, NULL};
    char *output = NULL;
    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)words, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, &output, NULL, NULL, NULL));
    return output;
}

static void make_tree(const char *root)
{
    g_autofree char *deep = g_build_filename(root, "etc/a/b", NULL);
    g_autofree char *link = g_build_filename(root, "etc/link", NULL);
    g_autofree char *hard = g_build_filename(root, "z-hard", NULL);
    g_autofree char *first = g_build_filename(root, "etc/small", NULL);
    g_autofree char *fifo = g_build_filename(root, "fifo", NULL);

    g_assert_cmpint(g_mkdir_with_parents(deep, 0750), ==, 0);
    put_file(root, "etc/small", 100, 1);
    put_file(root, "etc/a/empty", 0, 1);
    put_file(root, "big", 30 << 20, 2);
    put_file(root, "other", 9 << 20, 3);
    for (guint i = 0; i < 50; i++) {
        g_autofree char *name = g_strdup_printf("etc/a/b/f%u", i);
        put_file(root, name, (size_t)1000 * i, i);
    }

    g_assert_cmpint(symlink("/nowhere", link), ==, 0);
    g_assert_cmpint(g_chmod(first, 04711), ==, 0);
    g_assert_cmpint(linkat(AT_FDCWD, first, AT_FDCWD, hard, 0), ==, 0);
    g_assert_cmpint(mkfifo(fifo, 0640), ==, 0);
    (void)setxattr(first, "user.colour", "blue", 4, 0);
}

static void test_tree(Fixture *fixture, gconstpointer data)
{
    g_autofree char *root = g_build_filename(fixture->directory, "tree", NULL);
    g_autofree char *copy = g_build_filename(fixture->directory, "copy", NULL);
    g_autofree char *copy2 = g_build_filename(fixture->directory, "copy2", NULL);
    BackupStore *store = fixture->store;
    Saved first, second;
    make_tree(root);
    g_autofree char *name = save_tree(store, root, NULL, &first);
    g_assert_cmpuint(first.stats.read, ==, first.stats.bytes);
    unpack_tree(store, name, copy);
    g_autofree char *was = describe(root), *is = describe(copy);
    g_assert_cmpstr(was, ==, is);
    g_autofree char *listed = look("tree", fixture, name, "root");
    g_assert_nonnull(strstr(listed, "\"/etc/a/b/f49\""));

    put_file(root, "etc/small", 101, 9);
    g_autofree char *again = save_tree(store, root, name, &second);
    g_assert_cmpuint(second.stats.read, <, 10 << 20);
    g_assert_cmpuint(second.packed.stored, <, 10 << 20);
    unpack_tree(store, again, copy2);
    g_autofree char *now = describe(root), *then = describe(copy2);
    g_assert_cmpstr(now, ==, then);
    g_free(look("tree", fixture, again, "root"));
    g_free(look("check", fixture, NULL, NULL));
}

/* An empty file that is taken for new parts its neighbours, which then name their chunk twice.
 */
static void test_empty_files(Fixture *fixture, gconstpointer data)
{
    g_autofree char *root = g_build_filename(fixture->directory, "tree", NULL);
    g_autofree char *copy = g_build_filename(fixture->directory, "copy", NULL);
    BackupStore *store = fixture->store;
    Saved saved;

    g_assert_cmpint(g_mkdir(root, 0700), ==, 0);
    for (guint i = 0; i < 41; i++) {
        g_autofree char *name = g_strdup_printf("f%02u", i);
        put_file(root, name, i % 2 ? 1000 : 0, i);
    }
    g_autofree char *first = save_tree(store, root, NULL, &saved);

    put_file(root, "f10", 10, 1);
    g_autofree char *second = save_tree(store, root, first, &saved);
    g_assert_cmpuint(saved.stats.read, ==, 10);

    g_autoptr(BackupReader) reader = backup_reader_open(store, second, NULL, NULL);
    g_auto(Archive) archive = open_archive(reader);
    /* The head, the old chunk, the changed file, the old chunk again, the tail. */
    g_assert_cmpuint(archive.payload->count, ==, 5);

    unpack_tree(store, second, copy);
    g_autofree char *was = describe(root), *is = describe(copy);
    g_assert_cmpstr(was, ==, is);
    g_free(look("tree", fixture, second, "root"));
}

/* Wherever the metadata goes on in a chunk that is lost, that is the one error. */
static void test_lost_metadata(Fixture *fixture, gconstpointer data)
{
    g_autofree char *root = g_build_filename(fixture->directory, "tree", NULL);
    BackupStore *store = fixture->store;
    Saved saved;

    g_assert_cmpint(g_mkdir(root, 0700), ==, 0);
    put_file(root, "file", 10, 1);
    g_autofree char *name = save_tree(store, root, NULL, &saved);

    g_autoptr(BackupReader) backup = backup_reader_open(store, name, NULL, NULL);
    g_auto(Archive) archive = open_archive(backup);
    g_autoptr(ChunkReader) whole = chunk_reader_new(backup->session, archive.metadata);
    g_autoptr(ChunkReader) payload = chunk_reader_new(backup->session, archive.payload);

    g_autoptr(BackupWriter) writer = backup_writer_new(store, "ct/102", NULL, NULL);
    g_autofree guint8 *bytes = g_malloc(archive.metadata->size);
    g_assert_true(chunk_reader_read(whole, 0, bytes, archive.metadata->size, NULL));

    for (size_t cut = 1; cut + sizeof(GoodbyeRow) * 2 < archive.metadata->size; cut++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(BackupIndex) index = backup_index_new_dynamic();
        BackupChunk chunk = {.length = cut, .data = bytes};
        ArchiveEvent event = ARCHIVE_ENTRY;
        const ArchiveEntry *entry;

        chunk_digest_compute(bytes, cut, &chunk.digest);
        g_assert_true(store->ops->put_chunk(writer->session, &chunk, &(ChunkPut){0}, NULL));
        (void)backup_index_append(index, cut);
        (void)backup_index_append(index, archive.metadata->size - cut);
        *backup_index_digest_at(index, 0) = chunk.digest;
        *backup_index_digest_at(index, 1) = (ChunkDigest){{1}};

        g_autoptr(ChunkReader) metadata = chunk_reader_new(backup->session, index);
        g_autoptr(ArchiveReader) reader = archive_reader_new(metadata, payload);
        while (event != ARCHIVE_END && archive_reader_next(reader, &event, &entry, &error))
            ;
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
    }
}

/* Holes are neither read nor written, also when the file's chunks are named again. */
static void test_holes(Fixture *fixture, gconstpointer data)
{
    g_autofree char *root = g_build_filename(fixture->directory, "holes", NULL);
    g_autofree char *copy = g_build_filename(fixture->directory, "holes-copy", NULL);
    g_autofree char *path = g_build_filename(root, "sparse", NULL);
    g_autofree char *back = g_build_filename(copy, "sparse", NULL);
    const off_t size = (off_t)8 << 30, places[] = {5, 3 << 20, size / 2 + 4094};
    Saved first, second;
    struct stat status;

    g_assert_cmpint(g_mkdir(root, 0700), ==, 0);
    put_file(root, "zz", 100, 1);
    int file = open(path, O_WRONLY | O_CREAT, 0600);
    g_assert_cmpint(ftruncate(file, size), ==, 0);
    for (size_t i = 0; i < G_N_ELEMENTS(places); i++)
        g_assert_cmpint(pwrite(file, "data", 4, places[i]), ==, 4);
    (void)close(file);

    g_autofree char *name = save_tree(fixture->store, root, NULL, &first);
    g_assert_cmpuint(first.packed.read, <, 32 << 20);

    g_autofree char *again = save_tree(fixture->store, root, name, &second);
    unpack_tree(fixture->store, again, copy);
    file = open(back, O_RDONLY);
    g_assert_cmpint(fstat(file, &status), ==, 0);
    g_assert_cmpint(status.st_size, ==, size);
    g_assert_cmpint(status.st_blocks, <, 32 << 10);

    for (size_t i = 0; i < G_N_ELEMENTS(places); i++) {
        char found[6];
        g_assert_cmpint(pread(file, found, sizeof found, places[i] - 1), ==, sizeof found);
        g_assert_cmpmem(found, sizeof found, "\0data", sizeof found);
    }
    (void)close(file);

    g_free(look("check", fixture, NULL, NULL));
}

/* Users and groups have ranges of their own, and one user is the node's. */
static void test_ids(void)
{
    const ArchiveIdmap ids = {
        3, {{FALSE, 0, 100000, 1000}, {FALSE, 1000, 1000, 1}, {TRUE, 0, 200000, 65536}}};
    /* user:1000:rw, user:7:r, group:200044:r */
    static const char acl[] = ACL_ACCESS "\0\2\0\0\0"
                                         "\2\0\6\0\xe8\3\0\0"
                                         "\2\0\4\0\7\0\0\0"
                                         "\x08\0\4\0\x6c\x0d\3\0";
    static const char seen[] = ACL_ACCESS "\0\2\0\0\0"
                                          "\2\0\6\0\xe8\3\0\0"
                                          "\x08\0\4\0\x2c\0\0\0";

    gboolean whole = TRUE;
    guint32 id = 101000;
    g_autoptr(GBytes) node = g_bytes_new_static(acl, sizeof acl - 1);
    g_autoptr(GBytes) inside = archive_map_ids_in_xattr(&ids, ARCHIVE_TO_INSIDE, node, &whole);
    g_assert_false(whole);
    g_assert_cmpmem(g_bytes_get_data(inside, NULL), g_bytes_get_size(inside), seen,
                    sizeof seen - 1);

    g_assert_false(archive_idmap_translate(&ids, ARCHIVE_TO_INSIDE, FALSE, &id));
    id = 33;
    g_assert_true(archive_idmap_translate(&ids, ARCHIVE_TO_NODE, TRUE, &id));
    g_assert_cmpuint(id, ==, 200033);
}

/* What lies below the limit is named, and all above it comes back. */
static void test_deep_tree(Fixture *fixture, gconstpointer data)
{
    g_autofree char *root = g_build_filename(fixture->directory, "deep", NULL);
    g_autofree char *copy = g_build_filename(fixture->directory, "deep-copy", NULL);
    BackupStore *store = fixture->store;
    Saved saved;

    g_assert_cmpint(g_mkdir(root, 0700), ==, 0);
    int directory = open(root, O_RDONLY | O_DIRECTORY), inner;
    for (int i = 0; i < ARCHIVE_DEPTH_MAX + 5; i++, directory = inner) {
        g_assert_cmpint(mkdirat(directory, "dir", 0700), ==, 0);
        inner = openat(directory, "dir", O_RDONLY | O_DIRECTORY);
        (void)close(directory);
    }
    (void)close(directory);

    g_autofree char *name = save_tree(store, root, NULL, &saved);
    g_assert_cmpuint(saved.omitted, ==, 1);

    unpack_tree(store, name, copy);
    int depth = 0;
    for (directory = open(copy, O_RDONLY | O_DIRECTORY); directory >= 0; directory = inner) {
        inner = openat(directory, "dir", O_RDONLY | O_DIRECTORY);
        (void)close(directory);
        depth++;
    }
    g_assert_cmpint(depth, ==, ARCHIVE_DEPTH_MAX);
}

static void add_for_both(const char *name, void (*test)(Fixture *, gconstpointer))
{
    g_autofree char *datastore = g_strconcat("/backup/datastore/", name, NULL);
    g_autofree char *server = g_strconcat("/backup/server/", name, NULL);
    g_test_add(datastore, Fixture, NULL, set_up, test, tear_down);
    g_test_add(server, Fixture, "server", set_up, test, tear_down);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    /* Others may keep the disk busy, and a backup waits until all of it is written. */
    if (g_file_test("/dev/shm", G_FILE_TEST_IS_DIR))
        (void)g_setenv("TMPDIR", "/dev/shm", TRUE);

    g_test_add_func("/backup/ids", test_ids);
    g_test_add_func("/backup/prune", test_prune);
    g_test_add_func("/backup/prune-tested", test_prune_tested);
    g_test_add("/backup/datastore/verify-starved", Fixture, NULL, set_up, test_verify_starved,
               tear_down);
    g_test_add("/backup/datastore/lost-metadata", Fixture, NULL, set_up, test_lost_metadata,
               tear_down);
    g_test_add("/backup/datastore/busy-while-writing", Fixture, NULL, set_up,
               test_busy_while_writing, tear_down);
    g_test_add("/backup/datastore/damage-while-writing", Fixture, NULL, set_up,
               test_damage_while_writing, tear_down);
    add_for_both("empty-files", test_empty_files);
    add_for_both("image", test_image);
    add_for_both("torn-chunk", test_torn_chunk);
    add_for_both("unfinished", test_unfinished);
    add_for_both("sessions", test_sessions);
    add_for_both("tree", test_tree);
    add_for_both("holes", test_holes);
    add_for_both("deep-tree", test_deep_tree);
    add_for_both("collect", test_collect);
    add_for_both("verify", test_verify);
    return g_test_run();
}
