/* action/search - finds actions and pages by words that need not be in their names: "increase
 * memory", "retention". The command line's words and options for an action find it too. Pure.
 */
#pragma once

#include "tui/app/action/action.h"

#define SEARCH_FILLERS                                                                         \
    "a an the of to for on in into from with my its all bulk enable turn show see view list "  \
    "manage qm pct"

/* Returns the action that administrators usually mean by exactly this text, or NULL. where: the
 * kinds of the selected objects, as in Action.where. */
const Action *search_find_action_by_keyword(const char *typed, unsigned where);

/* Both return a search score: 0 unless every word occurs, and higher for words in the name than
 * for words in the help or a field. Empty words and filler words are skipped. */
int search_score_action(const Action *action, char *const *words);
int search_score_view_by_title(const char *title, const char *synonyms, char *const *words);
/* Scores an action that matches only some of the words. Words that do not occur, or occur only
 * in the help or a field, do not count. */
int search_score_partial_match(const Action *action, char *const *words);
/* Returns the words that do not count in that score, space-separated. The caller frees them. */
char *search_list_unused_words(const Action *action, char *const *words);
/* Empties the first word that names just one guest or node, and returns that object, or NULL.
 */
ModelObject *search_take_guest_or_node(const Model *model, char **words);
