/* store/schedule_guests - the guests that schedules and jobs name.
 *
 * A schedule has `words` for them, as its user typed them: a name, 100 or vm/100. Every release
 * reads that, and it lets the schedule apply to a guest that a script deletes and creates
 * again. While a guest exists its words stay with it, because a rename rewrites them in the
 * transaction that records the new name. */
#pragma once

#include "backend/store/store.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/jobs.h"

/* Returns what users call a schedule of this method, which may be NULL: "backup job". */
const char *schedule_noun_for_method(const char *method);
/* Whether it makes a backup, copy, snapshot or verify job. A site's jobs are among those. */
gboolean schedule_method_is_job(const char *method);

/* Returns a new array with the words of all schedules. */
json_t *schedule_guests_list_words(const Store *store);
/* Returns a new array with a GuestReferenceItem for each use of one of the words. */
json_t *schedule_guests_find(const Store *store, WireStrings words);

typedef struct {
    const char *from, *to;
    const char *node;           /* the guest's */
    gboolean is_shared;         /* another guest keeps the name `from` */
    gboolean is_shared_on_node; /* and it is on the same node */
} ScheduleRename;

/* These two add their changes to the transaction. */

/* If the name is shared, a list gets both words. A parameter for one guest then follows only if
 * its schedule is tied to that guest's node. */
void schedule_guests_rename(const Store *store, const ScheduleRename *rename,
                            StoreTransaction *transaction);
/* Removes the words from the schedules of a method (NULL: any). A schedule that loses its last
 * guest is deleted, since it would otherwise apply to all. */
void schedule_guests_remove(const Store *store, WireStrings words, const char *method,
                            StoreTransaction *transaction);
