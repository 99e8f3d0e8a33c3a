/* session/quotes - who sees the output that is quoted of a guest (backend/wire/quote.h).
 *
 * Those who could read the same lines with guest.logs get them as a string in `output`, and
 * also at the end of `text` or `error`, where clients show them. All others get null. Every
 * reply and watch notification passes through here, whatever its method. */
#pragma once

#include "agent/session/session_private.h"

/* Takes ownership of a reply line, and returns the line to send. */
char *quotes_filter_reply(const Request *request, char *line);
/* Returns a new watch.delta line to send instead (free), or NULL if this one will do. */
char *quotes_filter_watch_event(Session *session, const char *line);
