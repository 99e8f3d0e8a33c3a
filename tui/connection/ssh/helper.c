#include "tui/connection/ssh/helper.h"
#include "tui/connection/connection.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "tui/connection/local.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define SOCKET_VARIABLE "GANTRY_ASK"

enum {
    QUESTION_MAX = 8192,
    LABEL_MAX = 40,
    EXIT_SECONDS = 10, /* for ssh to tell a jump host connection to exit */
    DIRECTORY_MAX = 40 /* a control socket's path is limited to 107 bytes */
};

typedef struct {
    Tunnel *tunnel;
    const char *what;
    GPid pid;
    int process;       /* pidfd: signals its exit */
    int stream;        /* socket to the helper's stdin and stdout, or -1 */
    int stderr_file;   /* memfd that captures the helper's stderr */
    int listener;      /* socket for its prompts */
    char *path;        /* of the listener */
    char *last_prompt; /* the last prompt */
    gboolean cancelled;
} Helper;

/* ---- the directory ---- */

static GMutex directory_mutex;
static char *directory;

const char *ssh_get_temp_directory(void)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&directory_mutex);
    if (!directory) {
        const char *base = g_getenv("XDG_RUNTIME_DIR");
        base = base && strlen(base) < DIRECTORY_MAX && access(base, W_OK) == 0 ? base : "/tmp";
        g_autofree char *name = g_build_filename(base, "gantry-XXXXXX", NULL);
        directory = g_strdup(g_mkdtemp(name));
    }
    return directory;
}

/* Removes the remaining files: the configuration, and the control sockets of jump host
 * connections, which are told to exit. */
void ssh_remove_temp_directory(void)
{
    if (!directory)
        return;

    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        const char *const end[] = {"ssh", "-F", "/dev/null", "-O", "exit",
                                   "-S",  path, "-",         NULL};
        struct stat status;
        if (lstat(path, &status) == 0 && S_ISSOCK(status.st_mode))
            g_free(local_run_program(end, EXIT_SECONDS, NULL, NULL, NULL));
        (void)g_unlink(path);
    }

    (void)g_rmdir(directory);
    g_clear_pointer(&directory, g_free);
}

/* ---- prompts: the askpass program ---- */

/* Forwards the prompt to the waiting gantry, and its answer to ssh. */
gboolean connection_handle_askpass(int argc, char *const *argv, int *status)
{
    const char *path = g_getenv(SOCKET_VARIABLE);
    if (!path || argc != 2)
        return FALSE;

    *status = 1;
    int descriptor = socket_connect(path, SOCK_STREAM, 0);
    if (descriptor < 0 || write(descriptor, argv[1], strlen(argv[1])) < 0 ||
        shutdown(descriptor, SHUT_WR) != 0)
        return TRUE;

    char answer[QUESTION_MAX];
    ssize_t got = read(descriptor, answer, sizeof answer);
    if (got > 0 && fwrite(answer, 1, (size_t)got, stdout) == (size_t)got)
        *status = 0;
    explicit_bzero(answer, sizeof answer);
    return TRUE;
}

/* ---- prompts: asking the user ---- */

/* Converts ssh's prompt. Its last line becomes the field's label, unless it is too long. */
static Prompt *build_prompt_from_ssh_text(const Helper *helper, char *text)
{
    gboolean again = g_strcmp0(helper->last_prompt, text) == 0;
    g_strchomp(text);
    char *last = strrchr(text, '\n');
    gboolean host_key = strstr(last ? last : text, "yes/no") != NULL;

    const char *label = host_key ? "yes, no or the fingerprint" : "Answer";
    if (strlen(last ? last + 1 : text) <= LABEL_MAX) {
        label = last ? last + 1 : text;
        if (last)
            *last = '\0';
    }

    const char *above = label == text ? "" : text;
    g_autofree char *title =
        g_strdup_printf("%s: %s from a jump host", helper->tunnel->target->name,
                        host_key ? "unknown host key" : "a question");
    g_autofree char *instruction = g_strconcat(again ? "Incorrect, try again." : "",
                                               again && *above ? "\n" : "", above, NULL);
    Prompt *prompt =
        prompt_new(host_key ? PROMPT_HOST_KEY : PROMPT_QUESTIONS, title, instruction);
    prompt_add_field(prompt, label, host_key);
    return prompt;
}

static void handle_askpass(Helper *helper)
{
    g_auto(Descriptor) descriptor = accept4(helper->listener, NULL, NULL, SOCK_CLOEXEC);
    char text[QUESTION_MAX];
    ssize_t got = descriptor >= 0 ? io_read_up_to(descriptor, text, sizeof text - 1) : 0;
    gsize length = (gsize)MAX(got, 0);
    text[length] = '\0';

    g_autofree char *question = g_strdup(text);
    char **answers =
        length ? tunnel_prompt_user(helper->tunnel, build_prompt_from_ssh_text(helper, text))
               : NULL;
    text_replace_owned(&helper->last_prompt, g_steal_pointer(&question));
    helper->cancelled |= !answers && !helper->tunnel->unattended;

    if (answers) {
        (void)!write(descriptor, answers[0], strlen(answers[0]));
        (void)!write(descriptor, "\n", 1);
    }
    prompt_answers_free(answers);
}

/* ---- running ---- */

/* Even on failure, initializes the descriptors that ssh_helper_process_clear() closes. */
static gboolean ssh_helper_process_spawn(Helper *helper, char **arguments, int stream,
                                         GError **error)
{
    static gint count;
    g_autoptr(GError) failure = NULL;
    g_autofree char *self = g_strdup_printf("/proc/%d/exe", getpid());
    helper->process = -1;

    if (ssh_get_temp_directory())
        helper->path = g_strdup_printf("%s/ask%d", directory, g_atomic_int_add(&count, 1));
    helper->listener = helper->path ? socket_listen(helper->path, SOCK_STREAM, 4) : -1;

    /* Seal the stderr memfd against growth, so that excess output is harmlessly dropped. */
    helper->stderr_file = memfd_create("words", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (ftruncate(helper->stderr_file, HELPER_STDERR_MAX) == 0)
        (void)fcntl(helper->stderr_file, F_ADD_SEALS, F_SEAL_GROW);

    g_auto(GStrv) environment = g_get_environ();
    environment = g_environ_setenv(environment, "SSH_ASKPASS", self, TRUE);
    environment = g_environ_setenv(environment, "SSH_ASKPASS_REQUIRE", "force", TRUE);
    environment =
        g_environ_setenv(environment, SOCKET_VARIABLE, helper->path ? helper->path : "", TRUE);

    Subprocess child = {.interactive = TRUE,
                        .environment = (const char *const *)environment,
                        .errors = SUBPROCESS_ERRORS_INHERIT,
                        .extra = helper->stderr_file,
                        .extra_as = helper->stderr_file >= 0 ? STDERR_FILENO : 0};
    if (!subprocess_start(&child, (const char *const *)arguments, stream, stream, &failure))
        return wire_fail(error, WIRE_ERROR_UNREACHABLE, "%s: %s can't be run: %s",
                         helper->tunnel->target->name, helper->what, failure->message);

    helper->pid = child.pid;
    helper->process = pidfd_open(helper->pid, 0);
    return TRUE;
}

typedef enum { HELPER_HAS_OUTPUT, HELPER_ENDED, HELPER_TIMED_OUT, HELPER_STOPPED } HelperEvent;

/* Serves the program's prompts until it writes to stdout, exits or times out, or the tunnel is
 * closed. */
static HelperEvent handle_askpass_until_output(Helper *helper, int limit)
{
    for (;;) {
        struct pollfd set[] = {{.fd = helper->stream, .events = POLLIN},
                               {.fd = helper->process, .events = POLLIN},
                               {.fd = helper->listener, .events = POLLIN},
                               {.fd = helper->tunnel->wake, .events = POLLIN}};
        char byte;
        int ready = poll(set, G_N_ELEMENTS(set), limit ? limit * 1000 : -1);
        if (tunnel_is_stopping(helper->tunnel))
            return HELPER_STOPPED;
        if (ready == 0)
            return HELPER_TIMED_OUT;

        if (set[0].revents && recv(helper->stream, &byte, 1, MSG_PEEK) > 0)
            return HELPER_HAS_OUTPUT;
        if (set[1].revents)
            return HELPER_ENDED;
        if (set[2].revents)
            handle_askpass(helper);
        else if (set[0].revents)
            helper->stream = -1; /* the helper closed its stdout and is about to exit */
    }
}

/* Sets the error from the program's stderr or exit status. */
static void set_error_from_ssh_helper(const Helper *helper, int status, GError **error)
{
    static const char *const refusals[] = {"Permission denied", "Host key verification failed",
                                           "Too many authentication failures", NULL};
    char words[HELPER_STDERR_MAX + 1] = "";
    (void)!pread(helper->stderr_file, words, HELPER_STDERR_MAX, 0);
    g_autofree char *output = g_utf8_make_valid(g_strstrip(words), -1);

    WireErrorCode code = WIRE_ERROR_UNREACHABLE;
    for (const char *const *refusal = refusals; *refusal; refusal++)
        if (strstr(output, *refusal))
            code = WIRE_ERROR_AUTH;
    if (helper->cancelled)
        code = WIRE_ERROR_CANCELLED;

    if (*output)
        wire_error_set(error, code, "%s: %s: %s", helper->tunnel->target->name, helper->what,
                       output);
    else
        wire_error_set(error, code, "%s: %s ended with status %d", helper->tunnel->target->name,
                       helper->what, WIFEXITED(status) ? WEXITSTATUS(status) : -1);
}

static void ssh_helper_process_clear(Helper *helper)
{
    io_close(&helper->process);
    io_close(&helper->stderr_file);
    io_close(&helper->listener);
    if (helper->path)
        (void)g_unlink(helper->path);
    g_free(helper->path);
    g_free(helper->last_prompt);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Helper, ssh_helper_process_clear)

/* Waits for the process to exit and returns its status. */
static int reap_child(GPid pid)
{
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return status;
}

void ssh_helper_process_terminate(GPid pid)
{
    (void)kill(pid, SIGTERM);
    (void)reap_child(pid);
}

int ssh_spawn_proxy_command(Tunnel *tunnel, char **arguments, const char *what, int limit,
                            GError **error)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return wire_fail_errno_negative(
            error, WIRE_ERROR_FAILED, "%s: cannot create a socket pair", tunnel->target->name);

    g_auto(Helper) helper = {.tunnel = tunnel, .what = what, .stream = pair[0]};
    gboolean started = ssh_helper_process_spawn(&helper, arguments, pair[1], error);
    close(pair[1]);

    HelperEvent event = started ? handle_askpass_until_output(&helper, limit) : HELPER_STOPPED;
    if (event == HELPER_HAS_OUTPUT) {
        tunnel->proxy = helper.pid;
        return pair[0];
    }

    close(pair[0]);
    if (event == HELPER_ENDED)
        set_error_from_ssh_helper(&helper, reap_child(helper.pid), error);
    else if (started)
        ssh_helper_process_terminate(helper.pid);
    if (event == HELPER_TIMED_OUT)
        wire_error_set(error, WIRE_ERROR_UNREACHABLE,
                       "%s: %s: no response within %d s: is the machine up?",
                       tunnel->target->name, what, limit);
    return -1;
}

gboolean ssh_helper_process_run(Tunnel *tunnel, char **arguments, const char *what,
                                GError **error)
{
    g_auto(Helper) helper = {.tunnel = tunnel, .what = what, .stream = -1};
    if (!ssh_helper_process_spawn(&helper, arguments, SUBPROCESS_NULL, error))
        return FALSE;

    if (handle_askpass_until_output(&helper, 0) != HELPER_ENDED) {
        ssh_helper_process_terminate(helper.pid);
        return FALSE;
    }

    int status = reap_child(helper.pid);
    if (status != 0)
        set_error_from_ssh_helper(&helper, status, error);
    return status == 0;
}
