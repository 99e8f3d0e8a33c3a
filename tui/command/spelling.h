/* command/spelling - the synonyms of verbs, and suggestions for typos. Pure. */
#pragma once

#include "tui/command/table.h"
#include "tui/model/match.h"

/* The verbs that all nouns share, ended by NULL: ls, show, add, set, rm. */
extern const char *const spelling_common_verbs[];

gboolean command_is_command_noun(const char *word);
gboolean command_verbs_are_synonyms(const char *verb, const char *other);
/* The command for that verb or a synonym of it; it may be another noun's. verb may be NULL. */
const Command *command_find_command_or_alias(const char *noun, const char *verb);
/* Like command_find_command_or_alias(), for a whole command line. "NOUN status" without its
 * required operand resolves to "NOUN ls". */
const Command *command_find_command_for_argv(char *const *words);

/* Whether words that begin with no noun are a mistyped command rather than node names. */
gboolean command_argv_looks_mistyped(char *const *words);
/* Whether the word is nearly a noun, as "problems" is, but not a name such as "node1". */
gboolean command_word_resembles_noun(const char *word);
/* Returns one line that explains why the arguments are not a command, with a suggestion. The
 * caller frees it. */
char *command_explain_unknown_command(char *const *words);

/* Appends a "Did you mean" question to the error, unless suggestion is NULL. Returns FALSE. */
gboolean command_add_did_you_mean_hint(GError **error, const char *suggestion);
