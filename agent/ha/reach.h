/* ha/reach - on which nodes a guest could start if its own were lost.
 *
 * Each node that is there says what it lacks, from the guest's definition and from what it sees
 * itself (recovery.look). This is asked again when a guest or the cluster changes, and from
 * time to time, as storages and bridges come and go.
 */
#pragma once

#include "agent/agent.h"
#include "agent/ha/guest.h"

#include <jansson.h>

/* lacks: guest's id -> {node: what it lacks, "": nothing}, by the nodes that answered.
 * Borrowed. */
typedef void (*HaReachDone)(const json_t *lacks, gpointer user);

/* nodes: as the keeper is told. guest: the id of one of this node's, or NULL: all of those that
 * are under high availability. done is called once, later. */
void ha_reach_ask(Agent *agent, const json_t *nodes, const char *guest, HaReachDone done,
                  gpointer user);

/* Of one guest: the next unfit and lacks of its document, as new values. Whoever did not answer
 * stays as it was. */
void ha_reach_merge(const json_t *lacks, const HaGuestDocument *before, json_t **unfit,
                    json_t **reasons);
/* For people; NULL: at least one node has answered, and all that answered could start it. */
char *ha_reach_warning(const json_t *lacks, const char *name, const char *own);
