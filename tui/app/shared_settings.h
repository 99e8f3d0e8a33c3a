/* app/shared_settings - applies a cluster's console settings, which the user's config.yaml and
 * choices in the console override.
 *
 * They are loaded once a node responds, and again when they change. Settings that this console
 * cannot use are ignored as a whole, and reported. Switching clusters applies the new cluster's
 * settings. They cannot run programs: see conf_shared_parse(). */
#pragma once

#include "tui/app/core/core.h"

/* ClusterEvents.settings: sets a cluster's settings from the text; NULL if it has none. */
void shared_settings_load(Cluster *cluster, const char *text, gpointer console);
/* Call after switching to another cluster. */
void shared_settings_apply_to_console(Console *console);
void shared_settings_apply_chart_style(Console *console);
/* Returns a table's initial columns: the user's, else the cluster's; NULL for the default. */
const char *shared_columns(const Console *console, ObjectKind kind);

/* Returns the user's "columns" or "sort" setting for a kind of table, or NULL. */
const char *console_get_table_setting(const Console *console, ObjectKind kind,
                                      const char *what);
