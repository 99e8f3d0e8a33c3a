/* node/identity - who this machine is, whatever it is called.
 *
 * An identity is made once, when the agent first starts, and kept in the agent's state
 * (identity.json: {"id":UUID,"name":NAME}). The node's name, number and addresses are
 * properties of it and may change.
 *
 * In a cluster a node goes by its name in corosync.conf: the other nodes, the store's documents
 * and certificates call it so. A machine that gets another host name while it is a member goes
 * on under that name, found by the identity, or where there is none yet (the state is of an
 * earlier version, or was lost) by the machine's addresses. Alone, it takes its new name at the
 * next start, and all that the store has of its guests stays theirs
 * (guest/inventory/documents.h).
 *
 * Reads and writes small files on the machine's own disk, before the main loop runs.
 */
#pragma once

#include "backend/corosync/conf.h"

typedef struct {
    char *id;
    char *name; /* in force */
} NodeIdentity;

/* wanted: the name that the configuration or the host gives. Without a state that can be
 * written there is an identity all the same, for this run. */
NodeIdentity *node_identity_open(const char *state, const char *wanted);
void node_identity_free(NodeIdentity *identity);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NodeIdentity, node_identity_free)

/* The name under which a machine is in the cluster of conf (NULL: in none). known: its last
 * name, or NULL; addresses: of GStrv, those that it has. Pure. */
char *node_identity_name(const CorosyncText *conf, const char *wanted, const char *known,
                         const char *const *addresses);
