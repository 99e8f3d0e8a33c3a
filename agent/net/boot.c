#include "agent/net/boot.h"

#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/net/known_good.h"
#include "backend/wire/message.h"

enum { CHECK_INTERVAL = 30 /* seconds */, CHECKS_MAX = 120, SECONDS = 60 };

/* Reference-counted (g_atomic_rc_box): a worker may outlive the agent's reference. */
struct NetKnownGoodRecorder {
    Agent *agent; /* NULL after net_known_good_recorder_free(); this and the next two: main
                     thread only */
    guint timer, checks;
    char *state;
    NetConfig *booted; /* network configuration as first read after boot; worker only */
};

static void net_known_good_recorder_finalize(gpointer data)
{
    NetKnownGoodRecorder *boot = data;
    g_free(boot->state);
    net_config_free(boot->booted);
}

static void net_known_good_recorder_unref(gpointer boot)
{
    g_atomic_rc_box_release_full(boot, net_known_good_recorder_finalize);
}

/* Returns whether this is the agent's first start since boot. After a later restart, the files
 * may hold changes that were never applied. */
static gboolean record_boot_id_if_new(const char *state)
{
    g_autofree char *directory = g_build_filename(state, "network", NULL);
    g_autofree char *path = g_build_filename(directory, "boot", NULL);
    g_autofree char *now = proc_boot_id();
    g_autofree char *last = net_file_read(path, NULL);
    return *now && g_strcmp0(now, last) != 0 && g_mkdir_with_parents(directory, 0700) == 0 &&
           net_file_write(path, now, NULL);
}

/* Runs one check in a worker. Returns non-NULL if the check should be repeated. */
static gpointer save_known_good_network_config(gpointer data, GError **error)
{
    static const char *const argv[] = {"ip", "-json", "neighbour", NULL};
    NetKnownGoodRecorder *boot = data;
    NetTrial trial;

    if (!boot->booted && !record_boot_id_if_new(boot->state) &&
        net_known_good_config_exists(boot->state))
        return NULL;

    g_autoptr(NetConfig) config = net_config_load(NET_INTERFACES, NULL);
    if (!config || !net_config_nth_stanza(config, NULL, NULL, 1) /* only the loopback */ ||
        (boot->booted && !net_config_files_equal(config, boot->booted)))
        return NULL;

    if (net_trial_find(boot->state, &trial)) {
        g_free(trial.task);
        return NULL;
    }

    if (!boot->booted)
        boot->booted = net_config_copy(config);

    g_autoptr(json_t) kernel = net_kernel_read(error);
    if (!kernel)
        return NULL;

    g_autofree char *output = NULL;
    if (!program_run(argv, SECONDS, &output, error))
        return NULL;

    g_autoptr(json_t) neighbours = json_loads(output, 0, NULL);
    if (!net_config_has_connectivity(config, kernel, neighbours))
        return boot;

    (void)net_known_good_save(boot->state, config, error);
    return NULL;
}

static gboolean queue_known_good_network_check(gpointer user);

static void on_boot_config_checked(gpointer again, const GError *error, gpointer user)
{
    NetKnownGoodRecorder *boot = user;
    if (error)
        g_message(
            "cannot save this boot's network configuration for gantry network restore: %s",
            error->message);
    if (again && boot->agent && ++boot->checks < CHECKS_MAX)
        boot->timer =
            g_timeout_add_seconds(CHECK_INTERVAL, queue_known_good_network_check, boot);
}

static gboolean queue_known_good_network_check(gpointer user)
{
    NetKnownGoodRecorder *boot = user;
    boot->timer = 0;
    worker_submit(boot->agent->workers, &(WorkerJob){.key = "the interfaces files",
                                                     .deadline = 3 * SECONDS * 1000,
                                                     .run = save_known_good_network_config,
                                                     .data = g_atomic_rc_box_acquire(boot),
                                                     .free_data = net_known_good_recorder_unref,
                                                     .done = on_boot_config_checked,
                                                     .user = boot});
    return G_SOURCE_REMOVE;
}

NetKnownGoodRecorder *net_known_good_recorder_new(Agent *agent)
{
    NetKnownGoodRecorder *boot = g_atomic_rc_box_new0(NetKnownGoodRecorder);
    *boot = (NetKnownGoodRecorder){.agent = agent, .state = g_strdup(agent->config->state)};
    boot->timer = g_idle_add(queue_known_good_network_check, boot);
    return boot;
}

void net_known_good_recorder_free(NetKnownGoodRecorder *boot)
{
    if (!boot)
        return;
    g_clear_handle_id(&boot->timer, g_source_remove);
    boot->agent = NULL;
    net_known_good_recorder_unref(boot);
}
