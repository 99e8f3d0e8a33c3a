/* Who of a cluster's agents goes on when others are lost: real stores in real files, the
 * agent's own part in them, and a ring in this process that can be cut, with a quorum device.
 */
#include "agent/cluster/recover.h"
#include "agent/cluster/store/private.h"
#include "backend/base/error.h"
#include "tests/unit/wait.h"

#include <glib/gstdio.h>
#include <string.h>

#define NODES 2

typedef struct World World;

typedef struct {
    World *world;
    guint id;
    guint side; /* of the network; 0: corosync does not run */
    char *path;
    Agent agent;
    ClusterStore *part; /* NULL: the agent does not run */
    guint process, lost, losses;
    MembershipView *view;
} Node;

typedef struct {
    guint side;
    MembershipPeer from;
    GBytes *bytes;
} Packet;

struct World {
    char *directory;
    Node nodes[NODES + 1];
    guint device; /* the side that it votes for; 0: there is none */
    guint processes, delivery;
    GQueue packets; /* in the one order of the ring */
    CorosyncText *conf;
    guint answers;
    gboolean good;
};

/* ---- the ring, in corosync's place: see the link arguments of this test ---- */

const MembershipView *__wrap_membership_get_view(const Membership *membership);
guint __wrap_membership_count_lost_peers(const Membership *membership, guint group);
gboolean __wrap_membership_send_cpg_message(Membership *membership, guint group,
                                            const void *data, size_t size, GError **error);

const MembershipView *__wrap_membership_get_view(const Membership *membership)
{
    return ((const Node *)(const void *)membership)->view;
}

guint __wrap_membership_count_lost_peers(const Membership *membership, guint group)
{
    return ((const Node *)(const void *)membership)->lost;
}

static gboolean deliver(gpointer user)
{
    World *world = user;
    Packet *packet = g_queue_pop_head(&world->packets);
    if (!packet) {
        world->delivery = 0;
        return G_SOURCE_REMOVE;
    }

    gsize size;
    const void *data = g_bytes_get_data(packet->bytes, &size);
    for (guint i = 1; i <= NODES; i++)
        if (world->nodes[i].part && world->nodes[i].side == packet->side)
            cluster_store_on_message(world->nodes[i].part, &packet->from, data, size);

    g_bytes_unref(packet->bytes);
    g_free(packet);
    return G_SOURCE_CONTINUE;
}

gboolean __wrap_membership_send_cpg_message(Membership *membership, guint group,
                                            const void *data, size_t size, GError **error)
{
    const Node *node = (const Node *)(void *)membership;
    World *world = node->world;
    Packet *packet = g_new(Packet, 1);
    *packet = (Packet){node->side, {node->id, node->process}, g_bytes_new(data, size)};
    g_queue_push_tail(&world->packets, packet);

    if (!world->delivery)
        world->delivery = g_idle_add(deliver, world);
    return TRUE;
}

static void look(Node *node)
{
    const World *world = node->world;
    MembershipView *view = g_new0(MembershipView, 1);
    view->references = 1;
    view->own = node->id;
    view->qdevice_votes = world->device > 0 && world->device == node->side;
    view->nodes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 1; i <= NODES; i++) {
        MembershipNode *one = g_new0(MembershipNode, 1);
        one->id = i;
        one->votes = 1;
        one->member = node->side > 0 && world->nodes[i].side == node->side;
        view->total += one->member ? 1 : 0;
        g_ptr_array_add(view->nodes, one);
    }

    view->total += view->qdevice_votes ? 1 : 0;
    view->expected = NODES + (world->device ? 1 : 0);
    view->quorate = 2 * view->total > view->expected;
    node->losses += view->quorate ? 0 : 1;
    view->losses = node->losses;

    if (node->view)
        g_ptr_array_unref(node->view->nodes);
    g_free(node->view);
    node->view = view;
}

static void tell_members(Node *node)
{
    MembershipPeer peers[NODES];
    guint count = 0;
    for (guint i = 1; i <= NODES; i++) {
        const Node *other = &node->world->nodes[i];
        if (other->part && node->side > 0 && other->side == node->side)
            peers[count++] = (MembershipPeer){i, other->process};
    }

    cluster_store_on_membership_change(node->part, peers, count);
}

/* The nodes' sides, from node 1 on, and the one that the device votes for. */
static void set_ring(World *world, const char *sides, guint device)
{
    guint before[NODES + 1];
    for (guint i = 1; i <= NODES; i++)
        before[i] = world->nodes[i].side;

    for (guint i = 1; i <= NODES; i++)
        world->nodes[i].side = (guint)(sides[i - 1] - '0');
    world->device = device;

    for (guint i = 1; i <= NODES; i++) {
        Node *node = &world->nodes[i];
        for (guint other = 1; other <= NODES; other++)
            node->lost += world->nodes[other].part && before[other] == before[i] &&
                                  world->nodes[other].side != node->side
                              ? 1
                              : 0;

        if (node->part)
            tell_members(node);
        look(node);
        if (node->part)
            cluster_store_on_membership_view(node->part);
    }
}

/* ---- agents ---- */

static void on_told(gpointer user)
{
}

static void on_changed(gpointer user)
{
    const Node *node = user;
    if (node->part)
        cluster_store_on_state_changed(node->part);
}

static void on_loaded(gpointer user)
{
    const Node *node = user;
    cluster_store_set_corosync_conf(node->part, node->world->conf, 0);
    cluster_store_on_state_changed(node->part);
}

static void tell_side(World *world, guint side)
{
    for (guint i = 1; i <= NODES; i++)
        if (world->nodes[i].part && world->nodes[i].side == side)
            tell_members(&world->nodes[i]);
}

static void begin_agent(World *world, guint id)
{
    static const StoreEvents events = {.loaded = on_loaded, .group = on_changed};
    Node *node = &world->nodes[id];

    node->process = ++world->processes;
    node->lost = 0;
    node->losses = 0;
    look(node);

    node->part = cluster_store_new(&node->agent, (Membership *)(void *)node, 0, on_told, node);
    node->agent.store = store_open(&(StoreSettings){.path = node->path}, &events, node);
    tell_side(world, node->side);
}

static void end_agent(World *world, guint id)
{
    Node *node = &world->nodes[id];
    cluster_store_free(g_steal_pointer(&node->part));
    store_close(g_steal_pointer(&node->agent.store));
    tell_side(world, node->side);
}

static void begin_anew(World *world, guint id)
{
    end_agent(world, id);
    begin_agent(world, id);
}

static StoreState state_of(const World *world, guint id)
{
    StoreStatus status;
    store_get_status(world->nodes[id].agent.store, &status);
    return status.state;
}

static void on_done(guint64 revision, const GError *error, gpointer user)
{
    World *world = user;
    world->answers++;
    world->good = error == NULL;
}

static gboolean put(World *world, guint id, const char *path)
{
    guint before = world->answers;
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, path, "x", 1);
    store_commit(world->nodes[id].agent.store, transaction, on_done, world);
    WAIT_FOR(world->answers > before);
    return world->good;
}

static gboolean has(const World *world, guint id, const char *path)
{
    return store_get(world->nodes[id].agent.store, path) != NULL;
}

static guint votes(const World *world, guint at)
{
    const ConsensusMembers *members = store_get_consensus_members(world->nodes[at].agent.store);
    return members ? consensus_members_total_votes(members) : 0;
}

/* ---- scenarios ---- */

static void set_up(World *world, gconstpointer data)
{
    world->directory = g_dir_make_tmp("gantry-cluster-XXXXXX", NULL);
    world->conf = corosync_conf_new("lab");
    for (guint i = 1; i <= NODES; i++) {
        static const char *const names[] = {"", "node1", "node2"};
        static const char *const addresses[] = {"", "192.0.2.1", "192.0.2.2"};
        Node *node = &world->nodes[i];
        CorosyncNode one = {.id = i,
                            .name = (char *)(gintptr)names[i],
                            .votes = 1,
                            .addresses = {(char *)(gintptr)addresses[i]}};
        g_assert_true(corosync_conf_add_node(world->conf, &one, NULL));

        node->world = world;
        node->id = i;
        node->agent.node = names[i];
        node->path = g_strdup_printf("%s/%u.db", world->directory, i);
    }

    /* The founder's number is the cluster's. */
    static const StoreEvents none = {0};
    Store *founder = store_open(&(StoreSettings){.path = world->nodes[1].path}, &none, NULL);
    WAIT_FOR(store_is_loaded(founder));
    corosync_conf_set_store_id(world->conf, store_get_cluster_id(founder));
    store_close(founder);

    set_ring(world, "11", GPOINTER_TO_UINT(data));
    begin_agent(world, 1);
    begin_agent(world, 2);
    WAIT_FOR(votes(world, 1) == 2 && votes(world, 2) == 2 &&
             state_of(world, 1) == STORE_WORKING && state_of(world, 2) == STORE_WORKING);
    g_assert_true(put(world, 2, "first"));
}

static void tear_down(World *world, gconstpointer data)
{
    for (guint i = 1; i <= NODES; i++) {
        Node *node = &world->nodes[i];
        if (node->part)
            end_agent(world, i);

        g_autofree char *log = g_strconcat(node->path, "-wal", NULL);
        g_autofree char *shared = g_strconcat(node->path, "-shm", NULL);
        (void)g_unlink(node->path);
        (void)g_unlink(log);
        (void)g_unlink(shared);
        g_free(node->path);
        g_ptr_array_unref(node->view->nodes);
        g_free(node->view);
    }

    while (world->delivery)
        (void)g_main_context_iteration(NULL, TRUE);

    g_assert_cmpint(g_rmdir(world->directory), ==, 0);
    g_free(world->directory);
    corosync_text_free(world->conf);
}

/* One of two agents ends while its corosync votes. */
static void test_agent_ends(World *world, gconstpointer data)
{
    end_agent(world, 2);
    WAIT_FOR(votes(world, 1) == 1 && state_of(world, 1) == STORE_WORKING);
    g_assert_true(put(world, 1, "alone"));

    begin_anew(world, 1);
    WAIT_FOR(state_of(world, 1) == STORE_WORKING);
    g_assert_true(put(world, 1, "anew"));

    begin_agent(world, 2);
    WAIT_FOR(votes(world, 1) == 2 && has(world, 2, "anew"));
}

static void test_later_protocol(World *world, gconstpointer data)
{
    static const guint8 hello[] = {99, 1, 0, 0};
    const ClusterStore *self = world->nodes[1].part;
    g_assert_cmpuint(cluster_store_get_mismatched_version(self, 2), ==, 0);

    cluster_store_on_message(world->nodes[1].part,
                             &(MembershipPeer){2, world->nodes[2].process}, hello,
                             sizeof hello);
    g_assert_cmpuint(cluster_store_get_mismatched_version(self, 2), ==, 99);

    end_agent(world, 2);
    begin_agent(world, 2);
    WAIT_FOR(votes(world, 1) == 2 && cluster_store_get_mismatched_version(self, 2) == 0);
}

/* Without a device neither of two that lose each other goes on. */
static void test_apart(World *world, gconstpointer data)
{
    set_ring(world, "12", 0);
    WAIT_FOR(state_of(world, 1) == STORE_NO_MAJORITY &&
             state_of(world, 2) == STORE_NO_MAJORITY);
    g_assert_false(put(world, 1, "no"));
    g_assert_false(put(world, 2, "no"));
    g_assert_cmpuint(votes(world, 1), ==, 2);
    g_assert_cmpuint(votes(world, 2), ==, 2);

    set_ring(world, "11", 0);
    WAIT_FOR(state_of(world, 1) == STORE_WORKING);
    g_assert_true(put(world, 2, "yes"));
}

/* With one, the half that it votes for goes on, after any restart, and the other never does,
 * not even when the device votes for it later. */
static void test_device(World *world, gconstpointer data)
{
    set_ring(world, "12", 1);
    WAIT_FOR(votes(world, 1) == 1 && state_of(world, 1) == STORE_WORKING);
    g_assert_true(put(world, 1, "half"));

    begin_anew(world, 1);
    WAIT_FOR(state_of(world, 1) == STORE_WORKING);
    g_assert_true(put(world, 1, "anew"));
    g_assert_false(put(world, 2, "no"));

    set_ring(world, "02", 2);
    WAIT_FOR(state_of(world, 2) == STORE_NO_MAJORITY);
    g_assert_false(put(world, 2, "no"));

    begin_anew(world, 2);
    WAIT_FOR(state_of(world, 2) == STORE_NO_MAJORITY);
    g_assert_false(put(world, 2, "no"));

    set_ring(world, "11", 1);
    WAIT_FOR(votes(world, 2) == 2 && has(world, 2, "anew"));
    g_assert_false(has(world, 2, "no"));
}

static void recover(World *world, guint id, const char *missing)
{
    g_auto(GStrv) names = cluster_recover_list_missing_nodes(world->nodes[id].part);
    g_assert_cmpuint(g_strv_length(names), ==, 1);
    g_assert_cmpstr(names[0], ==, missing);
    cluster_store_send_hello(world->nodes[id].part, STORE_HELLO_RENEW | STORE_HELLO_RECOVER);
    WAIT_FOR(state_of(world, id) == STORE_WORKING);
}

/* The one that went on is lost; the other goes on by a person's word. When they meet again it
 * is the first that differs, and takes the other's documents. */
static void test_recover(World *world, gconstpointer data)
{
    set_ring(world, "12", 1);
    WAIT_FOR(votes(world, 1) == 1 && state_of(world, 1) == STORE_WORKING);
    for (guint i = 0; i < 20; i++)
        g_assert_true(put(world, 1, "given-up"));

    set_ring(world, "02", 2);
    begin_anew(world, 2);
    WAIT_FOR(state_of(world, 2) == STORE_NO_MAJORITY);

    recover(world, 2, "node1");
    g_assert_true(put(world, 2, "kept"));

    begin_anew(world, 2);
    WAIT_FOR(state_of(world, 2) == STORE_WORKING);

    set_ring(world, "11", 1);
    WAIT_FOR(state_of(world, 1) == STORE_DIVERGED);
    g_assert_true(put(world, 2, "later"));

    g_assert_true(store_resync(world->nodes[1].agent.store, NULL));
    WAIT_FOR(votes(world, 1) == 2 && state_of(world, 1) == STORE_WORKING);
    g_assert_true(has(world, 1, "kept") && has(world, 1, "later") &&
                  !has(world, 1, "given-up"));
}

/* Both agents end at once, and one file is lost: a person says that what the other has is the
 * cluster's. */
static void test_file_lost(World *world, gconstpointer data)
{
    end_agent(world, 2);
    end_agent(world, 1);
    g_assert_cmpint(g_unlink(world->nodes[2].path), ==, 0);

    begin_agent(world, 1);
    begin_agent(world, 2);
    WAIT_FOR(state_of(world, 1) == STORE_NO_MAJORITY && world->nodes[1].part->has_view_number &&
             cluster_store_peer_status(world->nodes[1].part, 2));
    g_assert_false(put(world, 1, "no"));

    recover(world, 1, "node2");
    WAIT_FOR(votes(world, 1) == 2 && state_of(world, 2) == STORE_WORKING &&
             has(world, 2, "first"));
    g_assert_true(put(world, 2, "again"));
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        guint device; /* the side that it votes for */
        void (*run)(World *world, gconstpointer data);
    } scenarios[] = {
        {"/cluster-store/agent-ends", 0, test_agent_ends},
        {"/cluster-store/later-protocol", 0, test_later_protocol},
        {"/cluster-store/apart", 0, test_apart},
        {"/cluster-store/device", 1, test_device},
        {"/cluster-store/recover", 1, test_recover},
        {"/cluster-store/file-lost", 0, test_file_lost},
    };

    g_test_init(&argc, &argv, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(scenarios); i++)
        g_test_add(scenarios[i].name, World, GUINT_TO_POINTER(scenarios[i].device), set_up,
                   scenarios[i].run, tear_down);
    return g_test_run();
}
