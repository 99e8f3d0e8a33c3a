#include "agent/node/monitor.h"

#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/history/history.h"
#include "agent/net/links.h"
#include "backend/node/metrics.h"
#include "backend/wire/message.h"

/* Network links are polled at this interval even while no client watches them, so that a
 * requested rate is never averaged over a longer time. */
enum { LINKS_EVERY = 10 };

struct NodeMonitor {
    Agent *agent;
    NodeMetricsReader *reader;
    NodeMetrics metrics;
    gboolean known;
    guint timer;
    guint ticks;
};

static json_t *metrics_json(const NodeMetrics *metrics)
{
    json_t *load = json_array();
    for (int i = 0; i < 3; i++)
        json_array_append_new(load, metric_json(metrics->load[i], 0.01));
    return json_pack(
        "{s:I,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "boot",
        (json_int_t)metrics->boot, "cpus", metric_nonzero_or_null((long long)metrics->cpus),
        "cpu", metric_json(metrics->cpu, 0.1), "load", load, "mem_total",
        metric_nonzero_or_null((long long)metrics->mem_total), "mem_used",
        metric_json((double)metrics->mem_used, 1 << 20), "swap_total",
        json_integer((json_int_t)metrics->swap_total), "swap_used",
        json_integer((json_int_t)metrics->swap_used), "psi_cpu",
        metric_json(metrics->psi_cpu, 0.1), "psi_mem", metric_json(metrics->psi_mem, 0.1),
        "psi_io", metric_json(metrics->psi_io, 0.1), "net_in", metric_json(metrics->net_in, 1),
        "net_out", metric_json(metrics->net_out, 1), "disk_read",
        metric_json(metrics->disk_read, 1), "disk_write", metric_json(metrics->disk_write, 1));
}

const NodeMetrics *node_monitor_get_metrics(const NodeMonitor *monitor)
{
    return monitor->known ? &monitor->metrics : NULL;
}

void node_monitor_publish_metrics(NodeMonitor *monitor)
{
    if (monitor->known)
        inventory_update(monitor->agent->inventory, OBJECT_NODE, monitor->agent->node,
                         metrics_json(&monitor->metrics));
}

/* Alarm thresholds in percent: raised at *_RAISE or above, cleared below *_CLEAR. */
enum { MEMORY_RAISE = 95, MEMORY_CLEAR = 90, PRESSURE_RAISE = 60, PRESSURE_CLEAR = 30 };

static void update_memory_alarms(const Agent *agent, const NodeMetrics *metrics)
{
    AlarmTable *alarms = agent->alarms;
    double memory =
        metrics->mem_total ? 100.0 * (double)metrics->mem_used / (double)metrics->mem_total : 0;
    if (memory >= MEMORY_RAISE)
        alarms_raise(alarms, EVENT_WARNING, PROBLEM_MEMORY, NULL, agent->node,
                     "memory of %s is nearly full: stop or move a guest", agent->node);
    else if (memory < MEMORY_CLEAR)
        alarms_clear(alarms, PROBLEM_MEMORY, NULL);

    if (metrics->psi_mem >= PRESSURE_RAISE)
        alarms_raise(alarms, EVENT_WARNING, PROBLEM_MEMORY_PRESSURE, NULL, agent->node,
                     "%s is under heavy memory pressure: stop or move a guest", agent->node);
    else if (!(metrics->psi_mem >= PRESSURE_CLEAR))
        alarms_clear(alarms, PROBLEM_MEMORY_PRESSURE, NULL);
}

static gboolean on_tick(gpointer user)
{
    NodeMonitor *monitor = user;
    monitor->known = node_metrics_reader_sample(monitor->reader, &monitor->metrics, NULL);
    if (!monitor->known)
        return G_SOURCE_CONTINUE;

    metrics_history_add_node_sample(monitor->agent->history, &monitor->metrics);
    if (monitor->ticks++ % HISTORY_HOUR_EVERY == 0)
        inventory_update(monitor->agent->inventory, OBJECT_NODE, monitor->agent->node,
                         metrics_history_get_last_hour_cpu(monitor->agent->history, NULL));
    update_memory_alarms(monitor->agent, &monitor->metrics);

    if (inventory_is_watched(monitor->agent->inventory, OBJECT_NODE))
        node_monitor_publish_metrics(monitor);
    if (inventory_is_watched(monitor->agent->inventory, OBJECT_LINK))
        net_link_table_publish_rates(monitor->agent->links, node_monitor_link_rates(monitor));
    else if (monitor->ticks % LINKS_EVERY == 0)
        (void)node_monitor_link_rates(monitor);
    return G_SOURCE_CONTINUE;
}

NodeMonitor *node_monitor_new(Agent *agent)
{
    g_autoptr(GError) error = NULL;
    NodeMonitor *monitor = g_new0(NodeMonitor, 1);
    monitor->agent = agent;
    monitor->reader = node_metrics_reader_new(&error);
    inventory_update(agent->inventory, OBJECT_NODE, agent->node, json_object());
    if (!monitor->reader) {
        g_warning("cannot read this node's metrics: %s", error->message);
        return monitor;
    }

    (void)on_tick(monitor);
    monitor->timer = g_timeout_add_seconds(1, on_tick, monitor);
    return monitor;
}

void node_monitor_free(NodeMonitor *monitor)
{
    if (!monitor)
        return;
    g_clear_handle_id(&monitor->timer, g_source_remove);
    node_metrics_reader_free(monitor->reader);
    g_free(monitor);
}

const NetRates *node_monitor_link_rates(NodeMonitor *monitor)
{
    return monitor->reader ? node_metrics_reader_get_net_rates(monitor->reader) : NULL;
}

json_t *node_monitor_get_cpu_and_disk_stats(const NodeMonitor *monitor)
{
    json_t *cores = json_array(), *disks = json_array();
    const NodeMetrics *metrics = &monitor->metrics;

    for (size_t i = 0; monitor->known && i < metrics->core_count; i++)
        json_array_append_new(cores, metric_json(metrics->core[i], 0.1));
    for (size_t i = 0; monitor->known && i < metrics->disk_count; i++)
        json_array_append_new(disks,
                              json_pack("{s:o,s:o,s:o,s:o,s:o}", "name",
                                        wire_json_string_new(metrics->disks[i].name), "read",
                                        metric_json(metrics->disks[i].read, 1), "write",
                                        metric_json(metrics->disks[i].write, 1), "ops",
                                        metric_json(metrics->disks[i].operations, 0.1), "busy",
                                        metric_json(metrics->disks[i].busy, 0.1)));

    return json_pack("{s:o,s:o,s:o}", "cores", cores, "iowait",
                     metric_json(metrics->iowait, 0.1), "disk_rates", disks);
}
