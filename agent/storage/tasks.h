/* storage/tasks - volume.*: making, changing and deleting volumes by themselves.
 *
 * Each asks first what the kind of storage can (storage_driver_permits()), and all nodes who
 * needs the volume: one that a guest has is changed with its guest.
 */
#pragma once

#include "agent/task/kind.h"

gboolean image_get_run(const TaskRequest *request, const Job *job, json_t **result,
                       GError **error);
