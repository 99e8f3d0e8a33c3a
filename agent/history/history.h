/* history/history - the agent's history of figures: kept in memory, saved to a file.
 *
 * The file (history in the state directory) is read when the agent starts and
 * written every HISTORY_SAVE_EVERY seconds and when the agent stops, both in a
 * worker: a crash costs that much of the finest series. Its size is bounded as
 * backend/node/history.h says. A damaged file is kept beside the new one as
 * history.damaged, and an event says so.
 */
#pragma once

#include "agent/agent.h"
#include "backend/guest/driver.h"
#include "backend/node/figures.h"
#include "backend/node/history.h"

#include <jansson.h>

#define HISTORY_SAVE_EVERY 300

typedef struct HistoryKeeper HistoryKeeper;

HistoryKeeper *history_keeper_new(Agent *agent);
/* Saves what there is; waits for the disk. */
void history_keeper_free(HistoryKeeper *keeper);

void history_keeper_add_node(HistoryKeeper *keeper, const NodeFigures *figures);
/* place is kept beside the guest, and zero at first. */
void history_keeper_add_guest(HistoryKeeper *keeper, const char *id, HistoryPlace *place,
                              const GuestFigures *figures);
void history_keeper_forget_guest(HistoryKeeper *keeper, const char *id);

/* {"cpu_hour","cpu_peak"}: how busy a guest, or the node when id is NULL, was in the last hour
 * on average and at the most; a peak is of a minute, so that it is no mere spike. */
#define HISTORY_HOUR_EVERY 60 /* seconds: how often it is told anew */
json_t *history_keeper_hour(HistoryKeeper *keeper, const char *id);

/* {"span","start","step","series":{name:[number or null]}} of a guest, or of the
 * node when id is NULL. span: hour, day, month; step: seconds of a point at the least. */
json_t *history_keeper_query(HistoryKeeper *keeper, const char *id, const char *span,
                             gint64 since, int step, GError **error);
