/* What the agent says of a cluster: problems in words, addresses for its links. */
#include "agent/cluster/addresses.h"
#include "agent/cluster/lost_nodes.h"
#include "agent/cluster/problems.h"
#include "agent/cluster/work.h"
#include "backend/corosync/quorum_device.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"
#include "tests/unit/wait.h"

#include <glib/gstdio.h>
#include <string.h>

/* ---- problems ---- */

static void node_free(gpointer data)
{
    MembershipNode *node = data;
    g_array_unref(node->links);
    g_free(node->name);
    g_free(node);
}

static MembershipNode *add_node(MembershipView *view, guint id, gboolean member)
{
    MembershipNode *node = g_new0(MembershipNode, 1);
    node->id = id;
    node->name = g_strdup_printf("n%u", id);
    node->votes = 1;
    node->member = member;
    node->config_version = member ? 1 : 0;

    node->links = g_array_new(FALSE, TRUE, sizeof(MembershipLink));
    for (guint i = 0; i < 2 && id != 1; i++) {
        MembershipLink link = {.link = i, .enabled = TRUE, .connected = member};
        g_snprintf(link.address, sizeof link.address, "10.%u.0.%u", i, id);
        g_array_append_val(node->links, link);
    }

    g_ptr_array_add(view->nodes, node);
    return node;
}

static MembershipView *view_of(guint nodes, guint members)
{
    MembershipView *view = g_new0(MembershipView, 1);
    view->references = 1;
    view->nodes = g_ptr_array_new_with_free_func(node_free);
    view->cluster = g_strdup("lab");
    view->own = 1;
    view->total = members;
    view->expected = nodes;
    view->quorum = nodes / 2 + 1;
    view->quorate = members >= view->quorum;
    view->config_version = 1;

    for (guint i = 1; i <= nodes; i++)
        add_node(view, i, i <= members);
    return view;
}

static CorosyncText *conf_of(guint nodes)
{
    CorosyncText *conf = corosync_conf_new("lab");
    for (guint i = 1; i <= nodes; i++) {
        g_autofree char *name = g_strdup_printf("n%u", i);
        g_autofree char *address = g_strdup_printf("10.0.0.%u", i);
        CorosyncNode node = {.id = i, .name = name, .votes = 1, .addresses = {address}};
        g_assert_true(corosync_conf_add_node(conf, &node, NULL));
    }

    corosync_conf_set_store_id(conf, 4711);
    return conf;
}

/* The keys, with commas between. */
static char *keys_of(const ClusterFacts *facts)
{
    g_autoptr(GPtrArray) problems = cluster_find_problems(facts);
    GString *keys = g_string_new(NULL);
    for (guint i = 0; i < problems->len; i++) {
        const ClusterProblem *problem = problems->pdata[i];
        g_autofree char *key = problem_format_key(problem->type, problem->subject);
        g_string_append_printf(keys, "%s%s", i ? "," : "", key);
    }
    return g_string_free(keys, FALSE);
}

static void check_keys(const ClusterFacts *facts, const char *expected)
{
    g_autofree char *keys = keys_of(facts);
    g_assert_cmpstr(keys, ==, expected);
}

static void test_healthy(void)
{
    g_autoptr(MembershipView) view = view_of(3, 3);
    g_autoptr(CorosyncText) conf = conf_of(3);
    check_keys(&(ClusterFacts){.node = "n1", .state = MEMBERSHIP_ABSENT}, "");
    check_keys(
        &(ClusterFacts){.node = "n1", .state = MEMBERSHIP_UP, .view = view, .conf = conf}, "");
}

static void test_lost(void)
{
    g_autoptr(CorosyncText) conf = conf_of(3);
    g_autoptr(MembershipView) two = view_of(3, 2);
    g_autoptr(MembershipView) one = view_of(3, 1);
    ClusterFacts facts = {.node = "n1", .state = MEMBERSHIP_UP, .view = two, .conf = conf};
    check_keys(&facts, "cluster/node/n3");

    facts.view = one;
    check_keys(&facts, "cluster/quorum,cluster/node/n2,cluster/node/n3");

    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    const ClusterProblem *quorum = problems->pdata[0];
    g_assert_cmpint(quorum->severity, ==, EVENT_ERROR);
    g_assert_nonnull(strstr(quorum->text, "gantry cluster expected 1 --confirm n2,n3"));

    const ClusterProblem *node = problems->pdata[1];
    g_assert_nonnull(strstr(node->text, "reached at 10.0.0.2?"));
    g_assert_nonnull(strstr(node->text, "has quorum again, 'gantry guest recover n2'"));
}

/* ---- since when ---- */

static void on_recalled(gpointer count)
{
    (*(guint *)count)++;
}

static ClusterFacts facts_of(const MembershipView *view, const CorosyncText *conf)
{
    return (ClusterFacts){.node = "n1", .state = MEMBERSHIP_UP, .view = view, .conf = conf};
}

/* Whether corosync or the file of the agent before speaks first. */
static void check_recalled(Local *local, const ClusterFacts *facts, gboolean corosync_first)
{
    guint recalled = 0;
    ClusterLostNodes *lost = cluster_lost_nodes_new(local, on_recalled, &recalled);
    if (corosync_first) {
        g_assert_true(cluster_lost_nodes_update(lost, facts));
        g_assert_cmpint(cluster_lost_node_since(lost, "n3"), >, 1000);
    }

    WAIT_FOR(recalled == 1);
    g_assert_cmpint(cluster_lost_node_since(lost, "n3"), ==, 1000);

    /* The other was back when corosync spoke. */
    (void)cluster_lost_nodes_update(lost, facts);
    g_assert_cmpint(cluster_lost_node_since(lost, "n2"), ==, 0);
    g_assert_cmpint(cluster_lost_node_since(lost, "n3"), ==, 1000);
    g_assert_cmpuint(g_hash_table_size(cluster_lost_nodes(lost)), ==, 1);

    cluster_lost_nodes_free(lost);
}

static void test_since(void)
{
    g_autofree char *directory = g_dir_make_tmp("gantry-lost-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "local.db", NULL);
    g_autoptr(CorosyncText) conf = conf_of(3);
    g_autoptr(MembershipView) two = view_of(3, 2);
    g_autoptr(MembershipView) all = view_of(3, 3);
    ClusterFacts without = facts_of(two, conf), with = facts_of(all, conf);
    Local *local = local_database_open(path, NULL, NULL);

    for (guint i = 0; i < 2; i++) {
        local_db_save_lost_nodes(local, json_pack("{s:i,s:i}", "n2", 500, "n3", 1000));
        check_recalled(local, &without, i == 1);
    }

    ClusterLostNodes *lost = cluster_lost_nodes_new(local, on_recalled, &(guint){0});
    (void)cluster_lost_nodes_update(lost, &with);
    g_assert_cmpint(cluster_lost_node_since(lost, "n3"), ==, 0);
    cluster_lost_nodes_free(lost);

    g_assert_true(local_database_close(local));
    (void)g_unlink(path);
    g_assert_cmpint(g_rmdir(directory), ==, 0);
}

static void test_store_fails(void)
{
    g_autoptr(CorosyncText) conf = conf_of(3);
    g_autoptr(MembershipView) view = view_of(3, 3);
    ClusterFacts facts = {.node = "n1",
                          .state = MEMBERSHIP_UP,
                          .view = view,
                          .conf = conf,
                          .store.state = STORE_FAILING,
                          .store_error = "store.db can't be written: free some space"};
    check_keys(&facts, "");

    facts.store_stable = TRUE;
    check_keys(&facts, "cluster/store");

    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    const ClusterProblem *problem = problems->pdata[0];
    g_assert_nonnull(strstr(problem->text, "n1 cannot save changes"));
    g_assert_nonnull(strstr(problem->text, "free some space"));
}

static void test_engine(void)
{
    g_autoptr(CorosyncText) conf = conf_of(1);
    ClusterFacts facts = {.node = "n1", .state = MEMBERSHIP_ABSENT, .conf = conf};
    check_keys(&facts, "cluster/corosync");

    facts.state = MEMBERSHIP_SILENT;
    check_keys(&facts, "cluster/corosync");

    facts = (ClusterFacts){.node = "n1", .conf_error = "corosync.conf:3: wrong"};
    check_keys(&facts, "cluster/conf");
}

/* What the others say of a node that sees none of them leaves nothing else to be done there. */
static void test_standing(void)
{
    g_autoptr(CorosyncText) conf = conf_of(3);
    g_autoptr(MembershipView) view = view_of(3, 1);
    ClusterPeerVerdict verdict = {.peer = (char *)"n2", .version = 1};
    ClusterFacts facts = {.node = "n1",
                          .state = MEMBERSHIP_UP,
                          .view = view,
                          .conf = conf,
                          .peer_verdict = &verdict};
    check_keys(&facts, "cluster/quorum,cluster/node/n2,cluster/node/n3");

    verdict.version = 2;
    check_keys(&facts, "cluster/standing");

    verdict.removed = TRUE;
    check_keys(&facts, "cluster/standing");

    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    const char *text = ((const ClusterProblem *)problems->pdata[0])->text;
    g_assert_nonnull(strstr(text, "gantry -H n2 cluster join n1"));
    g_assert_nonnull(strstr(text, "gantry -H n1 cluster leave --alone --confirm n1"));
}

static void test_details(void)
{
    g_autoptr(CorosyncText) conf = conf_of(2);
    g_autoptr(MembershipView) view = view_of(2, 2);
    ClusterFacts facts = {.node = "n1", .state = MEMBERSHIP_UP, .view = view, .conf = conf};
    MembershipNode *second = view->nodes->pdata[1];

    g_array_index(second->links, MembershipLink, 1).connected = FALSE;
    check_keys(&facts, "cluster/link/n2/1");

    g_array_index(second->links, MembershipLink, 0).connected = FALSE;
    check_keys(&facts, ""); /* then it is about to be lost, which is said then */

    g_array_index(second->links, MembershipLink, 0).connected = TRUE;
    g_array_index(second->links, MembershipLink, 1).connected = TRUE;
    second->config_version = 2;
    check_keys(&facts, "cluster/version/n2");

    second->config_version = 1;
    corosync_conf_set_version(conf, 2);
    check_keys(&facts, "cluster/loaded");

    corosync_conf_set_version(conf, 1);
    corosync_text_set_key(conf, "quorum", 0, "two_node", "1");
    corosync_text_set_key(conf, "totem", 0, "crypto_cipher", "none");
    check_keys(&facts, "cluster/encryption,cluster/two-node");
}

/* A clock is wrong when it is so even at the edge of what is known. */
static void test_clock(void)
{
    g_autoptr(CorosyncText) conf = conf_of(2);
    g_autoptr(MembershipView) view = view_of(2, 2);
    g_autoptr(GHashTable) clocks = g_hash_table_new(NULL, NULL);
    ClusterClockSample sample = {0};
    ClusterFacts facts = {
        .node = "n1", .state = MEMBERSHIP_UP, .view = view, .conf = conf, .clocks = clocks};
    g_hash_table_insert(clocks, GUINT_TO_POINTER(2), &sample);
    check_keys(&facts, ""); /* not measured yet */

    sample = (ClusterClockSample){.sampled_at = 1, .offset = 1500000, .uncertainty = 600000};
    check_keys(&facts, "");

    sample.uncertainty = 100000;
    check_keys(&facts, "cluster/clock/n2");

    sample.offset = -1500000;
    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    g_assert_nonnull(strstr(((const ClusterProblem *)problems->pdata[0])->text,
                            "clock of n2 is 1.5 s behind that of n1"));
}

static void check_device(const ClusterFacts *facts, const char *words)
{
    g_autoptr(GPtrArray) problems = cluster_find_problems(facts);
    g_assert_cmpuint(problems->len, ==, words ? 1 : 0);
    if (words) {
        const ClusterProblem *problem = problems->pdata[0];
        g_assert_cmpint(problem->type, ==, PROBLEM_QUORUM_DEVICE);
        g_assert_nonnull(strstr(problem->text, words));
    }
}

static void test_device(void)
{
    g_autoptr(CorosyncText) conf = conf_of(2);
    g_autoptr(MembershipView) view = view_of(2, 2);
    g_autoptr(json_t) report = json_pack("{s:s}", "state", "Connect failed");
    ClusterFacts facts = {.node = "n1", .state = MEMBERSHIP_UP, .view = view, .conf = conf};
    MembershipNode *own = view->nodes->pdata[0];
    check_device(&facts, NULL);

    g_assert_true(corosync_quorum_device_add(conf, "10.0.0.9", "ffsplit", NULL));
    check_device(&facts, "corosync-qdevice does not run on n1");

    facts.qdevice_error = "no such program";
    check_device(&facts, "no such program; start it");

    own->qdevice_alive = TRUE;
    check_device(&facts, "10.0.0.9 gives no vote on n1:");

    facts.qdevice_report = report;
    check_device(&facts, "state: Connect failed");

    json_object_set_new(report, "state", json_string("Connected"));
    check_device(&facts, "has not decided yet");

    own->qdevice_votes = TRUE;
    check_device(&facts, NULL);
}

/* ---- addresses ---- */

static void add_link(GPtrArray *links, const char *name, NetLinkType type, NetLinkState state,
                     const char *master, const char *addresses)
{
    NetLink *link = g_new0(NetLink, 1);
    link->name = g_strdup(name);
    link->type = type;
    link->state = state;
    link->master = g_strdup(master);
    link->addresses = g_strsplit(addresses, " ", -1);
    g_ptr_array_add(links, link);
}

static void check_chosen(const GPtrArray *links, guint most, const char *expected)
{
    g_auto(GStrv) chosen = cluster_addresses_choose(links, most);
    g_autofree char *joined = g_strjoinv(" ", chosen);
    g_assert_cmpstr(joined, ==, expected);
}

static void test_addresses(void)
{
    g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func((GDestroyNotify)net_link_free);
    check_chosen(links, 2, "");

    add_link(links, "lo", NET_LINK_LOOPBACK, NET_LINK_UP, NULL, "127.0.0.1/8 ::1/128");
    add_link(links, "eth0", NET_LINK_PHYSICAL, NET_LINK_UP, "vmbr0", "");
    add_link(links, "eth1", NET_LINK_PHYSICAL, NET_LINK_UP, NULL,
             "169.254.1.1/16 10.1.0.5/24 10.1.0.6/24");
    add_link(links, "eth2", NET_LINK_PHYSICAL, NET_LINK_NO_CARRIER, NULL, "10.2.0.5/24");
    add_link(links, "vmbr0", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "fe80::1/64 192.0.2.5/24");
    add_link(links, "virbr0", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "192.168.122.1/24");
    add_link(links, "vnet0", NET_LINK_TAP, NET_LINK_UP, NULL, "10.9.0.1/24");

    check_chosen(links, 2, "192.0.2.5 10.1.0.5");
    check_chosen(links, 1, "192.0.2.5");
    g_assert_true(cluster_addresses_contain(links, "10.2.0.5"));
    g_assert_false(cluster_addresses_contain(links, "10.2.0.50"));

    g_autoptr(GPtrArray) six = g_ptr_array_new_with_free_func((GDestroyNotify)net_link_free);
    add_link(six, "eth0", NET_LINK_PHYSICAL, NET_LINK_UP, NULL, "fe80::5/64 2001:db8::5/64");
    check_chosen(six, 2, "2001:db8::5");
    g_assert_true(cluster_addresses_contain(six, "2001:DB8:0::0005"));
}

static void test_unreachable_addresses(void)
{
    static const struct {
        const char *address, *reason; /* NULL: it can be reached */
    } cases[] = {
        {"127.0.0.1", "loopback"},
        {"127.0.1.1", "loopback"},
        {"::1", "loopback"},
        {"::ffff:127.0.0.1", "loopback"},
        {"LocalHost", "loopback"},
        {"localhost.localdomain", "loopback"},
        {"ip6-localhost", "loopback"},
        {"169.254.7.7", "link-local"},
        {"FE80::1", "link-local"},
        {"febf::1", "link-local"},
        {"0.0.0.0", "not a unicast address"},
        {"::", "not a unicast address"},
        {"239.1.1.1", "not a unicast address"},
        {"ff02::1", "not a unicast address"},
        {"255.255.255.255", "not a unicast address"},
        {"192.168.122.1", "bridge virbr0"},
        {"10.0.3.1", "bridge lxcbr0"},
        {"10.5.0.1", "bridge nat"},
        {"10.6.0.1", "eth3, which is down"},
        {"192.0.2.5", NULL},
        {"10.7.0.1", NULL},
        {"10.255.0.1", NULL},
        {"100.64.0.1", NULL},
        {"10.8.0.1", NULL},
        {"localhosting.example.org", NULL},
    };

    g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func((GDestroyNotify)net_link_free);
    add_link(links, "lo", NET_LINK_LOOPBACK, NET_LINK_UP, NULL, "127.0.0.1/8 10.255.0.1/32");
    add_link(links, "nat", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "10.5.0.1/24");
    add_link(links, "vnet3", NET_LINK_TAP, NET_LINK_UP, "nat", "");
    add_link(links, "vethA1b2", NET_LINK_VETH, NET_LINK_UP, "nat", "");
    add_link(links, "virbr0", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "192.168.122.1/24");
    add_link(links, "web", NET_LINK_TAP, NET_LINK_UP, "virbr0", "");
    add_link(links, "lxcbr0", NET_LINK_BRIDGE, NET_LINK_NO_CARRIER, NULL, "10.0.3.1/24");
    add_link(links, "br-lan", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "192.0.2.5/24");
    add_link(links, "bond0", NET_LINK_BOND, NET_LINK_UP, "br-lan", "");
    add_link(links, "virbr1", NET_LINK_BRIDGE, NET_LINK_UP, NULL, "10.7.0.1/24");
    add_link(links, "eth1", NET_LINK_PHYSICAL, NET_LINK_UP, "virbr1", "");
    add_link(links, "eth2", NET_LINK_PHYSICAL, NET_LINK_NO_CARRIER, NULL, "10.8.0.1/24");
    add_link(links, "eth3", NET_LINK_PHYSICAL, NET_LINK_DOWN, NULL, "10.6.0.1/24");
    add_link(links, "tailscale0", NET_LINK_TAP, NET_LINK_UP, NULL, "100.64.0.1/32");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        gboolean ok =
            cluster_address_check_reachable(links, "n1", cases[i].address, "link0", &error);
        if (cases[i].reason ? ok || !strstr(error->message, cases[i].reason) : !ok)
            g_error("%s: %s", cases[i].address, ok ? "accepted" : error->message);
    }

    check_chosen(links, 2, "192.0.2.5 10.7.0.1");
}

/* A node that joins gets its addresses on the links that there are. */
static void test_place(void)
{
    g_autoptr(CorosyncText) conf = conf_of(2);
    const char *const second[] = {"10.0.1.1", "10.0.1.2"}, *const one[] = {"10.0.1.3", NULL},
                      *const two[] = {"10.0.1.4", "10.0.2.4"};
    g_autoptr(GError) error = NULL;

    g_assert_true(corosync_conf_set_link(conf, 1, second, NULL));
    corosync_conf_remove_link(conf, 0);
    g_assert_true(corosync_conf_check(conf, &error));
    g_assert_no_error(error);
    g_assert_cmpuint(corosync_conf_nth_link(conf, 0), ==, 1);
    g_assert_cmpuint(corosync_conf_nth_link(conf, 1), ==, COROSYNC_LINKS_MAX);

    g_assert_true(cluster_task_add_node_to_conf(conf, "n3", one, &error));
    g_assert_no_error(error);
    g_autoptr(CorosyncNode) node = corosync_conf_find_node(conf, "n3");
    g_assert_cmpuint(node->id, ==, 3);
    g_assert_null(node->addresses[0]);
    g_assert_cmpstr(node->addresses[1], ==, "10.0.1.3");

    g_assert_false(cluster_task_add_node_to_conf(conf, "n4", two, &error));
    g_assert_nonnull(strstr(error->message, "one link only"));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cluster/healthy", test_healthy);
    g_test_add_func("/cluster/lost", test_lost);
    g_test_add_func("/cluster/since", test_since);
    g_test_add_func("/cluster/store-fails", test_store_fails);
    g_test_add_func("/cluster/engine", test_engine);
    g_test_add_func("/cluster/details", test_details);
    g_test_add_func("/cluster/device", test_device);
    g_test_add_func("/cluster/standing", test_standing);
    g_test_add_func("/cluster/clock", test_clock);
    g_test_add_func("/cluster/addresses", test_addresses);
    g_test_add_func("/cluster/unreachable-addresses", test_unreachable_addresses);
    g_test_add_func("/cluster/place", test_place);
    return g_test_run();
}
