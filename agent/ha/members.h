/* ha/members - the cluster's voters, as the keeper is told of them (backend/ha/keeper.h).
 *
 * A worker builds the list from corosync.conf and its key, since the disk and the resolver may
 * hang. The last list stays in use until a newer one is built. */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

typedef struct HaMembers HaMembers;

/* on_list(user) is called after each new list. */
HaMembers *ha_members_new(const Agent *agent, void (*on_list)(gpointer user), gpointer user);
void ha_members_free(HaMembers *members);
/* Builds the list anew if corosync.conf has changed, or a retry is due. Call five times a
 * second. */
void ha_members_poll(HaMembers *members);

/* Returns the list, a KeeperMembers, borrowed; NULL until one is built. */
json_t *ha_members_get_list(const HaMembers *members);
/* Returns the version of corosync.conf whose list is built or being built; 0 if none is. */
guint64 ha_members_get_version(const HaMembers *members);
/* Fails with WIRE_ERROR_BUSY until a list is built. members may be NULL. */
gboolean ha_members_check_known(const Agent *agent, const HaMembers *members, GError **error);
/* Returns the node's index, or LEASE_NODES_MAX if it is not a voter. */
guint ha_members_index(const HaMembers *members, const char *name);
/* Returns the name of the node at an index, or "" past the last one. */
const char *ha_members_name_at(const HaMembers *members, guint index);
