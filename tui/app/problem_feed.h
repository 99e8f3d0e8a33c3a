/* app/problem_feed - keeps a copy of each node's problem.list. It asks again when the watch
 * shows that the list may have changed. */
#pragma once

#include "tui/cluster/cluster.h"

typedef struct ProblemFeed ProblemFeed;

/* changed() is called after a list has changed. It may be NULL. */
ProblemFeed *problem_feed_new(Cluster *cluster, void (*changed)(gpointer user), gpointer user);
void problem_feed_free(ProblemFeed *feed);

/* Asks the nodes that are due. Call it about once a second. */
void problem_feed_poll(ProblemFeed *feed);
/* Whether a node has yet to answer. */
bool problem_feed_is_asking(const ProblemFeed *feed);
/* Returns the value for IssueContext.problems, which is valid as long as the feed. */
json_t *const *problem_feed_get_lists(const ProblemFeed *feed);
