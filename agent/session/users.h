/* session/users - the users who get a Unix account on every node.
 *
 *    user/NAME   {"sshkeys": [...], "shell": B, "comment": S, "created": N}
 *
 * Each node makes its accounts (accounts.h) match these documents: when they change, when it
 * starts or joins, and periodically. A failure raises an alarm. If a node has a foreign account
 * of that name, nobody can use the name there. */
#pragma once

#include "agent/agent.h"
#include "agent/rpc/request.h"
#include "backend/store/store.h"

struct Users;

/* Call after the store is loaded. The session table owns the Users that this creates. */
void users_watch(Agent *agent);
void users_free(struct Users *users);

gboolean users_has_name(const Store *store, const char *name);

/* Answers with an empty object once that user's account here is as stored, or with the reason
 * why it is not. */
void users_answer_when_applied(Request *request, const char *name);

/* The DocumentBuild of role.set, for a Request whose object is the user or group. */
StoreTransaction *role_build_set_transaction(const Store *store, gpointer user, GError **error);
