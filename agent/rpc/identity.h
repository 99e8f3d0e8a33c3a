/* rpc/identity - who is at the other end of a socket, and what role they have.
 *
 * The kernel says which user connected (SO_PEERCRED); the user database says
 * which groups that user is in; the configuration says which role users and
 * groups have. root is always admin. The highest role that applies counts.
 *
 * The user database may hang (LDAP, sssd), so it is asked in a worker thread:
 * identity_resolve() blocks.
 */
#pragma once

#include "agent/local/caller.h"
#include "backend/wire/vocabulary.h"
#include "conf/agent.h"

#include <glib.h>
#include <sys/types.h>

enum { UID_UNKNOWN = CALLER_NO_UID };

typedef struct {
    uid_t uid;
    pid_t pid;
    char *user;
    char *peer; /* the node whose agent this is; NULL: a person */
    GStrv groups;
    bool disabled;   /* the account has expired, or was deleted after the session began */
    bool unanswered; /* the user database failed, so a missing account may yet exist */
    WireRole role;
    WireRole most; /* whatever the role, no more than this */
    char *token;   /* the token that was shown, as tokens_find() marks it; NULL: none */
    char *ticket;  /* a new one, when a password or ticket was shown; NULL */
} Identity;

/* The peer of a connected Unix socket; -1 and errno on failure. */
int identity_peer(int descriptor, uid_t *uid, pid_t *pid);

/* Name and groups of a user. A user without a name is "uid 1234". Never NULL. */
Identity *identity_resolve(uid_t uid, pid_t pid);
/* The same by name. A user that this node does not know has no groups. */
Identity *identity_resolve_name(const char *user, WireRole most);
/* A copy of what the user database has said. */
Identity *identity_copy_account(const Identity *identity);
WireRole identity_role(const Identity *identity, const AgentConfig *config);
void identity_free(Identity *identity);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Identity, identity_free)
