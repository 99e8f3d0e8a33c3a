/* home/summary - a cluster in a few lines: sums, troubles, the busiest and the
 * newest; for the dashboard on a screen and as plain text. */
#pragma once

#include "tui/app/page/view.h"

typedef struct {
    double cpus, cpu_busy; /* processors, and how many of them are at work */
    double memory, memory_used;
    double net_in, net_out, disk_read, disk_write; /* bytes a second */
} Totals;

/* Of the nodes that answer. */
void totals_of(const Model *model, Totals *out);

typedef struct {
    bool grave;
    char *text;
    Subject about; /* what to open; its id is empty when there is nothing */
} Trouble;

/* All that needs attention, wherever it is shown: lost nodes, silent drivers, alarms, errors of
 * the last minutes, gravest first; Trouble pointers, owned. */
GPtrArray *troubles_of(const Model *model);

/* libvirt, LXC and Docker make bridges for themselves; other machines do not reach them. */
bool link_is_private(const ModelLink *link);

/* At most count; returns how many. */
int busiest_guests(const Model *model, const ModelGuest **out, guint count);
/* Those that run first, then by age. */
int newest_tasks(const Model *model, const ModelTask **out, guint count);
