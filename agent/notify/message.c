#include "agent/notify/message.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/values/url.h"
#include <jansson.h>
#include <string.h>

/* In bytes. A line of a mail has at most 998 (RFC 5322); an encoded word 75 (RFC 2047). */
enum { SUBJECT_MAX = 200, MAIL_LINE_MAX = 900, ENCODED_WORD_BYTES = 39 };

struct NotifyFormat {
    const char *name;
    const char *url;                         /* regex for this service's URLs, or NULL */
    gsize limit;                             /* bytes of subject and text, after escaping */
    void (*escape)(GString *out, char byte); /* NULL: no escaping */
    void (*fill)(NotifyHttpPost *post, const NotifyMessage *message);
};

/* Returns the length of text's longest prefix of whole characters within `most` bytes. */
static gsize utf8_prefix_length(const char *text, gsize most)
{
    gsize length = strnlen(text, most);
    while (length && (text[length] & 0xc0) == 0x80)
        length--;
    return length;
}

/* Encodes a header value per RFC 2047, unless it is plain ASCII. */
static char *encode_header(const char *text, const char *between)
{
    if (g_str_is_ascii(text) && !strstr(text, "=?"))
        return g_strdup(text);

    GString *out = g_string_new(NULL);
    for (gsize length; (length = utf8_prefix_length(text, ENCODED_WORD_BYTES));
         text += length) {
        g_autofree char *coded = g_base64_encode((const guchar *)text, length);
        text_append_item(out, between, "=?UTF-8?B?%s?=", coded);
    }
    return g_string_free(out, FALSE);
}

/* ---- the formats ---- */

static void escape_discord(GString *out, char byte)
{
    if (strchr("\\*_~`|<[", byte))
        g_string_append_c(out, '\\');
    g_string_append_c(out, byte);
}

static void escape_slack(GString *out, char byte)
{
    if (strchr("&<>", byte))
        g_string_append(out, byte == '&' ? "&amp;" : byte == '<' ? "&lt;" : "&gt;");
    else
        g_string_append_c(out, byte);
}

/* Takes ownership of the object. */
static void set_json_body(NotifyHttpPost *post, json_t *object)
{
    g_autofree char *body = json_dumps(object, JSON_COMPACT);
    g_ptr_array_add(post->headers, g_strdup("Content-Type: application/json"));
    post->body = g_strdup(body ? body : "{}");
    json_decref(object);
}

/* The format for unknown receivers: Slack and Mattermost show "text", Discord "content", and
 * Gotify "title" and "message". */
static void fill_generic_webhook_post(NotifyHttpPost *post, const NotifyMessage *message)
{
    g_autofree char *all = g_strdup_printf("%s\n%s", message->subject, message->text);
    set_json_body(post,
                  json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:{s:[]}}", "node", message->node,
                            "subject", message->subject, "text", all, "content", all, "title",
                            message->subject, "message", *message->text ? message->text : all,
                            "allowed_mentions", "parse"));
}

static void fill_discord_post(NotifyHttpPost *post, const NotifyMessage *message)
{
    set_json_body(post, json_pack("{s:s++,s:{s:[]}}", "content", message->subject, "\n",
                                  message->text, "allowed_mentions", "parse"));
}

static void fill_slack_post(NotifyHttpPost *post, const NotifyMessage *message)
{
    set_json_body(post, json_pack("{s:s++,s:b}", "text", message->subject, "\n", message->text,
                                  "mrkdwn", 0));
}

static void fill_gotify_post(NotifyHttpPost *post, const NotifyMessage *message)
{
    set_json_body(post, json_pack("{s:s,s:s,s:i}", "title", message->subject, "message",
                                  *message->text ? message->text : message->subject, "priority",
                                  message->urgent ? 8 : 4));
}

static void fill_ntfy_post(NotifyHttpPost *post, const NotifyMessage *message)
{
    g_autofree char *title = encode_header(message->subject, " ");
    g_ptr_array_add(post->headers, g_strdup("Content-Type: text/plain; charset=UTF-8"));
    g_ptr_array_add(post->headers, g_strconcat("Title: ", title, NULL));
    text_array_add_printf(post->headers, "Priority: %d", message->urgent ? 4 : 3);
    post->body = g_strdup(*message->text ? message->text : message->subject);
}

#define HOST(name) "^https?://([^/]*@)?" name "(:[0-9]+)?/"

/* Discord refuses more than 2000 characters, Slack splits a message at 4000, and ntfy turns
 * more than 4096 bytes into an attachment. The first row that matches wins. */
static const NotifyFormat formats[] = {
    {"slack", HOST("hooks\\.slack\\.com") "|/api/webhooks/[^?]*/slack$", 4000, escape_slack,
     fill_slack_post},
    {"discord", HOST("([a-z]+\\.)?discord(app)?\\.com"), 2000, escape_discord,
     fill_discord_post},
    {"gotify", "/message\\?(.*&)?token=", 16000, NULL, fill_gotify_post},
    {"ntfy", HOST("ntfy\\.[^/@]+"), 4000, NULL, fill_ntfy_post},
    {"json", "", 2000, NULL, fill_generic_webhook_post},
};
static const NotifyFormat mail = {"mail", .limit = 60000};

gboolean notify_is_mail_address(const char *address)
{
    for (const char *p = address; *p; p++)
        if (!g_ascii_isgraph(*p) || strchr("\"(),:;<>[]\\", *p))
            return FALSE;
    return *address && *address != '-';
}

gboolean notify_check_mailto(const json_t *addresses, GError **error)
{
    JSON_EACH (address, addresses)
        if (!notify_is_mail_address(json_string_value(address)))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "mailto",
                                   "'%s' is not a mail address such as ops@example.org",
                                   json_string_value(address));
    return TRUE;
}

gboolean notify_address_is_url(const char *address)
{
    return url_is_http(address) &&
           g_regex_match_simple("^\\w+://[!-~]+$", address, G_REGEX_DOLLAR_ENDONLY, 0);
}

const NotifyFormat *notify_format_find_or_guess(const char *name, const char *address)
{
    for (size_t i = 0; strstr(address, "://") && i < G_N_ELEMENTS(formats); i++)
        if (g_strcmp0(name, formats[i].name) == 0)
            return &formats[i];

    for (size_t i = 0; strstr(address, "://") && i < G_N_ELEMENTS(formats); i++)
        if (g_regex_match_simple(formats[i].url, address, G_REGEX_CASELESS, 0))
            return &formats[i];
    return &mail;
}

const char *notify_format_get_name(const NotifyFormat *format)
{
    return format->name;
}

/* ---- formatting a message ---- */

static const char *line_without_clock(const json_t *lines, size_t index)
{
    return json_string_value(json_array_get(lines, index)) + NOTIFY_CLOCK_LENGTH;
}

guint notify_rank_line(const json_t *lines, size_t index)
{
    static const char *const levels[] = {"over:", "info:", "warning:", "error:"};
    const char *line = line_without_clock(lines, index);

    g_autofree char *end = g_strconcat("over", strchr(line, ':'), NULL);
    for (size_t later = index + 1; later < json_array_size(lines); later++)
        if (g_str_equal(line_without_clock(lines, later), end))
            return 0;

    for (guint i = 0; i < G_N_ELEMENTS(levels); i++)
        if (g_str_has_prefix(line, levels[i]))
            return i + 1;
    return 0;
}

char *notify_format_subject(const char *node, const char *text)
{
    g_autofree char *raw = g_strdup_printf("[gantry %s] %s", node, text);
    g_autofree char *line = g_utf8_make_valid(raw, -1);
    for (char *p = line; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = ' ';

    gsize length = utf8_prefix_length(line, SUBJECT_MAX);
    return g_strchomp(g_strdup_printf("%.*s%s", (int)length, line, line[length] ? "..." : ""));
}

static void append_escaped(GString *out, const NotifyFormat *format, const char *text,
                           gsize length)
{
    for (gsize i = 0; i < length; i++) {
        if (format->escape)
            format->escape(out, text[i]);
        else
            g_string_append_c(out, text[i]);
    }
}

gsize notify_message_length_that_fits(const NotifyFormat *format, const NotifyMessage *message)
{
    const char *text = message->text;
    g_autoptr(GString) out = g_string_new("\n");
    gsize length = 0, lines = 0;

    append_escaped(out, format, message->subject, strlen(message->subject));
    for (; text[length]; length++) {
        append_escaped(out, format, text + length, 1);
        if (out->len > format->limit)
            return lines ? lines : utf8_prefix_length(text, length);
        if (text[length] == '\n')
            lines = length + 1;
    }
    return length;
}

static void notify_http_post_free(gpointer data)
{
    NotifyHttpPost *post = data;
    g_ptr_array_unref(post->headers);
    g_free(post->body);
    g_free(post);
}

GPtrArray *notify_message_build_http_posts(const NotifyFormat *format,
                                           const NotifyMessage *message)
{
    GPtrArray *posts = g_ptr_array_new_with_free_func(notify_http_post_free);
    g_autoptr(GString) subject = g_string_new(NULL);
    append_escaped(subject, format, message->subject, strlen(message->subject));

    NotifyMessage rest = *message;
    do {
        gsize length = notify_message_length_that_fits(format, &rest);
        g_autoptr(GString) text = g_string_new(NULL);
        append_escaped(text, format, rest.text, length);

        NotifyHttpPost *post = g_new(NotifyHttpPost, 1);
        *post = (NotifyHttpPost){.headers = g_ptr_array_new_with_free_func(g_free)};
        format->fill(post, &(NotifyMessage){rest.node, subject->str, text->str, rest.urgent});
        g_ptr_array_add(posts, post);
        rest.text += length;
    } while (*rest.text);
    return posts;
}

char *notify_message_build_mail(const char *to, const NotifyMessage *message)
{
    g_autofree char *subject = encode_header(message->subject, "\n ");
    GString *out = g_string_new(NULL);
    g_string_printf(out,
                    "To: %s\n"
                    "Subject: %s\n"
                    "Auto-Submitted: auto-generated\n"
                    "MIME-Version: 1.0\n"
                    "Content-Type: text/plain; charset=UTF-8\n"
                    "Content-Transfer-Encoding: 8bit\n"
                    "\n",
                    to, subject);

    for (const char *text = message->text; *text;) {
        gsize length = strcspn(text, "\n");
        if (length > MAIL_LINE_MAX) {
            const char *space = g_strrstr_len(text, MAIL_LINE_MAX, " ");
            length =
                space ? (gsize)(space - text) + 1 : utf8_prefix_length(text, MAIL_LINE_MAX);
        }
        g_string_append_printf(out, "%.*s\n", (int)length, text);
        text += length + (text[length] == '\n');
    }
    return g_string_free(out, FALSE);
}
