#include "agent/run.h"
#include "agent/backup/live/monitor.h"
#include "agent/ha/supervisor.h"
#include "agent/tables.h"

#include "agent/agent.h"
#include "agent/backup/health/monitor.h"
#include "agent/ceph/watcher.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/migrations.h"
#include "agent/cluster/settings/console_settings.h"
#include "agent/cluster/settings/settings.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/core/log.h"
#include "agent/core/pages.h"
#include "agent/disk/monitor.h"
#include "agent/doctor/monitor.h"
#include "agent/firewall/firewall.h"
#include "agent/guest/health/life.h"
#include "agent/guest/health/monitor.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/mappings.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/lifecycle/boot.h"
#include "agent/guest/recovery/unsaved.h"
#include "agent/guest/why/monitor.h"
#include "agent/ha/manager/manager.h"
#include "agent/history/history.h"
#include "agent/net/link_probes.h"
#include "agent/net/links.h"
#include "agent/node/balloons.h"
#include "agent/node/facts_collector.h"
#include "agent/node/identity.h"
#include "agent/node/monitor.h"
#include "agent/notify/heartbeat.h"
#include "agent/notify/notifier.h"
#include "agent/peer/peers.h"
#include "agent/replication/manager.h"
#include "agent/rpc/listener.h"
#include "agent/schedule/schedules.h"
#include "agent/session/authors.h"
#include "agent/session/session.h"
#include "agent/session/users.h"
#include "agent/site/monitor.h"
#include "agent/storage/storages.h"
#include "agent/stream/stream.h"
#include "agent/task/manager.h"
#include "agent/updates/manager.h"
#include "agent/vnet/manager.h"
#include "agent/volume/monitor.h"
#include "backend/base/error.h"
#include "backend/doctor/doctor.h"
#include "backend/doctor/problem.h"
#include "backend/store/store.h"
#include "config.h"

#include <errno.h>
#include <glib-unix.h>
#include <malloc.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>

typedef struct {
    Agent agent;
    DocumentMigrator *migrator;
    VolumeMonitor *volumes;
    GuestHealthMonitor *guest_health;
    GuestBalloons *balloons;
    BackupMonitor *backups;
    DoctorMonitor *doctor;
    Heartbeats *heartbeats;
    GuestsMissing *missing;
    LinkProbes *link_probes;
    const char *config_path;
    char *wanted; /* the node's name in the configuration; see node/identity.h */
    Listener *listener;
    guint startup_timer; /* timer: start serving even if the tasks are not loaded yet */
    guint release_timer; /* timer: release unused memory */
    gboolean serves;     /* start_serving() has run; the listener follows */
} AgentProcess;

static gboolean on_stop_signal(gpointer user)
{
    AgentProcess *run = user;
    g_message("gantryd is stopping");
    sd_notify(0, "STOPPING=1");
    g_main_loop_quit(run->agent.loop);
    return G_SOURCE_REMOVE;
}

/* Keeps the old value of each setting that needs a restart to change, and logs a warning. */
static void preserve_startup_only_settings(AgentConfig *fresh, const AgentConfig *present)
{
    struct {
        const char *key;
        char **fresh;
        const char *present;
    } fixed[] = {
        {"node", &fresh->node, present->node},
        {"socket", &fresh->socket, present->socket},
        {"state", &fresh->state, present->state},
        {"libvirt.uri", &fresh->libvirt_uri, present->libvirt_uri},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(fixed); i++) {
        if (g_str_equal(*fixed[i].fresh, fixed[i].present))
            continue;
        g_warning("%s has changed in the configuration, which needs a restart of gantryd",
                  fixed[i].key);
        text_replace_with_copy(fixed[i].fresh, fixed[i].present);
    }

    if (!g_strv_equal((const char *const *)fresh->lxc_paths,
                      (const char *const *)present->lxc_paths)) {
        g_warning(
            "lxc.paths has changed in the configuration, which needs a restart of gantryd");
        g_strfreev(fresh->lxc_paths);
        fresh->lxc_paths = g_strdupv(present->lxc_paths);
    }
}

/* Resolves the node name. The configured name is only a preference. */
static void resolve_node_name(AgentProcess *run)
{
    AgentConfig *config = run->agent.config;
    g_autoptr(NodeIdentity) identity = node_identity_open(config->state, config->node);
    run->wanted = g_steal_pointer(&config->node);
    config->node = g_steal_pointer(&identity->name);
}

/* Raises an alarm for unknown keys: a mistyped key can cost a user their role, so a log line is
 * not enough. */
static void warn_of_unknown_keys(const Agent *agent)
{
    const GPtrArray *warnings = agent->config->warnings;
    for (guint i = 1; i < warnings->len; i++)
        g_warning("%s", (const char *)warnings->pdata[i]);
    if (warnings->len)
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_CONFIGURATION, NULL, agent->node,
                     "%s%s", (const char *)warnings->pdata[0],
                     warnings->len > 1 ? ", and so are other unknown keys: see gantryd --check"
                                       : "");
    else
        alarms_clear(agent->alarms, PROBLEM_CONFIGURATION, NULL);
}

static gboolean on_reload(gpointer user)
{
    AgentProcess *run = user;
    g_autoptr(GError) error = NULL;

    sd_notify(0, "RELOADING=1");
    metrics_history_save(run->agent.history);

    AgentConfig *fresh = conf_agent_load(run->config_path, &error);
    if (!fresh) {
        g_warning("the configuration was not reloaded: %s", error->message);
    } else {
        AgentConfig *before = run->agent.config;
        if (g_str_equal(fresh->node, run->wanted)) /* keep the resolved name */
            text_replace_with_copy(&fresh->node, before->node);
        preserve_startup_only_settings(fresh, before);

        run->agent.config = fresh;
        run->agent.node = fresh->node;
        log_set_level(fresh->log_level);
        warn_of_unknown_keys(&run->agent);
        task_manager_reload_settings(run->agent.tasks);
        storage_table_reload(run->agent.storages);

        conf_agent_free(before);
        g_message("configuration reloaded");
    }

    sd_notify(0, "READY=1");
    return G_SOURCE_CONTINUE;
}

static void on_client_connection_accepted(int descriptor, gpointer user)
{
    session_table_accept_client(((AgentProcess *)user)->agent.sessions, descriptor);
}

/* RELEASE_DELAY: seconds from the agent's start until unused memory is released. By then the
 * drivers have listed their guests, and the initial scans of the node are complete. Tasks
 * and requests leave free heap, which is returned every TRIM_EVERY seconds. */
enum {
    TASKS_TIMEOUT = 2000 /* ms */,
    RELEASE_DELAY = 20,
    TRIM_EVERY = 60,
    DESCRIPTORS = 65536,
    START_AGAIN = 75 /* exit status that makes systemd restart the unit */
};

static gboolean on_trim_timer(gpointer user)
{
    (void)malloc_trim(0);
    return G_SOURCE_CONTINUE;
}

static gboolean on_memory_release_timer(gpointer user)
{
    AgentProcess *run = user;
    process_release_reclaimable_memory();
    run->release_timer = g_timeout_add_seconds(TRIM_EVERY, on_trim_timer, NULL);
    return G_SOURCE_REMOVE;
}

/* Restarts the timer that releases memory once startup or a cluster change is over. Both need
 * memory only briefly: the documents of all nodes may have been received and compared. */
static void restart_memory_release_timer(AgentProcess *run)
{
    g_clear_handle_id(&run->release_timer, g_source_remove);
    run->release_timer = g_timeout_add_seconds(RELEASE_DELAY, on_memory_release_timer, run);
}

static void start_listening_for_clients(AgentProcess *run)
{
    guest_table_start_observers(run->agent.guests);

    g_autoptr(GError) error = NULL;
    run->listener = listener_new(run->agent.config->socket, run->agent.config->group,
                                 on_client_connection_accepted, run, &error);
    if (!run->listener) {
        g_critical("%s", error->message);
        g_main_loop_quit(run->agent.loop);
        return;
    }

    g_message("gantryd %s serves %s on %s", GANTRY_VERSION, run->agent.node,
              run->agent.config->socket);
    restart_memory_release_timer(run);
    sd_notify(0, "READY=1");
}

static void start_serving(AgentProcess *run)
{
    if (run->serves)
        return;

    run->serves = TRUE;
    g_clear_handle_id(&run->startup_timer, g_source_remove);
    start_listening_for_clients(run);
}

static void on_tasks_read(gpointer user)
{
    AgentProcess *run = user;
    if (!run->agent.updates)
        run->agent.updates = update_manager_new(&run->agent);
    start_serving(run);
}

static gboolean on_startup_timeout(gpointer user)
{
    AgentProcess *run = user;
    run->startup_timer = 0;
    start_serving(run);
    return G_SOURCE_REMOVE;
}

/* Guest numbers are in the store, so guest discovery starts once the store is loaded. Serving
 * waits for earlier tasks to load, so that clients can find them, but with a timeout: a hung
 * disk must not block all clients. */
static void on_cluster_store_loaded(gpointer user)
{
    AgentProcess *run = user;
    cluster_store_on_state_changed(cluster_manager_get_store(run->agent.cluster));
    run->migrator = document_migrator_new(run->agent.store);

    run->agent.guests = guest_table_new(&run->agent);
    cluster_settings_watch(&run->agent);
    console_settings_watch(&run->agent);

    storage_table_watch_config(run->agent.storages);
    run->agent.disks = disk_monitor_new(&run->agent);
    run->agent.ceph = ceph_watcher_new(&run->agent);
    run->volumes = volume_monitor_new(&run->agent);
    run->guest_health = guest_health_monitor_new(&run->agent);
    run->balloons = guest_balloons_new(&run->agent);
    run->agent.waits = wait_monitor_new(&run->agent);
    run->agent.life = guest_life_new(&run->agent);
    mappings_watch_store_for_changes(&run->agent);

    run->link_probes = link_probes_new(&run->agent);
    run->agent.vnets = vnet_manager_new(&run->agent);
    run->agent.firewall = firewall_new(&run->agent);

    run->agent.ha = ha_manager_new(&run->agent);
    run->agent.replicas = replica_manager_new(&run->agent);
    run->agent.schedules = schedule_table_new(&run->agent, &session_schedule_authority);

    run->agent.notifier = notifier_new(&run->agent);
    run->heartbeats = heartbeats_new(&run->agent);
    run->backups = backup_monitor_new(&run->agent);
    live_restore_monitor_start(&run->agent);
    run->agent.sites = site_monitor_new(&run->agent);
    run->doctor = doctor_monitor_new(&run->agent);
    users_watch(&run->agent);

    guest_unsaved_raise_problems(&run->agent);
    run->startup_timer = g_timeout_add(TASKS_TIMEOUT, on_startup_timeout, run);
    task_manager_start(run->agent.tasks, on_tasks_read, run);
    run->agent.boot = guest_boot_autostarter_new(&run->agent);
    run->missing = guests_missing_tracker_new(&run->agent);
}

static void on_store_health(DatabaseHealth health, const GError *reason, gpointer user)
{
    AgentProcess *run = user;
    if (reason) {
        alarms_raise(run->agent.alarms, EVENT_ERROR, PROBLEM_STORE_DATABASE, NULL,
                     run->agent.node, "%s", reason->message);
        return;
    }

    alarms_clear(run->agent.alarms, PROBLEM_STORE_DATABASE, NULL);
    if (run->agent.guests)
        guest_table_flush_to_store(run->agent.guests);
}

static void on_consensus_state_changed(gpointer user)
{
    AgentProcess *run = user;
    cluster_store_on_state_changed(cluster_manager_get_store(run->agent.cluster));
    restart_memory_release_timer(run);
    if (run->agent.guests)
        guest_table_flush_to_store(run->agent.guests);
}

/* Tunes malloc. libvirt's bulk statistics reply is allocated and freed every second. glibc
 * would return that memory to the kernel and request it again each time, at twice the cost of
 * the statistics themselves. Threads that rarely allocate need no arena of their own. */
static void tune_malloc(void)
{
    (void)mallopt(M_ARENA_MAX, 2);
    (void)mallopt(M_TRIM_THRESHOLD, 1 << 20);
    (void)mallopt(M_TOP_PAD, 256 << 10);
}

/* Each monitored container needs about ten descriptors, and the usual soft limit is 1024.
 * Children inherit the new limit; those that need a low one set it themselves. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur >= DESCRIPTORS)
        return;
    limit.rlim_cur = MIN(limit.rlim_max, DESCRIPTORS);
    if (setrlimit(RLIMIT_NOFILE, &limit) < 0)
        g_info("cannot raise the file descriptor limit: %s", g_strerror(errno));
}

/* Metrics are published to the inventory only while it is watched, so publish them now for the
 * first watcher's snapshot. */
static void on_inventory_watch_started(ObjectKind kind, gpointer user)
{
    const Agent *agent = user;
    if (kind == OBJECT_NODE)
        node_monitor_publish_metrics(agent->monitor);
    else if (kind == OBJECT_GUEST)
        guest_table_publish_metrics(agent->guests);
    else if (kind == OBJECT_LINK)
        net_link_table_publish_rates(agent->links, node_monitor_link_rates(agent->monitor));
}

static void start_subsystems(AgentProcess *run)
{
    static const ProblemRules problem_rules = {.describe_alarm = problem_from_alarm,
                                               .find_acceptance = doctor_find_acceptance};
    static const StoreEvents store_events = {.loaded = on_cluster_store_loaded,
                                             .health = on_store_health,
                                             .group = on_consensus_state_changed};
    Agent *agent = &run->agent;
    g_autofree char *store_path = g_build_filename(agent->config->state, "store.db", NULL);

    agent->node = agent->config->node;
    agent->routes = &agent_routes;
    agent->supervisor = &ha_supervisor;

    agent->loop = g_main_loop_new(NULL, FALSE);
    agent->workers = worker_pool_new();
    agent->inventory = inventory_new();
    inventory_set_watch_callback(agent->inventory, on_inventory_watch_started, agent);
    agent->events = event_log_new(agent);
    agent->alarms = alarms_new(agent, problem_rules);
    agent->tasks = task_manager_new(agent, &agent_task_hooks);
    event_log_load(agent->events);

    agent->history = metrics_history_new(agent);
    agent->monitor = node_monitor_new(agent);
    agent->survey = node_facts_collector_new(agent);
    agent->storages = storage_table_new(agent);
    agent->links = net_link_table_new(agent);

    agent->streams = stream_table_new(agent);
    agent->peers = peers_new(agent);
    agent->cluster = cluster_manager_new(agent, &agent_cluster_hooks);
    agent->sessions = session_table_new(agent);

    agent->store = store_open(&(StoreSettings){.path = store_path}, &store_events, run);
    warn_of_unknown_keys(agent);
}

/* Answers pending task submissions before the subsystems are freed. */
static void flush_task_submissions(const Agent *agent)
{
    gint64 deadline = g_get_monotonic_time() + G_TIME_SPAN_SECOND * 2;
    while (task_engine_has_pending_submissions(task_manager_get_engine(agent->tasks)) &&
           g_get_monotonic_time() < deadline)
        if (!g_main_context_iteration(NULL, FALSE))
            g_usleep(1000);
}

static void stop_subsystems(AgentProcess *run)
{
    Agent *agent = &run->agent;
    g_clear_handle_id(&run->startup_timer, g_source_remove);
    g_clear_handle_id(&run->release_timer, g_source_remove);

    doctor_monitor_free(run->doctor);
    listener_free(run->listener);
    session_table_free(agent->sessions);
    cluster_manager_free(agent->cluster);
    peers_free(agent->peers);
    stream_table_free(agent->streams);

    task_manager_stop(agent->tasks);
    store_shut_down(
        agent->store); /* run pending store callbacks while their owners still exist */

    firewall_free(agent->firewall);
    g_clear_pointer(&agent->sites, site_monitor_free);
    backup_monitor_free(run->backups);
    live_restore_monitor_stop();
    heartbeats_free(run->heartbeats);
    notifier_free(agent->notifier);
    schedule_table_free(agent->schedules);
    update_manager_free(agent->updates);
    guest_boot_autostarter_free(agent->boot);
    guests_missing_tracker_free(run->missing);
    replica_manager_free(agent->replicas);
    ha_manager_free(agent->ha);
    vnet_manager_free(agent->vnets);
    link_probes_free(run->link_probes);

    g_clear_pointer(&agent->life, guest_life_free);
    g_clear_pointer(&agent->waits, wait_monitor_free);
    g_clear_pointer(&run->balloons, guest_balloons_free);
    g_clear_pointer(&run->guest_health, guest_health_monitor_free);
    guest_table_free(agent->guests);
    ceph_watcher_free(agent->ceph);
    disk_monitor_free(agent->disks);
    volume_monitor_free(run->volumes);
    storage_table_free(agent->storages);

    document_migrator_free(run->migrator);
    store_close(agent->store);
    net_link_table_free(agent->links);
    node_facts_collector_free(agent->survey);
    node_monitor_free(agent->monitor);
    metrics_history_free(agent->history);

    task_manager_free(agent->tasks);
    alarms_free(agent->alarms);
    event_log_free(agent->events);
    inventory_free(agent->inventory);
    worker_pool_free(agent->workers);
    g_main_loop_unref(agent->loop);
}

int run_agent_main(const char *config_path)
{
    g_autoptr(GError) error = NULL;
    AgentProcess run = {.config_path = config_path};
    run.agent.config = conf_agent_load(config_path, &error);
    if (!run.agent.config) {
        g_printerr("gantryd: %s\n", error->message);
        return 2;
    }

    log_open(run.agent.config->log_level);
    umask(0077);
    /* Child processes inherit this; it prevents CVE-2019-5736 (backend/guest/lxc/action.h). */
    (void)g_setenv("LXC_MEMFD_REXEC", "1", TRUE);
    tune_malloc();
    raise_descriptor_limit();

    if (g_mkdir_with_parents(run.agent.config->state, 0700) != 0) {
        wire_error_set_errno(&error, WIRE_ERROR_STORAGE, "cannot create the state directory %s",
                             run.agent.config->state);
        g_critical("%s", error->message);
        conf_agent_free(run.agent.config);
        return 1;
    }

    resolve_node_name(&run);
    start_subsystems(&run);
    g_unix_signal_add(SIGTERM, on_stop_signal, &run);
    g_unix_signal_add(SIGINT, on_stop_signal, &run);
    g_unix_signal_add(SIGHUP, on_reload, &run);

    g_main_loop_run(run.agent.loop);
    int status = run.agent.again ? START_AGAIN : run.listener ? 0 : 1;

    flush_task_submissions(&run.agent);
    stop_subsystems(&run);
    g_free(run.wanted);
    conf_agent_free(run.agent.config);
    return status;
}
