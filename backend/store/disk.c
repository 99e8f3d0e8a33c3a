#include "backend/store/disk.h"

#include "backend/base/each.h"
#include "backend/base/error.h"

#include <string.h>

/* Never edit a released migration: files created by it exist. */
const char *const store_migrations[] = {
    "CREATE TABLE document (path TEXT PRIMARY KEY NOT NULL, revision INTEGER NOT NULL,"
    "  content BLOB NOT NULL) STRICT;"
    "CREATE TABLE state (one INTEGER PRIMARY KEY CHECK (one = 1),"
    "  revision INTEGER NOT NULL) STRICT;"
    "INSERT INTO state VALUES (1, 0)",

    "CREATE TABLE log (position INTEGER PRIMARY KEY NOT NULL, epoch INTEGER NOT NULL,"
    "  origin INTEGER NOT NULL, incarnation INTEGER NOT NULL, sequence INTEGER NOT NULL,"
    "  kind INTEGER NOT NULL, hash BLOB NOT NULL, content BLOB NOT NULL) STRICT;"
    "CREATE TABLE replica (one INTEGER PRIMARY KEY CHECK (one = 1), node INTEGER NOT NULL,"
    "  cluster INTEGER NOT NULL, birth INTEGER NOT NULL, incarnation INTEGER NOT NULL,"
    "  promised INTEGER NOT NULL, adopted INTEGER NOT NULL, diverged INTEGER NOT NULL,"
    "  applied INTEGER NOT NULL, base BLOB NOT NULL) STRICT;"
    "CREATE TABLE alone (path TEXT PRIMARY KEY NOT NULL, revision INTEGER NOT NULL,"
    "  content BLOB NOT NULL) STRICT",
    NULL,
};

/* Renames the table that the preview release (before 0.1.0) called `former`. This is a repair
 * within schema version 2, since a version 3 would lock 0.1.0 out of files that it can read. */
const DatabaseRepair store_repair = {
    .needed = "SELECT count(*) FROM sqlite_schema WHERE name = 'former'",
    .script = "ALTER TABLE former RENAME TO alone"};

static void bind_uint64(sqlite3_stmt *statement, int index, guint64 value)
{
    (void)sqlite3_bind_int64(statement, index, (gint64)value);
}

static guint64 read_column_as_uint64(sqlite3_stmt *statement, int column)
{
    return (guint64)sqlite3_column_int64(statement, column);
}

/* An empty GBytes has no data, and NULL would bind SQL's null. */
static void bind_bytes(sqlite3_stmt *statement, int index, GBytes *bytes)
{
    gsize size;
    const void *data = g_bytes_get_data(bytes, &size);
    (void)sqlite3_bind_blob64(statement, index, data ? data : "", size, SQLITE_STATIC);
}

static GBytes *read_blob_column(sqlite3_stmt *statement, int column)
{
    const void *content = sqlite3_column_blob(statement, column);
    return g_bytes_new(content, (gsize)sqlite3_column_bytes(statement, column));
}

/* ---- writing ---- */

static gboolean write_documents_to_sqlite(sqlite3 *handle, const char *insert,
                                          const GArray *writes, GError **error)
{
    sqlite3_stmt *put = database_prepare_cached(handle, insert, error);
    if (!put)
        return FALSE;
    sqlite3_stmt *delete =
        database_prepare_cached(handle, "DELETE FROM document WHERE path = ?", error);
    if (!delete)
        return FALSE;

    ARRAY_EACH (const StoreWrite, write, writes) {
        sqlite3_stmt *statement = write->content ? put : delete;
        g_autoptr(GBytes) bytes =
            write->content ? store_content_to_bytes(write->content) : NULL;
        database_bind_text(statement, 1, write->path);
        if (bytes) {
            bind_uint64(statement, 2, write->revision);
            bind_bytes(statement, 3, bytes);
        }
        if (!database_step_and_reset(statement, error))
            return FALSE;
    }
    return TRUE;
}

/* An upsert rather than REPLACE, which would rewrite the path index. */
#define INSERT_INTO(table)                                                                     \
    "INSERT INTO " table " (path, revision, content) VALUES (?, ?, ?)"                         \
    " ON CONFLICT (path) DO UPDATE SET revision = excluded.revision, content = "               \
    "excluded.content"

static const char insert_document[] = INSERT_INTO("document");
static const char insert_alone[] = INSERT_INTO("alone");

static gboolean exec_sql_with_number(sqlite3 *handle, const char *sql, guint64 number,
                                     GError **error)
{
    sqlite3_stmt *statement = database_prepare_cached(handle, sql, error);
    if (!statement)
        return FALSE;
    bind_uint64(statement, 1, number);
    return database_step_and_reset(statement, error);
}

static gboolean save_store_revision(sqlite3 *handle, guint64 revision, GError **error)
{
    return exec_sql_with_number(handle, "UPDATE state SET revision = ?", revision, error);
}

static gboolean write_consensus_log_entries(sqlite3 *handle, const GPtrArray *entries,
                                            GError **error)
{
    sqlite3_stmt *statement = database_prepare_cached(
        handle,
        "INSERT OR REPLACE INTO log (position, epoch, origin, incarnation, sequence, kind,"
        " hash, content) VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        error);
    if (!statement)
        return FALSE;

    PTR_EACH (const ConsensusEntry, entry, entries) {
        bind_uint64(statement, 1, entry->index);
        bind_uint64(statement, 2, entry->epoch);
        bind_uint64(statement, 3, entry->origin);
        bind_uint64(statement, 4, entry->incarnation);
        bind_uint64(statement, 5, entry->sequence);
        bind_uint64(statement, 6, entry->kind);
        (void)sqlite3_bind_blob(statement, 7, entry->hash.bytes, sizeof entry->hash.bytes,
                                SQLITE_STATIC);
        bind_bytes(statement, 8, entry->bytes);
        if (!database_step_and_reset(statement, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean write_replica_state(sqlite3 *handle, const ConsensusBatch *batch,
                                    GError **error)
{
    sqlite3_stmt *statement = database_prepare_cached(
        handle,
        "UPDATE replica SET incarnation = ?, promised = ?, adopted = ?, diverged = ?,"
        " applied = ?, base = ?",
        error);
    if (!statement)
        return FALSE;

    ConsensusBase base = batch->base;
    ConsensusCodec codec = consensus_codec_for_writing();
    consensus_encode_or_decode_log_start(&codec, &base);
    g_autoptr(GBytes) bytes = consensus_codec_steal_bytes(&codec);

    bind_uint64(statement, 1, batch->incarnation);
    bind_uint64(statement, 2, batch->promised);
    bind_uint64(statement, 3, batch->adopted);
    bind_uint64(statement, 4, batch->diverged ? 1 : 0);
    bind_uint64(statement, 5, batch->applied);
    bind_bytes(statement, 6, bytes);
    return database_step_and_reset(statement, error);
}

gboolean store_disk_write_batch(sqlite3 *handle, gpointer data, GError **error)
{
    const StoreBatch *batch = data;
    const ConsensusBatch *replica = batch->replica;

    if (batch->install) {
        if (!database_exec_sql(handle, "DELETE FROM document; DELETE FROM log", error))
            return FALSE;
        if (!write_documents_to_sqlite(handle, insert_document, batch->install, error))
            return FALSE;
    }

    if (!exec_sql_with_number(handle, "DELETE FROM log WHERE position >= ?", replica->first,
                              error))
        return FALSE;
    if (!write_consensus_log_entries(handle, replica->entries, error))
        return FALSE;

    PTR_EACH (const GArray, writes, batch->changes)
        if (!write_documents_to_sqlite(handle, insert_document, writes, error))
            return FALSE;
    if (batch->has_revision && !save_store_revision(handle, batch->revision, error))
        return FALSE;

    if (replica->same_state)
        return TRUE;
    if (!exec_sql_with_number(handle, "DELETE FROM log WHERE position <= ?",
                              replica->base.index, error))
        return FALSE;
    return write_replica_state(handle, replica, error);
}

void store_initial_state_free(gpointer data)
{
    StoreInitialState *initial = data;
    g_clear_pointer(&initial->documents, g_array_unref);
    g_clear_pointer(&initial->alone, g_array_unref);
    g_free(initial);
}

static gboolean insert_replica_state(sqlite3 *handle, const StoreInitialState *initial,
                                     GError **error)
{
    g_autoptr(sqlite3_stmt) statement = database_prepare(
        handle,
        "INSERT OR REPLACE INTO replica (one, node, cluster, birth, incarnation, promised,"
        " adopted, diverged, applied, base) VALUES (1, ?, ?, ?, 0, 0, 0, 0, 0, x'')",
        error);
    if (!statement)
        return FALSE;

    bind_uint64(statement, 1, initial->node);
    bind_uint64(statement, 2, initial->cluster);
    bind_uint64(statement, 3, initial->birth);
    if (!database_step_and_reset(statement, error))
        return FALSE;

    const ConsensusBatch empty = {.base = initial->base, .applied = initial->base.index};
    return write_replica_state(handle, &empty, error);
}

gboolean store_disk_reset_database(sqlite3 *handle, gpointer data, GError **error)
{
    const StoreInitialState *initial = data;
    if (!database_exec_sql(handle, "DELETE FROM document; DELETE FROM log", error))
        return FALSE;
    if (!save_store_revision(handle, initial->revision, error))
        return FALSE;
    if (!insert_replica_state(handle, initial, error))
        return FALSE;

    if (initial->documents &&
        !write_documents_to_sqlite(handle, insert_document, initial->documents, error))
        return FALSE;
    if (!initial->alone)
        return TRUE;
    return write_documents_to_sqlite(handle, insert_alone, initial->alone, error);
}

gboolean store_disk_init_if_empty(sqlite3 *handle, gpointer initial, GError **error)
{
    g_autoptr(sqlite3_stmt) statement =
        database_prepare(handle, "SELECT 1 FROM replica", error);
    gboolean row = FALSE;
    if (!statement || !database_next_row(statement, &row, error))
        return FALSE;
    return row || insert_replica_state(handle, initial, error);
}

gboolean store_disk_delete_pre_join_docs(sqlite3 *handle, gpointer unused, GError **error)
{
    return database_exec_sql(handle, "DELETE FROM alone", error);
}

/* ---- reading ---- */

StoreSnapshot *store_snapshot_new(Store *store)
{
    StoreSnapshot *snapshot = g_new0(StoreSnapshot, 1);
    snapshot->store = store;
    snapshot->documents = store_write_records_new();
    snapshot->alone = store_write_records_new();
    snapshot->durable.entries = g_ptr_array_new_with_free_func(consensus_entry_unref);
    return snapshot;
}

void store_snapshot_free(gpointer data)
{
    StoreSnapshot *snapshot = data;
    g_array_unref(snapshot->documents);
    g_array_unref(snapshot->alone);
    g_ptr_array_unref(snapshot->durable.entries);
    g_free(snapshot);
}

static gboolean read_document(sqlite3_stmt *row, gpointer documents, GError **error)
{
    const char *path = database_column_text(row, 0);
    if (!store_path_check(path, NULL))
        return TRUE;

    const void *blob = sqlite3_column_blob(row, 2); /* must precede sqlite3_column_bytes() */
    g_autoptr(StoreContent) content =
        store_content_new(blob, (gsize)sqlite3_column_bytes(row, 2));
    store_write_records_append(documents, path, content, read_column_as_uint64(row, 1));
    return TRUE;
}

static gboolean read_store_documents(sqlite3 *handle, const char *sql, GArray *documents,
                                     GError **error)
{
    g_autoptr(sqlite3_stmt) statement = database_prepare(handle, sql, error);
    return statement && database_each_row(statement, read_document, documents, error);
}

static gboolean read_store_revision(sqlite3 *handle, StoreSnapshot *snapshot, GError **error)
{
    ARRAY_EACH (const StoreWrite, document, snapshot->documents)
        snapshot->revision = MAX(snapshot->revision, document->revision);

    g_autoptr(sqlite3_stmt) statement =
        database_prepare(handle, "SELECT revision FROM state", error);
    gboolean row = FALSE;
    if (!statement || !database_next_row(statement, &row, error))
        return FALSE;
    if (row)
        snapshot->revision = read_column_as_uint64(statement, 0);
    return TRUE;
}

static gboolean read_consensus_log_entry(sqlite3_stmt *statement, gpointer data, GError **error)
{
    ConsensusDiskState *durable = data;
    guint64 position = read_column_as_uint64(statement, 0);
    guint64 kind = read_column_as_uint64(statement, 5);
    if (position != durable->base.index + durable->entries->len + 1 ||
        (kind != CONSENSUS_TRANSACTION && kind != CONSENSUS_CHANGE) ||
        sqlite3_column_bytes(statement, 6) != CONSENSUS_HASH_SIZE)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the configuration store's log is corrupt at entry %" G_GUINT64_FORMAT,
                         position);

    g_autoptr(GBytes) content = read_blob_column(statement, 7);
    ConsensusEntry *entry = consensus_entry_new(
        (ConsensusEntryKind)kind, (guint32)read_column_as_uint64(statement, 2),
        read_column_as_uint64(statement, 3), read_column_as_uint64(statement, 4), content);
    entry->index = position;
    entry->epoch = read_column_as_uint64(statement, 1);
    memcpy(entry->hash.bytes, sqlite3_column_blob(statement, 6), CONSENSUS_HASH_SIZE);
    g_ptr_array_add(durable->entries, entry);
    return TRUE;
}

static gboolean read_consensus_log(sqlite3 *handle, ConsensusDiskState *durable, GError **error)
{
    g_autoptr(sqlite3_stmt) statement = database_prepare(
        handle,
        "SELECT position, epoch, origin, incarnation, sequence, kind, hash, content FROM log"
        " ORDER BY position",
        error);
    return statement && database_each_row(statement, read_consensus_log_entry, durable, error);
}

static gboolean read_consensus_state_and_log(sqlite3 *handle, StoreSnapshot *snapshot,
                                             GError **error)
{
    g_autoptr(sqlite3_stmt) statement = database_prepare(
        handle,
        "SELECT node, cluster, birth, incarnation, promised, adopted, diverged, applied, base"
        " FROM replica",
        error);
    gboolean row = FALSE;
    if (!statement || !database_next_row(statement, &row, error))
        return FALSE;
    if (!row)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the configuration store's file lacks this node's replication state");

    ConsensusDiskState *durable = &snapshot->durable;
    durable->cluster = read_column_as_uint64(statement, 1);
    durable->birth = read_column_as_uint64(statement, 2);
    durable->incarnation = read_column_as_uint64(statement, 3);
    durable->promised = read_column_as_uint64(statement, 4);
    durable->adopted = read_column_as_uint64(statement, 5);
    durable->diverged = read_column_as_uint64(statement, 6) != 0;
    durable->applied = read_column_as_uint64(statement, 7);

    g_autoptr(GBytes) bytes = read_blob_column(statement, 8);
    ConsensusCodec codec = consensus_codec_for_reading(bytes);
    consensus_encode_or_decode_log_start(&codec, &durable->base);
    if (!consensus_codec_is_fully_read(&codec))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the configuration store's replication state is corrupt");

    snapshot->node = (guint32)read_column_as_uint64(statement, 0);
    return read_consensus_log(handle, durable, error);
}

gboolean store_disk_read_database(sqlite3 *handle, gpointer data, GError **error)
{
    StoreSnapshot *snapshot = data;
    /* Before 0.1.0, the table `alone` was named `former`. Use that name if store_repair could
     * not rename the table, e.g. on a full disk. */
    gboolean former = sqlite3_table_column_metadata(handle, NULL, "former", NULL, NULL, NULL,
                                                    NULL, NULL, NULL) == SQLITE_OK;

    /* Read by rowid, so that a damaged index does no harm. */
    const char *select_documents = "SELECT path, revision, content FROM document NOT INDEXED";
    const char *select_alone = former ? "SELECT path, revision, content FROM former NOT INDEXED"
                                      : "SELECT path, revision, content FROM alone NOT INDEXED";

    snapshot->whole = FALSE;
    if (!read_store_documents(handle, select_documents, snapshot->documents, error))
        return FALSE;
    if (!read_store_revision(handle, snapshot, error))
        return FALSE;
    if (!read_store_documents(handle, select_alone, snapshot->alone, error))
        return FALSE;
    snapshot->whole = TRUE;

    return read_consensus_state_and_log(handle, snapshot, error);
}
