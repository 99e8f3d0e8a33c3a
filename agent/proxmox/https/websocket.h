/* https/websocket - the server's side of a WebSocket (RFC 6455), between buffers. Pure.
 *
 * The frames are wslay's. Consoles are streams of bytes, so the bounds of messages mean
 * nothing: what a frame holds is handed on while it comes, and no message is ever kept whole.
 */
#pragma once

#include "agent/proxmox/https/head.h"

#include <event2/buffer.h>

typedef enum { API_CLOSE_NORMAL = 1000, API_CLOSE_REFUSED = 1008 } ApiCloseCode;

typedef struct ApiWebsocket ApiWebsocket;

/* The head of the answer that makes the connection a WebSocket, with its empty line. NULL: the
 * request asks for none, or for one that is not spoken here. Caller frees. */
char *api_websocket_accept(const ApiHead *head);

/* output takes all frames for the client; borrowed. */
ApiWebsocket *api_websocket_new(struct evbuffer *output);
void api_websocket_free(ApiWebsocket *socket);

/* Empties input, adds what its frames hold to content, and answers pings. FALSE: the client has
 * closed, or has broken the protocol; output has the last frame then. */
gboolean api_websocket_read(ApiWebsocket *socket, struct evbuffer *input,
                            struct evbuffer *content);
/* Empties content into a binary frame. These three do nothing once it is closed. */
void api_websocket_write(ApiWebsocket *socket, struct evbuffer *content);
void api_websocket_ping(ApiWebsocket *socket);
/* reason: any bytes; it is cut to what a frame holds. */
void api_websocket_close(ApiWebsocket *socket, ApiCloseCode code, const char *reason);
