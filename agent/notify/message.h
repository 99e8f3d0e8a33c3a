/* notify/message - a notification in the form that its receiver takes. Pure.
 *
 * Text stays text: no receiver reads a mention, markup or a header out of it. Nothing is cut
 * but the subject: text that is too long for one message becomes several.
 */
#pragma once

#include <glib.h>

typedef struct {
    const char *node;
    const char *subject; /* as notify_subject() makes it */
    const char *text;    /* valid UTF-8 */
    gboolean urgent;
} NotifyMessage;

/* A POST. */
typedef struct {
    GPtrArray *headers; /* of "Name: value" */
    char *body;
} NotifyPost;

typedef struct NotifyFormat NotifyFormat;

/* http:// or https://, and printable ASCII without spaces. */
gboolean notify_is_url(const char *address);
/* The format of that name; for NULL, or an unknown name, the one that the address suggests. An
 * address that is no URL always has the format "mail". */
const NotifyFormat *notify_format_find(const char *name, const char *address);
const char *notify_format_name(const NotifyFormat *format);

/* "[gantry NODE] TEXT" on one short line, to be g_freed. */
char *notify_subject(const char *node, const char *text);
/* How many bytes from the beginning of the message's text fit into one message: whole lines if
 * possible, whole characters always, and at least one. */
gsize notify_message_fit(const NotifyFormat *format, const NotifyMessage *message);
/* Of NotifyPost, at least one. Not for the format "mail". */
GPtrArray *notify_message_posts(const NotifyFormat *format, const NotifyMessage *message);
/* What sendmail(8) reads, to be g_freed. */
char *notify_message_mail(const char *to, const NotifyMessage *message);
