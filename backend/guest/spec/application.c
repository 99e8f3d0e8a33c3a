#include "backend/guest/spec/application.h"

#include "backend/base/error.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"
#include "backend/wire/values/variables.h"

#include <signal.h>
#include <string.h>

#define DEFAULT_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { SECRET_MIN = 4 /* bytes */ };

static const char *const user_fields[] = {"env",     "entrypoint", "command",
                                          "run_as",  "workdir",    "stop_signal",
                                          "restart", "share_data", NULL};
static const char *const secret_texts[] = {"entrypoint", "command", "oci_config", NULL};

gboolean guest_is_application(const GuestSpec *spec)
{
    return spec && spec->oci_config;
}

gboolean guest_application_has_field(const char *name)
{
    return g_strv_contains(user_fields, name) ||
           text_is_any(name, "oci_image", "oci_digest", "oci_config", "copy_of");
}

/* ---- merging the image's and the user's values ---- */

int guest_application_parse_signal(const char *text)
{
    guint64 number;
    if (g_ascii_string_to_unsigned(text, 10, 1, SIGRTMAX, &number, NULL))
        return (int)number;

    if (g_ascii_strncasecmp(text, "SIG", 3) == 0)
        text += 3;

    for (int known = 1; known <= SIGRTMAX; known++) {
        g_autofree char *name = known < SIGRTMIN
                                    ? g_strdup(sigabbrev_np(known))
                                    : g_strdup_printf("RTMIN+%d", known - SIGRTMIN);
        if (name && g_ascii_strcasecmp(name, text) == 0)
            return known;
    }
    return 0;
}

/* Adds the words of the user's line, or else the image's. Both may be NULL. */
static void add_words(GStrvBuilder *command, const char *line, const json_t *of_image)
{
    g_auto(GStrv) words = line ? guest_args_split(line) : NULL;
    for (char **word = words; word && *word; word++)
        g_strv_builder_add(command, *word);
    if (line)
        return;

    /* ENTRYPOINT [""] clears that of a base image. */
    JSON_EACH (word, of_image)
        if (json_is_string(word) && (json_string_length(word) || json_array_size(of_image) > 1))
            g_strv_builder_add(command, json_string_value(word));
}

static const char *choose(const char *of_user, const json_t *image, const char *key)
{
    return of_user ? of_user : wire_get_string(image, key, "");
}

GuestLaunch guest_application_resolve(const GuestSpec *spec)
{
    g_autoptr(json_t) image = json_loads(spec->oci_config, 0, NULL);

    g_autoptr(GStrvBuilder) command = g_strv_builder_new();
    add_words(command, spec->entrypoint, json_object_get(image, "Entrypoint"));
    add_words(command, spec->command, spec->entrypoint ? NULL : json_object_get(image, "Cmd"));

    json_t *variables = json_pack("[s]", DEFAULT_PATH);
    if (spec->hostname)
        wire_array_add_printf(variables, "HOSTNAME=%s", spec->hostname);
    variables_merge(variables, json_object_get(image, "Env"));
    variables_merge(variables, spec->env.items);

    const int stop_signal =
        guest_application_parse_signal(choose(spec->stop_signal, image, "StopSignal"));
    return (GuestLaunch){
        .command = g_strv_builder_end(command),
        .variables = variables,
        .user = g_strdup(choose(spec->run_as, image, "User")),
        .directory = g_build_filename("/", choose(spec->workdir, image, "WorkingDir"), NULL),
        .stop_signal = stop_signal ? stop_signal : SIGTERM,
        .closes_input = json_is_false(json_object_get(image, "OpenStdin")),
    };
}

void guest_launch_clear(GuestLaunch *launch)
{
    g_strfreev(launch->command);
    json_decref(launch->variables);
    g_free(launch->user);
    g_free(launch->directory);
}

/* ---- checking and changing ---- */

static gboolean check_command(const json_t *fields, const char *name, GError **error)
{
    const char *line = wire_get_string(fields, name, "");
    g_auto(GStrv) words = guest_args_split(line);
    if (!words)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name,
                               "the %s has a quote that is not closed", name);

    g_autoptr(json_t) list = json_loads(line, 0, NULL);
    if (json_is_array(list))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name,
                               "the %s is a JSON list: write it as in a shell, such as "
                               "nginx -g 'daemon off;'",
                               name);
    return TRUE;
}

gboolean guest_application_check_fields(const json_t *fields, GError **error)
{
    const json_t *variables = json_object_get(fields, "env");
    if (!variables_check(variables, "env", error))
        return FALSE;

    size_t bytes = 0;
    JSON_EACH (variable, variables)
        bytes += json_string_length(variable);
    if (bytes > GUEST_APPLICATION_BYTES_MAX)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "env",
                               "the variables have %zu bytes, and the limit is %d: put large "
                               "values into files in a volume",
                               bytes, GUEST_APPLICATION_BYTES_MAX);

    if (!check_command(fields, "entrypoint", error))
        return FALSE;
    return check_command(fields, "command", error);
}

gboolean guest_application_check_applies(const GuestSpec *spec, GError **error)
{
    if (guest_is_application(spec))
        return TRUE;

    for (const char *const *name = user_fields; *name; name++) {
        const WireMember *field = guest_spec_find_field(&guest_spec_part_guest, *name);
        g_autoptr(json_t) value = guest_field_get(field, spec);
        if (json_is_string(value) || json_is_true(value) || json_array_size(value) > 0)
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, *name,
                "%s is for the application of an OCI image, but %s has an init "
                "of its own. If Gantry 0.3.0 made it from such an image, "
                "'gantry guest update' converts it",
                *name, spec->name);
    }
    return TRUE;
}

gboolean guest_application_merge_variables(const GuestSpec *spec, json_t *fields,
                                           GError **error)
{
    const json_t *given = json_object_get(fields, "env");
    const json_t *from_file = json_object_get(fields, "env_file");
    const json_t *removed = json_object_get(fields, "unset_env");
    if (!given && !from_file && !removed)
        return TRUE;

    g_autoptr(json_t) variables = json_array();
    variables_merge(variables, spec->env.items);
    STRINGS_EACH (name, wire_strings_from_json(removed))
        if (!variables_remove(variables, name))
            return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "unset_env",
                                   "you have set no variable %.*s for %s; one of the image can "
                                   "only get another value",
                                   (int)strcspn(name, "="), name, spec->name);
    variables_merge(variables, from_file);
    variables_merge(variables, given);

    (void)json_object_del(fields, "env_file");
    (void)json_object_del(fields, "unset_env");
    json_object_set(fields, "env", json_array_size(variables) ? variables : json_null());
    return TRUE;
}

/* ---- secrets ---- */

void guest_application_hide_secrets(json_t *fields)
{
    for (const char *const *name = secret_texts; *name; name++)
        if (json_is_string(json_object_get(fields, *name)))
            wire_set_string(fields, *name, GUEST_PASSWORD_HIDDEN);

    const json_t *variables = json_object_get(fields, "env");
    if (!json_is_array(variables))
        return;

    json_t *hidden = json_array();
    STRINGS_EACH (variable, wire_strings_from_json(variables))
        wire_array_add_printf(hidden, "%.*s=" GUEST_PASSWORD_HIDDEN,
                              (int)strcspn(variable, "="), variable);
    json_object_set_new(fields, "env", hidden);
}

void guest_application_restore_secrets(GuestSpec *spec, const GuestSpec *old)
{
    if (!guest_is_application(old))
        return;

    for (const char *const *name = secret_texts; *name; name++) {
        const WireMember *field = guest_spec_find_field(&guest_spec_part_guest, *name);
        g_autoptr(json_t) value = guest_field_get(field, spec);
        if (text_is_any(json_string_value(value), GUEST_PASSWORD_HIDDEN))
            (void)guest_field_set(spec, field, spec, guest_field_get(field, old));
    }
    if (spec->env.count == 0)
        return;

    json_t *variables = guest_spec_own_json_ref(spec, json_array());
    STRINGS_EACH (variable, spec->env) {
        const char *before = variables_find(old->env.items, variable);
        const gboolean hidden =
            g_str_equal(variables_get_value(variable), GUEST_PASSWORD_HIDDEN);
        variables_set(variables, hidden && before ? before : variable);
    }
    spec->env = wire_strings_from_json(variables);
}

/* Overwrites the secret in `masked`, a copy of text. Secrets may overlap, so the search is in
 * the original. */
static void mask_secret(const char *text, char *masked, const char *secret)
{
    g_auto(GStrv) lines = g_strsplit_set(secret, "\r\n", -1);
    for (char **line = lines; *line; line++) {
        const size_t length = strlen(*line);
        if (length < SECRET_MIN)
            continue;

        for (const char *found = strstr(text, *line); found; found = strstr(found + 1, *line))
            memset(masked + (found - text), '\0', length);
    }
}

void guest_application_mask_output(const GuestSpec *spec, GString *text)
{
    g_autofree char *masked = g_strdup(text->str);
    STRINGS_EACH (variable, spec->env)
        mask_secret(text->str, masked, variables_get_value(variable));

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    add_words(builder, spec->entrypoint, NULL);
    add_words(builder, spec->command, NULL);
    g_auto(GStrv) words = g_strv_builder_end(builder);
    for (char **word = words; *word; word++) {
        mask_secret(text->str, masked, *word);
        mask_secret(text->str, masked, variables_get_value(*word));
    }

    const size_t length = strlen(text->str);
    g_string_truncate(text, 0);
    for (size_t i = 0; i < length; i++) {
        if (masked[i])
            g_string_append_c(text, masked[i]);
        else if (i == 0 || masked[i - 1])
            g_string_append(text, WIRE_REDACTED);
    }
}
