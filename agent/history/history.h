/* history/history - the agent's metrics history, kept in memory and saved to a file.
 *
 * A worker reads the file (history in the state directory) and its journal (history.journal) at
 * startup. Every HISTORY_SAVE_EVERY seconds it appends to the journal, so a crash loses at most
 * that much. The file is written once a day, at shutdown, and when appending fails. See
 * backend/node/history.h for the size limit. A damaged file is kept as history.damaged, and an
 * event is logged. */
#pragma once

#include "agent/agent.h"
#include "backend/guest/driver.h"
#include "backend/node/history.h"
#include "backend/node/metrics.h"

#include <jansson.h>

/* With the time that a save may take, this is under ten minutes. */
#define HISTORY_SAVE_EVERY 540

typedef struct MetricsHistory MetricsHistory;

MetricsHistory *metrics_history_new(Agent *agent);
/* Starts a save out of turn, unless one is under way. */
void metrics_history_save(MetricsHistory *keeper);
/* Saves the history, waiting for the disk, and frees it. */
void metrics_history_free(MetricsHistory *keeper);

void metrics_history_add_node_sample(MetricsHistory *keeper, const NodeMetrics *metrics);
/* cursor: the guest's position in the metrics history; the caller keeps it, initially zero. */
void metrics_history_add_guest_sample(MetricsHistory *keeper, const char *id,
                                      HistoryCursor *cursor, const GuestMetrics *metrics);
/* Adds waits that are measured apart from the other metrics, at least every 10 s. */
void metrics_history_add_guest_waits(MetricsHistory *keeper, const char *id,
                                     HistoryCursor *cursor, const GuestWaits *waits);
void metrics_history_remove_guest(MetricsHistory *keeper, const char *id);

/* {"cpu_hour","cpu_peak"}: average and peak CPU load in the last hour, of a guest or, if id is
 * NULL, of the node. The peak is a one-minute average, which filters out spikes. */
#define HISTORY_HOUR_EVERY 60 /* seconds between updates */
json_t *metrics_history_get_last_hour_cpu(MetricsHistory *keeper, const char *id);

/* Gets a guest's finest samples since that time. The result is empty if there are none; clear
 * it in any case. */
HistoryResult metrics_history_get_recent(MetricsHistory *keeper, const char *id, gint64 since);

/* A guest's average metrics over some time. Those of GuestMetrics that the history does not
 * have are not set. */
typedef struct {
    int step; /* the history's resolution at that time, in seconds; 0: it has no samples */
    GuestMetrics metrics;
} GuestAverages;

/* from and to are seconds since 1970; see history_average_metrics(). */
GuestAverages metrics_history_average_guest(MetricsHistory *keeper, const char *id, gint64 from,
                                            gint64 to);
/* series: such as HISTORY_NODE_CPU. Returns NAN if there are no samples. */
double metrics_history_average_node(MetricsHistory *keeper, size_t series, gint64 from,
                                    gint64 to);
/* Returns the median of a guest's disk latency in the day before that time, or NAN. */
double metrics_history_get_usual_latency(MetricsHistory *keeper, const char *id, gint64 before);

/* Returns {"span","start","step","series":{name:[number or null]}} for a guest, or for the node
 * if id is NULL. span: hour, day or month. step: minimum seconds per point. */
json_t *metrics_history_query(MetricsHistory *keeper, const char *id, const char *span,
                              gint64 since, int step, GError **error);
