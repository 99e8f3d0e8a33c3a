/* app/menus - the keys of a table, in a view or a dialog, and its sort and column menus. */
#pragma once

#include "tui/app/action/action.h"
#include "tui/app/page/view.h"

/* Runs the command of an IN_TABLE action. DO_FILTER is only for the current view's table. The
 * table must outlive the menu that this may open. */
void console_run_table_command(Console *console, Table *table, ActionCommand command);
/* Returns whether such a command deserves a key hint now. table may be NULL. */
bool table_command_is_useful(Table *table, ActionCommand command);

void console_open_columns_menu(Console *console);

/* Saves the user's columns for this kind of table. If `own` is false, the saved columns are
 * dropped, so that the configured ones apply again. */
void console_save_table_columns(Console *console, const Table *table, bool own);
