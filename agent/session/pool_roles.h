/* session/pool_roles - what a role on a pool (rpc/roles.h) permits.
 *
 * A pool role covers a few methods, and only the pool's guests. These may connect only to the
 * pool's virtual networks, and get no host devices, paths or privileges. */
#pragma once

#include "agent/rpc/request.h"

/* Returns the pool whose role allows the caller this request, or NULL. The parameters are not
 * validated yet. The caller frees the result. */
char *pool_roles_find(const Request *request);
/* Returns TRUE if one of the pool roles (as in Caller) grants the needed role on the guest. */
gboolean pool_roles_permit(const Agent *agent, const json_t *pools, const char *guest,
                           WireRole needed);
/* Explains why the caller's pool roles do not suffice, as text to follow "... needs the role
 * R". Returns NULL if the caller has no pool roles. The caller frees the result. */
char *pool_roles_explain(const Request *request);
/* Confines a validated request to the pool. Fails with WIRE_ERROR_NOT_ALLOWED if the parameters
 * refer to anything outside it. Otherwise gives the request the method's role, and assigns a
 * new guest to the pool and, if it names no network, to the pool's first one. Checks that only
 * the task can make are in guest/change/tenant.h. */
gboolean pool_roles_confine(Request *request, const char *pool, GError **error);
