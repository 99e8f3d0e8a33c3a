#include "agent/proxmox/routes/api.h"

#include "agent/proxmox/routes/route.h"
#include "agent/proxmox/routes/upid.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/wire/method.h"

#include <string.h>

enum { FINISH_SECONDS = 6 * 3600, KIB_IN_MIB = 1024, CONFLICTS_MAX = 64 };

/* Any other error is status 500, including "not found". */
static const guint statuses[WIRE_ERROR_COUNT] = {[WIRE_ERROR_PARAMS] = 400,
                                                 [WIRE_ERROR_AUTH] = 401,
                                                 [WIRE_ERROR_NOT_ALLOWED] = 403,
                                                 [WIRE_ERROR_UNREACHABLE] = 595,
                                                 [WIRE_ERROR_TIMEOUT] = 596};

/* ---- requests to agents ---- */

void proxmox_agent_call_clear(ProxmoxAgentCall *call)
{
    json_decref(call->params);
    json_decref(call->result);
    g_clear_error(&call->error);
    *call = (ProxmoxAgentCall){0};
}

json_t *proxmox_call_gantryd_on_node(const ProxmoxAgents *agents, const char *node,
                                     const char *method, json_t *params, GError **error)
{
    ProxmoxAgentCall call = {.node = node, .method = method, .params = params};
    agents->ask(&call, 1, agents->user);
    json_decref(params);

    if (!call.result)
        return wire_pass_null(error, &call.error);
    return call.result;
}

static json_t *call_agent_of_watched_task(const TaskWatch *watch, const char *method,
                                          json_t *params, GError **error)
{
    return proxmox_call_gantryd_on_node(watch->user, watch->node, method, params, error);
}

TaskWatch proxmox_task_watch(const ProxmoxAgents *agents, const char *node, const char *id)
{
    return (TaskWatch){
        .call = call_agent_of_watched_task, .user = agents, .node = node, .id = id};
}

gboolean proxmox_node_is_unreachable(const json_t *peers, const char *node, GError **error)
{
    WIRE_EACH (proxmox_peer, peer, peers) {
        if (g_strcmp0(peer.name, node) != 0 || peer.member)
            continue;
        wire_error_set(error, WIRE_ERROR_UNREACHABLE,
                       "the cluster does not see %s: it is off or unreachable", node);
        return TRUE;
    }
    return FALSE;
}

ProxmoxCall proxmox_call_on_node(const ProxmoxCall *call, const char *node)
{
    ProxmoxCall copy = *call;
    copy.node = node;
    return copy;
}

void proxmox_warn(const ProxmoxCall *call, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    g_autofree char *line = wire_text_sanitize(text, -1, FALSE);
    if (!wire_array_has(call->warnings, line))
        wire_array_add(call->warnings, line);
}

void proxmox_warn_of_failed_call(const ProxmoxCall *call, const char *node, const char *method,
                                 const GError *error)
{
    if (!error)
        return;

    switch (wire_error_code(error)) {
    case WIRE_ERROR_NOT_FOUND:
    case WIRE_ERROR_NOT_ALLOWED:
    case WIRE_ERROR_STATE:
        break;
    case WIRE_ERROR_TIMEOUT:
    case WIRE_ERROR_UNREACHABLE:
        proxmox_warn(call, "the answer lacks data of %s: %s", node ? node : call->own,
                     error->message);
        break;
    default:
        proxmox_warn(call, "%s failed on %s: %s", method, node ? node : call->own,
                     error->message);
    }
}

json_t *proxmox_call_gantryd(const ProxmoxCall *call, const char *method, json_t *params,
                             GError **error)
{
    const WireMethod *row = wire_method_find(method);
    g_autoptr(GError) failure = NULL;
    json_t *result =
        proxmox_call_gantryd_on_node(call->agents, call->node, method, params, &failure);
    if (!error)
        proxmox_warn_of_failed_call(call, call->node, method, failure);
    if (!result)
        return wire_pass_null(error, &failure);

    if (g_str_equal(method, "guest.list"))
        JSON_EACH (warning, json_object_get(result, "warnings"))
            proxmox_warn(call, "%s", json_string_value(warning));
    JSON_MEMBERS (storage, cause, json_object_get(result, "silent"))
        if (json_is_string(cause))
            proxmox_warn(call, "could not list storage %s: %s", storage,
                         json_string_value(cause));

    if (call->has_acted && (!row || row->audited))
        *call->has_acted = TRUE;
    return result;
}

json_t *proxmox_rpc_discard_result(const ProxmoxCall *call, const char *method, json_t *params,
                                   GError **error)
{
    g_autoptr(json_t) result = proxmox_call_gantryd(call, method, params, error);
    return result ? json_null() : NULL;
}

json_t *proxmox_rpc_get_result_field(const ProxmoxCall *call, const char *method,
                                     json_t *params, const char *member, GError **error)
{
    g_autoptr(json_t) answer = proxmox_call_gantryd(call, method, params, error);
    return json_incref(json_object_get(answer, member));
}

json_t *proxmox_call_gantryd_for_guest(const ProxmoxCall *call, const char *method,
                                       GError **error)
{
    return proxmox_call_gantryd(call, method, json_pack("{s:s}", "guest", call->guest), error);
}

void proxmox_copy_param(json_t *params, const char *ours, const ProxmoxCall *call,
                        const char *theirs)
{
    json_t *value = json_object_get(call->params, theirs);
    if (value)
        json_object_set(params, ours, value);
}

void proxmox_copy_or_reset_param(json_t *params, const char *ours, const ProxmoxCall *call,
                                 const char *theirs, json_t *empty)
{
    if (proxmox_call_deletes_key(call, theirs))
        json_object_set(params, ours, empty);
    json_decref(empty);
    proxmox_copy_param(params, ours, call, theirs);
}

void proxmox_copy_params_to_gantry(json_t *params, const ProxmoxCall *call,
                                   const ProxmoxField *fields)
{
    for (const ProxmoxField *field = fields; field->theirs; field++)
        proxmox_copy_param(params, field->ours, call, field->theirs);
}

gboolean proxmox_call_deletes_key(const ProxmoxCall *call, const char *name)
{
    return wire_strings_contain(call->args.deletions, name);
}

/* The conversion from KiB/s to MiB/s rounds down, so that the limit is never exceeded. */
gboolean proxmox_translate_bwlimit_param(json_t *params, const ProxmoxCall *call,
                                         GError **error)
{
    gint64 kib = call->args.bwlimit;
    if (kib >= KIB_IN_MIB)
        wire_set_integer(params, "bandwidth", kib / KIB_IN_MIB);
    return kib == 0 || kib >= KIB_IN_MIB ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "bwlimit",
                           "the lowest limit is %d KiB/s; 0 means no limit", KIB_IN_MIB);
}

gboolean proxmox_sid_matches(const char *id, const char *sid)
{
    g_autofree char *wanted = g_strdelimit(g_strdup(sid), ":", '/');
    const char *slash = id ? strchr(id, '/') : NULL;
    return slash && (g_str_equal(id, wanted) || g_str_equal(slash + 1, wanted));
}

json_t *proxmox_guest_find(const ProxmoxCall *call, const char *sid, GError **error)
{
    g_autoptr(json_t) guests =
        proxmox_rpc_get_result_field(call, "cluster.guests", NULL, "guests", error);
    if (!guests)
        return NULL;

    WIRE_EACH (cluster_guest_item, guest, guests)
        if (proxmox_sid_matches(guest.id, sid))
            return json_incref(guest.json);
    return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "guest '%s' does not exist", sid);
}

static json_t *translate_proxmox_params_to_gantry(const ProxmoxCall *call)
{
    json_t *params = json_object();
    if (call->guest)
        json_object_set_new(params, "guest", json_string(call->guest));

    for (const ProxmoxParameter *p = call->row->parameters; p && p->name; p++) {
        json_t *value = json_object_get(call->params, p->name);
        if (!value || !p->maps_to || (p->word && !json_is_true(value)))
            continue;
        if (p->word)
            json_object_set_new(params, p->maps_to, json_string(p->word));
        else
            json_object_set(params, p->maps_to, value);
    }
    return params;
}

json_t *proxmox_result_to_upid(const ProxmoxCall *call, const char *method, const char *object,
                               const json_t *result)
{
    const char *task = wire_get_string(result, "task", NULL);
    if (!task)
        return NULL;

    g_autofree char *label = proxmox_upid_label(method, object);
    g_autoptr(json_t) labelled = proxmox_call_gantryd(
        call, "task.label", json_pack("{s:s,s:s}", "task", task, "label", label), NULL);

    g_autofree char *upid = proxmox_upid_of_task(labelled);
    if (!upid) /* the task runs, even if its label was not stored */
        upid = proxmox_upid_make(task, method, object, WIRE_OR(call->greeting, user, "root"));
    return upid ? json_string(upid) : NULL;
}

json_t *proxmox_start_task(const ProxmoxCall *call, const char *method, json_t *params,
                           const char *object, GError **error)
{
    g_autoptr(json_t) result = proxmox_call_gantryd(call, method, params, error);
    return proxmox_result_to_upid(call, method, object, result);
}

json_t *proxmox_run_guest_action(const ProxmoxCall *call, const char *method, GError **error)
{
    return proxmox_start_task(call, method, translate_proxmox_params_to_gantry(call),
                              call->guest, error);
}

json_t *proxmox_await_task(const ProxmoxCall *call, json_t *started, GError **error)
{
    const char *id = wire_get_string(started, "task", NULL);
    if (!id)
        return json_incref(started);

    g_auto(TaskWatch) watch = proxmox_task_watch(call->agents, call->node, id);
    if (!task_await(&watch, FINISH_SECONDS, NULL, error))
        return NULL;
    return watch.result ? json_deep_copy(watch.result) : json_object();
}

json_t *proxmox_rpc_and_wait(const ProxmoxCall *call, const char *method, json_t *params,
                             GError **error)
{
    g_autoptr(json_t) started = proxmox_call_gantryd(call, method, params, error);
    return proxmox_await_task(call, started, error);
}

/* ---- objects ---- */

json_t *proxmox_join_string_array(const json_t *words, const char *separator)
{
    g_auto(GStrv) items = wire_strings_dup(wire_strings_from_json(words));
    g_autofree char *text = g_strjoinv(separator, items);
    return *text ? json_string(text) : NULL;
}

static json_t *convert_to_proxmox_value(const json_t *value, ProxmoxConversion form)
{
    switch (form) {
    case PROXMOX_BIT:
        return json_integer(json_is_true(value));
    case PROXMOX_FLAG:
        return json_is_true(value) ? json_integer(1) : NULL;
    case PROXMOX_WHOLE:
        return json_integer((json_int_t)json_number_value(value));
    case PROXMOX_PART:
        return json_real(json_number_value(value) / 100);
    case PROXMOX_SINCE:
        return json_integer(MAX(0, wire_now_unix_seconds() - (gint64)json_number_value(value)));
    case PROXMOX_WORDS:
        return proxmox_join_string_array(value, ";");
    case PROXMOX_COPY:
    default:
        return json_incref((json_t *)(gintptr)value);
    }
}

void proxmox_add_translated_fields(json_t *object, const json_t *source,
                                   const ProxmoxField *fields)
{
    for (const ProxmoxField *field = fields; field->theirs; field++) {
        const json_t *value = json_object_get(source, field->ours);
        json_t *made =
            value && !json_is_null(value) ? convert_to_proxmox_value(value, field->form) : NULL;
        if (made)
            json_object_set_new(object, field->theirs, made);
    }
}

json_t *proxmox_object_from_gantry(const json_t *source, const ProxmoxField *fields)
{
    json_t *object = source ? json_object() : NULL;
    proxmox_add_translated_fields(object, source, fields);
    return object;
}

json_t *proxmox_objects_from_gantry_array(json_t *items, const ProxmoxField *fields)
{
    json_t *objects = items ? json_array() : NULL;
    JSON_EACH (item, items)
        json_array_append_new(objects, proxmox_object_from_gantry(item, fields));
    json_decref(items);
    return objects;
}

json_t *proxmox_paginate(const ProxmoxCall *call, const json_t *items, gint64 default_limit)
{
    const gint64 start = call->args.first, limit = WIRE_OR(call->args, limit, default_limit);
    json_t *page = json_array();
    *call->total = (gint64)json_array_size(items);
    for (gint64 i = start; i < *call->total && (!limit || i - start < limit); i++)
        json_array_append(page, json_array_get(items, (size_t)i));
    return page;
}

json_t *proxmox_paginate_log(const ProxmoxCall *call, const json_t *lines, gint64 default_limit)
{
    g_autoptr(json_t) texts = proxmox_paginate(call, lines, default_limit);
    json_t *page = json_array();
    json_int_t number = call->args.first;
    JSON_EACH (text, texts)
        json_array_append_new(page, json_pack("{s:I,s:O}", "n", ++number, "t", text));
    return page;
}

/* ---- answering a request ---- */

/* Clients match Proxmox's exact wording in some error messages. */
static char *proxmox_error_message(const ProxmoxCall *call, const GError *error)
{
    const WireErrorCode code = wire_error_code(error);
    const gboolean container = call->kind == GUEST_KIND_CT;

    if (code == WIRE_ERROR_NOT_FOUND && call->guest &&
        wire_error_reason(error) == WIRE_REASON_NO_SUCH_GUEST)
        return g_strdup_printf("Configuration file 'nodes/%s/%s/%d.conf' does not exist",
                               call->node, container ? "lxc" : "qemu-server", call->number);
    if (code == WIRE_ERROR_STATE && proxmox_guest_state_forbids_call(call))
        return g_strdup_printf("%s %d %s", container ? "CT" : "VM", call->number,
                               call->row->needs == PROXMOX_RUNNING ? "is not running"
                                                                   : "already running");
    if (code == WIRE_ERROR_BUSY)
        return g_strdup_printf("%s - got timeout", error->message);
    if (code == WIRE_ERROR_NOT_ALLOWED)
        return g_strdup_printf("Permission check failed (%s)", error->message);
    return g_strdup(error->message);
}

static void set_error_answer(ProxmoxApiResponse *answer, const ProxmoxCall *call,
                             const GError *error)
{
    const char *field = wire_error_get_field_name(error);
    const guint status = statuses[wire_error_code(error)];
    answer->status = status ? status : 500;
    if (answer->status != 400) {
        answer->message = proxmox_error_message(call, error);
        return;
    }

    answer->message = g_strdup("Parameter verification failed.");
    answer->errors = json_object();
    for (const ProxmoxParameter *p = call->row->parameters; field && p && p->name; p++)
        if (g_strcmp0(p->maps_to, field) == 0)
            field = p->name;
    wire_set_string(answer->errors, field && strcmp(field, "guest") != 0 ? field : "vmid",
                    error->message);
}

/* Returns whether the call hit a conflict on a digest that its handler added. A client that
 * sent no digest expects its call to be serialized with the others, not refused. */
static gboolean is_unrequested_digest_conflict(const ProxmoxCall *call, const GError *error)
{
    return g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CONFLICT) &&
           wire_error_reason(error) == WIRE_REASON_STALE_DIGEST &&
           !*WIRE_OR(call->args, digest, "");
}

/* Retries a call that lost a race, or whose guest is busy, from the start, since the data it
 * read may be stale by then. Handlers modify their parameters, so each attempt gets a copy. */
static json_t *run_api_handler_with_retry(const ProxmoxCall *call, GError **error)
{
    gint64 deadline =
        g_get_monotonic_time() + (gint64)call->agents->lock_seconds * G_USEC_PER_SEC;

    for (int conflicts = 0;; g_clear_error(error)) {
        g_autoptr(json_t) params = json_copy(call->params);
        gboolean has_acted = FALSE;
        ProxmoxCall attempt = *call;
        attempt.params = params;
        attempt.has_acted = &has_acted;

        json_t *data;
        if (call->row->answer)
            data = call->row->answer(&attempt, error);
        else
            data = proxmox_run_guest_action(&attempt, call->row->method, error);
        if (!*error && !proxmox_save_or_overlay_api_params(&attempt, data, error))
            g_clear_pointer(&data, json_decref);
        if (!*error || has_acted)
            return data;

        gboolean retry = FALSE;
        if (is_unrequested_digest_conflict(call, *error))
            retry = conflicts++ < CONFLICTS_MAX;
        else if (wire_error_code(*error) == WIRE_ERROR_BUSY && call->guest)
            retry = proxmox_guest_await_unlock(call, deadline, error);
        if (!retry)
            return data;
        json_decref(data);
    }
}

/* Clients retry an unreachable node for a minute, and their guides all call the node "pve". */
static void explain_unknown_node(const ProxmoxCall *call, GError **error)
{
    if (!*call->own) /* without its agent, the API knows no node at all */
        return;
    if (!g_error_matches(*error, WIRE_ERROR, WIRE_ERROR_UNREACHABLE) || !call->node ||
        g_str_equal(call->node, call->own) ||
        wire_array_find(call->greeting.peers, "name", call->node))
        return;
    g_clear_error(error);
    wire_error_set(error, WIRE_ERROR_FAILED,
                   "%s knows no node '%s': 'pvesh get /nodes' lists the nodes", call->own,
                   call->node);
}

static void serve_call(ProxmoxCall *call, ProxmoxApiResponse *answer)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) greeting = call->agents->greeting(call->agents->user, &error);
    call->greeting = proxmox_greeting(greeting);
    call->own = call->greeting.node;

    call->node = call->args.node;
    if (g_strcmp0(call->node, "localhost") == 0)
        call->node = call->own;
    /* A backup job's `node` is a setting, which may name a node that is offline. */
    if (g_str_has_prefix(call->row->path, "/cluster/backup") &&
        proxmox_node_is_unreachable(call->greeting.peers, call->node, NULL))
        call->node = NULL;

    call->number = (int)call->args.vmid;
    call->kind = g_strcmp0(call->args.kind, "lxc") == 0 ? GUEST_KIND_CT : GUEST_KIND_VM;
    if (call->args.kind && call->number > 0)
        call->guest = g_strdup_printf("%s/%d", guest_kind_name(call->kind), call->number);

    if (greeting && (!call->node || strcmp(call->node, call->own) == 0 ||
                     !proxmox_node_is_unreachable(call->greeting.peers, call->node, &error)))
        answer->data = run_api_handler_with_retry(call, &error);

    explain_unknown_node(call, &error);
    if (error)
        set_error_answer(answer, call, error);
}

void proxmox_api_handle_request(const ProxmoxRequest *request, const ProxmoxAgents *agents,
                                ProxmoxApiResponse *answer)
{
    g_autoptr(json_t) params = json_object();
    g_autoptr(json_t) errors = json_object();
    *answer = (ProxmoxApiResponse){.status = 200, .total = -1};

    const ProxmoxRoute *row = proxmox_route_find(request->verb, request->path, params);
    if (!row) {
        const char *reason = proxmox_unsupported_path_advice(request->path);
        answer->status = 501;
        answer->message =
            g_strdup_printf("Method '%s %s' not implemented%s%s", request->verb, request->path,
                            reason ? ": " : "", reason ? reason : "");
        return;
    }

    if (!proxmox_parameters_check(row, request, params, errors)) {
        answer->status = 400;
        answer->message = g_strdup("Parameter verification failed.");
        answer->errors = g_steal_pointer(&errors);
        return;
    }

    g_autoptr(json_t) warnings = json_array();
    ProxmoxCall call = {.row = row,
                        .request = request,
                        .params = params,
                        .args = proxmox_args(params),
                        .agents = agents,
                        .total = &answer->total,
                        .warnings = warnings};
    serve_call(&call, answer);
    g_free(call.guest);

    if (answer->status == 200 && json_array_size(warnings) > 0)
        answer->warnings = g_steal_pointer(&warnings);
}

void proxmox_api_response_clear(ProxmoxApiResponse *answer)
{
    json_decref(answer->data);
    json_decref(answer->errors);
    json_decref(answer->warnings);
    g_free(answer->message);
    *answer = (ProxmoxApiResponse){0};
}
