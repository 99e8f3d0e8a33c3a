#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/firewall/address.h"
#include "backend/firewall/file_private.h"
#include "backend/net/interfaces.h"

#include <string.h>

#define REFUSE(...) wire_fail(error, WIRE_ERROR_PARAMS, __VA_ARGS__)

enum { NAME_MAX_BYTES = 64, PROBLEMS_MAX = 100, SHOWN_MAX = 120 /* characters of a line */ };

static const struct {
    const char *word, *noun;
    gboolean named;
    FirewallScope only; /* the only scope, besides the cluster, that may have this section */
} kinds[] = {
    [FIREWALL_OPTIONS] = {"OPTIONS"},
    [FIREWALL_ALIASES] = {"ALIASES", "aliases", FALSE, FIREWALL_GUEST},
    [FIREWALL_IPSET] = {"IPSET", "IP sets", TRUE, FIREWALL_GUEST},
    [FIREWALL_RULES] = {"RULES"},
    [FIREWALL_GROUP] = {"group", "security groups", TRUE, FIREWALL_CLUSTER},
};

static void firewall_section_free(gpointer data)
{
    FirewallSection *section = data;
    g_array_unref(section->lines);
    g_free(section);
}

void firewall_file_free(FirewallFile *file)
{
    if (!file)
        return;
    g_ptr_array_unref(file->sections);
    g_string_chunk_free(file->texts);
    g_free(file);
}

const char *firewall_file_intern_string(FirewallFile *file, const char *text)
{
    return text && *text ? g_string_chunk_insert(file->texts, text) : NULL;
}

const char *firewall_file_intern_comment(FirewallFile *file, const char *text)
{
    g_autofree char *clean = text && *text ? wire_text_sanitize(text, -1, FALSE) : NULL;
    return clean ? firewall_file_intern_string(file, g_strstrip(clean)) : NULL;
}

/* ---- names ---- */

gboolean firewall_name_is_valid(const char *text)
{
    size_t length = strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-");
    return g_ascii_isalpha(*text) && !text[length] && length >= 2 && length <= NAME_MAX_BYTES;
}

const char *firewall_name_without_scope(const char *text)
{
    static const char *const scopes[] = {"dc/", "guest/", "sdn/"};
    for (size_t i = 0; i < G_N_ELEMENTS(scopes); i++)
        if (g_str_has_prefix(text, scopes[i]))
            return text + strlen(scopes[i]);
    return text;
}

static gboolean check_name(const char *name, GError **error)
{
    if (!firewall_name_is_valid(name))
        return REFUSE(
            "a name is a letter and 1 to %d more letters, digits, '-' or '_'; not '%s'",
            NAME_MAX_BYTES - 1, name);
    return TRUE;
}

/* ---- sections and lines ---- */

FirewallSection *firewall_section_find(const FirewallFile *file, FirewallSectionKind kind,
                                       const char *name)
{
    PTR_EACH (FirewallSection, section, file ? file->sections : NULL)
        if (section->kind == kind &&
            (!section->name || (name && g_ascii_strcasecmp(section->name, name) == 0)))
            return section;
    return NULL;
}

FirewallSection *firewall_section_ensure(FirewallFile *file, FirewallSectionKind kind,
                                         const char *name, GError **error)
{
    FirewallSection *section = firewall_section_find(file, kind, name);
    if (section)
        return section;

    if (kinds[kind].noun && file->scope != FIREWALL_CLUSTER && file->scope != kinds[kind].only)
        return wire_fail_null(
            error, WIRE_ERROR_PARAMS, "a %s has no %s of its own: it uses those of the cluster",
            file->scope == FIREWALL_NODE ? "node" : "guest", kinds[kind].noun);
    if (kinds[kind].named && !check_name(name ? name : "", error))
        return NULL;

    g_autofree char *lower = kinds[kind].named ? g_ascii_strdown(name, -1) : NULL;
    section = g_new(FirewallSection, 1);
    *section = (FirewallSection){kind, firewall_file_intern_string(file, lower),
                                 .lines = g_array_new(FALSE, FALSE, sizeof(FirewallLine))};
    g_ptr_array_add(file->sections, section);
    return section;
}

FirewallLine *firewall_line_at(const FirewallSection *section, gint64 index)
{
    return section && index >= 0 && index < section->lines->len
               ? &g_array_index(section->lines, FirewallLine, index)
               : NULL;
}

guint firewall_line_index_in_section(const FirewallSection *section, const FirewallLine *line)
{
    return (guint)(line - firewall_line_at(section, 0));
}

FirewallLine *firewall_line_find_by_name(const FirewallSection *section, const char *name)
{
    FIREWALL_EACH_LINE (line, section)
        if (line->name && g_ascii_strcasecmp(line->name, name) == 0)
            return line;
    return NULL;
}

/* ---- reading ---- */

static gboolean check_address_or_cidr(const char *text, GError **error)
{
    FirewallRange range;
    if (!strchr(text, '-') && firewall_range_parse(text, &range))
        return TRUE;
    return REFUSE("'%s' is not an address or a network such as 192.0.2.0/24", text);
}

/* Cuts the text at the first of these characters, and returns the rest, trimmed. */
static char *split_at_first_delimiter(char *text, const char *characters)
{
    char *rest = text + strcspn(text, characters);
    if (*rest)
        *rest++ = '\0';
    (void)g_strchomp(text);
    return g_strstrip(rest);
}

static gboolean parse_line_of_firewall_section(FirewallFile *file, FirewallSectionKind kind,
                                               char *text, FirewallLine *line, GError **error)
{
    if (kind == FIREWALL_RULES || kind == FIREWALL_GROUP)
        return firewall_rule_parse(file, kind == FIREWALL_GROUP, text, line, error);
    if (kind == FIREWALL_OPTIONS) {
        const char *value = split_at_first_delimiter(text, ":");
        return firewall_option_parse(file, text, value, line, error);
    }

    if (kind == FIREWALL_ALIASES) {
        const char *value = split_at_first_delimiter(text, FIREWALL_BLANKS);
        line->name = firewall_file_intern_string(file, text);
        line->value = firewall_file_intern_string(file, value);
        return check_name(text, error) && check_address_or_cidr(value, error);
    }

    line->off = *text == '!';
    text = g_strchug(text + line->off);
    line->name = firewall_file_intern_string(file, text);
    return firewall_name_is_valid(firewall_name_without_scope(text)) ||
           check_address_or_cidr(text, error);
}

gboolean firewall_line_parse(FirewallFile *file, FirewallSectionKind kind, const char *text,
                             FirewallLine *line, GError **error)
{
    g_autofree char *copy = g_strstrip(g_strdup(text));
    if (strpbrk(copy, "\n\r"))
        return REFUSE("this must be a single line");

    const char *comment = split_at_first_delimiter(copy, "#");
    FirewallLine made = {.comment = firewall_file_intern_comment(file, comment)};
    if (!parse_line_of_firewall_section(file, kind, copy, &made, error))
        return FALSE;

    *line = made;
    return TRUE;
}

typedef struct {
    FirewallFile *file;
    FirewallSection *section; /* current section; NULL before the first, or in an invalid one */
    GString *above;
} Reader;

static const char *consume_leading_comments(Reader *reader, const char *earlier)
{
    const char *above = firewall_file_intern_string(
        reader->file, g_string_prepend(reader->above, earlier ? earlier : "")->str);
    g_string_truncate(reader->above, 0);
    return above;
}

static gboolean parse_section_header(Reader *reader, const char *text, GError **error)
{
    g_autofree char *word = g_strdup(text + 1);
    const char *comment = split_at_first_delimiter(word, "#");
    gboolean closed = g_str_has_suffix(word, "]") && !*split_at_first_delimiter(word, "]");
    const char *name = split_at_first_delimiter(g_strchug(word), FIREWALL_BLANKS);

    reader->section = NULL;
    for (FirewallSectionKind kind = 0; closed && kind < FIREWALL_SECTION_KINDS; kind++) {
        if (g_ascii_strcasecmp(word, kinds[kind].word) != 0 || kinds[kind].named != !!*name)
            continue;
        if (!(reader->section = firewall_section_ensure(reader->file, kind, name, error)))
            return FALSE;

        if (*comment)
            reader->section->comment = firewall_file_intern_comment(reader->file, comment);
        reader->section->above = consume_leading_comments(reader, reader->section->above);
        return TRUE;
    }

    return REFUSE(
        "a section must be [OPTIONS], [ALIASES], [IPSET name], [RULES] or [group name]");
}

static gboolean read_line(Reader *reader, const char *text, GError **error)
{
    FirewallSection *section = reader->section;
    FirewallLine line = {0};

    if (*text == '[')
        return parse_section_header(reader, text, error);
    if (*text == '#') {
        g_autofree char *clean = wire_text_sanitize(text, -1, FALSE);
        g_string_append_printf(reader->above, "%s\n", g_strchomp(clean));
        return TRUE;
    }

    if (!section)
        return REFUSE("it is in no section, such as [RULES]");
    if (!firewall_line_parse(reader->file, section->kind, text, &line, error))
        return FALSE;

    /* Of two options or aliases with the same name, the later one wins. */
    FirewallLine *same = section->kind == FIREWALL_OPTIONS || section->kind == FIREWALL_ALIASES
                             ? firewall_line_find_by_name(section, line.name)
                             : NULL;
    line.above = consume_leading_comments(reader, same ? same->above : NULL);
    if (same)
        *same = line;
    else
        g_array_append_val(section->lines, line);
    return TRUE;
}

static void record_invalid_line(GPtrArray *problems, guint number, const char *line,
                                const GError *why)
{
    g_autofree char *clean = wire_text_sanitize(line, -1, FALSE);
    g_autofree char *shown =
        g_utf8_substring(clean, 0, MIN(g_utf8_strlen(clean, -1), SHOWN_MAX));
    gunichar invisible = interfaces_find_invisible_char(line);
    g_autofree char *cause =
        invisible ? g_strdup_printf(INTERFACES_INVISIBLE, invisible) : g_strdup(why->message);

    if (problems->len < PROBLEMS_MAX)
        text_array_add_printf(problems, "line %u, '%s': %s", number, shown, cause);
    else if (problems->len == PROBLEMS_MAX)
        text_array_add_printf(problems,
                              "line %u and any later invalid lines (too many to list)", number);
}

FirewallFile *firewall_file_parse(const char *text, FirewallScope scope, GPtrArray *problems)
{
    FirewallFile *file = g_new(FirewallFile, 1);
    *file = (FirewallFile){scope, g_ptr_array_new_with_free_func(firewall_section_free),
                           .texts = g_string_chunk_new(1024)};
    g_autoptr(GString) above = g_string_new(NULL);
    Reader reader = {file, NULL, above};

    if (text)
        text = text_skip_bom(text);
    for (guint number = 1; text && *text; number++) {
        g_autoptr(GError) error = NULL;
        size_t length = strcspn(text, "\n");
        g_autofree char *line = g_strstrip(g_strndup(text, length));
        if (*line && !read_line(&reader, line, &error) && problems)
            record_invalid_line(problems, number, line, error);
        text += length + (text[length] != '\0');
    }

    file->below = consume_leading_comments(&reader, NULL);
    return file;
}

void firewall_file_list_errors(const char *text, GPtrArray *messages)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    firewall_file_free(firewall_file_parse(text, FIREWALL_GUEST, problems));
    PTR_EACH (const char, problem, problems)
        g_ptr_array_add(messages, g_strconcat("left out of its firewall: ", problem, NULL));
}

/* ---- writing ---- */

static void end_line(GString *text, const char *comment)
{
    if (comment)
        g_string_append_printf(text, " # %s", comment);
    g_string_append_c(text, '\n');
}

static void print_line(GString *text, FirewallSectionKind kind, const FirewallLine *line)
{
    g_autofree char *rule = line->type ? firewall_rule_print(line) : NULL;

    g_string_append(text, line->above ? line->above : "");
    if (line->off)
        g_string_append_c(text, rule ? '|' : '!');

    g_string_append(text, rule ? rule : line->name);
    if (kind == FIREWALL_OPTIONS)
        g_string_append_c(text, ':');
    if (line->value)
        g_string_append(g_string_append_c(text, ' '), line->value);
    end_line(text, line->comment);
}

static void print_rules_file_section(GString *text, const FirewallSection *section)
{
    if (!section->name && !section->lines->len && !section->above && !section->comment)
        return;

    g_string_append_printf(text, "%s%s[%s%s%s]", text->len ? "\n" : "",
                           section->above ? section->above : "", kinds[section->kind].word,
                           section->name ? " " : "", section->name ? section->name : "");
    end_line(text, section->comment);

    if (section->lines->len)
        g_string_append_c(text, '\n');
    FIREWALL_EACH_LINE (line, section)
        print_line(text, section->kind, line);
}

char *firewall_file_print(const FirewallFile *file)
{
    GString *text = g_string_new(NULL);
    for (FirewallSectionKind kind = 0; kind < FIREWALL_SECTION_KINDS; kind++)
        PTR_EACH (const FirewallSection, section, file->sections)
            if (section->kind == kind)
                print_rules_file_section(text, section);
    return g_string_free(g_string_append(text, file->below ? file->below : ""), FALSE);
}
