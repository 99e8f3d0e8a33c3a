#include "agent/net/link_probes.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/nodes.h"
#include "agent/core/alarms.h"
#include "agent/net/paths.h"
#include "backend/peer/probe.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"
#include "backend/wire/values/ip/net_address.h"

enum { DEADLINE_MS = 120000, FAILURES_FOR_ALARM = 6 };

/* The worker adds state and mtu. */
#define TARGET(X)                                                                              \
    X(TEXT, node)                                                                              \
    X(TEXT, address) X(TEXT, name) X(TEXT, wire) X(INTEGER, state) X(INTEGER, mtu)
WIRE_STRUCT(Target, target_of, TARGET)

struct LinkProbes {
    Agent *agent;
    PathTally *tally;
    guint timer;
    gboolean running;
    guint failures; /* rounds in a row that could not be run */
};

static void add_targets_of_node(json_t *targets, const MembershipNode *node,
                                const char *migration_address)
{
    ARRAY_EACH (const MembershipLink, link, node->links) {
        if (migration_address && net_address_equal(migration_address, link->address))
            migration_address = NULL;
        if (!link->connected || !*link->address)
            continue;

        g_autofree char *name = g_strdup_printf("link %u", link->link);
        g_autofree char *wire = g_strdup_printf("%u", link->link);
        const Target target = {node->name, link->address, name, wire};
        json_array_append_new(targets, target_of_json(&target));
    }

    if (!migration_address)
        return;
    const Target target = {node->name, migration_address, "the migration network", "migration"};
    json_array_append_new(targets, target_of_json(&target));
}

static json_t *list_targets(const Agent *agent)
{
    const MembershipView *view =
        membership_get_view(cluster_manager_membership(agent->cluster));
    json_t *targets = json_array();
    if (!view)
        return targets;

    g_autoptr(json_t) migration = cluster_nodes_migration_addresses(agent->store);
    if (!json_object_get(migration, agent->node))
        (void)json_object_clear(migration);

    PTR_EACH (const MembershipNode, node, view->nodes) {
        if (!node->member || node->id == view->own)
            continue;
        /* Probes would fill the queue of a hung agent's socket. */
        if (cluster_manager_agent_is_silent(agent->cluster, node->id))
            continue;

        add_targets_of_node(targets, node, wire_get_string(migration, node->name, NULL));
    }
    return targets;
}

/* In a worker. */
static gpointer run_probes(gpointer round, GError **error)
{
    g_autoptr(json_t) targets = json_deep_copy(json_object_get(round, "targets"));
    const guint count = (guint)json_array_size(targets);
    g_autofree PeerProbe *probes = g_new0(PeerProbe, count);
    for (guint i = 0; i < count; i++)
        probes[i].address = target_of(json_array_get(targets, i)).address;

    if (!peer_probes_run(probes, count, (guint)wire_get_integer(round, "port", 0), error))
        return NULL;

    for (guint i = 0; i < count; i++) {
        wire_set_integer(json_array_get(targets, i), "state", probes[i].state);
        wire_set_integer(json_array_get(targets, i), "mtu", probes[i].mtu);
    }
    return g_steal_pointer(&targets);
}

static void add_result(const LinkProbes *probes, const Target *target)
{
    const Agent *agent = probes->agent;
    PathResult result = {target->name, target->node, PROBLEM_LINK_PATH, target->wire,
                         (PathState)target->state};
    g_autofree char *fault = NULL;

    if (result.state == PATH_NARROW) {
        fault = g_strdup_printf("%s drops packets of %d bytes from %s to %s (%s)", target->name,
                                (int)target->mtu, agent->node, target->node, target->address);
        result.advice =
            "smaller ones arrive, so raise the MTU of the switches between them, or "
            "lower that of the nodes";
    } else if (result.state == PATH_DEAD) {
        fault = g_strdup_printf("%s carries nothing from %s to TCP port %u of %s (%s)",
                                target->name, agent->node, agent->config->cluster_port,
                                target->node, target->address);
        result.advice = "check the cables, switches and firewalls between them";
    }

    result.fault = fault;
    path_tally_add(probes->tally, &result);
}

static void on_probed(gpointer result, const GError *error, gpointer user)
{
    LinkProbes *probes = user;
    const Agent *agent = probes->agent;
    g_autoptr(json_t) targets = result;
    probes->running = FALSE;

    if (error) {
        if (++probes->failures >= FAILURES_FOR_ALARM)
            alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_UNPROBED, "links", agent->node,
                         "%s cannot test its links: %s", agent->node, error->message);
        return;
    }
    probes->failures = 0;
    alarms_clear(agent->alarms, PROBLEM_UNPROBED, "links");

    WIRE_EACH (target_of, target, targets)
        add_result(probes, &target);
    path_tally_end_round(probes->tally);
}

static gboolean on_timer(gpointer user)
{
    LinkProbes *probes = user;
    const Agent *agent = probes->agent;
    if (probes->running)
        return G_SOURCE_CONTINUE;

    json_t *targets = list_targets(agent);
    if (json_array_size(targets) == 0) {
        on_probed(targets, NULL, probes);
        return G_SOURCE_CONTINUE;
    }

    json_t *round =
        json_pack("{s:o,s:i}", "targets", targets, "port", (int)agent->config->cluster_port);
    probes->running = TRUE;
    worker_submit_json_in_out(agent->workers, "link probes", DEADLINE_MS, run_probes, round,
                              on_probed, probes);
    return G_SOURCE_CONTINUE;
}

LinkProbes *link_probes_new(Agent *agent)
{
    LinkProbes *probes = g_new(LinkProbes, 1);
    *probes = (LinkProbes){.agent = agent, .tally = path_tally_new(agent)};
    probes->timer = g_timeout_add_seconds(PATH_ROUND_SECONDS, on_timer, probes);
    return probes;
}

void link_probes_free(LinkProbes *probes)
{
    if (!probes)
        return;

    g_source_remove(probes->timer);
    path_tally_free(probes->tally);
    g_free(probes);
}
