/* manager/manager - keeps the guests under high availability running, on this node or on
 * others.
 *
 * Joins what decides (backend/ha/plan.h) to the store, the keeper and the tasks: a few times a
 * second, and when something changed, it tells the keeper which guests are here and asks it for
 * the lease; then it does what the plan says. Guests are started by the task ha.start, through
 * the same door as everybody's. The agent that leads the store gives the guests of lost nodes
 * to others.
 *
 * It keeps nothing but counts of failures that the store or the keeper do not have: an agent
 * that is started anew goes on, and one that hangs ends no guest.
 */
#pragma once

#include "agent/agent.h"
#include "agent/guest/inventory/guests.h"
#include "agent/local/task_info.h"
#include "agent/rpc/request.h"
#include "backend/placement/placement.h"
#include "backend/store/store.h"

/* What the tasks hold that run a plan of cluster.moves. */
#define HA_PLAN_OBJECT "cluster"

typedef struct HaManager HaManager;

/* The store must be loaded. */
HaManager *ha_manager_new(Agent *agent);
void ha_manager_free(HaManager *manager);

/* Puts a guest of this node under high availability, once this node holds a lease; answers the
 * request. */
void ha_manager_add(HaManager *manager, Request *request, const Guest *guest);
/* Answer ha.set and ha.remove, for a guest of any node. */
void ha_manager_set(HaManager *manager, Request *request);
void ha_manager_remove(HaManager *manager, Request *request);
/* Whether ha.start may define it here: no other guest has its place. WIRE_ERROR_STATE. */
gboolean ha_manager_lets_define(const HaManager *manager, int number, GError **error);
/* Whether this node may leave the cluster; WIRE_ERROR_STATE. Accepts NULL. */
gboolean ha_manager_lets_leave(const HaManager *manager, GError **error);
/* protected, unprotected, recovering, failed or unknown; NULL: it is not under high
 * availability. Accepts NULL. */
const char *ha_manager_state(const HaManager *manager, const Guest *guest);
/* It is under high availability and is to run. Accepts NULL. */
gboolean ha_manager_wants(const HaManager *manager, const Guest *guest);
/* A start by ha.start has ended. */
void ha_manager_note_start(HaManager *manager, const TaskInfo *info);
/* Somebody's task is to start (run) or to stop a guest, or has ended: what they want holds from
 * now on. Accepts NULL. */
void ha_manager_note_wish(HaManager *manager, const TaskInfo *info, gboolean run);
/* A guest that is here, and does not run, is another node's by now: this node was lost, and
 * what it has is what was left behind. Accepts NULL. */
gboolean ha_manager_hides(const HaManager *manager, const Guest *guest);
/* The same of a guest that has just been seen and has no number yet: it is removed. One
 * that is this node's now gets the number that it has in the cluster. */
gboolean ha_manager_takes_leftover(HaManager *manager, const GuestSummary *summary);
gboolean ha_manager_has(const HaManager *manager, const Guest *guest);
/* A task of this node is about to move the guest to the node that the request names: answers it
 * when the guest may run there, too. */
void ha_manager_let_move(HaManager *manager, Request *request, const Guest *guest);
/* Those of this node that run, as its machine goes down. */
void ha_manager_shut_down(HaManager *manager);
/* Whether it may be deleted or renamed by hand; WIRE_ERROR_STATE. Accepts NULL. */
gboolean ha_manager_lets_go(const HaManager *manager, const Guest *guest, GError **error);
/* All, as {id, name, node, state, reason, wanted, priority, ...}: a new array. */
json_t *ha_manager_list(const HaManager *manager);
/* Whether the rules let the guest with that id go to the node; WIRE_ERROR_STATE. Accepts NULL.
 */
gboolean ha_manager_lets_place(const HaManager *manager, const char *id, const char *node,
                               PlacementCompany company, GError **error);
/* A task rule.mend has ended. Accepts NULL. */
void ha_manager_note_mending(HaManager *manager, const TaskInfo *info);
/* The freeze's document, with a "text" for people: a new object; NULL: there is none. */
json_t *ha_freeze_describe(const Store *store);
/* Answer ha.freeze, ha.thaw, ha.preview and cluster.moves. */
void ha_freeze_serve(Request *request);
void ha_thaw_serve(Request *request);
void ha_preview_serve(Request *request);
void ha_placement_serve_moves(Request *request);
/* Answer guest.place and guest.place_new. */
void ha_placement_serve(Request *request);
void ha_placement_serve_new(Request *request);
