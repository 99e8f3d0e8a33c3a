/* https/console - a guest's console behind a WebSocket: joins the client to the agent's stream.
 *
 * Neither side is read faster than the other takes it, so a console holds a few times
 * API_CONSOLE_BUFFER at most. Every API_CONSOLE_LOOK_SECONDS the client gets a ping, and its
 * credentials are shown to the agent anew: the console ends when its account is locked, its
 * token removed or its role taken away. A login ticket is renewed by that, so it does not end
 * the console after two hours.
 *
 * In the event loop's thread; the agent is asked by the queue's workers.
 */
#pragma once

#include "agent/proxmox/https/queue.h"

#define API_CONSOLES_MAX         256
#define API_CONSOLE_BUFFER       (256u << 10) /* bytes */
#define API_CONSOLE_LOOK_SECONDS 5

/* An ApiQueueUpgrade. */
void api_console_start(ApiQueue *queue, ApiConnection *connection, ApiRequest *request,
                       ApiStream *stream);
