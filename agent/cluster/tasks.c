#include "agent/cluster/tasks.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/service.h"
#include "agent/cluster/store/store.h"
#include "agent/cluster/work.h"
#include "agent/task/agent_call.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

enum { QUORUM_TIMEOUT = 60, JOIN_TIMEOUT = 60, LEAVE_TIMEOUT = 30 /* seconds */ };

/* ---- waiting for this node's corosync ---- */

static gboolean is_corosync_up(gpointer user)
{
    return membership_state(((ClusterTask *)user)->wait.membership, NULL) == MEMBERSHIP_UP;
}

static gboolean is_quorate(gpointer user)
{
    const ClusterTask *work = user;
    const MembershipView *view = membership_get_view(work->wait.membership);
    return is_corosync_up(user) && view && view->quorate && view->ring_sequence > work->ring &&
           membership_view_count_members(view) >= work->min_members;
}

static gboolean wait_quorate(ClusterTask *work, guint least, guint seconds, GError **error)
{
    work->min_members = least;
    cluster_wait_context_init(&work->wait, NULL, NULL, work, work->job);
    gboolean ok = cluster_wait_until(
        &work->wait, is_quorate, seconds,
        least > 1
            ? "corosync did not find the cluster: is UDP port 5405 open between the nodes, "
              "on every link? See /var/log/corosync/corosync.log"
            : "corosync did not become quorate: see /var/log/corosync/corosync.log",
        error);
    cluster_wait_context_clear(&work->wait);
    return ok;
}

/* ---- create and accept: local files only; after a failure, recovery restores them ---- */

/* untouched: the key and corosync.conf are still the previous ones, and may have no copies yet.
 * member: the node was in the cluster before, so a file without a copy is kept. */
#define SETUP_JOURNAL(X) X(BOOLEAN, untouched) X(BOOLEAN, member)
WIRE_STRUCT(SetupJournal, setup_journal, SETUP_JOURNAL)

static gboolean has_cluster_conf(const ClusterTask *work)
{
    g_autoptr(CorosyncText) conf = corosync_file_load(work->directory, COROSYNC_CONF, NULL);
    return conf && !corosync_conf_is_package_default(conf);
}

/* Restores corosync's earlier files: none, the package's defaults, or a cluster member's. */
static void restore_previous_config(const ClusterTask *work, SetupJournal journal)
{
    g_autoptr(GError) error = NULL;
    (void)corosync_file_remove(work->directory, CLUSTER_CONF_ACCEPTED, NULL);
    (void)corosync_file_remove(work->directory, CLUSTER_KEY_ACCEPTED, NULL);
    if (journal.untouched) {
        (void)corosync_file_remove(work->directory, COROSYNC_KEY_OLD, NULL);
        (void)corosync_file_remove(work->directory, COROSYNC_CONF_OLD, NULL);
        return;
    }

    job_log(work->job, "restoring the previous configuration");
    if (!cluster_service_stop(work->request->settings, work->job, &error))
        job_log(work->job, "%s", error->message);

    if (corosync_file_exists(work->directory, COROSYNC_KEY_OLD))
        (void)corosync_file_rename(work->directory, COROSYNC_KEY_OLD, COROSYNC_KEY, NULL);
    else if (!journal.member)
        (void)corosync_file_remove(work->directory, COROSYNC_KEY, NULL);

    /* The renamed file tells the agent that this node has left the cluster's store. */
    if (!journal.member || corosync_file_exists(work->directory, COROSYNC_CONF_OLD))
        (void)corosync_file_rename(work->directory, COROSYNC_CONF, COROSYNC_CONF_LEFT, NULL);
    if (corosync_file_exists(work->directory, COROSYNC_CONF_OLD))
        (void)corosync_file_rename(work->directory, COROSYNC_CONF_OLD, COROSYNC_CONF, NULL);

    /* A member whose rejoin failed is still a member, so restart corosync. */
    g_clear_error(&error);
    if (has_cluster_conf(work) &&
        !cluster_service_start(work->request->settings, work->job, &error))
        job_log(work->job, "%s", error->message);
}

static gboolean save_recovery_journal(const ClusterTask *work, gboolean untouched,
                                      GError **error)
{
    g_autoptr(json_t) journal =
        json_pack("{s:s,s:b,s:b}", "began", work->request->method, "untouched", untouched,
                  "member", has_cluster_conf(work));
    return job_save_journal(work->job, journal, error);
}

static gboolean back_up_corosync_key(const ClusterTask *work, GError **error)
{
    if (!corosync_file_exists(work->directory, COROSYNC_KEY))
        return corosync_file_remove(work->directory, COROSYNC_KEY_OLD, error);
    g_autoptr(GBytes) key = corosync_key_load(work->directory, error);
    gsize size = 0;
    gconstpointer data = key ? g_bytes_get_data(key, &size) : NULL;
    return key &&
           corosync_file_write(work->directory, COROSYNC_KEY_OLD, data, size, 0400, error);
}

/* Keeps copies of the existing corosync.conf and key (the package's defaults, or the same
 * cluster's) until the task succeeds. The journal tells the recovery if the copies are
 * complete. */
static gboolean back_up_corosync_conf_and_key(const ClusterTask *work, GError **error)
{
    if (!save_recovery_journal(work, TRUE, error))
        return FALSE;
    if (!back_up_corosync_key(work, error))
        return FALSE;

    g_autoptr(CorosyncText) present = corosync_file_load(work->directory, COROSYNC_CONF, NULL);
    if (present && !corosync_file_save(work->directory, COROSYNC_CONF_OLD, present, error))
        return FALSE;
    if (!present && !corosync_file_remove(work->directory, COROSYNC_CONF_OLD, error))
        return FALSE;

    return save_recovery_journal(work, FALSE, error);
}

/* Once quorate with `least` members or more, removes the saved old corosync.conf and key. */
static gboolean start_corosync_and_wait(ClusterTask *work, guint least, guint seconds,
                                        GError **error)
{
    job_report_progress(work->job, 40, "starting corosync");
    if (!cluster_service_start(work->request->settings, work->job, error))
        return FALSE;

    job_report_progress(work->job, 60, "waiting for quorum");
    if (!wait_quorate(work, least, seconds, error))
        return FALSE;

    if (!corosync_file_remove(work->directory, COROSYNC_KEY_OLD, error))
        return FALSE;
    return corosync_file_remove(work->directory, COROSYNC_CONF_OLD, error);
}

static gboolean run_cluster_create(ClusterTask *work, GError **error)
{
    const ClusterCreateParams params = cluster_create_params(work->request->params);
    CorosyncNode node = {
        .id = 1,
        .name = (char *)(gintptr)work->node,
        .votes = 1,
        .addresses = {(char *)(gintptr)params.link0, (char *)(gintptr)params.link1}};
    g_autoptr(CorosyncText) conf = corosync_conf_new(params.name);
    corosync_conf_set_store_id(
        conf, g_ascii_strtoull(cluster_founding(work->request->params).store, NULL, 10));

    job_report_progress(work->job, 10, "writing a key and corosync.conf");
    if (!corosync_conf_add_node(conf, &node, error))
        return FALSE;
    if (!back_up_corosync_conf_and_key(work, error))
        return FALSE;
    if (!corosync_key_generate(work->directory, error))
        return FALSE;
    if (!corosync_file_save(work->directory, COROSYNC_CONF, conf, error))
        return FALSE;

    return start_corosync_and_wait(work, 1, QUORUM_TIMEOUT, error);
}

static gboolean run_accept_join(ClusterTask *work, GError **error)
{
    job_report_progress(work->job, 10, "writing the key and corosync.conf");
    if (!back_up_corosync_conf_and_key(work, error))
        return FALSE;
    if (!corosync_file_rename(work->directory, CLUSTER_KEY_ACCEPTED, COROSYNC_KEY, error))
        return FALSE;
    if (!corosync_file_rename(work->directory, CLUSTER_CONF_ACCEPTED, COROSYNC_CONF, error))
        return FALSE;

    if (!start_corosync_and_wait(work, 2, JOIN_TIMEOUT, error))
        return FALSE;

    /* For a node that corosync.conf lists already, no task of a member waits. */
    cluster_task_await_vote(work, work->node);
    return TRUE;
}

/* ---- leave ---- */

/* Removes this node from the other nodes' corosync.conf, if any, unless `alone` is set. */
static gboolean remove_self_from_cluster(ClusterTask *work, GError **error)
{
    if (cluster_leave_params(work->request->params).alone)
        return TRUE;

    if (!cluster_task_load_corosync_conf(work, error))
        return FALSE;
    if (corosync_text_count_sections(work->base, "nodelist.node") == 1)
        return TRUE;

    g_autoptr(CorosyncNode) own = corosync_conf_find_node(work->base, work->node);
    if (!corosync_conf_remove_node(work->target, work->node, error))
        return FALSE;
    return cluster_task_apply_corosync_conf(work, (ClusterChange){.without = own ? own->id : 0},
                                            error);
}

static gboolean run_leave_cluster(ClusterTask *work, GError **error)
{
    if (!remove_self_from_cluster(work, error))
        return FALSE;
    if (!save_recovery_journal(work, FALSE, error))
        return FALSE;

    job_report_progress(work->job, 70, "stopping corosync");
    if (!cluster_service_stop(work->request->settings, work->job, error))
        return FALSE;

    job_log(work->job, "corosync.conf is kept as /etc/corosync/" COROSYNC_CONF_LEFT);
    if (!corosync_file_rename(work->directory, COROSYNC_CONF, COROSYNC_CONF_LEFT, error))
        return FALSE;
    return corosync_file_remove(work->directory, COROSYNC_KEY, error);
}

/* ---- restart ---- */

static gboolean record_ring_id_if_corosync_up(gpointer user)
{
    ClusterTask *work = user;
    const MembershipView *view = membership_get_view(work->wait.membership);
    if (!is_corosync_up(user) || !view)
        return FALSE;

    work->min_members = membership_view_count_members(view);
    work->ring = view->ring_sequence;
    return TRUE;
}

/* A parameter that the agent adds to cluster.restart. down: corosync is not running or not
 * answering, so there is no ring sequence to record. */
#define RESTART_TASK(X) X(BOOLEAN, down)
WIRE_STRUCT(RestartTask, restart_task, RESTART_TASK)

/* Restarts corosync. A new ring sequence number shows that it has left and rejoined. */
static gboolean run_restart(ClusterTask *work, GError **error)
{
    cluster_wait_context_init(&work->wait, NULL, NULL, work, work->job);
    gboolean ok = restart_task(work->request->params).down ||
                  cluster_wait_until(&work->wait, record_ring_id_if_corosync_up, LEAVE_TIMEOUT,
                                     "corosync does not answer on this node", error);
    cluster_wait_context_clear(&work->wait);
    job_report_progress(work->job, 30, "restarting corosync");
    return ok && cluster_service_start(work->request->settings, work->job, error) &&
           wait_quorate(work, work->min_members, QUORUM_TIMEOUT, error);
}

/* ---- rename ---- */

static gboolean restart_other_node(const ClusterTask *work, const char *node, GError **error)
{
    g_auto(TaskWatch) watch = task_watch_new(work->request, NULL);
    watch.node = node;
    watch.busy = QUORUM_TIMEOUT; /* a recovery may meet the restart that the task has begun */

    g_autoptr(json_t) done = task_run(&watch, "cluster.restart", json_object(), NULL, error);
    return done != NULL;
}

/* corosync reads the name only when it starts. One node is away at a time, so a failure ends
 * the round. This node comes last, since it carries the calls to the others. */
static gboolean restart_all_nodes(ClusterTask *work, GError **error)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(work->base);
    g_autoptr(GString) left = g_string_new(NULL);
    g_autoptr(GError) failure = NULL;
    PTR_EACH (const CorosyncNode, node, nodes) {
        if (!node->name || g_str_equal(node->name, work->node))
            continue;

        g_autofree char *doing = g_strconcat("restarting corosync on ", node->name, NULL);
        job_report_progress(work->job, -1, doing);
        if (failure || !restart_other_node(work, node->name, &failure))
            text_append_item(left, ", ", "%s", node->name);
    }
    if (!failure && run_restart(work, &failure))
        return TRUE;

    text_append_item(left, ", ", "%s", work->node);
    return wire_fail(error, WIRE_ERROR_FAILED,
                     "corosync still runs with the old name on %s (run 'gantry -H NODE cluster "
                     "restart' for one at a time): %s",
                     left->str, failure->message);
}

static gboolean run_rename(ClusterTask *work, GError **error)
{
    g_autoptr(json_t) journal = json_object();
    if (!job_save_journal(work->job, journal, error))
        return FALSE;

    if (!cluster_task_rename_cluster(work, error)) {
        (void)job_save_journal(work->job, NULL, NULL);
        return FALSE;
    }

    g_autoptr(GError) failure = NULL;
    if (!restart_all_nodes(work, &failure))
        job_fall_short(work->job, "%s", failure->message);
    return TRUE;
}

static gboolean recover_rename(ClusterTask *work, char **outcome, GError **error)
{
    if (!cluster_task_load_corosync_conf(work, error))
        return FALSE;

    const char *name = cluster_rename_params(work->request->params).name;
    g_autoptr(GError) failure = NULL;
    if (g_strcmp0(corosync_conf_cluster_name(work->base), name) != 0)
        *outcome = g_strdup("the cluster keeps its name");
    else if (restart_all_nodes(work, &failure))
        *outcome = g_strdup_printf("the cluster is called %s", name);
    else
        *outcome = g_strdup(failure->message);
    return TRUE;
}

/* ---- expected votes ---- */

static void on_command_done(const GError *error, gpointer user)
{
    ClusterTask *work = user;
    work->command_done = TRUE;
    work->failure = error ? g_error_copy(error) : NULL;
}

static gboolean is_command_done(gpointer user)
{
    return ((ClusterTask *)user)->command_done;
}

static gboolean run_set_expected_votes(ClusterTask *work, GError **error)
{
    guint votes = (guint)cluster_expected_params(work->request->params).votes;

    cluster_wait_context_init(&work->wait, NULL, NULL, work, work->job);
    gboolean ok = cluster_wait_until(&work->wait, is_corosync_up, LEAVE_TIMEOUT,
                                     "corosync does not answer on this node", error);
    if (ok) {
        membership_set_expected_votes(work->wait.membership, votes, on_command_done, work);
        ok = cluster_wait_until(&work->wait, is_command_done, LEAVE_TIMEOUT,
                                "corosync does not answer", error);
    }
    cluster_wait_context_clear(&work->wait);

    if (work->failure)
        return wire_pass(error, &work->failure);
    if (!ok)
        return FALSE;

    /* corosync answers before the new votes have reached any node. */
    return cluster_task_await_quorum(work, error);
}

/* ---- task kinds ---- */

typedef struct {
    gboolean (*run)(ClusterTask *work, GError **error);
    gboolean preload_conf; /* load work->base and work->target before run() */
} TaskVariant;

static gboolean cluster_task_init(ClusterTask *work, const TaskRequest *request, const Job *job,
                                  GError **error)
{
    *work = (ClusterTask){.request = request,
                          .job = job,
                          .node = wire_get_string(request->settings, "node", ""),
                          .directory = corosync_directory_open(COROSYNC_DIRECTORY, error)};
    return work->directory >= 0;
}

static void cluster_task_clear(ClusterTask *work)
{
    io_close(&work->directory);
    corosync_text_free(work->base);
    corosync_text_free(work->target);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ClusterTask, cluster_task_clear)

static gboolean run_cluster_task(const TaskRequest *request, const Job *job, json_t **result,
                                 GError **error)
{
    const TaskVariant *variant = request->variant;
    g_auto(ClusterTask) work = {.directory = -1};
    if (!cluster_task_init(&work, request, job, error))
        return FALSE;
    if (variant->preload_conf && !cluster_task_load_corosync_conf(&work, error))
        return FALSE;

    return variant->run(&work, error);
}

static gboolean finish_leaving_cluster(const ClusterTask *work, GError **error)
{
    if (!cluster_service_stop(work->request->settings, work->job, error))
        return FALSE;

    if (corosync_file_exists(work->directory, COROSYNC_CONF) &&
        !corosync_file_rename(work->directory, COROSYNC_CONF, COROSYNC_CONF_LEFT, error))
        return FALSE;
    return corosync_file_remove(work->directory, COROSYNC_KEY, error);
}

/* Rolls back an interrupted cluster.create, .accept or .address; completes cluster.leave and
 * cluster.rename. */
static gboolean recover_interrupted_cluster_task(const TaskRequest *request,
                                                 const json_t *journal, const Job *job,
                                                 char **outcome, GError **error)
{
    const TaskVariant *variant = request->variant;
    const gboolean leaving = variant->run == run_leave_cluster;
    g_auto(ClusterTask) work = {.directory = -1};
    if (!cluster_task_init(&work, request, job, error))
        return FALSE;
    if (variant->run == run_rename)
        return recover_rename(&work, outcome, error);
    if (leaving && !finish_leaving_cluster(&work, error))
        return FALSE;

    if (variant->run == cluster_task_readdress_knet_link)
        *outcome = cluster_task_recover_address_change(&work, journal);
    else if (!leaving)
        restore_previous_config(&work, setup_journal(journal));

    if (!*outcome)
        *outcome =
            g_strdup(leaving ? "this node has left the cluster" : "this node is unchanged");
    return TRUE;
}

static void refresh_cluster_after_task(Agent *agent, const TaskInfo *info)
{
    cluster_manager_refresh_corosync(agent->cluster);
}

static void on_join_ended(Agent *agent, const TaskInfo *info)
{
    if (info->state == TASK_DONE)
        cluster_store_resync_after_join(cluster_manager_get_store(agent->cluster));
    refresh_cluster_after_task(agent, info);
}

#define KIND_WITH_HOOK(name, hook, ...)                                                        \
    {                                                                                          \
        .method = (name), .lane = TASK_LANE_FREE,                                              \
        .variant = &(const TaskVariant){__VA_ARGS__}, .run = run_cluster_task,                 \
        .recover = recover_interrupted_cluster_task, .changed = (hook)                         \
    }
#define KIND(name, ...) KIND_WITH_HOOK(name, refresh_cluster_after_task, __VA_ARGS__)
const TaskKind cluster_task_kinds[] = {
    KIND_WITH_HOOK("cluster.accept", on_join_ended, run_accept_join),
    KIND("cluster.add", cluster_task_add_node, .preload_conf = TRUE),
    KIND("cluster.address", cluster_task_readdress_knet_link, .preload_conf = TRUE),
    KIND("cluster.create", run_cluster_create),
    KIND("cluster.device_add", cluster_task_add_quorum_device, .preload_conf = TRUE),
    KIND("cluster.device_remove", cluster_task_remove_quorum_device, .preload_conf = TRUE),
    KIND("cluster.expected", run_set_expected_votes),
    KIND("cluster.leave", run_leave_cluster),
    KIND("cluster.link_add", cluster_task_add_corosync_link, .preload_conf = TRUE),
    KIND("cluster.link_remove", cluster_task_remove_corosync_link, .preload_conf = TRUE),
    KIND("cluster.rekey", cluster_task_change_corosync_key, .preload_conf = TRUE),
    KIND("cluster.remove", cluster_task_remove_node),
    KIND("cluster.rename", run_rename, .preload_conf = TRUE),
    KIND("cluster.restart", run_restart),
    {.method = NULL},
};
