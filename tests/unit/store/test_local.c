#include "agent/local/database.h"
#include "agent/local/task_brief.h"
#include "agent/local/task_reason.h"
#include "backend/base/text.h"
#include "backend/wire/reason.h"
#include "tests/unit/wait.h"

#include <glib/gstdio.h>
#include <sqlite3.h>
#include <string.h>

typedef struct {
    char *directory, *path;
    Local *local;
    guint done;
    json_t *rows;
    GPtrArray *tasks; /* identifiers */
} Fixture;

static void set_up(Fixture *fixture, gconstpointer data)
{
    fixture->directory = g_dir_make_tmp("gantry-local-XXXXXX", NULL);
    fixture->path = g_build_filename(fixture->directory, "local.db", NULL);
    fixture->local = local_database_open(fixture->path, NULL, NULL);
    fixture->tasks = g_ptr_array_new_with_free_func(g_free);
}

static void tear_down(Fixture *fixture, gconstpointer data)
{
    g_assert_true(local_database_close(fixture->local));
    g_assert_cmpint(g_unlink(fixture->path), ==, 0);
    g_assert_cmpint(g_rmdir(fixture->directory), ==, 0);

    json_decref(fixture->rows);
    g_ptr_array_unref(fixture->tasks);
    g_free(fixture->directory);
    g_free(fixture->path);
}

static void on_done(const GError *error, gpointer user)
{
    g_assert_no_error(error);
    ((Fixture *)user)->done++;
}

static void on_rows(json_t *rows, const GError *error, gpointer user)
{
    Fixture *fixture = user;
    g_assert_no_error(error);
    json_decref(fixture->rows);
    fixture->rows = json_incref(rows);
    fixture->done++;
}

static void on_tasks(GPtrArray *tasks, const GError *error, gpointer user)
{
    Fixture *fixture = user;
    g_assert_no_error(error);
    g_ptr_array_set_size(fixture->tasks, 0);
    for (guint i = 0; i < tasks->len; i++)
        g_ptr_array_add(fixture->tasks,
                        g_strdup(((const TaskInfo *)g_ptr_array_index(tasks, i))->id));
    fixture->done++;
}

static const char *row_text(Fixture *fixture, size_t row, const char *key)
{
    return wire_get_string(json_array_get(fixture->rows, row), key, NULL);
}

static void test_audit_and_events(Fixture *fixture, gconstpointer data)
{
    g_autoptr(json_t) params = json_pack("{s:s}", "guest", "vm/100");
    g_autoptr(Caller) anna = caller_from_json(NULL, "anna", 1000);
    for (int i = 0; i < 3; i++) {
        g_autofree char *result = g_strdup_printf("result %d", i);
        local_audit_add(
            fixture->local,
            &(LocalAudit){
                .caller = anna, .method = "guest.stop", .params = params, .result = result},
            on_done, fixture);
    }
    local_audit_list(fixture->local, NULL, 2, on_rows, fixture);
    WAIT_FOR(fixture->done == 4);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, 2);
    g_assert_cmpstr(row_text(fixture, 0, "result"), ==, "result 2");
    g_assert_cmpstr(row_text(fixture, 1, "result"), ==, "result 1");
    g_assert_cmpstr(row_text(fixture, 1, "params"), ==, "{\"guest\":\"vm/100\"}");
    g_assert_cmpint(wire_get_integer(json_array_get(fixture->rows, 0), "uid", 0), ==, 1000);
    g_assert_true(json_is_null(json_object_get(json_array_get(fixture->rows, 0), "object")));

    g_autofree char *before = g_strdup(row_text(fixture, 1, "id"));
    local_audit_list(fixture->local, before, 10, on_rows, fixture);
    WAIT_FOR(fixture->done == 5);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, 1);
    g_assert_cmpstr(row_text(fixture, 0, "result"), ==, "result 0");

    g_autofree char *large = g_strnfill(LOCAL_TEXT_MAX + 10, 'x');
    g_autoptr(json_t) storages = json_pack("[s,s]", "local", "vault");
    local_event_add(fixture->local, &(LocalEvent){.severity = "info", .text = large}, on_done,
                    fixture);
    local_event_add(fixture->local,
                    &(LocalEvent){.severity = "error",
                                  .text = "bad \xff byte",
                                  .who = "bob",
                                  .task = "t1",
                                  .storages = storages},
                    on_done, fixture);
    local_event_list(fixture->local, NULL, 10, on_rows, fixture);
    WAIT_FOR(fixture->done == 8);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, 2);
    g_assert_cmpstr(row_text(fixture, 0, "text"), ==, "bad \xef\xbf\xbd byte");
    g_assert_cmpuint(strlen(row_text(fixture, 1, "text")), ==, LOCAL_TEXT_MAX);
    g_assert_cmpstr(row_text(fixture, 0, "task"), ==, "t1");
    g_assert_true(
        json_equal(json_object_get(json_array_get(fixture->rows, 0), "storages"), storages));
    g_assert_true(json_is_null(json_object_get(json_array_get(fixture->rows, 1), "task")));
}

static void save_task(Fixture *fixture, gint64 time, TaskState state, gboolean unrecovered)
{
    g_autoptr(TaskInfo) info = task_info_new();
    g_free(info->id);
    info->id = task_id_new(time, "node1");
    info->state = state;
    info->unrecovered = unrecovered;
    info->created = (double)time / G_USEC_PER_SEC;
    if (task_info_has_ended(info))
        info->ended = info->created;

    local_task_save(fixture->local, info, on_done, fixture);
}

static void test_tasks_are_trimmed(Fixture *fixture, gconstpointer data)
{
    gint64 now = g_get_real_time(), day = G_TIME_SPAN_DAY;
    save_task(fixture, now - 40 * day, TASK_DONE, FALSE);
    save_task(fixture, now - 39 * day, TASK_RUNNING, FALSE);
    save_task(fixture, now - 38 * day, TASK_FAILED, TRUE);
    save_task(fixture, now - 1 * day, TASK_FAILED, FALSE);
    save_task(fixture, now, TASK_DONE, FALSE);

    local_task_load_open_and_recent(fixture->local, 1, on_tasks, fixture);
    WAIT_FOR(fixture->done == 6);
    g_assert_cmpuint(fixture->tasks->len, ==, 3); /* the two open ones and the newest */

    local_db_delete_old_records(fixture->local, 30, on_done, fixture);
    local_task_list(fixture->local, NULL, 100, on_tasks, fixture);
    WAIT_FOR(fixture->done == 8);
    g_assert_cmpuint(fixture->tasks->len, ==, 4);
    g_autofree char *newest = task_id_new(now, "node1");
    g_assert_cmpstr(g_ptr_array_index(fixture->tasks, 0), ==, newest);

    local_task_list(fixture->local, newest, 2, on_tasks, fixture);
    WAIT_FOR(fixture->done == 9);
    g_assert_cmpuint(fixture->tasks->len, ==, 2);
    g_autofree char *next = task_id_new(now - day, "node1");
    g_assert_cmpstr(g_ptr_array_index(fixture->tasks, 0), ==, next);
}

static void test_rows_are_bounded(Fixture *fixture, gconstpointer data)
{
    guint count = LOCAL_EVENT_ROWS + 25;
    for (guint i = 0; i < count; i++)
        local_event_add(fixture->local, &(LocalEvent){.severity = "info", .text = "x"}, on_done,
                        fixture);

    local_db_delete_old_records(fixture->local, 30, on_done, fixture);
    local_event_list(fixture->local, NULL, G_MAXUINT, on_rows, fixture);
    WAIT_FOR(fixture->done == count + 2);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, LOCAL_EVENT_ROWS);
    g_assert_cmpstr(row_text(fixture, 0, "id"), ==, "000000010025");
}

static void test_identifiers(void)
{
    static const char *const bad[] = {"",
                                      "x",
                                      "20261123T101500.123456-",
                                      "../20261123",
                                      "20261123T101500.123456-a/b",
                                      "20261323T101500.123456-node1",
                                      "20261123T101500.123456_node1"};

    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++)
        g_assert_false(task_id_is_valid(bad[i]));
    g_assert_false(task_id_is_valid(NULL));

    g_autofree char *id = task_id_new(G_GINT64_CONSTANT(1795428900123456), "a_b/c");
    g_assert_cmpstr(id, ==, "20261123T101500.123456-a-b-c");
    g_assert_true(task_id_is_valid(id));
    g_assert_cmpint(task_id_time(id), ==, G_GINT64_CONSTANT(1795428900123456));
}

static void run_sql(const Fixture *fixture, const char *sql)
{
    sqlite3 *handle = NULL;
    g_assert_cmpint(sqlite3_open(fixture->path, &handle), ==, SQLITE_OK);
    (void)sqlite3_busy_timeout(handle, 60000);
    g_assert_cmpint(sqlite3_exec(handle, sql, NULL, NULL, NULL), ==, SQLITE_OK);
    g_assert_cmpint(sqlite3_close(handle), ==, SQLITE_OK);
}

static void add_entry(Fixture *fixture, const Caller *fields, gboolean refused,
                      const char *result)
{
    g_autoptr(Caller) caller = caller_new(fields);
    guint before = fixture->done;
    local_audit_add(fixture->local,
                    &(LocalAudit){caller, refused, "token.add", .result = result}, on_done,
                    fixture);
    WAIT_FOR(fixture->done == before + 1);
}

static void repeat_entry(const Fixture *fixture, int id, int times)
{
    g_autofree char *sql = g_strdup_printf(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
        "INSERT INTO audit (time, uid, who, method, result) "
        "SELECT time, uid, who, method, result FROM n, audit WHERE id = %d;"
        "INSERT OR IGNORE INTO audit_caller SELECT id, role, token, refused "
        "FROM audit, audit_caller WHERE entry = %d",
        times, id, id);
    run_sql(fixture, sql);
}

/* Neither a user's refusals nor the changes of its viewer token push out anything else. */
static void test_refusals_keep_changes(Fixture *fixture, gconstpointer data)
{
    char root[] = "root", mark[] = "token/root/watch/0123-viewer";
    const Caller admin = {.user = root, .role = WIRE_ROLE_ADMIN};
    const Caller viewer = {.user = root, .role = WIRE_ROLE_VIEWER, .token = mark};

    add_entry(fixture, &admin, FALSE, "a result with spaces");
    add_entry(fixture, &admin, TRUE, "refused");
    add_entry(fixture, &viewer, FALSE, "ok");
    repeat_entry(fixture, 2, LOCAL_REFUSAL_ROWS);
    repeat_entry(fixture, 3, LOCAL_AUDIT_ROWS);

    local_db_delete_old_records(fixture->local, LOCAL_TASK_DAYS, on_done, fixture);
    WAIT_FOR(fixture->done == 4);

    local_audit_list(fixture->local, "5", 10, on_rows, fixture);
    WAIT_FOR(fixture->done == 5);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, 2);
    g_assert_cmpstr(row_text(fixture, 0, "id"), ==, "000000000004");
    g_assert_cmpstr(row_text(fixture, 1, "result"), ==, "a result with spaces");

    local_audit_list(fixture->local, NULL, 1, on_rows, fixture);
    WAIT_FOR(fixture->done == 6);
    g_assert_cmpstr(row_text(fixture, 0, "token"), ==, "root@pam!watch");
}

static void on_caller(GPtrArray *tasks, const GError *error, gpointer caller)
{
    g_assert_no_error(error);
    *(Caller **)caller = caller_ref(((const TaskInfo *)tasks->pdata[0])->caller);
}

static Caller *load_caller(Fixture *fixture, const char *id)
{
    Caller *caller = NULL;
    local_task_find(fixture->local, id, on_caller, &caller);
    WAIT_FOR(caller);
    return caller;
}

static void test_task_keeps_caller(Fixture *fixture, gconstpointer data)
{
    char root[] = "root", mark[] = "token/root/deploy/0123-operator";
    g_autoptr(json_t) pools = json_pack("{s:i}", "red", WIRE_ROLE_OPERATOR);
    g_autoptr(TaskInfo) info = task_info_new();
    info->caller = caller_new(&(Caller){root, 0, WIRE_ROLE_OPERATOR, pools, mark});
    local_task_save(fixture->local, info, on_done, fixture);
    WAIT_FOR(fixture->done == 1);
    g_autoptr(Caller) saved = load_caller(fixture, info->id);
    g_assert_cmpint(saved->role, ==, WIRE_ROLE_OPERATOR);
    g_assert_cmpstr(saved->token, ==, mark);
    g_assert_true(json_equal(saved->pools, pools));
    g_assert_false(caller_is_root(saved));

    /* An earlier release reads and writes only the table task. */
    run_sql(fixture, "DELETE FROM task_caller");
    g_autoptr(Caller) of_token = load_caller(fixture, info->id);
    g_assert_false(caller_is_root(of_token));
    run_sql(fixture, "UPDATE task SET uid = 0");
    g_autoptr(Caller) of_root = load_caller(fixture, info->id);
    g_assert_true(caller_is_root(of_root));
}

static void on_brief_tasks(GPtrArray *tasks, const GError *error, gpointer user)
{
    g_autoptr(json_t) rows = json_array();
    PTR_EACH (const TaskInfo, info, tasks)
        json_array_append_new(rows, task_info_brief_json(info));
    on_rows(rows, error, user);
}

static void test_brief_tasks(Fixture *fixture, gconstpointer data)
{
    const gint64 now = g_get_real_time();
    g_autoptr(TaskInfo) info = task_info_new();
    text_replace_owned(&info->id, task_id_new(now, "node1"));
    info->state = TASK_FAILED;
    info->code = WIRE_ERROR_PARTIAL;
    info->error = g_strdup("no link");
    info->result =
        json_pack("{s:s}", TASK_REASON_MEMBER, wire_reason_name(WIRE_REASON_CANNOT_LINK));
    info->created = 1.5;
    info->ended = 2.5;
    g_assert_true(task_info_set_label(info, "qmclone:100"));
    local_task_save(fixture->local, info, on_done, fixture);
    g_autoptr(json_t) whole = task_info_json(info, FALSE);

    text_replace_owned(&info->id, task_id_new(now + 1, "node1"));
    info->caller = caller_from_json(NULL, "anna", 1000);
    info->caller->is_dry_run = TRUE;
    local_task_save(fixture->local, info, on_done, fixture);

    /* The dry run does not count towards the limit. */
    local_task_list_brief(fixture->local, 1, on_brief_tasks, fixture);
    WAIT_FOR(fixture->done == 3);
    g_assert_cmpuint(json_array_size(fixture->rows), ==, 1);
    g_assert_cmpuint(json_object_size(json_array_get(fixture->rows, 0)), ==, 11);
    JSON_MEMBERS (name, value, json_array_get(fixture->rows, 0))
        g_assert_true(json_equal(value, json_object_get(whole, name)));

    local_task_list(fixture->local, NULL, 1, on_tasks, fixture);
    WAIT_FOR(fixture->done == 4);
    g_assert_cmpuint(fixture->tasks->len, ==, 1);
    g_assert_cmpstr(g_ptr_array_index(fixture->tasks, 0), ==,
                    wire_get_string(whole, "id", NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, function)                                                                    \
    g_test_add("/local/" name, Fixture, NULL, set_up, function, tear_down)
    ADD("audit-and-events", test_audit_and_events);
    ADD("tasks-are-trimmed", test_tasks_are_trimmed);
    ADD("rows-are-bounded", test_rows_are_bounded);
    ADD("refusals-keep-changes", test_refusals_keep_changes);
    g_test_add_func("/local/identifiers", test_identifiers);
    ADD("task-keeps-caller", test_task_keeps_caller);
    ADD("brief-tasks", test_brief_tasks);
    return g_test_run();
}
