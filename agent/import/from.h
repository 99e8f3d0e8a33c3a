/* import/from - what the parameters `source` and `relay` lead to, in the process of a task.
 *
 * Without a relay the source is a file of this node: STORAGE:VOLUME, or a path, which only root
 * may name. Blocks.
 */
#pragma once

#include "agent/task/kind.h"
#include "backend/formats/format.h"

typedef struct {
    const ImportFormat *format;
    ImportFrom from;
} ImportPlace;

gboolean import_place_open(ImportPlace *place, const TaskRequest *request, const Job *job,
                           GError **error);
void import_place_clear(ImportPlace *place);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ImportPlace, import_place_clear)
