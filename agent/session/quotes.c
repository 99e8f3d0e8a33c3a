#include "agent/session/quotes.h"

#include "agent/core/inventory.h"
#include "agent/session/scope.h"
#include "backend/wire/quote.h"

#include <string.h>

typedef struct {
    const Agent *agent;
    const Caller *caller; /* NULL: it may read nothing */
} Reader;

/* The guest that a part of a reply is about, or NULL, and the time of that record. */
typedef struct {
    const char *guest;
    double time;
} Subject;

#define RECORD(X) X(STRING, object) X(NUMBER, time) X(NUMBER, created) X(TEXT, kind) X(TEXT, id)
WIRE_STRUCT(Record, record_of, RECORD)

static gboolean may_read(const Reader *reader, Subject subject)
{
    const WireRole needed = wire_method_find("guest.logs")->role;
    if (!reader->caller)
        return FALSE;
    if (wire_role_permits(reader->caller->role, needed))
        return TRUE;

    return acl_role_on_record(reader->agent, reader->caller, subject.guest, subject.time) >=
           needed;
}

static void show_or_hide_quote(const Reader *reader, json_t *holder, Subject subject)
{
    g_autoptr(json_t) member = json_incref(quote_get(holder));
    if (!member)
        return;

    const Quote quote = quote_of(member);
    subject.time = MIN(subject.time, quote.printed);
    if (!may_read(reader, subject)) {
        quote_set(holder, NULL);
        return;
    }

    wire_set_string(holder, QUOTE_MEMBER, quote.lines);
    SPLIT_EACH (name, "text error", " ") {
        const char *message = wire_get_string(holder, name, NULL);
        if (!message)
            continue;

        g_autofree char *joined = quote_join(message, quote.lines);
        wire_set_string(holder, name, joined);
    }
}

static void filter_text(const Reader *reader, json_t *text, Subject subject)
{
    if (!quote_is_pasted_in(json_string_value(text)) || may_read(reader, subject))
        return;

    g_autofree char *bare = quote_remove_pasted(json_string_value(text));
    (void)json_string_set(text, bare);
}

/* NOLINTNEXTLINE(misc-no-recursion): the parser limits the depth */
static void filter_value(const Reader *reader, json_t *value, Subject subject)
{
    if (json_is_string(value))
        filter_text(reader, value, subject);
    JSON_EACH (item, value)
        filter_value(reader, item, subject);
    if (!json_is_object(value))
        return;

    const Record record = record_of(value);
    g_autofree char *guest = g_strdup(WIRE_OR(record, object, subject.guest));
    subject.guest = guest;
    subject.time = WIRE_OR(record, created, WIRE_OR(record, time, subject.time));

    JSON_MEMBERS (name, member, value)
        filter_value(reader, member, subject);
    show_or_hide_quote(reader, value, subject);
}

/* Spares nearly all lines from being parsed again. */
static gboolean may_have_quote(const char *line)
{
    return strstr(line, "\"" QUOTE_MEMBER "\":{") || quote_is_pasted_in(line);
}

/* Tasks and other agents pass quotes on as they are. */
static gboolean keeps_quotes_apart(const Request *request)
{
    return session_of_requesting_client(request)->task_caller || request->peer;
}

char *quotes_filter_reply(const Request *request, char *line)
{
    if (!may_have_quote(line) || keeps_quotes_apart(request))
        return line;

    g_autoptr(json_t) reply = json_loads(line, JSON_ALLOW_NUL, NULL);
    free(line);
    if (!reply)
        return wire_message_format_response(request->id, NULL);

    const Reader reader = {request->agent, request->peer ? NULL : request->caller};
    filter_value(&reader, reply, (Subject){request->object, G_MAXDOUBLE});
    return json_dumps(reply, WIRE_DUMP);
}

/* A change has only the members that differ, but a message and its quote belong together. */
static void complete_change(const Agent *agent, json_t *change)
{
    const Record record = record_of(change);
    ObjectKind kind;
    if (!object_kind_from_name(record.kind, &kind))
        return;
    if (kind != OBJECT_ALARM && kind != OBJECT_TASK)
        return;

    const json_t *object = inventory_find(agent->inventory, kind, record.id);
    if (json_object_get(object, QUOTE_MEMBER) || json_object_get(change, QUOTE_MEMBER))
        (void)json_object_update_missing_new(change, json_deep_copy(object));
}

static gboolean may_change_quoted_message(const Session *session, const char *line)
{
    if (!session->watches_quotes)
        return FALSE;
    return strstr(line, "\"kind\":\"alarm\"") || strstr(line, "\"kind\":\"task\"");
}

char *quotes_filter_watch_event(Session *session, const char *line)
{
    if (!may_have_quote(line) && !may_change_quoted_message(session, line))
        return NULL;
    session->watches_quotes = TRUE;

    /* A watch outlasts a change of its user's role. */
    const Agent *agent = session->table->agent;
    session->identity->role = session_current_role(agent, session->identity, NULL);
    g_autoptr(Caller) caller = session_get_caller_with_rights(session);

    g_autoptr(json_t) message = json_loads(line, JSON_ALLOW_NUL, NULL);
    json_t *delta = json_object_get(message, "params");
    JSON_EACH (change, json_object_get(delta, "objects")) {
        complete_change(agent, change);
        filter_value(&(Reader){agent, caller}, change, (Subject){NULL, G_MAXDOUBLE});
    }
    return wire_message_format_notification("watch.delta", json_incref(delta));
}
