#include "backend/updates/health.h"

#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/disk/devices.h"
#include "backend/disk/pools.h"
#include "backend/wire/params/results.h"
#include "backend/wire/struct.h"

#include <glob.h>

/* The health fields of a storage or a guest driver. */
#define COMPONENT(X) X(TEXT, state) X(TEXT, reason)
WIRE_STRUCT(Component, component_of, COMPONENT)
#define CEPH_HEALTH(X) X(STRING, status) X(JSON, checks)
WIRE_STRUCT(CephHealth, ceph_health, CEPH_HEALTH)
#define CEPH_CHECK(X) X(BOOLEAN, muted) X(TEXT, severity) X(JSON, summary)
WIRE_STRUCT(CephCheck, ceph_check, CEPH_CHECK)

enum { CEPH_SECONDS = 60 };

static json_t *list_storages_or_drivers_in_state(const json_t *objects, const char *key,
                                                 const char *state)
{
    json_t *names = json_array();
    WIRE_EACH (component_of, object, objects)
        if (g_str_equal(object.state, state))
            json_array_append(names, json_object_get(object.json, key));
    return names;
}

json_t *health_read_local_disk_pools(void)
{
    g_autoptr(json_t) devices = disk_devices_read(NULL, TRUE, NULL), unknown = json_object();
    json_t *pools = json_array();
    disk_pools_read(devices, pools, unknown);
    return pools;
}

static json_t *list_degraded_pools(const json_t *pools)
{
    json_t *titles = json_array();
    WIRE_EACH (disk_pool_item, pool, pools) {
        g_autofree char *title = disk_pool_format_kind_and_name(pool.json);
        if (!g_str_equal(pool.state, "online"))
            wire_array_add(titles, title);
    }
    return titles;
}

json_t *health_baseline_new(const HealthFacts *facts)
{
    return json_pack(
        "{s:o,s:o,s:o}", "ailing", list_degraded_pools(facts->pools), "storages",
        list_storages_or_drivers_in_state(facts->storages, "id", "available"), "drivers",
        list_storages_or_drivers_in_state(node_item(facts->node).drivers, "name", "ok"));
}

static char *describe_unhealthy_component(const char *what, const json_t *names,
                                          const json_t *objects, const char *key,
                                          const char *state)
{
    STRINGS_EACH (text, wire_strings_from_json(names)) {
        const Component object = component_of(wire_array_find(objects, key, text));
        if (!g_str_equal(object.state, state))
            return g_strdup_printf("%s %s is %s%s%s", what, text,
                                   WIRE_OR(object, state, "missing"),
                                   *object.reason ? ": " : "", object.reason);
    }
    return NULL;
}

/* Describes a pool that is rebuilding or newly unhealthy. A missing pool is reported through
 * the storages that it held. */
static char *find_pool_problem(const json_t *pools, const json_t *baseline, gboolean strict)
{
    WIRE_EACH (disk_pool_item, pool, pools) {
        g_autofree char *title = disk_pool_format_kind_and_name(pool.json);
        if (strict && pool.rebuilding)
            return g_strdup_printf("%s is being rebuilt", title);
        if (baseline && !g_str_equal(pool.state, "online") &&
            !wire_array_has(health_baseline_of(baseline).ailing, title))
            return g_strdup_printf("%s is %s: %s", title, WIRE_OR(pool, state, "?"),
                                   WIRE_OR(pool, problem, "see 'gantry disk ls'"));
    }
    return NULL;
}

static char *find_cluster_problem(ClusterStatusResult cluster, gboolean strict)
{
    const StoreReport store = store_report(cluster.store);
    if (!text_is_any(cluster.state, "none", "up"))
        return g_strdup("corosync does not answer");
    if (g_str_equal(cluster.state, "up") && !cluster.quorate)
        return g_strdup("the cluster has no quorum");
    if (!g_str_equal(store.state, "working"))
        return g_strdup_printf("the store is %s", WIRE_OR(store, state, "unknown"));

    WIRE_EACH (member_item, node, strict ? cluster.nodes : NULL) {
        const char *name = WIRE_OR(node, name, "a node");
        const StoreReport peer_store = store_report(node.store);
        if (node.local || g_str_equal(peer_store.state, "working"))
            continue;

        if (!node.member)
            return g_strdup_printf("%s is not seen in the cluster", name);
        if (!json_is_object(peer_store.json))
            return g_strdup_printf("gantryd on %s does not answer", name);
        return g_strdup_printf("the store of %s is %s", name,
                               WIRE_OR(peer_store, state, "unknown"));
    }

    const QuorumDeviceStatus device = quorum_device_status(cluster.device);
    if (strict && json_is_object(device.json) && !device.voting)
        return g_strdup("the quorum device does not vote");
    return NULL;
}

char *health_find_problem(const HealthFacts *facts, const json_t *baseline, gboolean strict)
{
    const HealthBaseline before = health_baseline_of(baseline);

    char *problem = find_cluster_problem(cluster_status_result(facts->cluster), strict);
    if (!problem)
        problem = describe_unhealthy_component("the guest driver", before.drivers,
                                               node_item(facts->node).drivers, "name", "ok");
    if (!problem)
        problem = describe_unhealthy_component("storage", before.storages, facts->storages,
                                               "id", "available");
    if (!problem)
        problem = find_pool_problem(facts->pools, baseline, strict);
    return problem;
}

/* ---- Ceph ---- */

char *health_parse_ceph_problem(const char *text)
{
    /* Ceph health checks that make losing a node riskier; others, such as set flags, do not. */
    static const char *const serious[] = {"MON_DOWN",        "OSD_DOWN",    "OSD_HOST_DOWN",
                                          "PG_AVAILABILITY", "PG_DEGRADED", NULL};

    g_autoptr(json_t) answer = json_loads(text, 0, NULL);
    const CephHealth health = ceph_health(answer);
    if (!health.status)
        return g_strdup("the answer of 'ceph health' can't be read");

    JSON_MEMBERS (name, json, health.checks) {
        const CephCheck check = ceph_check(json);
        if (check.muted)
            continue;
        if (g_strv_contains(serious, name) || g_str_equal(check.severity, "HEALTH_ERR"))
            return g_strdup_printf("Ceph: %s", wire_get_string(check.summary, "message", name));
    }
    return NULL;
}

gboolean health_has_ceph_daemons(const char *directory)
{
    /* The pattern covers the directory layouts of Ceph's packages and of cephadm. It tests for
     * the keyring, because a removed daemon leaves an empty directory. */
    g_autofree char *pattern =
        g_build_filename(directory, "{osd/*,mon/*,*/osd.*,*/mon.*}", "keyring", NULL);
    glob_t found = {0};
    gboolean has = glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &found) == 0;
    globfree(&found);
    return has;
}

char *health_find_ceph_problem(gboolean *unread)
{
    static const char *const command[] = {"ceph", "health", "--format", "json", NULL};
    g_autoptr(GError) error = NULL;
    g_autofree char *output = NULL;

    if (program_run(command, CEPH_SECONDS, &output, &error))
        return health_parse_ceph_problem(output);

    if (unread)
        *unread = TRUE;
    return g_strdup_printf("this node has Ceph daemons, and Ceph's health can't be read (%s): "
                           "make 'ceph health' work there for root, which needs a keyring in "
                           "/etc/ceph, or watch Ceph yourself and add --no-ceph",
                           error->message);
}
