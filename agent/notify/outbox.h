/* notify/outbox - what is to be told of which thing, and when. Pure: the clock comes in.
 *
 * A thing is an alarm, which begins and ends, or a failure, which is over at once. Nothing is
 * said twice of a thing within `pause` seconds; then what holds by then is said, if that is
 * another state than the one that was said last.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

typedef struct Outbox Outbox;

/* OUTBOX_INFO was asked for, so it goes to every recipient. */
typedef enum { OUTBOX_INFO, OUTBOX_WARNING, OUTBOX_ERROR } OutboxLevel;

typedef struct {
    gboolean info; /* neither an error nor a warning */
    gboolean grave, over;
    char *key, *text;
} OutboxLine;

/* told: what outbox_told() gave before the agent was started anew, or NULL. Those of its things
 * that do not hold again by `settled` (seconds) are over. */
Outbox *outbox_new(guint pause, const json_t *told, gint64 settled);
void outbox_free(Outbox *outbox);

/* The alarm holds; an old one may have another text. */
void outbox_raise(Outbox *outbox, const char *key, gboolean grave, const char *text);
void outbox_clear(Outbox *outbox, const char *key);
/* Something failed, which has no end. */
void outbox_fail(Outbox *outbox, const char *key, const char *text);
/* An event of which each one counts: it is said whatever the pause. key: the alarm that is
 * raised for it, which then counts as said; or NULL. */
void outbox_report(Outbox *outbox, OutboxLevel level, const char *key, const char *text,
                   gint64 now);

/* What is to be said now, of OutboxLine, which counts as said from then on: reports in their
 * order, then the rest, the gravest first.
 */
GPtrArray *outbox_take(Outbox *outbox, gint64 now);
/* The things that people know to hold: a new object. */
json_t *outbox_told(const Outbox *outbox);
