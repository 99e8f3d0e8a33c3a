/* work/plan_query - asks the agents for the plan of an action: the dry run of action.run. A
 * node that cannot tell in time stops nothing: the call itself says why it fails.
 *
 * Keys are held meanwhile, and then reach the console as if it had not waited. If the plan is
 * notable or the method loses data, the keys are dropped instead, so that none answers an
 * unseen question. */
#pragma once

#include "tui/app/core/core.h"
#include "tui/app/work/targets.h"

typedef struct {
    GArray *work;
    json_t *outcomes; /* an ActionOutcome for each target; null for one without an answer */
    bool has_dropped_keys;
} WorkPlan;

/* The plan is borrowed. Is also called when the console is shutting down. */
typedef void (*PlanKnown)(const WorkPlan *plan, gpointer user);

/* Whether the action is a single call whose effects an agent can tell. */
bool action_has_effects(const Action *action);

/* Steals work, which must not be empty. Calls `known` once, after it has returned. */
void plan_query_start(Console *console, Cluster *cluster, GArray *work, PlanKnown known,
                      gpointer user);

/* Returns the plan that a method has made itself, by its parameter `plan` or `preview`. Each
 * obstacle, which must have a name, is a target after the first. */
WorkPlan work_plan_from_own(const Action *action, const json_t *params, const json_t *own);
void work_plan_clear(WorkPlan *plan);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(WorkPlan, work_plan_clear)

/* Returns a target's own plan, borrowed; or NULL. */
const json_t *work_plan_get_result(const WorkPlan *plan, guint target);
/* Returns what is in a target's way. Its `json` is NULL if nothing is. */
PlanObstacle work_plan_get_obstacle(const WorkPlan *plan, guint target);
/* Returns why the target cannot take the action, borrowed; or NULL. An obstacle does not count
 * if the user can accept it, or if it ends with another task. */
const char *work_plan_find_refusal(const WorkPlan *plan, guint target);
/* Whether the user must see the plan: it has a harmful effect, a downtime, or a refusal for
 * one of several targets. */
bool work_plan_is_notable(const WorkPlan *plan);
