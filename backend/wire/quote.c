#include "backend/wire/quote.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <string.h>

#define AFTER_EXIT   " after printing: "
#define CONSOLE_LINE "the last line on the test copy's console"

json_t *quote_new(const char *lines, double printed)
{
    if (!lines || !*lines)
        return NULL;

    g_autofree char *hidden = wire_text_hide_url_secrets(lines);
    return quote_of_json(&(Quote){.lines = hidden, .printed = printed, .given.printed = true});
}

json_t *quote_get(const json_t *holder)
{
    json_t *member = json_object_get(holder, QUOTE_MEMBER);
    const Quote quote = quote_of(member);
    return quote.lines && quote.given.printed ? member : NULL;
}

void quote_set(json_t *holder, const json_t *quote)
{
    json_object_set_new(holder, QUOTE_MEMBER, quote ? json_deep_copy(quote) : json_null());
}

char *quote_join(const char *message, const char *lines)
{
    return g_strconcat(message, AFTER_EXIT, lines, NULL);
}

static void remove_joined(json_t *holder)
{
    const char *lines = wire_get_string(holder, QUOTE_MEMBER, NULL);
    if (!lines)
        return;

    g_autofree char *joined = quote_join("", lines);
    JSON_MEMBERS (name, member, holder) {
        if (!json_is_string(member))
            continue;

        g_autoptr(GString) text = g_string_new(json_string_value(member));
        (void)g_string_replace(text, joined, "", 0);
        (void)json_string_set(member, text->str);
    }
    quote_set(holder, NULL);
}

/* NOLINTNEXTLINE(misc-no-recursion): the parser limits the depth */
void quote_remove_from_reply(json_t *reply)
{
    if (json_is_string(reply)) {
        g_autofree char *bare = quote_remove_pasted(json_string_value(reply));
        (void)json_string_set(reply, bare);
    }

    remove_joined(reply);
    JSON_EACH (item, reply)
        quote_remove_from_reply(item);
    JSON_MEMBERS (name, member, reply)
        quote_remove_from_reply(member);
}

/* Nothing marks the end of pasted output, so it takes the rest of its line. */
static GRegex *compile_pasted_pattern(void)
{
    return g_regex_new("(its application exited with status \\d+(?: \\(SIG\\w+\\))?|"
                       " after \\d+ s|" CONSOLE_LINE ")(?:" AFTER_EXIT
                       "|(?<=console): )([^\\n]*)",
                       G_REGEX_RAW, 0, NULL);
}

gboolean quote_is_pasted_in(const char *text)
{
    return strstr(text, AFTER_EXIT) || strstr(text, CONSOLE_LINE);
}

char *quote_remove_pasted(const char *text)
{
    if (!quote_is_pasted_in(text))
        return g_strdup(text);

    g_autoptr(GRegex) pasted = compile_pasted_pattern();
    return g_regex_replace(pasted, text, -1, 0, "\\1", 0, NULL);
}

void quote_mask_pasted(char *bytes, gsize length)
{
    g_autoptr(GRegex) pasted = compile_pasted_pattern();
    g_autoptr(GMatchInfo) match = NULL;

    (void)g_regex_match_full(pasted, bytes, (gssize)length, 0, 0, &match, NULL);
    for (; g_match_info_matches(match); (void)g_match_info_next(match, NULL)) {
        int begin, end;
        (void)g_match_info_fetch_pos(match, 2, &begin, &end);
        memset(bytes + begin, '*', (size_t)(end - begin));
    }
}
