/* https/console - connects a WebSocket client to the agent's stream for a guest console.
 *
 * Both directions have backpressure, so a console buffers at most a few times
 * API_CONSOLE_BUFFER. Every API_CONSOLE_LOOK_SECONDS the client is pinged and its credentials
 * are revalidated with the agent: the console closes if the account is locked, the token
 * removed or the role revoked. This also renews a login ticket, so the console does not close
 * after two hours.
 *
 * Runs in the event loop's thread; the queue's workers call the agent. */
#pragma once

#include "agent/proxmox/https/queue.h"

#define API_CONSOLES_MAX         256
#define API_CONSOLE_BUFFER       (256u << 10) /* bytes */
#define API_CONSOLE_LOOK_SECONDS 5

/* An ApiQueueUpgrade. */
void api_console_start(ApiQueue *queue, ApiConnection *connection, ApiRequest *request,
                       ApiStream *stream);
