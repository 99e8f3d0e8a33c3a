#include "tui/command/arguments.h"

#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/wire/message.h"
#include "backend/wire/values/accept.h"
#include "backend/wire/values/repeat.h"
#include "backend/wire/values/size_text.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/guests.h"
#include "tui/command/help.h"
#include "tui/command/output.h"
#include "tui/command/plan.h"
#include "tui/command/spelling.h"
#include "tui/command/warning.h"

#include <string.h>

enum { OBJECT_MAX = 1 << 20 /* bytes */ };

typedef struct {
    const Command *command;
    char *const *cursor;
    CommandOptions *options;
    Arguments *out;
    GPtrArray *required; /* the positional parameters, in order */
    GPtrArray *words;    /* the non-option arguments, borrowed */
    gboolean plain;      /* all further arguments are positional */
    guint before_dashes; /* the number of `words` that came before -- */
    json_t *for_one;     /* see ARGUMENTS_FOR_ONE_GUEST; may be NULL */
} Parser;

gboolean arguments_is_positional(const WireParameter *parameter)
{
    return parameter->required && strcmp(parameter->name, "confirm") != 0;
}

char arguments_get_short_option(const WireParameter *parameter)
{
    return text_is_any(parameter->name, "follow", "no_input", "yes") ? *parameter->name : '\0';
}

/* An object is given as JSON, or as the name of a file with it. */
static json_t *read_value(const WireParameter *parameter, const char *text, GError **error)
{
    if (parameter->type != WIRE_TYPE_OBJECT || text[strspn(text, " \t\r\n")] == '{')
        return wire_parameter_from_text(parameter, text, error);

    g_autofree char *content = text_file_read(text, OBJECT_MAX, error);
    if (!content)
        return NULL;

    json_t *value = wire_parameter_from_text(parameter, content, error);
    if (!value)
        return wire_fail_prefix_null(error, "%s: ", text_file_display_name(text));
    return value;
}

static gboolean set_parameter(Parser *parser, const WireParameter *parameter, const char *text,
                              GError **error)
{
    if (parameter->type == WIRE_TYPE_BYTES && *text == '+' &&
        wire_parameters_find(parser->command->parameters, "grow")) {
        wire_set_boolean(parser->out->params, "grow", true);
        text++;
    }
    /* A range value, FIRST-LAST, puts LAST in the parameter last_NAME, if that exists. */
    g_autofree char *last_name = g_strconcat("last_", parameter->name, NULL);
    const WireParameter *last = wire_parameters_find(parser->command->parameters, last_name);
    g_auto(GStrv) range = g_strsplit_set(last ? text : "", "-:", 2);
    if (last && range[0] && range[1]) {
        if (!set_parameter(parser, last, range[1], error))
            return FALSE;
        text = range[0];
    }

    g_autoptr(json_t) value = read_value(parameter, text, error);
    if (!value)
        return FALSE;

    g_autofree char *doubt = size_text_explain_implausible(parameter, text);
    if (doubt)
        command_print_warning("%s: %s", parameter->name, doubt);

    return repeat_add_value(parser->out->params, parameter, value, error);
}

/* Returns an option's value: the text after its =, or the next argument. */
static const char *next_option_value(Parser *parser, const char *equals, const char *option,
                                     GError **error)
{
    if (equals)
        return equals + 1;
    if (*parser->cursor)
        return *parser->cursor++;
    return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s needs a value", option);
}

static const WireParameter *find_option(const Parser *parser, const char *name)
{
    g_autofree char *key = g_strdelimit(g_strdup(name), "-", '_');
    const WireParameter *p = plan_find_option(parser->command, key);
    if (!p)
        p = wire_parameters_find(parser->command->parameters, key);
    return p && !arguments_is_positional(p) ? p : NULL;
}

/* Finds a backup option by the name that backup jobs or Proxmox VE use for it. */
static const WireParameter *find_synonym(const Parser *parser, const char *name)
{
    static const char *const synonyms[][2] = {{"exclude", "except"}, {"vmid", "guests"}};
    const char *ours = g_str_has_prefix(name, "keep-") ? name + strlen("keep-") : NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(synonyms); i++)
        if (g_str_equal(name, synonyms[i][0]))
            ours = synonyms[i][1];

    return ours && g_str_equal(parser->command->noun, "backup") ? find_option(parser, ours)
                                                                : NULL;
}

/* Fails for an unknown option. prefix and suffix surround its name as typed, e.g. "--" or
 * "=4G". */
static gboolean fail_unknown_option(const Parser *parser, const char *prefix, const char *name,
                                    const char *suffix, GError **error)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *command = command_name(parser->command);
    for (const WireParameter *p = parser->command->parameters; p->name; p++)
        if (!arguments_is_positional(p))
            g_ptr_array_add(names, g_strdelimit(g_strdup(p->name), "_", '-'));
    if (*prefix)
        g_ptr_array_add(names, g_strdup("json"));
    if (*prefix && command_can_detach(parser->command))
        g_ptr_array_add(names, g_strdup("no-wait"));

    const char *nearest = match_nearest_spelling(name, names);
    if (!nearest)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%s has no option %s%s; see gantry %s --help", command, prefix, name,
                         command);
    return wire_fail(error, WIRE_ERROR_PARAMS, "%s has no option %s%s. Did you mean %s%s%s?",
                     command, prefix, name, *prefix ? "--" : "", nearest, suffix);
}

/* Parses -H, -o and -F. Returns 1 if the option was consumed, 0 for any other, -1 on error. */
static int parse_global_option(Parser *parser, const char *word, const char *equals,
                               size_t length, GError **error)
{
    static const struct {
        const char *brief, *full;
    } globals[] = {{"-H", "--host"}, {"-o", "--output"}, {"-F", "--ssh-config"}};

    for (int i = 0; i < 3; i++) {
        gboolean full =
            strlen(globals[i].full) == length && strncmp(word, globals[i].full, length) == 0;
        gboolean attached = g_str_has_prefix(word, globals[i].brief) && word[1] != '-';
        if (!full && !attached)
            continue;

        const char *value = word + 2;
        if (!attached || !*value)
            value = next_option_value(parser, full ? equals : NULL, word, error);
        if (!value)
            return -1;

        if (i == 0) {
            g_ptr_array_add(parser->options->targets, g_strdup(value));
        } else if (i == 2) {
            text_replace_with_copy(&parser->options->ssh_config, value);
        } else if (!command_parse_output_format(value, &parser->options->format)) {
            return wire_fail_negative(error, WIRE_ERROR_PARAMS,
                                      "-o must be table, json or yaml");
        }
        return 1;
    }
    return 0;
}

/* Returns the parameter that the next positional argument is for, or NULL. */
static const WireParameter *next_positional_parameter(const Parser *parser)
{
    guint count = parser->required->len;
    if (parser->words->len < count)
        return parser->required->pdata[parser->words->len];
    const WireParameter *last = count ? parser->required->pdata[count - 1] : NULL;
    return last && last->type == WIRE_TYPE_STRINGS ? last : NULL;
}

/* Accepts Proxmox VE's form "--start 1" only if the value cannot be a positional argument. */
static gboolean next_word_is_flag_value(const Parser *parser, const WireParameter *parameter)
{
    g_autoptr(json_t) value =
        *parser->cursor ? wire_parameter_from_text(parameter, *parser->cursor, NULL) : NULL;
    return value && !next_positional_parameter(parser);
}

static gboolean parse_accept(Parser *parser, const char *equals, GError **error)
{
    const char *text = next_option_value(parser, equals, "--" ACCEPT_PARAMETER, error);
    if (!text)
        return FALSE;

    g_autoptr(json_t) names = wire_parameter_from_text(accept_parameter(), text, error);
    if (!names)
        return FALSE;

    parser->options->consent =
        consent_merge(parser->options->consent, consent_from_json(names));
    return TRUE;
}

static gboolean parse_option(Parser *parser, const char *word, GError **error)
{
    const char *equals = g_str_has_prefix(word, "--") ? strchr(word, '=') : NULL;
    size_t length = equals ? (size_t)(equals - word) : strlen(word);

    if (text_is_any(word, "--help", "-h")) {
        parser->out->help = TRUE;
        return TRUE;
    }
    if (g_str_equal(word, "--wide")) {
        output_set_wide();
        return TRUE;
    }
    if (g_str_equal(word, "--json")) {
        parser->options->format = OUTPUT_JSON;
        return TRUE;
    }

    const WireMethod *method = command_find_rpc_method(parser->command);
    const gboolean waits = (method && method->task) || command_can_detach(parser->command);
    if (g_str_equal(word, "--no-wait") && waits) {
        parser->out->no_wait = TRUE;
        return TRUE;
    }
    for (const WireParameter *p = parser->command->parameters; p->name; p++)
        if (word[1] == arguments_get_short_option(p) && !word[2])
            return set_parameter(parser, p, "true", error);

    /* A script need not know which commands ask. */
    if (text_is_any(word, "-y", "--yes") && !find_option(parser, "yes"))
        return TRUE;

    int global = parse_global_option(parser, word, equals, length, error);
    if (global)
        return global > 0;

    size_t dashes = strspn(word, "-");
    g_autofree char *name = g_strndup(word + dashes, length - dashes);
    const WireParameter *parameter = dashes == 2 ? find_option(parser, name) : NULL;
    if (!parameter && dashes == 2 && g_str_equal(name, ACCEPT_PARAMETER))
        return parse_accept(parser, equals, error);
    /* Accept --node NAME, which most commands have, also where the node is positional. */
    if (!parameter && parser->command->at_node && g_str_equal(name, "node") && word[1] == '-') {
        const char *node = next_option_value(parser, equals, word, error);
        if (node)
            g_ptr_array_add(parser->words, (gpointer)(gintptr)node);
        return node != NULL;
    }
    if (!parameter && !(parameter = find_synonym(parser, name)))
        return fail_unknown_option(parser, word[1] == '-' ? "--" : "-", name, "", error);

    if (parameter->type == WIRE_TYPE_BOOLEAN && !equals &&
        !next_word_is_flag_value(parser, parameter))
        return set_parameter(parser, parameter, "true", error);
    const char *value = next_option_value(parser, equals, word, error);
    return value && set_parameter(parser, parameter, value, error);
}

static gboolean is_assignment(const char *word)
{
    return word[strspn(word, G_CSET_a_2_z G_CSET_DIGITS "_-+")] == '=' && *word != '=';
}

/* Parses notes=TEXT, tags+=A and tags-=B, an alternative syntax for options. */
static gboolean parse_assignment(Parser *parser, const char *word, GError **error)
{
    const char *equals = strchr(word, '=');
    gboolean adds = equals[-1] == '+', removes = equals[-1] == '-';
    g_autofree char *stem =
        g_strndup(word, (size_t)(equals - word) - (adds || removes ? 1 : 0));
    g_autofree char *name = g_strconcat(adds ? "add_" : removes ? "remove_" : "", stem, NULL);

    const WireParameter *parameter = find_option(parser, name);
    if (!parameter)
        return fail_unknown_option(parser, "", stem, word + strlen(stem), error);
    return set_parameter(parser, parameter, equals + 1, error);
}

/* Options such as -H and -h are more likely the program's. */
static gboolean is_surely_own_option(const Parser *parser, char *const *word)
{
    if (g_str_equal(*word, "-o"))
        return text_is_any(word[1], "json", "yaml", "table");
    if (!g_str_has_prefix(*word, "--"))
        return text_is_any(*word, "-n");

    g_autofree char *name = g_strndup(*word + 2, strcspn(*word + 2, "="));
    return g_str_equal(name, "json") || find_option(parser, name);
}

/* Whether only further guests and options can stand between the cursor and a --. */
static gboolean may_guests_go_on(const Parser *parser)
{
    for (char *const *word = parser->cursor; *word; word++) {
        if (g_str_equal(*word, "--"))
            return TRUE;
        if (**word == '-' && !is_surely_own_option(parser, word))
            return FALSE;
    }
    return FALSE;
}

/* For the word after the first guest, which begins the program unless it is a guest too. */
static void begin_program(Parser *parser, const WireParameter *program)
{
    if (!parser->command->several || !may_guests_go_on(parser)) {
        parser->plain = TRUE;
        return;
    }

    parser->for_one = json_deep_copy(parser->out->params);
    (void)json_object_set_new(parser->for_one, program->name,
                              wire_array_from_strv(parser->cursor - 1));
}

static gboolean takes_program(const Parser *parser)
{
    const guint count = parser->required->len;
    return count > 0 && ((const WireParameter *)parser->required->pdata[count - 1])->verbatim;
}

static gboolean parse_positional(Parser *parser, const char *word, GError **error)
{
    const WireParameter *next = next_positional_parameter(parser);
    /* With --tag or --pool, no positional guest argument is expected. */
    GroupArguments groups =
        group_arguments(parser->command->several ? parser->out->params : NULL);
    const gboolean has_groups = groups.given.tag || groups.given.pool;
    if ((!next || has_groups) && !takes_program(parser) && is_assignment(word))
        return parse_assignment(parser, word, error);

    if (!g_utf8_validate(word, -1, NULL))
        return wire_fail(error, WIRE_ERROR_PARAMS, "an argument is not UTF-8");
    if (next && next->verbatim && !parser->plain && !parser->for_one)
        begin_program(parser, next);
    g_ptr_array_add(parser->words, (gpointer)(gintptr)word);
    return TRUE;
}

static gboolean fail_argument_count(const Parser *parser, const WireParameter *missing,
                                    const char *spare, GError **error)
{
    g_autofree char *name = command_name(parser->command),
                    *usage = help_positional_synopsis(parser->command);
    if (missing) {
        g_autofree char *upper = g_ascii_strup(missing->name, -1);
        g_autofree char *choices =
            missing->choices ? wire_parameter_describe_valid_values(missing) : NULL;
        const char *help = missing->type == WIRE_TYPE_BOOLEAN ? "on or off" : missing->help;
        return wire_fail_field(error, WIRE_ERROR_PARAMS, missing->name,
                               "%s is missing (%s): gantry %s %s", upper,
                               choices ? choices : help, name, usage);
    }

    const WireParameter *node = wire_parameters_find(parser->command->parameters, "node");
    const gboolean by_option = node && !arguments_is_positional(node) &&
                               g_strcmp0(parser->command->optional, "node") != 0;
    return wire_fail(error, WIRE_ERROR_PARAMS, "unexpected argument '%s': gantry %s%s%s%s",
                     spare, name, *usage ? " " : "", usage, by_option ? " [--node NODE]" : "");
}

/* Moves the leading guest arguments of `words` to `guests`, leaving one as a placeholder. */
static void extract_guest_arguments(Parser *parser)
{
    GPtrArray *guests = parser->out->guests, *words = parser->words;
    const WireParameter *first = parser->required->len ? parser->required->pdata[0] : NULL;
    if (!first || first->type != WIRE_TYPE_GUEST)
        return;

    GroupArguments groups =
        group_arguments(parser->command->several ? parser->out->params : NULL);
    guint least = groups.tag.count || groups.pool.count ? 0 : 1;
    const gboolean takes_spare_words = parser->command->several && !takes_program(parser);
    if (parser->command->several && takes_program(parser))
        least = MAX(least, parser->before_dashes);

    while (words->len > 0 &&
           (guests->len < least || (takes_spare_words && words->len >= parser->required->len)))
        g_ptr_array_add(guests, g_strdup(g_ptr_array_remove_index(words, 0)));

    STRINGS_EACH (tag, groups.tag)
        g_ptr_array_add(guests, g_strconcat(GUESTS_TAG, tag, NULL));
    STRINGS_EACH (pool, groups.pool)
        g_ptr_array_add(guests, g_strconcat(GUESTS_POOL, pool, NULL));

    if (guests->len > 0)
        g_ptr_array_insert(words, 0, guests->pdata[0]);
}

static gboolean assign_positionals(Parser *parser, GError **error)
{
    const GPtrArray *words = parser->words;
    const char *optional = parser->command->optional;
    guint at = 0;
    extract_guest_arguments(parser);

    PTR_EACH (const WireParameter, p, parser->required) {
        if (at == words->len)
            return fail_argument_count(parser, p, NULL, error);
        /* A positional list of predefined choices may be comma-separated, as in an option. */
        if (p->type != WIRE_TYPE_STRINGS || p->offers) {
            guint end = p->type == WIRE_TYPE_STRINGS ? words->len : at + 1;
            while (at < end)
                if (!set_parameter(parser, p, words->pdata[at++], error))
                    return FALSE;
            continue;
        }

        json_t *list = json_array();
        while (at < words->len)
            json_array_append_new(list, json_string(words->pdata[at++]));
        json_object_set_new(parser->out->params, p->name, list);
    }

    const WireParameter *more =
        optional ? wire_parameters_find(parser->command->parameters, optional) : NULL;
    while (at < words->len && more &&
           (more->type == WIRE_TYPE_STRINGS || !json_object_get(parser->out->params, optional)))
        if (!set_parameter(parser, more, words->pdata[at++], error))
            return FALSE;

    if (at != words->len)
        return fail_argument_count(parser, NULL, words->pdata[at], error);
    return TRUE;
}

static gboolean check_arguments(const Parser *parser, GError **error)
{
    const Command *command = parser->command;
    g_autoptr(GError) failure = NULL;
    g_autofree char *name = command_name(command);

    if (!wire_parameters_validate_values(name, command->parameters, parser->out->params,
                                         &failure) &&
        wire_error_reason(failure) != WIRE_REASON_NOT_CONFIRMED)
        return wire_pass(error, &failure);

    if (command->type && wire_parameter_find(command_find_rpc_method(command), "type"))
        wire_set_string(parser->out->params, "type", command->type);
    return TRUE;
}

static gboolean parse_words(Parser *parser, GError **error)
{
    while (*parser->cursor) {
        const char *word = *parser->cursor++;
        if (!parser->plain && g_str_equal(word, "--")) {
            parser->plain = TRUE;
            parser->before_dashes = parser->words->len;
        } else if (!parser->plain && word[0] == '-' && word[1]) {
            if (!parse_option(parser, word, error))
                return FALSE;
        } else if (!parse_positional(parser, word, error)) {
            return FALSE;
        }
    }
    return TRUE;
}

gboolean arguments_parse(const Command *command, char *const *words, CommandOptions *options,
                         Arguments *out, GError **error)
{
    g_auto(Arguments) made = {json_object(), g_ptr_array_new_with_free_func(g_free)};
    g_autoptr(GPtrArray) required = g_ptr_array_new(), plain_words = g_ptr_array_new();
    Parser parser = {command, words, options, &made, required, plain_words};
    for (const WireParameter *p = command->parameters; p->name; p++)
        if (arguments_is_positional(p))
            g_ptr_array_add(required, (gpointer)(gintptr)p);

    const gboolean is_parsed = parse_words(&parser, error);
    g_autoptr(json_t) for_one = parser.for_one;
    if (!is_parsed)
        return FALSE;

    if (!made.help && !(assign_positionals(&parser, error) && check_arguments(&parser, error)))
        return FALSE;

    if (for_one)
        (void)json_object_set(made.params, ARGUMENTS_FOR_ONE_GUEST, for_one);
    *out = made;
    made = (Arguments){0};
    return TRUE;
}

void arguments_clear(Arguments *arguments)
{
    json_decref(arguments->params);
    g_clear_pointer(&arguments->guests, g_ptr_array_unref);
    *arguments = (Arguments){0};
}
