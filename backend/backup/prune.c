#include "backend/backup/prune.h"

#include "backend/wire/message.h"

static const char *const formats[] = {"%s", "%Y-%m-%d %H", "%Y-%m-%d", "%G-%V", "%Y-%m", "%Y"};
static const char *const names[] = {"last", "hourly", "daily", "weekly", "monthly", "yearly"};

/* Why a backup is kept and counts for nothing; NULL: the rules decide. */
static const char *kept_anyway(const Backup *backup)
{
    const json_t *check =
        json_object_get(json_object_get(backup->manifest, "unprotected"), "verify_state");
    if (backup->is_protected)
        return "protected";
    if (backup->future)
        return "future";
    if (g_strcmp0(wire_get_string(check, "state", NULL), "failed") == 0)
        return "damaged";
    return backup->manifest ? NULL : backup->problem ? "damaged" : "unfinished";
}

static gboolean counts(const Backup *backup)
{
    return !kept_anyway(backup);
}

gboolean prune_keeps_all(const PruneKeep *keep)
{
    return keep->last + keep->hourly + keep->daily + keep->weekly + keep->monthly +
               keep->yearly ==
           0;
}

static char *period_of(const Backup *backup, const char *format)
{
    g_autoptr(GDateTime) moment = g_date_time_new_from_unix_local(backup->time);
    return moment ? g_date_time_format(moment, format) : g_strdup("");
}

static void choose_by(const char *format, const char *name, guint count,
                      const GPtrArray *backups, const char **why)
{
    g_autoptr(GHashTable) covered =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; i < backups->len; i++)
        if (counts(backups->pdata[i]) && why[i])
            g_hash_table_add(covered, period_of(backups->pdata[i], format));
    for (guint i = 0; i < backups->len && count > 0; i++) {
        if (!counts(backups->pdata[i]) || why[i])
            continue;
        if (!g_hash_table_add(covered, period_of(backups->pdata[i], format)))
            continue;
        why[i] = name;
        count--;
    }
}

void prune_choose(const PruneKeep *keep, const GPtrArray *backups, const char **why)
{
    const guint numbers[] = {keep->last,   keep->hourly,  keep->daily,
                             keep->weekly, keep->monthly, keep->yearly};
    for (guint i = 0; i < backups->len; i++)
        why[i] = NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++) {
        choose_by(formats[i], names[i], numbers[i], backups, why);
    }
    for (guint i = 0; i < backups->len; i++) {
        const Backup *backup = backups->pdata[i];
        if (!counts(backup))
            why[i] = kept_anyway(backup);
        else if (prune_keeps_all(keep))
            why[i] = "no rule";
    }
}
