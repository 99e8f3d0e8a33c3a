#include "backend/corosync/text.h"

#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>

typedef enum { LINE_OTHER, LINE_OPEN, LINE_CLOSE, LINE_PAIR } LineKind;

typedef struct {
    LineKind kind;
    char *raw;   /* the line's original text, without the newline */
    char *key;   /* a pair's key, or a section's name */
    char *value; /* of a pair */
} Line;

struct CorosyncText {
    GPtrArray *lines;
};

static void corosync_line_free(gpointer data)
{
    Line *line = data;
    g_free(line->raw);
    g_free(line->key);
    g_free(line->value);
    g_free(line);
}

static CorosyncText *new_empty_corosync_text(void)
{
    CorosyncText *self = g_new0(CorosyncText, 1);
    self->lines = g_ptr_array_new_with_free_func(corosync_line_free);
    return self;
}

void corosync_text_free(CorosyncText *self)
{
    if (!self)
        return;
    g_ptr_array_unref(self->lines);
    g_free(self);
}

static const Line *line_at(const CorosyncText *self, guint index)
{
    return self->lines->pdata[index];
}

/* ---- reading ---- */

static gboolean fail_at_line(GError **error, guint number, const char *what)
{
    return wire_fail(error, WIRE_ERROR_CONFIG, "corosync.conf:%u: %s", number, what);
}

static gboolean is_bare_word(const char *text)
{
    return *text && !text[strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-.")];
}

/* corosync looks for a brace before it looks for a colon, so it would read a brace in a value
 * as a section. Such values are neither written nor accepted. */
static gboolean parse_corosync_conf_line(Line *line, guint number, GError **error)
{
    g_autofree char *bare = g_strstrip(g_strdup(line->raw));
    char *colon = strchr(bare, ':');
    size_t length = strlen(bare);
    if (!*bare || *bare == '#')
        return TRUE;

    if (strcmp(bare, "}") == 0) {
        line->kind = LINE_CLOSE;
        return TRUE;
    }
    if (bare[length - 1] == '{') {
        bare[length - 1] = '\0';
        line->kind = LINE_OPEN;
        line->key = g_strdup(g_strchomp(bare));
        return is_bare_word(line->key) ||
               fail_at_line(error, number, "a section needs a name before its {");
    }

    if (strpbrk(bare, "{}"))
        return fail_at_line(error, number, "a brace must be at the end of its line");
    if (!colon)
        return fail_at_line(error, number, "expected \"key: value\", \"name {\" or \"}\"");

    *colon = '\0';
    line->kind = LINE_PAIR;
    line->key = g_strdup(g_strchomp(bare));
    line->value = g_strdup(g_strchug(colon + 1));
    return is_bare_word(line->key) ||
           fail_at_line(error, number, "a value needs a key before its colon");
}

static gboolean is_printable(const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (((guchar)text[i] < ' ' && text[i] != '\t') || text[i] == 0x7f)
            return FALSE;
    return g_utf8_validate(text, (gssize)length, NULL);
}

static gboolean add_line(CorosyncText *self, const char *begin, size_t length, guint *depth,
                         GError **error)
{
    guint number = self->lines->len + 1;
    if (length && begin[length - 1] == '\r')
        length--;
    if (length > COROSYNC_LINE_MAX)
        return fail_at_line(error, number,
                            "the line is longer than the 511 bytes corosync reads");
    if (!is_printable(begin, length))
        return fail_at_line(error, number, "the line is not UTF-8 text");

    Line *line = g_new0(Line, 1);
    line->raw = g_strndup(begin, length);
    g_ptr_array_add(self->lines, line);
    if (!parse_corosync_conf_line(line, number, error))
        return FALSE;

    if (line->kind == LINE_OPEN && ++*depth > COROSYNC_DEPTH_MAX)
        return fail_at_line(error, number, "sections are nested too deeply");
    if (line->kind == LINE_CLOSE && (*depth)-- == 0)
        return fail_at_line(error, number, "this } closes no section");
    if (line->kind == LINE_PAIR && *depth == 0)
        return fail_at_line(error, number, "a value must be inside a section");
    return TRUE;
}

CorosyncText *corosync_text_parse(const char *text, size_t length, GError **error)
{
    g_autoptr(CorosyncText) self = new_empty_corosync_text();
    guint depth = 0;
    if (length > COROSYNC_TEXT_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "corosync.conf: %zu bytes exceed the limit of %u", length,
                              COROSYNC_TEXT_MAX);

    while (length > 0) {
        const char *end = memchr(text, '\n', length);
        size_t size = end ? (size_t)(end - text) : length;
        if (!add_line(self, text, size, &depth, error))
            return NULL;

        size += end ? 1 : 0;
        text += size;
        length -= size;
    }

    if (depth) {
        fail_at_line(error, self->lines->len, "a section is not closed");
        return NULL;
    }
    return g_steal_pointer(&self);
}

char *corosync_text_serialize(const CorosyncText *self)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < self->lines->len; i++)
        g_string_append_printf(text, "%s\n", line_at(self, i)->raw);
    return g_string_free(text, FALSE);
}

CorosyncText *corosync_text_copy(const CorosyncText *self)
{
    CorosyncText *copy = new_empty_corosync_text();
    for (guint i = 0; i < self->lines->len; i++) {
        const Line *from = line_at(self, i);
        Line *line = g_new0(Line, 1);
        *line =
            (Line){from->kind, g_strdup(from->raw), g_strdup(from->key), g_strdup(from->value)};
        g_ptr_array_add(copy->lines, line);
    }
    return copy;
}

/* ---- finding ---- */

/* Returns the line after the end of the section that starts at `open`. */
static guint find_section_end(const CorosyncText *self, guint open)
{
    guint depth = 0, i = open;
    do {
        LineKind kind = line_at(self, i)->kind;
        depth += kind == LINE_OPEN;
        depth -= kind == LINE_CLOSE;
        i++;
    } while (depth);
    return i;
}

/* Finds the first line of the index-th section with that path. Returns the number of sections
 * with that path; *open is meaningful only if that exceeds index. */
static guint find_section(const CorosyncText *self, const char *section, guint index,
                          guint *open)
{
    guint from = 0, to = self->lines->len, count = 0;
    g_auto(GStrv) names = g_strsplit(section, ".", -1);
    for (char **name = names; *name; name++) {
        const guint wanted = name[1] ? 0 : index;
        count = 0;
        for (guint i = from; i < to; i++) {
            if (line_at(self, i)->kind != LINE_OPEN)
                continue;
            if (strcmp(line_at(self, i)->key, *name) == 0 && count++ == wanted)
                *open = i;
            i = find_section_end(self, i) - 1;
        }

        if (count <= wanted)
            break;
        from = *open + 1;
        to = find_section_end(self, *open) - 1;
    }
    return count;
}

guint corosync_text_count_sections(const CorosyncText *self, const char *section)
{
    guint open = 0;
    return find_section(self, section, 0, &open);
}

static gboolean find_config_key_line(const CorosyncText *self, guint open, const char *key,
                                     guint *at)
{
    guint end = find_section_end(self, open) - 1;
    for (guint i = open + 1; i < end; i++) {
        const Line *line = line_at(self, i);
        if (line->kind == LINE_OPEN)
            i = find_section_end(self, i) - 1;
        else if (line->kind == LINE_PAIR && strcmp(line->key, key) == 0) {
            *at = i;
            return TRUE;
        }
    }
    return FALSE;
}

const char *corosync_text_get_value(const CorosyncText *self, const char *section, guint index,
                                    const char *key, guint *line)
{
    guint open = 0, at;
    if (find_section(self, section, index, &open) <= index ||
        !find_config_key_line(self, open, key, &at))
        return NULL;
    if (line)
        *line = at + 1;
    return line_at(self, at)->value;
}

/* ---- changing ---- */

static char *dup_line_indentation(const Line *line)
{
    return g_strndup(line->raw, strspn(line->raw, " \t"));
}

static void insert_line(CorosyncText *self, guint at, LineKind kind, const char *indent,
                        int depth, const char *key, const char *value)
{
    Line *line = g_new0(Line, 1);
    g_autofree char *deeper = g_strnfill((gsize)depth * 4, ' ');
    const char *tail = kind == LINE_OPEN ? " {" : kind == LINE_CLOSE ? "}" : ": ";

    line->kind = kind;
    line->raw = g_strconcat(indent, deeper, key ? key : "", tail, value ? value : "", NULL);
    line->key = g_strdup(key);
    line->value = g_strdup(value);
    g_ptr_array_insert(self->lines, (gint)at, line);
}

/* Inserts a pair after the last pair of its section, with the same indentation. */
static void insert_key_value(CorosyncText *self, guint open, const char *key, const char *value)
{
    guint end = find_section_end(self, open) - 1, last = open;
    for (guint i = open + 1; i < end; i++) {
        if (line_at(self, i)->kind == LINE_OPEN)
            i = find_section_end(self, i) - 1;
        else if (line_at(self, i)->kind == LINE_PAIR)
            last = i;
    }

    g_autofree char *indent = dup_line_indentation(line_at(self, last));
    insert_line(self, last + 1, LINE_PAIR, indent, last == open ? 1 : 0, key, value);
}

void corosync_text_set_key(CorosyncText *self, const char *section, guint index,
                           const char *key, const char *value)
{
    guint open = 0, at;
    if (find_section(self, section, index, &open) <= index) {
        if (!value)
            return;
        index = corosync_text_add_section(self, section);
        (void)find_section(self, section, index, &open);
    }

    if (!find_config_key_line(self, open, key, &at)) {
        if (value)
            insert_key_value(self, open, key, value);
        return;
    }

    if (!value) {
        g_ptr_array_remove_index(self->lines, at);
        return;
    }

    Line *line = self->lines->pdata[at];
    g_autofree char *indent = dup_line_indentation(line);
    text_replace_owned(&line->raw, g_strconcat(indent, key, ": ", value, NULL));
    text_replace_with_copy(&line->value, value);
}

guint corosync_text_add_section(CorosyncText *self, const char *section)
{
    guint open = 0, at = self->lines->len;
    const guint count = corosync_text_count_sections(self, section);
    const char *dot = strrchr(section, '.');
    int depth = 0;

    if (count > 0) {
        (void)find_section(self, section, count - 1, &open);
        at = find_section_end(self, open);
    } else if (dot) {
        g_autofree char *parent = g_strndup(section, (gsize)(dot - section));
        if (corosync_text_count_sections(self, parent) == 0)
            (void)corosync_text_add_section(self, parent);
        (void)find_section(self, parent, 0, &open);
        at = find_section_end(self, open) - 1;
        depth = 1;
    }

    g_autofree char *indent =
        count > 0 || dot ? dup_line_indentation(line_at(self, open)) : g_strdup("");
    insert_line(self, at, LINE_OPEN, indent, depth, dot ? dot + 1 : section, NULL);
    insert_line(self, at + 1, LINE_CLOSE, indent, depth, NULL, NULL);
    return count;
}

void corosync_text_remove_section(CorosyncText *self, const char *section, guint index)
{
    guint open = 0;
    if (find_section(self, section, index, &open) > index)
        g_ptr_array_remove_range(self->lines, open, find_section_end(self, open) - open);
}
