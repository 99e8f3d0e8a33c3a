#include "backend/guest/lxc/freezer.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/observe/cgroup.h"

#include <string.h>

enum { FREEZE_SECONDS = 60, LONGEST_INTERVAL_MS = 100 };

/* A cgroup's files, and the words in them. */
typedef struct {
    const char *request_file, *freeze, *thaw;
    const char *state_file, *frozen;
} FreezerFiles;

static const FreezerFiles *get_freezer_files(void)
{
    static const FreezerFiles v1 = {"freezer.state", "FROZEN", "THAWED", "freezer.state",
                                    "FROZEN"};
    static const FreezerFiles v2 = {"cgroup.freeze", "1", "0", "cgroup.events", "frozen 1"};
    return lxc_cgroup_is_v1("freezer") ? &v1 : &v2;
}

/* Returns the container's cgroup (g_free), or NULL. */
static char *find_group(LxcHandle *handle)
{
    const pid_t init = handle->init_pid(handle);
    return init > 0 ? lxc_cgroup_directory(init, "freezer") : NULL;
}

static gboolean ask_kernel(const char *group, const char *request)
{
    g_autofree char *path = g_build_filename(group, get_freezer_files()->request_file, NULL);
    return io_write_path(path, request, -1, 0644, NULL);
}

static gboolean is_frozen(const char *group)
{
    const FreezerFiles *files = get_freezer_files();
    g_autofree char *state = io_read_text("%s/%s", group, files->state_file);
    return state && strstr(state, files->frozen);
}

/* A cgroup that cannot be found or written is left to liblxc, which reports the cause. */
static gboolean freeze_group(LxcHandle *handle, GError **error)
{
    g_autofree char *group = find_group(handle);
    if (!group)
        return TRUE;

    Waiter waiter = waiter_with_retry_timeout(NULL, FREEZE_SECONDS, G_TIME_SPAN_MILLISECOND);
    do {
        if (!ask_kernel(group, get_freezer_files()->freeze))
            return TRUE;
        if (is_frozen(group))
            return TRUE;

        waiter.interval =
            MIN(waiter.interval * 9 / 8, LONGEST_INTERVAL_MS * G_TIME_SPAN_MILLISECOND);
    } while (wait_before_retry(&waiter));

    return wait_fail(&waiter, error,
                     "container '%s' could not be paused within %d s, and runs on: one of its "
                     "processes may wait for a disk or a server; see 'gantry guest why %s'",
                     handle->name, FREEZE_SECONDS, handle->name);
}

static void thaw_group(LxcHandle *handle)
{
    g_autofree char *group = find_group(handle);
    if (group)
        (void)ask_kernel(group, get_freezer_files()->thaw);
}

static gboolean freeze_group_and_tell_liblxc(LxcHandle *handle, GError **error)
{
    if (!freeze_group(handle, error))
        return FALSE;
    if (!handle->freeze(handle))
        return lxc_action_fail(handle, "paused", error);
    return TRUE;
}

gboolean lxc_freezer_freeze(LxcHandle *handle, GError **error)
{
    if (freeze_group_and_tell_liblxc(handle, error))
        return TRUE;

    thaw_group(handle);
    return FALSE;
}

gboolean lxc_freezer_thaw(LxcHandle *handle, GError **error)
{
    /* If a process is killed while it freezes a container, liblxc keeps the state FREEZING, in
     * which unfreeze() does nothing but reports success. Freezing again makes the thaw work. */
    if (g_strcmp0(handle->state(handle), "FREEZING") == 0)
        (void)lxc_freezer_freeze(handle, NULL);

    /* The process may also have been killed before liblxc knew of the freezing. */
    thaw_group(handle);
    if (!handle->unfreeze(handle))
        return lxc_action_fail(handle, "resumed", error);
    return TRUE;
}
