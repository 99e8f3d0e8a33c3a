/* placement/rules - the cluster's placement rules (backend/placement/rules.h).
 *
 *    ha/rules  {"rules":{NAME:{"kind","guests":["vm/100"],"nodes":["node2:10"],"failback"}}}
 *
 * All rules are in one document, so each change is checked against all rules, and concurrent
 * changes cannot add contradictory ones. A rule of an unknown kind is ignored but preserved.
 * Deleted guests and removed nodes are dropped from their rules, and a rule left without effect
 * is removed.
 *
 * The store's leader monitors the rules (rule_repair.c). It starts rule.mend when a rule is
 * violated or a guest should fail back, and no node has migrated guests for a while. */
#pragma once

#include "agent/ha/placement/placer.h"
#include "agent/local/task_info.h"
#include "backend/placement/rules.h"
#include "backend/wire/struct.h"

#define HA_RULES_PATH "ha/rules"

/* standing: the rule was added without guests, so it is kept when its last guest is deleted. */
#define HA_RULE(X)                                                                             \
    X(STRING, kind)                                                                            \
    X(STRINGS, guests)                                                                         \
    X(STRINGS, nodes) X(BOOLEAN, failback) X(STRING, comment) X(BOOLEAN, standing)
WIRE_STRUCT(HaRule, ha_rule, HA_RULE)

typedef struct HaRules HaRules;

HaRules *ha_rules_new(void);
void ha_rules_free(HaRules *rules);

/* Builds the placement rules from the ha/rules store document; the caller frees them. Returns
 * NULL if the rules name too many guests. */
PlacementRules *ha_rules_build(const HaPlacer *placer, const json_t *document);
/* Sets the placement rules in `cluster`, and the locations of their guests. If rules is NULL,
 * uses those in the store, which are valid until the main context runs again. */
void ha_rules_add_to_placement_input(const HaPlacer *placer, const PlacementRules *rules,
                                     PlacementCluster *cluster);
void ha_rules_prune(const HaPlacer *placer);

/* ---- rule_methods.c ---- */

void ha_rules_serve_list(Request *request);
/* These commit the change of their HandlerRow.build. */
void ha_rules_serve_change(Request *request);
void ha_rules_serve_remove(Request *request);
StoreTransaction *ha_rules_build_addition(const Store *store, gpointer user, GError **error);
StoreTransaction *ha_rules_build_update(const Store *store, gpointer user, GError **error);
StoreTransaction *ha_rules_build_removal(const Store *store, gpointer user, GError **error);

/* ---- rule_repair.c ---- */

typedef struct HaRuleRepair HaRuleRepair;

HaRuleRepair *ha_rule_repair_new(const HaPlacer *placer);
void ha_rule_repair_free(HaRuleRepair *repair);
/* Starts rule.mend if placement rules are violated. Call about once a second. */
void ha_rule_repair_poll(HaRuleRepair *repair);
/* Call when rule.mend has ended. */
void ha_rule_repair_save_error(HaRuleRepair *repair, const TaskInfo *info);
