#include "backend/storage/image/checksum.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text_file.h"

#include <string.h>

enum { MD5_DIGITS = 32, SHA256_DIGITS = 64, SHA512_DIGITS = 128, LINE_MAX_BYTES = 4096 };

static gboolean is_hex_digest(const char *word)
{
    size_t length = strlen(word);
    return length >= MD5_DIGITS && strspn(word, "0123456789abcdefABCDEF") == length;
}

static gboolean is_sha2_length(const char *sum)
{
    return strlen(sum) == SHA256_DIGITS || strlen(sum) == SHA512_DIGITS;
}

char *storage_checksum_parse(const char *text, GError **error)
{
    g_autofree char *lower = g_strstrip(g_ascii_strdown(text, -1));
    g_autoptr(GRegex) label =
        g_regex_new("^sha(2-|-)?(256|512) ?[:= ] *", G_REGEX_RAW, 0, NULL);
    g_autofree char *sum = g_regex_replace_literal(label, lower, -1, 0, "", 0, NULL);
    if (is_hex_digest(sum) && is_sha2_length(sum))
        return g_steal_pointer(&sum);
    return wire_fail_field_null(
        error, WIRE_ERROR_PARAMS, "checksum",
        "the checksum is not a SHA-256 or SHA-512 sum (64 or 128 hexadecimal digits); MD5 and "
        "SHA-1 are not accepted, as they can be forged");
}

/* ---- checksum lists ---- */

/* BSD's and OpenSSL's "SHA256 (NAME) = SUM", GNU's "SUM  NAME" or "SUM *NAME", or a sum alone.
 * GNU calls standard input "-", and OpenSSL "stdin". */
#define LINE_FORMATS                                                                           \
    "^(?:(?<algorithm>[\\w/-]+) ?\\((?:-|stdin|(?<name>.+))\\) ?= ?(?<sum>[[:xdigit:]]{32,})"  \
    "|(?<sum>[[:xdigit:]]{32,})(?:\\s++\\*?+(?:-|(?<name>.+)))?)$"

typedef struct {
    char *name; /* "" for a sum alone */
    char *sum;  /* in lower case; NULL if it is neither SHA-256 nor SHA-512 */
} Entry;

static void entry_clear(gpointer data)
{
    Entry *entry = data;
    g_free(entry->name);
    g_free(entry->sum);
}

static char *fetch_group(const GMatchInfo *match, const char *name)
{
    char *text = g_match_info_fetch_named(match, name);
    return text ? text : g_strdup("");
}

/* Skips other lines, such as comments and a signature's. */
static GArray *parse_entries(const char *text)
{
    g_autoptr(GRegex) formats =
        g_regex_new(LINE_FORMATS, G_REGEX_RAW | G_REGEX_DUPNAMES, 0, NULL);
    g_autoptr(GRegex) sha2 = g_regex_new("^(SHA(2?-)?(256|512))?$", G_REGEX_CASELESS, 0, NULL);
    g_auto(GStrv) lines = g_strsplit_set(text, "\r\n", -1);

    GArray *entries = g_array_new(FALSE, FALSE, sizeof(Entry));
    g_array_set_clear_func(entries, entry_clear);
    for (char **line = lines; *line; line++) {
        g_autoptr(GMatchInfo) match = NULL;
        if (strlen(*line) >= LINE_MAX_BYTES ||
            !g_regex_match(formats, g_strstrip(*line), 0, &match))
            continue;

        g_autofree char *algorithm = fetch_group(match, "algorithm");
        g_autofree char *sum = fetch_group(match, "sum");
        Entry entry = {.name = fetch_group(match, "name")};
        if (is_sha2_length(sum) && g_regex_match(sha2, algorithm, 0, NULL))
            entry.sum = g_ascii_strdown(sum, -1);
        g_array_append_val(entries, entry);
    }
    return entries;
}

/* Scores an entry's name against path: by its length if all of it is the end of path, 1 if only
 * the base names match, else 0. */
static size_t score_name(const char *path, const char *name)
{
    g_autofree char *rooted = g_strconcat("/", path, NULL);
    g_autofree char *end =
        g_strconcat("/", name + (g_str_has_prefix(name, "./") ? 2 : 0), NULL);
    if (g_str_has_suffix(rooted, end))
        return strlen(end);

    return g_str_equal(strrchr(rooted, '/'), strrchr(end, '/'));
}

/* Publishers link FILE and FILE.sha256 to their newest build, whose own name is in the list. */
static gboolean is_list_of_one_file(const char *list_path, const char *name)
{
    g_autofree char *list_name = g_path_get_basename(list_path ? list_path : "");
    if (!g_str_has_prefix(list_name, name))
        return FALSE;

    return g_regex_match_simple("^\\.(sha(256|512)(sum)?|checksum)$", list_name + strlen(name),
                                G_REGEX_RAW | G_REGEX_CASELESS, 0);
}

/* Returns the name under which the list has the file, borrowed; or NULL. */
static const char *find_listed_name(const GArray *entries, const char *path,
                                    gboolean is_own_list)
{
    const char *best = NULL, *first = NULL;
    size_t best_score = 0;
    gboolean has_one_name = TRUE;
    ARRAY_EACH (const Entry, entry, entries) {
        const size_t score = score_name(path, entry->name);
        if (score > best_score) {
            best = entry->name;
            best_score = score;
        }

        if (!first)
            first = entry->name;
        has_one_name &= g_str_equal(first, entry->name);
    }

    if (best)
        return best;
    return first && has_one_name && (is_own_list || !*first) ? first : NULL;
}

/* GNU's format does not name the algorithm, and others have sums as long as SHA-2's. */
static char *pick_sum(const GArray *entries, const char *listed, const char *name,
                      GError **error)
{
    const char *sum = NULL;
    ARRAY_EACH (const Entry, entry, entries) {
        if (!entry->sum || !g_str_equal(entry->name, listed))
            continue;

        if (!sum)
            sum = entry->sum;
        if (strlen(sum) == strlen(entry->sum) && !g_str_equal(sum, entry->sum))
            return wire_fail_null(
                error, WIRE_ERROR_PARAMS,
                "it has different sums of %s: give the right one as the checksum", name);
    }

    if (!sum)
        return wire_fail_null(
            error, WIRE_ERROR_NOT_FOUND,
            "it has no SHA-256 or SHA-512 sum of %s, only one of another kind, such as MD5",
            name);
    return g_strdup(sum);
}

char *storage_checksum_find_in_sums_file(const char *bytes, gsize size, const char *path,
                                         const char *list_path, GError **error)
{
    /* The tools write names as bytes, so another file's name need not be UTF-8. */
    g_autofree char *text = text_file_decode_head(bytes, size);
    g_autoptr(GArray) entries = parse_entries(text);
    g_autofree char *name = g_path_get_basename(path);
    const char *listed = find_listed_name(entries, path, is_list_of_one_file(list_path, name));
    if (!listed)
        return wire_fail_null(
            error, WIRE_ERROR_NOT_FOUND,
            "it has no sum of %s in a line like 'SUM  FILE' or 'SHA256 (FILE) = "
            "SUM': give the sum itself as the checksum",
            name);

    return pick_sum(entries, listed, name, error);
}
