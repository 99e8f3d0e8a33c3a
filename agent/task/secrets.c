#include "agent/task/secrets.h"

#include "agent/task/files.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* A request lists the names of its secrets under this key. */
#define NAMES "secrets"

/* Returns TRUE if the whole text, or the secret parts of a URL, are redacted. */
static gboolean is_redacted(const char *text)
{
    return g_str_equal(text, WIRE_REDACTED) ||
           (strstr(text, "://") && strstr(text, WIRE_REDACTED));
}

int task_secrets_extract(json_t *request, gboolean recover, GError **error)
{
    const WireMethod *method = wire_method_find(task_request_file(request).method);
    json_t *params = json_object_get(request, "params"), *names = json_array();
    g_autoptr(json_t) secrets = json_object();
    g_autoptr(json_t) redacted =
        method ? wire_method_redact_params(method->name, params) : NULL;

    for (const WireParameter *row = method ? method->parameters : NULL; row && row->name;
         row++) {
        json_t *value = json_object_get(params, row->name);
        const char *shown = wire_get_string(redacted, row->name, "");
        gboolean is_as_shown = json_equal(value, json_object_get(redacted, row->name));
        if (!value || (is_as_shown && !is_redacted(shown)))
            continue;

        if (!recover)
            json_array_append_new(names, json_string(row->name));
        /* Do not pass on redacted values: they are all a restarted agent gets from the task
         * record. */
        if (!recover && !is_as_shown)
            json_object_set(secrets, row->name, value);
        (void)json_object_del(params, row->name);
    }
    json_object_set_new(request, NAMES, names);

    g_autofree char *text = json_dumps(secrets, JSON_COMPACT);
    int file = text ? io_create_memfd("gantry-secrets", text) : -1;
    if (file < 0)
        wire_error_set_errno(error, WIRE_ERROR_FAILED,
                             "cannot pass the secret parameters to the task's process");
    return file;
}

static json_t *read_secrets_from_stdin(void)
{
    g_autoptr(GMappedFile) input = g_mapped_file_new_from_fd(STDIN_FILENO, FALSE, NULL);
    json_t *secrets = input ? json_loadb(g_mapped_file_get_contents(input),
                                         g_mapped_file_get_length(input), 0, NULL)
                            : NULL;
    g_auto(Descriptor) nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (nothing >= 0)
        (void)dup2(nothing, STDIN_FILENO);
    return secrets;
}

gboolean task_secrets_restore(json_t *request, GError **error)
{
    g_autoptr(json_t) secrets = read_secrets_from_stdin();
    JSON_EACH (name, json_object_get(request, NAMES))
        if (!json_object_get(secrets, json_string_value(name)))
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "gantryd was restarted, and keeps no record of the secret parameter "
                "'%s': start the task again",
                json_string_value(name));
    (void)json_object_update(json_object_get(request, "params"), secrets);
    return TRUE;
}
