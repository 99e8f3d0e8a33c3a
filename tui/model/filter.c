#include "tui/model/filter.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/vocabulary.h"
#include "tui/model/units.h"

#include <math.h>
#include <string.h>

enum { TERMS_MAX = 32, TEXT_MAX = 1024 };

typedef enum { OP_HAS, OP_IS, OP_LESS, OP_LESS_EQUAL, OP_MORE, OP_MORE_EQUAL } Operator;

typedef struct {
    bool negated;
    int field; /* -1: every text field */
    Operator op;
    bool unknown;        /* field:- */
    char *text, *folded; /* the term's value as typed, and normalized and case-folded */
    double number;       /* NAN when the value is not a number */
    GRegex *regex;
} Term;

struct Filter {
    ObjectKind kind;
    GArray *terms;
    guint64 fields;
    const ModelField *texts[MODEL_FIELDS_MAX + 1]; /* the fields searched for a bare value */
};

static void filter_term_clear(gpointer data)
{
    Term *term = data;
    g_clear_pointer(&term->text, g_free);
    g_clear_pointer(&term->folded, g_free);
    g_clear_pointer(&term->regex, g_regex_unref);
}

void filter_free(Filter *filter)
{
    if (!filter)
        return;
    g_array_unref(filter->terms);
    g_free(filter);
}

guint64 filter_used_fields_mask(const Filter *filter)
{
    return filter->fields;
}

/* Returns the next space-delimited token. Quotes protect spaces. */
static char *next_token(const char **cursor)
{
    const char *start = *cursor + strspn(*cursor, " \t"), *end = start;
    for (bool quoted = false; *end && (quoted || (*end != ' ' && *end != '\t')); end++)
        if (*end == '"')
            quoted = !quoted;
    *cursor = end;
    return end > start ? g_strndup(start, (gsize)(end - start)) : NULL;
}

static int find_field(ObjectKind kind, const char *name, size_t length)
{
    g_autofree char *word = g_ascii_strdown(name, (gssize)length);
    static const char *const aliases[][2] = {
        {"tag", "tags"},   {"address", "addresses"}, {"ip", "addresses"}, {"uptime", "started"},
        {"up", "started"}, {"up", "boot"},           {"vcpu", "vcpus"},   {"rss", "mem_rss"},
    };

    int found = model_find_field_index(kind, word);
    for (size_t i = 0; found < 0 && i < G_N_ELEMENTS(aliases); i++)
        if (strcmp(word, aliases[i][0]) == 0)
            found = model_find_field_index(kind, aliases[i][1]);
    return found;
}

/* Parses "50", "50%", "2G", "1.5GiB", or "2d" for times. Returns NAN for anything else. */
static double parse_number(const ModelField *field, const char *text)
{
    static const struct {
        char letter;
        double factor;
    } sizes[] = {{'k', 0x1p10}, {'m', 0x1p20}, {'g', 0x1p30},
                 {'t', 0x1p40}, {'%', 1},      {'b', 1}},
      times[] = {{'s', 1}, {'m', 60}, {'h', 3600}, {'d', 86400}};

    char *end;
    double number = g_ascii_strtod(text, &end);
    if (end == text || !isfinite(number))
        return NAN;
    if (!*end)
        return number;

    bool is_time = field->meaning == MEANS_SINCE;
    for (size_t i = 0; i < (is_time ? G_N_ELEMENTS(times) : G_N_ELEMENTS(sizes)); i++)
        if (g_ascii_tolower(*end) == (is_time ? times[i].letter : sizes[i].letter))
            return number * (is_time ? times[i].factor : sizes[i].factor);
    return NAN;
}

/* Sets the term's operator from the start of text. Returns what follows, or NULL if there is no
 * operator. */
static const char *parse_operator(const char *text, Term *term)
{
    static const struct {
        const char *text;
        Operator op;
    } operators[] = {{"!=", OP_IS},  {"<=", OP_LESS_EQUAL}, {">=", OP_MORE_EQUAL},
                     {"<", OP_LESS}, {">", OP_MORE},        {":", OP_HAS},
                     {"=", OP_IS}};

    for (size_t i = 0; i < G_N_ELEMENTS(operators); i++)
        if (g_str_has_prefix(text, operators[i].text)) {
            term->op = operators[i].op;
            term->negated ^= *text == '!';
            return text + strlen(operators[i].text);
        }
    return NULL;
}

static bool compile_regex(Term *term, const char *token, GError **error)
{
    /* Limit matching so that no expression can freeze the screen. */
    g_autofree char *pattern = g_strconcat("(*LIMIT_MATCH=5000)", term->text + 1, NULL);
    term->regex = g_regex_new(pattern, G_REGEX_CASELESS | G_REGEX_OPTIMIZE, 0, NULL);
    return term->regex ||
           wire_fail(error, WIRE_ERROR_PARAMS, "%s: not a regular expression", token);
}

/* Parses the value of id>100 or id>vm/100. Only the number is compared. */
static bool parse_guest_id_comparand(Term *term, const ModelField *field, const char *token,
                                     GError **error)
{
    GuestKind kind;
    int number;
    term->number =
        guest_id_parse(term->folded, &kind, &number) ? number : parse_number(field, term->text);
    return !isnan(term->number) || !*term->text ||
           wire_fail(error, WIRE_ERROR_PARAMS, "%s: %s is not a number", token, term->text);
}

static bool parse_filter_term(ObjectKind kind, const char *token, Term *term, GError **error)
{
    *term = (Term){.field = -1, .op = OP_HAS, .number = NAN};
    if (*token == '!' && token[1]) {
        term->negated = true;
        token++;
    }

    size_t name = strcspn(token, ":=<>!\"~");
    const char *value = name ? parse_operator(token + name, term) : NULL;
    if (value)
        term->field = find_field(kind, token, name);
    /* An address such as fe80::1 has colons but does not name a field. */
    if (value && term->field < 0 && !(token[name] == ':' && strchr(value, ':')))
        return wire_fail(error, WIRE_ERROR_PARAMS, "%.*s is not a filter field of this list",
                         (int)name, token);
    if (term->field < 0)
        value = token;

    GString *unquoted = g_string_new(value);
    (void)g_string_replace(unquoted, "\"", "", 0);
    term->text = g_string_free(unquoted, FALSE);
    term->folded = wire_normalize_and_casefold_name(term->text);
    if (!term->folded)
        term->folded = g_strdup(term->text);
    term->unknown = strcmp(value, "-") == 0 && term->field >= 0;

    if (*term->text == '~' && term->text[1] && *value != '"')
        return compile_regex(term, token, error);
    if (term->field < 0 || term->unknown)
        return true;

    const ModelField *field = &model_fields_for_object_kind(kind)[term->field];
    if (field->meaning == MEANS_YES) {
        term->number = text_is_any(term->folded, "y", "ye", "yes", "1", "true", "on");
        return true;
    }

    bool numeric = model_field_is_number(field);
    if (numeric)
        term->number = parse_number(field, term->text);
    if (numeric && isnan(term->number) && *term->text)
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s: %s is not a number", token, term->text);
    if (!numeric && term->op > OP_IS && field->meaning != MEANS_ID)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "%s: %s is a text field, so filter it with ':' or '='", token,
                         field->name);
    if (field->meaning == MEANS_ID && term->op > OP_IS)
        return parse_guest_id_comparand(term, field, token, error);
    return true;
}

/* Fills `texts` with the kind's searchable text fields. Returns a bitmask of their indexes. */
static guint64 collect_text_fields(ObjectKind kind, const ModelField **texts)
{
    guint64 bits = 0;
    const ModelField *fields = model_fields_for_object_kind(kind);
    for (int i = 0; fields[i].name; i++) {
        /* Skip *_refusal fields: their "stop it first" must not match the filter "stop". */
        if (model_field_is_number(&fields[i]) || fields[i].meaning == MEANS_CLOCK ||
            g_str_has_suffix(fields[i].name, "_refusal"))
            continue;
        bits |= G_GUINT64_CONSTANT(1) << i;
        *texts++ = &fields[i];
    }

    *texts = NULL;
    return bits;
}

/* Returns the mask of fields whose change can affect this one. A computed field may depend on
 * any other, so its mask has all bits set. */
static guint64 field_dependency_mask(ObjectKind kind, int field)
{
    const ModelField *fields = model_fields_for_object_kind(kind);
    if (fields[field].number || fields[field].text)
        return ~G_GUINT64_CONSTANT(0);
    return G_GUINT64_CONSTANT(1) << field;
}

Filter *filter_parse(ObjectKind kind, const char *text, GError **error)
{
    g_autoptr(Filter) filter = g_new0(Filter, 1);
    filter->kind = kind;
    filter->terms = g_array_new(FALSE, TRUE, sizeof(Term));
    g_array_set_clear_func(filter->terms, filter_term_clear);
    guint64 all_texts = collect_text_fields(kind, filter->texts);

    if (strlen(text) > TEXT_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "the filter is too long");
    if (!g_utf8_validate(text, -1, NULL))
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "the filter is not valid UTF-8");

    for (char *token; (token = next_token(&text));) {
        g_autofree char *owned = token;
        Term term;
        if (filter->terms->len >= TERMS_MAX)
            return wire_fail_null(error, WIRE_ERROR_LIMIT, "the filter has too many terms");
        if (!parse_filter_term(kind, owned, &term, error)) {
            filter_term_clear(&term);
            return NULL;
        }
        /* Ignore an incomplete term such as "state:" while it is being typed. */
        if (!*term.text) {
            filter_term_clear(&term);
            continue;
        }

        g_array_append_val(filter->terms, term);
        filter->fields |= term.field < 0 ? all_texts : field_dependency_mask(kind, term.field);
        if (kind == OBJECT_GUEST) /* matching a guest's state also reads stale_since */
            filter->fields |=
                field_dependency_mask(kind, model_find_field_index(kind, "stale_since"));
    }
    return g_steal_pointer(&filter);
}

static inline char ascii_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

/* Searches for a substring, ignoring ASCII case; needle is in lower case. This runs over ten
 * thousand rows on each keystroke, and strcasestr() takes four times as long. */
static bool contains_nocase(const char *text, const char *needle)
{
    for (; *text; text++) {
        if (ascii_lower(*text) != *needle)
            continue;
        size_t i = 1;
        while (needle[i] && ascii_lower(text[i]) == needle[i])
            i++;
        if (!needle[i])
            return true;
    }
    return false;
}

/* Returns whether a space-separated list contains the whole word. */
static bool has_word(const char *words, const char *word)
{
    size_t length = strlen(word);
    for (const char *at = words; *at;) {
        size_t here = strcspn(at, " ");
        if (here == length && g_ascii_strncasecmp(at, word, length) == 0)
            return true;
        at += here + strspn(at + here, " ");
    }
    return false;
}

static bool text_matches(const Term *term, const ModelField *field, const char *text)
{
    if (term->regex)
        return g_regex_match(term->regex, text, (GRegexMatchFlags)0, NULL);

    /* Nearly all text is ASCII, which needs only case folding. */
    g_autofree char *folded =
        g_str_is_ascii(text) ? NULL : wire_normalize_and_casefold_name(text);
    text = folded ? folded : text;

    if (term->op == OP_IS)
        return field->storage == STORE_WORDS ? has_word(text, term->folded)
                                             : g_ascii_strcasecmp(text, term->folded) == 0;
    return contains_nocase(text, term->folded);
}

static bool number_matches_comparison(Operator op, double value, double wanted)
{
    switch (op) {
    case OP_LESS:
        return value < wanted;
    case OP_LESS_EQUAL:
        return value <= wanted;
    case OP_MORE:
        return value > wanted;
    case OP_MORE_EQUAL:
        return value >= wanted;
    default:
        return fabs(value - wanted) < 0.5;
    }
}

/* A pasted UUID finds its VM, but "db" must not find every VM whose hidden UUID has it. */
static bool is_chance_match(const Term *term, const ModelField *field)
{
    enum { UUID_FIRST_GROUP = 8 };
    return g_str_equal(field->name, "native") && strlen(term->text) < UUID_FIRST_GROUP;
}

static bool any_text_matches(const Filter *filter, const Term *term, const Model *model,
                             const ModelObject *object)
{
    for (const ModelField *const *field = filter->texts; *field; field++) {
        const char *text = model_field_get_text(model, *field, object);
        if (*text && text_matches(term, *field, text) && !is_chance_match(term, *field))
            return true;
    }
    return false;
}

static bool term_matches(const Filter *filter, const Term *term, const Model *model,
                         const ModelObject *object)
{
    if (term->field < 0)
        return any_text_matches(filter, term, model, object);

    const ModelField *field = &model_fields_for_object_kind(filter->kind)[term->field];
    bool known = model_field_has_value(model, field, object);
    if (term->unknown)
        return !known;
    if (!known)
        return false;

    if (field->meaning == MEANS_ID && term->op > OP_IS)
        return number_matches_comparison(term->op, object->number, term->number);
    if (!model_field_is_number(field))
        return text_matches(term, field, model_field_get_text(model, field, object));

    double value = model_field_get_numeric_value(model, field, object);
    if (field->meaning == MEANS_SINCE)
        value = wall_clock_seconds() - value;
    return number_matches_comparison(term->op, value, term->number);
}

bool filter_matches(const Filter *filter, const Model *model, const ModelObject *object)
{
    ARRAY_EACH (const Term, term, filter->terms)
        if (term_matches(filter, term, model, object) == term->negated)
            return false;
    return true;
}
