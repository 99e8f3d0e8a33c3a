/* cluster/numbers - which guests of a node that joins a cluster get other numbers there.
 *
 * Pure: a forecast by the rule that the agents follow (agent/guest/inventory/documents.h). A
 * guest keeps its number where it is free, or still its own from when its node was a member;
 * the others get, in the order of their numbers, the lowest ones from 100 that are free on all.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

typedef struct {
    char *id, *name;
    int number; /* the new one */
} NumberChange;

/* Numbers, each with the native identifier of the guest that has it. */
GHashTable *numbers_new(void);
/* Adds those of guests, as cluster.guests answers. */
void numbers_take(GHashTable *taken, const json_t *guests);
/* The guest, a joiner's, is the one that has its number there: its node was a member under
 * another name. */
void numbers_keep(GHashTable *taken, const json_t *guest);
/* taken: of the cluster; what the joiner brings is added. guests: the joiner's, as
 * cluster.guests answers. Of NumberChange. */
GPtrArray *numbers_forecast(GHashTable *taken, const json_t *guests);
