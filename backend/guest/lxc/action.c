#include "backend/guest/lxc/action.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/binds.h"
#include "backend/guest/lxc/cpuset.h"
#include "backend/guest/lxc/freezer.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/observe/exits.h"
#include "backend/guest/lxc/observe/inspect.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/hooks.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/vlan.h"
#include "backend/ha/stored.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/wire/params/guest.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    ANSWER_SECONDS = 10, /* timeout for an LXC monitor to report the container's state */
    SHUTDOWN_SECONDS = 180,
    /* Time allowed for stop hooks between init's exit and the monitor's. */
    CLEANUP_SECONDS = 30,
    SLICE = 200, /* milliseconds between checks for cancellation */
    LOG_MAX = 65536,
    LOG_MESSAGES = 3,
};

/* ---- liblxc's error messages ---- */

/* The log's size when this process, which performs one operation, opened the container. Earlier
 * content is from other operations. */
static off_t log_begin;

/* liblxc reports the cause of a failure only in its log. Unless the configuration names a log
 * file, errors go to a memfd that lasts as long as this process and the container's monitor. */
static void capture_lxc_log(LxcHandle *handle)
{
    struct stat status;
    g_autofree char *file = lxc_get_config_item(handle, "lxc.log.file");
    log_begin = file && stat(file, &status) == 0 ? status.st_size : 0;

    int log = file ? -1 : memfd_create("lxc-log", MFD_CLOEXEC);
    if (log < 0)
        return;

    g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", log);
    (void)handle->set_config_item(handle, "lxc.log.level", "ERROR");
    (void)handle->set_config_item(handle, "lxc.log.file", path);
}

/* Parses lines like "... ERROR start - start.c:function:12 - the message". */
static char *extract_log_errors(const char *log)
{
    GString *reasons = g_string_new(NULL);
    int count = 0;

    SPLIT_EACH (line, log, "\n") {
        const char *place = strstr(line, " ERROR ");
        place = place ? strstr(place, " - ") : NULL;
        const char *message = place ? strstr(place + 3, " - ") : NULL;
        if (message && count < LOG_MESSAGES && !strstr(reasons->str, message + 3))
            g_string_append_printf(reasons, "%s%s", count++ ? "; " : "", message + 3);
    }
    return g_string_free(reasons, count == 0);
}

void lxc_action_error_set(LxcHandle *handle, const char *what, GError **error)
{
    char text[LOG_MAX] = "";
    g_autofree char *path = lxc_get_config_item(handle, "lxc.log.file");
    g_auto(Descriptor) log = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (log >= 0) {
        struct stat status;
        off_t size = fstat(log, &status) == 0 ? status.st_size : 0;
        off_t begin = log_begin <= size ? log_begin : 0; /* the log was truncated */
        ssize_t length = pread(log, text, sizeof text - 1, MAX(size - LOG_MAX + 1, begin));
        text[MAX(length, 0)] = '\0';
    }

    g_autofree char *reasons = extract_log_errors(text);
    wire_error_set(error, WIRE_ERROR_FAILED, "container '%s' could not be %s: %s", handle->name,
                   what, reasons ? reasons : "liblxc does not say why");
}

/* ---- the current state ---- */

typedef struct {
    char *native;
    GAsyncQueue *answer; /* of GuestState + 1 */
} StateQuery;

static gpointer query_container_state_in_thread(gpointer data)
{
    StateQuery *query = data;
    g_autoptr(LxcInspection) found = lxc_inspect(query->native, NULL);
    GuestState state = found ? found->summary->state : GUEST_STATE_UNKNOWN;
    g_async_queue_push(query->answer, GINT_TO_POINTER((int)state + 1));

    g_async_queue_unref(query->answer);
    g_free(query->native);
    g_free(query);
    return NULL;
}

/* Queries the state in a thread, because a stopped monitor never answers. On timeout the thread
 * is abandoned, and ends with this process. */
static gboolean query_container_state(const char *native, GuestState *state)
{
    if (!lxc_monitor_is_listening(native)) {
        *state = GUEST_STATE_STOPPED;
        return TRUE;
    }

    g_autoptr(GAsyncQueue) answer = g_async_queue_new();
    StateQuery *query = g_new(StateQuery, 1);
    *query = (StateQuery){g_strdup(native), g_async_queue_ref(answer)};
    GThread *thread = g_thread_new("lxc-state", query_container_state_in_thread, query);

    gpointer found =
        g_async_queue_timeout_pop(answer, (guint64)ANSWER_SECONDS * G_USEC_PER_SEC);
    if (!found) {
        g_thread_unref(thread);
        return FALSE;
    }

    g_thread_join(thread); /* liblxc forks, which is unsafe with other threads running */
    *state = (GuestState)(GPOINTER_TO_INT(found) - 1);
    return TRUE;
}

/* Returns whether /proc/self/exe is a sealed memfd or an unlinked file, so that nothing done to
 * it can harm the program on disk. */
static gboolean is_own_executable_sealed_copy(void)
{
    struct stat status;
    g_auto(Descriptor) program = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    int seals = program < 0 ? -1 : fcntl(program, F_GET_SEALS);
    gboolean nameless = program >= 0 && fstat(program, &status) == 0 && status.st_nlink == 0;
    return seals >= 0 ? (seals & F_SEAL_WRITE) != 0 : nameless;
}

LxcHandle *lxc_open_for_action(const char *native, GuestAction action, GError **error)
{
    const char *name = lxc_native_name(native);
    GuestState state;
    if ((action == GUEST_ACTION_START || action == GUEST_ACTION_EXEC) &&
        !is_own_executable_sealed_copy())
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "container '%s' can't be %s safely: liblxc did not re-execute gantryd from a copy "
            "in memory, so the container could overwrite gantryd on this node; "
            "install the liblxc of Debian 12 or later",
            name, guest_action_participle(action));

    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, error);
    if (!handle)
        return NULL;

    if (!query_container_state(native, &state))
        return wire_fail_null(
            error, WIRE_ERROR_UNAVAILABLE,
            "the LXC monitor of container '%s' does not answer; find it with 'pgrep -f \"lxc "
            "monitor. %s %s$\"', and if it is stopped, resume it with 'kill -CONT'",
            name, handle->config_path, name);
    const char *refusal = guest_action_refusal(GUEST_KIND_CT, state, action);
    if (refusal)
        return wire_fail_null(error, WIRE_ERROR_STATE, "container '%s' can't be %s: it %s",
                              name, guest_action_participle(action), refusal);

    capture_lxc_log(handle);
    return g_steal_pointer(&handle);
}

/* ---- waiting ---- */

/* Waits until the process exits. Returns FALSE if the job is cancelled, or at the deadline, in
 * monotonic microseconds. */
static gboolean wait_process_exit(int process, gint64 deadline, const Job *job)
{
    struct pollfd end = {.fd = process, .events = POLLIN};
    while (poll(&end, 1, SLICE) <= 0)
        if (!job_may_continue(job, NULL) || g_get_monotonic_time() > deadline)
            return FALSE;
    return TRUE;
}

static gint64 deadline_after(gint64 seconds)
{
    return g_get_monotonic_time() + seconds * G_USEC_PER_SEC;
}

/* Waits until the container's LXC monitor has run its stop hooks and exited. */
static gboolean wait_for_lxc_monitor_exit(const char *native, GError **error)
{
    /* It usually takes a few milliseconds. */
    Waiter waiter = waiter_with_retry_timeout(NULL, CLEANUP_SECONDS, G_TIME_SPAN_MILLISECOND);
    while (lxc_monitor_is_listening(native)) {
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error,
                             "container '%s' stopped, but its LXC monitor did not exit within "
                             "%d s; one of its hooks may be hung",
                             lxc_native_name(native), CLEANUP_SECONDS);
        waiter.interval = MIN(waiter.interval * 9 / 8, SLICE * G_TIME_SPAN_MILLISECOND);
    }
    return TRUE;
}

void lxc_action_await_stable_state(const char *native)
{
    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, NULL);
    if (!handle)
        return;
    /* This call waits: LXC's monitor answers only once the container's start succeeds or
     * fails. */
    GuestState state = lxc_state_parse(handle->state(handle));
    if (state != GUEST_STATE_RUNNING && state != GUEST_STATE_PAUSED)
        (void)wait_for_lxc_monitor_exit(native, NULL);
}

/* ---- operations ---- */

static gboolean activate_volumes(const GuestSettings *settings, const GuestSpec *spec,
                                 const Job *job, GError **error)
{
    if (!guest_binds_activate_storages(settings, spec, error))
        return FALSE;

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (ext4_layer_is_on_shared_storage(disk->source))
            job_log(job, "mounting %s: up to a minute if its last node has crashed",
                    disk->name);
        if (disk->source && !storage_ensure_mounted(settings->storages, disk->source, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean prepare_resources_of_spec(const LxcAction *action, GuestSpec *spec,
                                          GError **error)
{
    if (!activate_volumes(action->settings, spec, action->job, error))
        return FALSE;
    if (!guest_vlans_check(spec, error))
        return FALSE;
    return guest_passthrough_update_addresses(action->settings, action->native, spec, TRUE,
                                              action->job, error);
}

/* An unreadable configuration is ignored here; the start reports it. */
static gboolean prepare_host_resources(const LxcAction *action, GError **error)
{
    g_autoptr(GuestSpec) spec = lxc_get_spec(action->settings, action->native, TRUE, NULL);
    if (spec && !prepare_resources_of_spec(action, spec, error))
        return wire_fail_prefix(error, "container '%s' can't be started: ", spec->name);
    return TRUE;
}

/* Activates the volumes before a reboot. A running container keeps its own mounts of volumes
 * that the node has unmounted since, but mounts them from the node again when it reboots. */
static gboolean activate_volumes_for_reboot(const LxcAction *action, GError **error)
{
    g_autoptr(GuestSpec) spec = lxc_get_spec(action->settings, action->native, TRUE, NULL);
    return !spec || activate_volumes(action->settings, spec, NULL, error) ||
           wire_fail_prefix(error, "container '%s' can't be rebooted: ", spec->name);
}

/* Looks for the cause of a failed start: liblxc's log omits the hooks' messages. */
static gboolean diagnose_failed_start(const char *native, GError **error)
{
    g_autofree char *config = lxc_config_load(native, NULL);
    g_autoptr(GuestSpec) spec = lxc_spec_read(config ? config : "");
    return lxc_ports_check_rate_support(NULL, spec, error) &&
           lxc_mounts_check_no_symlinks(config ? config : "", error);
}

static gboolean start_container(const LxcAction *action, GError **error)
{
    const char *native = action->native, *name = action->name;
    const Job *job = action->job;
    if (!ha_stored_ensure(native, error))
        return FALSE;

    if (!lxc_hooks_prepare_start(native, error))
        return FALSE;

    if (!lxc_monitor_is_listening(native))
        lxc_cpuset_prepare_start(native, job);
    g_autoptr(LxcHandle) handle = lxc_open_for_action(native, GUEST_ACTION_START, error);
    if (!handle)
        return FALSE;

    (void)umask(022);
    (void)handle->want_daemonize(handle, true);
    (void)handle->want_close_all_fds(handle, true);

    job_report_progress(job, -1, "starting");
    /* Restore the default signal handling: every process in the container would inherit signals
     * that are ignored here. */
    const sighandler_t on_hangup = signal(SIGHUP, SIG_DFL), on_pipe = signal(SIGPIPE, SIG_DFL);
    const gboolean started = handle->start(handle, 0, NULL);
    (void)signal(SIGHUP, on_hangup);
    (void)signal(SIGPIPE, on_pipe);
    if (!started)
        return diagnose_failed_start(native, error) &&
               lxc_action_fail(handle, "started", error);

    job_log(job, "container '%s' runs, init is process %d", name,
            (int)handle->init_pid(handle));
    return TRUE;
}

static gboolean kill_container(const LxcAction *action, LxcHandle *handle, GError **error)
{
    if (!lxc_kill_container_with_stop_notice(handle))
        return lxc_action_fail(handle, "stopped", error);
    return wait_for_lxc_monitor_exit(action->native, error);
}

static gboolean shut_down_container(const LxcAction *action, LxcHandle *handle, GError **error)
{
    const GuestShutdownParams params = guest_shutdown_params(action->params);
    const Job *job = action->job;
    gint64 seconds = WIRE_OR(params, timeout, SHUTDOWN_SECONDS);

    g_auto(Descriptor) init = handle->init_pidfd(handle);
    if (init < 0 || !handle->shutdown(handle, 0))
        return lxc_action_fail(handle, "asked to shut down", error);

    job_report_progress(job, -1, "waiting for it to shut down");
    if (wait_process_exit(init, deadline_after(seconds), job))
        return wait_for_lxc_monitor_exit(action->native, error);

    if (!job_may_continue(job, error))
        return FALSE;
    if (g_strcmp0(params.then, "stop") != 0)
        return wire_fail(error, WIRE_ERROR_TIMEOUT,
                         "container '%s' did not shut down within %" G_GINT64_FORMAT
                         " s; it still runs, and can be stopped",
                         handle->name, seconds);

    job_log(job, "the container did not shut down within %" G_GINT64_FORMAT " s and is stopped",
            seconds);
    return kill_container(action, handle, error);
}

/* Waits for a new init to run, after the old one has exited. */
static gboolean wait_for_new_init(const LxcAction *action, LxcHandle *handle, pid_t before,
                                  gint64 deadline, GError **error)
{
    const Job *job = action->job;
    for (gint64 pause = 0; wait_sleep_cancellable(job, pause, error);
         pause = SLICE * (gint64)500) {
        if (!lxc_monitor_is_listening(action->native))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "container '%s' stopped instead of rebooting; start it",
                             handle->name);

        pid_t now = handle->init_pid(handle);
        if (now > 0 && now != before &&
            lxc_state_parse(handle->state(handle)) == GUEST_STATE_RUNNING) {
            job_log(job, "container '%s' runs again, init is process %d", handle->name,
                    (int)now);
            return TRUE;
        }

        if (g_get_monotonic_time() > deadline)
            return wire_fail(
                error, WIRE_ERROR_TIMEOUT,
                "container '%s' stopped for its reboot, but did not start again in time",
                handle->name);
    }
    return FALSE;
}

static gboolean reboot_container(const LxcAction *action, LxcHandle *handle, GError **error)
{
    const Job *job = action->job;
    const GuestRebootParams params = guest_reboot_params(action->params);
    gint64 seconds = WIRE_OR(params, timeout, SHUTDOWN_SECONDS);
    gint64 deadline = deadline_after(seconds);

    pid_t before = handle->init_pid(handle);
    g_auto(Descriptor) init = handle->init_pidfd(handle);
    if (init < 0 || !handle->reboot(handle))
        return lxc_action_fail(handle, "asked to reboot", error);

    job_report_progress(job, -1, "waiting for it to go down");
    if (!wait_process_exit(init, deadline, job)) {
        if (!job_may_continue(job, error))
            return FALSE;
        return wire_fail(error, WIRE_ERROR_TIMEOUT,
                         "container '%s' did not stop for its reboot within %" G_GINT64_FORMAT
                         " s",
                         handle->name, seconds);
    }

    job_report_progress(job, -1, "waiting for it to come up");
    return wait_for_new_init(action, handle, before, deadline, error);
}

/* Like job_may_act(), for a change of the container's state. The act checks that state later,
 * as it opens the container. */
static gboolean may_change_state(const LxcAction *action, GError **error)
{
    if (!job_is_dry_run(action->job))
        return TRUE;

    g_autoptr(LxcHandle) handle = lxc_open_for_action(action->native, action->which, error);
    if (!handle)
        return FALSE;
    return job_may_act(action->job, error);
}

static gboolean prepare_and_start_container(const LxcAction *action, GError **error)
{
    if (guest_start_params(action->params).paused)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "paused",
                               "container '%s' can't be started paused; only VMs can",
                               action->name);
    if (!may_change_state(action, error))
        return FALSE;

    if (!lxc_monitor_is_listening(action->native) && !prepare_host_resources(action, error))
        return FALSE;
    return start_container(action, error);
}

static gboolean apply_action_to_running_container(const LxcAction *action, GError **error)
{
    if (!may_change_state(action, error))
        return FALSE;
    if (action->which == GUEST_ACTION_REBOOT && !activate_volumes_for_reboot(action, error))
        return FALSE;

    g_autoptr(LxcHandle) handle = lxc_open_for_action(action->native, action->which, error);
    if (!handle)
        return FALSE;

    switch (action->which) {
    case GUEST_ACTION_SHUTDOWN:
        return shut_down_container(action, handle, error);
    case GUEST_ACTION_REBOOT:
        return reboot_container(action, handle, error);
    case GUEST_ACTION_PAUSE:
        return lxc_freezer_freeze(handle, error);
    case GUEST_ACTION_RESUME:
        return lxc_freezer_thaw(handle, error);
    default:
        job_report_progress(action->job, -1, "stopping");
        return kill_container(action, handle, error);
    }
}

static gboolean set_autostart(const LxcAction *action, GError **error)
{
    const char *value = guest_autostart_params(action->params).enable ? "1" : "0";
    g_auto(Descriptor) directory = lxc_open_container_dir(action->native, error);
    if (directory < 0)
        return FALSE;

    g_autofree char *before = lxc_config_read(directory, error);
    if (!before)
        return wire_fail_prefix(error, "container '%s': ", action->name);

    if (!job_may_act(action->job, error))
        return FALSE;

    g_autofree char *after = lxc_config_set(before, "lxc.start.auto", value);
    if (!g_str_equal(before, after) && !lxc_config_write(directory, before, after, error))
        return wire_fail_prefix(error, "container '%s': ", action->name);
    return TRUE;
}

gboolean lxc_run_action(const GuestSettings *settings, const char *native, GuestAction which,
                        const json_t *params, const Job *job, json_t **result, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return FALSE;

    const LxcAction action = {settings, native, which, params, job, lxc_native_name(native)};
    switch (which) {
    case GUEST_ACTION_START:
        return prepare_and_start_container(&action, error);
    case GUEST_ACTION_REBOOT:
    case GUEST_ACTION_SHUTDOWN:
    case GUEST_ACTION_STOP:
    case GUEST_ACTION_PAUSE:
    case GUEST_ACTION_RESUME:
        return apply_action_to_running_container(&action, error);
    case GUEST_ACTION_AUTOSTART:
        return set_autostart(&action, error);
    case GUEST_ACTION_DELETE:
        return lxc_delete(&action, result, error);
    case GUEST_ACTION_RENAME:
        return lxc_rename(&action, result, error);
    case GUEST_ACTION_DEFINE:
        return lxc_define(&action, error);
    case GUEST_ACTION_SNAPSHOT:
    case GUEST_ACTION_ROLLBACK:
    case GUEST_ACTION_SNAPSHOT_DELETE:
    case GUEST_ACTION_SNAPSHOT_SET:
        return lxc_snapshot_run_action(&action, error);
    default:
        return wire_fail(error, WIRE_ERROR_STATE, "container '%s' can't be %s: it %s",
                         action.name, guest_action_participle(which),
                         guest_action_refusal(GUEST_KIND_CT, GUEST_STATE_UNKNOWN, which));
    }
}

gboolean lxc_recover_interrupted_action(const GuestSettings *settings, const char *native,
                                        GuestAction which, const json_t *note, const Job *job,
                                        char **outcome, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return FALSE;

    const LxcAction action = {settings, native, which, NULL, job, lxc_native_name(native),
                              note};
    if (which == GUEST_ACTION_DELETE)
        return lxc_delete_finish_interrupted(&action, outcome, error);
    if (which == GUEST_ACTION_RENAME)
        return lxc_rename_recover(&action, outcome, error);
    if (which == GUEST_ACTION_SNAPSHOT || which == GUEST_ACTION_ROLLBACK ||
        which == GUEST_ACTION_SNAPSHOT_DELETE)
        return lxc_snapshot_recover_interrupted(&action, outcome, error);

    *outcome = g_strdup("nothing needed recovery");
    return TRUE;
}
