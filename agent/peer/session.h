/* peer/session - calls to the agent of another node, from a task or a worker. Blocks. Errors
 * are those of backend/peer/stream.h, and what the other node answers, with its name before it.
 */
#pragma once

#include "backend/peer/book.h"

/* All borrowed. */
typedef struct {
    const PeerBook *book;
    const char *own, *node; /* this node, and the other one */
    guint port;
    const char *person; /* for whom it is asked */
} PeerTarget;

/* One call, in a session of its own. Steals params. */
json_t *peer_call(PeerTarget to, const char *method, json_t *params, GError **error);

/* A session with the other agent, for many calls: it is opened by the first one, and again by
 * the next after it broke. */
typedef struct {
    PeerTarget to;
    PeerStream *stream; /* NULL: none */
    gint64 calls;
    json_t *greeting; /* what the agent answered to hello; NULL without a stream */
} PeerSession;

/* Whether the other agent is of the preview, before 0.1.0, whose migrations differ. It opens
 * the session. */
gboolean peer_session_is_preview(PeerSession *session, gboolean *preview, GError **error);

void peer_session_clear(PeerSession *session);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(PeerSession, peer_session_clear)
/* Steals params. *refused (may be NULL): the agent answered, and that it will not; else
 * nobody knows what it did. */
json_t *peer_session_call(PeerSession *session, const char *method, json_t *params,
                          gboolean *refused, GError **error);
