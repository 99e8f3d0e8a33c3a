/* ha/alone - documents that let a node renew its lease on its own, under the rules of
 * backend/ha/alone.h: the survivor of two nodes, and all nodes during a freeze.
 *
 *    ha/pair       {"version":N,"sole":NAME}: both keepers have seen that version of
 *                  corosync.conf; sole is the sole voter, or ""
 *    ha/hold/NAME  {"seconds":N,"until":SECONDS}: the node may keep its lease for that many
 *                  seconds after the write. until, the end of the freeze, is informational
 */
#pragma once

#include "agent/ha/members.h"
#include "backend/store/store.h"

typedef struct HaAlone HaAlone;

/* on_grant(user) is called when a lease grant is ready to be sent to the keeper. */
HaAlone *ha_alone_new(const Agent *agent, const HaMembers *members,
                      void (*on_grant)(gpointer user), gpointer user);
void ha_alone_free(HaAlone *alone);

/* Call after each up-to-date reply from the keeper (the HA watchdog process), with its
 * "standing". is_able: this node can run HA guests. */
void ha_update_sole_voter_and_lease(HaAlone *alone, const json_t *keeper_standing,
                                    gboolean is_able);
/* ha_add_lease_grant_to_request() adds the pending lease grant to a keeper request;
 * ha_clear_sent_lease_grant() drops it once that request was sent. */
void ha_add_lease_grant_to_request(const HaAlone *alone, json_t *question);
void ha_clear_sent_lease_grant(HaAlone *alone);

/* Returns a time at which the node certainly held no HA lease, whether granted by its peers or
 * renewed by itself, or 0 if none is known. A store write that relies on this must call
 * ha_require_lease_extension_unchanged() in the same main loop iteration. out: that member of
 * the keeper's last reply. */
gint64 ha_node_fenced_at(const HaAlone *alone, const json_t *out, const char *node);
void ha_require_lease_extension_unchanged(const Agent *agent, const char *node,
                                          StoreTransaction *transaction);
/* Returns the seconds for which the node may still run its HA guests without quorum, or 0. */
gint64 ha_node_seconds_left_without_quorum(const HaAlone *alone, const char *node);
/* Returns TRUE if the node keeps its lease until the current freeze ends. */
gboolean ha_node_has_confirmed_freeze(const Store *store, const char *node);

gboolean ha_is_two_node_with_qdevice(const Agent *agent);
/* Returns why one of the two nodes could not continue if the other failed now, or NULL. */
const char *ha_two_node_failover_obstacle(const Agent *agent, const HaMembers *members);
