#include "agent/core/helper.h"

#include "agent/core/launch.h"
#include "backend/base/error.h"
#include "backend/base/socket.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

/* A copy of a HelperCall, so that the worker shares nothing with the main loop. */
typedef struct {
    const char *command;
    char *argument, *request;
    int extra;
} HelperArgs;

static HelperArgs *helper_process_args_new(HelperCall call)
{
    const HelperArgs start = {call.command, g_strdup(call.argument),
                              json_dumps(call.request, JSON_COMPACT),
                              call.extra ? call.extra : -1};
    json_decref(call.request);
    return g_memdup2(&start, sizeof start);
}

static void helper_process_args_free(gpointer data)
{
    HelperArgs *start = data;
    io_close(&start->extra);
    g_free(start->argument);
    free(start->request);
    g_free(start);
}

static gpointer spawn_helper(gpointer data, GError **error)
{
    const HelperArgs *start = data;
    const char *const arguments[] = {"gantryd", start->command, start->argument, NULL};

    int pair[2] = {-1, -1};
    if (!start->request)
        (void)socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair);
    g_auto(Descriptor) input =
        start->request ? io_create_memfd("request", start->request) : pair[0];
    g_auto(Descriptor) channel = start->request ? io_create_memfd("reply", "") : pair[1];
    /* Discard a long-lived helper's stderr: it is polled, and would repeat its messages
     * forever. */
    g_auto(Descriptor) log = start->request ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0)
                                            : open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (input < 0 || channel < 0 || log < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED,
                                    "cannot start the helper process");

    const Launch launch = {arguments,
                           NULL,
                           {input, start->request ? channel : input, log, start->extra},
                           start->extra < 0 ? 3 : 4};
    Helper helper = {-1, -1};
    if (!launch_process(&launch, &helper.process, error))
        return NULL;

    helper.channel = g_steal_fd(&channel);
    return g_memdup2(&helper, sizeof helper);
}

Helper *helper_process_start(HelperCall call, GError **error)
{
    HelperArgs *start = helper_process_args_new(call);
    Helper *helper = spawn_helper(start, error);
    helper_process_args_free(start);
    return helper;
}

gboolean helper_process_wait_exit(const Helper *helper, int milliseconds)
{
    struct pollfd end = {helper->process, POLLIN};
    return TEMP_FAILURE_RETRY(poll(&end, 1, milliseconds)) > 0;
}

void helper_process_kill(const Helper *helper)
{
    (void)pidfd_send_signal(helper->process, SIGKILL, NULL, 0);
}

void helper_process_free(Helper *helper)
{
    (void)waitid(P_PIDFD, (id_t)helper->process, &(siginfo_t){0}, WEXITED | WNOHANG);
    io_close(&helper->process);
    io_close(&helper->channel);
    g_free(helper);
}

json_t *helper_process_parse_reply(const char *reply, const char *what, GError **error)
{
    g_autoptr(WireMessage) message =
        reply ? wire_message_parse(reply, strlen(reply), NULL) : NULL;
    if (!message)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "the %s helper process has died without a reply", what);
    return wire_message_get_result(message, error);
}

static gpointer run_helper_process_for_reply(gpointer start, GError **error)
{
    g_autoptr(Helper) helper = spawn_helper(start, error);
    if (!helper)
        return NULL;

    (void)helper_process_wait_exit(helper, -1);
    (void)lseek(helper->channel, 0, SEEK_SET);
    g_autoptr(GString) reply = io_read_to_end(helper->channel, WIRE_MESSAGE_MAX);
    return helper_process_parse_reply(reply ? reply->str : NULL, ((HelperArgs *)start)->command,
                                      error);
}

void helper_process_call_async(WorkerPool *pool, HelperCall call, const char *key,
                               guint deadline, WorkerDone done, gpointer user)
{
    worker_submit(pool, &(WorkerJob){key, deadline, run_helper_process_for_reply,
                                     helper_process_args_new(call), helper_process_args_free,
                                     wire_json_free, done, user});
}

void helper_process_start_async(WorkerPool *pool, HelperCall call, const char *key,
                                guint deadline, WorkerDone done, gpointer user)
{
    worker_submit(pool, &(WorkerJob){key, deadline, spawn_helper, helper_process_args_new(call),
                                     helper_process_args_free,
                                     (GDestroyNotify)helper_process_free, done, user});
}

int helper_process_write_reply(int to, json_t *result, const GError *error)
{
    g_autofree char *line = result ? wire_message_format_response(1, result)
                                   : wire_message_serialize_error(1, error);
    return io_write_text(to, line) && io_write_text(to, "\n") ? 0 : 1;
}

int helper_process_answer_stdin_request(json_t *(*answer)(const json_t *request,
                                                          GError **error))
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
    if (!request)
        return 1;
    json_t *result = answer(request, &error);
    return helper_process_write_reply(STDOUT_FILENO, result, error);
}
