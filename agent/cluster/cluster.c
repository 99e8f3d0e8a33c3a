#include "agent/cluster/cluster.h"

#include "agent/cluster/addresses.h"
#include "agent/cluster/change/conf_sync.h"
#include "agent/cluster/clocks.h"
#include "agent/cluster/events.h"
#include "agent/cluster/lost_nodes.h"
#include "agent/cluster/nodes.h"
#include "agent/cluster/peer_poll.h"
#include "agent/cluster/problems.h"
#include "agent/cluster/quorum_device.h"
#include "agent/cluster/status.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/peer/peers.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/corosync/files.h"
#include "backend/corosync/quorum_device.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

enum {
    READ_DEADLINE = 10000, /* ms */
    GRACE_SECONDS = 5      /* seconds for corosync to start before an alarm */
};

struct ClusterManager {
    Agent *agent;
    const ClusterHooks *hooks;
    Membership *membership;
    CorosyncConfSync *follower;
    ClusterStore *store;
    StoreState store_state; /* the store's last reported state, and since when */
    gint64 store_since;
    QuorumDevice *device;
    ClusterClocks *clocks;
    ClusterNodes *nodes;
    CorosyncText *conf;
    char *conf_error; /* why corosync.conf is unusable */
    gboolean reading, reread;
    gboolean conf_known;    /* corosync.conf was read, or is known not to exist */
    gint64 stable_since;    /* monotonic us when corosync.conf appeared or a change last ran */
    guint64 loaded_version; /* corosync's loaded config_version when corosync.conf was read */
    MembershipState last_state;
    MembershipView *reported_view; /* membership when events were last logged; NULL: none yet */
    guint grace_timer;
    guint retry_timer;      /* after a read of corosync.conf has timed out */
    GPtrArray *waiting;     /* of Request: status requests waiting for corosync.conf */
    ClusterLostNodes *lost; /* unreachable nodes */
    ClusterPeerPoll *peer_poll;
};

/* ---- publishing state and alarms ---- */

static ClusterFacts gather_cluster_facts(const ClusterManager *manager)
{
    ClusterFacts facts = {.node = manager->agent->node,
                          .view = membership_get_view(manager->membership),
                          .conf = manager->conf,
                          .conf_error = manager->conf_error,
                          .clocks = cluster_clocks_get_samples(manager->clocks),
                          .qdevice_report = quorum_device_last_status(manager->device),
                          .qdevice_error = quorum_device_get_last_error(manager->device),
                          .cluster_store = manager->store,
                          .follower = manager->follower,
                          .lost = manager->lost,
                          .agents = manager->clocks,
                          .peer_verdict = cluster_peer_poll_get_last_reply(manager->peer_poll)};

    /* Ignore the single-node corosync that Debian starts with the packaged default file; that
     * is not a cluster. */
    if (!facts.conf && !facts.conf_error && facts.view && facts.view->nodes->len < 2)
        facts.view = NULL;

    if (manager->agent->store) {
        const GError *reason = store_unwritable_reason(manager->agent->store);
        store_get_status(manager->agent->store, &facts.store);
        facts.store_error = reason ? reason->message : NULL;
        facts.documents = store_is_loaded(manager->agent->store) ? manager->agent->store : NULL;
    }

    facts.store_stable =
        manager->store_state == facts.store.state &&
        g_get_monotonic_time() - manager->store_since > (gint64)GRACE_SECONDS * G_USEC_PER_SEC;
    facts.state = membership_state(manager->membership, &facts.since);
    return facts;
}

/* Delays alarms after corosync has just stopped or started, after corosync.conf first appears,
 * and after a cluster operation. */
static gboolean is_past_grace_period(const ClusterManager *manager, const ClusterFacts *facts)
{
    gint64 since = MAX(facts->since, manager->stable_since);
    return (facts->state == MEMBERSHIP_UP && facts->view && facts->view->quorate) ||
           g_get_monotonic_time() - since > (gint64)GRACE_SECONDS * G_USEC_PER_SEC;
}

/* A cluster reconfiguration also suppresses alarms: a joining node is unreachable at first. */
static gboolean is_change_in_progress(const ClusterManager *manager)
{
    const TaskEngine *engine = task_manager_get_engine(manager->agent->tasks);
    return corosync_conf_sync_pending_change_id(manager->follower) ||
           (engine && task_engine_find_by_object(engine, "cluster"));
}

static gboolean is_alarm_logged_elsewhere(ProblemType type)
{
    return type == PROBLEM_QUORUM || type == PROBLEM_NODE_DOWN || type == PROBLEM_LINK_DOWN;
}

static json_t *describe_unraised_problem(const ClusterProblem *problem)
{
    g_autofree char *key = problem_format_key(problem->type, problem->subject);
    json_t *item = json_object();
    wire_set_string(item, "id", key);
    wire_set_string(item, "severity", problem->severity == EVENT_ERROR ? "error" : "warning");
    wire_set_string(item, "object", problem->object);
    wire_set_string(item, "text", problem->text);
    return item;
}

static gboolean on_grace_period_over(gpointer user);

/* Puts the cluster's problems into the node's list. Until the cluster has settled, new ones are
 * no alarms. */
static void list_problems(ClusterManager *manager, const ClusterFacts *facts,
                          const GPtrArray *problems)
{
    AlarmTable *alarms = manager->agent->alarms;
    const gboolean is_settled =
        is_past_grace_period(manager, facts) && !is_change_in_progress(manager);
    AlarmList *list = alarm_list_new();
    g_autoptr(json_t) unraised = json_array();

    PTR_EACH (const ClusterProblem, problem, problems) {
        const gboolean is_raised = alarms_is_raised(alarms, problem->type, problem->subject);
        if (problem->raised_elsewhere || (!is_settled && !is_raised)) {
            json_array_append_new(unraised, describe_unraised_problem(problem));
            continue;
        }

        alarm_list_add_problem(
            list, &(Problem){problem->type, problem->subject, problem->severity,
                             problem->object, problem->text,
                             .logged_elsewhere = is_alarm_logged_elsewhere(problem->type)});
    }
    alarms_set_unraised(alarms, unraised);

    /* While corosync restarts, what it showed before is unknown, and not mended. */
    const gboolean is_unknown = !is_settled && (facts->state != MEMBERSHIP_UP || !facts->view);
    if (is_unknown)
        alarm_list_keep(list, PROBLEM_NONE, NULL);
    alarms_replace(alarms, manager, list);

    const gboolean needs_another_look = !is_settled || json_array_size(unraised) > 0;
    if (needs_another_look && !manager->grace_timer)
        manager->grace_timer =
            g_timeout_add_seconds(GRACE_SECONDS + 1, on_grace_period_over, manager);
}

static void publish_node_fields(const ClusterManager *manager, const ClusterFacts *facts)
{
    const char *name = cluster_status_cluster_name(facts);
    json_t *fields = json_pack("{s:n,s:n,s:n,s:n,s:o}", "cluster", "quorate", "members",
                               "cluster_size", "peers", cluster_status_peers_json(facts));
    if (name) {
        const MembershipView *view = facts->view;
        guint size = view ? view->nodes->len
                          : corosync_text_count_sections(facts->conf, "nodelist.node");
        wire_set_string(fields, "cluster", name);
        wire_set_integer(fields, "cluster_size", size);
        wire_set_integer(fields, "members", membership_view_count_members(view));
        wire_set_boolean(fields, "quorate",
                         view && view->quorate && facts->state == MEMBERSHIP_UP);
    }

    inventory_update(manager->agent->inventory, OBJECT_NODE, manager->agent->node, fields);
}

static void publish_cluster_status(gpointer user)
{
    ClusterManager *manager = user;
    ClusterFacts facts = gather_cluster_facts(manager);
    if (manager->conf_known && !manager->conf_error &&
        cluster_lost_nodes_update(manager->lost, &facts))
        manager->hooks->lost(manager->agent, cluster_lost_nodes(manager->lost));
    publish_node_fields(manager, &facts);
    if (manager->conf_known && !is_change_in_progress(manager))
        cluster_peer_poll_start_or_stop(manager->peer_poll, &facts);
    if (manager->conf_known && !manager->reading && facts.documents)
        cluster_nodes_sync_records(manager->nodes, &facts,
                                   cluster_store_is_leader(manager->store));

    if (is_change_in_progress(manager))
        manager->stable_since = g_get_monotonic_time();
    else
        cluster_store_cancel_overdue_leave(manager->store);

    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    list_problems(manager, &facts, problems);
}

static gboolean on_grace_period_over(gpointer user)
{
    ClusterManager *manager = user;
    manager->grace_timer = 0;
    publish_cluster_status(manager);
    return G_SOURCE_REMOVE;
}

/* ---- status ---- */

static void reply_with_cluster_status(ClusterManager *manager, Request *request)
{
    ClusterFacts facts = gather_cluster_facts(manager);
    g_autoptr(GPtrArray) problems = cluster_find_problems(&facts);
    list_problems(manager, &facts, problems);

    g_autoptr(GPtrArray) links = net_links_read(NULL);
    json_t *status = cluster_status_json(&facts, problems);
    json_object_set_new(status, "unreachable_addresses",
                        cluster_addresses_list_unreachable(links, manager->agent->node));
    request_reply_with_result(request, status);
}

static void answer_status_requests(gpointer user)
{
    ClusterManager *manager = user;
    PTR_EACH (Request, request, manager->waiting)
        reply_with_cluster_status(manager, request);
    g_ptr_array_set_size(manager->waiting, 0);
}

/* Polls the quorum device before answering, because it sends no state notifications. */
static void poll_qdevice_then_answer_status(ClusterManager *manager)
{
    g_autoptr(CorosyncQuorumDevice) device = corosync_quorum_device_read(manager->conf);
    if (manager->waiting->len > 0 && device)
        quorum_device_query_status(manager->device);
    else
        answer_status_requests(manager);
}

/* ---- reading corosync.conf ---- */

/* The contents of corosync.conf, and of the COROSYNC_CONF_LEFT file of a former cluster. */
typedef struct {
    CorosyncText *conf;
    guint64 former_store_id; /* store id of the cluster that this node has left; 0: none */
    GError *error;
} ConfReadResult;

static void conf_read_result_free(gpointer data)
{
    ConfReadResult *files = data;
    corosync_text_free(files->conf);
    g_clear_error(&files->error);
    g_free(files);
}

static CorosyncText *read_corosync_conf(int directory, GError **error)
{
    g_autoptr(CorosyncText) conf = corosync_file_load(directory, COROSYNC_CONF, error);
    if (conf && corosync_conf_is_package_default(conf))
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "corosync.conf is the package's unmodified default");
    return conf && corosync_conf_check(conf, error) ? g_steal_pointer(&conf) : NULL;
}

static gpointer read_conf_files(gpointer data, GError **error)
{
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return NULL;

    ConfReadResult *files = g_new0(ConfReadResult, 1);
    files->conf = read_corosync_conf(directory, &files->error);
    g_autoptr(CorosyncText) left = corosync_file_load(directory, COROSYNC_CONF_LEFT, NULL);
    files->former_store_id = left ? corosync_conf_get_store_id(left) : 0;
    return files;
}

static void update_quorum_device(const ClusterManager *manager)
{
    if (!corosync_conf_sync_is_writing(manager->follower))
        quorum_device_sync_service(manager->device, manager->conf,
                                   membership_get_view(manager->membership));
}

static void reread_corosync_conf(gpointer user);

/* Applies the result of reading corosync.conf. A timeout keeps the previous configuration. */
static void adopt_loaded_corosync_conf(ClusterManager *manager, ConfReadResult *files,
                                       const GError *error)
{
    const GError *cause = error ? error : files->error;
    WireErrorCode code = cause ? wire_error_code(cause) : WIRE_ERROR_FAILED;
    gboolean none = code == WIRE_ERROR_NOT_FOUND || code == WIRE_ERROR_UNAVAILABLE;

    if (code != WIRE_ERROR_TIMEOUT) {
        if (!manager->conf)
            manager->stable_since = g_get_monotonic_time();
        g_clear_pointer(&manager->conf, corosync_text_free);
        g_clear_pointer(&manager->conf_error, g_free);
        manager->conf = files ? g_steal_pointer(&files->conf) : NULL;
    }
    if (cause && !none)
        text_replace_with_copy(&manager->conf_error, cause->message);

    manager->conf_known = manager->conf || none;
    /* Do not reconfigure the cluster store from an unreadable or invalid corosync.conf. */
    if (manager->conf_known)
        cluster_store_set_corosync_conf(manager->store, manager->conf,
                                        files ? files->former_store_id : 0);
}

static gboolean on_retry_due(gpointer user)
{
    ClusterManager *manager = user;
    manager->retry_timer = 0;
    reread_corosync_conf(manager);
    return G_SOURCE_REMOVE;
}

static void on_corosync_conf_read(gpointer result, const GError *error, gpointer user)
{
    ClusterManager *manager = user;
    ConfReadResult *files = result;
    manager->reading = FALSE;
    adopt_loaded_corosync_conf(manager, files, error);
    if (files)
        conf_read_result_free(files);

    /* On a single node, no event may ever cause another read. */
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_TIMEOUT) && !manager->retry_timer)
        manager->retry_timer = g_timeout_add(READ_DEADLINE, on_retry_due, manager);

    g_autofree char *text = manager->conf ? corosync_text_serialize(manager->conf) : NULL;
    corosync_conf_sync_set_local_text(manager->follower, text,
                                      manager->conf ? corosync_conf_version(manager->conf) : 0);

    const Agent *agent = manager->agent;
    const Store *store = agent->store && store_is_loaded(agent->store) ? agent->store : NULL;
    g_autoptr(json_t) extra = cluster_nodes_migration_addresses(store);
    peers_apply_corosync_conf(agent->peers, manager->conf, extra,
                              cluster_nodes_list_removed(store));

    publish_cluster_status(manager);
    update_quorum_device(manager);
    poll_qdevice_then_answer_status(manager);
    if (manager->reread)
        reread_corosync_conf(manager);
}

static void reread_corosync_conf(gpointer user)
{
    ClusterManager *manager = user;
    manager->reread = manager->reading;
    if (manager->reading)
        return;
    manager->reading = TRUE;
    worker_submit(manager->agent->workers, &(WorkerJob){.key = "corosync.conf",
                                                        .deadline = READ_DEADLINE,
                                                        .run = read_conf_files,
                                                        .free_result = conf_read_result_free,
                                                        .done = on_corosync_conf_read,
                                                        .user = manager});
}

/* ---- events from corosync ---- */

/* Logs membership changes. While corosync is down the other nodes' state is unknown, so the
 * next view starts a new baseline. */
static void log_membership_events(ClusterManager *manager)
{
    const TaskEngine *engine = task_manager_get_engine(manager->agent->tasks);
    const TaskInfo *task = engine ? task_engine_find_by_object(engine, "cluster") : NULL;
    const MembershipView *view = membership_get_view(manager->membership);
    const ClusterEventContext change = {is_change_in_progress(manager),
                                        task ? task->owner : NULL, manager->conf};
    cluster_events_log_changes(manager->agent->events, manager->reported_view, view, &change);

    g_clear_pointer(&manager->reported_view, membership_view_unref);
    manager->reported_view = view ? membership_view_ref(view) : NULL;
}

static void on_membership_changed(gpointer user)
{
    ClusterManager *manager = user;
    log_membership_events(manager);

    const MembershipView *view = membership_get_view(manager->membership);
    MembershipState state = membership_state(manager->membership, NULL);
    guint64 version = view ? view->config_version : 0;
    gboolean needs_reread = version != manager->loaded_version || state != manager->last_state;
    manager->loaded_version = version;
    manager->last_state = state;

    publish_cluster_status(manager);
    corosync_conf_sync_on_view_changed(manager->follower);
    cluster_store_on_membership_view(manager->store);
    if (needs_reread)
        reread_corosync_conf(manager);
    else if (!manager->reading)
        update_quorum_device(manager);
}

static void on_group_members_changed(guint group, const MembershipPeer *peers, guint count,
                                     gpointer user)
{
    ClusterManager *manager = user;
    if (group == CLUSTER_GROUP_CONFIG)
        corosync_conf_sync_on_peers_changed(manager->follower, peers, count);
    else if (group == CLUSTER_GROUP_CLOCKS)
        cluster_clocks_on_members_changed(manager->clocks, peers, count);
    else
        cluster_store_on_membership_change(manager->store, peers, count);
}

static void on_message(guint group, const MembershipPeer *from, const void *data, size_t size,
                       gpointer user)
{
    ClusterManager *manager = user;
    if (group == CLUSTER_GROUP_CONFIG)
        corosync_conf_sync_on_message(manager->follower, from, data, size);
    else if (group == CLUSTER_GROUP_AGENTS)
        cluster_store_on_message(manager->store, from, data, size);
    /* Reread corosync.conf, which somebody may have changed by hand. */
    else if (cluster_clocks_on_message(manager->clocks, from, data, size))
        reread_corosync_conf(manager);
}

static void on_store_changed(gpointer user)
{
    ClusterManager *manager = user;
    const StoreState state = store_state(manager->agent->store);
    if (state != manager->store_state) {
        manager->store_state = state;
        manager->store_since = g_get_monotonic_time();
        reread_corosync_conf(manager);
    }

    publish_cluster_status(manager);
}

static void on_lost_nodes_loaded(gpointer user)
{
    ClusterManager *manager = user;
    manager->hooks->lost(manager->agent, cluster_lost_nodes(manager->lost));
    publish_cluster_status(manager);
}

ClusterManager *cluster_manager_new(Agent *agent, const ClusterHooks *hooks)
{
    static const char *const groups[] = {CLUSTER_GROUPS_NAMES, NULL};
    static const MembershipEvents events = {.changed = on_membership_changed,
                                            .members = on_group_members_changed,
                                            .message = on_message};

    ClusterManager *manager = g_new(ClusterManager, 1);
    *manager = (ClusterManager){.agent = agent, .hooks = hooks, .waiting = g_ptr_array_new()};
    manager->lost = cluster_lost_nodes_new(agent->local, on_lost_nodes_loaded, manager);
    manager->device = quorum_device_new(agent, answer_status_requests, manager);
    manager->membership = membership_new(groups, &events, manager);
    manager->clocks = cluster_clocks_new(manager->membership, publish_cluster_status, manager);
    manager->nodes = cluster_nodes_new(agent, reread_corosync_conf, manager);
    manager->peer_poll = cluster_peer_poll_new(agent, publish_cluster_status, manager);
    manager->follower =
        corosync_conf_sync_new(agent, manager->membership, reread_corosync_conf, manager);
    manager->store = cluster_store_new(agent, manager->membership, CLUSTER_GROUP_AGENTS,
                                       on_store_changed, manager);
    cluster_store_set_leave_callback(manager->store, hooks->left);

    reread_corosync_conf(manager);
    return manager;
}

gboolean cluster_manager_check_node_can_leave(const ClusterManager *manager, GError **error)
{
    return manager->hooks->may_leave(manager->agent, error);
}

void cluster_manager_free(ClusterManager *manager)
{
    if (!manager)
        return;

    g_clear_handle_id(&manager->grace_timer, g_source_remove);
    g_clear_handle_id(&manager->retry_timer, g_source_remove);
    corosync_conf_sync_free(manager->follower);
    cluster_store_free(manager->store);
    cluster_clocks_free(manager->clocks);
    cluster_nodes_free(manager->nodes);
    cluster_peer_poll_free(manager->peer_poll);
    membership_free(manager->membership);
    quorum_device_free(manager->device);

    PTR_EACH (Request, request, manager->waiting)
        request_refuse(request, WIRE_ERROR_CANCELLED, NULL, "the agent is stopping");

    g_ptr_array_unref(manager->waiting);
    cluster_lost_nodes_free(manager->lost);
    g_clear_pointer(&manager->reported_view, membership_view_unref);
    corosync_text_free(manager->conf);
    g_free(manager->conf_error);
    g_free(manager);
}

const CorosyncText *cluster_manager_corosync_conf(const ClusterManager *manager)
{
    return manager->conf;
}

const char *cluster_manager_conf_error(const ClusterManager *manager)
{
    return manager->conf_error;
}

GHashTable *cluster_manager_lost_nodes(const ClusterManager *manager)
{
    return cluster_lost_nodes(manager->lost);
}

const ClusterPeerVerdict *cluster_manager_get_peer_view_of_us(const ClusterManager *manager)
{
    return cluster_peer_poll_get_last_reply(manager->peer_poll);
}

gboolean cluster_manager_node_has_left(const ClusterManager *manager, const char *node)
{
    g_autoptr(CorosyncNode) known =
        manager->conf ? corosync_conf_find_node(manager->conf, node) : NULL;
    return manager->conf && !known;
}

GStrv cluster_manager_list_conf_mismatches(const ClusterManager *manager)
{
    const MembershipView *view = membership_get_view(manager->membership);
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        if (corosync_conf_sync_differs_on_node(manager->follower, node->id))
            g_strv_builder_add(names, node->name);
    return g_strv_builder_end(names);
}

ClusterStore *cluster_manager_get_store(const ClusterManager *manager)
{
    return manager->store;
}

Membership *cluster_manager_membership(const ClusterManager *manager)
{
    return manager->membership;
}

void cluster_manager_ping_agents(ClusterManager *manager)
{
    cluster_clocks_query(manager->clocks);
}

gint64 cluster_manager_last_heard_agent(const ClusterManager *manager, const char *node)
{
    const MembershipView *view = membership_get_view(manager->membership);
    if (!view)
        return 0;
    const MembershipNode *member = membership_view_find_by_name(view, node);
    if (!member)
        return 0;

    const ClusterClockSample *sample = g_hash_table_lookup(
        cluster_clocks_get_samples(manager->clocks), GUINT_TO_POINTER(member->id));
    return sample ? sample->heard_at : 0;
}

gboolean cluster_manager_agent_is_silent(const ClusterManager *manager, guint node)
{
    return cluster_clocks_agent_is_silent(manager->clocks, node);
}

void cluster_manager_refresh_corosync(ClusterManager *manager)
{
    membership_refresh(manager->membership);
    reread_corosync_conf(manager);
}

json_t *cluster_manager_list_nodes(const ClusterManager *manager)
{
    ClusterFacts facts = gather_cluster_facts(manager);
    return cluster_nodes_list(&facts);
}

/* Rereads corosync.conf before answering, since it may have been edited by hand. */
void cluster_manager_serve_status(Request *request)
{
    ClusterManager *manager = request->agent->cluster;
    cluster_clocks_query(manager->clocks);
    g_ptr_array_add(manager->waiting, request);
    cluster_manager_refresh_corosync(manager);
}
