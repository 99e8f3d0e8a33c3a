/* The operations on local files. Each runs in a thread, since a disk may hang:
 *
 *    size NAME               the size in bytes
 *    stamp NAME              a line that changes when the file is written to
 *    read NAME FIRST COUNT   COUNT blocks, or up to the end of the file
 *    map NAME                the start and end of each data range, a line each
 *    list FOLDER             its subfolders, VMware's locks, and the files that may be read
 *    write OFFSET LENGTH     only for an export: writes its input into the named file
 *
 * A node may access the file that the user named. In the rest of that folder it may access only
 * what wire/values/vm_files.h allows. */
#include "tui/connection/relay_private.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/relay.h"
#include "backend/wire/values/vm_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { RANGES_MAX = 10000 };

typedef struct {
    RelayOperation *work;
    int output;
    char *path; /* the file that the user named */
    GStrv argv;
} Task;

static gboolean fail_errno(const char *name, GError **error)
{
    return wire_fail_errno(
        error, errno == ENOENT || errno == ENOTDIR ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_FAILED,
        "%s can't be read", name);
}

/* Resolves `name` to a real path, which must not be hidden and must be inside the folder of the
 * file that the user named. The caller frees it with g_free(). */
static char *resolve_path(const Task *task, const char *name, gboolean is_file, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(task->path);
    g_autofree char *wanted = g_build_filename(folder, name, NULL);
    g_autofree char *top = realpath(folder, NULL), *real = top ? realpath(wanted, NULL) : NULL;
    if (!real) {
        (void)fail_errno(name, error);
        return NULL;
    }

    if (is_file && !vm_files_check_importable(top, real, name, error))
        return NULL;
    if (!is_file && !vm_files_check_path_is_in_folder(top, real, name, error))
        return NULL;
    return g_steal_pointer(&real);
}

static int open_file(const Task *task, const char *name, off_t *size, GError **error)
{
    struct stat status;
    g_autofree char *named = g_path_get_basename(task->path);
    g_autofree char *path = NULL;
    if (g_str_equal(name, named))
        path = g_strdup(task->path);
    else
        path = resolve_path(task, name, TRUE, error);
    if (!path)
        return -1;

    g_auto(Descriptor) file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0) {
        (void)fail_errno(name, error);
        return -1;
    }

    if (fstat(file, &status) != 0 || !S_ISREG(status.st_mode))
        return wire_fail_negative(error, WIRE_ERROR_PARAMS, "%s is not a regular file", name);
    if (!vm_files_check_not_in_use(file, name, error))
        return -1;

    *size = status.st_size;
    return g_steal_fd(&file);
}

static gboolean send_blocks(const Task *task, int file, GError **error)
{
    g_autofree guint8 *block = g_malloc(RELAY_BLOCK);
    guint64 first, count;
    if (!g_ascii_string_to_unsigned(task->argv[2], 10, 0, G_MAXINT32, &first, NULL) ||
        !g_ascii_string_to_unsigned(task->argv[3], 10, 0, G_MAXINT32, &count, NULL))
        return wire_fail(error, WIRE_ERROR_PARAMS, "the node requested an invalid block range");

    for (guint64 i = first; i < first + count; i++) {
        ssize_t got = io_pread_up_to(file, block, RELAY_BLOCK, (off_t)(i * RELAY_BLOCK));
        if (got < 0)
            return fail_errno(task->argv[1], error);
        if (got == 0 || !io_send_all(task->output, block, (size_t)got))
            break;
    }
    return TRUE;
}

/* Holes smaller than a block are not reported. */
static void append_data_extents(int file, off_t size, GString *answer)
{
    off_t end = 0;
    for (guint count = 0; end < size; count++) {
        off_t begin = lseek(file, end, SEEK_DATA), next;
        if (begin < 0 && errno == ENXIO)
            break;

        begin = next = MAX(begin, end);
        do {
            end = count < RANGES_MAX ? lseek(file, next, SEEK_HOLE) : -1;
            end = end > next ? end : size;
            next = lseek(file, end, SEEK_DATA);
        } while (end < size && next >= 0 && next - end < (off_t)RELAY_BLOCK);
        g_string_append_printf(answer, "%jd\n%jd\n", (intmax_t)begin, (intmax_t)end);
    }
}

static gboolean append_directory_listing(const Task *task, GString *answer, GError **error)
{
    g_autofree char *path = resolve_path(task, task->argv[1], FALSE, error);
    if (!path)
        return FALSE;

    g_autoptr(GPtrArray) names = directory_list(path, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        g_autofree char *inside = g_build_filename(path, name, NULL);
        if (*name != '.' && !strchr(name, '\n') &&
            (vm_files_is_vm_file_name(name) || g_str_has_suffix(name, ".lck") ||
             g_file_test(inside, G_FILE_TEST_IS_DIR)))
            g_string_append_printf(answer, "%s\n", name);
    }
    return TRUE;
}

static gboolean receive_file_range(const Task *task, GError **error)
{
    g_autofree guint8 *block = g_malloc(RELAY_BLOCK);
    guint64 at, left;
    if (!g_ascii_string_to_unsigned(task->argv[1], 10, 0, G_MAXINT64 / 2, &at, NULL) ||
        !g_ascii_string_to_unsigned(task->argv[2], 10, 0, G_MAXINT32, &left, NULL))
        return wire_fail(error, WIRE_ERROR_PARAMS, "the node sent an invalid byte range");

    g_auto(Descriptor) file = open(task->path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", task->path);

    for (size_t piece; left > 0; at += piece, left -= piece) {
        piece = MIN(left, RELAY_BLOCK);
        if (!io_read_all(task->output, block, piece) ||
            !io_write_all_at(file, block, piece, (off_t)at))
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written",
                                   task->path);
    }
    return TRUE;
}

static gboolean serve_request(const Task *task, GString *answer, GError **error)
{
    const char *operation = task->argv[0];
    off_t size = 0;
    if (g_str_equal(operation, "list"))
        return append_directory_listing(task, answer, error);
    if (g_str_equal(operation, "write"))
        return receive_file_range(task, error);

    g_auto(Descriptor) file = open_file(task, task->argv[1], &size, error);
    if (file < 0)
        return FALSE;

    g_autofree char *stamp =
        g_str_equal(operation, "stamp") ? vm_files_get_size_and_mtime(file) : NULL;
    if (g_str_equal(operation, "size"))
        g_string_append_printf(answer, "%jd\n", (intmax_t)size);
    else if (stamp)
        g_string_append(answer, stamp);
    else if (g_str_equal(operation, "map"))
        append_data_extents(file, size, answer);
    else
        return send_blocks(task, file, error);
    return TRUE;
}

static gpointer serve_file_request_in_thread(gpointer data)
{
    g_autofree Task *task = data;
    g_autoptr(GString) answer = g_string_new(NULL);
    GError *error = NULL;

    if (serve_request(task, answer, &error))
        (void)io_send_all(task->output, answer->str, answer->len);
    relay_operation_mark_finished(task->work, error);

    (void)close(task->output);
    relay_operation_unref(task->work);
    g_strfreev(task->argv);
    g_free(task->path);
    return NULL;
}

static gboolean is_allowed_operation(char *const *argv, gboolean writable)
{
    static const struct {
        const char *name;
        guint arguments;
        gboolean of_import, of_export;
    } operations[] = {
        {"size", 1, TRUE, TRUE}, {"stamp", 1, TRUE, TRUE}, {"read", 3, TRUE, FALSE},
        {"map", 1, TRUE, FALSE}, {"list", 1, TRUE, FALSE}, {"write", 2, FALSE, TRUE},
    };

    for (size_t i = 0; argv[0] && i < G_N_ELEMENTS(operations); i++)
        if (g_str_equal(argv[0], operations[i].name))
            return g_strv_length((char **)(gintptr)argv) == 1 + operations[i].arguments &&
                   (writable ? operations[i].of_export : operations[i].of_import);
    return FALSE;
}

RelayOperation *relay_spawn_file_io_thread(const char *path, gboolean writable,
                                           char *const *argv, GError **error)
{
    if (!is_allowed_operation(argv, writable))
        return wire_fail_null(error, WIRE_ERROR_METHOD,
                              "the node requested an unknown operation");

    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "the client is out of file descriptors");

    RelayOperation *work = relay_operation_new(ends[0]);
    Task *task = g_new(Task, 1);
    *task = (Task){g_atomic_rc_box_acquire(work), ends[1], g_strdup(path),
                   g_strdupv((char **)(gintptr)argv)};
    g_thread_unref(g_thread_new("relay", serve_file_request_in_thread, task));
    return work;
}
