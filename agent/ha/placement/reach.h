/* placement/reach - queries the nodes for their resources, for guest placement.
 *
 * Each node reports what it lacks for a guest, by comparing the guest's definition with its
 * local state (recovery.look). A failover cannot wait for that, so the replies for HA guests
 * are cached in their documents (guest.h). They are refreshed when a guest or the cluster
 * changes, and periodically, since storages and bridges come and go. */
#pragma once

#include "agent/agent.h"
#include "agent/ha/guest.h"
#include "backend/wire/struct.h"

/* One node's reply to recovery.look for one guest. shared: disks on shared storage that its
 * replica of the guest needs but cannot access. */
#define HA_GUEST_PROBE(X)                                                                      \
    X(STRING, obstacle) X(STRING, unreached) X(STRING, shared) X(STRING, lacks)
WIRE_STRUCT(HaGuestProbe, ha_guest_probe, HA_GUEST_PROBE)

#define HA_REACH_SECONDS 60

typedef struct {
    json_t *calls;       /* method -> parameters; stolen */
    const char *except;  /* a node not to query, besides offline nodes; may be NULL */
    const char *awaited; /* guest ID: wait a while for its definition to arrive; or NULL */
    guint seconds;
    /* Called once, possibly before ha_send_query_to_all_nodes() returns. answers (borrowed)
     * maps each node to {method: result}, omitting refused calls, or to a string that says why
     * it did not respond. */
    void (*done)(const json_t *answers, gpointer user);
    GDestroyNotify drop; /* frees `user` if the agent stops before `done`; may be NULL */
    gpointer user;
} HaQuery;

typedef struct HaQueries HaQueries;

HaQueries *ha_queries_new(const Agent *agent);
/* Drops all pending queries. Call at shutdown, when no worker replies any more. */
void ha_queries_free(HaQueries *queries);
/* Queries the nodes of `members` (ha_members_get_list()) concurrently. */
void ha_send_query_to_all_nodes(HaQueries *queries, const json_t *members,
                                const HaQuery *query);
/* Builds RPCs that ask what a node lacks to run `guest` (an ID; NULL: all guests) of `node`. */
json_t *ha_build_guest_prereq_check_rpcs(const char *node, const char *guest, gboolean managed);
/* Returns the guest's HaGuestProbe in a node's reply, borrowed, or NULL. */
const json_t *ha_get_guest_prereq_check_result(const json_t *answer, const char *guest);
/* Returns a new object of the resources each node lacks for the guest: before->lacks updated
 * from the probe replies. Nodes without a reply keep their entry. NULL if none replied. */
json_t *ha_merge_unmet_guest_prereqs(const json_t *answers, const HaGuestDocument *before);
