/* wire/quote - lines that a guest has printed, beside a message about that guest. Pure.
 *
 * Output may hold any secret, and messages are copied into logs, notes and notifications. So a
 * quote is never part of a message: it is a member of an alarm, finding, event, history entry
 * or task, or is attached to an error (base/error_quote.h). agent/session/quotes.h decides
 * which clients get it. */
#pragma once

#include "backend/base/error_quote.h"
#include "backend/wire/struct.h"

#define QUOTE_MEMBER "output"

/* printed: when the log was last written, in seconds since 1970. */
#define QUOTE_FIELDS(X) X(STRING, lines) X(NUMBER, printed)
WIRE_STRUCT(Quote, quote_of, QUOTE_FIELDS)

/* Returns NULL if lines is NULL or empty. */
json_t *quote_new(const char *lines, double printed);
/* Returns the quote in the holder's QUOTE_MEMBER, borrowed, or NULL. holder may be NULL. */
json_t *quote_get(const json_t *holder);
/* Copies the quote into the holder's QUOTE_MEMBER. NULL becomes null. */
void quote_set(json_t *holder, const json_t *quote);
/* Returns the message followed by the quote's lines (g_free), for someone who may read them. */
char *quote_join(const char *message, const char *lines);
/* Removes all output from a reply that a client has received: the members, what quote_join()
 * has appended, and what is pasted. */
void quote_remove_from_reply(json_t *reply);

/* ---- output within a message, as releases up to 0.4.0 stored it or a client copies it ---- */

gboolean quote_is_pasted_in(const char *text);
/* Returns the text without such output (g_free). */
char *quote_remove_pasted(const char *text);
/* Overwrites such output, so that offsets into the bytes stay valid. */
void quote_mask_pasted(char *bytes, gsize length);
/* No such output, with the words that introduce it, is longer. */
enum { QUOTE_PASTED_BYTES_MAX = 4096 };
