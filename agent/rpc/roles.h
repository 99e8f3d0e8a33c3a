/* rpc/roles - who has which role in the whole cluster, as its store says.
 *
 *   role/user/NAME, role/group/NAME   {"role": "operator"}
 *   role/pool/POOL/user/NAME, ...     the same on one pool: see session/pool_roles.h. Whoever
 *                                     has one is a viewer of the cluster
 *
 * They add to what gantryd.yaml of a node gives there: the highest that applies counts, and
 * root is admin everywhere. So a node's file can't take away what the cluster gives, and
 * what a file gives holds on its node also when the store can't be read. They hold at once,
 * for sessions that are open too.
 */
#pragma once

#include "agent/rpc/identity.h"
#include "backend/store/store.h"

#include <jansson.h>

#define ROLES_NAME_MAX 64 /* bytes of a user's or group's name */

/* WIRE_ROLE_NONE when the store says nothing of this user or the groups. without: a path
 * that is passed over, or NULL. */
WireRole roles_find(const Store *store, const Identity *identity, const char *without);

/* The highest role on each pool, as a WireRole by the pool's name: a new object. */
json_t *roles_on_pools(const Store *store, const Identity *identity, const char *without);

/* {who, role, revision, pool if any} each, groups as @NAME: a new array. */
json_t *roles_list(const Store *store);

/* When a role or a token was last removed: {"time": seconds since 1970}. Restoring the settings
 * of an older backup could bring it back. */
#define ROLES_REVOKED_PATH "access/revoked"
void roles_note_revocation(StoreTransaction *transaction);
/* 0: never. */
gint64 roles_last_revocation(const Store *store);

/* "anna" or "@ops" as a path of the store; NULL: WIRE_ERROR_PARAMS. pool may be NULL. */
char *roles_path(const char *who, const char *pool, GError **error);
