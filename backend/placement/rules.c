#include "backend/placement/rules.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

#include <string.h>

static const char *const kinds[] = {[PLACEMENT_PREFER] = "prefer",
                                    [PLACEMENT_REQUIRE] = "require",
                                    [PLACEMENT_TOGETHER] = "together",
                                    [PLACEMENT_APART] = "apart"};

const char *placement_rule_kind_name(PlacementRuleKind kind)
{
    return kinds[kind];
}

gboolean placement_rule_kind_from_name(const char *name, PlacementRuleKind *kind)
{
    for (guint i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (g_strcmp0(name, kinds[i]) == 0) {
            *kind = i;
            return TRUE;
        }
    return FALSE;
}

gboolean placement_rule_kind_has_nodes(PlacementRuleKind kind)
{
    return kind == PLACEMENT_PREFER || kind == PLACEMENT_REQUIRE;
}

char *placement_rule_parse_node(const char *text, int *priority)
{
    const char *colon = strchr(text, ':');
    guint64 value = 0;
    if (colon &&
        !g_ascii_string_to_unsigned(colon + 1, 10, 0, PLACEMENT_PRIORITY_MAX, &value, NULL))
        return NULL;
    *priority = (int)value;
    return g_strndup(text, strcspn(text, ":"));
}

/* ---- building a rule set ---- */

static void rule_free(gpointer data)
{
    PlacementRule *rule = data;
    g_array_unref(rule->members);
    g_free(rule->name);
    g_free(rule);
}

static void member_free(gpointer data)
{
    PlacementMember *member = data;
    g_array_unref(member->group_members);
    g_ptr_array_unref(member->rules);
    g_free(member->name);
    g_free(member);
}

PlacementRules *placement_rules_new(void)
{
    PlacementRules *rules = g_new(PlacementRules, 1);
    *rules = (PlacementRules){g_ptr_array_new_with_free_func(rule_free),
                              g_ptr_array_new_with_free_func(member_free),
                              g_hash_table_new(NULL, NULL)};
    return rules;
}

void placement_rules_free(PlacementRules *rules)
{
    if (!rules)
        return;
    g_ptr_array_unref(rules->rules);
    g_ptr_array_unref(rules->members);
    g_hash_table_unref(rules->indexes);
    g_free(rules);
}

PlacementRule *placement_rules_add(PlacementRules *rules, const char *name,
                                   PlacementRuleKind kind)
{
    PlacementRule *rule = g_new(PlacementRule, 1);
    *rule = (PlacementRule){.name = g_strdup(name),
                            .kind = kind,
                            .members = g_array_new(FALSE, FALSE, sizeof(guint))};
    g_ptr_array_add(rules->rules, rule);
    return rule;
}

const PlacementRule *placement_rules_find_by_name(const PlacementRules *rules, const char *name)
{
    PTR_EACH (const PlacementRule, rule, rules ? rules->rules : NULL)
        if (g_str_equal(rule->name, name))
            return rule;
    return NULL;
}

int placement_rules_index_of_guest(const PlacementRules *rules, int number)
{
    if (!rules)
        return -1;
    return GPOINTER_TO_INT(g_hash_table_lookup(rules->indexes, GINT_TO_POINTER(number))) - 1;
}

PlacementMember *placement_rules_add_guest(PlacementRules *rules, PlacementRule *rule,
                                           int number, const char *name)
{
    int found = placement_rules_index_of_guest(rules, number);
    guint index = found < 0 ? rules->members->len : (guint)found;
    if (index == PLACEMENT_RULED_MAX)
        return NULL;

    if (found < 0) {
        PlacementMember *fresh = g_new(PlacementMember, 1);
        *fresh = (PlacementMember){.number = number,
                                   .name = g_strdup(name),
                                   .group = index,
                                   .group_members = g_array_new(FALSE, FALSE, sizeof(guint)),
                                   .rules = g_ptr_array_new()};
        g_ptr_array_add(rules->members, fresh);
        g_hash_table_insert(rules->indexes, GINT_TO_POINTER(number),
                            GUINT_TO_POINTER(index + 1));
    }

    PlacementMember *member = rules->members->pdata[index];
    if (!g_ptr_array_find(member->rules, rule, NULL)) {
        g_ptr_array_add(member->rules, rule);
        g_array_append_val(rule->members, index);
    }
    return member;
}

static PlacementMember *rule_guest_at_index(const PlacementRules *rules, guint index)
{
    return rules->members->pdata[index];
}

static guint find_union_find_root(const PlacementRules *rules, guint index)
{
    while (rule_guest_at_index(rules, index)->group != index)
        index = rule_guest_at_index(rules, index)->group;
    return index;
}

void placement_rules_build_groups(PlacementRules *rules)
{
    PTR_EACH (const PlacementRule, rule, rules->rules) {
        for (guint k = 1; rule->kind == PLACEMENT_TOGETHER && k < rule->members->len; k++) {
            guint one = find_union_find_root(rules, g_array_index(rule->members, guint, 0));
            guint other = find_union_find_root(rules, g_array_index(rule->members, guint, k));
            rule_guest_at_index(rules, MAX(one, other))->group = MIN(one, other);
        }
    }

    for (guint index = 0; index < rules->members->len; index++) {
        PlacementMember *member = rule_guest_at_index(rules, index);
        member->group = find_union_find_root(rules, index);
        PlacementMember *first = rule_guest_at_index(rules, member->group);
        g_array_append_val(first->group_members, index);
        for (guint i = 0; first != member && i < member->rules->len; i++)
            if (!g_ptr_array_find(first->rules, member->rules->pdata[i], NULL))
                g_ptr_array_add(first->rules, member->rules->pdata[i]);
    }
}

const PlacementMember *placement_rules_affinity_group_head(const PlacementRules *rules,
                                                           guint member)
{
    return rule_guest_at_index(rules, rule_guest_at_index(rules, member)->group);
}

const PlacementMember *placement_rules_find_affinity_group(const PlacementRules *rules,
                                                           int number)
{
    int index = placement_rules_index_of_guest(rules, number);
    return index < 0 ? NULL : placement_rules_affinity_group_head(rules, (guint)index);
}

/* ---- one guest on one node ---- */

/* Returns a guest on the node that the rule keeps apart from affinity group `group`, or
 * NULL. */
static const PlacementMember *find_conflicting_guest(const PlacementCluster *cluster,
                                                     const PlacementRule *rule, guint group,
                                                     guint node)
{
    ARRAY_EACH (const guint, guest, rule->members) {
        const PlacementMember *first =
            placement_rules_affinity_group_head(cluster->rules, *guest);
        ARRAY_EACH (const guint, mate, first->group_members)
            if (first->group != group && cluster->at[*mate] == node)
                return rule_guest_at_index(cluster->rules, *mate);
    }
    return NULL;
}

/* Whether group member `mate` stays on its node, so that the guest must join it there. */
static gboolean group_member_stays_on_its_node(const PlacementCluster *cluster,
                                               const PlacementGuest *guest, guint mate)
{
    guint at = cluster->at[mate];
    if (at >= cluster->count || guest->group_policy == PLACEMENT_WITH_GROUP ||
        rule_guest_at_index(cluster->rules, mate)->number == guest->number ||
        cluster->nodes[at].lost)
        return FALSE;
    if (guest->group_policy == PLACEMENT_ALONE)
        return TRUE;
    return !(guest->here & 1U << at) && !cluster->nodes[at].leaving &&
           !cluster->nodes[at].maintenance;
}

static const PlacementRule *find_rule_by_kind(const GPtrArray *rules, PlacementRuleKind kind)
{
    PTR_EACH (const PlacementRule, rule, rules)
        if (rule->kind == kind)
            return rule;
    return NULL;
}

/* If the affinity group is already spread over nodes, the guest may go to any of them. */
static void evaluate_together_rule(const PlacementCluster *cluster, const PlacementGuest *guest,
                                   guint index, guint node, PlacementRuleResult *result)
{
    const PlacementMember *first = placement_rules_affinity_group_head(cluster->rules, index),
                          *away = NULL;
    ARRAY_EACH (const guint, mate, first->group_members) {
        const PlacementMember *member = rule_guest_at_index(cluster->rules, *mate);
        if (!group_member_stays_on_its_node(cluster, guest, *mate)) {
            if (*mate != index && guest->group_policy == PLACEMENT_WITH_NODE &&
                member->unfit & 1U << node && cluster->at[*mate] != node)
                result->unfit = member;
        } else if (cluster->at[*mate] == node) {
            return;
        } else {
            away = member;
        }
    }

    if (away && !result->violated_rule) {
        result->violated_rule = find_rule_by_kind(
            rule_guest_at_index(cluster->rules, index)->rules, PLACEMENT_TOGETHER);
        result->other = away;
    }
}

PlacementRuleResult placement_rules_evaluate(const PlacementCluster *cluster,
                                             const PlacementGuest *guest, guint node)
{
    PlacementRuleResult result = {0};
    int index = placement_rules_index_of_guest(cluster->rules, guest->number);
    if (index < 0)
        return result;

    const PlacementMember *first =
        placement_rules_affinity_group_head(cluster->rules, (guint)index);
    PTR_EACH (const PlacementRule, rule, first->rules) {
        const PlacementMember *rival =
            rule->kind == PLACEMENT_APART
                ? find_conflicting_guest(cluster, rule, first->group, node)
                : NULL;
        if (rule->nodes & 1U << node) {
            result.preference += 1 + rule->priorities[node];
            result.preferring_rule = result.preferring_rule && rule->kind == PLACEMENT_REQUIRE
                                         ? result.preferring_rule
                                         : rule;
        } else if (rule->kind == PLACEMENT_REQUIRE || (rival && !result.violated_rule)) {
            result.violated_rule = rule;
            result.other = rival;
        }
    }

    evaluate_together_rule(cluster, guest, (guint)index, node, &result);
    return result;
}

/* Whether the rule favours some nodes. One that requires nodes of equal priority does not. */
static gboolean rule_has_node_preference(const PlacementRule *rule)
{
    int first = g_bit_nth_lsf(rule->nodes, -1);
    for (int node = first; node >= 0; node = g_bit_nth_lsf(rule->nodes, node))
        if (rule->priorities[node] != rule->priorities[first])
            return TRUE;
    return rule->kind == PLACEMENT_PREFER;
}

const PlacementRule *placement_find_failback_rule(const PlacementRules *rules, int number)
{
    const PlacementMember *group = placement_rules_find_affinity_group(rules, number);
    const PlacementRule *found = NULL;
    PTR_EACH (const PlacementRule, rule, group ? group->rules : NULL) {
        if (!rule_has_node_preference(rule))
            continue;
        if (!rule->failback)
            return NULL;
        found = rule;
    }
    return found;
}

/* ---- explanations ---- */

static char *format_node_names(const PlacementCluster *cluster, guint32 nodes)
{
    GString *text = g_string_new(NULL);
    for (guint node = 0; node < cluster->count; node++)
        if (nodes & 1U << node)
            text_append_item(text, " or ", "%s", cluster->nodes[node].name);

    if (!text->len)
        g_string_append(text, "a node that has left");
    return g_string_free(text, FALSE);
}

char *placement_rule_result_text(const PlacementCluster *cluster,
                                 const PlacementRuleResult *result)
{
    const PlacementRule *rule = result->violated_rule;
    if (!result->other) {
        g_autofree char *nodes = format_node_names(cluster, rule->nodes);
        return g_strdup_printf("the rule %s requires %s", rule->name, nodes);
    }
    guint at =
        cluster->at[placement_rules_index_of_guest(cluster->rules, result->other->number)];
    return g_strdup_printf("the rule %s keeps it %s %s, which is on %s", rule->name,
                           rule->kind == PLACEMENT_APART ? "apart from" : "together with",
                           result->other->name, cluster->nodes[at].name);
}

static char *describe_node_affinity_violation(const PlacementCluster *cluster,
                                              const PlacementRule *rule, gboolean *is_hard)
{
    guint32 best = placement_rule_best_nodes(rule, G_MAXUINT32);
    char *text = NULL;
    for (guint i = 0; i < rule->members->len && !*is_hard; i++) {
        guint member = g_array_index(rule->members, guint, i), at = cluster->at[member];
        if (at >= cluster->count || best & 1U << at)
            continue;
        *is_hard = rule->kind == PLACEMENT_REQUIRE && !(rule->nodes & 1U << at);
        if (text && !*is_hard)
            continue;

        g_autofree char *nodes = format_node_names(cluster, *is_hard ? rule->nodes : best);
        text_set_printf(&text, "%s is on %s, not on %s",
                        rule_guest_at_index(cluster->rules, member)->name,
                        cluster->nodes[at].name, nodes);
    }
    return text;
}

guint32 placement_rule_best_nodes(const PlacementRule *rule, guint32 among)
{
    guint32 best = 0;
    int top = -1;
    for (guint node = 0; node < PLACEMENT_NODES_MAX; node++) {
        if (!(rule->nodes & among & 1U << node) || rule->priorities[node] < top)
            continue;
        best = (rule->priorities[node] > top ? 0 : best) | 1U << node;
        top = rule->priorities[node];
    }
    return best;
}

char *placement_rule_describe_violation(const PlacementCluster *cluster,
                                        const PlacementRule *rule, gboolean *is_hard)
{
    const PlacementMember *on[PLACEMENT_NODES_MAX] = {0};
    guint last = PLACEMENT_NONE;
    *is_hard = FALSE;
    if (placement_rule_kind_has_nodes(rule->kind))
        return describe_node_affinity_violation(cluster, rule, is_hard);

    for (guint i = 0; i < rule->members->len; i++) {
        guint index = g_array_index(rule->members, guint, i), at = cluster->at[index];
        const PlacementMember *member = rule_guest_at_index(cluster->rules, index);
        if (at >= cluster->count)
            continue;

        *is_hard = TRUE;
        if (rule->kind == PLACEMENT_APART && on[at])
            return g_strdup_printf("%s and %s are both on %s", on[at]->name, member->name,
                                   cluster->nodes[at].name);
        if (rule->kind == PLACEMENT_TOGETHER && last != PLACEMENT_NONE && last != at)
            return g_strdup_printf("%s is on %s, and %s on %s", on[last]->name,
                                   cluster->nodes[last].name, member->name,
                                   cluster->nodes[at].name);
        on[at] = member;
        last = at;
    }

    *is_hard = FALSE;
    return NULL;
}
