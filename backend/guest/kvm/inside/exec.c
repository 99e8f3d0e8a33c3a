/* Runs a program in a VM through the QEMU guest agent:
 * https://qemu-project.gitlab.io/qemu/interop/qemu-ga-ref.html (guest-exec).
 *
 * The agent keeps the output (up to 16 MiB) until the program has ended, so it arrives in one
 * piece: stdout, then stderr. There is no input. */
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/spec/xml.h"

#include "backend/guest/kvm/kvm.h"
#include "backend/wire/foreign.h"
#include "backend/wire/message.h"
#include "backend/wire/values/frames.h"

#include <fcntl.h>
#include <libvirt/libvirt-qemu.h>
#include <poll.h>
#include <unistd.h>

enum {
    AGENT_TIMEOUT = 10, /* seconds for one answer */
    PING_TIMEOUT = 5,   /* seconds; other users of the agent wait meanwhile */
    KILL_TIMEOUT = 10,  /* seconds for a program to end when it is killed */
    POLL_FIRST = 20,    /* milliseconds between polls, growing */
    POLL_MAX = 500,
};

#define PING_COMMAND "{\"execute\":\"guest-sync\",\"arguments\":{\"id\":1}}"

/* The result of guest-exec-status. The output is in base64. */
/* clang-format off */
#define EXEC_STATUS(X)                                                                         \
    X(BOOLEAN, exited) X(INTEGER, exitcode) X(INTEGER, signal) X(STRING, out, "out-data")      \
    X(STRING, err, "err-data") X(BOOLEAN, out_is_cut, "out-truncated")                         \
    X(BOOLEAN, err_is_cut, "err-truncated")
FOREIGN_STRUCT(ExecStatus, exec_status, EXEC_STATUS)
/* clang-format on */

json_t *kvm_run_agent_command(KvmDomain *domain, const char *command, json_t *arguments,
                              GError **error)
{
    g_autoptr(json_t) query =
        json_pack("{s:s, s:o}", "execute", command, "arguments", arguments);
    g_autofree char *text = json_dumps(query, JSON_COMPACT);
    g_autofree char *answer = virDomainQemuAgentCommand(domain, text, AGENT_TIMEOUT, 0);
    if (!answer)
        return kvm_domain_fail_null(error, domain, "the guest agent of ",
                                    "failed to run the request");

    g_autoptr(json_t) parsed = json_loads(answer, 0, NULL);
    json_t *result = json_object_get(parsed, "return");
    if (!result)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "the guest agent of vm %s sent an invalid reply",
                              virDomainGetName(domain));
    return json_incref(result);
}

json_t *kvm_guest_agent_call(const GuestSettings *settings, const char *native,
                             const char *command, const json_t *arguments, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return NULL;

    return kvm_run_agent_command(domain, command, json_deep_copy(arguments), error);
}

/* libvirt's own calls to the agent take their timeout from a setting of the domain, which a
 * backup may be using. guest-sync also works while the file systems are frozen, and unlike
 * guest-ping it adds no line to the guest's system log. */
gboolean kvm_ping_guest_agent(const GuestSettings *settings, const char *native,
                              gboolean *answers, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    const gint64 began = g_get_monotonic_time();
    g_autofree char *answer = virDomainQemuAgentCommand(domain, PING_COMMAND, PING_TIMEOUT, 0);

    /* The code of a timeout depends on libvirt's version, and on what the ping waited for. */
    const gboolean has_waited =
        g_get_monotonic_time() - began >= (PING_TIMEOUT - 1) * G_TIME_SPAN_SECOND;
    if (!answer && !has_waited && virGetLastErrorCode() != VIR_ERR_AGENT_UNRESPONSIVE)
        return kvm_domain_fail(error, domain, "the guest agent of ", "cannot be asked");

    *answers = answer != NULL;
    return TRUE;
}

/* Kills the process $0 and, on Linux, its descendants: the guest agent gives a program no
 * process group of its own. Each is stopped first, so that it starts no others meanwhile. */
static const char kill_script[] =
    "end() {\n"
    "    kill -STOP $1\n"
    "    for child in $(grep -ls \"^PPid:.$1\\$\" /proc/[0-9]*/status); do\n"
    "        child=${child#/proc/}\n"
    "        end ${child%/status}\n"
    "    done\n"
    "    kill -KILL $1\n"
    "}\n"
    "end $0";

/* The agent has no command for this, so it tries the ways of Unix and of Windows. Returns the
 * result of guest-exec, or NULL. */
static json_t *start_killer(KvmDomain *domain, gint64 pid)
{
    g_autofree char *number = g_strdup_printf("%" G_GINT64_FORMAT, pid);
    json_t *started = kvm_run_agent_command(
        domain, "guest-exec",
        json_pack("{s:s,s:[s,s,s]}", "path", "/bin/sh", "arg", "-c", kill_script, number),
        NULL);
    if (started)
        return started;

    return kvm_run_agent_command(
        domain, "guest-exec",
        json_pack("{s:s,s:[s,s,s,s]}", "path", "taskkill", "arg", "/F", "/T", "/PID", number),
        NULL);
}

static json_t *fetch_status(KvmDomain *domain, gint64 pid, GError **error)
{
    return kvm_run_agent_command(domain, "guest-exec-status",
                                 json_pack("{s:I}", "pid", (json_int_t)pid), error);
}

/* The agent keeps a program's status and output until they are fetched, and would give them
 * for the next program with that process ID. */
static void reap_program(KvmDomain *domain, gint64 pid, Waiter *waiter)
{
    do {
        g_autoptr(json_t) status = fetch_status(domain, pid, NULL);
        if (!status || exec_status(status).exited)
            return;
    } while (wait_before_retry(waiter));
}

static void kill_program(KvmDomain *domain, gint64 pid)
{
    if (pid <= 1)
        return;

    g_autoptr(json_t) killer = start_killer(domain, pid);
    if (!killer)
        return;

    Waiter waiter =
        waiter_with_retry_timeout(NULL, KILL_TIMEOUT, POLL_MAX * G_TIME_SPAN_MILLISECOND);
    reap_program(domain, wire_get_integer(killer, "pid", 0), &waiter);
    reap_program(domain, pid, &waiter);
}

static gboolean write_output(const GuestStreamRequest *request, int descriptor,
                             const char *base64)
{
    if (!base64)
        return TRUE;

    gsize length;
    g_autofree guchar *bytes = g_base64_decode(base64, &length);
    char header[FRAME_HEADER_SIZE];
    frame_write_header(header, descriptor, (guint32)length);
    if (request->is_framed && !io_write_all(request->data, header, sizeof header))
        return FALSE;

    return io_write_all(request->data, bytes, length);
}

static gboolean report_exit(const GuestStreamRequest *request, const ExecStatus *program,
                            const char *name, int *exit_status, GError **error)
{
    /* A client that has stopped reading wants no more. */
    if (write_output(request, STDOUT_FILENO, program->out))
        (void)write_output(request, STDERR_FILENO, program->err);

    if (program->out_is_cut || program->err_is_cut)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "the guest agent of vm %s has kept only a part of the output of %s: "
                         "copy large files over the network",
                         name, request->command[0]);

    /* Shell convention: 128 plus the signal number. */
    *exit_status = (int)(program->signal ? 128 + program->signal : program->exitcode);
    return TRUE;
}

gboolean kvm_exec_via_guest_agent(KvmDomain *domain, const GuestStreamRequest *request,
                                  int *exit_status, GError **error)
{
    const char *name = virDomainGetName(domain);
    const gint64 timeout = request->timeout;
    gint64 deadline = g_get_monotonic_time() + timeout * G_USEC_PER_SEC;

    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, error);
    if (!xml)
        return FALSE;
    if (!kvm_xml_summary(xml).agent)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "no guest agent is connected in vm %s; install and start "
                         "qemu-guest-agent in it",
                         name);

    json_t *arguments =
        json_pack("{s:o, s:o, s:b}", "path", wire_json_string_new(request->command[0]), "arg",
                  wire_array_from_strv((char *const *)(gintptr)(request->command + 1)),
                  "capture-output", 1);
    g_autoptr(json_t) started = kvm_run_agent_command(domain, "guest-exec", arguments, error);
    if (!started)
        return FALSE;

    const gint64 pid = wire_get_integer(started, "pid", 0);
    for (int interval = POLL_FIRST;; interval = MIN(interval * 2, POLL_MAX)) {
        g_autoptr(json_t) status = fetch_status(domain, pid, error);
        const ExecStatus program = exec_status(status);
        if (!status)
            return FALSE;

        if (program.exited)
            return report_exit(request, &program, name, exit_status, error);

        const gboolean is_late = timeout > 0 && g_get_monotonic_time() >= deadline;
        if (is_late && request->kills_late) {
            kill_program(domain, pid);
            return wire_fail(error, WIRE_ERROR_TIMEOUT,
                             "%s did not finish within %d s in vm %s", request->command[0],
                             (int)timeout, name);
        }
        if (is_late)
            return wire_fail(
                error, WIRE_ERROR_TIMEOUT,
                "%s did not finish within %d s; it is still running in vm %s as process %d",
                request->command[0], (int)timeout, name, (int)pid);
        /* Sleep, unless the client hangs up. */
        if (poll(&(struct pollfd){.fd = request->data}, 1, interval) > 0)
            return wire_fail(
                error, WIRE_ERROR_CANCELLED,
                "the client stopped waiting for %s; it is still running in vm %s as process %d",
                request->command[0], name, (int)pid);
    }
}

gboolean kvm_exec_quietly(KvmDomain *domain, const char *const *command, int seconds,
                          GError **error)
{
    g_auto(Descriptor) nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (nowhere < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot open /dev/null");

    const GuestStreamRequest request = {
        .command = command, .timeout = seconds, .data = nowhere, .kills_late = TRUE};
    int status = 0;
    if (!kvm_exec_via_guest_agent(domain, &request, &status, error))
        return FALSE;

    if (status != 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s exited with status %d in vm %s",
                         command[0], status, virDomainGetName(domain));
    return TRUE;
}
