/* placement/rules - the cluster's rules for where guests go (backend/placement/rules.h).
 *
 *   ha/rules  {"rules":{NAME:{"kind","guests":["vm/100"],"nodes":["node2:10"],"failback"}}}
 *
 * They are one document, so that a change is checked against all others and no two people can
 * add rules that contradict each other. A rule of an unknown kind is passed over and kept. A
 * guest that is deleted and a node that is removed are taken out of their rules, and a rule
 * that is left with nothing to say is removed.
 *
 * The node that leads the store watches them (rule_mending.c): when one is broken or a guest
 * should fail back, and no node has been migrating guests for a while, it starts rule.mend.
 */
#pragma once

#include "agent/ha/manager/manager.h"
#include "backend/placement/rules.h"
#include "backend/wire/struct.h"

#define HA_RULES_PATH "ha/rules"

/* standing: it was added without guests, so it stays when its last one is deleted. */
#define HA_RULE(X)                                                                             \
    X(STRING, kind)                                                                            \
    X(STRINGS, guests)                                                                         \
    X(STRINGS, nodes) X(BOOLEAN, failback) X(STRING, comment) X(BOOLEAN, standing)
WIRE_STRUCT(HaRule, ha_rule, HA_RULE)

typedef struct HaRules HaRules;

HaRules *ha_rules_new(void);
void ha_rules_free(HaRules *rules);

/* The rules of such a document, which the caller frees; NULL: it has too many guests. */
PlacementRules *ha_rules_build(const HaManager *manager, const json_t *document);
/* Gives the cluster these rules, and says where their guests are. NULL: the store's, which are
 * valid until the main context runs again. */
void ha_rules_apply(const HaManager *manager, const PlacementRules *rules,
                    PlacementCluster *cluster);
/* Takes out the guests and nodes that are gone. */
void ha_rules_sweep(const HaManager *manager);

/* ---- rule_methods.c ---- */

void ha_rules_serve_list(Request *request);
void ha_rules_serve_add(Request *request);
void ha_rules_serve_set(Request *request);
void ha_rules_serve_remove(Request *request);

/* ---- rule_mending.c ---- */

typedef struct HaMending HaMending;

HaMending *ha_mending_new(void);
void ha_mending_free(HaMending *mending);
/* About once a second. */
void ha_mending_review(HaManager *manager);
