/* net/paths - decides from rounds of probes which paths to other nodes have failed, and keeps
 * their alarms.
 *
 * A lost probe counts only if the other node's agent has answered through corosync meanwhile,
 * since a dead node or agent is a problem of its own. A path fails after a few such rounds in a
 * row, and recovers after two good ones. */
#pragma once

#include "agent/agent.h"
#include "backend/doctor/kinds.h"
#include "backend/wire/values/path_state.h"

#define PATH_ROUND_SECONDS 10

typedef struct PathTally PathTally;

/* All members are borrowed. */
typedef struct {
    const char *name, *node; /* together they identify the path: a network, and its other end */
    ProblemType type;
    const char *wire; /* the subject of the alarm that the paths over one wire share */
    PathState state;
    const char *fault, *advice; /* for the alarm's text; unused if the path is whole */
} PathResult;

PathTally *path_tally_new(Agent *agent);
void path_tally_free(PathTally *tally); /* leaves the alarms as they are */

void path_tally_add(PathTally *tally, const PathResult *result);
/* Forgets the paths that had no result in this round, and raises and clears the alarms. */
void path_tally_end_round(PathTally *tally);

/* Returns a new object that maps the name of each failed path to its fault. */
json_t *path_tally_list_faults(const PathTally *tally);
