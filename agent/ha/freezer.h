/* ha/freezer - ha.freeze and ha.thaw, and the alarm that failover is suspended (freeze.h).
 *
 * ha.freeze returns once every node can keep its lease without the others; the network may then
 * be taken down. */
#pragma once

#include "agent/ha/members.h"
#include "agent/rpc/request.h"

typedef struct HaFreezer HaFreezer;
/* Whether an HA guest is assigned to the node, or migrates there. */
typedef gboolean (*HaNodeHasGuests)(gconstpointer user, const char *node);

HaFreezer *ha_freezer_new(const Agent *agent, const HaMembers *members,
                          HaNodeHasGuests has_guests, gconstpointer user);
void ha_freezer_free(HaFreezer *freezer);
/* Replies to a pending ha.freeze once all nodes have confirmed it, or it has failed. Updates
 * the alarm that HA is frozen. */
void ha_freezer_poll(HaFreezer *freezer);
/* Answer ha.freeze and ha.thaw. */
void ha_freezer_serve_freeze(HaFreezer *freezer, Request *request);
void ha_freezer_serve_thaw(Request *request);
