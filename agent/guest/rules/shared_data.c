#include "agent/guest/rules/shared_data.h"

#include "agent/guest/disks/refs.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/rules/obstacle.h"
#include "agent/task/agent_call.h"
#include "backend/base/directory.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/binds.h"
#include "backend/guest/migration/ops.h"
#include "backend/guest/spec/application.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

#include <fcntl.h>

#define START_LOCKS "/run/gantry-shared-data.lock"

enum { LOCK_SECONDS = 120 };

/* Returns the directories (char *) that keep the two from running at once. */
static GPtrArray *list_contested(const GuestSpec *spec, const GuestSpec *other)
{
    if (!other || !guest_binds_find_unallowed_copy(spec, other))
        return g_ptr_array_new();
    return guest_binds_list_common_data(spec, other);
}

static gboolean refuse(const GuestSpec *spec, const GuestSpec *other, const char *directory,
                       GError **error)
{
    const GuestSpec *copy = guest_binds_find_unallowed_copy(spec, other);

    return wire_fail_remedy(
        error, copy == spec ? REMEDY("guest.configure", "share_data", "true") : NULL,
        WIRE_ERROR_STATE, NULL,
        "%s is running on the same data in %s, which two writers can destroy. Shut it down, "
        "give the copy %s a directory of its own, or allow it with 'gantry guest set %s "
        "--share-data'",
        other->name, directory, copy->name, copy->name);
}

/* ---- this node ---- */

/* Locks a byte that stands for two containers, until the process ends. Children do not inherit
 * such a lock, and closing any descriptor of the file would release it. */
static gboolean lock_pair(const char *native, const char *other, const Job *job, GError **error)
{
    static int file = -1;
    if (file < 0)
        file = open(START_LOCKS, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot open " START_LOCKS);

    const struct flock byte = {.l_type = F_WRLCK,
                               .l_start = (off_t)g_str_hash(native) + g_str_hash(other),
                               .l_len = 1};
    Waiter waiter = waiter_with_retry_timeout(job, LOCK_SECONDS, G_USEC_PER_SEC / 10);
    while (fcntl(file, F_SETLK, &byte) < 0)
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error,
                             "a task is still starting %s, which has the same data", other);
    return TRUE;
}

/* native: the guest itself, or NULL if it is not on this node. */
static gboolean check_neighbour(const GuestAdmission *admission, const char *native,
                                const char *neighbour, GError **error)
{
    const GuestDriver *driver = guest_driver_of(GUEST_KIND_CT);
    g_autoptr(GuestSpec) other = driver->get_spec(admission->settings, neighbour, TRUE, NULL);
    g_autoptr(GPtrArray) contested = list_contested(admission->after, other);
    if (contested->len == 0)
        return TRUE;

    const gboolean locks = admission->request && !admission->plan;
    if (locks && !lock_pair(native, neighbour, admission->job, error))
        return FALSE;

    GuestPresence presence;
    if (!driver->mover->probe_presence(admission->settings, neighbour, &presence, error))
        return FALSE;
    if (presence.active)
        return refuse(admission->after, other, contested->pdata[0], error);
    return TRUE;
}

static gboolean check_this_node(const GuestAdmission *admission, const char *native,
                                GError **error)
{
    for (const char *const *path = admission->settings->lxc_paths; path && *path; path++) {
        g_autoptr(GPtrArray) names = directory_list(*path, error);
        if (!names)
            return FALSE;

        g_ptr_array_sort(names, wire_compare_strings); /* all tasks lock in one order */
        PTR_EACH (const char, name, names) {
            g_autofree char *neighbour = g_build_filename(*path, name, NULL);
            if (g_strcmp0(neighbour, native) == 0)
                continue;
            if (!check_neighbour(admission, native, neighbour, error))
                return FALSE;
        }
    }
    return TRUE;
}

/* ---- other nodes ---- */

/* Reads the cluster's copy of the definition. Returns NULL if there is none. */
static GuestSpec *read_remote_spec(const TaskRequest *request, const ClusterGuestItem *guest)
{
    g_autoptr(json_t) answer = task_call_agent(request, "guest.definition",
                                               json_pack("{s:s}", "guest", guest->id), NULL);
    if (!answer)
        return NULL;

    GuestSpec *spec =
        guest_driver_of(GUEST_KIND_CT)->read_spec(guest_definition_result(answer).text, NULL);
    if (spec)
        spec->name = guest_spec_strdup(spec, guest->name);
    return spec;
}

/* A guest that was restored because its node is lost must start, so silence only warns. */
static gboolean check_remote_guest(const GuestAdmission *admission,
                                   const ClusterGuestItem *guest, GError **error)
{
    g_autoptr(GuestSpec) other = read_remote_spec(admission->request, guest);
    g_autoptr(GPtrArray) contested = list_contested(admission->after, other);
    if (contested->len == 0)
        return TRUE;

    g_autoptr(json_t) shown = task_call_node(admission->request, guest->node, "guest.show",
                                             json_pack("{s:s}", "guest", guest->id), NULL);
    if (g_strcmp0(wire_get_string(shown, "state", guest->state), "stopped") == 0)
        return TRUE;

    PTR_EACH (const char, directory, contested) {
        if (shown &&
            cluster_path_is_on_shared_storage(admission->settings->storages, directory))
            return refuse(admission->after, other, directory, error);

        job_warn(admission->job,
                 "%s was last seen running on %s, also with its data in %s: if both "
                 "nodes reach the same files there, shut one of the two down",
                 guest->name, guest->node, directory);
    }
    return TRUE;
}

static gboolean check_other_nodes(const GuestAdmission *admission, GError **error)
{
    const TaskRequest *request = admission->request;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer =
        task_call_agent(request, "cluster.guests", json_object(), &failure);
    if (!answer) {
        job_warn(admission->job,
                 "cannot check whether a copy on another node uses the same data: %s",
                 failure->message);
        return TRUE;
    }

    const char *node = wire_get_string(request->settings, "node", "");
    WIRE_EACH (cluster_guest_item, guest, cluster_guests_result(answer).guests) {
        if (g_strcmp0(guest.type, "ct") != 0 || g_str_equal(guest.node, node) ||
            g_str_equal(guest.id, request->object))
            continue;
        if (!check_remote_guest(admission, &guest, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- the rules ---- */

/* An ext4 volume must not be mounted before the start is allowed. The hook sees its links. */
static const char *find_readable_root(const GuestSpec *spec)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    if (!root || ext4_layer_is_container_mount(root->source))
        return NULL;
    return root->source;
}

gboolean guest_shared_data_check(const GuestAdmission *admission, GError **error)
{
    const TaskRequest *request = admission->request;
    if (!admission->starts || !guest_is_application(admission->after))
        return TRUE;

    g_autoptr(GuestSpec) spec =
        guest_binds_follow_links(admission->after, find_readable_root(admission->after));
    if (!guest_binds_hold_data(spec))
        return TRUE;

    GuestAdmission followed = *admission;
    followed.after = spec;
    if (!check_this_node(&followed, request->native, error))
        return wire_fail_prefix(error, "%s can't be started: ", request->name);
    if (!check_other_nodes(&followed, error))
        return wire_fail_prefix(error, "%s can't be started: ", request->name);
    return TRUE;
}

gboolean guest_shared_data_list(const GuestAdmission *admission, GError **error)
{
    if (!admission->starts || !guest_binds_hold_data(admission->after))
        return TRUE;

    g_autoptr(GError) failure = NULL;
    if (!check_this_node(admission, NULL, &failure))
        guest_obstacles_add(admission->obstacles, OBSTACLE_DEVICE, "shared data", "", "%s",
                            failure->message);
    return TRUE;
}

gboolean guest_shared_data_check_in_hook(const GuestSpec *spec, const char *native, int init,
                                         GError **error)
{
    g_autofree char *root = g_strdup_printf("/proc/%d/root", init);
    g_autoptr(GuestSpec) named = guest_binds_follow_links(spec, root);
    if (!guest_binds_hold_data(named))
        return TRUE;

    g_autofree char *directory = g_canonicalize_filename(native, NULL);
    g_autofree char *path = g_path_get_dirname(directory);
    const GuestSettings settings = {.lxc_paths = (const char *const[]){path, NULL}};
    named->name = guest_spec_own_pointer(named, g_path_get_basename(directory));

    return check_this_node(&(GuestAdmission){.settings = &settings, .after = named}, directory,
                           error);
}
