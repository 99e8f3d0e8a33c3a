#include "backend/store/database_file.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define BUSY_TIMEOUT_MS 5000

/* Prepared statements, keyed by SQL string address. Per thread, so one per Database. */
static GPrivate statement_cache = G_PRIVATE_INIT((GDestroyNotify)g_hash_table_unref);

sqlite3_stmt *database_prepare_cached(sqlite3 *handle, const char *sql, GError **error)
{
    GHashTable *statements = g_private_get(&statement_cache);
    if (!statements) {
        statements =
            g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)database_statement_free);
        g_private_set(&statement_cache, statements);
    }

    sqlite3_stmt *statement = g_hash_table_lookup(statements, sql);
    if (statement && sqlite3_db_handle(statement) == handle) {
        (void)sqlite3_reset(statement);
        (void)sqlite3_clear_bindings(statement);
        return statement;
    }

    statement = database_prepare(handle, sql, error);
    if (statement)
        g_hash_table_replace(statements, (gpointer)(gintptr)sql, statement);
    return statement;
}

gboolean database_is_damaged(sqlite3 *handle)
{
    int code = sqlite3_errcode(handle) & 0xff;
    return code == SQLITE_CORRUPT || code == SQLITE_NOTADB;
}

static gboolean fail_sqlite(GError **error, const char *path, int code, int system_error,
                            const char *detail)
{
    const char *cause = system_error ? g_strerror(system_error) : detail;
    switch (code & 0xff) {
    case SQLITE_FULL:
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "%s can't be written: no space left for it; free some space on its file "
            "system, and writing resumes automatically",
            path);
    case SQLITE_READONLY:
    case SQLITE_PERM:
    case SQLITE_CANTOPEN:
    case SQLITE_AUTH:
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s can't be opened for writing: %s; make its directory writable for "
                         "gantryd, and writing resumes automatically",
                         path, cause);
    case SQLITE_CORRUPT:
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "%s is damaged (%s): readable data is still served, nothing is written; restore it "
            "from a copy, or salvage it with 'sqlite3 %s .recover', then restart gantryd",
            path, detail, path);
    case SQLITE_NOTADB:
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s is not a database; move it away or restore it from a copy, then "
                         "restart gantryd",
                         path);
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s is locked by another program; close that program, and writing "
                         "resumes automatically",
                         path);
    case SQLITE_IOERR:
    case SQLITE_PROTOCOL:
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s can't be read or written: %s; check the disk's health; writing "
                         "resumes automatically when the disk responds",
                         path, cause);
    default:
        return wire_fail(error, WIRE_ERROR_INTERNAL, "%s: %s", path, detail);
    }
}

gboolean database_fail_with_sqlite_error(GError **error, sqlite3 *handle)
{
    const char *path = sqlite3_db_filename(handle, "main");
    int code = sqlite3_errcode(handle);
    gboolean from_system = (code & 0xff) == SQLITE_IOERR || (code & 0xff) == SQLITE_CANTOPEN;
    return fail_sqlite(error, path ? path : "the database", code,
                       from_system ? sqlite3_system_errno(handle) : 0, sqlite3_errmsg(handle));
}

static gboolean sql_select_integer(sqlite3 *handle, const char *sql, gint64 *out,
                                   GError **error)
{
    g_autoptr(sqlite3_stmt) statement = database_prepare(handle, sql, error);
    gboolean row = FALSE;
    if (!statement || !database_next_row(statement, &row, error))
        return FALSE;
    *out = row ? sqlite3_column_int64(statement, 0) : 0;
    return TRUE;
}

/* quick_check returns rows of text: "ok", or the problems found. */
static gboolean check_database_integrity(DatabaseFile *file, const char *path, GError **error)
{
    g_autoptr(sqlite3_stmt) statement =
        database_prepare(file->handle, "PRAGMA quick_check(1)", error);
    gboolean row = FALSE;
    if (!statement || !database_next_row(statement, &row, error)) {
        file->permanent = database_is_damaged(file->handle);
        return FALSE;
    }

    const char *text = row ? database_column_text(statement, 0) : "no answer";
    if (g_strcmp0(text, "ok") == 0)
        return TRUE;

    file->permanent = TRUE;
    return fail_sqlite(error, path, SQLITE_CORRUPT, 0, text ? text : "no answer");
}

/* SQLite would create the file with the umask's mode, but guest definitions hold passwords. */
static gboolean create_file(const char *path, GError **error)
{
    g_auto(Descriptor) fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return fd >= 0 || fail_sqlite(error, path, errno == ENOSPC ? SQLITE_FULL : SQLITE_CANTOPEN,
                                  errno, "can't be opened");
}

/* Backs up the file in case the migration fails. The copy gets its final name only when it is
 * complete and durable. */
static gboolean back_up_before_upgrade(sqlite3 *handle, const char *path, gint64 version,
                                       GError **error)
{
    g_autofree char *copy = g_strdup_printf("%s.v%" G_GINT64_FORMAT, path, version);
    g_autofree char *partial = g_strconcat(copy, ".partial", NULL);
    g_autofree char *directory = g_path_get_dirname(path);
    g_autoptr(sqlite3_stmt) statement = database_prepare(handle, "VACUUM INTO ?", error);
    if (!statement)
        return FALSE;

    (void)unlink(partial);
    database_bind_text(statement, 1, partial);
    if (create_file(partial, error) && database_step_and_reset(statement, error)) {
        if (io_sync_path(partial) && rename(partial, copy) == 0 && io_sync_path(directory))
            return TRUE;
        fail_sqlite(error, copy, SQLITE_IOERR, errno, "can't be written");
    }

    g_prefix_error(
        error, "the database was not upgraded, because it could not be copied to %s: ", copy);
    (void)unlink(partial);
    return FALSE;
}

/* Runs sql, which may be empty, and sets the schema version, in one transaction. */
static gboolean run_sql_and_set_schema_version(sqlite3 *handle, const char *sql, gint64 version,
                                               GError **error)
{
    g_autofree char *script = g_strdup_printf(
        "BEGIN IMMEDIATE; %s; PRAGMA user_version = %d; COMMIT", sql, (int)version);
    if (database_exec_sql(handle, script, error))
        return TRUE;
    if (!sqlite3_get_autocommit(handle))
        (void)sqlite3_exec(handle, "ROLLBACK", NULL, NULL, NULL);
    return FALSE;
}

static gboolean migrate_schema(sqlite3 *handle, const DatabaseSettings *settings,
                               gint64 version, GError **error)
{
    const char *const *migrations = settings->migrations;
    const DatabaseRepair *repair = settings->repair;
    gint64 repairs = 0;
    if (repair && !sql_select_integer(handle, repair->needed, &repairs, error))
        return FALSE;

    if (version > 0 && (repairs || migrations[version]) &&
        !back_up_before_upgrade(handle, settings->path, version, error))
        return FALSE;
    if (repair && repairs &&
        !run_sql_and_set_schema_version(handle, repair->script, version, error))
        return FALSE;

    for (; migrations[version]; version++)
        if (!run_sql_and_set_schema_version(handle, migrations[version], version + 1, error))
            return FALSE;

    if (!settings->additions)
        return TRUE;
    return database_exec_sql(handle, settings->additions, error);
}

static gboolean check_schema(DatabaseFile *file, const DatabaseSettings *settings,
                             gint64 *version, GError **error)
{
    gint64 known = 0, tables;
    while (settings->migrations[known])
        known++;

    if (!sql_select_integer(file->handle, "PRAGMA user_version", version, error) ||
        !sql_select_integer(file->handle, "SELECT count(*) FROM sqlite_schema", &tables,
                            error)) {
        file->permanent = database_is_damaged(file->handle);
        return FALSE;
    }

    if (*version > known || *version < 0) {
        file->permanent = TRUE;
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s has schema version %" G_GINT64_FORMAT
                         ", this gantryd knows up to %" G_GINT64_FORMAT
                         ": it is not written; install the version of gantryd that wrote it",
                         settings->path, *version, known);
    }
    if (*version == 0 && tables > 0) {
        file->permanent = TRUE;
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "%s is the database of another program; move it away, then restart "
                         "gantryd",
                         settings->path);
    }
    return TRUE;
}

/* The pragmas that write come after the checks, so that a damaged or foreign
 * file is left as it was found. */
static gboolean check_and_migrate_database(DatabaseFile *file, const DatabaseSettings *settings,
                                           GError **error)
{
    gint64 version;
    if (!check_schema(file, settings, &version, error))
        return FALSE;
    if (!check_database_integrity(file, settings->path, error))
        return FALSE;

    if (!database_exec_sql(file->handle,
                           "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; "
                           "PRAGMA foreign_keys=ON; PRAGMA wal_autocheckpoint=1000",
                           error))
        return FALSE;

    if (settings->size_max) {
        gint64 page;
        if (!sql_select_integer(file->handle, "PRAGMA page_size", &page, error))
            return FALSE;
        g_autofree char *limit = g_strdup_printf("PRAGMA max_page_count=%" G_GINT64_FORMAT,
                                                 (gint64)settings->size_max / MAX(page, 512));
        if (!database_exec_sql(file->handle, limit, error))
            return FALSE;
    }

    if (!migrate_schema(file->handle, settings, version, error))
        return FALSE;
    if (sqlite3_db_readonly(file->handle, "main"))
        return fail_sqlite(error, settings->path, SQLITE_READONLY, EROFS, "read-only");
    return TRUE;
}

static gboolean open_database(sqlite3 **handle, const char *name, int flags)
{
    if (sqlite3_open_v2(name, handle, flags | SQLITE_OPEN_NOMUTEX, NULL) == SQLITE_OK) {
        (void)sqlite3_extended_result_codes(*handle, 1);
        (void)sqlite3_busy_timeout(*handle, BUSY_TIMEOUT_MS);
        return TRUE;
    }
    (void)sqlite3_close(g_steal_pointer(handle));
    return FALSE;
}

/* A read-only file system cannot hold the WAL's shared memory file, so the second attempt opens
 * the database as immutable. */
static gboolean open_for_reading(DatabaseFile *file, const char *path)
{
    static const char *const options[] = {"mode=ro", "immutable=1"};
    g_autofree char *escaped = g_uri_escape_string(path, "/", FALSE);

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_autofree char *name = g_strdup_printf("file:%s?%s", escaped, options[i]);
        gint64 tables;
        if (!open_database(&file->handle, name, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI))
            continue;
        if (sql_select_integer(file->handle, "SELECT count(*) FROM sqlite_schema", &tables,
                               NULL))
            return TRUE;
        (void)sqlite3_close(g_steal_pointer(&file->handle));
    }
    return FALSE;
}

void database_file_open(DatabaseFile *file, const DatabaseSettings *settings)
{
    *file = (DatabaseFile){0};
    if (create_file(settings->path, &file->reason)) {
        if (!open_database(&file->handle, settings->path, SQLITE_OPEN_READWRITE))
            fail_sqlite(&file->reason, settings->path, SQLITE_CANTOPEN, 0, "can't be opened");
        else if (check_and_migrate_database(file, settings, &file->reason))
            file->health = DATABASE_WRITABLE;
    }
    if (file->health == DATABASE_WRITABLE)
        return;

    (void)sqlite3_close(g_steal_pointer(&file->handle));
    file->health =
        open_for_reading(file, settings->path) ? DATABASE_READABLE : DATABASE_UNUSABLE;
}

void database_file_close(DatabaseFile *file)
{
    /* SQLite does not close a handle that still has statements. */
    g_private_replace(&statement_cache, NULL);
    (void)sqlite3_close(file->handle);
    g_clear_error(&file->reason);
    *file = (DatabaseFile){0};
}

gboolean database_file_probe_write(DatabaseFile *file, GError **error)
{
    gint64 version;
    return sql_select_integer(file->handle, "PRAGMA user_version", &version, error) &&
           run_sql_and_set_schema_version(file->handle, "", version, error);
}
