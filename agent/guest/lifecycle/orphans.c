#include "agent/guest/lifecycle/orphans.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/nodes.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/inventory/remote.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/supervisor.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/rules/admission.h"
#include "agent/guest/steps/define.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/guest/driver.h"
#include "backend/guest/migration/replicator.h"
#include "backend/guest/refs.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"

#include <string.h>

/* ---- taking over a guest ---- */

static gboolean is_node_up(const GuestTable *table, const char *node)
{
    return !cluster_manager_node_has_left(table->agent->cluster, node) &&
           !guest_table_node_is_lost(table, node);
}

static void set_task_target_guest(TaskStart *start, ClusterGuestItem other)
{
    task_start_set_object(start, other.id, other.name, WIRE_OR(other, native, ""));
}

gboolean guest_set_task_target_if_not_local(TaskStart *start, const char *text)
{
    g_autoptr(json_t) other = guest_find_remote_or_missing(start->agent->guests, text);
    if (other)
        set_task_target_guest(start, cluster_guest_item(other));
    return other != NULL;
}

static gboolean check_guest_takeover_allowed(const TaskStart *start, ClusterGuestItem other,
                                             GError **error)
{
    const GuestTable *table = start->agent->guests;
    const char *node = other.node, *id = other.id;
    const char *confirm = guest_take_params(start->params).confirm;
    const Guest *here = guest_table_find_by_uuid_or_path(table, WIRE_OR(other, native, ""));

    if (is_node_up(table, node) && !guest_is_missing(table->agent, other.node, other.id) &&
        !guest_has_replication_claim_file(id))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s is on %s, which is online: move it with gantry guest migrate %s %s", id, node,
            id, table->agent->node);
    if (guest_has_ha_document(table->agent, id))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s is under high availability, which starts it on another node by itself: "
            "see gantry ha ls. To take it by hand, run gantry ha remove %s first",
            id, id);
    if (here)
        return wire_fail(error, WIRE_ERROR_STATE, "%s is on %s already, as %s", id,
                         table->agent->node, here->id);
    if (g_strcmp0(confirm, node) != 0)
        return wire_fail_reason(
            error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
            "running the guest twice would corrupt its disks: confirm that %s "
            "is off or does not run it with --confirm %s",
            node, node);
    return TRUE;
}

gboolean guest_takeover_check(TaskStart *start, GError **error)
{
    const GuestTable *table = start->agent->guests;
    const char *text = guest_take_params(start->params).guest;
    const Guest *here = guest_of_task(start);
    if (here)
        return wire_fail(
            error, WIRE_ERROR_STATE, "%s %s is a guest of %s already%s", here->id,
            here->summary->name, table->agent->node,
            guest_table_guest_has_task(table, here->id)
                ? ", with an unfinished task whose log says what it waits for: see "
                  "'gantry task ls'"
                : "");

    g_autoptr(json_t) other = guest_find_remote_or_missing(table, text);
    const ClusterGuestItem guest = cluster_guest_item(other);
    if (!other) {
        (void)guest_table_resolve(table, text, error);
        return FALSE;
    }
    if (!check_guest_takeover_allowed(start, guest, error) ||
        !start->agent->supervisor->lets_take(start->agent, guest.id, error))
        return FALSE;

    const char *node = guest.node;
    g_autofree char *definition = guest_orphan_dup_stored_definition(table, text);
    if (!definition)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "the cluster has no definition of %s, so it cannot be recreated here: "
                         "restore a backup of it",
                         text);

    const GuestLeftParams added = {
        .definition = definition,
        .owner =
            is_node_up(table, node) && !guest_is_missing(table->agent, guest.node, guest.id)
                ? node
                : NULL};
    json_object_update_new(start->params, guest_left_params_json(&added));
    set_task_target_guest(start, guest);
    guest_task_add_snapshots_param(start);
    return TRUE;
}

/* Answers the usual case from the agent's index, since a failover takes many guests, and each
 * task would read all others. FALSE if there is any doubt. */
static gboolean are_disks_present_and_unused(const TaskRequest *request,
                                             const GuestSettings *settings)
{
    /* With every file in use, the driver lists each disk that the guest cannot share. */
    g_autoptr(GuestRefs) everything = guest_refs_new_path_index(NULL);
    guest_refs_set_current_path_user(everything, "anybody");
    guest_refs_add_directory_tree(everything, "/");

    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    const char *definition = guest_left_params(request->params).definition;
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(g_free);
    if (!driver->find_unreachable_disks(settings, everything, definition, disks, NULL))
        return FALSE;

    PTR_EACH (const char, path, disks)
        if (*path != '/' || !guest_refs_path_exists(path))
            return FALSE;

    const GuestRefsQuery query = {
        .paths = disks, .kind = driver->kind, .native = request->native};
    g_autoptr(GPtrArray) answer = guest_refs_query_local_users(settings, &query, NULL);
    PTR_EACH (const char, users, answer)
        if (users)
            return FALSE;
    return answer != NULL;
}

/* Checks that the guest's disks are reachable. Otherwise it could not start here, and its
 * number should stay with its disks. */
static gboolean check_disks_reachable(const TaskRequest *request, const GuestSettings *settings,
                                      GError **error)
{
    if (are_disks_present_and_unused(request, settings))
        return TRUE;

    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    g_autoptr(GPtrArray) disks = g_ptr_array_new_null_terminated(1, g_free, TRUE);
    const char *definition = guest_left_params(request->params).definition;
    g_autoptr(GuestRefs) here = guest_refs_collect_local_used_paths(
        settings, NULL, driver->kind, request->native, error);
    if (!here)
        return FALSE;
    if (!driver->find_unreachable_disks(settings, here, definition, disks, error))
        return FALSE;
    if (disks->len == 0)
        return TRUE;
    g_autofree char *missing = g_strjoinv(", ", (char **)disks->pdata);
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "%s was not taken over, as this node cannot access its disks: %s. A file at that path "
        "may belong to another guest. Bring its own disks to this node, or restore a backup",
        request->object, missing);
}

static gboolean define_taken_guest(const TaskRequest *request, const Job *job, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    GuestPresence here = {0};
    if (!driver->mover->probe_presence(&settings, request->native, &here, error))
        return FALSE;

    /* Skip the disk check if the guest is already defined here: a takeover from a replica has
     * defined it with the replica's disks. */
    if (!here.defined && !check_disks_reachable(request, &settings, error))
        return FALSE;

    if (!guest_define_from_task_params(request, &settings, FALSE, error))
        return FALSE;
    return guest_check_operation_preconditions(GUEST_ADMIT_COPY, request, &settings, job,
                                               error);
}

gboolean guest_takeover_from_lost_node(const TaskRequest *request, const Job *job,
                                       json_t **result, GError **error)
{
    const gboolean done = define_taken_guest(request, job, error);
    return job_save_journal(job, NULL, done ? error : NULL) && done;
}

/* Recovers a takeover, whose journal is written before the task runs
 * (replica_pre_task_hook()). A guest that is not defined yet stays with its old node, which
 * may be back by now. */
gboolean guest_takeover_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                char **outcome, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const GuestDriver *driver = guest_driver_for_guest_id(request->object);
    GuestPresence here = {0};
    if ((driver->recover_define &&
         !driver->recover_define(&settings, request->native, error)) ||
        !driver->mover->probe_presence(&settings, request->native, &here, error))
        return FALSE;

    /* Remove the snapshot records if the guest was not defined: they would block a later
     * migration to this node. */
    const GuestReplicator *replicator = guest_replicator_for_kind(driver->kind);
    if (!here.defined && guest_left_params(request->params).snapshots &&
        replicator->remove_leftovers && !replicator->remove_leftovers(request->native, error))
        return FALSE;

    *outcome =
        g_strdup(here.defined ? "the guest is on this node" : "the guest was not taken over");
    return TRUE;
}

/* Reserves the number before the driver reports the guest, which would otherwise get a new
 * one. */
void guest_takeover_reserve_vmid(Agent *agent, const TaskInfo *info)
{
    GuestKind kind;
    int number;
    if (!task_info_has_ended(info) && guest_id_parse(info->object, &kind, &number))
        guest_table_expect_incoming_guest(agent->guests, kind, number, info->native,
                                          info->name);
}

void guest_takeover_on_task_ended(Agent *agent, const TaskInfo *info)
{
    const char *node = guest_take_params(info->params).confirm;

    /* A task that was killed may have defined the guest. */
    if (info->state != TASK_DONE && !guest_table_find(agent->guests, info->object)) {
        if (g_strcmp0(node, agent->node) != 0)
            guest_table_forget_guest_number(agent->guests, info->object);
        return;
    }

    g_autofree char *definition =
        guest_orphan_dup_stored_definition(agent->guests, info->object);
    if (node && definition && !is_node_up(agent->guests, node) &&
        !guest_has_replication_claim_file(info->object))
        guest_originals_mark_takeover(agent, info, node, definition);
    guest_table_claim_for_this_node(agent->guests, info->object);
}

/* ---- recovering all guests of a node ---- */

static gboolean check_can_recover(const TaskStart *start, const char *node, GError **error)
{
    const Agent *agent = start->agent;
    g_autoptr(json_t) known = cluster_nodes_read_document(agent->store, node);
    const StoreState state = store_state(agent->store);

    if (json_object_size(known) == 0)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "node",
                               "the cluster knows no node %s: see gantry cluster nodes", node);
    if (state == STORE_ELECTING)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the cluster is electing a leader: try again in a few seconds");
    if (state != STORE_WORKING)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "%s cannot reach a majority of the cluster, so %s may still be running its guests: "
            "use a node that has quorum. If the other nodes are off and stay off, run 'gantry "
            "cluster expected', and wait a few seconds",
            agent->node, node);
    if (is_node_up(agent->guests, node) && !guest_is_missing(agent, node, NULL))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is online: move its guests away with gantry node drain %s", node,
                         node);
    if (g_strcmp0(guest_recover_params(start->params).confirm, node) != 0)
        return wire_fail_reason(error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
                                "running a guest twice corrupts its disks: make sure that the "
                                "machine %s is off, then add --confirm %s",
                                node, node);
    return TRUE;
}

static gboolean check_can_replace(const Agent *agent, GuestRecoverParams params, GError **error)
{
    if (!params.restore && !params.plan)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "replace",
                               "only a restored guest replaces its original: add --restore");
    if (is_node_up(agent->guests, params.node))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "replace",
            "%s is online, so there is no original to replace. Delete a missing guest, and "
            "'gantry backup restore' gives it its name and number back",
            params.node);
    return TRUE;
}

gboolean guest_recover_validate_request(TaskStart *start, GError **error)
{
    const GuestRecoverParams params = guest_recover_params(start->params);
    const char *node = params.node;
    if (!check_can_recover(start, node, error))
        return FALSE;
    if (params.replace && !check_can_replace(start->agent, params, error))
        return FALSE;

    text_replace_with_copy(&start->object, node);
    text_replace_with_copy(&start->name, node);
    if (is_node_up(start->agent->guests, node))
        json_object_update_new(start->params,
                               guest_left_params_json(&(GuestLeftParams){.owner = node}));
    return TRUE;
}

/* ---- deleting ---- */

gboolean guest_check_can_delete_orphan_guest(TaskStart *start, GError **error)
{
    const GuestTable *table = start->agent->guests;
    const GuestDeleteParams params = guest_delete_params(start->params);
    const char *text = params.guest;
    g_autoptr(json_t) other = guest_find_remote_or_missing(table, text);
    const ClusterGuestItem guest = cluster_guest_item(other);
    const char *node = guest.node, *name = guest.name;
    if (!other || !(cluster_manager_node_has_left(table->agent->cluster, node) ||
                    g_str_equal(node, table->agent->node))) {
        (void)guest_table_resolve(table, text, error);
        return FALSE;
    }
    if (g_strcmp0(params.confirm, name) != 0)
        return wire_fail_reason(error, WIRE_REASON_NOT_CONFIRMED, WIRE_ERROR_PARAMS, "confirm",
                                "to confirm, repeat the guest's name: --confirm %s", name);

    json_object_update_new(start->params,
                           guest_left_params_json(&(GuestLeftParams){.left = node}));
    set_task_target_guest(start, guest);
    return TRUE;
}
