#include "agent/task/files.h"

#include "agent/local/task_info.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/quote.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

void task_saved_state_clear(TaskSavedState *on_disk)
{
    io_close(&on_disk->pidfd);
    json_decref(on_disk->result);
    json_decref(on_disk->outcome);
    json_decref(on_disk->status);
    *on_disk = (TaskSavedState){.pidfd = -1};
}

static void set_file_error(GError **error, const char *activity, const char *name)
{
    int code = errno;
    wire_error_set(error, WIRE_ERROR_STORAGE, "the task's file %s can't be %s: %s%s", name,
                   activity, g_strerror(code),
                   code == ENOSPC ? "; free some space on the file system of gantryd's state"
                                  : "");
}

int task_files_open_directory(int tasks, const char *id, gboolean create, GError **error)
{
    if (!task_id_is_valid(id)) {
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "task", "not a valid task ID");
        return -1;
    }

    if (create && mkdirat(tasks, id, 0700) < 0 && errno != EEXIST) {
        set_file_error(error, "created", id);
        return -1;
    }

    int directory = openat(tasks, id, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (directory >= 0)
        return directory;

    if (errno == ENOENT)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "there is no task %s any more", id);
    else
        set_file_error(error, "opened", id);
    return -1;
}

gboolean task_files_write_json(int directory, const char *name, const json_t *value,
                               gboolean synced, GError **error)
{
    g_autofree char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    if (text && io_replace_file(directory, name, text, strlen(text), 0600, synced))
        return TRUE;
    set_file_error(error, "written", name);
    return FALSE;
}

json_t *task_files_read(int directory, const char *name, size_t max, GError **error)
{
    g_autoptr(GString) text = io_read_file(directory, name, max);
    if (!text) {
        set_file_error(error, "read", name);
        return NULL;
    }

    json_error_t where;
    json_t *value = json_loadb(text->str, text->len, JSON_DECODE_ANY, &where);
    if (!value)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "the task's file %s is not JSON: %s",
                              name, where.text);
    return value;
}

static pid_t find_lock_holder_pid(int fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK)
        return 0;
    return lock.l_pid;
}

/* The lock holder may exit and its PID be reused before the pidfd is opened, so the lock is
 * checked again afterwards. */
static void read_task_liveness_from_lock(int directory, TaskSavedState *on_disk)
{
    g_auto(Descriptor) fd = openat(directory, "lock", O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;

    char text[64] = "";
    pid_t holder = find_lock_holder_pid(fd);
    if (pread(fd, text, sizeof text - 1, 0) > 0) {
        on_disk->life = TASK_LIFE_GONE;
        on_disk->pid = (pid_t)g_ascii_strtoll(text, NULL, 10);
        on_disk->recovery = strstr(text, "recover") != NULL;
    }

    g_auto(Descriptor) pidfd = holder > 0 ? pidfd_open(holder, 0) : -1;
    if (pidfd >= 0 && find_lock_holder_pid(fd) == holder) {
        on_disk->life = TASK_LIFE_ALIVE;
        on_disk->pid = holder;
        on_disk->pidfd = g_steal_fd(&pidfd);
    }
}

void task_files_read_state(int tasks, const char *id, TaskSavedState *on_disk)
{
    *on_disk = (TaskSavedState){.pidfd = -1};
    g_auto(Descriptor) directory = task_files_open_directory(tasks, id, FALSE, NULL);
    struct stat info;
    if (directory < 0)
        return;

    /* Check the lock first: if the process has exited, the files read below are final. */
    read_task_liveness_from_lock(directory, on_disk);

    /* A task process that has just started may finish during these reads. It removes its
     * journal last, so if the journal is gone, the files read below exist. */
    on_disk->has_note = fstatat(directory, "note.json", &info, AT_SYMLINK_NOFOLLOW) == 0;
    const size_t end_max = 2 * (size_t)TASK_RESULT_MAX; /* leaves room for the warnings */
    on_disk->result = task_files_read(directory, "result.json", end_max, NULL);
    on_disk->outcome = task_files_read(directory, "outcome.json", end_max, NULL);
    on_disk->status = task_files_read(directory, "status.json", TASK_RESULT_MAX, NULL);
    if (fstatat(directory, "log", &info, AT_SYMLINK_NOFOLLOW) == 0)
        on_disk->log_size = (guint64)info.st_size;
}

gboolean task_files_append_log(int directory, guint64 max, const char *line)
{
    g_auto(Descriptor) fd =
        openat(directory, "log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
    struct stat info;
    if (fd < 0)
        return FALSE;

    g_autoptr(GDateTime) now = g_date_time_new_now_utc();
    g_autofree char *stamp = g_date_time_format(now, "%Y-%m-%dT%H:%M:%SZ");
    g_autofree char *clean = wire_text_sanitize(line, -1, FALSE);
    g_autofree char *full = g_strdup_printf("%s %s\n", stamp, clean);

    return fstat(fd, &info) == 0 && (guint64)info.st_size + strlen(full) <= max &&
           io_write_text(fd, full);
}

/* Returns the number of trailing bytes that belong to an incomplete UTF-8 character. */
static size_t partial_utf8_length(const char *text, size_t size)
{
    for (size_t back = 1; back <= MIN(size, 3); back++) {
        unsigned char byte = (unsigned char)text[size - back];
        if ((byte & 0xc0) == 0x80)
            continue;
        size_t need = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
        return need > back ? back : 0;
    }
    return 0;
}

char *task_files_read_log(int tasks, const char *id, guint64 offset, gboolean masks,
                          guint64 *next, guint64 *size, GError **error)
{
    g_auto(Descriptor) directory = task_files_open_directory(tasks, id, FALSE, error);
    if (directory < 0)
        return NULL;

    g_auto(Descriptor) fd =
        openat(directory, "log", O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    struct stat info = {0};
    if (fd >= 0)
        (void)fstat(fd, &info);
    offset = MIN(offset, (guint64)info.st_size);

    /* The offset may lie within pasted output. */
    char bytes[QUOTE_PASTED_BYTES_MAX + TASK_LOG_PIECE];
    const size_t before = MIN(offset, QUOTE_PASTED_BYTES_MAX);
    ssize_t got = 0;
    if (fd >= 0)
        got = pread(fd, bytes, before + TASK_LOG_PIECE, (off_t)(offset - before));
    if (masks && got > 0)
        quote_mask_pasted(bytes, (size_t)got);

    const char *text = bytes + before;
    size_t length = got > (ssize_t)before ? (size_t)got - before : 0;
    if (offset + length < (guint64)info.st_size)
        length -= partial_utf8_length(text, length);
    *next = offset + length;
    *size = (guint64)info.st_size;

    /* Sanitize: programs that the task runs also write to the log. */
    return wire_text_sanitize(text, (gssize)length, TRUE);
}

static gboolean is_process_in_session(int process, pid_t session)
{
    g_autofree char *stat = proc_read_attribute_file(process, "stat");
    const char *after = stat ? strrchr(stat, ')') : NULL;
    int found_session;
    char state;
    /* NOLINTNEXTLINE(cert-err34-c): the kernel's own numbers */
    return after && sscanf(after + 1, " %c %*d %*d %d", &state, &found_session) == 2 &&
           state != 'Z' && found_session == session;
}

/* Sets *blank if the environment reads as empty, as it does during exec and exit. */
static gboolean environ_has_task_id(int process, const char *id, gboolean *blank)
{
    g_autofree char *wanted = g_strdup_printf("%s=%s", TASK_VARIABLE, id);
    char text[(64 << 10) + 1] = "";
    g_auto(Descriptor) fd = openat(process, "environ", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return FALSE;

    ssize_t got = read(fd, text, sizeof text - 1);
    *blank = got <= 0;
    return got > 0 && memmem(text, (size_t)got + 1, wanted, strlen(wanted) + 1) != NULL;
}

/* Kills the task's processes. Returns TRUE if it found any that are, or may be, the task's. */
static gboolean kill_task_processes(pid_t session, const char *id)
{
    g_autoptr(GPtrArray) names = directory_list("/proc", NULL);
    if (!names)
        return TRUE;

    gboolean any = FALSE;
    PTR_EACH (const char, name, names) {
        pid_t pid = (pid_t)g_ascii_strtoll(name, NULL, 10);
        g_autofree char *path = g_build_filename("/proc", name, NULL);
        g_auto(Descriptor) process =
            pid > 1 ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
        g_auto(Descriptor) pidfd = process >= 0 ? pidfd_open(pid, 0) : -1;
        if (pidfd < 0)
            continue;

        /* A dead process's /proc directory is unreadable, so if both checks pass, the pidfd
         * refers to the same process. */
        gboolean blank = FALSE;
        gboolean is_of_task =
            is_process_in_session(process, session) && environ_has_task_id(process, id, &blank);
        any = any || is_of_task || blank;
        if (is_of_task)
            (void)pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
    }
    return any;
}

void task_kill_leftover_processes(pid_t session, const char *id)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, 2, 5 * G_TIME_SPAN_MILLISECOND);
    while (session > 1 && kill_task_processes(session, id) && wait_before_retry(&waiter))
        continue;
}
