/* home/home_layout - how the dashboard's panels share the screen. Pure.
 *
 * The panels cover the whole box and never overlap. Where rows are scarce they go, in this
 * order, to what is wrong, the nodes, storage and tasks, the charts, and the guests.
 */
#pragma once

#include "tui/screen/draw.h"

/* Those with a cursor come first, in the order of Tab. */
typedef enum {
    HOME_STARTED,
    HOME_NODES,
    HOME_GUESTS,
    HOME_STORAGE,
    HOME_TASKS,
    HOME_CURSORS,
    HOME_TROUBLES = HOME_CURSORS,
    HOME_CHARTS,
    HOME_BACKUPS, /* without it, the storage panel has a line on backups */
    HOME_PANELS
} HomePanel;

typedef struct {
    int trouble_lines, nodes, guests, storages, jobs;
    int started_rows;   /* of its whole panel; 0: it is not wanted */
    bool started_first; /* it has the cursor; else it gets one line, if that is left */
} HomeNeeds;

/* A panel that has no room gets a box without rows. */
void home_lay_out(Box box, const HomeNeeds *needs, Box out[HOME_PANELS]);
