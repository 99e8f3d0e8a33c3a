/* observe/inspect - reads a container's current state through liblxc.
 *
 * lxc_inspect() blocks on the container's monitor and files, indefinitely if they hang. Call it
 * from worker threads and child processes only. */
#pragma once

#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/observe/cgroup.h"
#include "backend/guest/lxc/observe/net.h"

typedef struct {
    GuestSummary *summary;
    pid_t init;        /* 0 if not running */
    pid_t monitor;     /* 0 if not running */
    int init_handle;   /* pidfd of init, or -1 */
    int monitor_stat;  /* from lxc_process_open_stat(), or -1 */
    LxcCgroup *cgroup; /* NULL if not running */
    LxcNet *net;       /* NULL if not running, or on the host's network */
    gboolean no_nic;   /* the container runs in its own network namespace, with no NIC */
    /* The monitor's CPU time when a running application's log was read; otherwise 0. */
    gint64 log_read_at;
} LxcInspection;

/* Fails with WIRE_ERROR_NOT_FOUND if the container does not exist. An unusable configuration is
 * no error; it is reported in the summary's reason. */
LxcInspection *lxc_inspect(const char *native, GError **error);
void lxc_inspection_free(LxcInspection *inspection);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LxcInspection, lxc_inspection_free)

/* Return the limits in effect on this system: memory in bytes (0: none), and the number of
 * usable CPUs, from the cpuset or the quota, or else all CPUs. */
guint64 lxc_inspect_memory_limit(LxcHandle *handle);
int lxc_inspect_cpu_count(LxcHandle *handle);
/* Returns the CPU time quota as a number of CPUs; 0: no limit. */
double lxc_inspect_cpu_quota(LxcHandle *handle);
/* Returns the value of the config key named by `v1` or `v2`, depending on the controller's
 * cgroup version on this system, or NULL if it is not set. The caller frees it. */
char *lxc_inspect_cgroup_limit(LxcHandle *handle, const char *controller, const char *v1,
                               const char *v2);

/* Returns the value of lxc.net.INDEX.ITEM, or NULL. The caller frees it. */
char *lxc_inspect_get_nic_setting(LxcHandle *handle, int index, const char *item);
/* Names of the container's interfaces, inside. Caller frees. */
GStrv lxc_inspect_interfaces(LxcHandle *handle);
