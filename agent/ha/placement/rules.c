#include "agent/ha/placement/rules.h"

#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/ha/placement/placer.h"
#include "agent/store/document.h"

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

static guint32 unsuitable_node_mask_for_guest(const HaPlacer *placer, int number)
{
    const PlacementGuest guest =
        ha_placement_build_guest_input(placer, number, PLACEMENT_FAILOVER);
    guint32 unfit = 0;
    for (guint node = 0; node < PLACEMENT_NODES_MAX; node++)
        if (guest.gaps[node].disks || guest.gaps[node].others || guest.gaps[node].namesake)
            unfit |= 1U << node;
    return unfit;
}

static void parse_rule_nodes(const HaPlacer *placer, WireStrings nodes, PlacementRule *rule)
{
    STRINGS_EACH (text, nodes) {
        int priority = 0;
        g_autofree char *name = placement_rule_parse_node(text, &priority);
        guint node = ha_members_index(placer->members, name);
        if (node == PLACEMENT_NONE)
            continue;

        rule->nodes |= 1U << node;
        rule->priorities[node] = priority;
    }
}

PlacementRules *ha_rules_build(const HaPlacer *placer, const json_t *document)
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
            parse_rule_nodes(placer, stored.nodes, rule);

        STRINGS_EACH (id, stored.guests) {
            const LedgerRecord *owner = ha_owners_find_by_id(placer->owners, id);
            if (!owner)
                continue;
            PlacementMember *member =
                placement_rules_add_guest(rules, rule, owner->entry.number, owner->entry.name);
            if (!member)
                return NULL;
            if (kind == PLACEMENT_TOGETHER)
                member->unfit = unsuitable_node_mask_for_guest(placer, owner->entry.number);
        }
    }

    placement_rules_build_groups(rules);
    return g_steal_pointer(&rules);
}

static const PlacementRules *get_cached_placement_rules(const HaPlacer *placer)
{
    const Store *store = placer->agent->store;
    HaRules *cache = placer->rules;
    if (!store_get(store, HA_RULES_PATH))
        return NULL;
    if (cache->revision == store_get_current_revision(store) &&
        cache->members == ha_members_get_list(placer->members))
        return cache->built;

    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    placement_rules_free(cache->built);
    json_decref(cache->members);
    *cache = (HaRules){ha_rules_build(placer, document), store_get_current_revision(store),
                       json_incref(ha_members_get_list(placer->members))};
    return cache->built;
}

/* A migrating guest counts as being on its target node. */
static const char *guest_node_after_migration(const HaPlacer *placer, int number)
{
    const HaGuestDocument *managed = ha_owners_find_managed(placer->owners, number).document;
    const LedgerRecord *owner = ha_owners_find(placer->owners, number);
    if (managed)
        return *managed->to ? managed->to : managed->node;
    return owner ? owner->node : NULL;
}

void ha_rules_add_to_placement_input(const HaPlacer *placer, const PlacementRules *rules,
                                     PlacementCluster *cluster)
{
    cluster->rules = rules ? rules : get_cached_placement_rules(placer);
    for (guint i = 0; cluster->rules && i < cluster->rules->members->len; i++) {
        const PlacementMember *member = cluster->rules->members->pdata[i];
        cluster->at[i] = (guint8)ha_members_index(
            placer->members, guest_node_after_migration(placer, member->number));
    }
}

/* ---- removing deleted guests and nodes ---- */

static gboolean is_guest_or_node_deleted(const HaPlacer *placer, const char *list,
                                         const char *item)
{
    if (g_str_equal(list, "guests"))
        return !ha_owners_find_by_id(placer->owners, item);
    g_autofree char *node = g_strndup(item, strcspn(item, ":"));
    return cluster_manager_node_has_left(placer->agent->cluster, node);
}

/* Removes deleted guests or nodes from the list, appends their names to gone, and returns how
 * many items remain. */
static size_t remove_deleted_guests_or_nodes(const HaPlacer *placer, json_t *rule,
                                             const char *list, GString *gone)
{
    json_t *items = json_object_get(rule, list);
    for (size_t i = json_array_size(items); i-- > 0;) {
        const char *item = json_string_value(json_array_get(items, i));
        if (!item || !is_guest_or_node_deleted(placer, list, item))
            continue;

        text_append_item(gone, ", ", "%.*s", (int)strcspn(item, ":"), item);
        json_array_remove(items, i);
    }
    return json_array_size(items);
}

/* Removes deleted guests and nodes from a rule, and names them in gone. Returns FALSE if too
 * little is left of the rule to keep it. */
static gboolean prune_rule(const HaPlacer *placer, json_t *rule, GString *gone)
{
    const HaRule stored = ha_rule(rule);
    PlacementRuleKind kind;
    if (!placement_rule_kind_from_name(stored.kind, &kind))
        return TRUE;

    const size_t guests = remove_deleted_guests_or_nodes(placer, rule, "guests", gone);
    const size_t nodes = remove_deleted_guests_or_nodes(placer, rule, "nodes", gone);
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

void ha_rules_prune(const HaPlacer *placer)
{
    Store *store = placer->agent->store;
    g_autoptr(json_t) document = document_read(store, HA_RULES_PATH, NULL);
    g_autoptr(json_t) texts = json_array(), kept = json_object();
    JSON_MEMBERS (name, rule, json_object_get(document, "rules")) {
        g_autoptr(GString) gone = g_string_new(NULL);
        const gboolean stays = prune_rule(placer, rule, gone);
        if (stays)
            json_object_set(kept, name, rule);
        if (gone->len)
            wire_array_add_printf(texts, "the rule %s %s, as the cluster no longer has %s",
                                  name, stays ? "was changed" : "was removed", gone->str);
    }
    if (json_array_size(texts) == 0)
        return;

    RulePrune *sweep = g_new(RulePrune, 1);
    *sweep = (RulePrune){placer->agent, g_steal_pointer(&texts)};
    json_object_set(document, "rules", kept);
    if (json_object_size(kept) == 0)
        json_object_del(document, "rules");
    store_commit(store, document_replace(store, HA_RULES_PATH, document),
                 on_placement_rules_pruned, sweep);
}
