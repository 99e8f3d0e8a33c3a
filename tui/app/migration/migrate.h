/* migration/migrate - migrations: the choice of a target node, and the dialogs with the plan.
 */
#pragma once

#include "tui/app/core/core.h"

/* migrate.c: chooses a target node for guests, then shows their plan. A drain shows only the
 * plan. */
void console_begin_migration(Console *console, const Action *action, GPtrArray *targets);
/* guests_plan.c. subjects: of InventoryRef. */
void console_open_migration_plan(Console *console, const Action *action, GArray *subjects,
                                 const char *node);
/* drain_plan.c: for node.drain and node.undrain. */
void console_open_drain_plan(Console *console, const Action *action, const ModelObject *node);
