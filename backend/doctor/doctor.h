/* doctor - finds faults and risky settings on one node, from its collected facts. Pure.
 *
 * Facts are a JSON object with a member for each source (agent/doctor/facts.c), and
 *
 *   name    the node's name
 *   now     seconds since 1970
 *   failed  source -> why it could not be read
 *
 * A check is a row (check.h). If its source has failed, the check is skipped and reported in
 * the finding "unchecked". If its source is merely absent, it does not apply to this node.
 *
 * A finding is a FindingItem of the method doctor.check. Its id is CHECK[:OBJECT][@NODE]: it is
 * stable while the finding lasts, and needs no shell quoting. A cluster-wide finding has no
 * @NODE, so all nodes give the same id. An alarm's text may end with what to do.
 *
 * The client merges the findings of all nodes, and drops those whose cause is among them
 * (tui/model/findings.h). */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Returns the findings as a new array. Accepts malformed facts. */
json_t *doctor_evaluate(const json_t *facts);

/* Like doctor_evaluate(), with only the periodic checks. A source that has failed may keep its
 * earlier facts, so that what they showed does not count as mended. */
json_t *doctor_evaluate_periodic(const json_t *facts);

/* Acceptances may be stored as alarm:KEY[@NODE] (see `was_alarm` in kinds.h). Returns the ID
 * that such a name stands for, or a copy of any other name. */
char *doctor_translate_name(const char *name);

/* Whether name (may be NULL) is the finding's code, its id, or its id without the node, also in
 * a stored form. */
gboolean doctor_finding_has_name(const json_t *finding, const char *name);

/* Returns the element of `accepted` (see doctor.accepted; may be NULL) that covers the finding,
 * borrowed, or NULL. Accepting a warning does not accept the error that it may become. */
json_t *doctor_find_acceptance(const json_t *finding, const json_t *accepted);

/* The names of all checks, as a new array. */
json_t *doctor_list_check_names(void);

/* Whether the named doctor check only reports alarms that the agent has already raised. */
gboolean doctor_is_alarm_check_name(const char *name);
