/* wire/phrase - what methods and their tasks are called where people read of them. Pure.
 *
 *     title     "Add node3 to the cluster"         lists of tasks, the audit log, questions
 *     outcome   "db has 24 GiB of memory from its next start"      messages and events
 *
 * Both come from one table, phrases.inc, in which every method has a row. The agent puts them
 * into each task's object as `title` and `outcome`. They never hold a secret parameter, but may
 * hold any other text of a user: clean them before they reach a terminal.
 *
 * Phrases are new strings, never NULL.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* What is known of a call. All but the method may be NULL: the phrase then says less. */
typedef struct {
    const char *method;
    const char *name; /* of the guest or node that it is about, or "4 guests" */
    const json_t *params;
    const json_t *result; /* the answer, or the result of its task */
} PhraseFacts;

/* An imperative with a capital. A method of a newer release is called by its name's words. */
char *phrase_title(const PhraseFacts *facts);
/* What is so once the call has succeeded. */
char *phrase_outcome(const PhraseFacts *facts);
/* The title of a task's object, an audit entry or a schedule, also from an older agent. */
char *phrase_title_of(const json_t *object);
/* Its parameters, which an audit entry has as text. A new reference, or NULL. */
json_t *phrase_params_of(const json_t *object);

/* Of a title: "Adding node3 to the cluster", and "add node3 to the cluster" to follow "Can't".
 */
char *phrase_ongoing(const char *title);
char *phrase_lower(const char *title);

/* For tests: why the table's rows of this method are missing or wrong; NULL when they are
 * right. */
char *phrase_find_fault(const char *method);
