#include "backend/placement/unit.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

/* ---- units: guests that move together ---- */

static void guest_group_free(gpointer data)
{
    PlacementGuestGroup *unit = data;
    g_array_unref(unit->members);
    g_free(unit);
}

static void guest_group_add_guest(PlacementGuestGroup *unit, guint index)
{
    const PlacementMovable *guest = &unit->all[index];
    g_array_append_val(unit->members, index);
    unit->whole.ha |= guest->guest.ha;
    unit->whole.runs |= guest->guest.runs;
    unit->whole.memory += guest->guest.memory;
    unit->whole.priority = MAX(unit->whole.priority, guest->guest.priority);
    unit->pinned = unit->pinned ? unit->pinned : guest->pinned;
    unit->restarts |= guest->restarts;
    unit->load += guest->load;
    unit->most_cpu += guest->most_cpu;

    for (guint node = 0; node < PLACEMENT_NODES_MAX; node++) {
        PlacementMissing *all = &unit->whole.gaps[node];
        const PlacementMissing *own = &guest->guest.gaps[node];
        if (guest->guest.here & 1U << node)
            continue;
        if (!all->disks) {
            all->disks = own->disks;
            all->disks_absent = own->disks_absent;
        }
        all->others = all->others ? all->others : own->others;
        all->namesake = all->namesake ? all->namesake : own->namesake;
        all->unknown |= own->unknown;
    }
}

GPtrArray *placement_bundle_guests_by_group(const PlacementCluster *cluster,
                                            const PlacementMovable *guests, guint count)
{
    GPtrArray *units = g_ptr_array_new_with_free_func(guest_group_free);
    g_autoptr(GHashTable) of_group = g_hash_table_new(NULL, NULL);
    for (guint i = 0; i < count; i++) {
        const PlacementGuest *needs = &guests[i].guest;
        const PlacementMember *group =
            placement_rules_find_affinity_group(cluster->rules, needs->number);
        PlacementGuestGroup *unit = group ? g_hash_table_lookup(of_group, group) : NULL;
        if (!needs->here)
            continue;

        if (!unit) {
            unit = g_new(PlacementGuestGroup, 1);
            *unit = (PlacementGuestGroup){.all = guests,
                                          .members = g_array_new(FALSE, FALSE, sizeof(guint)),
                                          .whole = {.name = needs->name,
                                                    .number = needs->number,
                                                    .priority = needs->priority,
                                                    .purpose = PLACEMENT_MIGRATION,
                                                    .group_policy = PLACEMENT_WITH_GROUP},
                                          .moved = PLACEMENT_NONE};
            g_ptr_array_add(units, unit);
            g_hash_table_insert(of_group, (gpointer)(gintptr)group, unit);
        }
        guest_group_add_guest(unit, i);
    }
    return units;
}

static void placement_move_clear(gpointer move)
{
    g_free(((PlacementMove *)move)->reason);
}

GArray *placement_moves_new(void)
{
    GArray *moves = g_array_new(FALSE, FALSE, sizeof(PlacementMove));
    g_array_set_clear_func(moves, placement_move_clear);
    return moves;
}

const char *placement_node_unavailable_reason(const PlacementNode *node)
{
    if (node->lost)
        return "is not seen";
    if (node->unresponsive_reason)
        return "does not answer";
    if (node->leaving)
        return "is going down";
    return node->maintenance ? "is in maintenance" : NULL;
}

static const PlacementGuest *guest_group_nth_guest(const PlacementGuestGroup *unit, guint index)
{
    return &unit->all[g_array_index(unit->members, guint, index)].guest;
}

static guint planned_node_of_guest(const PlacementGuestGroup *unit, guint index)
{
    return unit->moved != PLACEMENT_NONE
               ? unit->moved
               : (guint)g_bit_nth_lsf(guest_group_nth_guest(unit, index)->here, -1);
}

guint32 placement_get_nodes_of_guest_group(const PlacementGuestGroup *unit)
{
    guint32 nodes = 0;
    for (guint i = 0; i < unit->members->len; i++)
        nodes |= 1U << planned_node_of_guest(unit, i);
    return nodes;
}

gboolean placement_rank_allows_auto_move(const PlacementRank *rank, gboolean copies)
{
    return rank->verdict <= (copies ? PLACEMENT_COPIES : PLACEMENT_FITS);
}

void placement_simulate_guest_group_move(PlacementGuestGroup *unit, PlacementCluster *cluster,
                                         guint node, GArray *moves, const char *reason)
{
    for (guint i = 0; i < unit->members->len; i++) {
        const PlacementGuest *guest = guest_group_nth_guest(unit, i);
        PlacementMove move = {g_array_index(unit->members, guint, i),
                              planned_node_of_guest(unit, i), node};
        PlacementNode *from = &cluster->nodes[move.from];
        if (move.from == node)
            continue;

        *(guest->runs ? &from->running : &from->stopped) -= guest->memory;
        placement_add_guest_to_node(cluster, guest, node);
        if (moves) {
            move.reason = g_strdup(reason);
            g_array_append_val(moves, move);
        }
    }

    unit->moved = node;
}

/* Takes ownership of reason. */
static void record_blocked_migration(GArray *moves, const PlacementGuestGroup *unit,
                                     char *reason)
{
    PlacementMove move = {g_array_index(unit->members, guint, 0),
                          planned_node_of_guest(unit, 0), PLACEMENT_NONE, reason};
    g_array_append_val(moves, move);
}

/* Returns why the guests in `unit` cannot move to any node, or NULL. */
static char *find_move_obstacle(const PlacementCluster *cluster,
                                const PlacementGuestGroup *unit, gboolean in_maintenance)
{
    for (guint i = 0; i < unit->members->len; i++) {
        PlacementNode node = cluster->nodes[planned_node_of_guest(unit, i)];
        node.maintenance = node.maintenance && !in_maintenance;
        const char *reason = placement_node_unavailable_reason(&node);
        if (reason)
            return g_strdup_printf("%s %s", node.name, reason);
    }
    return g_strdup(unit->pinned);
}

/* ---- fixing rule violations ---- */

/* The rounds in which guests migrate to fix rule violations, most urgent first. A guest whose
 * own rules are satisfied moves for another guest's sake only in the last round. */
typedef enum { REPAIR_OWN, REPAIR_APART, REPAIR_APART_AT_A_COST, REPAIR_ROUNDS } RepairRound;

typedef struct {
    char *reason;       /* why the guest should move; NULL if it need not */
    RepairRound round;  /* earliest round of rule repair in which the guest may migrate */
    gboolean mandatory; /* FALSE: only a failback */
    int preference;     /* score that the guest's rules give its current node */
} MoveNeed;

static char *describe_affinity_violation(const PlacementCluster *cluster,
                                         const PlacementGuestGroup *unit)
{
    const PlacementMember *group =
        placement_rules_find_affinity_group(cluster->rules, unit->whole.number);
    gboolean is_hard;
    PTR_EACH (const PlacementRule, rule, group->rules) {
        g_autofree char *breach = placement_rule_describe_violation(cluster, rule, &is_hard);
        if (rule->kind == PLACEMENT_TOGETHER && breach)
            return g_strdup_printf("the rule %s is broken: %s", rule->name, breach);
    }
    return g_strdup("its group is split");
}

static MoveNeed find_reason_to_move(const PlacementCluster *cluster,
                                    const PlacementGuestGroup *unit)
{
    guint32 nodes = placement_get_nodes_of_guest_group(unit);
    if (nodes & (nodes - 1))
        return (MoveNeed){describe_affinity_violation(cluster, unit), REPAIR_OWN, TRUE, 0};

    const PlacementRuleResult now =
        placement_rules_evaluate(cluster, &unit->whole, planned_node_of_guest(unit, 0));
    if (now.violated_rule)
        return (MoveNeed){placement_rule_result_text(cluster, &now),
                          now.other ? REPAIR_APART : REPAIR_OWN, TRUE,
                          now.other ? now.preference : 0};

    const PlacementRule *rule =
        placement_find_failback_rule(cluster->rules, unit->whole.number);
    for (guint node = 0; rule && node < cluster->count; node++) {
        const PlacementRuleResult there = placement_rules_evaluate(cluster, &unit->whole, node);
        if (there.preference > now.preference && (!there.violated_rule || there.other))
            return (MoveNeed){g_strdup_printf("it fails back, by the rule %s", rule->name),
                              REPAIR_OWN, FALSE, now.preference};
    }
    return (MoveNeed){0};
}

static guint count_guests_to_move_to_node(const PlacementGuestGroup *unit, guint node)
{
    guint count = 0;
    for (guint i = 0; i < unit->members->len; i++)
        count += planned_node_of_guest(unit, i) != node;
    return count;
}

/* Returns the suitable node that needs the fewest migrations; placement's order breaks ties.
 * With a failback rule the preferred node wins: failback would move the guest there anyway. */
static guint choose_target_node(const PlacementCluster *cluster,
                                const PlacementGuestGroup *unit, int least, gboolean copies)
{
    const Placement placement = placement_choose_node(cluster, &unit->whole);
    gboolean returns = placement_find_failback_rule(cluster->rules, unit->whole.number) != NULL;

    const PlacementRank *best = NULL;
    for (const PlacementRank *rank = placement.ranks; rank < placement.ranks + cluster->count;
         rank++) {
        if (!placement_rank_allows_auto_move(rank, copies) || rank->preference < least)
            continue;
        if (!best || (returns && rank->preference != best->preference
                          ? rank->preference > best->preference
                          : count_guests_to_move_to_node(unit, rank->node) <
                                count_guests_to_move_to_node(unit, best->node)))
            best = rank;
    }
    return best ? best->node : PLACEMENT_NONE;
}

static gboolean try_move_to_satisfy_rules(PlacementCluster *cluster, PlacementGuestGroup *unit,
                                          RepairRound round, gboolean copies, GArray *moves)
{
    const MoveNeed need =
        unit->moved == PLACEMENT_NONE ? find_reason_to_move(cluster, unit) : (MoveNeed){0};
    g_autofree char *reason = need.reason;
    g_autofree char *obstacle = reason ? find_move_obstacle(cluster, unit, FALSE) : NULL;
    if (!reason || obstacle || need.round > round)
        return FALSE;

    int least = !need.mandatory                  ? need.preference + 1
                : round < REPAIR_APART_AT_A_COST ? need.preference
                                                 : 0;
    guint node = choose_target_node(cluster, unit, least, copies);
    if (node != PLACEMENT_NONE)
        placement_simulate_guest_group_move(unit, cluster, node, moves, reason);
    return node != PLACEMENT_NONE;
}

#define COPY_DISKS "copy the disks, with --with-disks"

/* Explains why the guests cannot move to any of the nodes that would satisfy their rules. */
static char *describe_move_obstacles(const PlacementCluster *cluster,
                                     const PlacementGuestGroup *unit, const MoveNeed *need)
{
    char *obstacle = find_move_obstacle(cluster, unit, FALSE);
    if (obstacle)
        return obstacle;

    const Placement placement = placement_choose_node(cluster, &unit->whole);
    GString *text = g_string_new(NULL);
    for (const PlacementRank *rank = placement.ranks; rank < placement.ranks + cluster->count;
         rank++) {
        g_autofree char *objection = placement_why_node_unsuitable(cluster, &unit->whole, rank);
        if (*objection && count_guests_to_move_to_node(unit, rank->node) > 0 &&
            (need->mandatory || rank->preference > need->preference))
            text_append_item(text, "; ", "%s %s", cluster->nodes[rank->node].name, objection);
    }

    if (!text->len)
        g_string_append(text, "it has been moved once already");

    const int least = need->mandatory ? 0 : need->preference + 1;
    if (unit->moved == PLACEMENT_NONE &&
        choose_target_node(cluster, unit, least, TRUE) != PLACEMENT_NONE)
        g_string_append(text, ": " COPY_DISKS);
    return g_string_free(text, FALSE);
}

/* Of two guests that must be separated, the one that is cheaper to migrate moves. */
static gint compare_migration_cost(gconstpointer a, gconstpointer b)
{
    const PlacementGuestGroup *one = *(PlacementGuestGroup *const *)a,
                              *two = *(PlacementGuestGroup *const *)b;
    if (one->members->len != two->members->len)
        return one->members->len < two->members->len ? -1 : 1;
    if (one->whole.runs != two->whole.runs)
        return one->whole.runs ? 1 : -1;
    if (one->restarts != two->restarts)
        return one->restarts ? 1 : -1;
    return -placement_compare_guests(&one->whole, &two->whole);
}

static gint compare_migration_cost_desc(gconstpointer a, gconstpointer b)
{
    return compare_migration_cost(b, a);
}

/* Plans migrations that fix placement violations, visiting the units (guests that move
 * together) in `order`. *stays counts the units that should move but cannot. */
static GArray *plan_moves_to_fix_rule_violations(PlacementCluster *cluster,
                                                 const PlacementMovable *guests, guint count,
                                                 gboolean copies, GCompareFunc order,
                                                 guint *stays)
{
    g_autoptr(GPtrArray) units = placement_bundle_guests_by_group(cluster, guests, count);
    GArray *moves = placement_moves_new();
    g_ptr_array_sort(units, order);

    /* A move may free a node, so restart at the most urgent RepairRound. No guest moves
     * twice. */
    for (guint round = REPAIR_OWN; round < REPAIR_ROUNDS;) {
        gboolean moved = FALSE;
        PTR_EACH (PlacementGuestGroup, unit, units)
            moved |= try_move_to_satisfy_rules(cluster, unit, round, copies, moves);
        round = moved ? REPAIR_OWN : round + 1;
    }

    PTR_EACH (const PlacementGuestGroup, unit, units) {
        const MoveNeed need = find_reason_to_move(cluster, unit);
        if (need.reason)
            record_blocked_migration(moves, unit,
                                     describe_move_obstacles(cluster, unit, &need));
        *stays += need.reason != NULL;
        g_free(need.reason);
    }
    return moves;
}

/* Moves the cheapest guests first. If one takes the only node that a group could move to, tries
 * again with the groups first. */
GArray *placement_plan_rule_repair(PlacementCluster *cluster, const PlacementMovable *guests,
                                   guint count, gboolean copies)
{
    PlacementCluster other = *cluster;
    guint stays = 0, other_stays = 0;
    g_autoptr(GArray) moves = plan_moves_to_fix_rule_violations(cluster, guests, count, copies,
                                                                compare_migration_cost, &stays);
    g_autoptr(GArray) other_moves =
        stays ? plan_moves_to_fix_rule_violations(&other, guests, count, copies,
                                                  compare_migration_cost_desc, &other_stays)
              : NULL;
    if (other_stays >= stays)
        return g_steal_pointer(&moves);

    *cluster = other;
    return g_steal_pointer(&other_moves);
}

/* ---- migrations that users request ---- */

static char *explain_migration_refusal(const PlacementCluster *cluster,
                                       const PlacementGuest *guest, guint node,
                                       gboolean heeds_failback)
{
    const PlacementRuleResult there = placement_rules_evaluate(cluster, guest, node);
    if (there.violated_rule) {
        g_autofree char *text = placement_rule_result_text(cluster, &there);
        const char *name = there.violated_rule->name;
        if (there.violated_rule->kind == PLACEMENT_TOGETHER)
            return g_strdup_printf("%s. Move them all with 'gantry rule move %s %s'", text,
                                   name, cluster->nodes[node].name);
        return g_strdup_printf("%s. Choose another node, or see 'gantry rule show %s'", text,
                               name);
    }

    const PlacementRule *rule = placement_find_failback_rule(cluster->rules, guest->number);
    if (!rule || !heeds_failback)
        return NULL;

    PlacementGuest after = *guest;
    after.here = after.named = after.tried = 0;
    after.group_policy = PLACEMENT_WITH_GROUP;
    const Placement placement = placement_choose_node(cluster, &after);
    for (const PlacementRank *rank = placement.ranks; rank < placement.ranks + cluster->count;
         rank++)
        if (placement_rank_allows_auto_move(rank, FALSE) && rank->preference > there.preference)
            return g_strdup_printf("the rule %s prefers %s, and would move it there at once. "
                                   "Run 'gantry rule set %s failback=no' first",
                                   rule->name, cluster->nodes[rank->node].name, rule->name);
    return NULL;
}

char *placement_explain_forbidden_move(const PlacementCluster *cluster,
                                       const PlacementGuest *guest, guint node)
{
    return explain_migration_refusal(cluster, guest, node,
                                     guest->group_policy == PLACEMENT_ALONE);
}

static void plan_move_of_affinity_group(PlacementCluster *cluster, PlacementGuestGroup *unit,
                                        guint node, gboolean copies, GArray *moves)
{
    char *reason = find_move_obstacle(cluster, unit, TRUE);
    reason = reason ? reason : explain_migration_refusal(cluster, &unit->whole, node, TRUE);

    unit->whole.named = 1U << node;
    const PlacementRank rank = placement_choose_node(cluster, &unit->whole).ranks[0];
    if (!reason && !placement_rank_allows_auto_move(&rank, copies)) {
        g_autofree char *objection =
            placement_why_node_unsuitable(cluster, &unit->whole, &rank);
        reason = g_strdup_printf("%s %s%s", cluster->nodes[node].name, objection,
                                 rank.verdict == PLACEMENT_COPIES ? ": " COPY_DISKS : "");
    }

    if (reason)
        record_blocked_migration(moves, unit, reason);
    else
        placement_simulate_guest_group_move(unit, cluster, node, moves, "its group goes there");
}

GArray *placement_plan_group_move(PlacementCluster *cluster, const PlacementMovable *guests,
                                  guint count, int number, guint node, gboolean copies)
{
    g_autoptr(GPtrArray) units = placement_bundle_guests_by_group(cluster, guests, count);
    GArray *moves = placement_moves_new();
    PTR_EACH (PlacementGuestGroup, unit, units) {
        for (guint k = 0; k < unit->members->len; k++)
            if (guest_group_nth_guest(unit, k)->number == number &&
                count_guests_to_move_to_node(unit, node) > 0)
                plan_move_of_affinity_group(cluster, unit, node, copies, moves);
    }
    return moves;
}
