/* The simulated cluster: what the agent gathers for the planning code, and does with its
 * answers. */
#include "tests/sim/scenario.h"

#include <stdio.h>

enum { AWAY_MINUTES = 10, ROUNDS_MAX = 1000, MEND_TRIES = 3, BALANCE_LIMIT = 50 };

static ScenarioGuest *guest_at(const Scenario *scenario, guint index)
{
    return scenario->guests->pdata[index];
}

ScenarioGuest *scenario_guest(const Scenario *scenario, const char *name)
{
    for (guint i = 0; i < scenario->guests->len; i++)
        if (g_strcmp0(guest_at(scenario, i)->name, name) == 0)
            return guest_at(scenario, i);
    return NULL;
}

gboolean scenario_is_member(const Scenario *scenario, guint node)
{
    guint present = 0;
    for (guint i = 0; i < scenario->count; i++)
        present += scenario->nodes[i].on && scenario->nodes[i].linked;
    return scenario->nodes[node].on && scenario->nodes[node].linked &&
           present > scenario->count / 2;
}

static gboolean is_frozen(const Scenario *scenario)
{
    return scenario->now < scenario->frozen_until;
}

static gboolean may_hold_lease(const Scenario *scenario, guint node)
{
    return scenario_is_member(scenario, node) ||
           scenario->now < scenario->nodes[node].held_until;
}

/* ---- the facts ---- */

static gboolean is_to_run(const ScenarioGuest *guest)
{
    return guest->ha ? guest->wanted : guest->runs;
}

static PlacementGuest needs_of(const ScenarioGuest *guest, PlacementPurpose purpose)
{
    PlacementGuest needs = {guest->name, guest->number,    guest->priority, purpose,
                            guest->ha,   is_to_run(guest), guest->memory,   1U << guest->node,
                            0,           guest->tried};
    for (guint node = 0; node < PLACEMENT_NODES_MAX; node++)
        needs.gaps[node].disks = guest->lacks & 1U << node ? "its disks" : NULL;
    return needs;
}

static void gather_rules(Scenario *scenario, PlacementCluster *cluster)
{
    placement_rules_free(scenario->built);
    cluster->rules = scenario->built = placement_rules_new();

    for (guint i = 0; i < scenario->rules->len; i++) {
        const ScenarioRule *given = scenario->rules->pdata[i];
        PlacementRule *rule =
            placement_rules_add(scenario->built, given->rule.name, given->rule.kind);
        rule->nodes = given->rule.nodes;
        rule->failback = given->rule.failback;
        for (guint node = 0; node < scenario->count; node++)
            rule->priorities[node] = given->rule.priorities[node];

        for (char **name = given->guests; *name; name++) {
            const ScenarioGuest *guest = scenario_guest(scenario, *name);
            PlacementMember *member =
                guest ? placement_rules_add_guest(scenario->built, rule, guest->number, *name)
                      : NULL;
            if (!member)
                continue;
            member->unfit = guest->lacks;
            cluster->at[placement_rules_index_of_guest(scenario->built, guest->number)] =
                (guint8)guest->node;
        }
    }

    placement_rules_build_groups(scenario->built);
}

static void gather(Scenario *scenario, PlacementCluster *cluster)
{
    *cluster = (PlacementCluster){.count = scenario->count};
    for (guint i = 0; i < scenario->count; i++) {
        const ScenarioNode *node = &scenario->nodes[i];
        cluster->nodes[i] = (PlacementNode){.name = node->name,
                                            .lost = !scenario_is_member(scenario, i),
                                            .leaving = node->away != HA_STAYS,
                                            .maintenance = node->maintenance,
                                            .memory = node->memory};
    }

    for (guint i = 0; i < scenario->guests->len; i++) {
        const ScenarioGuest *guest = guest_at(scenario, i);
        PlacementNode *node = &cluster->nodes[guest->node];
        *(is_to_run(guest) ? &node->running : &node->stopped) += guest->memory;
    }

    gather_rules(scenario, cluster);
}

static HaGuest view_of(const ScenarioGuest *guest)
{
    return (HaGuest){.node = guest->node,
                     .to = LEASE_NODES_MAX,
                     .needs = needs_of(guest, PLACEMENT_FAILOVER),
                     .claimed = guest->claimed,
                     .runs = guest->runs,
                     .busy = !guest->ha,
                     .failures = guest->failures,
                     .restarts = guest->restarts,
                     .moved = guest->moved,
                     .moves = guest->moves};
}

const char *scenario_state(Scenario *scenario, const ScenarioGuest *guest)
{
    HaView view = {0};
    const HaGuest seen = view_of(guest);
    if (guest->runs || !is_to_run(guest))
        return guest->runs ? "running" : "stopped";
    gather(scenario, &view.cluster);
    return ha_guest_has_failed(&view, &seen) ? "failed" : "down";
}

/* ---- what happens to guests ---- */

static gboolean strikes(ScenarioFault *fault, guint node)
{
    if (!fault->count || !(fault->nodes & 1U << node))
        return FALSE;
    fault->count--;
    return TRUE;
}

static void start(const Scenario *scenario, ScenarioGuest *guest)
{
    guest->runs = !strikes(&guest->bad_starts, guest->node);
    printf("  %s %s on %s\n", guest->name, guest->runs ? "starts" : "fails to start",
           scenario->nodes[guest->node].name);
    guest->failures++;
    if (guest->runs)
        guest->failures = guest->moved = guest->tried = 0;
}

static void end_guests(const Scenario *scenario, guint node, gboolean all, const char *how)
{
    for (guint i = 0; i < scenario->guests->len; i++) {
        ScenarioGuest *guest = guest_at(scenario, i);
        if (guest->node != node || !(all || guest->ha))
            continue;

        if (guest->runs)
            printf("  %s %s on %s\n", guest->name, how, scenario->nodes[node].name);
        guest->runs = guest->claimed = FALSE;
    }
}

static gboolean migrate(Scenario *scenario, ScenarioGuest *guest, guint node,
                        const char *reason)
{
    gboolean fails = strikes(&guest->bad_migrations, guest->node);
    printf("  %s %s from %s to %s: %s\n", guest->name, fails ? "fails to migrate" : "migrates",
           scenario->nodes[guest->node].name, scenario->nodes[node].name, reason);
    if (fails)
        return FALSE;

    guest->node = node;
    guest->failures = 0;
    scenario->migrations++;
    return TRUE;
}

static void hand_over(Scenario *scenario, const HaView *view, const HaAction *action)
{
    ScenarioGuest *guest = guest_at(scenario, action->guest);
    g_autofree char *reason = placement_explain_choice(
        &view->cluster, &view->guests[action->guest].needs, &action->placement);
    printf("  %s is given to %s: %s\n", guest->name, scenario->nodes[action->node].name,
           reason);

    scenario->ran_twice |= guest->runs;
    if (guest->node == view->own && guest->failures > guest->restarts) {
        guest->tried |= 1U << guest->node;
        guest->moved++;
    }

    guest->node = action->node;
    guest->claimed = FALSE;
    guest->failures = 0;
}

/* One turn of that node's manager. Returns whether it did anything. */
static gboolean manage(Scenario *scenario, guint own, gboolean leads)
{
    g_autofree HaGuest *guests = g_new(HaGuest, scenario->guests->len + 1);
    g_autofree HaAction *acts = g_new(HaAction, scenario->guests->len + 1);
    HaView view = {.own = own,
                   .manages = leads,
                   .leased = TRUE,
                   .frozen = is_frozen(scenario),
                   .guest_count = scenario->guests->len,
                   .guests = guests};

    gather(scenario, &view.cluster);
    for (guint i = 0; i < scenario->count; i++)
        view.nodes[i] =
            (HaNode){scenario->nodes[i].away, may_hold_lease(scenario, i) ? 0 : LEASE_LONGEST};
    for (guint i = 0; i < scenario->guests->len; i++)
        guests[i] = view_of(guest_at(scenario, i));

    guint count = ha_plan_actions(&view, acts);
    for (guint i = 0; i < count; i++) {
        if (acts[i].kind == HA_CLAIM)
            guest_at(scenario, acts[i].guest)->claimed = TRUE;
        else if (acts[i].kind == HA_START)
            start(scenario, guest_at(scenario, acts[i].guest));
        else
            hand_over(scenario, &view, &acts[i]);
    }
    return count > 0;
}

/* ---- plans ---- */

/* The caller frees them. */
static PlacementMovable *movers_of(const Scenario *scenario, gboolean by_cpu)
{
    PlacementMovable *movers = g_new0(PlacementMovable, scenario->guests->len + 1);
    for (guint i = 0; i < scenario->guests->len; i++) {
        const ScenarioGuest *guest = guest_at(scenario, i);
        movers[i].guest = needs_of(guest, PLACEMENT_MIGRATION);
        movers[i].load = !is_to_run(guest) ? 0 : by_cpu ? guest->cpu : (double)guest->memory;
    }
    return movers;
}

/* Returns how many migrations were tried. */
static guint run_moves(Scenario *scenario, const GArray *moves)
{
    guint count = 0;
    for (guint i = 0; i < moves->len; i++) {
        const PlacementMove *move = &g_array_index(moves, PlacementMove, i);
        if (move->to == PLACEMENT_NONE)
            continue;
        (void)migrate(scenario, guest_at(scenario, move->guest), move->to, move->reason);
        count++;
    }
    return count;
}

static gboolean mend(Scenario *scenario)
{
    PlacementCluster cluster;
    g_autofree PlacementMovable *movers = movers_of(scenario, FALSE);
    gather(scenario, &cluster);
    g_autoptr(GArray) moves =
        placement_plan_rule_repair(&cluster, movers, scenario->guests->len, FALSE);
    return run_moves(scenario, moves) > 0;
}

static void review_node(Scenario *scenario, guint index)
{
    ScenarioNode *node = &scenario->nodes[index];
    if (node->away == HA_RETURNS && scenario->now >= node->away_until)
        node->away = HA_STAYS;
    if (!may_hold_lease(scenario, index))
        end_guests(scenario, index, FALSE, "is killed");

    if (!scenario_is_member(scenario, index))
        return;
    node->held_until = scenario->frozen_until;
    if (node->refills && node->away == HA_STAYS) {
        node->refills = FALSE;
        g_free(scenario_undrain(scenario, index));
    }
}

void scenario_settle(Scenario *scenario)
{
    guint mended = 0;
    gboolean acts = TRUE;
    for (guint i = 0; i < scenario->count; i++)
        review_node(scenario, i);

    for (guint round = 0; acts; round++) {
        gboolean leads = TRUE;
        g_assert_cmpuint(round, <, ROUNDS_MAX);
        acts = FALSE;
        for (guint i = 0; i < scenario->count; i++) {
            if (!scenario_is_member(scenario, i))
                continue;
            acts |= manage(scenario, i, leads);
            leads = FALSE;
        }

        if (!acts && !is_frozen(scenario) && mended++ < MEND_TRIES)
            acts = mend(scenario);
    }
}

/* ---- what people do ---- */

char *scenario_check_rule(Scenario *scenario, const char *name)
{
    PlacementCluster cluster;
    gather(scenario, &cluster);
    return placement_rule_find_contradiction(&cluster,
                                             placement_rules_find_by_name(cluster.rules, name));
}

static char *migrate_as(Scenario *scenario, ScenarioGuest *guest, guint node,
                        PlacementGroupPolicy company)
{
    PlacementCluster cluster;
    PlacementGuest needs = needs_of(guest, PLACEMENT_MIGRATION);
    needs.group_policy = company;

    if (node == guest->node)
        return g_strdup("it is there already");
    if (!scenario_is_member(scenario, node) || !scenario_is_member(scenario, guest->node))
        return g_strdup("a node is not seen");

    gather(scenario, &cluster);
    char *reason = placement_explain_forbidden_move(&cluster, &needs, node);
    if (!reason)
        (void)migrate(scenario, guest, node, "it was asked for");
    return reason;
}

char *scenario_migrate(Scenario *scenario, ScenarioGuest *guest, guint node)
{
    return migrate_as(scenario, guest, node, PLACEMENT_ALONE);
}

char *scenario_move_group(Scenario *scenario, const ScenarioGuest *guest, guint node)
{
    PlacementCluster cluster;
    g_autofree PlacementMovable *movers = movers_of(scenario, FALSE);
    gather(scenario, &cluster);
    g_autoptr(GArray) moves = placement_plan_group_move(&cluster, movers, scenario->guests->len,
                                                        guest->number, node, FALSE);
    return run_moves(scenario, moves) || moves->len == 0
               ? NULL
               : g_strdup(g_array_index(moves, PlacementMove, 0).reason);
}

static gint compare_guests(gconstpointer a, gconstpointer b)
{
    const PlacementGuest one = needs_of(*(ScenarioGuest *const *)a, PLACEMENT_MIGRATION);
    const PlacementGuest two = needs_of(*(ScenarioGuest *const *)b, PLACEMENT_MIGRATION);
    return placement_compare_guests(&one, &two);
}

char *scenario_drain(Scenario *scenario, guint node, gboolean skips)
{
    PlacementCluster cluster;
    g_autoptr(GPtrArray) guests = g_ptr_array_new();
    g_autofree guint *targets = g_new(guint, scenario->guests->len + 1);
    if (!scenario_is_member(scenario, node))
        return g_strdup("the node is not seen");

    for (guint i = 0; i < scenario->guests->len; i++) {
        ScenarioGuest *guest = guest_at(scenario, i);
        if (guest->node == node && (!skips || (guest->ha && guest->runs)))
            g_ptr_array_add(guests, guest);
    }
    g_ptr_array_sort(guests, compare_guests);

    gather(scenario, &cluster);
    for (guint i = 0; i < guests->len; i++) {
        const PlacementGuest needs = needs_of(guests->pdata[i], PLACEMENT_MIGRATION);
        const Placement placement = placement_choose_node(&cluster, &needs);
        targets[i] = placement.node;
        if (placement.node != PLACEMENT_NONE)
            placement_add_guest_to_node(&cluster, &needs, placement.node);
        else if (!skips)
            return placement_explain_choice(&cluster, &needs, &placement);
    }

    scenario->nodes[node].maintenance = TRUE;
    for (guint i = 0; i < guests->len; i++) {
        ScenarioGuest *guest = guests->pdata[i];
        if (targets[i] != PLACEMENT_NONE &&
            migrate(scenario, guest, targets[i], "it is drained"))
            guest->drained_from = node;
    }
    return NULL;
}

char *scenario_undrain(Scenario *scenario, guint node)
{
    if (!scenario_is_member(scenario, node))
        return g_strdup("the node is not seen");

    scenario->nodes[node].maintenance = FALSE;
    for (guint i = 0; i < scenario->guests->len; i++) {
        ScenarioGuest *guest = guest_at(scenario, i);
        if (guest->drained_from != node)
            continue;
        guest->drained_from = PLACEMENT_NONE;
        g_free(migrate_as(scenario, guest, node, PLACEMENT_WITH_NODE));
    }
    return NULL;
}

char *scenario_balance(Scenario *scenario, gboolean by_cpu, double tolerance)
{
    PlacementCluster cluster;
    PlacementBalance balance = {.tolerance = tolerance, .limit = BALANCE_LIMIT};
    g_autofree PlacementMovable *movers = movers_of(scenario, by_cpu);
    if (is_frozen(scenario))
        return g_strdup("high availability is frozen");

    gather(scenario, &cluster);
    for (guint i = 0; i < scenario->count; i++)
        balance.capacity[i] =
            by_cpu ? scenario->nodes[i].cpus : (double)scenario->nodes[i].memory;
    for (guint i = 0; i < scenario->guests->len; i++)
        balance.load[guest_at(scenario, i)->node] += movers[i].load;

    g_autoptr(GArray) moves =
        placement_plan_balancing(&cluster, movers, scenario->guests->len, &balance);
    (void)run_moves(scenario, moves);
    return NULL;
}

void scenario_power(Scenario *scenario, guint node, gboolean on)
{
    scenario->nodes[node].on = on;
    if (on)
        scenario->nodes[node].away = HA_STAYS;
    else
        end_guests(scenario, node, TRUE, "loses its power");
}

void scenario_shut_down(Scenario *scenario, guint index, gboolean reboots)
{
    ScenarioNode *node = &scenario->nodes[index];
    if (scenario->policy == POLICY_MIGRATE && !is_frozen(scenario) && !node->maintenance) {
        g_free(scenario_drain(scenario, index, TRUE));
        node->refills = TRUE;
    }

    node->away =
        scenario->policy == POLICY_FREEZE || (reboots && scenario->policy != POLICY_FAILOVER)
            ? HA_RETURNS
            : HA_LEAVES;
    node->away_until = scenario->now + AWAY_MINUTES;

    end_guests(scenario, index, TRUE, "is shut down");
    scenario_settle(scenario);

    node->on = FALSE;
    scenario_settle(scenario);
    if (reboots)
        scenario_power(scenario, index, TRUE);
}
