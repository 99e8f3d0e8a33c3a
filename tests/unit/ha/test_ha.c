/* High availability: where the planner puts guests. */
#include "backend/ha/plan.h"

static HaView three_nodes(const HaGuest *guest)
{
    HaView view = {
        .manages = TRUE, .leased = TRUE, .cluster.count = 3, .guest_count = 1, .guests = guest};
    for (guint i = 0; i < view.cluster.count; i++)
        view.cluster.nodes[i].memory = (gint64)i + 1;
    return view;
}

static HaGuest guest_of(guint node)
{
    return (HaGuest){.node = node,
                     .to = LEASE_NODES_MAX,
                     .needs = {.ha = TRUE, .runs = TRUE, .here = 1U << node},
                     .claimed = TRUE,
                     .moves = 3};
}

/* -1: it is not given away. */
static int placed_on(const HaView *view)
{
    HaAction action;
    return ha_plan_actions(view, &action) == 1 && action.kind == HA_PLACE ? (int)action.node
                                                                          : -1;
}

static void test_retries_try_each_node_once(void)
{
    HaGuest guest = guest_of(0);
    HaView view = three_nodes(&guest);

    guest.failures = 1;
    g_assert_cmpint(placed_on(&view), ==, 2);

    guest.needs.tried = 1U << 2;
    g_assert_cmpint(placed_on(&view), ==, 1);

    guest.needs.tried |= 1U << 1;
    g_assert_cmpint(placed_on(&view), ==, -1);
    g_assert_true(ha_guest_has_failed(&view, &guest));
}

static void test_start_waits(void)
{
    HaAction action;
    HaGuest guest = guest_of(0);
    HaView view = three_nodes(&guest);
    g_assert_cmpuint(ha_plan_actions(&view, &action), ==, 1);
    guest.waits = TRUE;
    g_assert_cmpuint(ha_plan_actions(&view, &action), ==, 0);
}

static void test_lingering_guest_stays(void)
{
    HaGuest guest = guest_of(0);
    HaView view = three_nodes(&guest);
    view.nodes[0].away = HA_LEAVES;
    g_assert_cmpint(placed_on(&view), ==, 2);
    guest.lingers = TRUE;
    g_assert_cmpint(placed_on(&view), ==, -1);
}

static void test_least_overcommitted_node(void)
{
    HaGuest guest = guest_of(1);
    HaView view = three_nodes(&guest);
    view.nodes[1].out_at = LEASE_S(10);
    view.cluster.nodes[0].running = 500;
    view.cluster.nodes[2].running = 100;
    g_assert_cmpint(placed_on(&view), ==, 2);
}

static void test_outdated_node_gets_no_guest(void)
{
    HaGuest guest = guest_of(1);
    HaView view = three_nodes(&guest);
    view.nodes[1].out_at = LEASE_S(10);
    view.cluster.nodes[0].outdated = TRUE;
    g_assert_cmpint(placed_on(&view), ==, 2);

    view.cluster.nodes[0].outdated = FALSE;
    view.cluster.nodes[2].outdated = TRUE;
    g_assert_cmpint(placed_on(&view), ==, 0);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/plan/retries-try-each-node-once", test_retries_try_each_node_once);
    g_test_add_func("/plan/start-waits", test_start_waits);
    g_test_add_func("/plan/lingering-guest-stays", test_lingering_guest_stays);
    g_test_add_func("/plan/least-overcommitted-node", test_least_overcommitted_node);
    g_test_add_func("/plan/outdated-node-gets-no-guest", test_outdated_node_gets_no_guest);
    return g_test_run();
}
