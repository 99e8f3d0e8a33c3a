/* Checks whether rules can be satisfied at all: see placement_rule_find_contradiction() in
 * rules.h. */
#include "backend/placement/rules.h"

#include "backend/base/each.h"

/* Keeping groups apart is graph colouring. Rules that take more steps to refute are accepted,
 * and are later shown as broken. */
enum { STEPS_MAX = 200000 };

/* Adds the affinity group's rules of this kind to `blamed`, without duplicates. */
static void add_conflicting_rules(GPtrArray *blamed, const PlacementMember *group,
                                  PlacementRuleKind kind)
{
    PTR_EACH (PlacementRule, rule, group->rules)
        if (rule->kind == kind && !g_ptr_array_find(blamed, rule, NULL))
            g_ptr_array_add(blamed, rule);
}

/* Returns a message that names the conflicting rules. Frees reason. */
static char *format_rule_contradiction(const GPtrArray *blamed, char *reason)
{
    GString *text = g_string_new(blamed->len > 1 ? "the rules" : "the rule");
    for (guint i = 0; i < blamed->len; i++)
        g_string_append_printf(text, "%s %s",
                               i == 0                ? ""
                               : i + 1 < blamed->len ? ","
                                                     : " and",
                               ((const PlacementRule *)blamed->pdata[i])->name);
    g_string_append_printf(text, " %s: %s",
                           blamed->len > 1 ? "contradict each other" : "cannot be satisfied",
                           reason);
    g_free(reason);
    return g_string_free(text, FALSE);
}

/* ---- within one group ---- */

static guint32 nodes_allowed_for_group(const PlacementCluster *cluster,
                                       const PlacementMember *group)
{
    guint32 nodes = (guint32)((G_GUINT64_CONSTANT(1) << cluster->count) - 1);
    PTR_EACH (const PlacementRule, rule, group->rules)
        nodes &= rule->kind == PLACEMENT_REQUIRE ? rule->nodes : G_MAXUINT32;
    return nodes;
}

static char *find_node_rule_conflict(const PlacementCluster *cluster,
                                     const PlacementMember *group)
{
    guint32 allowed = nodes_allowed_for_group(cluster, group), best = allowed;
    PTR_EACH (const PlacementRule, rule, group->rules)
        if (placement_rule_kind_has_nodes(rule->kind))
            best &= placement_rule_best_nodes(rule, allowed);
    if (best)
        return NULL;

    g_autoptr(GPtrArray) blamed = g_ptr_array_new();
    add_conflicting_rules(blamed, group, PLACEMENT_REQUIRE);
    if (allowed)
        add_conflicting_rules(blamed, group, PLACEMENT_PREFER);
    add_conflicting_rules(blamed, group, PLACEMENT_TOGETHER);
    return format_rule_contradiction(
        blamed,
        g_strdup_printf(
            "they %s different nodes for %s%s", allowed ? "want" : "require", group->name,
            group->group_members->len > 1 ? " and the guests that stay with it" : ""));
}

static char *find_apart_rule_conflict(const PlacementRules *rules, const PlacementMember *group,
                                      PlacementRule *rule)
{
    const char *first = NULL;
    ARRAY_EACH (const guint, index, rule->kind == PLACEMENT_APART ? rule->members : NULL) {
        const PlacementMember *guest = rules->members->pdata[*index];
        if (placement_rules_affinity_group_head(rules, *index) != group)
            continue;
        if (!first) {
            first = guest->name;
            continue;
        }

        g_autoptr(GPtrArray) blamed = g_ptr_array_new();
        add_conflicting_rules(blamed, group, PLACEMENT_TOGETHER);
        g_ptr_array_add(blamed, rule);
        return format_rule_contradiction(
            blamed,
            g_strdup_printf("they keep %s and %s both together and apart", first, guest->name));
    }
    return NULL;
}

/* ---- between groups ---- */

typedef struct {
    const PlacementCluster *cluster;
    GPtrArray *groups; /* affinity groups linked, even indirectly, by anti-affinity rules */
    guint32 taken[PLACEMENT_RULED_MAX]; /* per affinity group: its node's bit; 0: none yet */
    guint steps;
} Colouring;

static void add_affinity_groups_of_rule(Colouring *colouring, const PlacementRule *rule)
{
    ARRAY_EACH (const guint, guest, rule->members) {
        const PlacementMember *group =
            placement_rules_affinity_group_head(colouring->cluster->rules, *guest);
        if (!g_ptr_array_find(colouring->groups, group, NULL))
            g_ptr_array_add(colouring->groups, (gpointer)(gintptr)group);
    }
}

static void add_anti_affinity_groups(Colouring *colouring)
{
    PTR_EACH (const PlacementMember, group, colouring->groups)
        PTR_EACH (const PlacementRule, rule, group->rules)
            if (rule->kind == PLACEMENT_APART)
                add_affinity_groups_of_rule(colouring, rule);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as there are groups */
static gboolean try_place_affinity_groups(Colouring *colouring, guint next)
{
    if (next == colouring->groups->len || ++colouring->steps > STEPS_MAX)
        return TRUE;

    const PlacementMember *group = colouring->groups->pdata[next];
    const PlacementRules *rules = colouring->cluster->rules;
    guint32 nodes = nodes_allowed_for_group(colouring->cluster, group);
    PTR_EACH (const PlacementRule, rule, group->rules)
        ARRAY_EACH (const guint, guest, rule->kind == PLACEMENT_APART ? rule->members : NULL)
            nodes &=
                ~colouring->taken[placement_rules_affinity_group_head(rules, *guest)->group];

    for (; nodes; nodes &= nodes - 1) {
        colouring->taken[group->group] = nodes & -nodes;
        if (try_place_affinity_groups(colouring, next + 1))
            return TRUE;
    }

    colouring->taken[group->group] = 0;
    return FALSE;
}

static void collect_node_and_affinity_rules(GPtrArray *blamed, const PlacementMember *group)
{
    add_conflicting_rules(blamed, group, PLACEMENT_REQUIRE);
    add_conflicting_rules(blamed, group, PLACEMENT_TOGETHER);
}

/* Detects a rule that keeps more guests apart than there are nodes: the usual contradiction,
 * and the slowest for try_place_affinity_groups() to find. */
static char *explain_too_few_nodes_for_rule(const PlacementCluster *cluster,
                                            PlacementRule *rule)
{
    guint32 nodes = 0;
    if (rule->kind != PLACEMENT_APART)
        return NULL;

    ARRAY_EACH (const guint, guest, rule->members)
        nodes |= nodes_allowed_for_group(
            cluster, placement_rules_affinity_group_head(cluster->rules, *guest));
    guint count = (guint)__builtin_popcount(nodes);
    if (rule->members->len <= count)
        return NULL;

    g_autoptr(GPtrArray) blamed = g_ptr_array_new();
    g_ptr_array_add(blamed, rule);
    ARRAY_EACH (const guint, guest, count < cluster->count ? rule->members : NULL)
        collect_node_and_affinity_rules(
            blamed, placement_rules_affinity_group_head(cluster->rules, *guest));
    return format_rule_contradiction(
        blamed,
        g_strdup_printf(
            "%u guests must run on separate nodes, and only %u node%s available to them",
            rule->members->len, count, count == 1 ? " is" : "s are"));
}

static char *explain_affinity_group_conflict(const PlacementCluster *cluster,
                                             const PlacementMember *group)
{
    char *reason = find_node_rule_conflict(cluster, group);
    for (guint i = 0; !reason && i < group->rules->len; i++)
        reason = find_apart_rule_conflict(cluster->rules, group, group->rules->pdata[i]);
    for (guint i = 0; !reason && i < group->rules->len; i++)
        reason = explain_too_few_nodes_for_rule(cluster, group->rules->pdata[i]);
    return reason;
}

char *placement_rule_find_contradiction(const PlacementCluster *cluster,
                                        const PlacementRule *rule)
{
    g_autoptr(GPtrArray) groups = g_ptr_array_new(), blamed = g_ptr_array_new();
    Colouring colouring = {.cluster = cluster, .groups = groups};
    char *reason = NULL;

    add_affinity_groups_of_rule(&colouring, rule);
    for (guint i = 0; !reason && i < groups->len; i++)
        reason = explain_affinity_group_conflict(cluster, groups->pdata[i]);
    if (reason || rule->kind == PLACEMENT_PREFER)
        return reason;

    add_anti_affinity_groups(&colouring);
    if (try_place_affinity_groups(&colouring, 0))
        return NULL;

    PTR_EACH (const PlacementMember, group, groups) {
        add_conflicting_rules(blamed, group, PLACEMENT_APART);
        collect_node_and_affinity_rules(blamed, group);
    }
    return format_rule_contradiction(
        blamed, g_strdup("there are too few nodes to keep all their guests apart"));
}
