#include "backend/base/io.h"
#include "agent/task/engine_private.h"
#include "backend/base/error.h"
#include "backend/base/source.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SPARE   "/run/gantry/tasks"
#define RESERVE "reserve"

enum {
    FREE_SPACE_MIN = 1 << 20,
    RESERVE_SIZE = 8 << 20,
    RESERVE_FROM = 8 /* x RESERVE_SIZE */
};

static void task_io_job_free(gpointer data)
{
    TaskIo *work = data;
    io_close(&work->pidfd);
    task_saved_state_clear(&work->on_disk);
    json_decref(work->request);
    g_clear_pointer(&work->ids, g_hash_table_unref);
    g_clear_error(&work->error);
    g_free(work->text);
    g_free(work->id);
    task_engine_unref(work->engine);
    g_free(work);
}

static gboolean call_disk_work_done_callback(gpointer data)
{
    TaskIo *work = data;
    if (work->done && !work->engine->closed)
        work->done(work);
    return G_SOURCE_REMOVE;
}

static void run_task_io_in_disk_thread(gpointer data, gpointer user)
{
    TaskIo *work = data;
    work->run(work);
    main_context_invoke_later(work->engine->context, call_disk_work_done_callback, work,
                              task_io_job_free);
}

void task_io_enqueue(TaskEngine *engine, const char *id, TaskIo fields)
{
    TaskIo *work = g_memdup2(&fields, sizeof fields);
    work->engine = task_engine_ref(engine);
    work->id = g_strdup(id);
    work->pidfd = work->watch = work->on_disk.pidfd = -1;
    g_thread_pool_push(engine->pool, work, NULL);
}

/* Uses a single thread, so that a task's TaskIo items run in submission order. */
void task_io_pool_start(TaskEngine *engine)
{
    engine->tasks_directory = engine->spare_directory = -1;
    engine->pool = g_thread_pool_new(run_task_io_in_disk_thread, NULL, 1, FALSE, NULL);
}

const char *task_io_get_parent_of_task_dir(const TaskEngine *engine, const char *id)
{
    g_autofree char *spare = id ? g_build_filename(SPARE, id, NULL) : NULL;
    return spare && g_file_test(spare, G_FILE_TEST_IS_DIR) ? SPARE : engine->directory;
}

int task_io_open_parent_directory(TaskEngine *engine, const char *id, GError **error)
{
    const char *path = task_io_get_parent_of_task_dir(engine, id);
    int *directory =
        path == engine->directory ? &engine->tasks_directory : &engine->spare_directory;
    if (*directory >= 0)
        return *directory;

    if (g_mkdir_with_parents(path, 0700) == 0)
        *directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*directory < 0)
        wire_error_set(error, WIRE_ERROR_STORAGE,
                       "the tasks' directory %s can't be opened: %s; make it writable for "
                       "gantryd",
                       path, g_strerror(errno));
    return *directory;
}

/* ---- handling a full disk ---- */

/* Tests with a real allocation, because the free space that a file system reports is not always
 * available. */
static gboolean has_min_free_space(int directory)
{
    g_auto(Descriptor) file = openat(directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (file < 0)
        return errno != ENOSPC && errno != EDQUOT;
    int code = posix_fallocate(file, 0, FREE_SPACE_MIN);
    return code != ENOSPC && code != EDQUOT;
}

/* Does nothing unless there is plenty of free space. */
static void create_space_reserve_file(int directory)
{
    struct statvfs usage;
    if (fstatvfs(directory, &usage) != 0 ||
        (guint64)usage.f_bavail * usage.f_frsize < (guint64)RESERVE_FROM * RESERVE_SIZE)
        return;

    g_auto(Descriptor) file =
        openat(directory, RESERVE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return; /* the reserve file already exists */
    if (posix_fallocate(file, 0, RESERVE_SIZE) != 0)
        (void)unlinkat(directory, RESERVE, 0);
}

void task_io_ensure_disk_space(TaskEngine *engine, const char *id)
{
    int directory = task_io_open_parent_directory(engine, NULL, NULL);
    if (directory < 0)
        return; /* the next access to the directory reports the error */

    create_space_reserve_file(directory);
    if (has_min_free_space(directory) ||
        (unlinkat(directory, RESERVE, 0) == 0 && has_min_free_space(directory)))
        return;

    g_autofree char *spare = g_build_filename(SPARE, id, NULL);
    (void)g_mkdir_with_parents(spare, 0700);
}
