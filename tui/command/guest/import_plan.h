/* guest/import_plan - the plans of import.plan, for a person. */
#pragma once

#include "tui/command/act.h"

void import_plan_print(const Act *act, const json_t *plan);
/* Lets the person change where disks and cards go, and more, in the parameters of import.plan.
 * FALSE: they have left the questions. */
gboolean import_plan_change(const json_t *plans, json_t *params);
/* A line for the top of a dialog, whose end is not in sight. Nothing where all is well. */
void import_plan_sum_up(const Act *act, const json_t *plans);

/* Of a file that a person has named, also with a ~/ that no shell has seen. To be g_freed. */
char *import_whole_path(const char *word);
