#include "backend/storage/image/checksum.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/wire/values/image_name.h"

#include <string.h>

enum { MD5_DIGITS = 32, SHA256_DIGITS = 64, SHA512_DIGITS = 128, LINE_MAX_BYTES = 4096 };

/* Regex of the hash algorithms whose digests have the same length as SHA-2 digests. */
#define LOOKALIKES                                                                             \
    "BLAKE|SHA3-|SHA-?512[/_-]|SHA2-512/|WHIRLPOOL|STREEBOG|GOST|SM3|SKEIN|KECCAK"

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

typedef struct {
    char *sum;      /* first SHA-2 checksum on the line, or NULL */
    gboolean sums;  /* the line has a checksum of any algorithm */
    gboolean names; /* names a file */
    size_t fit;     /* how well the line's file name matches the wanted path; 0: no match */
} Line;

typedef struct {
    const char *path;
    GRegex *field, *lookalike, *label;
    gboolean foreign; /* the last heading named a non-SHA-2 algorithm (LOOKALIKES) */
    Line best;
    char *first;  /* the list's first SHA-2 checksum, or NULL */
    guint others; /* how many more it has that differ from that */
} List;

/* Scores a file name against path: by its length if all of it is a suffix of path, 1 if only
 * the base names match, else 0. */
static size_t name_match_score(const char *path, const char *written)
{
    g_autofree char *plain = g_uri_unescape_string(written, NULL);
    g_autofree char *name = g_strdelimit(g_strdup(plain ? plain : written), "\\", '/');
    g_autofree char *last = g_path_get_basename(name), *wanted = g_path_get_basename(path);
    g_autofree char *end =
        g_strconcat("/", name + (g_str_has_prefix(name, "./") ? 2 : 0), NULL);
    return g_str_has_suffix(path, end) ? strlen(end) : g_str_equal(last, wanted);
}

static Line parse_checksum_line(List *list, const char *text)
{
    /* The standard checksum tools' formats have a file name field, which may contain spaces. */
    g_autoptr(GMatchInfo) match = NULL;
    g_autofree char *field =
        g_regex_match(list->field, text, 0, &match) ? g_match_info_fetch(match, 1) : NULL;
    g_auto(GStrv) words = g_strsplit_set(text, " \t()=*:,;\"'|#", -1);
    Line line = {.names = field != NULL,
                 .fit = field ? name_match_score(list->path, field) : 0};

    gboolean foreign = list->foreign;
    for (char **word = words; *word; word++) {
        size_t fit = **word && !field ? name_match_score(list->path, *word) : 0;
        if (is_hex_digest(*word)) {
            line.sums = TRUE;
            if (!line.sum && !foreign && is_sha2_length(*word))
                line.sum = g_ascii_strdown(*word, -1);
        } else if (fit || image_name_kind(*word, NULL)) {
            line.names = TRUE;
            line.fit = MAX(line.fit, fit);
        } else if (g_regex_match(list->label, *word, 0, NULL)) {
            foreign = g_regex_match(list->lookalike, *word, 0, NULL);
        }
    }

    if (!line.sums)
        list->foreign = foreign;
    return line;
}

/* Keeps the checksum line that best matches the file. On a tie, a usable checksum wins. */
static void keep_best_checksum_match(List *list, const Line *sum, size_t fit)
{
    Line *best = &list->best;
    if (!fit || fit < best->fit || (fit == best->fit && best->sum))
        return;
    g_free(best->sum);
    *best = (Line){g_strdup(sum->sum), .fit = fit};
}

static void count_checksum(List *list, const char *sum)
{
    if (sum && !list->first)
        list->first = g_strdup(sum);
    else if (sum && !g_str_equal(sum, list->first))
        list->others++;
}

/* If a checksum file has file names and checksums on separate lines, its first entry determines
 * which of the two comes first. */
static void find_best_checksum(List *list, char **lines)
{
    Line name = {0}, bare = {0};
    gboolean named = FALSE, sum_first = FALSE;

    for (; *lines; lines++) {
        Line line = strlen(*lines) < LINE_MAX_BYTES
                        ? parse_checksum_line(list, g_strstrip(*lines))
                        : (Line){0};
        if (line.sums && line.names) {
            keep_best_checksum_match(list, &line, line.fit);
        } else if (line.names && sum_first) {
            keep_best_checksum_match(list, &bare, bare.sums ? line.fit : 0);
            g_free(bare.sum);
            bare = (Line){0};
        } else if (line.names) {
            name = line;
        } else if (line.sums && name.names) {
            keep_best_checksum_match(list, &line, name.fit);
        } else if (line.sums && !bare.sum) {
            sum_first = TRUE;
            bare = (Line){g_strdup(line.sum), TRUE};
        }
        named |= line.names;
        count_checksum(list, line.sum);
        g_free(line.sum);
    }

    keep_best_checksum_match(list, &bare, bare.sums && !named);
    g_free(bare.sum);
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

char *storage_checksum_find_in_sums_file(const char *bytes, gsize size, const char *path,
                                         const char *list_path, GError **error)
{
    g_autofree char *text = text_file_decode("it", bytes, size, NULL, error);
    if (!text)
        return NULL;

    g_autofree char *name = g_path_get_basename(path);
    g_auto(GStrv) lines = g_strsplit_set(text, "\r\n", -1);

    g_autoptr(GRegex) field =
        g_regex_new("^(?|[\\w/-]+ ?\\((.+)\\) ?= "
                    "?[[:xdigit:]]{32,}|[[:xdigit:]]{32,}\\s++\\*?+((?!-$).+))$",
                    G_REGEX_RAW, 0, NULL);
    g_autoptr(GRegex) lookalike =
        g_regex_new("^(" LOOKALIKES ")", G_REGEX_RAW | G_REGEX_CASELESS, 0, NULL);
    g_autoptr(GRegex) label =
        g_regex_new("^(SHA|" LOOKALIKES ")[\\w/-]*$", G_REGEX_RAW | G_REGEX_CASELESS, 0, NULL);

    g_autofree char *rooted = g_strconcat("/", path, NULL);
    List list = {rooted, field, lookalike, label};
    find_best_checksum(&list, lines);
    g_autofree char *first = list.first;
    if (list.best.sum)
        return list.best.sum;
    if (first && !list.others && !list.best.fit && is_list_of_one_file(list_path, name))
        return g_steal_pointer(&first);

    return wire_fail_null(
        error, WIRE_ERROR_NOT_FOUND,
        list.best.fit
            ? "it has no SHA-256 or SHA-512 sum of %s, only one of another kind, such as MD5"
            : "it has no sum of %s",
        name);
}
