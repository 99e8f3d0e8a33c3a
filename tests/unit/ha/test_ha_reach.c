/* Questions to other nodes (agent/ha/placement/reach.h) that are open when the agent stops. */
#include "agent/cluster/cluster.h"
#include "agent/core/worker.h"
#include "agent/ha/placement/reach.h"

static GHashTable *lost;

GHashTable *__wrap_cluster_manager_lost_nodes(const ClusterManager *manager);
GHashTable *__wrap_cluster_manager_lost_nodes(const ClusterManager *manager)
{
    return lost;
}

static gpointer do_nothing(gpointer data, GError **error)
{
    g_atomic_int_inc((int *)data);
    return NULL;
}

static void on_answers(const json_t *answers, gpointer user)
{
    g_assert_not_reached();
}

static void count_drop(gpointer user)
{
    ++*(int *)user;
}

/* No main loop runs, so the first jobs keep their places, and no node is ever dialled. */
static void test_stop(void)
{
    AgentConfig config = {0};
    Agent agent = {.config = &config, .node = "node1", .workers = worker_pool_new()};
    g_autoptr(json_t) members = json_pack("{s:[{s:s}]}", "nodes", "name", "node2");
    HaQueries *queries = ha_queries_new(&agent);
    int dropped = 0, ran = 0;
    lost = g_hash_table_new(g_str_hash, g_str_equal);

    for (int i = 0; i < WORKER_PER_KEY; i++)
        worker_submit(agent.workers, &(WorkerJob){.key = "the agent of node2",
                                                  .deadline = G_MAXINT,
                                                  .run = do_nothing,
                                                  .data = &ran});
    for (int i = 0; i < 2; i++)
        ha_send_query_to_all_nodes(
            queries, members,
            &(HaQuery){.calls = ha_build_guest_prereq_check_rpcs("node1", NULL, TRUE),
                       .seconds = HA_REACH_SECONDS,
                       .done = on_answers,
                       .drop = count_drop,
                       .user = &dropped});

    ha_queries_free(queries);
    g_assert_cmpint(dropped, ==, 2);

    while (g_atomic_int_get(&ran) < WORKER_PER_KEY)
        g_usleep(1000);
    worker_pool_free(agent.workers);
    g_hash_table_unref(lost);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha-reach/stop", test_stop);
    return g_test_run();
}
