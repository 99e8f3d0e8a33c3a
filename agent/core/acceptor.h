/* core/acceptor - accepts connections on a listening socket, in the main loop.
 *
 * Each connection is passed to a callback as a non-blocking, close-on-exec descriptor. When the
 * process or the system is short of descriptors, connections stay in the backlog and accepting
 * is retried every ACCEPTOR_PAUSE; the start of this condition is logged. */
#pragma once

#include <glib.h>

#define ACCEPTOR_PAUSE 1 /* seconds */

typedef struct Acceptor Acceptor;

/* Takes ownership of the connection's descriptor. Must not free the Acceptor. */
typedef void (*AcceptorCallback)(int connection, gpointer user);

/* Takes ownership of the listening, non-blocking descriptor. name is used in log messages. */
Acceptor *socket_acceptor_new(int descriptor, const char *name, AcceptorCallback opened,
                              gpointer user);
void socket_acceptor_free(Acceptor *acceptor);
