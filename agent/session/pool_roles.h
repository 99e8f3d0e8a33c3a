/* session/pool_roles - what a role on a pool (rpc/roles.h) lets somebody do.
 *
 * It holds for a few methods, and only for the pool's own guests. Those may be plugged into the
 * pool's virtual networks alone, and get nothing of the node: no device, path or privilege.
 */
#pragma once

#include "agent/rpc/request.h"

/* The pool through which the caller may make the request, whose parameters are not checked yet;
 * NULL if there is none. To be freed. */
char *pool_roles_find(const Request *request);
/* Whether one of these roles on pools (as in Caller) gives the needed role on that guest. */
gboolean pool_roles_permit(const Agent *agent, const json_t *pools, const char *guest,
                           WireRole needed);
/* Why the caller's roles on pools do not suffice for the request, to follow "... needs the role
 * R"; NULL if it has none. To be freed. */
char *pool_roles_explain(const Request *request);
/* For such a call, once its parameters are checked: WIRE_ERROR_NOT_ALLOWED if they reach beyond
 * the pool. Else the request gets the method's role; and a new guest the pool, with its first
 * network if it names none. What only its task can judge is left to that
 * (guest/change/tenant.h). */
gboolean pool_roles_confine(Request *request, const char *pool, GError **error);
