#include "backend/storage/image/proxy.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

#include <string.h>

/* The syntax is that of --config in curl(1). */
static char *parse_value(const char *text)
{
    if (*text != '"')
        return g_strndup(text, strcspn(text, " \t"));

    GString *value = g_string_new(NULL);
    for (text++; *text && *text != '"'; text++) {
        if (*text == '\\' && text[1])
            text++;
        g_string_append_c(value, *text);
    }
    return g_string_free(value, FALSE);
}

/* Returns the option's last value, or NULL. short_option may be NULL. */
static char *find_option(const char *text, const char *long_option, const char *short_option)
{
    static const char separators[] = " \t=:";
    char *value = NULL;

    SPLIT_EACH (line, text, "\n") {
        const size_t length = strcspn(g_strstrip(line), separators);
        g_autofree char *name = g_strndup(line, length);
        const char *rest = line + length;
        if (text_is_any(name, long_option, long_option + strlen("--"), short_option))
            text_replace_owned(&value, parse_value(rest + strspn(rest, separators)));
    }
    return value;
}

static char *build_proxy_url(const char *proxy, const char *login)
{
    enum { CURL_PROXY_PORT = 1080 }; /* other programs would take 80 */
    const char *mark = strstr(proxy, "://");
    const char *authority = mark ? mark + strlen("://") : proxy;
    GString *url = mark ? g_string_new_len(proxy, authority - proxy) : g_string_new("http://");

    if (login && !strchr(authority, '@')) {
        g_string_append_uri_escaped(url, login, ":%", FALSE);
        g_string_append_c(url, '@');
    }

    g_string_append_len(url, authority, (gssize)strcspn(authority, "/"));
    if (!g_regex_match_simple("^https:|:[0-9]+$", url->str, G_REGEX_RAW, 0))
        g_string_append_printf(url, ":%d", CURL_PROXY_PORT);
    return g_string_free(url, FALSE);
}

GStrv proxy_variables_from_curlrc(const char *text)
{
    g_autofree char *proxy = find_option(text, "--proxy", "-x");
    if (!proxy || !*proxy)
        return NULL;

    g_autofree char *login = find_option(text, "--proxy-user", "-U");
    g_autofree char *url = build_proxy_url(proxy, login);
    GStrv variables = g_environ_setenv(NULL, "HTTP_PROXY", url, TRUE);
    variables = g_environ_setenv(variables, "HTTPS_PROXY", url, TRUE);

    g_autofree char *exceptions = find_option(text, "--noproxy", NULL);
    if (exceptions)
        variables = g_environ_setenv(variables, "NO_PROXY", exceptions, TRUE);
    return variables;
}
