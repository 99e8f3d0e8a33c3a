#include "agent/task/launch.h"

#include "agent/core/launch.h"
#include "agent/task/files.h"
#include "agent/task/secrets.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static gboolean spawn(int directory, const char *path, const char *id, gboolean recover,
                      int *pidfd, GError **error)
{
    const char *with_recover[] = {"gantryd",   "task", "--directory", path,
                                  "--recover", id,     NULL};
    const char *without[] = {"gantryd", "task", "--directory", path, id, NULL};
    g_autofree char *variable = g_strconcat(TASK_VARIABLE "=", id, NULL);
    int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    int log = openat(directory, "log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    gboolean good = nothing >= 0 && log >= 0;
    if (good)
        good = launch_start(&(Launch){.arguments = recover ? with_recover : without,
                                      .variable = variable,
                                      .files = {nothing, log, log},
                                      .file_count = 3},
                            pidfd, error);
    else
        wire_error_set(error, WIRE_ERROR_STORAGE, "the task's log can't be written: %s",
                       g_strerror(errno));
    if (nothing >= 0)
        (void)close(nothing);
    if (log >= 0)
        (void)close(log);
    return good;
}

/* A request with secrets is their only copy on disk, so it is synced. */
static gboolean write_request(int directory, const json_t *request, GError **error)
{
    const char *method = wire_get_string(request, "method", "");
    json_t *params = json_object_get(request, "params");
    gboolean secret = task_secrets_exist(method, params);
    return (!secret || task_secrets_restore(directory, method, params, error)) &&
           task_files_write(directory, "request.json", request, secret, error);
}

gboolean task_launch(int tasks, const char *path, const char *id, const json_t *request,
                     gboolean recover, int *pidfd, GError **error)
{
    int directory = task_files_open(tasks, id, TRUE, error);
    if (directory < 0)
        return FALSE;
    g_autoptr(GError) failure = NULL;
    gboolean ready = !request || write_request(directory, request, &failure);
    /* A disk that is full must not keep a recovery from removing what fills it: the request of
     * the run is there. */
    if (!ready && recover)
        ready = faccessat(directory, "request.json", R_OK, AT_SYMLINK_NOFOLLOW) == 0;
    /* The record lags behind a task that has begun, or even ended: the process finds that out.
     */
    if (!ready && !recover)
        ready = faccessat(directory, "lock", F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    if (!ready)
        g_propagate_error(error, g_steal_pointer(&failure));
    gboolean good = ready && spawn(directory, path, id, recover, pidfd, error);
    (void)close(directory);
    return good;
}
