#include "agent/task/secrets.h"

#include "agent/task/files.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"

static const WireParameter *rows_of(const char *method)
{
    const WireMethod *row = wire_method_find(method);
    return row ? row->parameters : NULL;
}

gboolean task_secrets_exist(const char *method, const json_t *params)
{
    for (const WireParameter *row = rows_of(method); row && row->name; row++)
        if (row->secret && json_object_get(params, row->name))
            return TRUE;
    return FALSE;
}

gboolean task_secrets_restore(int directory, const char *method, json_t *params, GError **error)
{
    g_autoptr(json_t) redacted = wire_method_redact(method, params);
    for (const WireParameter *row = rows_of(method); row && row->name; row++) {
        if (!row->secret || !json_equal(json_object_get(params, row->name),
                                        json_object_get(redacted, row->name)))
            continue;
        g_autoptr(json_t) request =
            task_files_read(directory, "request.json", TASK_FILE_MAX, NULL);
        json_t *value = json_object_get(json_object_get(request, "params"), row->name);
        if (!value) {
            wire_error_set(error, WIRE_ERROR_STATE,
                           "gantryd was restarted, and keeps no record of the secret parameter "
                           "'%s': start the task again",
                           row->name);
            return FALSE;
        }
        json_object_set(params, row->name, value);
    }
    return TRUE;
}
