/* work/send - sends an action for its targets, and reports the result (action/results.h).
 *
 * One call for one guest goes to its node directly. Anything more is one action.run, which
 * ends without the console. If targets meet an obstacle that can be accepted, a box offers to
 * send the action again for those. */
#pragma once

#include "backend/base/danger/consent.h"
#include "tui/app/core/core.h"
#include "tui/app/work/targets.h"

typedef struct {
    /* Gets the InventoryRefs of the targets that were refused for another reason, and the
     * first error. Called at the end, and only if the user has done nothing since. */
    void (*refused)(const GArray *subjects, const char *problem, gpointer user);
    gpointer user;
    GDestroyNotify free_user;
} WorkRetry;

/* Steals work, which must not be empty. retry may be NULL. */
void work_send(Console *console, const Action *action, GArray *work, Consent consent,
               const WorkRetry *retry);
/* The same for the marked rows of a list. The agent takes them one at a time, since rows often
 * share a guest or a storage. */
void work_send_rows(Console *console, const Action *action, GArray *work, Consent consent);
