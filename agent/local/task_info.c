#include "agent/local/task_info.h"

#include "backend/wire/method.h"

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
    g_free(info->boot);
    g_free(info->error);
    g_free(info->field);
    g_free(info->doing);
    json_decref(info->params);
    json_decref(info->result);
    g_free(info);
}

gboolean task_info_ended(const TaskInfo *info)
{
    return task_state_has_ended(info->state);
}

static json_t *time_json(double time)
{
    return time > 0 ? json_real(time) : json_null();
}

static json_t *warning_json(const json_t *warnings)
{
    g_autoptr(GString) text = g_string_new(NULL);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        g_string_append_printf(text, "%s%s", i ? ". " : "",
                               json_string_value(json_array_get(warnings, i)));
    return text->len ? wire_string(text->str) : json_null();
}

json_t *task_info_json(const TaskInfo *info, gboolean full)
{
    json_t *object = json_object();
    json_object_set_new(object, "id", wire_string(info->id));
    json_object_set_new(object, "method", wire_string(info->method));
    json_object_set_new(object, "object", wire_string(info->object));
    json_object_set_new(object, "name", wire_string(info->name));
    json_object_set_new(object, "owner", wire_string(info->owner));
    json_object_set_new(object, "state", json_string(task_state_name(info->state)));
    json_object_set_new(object, "progress",
                        info->progress < 0 ? json_null() : json_real(info->progress));
    json_object_set_new(object, "doing", wire_string(info->doing));
    json_object_set_new(object, "created", time_json(info->created));
    json_object_set_new(object, "started", time_json(info->started));
    json_object_set_new(object, "ended", time_json(info->ended));
    json_object_set_new(object, "error", wire_string(info->error));
    json_object_set_new(object, "warning",
                        warning_json(json_object_get(info->result, "warnings")));
    json_object_set_new(object, "log_size", json_integer((json_int_t)info->log_size));
    if (full) {
        json_object_set_new(object, "field", wire_string(info->field));
        json_object_set_new(object, "params", wire_method_redact(info->method, info->params));
        json_object_set_new(object, "result",
                            info->result ? json_incref(info->result) : json_null());
    }
    return object;
}
