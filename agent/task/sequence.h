/* task/sequence - several calls as one task, for clients that can follow only one.
 *
 * All steps are checked before the first begins: their parameters, and that the person may call
 * each. A step that starts a task, or waits for one, is over when that task is. The first step
 * that fails ends the sequence; the ones before it stay done, unless it has `undo`: a call that
 * is made then. To cancel the sequence cancels a task that it has begun.
 */
#pragma once

#include "agent/task/kind.h"

extern const TaskKind sequence_task_kinds[];
