/* settings/settings - cluster-wide settings, in the store document cluster/settings:
 * {"move_bandwidth":100,...}.
 *
 * The parameters of the method cluster.settings_set define the settings and their valid values;
 * this module has the defaults. An invalid stored value (from another version of Gantry) is
 * treated as unset, but preserved. On a standalone node the settings are local. */
#pragma once

#include "agent/agent.h"
#include "backend/store/store.h"

#include <jansson.h>

#define CLUSTER_SETTINGS_PATH "cluster/settings"

/* Returns a new object with each setting's effective value. The proxy's login is hidden. */
json_t *cluster_settings_get_all(const Store *store);
/* Returns a new array with the names of the explicitly set settings. */
json_t *cluster_settings_list_explicit(const Store *store);
/* Returns a numeric setting, or its default while the store is not loaded. */
gint64 cluster_settings_get_integer(const Store *store, const char *name);
/* Until the store is closed, passes the settings on to new tasks, and the proxy to the node's
 * requests. The store must be loaded. */
void cluster_settings_watch(Agent *agent);
/* The DocumentBuild of cluster.settings_set; user is the Request. Fails with WIRE_ERROR_PARAMS
 * or WIRE_ERROR_CONFLICT. */
StoreTransaction *cluster_settings_build_change(const Store *store, gpointer user,
                                                GError **error);
