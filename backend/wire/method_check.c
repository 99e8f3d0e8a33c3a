/* Validates parameters against their method's table row, and parses parameter values from
 * text. */
#include "backend/wire/method.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/size.h"
#include "backend/wire/message.h"
#include "backend/wire/values/accept.h"
#include "backend/wire/values/json_text.h"
#include "backend/wire/values/number_text.h"
#include "backend/wire/values/size_text.h"
#include "backend/wire/values/ssh_key.h"
#include "backend/wire/values/url.h"

#include <arpa/inet.h>
#include <string.h>

#define FRACTION_MIN 0.01 /* smallest CPU share: the kernel's minimum CFS quota */

enum { STRINGS_MAX = 1024, LINE_MAX_BYTES = 1024, MIB = 1 << 20 };

static void get_parameter_min_max(const WireParameter *parameter, gint64 *min, gint64 *max)
{
    *min = parameter->min;
    *max = parameter->max;
    if (*min || *max)
        return;

    switch (parameter->type) {
    case WIRE_TYPE_INTEGER:
        *min = G_MININT64;
        *max = G_MAXINT64;
        break;
    case WIRE_TYPE_BYTES:
        *max = G_MAXINT64;
        break;
    case WIRE_TYPE_STRINGS:
        *max = STRINGS_MAX;
        break;
    case WIRE_TYPE_GUEST:
    case WIRE_TYPE_TASK:
        *min = 1;
        *max = 256;
        break;
    default:
        *max = WIRE_STRING_MAX;
    }
}

/* A number of CPUs may have decimals. */
static gboolean accepts_decimals(const WireParameter *parameter)
{
    return g_strcmp0(parameter->unit, "CPUs") == 0;
}

static gboolean choices_contain_word(const char *choices, const char *word)
{
    g_auto(GStrv) words = g_strsplit(choices, "|", -1);
    return g_strv_contains((const char *const *)words, word);
}

static char *describe_bytes(gint64 min, gint64 max)
{
    g_autofree char *least = size_format((guint64)min);
    g_autofree char *most = size_format((guint64)max);
    if (max == G_MAXINT64)
        return g_strdup("a size, such as 512M or 20G");
    return g_strdup_printf("a size from %s to %s, such as 512M or 20G", least, most);
}

WireNames wire_parameter_get_object_kind(const WireParameter *parameter)
{
    return parameter->type == WIRE_TYPE_GUEST  ? WIRE_NAMES_GUEST
           : parameter->type == WIRE_TYPE_TASK ? WIRE_NAMES_TASK
                                               : parameter->names;
}

const char *wire_object_kind_display_name(WireNames names)
{
    static const char *const nouns[WIRE_NAMES_COUNT] = {
        [WIRE_NAMES_GUEST] = "guest",     [WIRE_NAMES_TASK] = "task",
        [WIRE_NAMES_NODE] = "node",       [WIRE_NAMES_STORAGE] = "storage",
        [WIRE_NAMES_BRIDGE] = "bridge",   [WIRE_NAMES_POOL] = "pool",
        [WIRE_NAMES_TAG] = "tag",         [WIRE_NAMES_MEDIUM] = "image",
        [WIRE_NAMES_FILE] = "file",       [WIRE_NAMES_BACKUP] = "backup",
        [WIRE_NAMES_NETWORK] = "network", [WIRE_NAMES_SNAPSHOT] = "snapshot"};
    return nouns[names] ? nouns[names] : "value";
}

char *wire_parameter_describe_valid_values(const WireParameter *parameter)
{
    gint64 min, max;
    if (parameter->choices) {
        g_auto(GStrv) words = g_strsplit(parameter->choices, "|", -1);
        g_autofree char *joined = g_strjoinv(", ", words);
        return g_strdup_printf(
            "%s of %s", parameter->type == WIRE_TYPE_STRINGS ? "one or more" : "one", joined);
    }

    get_parameter_min_max(parameter, &min, &max);
    switch (parameter->type) {
    case WIRE_TYPE_INTEGER:
        if (max == G_MAXINT64)
            return g_strdup_printf("a whole number from %" G_GINT64_FORMAT, min);
        if (accepts_decimals(parameter))
            return g_strdup_printf(
                "0, or a number from " G_STRINGIFY(FRACTION_MIN) " to %" G_GINT64_FORMAT, max);
        return g_strdup_printf("a whole number from %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT,
                               min, max);
    case WIRE_TYPE_BYTES:
        return describe_bytes(min, max);
    case WIRE_TYPE_BOOLEAN:
        return g_strdup("true or false");
    case WIRE_TYPE_STRINGS:
        return g_strdup_printf("a list of %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT " strings",
                               min, max);
    case WIRE_TYPE_GUEST:
        return g_strdup("a guest: vm/100, 100 or a name");
    case WIRE_TYPE_OBJECT:
        return g_strdup("a JSON object");
    case WIRE_TYPE_TASK:
        return g_strdup("a task's identifier");
    case WIRE_TYPE_STRING:
    default:
        if (min == max)
            return g_strdup_printf("a string of %" G_GINT64_FORMAT " bytes", max);
        return g_strdup_printf("a string of %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT " bytes",
                               min, max);
    }
}

static gboolean is_valid_parameter_value(const WireParameter *parameter, const json_t *value)
{
    gint64 min, max;
    get_parameter_min_max(parameter, &min, &max);
    if (accepts_decimals(parameter) && json_is_real(value))
        return json_real_value(value) == 0 || (json_real_value(value) >= FRACTION_MIN &&
                                               json_real_value(value) <= (double)max);

    switch (parameter->type) {
    case WIRE_TYPE_INTEGER:
    case WIRE_TYPE_BYTES:
        return json_is_integer(value) && json_integer_value(value) >= min &&
               json_integer_value(value) <= max;
    case WIRE_TYPE_BOOLEAN:
        return json_is_boolean(value);
    case WIRE_TYPE_OBJECT:
        return json_is_object(value);
    case WIRE_TYPE_STRINGS: {
        gint64 count = (gint64)json_array_size(value);
        if (!json_is_array(value) || count < min || count > max)
            return FALSE;
        JSON_EACH (item, value)
            if (!json_is_string(item) || json_string_length(item) > WIRE_STRING_MAX ||
                (parameter->choices &&
                 !choices_contain_word(parameter->choices, json_string_value(item))))
                return FALSE;
        return TRUE;
    }
    default: {
        if (!json_is_string(value))
            return FALSE;
        gint64 length = (gint64)json_string_length(value);
        return length >= min && length <= max &&
               (!parameter->choices ||
                choices_contain_word(parameter->choices, json_string_value(value)));
    }
    }
}

/* A string limited to LINE_MAX_BYTES or less must be a single line: it goes into line-based
 * files, such as a container's configuration, where an injected line could be a hook that runs
 * as root. So it may have no control characters except tab. The same applies to list items,
 * unless the parameter is `verbatim`. */
static gboolean is_single_line(const char *text)
{
    for (; *text; text++)
        if (g_ascii_iscntrl(*text) && *text != '\t')
            return FALSE;
    return TRUE;
}

static gboolean is_single_line_if_required(const WireParameter *parameter, const json_t *value)
{
    gint64 min, max;
    get_parameter_min_max(parameter, &min, &max);
    JSON_EACH (word, value)
        if (!parameter->verbatim && !is_single_line(json_string_value(word)))
            return FALSE;
    return !json_is_string(value) || max > LINE_MAX_BYTES ||
           is_single_line(json_string_value(value));
}

const WireParameter *wire_parameters_find(const WireParameter *parameters, const char *name)
{
    for (const WireParameter *p = parameters; p && p->name; p++)
        if (strcmp(p->name, name) == 0)
            return p;
    return NULL;
}

const WireParameter *wire_parameter_find(const WireMethod *method, const char *name)
{
    return wire_parameters_find(method->parameters, name);
}

/* Evaluates a condition such as "kind=dir|btrfs" or "unprivileged=no". Returns if_missing if
 * params lack that parameter. */
static gboolean condition_holds(const char *condition, const json_t *params,
                                gboolean if_missing)
{
    const char *equals = condition ? strchr(condition, '=') : NULL;
    if (!equals)
        return if_missing;
    g_autofree char *name = g_strndup(condition, (size_t)(equals - condition));
    const json_t *given = json_object_get(params, name);
    if (json_is_boolean(given))
        return choices_contain_word(equals + 1, json_is_true(given) ? "yes" : "no");

    const char *value = json_string_value(given);
    return value ? choices_contain_word(equals + 1, value) : if_missing;
}

gboolean wire_parameter_condition_holds(const WireParameter *parameter, const json_t *params)
{
    return condition_holds(parameter->when, params, TRUE);
}

const char *wire_parameter_default(const WireParameter *parameter, const json_t *params)
{
    return condition_holds(parameter->unless.when, params, FALSE) ? parameter->unless.initial
                                                                  : parameter->initial;
}

void wire_method_add_defaults(const WireMethod *method, json_t *params)
{
    for (const WireParameter *p = method->parameters; p && p->name; p++) {
        const char *initial = wire_parameter_default(p, params);
        if (initial && !json_object_get(params, p->name) &&
            wire_parameter_condition_holds(p, params))
            json_object_set_new(params, p->name, wire_parameter_from_text(p, initial, NULL));
    }
}

gboolean wire_method_check_params(const WireMethod *method, const json_t *params,
                                  GError **error)
{
    return wire_parameters_validate_values(method->name, method->parameters, params, error);
}

gboolean wire_parameters_validate_values(const char *subject, const WireParameter *parameters,
                                         const json_t *params, GError **error)
{
    JSON_MEMBERS (key, value, params) {
        const WireParameter *parameter = wire_parameters_find(parameters, key);
        if (!parameter && g_str_equal(key, ACCEPT_PARAMETER)) {
            if (!accept_check(value, error))
                return wire_fail_prefix(error, "%s: ", subject);
            continue;
        }
        if (!parameter)
            return wire_fail_reason(error, WIRE_REASON_UNKNOWN_PARAMETER, WIRE_ERROR_PARAMS,
                                    key, "%s has no parameter '%s'", subject, key);
        if (parameter->type == WIRE_TYPE_BYTES && !json_is_integer(value))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, key,
                "%s: parameter '%s' must be a whole number of bytes, without quotes or a unit",
                subject, key);
        if (!is_valid_parameter_value(parameter, value)) {
            g_autofree char *expected = wire_parameter_describe_valid_values(parameter);
            return wire_fail_field(error, WIRE_ERROR_PARAMS, key,
                                   "%s: parameter '%s' must be %s", subject, key, expected);
        }
        if (!is_single_line_if_required(parameter, value))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, key,
                "%s: parameter '%s' must be a line, without control characters", subject, key);
        if (!wire_parameter_condition_holds(parameter, params))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, key,
                                   "%s: parameter '%s' is only for %s", subject, key,
                                   parameter->when);
    }

    for (const WireParameter *p = parameters; p && p->name; p++) {
        if (p->required && !json_object_get(params, p->name) &&
            wire_parameter_condition_holds(p, params)) {
            g_autofree char *expected = wire_parameter_describe_valid_values(p);
            const WireReason reason = g_str_equal(p->name, "confirm")
                                          ? WIRE_REASON_NOT_CONFIRMED
                                          : WIRE_REASON_MISSING_PARAMETER;
            return wire_fail_reason(error, reason, WIRE_ERROR_PARAMS, p->name,
                                    "%s needs the parameter '%s': %s", subject, p->name,
                                    expected);
        }
    }
    return TRUE;
}

static char *regex_replace(const char *text, const char *pattern, const char *replacement)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, 0, 0, NULL);
    return g_regex_replace(regex, text, -1, 0, replacement, 0, NULL);
}

static json_t *size_from_text(const WireParameter *parameter, const char *text)
{
    guint64 bytes = 0;
    if (!size_text_parse(parameter, text, &bytes))
        return NULL;
    return json_integer((json_int_t)bytes);
}

static json_t *boolean_from_text(const char *text)
{
    g_autofree char *word = g_ascii_strdown(text, -1);
    return choices_contain_word("true|yes|y|on|1", word)    ? json_true()
           : choices_contain_word("false|no|n|off|0", word) ? json_false()
                                                            : NULL;
}

/* Normalizes 52-54-00-12-34-56, 5254.0012.3456 or 525400123456 to the form with colons. */
static char *normalize_mac(const char *text)
{
    g_autofree char *digits = regex_replace(text, "[-.:]", "");
    return g_regex_match_simple("^[[:xdigit:]]{12}$", digits, 0, 0)
               ? regex_replace(digits, "(..)(?=.)", "\\1:")
               : g_strdup(text);
}

/* Normalizes an address to lower case, with a prefix length instead of a netmask. */
static char *normalize_address(const char *text)
{
    const char *mask = strpbrk(text, "/ ");
    struct in_addr bits;
    if (!mask || inet_pton(AF_INET, mask + strspn(mask, "/ "), &bits) != 1)
        return g_ascii_strdown(text, -1);

    guint32 hosts = ~ntohl(bits.s_addr);
    if (hosts & (hosts + 1))
        return g_strdup(text);
    return g_strdup_printf("%.*s/%d", (int)(mask - text), text, 32 - __builtin_popcount(hosts));
}

/* Whether the word is the choice, or the everyday name of what Proxmox VE calls so. */
static gboolean means_choice(const char *word, const char *choice)
{
    static const char *const synonyms[][2] = {
        {"ovmf", "uefi|efi"}, {"seabios", "bios|legacy"}, {"l26", "linux"}, {"pc", "i440fx"}};

    g_autofree char *lower = g_ascii_strdown(word, -1);
    for (size_t i = 0; i < G_N_ELEMENTS(synonyms); i++)
        if (g_str_equal(choice, synonyms[i][0]) && choices_contain_word(synonyms[i][1], lower))
            return TRUE;
    return g_ascii_strcasecmp(choice, word) == 0;
}

/* Returns the canonical spelling of a string or a list item. */
static json_t *normalize_string_parameter(const WireParameter *parameter, const char *text)
{
    g_autofree char *bare = g_strstrip(g_strdup(text));
    SPLIT_EACH (choice, parameter->choices, "|")
        if (means_choice(bare, choice))
            return json_string(choice);

    g_autofree char *spelled = NULL;
    if (parameter->names == WIRE_NAMES_MAC)
        spelled = normalize_mac(bare);
    else if (parameter->names == WIRE_NAMES_ADDRESS)
        spelled = normalize_address(bare);
    else if (parameter->names == WIRE_NAMES_SERVERS)
        spelled = g_strstrip(regex_replace(bare, "[\\s,;]+", " "));
    else if (parameter->syntax == WIRE_SYNTAX_URL)
        spelled = url_normalize(text);
    return json_string(spelled ? spelled : text);
}

static json_t *parse_list_parameter(const WireParameter *parameter, const char *text)
{
    if (parameter->syntax == WIRE_SYNTAX_VARIABLES) /* a value may have commas */
        return json_pack("[s]", text);

    json_t *list = json_array();
    g_auto(GStrv) words = parameter->syntax == WIRE_SYNTAX_SSH_KEYS ? ssh_keys_split_list(text)
                                                                    : g_strsplit(text, ",", -1);
    for (char **word = words; *word; word++) {
        if (word != words) /* allows a space after the comma: "a, b" */
            (void)g_strchug(*word);
        if (**word)
            json_array_append_new(list, normalize_string_parameter(parameter, *word));
    }
    return list;
}

static json_t *number_from_text(const WireParameter *parameter, const char *text)
{
    if (accepts_decimals(parameter) &&
        g_regex_match_simple("^(\\d*\\.\\d+|\\d+,\\d\\d?)$", text, 0, 0)) {
        g_autofree char *with_point = g_strdelimit(g_strdup(text), ",", '.');
        return json_real(g_ascii_strtod(with_point, NULL));
    }

    gint64 number;
    if (!number_text_parse(parameter, text, &number))
        return NULL;
    return json_integer(number);
}

/* Returns NULL for invalid text, and sets `cause` if the parser knows one. */
static json_t *value_from_text(const WireParameter *parameter, const char *text, GError **cause)
{
    g_autofree char *bare = g_strstrip(g_strdup(text));

    switch (parameter->type) {
    case WIRE_TYPE_INTEGER:
        return number_from_text(parameter, bare);
    case WIRE_TYPE_BYTES:
        return size_from_text(parameter, bare);
    case WIRE_TYPE_BOOLEAN:
        return boolean_from_text(bare);
    case WIRE_TYPE_OBJECT:
        return json_text_parse_object(text, 0, cause);
    case WIRE_TYPE_STRINGS:
        return parse_list_parameter(parameter, text);
    default:
        return normalize_string_parameter(parameter, text);
    }
}

json_t *wire_parameter_from_text(const WireParameter *parameter, const char *text,
                                 GError **error)
{
    if (!g_utf8_validate(text, -1, NULL))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, parameter->name,
                                    "%s is not UTF-8", parameter->name);

    g_autoptr(GError) cause = NULL;
    g_autoptr(json_t) value = value_from_text(parameter, text, &cause);
    if (value && is_valid_parameter_value(parameter, value))
        return g_steal_pointer(&value);

    g_autofree char *expected = parameter->names == WIRE_NAMES_MAC
                                    ? g_strdup("a MAC address, such as 52:54:00:12:34:56")
                                    : wire_parameter_describe_valid_values(parameter);
    g_autofree char *why = NULL;
    if (cause)
        why = g_strdup(cause->message);
    else if (parameter->type == WIRE_TYPE_BYTES)
        why = size_text_explain_refusal(parameter, text);
    else if (number_text_get_unit(parameter))
        why = g_strconcat("its unit is ", number_text_get_unit(parameter), NULL);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, parameter->name, "%s must be %s%s%s",
                                parameter->name, expected, why ? "; " : "", why ? why : "");
}

char *wire_parameter_to_text(const WireParameter *row, const json_t *value)
{
    static const char units[] = "\0KMGTP";
    json_int_t number = json_integer_value(value);
    size_t unit = 0;
    while (row->type == WIRE_TYPE_BYTES && number && number % 1024 == 0 && units[unit + 1]) {
        number /= 1024;
        unit++;
    }

    if (unit)
        return g_strdup_printf("%" JSON_INTEGER_FORMAT "%c", number, units[unit]);
    if (json_is_integer(value))
        return g_strdup_printf("%" JSON_INTEGER_FORMAT "%s", number,
                               row->type == WIRE_TYPE_BYTES && number > 0 && number < MIB ? "B"
                                                                                          : "");

    char decimal[G_ASCII_DTOSTR_BUF_SIZE];
    if (json_is_real(value))
        return g_strdup(g_ascii_formatd(decimal, sizeof decimal, "%g", json_real_value(value)));
    if (json_is_boolean(value))
        return g_strdup(json_is_true(value) ? "yes" : "no");
    if (json_is_object(value))
        return json_dumps(value, JSON_COMPACT); /* g_free() works: g_malloc() is malloc() */
    if (!json_is_array(value))
        return g_strdup(json_string_value(value));

    GString *text = g_string_new(NULL);
    JSON_EACH (word, value)
        g_string_append_printf(text, "%s%s", EACH_INDEX(word) ? "," : "",
                               json_string_value(word));
    return g_string_free(text, FALSE);
}
