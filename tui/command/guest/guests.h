/* guest/guests - the guests that a command line names: several, by tag, by pool, or of one
 * type. */
#pragma once

#include "tui/command/act.h"

#define GUESTS_TAG  "tag:"
#define GUESTS_POOL "pool:"

typedef struct {
    char *id, *name, *node,
        *state;             /* of a guest that was not looked up, id and name are its word */
    Connection *connection; /* of its node; NULL: not known */
    gboolean named;         /* by itself, not only by a tag or a pool */
} SelectedGuest;

/* What act->guests names, each guest once and in that order: an array of SelectedGuest. NULL
 * when one of the words names no guest. Tells of nodes that may have more of a tag or a pool
 * but do not answer, and sets the status for them. */
GArray *guests_select(const Act *act, GError **error);
/* Runs the command for each of them. A failure is told, sets the status and stops no other. */
gboolean guests_run(const Act *act, GError **error);
/* Whether the guest has the type, one of the tags and one of the pools that the command gives.
 */
gboolean guests_is_wanted(const Act *act, const json_t *guest);
/* Adds a name that is much like the word to an error that says that no guest has it. */
void guests_suggest(const Act *act, const char *word, GError **error);
