#include "backend/guest/spec/list_syntax.h"

#include "backend/base/text.h"

#include <string.h>

/* ---- command lines ---- */

/* Advances *text past the word. Returns FALSE on an unclosed quote or a trailing backslash. */
static gboolean read_word(const char **text, GString *word)
{
    const char *c = *text;
    char quote = '\0';
    for (; *c && (quote || !g_ascii_isspace(*c)); c++) {
        if (*c == '\\' && quote != '\'') {
            if (!*++c)
                return FALSE;
            g_string_append_c(word, *c);
        } else if (quote ? *c == quote : *c == '\'' || *c == '"') {
            quote = (char)(quote ? '\0' : *c);
        } else {
            g_string_append_c(word, *c);
        }
    }

    *text = c;
    return !quote;
}

GStrv guest_args_split(const char *text)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    while (*(text += strspn(text, " \t\n\v\f\r"))) {
        g_autoptr(GString) word = g_string_new(NULL);
        if (!read_word(&text, word))
            return NULL;
        g_strv_builder_add(words, word->str);
    }
    return g_strv_builder_end(words);
}

char *guest_args_join(char *const *words)
{
    GString *text = g_string_new(NULL);
    for (; *words; words++) {
        g_autofree char *quoted =
            !**words || strpbrk(*words, " \t\n\v\f\r'\"\\") ? g_shell_quote(*words) : NULL;
        text_append_item(text, " ", "%s", quoted ? quoted : *words);
    }
    return g_string_free(text, FALSE);
}

/* ---- VLANs ---- */

static gboolean parse_vlan(const char *text, guint64 *number)
{
    return g_ascii_string_to_unsigned(text, 10, 1, GUEST_VLAN_MAX, number, NULL);
}

gboolean guest_vlans_parse(const char *text, GuestVlans *vlans)
{
    g_auto(GStrv) items = g_strsplit_set(text ? text : "", ",; \n", -1);
    *vlans = (GuestVlans){0};

    for (char **item = items; *item; item++) {
        g_auto(GStrv) ends = g_strsplit(*item, "-", 2);
        guint64 first, last;
        if (!**item)
            continue;
        if (!parse_vlan(ends[0], &first) || !parse_vlan(ends[1] ? ends[1] : ends[0], &last) ||
            first > last)
            return FALSE;

        while (first <= last)
            vlans->has[first++] = TRUE;
    }
    return TRUE;
}

char *guest_vlans_normalize(const char *text)
{
    GuestVlans vlans;
    if (!text || !guest_vlans_parse(text, &vlans))
        return NULL;

    GString *list = g_string_new(NULL);
    for (int vlan = 1; vlan <= GUEST_VLAN_MAX; vlan++) {
        if (vlans.has[vlan] && !vlans.has[vlan - 1])
            text_append_item(list, ",", "%d", vlan);
        else if (vlans.has[vlan] && (vlan == GUEST_VLAN_MAX || !vlans.has[vlan + 1]))
            g_string_append_printf(list, "-%d", vlan);
    }
    return g_string_free(list, list->len == 0);
}
