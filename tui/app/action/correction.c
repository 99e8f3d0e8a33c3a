#include "tui/app/action/correction.h"

#include "backend/base/each.h"
#include "tui/model/catalog.h"
#include "tui/model/match.h"

#include <string.h>

void correction_free(Correction *correction)
{
    g_free(correction->word);
    g_free(correction->reason);
    g_free(correction->text);
    g_free(correction);
}

static void add_node_names(GPtrArray *names, const Model *model)
{
    PTR_EACH (const ModelObject, object, model_get_objects_of_kind(model, OBJECT_NODE))
        g_ptr_array_add(names, g_strdup(model_object_display_name(model, object)));
}

/* Adds the values that a filter term such as tag:prod can have. */
static void add_filter_values(GPtrArray *names, const Model *model, const char *term)
{
    if (g_str_has_prefix(term, "node"))
        add_node_names(names, model);

    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST)) {
        if (g_str_has_prefix(term, "pool") && guest->pool)
            g_ptr_array_add(names, g_strdup(guest->pool));
        if (g_str_has_prefix(term, "tag"))
            SPLIT_EACH (tag, guest->tags, " ")
                g_ptr_array_add(names, g_strdup(tag));
    }
}

/* Adds what could stand in the word's place. Returns where the misspelt part of it begins. */
static const char *list_candidates(GPtrArray *names, const Model *model,
                                   const CommandMistake *mistake, const char *word)
{
    const char *colon = strchr(word, ':'), *equals = strchr(word, '=');
    if (mistake->kind == MISTAKE_SEVERAL || mistake->kind == MISTAKE_OPTION)
        return word;

    if (mistake->kind == MISTAKE_GUEST && colon) {
        add_filter_values(names, model, word);
        return colon + 1;
    }
    if (mistake->kind == MISTAKE_VALUE) {
        SPLIT_EACH (choice, mistake->row->choices, "|")
            g_ptr_array_add(names, g_strdup(choice));
        if (mistake->row->names == WIRE_NAMES_NODE)
            add_node_names(names, model);
        return equals ? equals + 1 : word;
    }

    if (mistake->kind == MISTAKE_VERB)
        command_line_list_verbs(names);
    for (const WireParameter *row = mistake->parameters; row && row->name; row++)
        g_ptr_array_add(names, g_strdup(row->name));
    if (*word != '-' && !equals) {
        ARRAY_EACH (const CatalogEntry, entry, catalog_list_guests(model))
            g_ptr_array_add(names, g_strdup(entry->texts[CATALOG_NAME]));
        add_node_names(names, model);
    }
    return word + strspn(word, "-");
}

/* Returns the word as it was probably meant, or NULL. */
static char *respell_word(const Model *model, const CommandMistake *mistake, const char *word)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    const char *start = list_candidates(names, model, mistake, word);
    g_autofree char *part = g_strndup(start, strcspn(start, "="));

    const char *nearest = match_nearest_spelling(part, names);
    if (!nearest || g_str_equal(nearest, part))
        return NULL;
    return g_strdup_printf("%.*s%s%s", (int)(start - word), word, nearest,
                           start + strlen(part));
}

/* Joins the words, with `count` of them from `first` replaced by one or, if that is NULL, none.
 */
static char *replace_words(char *const *words, guint first, guint count,
                           const char *replacement)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; words[i]; i++) {
        const char *word = i == first ? replacement : words[i];
        if (!word || (i > first && i < first + count))
            continue;

        g_autofree char *quoted = g_shell_quote(word);
        text_append_item(text, " ", "%s", !*word || strpbrk(word, " '\"\\") ? quoted : word);
    }
    return g_string_free(text, FALSE);
}

/* Returns the text with the word respelled, if the parser then gets further; else NULL. */
static char *respell_text(const Model *model, char *const *words, const GPtrArray *selected,
                          const CommandMistake *mistake)
{
    g_autofree char *word = respell_word(model, mistake, words[mistake->word]);
    if (!word)
        return NULL;

    g_autofree char *text = replace_words(words, mistake->word, 1, word);
    CommandMistake next;
    const bool is_search = !words[1];
    if (is_search || !command_line_find_mistake(model, text, selected, &next))
        return g_steal_pointer(&text);
    return next.word > mistake->word ? g_steal_pointer(&text) : NULL;
}

static char *explain_mistake(const CommandMistake *mistake, const char *word)
{
    if (mistake->kind == MISTAKE_GUEST)
        return g_strdup_printf("no guest matches \"%s\"", word);
    if (mistake->kind == MISTAKE_SEVERAL)
        return g_strdup_printf("\"%s\" matches several guests; choose one", word);
    if (mistake->kind == MISTAKE_OPTION)
        return g_strdup_printf("\"%s\" needs a value, or can be set only in a form",
                               mistake->row->name);
    if (mistake->kind != MISTAKE_VALUE)
        return g_strdup_printf("\"%s\" is not understood", word);
    if (mistake->row->names == WIRE_NAMES_NODE)
        return g_strdup_printf("there is no node \"%s\"", word);

    g_autofree char *expected = wire_parameter_describe_valid_values(mistake->row);
    return g_strdup_printf("%s must be %s", mistake->row->name, expected);
}

/* Without its first argument, a command would apply to the selected guest or node. */
static bool names_target(const Model *model, const char *text)
{
    g_autoptr(CommandLine) sentence = command_line_parse(model, text, NULL);
    if (sentence)
        return !sentence->bare;

    CommandMistake next;
    return command_line_find_mistake(model, text, NULL, &next) && next.kind != MISTAKE_VERB;
}

Correction *correction_find(const Model *model, const char *text, const GPtrArray *selected)
{
    CommandMistake mistake;
    if (!command_line_find_mistake(model, text, selected, &mistake))
        return NULL;

    g_auto(GStrv) words = command_line_split(text);
    const char *word = words[mistake.word];
    char *corrected = respell_text(model, words, selected, &mistake);
    if (!corrected && mistake.kind == MISTAKE_VERB)
        return NULL;

    if (!corrected && mistake.kind != MISTAKE_GUEST && mistake.kind != MISTAKE_SEVERAL) {
        corrected = replace_words(words, mistake.first, mistake.count, NULL);
        if (!names_target(model, corrected))
            g_clear_pointer(&corrected, g_free);
    }

    /* An action of a list cannot ask for its object: it would take the selected row. */
    if (!corrected && !mistake.action->where)
        return NULL;

    Correction *correction = g_new(Correction, 1);
    *correction = (Correction){.action = mistake.action,
                               .word = g_strdup(word),
                               .reason = explain_mistake(&mistake, word),
                               .text = corrected};
    return correction;
}
