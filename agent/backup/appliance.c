#include "agent/backup/appliance.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/socket.h"
#include "backend/base/subprocess.h"
#include "backend/wire/params/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define ENDING ".sock"

enum { LISTENER = 3, BACKLOG = 64, TRIES = 3, PIECE = 1 << 18 };
enum { WAIT_SECONDS = 20, STALL_SECONDS = 300 };

/* ---- the process that keeps the appliance open ---- */

/* Serves one client. Returns FALSE if the libguestfs appliance is unusable; the client has then
 * received the error. */
static gboolean serve_client(BackupBrowser *files, const GError *failure, int client)
{
    socket_set_timeout(client, STALL_SECONDS);
    if (!io_write_text(client, "\n"))
        return TRUE;
    g_autofree char *line = io_read_line(client, WIRE_STRING_MAX);
    if (!line)
        return TRUE;
    g_autoptr(json_t) json = json_loads(line, 0, NULL);
    if (!json)
        return TRUE;

    if (!files)
        return !files_write_end_frame_and_result(client, NULL, failure);

    const FilesWork work = files_work(json);
    g_autoptr(GError) error = NULL;
    if (files_serve_backup_list_or_get(files, &work, client, &error))
        return TRUE;
    return wire_error_code(error) != WIRE_ERROR_UNAVAILABLE;
}

int libguestfs_helper_main(int argc, char **argv)
{
    if (argc != 2)
        return 2;

    (void)setsid();
    (void)fcntl(LISTENER, F_SETFD, FD_CLOEXEC);

    g_autoptr(json_t) json = json_loadf(stdin, 0, NULL);
    const FilesWork work = files_work(json);
    g_auto(OpenedBackup) backup = {0};
    g_autoptr(GError) failure = NULL;
    g_autoptr(BackupBrowser) files = NULL;
    if (files_open_backup_for_browsing(&backup, &work, &failure))
        files = backup_browser_open_vm(backup.source, argv[1], &failure);

    struct pollfd wait = {LISTENER, POLLIN};
    for (gboolean usable = TRUE; usable && poll(&wait, 1, APPLIANCE_IDLE_SECONDS * 1000) > 0;) {
        g_auto(Descriptor) client = accept4(LISTENER, NULL, NULL, SOCK_CLOEXEC);
        usable = client >= 0 && serve_client(files, failure, client);
    }

    /* Remove the disks' sockets before the next appliance process can create its own. */
    g_clear_pointer(&files, backup_browser_close);
    (void)unlink(argv[1]);
    (void)close(LISTENER);
    return 0;
}

/* ---- clients of the appliance process ---- */

/* Returns -1 on failure. */
static int count_running_guestfs_appliances(const char *directory, GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(directory, error);
    if (!names)
        return -1;

    int count = 0;
    PTR_EACH (const char, name, names) {
        if (!g_str_has_suffix(name, ENDING))
            continue;
        g_autofree char *path = g_build_filename(directory, name, NULL);
        g_auto(Descriptor) appliance = socket_connect(path, SOCK_STREAM, 0);
        count += appliance >= 0;
    }
    return count;
}

static gboolean start_libguestfs_helper(const FilesWork *work, const char *directory,
                                        const char *path, GError **error)
{
    const char *const argv[] = {"/proc/self/exe", "gantryd", "appliance", path, NULL};

    const int running = count_running_guestfs_appliances(directory, error);
    if (running < 0)
        return FALSE;
    if (running >= APPLIANCES_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "%d backups of VMs are open for file access on %s, which is the "
                         "limit: each is closed %d s after its last use, so try again then",
                         APPLIANCES_MAX, work->node, APPLIANCE_IDLE_SECONDS);

    (void)unlink(path);
    g_auto(Descriptor) listener = socket_listen(path, SOCK_STREAM, BACKLOG);
    if (listener < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", path);

    g_autoptr(json_t) json = files_work_json(work);
    g_autofree char *text = json_dumps(json, WIRE_DUMP);
    g_auto(Descriptor) input = io_create_memfd("gantry-appliance", text);
    Subprocess child = {.errors = SUBPROCESS_ERRORS_INHERIT,
                        .extra = listener,
                        .extra_as = LISTENER,
                        .has_argv0 = TRUE,
                        .detached = TRUE};
    return subprocess_start(&child, argv, input, SUBPROCESS_NULL, error);
}

/* Connects to the backup's libguestfs appliance process, starting it if needed. A lock keeps
 * two clients from both starting one. */
static int connect_or_start_libguestfs_helper(const FilesWork *work, const char *store,
                                              GError **error)
{
    g_autofree char *directory = g_build_filename(work->state, "appliances", NULL);
    g_autofree char *key =
        g_strconcat(store, "\n", backup_files_params(work->params).backup, NULL);
    g_autofree char *sum = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);
    g_autofree char *path = g_strdup_printf("%s/%.20s" ENDING, directory, sum);

    (void)g_mkdir_with_parents(directory, 0700);
    g_auto(Descriptor) lock = lock_directory(directory, LOCK_EX);
    if (lock < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_STORAGE, "cannot create %s",
                                        directory);

    int appliance = socket_connect(path, SOCK_STREAM, 0);
    if (appliance >= 0)
        return appliance;

    if (!start_libguestfs_helper(work, directory, path, error))
        return -1;
    appliance = socket_connect(path, SOCK_STREAM, 0);
    if (appliance < 0)
        return wire_fail_negative(error, WIRE_ERROR_FAILED,
                                  "the libguestfs process exited right after it started");
    return appliance;
}

/* Returns FALSE if the appliance process exited before it answered. */
static gboolean forward_request_to_guestfs(const FilesWork *work, int appliance, int to)
{
    /* Also watch the requester, which may disconnect in the meantime. */
    struct pollfd wait[] = {{appliance, POLLIN}, {to, 0}};
    const int ready = poll(wait, G_N_ELEMENTS(wait), work->get ? -1 : WAIT_SECONDS * 1000);
    if (ready == 0)
        (void)files_write_end_frame_and_result(
            to, json_pack("{s:[],s:b}", "files", "waiting", 1), NULL);
    if (ready == 0 || wait[1].revents)
        return TRUE;

    g_autoptr(json_t) json =
        files_work_json(&(FilesWork){.get = work->get, .params = work->params});
    g_autofree guint8 *piece = g_malloc(PIECE);
    gboolean answered = FALSE;
    if (!io_read_all(appliance, piece, 1) ||
        !io_send_line(appliance, json_dumps(json, WIRE_DUMP)))
        return FALSE;

    for (ssize_t got; (got = io_read_up_to(appliance, piece, PIECE)) > 0;) {
        answered = TRUE;
        if (!io_write_all(to, piece, (size_t)got))
            break;
    }
    return answered;
}

/* Retries, since an idle libguestfs appliance may exit just as a client connects. */
gboolean libguestfs_helper_forward_request(const FilesWork *work, const char *store, int to,
                                           GError **error)
{
    for (int tries = 0; tries < TRIES; tries++) {
        g_auto(Descriptor) appliance = connect_or_start_libguestfs_helper(work, store, error);
        if (appliance < 0)
            return FALSE;
        if (forward_request_to_guestfs(work, appliance, to))
            return TRUE;
    }

    return wire_fail(error, WIRE_ERROR_FAILED,
                     "the libguestfs process keeps exiting: run libguestfs-test-tool on %s",
                     work->node);
}
