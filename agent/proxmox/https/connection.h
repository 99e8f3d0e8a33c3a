/* https/connection - one client's connection: its requests, one after the other, and the
 * answers.
 *
 * Everything that is refused here, before anybody is known, is refused in the form that clients
 * read. A refused request ends the connection: what still comes of it is thrown away for a
 * while, so that the client gets to read why. In the event loop's thread, but for
 * api_connection_is_open().
 */
#pragma once

#include "agent/proxmox/https/answer.h"
#include "agent/proxmox/https/head.h"

#include <event2/bufferevent.h>

typedef struct ApiConnection ApiConnection;

/* A request that is read whole, to be answered by api_connection_answer() once, also when the
 * client has gone. head is borrowed until then; body has a zero behind it. */
typedef void (*ApiConnectionRequest)(ApiConnection *connection, const ApiHead *head,
                                     const char *body, gsize length, gpointer user);

/* Takes the channel; frees itself when the client has gone. address: the client's. */
void api_connection_start(struct bufferevent *channel, const char *address,
                          ApiConnectionRequest request, gpointer user);
/* The next request may come from within this call. */
void api_connection_answer(ApiConnection *connection, const ApiReply *reply);
/* Two other ways to answer. The second frees the connection and returns its channel, whose
 * callbacks the caller must replace at once; NULL: the client has gone. */
void api_connection_refuse(ApiConnection *connection, guint status, const char *why);
struct bufferevent *api_connection_release(ApiConnection *connection);
/* An upload is handed over with an empty body, as soon as its head is there. This descriptor
 * has the body then, until the answer is given; else it is -1. */
int api_connection_upload(const ApiConnection *connection);
const char *api_connection_address(const ApiConnection *connection);
/* Whether somebody still waits for the answer. From any thread, until it is given. */
gboolean api_connection_is_open(const ApiConnection *connection);
