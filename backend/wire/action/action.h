/* action/action - what action.run is given, and what it returns. Pure.
 *
 * An action makes calls for several targets, on any nodes, as one task of the agent. Its dry
 * run (origin.h) is its plan. */
#pragma once

#include "backend/wire/action/plan.h"

#define ACTION_RUN "action.run"

enum { ACTION_TARGETS_MAX = 1000 };

/* One call. The target's guest is added to params, if the method has that parameter and they
 * lack it. depends: it can be checked only after the calls before it, so no plan covers it. */
#define ACTION_STEP(X) X(TEXT, method) X(JSON, params) X(BOOLEAN, depends)
WIRE_STRUCT(ActionStep, action_step, ACTION_STEP)

/* All members are optional. guest: an ID. name: what messages call the target. node: where its
 * calls are made; by default the guest's node, or else the action's. calls: those of the work,
 * unless it has its own. */
#define ACTION_TARGET(X) X(STRING, guest) X(STRING, name) X(STRING, node) X(JSON, calls)
WIRE_STRUCT(ActionTarget, action_target, ACTION_TARGET)

/* The parameter `work`. The guests of the parameter `guests` are further targets. noun: what
 * the targets are, in the plural, unless they are guests. */
#define ACTION_WORK(X) X(JSON, calls) X(JSON, targets) X(STRING, noun)
WIRE_STRUCT(ActionWork, action_work, ACTION_WORK)

/* An item of the result's `targets`, in the order of the targets. error: a PlanObstacle, unless
 * all went well. result: that of its calls, merged; in a plan, its own plan. task: the last one
 * that it has started, without params and result. is_task_error: the error is that task's, with
 * nothing added. */
/* clang-format off */
#define ACTION_OUTCOME(X)                                                                      \
    X(STRING, guest) X(TEXT, name) X(STRING, node) X(JSON, error) X(JSON, result) X(JSON, task) \
    X(BOOLEAN, is_task_error)
/* clang-format on */
WIRE_STRUCT(ActionOutcome, action_outcome, ACTION_OUTCOME)

/* Returns new parameters for an action that makes one call on the node that it is sent to.
 * name, which may be NULL, is what messages call its target. */
json_t *action_params_for_call(const char *method, const json_t *params, const char *name);

/* With one target, the result also has the members of that target's. A plan is also a Plan, of
 * all targets. */
#define ACTION_RESULT(X) X(JSON, targets) X(STRING, summary)
WIRE_STRUCT(ActionResult, action_result, ACTION_RESULT)
