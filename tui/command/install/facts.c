#include "tui/command/install/facts.h"

#include "backend/base/text.h"

#include <string.h>

struct Facts {
    GHashTable *values; /* fact name -> NULL-terminated GPtrArray of char * */
    guint count;
};

Facts *host_facts_new(void)
{
    Facts *facts = g_new0(Facts, 1);
    facts->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                          (GDestroyNotify)g_ptr_array_unref);
    return facts;
}

void host_facts_free(Facts *facts)
{
    if (!facts)
        return;
    g_hash_table_unref(facts->values);
    g_free(facts);
}

void host_facts_parse_key_value_line(Facts *facts, const char *line)
{
    if (*line != '@' || facts->count >= FACTS_MAX)
        return;

    g_autofree char *clean =
        wire_text_sanitize(line + 1, (gssize)strnlen(line + 1, FACTS_LENGTH_MAX), FALSE);
    char *space = strchr(clean, ' ');
    if (!space)
        return;
    *space = '\0';

    GPtrArray *values = g_hash_table_lookup(facts->values, clean);
    if (!values) {
        values = g_ptr_array_new_null_terminated(1, g_free, TRUE);
        g_hash_table_insert(facts->values, g_strdup(clean), values);
    }

    g_ptr_array_add(values, g_strdup(space + 1));
    facts->count++;
}

const char *const *host_facts_get_values(const Facts *facts, const char *key)
{
    static const char *const none[] = {NULL};
    const GPtrArray *values = g_hash_table_lookup(facts->values, key);
    return values ? (const char *const *)values->pdata : none;
}

const char *host_facts_get_first_value(const Facts *facts, const char *key)
{
    const char *first = *host_facts_get_values(facts, key);
    return first ? first : "";
}

gboolean host_facts_has_key(const Facts *facts, const char *key)
{
    return g_hash_table_contains(facts->values, key);
}

gint64 host_facts_get_number(const Facts *facts, const char *key)
{
    gint64 number = -1; /* unchanged on failure */
    (void)g_ascii_string_to_signed(host_facts_get_first_value(facts, key), 10, 0, G_MAXINT64,
                                   &number, NULL);
    return number;
}

/* "pmstatus:PACKAGE[:ARCHITECTURE]:PERCENT:TEXT" and "dlstatus:NUMBER:PERCENT:TEXT" */
char *host_facts_parse_apt_progress(const char *line)
{
    g_autoptr(GRegex) form =
        g_regex_new("^(dl|pm)status:[^ ]*?:(\\d{1,3})\\.\\d+:", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(form, line, 0, &match))
        return NULL;
    g_autofree char *percent = g_match_info_fetch(match, 2);
    return g_strdup_printf("%s %s%%", *line == 'd' ? "downloading" : "installing", percent);
}
