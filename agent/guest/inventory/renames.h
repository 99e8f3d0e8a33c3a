/* inventory/renames - recovers renames of containers that never reached the store.
 *
 * A rename changes a container's path, by which its number is found. While the store is not
 * writable, only the task's record keeps the new path across a restart of the agent. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/task/manager.h"

/* Returns the path that the task was to move its container to (g_free), or NULL. */
typedef char *(*GuestRenameTarget)(const TaskInfo *task);

/* Call after the tasks are loaded, and before the drivers report any guest. Calls done() within
 * seconds, even if a file system hangs, and perhaps before returning. */
void guest_renames_recover(GuestTable *table, GuestRenameTarget get_new_path,
                           void (*done)(gpointer user), gpointer user);
