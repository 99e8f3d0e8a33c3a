/* notify.*: manages the recipients of notifications. */
#include "agent/agent.h"
#include "agent/notify/heartbeat.h"
#include "agent/notify/message.h"
#include "agent/notify/notifier.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/params/notify.h"
#include "backend/wire/params/results.h"

#include <string.h>

/* Shortens a URL to https://host/..., since its user, path or query may be a credential. */
static char *redact_address(const char *to)
{
    const char *start = strstr(to, "://");
    if (!start)
        return g_strdup(to);

    start += strlen("://");
    const char *end = start + strcspn(start, "/?#");
    const char *at = g_strrstr_len(start, end - start, "@"), *host = at ? at + 1 : start;
    return g_strdup_printf("%.*s%.*s%s", (int)(start - to), to, (int)(end - host), host,
                           *end ? "/..." : "");
}

static void list_monitors(const Store *store, json_t *rows)
{
    g_autoptr(json_t) monitors = document_read_all_in_folder(store, HEARTBEAT_FOLDER);
    JSON_MEMBERS (name, content, monitors) {
        NotifyItem row = notify_item(content);
        g_autofree char *to = redact_address(WIRE_OR(row, to, ""));
        row.name = name;
        row.to = to;
        row.severity = "none";
        row.format = "heartbeat";
        json_array_append_new(rows, notify_item_json(&row));
    }
}

static void serve_notify_target_list(Request *request)
{
    json_t *rows = json_array();

    DOCUMENT_EACH (document, request->agent->store, NOTIFY_FOLDER) {
        g_autoptr(json_t) content = document_parse(document->content);
        const NotifyItem target = notify_item(content);
        const char *address = WIRE_OR(target, to, "");
        const NotifyFormat *format = notify_format_find_or_guess(target.format, address);
        g_autofree char *to = redact_address(address);
        const NotifyItem row = {document->path + strlen(NOTIFY_FOLDER "/"), to,
                                WIRE_OR(target, severity, "error"),
                                notify_format_get_name(format)};
        json_array_append_new(rows, notify_item_json(&row));
    }
    list_monitors(request->agent->store, rows);

    request_reply_with_result(request, json_pack("{s:o}", "targets", rows));
}

static char *notify_target_path(const char *name, GError **error)
{
    g_autofree char *path = g_strdup_printf(NOTIFY_FOLDER "/%s", name);
    if (strchr(name, '/'))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "name",
                                    "a name must not contain a slash");
    return store_path_check(path, error) ? g_steal_pointer(&path) : NULL;
}

static char *monitor_path(const char *name)
{
    return g_strconcat(HEARTBEAT_FOLDER "/", name, NULL);
}

/* A monitor stays with the node on which it was added. */
static StoreTransaction *
build_add_monitor_transaction(const Agent *agent, const NotifyAddParams *params, GError **error)
{
    if (!notify_address_is_url(params->to))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "to",
                                    "a heartbeat needs the URL of a monitor");
    if (params->format || g_strcmp0(params->severity, "warning") == 0)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "heartbeat",
            "a monitor gets no messages: leave out the format and the severity");

    g_autofree char *path = monitor_path(params->name);
    g_autoptr(json_t) content = document_read(agent->store, path, NULL);
    const NotifyItem before = notify_item(content);
    const NotifyItem monitor = {.to = params->to,
                                .heartbeat = params->heartbeat,
                                .sender = WIRE_OR(before, sender, agent->node)};
    json_object_update_new(content, notify_item_json(&monitor));
    return document_replace(agent->store, path, content);
}

static StoreTransaction *build_add_notify_target_transaction(const Store *store, gpointer user,
                                                             GError **error)
{
    const Request *request = user;
    const NotifyAddParams params = notify_add_params(request->params);
    g_autofree char *path = notify_target_path(params.name, error);
    if (!path)
        return NULL;

    g_autofree char *monitor = monitor_path(params.name);
    if (store_get(store, params.heartbeat ? path : monitor))
        return wire_fail_field_null(error, WIRE_ERROR_CONFLICT, "name",
                                    "%s already gets %s: choose another name", params.name,
                                    params.heartbeat ? "messages" : "a heartbeat");
    if (params.heartbeat)
        return build_add_monitor_transaction(request->agent, &params, error);

    if (!notify_address_is_url(params.to) && !notify_is_mail_address(params.to))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "to",
                                    "give a mail address, a user of the node or a URL: "
                                    "ops@example.org, root, https://example.org/hook");
    if (params.format && !notify_address_is_url(params.to))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "format",
                                    "only a webhook has a format: leave it out for mail");
    g_autoptr(json_t) content =
        json_pack("{s:s,s:s,s:s*}", "to", params.to, "severity",
                  WIRE_OR(params, severity, "error"), "format", params.format);
    document_preserve_unknown_keys(store, path, content, "format");
    return document_replace(store, path, content);
}

static StoreTransaction *build_notify_target_removal(const Store *store, gpointer user,
                                                     GError **error)
{
    const Request *request = user;
    const char *name = notify_remove_params(request->params).name;
    g_autofree char *path = notify_target_path(name, error);
    if (!path)
        return NULL;
    if (store_get(store, path))
        return document_replace(store, path, NULL);

    g_autofree char *monitor = monitor_path(name);
    if (store_get(store, monitor))
        return document_replace(store, monitor, NULL);
    return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "name",
                                "there is no notification target %s", name);
}

const HandlerRow handlers_notify[] = {
    {"notify.list", serve_notify_target_list},
    {"notify.add", audit_commit_change_and_reply, .build = build_add_notify_target_transaction},
    {"notify.remove", audit_commit_change_and_reply, .build = build_notify_target_removal},
    {NULL, NULL},
};
