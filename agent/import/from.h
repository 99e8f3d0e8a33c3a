/* import/from - resolves the parameters `source` and `relay`, in a task's process.
 *
 * Without a relay, the source is a file on this node: STORAGE:VOLUME, or a path (root only).
 * Blocks. */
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
