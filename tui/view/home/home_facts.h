/* home/home_facts - what the dashboard shows and the model does not know: backup jobs, whom
 * they leave out, who is told of failures, whether there is a system to install, and whether
 * each node's loss can be borne.
 *
 * The answer about jobs names every guest without one, so it is asked for seldom and only its
 * counts are kept.
 */
#pragma once

#include "tui/app/page/view.h"

enum { HOME_JOBS, HOME_RECIPIENTS, HOME_IMAGES, HOME_LOSSES, HOME_QUESTIONS };

/* All zero, but for the console: nothing is known. */
typedef struct {
    Console *console;
    Ask *asks[HOME_QUESTIONS];
    bool known[HOME_QUESTIONS];
    json_t *jobs;
    json_t *losses; /* the nodes of ha.preview; NULL: no guest is under high availability */
    guint uncovered, recipients, images;
    gint64 asked, looked; /* monotonic */
    gint64 message;       /* the console's message_until when it last asked */
} HomeFacts;

/* To be called whenever they are drawn. Asks again after a while, after another view was shown,
 * and after a message, which may tell of a change. */
void home_facts_refresh(HomeFacts *facts);
void home_facts_clear(HomeFacts *facts);

/* "14 of 14 guests have a job" with its sign, in the first row of the box. */
void home_facts_draw_coverage(const HomeFacts *facts, Screen *screen, Box box);
/* That and a row for each job. Returns how many jobs had no room. */
guint home_facts_draw_jobs(const HomeFacts *facts, Screen *screen, Box box);
/* One row that names the nodes whose loss can't be borne. */
void home_facts_draw_losses(const HomeFacts *facts, Screen *screen, Box box);
