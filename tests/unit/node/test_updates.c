/* Updates and power: apt's output, the need for a reboot, plans, health, a rolling upgrade. */
#include "backend/base/error.h"
#include "backend/updates/apt.h"
#include "backend/updates/downtime.h"
#include "backend/updates/health.h"
#include "backend/updates/packages.h"
#include "backend/updates/reboot.h"
#include "backend/updates/rolling.h"

#include <glib/gstdio.h>
#include <string.h>

/* JSON with single quotes. */
static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(quoted, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

static void check_json(const json_t *found, const char *text)
{
    g_autoptr(json_t) expected = parse(text);
    g_autofree char *one = json_dumps(found, JSON_SORT_KEYS),
                    *other = json_dumps(expected, JSON_SORT_KEYS);
    g_assert_cmpstr(one, ==, other);
}

static void test_pending(void)
{
    g_autoptr(json_t) pending = packages_parse_pending(
        "The following packages have been kept back:\n  a b\n  c\n"
        "The following packages will be upgraded:\n  libc6\n"
        "Remv lxc [1:5.0.2-1] [lxcfs:amd64 ]\n"
        "Remv linux-image-6.1.0-9-amd64 [6.1.27-1]\n"
        "Inst libc6 [2.36-9] (2.36-9+deb12u4 Debian:12.5/stable, "
        "Debian-Security:12/stable-security [amd64]) [libc-bin:amd64 ]\n"
        "Inst linux-image-6.1.0-18-amd64 (6.1.76-1 Debian:12.5/stable [amd64])\n"
        "Inst mod-security [1] (2  [all])\n"
        "Inst broken\n"
        "Conf libc6 (2.36-9+deb12u4 Debian:12.5/stable [amd64])");
    check_json(
        pending,
        "{'count':3,'security':1,'held':['a','b','c'],'packages':["
        "{'package':'lxc','old':'1:5.0.2-1','security':false},"
        "{'package':'linux-image-6.1.0-9-amd64','old':'6.1.27-1','security':false},"
        "{'package':'libc6','old':'2.36-9','new':'2.36-9+deb12u4','arch':'amd64',"
        "'origin':'Debian:12.5/stable, Debian-Security:12/stable-security',"
        "'security':true},"
        "{'package':'linux-image-6.1.0-18-amd64','new':'6.1.76-1','arch':'amd64',"
        "'origin':'Debian:12.5/stable','security':false},"
        "{'package':'mod-security','old':'1','new':'2','arch':'all','security':false}]}");

    g_autofree char *old = packages_format_vital_removals(pending, "6.1.0-17-amd64");
    g_autofree char *running = packages_format_vital_removals(pending, "6.1.0-9-amd64");
    g_assert_cmpstr(old, ==, "lxc");
    g_assert_cmpstr(running, ==, "lxc, linux-image-6.1.0-9-amd64");
    g_assert_true(packages_has_kernel(pending) && packages_has_removals(pending));
}

static void test_release(void)
{
    static const struct {
        const char *line;
        int release;
    } rows[] = {
        {"Inst base-files [12.4+deb12u5] (13.8+deb13u1 Debian:13.1/stable [amd64])", 13},
        {"Inst base-files [12.4] (12.4+deb12u5 Debian:12.5/stable [amd64])", 0},
        {"Inst base-files (13.8 Debian:13.1/stable [amd64])", 0},
        {"Remv base-files [12.4]", 0},
        {"Inst tool [12] (13 Debian:12.5/stable [amd64])", 0}};

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(json_t) pending = packages_parse_pending(rows[i].line);
        g_assert_cmpint(packages_next_debian_release(pending), ==, rows[i].release);
    }
}

static void test_installed(void)
{
    g_autoptr(json_t) installed =
        packages_parse_installed("ii \tlxc\t5\tamd64\nii \tvim\t9\tamd64\nrc \tlvm2\t2\tamd64\n"
                                 "iU \ta\t1\tall\niF \tb\t1\tall\niiR\tc\t1\tall\n\t\t\t\nii");
    check_json(installed, "{'unfinished':['a','b','c'],"
                          "'versions':[{'package':'lxc','version':'5','arch':'amd64'}]}");
}

static void test_report(void)
{
    static const char *const lines[] = {
        "After this operation, 1,204 kB of additional disk space will be used.",
        "Configuration file '/etc/a'",
        " ==> Keeping old config file as default.",
        "Configuration file '/etc/b'",
        " ==> Using new config file as default.",
        "E: Failed to fetch http://mirror/InRelease.",
        "E: Some index files failed to download. They have been ignored.",
        "dpkg: error processing package c (--configure):"};

    g_auto(AptReport) report;
    apt_report_init(&report);
    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++)
        apt_report_parse_line(&report, lines[i]);
    g_assert_cmpuint(report.grows, ==, 1204000);
    check_json(report.kept, "['/etc/a']");
    g_assert_cmpstr(
        report.errors->str, ==,
        "Failed to fetch http://mirror/InRelease; processing package c (--configure)");

    apt_report_parse_line(&report, "After this operation, 5 MB disk space will be freed.");
    g_assert_cmpuint(report.grows, ==, 0);
}

static void check_reasons(const char *directory, const char *build, const char *expected)
{
    g_autoptr(json_t) reasons = reboot_list_reasons_from_dirs(
        &(RebootPaths){directory, directory, "6.1.0-9-amd64", build});
    check_json(reasons, expected);
}

static void put(GPtrArray *made, const char *name, const char *content, gssize length)
{
    char *path = g_build_filename(made->pdata[0], name, NULL);
    g_assert_true(g_file_set_contents(path, content, length, NULL));
    g_ptr_array_add(made, path);
}

static void test_reboot(void)
{
    g_autoptr(GPtrArray) made = g_ptr_array_new_with_free_func(g_free);
    char *directory = g_dir_make_tmp("updates-XXXXXX", NULL);
    char image[0x400] = {[0x202] = 'H', 'd', 'r', 'S', [0x20F] = 1};
    (void)g_strlcpy(image + 0x300, "6.1.0-9-amd64 (somebody) #1 SMP Debian 6.1.27-2", 0x100);
    g_ptr_array_add(made, directory);
    put(made, "vmlinuz-6.1.0-9-amd64", image, sizeof image);
    put(made, "vmlinuz-6.1.0-8-amd64", "", 0);
    put(made, "vmlinuz-6.1.0-9-cloud-amd64", "", 0);
    put(made, "vmlinuz-6.1.0-11-amd64.dpkg-new", "", 0);

    check_reasons(directory, "#1 SMP Debian 6.1.27-2", "[]");
    check_reasons(directory, "#1 SMP Debian 6.1.27-1",
                  "['kernel 6.1.0-9-amd64 was updated since it started']");

    put(made, "vmlinuz-6.1.0-10-amd64", "", 0);
    put(made, "reboot-required", "", 0);
    put(made, "reboot-required.pkgs", "dbus\nintel-microcode\ndbus\n", -1);
    check_reasons(directory, "",
                  "['kernel 6.1.0-10-amd64 is installed, 6.1.0-9-amd64 runs',"
                  "'requested by dbus, intel-microcode']");

    for (guint i = made->len; i-- > 0;)
        g_assert_cmpint(g_remove(made->pdata[i]), ==, 0);
}

static void check_kernel(const char *directory, const char *expected)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *zfs = g_build_filename(directory, "zfs", NULL);
    const RebootPaths places = {directory, directory, "6.1.0-9-amd64", "", directory, zfs};
    g_assert_cmpint(reboot_check_next_kernel_in_dirs(&places, &error), ==, !expected);
    g_assert_true(!expected || g_str_has_prefix(error->message, expected));
}

static void put_directory(GPtrArray *made, const char *name)
{
    char *path = g_build_filename(made->pdata[0], name, NULL);
    g_assert_cmpint(g_mkdir(path, 0700), ==, 0);
    g_ptr_array_add(made, path);
}

static void test_next_kernel(void)
{
    g_autoptr(GPtrArray) made = g_ptr_array_new_with_free_func(g_free);
    char *directory = g_dir_make_tmp("updates-XXXXXX", NULL);
    g_ptr_array_add(made, directory);

    put(made, "vmlinuz-6.12.48+deb13-amd64", "", 0);
    check_kernel(directory, NULL); /* this machine boots without an initrd */

    put(made, "initrd.img-6.1.0-9-amd64", "x", 1);
    check_kernel(directory, "kernel 6.12.48+deb13-amd64 has no initrd");

    put(made, "initrd.img-6.12.48+deb13-amd64", "x", 1);
    put_directory(made, "6.12.48+deb13-amd64");
    put(made, "6.12.48+deb13-amd64/modules.dep", "kernel/fs/xfs/xfs.ko.xz:\n", -1);
    put_directory(made, "zfs");
    put(made, "zfs/arcstats", "", 0);
    check_kernel(directory, NULL); /* ZFS is loaded, but has no pool */

    put_directory(made, "zfs/tank");
    check_kernel(directory, "kernel 6.12.48+deb13-amd64 has no ZFS module");

    g_autofree char *list =
        g_build_filename(directory, "6.12.48+deb13-amd64/modules.dep", NULL);
    g_assert_true(g_file_set_contents(list, "updates/dkms/zfs.ko.xz:\n", -1, NULL));
    check_kernel(directory, NULL);

    for (guint i = made->len; i-- > 0;)
        g_assert_cmpint(g_remove(made->pdata[i]), ==, 0);
}

/* ---- plans ---- */

#define NODES                                                                                  \
    "'nodes':[{'name':'n1','local':true,'member':true,'votes':1},"                             \
    "{'name':'n2','member':true,'votes':1,'store':{'state':'working'}},{'name':'n3'}]"

/* "action/after" of each guest, and what speaks against the plan. */
static void check_downtime(DowntimeFacts facts, int votes, const char *policy,
                           const char *expected)
{
    g_autofree char *text = g_strdup_printf("{'quorate':true,'votes':%d,'quorum':2,"
                                            "'settings':{'ha_shutdown':'%s'}," NODES "}",
                                            votes, policy);
    g_autoptr(json_t) cluster = parse(text);
    g_autoptr(json_t) guests = parse("[{'id':'vm/1','state':'running'},"
                                     "{'id':'vm/2','state':'paused','autostart':true},"
                                     "{'id':'vm/3','state':'running'},"
                                     "{'id':'vm/4','state':'stopped'}]");
    g_autoptr(json_t) managed = parse("[{'id':'vm/3','node':'n1','wanted':true}]");
    g_autoptr(json_t) moves = json_array();
    facts.node = "n1";
    facts.guests = guests;
    facts.managed = managed;
    facts.cluster = cluster;

    g_autoptr(json_t) ids = downtime_guests_to_migrate(&facts);
    JSON_EACH (id, ids)
        json_array_append_new(
            moves, json_pack("{s:O,s:s,s:s}", "guest", id, "node", "n2", "mode", "live"));
    if (facts.migrates)
        json_object_set_new(json_array_get(moves, 0), "obstacles", parse("[{'text':'local'}]"));
    facts.moves = moves;

    g_autoptr(json_t) plan = downtime_predict(&facts);
    g_autoptr(GString) found = g_string_new(NULL);
    g_autoptr(GError) error = NULL;
    JSON_EACH (row, downtime_plan(plan).guests)
        g_string_append_printf(found, "%s/%s ", downtime_guest(row).action,
                               downtime_guest(row).after);
    if (downtime_plan(plan).quorum_lost)
        g_string_append(found, "lost ");
    if (downtime_check_no_obstacles(plan, &error))
        g_string_append(found, "ok");
    else
        g_string_append(found, wire_error_name(wire_error_code(error)));
    g_assert_cmpstr(found->str, ==, expected);
}

static void test_downtime(void)
{
    const DowntimeFacts reboot = {.reboots = TRUE}, shutdown = {0};
    const DowntimeFacts migrate = {.reboots = TRUE, .migrates = TRUE};
#define PLAIN "shutdown/stays-off shutdown/starts "
    check_downtime(reboot, 3, "conditional", PLAIN "shutdown/starts ok");
    check_downtime(shutdown, 3, "conditional", PLAIN "shutdown/fails-over ok");
    check_downtime(shutdown, 3, "freeze", PLAIN "shutdown/starts ok");
    check_downtime(reboot, 3, "failover", PLAIN "shutdown/fails-over ok");
    check_downtime(reboot, 3, "migrate", PLAIN "migrate/returns ok");
    check_downtime(reboot, 2, "conditional", PLAIN "shutdown/starts lost ok");
    check_downtime(migrate, 2, "conditional",
                   "shutdown/stays-off migrate/returns migrate/returns lost state");

    g_autoptr(json_t) harmless =
        parse("[{'id':'a','state':'running'},{'id':'b','state':'done'},"
              "{'id':'c','state':'running','method':'replica.run'},"
              "{'id':'d','state':'running','object':'upgrade'}]");
    check_downtime((DowntimeFacts){.tasks = harmless, .task = "a"}, 3, "freeze",
                   PLAIN "shutdown/starts ok");
    check_downtime((DowntimeFacts){.tasks = harmless}, 3, "freeze",
                   PLAIN "shutdown/starts busy");
}

static void check_problem(char *found, const char *expected)
{
    g_assert_cmpstr(found, ==, expected);
    g_free(found);
}

static void test_health(void)
{
    g_autoptr(json_t) node = parse("{'drivers':[{'name':'kvm','state':'ok'}]}");
    g_autoptr(json_t) storages = parse("[{'id':'a','state':'available'},{'id':'b'}]");
    g_autoptr(json_t) cluster =
        parse("{'state':'up','quorate':true,'store':{'state':'working'}," NODES "}");
    const HealthFacts facts = {node, storages, cluster};
    g_autoptr(json_t) baseline = health_baseline_new(&facts);
    json_t *third = json_array_get(json_object_get(cluster, "nodes"), 2);
    check_problem(health_find_problem(&facts, baseline, FALSE), NULL);
    check_problem(health_find_problem(&facts, baseline, TRUE), "n3 is not seen in the cluster");
    json_object_set_new(third, "member", json_true());
    check_problem(health_find_problem(&facts, baseline, TRUE), "gantryd on n3 does not answer");
    json_object_set_new(third, "store", parse("{'state':'syncing'}"));
    check_problem(health_find_problem(&facts, baseline, TRUE), "the store of n3 is syncing");
    json_array_clear(storages);
    check_problem(health_find_problem(&facts, baseline, FALSE), "storage a is missing");
    json_object_clear(node);
    check_problem(health_find_problem(&facts, baseline, FALSE),
                  "the guest driver kvm is missing");
    json_object_del(cluster, "quorate");
    check_problem(health_find_problem(&facts, baseline, FALSE), "the cluster has no quorum");

    check_problem(health_parse_ceph_problem(
                      "{\"status\":\"HEALTH_WARN\",\"checks\":{\"OSDMAP_FLAGS\":{}}}"),
                  NULL);
    check_problem(
        health_parse_ceph_problem("{\"status\":\"HEALTH_WARN\",\"checks\":{\"OSD_DOWN\":"
                                  "{\"summary\":{\"message\":\"1 osds down\"}}}}"),
        "Ceph: 1 osds down");
    check_problem(health_parse_ceph_problem(""), "the answer of 'ceph health' can't be read");
}

static void test_pools(void)
{
    g_autoptr(json_t) cluster = parse("{'state':'none','store':{'state':'working'}}");
    g_autoptr(json_t) pools = parse("[{'kind':'md','pool':'md0','state':'degraded'},"
                                    "{'kind':'zfs','pool':'tank','state':'online'}]");
    const HealthFacts facts = {.cluster = cluster, .pools = pools};
    g_autoptr(json_t) baseline = health_baseline_new(&facts);
    json_t *tank = json_array_get(pools, 1);
    check_json(json_object_get(baseline, "ailing"), "['RAID array md0']");
    check_problem(health_find_problem(&facts, baseline, TRUE), NULL);

    json_object_set_new(tank, "rebuilding", json_true());
    check_problem(health_find_problem(&facts, NULL, TRUE), "ZFS pool tank is being rebuilt");
    check_problem(health_find_problem(&facts, baseline, FALSE), NULL);

    json_object_update_new(
        tank, parse("{'rebuilding':false,'state':'degraded','problem':'sdb is UNAVAIL'}"));
    check_problem(health_find_problem(&facts, NULL, TRUE), NULL);
    check_problem(health_find_problem(&facts, baseline, FALSE),
                  "ZFS pool tank is degraded: sdb is UNAVAIL");
}

/* ---- a rolling upgrade ---- */

static gboolean record(json_t *run, const char *id, const char *node, const char *step,
                       gint64 now)
{
    g_autoptr(json_t) entry = rolling_node_json(&(RollingNode){node, step, .task = "t"});
    return rolling_upgrade_record_progress(run, id, entry, now, NULL);
}

static void test_rolling(void)
{
    g_autoptr(json_t) names = parse("['n2','n1']"), options = parse("{'timeout':60}");
    g_autoptr(json_t) more = parse("{'skip':true}");
    const Rolling head = {.id = "r", .began = 100, .options = options};
    g_autoptr(json_t) run = rolling_begin_upgrade(NULL, &head, names, NULL);
    g_assert_null(rolling_begin_upgrade(run, &head, names, NULL));
    g_assert_false(rolling_resume_upgrade(run, more, 100, NULL));
    g_assert_null(rolling_upgrade_explain_timeout(run, 0, 160));
    check_problem(
        rolling_upgrade_explain_timeout(run, 0, 161),
        "n2 has not begun its turn after 60 s: look at the machine, and at gantryd there");
    g_assert_false(record(run, "r", "n1", "check", 110));
    g_assert_false(record(run, "earlier", "n2", "check", 110));
    g_assert_true(record(run, "r", "n2", "upgrade", 110));
    g_assert_null(rolling_upgrade_explain_timeout(
        run, 990, 1000)); /* apt may take long, and restart corosync */
    g_autofree char *lost = rolling_upgrade_explain_timeout(run, 900, 1000);
    g_assert_true(rolling_mark_upgrade_stopped(run, lost, 1000, NULL));
    g_assert_cmpstr(rolling_of(run).error, ==, lost);
    g_assert_false(record(run, "r", "n2", "boot", 1001));
    g_assert_null(rolling_begin_upgrade(run, &head, names, NULL));

    g_assert_true(rolling_resume_upgrade(run, more, 2000, NULL));
    check_json(rolling_upgrade_current_node(run),
               "{'node':'n2','step':'upgrade','since':2000}");
    check_json(rolling_of(run).options, "{'timeout':60,'skip':true}");
    g_assert_true(record(run, "r", "n2", "done", 3000));
    g_assert_null(rolling_upgrade_explain_timeout(
        run, 0, 3060)); /* the next node's time begins only now */
    g_assert_true(record(run, "r", "n1", "done", 3100));
    g_assert_true(rolling_upgrade_is_in_state(run, "done"));
    g_assert_false(rolling_abandon_upgrade(run, 3200, NULL));
    g_autoptr(json_t) next = rolling_begin_upgrade(run, &head, names, NULL);
    g_assert_true(rolling_abandon_upgrade(next, 3300, NULL));
    g_assert_false(record(next, "r", "n2", "check", 3301));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/updates/pending", test_pending);
    g_test_add_func("/updates/release", test_release);
    g_test_add_func("/updates/installed", test_installed);
    g_test_add_func("/updates/report", test_report);
    g_test_add_func("/updates/reboot", test_reboot);
    g_test_add_func("/updates/downtime", test_downtime);
    g_test_add_func("/updates/health", test_health);
    g_test_add_func("/updates/pools", test_pools);
    g_test_add_func("/updates/next-kernel", test_next_kernel);
    g_test_add_func("/updates/rolling", test_rolling);
    return g_test_run();
}
