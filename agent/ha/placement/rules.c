#include "agent/ha/placement/rules.h"

#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/manager/private.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/placement/moves.h"

#include <string.h>

/* A cache of the store's rules, with the revision and members that it was built from. */
struct HaRules {
    PlacementRules *built;
    guint64 revision;
    json_t *members;
};

HaRules *ha_rules_new(void)
{
    return g_new0(HaRules, 1);
}

void ha_rules_free(HaRules *rules)
{
    placement_rules_free(rules->built);
    json_decref(rules->members);
    g_free(rules);
}

/* ---- rules as placement input ---- */

static const HaOwner *find_guest_owner_by_id(const HaManager *manager, const char *id)
{
    const int number = guest_number_in_id(id);
    const HaOwner *owner = g_hash_table_lookup(manager->owners, GINT_TO_POINTER(number));
    return owner && g_str_equal(owner->id, id) ? owner : NULL;
}

static guint32 unsuitable_node_mask_for_guest(const HaManager *manager, int number)
{
    const PlacementGuest guest =
        ha_placement_build_guest_input(manager, number, PLACEMENT_FAILOVER);
    guint32 unfit = 0;
    for (guint node = 0; node < PLACEMENT_NODES_MAX; node++)
        if (guest.gaps[node].disks || guest.gaps[node].others || guest.gaps[node].namesake)
            unfit |= 1U << node;
    return unfit;
}

static void parse_rule_nodes(const HaManager *manager, WireStrings nodes, PlacementRule *rule)
{
    STRINGS_EACH (text, nodes) {
        int priority = 0;
        g_autofree char *name = placement_rule_parse_node(text, &priority);
        guint node = ha_manager_node_index(manager, name);
        if (node == PLACEMENT_NONE)
            continue;

        rule->nodes |= 1U << node;
        rule->priorities[node] = priority;
    }
}

PlacementRules *ha_rules_build(const HaManager *manager, const json_t *document)
{
    g_autoptr(PlacementRules) rules = placement_rules_new();
    JSON_MEMBERS (name, object, json_object_get(document, "rules")) {
        const HaRule stored = ha_rule(object);
        PlacementRuleKind kind;
        if (!placement_rule_kind_from_name(stored.kind, &kind))
            continue;

        PlacementRule *rule = placement_rules_add(rules, name, kind);
        rule->failback = stored.failback;
        if (placement_rule_kind_has_nodes(kind))
            parse_rule_nodes(manager, stored.nodes, rule);

        STRINGS_EACH (id, stored.guests) {
            const HaOwner *owner = find_guest_owner_by_id(manager, id);
            if (!owner)
                continue;
            PlacementMember *member =
                placement_rules_add_guest(rules, rule, owner->number, owner->name);
            if (!member)
                return NULL;
            if (kind == PLACEMENT_TOGETHER)
                member->unfit = unsuitable_node_mask_for_guest(manager, owner->number);
        }
    }

    placement_rules_build_groups(rules);
    return g_steal_pointer(&rules);
}

static const PlacementRules *get_cached_placement_rules(const HaManager *manager)
{
    const Store *store = manager->agent->store;
    HaRules *cache = manager->rules;
    if (!store_get(store, HA_RULES_PATH))
        return NULL;
    if (cache->revision == store_get_current_revision(store) &&
        cache->members == manager->members)
        return cache->built;

    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    placement_rules_free(cache->built);
    json_decref(cache->members);
    *cache = (HaRules){ha_rules_build(manager, document), store_get_current_revision(store),
                       json_incref(manager->members)};
    return cache->built;
}

/* A migrating guest counts as being on its target node. */
static const char *guest_node_after_migration(const HaManager *manager, int number)
{
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    const HaOwner *owner = g_hash_table_lookup(manager->owners, GINT_TO_POINTER(number));
    if (entry)
        return *entry->document->to ? entry->document->to : entry->document->node;
    return owner ? owner->node : NULL;
}

void ha_rules_add_to_placement_input(const HaManager *manager, const PlacementRules *rules,
                                     PlacementCluster *cluster)
{
    cluster->rules = rules ? rules : get_cached_placement_rules(manager);
    for (guint i = 0; cluster->rules && i < cluster->rules->members->len; i++) {
        const PlacementMember *member = cluster->rules->members->pdata[i];
        cluster->at[i] = (guint8)ha_manager_node_index(
            manager, guest_node_after_migration(manager, member->number));
    }
}

gboolean ha_manager_check_placement_rules(const HaManager *manager, const char *id,
                                          const char *node, PlacementGroupPolicy group_policy,
                                          GError **error)
{
    const HaOwner *owner = manager ? find_guest_owner_by_id(manager, id) : NULL;
    guint place = owner ? ha_manager_node_index(manager, node) : PLACEMENT_NONE;
    PlacementCluster cluster;
    if (place == PLACEMENT_NONE || !store_get(manager->agent->store, HA_RULES_PATH))
        return TRUE;

    ha_placement_build_cluster_input(manager, &cluster);
    PlacementGuest guest =
        ha_placement_build_guest_input(manager, owner->number, PLACEMENT_MIGRATION);
    guest.group_policy = group_policy;

    g_autofree char *reason = placement_explain_forbidden_move(&cluster, &guest, place);
    if (reason)
        return wire_fail(error, WIRE_ERROR_STATE, "%s %s can't be placed on %s: %s", id,
                         owner->name, node, reason);
    return TRUE;
}

/* ---- removing deleted guests and nodes ---- */

static gboolean is_guest_or_node_deleted(const HaManager *manager, const char *list,
                                         const char *item)
{
    if (g_str_equal(list, "guests"))
        return !find_guest_owner_by_id(manager, item);
    g_autofree char *node = g_strndup(item, strcspn(item, ":"));
    return cluster_manager_node_has_left(manager->agent->cluster, node);
}

/* Removes deleted guests or nodes from the list, appends their names to gone, and returns how
 * many items remain. */
static size_t remove_deleted_guests_or_nodes(const HaManager *manager, json_t *rule,
                                             const char *list, GString *gone)
{
    json_t *items = json_object_get(rule, list);
    for (size_t i = json_array_size(items); i-- > 0;) {
        const char *item = json_string_value(json_array_get(items, i));
        if (!item || !is_guest_or_node_deleted(manager, list, item))
            continue;

        text_append_item(gone, ", ", "%.*s", (int)strcspn(item, ":"), item);
        json_array_remove(items, i);
    }
    return json_array_size(items);
}

/* Removes deleted guests and nodes from a rule, and names them in gone. Returns FALSE if too
 * little is left of the rule to keep it. */
static gboolean prune_rule(const HaManager *manager, json_t *rule, GString *gone)
{
    const HaRule stored = ha_rule(rule);
    PlacementRuleKind kind;
    if (!placement_rule_kind_from_name(stored.kind, &kind))
        return TRUE;

    const size_t guests = remove_deleted_guests_or_nodes(manager, rule, "guests", gone);
    const size_t nodes = remove_deleted_guests_or_nodes(manager, rule, "nodes", gone);
    if (!gone->len)
        return TRUE;

    if (!placement_rule_kind_has_nodes(kind))
        return guests > 1;
    return (guests > 0 || stored.standing) && nodes > 0;
}

typedef struct {
    Agent *agent;
    json_t *texts; /* event messages */
} RulePrune;

static void on_placement_rules_pruned(guint64 revision, const GError *error, gpointer user)
{
    g_autofree RulePrune *sweep = user;
    JSON_EACH (text, error ? NULL : sweep->texts)
        event_log_add(sweep->agent->events, EVENT_INFO, NULL, "ha", "%s",
                      json_string_value(text));
    json_decref(sweep->texts);
}

void ha_rules_prune(const HaManager *manager)
{
    Store *store = manager->agent->store;
    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    g_autoptr(json_t) texts = json_array(), kept = json_object();
    JSON_MEMBERS (name, rule, json_object_get(document, "rules")) {
        g_autoptr(GString) gone = g_string_new(NULL);
        const gboolean stays = prune_rule(manager, rule, gone);
        if (stays)
            json_object_set(kept, name, rule);
        if (gone->len)
            wire_array_add_printf(texts, "the rule %s %s, as the cluster no longer has %s",
                                  name, stays ? "was changed" : "was removed", gone->str);
    }
    if (json_array_size(texts) == 0)
        return;

    RulePrune *sweep = g_new(RulePrune, 1);
    *sweep = (RulePrune){manager->agent, g_steal_pointer(&texts)};
    json_object_set(document, "rules", kept);
    if (json_object_size(kept) == 0)
        json_object_del(document, "rules");
    store_commit(store, document_replace(store, HA_RULES_PATH, document),
                 on_placement_rules_pruned, sweep);
}
