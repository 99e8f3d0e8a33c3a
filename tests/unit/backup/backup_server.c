#include "tests/unit/backup/backup_server.h"

#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"

#include <string.h>

typedef struct {
    GHashTable *files; /* GBytes by name */
    gboolean is_protected;
} Snapshot;

typedef struct {
    BackupStore base;
    GTree *snapshots;   /* by name */
    GHashTable *chunks; /* blobs by key_of() */
    GMutex mutex;       /* over chunks, the sessions' too */
    guint sessions;
} Server;

typedef struct {
    BackupSession base;
    Snapshot *snapshot;
    gboolean writes;
    GHashTable *nameable, *readable; /* sets of key_of() */
} Session;

static Server *server_of(const BackupSession *session)
{
    return (Server *)session->store;
}

static char *key_of(const ChunkDigest *digest)
{
    char *text = g_malloc(CHUNK_DIGEST_TEXT);
    chunk_digest_to_hex(digest, text);
    return text;
}

static GHashTable *table_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                 (GDestroyNotify)g_bytes_unref);
}

static GHashTable *set_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
}

static void add_chunks_of(GHashTable *set, GBytes *file)
{
    g_autoptr(BackupIndex) index =
        backup_index_parse(g_bytes_get_data(file, NULL), g_bytes_get_size(file), NULL);
    for (guint i = 0; index && i < index->count; i++)
        g_hash_table_add(set, key_of(backup_index_digest_at(index, i)));
}

static void add_chunks_of_all(GHashTable *set, const Snapshot *snapshot)
{
    GHashTableIter files;
    gpointer file;
    g_hash_table_iter_init(&files, snapshot->files);
    while (g_hash_table_iter_next(&files, NULL, &file))
        add_chunks_of(set, file);
}

#define EACH_SNAPSHOT(node, store)                                                             \
    for (GTreeNode * (node) = g_tree_node_last(((Server *)(store))->snapshots); (node);        \
         (node) = g_tree_node_previous(node))

static Snapshot *find(BackupStore *store, const char *name, GError **error)
{
    Snapshot *snapshot = g_tree_lookup(((Server *)store)->snapshots, name);
    if (!snapshot)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no backup %s", name);
    return snapshot;
}

/* ---- backups ---- */

static gboolean server_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    EACH_SNAPSHOT(node, store)
    {
        g_autofree char *group = g_path_get_dirname(g_tree_node_key(node));
        if (!g_ptr_array_find_with_equal_func(groups, group, g_str_equal, NULL))
            g_ptr_array_add(groups, g_steal_pointer(&group));
    }
    return TRUE;
}

static gboolean server_list(BackupStore *store, const char *wanted, GPtrArray *backups,
                            GError **error)
{
    EACH_SNAPSHOT(node, store)
    {
        const Snapshot *snapshot = g_tree_node_value(node);
        g_autofree char *group = NULL;
        gint64 time;
        if (!backup_name_split(g_tree_node_key(node), &group, &time, NULL) ||
            !g_str_equal(group, wanted))
            continue;

        Backup *backup =
            backup_new(group, time, g_hash_table_lookup(snapshot->files, BACKUP_MANIFEST));
        backup->is_protected = snapshot->is_protected;
        g_ptr_array_add(backups, backup);
    }
    return TRUE;
}

static gboolean pbs_store_remove(BackupStore *store, const char *name, GError **error)
{
    const Snapshot *snapshot = find(store, name, error);
    if (snapshot && snapshot->is_protected)
        return wire_fail(error, WIRE_ERROR_STATE, "%s is protected", name);
    return snapshot && g_tree_remove(((Server *)store)->snapshots, name);
}

static gboolean server_protect(BackupStore *store, const char *name, gboolean on,
                               GError **error)
{
    Snapshot *snapshot = find(store, name, error);
    if (snapshot)
        snapshot->is_protected = on;
    return snapshot != NULL;
}

static void annotate(const Snapshot *snapshot, const char *name, const char *key, json_t *value)
{
    g_autoptr(json_t) manifest = backup_manifest_parse(
        g_hash_table_lookup(snapshot->files, BACKUP_MANIFEST), name, NULL);
    json_object_set_new(json_object_get(manifest, "unprotected"), key, value);
    g_hash_table_insert(snapshot->files, g_strdup(BACKUP_MANIFEST),
                        backup_manifest_encode(manifest));
}

static gboolean pbs_store_set_notes(BackupStore *store, const char *name, const char *notes,
                                    GError **error)
{
    const Snapshot *snapshot = find(store, name, error);
    if (snapshot)
        annotate(snapshot, name, "notes", json_string(notes));
    return snapshot != NULL;
}

/* ---- the server's own tasks ---- */

static gboolean is_unneeded(gpointer key, gpointer blob, gpointer needed)
{
    return !g_hash_table_contains(needed, key);
}

static gboolean server_collect(BackupStore *store, CollectOptions options, const Job *job,
                               CollectStats *stats, GError **error)
{
    Server *server = (Server *)store;
    g_autoptr(GHashTable) needed = set_new();
    if (server->sessions)
        return wire_fail(error, WIRE_ERROR_BUSY, "sessions are open");

    EACH_SNAPSHOT(node, store)
    {
        add_chunks_of_all(needed, g_tree_node_value(node));
    }

    *stats = (CollectStats){
        .removed = g_hash_table_foreach_remove(server->chunks, is_unneeded, needed)};
    return TRUE;
}

static gboolean is_damaged(gpointer key, gpointer blob, gpointer user)
{
    return !blob_is_intact(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob));
}

static gboolean is_present(gpointer key, gpointer value, gpointer chunks)
{
    return g_hash_table_contains(chunks, key);
}

static gboolean pbs_store_verify(BackupStore *store, const char *name, const Job *job,
                                 VerifyStats *stats, GError **error)
{
    GHashTable *chunks = ((Server *)store)->chunks;
    *stats =
        (VerifyStats){.damaged_chunks = g_hash_table_foreach_remove(chunks, is_damaged, NULL)};

    EACH_SNAPSHOT(node, store)
    {
        g_autoptr(GHashTable) missing = set_new();
        add_chunks_of_all(missing, g_tree_node_value(node));
        (void)g_hash_table_foreach_remove(missing, is_present, chunks);

        gboolean hurt = g_hash_table_size(missing) > 0;
        stats->damaged_backups += hurt;
        annotate(g_tree_node_value(node), g_tree_node_key(node), "verify_state",
                 json_pack("{s:s}", "state", hurt ? "failed" : "ok"));
    }
    return TRUE;
}

/* ---- sessions ---- */

static Session *session_new(BackupStore *store, const char *name, Snapshot *snapshot,
                            gboolean writes)
{
    Session *session = g_new(Session, 1);
    *session = (Session){{store, g_strdup(name)}, snapshot, writes, set_new(), set_new()};
    ((Server *)store)->sessions++;
    return session;
}

static BackupSession *pbs_store_open_reader(BackupStore *store, const char *name,
                                            const Job *job, GError **error)
{
    Snapshot *snapshot = find(store, name, error);
    return snapshot ? &session_new(store, name, snapshot, FALSE)->base : NULL;
}

static BackupSession *pbs_store_open_writer(BackupStore *store, const char *group,
                                            gint64 earliest, const Job *job, GError **error)
{
    g_autoptr(Backup) last = backup_find_last(store, group, NULL, NULL);
    char *name = backup_name_from_group_and_time(
        group, MAX(earliest, g_get_real_time() / G_USEC_PER_SEC));

    Snapshot *snapshot = g_new(Snapshot, 1);
    *snapshot = (Snapshot){table_new(), FALSE};
    g_assert_null(find(store, name, NULL));
    g_tree_insert(((Server *)store)->snapshots, name, snapshot);

    Session *session = session_new(store, name, snapshot, TRUE);
    if (last)
        add_chunks_of_all(session->nameable, find(store, last->name, NULL));
    return &session->base;
}

static void pbs_store_close_session(BackupSession *base)
{
    Session *session = (Session *)base;
    if (session->writes)
        g_assert_true(pbs_store_remove(base->store, base->name, NULL));

    server_of(base)->sessions--;
    g_hash_table_unref(session->nameable);
    g_hash_table_unref(session->readable);
    g_free(base->name);
    g_free(session);
}

static GBytes *pbs_store_get_file(BackupSession *base, const char *name, size_t max,
                                  GError **error)
{
    const Session *session = (Session *)base;
    GBytes *file = g_hash_table_lookup(session->snapshot->files, name);
    g_assert_false(session->writes);
    if (!file)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no file %s", name);

    add_chunks_of(session->readable, file);
    return g_bytes_ref(file);
}

static GBytes *pbs_store_get_chunk(BackupSession *session, const ChunkDigest *digest,
                                   GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server_of(session)->mutex);
    g_autofree char *key = key_of(digest);
    GBytes *blob = g_hash_table_lookup(server_of(session)->chunks, key);
    g_assert_true(g_hash_table_contains(((Session *)session)->readable, key));

    if (!blob)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no such chunk");
    return g_bytes_ref(blob);
}

static gboolean pbs_store_has_chunk(BackupSession *session, const ChunkDigest *digest)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server_of(session)->mutex);
    g_autofree char *key = key_of(digest);
    return g_hash_table_contains(((Session *)session)->nameable, key);
}

static gboolean pbs_store_put_chunk(BackupSession *base, const BackupChunk *chunk,
                                    ChunkPut *put, GError **error)
{
    const ChunkDigest *digest = &chunk->digest;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&server_of(base)->mutex);
    const Session *session = (Session *)base;
    GBytes *old = backup_server_chunk(base->store, digest);
    g_assert_true(session->writes);

    *put = (ChunkPut){.repaired = old && is_damaged(NULL, old, NULL)};
    if (!old || put->repaired) {
        GBytes *blob = backup_chunk_to_blob(base, chunk, error);
        put->stored = g_bytes_get_size(blob);
        backup_server_replace_chunk(base->store, digest, blob);
    }

    g_hash_table_add(session->nameable, key_of(digest));
    if (chunk->reread)
        g_hash_table_add(session->readable, key_of(digest));
    return TRUE;
}

static gboolean pbs_store_put_blob(BackupSession *base, const char *file, GBytes *blob,
                                   gboolean secret, GError **error)
{
    const Session *session = (Session *)base;
    g_assert_true(session->writes);
    return g_hash_table_insert(session->snapshot->files, g_strdup(file), g_bytes_ref(blob));
}

static gboolean pbs_store_put_index(BackupSession *session, const char *file,
                                    const BackupIndex *index, GError **error)
{
    g_autoptr(GBytes) content = backup_index_serialize(index);
    for (guint i = 0; i < index->count; i++)
        g_assert_true(pbs_store_has_chunk(session, backup_index_digest_at(index, i)));
    return pbs_store_put_blob(session, file, content, FALSE, error);
}

static gboolean pbs_store_finish(BackupSession *session, GBytes *manifest, GError **error)
{
    gboolean ok = pbs_store_put_blob(session, BACKUP_MANIFEST, manifest, FALSE, error);
    ((Session *)session)->writes = FALSE;
    return ok;
}

/* ---- the whole ---- */

static void snapshot_free(gpointer snapshot)
{
    g_hash_table_unref(((Snapshot *)snapshot)->files);
    g_free(snapshot);
}

static void pbs_store_close(BackupStore *store)
{
    Server *server = (Server *)store;
    g_assert_cmpuint(server->sessions, ==, 0);

    g_tree_unref(server->snapshots);
    g_hash_table_unref(server->chunks);
    g_mutex_clear(&server->mutex);
    g_free(store->label);
    g_free(server);
}

static gint compare_names(gconstpointer a, gconstpointer b, gpointer user)
{
    return strcmp(a, b);
}

BackupStore *backup_server_new(void)
{
    static const BackupStoreOps operations = {.close = pbs_store_close,
                                              .list_groups = server_groups,
                                              .list = server_list,
                                              .remove = pbs_store_remove,
                                              .protect = server_protect,
                                              .set_notes = pbs_store_set_notes,
                                              .gc = server_collect,
                                              .verify = pbs_store_verify,
                                              .open_reader = pbs_store_open_reader,
                                              .open_writer = pbs_store_open_writer,
                                              .close_session = pbs_store_close_session,
                                              .get_file = pbs_store_get_file,
                                              .get_chunk = pbs_store_get_chunk,
                                              .has_chunk = pbs_store_has_chunk,
                                              .put_chunk = pbs_store_put_chunk,
                                              .put_blob = pbs_store_put_blob,
                                              .put_index = pbs_store_put_index,
                                              .finish = pbs_store_finish};

    Server *server = g_new0(Server, 1);
    server->base = (BackupStore){&operations, g_strdup("the server")};
    server->snapshots = g_tree_new_full(compare_names, NULL, g_free, snapshot_free);
    server->chunks = table_new();
    g_mutex_init(&server->mutex);
    return &server->base;
}

GBytes *backup_server_chunk(BackupStore *store, const ChunkDigest *digest)
{
    g_autofree char *key = key_of(digest);
    return g_hash_table_lookup(((Server *)store)->chunks, key);
}

void backup_server_replace_chunk(BackupStore *store, const ChunkDigest *digest, GBytes *blob)
{
    g_hash_table_insert(((Server *)store)->chunks, key_of(digest), blob);
}

static void export_file(gpointer name, gpointer content, gpointer directory)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    g_assert_cmpint(g_mkdir_with_parents(directory, 0700), ==, 0);
    g_assert_true(g_file_set_contents(path, g_bytes_get_data(content, NULL),
                                      (gssize)g_bytes_get_size(content), NULL));
}

static void export_chunk(gpointer name, gpointer blob, gpointer directory)
{
    g_autofree char *folder =
        g_strdup_printf("%s/.chunks/%.4s", (char *)directory, (char *)name);
    export_file(name, blob, folder);
}

void backup_server_export(BackupStore *store, const char *directory)
{
    g_hash_table_foreach(((Server *)store)->chunks, export_chunk, (gpointer)(gintptr)directory);
    EACH_SNAPSHOT(node, store)
    {
        g_autofree char *folder = g_build_filename(directory, g_tree_node_key(node), NULL);
        g_hash_table_foreach(((Snapshot *)g_tree_node_value(node))->files, export_file, folder);
    }
}
