#include "backend/updates/health.h"

#include "backend/base/program.h"
#include "backend/disk/devices.h"
#include "backend/disk/pools.h"

#include <glob.h>

enum { CEPH_SECONDS = 60 };

static gboolean has_state(const json_t *object, const char *state)
{
    return g_str_equal(wire_get_string(object, "state", ""), state);
}

static json_t *list_with_state(const json_t *objects, const char *key, const char *state)
{
    json_t *names = json_array();
    JSON_EACH (object, objects)
        if (has_state(object, state))
            json_array_append(names, json_object_get(object, key));
    return names;
}

json_t *health_read_pools(void)
{
    g_autoptr(json_t) devices = disk_devices_read(NULL, TRUE, NULL), unknown = json_object();
    json_t *pools = json_array();
    disk_pools_read(devices, pools, unknown);
    return pools;
}

static json_t *list_degraded_pools(const json_t *pools)
{
    json_t *titles = json_array();
    JSON_EACH (pool, pools) {
        g_autofree char *title = disk_pool_title(pool);
        if (!has_state(pool, "online"))
            json_array_append_new(titles, wire_string(title));
    }
    return titles;
}

json_t *health_baseline(const HealthFacts *facts)
{
    return json_pack("{s:o,s:o,s:o}", "ailing", list_degraded_pools(facts->pools), "storages",
                     list_with_state(facts->storages, "id", "available"), "drivers",
                     list_with_state(json_object_get(facts->node, "drivers"), "name", "ok"));
}

static char *find_state_regression(const char *what, const json_t *names, const json_t *objects,
                                   const char *key, const char *state)
{
    JSON_EACH (name, names) {
        const char *text = json_is_string(name) ? json_string_value(name) : "";
        const json_t *object = wire_array_find(objects, key, text);
        const char *reason = wire_get_string(object, "reason", "");
        if (!has_state(object, state))
            return g_strdup_printf("%s %s is %s%s%s", what, text,
                                   wire_get_string(object, "state", "missing"),
                                   *reason ? ": " : "", reason);
    }
    return NULL;
}

/* A missing pool is reported through the storages that it held. */
static char *find_pool_problem(const json_t *pools, const json_t *baseline, gboolean whole)
{
    JSON_EACH (pool, pools) {
        g_autofree char *title = disk_pool_title(pool);
        if (whole && wire_get_boolean(pool, "rebuilding", FALSE))
            return g_strdup_printf("%s is being rebuilt", title);
        if (baseline && !has_state(pool, "online") &&
            !wire_array_has(json_object_get(baseline, "ailing"), title))
            return g_strdup_printf("%s is %s: %s", title, wire_get_string(pool, "state", "?"),
                                   wire_get_string(pool, "problem", "see 'gantry disk ls'"));
    }
    return NULL;
}

static char *find_cluster_problem(const json_t *cluster, gboolean whole)
{
    const json_t *store = json_object_get(cluster, "store");
    if (!has_state(cluster, "none") && !has_state(cluster, "up"))
        return g_strdup("corosync does not answer");
    if (has_state(cluster, "up") && !wire_get_boolean(cluster, "quorate", FALSE))
        return g_strdup("the cluster has no quorum");
    if (!has_state(store, "working"))
        return g_strdup_printf("the store is %s", wire_get_string(store, "state", "unknown"));
    JSON_EACH (node, whole ? json_object_get(cluster, "nodes") : NULL) {
        const char *name = wire_get_string(node, "name", "a node");
        const json_t *its = json_object_get(node, "store");
        if (wire_get_boolean(node, "local", FALSE) || has_state(its, "working"))
            continue;
        if (!wire_get_boolean(node, "member", FALSE))
            return g_strdup_printf("%s is not seen in the cluster", name);
        if (!json_is_object(its))
            return g_strdup_printf("gantryd on %s does not answer", name);
        return g_strdup_printf("the store of %s is %s", name,
                               wire_get_string(its, "state", "unknown"));
    }
    const json_t *device = json_object_get(cluster, "device");
    if (whole && json_is_object(device) && !wire_get_boolean(device, "voting", FALSE))
        return g_strdup("the quorum device does not vote");
    return NULL;
}

char *health_problem(const HealthFacts *facts, const json_t *baseline, gboolean whole)
{
    char *problem = find_cluster_problem(facts->cluster, whole);
    if (!problem)
        problem =
            find_state_regression("the guest driver", json_object_get(baseline, "drivers"),
                                  json_object_get(facts->node, "drivers"), "name", "ok");
    if (!problem)
        problem = find_state_regression("storage", json_object_get(baseline, "storages"),
                                        facts->storages, "id", "available");
    return problem ? problem : find_pool_problem(facts->pools, baseline, whole);
}

/* ---- Ceph ---- */

char *health_ceph_parse(const char *text)
{
    /* Other warnings, such as a flag that is set, don't make the loss of a node worse. */
    static const char *const grave[] = {"MON_DOWN",        "OSD_DOWN",    "OSD_HOST_DOWN",
                                        "PG_AVAILABILITY", "PG_DEGRADED", NULL};
    g_autoptr(json_t) health = json_loads(text, 0, NULL);
    if (!wire_get_string(health, "status", NULL))
        return g_strdup("the answer of 'ceph health' can't be read");
    JSON_MEMBERS (name, check, json_object_get(health, "checks"))
        if (!wire_get_boolean(check, "muted", FALSE) &&
            (g_strv_contains(grave, name) ||
             g_str_equal(wire_get_string(check, "severity", ""), "HEALTH_ERR")))
            return g_strdup_printf(
                "Ceph: %s",
                wire_get_string(json_object_get(check, "summary"), "message", name));
    return NULL;
}

gboolean health_has_ceph_daemons(const char *directory)
{
    /* The layouts of Ceph's packages and of cephadm. A removed daemon leaves an empty
     * directory. */
    static const char *const daemons[] = {"osd/*", "mon/*", "*/osd.*", "*/mon.*", NULL};
    gboolean has = FALSE;
    for (const char *const *daemon = daemons; *daemon && !has; daemon++) {
        g_autofree char *pattern = g_build_filename(directory, *daemon, "keyring", NULL);
        glob_t found = {0};
        has = glob(pattern, GLOB_NOSORT, NULL, &found) == 0;
        globfree(&found);
    }
    return has;
}

char *health_ceph_problem(gboolean *unread)
{
    static const char *const command[] = {"ceph", "health", "--format", "json", NULL};
    g_autoptr(GError) error = NULL;
    g_autofree char *output = NULL;
    if (program_run(command, CEPH_SECONDS, &output, &error))
        return health_ceph_parse(output);
    if (unread)
        *unread = TRUE;
    return g_strdup_printf("this node has Ceph daemons, and Ceph's health can't be read (%s): "
                           "make 'ceph health' work there for root, which needs a keyring in "
                           "/etc/ceph, or watch Ceph yourself and add --no-ceph",
                           error->message);
}
