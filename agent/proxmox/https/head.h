/* https/head - the head of a request in HTTP/1.1: its first line and its fields. Pure.
 *
 * It is read before anybody is known, and strictly: what two readers could understand in two
 * ways is refused. Like the original it takes no chunked bodies.
 */
#pragma once

#include <glib.h>

#define API_HEAD_MAX (32u << 10) /* bytes */

typedef struct {
    char *verb, *target; /* "GET", "/api2/json/nodes?type=x" */
    GHashTable *fields;  /* by name in lower case */
    guint64 length;      /* of the body */
    gboolean keep;       /* the connection, behind the answer */
    gboolean waits;      /* with the body, until it is asked for: 100 Continue */
} ApiHead;

/* text: up to the empty line, without it. 0, or the status of a refusal, and then *why is a
 * sentence (static) and the verb may be there all the same. */
guint api_head_read(const char *text, gsize length, ApiHead *head, const char **why);
/* name: in lower case. Borrowed, or NULL. */
const char *api_head_field(const ApiHead *head, const char *name);
void api_head_clear(ApiHead *head);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ApiHead, api_head_clear)
