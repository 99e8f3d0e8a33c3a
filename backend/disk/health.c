#include "backend/disk/health.h"

#include "backend/disk/pools.h"
#include "backend/wire/message.h"

#define POOL_KEY "disk-pool/%s/%s"

/* Takes ownership of text. */
static void add_alarm(json_t *alarms, const char *key, gboolean error, char *text)
{
    json_object_set_new(alarms, key,
                        json_pack("{s:b,s:o}", "error", error, "text", wire_string(text)));
    g_free(text);
}

static void add_disk_alarms(json_t *alarms, const json_t *disk, const char *node)
{
    const char *name = wire_get_string(disk, "disk", "");
    const char *health = wire_get_string(disk, "health", "");
    gboolean failing = g_str_equal(health, "failing");
    g_autofree char *key = g_strconcat("disk/", wire_get_string(disk, "id", ""), NULL);
    if (failing || g_str_equal(health, "warning"))
        add_alarm(alarms, key, failing,
                  g_strdup_printf(
                      "disk %s on %s (%s, serial %s) %s: %s. %s; see 'gantry disk show %s "
                      "--node %s'",
                      name, node, wire_get_string(disk, "model", "no model"),
                      wire_get_string(disk, "serial", "unknown"),
                      failing ? "is failing" : "needs attention",
                      wire_get_string(disk, "finding", ""),
                      failing ? "Back up what is on it and replace it now"
                              : "Check its backups and its cooling, and plan to replace it",
                      name, node));
}

static void add_pool_alarms(json_t *alarms, const json_t *pool, const char *node)
{
    g_autofree char *title = disk_pool_title(pool);
    g_autofree char *key = g_strdup_printf(POOL_KEY, wire_get_string(pool, "kind", ""),
                                           wire_get_string(pool, "pool", ""));
    const char *state = wire_get_string(pool, "state", "");
    if (json_object_get(pool, "problem"))
        add_alarm(alarms, key, TRUE,
                  g_strdup_printf("%s on %s %s %s: %s. On that node, %s", title, node,
                                  g_str_equal(state, "failed") ? "has" : "is", state,
                                  wire_get_string(pool, "problem", ""),
                                  wire_get_string(pool, "remedy", "")));
}

json_t *disk_health_alarms(const json_t *survey, const char *node, const json_t *before)
{
    json_t *alarms = json_object();
    JSON_EACH (disk, json_object_get(survey, "disks"))
        add_disk_alarms(alarms, disk, node);
    JSON_EACH (pool, json_object_get(survey, "pools"))
        add_pool_alarms(alarms, pool, node);
    JSON_MEMBERS (kind, why, json_object_get(survey, "unknown")) {
        g_autofree char *prefix = g_strdup_printf(POOL_KEY, kind, "");
        JSON_MEMBERS (key, alarm, before)
            if (g_str_has_prefix(key, prefix) && !json_object_get(alarms, key))
                json_object_set(alarms, key, alarm);
    }
    return alarms;
}
