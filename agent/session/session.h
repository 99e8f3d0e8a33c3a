/* session/session - one connection to the agent's socket, and the requests on it.
 *
 * A session begins with hello; until then nothing else is served, lines are short, and one
 * that has not succeeded with it SESSION_HELLO_DEADLINE after it was opened is closed, however
 * often it tried. After hello it has an identity and a role. Requests (rpc/request.h) are
 * checked against the method table and authorised here, then handed to the method's handler. A
 * session that ends leaves its requests unanswered: their answers are dropped.
 *
 * Limits: SESSION_REQUESTS_MAX requests under way in a session; sessions in all
 * and per user by the configuration. Over a limit the answer is a "limit" error.
 * Nobody can keep others out by holding places: root's sessions are counted apart, and when
 * all places are taken a newcomer gets that of somebody who has more sessions without a
 * successful hello than the newcomer.
 */
#pragma once

#include "agent/core/inventory.h"
#include "agent/rpc/request.h"

#include <jansson.h>

#define SESSION_HELLO_DEADLINE 10   /* seconds */
#define SESSION_HELLO_MAX      4096 /* bytes of a line before it */
#define SESSION_REQUESTS_MAX   256

typedef struct Session Session;

typedef struct SessionTable SessionTable;

SessionTable *session_table_new(Agent *agent);
void session_table_free(SessionTable *table);
/* Takes the connected descriptor. */
void session_table_accept(SessionTable *table, int descriptor);

/* The role of its identity, by gantryd.yaml and the store (rpc/roles.h), as it is now; and as
 * it would be without that document of the store. */
WireRole session_role_without(const Session *session, const char *path);

/* The session that a request came from; NULL: it has ended, or the agent itself asks. */
Session *session_of(const Request *request);

/* For watch.open and watch.close. Reserving and beginning are apart so that the
 * answer with the watch's number goes out before the watch's first piece. */
int session_reserve_watch(Session *session, GError **error); /* 0: too many */
void session_watch(Session *session, int number, unsigned kinds);
gboolean session_unwatch(Session *session, int number);
