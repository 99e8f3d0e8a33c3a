/* model/match - matches a text against typed search words. Pure.
 *
 * Each typed word must occur in the text, in any order and ignoring case: as a whole word, a
 * word prefix, or a substring. Scattered letters do not match: a user who types ":theme" does
 * not mean "remove the quorum device". */
#pragma once

#include <glib.h>

typedef enum {
    MATCH_NONE,
    MATCH_INSIDE,
    MATCH_BEGINS, /* every typed word begins a word of the text */
    MATCH_WORDS,  /* every typed word equals a word of the text */
    MATCH_WHOLE,  /* the typed text equals the entire candidate text */
} Match;

/* Returns the worst match of all typed words, or MATCH_BEGINS if nothing is typed. */
Match match_words(const char *typed, const char *text);

/* Like match_words(), but each word may be in any of the texts, and texts may be NULL. Only the
 * first text can match as a whole. */
Match match_words_in_texts(const char *typed, const char *const *texts, size_t count);

/* Returns the candidate (char *) that word is most likely a typo of, or NULL. Borrowed. */
const char *match_nearest_spelling(const char *word, const GPtrArray *candidates);

/* Returns a bit for each letter of the text. Typed words can match only texts that have all
 * their bits. */
guint64 match_get_letters(const char *text);
