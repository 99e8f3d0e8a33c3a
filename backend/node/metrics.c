#include "backend/node/metrics.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"

#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* The files after MEMINFO are optional. */
enum { STAT, MEMINFO, LOADAVG, DISKSTATS, PSI_CPU, PSI_MEMORY, PSI_IO, FILE_COUNT };

typedef struct {
    NodeDiskCounters counters;
    gboolean physical;
} Disk;

struct NodeMetricsReader {
    ProcFile files[FILE_COUNT];
    int blocks; /* /sys/block, or -1 */
    NetRates *links;
    gint64 time; /* of the last sample, CLOCK_MONOTONIC, microseconds; 0: none */
    gint64 boot;
    NodeTicks total, *cores, *cores_now;
    double *core; /* percent used per CPU; the three per-CPU arrays have core_capacity slots */
    size_t core_capacity;
    GArray *disks, *disks_now; /* of Disk: the previous sample, and the current one */
    GArray *rates;             /* of NodeDiskRate */
};

static const char *const paths[FILE_COUNT] = {
    "/proc/stat",         "/proc/meminfo",         "/proc/loadavg",    "/proc/diskstats",
    "/proc/pressure/cpu", "/proc/pressure/memory", "/proc/pressure/io"};

NodeMetricsReader *node_metrics_reader_new(GError **error)
{
    g_autoptr(NodeMetricsReader) reader = g_new(NodeMetricsReader, 1);
    *reader = (NodeMetricsReader){
        .blocks = open("/sys/block", O_RDONLY | O_DIRECTORY | O_CLOEXEC),
        .disks = g_array_new(FALSE, FALSE, sizeof(Disk)),
        .disks_now = g_array_new(FALSE, FALSE, sizeof(Disk)),
        .rates = g_array_new(FALSE, FALSE, sizeof(NodeDiskRate)),
    };
    for (int i = 0; i < FILE_COUNT; i++)
        reader->files[i] = (ProcFile)PROC_FILE_CLOSED;

    for (int i = 0; i < FILE_COUNT; i++)
        if (i > MEMINFO)
            (void)proc_file_open(&reader->files[i], paths[i], NULL);
        else if (!proc_file_open(&reader->files[i], paths[i], error))
            return NULL;

    reader->links = net_rates_new(NULL);
    return g_steal_pointer(&reader);
}

void node_metrics_reader_free(NodeMetricsReader *reader)
{
    if (!reader)
        return;

    for (int i = 0; i < FILE_COUNT; i++)
        proc_file_close(&reader->files[i]);
    io_close(&reader->blocks);
    net_rates_free(reader->links);
    g_array_unref(reader->disks);
    g_array_unref(reader->disks_now);
    g_array_unref(reader->rates);
    g_free(reader->cores);
    g_free(reader->cores_now);
    g_free(reader->core);
    g_free(reader);
}

/* The kernel's iowait counter, and so idle, occasionally decreases a little (proc(5)); the busy
 * counter never does. */
static double percent_busy(const NodeTicks *old, const NodeTicks *now)
{
    if (now->busy < old->busy)
        return NAN;
    double busy = (double)(now->busy - old->busy);
    double idle = now->idle > old->idle ? (double)(now->idle - old->idle) : 0;
    return busy + idle > 0 ? 100 * busy / (busy + idle) : NAN;
}

static double percent_iowait(const NodeTicks *old, const NodeTicks *now)
{
    double all = (double)now->busy + (double)now->idle - (double)old->busy - (double)old->idle;
    if (now->busy < old->busy || all <= 0)
        return NAN;
    double iowait = now->iowait > old->iowait ? (double)(now->iowait - old->iowait) : 0;
    return MIN(100 * iowait / all, 100);
}

static void grow_per_cpu_arrays(NodeMetricsReader *reader, size_t capacity)
{
    reader->cores = g_renew(NodeTicks, reader->cores, capacity);
    reader->cores_now = g_renew(NodeTicks, reader->cores_now, capacity);
    reader->core = g_renew(double, reader->core, capacity);
    memset(reader->cores, 0, capacity * sizeof *reader->cores);
    memset(reader->cores_now, 0, capacity * sizeof *reader->cores_now);
    reader->core_capacity = capacity;
}

static gboolean read_cpu_usage(NodeMetricsReader *reader, NodeMetrics *metrics, GError **error)
{
    if (!proc_file_read(&reader->files[STAT], error))
        return FALSE;

    NodeTicks total;
    /* An offline core has no line, and stays all zero. */
    if (reader->core_capacity)
        memset(reader->cores_now, 0, reader->core_capacity * sizeof *reader->cores_now);
    size_t count = node_parse_stat(reader->files[STAT].text, &total, reader->cores_now,
                                   reader->core_capacity, &metrics->cpus);
    if (!count)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "/proc/stat has no processors");

    if (count > reader->core_capacity) { /* first sample, or CPUs were added since the last */
        grow_per_cpu_arrays(reader, count);
        (void)node_parse_stat(reader->files[STAT].text, &total, reader->cores_now, count,
                              &metrics->cpus);
    }

    for (size_t i = 0; i < count; i++) {
        const NodeTicks *old = &reader->cores[i], *now = &reader->cores_now[i];
        gboolean known = reader->time && old->idle + old->busy && now->idle + now->busy;
        reader->core[i] = known ? percent_busy(old, now) : NAN;
    }
    metrics->cpu = reader->time ? percent_busy(&reader->total, &total) : NAN;
    metrics->iowait = reader->time ? percent_iowait(&reader->total, &total) : NAN;
    metrics->core = reader->core;
    metrics->core_count = count;

    NodeTicks *spare = reader->cores;
    reader->cores = reader->cores_now;
    reader->cores_now = spare;
    reader->total = total;
    return TRUE;
}

static gboolean read_memory(NodeMetricsReader *reader, NodeMetrics *metrics, GError **error)
{
    NodeMemory memory;
    if (!proc_file_read(&reader->files[MEMINFO], error))
        return FALSE;
    if (!node_parse_memory(reader->files[MEMINFO].text, &memory))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "/proc/meminfo has no MemTotal");

    metrics->mem_total = memory.total;
    metrics->mem_used =
        memory.total - MIN(memory.total, memory.available + proc_reclaimable_zfs_arc(NULL));
    metrics->swap_total = memory.swap_total;
    metrics->swap_used = memory.swap_total - memory.swap_free;
    return TRUE;
}

static double read_pressure(ProcFile *file)
{
    double some, full;
    if (file->descriptor < 0)
        return NAN;

    if (!proc_file_read(file, NULL)) {
        proc_file_close(file); /* PSI was disabled at boot (psi=0), so do not retry */
        return NAN;
    }
    return node_parse_pressure(file->text, &some, &full) ? some : NAN;
}

/* One path of a multipath NVMe namespace has a device, but is hidden: its I/O is
 * counted in the namespace. */
static gboolean disk_is_physical(const NodeMetricsReader *reader, const char *name)
{
    char path[NODE_DISK_NAME_MAX + sizeof "/device"];
    (void)g_snprintf(path, sizeof path, "%s/device", name);
    if (reader->blocks < 0 || faccessat(reader->blocks, path, F_OK, 0) != 0)
        return FALSE;
    (void)g_snprintf(path, sizeof path, "%s/hidden", name);
    return proc_attribute_read_number(reader->blocks, path, 0) == 0;
}

static gboolean is_same_disk(const NodeDiskCounters *a, const NodeDiskCounters *b)
{
    return a->major == b->major && a->minor == b->minor && strcmp(a->name, b->name) == 0;
}

/* Finds the disk in the previous sample, usually at the same index. */
static const Disk *find_previous_disk_sample(const NodeMetricsReader *reader, size_t position,
                                             const NodeDiskCounters *counters)
{
    const GArray *disks = reader->disks;
    if (position < disks->len &&
        is_same_disk(&g_array_index(disks, Disk, position).counters, counters))
        return &g_array_index(disks, Disk, position);

    ARRAY_EACH (const Disk, disk, disks)
        if (is_same_disk(&disk->counters, counters))
            return disk;
    return NULL;
}

static NodeDiskRate compute_disk_io_rates(const NodeDiskCounters *old,
                                          const NodeDiskCounters *now, double seconds)
{
    /* The kernel keeps busy as a 32-bit count of milliseconds, which wraps after 50 days. */
    double busy = net_counter_rate(old->busy, now->busy, seconds) / 10;
    return (NodeDiskRate){
        .read = net_counter_rate(old->bytes_read, now->bytes_read, seconds),
        .write = net_counter_rate(old->bytes_written, now->bytes_written, seconds),
        .operations = net_counter_rate(old->reads, now->reads, seconds) +
                      net_counter_rate(old->writes, now->writes, seconds),
        .busy = busy > 100 ? 100 : busy,
    };
}

static void sample_disks(NodeMetricsReader *reader, double seconds)
{
    const char *cursor = reader->files[DISKSTATS].text;
    g_array_set_size(reader->disks_now, 0);
    g_array_set_size(reader->rates, 0);

    while (*cursor) {
        Disk disk;
        if (!node_parse_diskstats_line(&cursor, &disk.counters))
            continue;

        const Disk *old =
            find_previous_disk_sample(reader, reader->disks_now->len, &disk.counters);
        disk.physical = old ? old->physical : disk_is_physical(reader, disk.counters.name);
        g_array_append_val(reader->disks_now, disk);

        if (!disk.physical)
            continue;
        NodeDiskRate rate = compute_disk_io_rates(old ? &old->counters : &disk.counters,
                                                  &disk.counters, old ? seconds : 0);
        g_array_append_val(reader->rates, rate);
    }

    GArray *last = reader->disks;
    reader->disks = reader->disks_now;
    reader->disks_now = last;
}

static void read_disk_rates(NodeMetricsReader *reader, double seconds, NodeMetrics *metrics)
{
    if (reader->files[DISKSTATS].descriptor < 0 ||
        !proc_file_read(&reader->files[DISKSTATS], NULL))
        return;

    sample_disks(reader, seconds);
    NodeDiskRate all = {0}, *rates = (NodeDiskRate *)(void *)reader->rates->data;
    size_t next = 0;
    /* The names point into the sample array, so set them only after its last reallocation. */
    ARRAY_EACH (const Disk, disk, reader->disks) {
        if (!disk->physical)
            continue;
        rates[next].name = disk->counters.name;
        all.read += rates[next].read;
        all.write += rates[next].write;
        next++;
    }

    metrics->disks = rates;
    metrics->disk_count = next;
    if (next) {
        metrics->disk_read = all.read;
        metrics->disk_write = all.write;
    }
}

/* Computes the boot time by the current wall clock. The value is cached, as recomputing it each
 * time would jitter by a second. */
static void read_boot_time(NodeMetricsReader *reader, NodeMetrics *metrics)
{
    struct timespec up, now;
    (void)clock_gettime(CLOCK_BOOTTIME, &up);
    (void)clock_gettime(CLOCK_REALTIME, &now);

    gint64 boot = (gint64)now.tv_sec - (gint64)up.tv_sec;
    if (llabs(boot - reader->boot) > 1)
        reader->boot = boot;

    metrics->boot = reader->boot;
    metrics->uptime = (double)up.tv_sec + (double)up.tv_nsec / 1e9;
}

gboolean node_metrics_reader_sample(NodeMetricsReader *reader, NodeMetrics *metrics,
                                    GError **error)
{
    NodeMetrics read = {
        .load = {NAN, NAN, NAN},
        .disk_read = NAN,
        .disk_write = NAN,
        .net_in = NAN,
        .net_out = NAN,
    };
    gint64 now = g_get_monotonic_time();
    double seconds = reader->time ? (double)(now - reader->time) / G_USEC_PER_SEC : 0;

    if (!read_cpu_usage(reader, &read, error))
        return FALSE;
    if (!read_memory(reader, &read, error))
        return FALSE;

    if (reader->files[LOADAVG].descriptor >= 0 && proc_file_read(&reader->files[LOADAVG], NULL))
        (void)node_parse_load(reader->files[LOADAVG].text, read.load);
    read.psi_cpu = read_pressure(&reader->files[PSI_CPU]);
    read.psi_mem = read_pressure(&reader->files[PSI_MEMORY]);
    read.psi_io = read_pressure(&reader->files[PSI_IO]);
    read_disk_rates(reader, seconds, &read);
    if (reader->links && net_rates_read(reader->links, now, FALSE, NULL))
        net_rates_total(reader->links, &read.net_in, &read.net_out);
    read_boot_time(reader, &read);

    reader->time = now;
    *metrics = read;
    return TRUE;
}

const NetRates *node_metrics_reader_get_net_rates(NodeMetricsReader *reader)
{
    if (reader->links)
        (void)net_rates_read(reader->links, g_get_monotonic_time(), TRUE, NULL);
    return reader->links;
}
