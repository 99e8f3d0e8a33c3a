#include "agent/rpc/bridge.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/pump.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { ANSWER_MAX = 64 * 1024 };

static int connect_agent(const char *path, GError **error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path)
        return wire_fail_negative(error, WIRE_ERROR_CONFIG, "the socket's path is too long: %s",
                                  path);
    memcpy(address.sun_path, path, strlen(path) + 1);
    int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (descriptor >= 0 &&
        connect(descriptor, (struct sockaddr *)&address, sizeof address) == 0)
        return descriptor;
    int reason = errno;
    if (descriptor >= 0)
        close(descriptor);
    if (reason == EACCES)
        wire_error_set(error, WIRE_ERROR_NOT_ALLOWED,
                       "you may not open %s: ask an administrator to add you to its group",
                       path);
    else
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "gantryd is not running here (%s: %s): systemctl start gantryd", path,
                       g_strerror(reason));
    return -1;
}

static gboolean claim_stream(int descriptor, const char *stream, GError **error)
{
    json_t *params =
        json_pack("{s:i,s:i,s:s,s:s}", "major", WIRE_PROTOCOL_MAJOR, "minor",
                  WIRE_PROTOCOL_MINOR, "client", "gantryd bridge", "stream", stream);
    if (!params)
        return wire_fail(error, WIRE_ERROR_PARAMS, "the stream's name is not UTF-8");
    if (!io_send_line(descriptor, wire_message_request(1, "hello", params)))
        return wire_fail(error, WIRE_ERROR_FAILED, "writing to the agent: %s",
                         g_strerror(errno));
    g_autofree char *line = io_read_line(descriptor, ANSWER_MAX);
    if (!line)
        return wire_fail(error, WIRE_ERROR_FAILED, "the agent hung up without an answer");
    g_autoptr(WireMessage) answer = wire_message_parse(line, strlen(line), error);
    if (answer && answer->kind == WIRE_FAILURE)
        return wire_pass(error, &answer->error);
    return answer != NULL;
}

int bridge_main(const char *socket_path, const char *stream)
{
    g_autoptr(GError) error = NULL;
    signal(SIGPIPE, SIG_IGN);
    int agent = connect_agent(socket_path, &error);
    if (agent < 0) {
        fprintf(stderr, "gantryd bridge: %s\n", error->message);
        WireErrorCode code = wire_error_code(error);
        return code == WIRE_ERROR_UNAVAILABLE ? BRIDGE_NO_AGENT : wire_error_exit_status(code);
    }
    if ((stream && !claim_stream(agent, stream, &error)) ||
        !pump_run((PumpEnd){STDIN_FILENO, STDOUT_FILENO}, (PumpEnd){agent, agent}, &error)) {
        fprintf(stderr, "gantryd bridge: %s\n", error->message);
        return 1;
    }
    return 0;
}
