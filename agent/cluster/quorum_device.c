#include "agent/cluster/quorum_device.h"

#include "agent/cluster/service.h"
#include "agent/core/worker.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/corosync/quorum_device.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <string.h>

enum {
    SERVICE_DEADLINE = 150000, /* ms */
    QUERY_SECONDS = 3,         /* seconds */
    QUERY_DEADLINE = 6000,     /* ms */
    RESTART_INTERVAL = 10      /* seconds between attempts to start corosync-qdevice */
};

struct QuorumDevice {
    Agent *agent;
    void (*queried)(gpointer user);
    gpointer user;
    gboolean started; /* this agent started corosync-qdevice, as corosync.conf requires */
    gboolean busy;    /* corosync-qdevice is being started or stopped */
    gint64 last_attempt;
    char *last_error;
    json_t *report;
};

/* ---- starting and stopping ---- */

#define SERVICE_JOB(X) X(BOOLEAN, start) X(STRINGS, argv)
WIRE_STRUCT(ServiceJob, service_job, SERVICE_JOB)

static gpointer start_or_stop_service(gpointer data, GError **error)
{
    const ServiceJob job = service_job(data);
    g_auto(GStrv) argv = wire_strings_dup(job.argv);
    (void)cluster_service_set_qdevice_running((const char *const *)argv, job.start, error);
    return NULL;
}

static void on_service_changed(gpointer result, const GError *error, gpointer user)
{
    QuorumDevice *self = user;
    self->busy = FALSE;
    text_replace_with_copy(&self->last_error, error ? error->message : NULL);
    if (error)
        g_warning("quorum device: %s", error->message);
}

static void set_service_running(QuorumDevice *self, gboolean start)
{
    const AgentConfig *config = self->agent->config;
    g_autoptr(json_t) argv =
        wire_array_from_strv(start ? config->device_start : config->device_stop);

    self->busy = TRUE;
    self->started = start;
    self->last_attempt = g_get_monotonic_time();

    g_message("quorum device: %s corosync-qdevice", start ? "starting" : "ending");
    worker_submit_json_in_out(
        self->agent->workers, "qdevice", SERVICE_DEADLINE, start_or_stop_service,
        service_job_json(&(ServiceJob){start, wire_strings_from_json(argv)}),
        on_service_changed, self);
}

void quorum_device_sync_service(QuorumDevice *self, const CorosyncText *conf,
                                const MembershipView *view)
{
    g_autoptr(CorosyncQuorumDevice) device = corosync_quorum_device_read(conf);
    const MembershipNode *own = view ? membership_view_find_by_id(view, view->own) : NULL;
    gboolean alive = own && own->qdevice_alive;
    gboolean recent = self->last_attempt && g_get_monotonic_time() - self->last_attempt <
                                                (gint64)RESTART_INTERVAL * G_USEC_PER_SEC;
    if (self->busy)
        return;

    if (!device) {
        g_clear_pointer(&self->last_error, g_free);
        g_clear_pointer(&self->report, json_decref);
        if (self->started || (alive && !recent))
            set_service_running(self, FALSE);
        return;
    }

    /* corosync must have loaded the device's configuration first, or the daemon exits. */
    gboolean loaded = view && view->config_version == corosync_conf_version(conf);
    if (strcmp(device->model, "net") == 0 && loaded && !alive && (!self->started || !recent))
        set_service_running(self, TRUE);
}

/* ---- querying the status ---- */

/* Maps the keys of the tool's "Key:<tabs>Value" lines to report fields. */
static const struct {
    const char *line, *name;
} facts[] = {{"State", "state"},
             {"Algorithm", "algorithm"},
             {"Tie-breaker", "tie_breaker"},
             {"TLS active", "tls"},
             {"Connected since", "since"}};

static gpointer run_status_query(gpointer data, GError **error)
{
    static const char *const argv[] = {"corosync-qdevice-tool", "-s", "-v", NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, QUERY_SECONDS, &output, error))
        return NULL;

    json_t *report = json_object();
    SPLIT_EACH (line, output, "\n") {
        char *colon = strchr(line, ':');
        if (!colon)
            continue;

        *colon = '\0';
        for (size_t i = 0; i < G_N_ELEMENTS(facts); i++)
            if (strcmp(facts[i].line, line) == 0)
                wire_set_string(report, facts[i].name, g_strstrip(colon + 1));
    }

    const char *tls = wire_get_string(report, "tls", NULL);
    if (tls)
        wire_set_boolean(report, "encrypted", g_str_has_prefix(tls, "Yes"));
    return report;
}

static void on_status_queried(gpointer result, const GError *error, gpointer user)
{
    QuorumDevice *self = user;
    wire_json_unref_and_set(&self->report, result);
    self->queried(self->user);
}

void quorum_device_query_status(QuorumDevice *self)
{
    worker_submit_json_in_out(self->agent->workers, "qdevice-tool", QUERY_DEADLINE,
                              run_status_query, NULL, on_status_queried, self);
}

const json_t *quorum_device_last_status(const QuorumDevice *self)
{
    return self->report;
}

const char *quorum_device_get_last_error(const QuorumDevice *self)
{
    return self->last_error;
}

QuorumDevice *quorum_device_new(Agent *agent, void (*queried)(gpointer user), gpointer user)
{
    QuorumDevice *self = g_new(QuorumDevice, 1);
    *self = (QuorumDevice){.agent = agent, .queried = queried, .user = user};
    return self;
}

void quorum_device_free(QuorumDevice *self)
{
    g_free(self->last_error);
    json_decref(self->report);
    g_free(self);
}
