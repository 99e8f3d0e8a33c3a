#include "backend/ceph/tool.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/text.h"

static int timeout_seconds = 40;

void ceph_use_long_command_timeout(void)
{
    timeout_seconds = 180;
}

gboolean ceph_redact_keys_in_error(GError **error)
{
    if (!error || !*error)
        return FALSE;

    /* Also matches a Ceph key that was cut short when the message was truncated. */
    g_autoptr(GRegex) key = g_regex_new("\\bAQ[A-Za-z0-9+/]{10,}=*", 0, 0, NULL);
    char *text = g_regex_replace_literal(key, (*error)->message, -1, 0, WIRE_REDACTED, 0, NULL);
    if (text)
        text_replace_owned(&(*error)->message, text);
    return FALSE;
}

static gboolean run_ceph(const CephAccess *access, const char *const *arguments,
                         gboolean as_json, char **output, GError **error)
{
    const CephAccess given = access ? *access : (CephAccess){0};
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    /* By default the ceph command waits five minutes to connect to a Ceph monitor. */
    g_strv_builder_add_many(builder, "ceph", "--connect-timeout=15", NULL);
    if (given.config)
        g_strv_builder_add_many(builder, "--conf", given.config, NULL);
    if (given.user)
        g_strv_builder_add_many(builder, "--id", given.user, NULL);
    if (given.key)
        g_strv_builder_add(builder, "--keyfile=/dev/stdin");
    if (as_json)
        g_strv_builder_add(builder, "--format=json");
    for (; *arguments; arguments++)
        g_strv_builder_add(builder, *arguments);

    g_auto(GStrv) argv = g_strv_builder_end(builder);
    if (program_run_with_input((const char *const *)argv, given.key,
                               given.short_timeout ? timeout_seconds / 4 : timeout_seconds,
                               output, error))
        return TRUE;
    return ceph_redact_keys_in_error(error);
}

gboolean ceph_run(const CephAccess *access, const char *const *arguments, char **output,
                  GError **error)
{
    return run_ceph(access, arguments, FALSE, output, error);
}

json_t *ceph_query(const CephAccess *access, const char *const *arguments, GError **error)
{
    g_autofree char *output = NULL;
    if (!run_ceph(access, arguments, TRUE, &output, error))
        return NULL;

    /* Ceph prints unsigned 64-bit numbers, such as feature masks, that exceed json_int_t. */
    g_autoptr(GRegex) huge = g_regex_new("(\":\\s*)\\d{19,}(?=\\s*[,}])", 0, 0, NULL);
    g_autofree char *text = g_regex_replace(huge, output, -1, 0, "\\1null", 0, NULL);
    json_t *answer = text ? json_loads(text, 0, NULL) : NULL;
    if (!answer)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "'ceph %s' printed no valid JSON",
                              arguments[0]);
    return answer;
}
