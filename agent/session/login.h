/* session/login - who somebody is by a password, a ticket or a token, instead of by the socket.
 *
 * Proxmox's API over HTTPS is served by a process without rights
 * (agent/proxmox/https/server.h). It hands on what a client has shown, in hello, and the
 * session is that person's, with the person's rights:
 *
 *   person, password   checked by PAM, service "gantry", in a child of its own
 *   ticket             PVE:USER@pam:TIME::SIGNATURE, good for LOGIN_TICKET_SECONDS on every
 *                      node of the cluster: it is signed under a key derived from
 *                      corosync's, or under one of this node while it is alone
 *   token              USER@pam!NAME=SECRET; the store has its hash (tokens.h)
 *
 * The answer to hello has a new ticket for the first two.
 */
#pragma once

#include "agent/rpc/identity.h"
#include "backend/store/store.h"
#include "backend/wire/params/hello.h"

#define LOGIN_TICKET_SECONDS 7200

typedef struct Login Login;

/* Whether hello's params have one. */
gboolean login_is_wanted(const HelloParams *params);
/* state: the agent's directory. In the main loop. NULL: WIRE_ERROR_AUTH. */
Login *login_new(const HelloParams *params, const Store *store, const char *state,
                 GError **error);
void login_free(Login *login);

/* Blocks: for a worker. NULL: WIRE_ERROR_AUTH. */
Identity *login_resolve(const Login *login, GError **error);

/* A token may belong to a name without an account, but must not outlive an account that it had.
 * So each node keeps an empty file state/token-accounts/HASH for each token whose user has had
 * an account there. This brings the files up to date with tokens_users(). Blocks. */
void login_track_accounts(const char *state, json_t *users);

/* `gantryd password`: the child. Reads user and password, each ended by a newline. */
int login_password_main(int argc, char **argv);
