#include "agent/notify/notifier.h"
#include "backend/wire/params/notify.h"

#include "agent/core/alarms.h"
#include "agent/local/task_reason.h"
#include "agent/notify/failures.h"
#include "agent/notify/message.h"
#include "agent/notify/selection.h"
#include "agent/rpc/request.h"
#include "agent/store/document.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"
#include "backend/wire/task.h"

#include <string.h>

/* BATCH_SECONDS: events within this interval are batched into one message. RETRY and RETRY_MAX:
 * the initial and maximum retry delay after a failed send. */
enum { BATCH_SECONDS = 5, RETRY = 60, RETRY_MAX = 3600 /* seconds */ };
enum { LINE_BYTES = 8000, WAITING_MAX = 500 /* queued lines per recipient */ };

/* A recipient of notifications. Its settings are a document in the cluster store. */
typedef struct {
    char *name;
    guint64 revision; /* of the document */
    json_t *lines;    /* queued notification lines, oldest first, without newlines */
    guint sent;       /* number of lines being sent */
    guint singly;     /* number of notifications to resend one by one after a rejected batch */
    guint lost;       /* number of dropped lines that the recipient has not been told of */
    guint lost_sent;  /* how many of `lost` the message being sent reports as dropped */
    char *task;       /* ID of the running notify.send task; NULL: nothing is being sent */
    gboolean is_requesting;
    gint64 not_before; /* monotonic */
    guint failures;
} Target;

struct Notifier {
    Agent *agent;
    Outbox *outbox;
    NotifySelection *selection;
    TaskFailures *failures;
    GHashTable *targets; /* by name */
    guint timer;
    gboolean is_changed; /* the queues have changed since saving */
};

static void notify_recipient_free(gpointer data)
{
    Target *target = data;
    g_free(target->name);
    g_free(target->task);
    json_decref(target->lines);
    g_free(target);
}

static char *state_file_path(const Notifier *notifier, const char *file)
{
    return g_build_filename(notifier->agent->config->state, file, NULL);
}

static gboolean has_recipients(const Notifier *notifier)
{
    g_autoptr(GPtrArray) recipients = document_list(notifier->agent->store, NOTIFY_FOLDER);
    return recipients->len > 0;
}

void notifier_queue_unthrottled(Notifier *notifier, OutboxLevel level, const char *alarm,
                                const char *text)
{
    if (notifier && has_recipients(notifier))
        notify_outbox_queue_unthrottled(notifier->outbox, level, alarm, text,
                                        wire_now_unix_seconds());
}

json_t *notifier_list_reported(const Notifier *notifier)
{
    return notifier ? notify_outbox_sent_alarms_to_json(notifier->outbox) : json_object();
}

gboolean notifier_expects_problem(const Notifier *notifier, const json_t *problem)
{
    return notifier && notify_selection_is_planned(notifier->selection, problem);
}

TaskFailures *notifier_get_failures(const Notifier *notifier)
{
    return notifier->failures;
}

/* ---- recipients ---- */

/* Returns the key of an unreachable recipient's alarm, which goes to the other recipients. */
static const char *notification_severity_name(const OutboxLine *line)
{
    if (line->over || line->grave)
        return line->over ? "over" : "error";
    return line->info ? "info" : "warning";
}

static void requeue_line(Target *target, const json_t *line)
{
    g_autofree char *text = quote_remove_pasted(json_string_value(line));
    wire_array_add(target->lines, text);
}

static void queue_notifications_for_target(Target *target, gboolean errors_only,
                                           const GPtrArray *lines)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *clock = g_date_time_format(now, "%Y-%m-%d %H:%M");
    g_autofree char *own = problem_format_key(PROBLEM_NOTIFY, target->name);

    PTR_EACH (const OutboxLine, line, lines) {
        if ((errors_only && !line->grave && !line->info) || strcmp(line->key, own) == 0)
            continue;

        /* The end of an alarm repeats its stored text, which may hold a guest's output. */
        g_autofree char *text = quote_remove_pasted(line->text);
        wire_array_add_printf(target->lines, "%s %s: %.*s%s", clock,
                              notification_severity_name(line), LINE_BYTES, text,
                              strlen(text) > LINE_BYTES ? "..." : "");
    }

    for (; json_array_size(target->lines) > target->sent + WAITING_MAX; target->lost++)
        json_array_remove(target->lines, target->sent);
}

static Target *get_or_create_notify_target(const Notifier *notifier, const char *name)
{
    Target *target = g_hash_table_lookup(notifier->targets, name);
    if (!target) {
        target = g_new(Target, 1);
        *target = (Target){g_strdup(name), .lines = json_array()};
        g_hash_table_insert(notifier->targets, target->name, target);
    }
    return target;
}

/* ---- saving ---- */

static gpointer write_state_file(gpointer data, GError **error)
{
    g_autofree char *text = json_dumps(json_object_get(data, "content"), JSON_COMPACT);
    (void)io_replace_path(wire_get_string(data, "path", NULL), text, -1, 0644, error);
    return NULL;
}

static void write_state_file_in_worker(const Notifier *notifier, const char *file,
                                       const json_t *content)
{
    g_autofree char *path = state_file_path(notifier, file);
    worker_submit_json_in_out(
        notifier->agent->workers, "notified", 10000, write_state_file,
        json_pack("{s:s,s:o}", "path", path, "content", json_deep_copy(content)), NULL, NULL);
}

/* Saves the reported alarms to notified.json, and {RECIPIENT: [LINE, ...]} to unsent.json. */
static void save_reported_and_unsent_alarms(Notifier *notifier)
{
    g_autoptr(json_t) sent_state = notify_outbox_sent_alarms_to_json(notifier->outbox),
                      unsent = json_object();
    HASH_EACH (Target, target, notifier->targets)
        json_object_set(unsent, HASH_KEY(target), target->lines);
    write_state_file_in_worker(notifier, "unsent.json", unsent);
    write_state_file_in_worker(notifier, "notified.json", sent_state);
    notifier->is_changed = FALSE;
}

/* ---- sending ---- */

/* problem: why delivery failed, or NULL on success. is_final: a retry would be refused too. */
static void handle_notification_outcome(Notifier *notifier, Target *target, const char *problem,
                                        gboolean is_final)
{
    AlarmTable *alarms = notifier->agent->alarms;
    guint sent = target->sent;
    target->sent = 0;
    g_clear_pointer(&target->task, g_free);

    if (!problem)
        alarms_clear(alarms, PROBLEM_NOTIFY, target->name);
    else
        alarms_raise(alarms, EVENT_ERROR, PROBLEM_NOTIFY, target->name, target->name,
                     "%s can't be notified of what needs attention: %s", target->name, problem);

    if (problem && !is_final) {
        gint64 pause = MIN((gint64)RETRY << MIN(target->failures, 6), RETRY_MAX);
        target->failures++;
        target->not_before = g_get_monotonic_time() + pause * G_USEC_PER_SEC;
        return;
    }

    target->failures = 0;
    if (problem && sent > 1) {
        target->singly = sent;
        return;
    }

    target->singly -= MIN(target->singly, sent);
    target->lost = problem ? target->lost + sent : target->lost - target->lost_sent;
    while (sent-- > 0)
        json_array_remove(target->lines, 0);
    save_reported_and_unsent_alarms(notifier); /* at once, or a restart sends them again */
}

typedef struct {
    Notifier *notifier;
    char *target;
} SendRequest;

static void on_notification_rpc_reply(const json_t *result, const GError *error, gpointer user)
{
    g_autofree SendRequest *sending = user;
    g_autofree char *name = sending->target;
    Target *target = g_hash_table_lookup(sending->notifier->targets, name);
    if (!target)
        return;

    const TaskReply reply = task_reply(result);
    target->is_requesting = FALSE;
    target->task = g_strdup(WIRE_OR(reply, task, NULL));
    if (error)
        handle_notification_outcome(sending->notifier, target, error->message, FALSE);
}

static char *heading_of_line(const Target *target, guint index)
{
    const char *line = json_string_value(json_array_get(target->lines, index));
    return g_utf8_substring(line, (glong)NOTIFY_CLOCK_LENGTH,
                            MIN(g_utf8_strlen(line, -1), 500));
}

/* Sends as many lines as fit into one message, and at least one. The worst open problem among
 * them is the subject. */
static void send_queued_notifications(Notifier *notifier, Target *target,
                                      const NotifyFormat *format)
{
    g_autoptr(GString) text = g_string_new(NULL);
    target->lost_sent = target->lost;
    if (target->lost)
        g_string_printf(
            text, "%u earlier notifications could not be delivered: see gantry event ls\n",
            target->lost);

    guint lead = 0;
    while (target->sent < (target->singly ? 1 : json_array_size(target->lines))) {
        guint worst = lead;
        if (notify_rank_line(target->lines, target->sent) >
            notify_rank_line(target->lines, lead))
            worst = target->sent;
        g_autofree char *candidate = heading_of_line(target, worst);
        g_autofree char *subject = notify_format_subject(notifier->agent->node, candidate);

        gsize before = text->len;
        g_string_append_printf(text, "%s\n",
                               json_string_value(json_array_get(target->lines, target->sent)));
        NotifyMessage message = {.subject = subject, .text = text->str};
        if (target->sent && notify_message_length_that_fits(format, &message) < text->len) {
            g_string_truncate(text, before);
            break;
        }
        lead = worst;
        target->sent++;
    }

    g_autofree char *heading = heading_of_line(target, lead);
    SendRequest *sending = g_new(SendRequest, 1);
    *sending = (SendRequest){notifier, g_strdup(target->name)};
    target->is_requesting = TRUE;
    request_dispatch_as_agent(notifier->agent, "notifier", "notify.send",
                              json_pack("{s:s,s:o,s:o}", "name", target->name, "subject",
                                        wire_json_string_new(heading), "text",
                                        wire_json_string_new(text->str)),
                              on_notification_rpc_reply, sending);
}

void notifier_record_delivery(Notifier *notifier, const TaskInfo *info)
{
    const NotifySendParams params = notify_send_params(info->params);
    const char *name = WIRE_OR(params, name, "");
    Target *target = notifier ? g_hash_table_lookup(notifier->targets, name) : NULL;
    if (!target || g_strcmp0(target->task, info->id) != 0)
        return;

    const char *problem = NULL;
    if (info->state != TASK_DONE)
        problem = info->error ? info->error : "the task was cancelled";
    handle_notification_outcome(notifier, target, problem,
                                task_info_reason(info) == WIRE_REASON_DELIVERY_REFUSED);
}

/* ---- the periodic tick ---- */

static void queue_and_send_notifications(Notifier *notifier, const StoreDocument *document,
                                         const GPtrArray *lines)
{
    g_autoptr(json_t) content = document_parse(document->content);
    Target *target =
        get_or_create_notify_target(notifier, document->path + strlen(NOTIFY_FOLDER "/"));
    const NotifyItem recipient = notify_item(content);
    gboolean errors_only = strcmp(WIRE_OR(recipient, severity, "error"), "error") == 0;

    if (document->revision != target->revision) /* recipient was edited: skip the retry delay */
        target->not_before = 0;
    target->revision = document->revision;

    queue_notifications_for_target(target, errors_only, lines);
    if (json_array_size(target->lines) && !target->task && !target->is_requesting &&
        g_get_monotonic_time() >= target->not_before)
        send_queued_notifications(
            notifier, target,
            notify_format_find_or_guess(recipient.format, WIRE_OR(recipient, to, "")));
}

static gboolean prune_notify_target_if_deleted(gpointer name, gpointer value, gpointer user)
{
    Notifier *notifier = user;
    const Target *target = value;
    g_autofree char *path = g_strconcat(NOTIFY_FOLDER "/", target->name, NULL);
    if (store_get(notifier->agent->store, path))
        return FALSE;

    alarms_clear(notifier->agent->alarms, PROBLEM_NOTIFY, target->name);
    notifier->is_changed = TRUE;
    return TRUE;
}

/* One recipient that is down for all nodes must not multiply the messages to the others. */
static gboolean reaches_a_recipient(const Notifier *notifier)
{
    HASH_EACH (const Target, target, notifier->targets)
        if (target->failures == 0)
            return TRUE;
    return g_hash_table_size(notifier->targets) == 0;
}

/* Notifications are not marked as sent while there are no recipients. */
static gboolean on_tick(gpointer user)
{
    Notifier *notifier = user;
    g_hash_table_foreach_remove(notifier->targets, prune_notify_target_if_deleted, notifier);
    task_failures_send_due(notifier->failures);
    notify_selection_notice_reboots(notifier->selection);

    if (has_recipients(notifier)) {
        notify_selection_update(notifier->selection, reaches_a_recipient(notifier));
        g_autoptr(GPtrArray) lines =
            notify_outbox_pop_due_messages(notifier->outbox, wire_now_unix_seconds());
        DOCUMENT_EACH (document, notifier->agent->store, NOTIFY_FOLDER)
            queue_and_send_notifications(notifier, document, lines);
        notifier->is_changed |= lines->len > 0;
    }

    if (notifier->is_changed)
        save_reported_and_unsent_alarms(notifier);
    return G_SOURCE_CONTINUE;
}

/* Reads synchronously: it is a small local file, read only once. */
static json_t *load_notifier_state_file(const Notifier *notifier, const char *file)
{
    g_autofree char *path = state_file_path(notifier, file);
    return json_load_file(path, JSON_REJECT_DUPLICATES, NULL);
}

static void load_unsent_notifications(const Notifier *notifier)
{
    g_autoptr(json_t) unsent = load_notifier_state_file(notifier, "unsent.json");
    JSON_MEMBERS (name, lines, unsent)
        JSON_EACH (line, lines)
            if (json_is_string(line) &&
                g_utf8_strlen(json_string_value(line), -1) > (glong)NOTIFY_CLOCK_LENGTH)
                requeue_line(get_or_create_notify_target(notifier, name), line);
}

Notifier *notifier_new(Agent *agent)
{
    Notifier *notifier = g_new0(Notifier, 1);
    notifier->agent = agent;

    g_autoptr(json_t) sent_state = load_notifier_state_file(notifier, "notified.json");
    notifier->outbox =
        notify_outbox_new(NOTIFY_PAUSE, sent_state, wire_now_unix_seconds() + OUTBOX_SETTLE);
    notifier->selection = notify_selection_new(agent, notifier->outbox);
    notifier->targets =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, notify_recipient_free);
    load_unsent_notifications(notifier);

    notifier->failures = task_failures_new(agent, notifier->outbox);
    notifier->timer = g_timeout_add_seconds(BATCH_SECONDS, on_tick, notifier);
    return notifier;
}

void notifier_free(Notifier *notifier)
{
    if (!notifier)
        return;

    task_failures_free(notifier->failures);
    g_source_remove(notifier->timer);

    g_hash_table_unref(notifier->targets);
    notify_selection_free(notifier->selection);
    notify_outbox_free(notifier->outbox);
    g_free(notifier);
}
