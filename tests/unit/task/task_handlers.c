#include "tests/unit/task/task_handlers.h"

#include "agent/task/files.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

static gboolean run_echo(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    job_log(job, "hello from %s", request->id);
    job_report_progress(job, 50, "echoing");
    *result = json_pack("{s:s,s:s,s:s}", "text", wire_get_string(request->params, "text", ""),
                        "native", request->native, "setting",
                        wire_get_string(request->settings, "setting", ""));
    return TRUE;
}

static gboolean run_fail(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    wire_error_set_field(error, WIRE_ERROR_STATE, "guest", "%s is on fire", request->object);
    return FALSE;
}

static gboolean run_warn(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    for (int i = 0; i < 200; i++)
        job_warn(job, "disk %d is left out", i / 2);
    return !json_object_get(request->params, "fail") || run_fail(request, job, result, error);
}

static gboolean wait_at_gate(const TaskRequest *request, const Job *job, gboolean deaf,
                             GError **error)
{
    const char *gate = wire_get_string(request->params, "gate", NULL);
    int fd = gate ? open(gate, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "no gate");

    job_report_progress(job, 10, "waiting");
    struct pollfd wait = {fd, POLLIN, 0};
    while (poll(&wait, 1, -1) < 0 && errno == EINTR)
        if (!deaf && !job_may_continue(job, error)) {
            (void)close(fd);
            return FALSE;
        }

    (void)close(fd);
    return TRUE;
}

static gboolean run_wait(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    return wait_at_gate(request, job, FALSE, error);
}

/* Hears no SIGTERM, and has a process of its own that hears none either and
 * keeps the FIFO params.held open. */
static gboolean run_deaf(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    int held = open(wire_get_string(request->params, "held", ""), O_WRONLY);
    if (held < 0 || fork() == 0)
        for (;;)
            (void)pause();
    (void)close(held);
    return wait_at_gate(request, job, TRUE, error);
}

typedef struct {
    const Job *job;
    int asleep[2], wake[2]; /* pipes */
} Stuck;

/* Takes longer to end the task than the tests' engine would grant. */
static gpointer watch_stuck(gpointer data)
{
    const Stuck *stuck = data;
    char byte;
    (void)!read(stuck->asleep[0], &byte, 1);

    job_report_progress(stuck->job, 10, "waiting");
    while (job_may_continue(stuck->job, NULL))
        g_usleep(10000);

    g_usleep(2500000);
    (void)!write(stuck->wake[1], &byte, 1);
    return NULL;
}

/* Its first thread sleeps where no signal's handler runs, as in a storage that hangs. */
static gboolean run_stuck(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    Stuck stuck = {job};
    char byte = 0;
    g_assert_true(pipe(stuck.asleep) == 0 && pipe(stuck.wake) == 0);
    GThread *watcher = g_thread_new("watcher", watch_stuck, &stuck);

    if (syscall(SYS_clone, CLONE_VFORK | SIGCHLD, 0, 0, 0, 0) == 0) {
        (void)!write(stuck.asleep[1], &byte, 1);
        (void)!read(stuck.wake[0], &byte, 1);
        (void)syscall(SYS_exit, 0);
    }

    (void)g_thread_join(watcher);
    return job_may_continue(job, error);
}

static gboolean keep_note(const Job *job, const char *file, GError **error)
{
    g_autoptr(json_t) note = json_pack("{s:s}", "file", file);
    return job_save_journal(job, note, error);
}

static gboolean run_make(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    const char *file = wire_get_string(request->params, "file", "");
    g_autofree char *temporary = g_strconcat(file, ".part", NULL);

    if (!keep_note(job, file, error))
        return FALSE;
    if (!g_file_set_contents(temporary, "x", 1, error))
        return FALSE;
    if (json_object_get(request->params, "gate") && !wait_at_gate(request, job, FALSE, error))
        return FALSE;

    job_report_progress(job, 90, "renaming");
    return g_rename(temporary, file) == 0;
}

static gboolean recover_make(const TaskRequest *request, const json_t *note, const Job *job,
                             char **outcome, GError **error)
{
    const char *file = wire_get_string(note, "file", "");
    g_autofree char *temporary = g_strconcat(file, ".part", NULL);
    g_autofree char *stuck = g_strconcat(file, ".stuck", NULL);
    if (g_file_test(stuck, G_FILE_TEST_EXISTS))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "the volume is stuck");

    if (g_file_test(file, G_FILE_TEST_EXISTS)) {
        *outcome = g_strdup("finished");
    } else {
        (void)g_unlink(temporary);
        *outcome = g_strdup("undone");
    }
    return TRUE;
}

static gboolean run_chatter(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    g_autofree char *line = g_strnfill(10000, 'x');
    for (int i = 0; i < 600; i++)
        job_log(job, "%d \xc3\xa4 \xff %s", i, line);
    return TRUE;
}

static void lock_target(const TaskInfo *info, GPtrArray *objects)
{
    const char *target = wire_get_string(info->params, "target", NULL);
    if (target)
        g_ptr_array_add(objects, g_strdup(target));
}

static const char *const patient[] = {"guest.shutdown", NULL};

static const TaskKind kinds[] = {
    {.method = "test.echo", .run = run_echo},
    {.method = "test.help", .helps = TRUE, .run = run_echo},
    {.method = "test.fail", .run = run_fail},
    {.method = "test.warn", .run = run_warn},
    {.method = "test.wait", .run = run_wait},
    {.method = "test.copy",
     .lane = TASK_LANE_BULK,
     .lets_power = TRUE,
     .run = run_wait,
     .list_locks = lock_target},
    {.method = "guest.shutdown", .run = run_wait},
    {.method = "guest.stop",
     .power = TRUE,
     .helps = TRUE,
     .overrules = patient,
     .run = run_echo},
    {.method = "test.deaf", .run = run_deaf},
    {.method = "test.stuck", .grace = 60, .run = run_stuck},
    {.method = "test.make", .run = run_make, .recover = recover_make},
    {.method = "test.chatter", .run = run_chatter},
};

const TaskKind *test_task_kind_find(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (g_str_equal(kinds[i].method, method))
            return &kinds[i];
    return NULL;
}
