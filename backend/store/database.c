#include "backend/store/database.h"

#include "backend/base/error.h"
#include "backend/base/source.h"
#include "backend/store/database_file.h"

#define BATCH_MAX 256

typedef struct {
    DatabaseWork work; /* NULL in a health notice, which only has health and error */
    DatabaseDone done;
    gpointer data;
    GDestroyNotify release;
    gboolean writes;
    DatabaseHealth health;
    GError *error;
} Job;

struct Database {
    gatomicrefcount references; /* held by the owner, the database thread and each GSource */
    char *path;
    DatabaseSettings settings;
    GMainContext *context;
    DatabaseHealthChanged changed;
    gpointer user;
    DatabaseHealth health; /* database health as last reported in the main context */
    GError *reason;

    GMutex lock; /* protects all fields below */
    GCond wake, ended;
    GQueue waiting;  /* of Job */
    GQueue finished; /* of Job, awaiting their callbacks in the main context */
    gboolean closing, has_ended, is_abandoned, source_pending;

    DatabaseFile file; /* accessed only by the database thread */
};

static void job_free(Job *job)
{
    if (job->release)
        job->release(job->data);
    g_clear_error(&job->error);
    g_free(job);
}

static void database_unref(Database *database)
{
    if (!g_atomic_ref_count_dec(&database->references))
        return;

    g_clear_error(&database->reason);
    g_main_context_unref(database->context);
    g_mutex_clear(&database->lock);
    g_cond_clear(&database->wake);
    g_cond_clear(&database->ended);
    g_free(database->path);
    g_free(database);
}

static void notify_database_health(Database *database, Job *notice)
{
    database->health = notice->health;
    g_clear_error(&database->reason);
    database->reason = g_steal_pointer(&notice->error);
    if (database->changed)
        database->changed(database->health, database->reason, database->user);
}

/* Runs in the main context. */
static gboolean dispatch_finished_jobs(gpointer data)
{
    Database *database = data;
    g_mutex_lock(&database->lock);
    database->source_pending = FALSE;

    Job *job;
    while ((job = g_queue_pop_head(&database->finished))) {
        g_mutex_unlock(&database->lock);
        if (!job->work)
            notify_database_health(database, job);
        else if (job->done)
            job->done(job->error, job->data);
        job_free(job);
        g_mutex_lock(&database->lock);
    }

    g_mutex_unlock(&database->lock);
    return G_SOURCE_REMOVE;
}

/* Call with the lock held. */
static void finish_job(Database *database, Job *job)
{
    g_queue_push_tail(&database->finished, job);
    if (database->source_pending || database->is_abandoned)
        return;
    database->source_pending = TRUE;
    g_atomic_ref_count_inc(&database->references);
    main_context_invoke_later(database->context, dispatch_finished_jobs, database,
                              (GDestroyNotify)database_unref);
}

/* The functions from here to thread_main run in the thread. */

static void report_health(Database *database)
{
    Job *job = g_new0(Job, 1);
    job->health = database->file.health;
    job->error = database->file.reason ? g_error_copy(database->file.reason) : NULL;
    g_mutex_lock(&database->lock);
    finish_job(database, job);
    g_mutex_unlock(&database->lock);
}

static void set_database_health(Database *database, DatabaseHealth health, const GError *reason)
{
    DatabaseFile *file = &database->file;
    if (file->health == health &&
        (!reason || (file->reason && g_str_equal(reason->message, file->reason->message))))
        return;

    GError *copy = reason ? g_error_copy(reason) : NULL;
    g_clear_error(&file->reason);
    file->health = health;
    file->reason = copy;
    report_health(database);
}

static gboolean is_open_for_writing(const DatabaseFile *file)
{
    return file->handle && !sqlite3_db_readonly(file->handle, "main");
}

static void reopen_database(Database *database)
{
    g_autoptr(GError) old = g_steal_pointer(&database->file.reason);
    DatabaseHealth health = database->file.health;

    database_file_close(&database->file);
    database_file_open(&database->file, &database->settings);

    const GError *reason = database->file.reason;
    if (database->file.health != health || !reason || !old ||
        !g_str_equal(old->message, reason->message))
        report_health(database);
}

/* Checks whether the database has recovered. */
static void probe_database_health(Database *database)
{
    g_autoptr(GError) error = NULL;
    if (!is_open_for_writing(&database->file))
        reopen_database(database);
    else if (database_file_probe_write(&database->file, &error))
        set_database_health(database, DATABASE_WRITABLE, NULL);
    else
        set_database_health(database, DATABASE_READABLE, error);
}

static gboolean exec_cached_statement(sqlite3 *handle, const char *sql, GError **error)
{
    sqlite3_stmt *statement = database_prepare_cached(handle, sql, error);
    return statement && database_step_and_reset(statement, error);
}

/* Runs one write. Returns TRUE if it succeeded or failed alone, FALSE if the batch failed. */
static gboolean run_write_in_savepoint(sqlite3 *handle, Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!exec_cached_statement(handle, "SAVEPOINT job", error))
        return FALSE;

    if (job->work(handle, job->data, &failure))
        return exec_cached_statement(handle, "RELEASE job", error);

    if (g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STORAGE) ||
        sqlite3_get_autocommit(handle))
        return wire_pass(error, &failure);

    job->error = g_steal_pointer(&failure);
    return database_exec_sql(handle, "ROLLBACK TO job; RELEASE job", error);
}

static gboolean commit_write_batch(sqlite3 *handle, GQueue *batch, gboolean *damaged,
                                   GError **error)
{
    gboolean done = exec_cached_statement(handle, "BEGIN IMMEDIATE", error);
    for (GList *node = batch->head; done && node; node = node->next)
        done = run_write_in_savepoint(handle, node->data, error);
    if (done && exec_cached_statement(handle, "COMMIT", error))
        return TRUE;

    *damaged = database_is_damaged(handle);
    if (!sqlite3_get_autocommit(handle))
        (void)sqlite3_exec(handle, "ROLLBACK", NULL, NULL, NULL);
    return FALSE;
}

static void run_write_batch(Database *database, GQueue *batch)
{
    DatabaseFile *file = &database->file;
    g_autoptr(GError) error = NULL;
    gboolean damaged = FALSE;

    if (file->permanent || !is_open_for_writing(file)) {
        error = g_error_copy(file->reason);
    } else if (commit_write_batch(file->handle, batch, &damaged, &error)) {
        set_database_health(database, DATABASE_WRITABLE, NULL);
    } else {
        file->permanent = damaged;
        set_database_health(database, DATABASE_READABLE, error);
    }

    for (GList *node = batch->head; error && node; node = node->next) {
        Job *job = node->data;
        g_clear_error(&job->error);
        job->error = g_error_copy(error);
    }
}

/* Dequeues the writes at the head of the queue, or one read. Call with the lock held. */
static void dequeue_database_jobs(Database *database, GQueue *batch)
{
    gboolean writes = TRUE;
    while (writes && batch->length < BATCH_MAX) {
        const Job *next = g_queue_peek_head(&database->waiting);
        if (!next || (batch->length && !next->writes))
            break;
        writes = next->writes;
        g_queue_push_tail(batch, g_queue_pop_head(&database->waiting));
    }
}

/* Call with the lock held. Returns FALSE when the thread must exit. */
static gboolean wait_for_work(Database *database)
{
    while (g_queue_is_empty(&database->waiting)) {
        if (database->closing)
            return FALSE;
        if (database->file.health == DATABASE_WRITABLE || database->file.permanent) {
            g_cond_wait(&database->wake, &database->lock);
        } else if (!g_cond_wait_until(&database->wake, &database->lock,
                                      g_get_monotonic_time() +
                                          DATABASE_RETRY_S * G_TIME_SPAN_SECOND)) {
            g_mutex_unlock(&database->lock);
            probe_database_health(database);
            g_mutex_lock(&database->lock);
        }
    }
    return TRUE;
}

static gpointer thread_main(gpointer data)
{
    Database *database = data;
    database_file_open(&database->file, &database->settings);
    report_health(database);
    g_mutex_lock(&database->lock);
    while (wait_for_work(database)) {
        GQueue batch = G_QUEUE_INIT;
        dequeue_database_jobs(database, &batch);
        g_mutex_unlock(&database->lock);
        Job *first = g_queue_peek_head(&batch);
        if (!first || first->writes)
            run_write_batch(database, &batch);
        else if (database->file.handle)
            (void)first->work(database->file.handle, first->data, &first->error);
        else
            first->error = g_error_copy(database->file.reason);
        g_mutex_lock(&database->lock);
        for (Job *job; (job = g_queue_pop_head(&batch));)
            finish_job(database, job);
    }
    g_mutex_unlock(&database->lock);
    database_file_close(&database->file);

    g_mutex_lock(&database->lock);
    database->has_ended = TRUE;
    g_cond_signal(&database->ended);
    g_mutex_unlock(&database->lock);
    database_unref(database);
    return NULL;
}

Database *database_open(const DatabaseSettings *settings, DatabaseHealthChanged changed,
                        gpointer user)
{
    Database *database = g_new0(Database, 1);
    g_atomic_ref_count_init(&database->references);
    g_atomic_ref_count_inc(&database->references);
    database->path = g_strdup(settings->path);
    database->settings = *settings;
    database->settings.path = database->path;
    database->context = g_main_context_ref_thread_default();
    database->changed = changed;
    database->user = user;

    g_mutex_init(&database->lock);
    g_cond_init(&database->wake);
    g_cond_init(&database->ended);

    g_thread_unref(g_thread_new("database", thread_main, database));
    return database;
}

static void queue_database_job(Database *database, const Job *template)
{
    Job *job = g_memdup2(template, sizeof *template);
    g_mutex_lock(&database->lock);
    if (database->closing) {
        wire_error_set(&job->error, WIRE_ERROR_CANCELLED, "the database %s is being closed",
                       database->path);
        finish_job(database, job);
    } else {
        g_queue_push_tail(&database->waiting, job);
        g_cond_signal(&database->wake);
    }
    g_mutex_unlock(&database->lock);
}

void database_write(Database *database, DatabaseWork work, DatabaseDone done, gpointer data,
                    GDestroyNotify release)
{
    queue_database_job(
        database,
        &(Job){.work = work, .done = done, .data = data, .release = release, .writes = TRUE});
}

void database_queue_read(Database *database, DatabaseWork work, DatabaseDone done,
                         gpointer data, GDestroyNotify release)
{
    queue_database_job(database,
                       &(Job){.work = work, .done = done, .data = data, .release = release});
}

gboolean database_close(Database *database)
{
    if (!database)
        return TRUE;

    gint64 deadline = g_get_monotonic_time() + DATABASE_CLOSE_S * G_TIME_SPAN_SECOND;
    database->changed = NULL;

    g_mutex_lock(&database->lock);
    database->closing = TRUE;
    g_cond_signal(&database->wake);

    while (!database->has_ended)
        if (!g_cond_wait_until(&database->ended, &database->lock, deadline))
            break;
    gboolean ended = database->has_ended;
    database->is_abandoned = !ended;
    g_mutex_unlock(&database->lock);

    (void)dispatch_finished_jobs(database);
    database_unref(database);
    return ended;
}

DatabaseHealth database_get_health(const Database *database)
{
    return database->health;
}

const GError *database_get_health_error(const Database *database)
{
    return database->reason;
}

const char *database_path(const Database *database)
{
    return database->path;
}

gboolean database_exec_sql(sqlite3 *handle, const char *sql, GError **error)
{
    return sqlite3_exec(handle, sql, NULL, NULL, NULL) == SQLITE_OK ||
           database_fail_with_sqlite_error(error, handle);
}

sqlite3_stmt *database_prepare(sqlite3 *handle, const char *sql, GError **error)
{
    sqlite3_stmt *statement = NULL;
    if (sqlite3_prepare_v2(handle, sql, -1, &statement, NULL) != SQLITE_OK)
        (void)database_fail_with_sqlite_error(error, handle);
    return statement;
}

gboolean database_step_and_reset(sqlite3_stmt *statement, GError **error)
{
    gboolean row;
    gboolean ok = database_next_row(statement, &row, error);
    (void)sqlite3_reset(statement);
    return ok;
}

gboolean database_next_row(sqlite3_stmt *statement, gboolean *row, GError **error)
{
    int code = sqlite3_step(statement);
    *row = code == SQLITE_ROW;
    return *row || code == SQLITE_DONE ||
           database_fail_with_sqlite_error(error, sqlite3_db_handle(statement));
}

gboolean database_each_row(sqlite3_stmt *statement,
                           gboolean (*each)(sqlite3_stmt *row, gpointer user, GError **error),
                           gpointer user, GError **error)
{
    gboolean row;
    while (database_next_row(statement, &row, error)) {
        if (!row)
            return TRUE;
        if (!each(statement, user, error))
            return FALSE;
    }
    return FALSE;
}

void database_bind_text(sqlite3_stmt *statement, int index, const char *text)
{
    (void)sqlite3_bind_text(statement, index, text, -1, SQLITE_STATIC);
}

const char *database_column_text(sqlite3_stmt *statement, int column)
{
    return (const char *)sqlite3_column_text(statement, column);
}
