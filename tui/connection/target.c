#include "tui/connection/target.h"

#include "backend/base/error.h"
#include "backend/base/text.h"

#include <stdbool.h>
#include <string.h>

enum { NAME_MAX_LENGTH = 255, PORT_MAX = 65535 };

static gboolean fail_invalid_target(GError **error, const char *text, const char *reason)
{
    g_autofree char *shown = g_utf8_make_valid(text, -1);
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "target",
                           "'%s' is not a target: %s; write node, user@host:port, "
                           "ssh://user@host:port, unix:/path or local",
                           shown, reason);
}

/* A host alias or user may contain any visible character except quotes and shell
 * metacharacters, since ssh_config may substitute it into a ProxyCommand. */
static gboolean is_shell_safe(const char *word)
{
    size_t length = strlen(word);
    if (length == 0 || length > NAME_MAX_LENGTH || !wire_text_check_not_option(word, NULL))
        return FALSE;

    for (const char *c = word; *c; c++)
        if ((guchar)*c <= ' ' || *c == 0x7f || strchr("'\"`$\\;&|<>(){}*?!/@", *c))
            return FALSE;
    return g_utf8_validate(word, -1, NULL);
}

/* Parses host, host:port, [v6], [v6]:port, or a bare IPv6 address. */
static gboolean parse_host(Target *target, const char *text, const char *rest, GError **error)
{
    const char *end; /* the text after the host: ":port" or nothing */
    if (rest[0] == '[') {
        end = strchr(rest, ']');
        if (!end || (end[1] != '\0' && end[1] != ':'))
            return fail_invalid_target(error, text,
                                       "an address in [ ] must end with ] or ]:port");
        target->host = g_strndup(rest + 1, (gsize)(end - rest) - 1);
        end++;
    } else {
        end = strchr(rest, ':');
        if (!end || strchr(end + 1, ':')) /* no port, or a bare IPv6 address */
            end = rest + strlen(rest);
        target->host = g_strndup(rest, (gsize)(end - rest));
    }

    guint64 port = 0;
    if (*end && !g_ascii_string_to_unsigned(end + 1, 10, 1, PORT_MAX, &port, NULL))
        return fail_invalid_target(error, text, "the port must be a number from 1 to 65535");
    target->port = (int)port;

    if (!is_shell_safe(target->host))
        return fail_invalid_target(error, text,
                                   "the host name is empty or has invalid characters");
    return TRUE;
}

static gboolean parse_ssh_target(Target *target, const char *text, GError **error)
{
    const bool url = g_str_has_prefix(text, "ssh://");
    g_autofree char *body = g_strdup(url ? text + strlen("ssh://") : text);
    if (url && g_str_has_suffix(body, "/"))
        body[strlen(body) - 1] = '\0';

    char *at = strrchr(body, '@');
    if (at) {
        target->user = g_strndup(body, (gsize)(at - body));
        if (!is_shell_safe(target->user))
            return fail_invalid_target(error, text,
                                       "the user name is empty or has invalid characters");
    }
    return parse_host(target, text, at ? at + 1 : body, error);
}

Target *connect_target_parse(const char *text, GError **error)
{
    g_autoptr(Target) target = g_new0(Target, 1);
    target->name = g_strdup(text);

    if (g_str_equal(text, "local")) {
        target->path = g_strdup(TARGET_LOCAL_SOCKET);
    } else if (g_str_has_prefix(text, "unix:")) {
        target->path = g_strdup(text + strlen("unix:"));
        if (!g_path_is_absolute(target->path)) {
            fail_invalid_target(error, text, "the path of a socket must begin with /");
            return NULL;
        }
    } else if (!parse_ssh_target(target, text, error)) {
        return NULL;
    }
    return g_steal_pointer(&target);
}

char *connect_target_to_string(const Target *target)
{
    if (target->path)
        return g_strconcat("unix:", target->path, NULL);

    bool v6 = strchr(target->host, ':') != NULL;
    /* Add ssh:// where the text would be ambiguous. */
    bool plain = !v6 && !text_is_any(target->host, "local", "unix");

    GString *text = g_string_new(plain ? "" : "ssh://");
    if (target->user)
        g_string_append_printf(text, "%s@", target->user);
    g_string_append_printf(text, v6 ? "[%s]" : "%s", target->host);
    if (target->port)
        g_string_append_printf(text, ":%d", target->port);
    return g_string_free(text, FALSE);
}

Target *connect_target_dup(const Target *target)
{
    Target *copy = g_memdup2(target, sizeof *target);
    copy->name = g_strdup(target->name);
    copy->path = g_strdup(target->path);
    copy->host = g_strdup(target->host);
    copy->user = g_strdup(target->user);
    copy->relay = g_strdup(target->relay);
    copy->address = g_strdup(target->address);
    return copy;
}

void connect_target_free(Target *target)
{
    if (!target)
        return;

    g_free(target->name);
    g_free(target->path);
    g_free(target->host);
    g_free(target->user);
    g_free(target->address);
    g_free(target->relay);
    g_free(target);
}
