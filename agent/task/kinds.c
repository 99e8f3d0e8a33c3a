#include "agent/task/kinds.h"

#include "agent/backup/tasks.h"
#include "agent/cluster/tasks.h"
#include "agent/guest/tasks.h"
#include "agent/ha/tasks.h"
#include "agent/move/tasks.h"
#include "agent/net/change.h"
#include "agent/notify/tasks.h"
#include "agent/storage/tasks.h"
#include "agent/task/sequence.h"

/* Each ended by a row without a method. */
static const TaskKind *const tables[] = {
    backup_task_kinds, cluster_task_kinds,  guest_task_kinds,
    ha_task_kinds,     move_task_kinds,     net_task_kinds,
    notify_task_kinds, sequence_task_kinds, volume_task_kinds,
};

const TaskKind *task_kind_find(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++)
        for (const TaskKind *kind = tables[i]; kind->method; kind++)
            if (g_str_equal(kind->method, method))
                return kind;
    return NULL;
}
