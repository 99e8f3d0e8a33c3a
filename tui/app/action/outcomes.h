/* action/outcomes - what became of each object of a bulk action, as an array of records. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/app/page/view.h"

#define OBJECT_OUTCOME(X) X(TEXT, name) X(TEXT, state) X(TEXT, reason)
WIRE_STRUCT(ObjectOutcome, object_outcome, OBJECT_OUTCOME)

/* state: "done", "warning" or "failed". reason may be NULL. */
void outcomes_add(json_t *outcomes, const char *name, const char *state, const char *reason);
/* Returns the reasons of the objects in that state, each once, to be g_freed:
 * "web1, web2, web3 and 4 more: it is running; db: the name is taken". */
char *outcomes_summarize(const json_t *outcomes, const char *state);
/* Opens a table of them, the failures first. */
void outcomes_show(Console *console, const json_t *outcomes);
