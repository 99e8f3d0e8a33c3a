#include "agent/rpc/bridge.h"

#include "backend/base/error.h"
#include "backend/base/pump.h"
#include "backend/client/call.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static gboolean relay_stdio(int agent, const char *stream, GError **error)
{
    if (stream) {
        json_t *request = json_pack("{s:o}", "stream", wire_json_string_new(stream));
        if (!agent_send_hello(agent, wire_hello_params_new("gantryd bridge", request), error))
            return FALSE;
    }

    return pump_copy_both_ways((PumpEnd){STDIN_FILENO, STDOUT_FILENO}, (PumpEnd){agent, agent},
                               error);
}

int bridge_stdio_to_agent_main(const char *socket_path, const char *stream)
{
    g_autoptr(GError) error = NULL;
    signal(SIGPIPE, SIG_IGN);

    int agent = agent_connect(socket_path, 0, &error);
    if (agent < 0) {
        fprintf(stderr, "gantryd bridge: %s\n", error->message);
        WireErrorCode code = wire_error_code(error);
        return code == WIRE_ERROR_UNREACHABLE ? BRIDGE_NO_AGENT : wire_error_exit_status(code);
    }

    if (!relay_stdio(agent, stream, &error)) {
        fprintf(stderr, "gantryd bridge: %s\n", error->message);
        return 1;
    }
    return 0;
}
