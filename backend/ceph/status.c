#include "backend/ceph/status.h"

#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>

/* clang-format off */
#define STATUS(X) \
    X(STRING, fsid) X(JSON, health) X(STRINGS, quorum_names) X(JSON, pgmap) X(JSON, mgrmap)
WIRE_STRUCT(Status, status_of, STATUS)
#define HEALTH(X) X(TEXT, status) X(JSON, checks)
WIRE_STRUCT(Health, health_of, HEALTH)
#define CHECK(X) X(TEXT, severity) X(BOOLEAN, muted) X(JSON, summary) X(TEXT, message)
WIRE_STRUCT(Check, check_of, CHECK)
#define MANAGERS(X) X(BOOLEAN, available) X(INTEGER, num_standbys)
WIRE_STRUCT(Managers, managers_of, MANAGERS)
#define GROUPS(X) \
    X(JSON, pgs_by_state) X(TEXT, state_name) X(INTEGER, bytes_used) X(INTEGER, bytes_total) \
    X(INTEGER, degraded_objects) X(INTEGER, misplaced_objects) X(INTEGER, unfound_objects) \
    X(NUMBER, recovering_objects_per_sec) X(NUMBER, recovering_bytes_per_sec) \
    X(NUMBER, num_objects_recovered) X(NUMBER, num_bytes_recovered)
WIRE_STRUCT(Groups, groups_of, GROUPS)
#define MONITOR(X) X(JSON, mons) X(TEXT, name) X(TEXT, public_addr)
WIRE_STRUCT(Monitor, monitor_of, MONITOR)
#define TREE(X) \
    X(JSON, nodes) X(JSON, stray) X(INTEGER, id) X(TEXT, name) X(TEXT, type) X(JSON, children) \
    X(TEXT, status) X(NUMBER, crush_weight) X(NUMBER, reweight) X(INTEGER, kb) \
    X(INTEGER, kb_used) X(STRING, devices)
WIRE_STRUCT(Tree, tree_of, TREE)
#define USAGE(X) X(JSON, pools) X(TEXT, name) X(JSON, stats) X(INTEGER, stored) X(INTEGER, max_avail)
WIRE_STRUCT(Usage, usage_of, USAGE)
#define POOL(X) X(INTEGER, type) X(INTEGER, size) X(INTEGER, min_size)
WIRE_STRUCT(Pool, pool_of, POOL)
/* clang-format on */

/* ---- health checks ---- */

#define ADD_SPACE "delete data, or add disks with 'gantry ceph add'"
#define MAKE_SPACE                                                                             \
    "add disks with 'gantry ceph add', or run 'ceph osd set-full-ratio 0.97', delete data, "   \
    "and set it back to 0.95"
#define START_OSD                                                                              \
    "start its node, or see 'journalctl -u ceph-osd@NUMBER' there; replace a dead disk with "  \
    "'gantry ceph replace'"

/* See "Health checks" in Ceph's manual. */
static const struct {
    const char *check, *text, *remedy;
    const char *word; /* if set, Ceph's message must also contain this word to match */
} explanations[] = {
    {"MON_DOWN", "A monitor is down, and Ceph stops if it loses their majority",
     "start its node, or see 'journalctl -u ceph-mon@NODE' there. To rebuild a damaged one, "
     "run "
     "'ceph mon remove NODE' and then 'gantry ceph add'"},
    {"MON_CLOCK_SKEW", "The monitors' clocks differ",
     "synchronize the nodes' clocks, preferably with chrony"},
    {"MON_DISK_LOW", "A monitor's file system is filling up", "free space in /var/lib/ceph"},
    {"MON_DISK_CRIT", "A monitor's file system is almost full, which stops it",
     "free space in /var/lib/ceph"},
    {"MGR_DOWN", "No manager runs, so the figures are out of date",
     "see 'journalctl -u ceph-mgr@NODE' on a monitor's node"},
    {"MGR_MODULE_ERROR",
     "A manager module has failed, so Ceph may not balance data or resize pools",
     "see 'journalctl -u ceph-mgr@NODE'. An ImportError about PyO3 is a defect of Ceph's "
     "packages that Gantry cannot repair; until they are fixed, 'ceph health mute "
     "MGR_MODULE_ERROR --sticky' lets rolling upgrades proceed"},
    {"OSD_DOWN", "A disk's OSD is down", START_OSD},
    {"OSD_HOST_DOWN", "All OSDs of a node are down", START_OSD},
    {"OSD_NEARFULL", "A disk is nearly full", ADD_SPACE},
    {"OSD_BACKFILLFULL", "A disk is too full to receive copies", ADD_SPACE},
    {"OSD_FULL", "A disk is full, so guests cannot write", MAKE_SPACE},
    {"POOL_NEARFULL", "A pool is nearly full", ADD_SPACE},
    {"POOL_FULL", "A pool is full, so guests cannot write",
     "raise its quota if it has one; otherwise " MAKE_SPACE},
    {"OSD_FLAGS", "A node is marked as under maintenance, so Ceph does not replace its copies",
     "after 'gantry node reboot' or 'shutdown' this ends when the node is back; otherwise run "
     "'ceph osd unset-group noout NODE'"},
    {"OSDMAP_FLAGS", "Ceph is paused, so all guests' I/O waits", "run 'ceph osd unset pause'",
     "pause"},
    {"OSDMAP_FLAGS", "A flag restricts Ceph's normal operation",
     "run 'ceph osd unset FLAG' when the maintenance is over"},
    {"PG_AVAILABILITY", "Some data is unavailable, and guests that use it wait",
     "bring back the OSDs that are down; do not wipe their disks"},
    {"PG_DEGRADED", "Some data has fewer copies than it should",
     "wait for the recovery; if there is none, bring back or replace the OSDs that are down"},
    {"PG_BACKFILL_FULL", "Data cannot be moved, for lack of space", ADD_SPACE},
    {"PG_RECOVERY_FULL", "Lost copies cannot be replaced, for lack of space", ADD_SPACE},
    {"PG_DAMAGED", "Copies of some data differ or are damaged",
     "check the disks with 'gantry disk ls', then run 'ceph pg repair' on the groups that "
     "'ceph health detail' lists"},
    {"OSD_SCRUB_ERRORS", "A scrub has found damaged copies",
     "check the disks with 'gantry disk ls', and see 'ceph health detail'"},
    {"OBJECT_UNFOUND", "The latest version of some data is on no running OSD",
     "bring back the OSDs that are down; do not wipe their disks"},
    {"SLOW_OPS", "Requests take very long",
     "check the network, and the disks of the daemons that 'ceph health detail' lists"},
    {"OSD_UPGRADE_FINISHED", "All OSDs run a new Ceph release, but the upgrade is not finished",
     "run 'ceph osd require-osd-release NAME' with that release's name; older OSDs can then no "
     "longer join"},
    {"DAEMON_OLD_VERSION", "Some daemons run an older version of Ceph",
     "upgrade and reboot the nodes that 'ceph health detail' lists"},
    {"RECENT_CRASH", "A Ceph daemon has crashed recently",
     "see 'ceph crash ls', then acknowledge it with 'ceph crash archive-all'"},
};

/* Returns a list such as "osd.1 on node2" (g_free), or NULL if no OSD is down. */
static char *list_down_osds(const json_t *osds)
{
    enum { NAMED = 6 };
    g_autoptr(GString) list = g_string_new(NULL);
    int count = 0;
    WIRE_EACH (ceph_osd_item, osd, osds)
        if (g_str_equal(osd.state, "down") && count++ < NAMED)
            text_append_item(list, ", ", "%s%s%s", osd.osd, *osd.node ? " on " : "", osd.node);

    if (count > NAMED)
        g_string_append_printf(list, " and %d more", count - NAMED);
    return count ? g_strdup(list->str) : NULL;
}

static gboolean is_about_down_osds(const char *check)
{
    return g_str_equal(check, "OSD_DOWN") || g_str_equal(check, "OSD_HOST_DOWN");
}

const char *ceph_status_find_faulty_node(const char *check, const json_t *osds)
{
    if (!is_about_down_osds(check))
        return NULL;

    const char *node = NULL;
    WIRE_EACH (ceph_osd_item, osd, osds) {
        if (!g_str_equal(osd.state, "down"))
            continue;
        if (!*osd.node || (node && !g_str_equal(node, osd.node)))
            return NULL;
        node = osd.node;
    }
    return node;
}

static json_t *describe_health_check(const char *name, Check check, const json_t *osds)
{
    /* Ceph's own summary only counts the OSDs. */
    g_autofree char *down = is_about_down_osds(name) ? list_down_osds(osds) : NULL;
    const char *message = down ? down : check_of(check.summary).message;
    CephProblemItem problem = {.check = name,
                               .severity = check.muted ? "muted"
                                           : g_str_equal(check.severity, "HEALTH_ERR")
                                               ? "error"
                                               : "warning",
                               .text = message,
                               .remedy = "see 'ceph health detail'"};

    g_autofree char *text = NULL;
    for (size_t i = 0; !text && i < G_N_ELEMENTS(explanations); i++)
        if (g_str_equal(explanations[i].check, name) &&
            (!explanations[i].word || strstr(message, explanations[i].word))) {
            problem.text = text = g_strdup_printf("%s (%s)", explanations[i].text, message);
            problem.remedy = explanations[i].remedy;
        }
    return ceph_problem_item_json(&problem);
}

/* ---- recovery ---- */

/* Whether all placement groups are active, and none has a state that involves copying. With
 * `clean`, no copy may be missing or damaged either. */
static gboolean are_pgs_active_and_not_recovering(Groups groups, gboolean clean)
{
    static const char *const harmless[] = {"active",   "clean",    "scrubbing",     "deep",
                                           "remapped", "snaptrim", "snaptrim_wait", NULL};
    static const char *const incomplete[] = {"undersized", "degraded", "inconsistent",
                                             "failed_repair", NULL};

    WIRE_EACH (groups_of, group, groups.pgs_by_state) {
        if (!g_str_has_prefix(group.state_name, "active"))
            return FALSE;
        SPLIT_EACH (state, group.state_name, "+")
            if (!g_strv_contains(harmless, state) &&
                (clean || !g_strv_contains(incomplete, state)))
                return FALSE;
    }
    return json_array_size(groups.pgs_by_state) > 0 && groups.unfound_objects == 0;
}

/* Returns the recovery rate in objects per second. Ceph rounds that rate down, so for a slow
 * recovery it is derived from the rate in bytes. */
static double recovered_objects_per_second(Groups groups)
{
    return groups.recovering_objects_per_sec > 0 || groups.num_bytes_recovered <= 0
               ? groups.recovering_objects_per_sec
               : groups.recovering_bytes_per_sec * groups.num_objects_recovered /
                     groups.num_bytes_recovered;
}

static char *describe_ceph_recovery(const CephStatusResult *result, gboolean degraded)
{
    const long long objects = result->recovery_objects, seconds = result->recovery_seconds;
    if (result->settled && !degraded)
        return g_strdup_printf("%lld copies of objects should move, but no OSD can take them: "
                               "if one is out, run 'ceph osd in NUMBER'",
                               objects);
    if (result->settled)
        return g_strdup_printf("%lld copies of objects are missing, and no running OSD can "
                               "take them yet",
                               objects);

    if (!result->given.recovery_seconds)
        return g_strdup_printf("objects to copy: %lld; time left: unknown", objects);
    return g_strdup_printf("objects to copy: %lld; time left: about %lld %s", objects,
                           seconds < 120    ? seconds
                           : seconds < 7200 ? seconds / 60
                                            : seconds / 3600,
                           seconds < 120    ? "s"
                           : seconds < 7200 ? "min"
                                            : "h");
}

/* ---- lists ---- */

static json_t *parse_monitors(const json_t *dump, WireStrings quorum)
{
    json_t *rows = json_array();
    WIRE_EACH (monitor_of, monitor, monitor_of(dump).mons) {
        /* 192.0.2.1:6789/0 or [2001:db8::1]:6789/0 */
        g_autofree char *address = g_strdup(monitor.public_addr);
        char *port = strrchr(address, ':');
        if (port)
            *port = '\0';

        json_array_append_new(rows, ceph_monitor_item_json(&(CephMonitorItem){
                                        .monitor = monitor.name,
                                        .address = g_strstrip(g_strdelimit(address, "[]", ' ')),
                                        .quorum = wire_strings_contain(quorum, monitor.name),
                                        .given.quorum = true}));
    }
    return rows;
}

char *ceph_filter_nodes_with_monitor(const json_t *dump, const char *names)
{
    GString *selected = g_string_new(NULL);
    SPLIT_EACH (name, names, " ")
        if (wire_array_find(monitor_of(dump).mons, "name", name))
            text_append_item(selected, " ", "%s", name);
    return g_string_free(selected, FALSE);
}

static Tree find_osd_tree_item_by_id(const json_t *items, gint64 id)
{
    WIRE_EACH (tree_of, item, items)
        if (item.id == id)
            return item;
    return tree_of(NULL);
}

static void append_osd(json_t *rows, Tree osd, const char *host, const json_t *metadata)
{
    if (!g_str_equal(osd.type, "osd") || wire_array_find(rows, "osd", osd.name))
        return;
    json_array_append_new(rows, ceph_osd_item_json(&(CephOsdItem){
                                    .node = host,
                                    .osd = osd.name,
                                    .disk = find_osd_tree_item_by_id(metadata, osd.id).devices,
                                    .state = g_str_equal(osd.status, "up") ? "up" : "down",
                                    .in = osd.reweight > 0,
                                    .size = osd.kb * 1024,
                                    .used = osd.kb_used * 1024,
                                    .number = osd.id,
                                    .weight = osd.crush_weight,
                                    .given = {.in = true, .number = true, .weight = true}}));
}

json_t *ceph_status_parse_osds(const json_t *tree, const json_t *metadata)
{
    json_t *rows = json_array();
    const Tree top = tree_of(tree);
    const json_t *nodes = top.nodes;
    WIRE_EACH (tree_of, bucket, nodes) {
        /* Ceph lists a CRUSH bucket's children in descending order. */
        for (size_t i = json_array_size(bucket.children); i-- > 0;)
            append_osd(rows,
                       find_osd_tree_item_by_id(
                           nodes, json_integer_value(json_array_get(bucket.children, i))),
                       bucket.name, metadata);
    }

    WIRE_EACH (tree_of, item, top.stray)
        append_osd(rows, item, "", metadata);
    return rows;
}

/* Returns what a replicated pool's settings put at risk (g_free), or NULL. Ceph itself warns
 * only of a single copy. */
static char *describe_pool_replication_risk(const char *name, Pool pool)
{
    enum { REPLICATED = 1 };
    const char *risk = NULL;
    if (pool.type != REPLICATED)
        return NULL;

    if (pool.min_size < 2)
        risk = "accepts writes with a single copy, so one more failure can lose them";
    else if (pool.min_size >= pool.size)
        risk = "needs all its copies, so guests wait whenever a node is down";
    return risk ? g_strdup_printf("Pool %s %s: run 'ceph osd pool set %s size 3' and 'ceph osd "
                                  "pool set %s min_size 2'",
                                  name, risk, name, name)
                : NULL;
}

static json_t *parse_ceph_pools(const json_t *usage, const json_t *settings)
{
    json_t *rows = json_array();
    WIRE_EACH (usage_of, pool, usage_of(usage).pools) {
        g_autofree char *risk = describe_pool_replication_risk(
            pool.name, pool_of(wire_array_find(settings, "pool_name", pool.name)));
        const Usage stats = usage_of(pool.stats);
        json_array_append_new(rows, ceph_pool_item_json(&(CephPoolItem){
                                        .pool = pool.name,
                                        .stored = stats.stored,
                                        .available = stats.max_avail,
                                        .risk = risk,
                                        .given = {.stored = true, .available = true}}));
    }
    return rows;
}

json_t *ceph_status_parse(const CephReports *reports)
{
    const Status status = status_of(reports->status);
    const Health health = health_of(status.health);
    const Groups groups = groups_of(status.pgmap);
    const Managers managers = managers_of(status.mgrmap);

    const char *state = "error", *summary = "Ceph has a serious problem";
    if (g_str_equal(health.status, "HEALTH_OK")) {
        state = "ok";
        summary = "Ceph is healthy";
    } else if (g_str_equal(health.status, "HEALTH_WARN")) {
        state = "warning";
        summary = "Ceph needs attention";
    }

    g_autoptr(json_t) problems = json_array(),
                      pools = parse_ceph_pools(reports->usage, reports->pools);
    g_autoptr(json_t) monitors = parse_monitors(reports->monitors, status.quorum_names);
    g_autoptr(json_t) osds = ceph_status_parse_osds(reports->tree, reports->metadata);
    JSON_MEMBERS (name, check, health.checks)
        json_array_append_new(problems, describe_health_check(name, check_of(check), osds));

    /* The placement groups' states come from the Ceph manager, and are stale while none
     * runs. */
    CephStatusResult result = {
        .state = state,
        .summary = summary,
        .fsid = status.fsid,
        .quorum = status.quorum_names,
        .managers = managers.available + managers.num_standbys,
        .size = groups.bytes_total,
        .used = groups.bytes_used,
        .settled = managers.available && are_pgs_active_and_not_recovering(groups, FALSE),
        .clean = managers.available && are_pgs_active_and_not_recovering(groups, TRUE),
        .recovery_objects = groups.degraded_objects + groups.misplaced_objects,
        .problems = problems,
        .monitors = monitors,
        .osds = osds,
        .pools = pools,
        .given = {.managers = true, .settled = true, .clean = true}};

    const double rate = recovered_objects_per_second(groups);
    if (result.recovery_objects > 0 && rate > 0) {
        result.settled = false;
        result.recovery_seconds = (gint64)((double)result.recovery_objects / rate);
        result.given.recovery_seconds = true;
    }

    g_autofree char *recovery =
        result.recovery_objects > 0
            ? describe_ceph_recovery(&result, groups.degraded_objects > 0)
            : NULL;
    result.recovery = recovery;
    return ceph_status_result_json(&result);
}

void ceph_status_add_pool_risks(json_t *status, const CephAccess *access)
{
    g_autoptr(json_t) pools =
        ceph_query(access, CEPH_ARGUMENTS("osd", "pool", "ls", "detail"), NULL);
    if (!pools)
        wire_set_boolean(status, CEPH_RISKS_UNKNOWN, TRUE);

    json_t *rows = json_array();
    JSON_EACH (pool, pools) {
        const char *name = wire_get_string(pool, "pool_name", "");
        g_autofree char *risk = describe_pool_replication_risk(name, pool_of(pool));
        json_array_append_new(rows,
                              ceph_pool_item_json(&(CephPoolItem){.pool = name, .risk = risk}));
    }
    json_object_set_new(status, "pools", rows);
}

json_t *ceph_status_read(const CephAccess *access, gboolean brief, GError **error)
{
    g_autoptr(json_t) status = ceph_query(access, CEPH_ARGUMENTS("status"), error);
    if (!status)
        return wire_fail_prefix_null(error, "Ceph does not answer: ");

    const Status report = status_of(status);
    if (brief) {
        g_autoptr(json_t) tree = NULL;
        if (json_object_get(health_of(report.health).checks, "OSD_DOWN"))
            tree = ceph_query(access, CEPH_ARGUMENTS("osd", "tree"), NULL);
        return ceph_status_parse(&(CephReports){status, .tree = tree});
    }

    /* `osd df` is answered by the Ceph manager, and blocks while none is running. The monitors
     * take half a minute to notice that the last one has died. */
    CephAccess optional = access ? *access : (CephAccess){0};
    optional.short_timeout = TRUE;
    g_autoptr(json_t) tree = NULL;
    if (managers_of(report.mgrmap).available)
        tree = ceph_query(&optional, CEPH_ARGUMENTS("osd", "df", "tree"), NULL);
    if (!tree)
        tree = ceph_query(access, CEPH_ARGUMENTS("osd", "tree"), error);
    if (!tree)
        return NULL;

    g_autoptr(json_t) monitors = ceph_query(access, CEPH_ARGUMENTS("mon", "dump"), error);
    if (!monitors)
        return NULL;

    g_autoptr(json_t) metadata = ceph_query(access, CEPH_ARGUMENTS("osd", "metadata"), NULL);
    g_autoptr(json_t) usage = ceph_query(access, CEPH_ARGUMENTS("df"), NULL);
    g_autoptr(json_t) pools =
        ceph_query(access, CEPH_ARGUMENTS("osd", "pool", "ls", "detail"), NULL);

    json_t *result =
        ceph_status_parse(&(CephReports){status, monitors, tree, metadata, usage, pools});
    if (!usage || !pools)
        wire_set_boolean(result, CEPH_RISKS_UNKNOWN, TRUE);
    return result;
}
