/* Validates a request's parameters against its API route, and converts them to their types. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

enum { STRING_MAX = 65536, LIST_MAX = 1024 };

/* Declares the path parameters, such as {node} and {vmid}. */
static const ProxmoxParameter of_paths[] = {{"id", PROXMOX_STRING, .min = 1, .max = 64},
                                            {"kind", PROXMOX_STRING, .choices = "qemu|lxc"},
                                            {"node", PROXMOX_STRING, .min = 1, .max = 63},
                                            {"poolid", PROXMOX_STRING, .min = 1, .max = 64},
                                            {"sid", PROXMOX_STRING, .min = 3, .max = 64},
                                            {"snapname", PROXMOX_STRING, .min = 1, .max = 128},
                                            {"storage", PROXMOX_STRING, .min = 1, .max = 256},
                                            {"upid", PROXMOX_STRING, .min = 1, .max = 512},
                                            {"userid", PROXMOX_STRING, .min = 1, .max = 64},
                                            PROXMOX_VMID("vmid", FALSE),
                                            {"volume", PROXMOX_STRING, .min = 1, .max = 1024},
                                            PROXMOX_END};

const ProxmoxParameter *proxmox_parameter_find(const ProxmoxParameter *parameters,
                                               const char *name)
{
    for (const ProxmoxParameter *p = parameters; p && p->name; p++)
        if (proxmox_key_matches_pattern(p->name, name))
            return p;
    return NULL;
}

/* Expands an unambiguous prefix to the parameter's full name, or returns name unchanged. */
static const char *expand_abbreviated_parameter(const ProxmoxParameter *parameters,
                                                const char *name)
{
    const char *found = NULL;
    if (proxmox_parameter_find(parameters, name))
        return name;

    for (const ProxmoxParameter *p = parameters; p && p->name; p++) {
        if (g_ascii_strncasecmp(p->name, name, strlen(name)) != 0)
            continue;
        if (found || strchr(p->name, '['))
            return name;
        found = p->name;
    }
    return found ? found : name;
}

void proxmox_params_add(json_t *params, const char *name, const char *value)
{
    json_t *before = json_object_get(params, name);
    if (json_is_array(before))
        wire_array_add(before, value);
    else
        json_object_set_new(params, name,
                            before ? json_pack("[O,o]", before, wire_json_string_new(value))
                                   : wire_json_string_new(value));
}

static json_t *read_boolean(const json_t *value)
{
    g_autofree char *number = json_is_string(value) ? NULL : json_dumps(value, JSON_ENCODE_ANY);
    gboolean on;
    return proxmox_boolean_parse(number ? number : json_string_value(value), &on)
               ? json_boolean(on)
               : NULL;
}

static json_t *read_integer(const json_t *value, const ProxmoxParameter *parameter)
{
    gint64 min = parameter->min || parameter->max ? parameter->min : G_MININT64;
    gint64 max = parameter->min || parameter->max ? parameter->max : G_MAXINT64;

    const char *text = json_string_value(value);
    gint64 number = json_integer_value(value);
    if (!json_is_integer(value) &&
        !(text && g_ascii_string_to_signed(text, 10, G_MININT64, G_MAXINT64, &number, NULL)))
        return NULL;
    return number >= min && number <= max ? json_integer(number) : NULL;
}

static json_t *read_delimited_list(const json_t *value)
{
    g_autoptr(json_t) list = json_array();
    size_t count = json_is_array(value) ? json_array_size(value) : 1;
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_is_array(value) ? json_array_get(value, i) : value;
        g_autofree char *number =
            json_is_integer(item) ? json_dumps(item, JSON_ENCODE_ANY) : NULL;
        const char *text = number ? number : json_string_value(item);
        if (!text)
            return NULL;

        g_auto(GStrv) words = g_strsplit_set(text, ",; \t\r\n", -1);
        for (char **word = words; *word; word++)
            if (**word)
                json_array_append_new(list, json_string(*word));
    }
    return json_array_size(list) <= LIST_MAX ? json_incref(list) : NULL;
}

static json_t *parse_argv_parameter(const json_t *value)
{
    g_auto(GStrv) words = NULL;
    if (json_is_string(value))
        (void)g_shell_parse_argv(json_string_value(value), NULL, &words, NULL);

    g_autoptr(json_t) list = wire_array_from_strv(words);
    JSON_EACH (item, value)
        if (!json_is_string(item) || json_array_append(list, item) != 0)
            return NULL;
    return json_array_size(list) > 0 && json_array_size(list) <= LIST_MAX ? json_incref(list)
                                                                          : NULL;
}

static json_t *parse_string_parameter(const json_t *value, const ProxmoxParameter *parameter)
{
    gint64 max = parameter->max ? parameter->max : STRING_MAX;
    g_autofree char *made = json_is_number(value) ? json_dumps(value, JSON_ENCODE_ANY) : NULL;
    const char *text = made ? made : json_string_value(value);
    gint64 length = text ? (gint64)strlen(text) : -1;

    if (length < parameter->min || length > max ||
        (parameter->choices && !proxmox_word_is_one_of(text, parameter->choices)))
        return NULL;
    return json_string(text);
}

/* Reads a configuration key as a string. Only tags may be a list. */
static json_t *read_config_value(const json_t *value, const ProxmoxParameter *parameter)
{
    if (json_is_boolean(value))
        return json_string(json_is_true(value) ? "1" : "0");
    if (strcmp(parameter->name, "tags") != 0)
        return parse_string_parameter(value, parameter);

    g_autoptr(json_t) list = read_delimited_list(value);
    g_auto(GStrv) tags = wire_strings_dup(wire_strings_from_json(list));
    g_autofree char *text = g_strjoinv(";", tags);
    return list ? json_string(text) : NULL;
}

static json_t *parse_api_parameter_value(const json_t *value, const ProxmoxParameter *parameter)
{
    /* In form-encoded HTTP parameters, only a repeated key yields an array. */
    if (json_is_array(value) && json_array_size(value) == 1 &&
        parameter->type != PROXMOX_LIST && parameter->type != PROXMOX_ARRAY &&
        parameter->type != PROXMOX_TEXTS)
        value = json_array_get(value, 0);

    switch (parameter->type) {
    case PROXMOX_BOOLEAN:
        return read_boolean(value);
    case PROXMOX_INTEGER:
        return read_integer(value, parameter);
    case PROXMOX_LIST:
        return read_delimited_list(value);
    case PROXMOX_ARRAY:
        return parse_argv_parameter(value);
    case PROXMOX_TEXTS:
        return json_is_string(value) ? json_pack("[s]", json_string_value(value))
                                     : parse_argv_parameter(value);
    case PROXMOX_KEY:
        return read_config_value(value, parameter);
    case PROXMOX_STRING:
    default:
        return parse_string_parameter(value, parameter);
    }
}

static json_t *type_error_text(const ProxmoxParameter *parameter)
{
    switch (parameter->type) {
    case PROXMOX_BOOLEAN:
        return json_string("type check ('boolean') failed: it must be 1 or 0");
    case PROXMOX_INTEGER:
        if (parameter->min || parameter->max)
            return json_sprintf("type check ('integer') failed: it must be a whole number "
                                "from %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT,
                                parameter->min, parameter->max);
        return json_string("type check ('integer') failed: it must be a whole number");
    case PROXMOX_LIST:
    case PROXMOX_ARRAY:
    case PROXMOX_TEXTS:
        return json_string("it must be a list of words");
    case PROXMOX_STRING:
    case PROXMOX_KEY:
    default: {
        if (!parameter->choices)
            return json_sprintf("it must be a text of %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT
                                " bytes",
                                parameter->min, parameter->max ? parameter->max : STRING_MAX);
        g_auto(GStrv) words = g_strsplit(parameter->choices, "|", -1);
        g_autofree char *joined = g_strjoinv(", ", words);
        return json_sprintf("it must be one of %s", joined);
    }
    }
}

/* A parameter without an effect is refused, never silently ignored. */
static gboolean is_parameter_supported(const ProxmoxRoute *row,
                                       const ProxmoxParameter *parameter)
{
    return !parameter->refused && (!row->method || parameter->maps_to || parameter->ignored);
}

/* Clients send false or "" for options that their users have not set. */
static gboolean is_unset_value(const json_t *value)
{
    return json_is_false(value) || g_strcmp0(json_string_value(value), "") == 0;
}

static void check_parameter(const ProxmoxRoute *row, const char *name, const json_t *value,
                            json_t *params, json_t *errors)
{
    static const ProxmoxParameter any_text = {"", PROXMOX_STRING};
    const ProxmoxParameter *parameter = proxmox_parameter_find(row->parameters, name);
    const json_t *of_path = json_object_get(params, name);
    if (!parameter && of_path)
        parameter = proxmox_parameter_find(of_paths, name);
    if (!parameter && of_path)
        parameter = &any_text;
    if (!parameter) {
        wire_set_nonempty_string(
            errors, name, "the call has no such parameter here: 'pvesh usage PATH' lists them");
        return;
    }

    g_autoptr(json_t) typed = parse_api_parameter_value(value, parameter);
    if (!typed)
        json_object_set_new(errors, name, type_error_text(parameter));
    else if (of_path && !json_equal(of_path, typed))
        wire_set_nonempty_string(errors, name, "it conflicts with the value in the path");
    else if (!of_path && !is_parameter_supported(row, parameter) && !is_unset_value(typed))
        wire_set_nonempty_string(errors, name, "Gantry has nothing like it");
    if (typed && !of_path)
        json_object_set(params, name, typed);
}

gboolean proxmox_parameters_check(const ProxmoxRoute *row, const ProxmoxRequest *request,
                                  json_t *params, json_t *errors)
{
    JSON_MEMBERS (name, value, params) {
        const ProxmoxParameter *parameter = proxmox_parameter_find(of_paths, name);
        json_t *typed =
            parameter ? parse_api_parameter_value(value, parameter) : json_incref(value);
        if (typed)
            json_object_set_new(params, name, typed);
        else
            json_object_set_new(errors, name, type_error_text(parameter));
    }

    JSON_MEMBERS (key, given, request->params)
        check_parameter(
            row,
            request->abbreviated ? expand_abbreviated_parameter(row->parameters, key) : key,
            given, params, errors);

    for (const ProxmoxParameter *p = row->parameters; p && p->name; p++)
        if (p->required && !json_object_get(params, p->name) &&
            !json_object_get(errors, p->name))
            wire_set_nonempty_string(errors, p->name,
                                     "property is missing and it is not optional");
    return json_object_size(errors) == 0;
}
