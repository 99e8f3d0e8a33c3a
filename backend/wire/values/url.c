#include "backend/wire/values/url.h"

#include <glib.h>

bool url_is_http(const char *text)
{
    return g_regex_match_simple("^https?://", text, G_REGEX_CASELESS | G_REGEX_RAW, 0);
}

char *url_normalize(const char *text)
{
    char *url = g_strstrip(g_strdup(text));
    if (!url_is_http(url))
        return url;

    for (char *letter = url; *letter != ':'; letter++)
        *letter = g_ascii_tolower(*letter);
    return url;
}
