/* firewall/documents - where the store has rules, each as the text of a .fw file
 * (backend/firewall/file.h).
 *
 *   firewall/cluster, firewall/node/NAME   {"text": S}
 *   guest/NUMBER/gantry                    its member "firewall", so that the rules go wherever
 *                                          the guest's tags and notes go, and end with them
 *   firewall/trial                         a FirewallTrial: texts of the first kind that hold
 * in place of the stored ones, until they are confirmed
 *
 * What was not confirmed is never in the first kind of document, so undoing it needs no quorum.
 */
#pragma once

#include "agent/agent.h"
#include "backend/firewall/policy.h"
#include "backend/guest/spec/spec.h"
#include "backend/store/store.h"

#define FIREWALL_FOLDER          "firewall"
#define FIREWALL_CLUSTER_PATH    FIREWALL_FOLDER "/cluster"
#define FIREWALL_TRIAL_PATH      FIREWALL_FOLDER "/trial"
#define FIREWALL_GUEST_MEMBER    "firewall"
#define FIREWALL_ALLOTTED_FOLDER "vnet/address"
#define FIREWALL_TRIAL_SECONDS   60

/* until: seconds since 1970. texts: by path. nodes: those whose rules it changes. */
#define FIREWALL_TRIAL(X)                                                                      \
    X(STRING, id) X(STRING, who) X(INTEGER, until) X(JSON, texts) X(STRINGS, nodes)
WIRE_STRUCT(FirewallTrial, firewall_trial, FIREWALL_TRIAL)

/* What a call is about. It owns its texts. */
typedef struct {
    FirewallScope scope; /* of its file; the cluster's for a group */
    char *id;            /* as in FirewallOrigin */
    char *path;          /* of its document */
    char *name;          /* of the node, the guest or the group; else NULL */
    char *node;          /* that it is, or is on; else NULL */
    gboolean is_group;
    GuestKind kind;
    int number;
} FirewallTarget;

/* WIRE_ERROR_NOT_FOUND, WIRE_ERROR_AMBIGUOUS. That a group exists is not checked. */
gboolean firewall_target_find(const Agent *agent, const char *text, FirewallTarget *target,
                              GError **error);
void firewall_target_clear(FirewallTarget *target);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(FirewallTarget, firewall_target_clear)

/* The caller frees what these return. */
char *firewall_node_path(const char *node);
/* Never NULL. trial may be NULL. */
char *firewall_text(const Store *store, const json_t *trial, const char *path);
FirewallFile *firewall_file(const Store *store, const json_t *trial, const char *path,
                            FirewallScope scope);
FirewallFile *firewall_host_file(const Store *store, const json_t *trial, const char *node);
char *firewall_digest(const char *text);
/* As the store has its definition; NULL while it has none. */
GuestSpec *firewall_guest_spec(const Store *store, const FirewallTarget *guest);
/* What virtual networks have allotted: a new object by guest number, of FirewallPlanned's. */
json_t *firewall_allotted(const Store *store);

/* Adds to the transaction that the document has this text, and was as it is here now. */
void firewall_put(const Store *store, StoreTransaction *transaction, const char *path,
                  const char *text);
