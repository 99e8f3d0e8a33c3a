#include "agent/local/task_info.h"

#include "agent/local/task_brief.h"
#include "agent/local/task_reason.h"
#include "backend/wire/method.h"
#include "backend/wire/quote.h"
#include "backend/wire/reason.h"
#include "backend/wire/struct.h"
#include "backend/wire/task_text.h"

/* What task.label adds to a task's parameters. */
#define TASK_LABELLED(X) X(STRING, api_label)
WIRE_STRUCT(TaskLabelled, task_labelled, TASK_LABELLED)

TaskInfo *task_info_new(void)
{
    TaskInfo *info = g_new0(TaskInfo, 1);
    info->id = g_strdup("");
    info->method = g_strdup("");
    info->object = g_strdup("");
    info->name = g_strdup("");
    info->native = g_strdup("");
    info->owner = g_strdup("");
    info->boot = g_strdup("");
    info->params = json_object();
    info->progress = -1;
    return info;
}

TaskInfo *task_info_copy(const TaskInfo *info)
{
    TaskInfo *copy = g_memdup2(info, sizeof *info);
    char **const strings[] = {&copy->id,     &copy->method, &copy->object, &copy->name,
                              &copy->native, &copy->owner,  &copy->boot,   &copy->error,
                              &copy->field,  &copy->doing};
    for (size_t i = 0; i < G_N_ELEMENTS(strings); i++)
        *strings[i] = g_strdup(*strings[i]);

    copy->params = json_deep_copy(info->params);
    copy->result = json_deep_copy(info->result);
    copy->caller = caller_ref(info->caller);
    return copy;
}

void task_info_free(TaskInfo *info)
{
    if (!info)
        return;

    g_free(info->id);
    g_free(info->method);
    g_free(info->object);
    g_free(info->name);
    g_free(info->native);
    g_free(info->owner);
    caller_unref(info->caller);
    g_free(info->boot);
    g_free(info->error);
    g_free(info->field);
    g_free(info->doing);
    json_decref(info->params);
    json_decref(info->result);
    g_free(info);
}

gboolean task_info_set_label(TaskInfo *info, const char *label)
{
    if (task_labelled(info->params).api_label)
        return FALSE;

    (void)json_object_update_new(info->params,
                                 task_labelled_json(&(TaskLabelled){.api_label = label}));
    return TRUE;
}

gboolean task_info_has_ended(const TaskInfo *info)
{
    return task_state_has_ended(info->state);
}

gboolean task_info_is_dry_run(const TaskInfo *info)
{
    return info->caller && info->caller->is_dry_run;
}

gboolean task_info_is_partial(const TaskInfo *info)
{
    return info->state == TASK_FAILED && info->code == WIRE_ERROR_PARTIAL;
}

static TaskTextFacts get_task_fields_for_description(const TaskInfo *info)
{
    return (TaskTextFacts){info->method, *info->name ? info->name : info->object, info->params,
                           info->result};
}

char *task_info_title(const TaskInfo *info)
{
    const TaskTextFacts facts = get_task_fields_for_description(info);
    return task_text_format_title(&facts);
}

char *task_info_outcome(const TaskInfo *info)
{
    const TaskTextFacts facts = get_task_fields_for_description(info);
    return info->state == TASK_DONE ? task_text_format_outcome(&facts) : NULL;
}

char *task_info_name_failed_work(const TaskInfo *info)
{
    g_autofree char *title = task_info_title(info);
    return task_text_name_failed_work(title, task_info_is_partial(info));
}

char *task_info_join_warnings(const TaskInfo *info)
{
    WireStrings warnings = wire_strings_from_json(json_object_get(info->result, "warnings"));
    g_auto(GStrv) each = wire_strings_dup(warnings);
    return warnings.count ? g_strjoinv(". Also: ", each) : NULL;
}

gboolean task_info_fail_busy(const TaskInfo *info, const char *subject, GError **error)
{
    g_autofree char *title = task_info_title(info);
    wire_error_set(error, WIRE_ERROR_BUSY,
                   "%s is busy: \"%s\" of %s (%s) is %s; wait for it or cancel it", subject,
                   title, info->owner, info->id, task_state_name(info->state));
    wire_error_set_holder(error, info->id);
    return FALSE;
}

WireReason task_info_reason(const TaskInfo *info)
{
    if (!info || !info->error)
        return WIRE_REASON_OTHER;

    g_autoptr(json_t) data =
        json_pack("{s:s,s:s*,s:O*}", "code", wire_error_name(info->code), "field", info->field,
                  "reason", json_object_get(info->result, TASK_REASON_MEMBER));
    return wire_reason_read(data, info->error);
}

static json_t *timestamp_to_json_or_null(double time)
{
    return time > 0 ? json_real(time) : json_null();
}

/* Returns the task's parameters without secrets. That includes the guest's definition and
 * snapshots, which a takeover adds and which may hold passwords. */
static json_t *task_params_without_secrets(const TaskInfo *info)
{
    static const char *const added[] = {"definition", "snapshots", "api_label"};
    const WireMethod *method = wire_method_find(info->method);
    g_autoptr(json_t) redacted = wire_method_redact_params(info->method, info->params);

    json_t *params = json_copy(redacted);
    for (size_t i = 0; i < G_N_ELEMENTS(added); i++)
        if (!method || !wire_parameter_find(method, added[i]))
            (void)json_object_del(params, added[i]);
    return params;
}

static const char *error_code_name(const TaskInfo *info)
{
    return info->error ? wire_error_name(info->code) : NULL;
}

static json_t *result_without_reason(const TaskInfo *info)
{
    if (!info->result)
        return json_null();
    if (!json_object_get(info->result, TASK_REASON_MEMBER))
        return json_incref(info->result);

    g_autoptr(json_t) rest = json_copy(info->result);
    (void)json_object_del(rest, TASK_REASON_MEMBER);
    return json_object_size(rest) ? g_steal_pointer(&rest) : json_null();
}

json_t *task_info_brief_json(const TaskInfo *info)
{
    const char *label = task_labelled(info->params).api_label;

    json_t *object = json_object();
    wire_set_string(object, "id", info->id);
    wire_set_string(object, "method", info->method);
    wire_set_string(object, "object", info->object);
    wire_set_string(object, "owner", info->owner);
    wire_set_string(object, "state", task_state_name(info->state));
    if (label)
        wire_set_string(object, "label", label);
    if (info->created > 0)
        json_object_set_new(object, "created", json_real(info->created));
    if (info->ended > 0)
        json_object_set_new(object, "ended", json_real(info->ended));

    if (info->error) {
        wire_set_string(object, "error", info->error);
        wire_set_string(object, "reason", wire_reason_name(task_info_reason(info)));
    }
    if (task_info_is_partial(info))
        wire_set_boolean(object, "partial", true);

    const json_t *quote = quote_get(info->result);
    if (quote)
        quote_set(object, quote);
    return object;
}

json_t *task_info_json(const TaskInfo *info, gboolean full)
{
    g_autofree char *title = task_info_title(info), *outcome = task_info_outcome(info);
    g_autofree char *warning = task_info_join_warnings(info);

    json_t *object = json_object();
    wire_set_string(object, "id", info->id);
    wire_set_string(object, "method", info->method);
    wire_set_string(object, "object", info->object);
    wire_set_string(object, "name", info->name);
    wire_set_string(object, "title", title);
    wire_set_string(object, "owner", info->owner);
    wire_set_string(object, "parent", info->caller ? info->caller->parent : NULL);
    json_object_set_new(object, "state", json_string(task_state_name(info->state)));
    json_object_set_new(object, "progress",
                        info->progress < 0 ? json_null() : json_real(info->progress));
    wire_set_string(object, "doing", info->doing);
    json_object_set_new(object, "created", timestamp_to_json_or_null(info->created));
    json_object_set_new(object, "started", timestamp_to_json_or_null(info->started));
    json_object_set_new(object, "ended", timestamp_to_json_or_null(info->ended));
    wire_set_string(object, "error", info->error);
    wire_set_string(object, "reason",
                    info->error ? wire_reason_name(task_info_reason(info)) : NULL);
    wire_set_boolean(object, "partial", task_info_is_partial(info));
    wire_set_string(object, "outcome", outcome);
    wire_set_string(object, "warning", warning);
    wire_set_string(object, "label", task_labelled(info->params).api_label);
    wire_set_integer(object, "log_size", info->log_size);

    if (full) {
        wire_set_string(object, "code", error_code_name(info));
        wire_set_string(object, "field", info->field);
        json_object_set_new(object, "params", task_params_without_secrets(info));
        json_object_set_new(object, "result", result_without_reason(info));
    }
    return object;
}
