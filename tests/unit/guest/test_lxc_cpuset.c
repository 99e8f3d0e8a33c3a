/* Which CPUs containers get, on nodes of up to 64. */
#include "backend/guest/lxc/cpuset.h"
#include "backend/guest/lxc/observe/cgroup.h"
#include "backend/guest/lxc/spec/config.h"

static const char *key(void)
{
    return lxc_cgroup_is_v1("cpuset") ? "lxc.cgroup.cpuset.cpus" : "lxc.cgroup2.cpuset.cpus";
}

static LxcCpus node_of(int count)
{
    LxcCpus cpus = {0};
    for (int cpu = 0; cpu < count; cpu++)
        CPU_SET(cpu, &cpus.available);
    return cpus;
}

/* As 0.1.0 left a container; list NULL: with no limit. */
static GString *container_on(const char *list)
{
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *named = lxc_config_set_uuid("lxc.uts.name = a\n", uuid);
    g_autofree char *text = list ? lxc_config_set(named, key(), list) : g_strdup(named);
    return g_string_new(text);
}

/* How many CPUs it then runs on. */
static int start(GString *config, LxcCpus *cpus)
{
    (void)lxc_cpuset_rebalance(config, cpus);
    g_autofree char *list = lxc_config_find(config->str, key());
    lxc_cpu_usage_add_cpuset(cpus, list);
    return lxc_cgroup_count_cpus(list);
}

static void assert_users(const LxcCpus *cpus, guint each)
{
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        g_assert_cmpuint(cpus->users[cpu], ==, CPU_ISSET(cpu, &cpus->available) ? each : 0);
}

static void test_running_spread_evenly(void)
{
    LxcCpus idle = node_of(64), cpus = idle;
    for (int i = 0; i < 48; i++) {
        int cores = (int[]){1, 4, 3}[i % 3];
        g_autoptr(GString) config = container_on(NULL);
        lxc_cpuset_assign(config, cores, &idle);
        g_assert_cmpint(start(config, &cpus), ==, cores);
    }

    assert_users(&cpus, 2);
}

/* lxc-autostart starts them as they were created. */
static void test_stopped_spread(void)
{
    LxcCpus idle = node_of(64), cpus = idle;
    for (int i = 0; i < 3200; i++) {
        g_autoptr(GString) config = container_on(NULL);
        lxc_cpuset_assign(config, 1, &idle);
        g_autofree char *list = lxc_config_find(config->str, key());
        lxc_cpu_usage_add_cpuset(&cpus, list);
    }

    for (int cpu = 0; cpu < 64; cpu++)
        g_assert_true(cpus.users[cpu] > 0 && cpus.users[cpu] < 150);
}

static void test_legacy_leave_cpu_0(void)
{
    LxcCpus cpus = node_of(64);
    for (int i = 0; i < 48; i++) {
        g_autoptr(GString) config = container_on(i % 3 ? "0" : "0,1");
        g_assert_cmpint(start(config, &cpus), ==, i % 3 ? 1 : 2);
    }
    assert_users(&cpus, 1);
}

static void test_good_choice_stays(void)
{
    LxcCpus cpus = node_of(64);
    CPU_CLR(0, &cpus.available);
    lxc_cpu_usage_add_cpuset(&cpus, "1-61\n");

    g_autoptr(GString) config = container_on(NULL);
    lxc_cpuset_assign(config, 2, &cpus);
    g_autofree char *list = lxc_config_find(config->str, key());
    g_assert_cmpstr(list, ==, "62,63");
    g_assert_false(lxc_cpuset_rebalance(config, &cpus));
}

static void test_smaller_node_and_back(void)
{
    LxcCpus large = node_of(64), small = node_of(4), other = small;
    g_autoptr(GString) config = container_on(NULL), legacy = container_on("40,41,42,43");
    lxc_cpuset_assign(config, 8, &large);

    g_assert_cmpint(lxc_cpuset_find_unavailable_cpu(config->str, &small), ==, -1);
    g_assert_cmpint(start(config, &small), ==, 4);
    assert_users(&small, 1);
    g_assert_cmpint(lxc_cpuset_count_cores(config->str), ==, 8);

    g_assert_cmpint(start(config, &large), ==, 8);

    g_assert_cmpint(start(legacy, &other), ==, 4);
    assert_users(&other, 1);
}

static void test_limit_holds_on_larger_node(void)
{
    LxcCpus large = node_of(64), small = node_of(4);
    g_autoptr(GString) config = container_on(NULL);
    lxc_cpuset_assign(config, 4, &small);
    g_assert_cmpint(start(config, &small), ==, 0);
    g_assert_cmpint(start(config, &large), ==, 4);
}

static void test_own_pinning_stays(void)
{
    LxcCpus cpus = node_of(64), small = node_of(4);
    lxc_cpu_usage_add_cpuset(&cpus, "0-7");
    g_autoptr(GString) range = container_on("0-1"), single = container_on("5");
    g_autoptr(GString) edited = container_on(NULL), foreign = g_string_new(NULL);
    g_string_printf(foreign, "%s = 0\n", key());
    lxc_cpuset_assign(edited, 3, &cpus);
    g_autofree char *text = lxc_config_set(edited->str, key(), "0,7");
    g_string_assign(edited, text);

    g_assert_false(lxc_cpuset_rebalance(range, &cpus));
    g_assert_false(lxc_cpuset_rebalance(single, &cpus));
    g_assert_false(lxc_cpuset_rebalance(edited, &cpus));
    g_assert_false(lxc_cpuset_rebalance(foreign, &cpus));

    g_assert_cmpint(lxc_cpuset_count_cores(edited->str), ==, 2);
    g_assert_cmpint(lxc_cpuset_find_unavailable_cpu(edited->str, &small), ==, 7);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cpuset/running-spread-evenly", test_running_spread_evenly);
    g_test_add_func("/cpuset/stopped-spread", test_stopped_spread);
    g_test_add_func("/cpuset/legacy-leave-cpu-0", test_legacy_leave_cpu_0);
    g_test_add_func("/cpuset/good-choice-stays", test_good_choice_stays);
    g_test_add_func("/cpuset/smaller-node-and-back", test_smaller_node_and_back);
    g_test_add_func("/cpuset/limit-holds-on-larger-node", test_limit_holds_on_larger_node);
    g_test_add_func("/cpuset/own-pinning-stays", test_own_pinning_stays);
    return g_test_run();
}
