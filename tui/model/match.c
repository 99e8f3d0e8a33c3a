#include "tui/model/match.h"

#include "backend/base/each.h"

#include <stdbool.h>
#include <string.h>

enum { WORD_MAX = 64 };

static bool is_letter(char c)
{
    return g_ascii_isalnum(c) || (guchar)c >= 0x80;
}

static Match rate_word_match_in_text(const char *word, size_t length, const char *text)
{
    Match best = MATCH_NONE;
    for (size_t i = 0; text && text[i]; i++) {
        /* The first test is a shortcut: ASCII upper and lower case differ in one bit. */
        if ((text[i] | 0x20) != (*word | 0x20) ||
            g_ascii_strncasecmp(text + i, word, length) != 0)
            continue;

        bool begins = i == 0 || !is_letter(text[i - 1]) || !is_letter(text[i]);
        bool ends = !is_letter(text[i + length]);
        best = MAX(best, !begins ? MATCH_INSIDE : ends ? MATCH_WORDS : MATCH_BEGINS);
    }
    return best;
}

guint64 match_get_letters(const char *text)
{
    guint64 letters = 0;
    for (; *text; text++) {
        const guchar letter = (guchar)*text;
        if (letter >= '@') /* both cases share a bit */
            letters |= G_GUINT64_CONSTANT(1) << letter % 32;
        else if (letter != ' ')
            letters |= G_GUINT64_CONSTANT(1) << letter;
    }
    return letters;
}

Match match_words(const char *typed, const char *text)
{
    return match_words_in_texts(typed, &text, 1);
}

Match match_words_in_texts(const char *typed, const char *const *texts, size_t count)
{
    if (*typed && texts[0] && g_ascii_strcasecmp(typed, texts[0]) == 0)
        return MATCH_WHOLE;

    Match worst = MATCH_WORDS;
    bool any = false;
    for (typed += strspn(typed, " "); *typed && worst != MATCH_NONE;
         typed += strspn(typed, " ")) {
        size_t length = strcspn(typed, " ");
        Match best = MATCH_NONE;
        for (size_t i = 0; i < count && best < MATCH_WORDS; i++) {
            Match match = rate_word_match_in_text(typed, length, texts[i]);
            best = MAX(best, match);
        }

        worst = MIN(worst, best);
        typed += length;
        any = true;
    }
    return any ? worst : MATCH_BEGINS;
}

/* Returns the edit distance: insertions, deletions, substitutions and adjacent-letter swaps. */
static size_t edit_distance(const char *a, const char *b)
{
    size_t rows = strlen(a), columns = strlen(b), cost[WORD_MAX][WORD_MAX];
    if (rows >= WORD_MAX || columns >= WORD_MAX)
        return WORD_MAX;

    for (size_t i = 0; i <= rows; i++)
        for (size_t j = 0; j <= columns; j++) {
            cost[i][j] = i + j;
            if (i && j)
                cost[i][j] = MIN(MIN(cost[i - 1][j], cost[i][j - 1]) + 1,
                                 cost[i - 1][j - 1] +
                                     (g_ascii_tolower(a[i - 1]) != g_ascii_tolower(b[j - 1])));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                cost[i][j] = MIN(cost[i][j], cost[i - 2][j - 2] + 1);
        }
    return cost[rows][columns];
}

/* A quick test that spares most candidates the edit distance. */
static bool may_be_near(const char *word, const char *candidate, size_t typos_max)
{
    const guint64 missing = match_get_letters(word) & ~match_get_letters(candidate);
    if (!missing)
        return true; /* it may be a prefix or a suffix */

    if ((size_t)__builtin_popcountll(missing) > typos_max)
        return false;
    return strlen(candidate) <= strlen(word) + typos_max;
}

const char *match_nearest_spelling(const char *word, const GPtrArray *candidates)
{
    const size_t length = strlen(word), typos_max = MAX(length / 3, 1);
    const char *nearest = NULL;
    size_t least = G_MAXSIZE;

    PTR_EACH (const char, candidate, candidates) {
        if (!may_be_near(word, candidate, typos_max))
            continue;

        size_t typos = edit_distance(word, candidate);
        /* Rank a prefix or suffix match (mem for memory) between one typo and two. */
        gboolean is_part =
            length >= 3 && typos > 1 &&
            (g_str_has_prefix(candidate, word) || g_str_has_suffix(candidate, word));
        if (!is_part && typos > typos_max)
            continue;
        size_t cost = is_part ? 3 : 2 * typos;
        if (cost < least) {
            least = cost;
            nearest = candidate;
        }
    }
    return nearest;
}
