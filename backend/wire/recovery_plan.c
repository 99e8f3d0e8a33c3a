#include "backend/wire/recovery_plan.h"

enum { MINUTE = 60, HOUR = 3600, DAY = 86400 };

gboolean recovery_guest_strategy_equals(const RecoveryRow *row, const char *way)
{
    return g_strcmp0(row->way, way) == 0;
}

gboolean recovery_is_possible(const RecoveryRow *row)
{
    return recovery_guest_strategy_equals(row, "shared") ||
           recovery_guest_strategy_equals(row, "replica") ||
           recovery_guest_strategy_equals(row, "backup");
}

gboolean recovery_replaces_original(const RecoveryRow *row)
{
    return row->backup && g_strcmp0(row->copy, row->name) == 0;
}

char *recovery_describe_strategy(const RecoveryRow *row)
{
    const char *verb = row->running ? "start on" : "move to",
               *node = row->node ? row->node : "?";

    if (recovery_guest_strategy_equals(row, "shared"))
        return g_strdup_printf("%s %s from shared storage", verb, node);
    if (recovery_guest_strategy_equals(row, "replica"))
        return g_strdup_printf("%s %s from its replica", verb, node);
    if (recovery_guest_strategy_equals(row, "backup"))
        return g_strdup_printf("restore on %s from a backup", node);
    if (recovery_guest_strategy_equals(row, "restored") && row->copy)
        return g_strdup_printf("restored on %s as %s", node, row->copy);
    return g_strdup(row->reason ? row->reason : "it cannot be recovered");
}

char *recovery_describe_partial_choice(const char *partial, const char *whole)
{
    if (!whole)
        return g_strdup_printf("its newest backup, %s, is partial, and it has no whole one: to "
                               "restore what there is, add --partial use",
                               partial);
    return g_strdup_printf("its newest backup, %s, is partial: add --partial skip to restore "
                           "the older, whole %s, or --partial use",
                           partial, whole);
}

char *recovery_describe_data_loss(const RecoveryRow *row)
{
    int loss = (int)CLAMP(row->loss, 0, G_MAXINT);
    if (!recovery_is_possible(row))
        return g_strdup("");
    if (recovery_guest_strategy_equals(row, "shared"))
        return g_strdup("loses nothing");
    if (!row->given.loss)
        return g_strdup("loss unknown");

    if (loss < 2 * MINUTE)
        return g_strdup_printf("loses %d s", MAX(loss, 1));
    if (loss < HOUR)
        return g_strdup_printf("loses %d min", loss / MINUTE);
    return loss < 2 * DAY
               ? g_strdup_printf("loses %d h %d min", loss / HOUR, loss % HOUR / MINUTE)
               : g_strdup_printf("loses %d days", loss / DAY);
}
