/* notify/tasks - the tasks notify.send and notify.test: a message to one target, or a trial to
 * all of them. Mail goes by the node's own sendmail(1), the rest by curl(1). */
#include "agent/cluster/document.h"
#include "agent/notify/notifier.h"
#include "agent/task/kind.h"
#include "agent/task/start.h"
#include "backend/proc/program.h"
#include "backend/wire/error.h"
#include "backend/wire/method.h"

#include <string.h>

enum { SECONDS = 60, SUBJECT_MAX = 160 };

/* ---- who: found in the store, where the process does not look ---- */

static gboolean add_target(const StoreDocument *document, gpointer user)
{
    g_autoptr(json_t) content = document_parse(document->content);
    json_array_append_new(user, wire_string(wire_get_string(content, "to", "")));
    return TRUE;
}

static gboolean check_send(TaskStart *start, GError **error)
{
    const char *name = wire_get_string(start->params, "name", NULL);
    g_autofree char *path = g_strjoin("/", NOTIFY_FOLDER, name, NULL);
    json_t *to = json_array();
    json_object_set_new(start->params, "to", to);
    store_each(start->agent->store, path, add_target, to);
    if (!json_array_size(to)) {
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "name",
                             name ? "nobody called %s is notified"
                                  : "nobody is notified: add somebody with gantry notify add%s",
                             name ? name : "");
        return FALSE;
    }
    g_free(start->object);
    start->object = g_strdup(""); /* messages do not wait for each other */
    g_free(start->name);
    start->name = g_strdup(name ? name : "all");
    return TRUE;
}

static void on_ended(Agent *agent, const TaskInfo *info)
{
    notifier_note_sent(agent->notifier, info);
}

/* ---- sending ---- */

typedef struct {
    const char *node, *text;
    char *subject; /* one line */
} Message;

/* Anything but ASCII is encoded as RFC 2047 wants it. */
static char *encode_subject(const char *subject)
{
    if (g_str_is_ascii(subject))
        return g_strdup(subject);
    g_autofree char *coded = g_base64_encode((const guchar *)subject, strlen(subject));
    return g_strdup_printf("=?UTF-8?B?%s?=", coded);
}

static gboolean send_mail(const char *to, const Message *message, GError **error)
{
    const char *const words[] = {"sendmail", "-i", "--", to, NULL};
    g_autofree char *subject = encode_subject(message->subject);
    g_autofree char *mail = g_strdup_printf("To: %s\n"
                                            "Subject: %s\n"
                                            "Auto-Submitted: auto-generated\n"
                                            "MIME-Version: 1.0\n"
                                            "Content-Type: text/plain; charset=UTF-8\n"
                                            "Content-Transfer-Encoding: 8bit\n"
                                            "\n"
                                            "%s",
                                            to, subject, message->text);
    return program_feed(words, mail, SECONDS, NULL, error);
}

static void append_quoted(GString *config, const char *key, const char *value)
{
    g_autoptr(GString) quoted = g_string_new(value);
    g_string_replace(quoted, "\\", "\\\\", 0);
    g_string_replace(quoted, "\"", "\\\"", 0);
    g_string_append_printf(config, "%s = \"%s\"\n", key, quoted->str);
}

/* The address may hold a secret, so it does not stand among the program's words. "text" is what
 * Slack and Mattermost show, "content" what Discord does. */
static gboolean send_web(const char *to, const Message *message, GError **error)
{
    const char *const words[] = {"curl", "--config", "-", NULL};
    g_autofree char *all = g_strdup_printf("%s\n%s", message->subject, message->text);
    g_autoptr(json_t) object = json_pack(
        "{s:o,s:o,s:o,s:o}", "node", wire_string(message->node), "subject",
        wire_string(message->subject), "text", wire_string(all), "content", wire_string(all));
    char *body = json_dumps(object, JSON_COMPACT);
    g_autoptr(GString) config =
        g_string_new("globoff\nsilent\nshow-error\nfail\nmax-time = 30\n"
                     "proto = \"=http,https\"\noutput = \"/dev/null\"\n");
    append_quoted(config, "url", to);
    append_quoted(config, "header", "Content-Type: application/json");
    append_quoted(config, "data-raw", body);
    free(body);
    return program_feed(words, config->str, SECONDS, NULL, error);
}

static gboolean send_all(const TaskRequest *request, const Message *message, GError **error)
{
    g_autoptr(GString) problems = g_string_new(NULL);
    size_t index;
    const json_t *to;
    json_array_foreach(json_object_get(request->params, "to"), index, to)
    {
        g_autoptr(GError) failure = NULL;
        const char *address = json_string_value(to);
        if (strstr(address, "://") ? send_web(address, message, &failure)
                                   : send_mail(address, message, &failure))
            continue;
        g_string_append_printf(problems, "%s%s", problems->len ? "; " : "", failure->message);
        /* A program may quote the address, and all who see the task read its error. */
        g_string_replace(problems, address, WIRE_REDACTED, 0);
    }
    if (problems->len)
        wire_error_set(error, WIRE_ERROR_FAILED, "%s", problems->str);
    return !problems->len;
}

static gboolean run_send(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    const char *node = wire_get_string(request->settings, "node", "");
    g_autofree char *subject =
        g_strdup_printf("[gantry %s] %.*s", node, SUBJECT_MAX,
                        wire_get_string(request->params, "subject", "what needs attention"));
    g_autofree char *line = g_utf8_make_valid(g_strdelimit(subject, "\r\n", ' '), -1);
    const Message message = {node, wire_get_string(request->params, "text", ""), line};
    return send_all(request, &message, error);
}

static gboolean run_test(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    const char *node = wire_get_string(request->settings, "node", "");
    g_autofree char *subject = g_strdup_printf("[gantry %s] this is a test", node);
    const Message message = {
        node, "This is a test. What needs attention on this node would be told like this.\n",
        subject};
    return send_all(request, &message, error);
}

const TaskKind notify_task_kinds[] = {
    {.method = "notify.send",
     .lane = TASK_LANE_PATIENT,
     .check = check_send,
     .run = run_send,
     .ended = on_ended},
    {.method = "notify.test", .lane = TASK_LANE_PATIENT, .check = check_send, .run = run_test},
    {.method = NULL},
};
