#include "agent/node/facts_collector.h"

#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/node/packages.h"
#include "backend/node/facts.h"
#include "backend/wire/message.h"
#include "config.h"

#include <string.h>

typedef struct {
    const char *key;
    guint period;   /* seconds; 0: once */
    guint deadline; /* milliseconds */
    gboolean shown; /* publish the probe's result in the inventory, not only in node.show */
    WorkerFunction run;
    gboolean costly; /* expensive: delayed until well after the agent's startup */
} Probe;

typedef struct {
    NodeFactsCollector *survey;
    const Probe *probe;
    guint timer;
    gboolean waiting;
} ProbeTimer;

typedef struct {
    NodeMount *mount;
    NodeMountUsage use;
    gboolean known;
    gboolean waiting;
} FileSystem;

enum {
    CLOCK_DEADLINE = 3000,
    MEASURE_EVERY = 10,
    MEASURE_DEADLINE = 5000,
    COSTLY_AFTER = 60,  /* costly probes wait at least this many seconds after startup */
    COSTLY_SPREAD = 240 /* max. seconds of jitter added, so that nodes do not probe at once */
};

/* ---- the queries, each run in a worker ---- */

static gpointer read_node_facts_json(gpointer data, GError **error)
{
    NodeFacts facts = {0};
    node_facts_read(&facts);
    json_t *answer = json_pack(
        "{s:o,s:o,s:o,s:o,s:o,s:s}", "kernel", wire_json_string_new(facts.kernel), "system",
        wire_json_string_new(facts.system), "cpu_model", wire_json_string_new(facts.cpu_model),
        "sockets", metric_nonzero_or_null(facts.sockets), "physical_cores",
        metric_nonzero_or_null(facts.cores), "agent", GANTRY_VERSION);
    node_facts_clear(&facts);
    return answer;
}

static gpointer probe_kvm(gpointer data, GError **error)
{
    g_autofree char *reason = NULL;
    gboolean usable = node_kvm_probe(&reason);
    return json_pack("{s:b,s:o}", "kvm", usable, "kvm_reason", wire_json_string_new(reason));
}

static gpointer probe_clock(gpointer data, GError **error)
{
    NodeClock clock;
    if (!node_clock_read(CLOCK_DEADLINE / 1000, &clock, error))
        return NULL;
    return json_pack("{s:b,s:o,s:s}", "time_synchronised", clock.synchronised, "time_offset",
                     metric_json(clock.offset, 0.000001), "time_source", clock.source);
}

static gpointer probe_updates(gpointer data, GError **error)
{
    g_autoptr(json_t) survey = node_packages_query_upgrades(TRUE, error);
    return survey ? node_packages_summary_json(survey) : NULL;
}

static gpointer probe_disks(gpointer data, GError **error)
{
    g_autoptr(GPtrArray) disks = node_disks_read(error);
    if (!disks)
        return NULL;

    json_t *list = json_array();
    PTR_EACH (const NodeDisk, disk, disks)
        json_array_append_new(list, json_pack("{s:o,s:o,s:o,s:I,s:b,s:b,s:b}", "name",
                                              wire_json_string_new(disk->name), "model",
                                              wire_json_string_new(disk->model), "serial",
                                              wire_json_string_new(disk->serial), "size",
                                              (json_int_t)disk->size, "rotational",
                                              disk->rotational, "removable", disk->removable,
                                              "read_only", disk->read_only));
    return json_pack("{s:o}", "disks", list);
}

/* Measures the root file system, whatever its type: every node table shows it, and the list of
 * file systems below omits some types. */
static gpointer probe_root_filesystem(gpointer data, GError **error)
{
    NodeMountUsage use;
    if (!node_mount_read_usage("/", &use, error))
        return NULL;
    return json_pack("{s:I,s:I}", "root_total", (json_int_t)use.total, "root_used",
                     (json_int_t)use.used);
}

static const Probe probes[] = {
    {"the root file system", MEASURE_EVERY, MEASURE_DEADLINE, TRUE, probe_root_filesystem},
    {"facts of the machine", 0, 5000, TRUE, read_node_facts_json},
    {"/dev/kvm", 300, 5000, TRUE, probe_kvm},
    {"the time service", 60, CLOCK_DEADLINE + 1000, TRUE, probe_clock},
    {"the package system", 600, NODE_PACKAGES_DEADLINE, TRUE, probe_updates, .costly = TRUE},
    {"the disks", 60, 5000, FALSE, probe_disks},
};

struct NodeFactsCollector {
    Agent *agent;
    ProbeTimer timers[G_N_ELEMENTS(probes)];
    GHashTable *filesystems; /* path -> FileSystem */
    guint filesystem_timer;
    json_t *detail;
};

static void on_node_facts_probed(gpointer result, const GError *error, gpointer user)
{
    ProbeTimer *poll = user;
    NodeFactsCollector *survey = poll->survey;
    poll->waiting = FALSE;
    if (!result)
        return;

    if (poll->probe->shown)
        inventory_update(survey->agent->inventory, OBJECT_NODE, survey->agent->node, result);
    else
        json_object_update_new(survey->detail, result);
}

static gboolean on_node_query_timer(gpointer user)
{
    ProbeTimer *poll = user;
    if (poll->waiting)
        return G_SOURCE_CONTINUE;
    poll->waiting = TRUE;
    worker_submit_json_in_out(poll->survey->agent->workers, poll->probe->key,
                              poll->probe->deadline, poll->probe->run, NULL,
                              on_node_facts_probed, poll);
    return G_SOURCE_CONTINUE;
}

/* ---- file systems ---- */

static void filesystem_info_destroy(gpointer data)
{
    FileSystem *filesystem = data;
    node_mount_free(filesystem->mount);
    g_free(filesystem);
}

typedef struct {
    NodeFactsCollector *survey;
    char *path;
} MeasureJob;

static void free_filesystem_usage_job(gpointer data)
{
    MeasureJob *measuring = data;
    g_free(measuring->path);
    g_free(measuring);
}

static gpointer measure_filesystem_usage(gpointer data, GError **error)
{
    const MeasureJob *job = data;
    g_autofree NodeMountUsage *use = g_new0(NodeMountUsage, 1);
    return node_mount_read_usage(job->path, use, error) ? g_steal_pointer(&use) : NULL;
}

static void on_filesystem_measured(gpointer result, const GError *error, gpointer user)
{
    const MeasureJob *measuring = user;
    NodeFactsCollector *survey = measuring->survey;
    g_autofree NodeMountUsage *use = result;
    FileSystem *filesystem = g_hash_table_lookup(survey->filesystems, measuring->path);
    if (!filesystem)
        return;

    filesystem->waiting = FALSE;
    if (!use)
        return;

    filesystem->use = *use;
    filesystem->known = TRUE;

    /* Blocks reserved for root count as used, as in other tools. */
    if (!filesystem->mount->read_only)
        alarms_check_space(survey->agent->alarms, filesystem->mount->path,
                           use->total - use->available, use->total);
}

static void queue_filesystem_usage_job(NodeFactsCollector *survey, FileSystem *filesystem)
{
    if (filesystem->waiting)
        return;
    filesystem->waiting = TRUE;

    g_autofree char *key = g_strdup_printf("file system %s", filesystem->mount->path);
    MeasureJob *measuring = g_new(MeasureJob, 1);
    *measuring = (MeasureJob){survey, g_strdup(filesystem->mount->path)};
    worker_submit(survey->agent->workers, &(WorkerJob){.key = key,
                                                       .deadline = MEASURE_DEADLINE,
                                                       .run = measure_filesystem_usage,
                                                       .data = measuring,
                                                       .free_data = free_filesystem_usage_job,
                                                       .free_result = g_free,
                                                       .done = on_filesystem_measured,
                                                       .user = measuring});
}

static gboolean on_mount_usage_timer(gpointer user)
{
    NodeFactsCollector *survey = user;
    g_autoptr(GPtrArray) mounts = node_mounts_read(NULL);
    if (!mounts)
        return G_SOURCE_CONTINUE;

    g_autoptr(GHashTable) before = survey->filesystems;
    survey->filesystems =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, filesystem_info_destroy);
    g_ptr_array_set_free_func(mounts, NULL);

    PTR_EACH (NodeMount, mount, mounts) {
        FileSystem *filesystem = g_hash_table_lookup(before, mount->path);
        if (g_hash_table_steal(before, mount->path))
            node_mount_free(filesystem->mount);
        else
            filesystem = g_new0(FileSystem, 1);
        filesystem->mount = mount;
        g_hash_table_replace(survey->filesystems, mount->path, filesystem);
        queue_filesystem_usage_job(survey, filesystem);
    }

    HASH_EACH (const FileSystem, unmounted, before)
        alarms_check_space(survey->agent->alarms, unmounted->mount->path, 0, 0);
    return G_SOURCE_CONTINUE;
}

static json_t *filesystems_json(const NodeFactsCollector *survey)
{
    json_t *list = json_array();
    g_autoptr(GList) paths = g_list_sort(g_hash_table_get_keys(survey->filesystems),
                                         (GCompareFunc)(void (*)(void))strcmp);

    for (GList *item = paths; item; item = item->next) {
        const FileSystem *f = g_hash_table_lookup(survey->filesystems, item->data);
        g_autofree char *key = g_strdup_printf("file system %s", f->mount->path);
        double silence = worker_overdue_seconds(survey->agent->workers, key);

        json_t *one = json_pack(
            "{s:o,s:o,s:o,s:b,s:o,s:n,s:n,s:n}", "path", wire_json_string_new(f->mount->path),
            "source", wire_json_string_new(f->mount->source), "type",
            wire_json_string_new(f->mount->type), "read_only", f->mount->read_only, "silent",
            metric_nonzero_or_null((gint64)silence), "total", "used", "available");
        if (f->known) {
            wire_set_integer(one, "total", (gint64)f->use.total);
            wire_set_integer(one, "used", (gint64)f->use.used);
            wire_set_integer(one, "available", (gint64)f->use.available);
        }
        json_array_append_new(list, one);
    }
    return list;
}

/* ---- scheduling the probes ---- */

static gboolean on_first_node_facts_probe_due(gpointer user)
{
    ProbeTimer *poll = user;
    if (poll->probe->period)
        poll->timer = g_timeout_add_seconds(poll->probe->period, on_node_query_timer, poll);
    (void)on_node_query_timer(poll);
    return G_SOURCE_REMOVE;
}

NodeFactsCollector *node_facts_collector_new(Agent *agent)
{
    NodeFactsCollector *survey = g_new0(NodeFactsCollector, 1);
    survey->agent = agent;
    survey->detail = json_object();
    survey->filesystems =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, filesystem_info_destroy);

    for (size_t i = 0; i < G_N_ELEMENTS(probes); i++) {
        ProbeTimer *poll = &survey->timers[i];
        *poll = (ProbeTimer){survey, &probes[i]};
        if (probes[i].costly) {
            guint after = COSTLY_AFTER + (guint)g_random_int_range(0, COSTLY_SPREAD);
            poll->timer = g_timeout_add_seconds(after, on_first_node_facts_probe_due, poll);
        } else {
            (void)on_first_node_facts_probe_due(poll);
        }
    }

    survey->filesystem_timer =
        g_timeout_add_seconds(MEASURE_EVERY, on_mount_usage_timer, survey);
    (void)on_mount_usage_timer(survey);
    return survey;
}

void node_facts_collector_free(NodeFactsCollector *survey)
{
    if (!survey)
        return;

    g_source_remove(survey->filesystem_timer);
    for (size_t i = 0; i < G_N_ELEMENTS(probes); i++)
        g_clear_handle_id(&survey->timers[i].timer, g_source_remove);

    g_hash_table_destroy(survey->filesystems);
    json_decref(survey->detail);
    g_free(survey);
}

json_t *node_facts_collector_to_json(const NodeFactsCollector *survey)
{
    json_t *detail = json_copy(survey->detail);
    json_object_set_new(detail, "filesystems", filesystems_json(survey));
    return detail;
}
