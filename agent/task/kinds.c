#include "agent/task/kinds.h"

/* One line for each file that defines NAME_task_kinds[]. */
#define TABLES(TABLE)                                                                          \
    TABLE(backup_all)                                                                          \
    TABLE(backup_clean)                                                                        \
    TABLE(backup_restore)                                                                      \
    TABLE(backup_run)                                                                          \
    TABLE(backup_verify)                                                                       \
    TABLE(cluster)                                                                             \
    TABLE(guest)                                                                               \
    TABLE(guest_disk)                                                                          \
    TABLE(ha)                                                                                  \
    TABLE(move)                                                                                \
    TABLE(net)                                                                                 \
    TABLE(notify)                                                                              \
    TABLE(sequence)                                                                            \
    TABLE(volume)

#define DECLARE(name) extern const TaskKind name##_task_kinds[];
#define LIST(name)    name##_task_kinds,
TABLES(DECLARE)
static const TaskKind *const tables[] = {TABLES(LIST)};

const TaskKind *task_kind_find(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++)
        for (const TaskKind *kind = tables[i]; kind->method; kind++)
            if (g_str_equal(kind->method, method))
                return kind;
    return NULL;
}
