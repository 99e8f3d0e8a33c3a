/* guest/now - the tab Now: why a guest is slow or down, its problems, its busiest processes and
 * what happened last. now.c asks and takes keys; now_draw.c draws. Private to these two. */
#pragma once

#include "tui/app/core/core.h"

enum { NOW_PROBLEMS = 3, NOW_PROCESSES = 6, NOW_ENTRIES = 5 }; /* the most that are shown */

/* The lines that the cursor can be on, from the top. */
typedef enum {
    NOW_NOTHING = -1,
    NOW_REMEDY,
    NOW_FIRST_PROBLEM,
    NOW_ASK_GUEST = NOW_FIRST_PROBLEM + NOW_PROBLEMS, /* a VM, for its processes */
    NOW_ITEMS
} NowItem;

/* The last reply to a method. Without `result` and `trouble`, there has been none. */
typedef struct {
    Console *console;
    ClusterCall *call;
    json_t *result;
    char *trouble;   /* the error's message */
    gint64 asked;    /* monotonic; 0: it is due */
    double answered; /* seconds since 1970 */
} NowAnswer;

typedef struct {
    Console *console;
    InventoryRef subject;
    NowAnswer why, processes, history;

    /* These tell when the answers are out of date. */
    GuestState state;
    guint node;
    gint64 message; /* console->message_until */

    NowItem chosen;      /* by the user */
    int rows[NOW_ITEMS]; /* where each was drawn last; 0: it was not */
    const char *hints[3];
} GuestNow;

/* Returns the chosen item if it is on the screen, or else the first one that is. */
NowItem guest_now_get_cursor(const GuestNow *now);
/* Whether the guest runs, and the user may look inside. */
bool guest_now_shows_processes(const GuestNow *now, const ModelGuest *guest);
/* Sets now->rows. */
void guest_now_draw(GuestNow *now, const ModelGuest *guest, Box box);
