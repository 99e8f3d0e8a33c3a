#include "backend/wire/values/ssh_key.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>

/* A key's type, and the first bytes of its data, which are zero. */
#define KEY_START "(?:ssh|ecdsa|sk|rsa|webauthn)-[\\w@.-]{1,64}\\s+AAAA"
#define BLANKS    " \t\r\n"

typedef struct {
    const char *name;
    const char *shown;  /* NULL: obsolete */
    const char *layout; /* of the data after the name; see key_blob_has_layout() */
} KeyType;

static const KeyType types[] = {
    {"ssh-ed25519", "ED25519", "s"},
    {"ssh-rsa", "RSA", "ss"},
    {"ecdsa-sha2-nistp256", "ECDSA", "ss"},
    {"ecdsa-sha2-nistp384", "ECDSA", "ss"},
    {"ecdsa-sha2-nistp521", "ECDSA", "ss"},
    {"sk-ssh-ed25519@openssh.com", "ED25519-SK", "ss"},
    {"sk-ecdsa-sha2-nistp256@openssh.com", "ECDSA-SK", "sss"},
    {"ssh-dss", NULL, "ssss"},
};

/* Finds the type of a key, or of the key in a certificate. */
static const KeyType *find_key_type(const char *name)
{
    for (const KeyType *type = types; type < types + G_N_ELEMENTS(types); type++) {
        const size_t stem = strcspn(type->name, "@");
        if (strncmp(name, type->name, stem) != 0)
            continue;
        if (text_is_any(name + stem, type->name + stem, "-cert-v01@openssh.com"))
            return type;
    }
    return NULL;
}

/* ---- the words of a line ---- */

/* Comments may be in any encoding. */
static gboolean matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW, 0);
}

gboolean ssh_key_is_comment(const char *line)
{
    return matches("^\\s*(#|$)", line);
}

gboolean ssh_key_is_present(const char *line)
{
    return matches("(^|\\s)" KEY_START, line);
}

gboolean ssh_keys_contain_private(const char *text)
{
    return matches("PRIVATE KEY|Private-Lines", text);
}

/* Spaces in double quotes, as in command="a b", do not end a word. */
static const char *next_word(const char *at)
{
    for (gboolean quoted = FALSE; *at && (quoted || !strchr(BLANKS, *at)); at++) {
        if (at[0] == '\\' && at[1] == '"')
            at++;
        else if (*at == '"')
            quoted = !quoted;
    }
    return at + strspn(at, BLANKS);
}

typedef struct {
    guint words_before; /* the options are one word */
    char *type, *base64;
    const char *comment; /* points into the line */
} KeyLine;

static void key_line_clear(KeyLine *words)
{
    g_free(words->type);
    g_free(words->base64);
}

G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(KeyLine, key_line_clear)

static gboolean key_line_parse(const char *line, KeyLine *out)
{
    if (ssh_key_is_comment(line))
        return FALSE;

    g_autoptr(GRegex) start = g_regex_new("^" KEY_START, G_REGEX_RAW, 0, NULL);
    const char *type = line + strspn(line, BLANKS);
    guint skipped = 0;
    for (; *type && !g_regex_match(start, type, 0, NULL); skipped++)
        type = next_word(type);
    if (!*type)
        return FALSE;

    const char *data = next_word(type);
    *out = (KeyLine){.words_before = skipped,
                     .type = g_strndup(type, strcspn(type, BLANKS)),
                     .base64 = g_strndup(data, strcspn(data, BLANKS)),
                     .comment = next_word(data)};
    return TRUE;
}

/* ---- one key ---- */

/* An SSH key blob begins with the length of its type name (four bytes), then that name. */
static gboolean key_blob_has_type(const guchar *key, gsize length, const char *type)
{
    gsize size = strlen(type);
    if (length <= 4 + size)
        return FALSE;

    const gboolean size_matches = key[0] == 0 && key[1] == 0 && key[2] == 0 && key[3] == size;
    return size_matches && memcmp(key + 4, type, size) == 0;
}

/* Returns the SHA-256 fingerprint in base64, without padding. */
static char *key_fingerprint(const guchar *key, gsize length)
{
    guint8 digest[32];
    gsize size = sizeof digest;
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(sum, key, (gssize)length);
    g_checksum_get_digest(sum, digest, &size);

    g_autofree char *text = g_base64_encode(digest, size);
    text[strcspn(text, "=")] = '\0';
    return g_strconcat("SHA256:", text, NULL);
}

/* In layout, "i" is four bytes, and "s" a string after its length in four bytes (RFC 4251). */
static gboolean key_blob_has_layout(const guchar *key, gsize size, const char *layout)
{
    gsize at = 0;
    for (; *layout; layout++) {
        guint32 length;
        if (at + sizeof length > size)
            return FALSE;

        memcpy(&length, key + at, sizeof length);
        at += sizeof length;
        if (*layout == 's')
            at += MIN(GUINT32_FROM_BE(length), size);
    }
    return at == size;
}

static gboolean is_complete(const KeyLine *words)
{
    gsize size = 0;
    g_autofree guchar *key = g_base64_decode(words->base64, &size);
    g_autofree char *encoded = g_base64_encode(key, size);
    if (!g_str_equal(encoded, words->base64))
        return FALSE;

    /* A guest's sshd may know more types. */
    const KeyType *type = find_key_type(words->type);
    if (!type)
        return TRUE;
    if (!key_blob_has_type(key, size, words->type))
        return FALSE;

    /* A certificate has a nonce before the key. After it come the serial number, kind, ID,
     * principals, two times, options, extensions, a reserved string, the CA and its signature.
     */
    g_autofree char *layout = g_str_equal(type->name, words->type)
                                  ? g_strconcat("s", type->layout, NULL)
                                  : g_strconcat("ss", type->layout, "iiissiiiisssss", NULL);
    return key_blob_has_layout(key, size, layout);
}

gboolean ssh_key_check(const char *line, GError **error)
{
    g_auto(KeyLine) words = {0};
    if (!key_line_parse(line, &words))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "it is not a public key such as 'ssh-ed25519 AAAA...'");

    if (strpbrk(line, "\r\n"))
        return wire_fail(error, WIRE_ERROR_PARAMS, "it has a line break; remove it");
    if (words.words_before > 1)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "the text before its type is no list of options; separate options "
                         "with commas only");
    if (!is_complete(&words))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "it is not a complete %s key; copy the whole line of the .pub file",
                         words.type);
    if (matches("^[^#]*" KEY_START, words.comment))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "its comment holds a second key, which cannot log in; put each key on "
                         "its own line");
    return TRUE;
}

gboolean ssh_key_parse(const char *line, SshKey *out)
{
    g_auto(KeyLine) words = {0};
    if (!key_line_parse(line, &words))
        return FALSE;

    const KeyType *type = find_key_type(words.type);
    if (!type || !type->shown)
        return FALSE;

    gsize length = 0;
    g_autofree guchar *key = g_base64_decode(words.base64, &length);
    if (!key_blob_has_type(key, length, type->name))
        return FALSE;

    g_autofree char *comment = g_strchomp(g_strdup(words.comment));
    *out = (SshKey){.type = g_strdup(type->shown),
                    .print = key_fingerprint(key, length),
                    .comment = wire_text_sanitize(comment, -1, FALSE),
                    .has_options = words.words_before > 0};
    return TRUE;
}

void ssh_key_clear(SshKey *key)
{
    g_clear_pointer(&key->type, g_free);
    g_clear_pointer(&key->print, g_free);
    g_clear_pointer(&key->comment, g_free);
}

/* ---- several keys ---- */

/* Converts a key in RFC 4716 format, which PuTTY saves, to an OpenSSH line. The key data begins
 * with the length of its type, in four bytes, and the type. */
static gboolean convert_rfc4716_key(const GMatchInfo *match, GString *text, gpointer unused)
{
    g_autofree char *body = g_match_info_fetch(match, 1);
    gsize size = 0;
    g_autofree guchar *key = g_base64_decode(body, &size);
    g_autofree char *line = g_base64_encode(key, size);

    if (size > 4 && size > 4u + key[3])
        g_string_append_printf(text, "%.*s %s", key[3], (const char *)key + 4, line);
    return FALSE;
}

static void add_unless_blank(GPtrArray *keys, const char *line)
{
    if (line[strspn(line, BLANKS)])
        g_ptr_array_add(keys, g_strstrip(g_strdup(line)));
}

GStrv ssh_keys_split(const char *text)
{
    g_autoptr(GRegex) wrapped = g_regex_new(
        "-{4,5} BEGIN SSH2 PUBLIC KEY.*?^(AAAA[\\w+/=\\s]+)-+ END SSH2 PUBLIC KEY -+",
        G_REGEX_DOTALL | G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *plain =
        g_regex_replace_eval(wrapped, text, -1, 0, 0, convert_rfc4716_key, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit_set(plain ? plain : text, "\r\n", -1);

    /* Files that were concatenated each bring their byte order mark. */
    GPtrArray *keys = g_ptr_array_new();
    for (char **line = lines; *line; line++)
        add_unless_blank(keys, text_skip_bom(*line));
    return text_array_to_strv(keys);
}

/* Returns whether the text after a comma belongs to the item before it. A key has commas
 * between its options, and in its comment. */
static gboolean continues_item(const char *item, const char *word)
{
    if (*item == '#')
        return !ssh_key_is_present(word);
    if (ssh_key_is_present(item))
        return *word == ' ' && !ssh_key_is_present(word);
    return matches("^[A-Za-z][\\w-]*([=,]|$)", item);
}

static void add_items_of_line(GPtrArray *items, const char *line)
{
    g_autoptr(GString) item = g_string_new(NULL);
    SPLIT_EACH (word, line, ",") {
        if (!*word)
            continue;

        if (continues_item(item->str, word)) {
            g_string_append_printf(item, ",%s", word);
            continue;
        }
        add_unless_blank(items, item->str);
        g_string_assign(item, word + strspn(word, BLANKS));
    }
    add_unless_blank(items, item->str);
}

GStrv ssh_keys_split_list(const char *text)
{
    g_auto(GStrv) lines = ssh_keys_split(text);
    GPtrArray *items = g_ptr_array_new();
    for (char **line = lines; *line; line++)
        add_items_of_line(items, *line);
    return text_array_to_strv(items);
}

char *ssh_key_copy_data(const char *line)
{
    if (ssh_key_is_comment(line))
        return NULL;

    /* Every key begins with the length of its type's name, in four bytes. */
    g_autoptr(GRegex) regex = g_regex_new("[ \\t]\\KAAAA[A-Za-z0-9+/=]*", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(regex, line, 0, &match))
        return NULL;
    return g_match_info_fetch(match, 0);
}

gboolean ssh_key_has_data(const char *line, const char *data)
{
    g_autofree char *own = ssh_key_copy_data(line);
    return own && g_str_equal(own, data);
}
