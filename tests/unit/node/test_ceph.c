/* Ceph: the plan of a change, its configuration, and the parsers. The files in data/ceph are
 * the output of Ceph 16.2.15. */
#include "backend/base/error.h"
#include "backend/ceph/config.h"
#include "backend/ceph/daemons.h"
#include "backend/ceph/plan.h"

#include <string.h>

#define GIB (G_GINT64_CONSTANT(1) << 30)

/* JSON with single quotes. */
static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(quoted, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

static json_t *load(const char *name)
{
    g_autofree char *path =
        g_strdup_printf("%s/tests/unit/data/ceph/%s.json", g_getenv("SOURCE_ROOT"), name);
    json_t *value = json_load_file(path, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

static void check_holds(const char *text, const char *words)
{
    if (!text || !strstr(text, words))
        g_error("no '%s' in: %s", words, text ? text : "(nothing)");
}

/* ---- the status ---- */

static json_t *status_from(const char *name)
{
    g_autoptr(json_t) status = load(name), monitors = load("mon_dump"),
                      tree = load("osd_df_tree"), metadata = load("osd_metadata"),
                      usage = load("df");
    return ceph_status_parse(&(CephReports){status, monitors, tree, metadata, usage});
}

static void test_healthy(void)
{
    g_autoptr(json_t) answer = status_from("status_ok");
    const CephStatusResult status = ceph_status_result(answer);
    g_assert_cmpstr(status.state, ==, "ok");
    g_assert_true(status.clean && status.settled);
    g_assert_null(status.recovery);
    g_assert_cmpint(status.managers, ==, 3);
    g_assert_cmpint(status.size, ==, 18 * GIB);
    g_assert_cmpuint(json_array_size(status.problems), ==, 0);
    g_assert_cmpuint(json_array_size(status.osds), ==, 3);

    const CephOsdItem osd = ceph_osd_item(json_array_get(status.osds, 1));
    g_assert_cmpstr(osd.osd, ==, "osd.1");
    g_assert_cmpstr(osd.node, ==, "node2");
    g_assert_cmpstr(osd.state, ==, "up");
    g_assert_cmpstr(osd.disk, ==, "loop20");
    g_assert_cmpint(osd.size, ==, 6 * GIB);

    const CephMonitorItem monitor = ceph_monitor_item(json_array_get(status.monitors, 2));
    g_assert_cmpstr(monitor.address, ==, "10.77.0.3");
    g_assert_true(monitor.quorum);
    g_assert_cmpint(ceph_pool_item(wire_array_find(status.pools, "pool", "ceph")).available, >,
                    5 * GIB);
}

static void test_osd_down(void)
{
    g_autoptr(json_t) answer = status_from("status_down");
    const CephStatusResult status = ceph_status_result(answer);
    const CephProblemItem problem =
        ceph_problem_item(wire_array_find(status.problems, "check", "OSD_DOWN"));
    g_assert_cmpstr(status.state, ==, "warning");
    g_assert_cmpstr(problem.text, ==, "A disk's OSD is down (1 osds down)");
    check_holds(problem.remedy, "gantry ceph replace");
    g_assert_true(status.settled && !status.clean);
    check_holds(status.recovery, "no running OSD can take them");

    g_autoptr(json_t) report = load("status_down"), tree = load("osd_df_tree");
    json_object_set_new(wire_array_find(json_object_get(tree, "nodes"), "name", "osd.1"),
                        "status", json_string("down"));
    g_autoptr(json_t) named = ceph_status_parse(&(CephReports){report, .tree = tree});
    const json_t *down =
        wire_array_find(ceph_status_result(named).problems, "check", "OSD_DOWN");
    g_assert_cmpstr(ceph_problem_item(down).text, ==, "A disk's OSD is down (osd.1 on node2)");

    const json_t *osds = ceph_status_result(named).osds;
    g_assert_cmpstr(ceph_status_find_faulty_node("OSD_DOWN", osds), ==, "node2");
    g_assert_null(ceph_status_find_faulty_node("PG_DEGRADED", osds));
    json_object_set_new(wire_array_find(osds, "osd", "osd.0"), "state", json_string("down"));
    g_assert_null(ceph_status_find_faulty_node("OSD_DOWN", osds));
}

static void test_paused(void)
{
    g_autoptr(json_t) report =
        json_pack("{s:{s:{s:{s:{s:s}}}},s:{s:b},s:{s:i,s:[{s:s}]}}", "health", "checks",
                  "OSDMAP_FLAGS", "summary", "message", "pauserd,pausewr flag(s) set", "mgrmap",
                  "available", TRUE, "pgmap", "misplaced_objects", 29, "pgs_by_state",
                  "state_name", "active+clean+remapped");
    g_autoptr(json_t) answer = ceph_status_parse(&(CephReports){report});
    const CephStatusResult status = ceph_status_result(answer);
    check_holds(ceph_problem_item(json_array_get(status.problems, 0)).remedy, "unset pause'");
    check_holds(status.recovery, "ceph osd in");
}

static void test_failed_modules(void)
{
    g_autoptr(json_t) report =
        parse("{'health':{'status':'HEALTH_ERR','checks':{'MGR_MODULE_ERROR':"
              "{'severity':'HEALTH_ERR','summary':{'message':'9 mgr modules have failed'}}}}}");
    g_autoptr(json_t) status = ceph_status_parse(&(CephReports){report});
    const CephProblemItem problem =
        ceph_problem_item(json_array_get(ceph_status_result(status).problems, 0));
    g_assert_cmpstr(problem.severity, ==, "error");
    check_holds(problem.text, "may not balance data or resize pools (9 mgr modules");
    check_holds(problem.remedy, "ceph health mute MGR_MODULE_ERROR");
}

static void test_recovering(void)
{
    g_autoptr(json_t) answer = status_from("status_recovering");
    const CephStatusResult status = ceph_status_result(answer);
    g_assert_false(status.settled || status.clean);
    g_assert_cmpstr(status.recovery, ==, "objects to copy: 1; time left: about 1 s");
}

/* A removal with two copies relies on `settled`. */
static void test_unsettled(void)
{
    static const char *const cases[] = {
        "{'pgs_by_state':[{'state_name':'active+clean'},{'state_name':'undersized+peered'}]}",
        "{'pgs_by_state':[{'state_name':'stale+active+clean'}]}",
        "{'pgs_by_state':[{'state_name':'active+recovery_wait+degraded'}]}",
        "{'pgs_by_state':[{'state_name':'active+recovering+inconsistent+repair'}]}",
        "{'pgs_by_state':[{'state_name':'active+degraded'}],'unfound_objects':1}",
        "{'pgs_by_state':[]}"};

    g_autoptr(json_t) report = load("status_ok");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        json_object_set_new(report, "pgmap", parse(cases[i]));
        g_autoptr(json_t) status = ceph_status_parse(&(CephReports){report});
        g_assert_false(ceph_status_result(status).settled);
    }

    g_autoptr(json_t) unmanaged = load("status_ok");
    json_object_set_new(unmanaged, "mgrmap", parse("{'available':false}"));
    g_autoptr(json_t) stale = ceph_status_parse(&(CephReports){unmanaged});
    g_assert_false(ceph_status_result(stale).settled);
}

static void test_select_monitors(void)
{
    g_autoptr(json_t) dump = load("mon_dump");
    g_autofree char *some = ceph_filter_nodes_with_monitor(dump, "node2 node4 node node1");
    g_autofree char *none = ceph_filter_nodes_with_monitor(dump, "node4");
    g_assert_cmpstr(some, ==, "node2 node1");
    g_assert_cmpstr(none, ==, "");
}

static void test_volumes(void)
{
    g_autoptr(json_t) listing = load("lvm_list");
    g_autoptr(json_t) own =
        ceph_osd_volumes_parse(listing, "75dde525-f25d-4f88-84cc-96d20978a5df");
    g_autoptr(json_t) other = ceph_osd_volumes_parse(listing, "another");
    g_assert_cmpstr(ceph_osd_volumes_find_by_device(own, "/dev/loop0").uuid, ==,
                    "532a4883-e43e-4554-8fe5-2ad44704d8d0");
    g_assert_null(ceph_osd_volumes_find_by_device(own, "/dev/loop1").json);
    g_assert_cmpuint(json_array_size(other), ==, 0);
}

static void test_unknown_volumes(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) listing = load("lvm_list"), none = json_object();
    g_autoptr(json_t) own =
        parse("{'osds':[{'osd':0,'uuid':'532a4883-e43e-4554-8fe5-2ad44704d8d0'}]}");
    g_autoptr(json_t) other = parse("{'osds':[{'osd':0,'uuid':'another'}]}");
    json_array_append_new(json_object_get(listing, "0"),
                          parse("{'type':'db','path':'/dev/sdc1','tags':{'PARTUUID':'a'}}"));

    g_assert_true(ceph_osd_volumes_check_none_foreign(none, other, NULL));
    g_assert_true(ceph_osd_volumes_check_none_foreign(listing, own, NULL));
    g_assert_false(ceph_osd_volumes_check_none_foreign(listing, none, NULL));

    g_assert_false(ceph_osd_volumes_check_none_foreign(listing, other, &error));
    check_holds(error->message, "/dev/loop0 holds osd.0");
    check_holds(error->message, "--osd-fsid 532a4883-e43e-4554-8fe5-2ad44704d8d0");
}

/* ---- the configuration ---- */

static void test_config(void)
{
    const char *const monitors[] = {"192.0.2.1", "2001:db8::2", NULL};
    const CephConfig config = {"uuid", "192.0.2.0/24", "node1", "key", monitors};
    g_autofree char *changed = ceph_config_format(
        &config, "[global]\n# mon_host = x\n\tmon host = 192.0.2.9 ; old\nmine = 1\n");
    g_assert_cmpstr(
        changed, ==,
        "[global]\n# mon_host = x\nmon_host = [v2:192.0.2.1:3300,v1:192.0.2.1:6789] "
        "[v2:[2001:db8::2]:3300,v1:[2001:db8::2]:6789]\nmine = 1\n");
}

static void test_hidden_keys(void)
{
    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_FAILED, "--add-key %s failed",
                   "AQAAAAAAAAAAABAAAAAAAAAAAA+/AAAAAAAAAA==");
    g_assert_false(ceph_redact_keys_in_error(&error));
    g_assert_cmpstr(error->message, ==, "--add-key (secret) failed");
}

/* ---- the plan ---- */

static void test_usable(void)
{
    static const struct {
        const char *sizes;
        gint64 usable;
    } cases[] = {{"{'a':9,'b':9}", 0},
                 {"{'a':9,'b':9,'c':9}", 9},
                 {"{'a':90,'b':9,'c':90}", 9},
                 {"{'a':9,'b':9,'c':9,'d':9}", 12},
                 {"{'a':4,'b':90,'c':4,'d':4}", 6}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) sizes = parse(cases[i].sizes);
        g_assert_cmpint(ceph_plan_usable_bytes(sizes), ==, cases[i].usable);
    }
}

/* Four nodes with a blank disk each. `node3` and `disk3` are merged into the third. */
static json_t *plan_with(const char *node3, const char *disk3, CephPlanFacts facts)
{
    g_autoptr(json_t) nodes = json_array();
    for (int i = 1; i <= 4; i++) {
        g_autofree char *text =
            g_strdup_printf("{'node':'node%d','memory':68719476736,'link':'192.0.2.%d',"
                            "'addresses':['127.0.0.1/8','192.0.2.%d/24','2001:db8::%d/64'],"
                            "'mtus':{'192.0.2.%d/24':1500},'release':18}",
                            i, i, i, i, i);
        g_autofree char *disk = g_strdup_printf(
            "{'disk':'sdb','id':'id%d','size':107374182400,'unused':true,'use':'unused'}", i);

        json_t *node = parse(text), *row = parse(disk);
        json_object_set_new(node, "disks",
                            json_pack("[{s:s,s:o}]", "named", "sdb", "row", row));
        if (i == 3) {
            json_object_update_new(row, parse(disk3));
            json_object_update_new(node, parse(node3));
        }
        json_array_append_new(nodes, node);
    }

    facts.creates = !facts.status;
    facts.nodes = nodes;
    return ceph_plan_deployment(&facts);
}

static void test_plan(void)
{
    g_autoptr(json_t) answer = plan_with("{}", "{}", (CephPlanFacts){0});
    const CephInitResult plan = ceph_init_result(answer);
    g_assert_cmpuint(plan.obstacles.count, ==, 0);
    g_assert_cmpstr(plan.network, ==, "192.0.2.0/24");
    g_assert_cmpint(plan.usable, ==, 400 * GIB / 3);
    g_assert_cmpuint(json_array_size(plan.monitors), ==, 3);
    g_assert_cmpint(ceph_node_item(json_array_get(plan.nodes, 0)).needs, ==, 6 * GIB);
    g_assert_cmpint(ceph_node_item(json_array_get(plan.nodes, 3)).needs, ==, 4 * GIB);
    check_holds(plan.tolerates, "makes the third copies again");
    check_holds(wire_strings_get_nth(plan.notices, 0), "with corosync");

    g_autoptr(json_t) apart = plan_with("{'memory':8589934592,'firewall':true}", "{}",
                                        (CephPlanFacts){.network = "2001:db8::9/64"});
    const CephInitResult other = ceph_init_result(apart);
    g_assert_cmpstr(other.network, ==, "2001:db8::/64");
    g_assert_cmpstr(ceph_monitor_item(json_array_get(other.monitors, 1)).address, ==,
                    "2001:db8::2");
    check_holds(wire_strings_get_nth(other.notices, 0), "half of the memory of node3");
    check_holds(wire_strings_get_nth(other.notices, 1), "Ceph(ACCEPT) -source 2001:db8::/64");
}

static void test_mixed_releases(void)
{
    static const struct {
        const char *node3, *founder, *notice;
    } cases[] = {{"{'release':16}", "node3", "node3 has Ceph 16"},
                 {"{'release':19}", "node1", "node1 has Ceph 18"},
                 {"{'release':0}", "node1", "with corosync"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) answer = plan_with(cases[i].node3, "{}", (CephPlanFacts){0});
        const CephInitResult plan = ceph_init_result(answer);
        g_assert_cmpuint(plan.obstacles.count, ==, 0);
        g_assert_cmpuint(json_array_size(plan.monitors), ==, 3);
        g_assert_cmpstr(ceph_monitor_item(json_array_get(plan.monitors, 0)).monitor, ==,
                        cases[i].founder);
        check_holds(wire_strings_get_nth(plan.notices, plan.notices.count - 1),
                    cases[i].notice);
    }
}

static void test_obstacles(void)
{
    static const struct {
        const char *node, *disk, *network, *obstacle;
    } cases[] = {
        {"{}", "{'unused':false,'use':'ext4'}", NULL, "node3:sdb is not blank (ext4)"},
        {"{}", "{'size':1000}", NULL, "too small"},
        {"{'disks':[{'named':'sda','error':'sda is mounted'}]}", "{}", NULL, "sda is mounted"},
        {"{'disks':[{'named':'sdb','row':{'disk':'sdb','id':'a','size':9000000000,'unused':"
         "true}},"
         "{'named':'sdb1','row':{'disk':'sdb1','id':'b','parent':'sdb'}}]}",
         "{}", NULL, "node3:sdb1 is named twice, or overlaps"},
        {"{'error':'node3 is silent'}", "{}", NULL, "all nodes must be online"},
        {"{'foreign':'/etc/ceph/ceph.conf'}", "{}", NULL, "Gantry did not create"},
        {"{'monitor':true}", "{}", NULL, "but no /etc/ceph/ceph.conf"},
        {"{'fsid':'a','osds':true}", "{}", NULL, "OSDs but no monitor"},
        {"{'addresses':['198.51.100.3/24']}", "{}", NULL, "node3 has no address"},
        {"{}", "{}", "192.0.2.1", "is not a network"},
        {"{'network':'192.0.2.0/24'}", "{}", "2001:db8::/64", "already uses the network"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) plan = plan_with(cases[i].node, cases[i].disk,
                                           (CephPlanFacts){.network = cases[i].network});
        check_holds(wire_strings_get_nth(ceph_init_result(plan).obstacles, 0),
                    cases[i].obstacle);
    }

    g_autoptr(json_t) jumbo =
        plan_with("{'mtus':{'192.0.2.3/24':9000}}", "{}", (CephPlanFacts){0});
    const WireStrings notices = ceph_init_result(jumbo).notices;
    check_holds(wire_strings_get_nth(notices, notices.count - 1), "node3 has the MTU 9000");

    g_autoptr(json_t) ids = parse("['id1','id2','id3','id4']");
    g_autoptr(json_t) swapped =
        plan_with("{}", "{'id':'other'}", (CephPlanFacts){.ids = wire_strings_from_json(ids)});
    check_holds(wire_strings_get_nth(ceph_init_result(swapped).obstacles, 0),
                "a different disk");
}

static void test_addition(void)
{
    g_autoptr(json_t) status = status_from("status_ok");
    g_autoptr(json_t) answer = plan_with("{'error':'node3 is silent','disks':[]}", "{}",
                                         (CephPlanFacts){.status = status});

    const CephInitResult plan = ceph_init_result(answer);
    g_assert_cmpuint(plan.obstacles.count, ==, 0);
    check_holds(wire_strings_get_nth(plan.notices, 0), "node3 is left out");
    g_assert_null(wire_array_find(plan.monitors, "monitor", "node4"));
    g_assert_cmpint(ceph_node_item(json_array_get(plan.nodes, 0)).osds, ==, 2);
}

static void test_removed_osd(void)
{
    static const char *const present =
        "{'disks':[{'named':'sdb','osd':2,'row':{'disk':'sdb','id':'a','size':9000000000}}]}";
    static const char *const removed = "{'disks':[{'named':'sdb','osd':2,'removed':true,"
                                       "'row':{'disk':'sdb','id':'a','size':9000000000}}]}";
    g_autoptr(json_t) status = status_from("status_ok"), wipe = parse("['node3:sdb']");
    const CephPlanFacts plain = {.status = status},
                        wiping = {.status = status, .wipe = wire_strings_from_json(wipe)};

    g_autoptr(json_t) refused = plan_with(removed, "{}", plain);
    check_holds(wire_strings_get_nth(ceph_init_result(refused).obstacles, 0),
                "node3:sdb is not blank (removed osd.2)");

    /* The cluster has another osd.2 on node3, so the wiped disk becomes its second OSD. */
    g_autoptr(json_t) wiped = plan_with(removed, "{}", wiping);
    CephInitResult plan = ceph_init_result(wiped);
    g_assert_cmpuint(plan.obstacles.count, ==, 0);
    g_assert_cmpstr(ceph_disk_item(json_array_get(plan.disks, 2)).action, ==, "wipe");
    g_assert_cmpint(ceph_node_item(json_array_get(plan.nodes, 2)).osds, ==, 2);

    g_autoptr(json_t) kept = plan_with(present, "{}", wiping);
    plan = ceph_init_result(kept);
    g_assert_cmpuint(plan.obstacles.count, ==, 0);
    g_assert_cmpstr(ceph_disk_item(json_array_get(plan.disks, 2)).action, ==, "keep");
    g_assert_cmpint(ceph_node_item(json_array_get(plan.nodes, 2)).osds, ==, 1);
}

static void test_removal(void)
{
    /* Each case removes osd.0 of node a. All OSDs have 1 TiB. */
    static const struct {
        const char *nodes; /* of the OSDs in order; upper case: the OSD is down */
        double stored;     /* TiB */
        gboolean degraded;
        const char *refusal;
    } cases[] = {{"abcd", 0.8, FALSE, NULL},
                 {"aabc", 0.8, FALSE, NULL},
                 {"abcd", 0.9, FALSE, "have room for"},
                 {"abc", 0, FALSE, "only 2 of the nodes"},
                 {"abcD", 0, FALSE, "only 2 of the nodes"},
                 {"Abc", 0, FALSE, "--degraded"},
                 {"Abc", 0, TRUE, NULL},
                 {"abc", 0, TRUE, "only for OSDs that are down"},
                 {"AbC", 0, TRUE, "only 1 of the nodes"}};

    g_autoptr(json_t) leaving = parse("[{'osd':'osd.0'}]");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        json_t *osds = json_array();
        for (const char *node = cases[i].nodes; *node; node++)
            json_array_append_new(
                osds,
                json_pack("{s:o,s:o,s:s,s:b,s:f}", "osd",
                          json_sprintf("osd.%d", (int)(node - cases[i].nodes)), "node",
                          json_sprintf("%c", g_ascii_tolower(*node)), "state",
                          g_ascii_islower(*node) ? "up" : "down", "in", TRUE, "weight", 1.0));
        g_autoptr(json_t) status =
            json_pack("{s:o,s:[{s:I}]}", "osds", osds, "pools", "stored",
                      (json_int_t)(cases[i].stored * 1024 * (double)GIB));

        g_assert_cmpint(ceph_plan_check_osd_removal(status, leaving, cases[i].degraded, &error),
                        ==, !cases[i].refusal);
        if (cases[i].refusal)
            check_holds(error->message, cases[i].refusal);
    }
}

static void test_damaged(void)
{
    g_autoptr(json_t) report = load("status_ok"), leaving = parse("[{'osd':'osd.0'}]");
    json_object_set_new(report, "pgmap",
                        parse("{'pgs_by_state':[{'state_name':'active+clean+inconsistent'},"
                              "{'state_name':'active+clean+inconsistent+failed_repair'}]}"));
    json_object_set_new(report, "health",
                        parse("{'status':'HEALTH_ERR','checks':{'PG_DAMAGED':{}}}"));

    g_autoptr(json_t) status = ceph_status_parse(&(CephReports){report});
    g_assert_true(ceph_status_result(status).settled);
    g_assert_false(ceph_status_result(status).clean);

    for (int degraded = 0; degraded < 2; degraded++) {
        g_autoptr(GError) error = NULL;
        g_assert_false(ceph_plan_check_osd_removal(status, leaving, degraded, &error));
        check_holds(error->message, "ceph pg repair");
    }

    g_autoptr(json_t) addition = plan_with("{}", "{}", (CephPlanFacts){.status = status});
    g_autoptr(json_t) replacement =
        plan_with("{}", "{}", (CephPlanFacts){.status = status, .replaced = "osd.0"});
    g_assert_cmpuint(ceph_init_result(addition).obstacles.count, ==, 0);
    check_holds(wire_strings_get_nth(ceph_init_result(replacement).obstacles, 0),
                "only good copy");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ceph/healthy", test_healthy);
    g_test_add_func("/ceph/mixed-releases", test_mixed_releases);
    g_test_add_func("/ceph/osd-down", test_osd_down);
    g_test_add_func("/ceph/recovering", test_recovering);
    g_test_add_func("/ceph/unsettled", test_unsettled);
    g_test_add_func("/ceph/volumes", test_volumes);
    g_test_add_func("/ceph/config", test_config);
    g_test_add_func("/ceph/hidden-keys", test_hidden_keys);
    g_test_add_func("/ceph/usable", test_usable);
    g_test_add_func("/ceph/plan", test_plan);
    g_test_add_func("/ceph/obstacles", test_obstacles);
    g_test_add_func("/ceph/addition", test_addition);
    g_test_add_func("/ceph/removal", test_removal);
    g_test_add_func("/ceph/unknown-volumes", test_unknown_volumes);
    g_test_add_func("/ceph/removed-osd", test_removed_osd);
    g_test_add_func("/ceph/select-monitors", test_select_monitors);
    g_test_add_func("/ceph/damaged", test_damaged);
    g_test_add_func("/ceph/paused", test_paused);
    g_test_add_func("/ceph/failed-modules", test_failed_modules);
    return g_test_run();
}
