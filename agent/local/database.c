#include "agent/local/database.h"

#include "agent/local/task_brief.h"
#include "backend/base/text.h"
#include "backend/wire/method.h"
#include "backend/wire/quote.h"

enum { TRIM_AUDIT_EVERY = 5000 /* entries */ };

struct Local {
    Database *database;
    guint audited; /* audit entries added since the database was opened */
};

const char *const local_migrations[] = {
    "CREATE TABLE task (id TEXT PRIMARY KEY NOT NULL, method TEXT NOT NULL,"
    "  object TEXT NOT NULL, name TEXT NOT NULL, native TEXT NOT NULL,"
    "  owner TEXT NOT NULL, uid INTEGER NOT NULL, params TEXT NOT NULL,"
    "  boot TEXT NOT NULL, state TEXT NOT NULL, created REAL NOT NULL,"
    "  started REAL NOT NULL, ended REAL NOT NULL, error TEXT, code TEXT, field TEXT,"
    "  result TEXT, unrecovered INTEGER NOT NULL) STRICT;"
    "CREATE INDEX task_open ON task (id)"
    "  WHERE state IN ('queued', 'running') OR unrecovered = 1;"
    "CREATE TABLE audit (id INTEGER PRIMARY KEY AUTOINCREMENT, time REAL NOT NULL,"
    "  who TEXT NOT NULL, uid INTEGER NOT NULL, method TEXT NOT NULL, object TEXT,"
    "  params TEXT, result TEXT NOT NULL) STRICT;"
    "CREATE TABLE event (id INTEGER PRIMARY KEY AUTOINCREMENT, time REAL NOT NULL,"
    "  severity TEXT NOT NULL, object TEXT, text TEXT NOT NULL, who TEXT) STRICT",

    "CREATE TABLE lost (node TEXT PRIMARY KEY NOT NULL, since INTEGER NOT NULL) STRICT",
    NULL,
};

/* Tasks and audit entries from before 0.3.0, and events from before 0.4.0, have no row in these
 * extra tables. */
static const char additions[] =
    "CREATE TABLE IF NOT EXISTS task_caller (task TEXT PRIMARY KEY NOT NULL,"
    "  caller TEXT NOT NULL) STRICT;"
    "CREATE TABLE IF NOT EXISTS event_code (event INTEGER PRIMARY KEY, code TEXT) STRICT;"
    "CREATE TABLE IF NOT EXISTS event_output (event INTEGER PRIMARY KEY, output TEXT) STRICT;"
    "CREATE TABLE IF NOT EXISTS event_task (event INTEGER PRIMARY KEY, task TEXT NOT NULL,"
    "  storages TEXT) STRICT;"
    "CREATE TABLE IF NOT EXISTS guest_history (id INTEGER PRIMARY KEY,"
    "  identity TEXT NOT NULL, kind TEXT NOT NULL, entry TEXT NOT NULL) STRICT;"
    "CREATE INDEX IF NOT EXISTS guest_history_kind ON guest_history (identity, kind);"
    "CREATE TABLE IF NOT EXISTS audit_caller (entry INTEGER PRIMARY KEY, role TEXT NOT NULL,"
    "  token TEXT, refused INTEGER NOT NULL) STRICT";

#define COLUMNS                                                                                \
    "id, method, object, name, native, owner, uid, params, boot, state, created, started, "    \
    "ended, error, code, field, result, unrecovered"
#define SELECT_TASKS "SELECT " COLUMNS ", (SELECT caller FROM task_caller WHERE task = id)"
#define OPEN         "(state IN ('queued', 'running') OR unrecovered = 1)"

/* A JSON string cannot hold this text, since its quotes would be escaped. */
#define NO_DRY_RUN                                                                             \
    "NOT EXISTS (SELECT 1 FROM task_caller WHERE task = id AND instr(caller, "                 \
    "'\"dry_run\":true'))"

#define DAYS(days) ((days)*86400.0)

Local *local_database_open(const char *path, DatabaseHealthChanged changed, gpointer user)
{
    Local *local = g_new0(Local, 1);
    local->database = database_open(&(DatabaseSettings){.path = path,
                                                        .migrations = local_migrations,
                                                        .additions = additions},
                                    changed, user);
    return local;
}

gboolean local_database_close(Local *local)
{
    if (!local)
        return TRUE;
    gboolean ended = database_close(local->database);
    g_free(local);
    return ended;
}

const GError *local_database_get_error(const Local *local)
{
    return database_get_health_error(local->database);
}

/* ---- statements ---- */

/* Returns a statement that the database's thread can run later: an array of the SQL text and
 * its parameters, which are stolen json_t values. */
G_GNUC_NULL_TERMINATED
static json_t *sql_statement_new(const char *sql, ...)
{
    json_t *statement = json_pack("[s]", sql);

    va_list values;
    va_start(values, sql);
    for (json_t *value; (value = va_arg(values, json_t *));)
        json_array_append_new(statement, value);
    va_end(values);
    return statement;
}

/* statement is [SQL, PARAMETER...]. The prepared statement borrows its string parameters. */
static sqlite3_stmt *prepare_and_bind_statement(sqlite3 *handle, const json_t *statement,
                                                GError **error)
{
    sqlite3_stmt *prepared =
        database_prepare(handle, json_string_value(json_array_get(statement, 0)), error);

    for (int i = 1; prepared && i < (int)json_array_size(statement); i++) {
        const json_t *value = json_array_get(statement, (size_t)i);
        if (json_is_integer(value))
            (void)sqlite3_bind_int64(prepared, i, json_integer_value(value));
        else if (json_is_real(value))
            (void)sqlite3_bind_double(prepared, i, json_real_value(value));
        else
            database_bind_text(prepared, i, json_string_value(value));
    }
    return prepared;
}

/* Returns a parameter for a column that holds JSON text. value may be NULL. */
static json_t *json_to_sql_text_param(const json_t *value)
{
    g_autofree char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;
    return wire_json_string_new(text);
}

/* Returns untrusted text as an SQL bind parameter, truncated and made valid UTF-8. */
static json_t *sanitized_sql_text_param(const char *text)
{
    g_autofree char *valid =
        text ? g_utf8_make_valid(text, (gssize)MIN(strlen(text), LOCAL_TEXT_MAX)) : NULL;
    return wire_json_string_new(valid);
}

static double current_time(void)
{
    return (double)g_get_real_time() / G_USEC_PER_SEC;
}

/* ---- writing ---- */

typedef struct {
    json_t *statements;
    DatabaseDone done; /* may be NULL */
    gpointer user;
} Write;

static void queued_sql_write_free(gpointer data)
{
    json_decref(((Write *)data)->statements);
    g_free(data);
}

static gboolean execute_statements(sqlite3 *handle, gpointer data, GError **error)
{
    const Write *job = data;
    JSON_EACH (statement, job->statements) {
        g_autoptr(sqlite3_stmt) prepared = prepare_and_bind_statement(handle, statement, error);
        if (!prepared || !database_step_and_reset(prepared, error))
            return FALSE;
    }
    return TRUE;
}

static void on_write_committed(const GError *error, gpointer data)
{
    const Write *job = data;
    if (job->done)
        job->done(error, job->user);
}

/* Runs an array of statements (stolen) in order, in one transaction. */
static void enqueue_sql_write_statements(Local *local, json_t *statements, DatabaseDone done,
                                         gpointer user)
{
    const Write job = {statements, done, user};
    database_write(local->database, execute_statements, on_write_committed,
                   g_memdup2(&job, sizeof job), queued_sql_write_free);
}

/* Older releases did not flag refused calls in the audit log: their rows count as refusals if
 * the result contains a space. */
static json_t *build_audit_log_cleanup_sql(void)
{
    static const char excess[] =
        "DELETE FROM audit WHERE time < ?1 OR id IN (SELECT id FROM"
        "  (SELECT id, refusal, row_number() OVER"
        "      (PARTITION BY who, role, refusal ORDER BY id DESC) AS rank FROM"
        "    (SELECT id, who, role, ifnull(refused, result LIKE '% %') AS refusal"
        "      FROM audit LEFT JOIN audit_caller ON entry = id))"
        "  WHERE rank > iif(refusal, " G_STRINGIFY(LOCAL_REFUSAL_ROWS) ", ?2))";
    json_t *entries = sql_statement_new(
        excess, json_real((double)wire_now_unix_seconds() - DAYS(LOCAL_AUDIT_DAYS)),
        json_integer(LOCAL_AUDIT_ROWS), NULL);
    json_t *callers = sql_statement_new(
        "DELETE FROM audit_caller WHERE entry NOT IN (SELECT id FROM audit)", NULL);
    return json_pack("[o,o]", entries, callers);
}

void local_db_delete_old_records(Local *local, guint task_days, DatabaseDone done,
                                 gpointer user)
{
    json_t *tasks = sql_statement_new(
        "DELETE FROM task WHERE state NOT IN ('queued', 'running')"
        "  AND unrecovered = 0 AND (ended < ?1 OR id <= (SELECT id FROM task"
        "    ORDER BY id DESC LIMIT 1 OFFSET ?2))",
        json_real(current_time() - DAYS(task_days)), json_integer(LOCAL_TASK_ROWS), NULL);
    json_t *callers = sql_statement_new(
        "DELETE FROM task_caller WHERE task NOT IN (SELECT id FROM task)", NULL);
    json_t *events =
        sql_statement_new("DELETE FROM event WHERE time < ?1 OR id <= (SELECT id FROM event"
                          "  ORDER BY id DESC LIMIT 1 OFFSET ?2)",
                          json_real(current_time() - DAYS(LOCAL_EVENT_DAYS)),
                          json_integer(LOCAL_EVENT_ROWS), NULL);
    g_autoptr(json_t) audit = build_audit_log_cleanup_sql();

    json_t *statements = json_pack("[o,o]", tasks, callers);
    json_array_extend(statements, audit);
    json_array_append_new(statements, events);
    json_array_append_new(
        statements, sql_statement_new("DELETE FROM guest_history WHERE id <= (SELECT id"
                                      "  FROM guest_history ORDER BY id DESC LIMIT 1 OFFSET ?)",
                                      json_integer(LOCAL_HISTORY_ROWS), NULL));
    json_array_append_new(
        statements,
        sql_statement_new("DELETE FROM event_code WHERE event NOT IN (SELECT id FROM event)",
                          NULL));
    json_array_append_new(
        statements,
        sql_statement_new("DELETE FROM event_output WHERE event NOT IN (SELECT id FROM event)",
                          NULL));
    json_array_append_new(
        statements,
        sql_statement_new("DELETE FROM event_task WHERE event NOT IN (SELECT id FROM event)",
                          NULL));

    enqueue_sql_write_statements(local, statements, done, user);
}

void local_audit_add(Local *local, const LocalAudit *audit, DatabaseDone done, gpointer user)
{
    const Caller *caller = audit->caller;
    g_autofree char *params = audit->params ? json_dumps(audit->params, JSON_COMPACT) : NULL;
    g_autofree char *token = caller_token_name(caller);

    json_t *entry = sql_statement_new(
        "INSERT INTO audit (time, uid, who, method, object, params, result) "
        "VALUES (?, ?, ?, ?, ?, ?, ?)",
        json_real(current_time()), json_integer(caller->uid),
        sanitized_sql_text_param(caller->user), sanitized_sql_text_param(audit->method),
        sanitized_sql_text_param(audit->object), sanitized_sql_text_param(params),
        sanitized_sql_text_param(audit->result), NULL);
    json_t *rights = sql_statement_new(
        "INSERT OR REPLACE INTO audit_caller VALUES (last_insert_rowid(), ?, ?, ?)",
        wire_json_string_new(wire_role_name(caller->role)), wire_json_string_new(token),
        json_integer(audit->refused), NULL);
    enqueue_sql_write_statements(local, json_pack("[o,o]", entry, rights), done, user);

    /* Errors are ignored: the database reports its own health, and a later trim retries. */
    if (++local->audited % TRIM_AUDIT_EVERY == 0)
        enqueue_sql_write_statements(local, build_audit_log_cleanup_sql(), NULL, NULL);
}

void local_event_add(Local *local, const LocalEvent *event, DatabaseDone done, gpointer user)
{
    json_t *insert = sql_statement_new(
        "INSERT INTO event (time, severity, object, text, who) VALUES (?, ?, ?, ?, ?)",
        json_real(current_time()), sanitized_sql_text_param(event->severity),
        sanitized_sql_text_param(event->object), sanitized_sql_text_param(event->text),
        sanitized_sql_text_param(event->who), NULL);
    json_t *code =
        sql_statement_new("INSERT OR REPLACE INTO event_code VALUES (last_insert_rowid(), ?)",
                          wire_json_string_new(event->code), NULL);
    json_t *output =
        sql_statement_new("INSERT OR REPLACE INTO event_output VALUES (last_insert_rowid(), ?)",
                          json_to_sql_text_param(event->quote), NULL);
    json_t *statements = json_pack("[o,o,o]", insert, code, output);

    if (event->task)
        json_array_append_new(
            statements,
            sql_statement_new(
                "INSERT OR REPLACE INTO event_task VALUES (last_insert_rowid(), ?, ?)",
                wire_json_string_new(event->task), json_to_sql_text_param(event->storages),
                NULL));

    enqueue_sql_write_statements(local, statements, done, user);
}

void local_history_add(Local *local, const char *identity, const char *kind,
                       const json_t *entry)
{
    const gboolean is_part = g_str_equal(kind, LOCAL_HISTORY_PART);
    json_t *insert =
        sql_statement_new("INSERT INTO guest_history (identity, kind, entry) VALUES (?, ?, ?)",
                          wire_json_string_new(identity), wire_json_string_new(kind),
                          json_to_sql_text_param(entry), NULL);
    json_t *trim = sql_statement_new(
        "DELETE FROM guest_history WHERE id IN (SELECT id FROM guest_history"
        "  WHERE identity = ? AND kind = ? ORDER BY id DESC LIMIT -1 OFFSET ?)",
        wire_json_string_new(identity), wire_json_string_new(kind),
        json_integer(is_part ? LOCAL_HISTORY_PART_ROWS : LOCAL_HISTORY_KIND_ROWS), NULL);
    enqueue_sql_write_statements(local, json_pack("[o,o]", insert, trim), NULL, NULL);
}

void local_db_save_lost_nodes(Local *local, json_t *nodes)
{
    json_t *statements = json_pack("[o]", sql_statement_new("DELETE FROM lost", NULL));
    JSON_MEMBERS (node, since, nodes)
        json_array_append_new(statements,
                              sql_statement_new("INSERT INTO lost (node, since) VALUES (?, ?)",
                                                wire_json_string_new(node),
                                                json_integer(json_integer_value(since)), NULL));
    json_decref(nodes);
    enqueue_sql_write_statements(local, statements, NULL, NULL);
}

void local_task_save(Local *local, const TaskInfo *info, DatabaseDone done, gpointer user)
{
    /* Secrets are not recorded: see agent/task/secrets.h. */
    g_autoptr(json_t) params = wire_method_find(info->method)
                                   ? wire_method_redact_params(info->method, info->params)
                                   : json_incref(info->params);

    json_t *task = sql_statement_new(
        "INSERT OR REPLACE INTO task (" COLUMNS ") "
        "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        wire_json_string_new(info->id), wire_json_string_new(info->method),
        wire_json_string_new(info->object), wire_json_string_new(info->name),
        wire_json_string_new(info->native), wire_json_string_new(info->owner),
        json_integer(caller_get_uid_for_old_releases(info->caller)),
        json_to_sql_text_param(params), wire_json_string_new(info->boot),
        wire_json_string_new(task_state_name(info->state)), json_real(info->created),
        json_real(info->started), json_real(info->ended), wire_json_string_new(info->error),
        wire_json_string_new(info->error ? wire_error_name(info->code) : NULL),
        wire_json_string_new(info->field), json_to_sql_text_param(info->result),
        json_integer(info->unrecovered), NULL);

    json_t *statements = json_pack("[o]", task);
    g_autoptr(json_t) caller = info->caller ? caller_to_json(info->caller) : NULL;
    if (info->caller)
        json_array_append_new(
            statements, sql_statement_new("INSERT OR IGNORE INTO task_caller VALUES (?, ?)",
                                          wire_json_string_new(info->id),
                                          json_to_sql_text_param(caller), NULL));

    enqueue_sql_write_statements(local, statements, done, user);
}

/* ---- reading ---- */

typedef struct {
    json_t *statement;
    gboolean (*add_row)(sqlite3_stmt *row, gpointer results, GError **error);
    gpointer results;
    GDestroyNotify free_results;
    /* Exactly one of the three callbacks is set, according to the type of `results`. */
    LocalRowsCallback on_rows;
    LocalTasks on_tasks;
    LocalIdsCallback on_ids;
    gpointer user;
} Query;

static void sql_query_free(gpointer data)
{
    Query *query = data;
    json_decref(query->statement);
    query->free_results(query->results);
    g_free(query);
}

static gboolean run_sql_query(sqlite3 *handle, gpointer data, GError **error)
{
    const Query *query = data;
    g_autoptr(sqlite3_stmt) prepared =
        prepare_and_bind_statement(handle, query->statement, error);
    return prepared && database_each_row(prepared, query->add_row, query->results, error);
}

static void on_query_done(const GError *error, gpointer data)
{
    const Query *query = data;
    gpointer results = error ? NULL : query->results;

    if (query->on_rows)
        query->on_rows(results, error, query->user);
    else if (query->on_tasks)
        query->on_tasks(results, error, query->user);
    else
        query->on_ids(results, error, query->user);
}

static void queue_database_query(Local *local, Query query)
{
    database_queue_read(local->database, run_sql_query, on_query_done,
                        g_memdup2(&query, sizeof query), sql_query_free);
}

static json_t *parse_sql_column_as_json(sqlite3_stmt *statement, int column)
{
    const char *text = database_column_text(statement, column);
    return text ? json_loads(text, JSON_DECODE_ANY, NULL) : NULL;
}

static json_t *column_value(sqlite3_stmt *statement, int column)
{
    switch (sqlite3_column_type(statement, column)) {
    case SQLITE_INTEGER:
        return json_integer(sqlite3_column_int64(statement, column));
    case SQLITE_FLOAT:
        return json_real(sqlite3_column_double(statement, column));
    case SQLITE_NULL:
        return json_null();
    default:
        if (text_is_any(sqlite3_column_name(statement, column), QUOTE_MEMBER, "storages"))
            return parse_sql_column_as_json(statement, column);
        return wire_json_string_new(database_column_text(statement, column));
    }
}

static gboolean add_json_row(sqlite3_stmt *row, gpointer rows, GError **error)
{
    /* The id is padded to twelve digits, so that ids also sort as text. */
    json_t *object =
        json_pack("{s:o}", "id", json_sprintf("%012lld", sqlite3_column_int64(row, 0)));
    for (int i = 1; i < sqlite3_column_count(row); i++)
        json_object_set_new(object, sqlite3_column_name(row, i), column_value(row, i));
    json_array_append_new(rows, object);
    return TRUE;
}

static void queue_paged_query(Local *local, const char *sql, const char *before, guint limit,
                              LocalRowsCallback done, gpointer user)
{
    guint64 number;
    if (!before || !g_ascii_string_to_unsigned(before, 10, 0, G_MAXINT64, &number, NULL))
        number = G_MAXINT64;
    json_t *statement = sql_statement_new(sql, json_integer((json_int_t)number),
                                          json_integer(MIN(limit, LOCAL_LIST_MAX)), NULL);
    queue_database_query(local, (Query){.statement = statement,
                                        .add_row = add_json_row,
                                        .results = json_array(),
                                        .free_results = wire_json_free,
                                        .on_rows = done,
                                        .user = user});
}

void local_audit_list(Local *local, const char *before, guint limit, LocalRowsCallback done,
                      gpointer user)
{
    queue_paged_query(local,
                      "SELECT id, time, who, uid, token, method, object, params, result"
                      "  FROM audit LEFT JOIN audit_caller ON entry = id"
                      "  WHERE id < ?1 ORDER BY id DESC LIMIT ?2",
                      before, limit, done, user);
}

void local_db_list_lost_nodes(Local *local, LocalRowsCallback done, gpointer user)
{
    queue_paged_query(local,
                      "SELECT rowid, node, since FROM lost WHERE rowid < ?1"
                      "  ORDER BY rowid DESC LIMIT ?2",
                      NULL, LOCAL_LIST_MAX, done, user);
}

void local_event_list(Local *local, const char *before, guint limit, LocalRowsCallback done,
                      gpointer user)
{
    queue_paged_query(
        local,
        "SELECT id, time, severity, object, text, who, code, output, task, storages"
        "  FROM event LEFT JOIN event_code ON event_code.event = id"
        "  LEFT JOIN event_output ON event_output.event = id"
        "  LEFT JOIN event_task ON event_task.event = id"
        "  WHERE id < ?1 ORDER BY id DESC LIMIT ?2",
        before, limit, done, user);
}

static gboolean add_history_entry(sqlite3_stmt *row, gpointer entries, GError **error)
{
    json_array_append_new(entries, parse_sql_column_as_json(row, 0));
    return TRUE;
}

static void queue_history_query(Local *local, json_t *statement, LocalRowsCallback done,
                                gpointer user)
{
    queue_database_query(local, (Query){.statement = statement,
                                        .add_row = add_history_entry,
                                        .results = json_array(),
                                        .free_results = wire_json_free,
                                        .on_rows = done,
                                        .user = user});
}

void local_history_list(Local *local, const char *identity, const char *kind, guint limit,
                        LocalRowsCallback done, gpointer user)
{
    json_t *statement = sql_statement_new(
        "SELECT entry FROM guest_history WHERE identity = ?1"
        "  AND (kind = ?2 OR ?2 IS NULL AND (kind != '" LOCAL_HISTORY_POWER "' OR id IN ("
        "    SELECT id FROM guest_history WHERE identity = ?1"
        "      AND kind = '" LOCAL_HISTORY_POWER "'"
        "      AND json_extract(entry, '$.is_covered') IS NULL"
        "    ORDER BY id DESC LIMIT (?3 + 1) / 2)))"
        "  ORDER BY id DESC LIMIT ?3",
        wire_json_string_new(identity), wire_json_string_new(kind), json_integer(limit), NULL);
    queue_history_query(local, statement, done, user);
}

void local_history_list_changes_since(Local *local, const json_t *since, LocalRowsCallback done,
                                      gpointer user)
{
    json_t *statement = sql_statement_new(
        "SELECT json_set(entry, '$.identity', identity)"
        "  FROM json_each(?1) AS since CROSS JOIN guest_history ON identity = since.key"
        "  WHERE kind = 'change' AND json_extract(entry, '$.time') >= since.value",
        json_to_sql_text_param(since), NULL);
    queue_history_query(local, statement, done, user);
}

void local_history_list_pool_changes(Local *local, LocalRowsCallback done, gpointer user)
{
    json_t *statement = sql_statement_new(
        "SELECT json_set(entry, '$.identity', identity) FROM guest_history"
        "  WHERE kind = 'change' AND instr(entry, '\"item\":\"pool\"') ORDER BY id",
        NULL);
    queue_history_query(local, statement, done, user);
}

static gboolean add_task(sqlite3_stmt *row, gpointer tasks, GError **error)
{
    TaskInfo *info = task_info_new();
    char **const texts[] = {&info->id,   &info->method, &info->object,
                            &info->name, &info->native, &info->owner};
    for (int i = 0; i < (int)G_N_ELEMENTS(texts); i++)
        text_replace_with_copy(texts[i], database_column_text(row, i));

    g_autoptr(json_t) caller = parse_sql_column_as_json(row, 18);
    info->caller = caller_from_json(caller, info->owner, (uid_t)sqlite3_column_int64(row, 6));
    json_t *params = parse_sql_column_as_json(row, 7);
    if (params)
        wire_json_unref_and_set(&info->params, params);

    text_replace_with_copy(&info->boot, database_column_text(row, 8));
    (void)task_state_from_name(database_column_text(row, 9), &info->state);
    info->created = sqlite3_column_double(row, 10);
    info->started = sqlite3_column_double(row, 11);
    info->ended = sqlite3_column_double(row, 12);

    text_replace_with_copy(&info->error, database_column_text(row, 13));
    info->code = wire_error_from_name(database_column_text(row, 14));
    text_replace_with_copy(&info->field, database_column_text(row, 15));
    info->result = parse_sql_column_as_json(row, 16);
    info->unrecovered = sqlite3_column_int(row, 17) != 0;
    if (info->state == TASK_DONE)
        info->progress = 100;

    g_ptr_array_add(tasks, info);
    return TRUE;
}

/* In sql, ?1 is key and ?2 is limit. */
static void query_tasks(Local *local, const char *sql, const char *key, guint limit,
                        LocalTasks done, gpointer user)
{
    json_t *statement = sql_statement_new(sql, wire_json_string_new(key),
                                          json_integer(MIN(limit, LOCAL_LIST_MAX)), NULL);
    GPtrArray *tasks = g_ptr_array_new_with_free_func((GDestroyNotify)task_info_free);
    queue_database_query(local, (Query){.statement = statement,
                                        .add_row = add_task,
                                        .results = tasks,
                                        .free_results = (GDestroyNotify)g_ptr_array_unref,
                                        .on_tasks = done,
                                        .user = user});
}

void local_task_load_open_and_recent(Local *local, guint limit, LocalTasks done, gpointer user)
{
    query_tasks(local,
                SELECT_TASKS
                " FROM task WHERE " OPEN
                "  OR id IN (SELECT id FROM task ORDER BY id DESC LIMIT ?2) ORDER BY id",
                NULL, limit, done, user);
}

void local_task_list(Local *local, const char *before, guint limit, LocalTasks done,
                     gpointer user)
{
    query_tasks(local,
                SELECT_TASKS " FROM task WHERE (?1 IS NULL OR id < ?1) AND " NO_DRY_RUN
                             "  ORDER BY id DESC LIMIT ?2",
                before, limit, done, user);
}

/* Most of a row's cost is in parsing its JSON. The text of a key may also be in a value. */
void local_task_list_brief(Local *local, guint limit, LocalTasks done, gpointer user)
{
    query_tasks(local,
                "SELECT id, method, object, name, native, owner, uid,"
                "  iif(instr(params, 'api_label'), params, NULL), boot, state, created,"
                "  started, ended, error, code, field, iif(error IS NULL, NULL, result),"
                "  unrecovered, NULL"
                " FROM task WHERE " NO_DRY_RUN " ORDER BY id DESC LIMIT ?2",
                NULL, limit, done, user);
}

void local_task_find(Local *local, const char *id, LocalTasks done, gpointer user)
{
    query_tasks(local, SELECT_TASKS " FROM task WHERE id = ?1 LIMIT ?2", id, 1, done, user);
}

static gboolean collect_row_id(sqlite3_stmt *row, gpointer ids, GError **error)
{
    g_hash_table_add(ids, g_strdup(database_column_text(row, 0)));
    return TRUE;
}

void local_task_list_ids(Local *local, LocalIdsCallback done, gpointer user)
{
    GHashTable *ids = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    queue_database_query(local,
                         (Query){.statement = sql_statement_new("SELECT id FROM task", NULL),
                                 .add_row = collect_row_id,
                                 .results = ids,
                                 .free_results = (GDestroyNotify)g_hash_table_unref,
                                 .on_ids = done,
                                 .user = user});
}
