#include "backend/disk/health.h"

#include "backend/base/text.h"
#include "backend/disk/pools.h"
#include "backend/wire/params/results.h"

#define POOL_KEY "disk-pool/%s/%s"

G_GNUC_PRINTF(4, 5)
static void add_alarm(json_t *alarms, const char *key, gboolean error, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    json_object_set_new(alarms, key,
                        disk_alarm_json(&(DiskAlarm){error, text, .given.error = true}));
}

static void add_disk_health_alarm(json_t *alarms, DiskItem disk, const char *node)
{
    gboolean failing = g_str_equal(disk.health, "failing");
    g_autofree char *key = g_strconcat("disk/", disk.id, NULL);
    if (failing || g_str_equal(disk.health, "warning"))
        add_alarm(alarms, key, failing,
                  "disk %s on %s (%s, serial %s) %s: %s. %s; see 'gantry disk show %s "
                  "--node %s'",
                  disk.disk, node, WIRE_OR(disk, model, "no model"),
                  WIRE_OR(disk, serial, "unknown"), failing ? "is failing" : "needs attention",
                  disk.finding,
                  failing ? "Back up what is on it and replace it now"
                          : "Check its backups and its cooling, and plan to replace it",
                  disk.disk, node);
}

static void add_disk_pool_alarms(json_t *alarms, DiskPoolItem pool, const char *node)
{
    g_autofree char *title = disk_pool_format_kind_and_name(pool.json);
    g_autofree char *key = g_strdup_printf(POOL_KEY, pool.kind, pool.pool);
    if (pool.problem)
        add_alarm(alarms, key, TRUE, "%s on %s %s %s: %s. On that node, %s", title, node,
                  g_str_equal(pool.state, "failed") ? "has" : "is", pool.state, pool.problem,
                  pool.remedy);
}

json_t *disk_health_build_alarms(const json_t *survey, const char *node, const json_t *before)
{
    json_t *alarms = json_object();
    const DiskListResult all = disk_list_result(survey);

    WIRE_EACH (disk_item, disk, all.disks)
        add_disk_health_alarm(alarms, disk, node);
    WIRE_EACH (disk_pool_item, pool, all.pools)
        add_disk_pool_alarms(alarms, pool, node);

    JSON_MEMBERS (kind, why, all.unknown) {
        g_autofree char *prefix = g_strdup_printf(POOL_KEY, kind, "");
        JSON_MEMBERS (key, alarm, before)
            if (g_str_has_prefix(key, prefix) && !json_object_get(alarms, key))
                json_object_set(alarms, key, alarm);
    }
    return alarms;
}
