/* ha/lease_time - how long leases are, as the keeper is told.
 *
 * The cluster's setting ha_lease says so, or else ha.lease of gantryd.yaml. The keepers get
 * there by themselves while guests run (backend/ha/lease.h). They need one thing that outlives
 * a loss of power: the longest lease that this node may have renewed. HA_LEASE_FILE holds it in
 * seconds, and the keeper is allowed a longer one only once that is on the disk.
 */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

#define HA_LEASE_FILE "/var/lib/gantry/ha-lease"

typedef struct HaLeaseTime HaLeaseTime;

HaLeaseTime *ha_lease_time_new(Agent *agent);
void ha_lease_time_free(HaLeaseTime *time);
/* The key "lease" of a question to the keeper: a new object. */
json_t *ha_lease_time_json(const HaLeaseTime *time);
/* With each answer of the keeper, or NULL: keeps the file right, and raises an alarm while this
 * node's lease is not as long as is wanted. */
void ha_lease_time_review(HaLeaseTime *time, const json_t *answer, gboolean has_guests);
