/* placement/placer - gathers the inputs for every placement (backend/placement/placement.h).
 *
 * They come from the store and the membership, so that all nodes get the same, and are valid
 * until the main context runs again. */
#pragma once

#include "agent/ha/placement/reach.h"
#include "agent/ha/placement/status.h"
#include "agent/rpc/request.h"
#include "backend/placement/placement.h"

/* All that placement may read. The manager owns the parts. */
typedef struct HaPlacer {
    Agent *agent;
    const HaMembers *members;
    const HaOwners *owners;
    HaStatuses *statuses;
    struct HaRules *rules;
    HaQueries *queries;
} HaPlacer;

void ha_placement_build_cluster_input(const HaPlacer *placer, PlacementCluster *cluster);
/* The returned placement input lists the resources that each node lacks (gaps) only for an HA
 * guest; for other guests, see placement/reach.h. */
PlacementGuest ha_placement_build_guest_input(const HaPlacer *placer, int number,
                                              PlacementPurpose purpose);
/* Queries all members concurrently. */
void ha_placement_query_nodes(const HaPlacer *placer, const HaQuery *query);
/* Both functions apply the replies to such a query. The first marks the nodes
 * that did not respond; the second sets what each node lacks to run a non-HA guest. */
void ha_placement_input_from_replies(const HaPlacer *placer, const json_t *answers,
                                     PlacementCluster *cluster);
void ha_placement_set_unmet_guest_needs(const HaPlacer *placer, const json_t *answers,
                                        const char *id, PlacementGuest *guest);
/* Fails with WIRE_ERROR_STATE if the rules forbid that node for the guest. */
gboolean ha_placement_check_rules(const HaPlacer *placer, const char *id, const char *node,
                                  PlacementGroupPolicy group_policy, GError **error);

/* ---- requests ---- */

/* Whether the agent knows its cluster's members, which every placement needs. */
gboolean ha_placement_is_ready(const Agent *agent, GError **error);
/* Answer ha.preview and cluster.moves. */
void ha_serve_failover_preview(Request *request);
void ha_placement_serve_migrations_plan(Request *request);
/* Answer guest.place and guest.place_new. */
void ha_placement_serve_place_guests(Request *request);
void ha_placement_serve_place_new_guest(Request *request);
