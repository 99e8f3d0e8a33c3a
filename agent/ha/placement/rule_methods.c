/* rule.list, rule.add, rule.set and rule.remove. */
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/placer.h"
#include "agent/ha/placement/rules.h"
#include "agent/rpc/dry_run.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/params/rule.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/selection.h"

#include <string.h>

/* ---- listing rules ---- */

static json_t *placement_rule_status_to_json(const PlacementCluster *cluster,
                                             const PlacementRule *rule, json_t *stored)
{
    gboolean is_hard;
    g_autofree char *breach = placement_rule_describe_violation(cluster, rule, &is_hard);
    json_t *names = json_array();
    ARRAY_EACH (const guint, index, rule->members) {
        const PlacementMember *member = cluster->rules->members->pdata[*index];
        wire_array_add(names, member->name);
    }

    json_t *row = json_pack("{s:s,s:o,s:s,s:o}", "name", rule->name, "names", names, "state",
                            is_hard  ? "broken"
                            : breach ? "elsewhere"
                                     : "kept",
                            "reason", wire_json_string_new(breach ? breach : ""));
    json_object_update_missing(row, stored);
    return row;
}

void ha_rules_serve_list(Request *request)
{
    g_autoptr(json_t) document = document_read(request->agent->store, HA_RULES_PATH, NULL);
    json_t *rows = json_array();
    PlacementCluster cluster;
    ha_placement_build_cluster_input(ha_manager_get_placer(request->agent->ha), &cluster);

    JSON_MEMBERS (name, stored, json_object_get(document, "rules")) {
        const PlacementRule *rule = placement_rules_find_by_name(cluster.rules, name);
        if (rule)
            json_array_append_new(rows, placement_rule_status_to_json(&cluster, rule, stored));
    }

    request_reply_with_result(request, json_pack("{s:o}", "rules", rows));
}

/* ---- changes ---- */

static const char *resolve_guest(const HaPlacer *placer, const char *text, GError **error)
{
    const LedgerRecord *found = NULL;
    HASH_EACH (const LedgerRecord, owner, ha_owners_get_all(placer->owners)) {
        const SelectionGuest guest = {.id = owner->id, .name = owner->entry.name};
        if (!selection_guest_is_called(guest, text))
            continue;
        if (found)
            return wire_fail_null(error, WIRE_ERROR_AMBIGUOUS,
                                  "%s matches both %s and %s: use one of these IDs", text,
                                  found->id, owner->id);
        found = owner;
    }

    if (!found)
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "guests",
                             "the cluster has no guest %s: see 'gantry cluster guests'", text);
    return found ? found->id : NULL;
}

static gboolean add_or_remove_guests_in_ha_rule(const HaPlacer *placer, WireStrings guests,
                                                gboolean member, json_t *rule, GError **error)
{
    json_t *ids = json_object_get(rule, "guests");
    STRINGS_EACH (text, guests) {
        const char *id = resolve_guest(placer, text, error);
        if (!id)
            return FALSE;

        if (member && !wire_array_has(ids, id))
            wire_array_add(ids, id);
        for (size_t k = json_array_size(ids); !member && k-- > 0;)
            if (g_strcmp0(json_string_value(json_array_get(ids, k)), id) == 0)
                json_array_remove(ids, k);
    }
    return TRUE;
}

static gboolean validate_and_set_rule_nodes(const HaPlacer *placer, WireStrings nodes,
                                            json_t *rule, GError **error)
{
    guint32 seen = 0;
    STRINGS_EACH (text, nodes) {
        int priority;
        g_autofree char *name = placement_rule_parse_node(text, &priority);
        guint node = ha_members_index(placer->members, name);
        if (!name)
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "nodes",
                "%s: a priority must be a number from 0 to %d, as in node2:10", text,
                PLACEMENT_PRIORITY_MAX);
        if (node == PLACEMENT_NONE)
            return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "nodes",
                                   "%s is not a member of the cluster", name);
        if (seen & 1U << node)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "nodes", "%s is named twice",
                                   name);
        seen |= 1U << node;
    }

    json_object_set_new(rule, "nodes", json_deep_copy(nodes.items));
    return TRUE;
}

/* params: from rule.set, or from rule.add, which shares some of them. */
static gboolean apply_rule_params(const HaPlacer *placer, const RuleSetParams *params,
                                  json_t *rule, GError **error)
{
    const char *stored_kind = ha_rule(rule).kind;
    PlacementRuleKind kind;
    if (!placement_rule_kind_from_name(stored_kind, &kind))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the rule %s was written by a newer Gantry: change it on a node with that version",
            params->name);

    gboolean has_nodes = placement_rule_kind_has_nodes(kind);
    if (params->kind && placement_rule_kind_from_name(params->kind, &kind) &&
        placement_rule_kind_has_nodes(kind) != has_nodes)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "kind",
                               "a rule's kind cannot change from %s to %s: add another rule",
                               stored_kind, params->kind);

    (void)json_object_update_new(
        rule, ha_rule_json(&(HaRule){.kind = params->kind, .comment = params->comment}));
    if (!has_nodes && (params->given.nodes || params->given.failback))
        return wire_fail_field(error, WIRE_ERROR_PARAMS,
                               params->given.nodes ? "nodes" : "failback",
                               "nodes and failback apply only to the rule kinds prefer and "
                               "require: add a second rule");

    if (params->given.guests)
        json_object_set_new(rule, "guests", json_array());
    if (!add_or_remove_guests_in_ha_rule(placer, params->guests, TRUE, rule, error))
        return FALSE;
    if (!add_or_remove_guests_in_ha_rule(placer, params->join, TRUE, rule, error))
        return FALSE;
    if (!add_or_remove_guests_in_ha_rule(placer, params->leave, FALSE, rule, error))
        return FALSE;
    if (params->given.nodes && !validate_and_set_rule_nodes(placer, params->nodes, rule, error))
        return FALSE;

    const HaRule changed = ha_rule(rule);
    if (has_nodes && (params->given.failback || !changed.given.failback))
        wire_set_boolean(rule, "failback", WIRE_OR(*params, failback, true));

    if (has_nodes && changed.nodes.count == 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "nodes",
                               "specify the nodes to %s, as in --nodes node1:2,node2",
                               placement_rule_kind_name(kind));
    if (!has_nodes && changed.guests.count < 2)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "guests",
                               "a rule needs at least two guests to keep them %s",
                               placement_rule_kind_name(kind));
    return TRUE;
}

static gboolean check_rule_satisfiable(const HaPlacer *placer, const json_t *document,
                                       const char *name, GError **error)
{
    g_autoptr(PlacementRules) rules = ha_rules_build(placer, document);
    PlacementCluster cluster;
    if (!rules)
        return wire_fail(error, WIRE_ERROR_LIMIT, "at most %d guests can have placement rules",
                         PLACEMENT_RULED_MAX);

    ha_placement_build_cluster_input(placer, &cluster);
    ha_rules_add_to_placement_input(placer, rules, &cluster);
    g_autofree char *reason =
        placement_rule_find_contradiction(&cluster, placement_rules_find_by_name(rules, name));
    if (reason)
        return wire_fail(error, WIRE_ERROR_STATE, "%s. Nothing was changed", reason);
    return TRUE;
}

static StoreTransaction *build_placement_rule_transaction(const Request *request,
                                                          json_t *document, json_t *rule,
                                                          GError **error)
{
    const RuleSetParams params = rule_set_params(request->params);
    const Agent *agent = request->agent;
    return apply_rule_params(ha_manager_get_placer(agent->ha), &params, rule, error) &&
                   check_rule_satisfiable(ha_manager_get_placer(agent->ha), document,
                                          params.name, error)
               ? document_replace(agent->store, HA_RULES_PATH, document)
               : NULL;
}

StoreTransaction *ha_rules_build_addition(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    const RuleAddParams params = rule_add_params(request->params);
    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    if (!json_is_object(json_object_get(document, "rules")))
        json_object_set_new(document, "rules", json_object());

    json_t *rules = json_object_get(document, "rules");
    if (json_object_get(rules, params.name))
        return wire_fail_remedy_null(
            error, REMEDY("rule.list"), WIRE_ERROR_STATE, NULL,
            "there is a rule %s already: change it with 'gantry rule set %s'", params.name,
            params.name);

    json_object_set_new(
        rules, params.name,
        ha_rule_json(&(HaRule){.kind = params.kind, .standing = params.guests.count == 0}));
    return build_placement_rule_transaction(request, document,
                                            json_object_get(rules, params.name), error);
}

static json_t *find_requested_rule(const json_t *document, const Request *request,
                                   GError **error)
{
    const char *name = rule_remove_params(request->params).name;
    json_t *rule = json_object_get(json_object_get(document, "rules"), name);
    if (!rule)
        return wire_fail_remedy_null(error, REMEDY("rule.list"), WIRE_ERROR_NOT_FOUND, "name",
                                     "there is no rule %s: see 'gantry rule ls'", name);
    return rule;
}

StoreTransaction *ha_rules_build_update(const Store *store, gpointer user, GError **error)
{
    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    json_t *rule = find_requested_rule(document, user, error);
    if (!rule)
        return NULL;
    return build_placement_rule_transaction(user, document, rule, error);
}

StoreTransaction *ha_rules_build_removal(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    json_t *rules = json_object_get(document, "rules");
    if (!find_requested_rule(document, request, error))
        return NULL;

    json_object_del(rules, rule_remove_params(request->params).name);
    if (json_object_size(rules) == 0)
        json_object_del(document, "rules");
    return document_replace(store, HA_RULES_PATH, document);
}

static gboolean check_rule_change(const Request *request, GError **error)
{
    const char *name = rule_set_params(request->params).name;

    if (!g_regex_match_simple("\\A[A-Za-z0-9][A-Za-z0-9_.-]*\\z", name, 0, 0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "a rule name must begin with a letter or digit, and contain "
                               "only letters, digits, dots, dashes and underscores");
    return ha_placement_is_ready(request->agent, error);
}

void ha_rules_serve_change(Request *request)
{
    GError *error = NULL;
    if (check_rule_change(request, &error))
        dry_run_commit_or_reply(request, request->row->build, request_answer_on_store_commit);
    else
        request_fail(request, error);
}

void ha_rules_serve_remove(Request *request)
{
    dry_run_commit_or_reply(request, request->row->build, request_answer_on_store_commit);
}
