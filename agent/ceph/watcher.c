#include "agent/ceph/watcher.h"

#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/storage/query.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/ceph/config.h"
#include "backend/ceph/downtime.h"
#include "backend/ceph/probe.h"
#include "backend/ceph/status.h"
#include "backend/corosync/membership.h"
#include "backend/storage/document.h"
#include "backend/wire/params/ceph.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

enum {
    POLL_SECONDS = 60,
    SLOW_POLL_SECONDS = 300,
    HELD_POLL_SECONDS = 5,
    HOLD_SECONDS = 300, /* after this long, clear noout even if an OSD is still down */
    QUERY_SECONDS = 130,
    DEADLINE = 140000, /* ms */
};

struct CephWatcher {
    Agent *agent;
    guint timer;
    gint64 started;     /* monotonic */
    gint64 poll_began;  /* likewise */
    GPtrArray *waiting; /* Requests that wait for the Ceph status query in progress */
};

/* ---- in a worker ---- */

static gpointer query_ceph_status(gpointer probe, GError **error)
{
    return storage_run_query("ceph", CEPH_CONFIG, probe, QUERY_SECONDS, error);
}

/* Returns Ceph's status, or an empty object if this node has no Ceph daemon, noout flag or
 * storage to monitor. Sets "held" in it if this node's pre-reboot noout flag remains. */
static gpointer poll_ceph_status(gpointer data, GError **error)
{
    CephProbe probe = ceph_probe(data);
    if (ceph_config_is_managed() ? !ceph_has_local_daemons_or_noout() : !probe.storage)
        return json_object();

    probe.release = ceph_noout_predates_boot();
    g_autoptr(json_t) query = ceph_probe_json(&probe);
    json_t *status = query_ceph_status(query, error);
    if (status && ceph_noout_predates_boot())
        json_object_set_new(status, "held", json_true());
    return status;
}

/* ---- in the main loop ---- */

/* Returns the name of the first rbd storage in the catalog, borrowed, or NULL. */
static const char *find_first_rbd_storage(const json_t *catalog)
{
    const char *first = NULL;
    JSON_MEMBERS (name, storage, catalog)
        if (g_str_equal(storage_document(storage).kind, "rbd") &&
            (!first || strcmp(name, first) < 0))
            first = name;
    return first;
}

/* Whether this node is the first online node that has the catalog's first rbd storage. */
static gboolean is_first_online_node_with_rbd(const Agent *agent)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    const char *storage = find_first_rbd_storage(catalog);
    const MembershipView *view =
        membership_get_view(cluster_manager_membership(agent->cluster));

    PTR_EACH (const MembershipNode, node, view && storage ? view->nodes : NULL)
        if (node->member &&
            storage_catalog_is_enabled_on_node(json_object_get(catalog, storage), node->name))
            return node->id == view->own;
    return storage != NULL;
}

static gboolean is_ceph_alarm_reporting_node(const Agent *agent, CephStatusResult status)
{
    if (g_str_equal(status.state, "unreachable"))
        return status.managed; /* for external Ceph, the storage raises the alarm */
    return status.managed ? g_strcmp0(wire_strings_get_nth(status.quorum, 0), agent->node) == 0
                          : is_first_online_node_with_rbd(agent);
}

static void add_pool_alarms(const Agent *agent, CephStatusResult status, AlarmList *list)
{
    WIRE_EACH (ceph_pool_item, pool, status.pools)
        if (pool.risk && *pool.risk)
            alarm_list_add(list, EVENT_WARNING, PROBLEM_CEPH_POOL, pool.pool, agent->node,
                           "Ceph: %s", pool.risk);

    const gboolean answered = !g_str_equal(status.state, "unreachable");
    if (!answered || json_object_get(status.json, CEPH_RISKS_UNKNOWN))
        alarm_list_keep(list, PROBLEM_CEPH_POOL, NULL);
}

static gboolean is_about_space(const char *check)
{
    return text_is_any(check, "OSD_NEARFULL", "OSD_BACKFILLFULL", "OSD_FULL", "POOL_NEARFULL",
                       "POOL_FULL", "PG_BACKFILL_FULL", "PG_RECOVERY_FULL");
}

static void add_health_alarms(const Agent *agent, CephStatusResult status, AlarmList *list)
{
    WIRE_EACH (ceph_problem_item, found, status.problems) {
        if (g_str_equal(found.severity, "muted"))
            continue;

        const char *node = ceph_status_find_faulty_node(found.check, status.osds);
        const gboolean is_error = g_str_equal(found.severity, "error");
        g_autofree char *text = g_strdup_printf("Ceph: %s: %s", found.text, found.remedy);
        g_autoptr(json_t) remedy = is_about_space(found.check) ? REMEDY("ceph.add") : NULL;
        const Problem problem = {.type = PROBLEM_CEPH,
                                 .subject = found.check,
                                 .severity = is_error ? EVENT_ERROR : EVENT_WARNING,
                                 .object = node ? node : agent->node,
                                 .text = text,
                                 .remedy = remedy};
        alarm_list_add_problem(list, &problem);
    }
}

static void update_alarms(CephWatcher *watcher, CephStatusResult status)
{
    const Agent *agent = watcher->agent;
    const gboolean reports = is_ceph_alarm_reporting_node(agent, status);
    AlarmList *list = alarm_list_new();

    if (reports)
        add_health_alarms(agent, status, list);
    if (reports && status.managed)
        add_pool_alarms(agent, status, list);
    alarms_replace(agent->alarms, watcher, list);
}

static void submit_ceph_status_probe(Agent *agent, CephProbe probe, WorkerFunction run,
                                     WorkerDone done, gpointer user)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    probe.node = agent->node;
    probe.catalog = catalog;
    if (!probe.storage && (run != poll_ceph_status || is_first_online_node_with_rbd(agent)))
        probe.storage = find_first_rbd_storage(catalog);

    g_autoptr(json_t) shared = ceph_probe_json(&probe);
    worker_submit(agent->workers, &(WorkerJob){.key = "Ceph",
                                               .deadline = DEADLINE,
                                               .run = run,
                                               .data = json_deep_copy(shared),
                                               .free_data = wire_json_free,
                                               .free_result = wire_json_free,
                                               .done = done,
                                               .user = user});
}

static gboolean on_timer(gpointer user);

static void on_status_polled(gpointer result, const GError *error, gpointer user)
{
    CephWatcher *watcher = user;
    g_autoptr(json_t) status = result;
    if (status)
        update_alarms(watcher, ceph_status_result(status));
    else
        g_info("cannot read Ceph's status: %s", error->message);

    JSON_EACH (path, json_object_get(status, "removed_directories"))
        g_message("removed the empty directory %s: Ceph has no such OSD",
                  json_string_value(path));

    /* Ceph's tool is expensive, so poll less often on a node where it is slow. */
    const gint64 took = (g_get_monotonic_time() - watcher->poll_began) / G_USEC_PER_SEC;
    const guint pause = (guint)CLAMP(5 * took, POLL_SECONDS, SLOW_POLL_SECONDS);
    watcher->timer = g_timeout_add_seconds(
        json_object_get(status, "held") ? HELD_POLL_SECONDS : pause, on_timer, watcher);
}

static gboolean on_timer(gpointer user)
{
    CephWatcher *watcher = user;
    watcher->poll_began = g_get_monotonic_time();
    const gint64 age = (watcher->poll_began - watcher->started) / G_USEC_PER_SEC;
    watcher->timer = 0;
    submit_ceph_status_probe(watcher->agent,
                             (CephProbe){.brief = true, .overdue = age > HOLD_SECONDS},
                             poll_ceph_status, on_status_polled, watcher);
    return G_SOURCE_REMOVE;
}

static void on_ceph_status(gpointer result, const GError *error, gpointer user)
{
    CephWatcher *watcher = user;
    g_autoptr(json_t) status = result;
    g_autoptr(GPtrArray) requests = watcher->waiting;
    watcher->waiting = g_ptr_array_new();

    if (status)
        update_alarms(watcher, ceph_status_result(status));

    (void)json_object_del(status, CEPH_RISKS_UNKNOWN);
    PTR_EACH (Request, request, requests)
        request_finish_with_worker_result(json_deep_copy(status), error, request);
}

static void serve_ceph_status(Request *request)
{
    Agent *agent = request->agent;
    const char *storage = ceph_status_params(request->params).storage;
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);

    if (storage &&
        !g_str_equal(storage_document(json_object_get(catalog, storage)).kind, "rbd")) {
        GError *error = NULL;
        wire_error_set_with_reason(&error, WIRE_REASON_NO_SUCH_STORAGE, WIRE_ERROR_NOT_FOUND,
                                   "storage", "%s has no rbd storage %s", agent->node, storage);
        request_fail(request, error);
    } else if (storage || !agent->ceph) {
        submit_ceph_status_probe(agent,
                                 (CephProbe){.storage = storage, .chosen = storage != NULL},
                                 query_ceph_status, request_finish_with_worker_result, request);
    } else {
        g_ptr_array_add(agent->ceph->waiting, request);
        if (agent->ceph->waiting->len == 1)
            submit_ceph_status_probe(agent, (CephProbe){0}, query_ceph_status, on_ceph_status,
                                     agent->ceph);
    }
}

static void serve_ceph_report(Request *request)
{
    submit_ceph_status_probe(request->agent, (CephProbe){.raw = true}, query_ceph_status,
                             request_finish_with_worker_result, request);
}

CephWatcher *ceph_watcher_new(Agent *agent)
{
    CephWatcher *watcher = g_new(CephWatcher, 1);
    *watcher =
        (CephWatcher){.agent = agent,
                      .timer = g_timeout_add_seconds(HELD_POLL_SECONDS, on_timer, watcher),
                      .started = g_get_monotonic_time(),
                      .waiting = g_ptr_array_new()};
    return watcher;
}

void ceph_watcher_free(CephWatcher *watcher)
{
    if (!watcher)
        return;
    g_clear_handle_id(&watcher->timer, g_source_remove);
    g_ptr_array_unref(watcher->waiting);
    g_free(watcher);
}

const HandlerRow handlers_ceph[] = {
    {"ceph.status", serve_ceph_status}, {"ceph.report", serve_ceph_report}, {NULL, NULL}};
