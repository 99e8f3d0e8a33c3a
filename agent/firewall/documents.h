/* firewall/documents - the firewall rules in the store, each as the text of a .fw file
 * (backend/firewall/file.h).
 *
 *    firewall/cluster, firewall/node/NAME   {"text": S}
 *    guest/NUMBER/gantry                    its member "firewall", so that the rules move and
 *                                           are deleted with the guest's tags and notes. It may
 *                                           precede the guest, and then reserves the number
 *    firewall/trial                         a FirewallTrial: cluster and node texts that
 *                                           override the stored ones pending confirmation
 *
 * Unconfirmed rules are never in the cluster and node documents, so a rollback needs no
 * quorum. */
#pragma once

#include "agent/agent.h"
#include "agent/rpc/request.h"
#include "backend/firewall/policy.h"
#include "backend/guest/spec/spec.h"
#include "backend/store/store.h"

#define FIREWALL_FOLDER          "firewall"
#define FIREWALL_CLUSTER_PATH    FIREWALL_FOLDER "/cluster"
#define FIREWALL_TRIAL_PATH      FIREWALL_FOLDER "/trial"
#define FIREWALL_GUEST_MEMBER    "firewall"
#define FIREWALL_ALLOTTED_FOLDER "vnet/address"
#define FIREWALL_TRIAL_SECONDS   60

/* Unconfirmed rules. until: Unix time. texts: path -> rules. nodes: the affected nodes. */
#define FIREWALL_TRIAL(X)                                                                      \
    X(STRING, id) X(STRING, who) X(INTEGER, until) X(JSON, texts) X(STRINGS, nodes)
WIRE_STRUCT(FirewallTrial, firewall_trial, FIREWALL_TRIAL)

/* What a firewall.* call applies to: cluster, node, guest or group. Owns its strings. */
typedef struct {
    FirewallScope scope; /* which rules file applies; the cluster's for a security group */
    char *id;            /* as in FirewallOrigin */
    char *path;          /* of its document */
    char *name;          /* name of the node, guest or security group; else NULL */
    char *node;          /* the node itself, or the guest's node; NULL for other targets */
    gboolean is_group;
    GuestKind kind;
    int number;
} FirewallTarget;

/* Fails with WIRE_ERROR_NOT_FOUND or _AMBIGUOUS. Does not check that a group exists. */
gboolean firewall_target_find(const Agent *agent, const char *text, FirewallTarget *target,
                              GError **error);
/* Warns the caller if text (may be NULL), which led to target, is also another guest's name. */
void firewall_target_warn_of_namesakes(const Request *request, const char *text,
                                       const FirewallTarget *target);
void firewall_target_clear(FirewallTarget *target);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(FirewallTarget, firewall_target_clear)

/* These return new strings. */
char *firewall_node_path(const char *node);
/* Returns the rules text at path, never NULL. A trial (may be NULL) overrides the store. */
char *firewall_read_stored_rules_text(const Store *store, const json_t *trial,
                                      const char *path);
FirewallFile *firewall_read_file(const Store *store, const json_t *trial, const char *path,
                                 FirewallScope scope);
FirewallFile *firewall_read_host_file(const Store *store, const json_t *trial,
                                      const char *node);
char *firewall_digest(const char *text);
/* Returns the guest's spec from its definition in the store, or NULL if there is none yet. */
GuestSpec *firewall_load_spec_of_guest(const Store *store, const FirewallTarget *guest);
/* Returns the addresses allocated by virtual networks as a new object keyed by guest number, as
 * in FirewallPlanned. */
json_t *firewall_vnet_addresses_by_guest(const Store *store);

/* Adds a write of text to the transaction, conditional on the document being unchanged from the
 * local copy. */
void firewall_put_rules_in_transaction(const Store *store, StoreTransaction *transaction,
                                       const char *path, const char *text);
