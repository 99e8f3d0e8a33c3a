/* session/tokens - what programs log in with: USER@pam!NAME=SECRET.
 *
 *   token/USER/NAME   {"hash": SHA-256 of the secret, "role": R, "created": T, "expires": T,
 *                      "parent": PATH/HASH of the token that created it, if one did}
 *
 * in the cluster's store. A token never gives more than its user has, nor more than its role,
 * nor more or for longer than its parent;
 * the secret, 122 random bits as a UUID, is shown once and not kept. Taking a token back holds
 * at once, for sessions that are open too (session_role_now()).
 */
#pragma once

#include "backend/store/store.h"
#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <jansson.h>

#define TOKENS_NAME_MAX 64
#define TOKENS_PER_USER 100 /* unless an admin creates them */

/* The mark of the token, PATH/HASH, when it is there, the secret is right, and it has not
 * expired; with its user and role. NULL else. Caller frees both. */
char *tokens_find(const Store *store, const char *shown, char **user, WireRole *role);
/* Whether the token of that mark is still good. A new token of its name is another one. */
gboolean tokens_hold(const Store *store, const char *mark);
/* The hash in a mark; to be freed. */
char *tokens_hash_of(const char *mark);
/* The user of each token, by the token's hash: a new object. */
json_t *tokens_users(const Store *store);
