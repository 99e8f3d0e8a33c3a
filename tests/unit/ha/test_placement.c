/* Which node a guest goes to, and the words for it. */
#include "backend/placement/moves.h"

#define GIB (G_GINT64_CONSTANT(1) << 30)

/* The guest is on a; c has more memory free than b. */
typedef struct {
    PlacementCluster cluster;
    PlacementGuest guest;
} Case;

static Case usual(PlacementPurpose purpose)
{
    return (Case){
        {3,
         {{"a", .memory = 64 * GIB},
          {"b", .memory = 16 * GIB, .running = 8 * GIB},
          {"c", .memory = 32 * GIB, .running = 20 * GIB}}},
        {"web", .purpose = purpose, .ha = TRUE, .runs = TRUE, .memory = 3 * GIB, .here = 1}};
}

static void expect(const Case *one, guint node, const char *words)
{
    const Placement placement = placement_choose_node(&one->cluster, &one->guest);
    g_autofree char *output = placement_explain_choice(&one->cluster, &one->guest, &placement);
    g_assert_cmpstr(output, ==, words);
    g_assert_cmpuint(placement.node, ==, node);
}

static void test_all_purposes_agree(void)
{
    for (PlacementPurpose purpose = 0; purpose <= PLACEMENT_MIGRATION; purpose++) {
        Case one = usual(purpose);
        expect(&one, 2, "c has the most free memory (12.0\u00a0GiB)");
        one.guest.gaps[2].others = "the bridge vmbr1";
        expect(&one, 1, "b has free memory (8.0\u00a0GiB); c lacks the bridge vmbr1");
    }
}

static void test_each_objection(void)
{
    static const struct {
        PlacementNode node;
        PlacementMissing gaps;
        guint32 tried;
        const char *words;
    } rows[] = {
        {{.lost = TRUE}, .words = "is not seen"},
        {{.leaving = TRUE}, .words = "is going down"},
        {{.maintenance = TRUE}, .words = "is in maintenance"},
        {{.unresponsive_reason = "timed out"}, .words = "does not answer: timed out"},
        {{.ha_error = "no watchdog"},
         .words = "can't run guests under high availability: no watchdog"},
        {.gaps = {.disks = "a replica", .disks_absent = TRUE}, .words = "lacks a replica"},
        {.gaps = {.disks = "/a", .others = "KVM"}, .words = "does not reach /a, and lacks KVM"},
        {.gaps.namesake = "ct/101", .words = "has another web, ct/101"},
        {.gaps.unknown = TRUE, .words = "could not tell whether it has what the guest needs"},
        {.tried = 4, .words = "has failed to start the guest"}};

    for (guint i = 0; i < G_N_ELEMENTS(rows); i++) {
        Case one = usual(PLACEMENT_FAILOVER);
        g_autofree char *words =
            g_strconcat("b has free memory (8.0\u00a0GiB); c ", rows[i].words, NULL);
        one.cluster.nodes[2] = rows[i].node;
        one.cluster.nodes[2].name = "c";
        one.cluster.nodes[2].memory = 99 * GIB;
        one.guest.gaps[2] = rows[i].gaps;
        one.guest.tried = rows[i].tried;

        expect(&one, 1, words);
    }
}

static void test_gaps_refuse_by_purpose(void)
{
    static const guint32 suitable[] = {[PLACEMENT_FAILOVER] = 0,
                                       [PLACEMENT_CREATION] = 0,
                                       [PLACEMENT_RECOVERY] = 4,
                                       [PLACEMENT_MIGRATION] = 6};

    for (PlacementPurpose purpose = 0; purpose <= PLACEMENT_MIGRATION; purpose++) {
        Case one = usual(purpose);
        one.guest.gaps[1].disks = "/disk";
        one.guest.gaps[2].others = "/iso";

        g_assert_cmpuint(placement_choose_node(&one.cluster, &one.guest).suitable, ==,
                         suitable[purpose]);
        if (purpose == PLACEMENT_FAILOVER)
            expect(&one, PLACEMENT_NONE,
                   "no other node can take it: c lacks /iso; b does not reach /disk");
        if (purpose == PLACEMENT_MIGRATION)
            expect(&one, 1,
                   "b has free memory (8.0\u00a0GiB), but needs a copy of the disks; c lacks "
                   "/iso");
    }
}

static void test_missing_facts_refuse_nobody(void)
{
    Case one = usual(PLACEMENT_FAILOVER);
    one.cluster.nodes[1] = (PlacementNode){"b"};
    one.cluster.nodes[2].lost = TRUE;
    expect(&one, 1, "b can take it; c is not seen");
}

static void test_watchdog_is_for_ha(void)
{
    Case one = usual(PLACEMENT_MIGRATION);
    one.cluster.nodes[2].ha_error = "no watchdog";
    g_assert_cmpuint(placement_choose_node(&one.cluster, &one.guest).node, ==, 1);
    one.guest.ha = FALSE;
    g_assert_cmpuint(placement_choose_node(&one.cluster, &one.guest).node, ==, 2);
}

static void test_named_node(void)
{
    Case one = usual(PLACEMENT_MIGRATION);
    one.cluster.nodes[1].maintenance = TRUE;
    one.guest.named = 2;
    expect(&one, 1, "b was named");
    one.guest.named = 1;
    expect(&one, PLACEMENT_NONE, "no other node can take it");
}

static void test_guests_are_spread(void)
{
    static const guint expected[] = {2, 2, 1, 2, 1, 2, 1};

    for (gboolean runs = FALSE; runs <= TRUE; runs++) {
        Case one = usual(PLACEMENT_MIGRATION);
        one.guest.runs = runs;
        for (guint i = 0; i < G_N_ELEMENTS(expected); i++) {
            g_assert_cmpuint(placement_choose_node(&one.cluster, &one.guest).node, ==,
                             expected[i]);
            placement_add_guest_to_node(&one.cluster, &one.guest, expected[i]);
        }
    }
}

static void test_memory_is_short(void)
{
    Case one = usual(PLACEMENT_FAILOVER);
    one.guest.memory = 13 * GIB;
    one.cluster.nodes[1].stopped = 9 * GIB;
    one.cluster.nodes[2].stopped = 20 * GIB;
    expect(&one, 2,
           "c has the most free memory (12.0\u00a0GiB, less than the guest's 13.0\u00a0GiB)");

    one.guest.runs = FALSE;
    expect(&one, 1, "b is the least overcommitted (1.0\u00a0GiB if all its guests run)");
}

static void test_largest_cluster(void)
{
    Case one = usual(PLACEMENT_FAILOVER);
    one.cluster.count = PLACEMENT_NODES_MAX;
    for (guint i = 0; i < PLACEMENT_NODES_MAX; i++)
        one.cluster.nodes[i] = (PlacementNode){"n", .lost = i < PLACEMENT_NODES_MAX - 1};

    const Placement placement = placement_choose_node(&one.cluster, &one.guest);
    g_autofree char *refusals =
        placement_describe_rejections(&one.cluster, &one.guest, &placement);
    g_assert_cmpuint(placement.node, ==, PLACEMENT_NODES_MAX - 1);
    g_assert_true(g_str_has_suffix(refusals, "n is not seen; and 22 more"));
}

static void test_order(void)
{
    const PlacementGuest sorted[] = {{.number = 103, .priority = 1, .memory = 1},
                                     {.number = 102, .memory = 2},
                                     {.number = 100, .memory = 1},
                                     {.number = 101, .memory = 1}};
    for (guint i = 1; i < G_N_ELEMENTS(sorted); i++) {
        g_assert_cmpint(placement_compare_guests(&sorted[i - 1], &sorted[i]), <, 0);
        g_assert_cmpint(placement_compare_guests(&sorted[i], &sorted[i - 1]), >, 0);
    }
}

/* Guests of random sizes on the first `crowded` of these equal nodes. The caller frees them. */
static PlacementMovable *scatter(GRand *random, PlacementCluster *cluster,
                                 PlacementBalance *balance, guint count, guint crowded)
{
    PlacementMovable *guests = g_new0(PlacementMovable, count);
    for (guint node = 0; node < cluster->count; node++) {
        cluster->nodes[node] = (PlacementNode){"n", .memory = 4096 * GIB};
        balance->capacity[node] = 100;
    }

    for (guint i = 0; i < count; i++) {
        guint node = (guint)g_rand_int_range(random, 0, (gint32)crowded);
        guests[i] = (PlacementMovable){{"g", (int)i, .purpose = PLACEMENT_MIGRATION,
                                        .runs = TRUE, .memory = GIB, .here = 1U << node},
                                       .load = g_rand_int_range(random, 1, 25)};
        placement_add_guest_to_node(cluster, &guests[i].guest, node);
        balance->load[node] += guests[i].load;
    }
    return guests;
}

enum { FEW_NODES = 3, FEW_GUESTS = 7, WAYS = 2187 /* 3 to the 7th */ };

/* By trying every distribution; G_MAXUINT: none is within the tolerance. */
static guint fewest_moves(const PlacementCluster *cluster, const PlacementMovable *guests,
                          PlacementBalance balance)
{
    guint fewest = G_MAXUINT;
    for (guint way = 0; way < WAYS; way++) {
        guint moved = 0;
        balance.load[0] = balance.load[1] = balance.load[2] = 0;
        for (guint i = 0, rest = way; i < FEW_GUESTS; i++, rest /= FEW_NODES) {
            balance.load[rest % FEW_NODES] += guests[i].load;
            moved += guests[i].guest.here != 1U << rest % FEW_NODES;
        }

        if (placement_get_load_imbalance(cluster, &balance) <= balance.tolerance)
            fewest = MIN(fewest, moved);
    }
    return fewest;
}

static void test_balance_is_shortest(void)
{
    g_autoptr(GRand) random = g_rand_new_with_seed(1);
    for (guint round = 0; round < 300; round++) {
        PlacementCluster cluster = {FEW_NODES};
        PlacementBalance balance = {.tolerance = 0.055, .limit = 50};
        g_autofree PlacementMovable *guests =
            scatter(random, &cluster, &balance, FEW_GUESTS, 1 + round % FEW_NODES);
        guint fewest = fewest_moves(&cluster, guests, balance);
        double before = placement_get_load_imbalance(&cluster, &balance);

        g_autoptr(GArray) moves =
            placement_plan_balancing(&cluster, guests, FEW_GUESTS, &balance);
        g_assert_cmpfloat(placement_get_load_imbalance(&cluster, &balance), <=,
                          fewest == G_MAXUINT ? before : balance.tolerance);
        if (fewest != G_MAXUINT)
            g_assert_cmpuint(moves->len, ==, fewest);
    }
}

static void test_balance_of_largest_cluster(void)
{
    g_autoptr(GRand) random = g_rand_new_with_seed(1);
    PlacementCluster cluster = {PLACEMENT_NODES_MAX};
    PlacementBalance balance = {.tolerance = 0.1, .limit = 50};
    g_autofree PlacementMovable *guests =
        scatter(random, &cluster, &balance, 5000, PLACEMENT_NODES_MAX - 1);
    double before = placement_get_load_imbalance(&cluster, &balance);

    g_autoptr(GArray) moves = placement_plan_balancing(&cluster, guests, 5000, &balance);
    g_assert_cmpuint(moves->len, ==, balance.limit);
    g_assert_cmpfloat(placement_get_load_imbalance(&cluster, &balance), <, before);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/placement/all-purposes-agree", test_all_purposes_agree);
    g_test_add_func("/placement/each-objection", test_each_objection);
    g_test_add_func("/placement/gaps-refuse-by-purpose", test_gaps_refuse_by_purpose);
    g_test_add_func("/placement/missing-facts-refuse-nobody", test_missing_facts_refuse_nobody);
    g_test_add_func("/placement/watchdog-is-for-ha", test_watchdog_is_for_ha);
    g_test_add_func("/placement/named-node", test_named_node);
    g_test_add_func("/placement/guests-are-spread", test_guests_are_spread);
    g_test_add_func("/placement/memory-is-short", test_memory_is_short);
    g_test_add_func("/placement/largest-cluster", test_largest_cluster);
    g_test_add_func("/placement/order", test_order);
    g_test_add_func("/placement/balance-is-shortest", test_balance_is_shortest);
    g_test_add_func("/placement/balance-of-largest-cluster", test_balance_of_largest_cluster);
    return g_test_run();
}
