/* manager/manager - keeps HA guests running, on this node or another.
 *
 * Connects the planner (backend/ha/plan.h) to the store, the keeper and the tasks. A few times
 * a second, and after each change, it tells the keeper which guests are here, queries the
 * lease, and executes the plan. Guests are started by the task ha.start, through the normal
 * request path. The store's leader reassigns the guests of failed nodes.
 *
 * Apart from failure counts, all its state is in the store or the keeper: a restarted agent
 * continues, and a hung agent kills no guest. */
#pragma once

#include "agent/agent.h"
#include "agent/guest/inventory/guests.h"
#include "agent/local/task_info.h"
#include "agent/rpc/request.h"
#include "backend/placement/placement.h"
#include "backend/store/store.h"

typedef struct HaManager HaManager;
typedef struct HaPlacer HaPlacer; /* placement/placer.h */

/* The store must be loaded. */
HaManager *ha_manager_new(Agent *agent);
void ha_manager_free(HaManager *manager);

/* Checks that ha.start may define the guest here without replacing another one. Fails with
 * WIRE_ERROR_STATE. */
gboolean ha_manager_check_no_name_conflict(const HaManager *manager, int number,
                                           GError **error);
/* Fails with WIRE_ERROR_STATE unless this node may leave the cluster. Accepts NULL. */
gboolean ha_manager_may_leave_cluster(const HaManager *manager, GError **error);
/* Call when an ha.start task has ended. */
void ha_on_start_ended(Agent *agent, const TaskInfo *info);
gboolean ha_manager_has_guest(const HaManager *manager, const Guest *guest);
/* Shuts down this node's running HA guests, at system shutdown. */
void ha_manager_shut_down_guests(HaManager *manager);
/* Returns a new array of all HA guests, as {id, name, node, state, reason, wanted, priority,
 * ...}. */
json_t *ha_manager_list_guests(const HaManager *manager);
/* Fails with WIRE_ERROR_STATE if the rules forbid that node for the guest. Accepts NULL. */
gboolean ha_manager_check_placement_rules(const HaManager *manager, const char *id,
                                          const char *node, PlacementGroupPolicy group_policy,
                                          GError **error);
/* Call after a task that repairs a placement rule violation (rule.mend) ends. Accepts NULL. */
void ha_manager_save_rule_repair_error(HaManager *manager, const TaskInfo *info);
/* Returns how many guests are under HA, or are being added. */
guint ha_manager_count_guests(const HaManager *manager);
/* Returns NULL for a NULL manager. */
const HaPlacer *ha_manager_get_placer(const HaManager *manager);
/* Whether the store has been up to date at some time since the agent started. */
gboolean ha_manager_was_current(const HaManager *manager);
/* Whether the keeper and the list of HA guests agree with this node's copy of the store. */
gboolean ha_is_up_to_date(const HaManager *manager);
