#include "backend/guest/lxc/cpuset.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/observe/cgroup.h"
#include "backend/guest/lxc/spec/config.h"

#include <string.h>

#define PAYLOAD "lxc.payload."
#define ALL     "all"

static const char *cpuset_config_key(void)
{
    return lxc_cgroup_is_v1("cpuset") ? "lxc.cgroup.cpuset.cpus" : "lxc.cgroup2.cpuset.cpus";
}

static void parse_cpu_list(const char *list, cpu_set_t *set)
{
    CPU_ZERO(set);
    SPLIT_EACH (range, list, ",") {
        char *end;
        guint64 first = g_ascii_strtoull(range, &end, 10);
        guint64 last = *end == '-' ? g_ascii_strtoull(end + 1, NULL, 10) : first;
        for (guint64 cpu = first; end != range && cpu <= last && cpu < CPU_SETSIZE; cpu++)
            CPU_SET(cpu, set);
    }
}

/* ---- the node's CPU usage ---- */

void lxc_cpu_usage_add_cpuset(LxcCpus *cpus, const char *list)
{
    cpu_set_t set;
    parse_cpu_list(list, &set);
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        cpus->users[cpu] += CPU_ISSET(cpu, &set) ? 1 : 0;
}

void lxc_cpu_usage_read(LxcCpus *cpus, const char *except)
{
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    *cpus = (LxcCpus){0};
    if (sched_getaffinity(0, sizeof cpus->available, &cpus->available) < 0)
        return;

    g_autofree char *mount =
        lxc_cgroup_find_mount(mounts, lxc_cgroup_is_v1("cpuset") ? "cpuset" : NULL);
    if (!mount)
        return;

    g_autoptr(GPtrArray) groups = directory_list(mount, NULL);
    PTR_EACH (const char, group, groups) {
        if (!g_str_has_prefix(group, PAYLOAD) || g_str_equal(group + strlen(PAYLOAD), except))
            continue;
        g_autofree char *list = io_read_text("%s/%s/cpuset.cpus", mount, group);
        lxc_cpu_usage_add_cpuset(cpus, list);
    }
}

static int find_unavailable_cpu(const cpu_set_t *set, const LxcCpus *cpus)
{
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET(cpu, set) && !CPU_ISSET(cpu, &cpus->available))
            return cpu;
    return -1;
}

static guint count_containers_using_cpus(const cpu_set_t *set, const LxcCpus *cpus)
{
    guint users = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        users += CPU_ISSET(cpu, set) ? cpus->users[cpu] : 0;
    return users;
}

/* Among equally busy CPUs the search begins at a random one, so that containers which do not
 * see each other (stopped ones, and those that start at the same moment) spread too. */
static void choose_least_used_cpus(int cores, const LxcCpus *cpus, cpu_set_t *chosen)
{
    int numbers[CPU_SETSIZE], count = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET(cpu, &cpus->available))
            numbers[count++] = cpu;

    int start = g_random_int_range(0, MAX(count, 1));
    CPU_ZERO(chosen);
    for (int left = MIN(cores, count); left > 0; left--) {
        int best = -1;
        for (int i = 0; i < count; i++) {
            int cpu = numbers[(start + i) % count];
            if (!CPU_ISSET(cpu, chosen) && (best < 0 || cpus->users[cpu] < cpus->users[best]))
                best = cpu;
        }
        CPU_SET(best, chosen);
    }
}

/* ---- the configuration ---- */

/* Returns the core count in the config's LXC_CORES_COMMENT if `list` still matches, else 0. */
static int core_count_from_config_comment(const char *config, const char *list)
{
    g_autofree char *comment = lxc_get_setting_from_comment(config, LXC_CORES_COMMENT);
    g_auto(GStrv) halves = g_strsplit(comment ? comment : "", " on ", 2);
    guint64 cores = 0;
    if (g_strv_length(halves) == 2 && strcmp(halves[1], list ? list : ALL) == 0)
        (void)g_ascii_string_to_unsigned(halves[0], 10, 1, CPU_SETSIZE, &cores, NULL);
    return (int)cores;
}

/* Detects a cpuset written by release 0.1.0: single numbers with commas, nearly always 0,1,2...
 * Other such cpusets may be the administrator's, so are replaced only if a CPU is missing. */
static gboolean is_legacy_generated_cpuset(const char *config, const char *list,
                                           const LxcCpus *cpus)
{
    cpu_set_t set;
    g_autofree char *uuid = lxc_config_uuid(config);
    g_autofree char *comment = lxc_get_setting_from_comment(config, LXC_CORES_COMMENT);
    if (!list || !uuid || comment || list[strspn(list, "0123456789,")])
        return FALSE;

    parse_cpu_list(list, &set);
    int leading = 0;
    while (leading < CPU_SETSIZE && CPU_ISSET(leading, &set))
        leading++;
    return leading == CPU_COUNT(&set) || find_unavailable_cpu(&set, cpus) >= 0;
}

int lxc_cpuset_count_cores(const char *config)
{
    g_autofree char *list = lxc_config_find(config, cpuset_config_key());
    int cores = core_count_from_config_comment(config, list);
    return cores ? cores : lxc_cgroup_count_cpus(list);
}

int lxc_cpuset_find_unavailable_cpu(const char *config, const LxcCpus *cpus)
{
    cpu_set_t set;
    g_autofree char *list = lxc_config_find(config, cpuset_config_key());
    parse_cpu_list(list, &set);
    return core_count_from_config_comment(config, list) ||
                   is_legacy_generated_cpuset(config, list, cpus)
               ? -1
               : find_unavailable_cpu(&set, cpus);
}

void lxc_cpuset_assign(GString *config, int cores, const LxcCpus *cpus)
{
    cpu_set_t chosen;
    g_autoptr(GString) list = g_string_new(NULL);
    choose_least_used_cpus(cores, cpus, &chosen);

    if (lxc_config_has(config->str, cpuset_config_key()) || cores < CPU_COUNT(&cpus->available))
        for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
            if (CPU_ISSET(cpu, &chosen))
                text_append_item(list, ",", "%d", cpu);
    if (list->len > 0)
        lxc_config_update(config, cpuset_config_key(), list->str);

    g_autofree char *comment = g_strdup_printf("%d on %s", cores, list->len ? list->str : ALL);
    lxc_store_setting_in_comment(config, LXC_CORES_COMMENT, comment);
}

gboolean lxc_cpuset_rebalance(GString *config, const LxcCpus *cpus)
{
    cpu_set_t now = cpus->available, best;
    g_autofree char *list = lxc_config_find(config->str, cpuset_config_key());
    gboolean legacy = is_legacy_generated_cpuset(config->str, list, cpus);
    int cores = legacy ? lxc_cgroup_count_cpus(list)
                       : core_count_from_config_comment(config->str, list);
    if (!cores || !CPU_COUNT(&cpus->available))
        return FALSE;

    if (list)
        parse_cpu_list(list, &now);
    choose_least_used_cpus(cores, cpus, &best);
    if (!legacy && CPU_COUNT(&now) == CPU_COUNT(&best) &&
        find_unavailable_cpu(&now, cpus) < 0 &&
        count_containers_using_cpus(&now, cpus) <= count_containers_using_cpus(&best, cpus))
        return FALSE;

    lxc_cpuset_assign(config, cores, cpus);
    return TRUE;
}

void lxc_cpuset_prepare_start(const char *native, const Job *job)
{
    const char *name = lxc_native_name(native);
    g_autofree char *before = lxc_config_load(native, NULL);
    if (!before)
        return; /* starting the container will report the unreadable configuration */

    LxcCpus cpus;
    g_autoptr(GError) error = NULL;
    g_autoptr(GString) config = g_string_new(before);
    lxc_cpu_usage_read(&cpus, name);
    if (lxc_cpuset_rebalance(config, &cpus) &&
        !lxc_config_replace_file(native, before, config->str, &error))
        job_warn(job,
                 "container '%s' keeps its CPUs, because their new assignment could not be "
                 "saved: %s",
                 name, error->message);

    int cores = lxc_cpuset_count_cores(config->str);
    if (cores > CPU_COUNT(&cpus.available))
        job_log(job, "the container may use %d cores, and this node has %d", cores,
                CPU_COUNT(&cpus.available));
}
