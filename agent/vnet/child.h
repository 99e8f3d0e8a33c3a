/* vnet/child - the process that applies a plan (backend/vnet/apply.h), because the agent itself
 * may not change links.
 *
 * While any network exists, it saves the plan as VNET_PLAN_FILE in the state directory.
 * gantry-vnets.service applies that file at boot, before libvirt and LXC start their guests. */
#pragma once

#include <glib.h>
#include <jansson.h>

#define VNET_PLAN_FILE "vnets.json"

enum { VNET_CHILD_SECONDS = 600 };

/* Runs the child to completion and returns a new VnetOutcome. Blocks. */
json_t *vnet_child_run(const char *state, const char *plan, GError **error);

/* Runs a child that only reloads Gantry's table if it is gone. Returns a new, empty object. */
json_t *vnet_child_restore_rules(GError **error);

/* `gantryd vnets STATE`, with a plan on standard input; `gantryd vnets --rules`; and
 * `gantryd vnets` at boot. */
int vnet_child_main(int argc, char **argv);
