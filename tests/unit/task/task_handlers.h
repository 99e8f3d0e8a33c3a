/* task/task_handlers - tasks that do what the tests of the engine need. */
#pragma once

#include "agent/task/kind.h"

/* Each waits, where it waits, until the FIFO params.gate can be read. */
const TaskKind *test_task_kind_find(const char *method);
