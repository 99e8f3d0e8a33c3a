#include "agent/cluster/service.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/wire/struct.h"

#include <unistd.h>

enum { OUTPUT_LINES = 20, SYSTEMCTL_TIMEOUT = 120 /* seconds for systemctl */ };

static gboolean run_program(const char *const *argv, const Job *job, GError **error)
{
    g_autofree char *output = NULL;
    g_autofree char *line = g_strjoinv(" ", (char **)(gintptr)argv);
    job_log(job, "%s", line);
    if (!program_run(argv, SYSTEMCTL_TIMEOUT, &output, error))
        return FALSE;

    g_auto(GStrv) lines = g_strsplit(output, "\n", OUTPUT_LINES + 1);
    for (guint i = 0; lines[i] && i < OUTPUT_LINES; i++)
        if (*lines[i])
            job_log(job, "%s", lines[i]);
    return TRUE;
}

static gboolean require_systemd(const char *key, GError **error)
{
    if (access("/run/systemd/system", F_OK) == 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "systemd does not run on this machine: set the command to use in "
                     "gantryd.yaml, key cluster.%s",
                     key);
}

gboolean cluster_service_start(const json_t *settings, const Job *job, GError **error)
{
    static const char *const enable[] = {"systemctl", "enable", "corosync.service", NULL};
    static const char *const restart[] = {"systemctl", "restart", "corosync.service", NULL};

    g_auto(GStrv) argv =
        wire_strings_dup(wire_strings_from_json(json_object_get(settings, "cluster_start")));
    if (*argv)
        return run_program((const char *const *)argv, job, error);

    if (!require_systemd("start", error))
        return FALSE;
    if (!run_program(enable, job, error))
        return FALSE;
    return run_program(restart, job, error);
}

gboolean cluster_service_stop(const json_t *settings, const Job *job, GError **error)
{
    static const char *const disable[] = {"systemctl", "disable", "--now", "corosync.service",
                                          NULL};
    g_auto(GStrv) argv =
        wire_strings_dup(wire_strings_from_json(json_object_get(settings, "cluster_stop")));
    if (*argv)
        return run_program((const char *const *)argv, job, error);
    return require_systemd("stop", error) && run_program(disable, job, error);
}

gboolean cluster_service_set_qdevice_running(const char *const *argv, gboolean start,
                                             GError **error)
{
    static const char *const enable[] = {"systemctl", "enable", "--now",
                                         "corosync-qdevice.service", NULL};
    static const char *const disable[] = {"systemctl", "disable", "--now",
                                          "corosync-qdevice.service", NULL};
    if (argv && *argv)
        return run_program(argv, NULL, error);
    return require_systemd(start ? "device_start" : "device_stop", error) &&
           run_program(start ? enable : disable, NULL, error);
}
