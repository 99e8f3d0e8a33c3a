#include "agent/backup/choice.h"

#include "backend/wire/message.h"

#include <string.h>

static gboolean names_guest(const json_t *list, const json_t *guest)
{
    const char *id = wire_get_string(guest, "id", "");
    const char *number = strchr(id, '/');
    size_t index;
    const json_t *entry;
    json_array_foreach(list, index, entry)
    {
        const char *word = json_string_value(entry);
        if (g_strcmp0(word, id) == 0 || (number && g_strcmp0(word, number + 1) == 0) ||
            g_strcmp0(word, wire_get_string(guest, "name", "")) == 0)
            return TRUE;
    }
    return FALSE;
}

const char *backup_choice_find_unknown(const json_t *params, const json_t *guests)
{
    size_t index;
    json_t *word;
    json_array_foreach(json_object_get(params, "guests"), index, word)
    {
        g_autoptr(json_t) one = json_pack("[O]", word);
        size_t at = 0;
        while (at < json_array_size(guests) && !names_guest(one, json_array_get(guests, at)))
            at++;
        if (at == json_array_size(guests))
            return json_string_value(word);
    }
    return NULL;
}

static gboolean has_word(const json_t *list, const json_t *word)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_equal(json_array_get(list, i), word))
            return TRUE;
    return FALSE;
}

static gboolean has_tag_of(const json_t *list, const json_t *guest)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (has_word(json_object_get(guest, "tags"), json_array_get(list, i)))
            return TRUE;
    return FALSE;
}

gboolean backup_choice_takes(const json_t *params, const json_t *guest)
{
    const json_t *only = json_object_get(params, "guests");
    const json_t *tags = json_object_get(params, "tags");
    const json_t *pools = json_object_get(params, "pools");
    return (!json_array_size(pools) || has_word(pools, json_object_get(guest, "pool"))) &&
           (!json_array_size(only) || names_guest(only, guest)) &&
           (!json_array_size(tags) || has_tag_of(tags, guest)) &&
           !names_guest(json_object_get(params, "except"), guest);
}

static void add_words(GString *text, const char *before, const json_t *list)
{
    size_t index;
    const json_t *word;
    json_array_foreach(list, index, word)
    {
        g_string_append_printf(text, "%s%s", index ? " " : before, json_string_value(word));
    }
}

char *backup_choice_words(const json_t *params)
{
    GString *text = g_string_new(NULL);
    add_words(text, "", json_object_get(params, "guests"));
    if (!text->len)
        g_string_append(text, "all");
    add_words(text, " in the pool ", json_object_get(params, "pools"));
    add_words(text, " with the tag ", json_object_get(params, "tags"));
    add_words(text, " but ", json_object_get(params, "except"));
    return g_string_free(text, FALSE);
}

static gboolean takes_any(const json_t *params, const json_t *guests, const char *node)
{
    for (size_t i = 0; i < json_array_size(guests); i++) {
        const json_t *guest = json_array_get(guests, i);
        if (backup_choice_takes(params, guest) &&
            (!node || g_str_equal(node, wire_get_string(guest, "node", ""))))
            return TRUE;
    }
    return FALSE;
}

/* Adds those words of the list `key` that, alone as the filter `as`, choose no guest. */
static void add_unmatched(GString *text, const char *noun, const json_t *params,
                          const char *key, const char *as, const json_t *guests,
                          const char *node)
{
    size_t index;
    json_t *word;
    json_array_foreach(json_object_get(params, key), index, word)
    {
        g_autoptr(json_t) alone = json_pack("{s:[O]}", as, word);
        if (!takes_any(alone, guests, node))
            g_string_append_printf(text, "%s%s'%s'", text->len ? ", " : "", noun,
                                   json_string_value(word));
    }
}

char *backup_choice_problem(const json_t *params, const json_t *guests, const char *node)
{
    g_autoptr(GString) missing = g_string_new(NULL);
    add_unmatched(missing, "", params, "guests", "guests", guests, node);
    if (missing->len)
        return g_strdup_printf("%s has no guest %s (renamed, %s?)", node ? node : "the cluster",
                               missing->str, node ? "migrated or deleted" : "or deleted");
    gboolean filters = json_array_size(json_object_get(params, "guests")) ||
                       json_array_size(json_object_get(params, "tags")) ||
                       json_array_size(json_object_get(params, "pools"));
    if (!filters || takes_any(params, guests, node))
        return NULL;
    g_autofree char *choice = backup_choice_words(params);
    return g_strdup_printf("the selection '%s' matches no guest of %s", choice,
                           node ? node : "the cluster");
}

char *backup_choice_unmatched(const json_t *params, const json_t *guests)
{
    GString *text = g_string_new(NULL);
    add_unmatched(text, "tag ", params, "tags", "tags", guests, NULL);
    add_unmatched(text, "pool ", params, "pools", "pools", guests, NULL);
    add_unmatched(text, "exception ", params, "except", "guests", guests, NULL);
    return g_string_free(text, text->len == 0);
}
