#include "agent/migration/rsync.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/pump.h"
#include "backend/base/subprocess.h"
#include "backend/peer/relay.h"
#include "backend/storage/tree/metadata.h"
#include "backend/storage/tree/rsync.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SLICE_MS = 200, MESSAGES_MAX = 16384 };

#define PROGRAM 9 /* fd of this executable, which has the path /join in rsync's sandbox */

gboolean migration_rsync_options_valid(const char *options)
{
    size_t length = options ? strlen(options) : 0;
    return length > 1 && length <= MIGRATION_TREE_OPTIONS_MAX && *options == '-' &&
           strspn(options + 1, "vlogDtprSHAXWxe.iLsfxCIu") == length - 1;
}

/* ---- monitoring rsync ---- */

/* Collects rsync's stderr. Like read_rsync_progress(), closes *descriptor at EOF. */
static void read_stderr(int *descriptor, GString *messages)
{
    char piece[4096];
    ssize_t got = read(*descriptor, piece, sizeof piece);
    if (got <= 0)
        io_close(descriptor);
    else if (messages->len < MESSAGES_MAX)
        g_string_append_len(messages, piece, got);
}

/* Parses the last progress line of a chunk: "  1,234,567  45%   12.34MB/s    0:00:12". */
static void read_rsync_progress(int *descriptor, const MigrationRsyncOptions *tree)
{
    char piece[4096];
    ssize_t got = read(*descriptor, piece, sizeof piece - 1);
    if (got <= 0) {
        io_close(descriptor);
        return;
    }
    piece[got] = '\0';

    const char *sign = strrchr(piece, '%');
    const char *digits = sign;
    while (digits && digits > piece && g_ascii_isdigit(digits[-1]))
        digits--;
    if (!sign || digits == sign)
        return;

    double part = (double)g_ascii_strtoull(digits, NULL, 10) / 100;
    job_report_progress(tree->job, tree->from + (tree->to - tree->from) * MIN(part, 1),
                        tree->activity);
}

/* tree is NULL for the receiving rsync, whose standard output is the data stream. */
static gboolean wait_for_rsync(const Subprocess *child, const MigrationRsyncOptions *tree,
                               const Job *job, GError **error)
{
    g_auto(Descriptor) output = tree ? child->pipes[1] : -1;
    int errors = child->pipes[2];
    g_autoptr(GString) messages = g_string_new(NULL);
    gboolean cancelled = FALSE;
    int status = 0;

    while (waitpid(child->pid, &status, WNOHANG) == 0) {
        struct pollfd polls[] = {{output, POLLIN, 0}, {errors, POLLIN, 0}};
        (void)poll(polls, 2, SLICE_MS);
        if (output >= 0 && polls[0].revents)
            read_rsync_progress(&output, tree);
        if (errors >= 0 && polls[1].revents)
            read_stderr(&errors, messages);
        if (!cancelled && !job_may_continue(job, error)) {
            cancelled = TRUE;
            (void)kill(child->pid, SIGTERM);
        }
    }

    while (errors >= 0)
        read_stderr(&errors, messages);
    if (cancelled)
        return FALSE;

    /* Exit status 24: files vanished during the transfer, as is normal in a running
     * container. */
    if (WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == 24))
        return TRUE;
    g_strdelimit(g_strchomp(messages->str), "\n", ' ');
    return wire_fail(error, WIRE_ERROR_FAILED,
                     "copying the container's files: rsync failed (%d): %s",
                     WIFEXITED(status) ? WEXITSTATUS(status) : -1,
                     *messages->str ? messages->str : "no error output");
}

/* ---- the rsync sandbox ---- */

/* Begins the argv of a sandbox that sees path as /tree and has its own /proc: rsync sets the
 * modes of device nodes through /proc/self/fd. */
static GStrvBuilder *sandbox_argv_new(const char *path)
{
    GStrvBuilder *argv = g_strv_builder_new();
    g_strv_builder_add_many(argv, "bwrap", "--die-with-parent", NULL);
    g_strv_builder_add_many(argv, "--unshare-ipc", "--unshare-net", "--unshare-pid", NULL);
    g_strv_builder_add_many(argv, "--ro-bind", "/usr", "/usr", NULL);
    g_strv_builder_add_many(argv, "--symlink", "usr/bin", "/bin", NULL);
    g_strv_builder_add_many(argv, "--symlink", "usr/lib", "/lib", NULL);
    g_strv_builder_add_many(argv, "--symlink", "usr/lib64", "/lib64", NULL);
    g_strv_builder_add_many(argv, "--proc", "/proc", "--chdir", "/", NULL);
    g_strv_builder_add_many(argv, "--bind", path, "/tree", NULL);
    return argv;
}

/* ---- sending ---- */

gboolean migration_rsync_send(const MigrationRsyncOptions *tree, GError **error)
{
    g_autofree char *limit = g_strdup_printf("--bwlimit=%u", tree->bandwidth * 1024);

    Subprocess rsync = {.errors = SUBPROCESS_ERRORS_PIPE, .extra_as = PROGRAM};
    g_autoptr(GStrvBuilder) words = sandbox_argv_new(tree->path);
    g_strv_builder_add_many(words, "--unsetenv", "LXC_MEMFD_REXEC", NULL);
    g_strv_builder_add_many(words, "--perms", "0755", "--ro-bind-data", G_STRINGIFY(PROGRAM),
                            "/join", NULL);
    g_strv_builder_add_many(words, "--bind", tree->socket, "/socket", NULL);
    g_strv_builder_add_many(words, "rsync", "-aHAXS", "--numeric-ids", "--delete",
                            "--no-inc-recursive", "--info=progress2", limit,
                            "--rsh=/join join /socket", "/tree/", "peer:tree/", NULL);
    g_auto(GStrv) argv = g_strv_builder_end(words);
    if (!storage_check_rsync_version(error))
        return FALSE;
    /* This executable is mounted as /join in the sandbox, as rsync's remote shell. There it
     * need not re-execute a copy of itself, so LXC_MEMFD_REXEC is unset (context.h). */
    rsync.extra = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    gboolean started = subprocess_start(&rsync, (const char *const *)argv, SUBPROCESS_NULL,
                                        SUBPROCESS_PIPE, error);
    (void)close(rsync.extra);
    return started && wait_for_rsync(&rsync, tree, tree->job, error);
}

int migration_rsync_rsh_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    const char *options = NULL;
    for (int i = 2; i < argc && !options; i++)
        if (*argv[i] == '-' && argv[i][1] != '-')
            options = argv[i];

    int stream = -1;
    if (argc > 2 && migration_rsync_options_valid(options))
        stream = peer_socket_connect(argv[1], &error);

    g_autofree char *line = g_strconcat(options ? options : "", "\n", NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    if (stream < 0 || send(stream, line, strlen(line), MSG_NOSIGNAL) != (ssize_t)strlen(line) ||
        !pump_copy_both_ways((PumpEnd){STDIN_FILENO, STDOUT_FILENO}, (PumpEnd){stream, stream},
                             &error)) {
        (void)fprintf(stderr, "gantryd join: %s\n", error ? error->message : "no connection");
        return 1;
    }
    return 0;
}

/* ---- receiving ---- */

gboolean migration_rsync_receive(const char *path, const json_t *extras, int stream,
                                 const Job *job, GError **error)
{
    if (!storage_check_rsync_version(error))
        return FALSE;

    g_autofree char *options = io_read_line(stream, MIGRATION_TREE_OPTIONS_MAX);
    if (!migration_rsync_options_valid(options))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "the other node's rsync sent unexpected options");

    if (!dir_tree_precreate_btrfs_inodes(path, extras, error))
        return FALSE;

    /* Compare times to the nanosecond, or the second pass would skip files changed in the same
     * second as the first. */
    g_autoptr(GStrvBuilder) words = sandbox_argv_new(path);
    g_strv_builder_add_many(words, "rsync", "--server", options, "--delete", "--numeric-ids",
                            "--modify-window=-1", ".", "/tree/", NULL);
    g_auto(GStrv) argv = g_strv_builder_end(words);

    Subprocess rsync = {.errors = SUBPROCESS_ERRORS_PIPE};
    return subprocess_start(&rsync, (const char *const *)argv, stream, stream, error) &&
           wait_for_rsync(&rsync, NULL, job, error);
}
