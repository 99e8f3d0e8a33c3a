/* Finds the best way to recover each guest of a lost node, and restores those that have only a
 * backup. A backup becomes a new guest, because the original's newer disks may return with
 * their node. On request it then takes the original's place: guest/recovery/supersede.h. */
#include "backend/wire/params/recovery.h"
#include "agent/drain/private.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/formats/pveconf/config.h"
#include "backend/placement/answer.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/task.h"

typedef struct {
    const Drain *drain;
    const json_t *nodes, *replicas, *guests;
    HaListResult ha;
    json_t *backups;           /* node -> the rows of its backup.list; filled on demand */
    gint64 lost_at, listed_at; /* when the node was lost; when the replicas were listed */
    json_t *unread;            /* why those lists may lack backups */
} RecoveryFacts;

/* Returns the seconds of data that would be lost by using the guest's replica on node (NULL:
 * its newest replica), or -1 if there is none. */
static gint64 replica_data_loss_seconds(const RecoveryFacts *facts, const char *id,
                                        const char *node)
{
    double least = -1;
    WIRE_EACH (replica_item, row, facts->replicas) {
        if (g_strcmp0(row.guest, id) != 0 || (node && g_strcmp0(row.node, node) != 0))
            continue;

        double age = WIRE_OR(row, age, -1);
        if (age >= 0 && (least < 0 || age < least))
            least = age;
    }
    return least < 0 ? -1 : MAX((gint64)least - (facts->listed_at - facts->lost_at) + 1, 0);
}

static gboolean has_replica_on(const RecoveryFacts *facts, const char *id, const char *node)
{
    WIRE_EACH (replica_item, row, facts->replicas)
        if (g_strcmp0(row.guest, id) == 0 && g_strcmp0(row.node, node) == 0)
            return TRUE;
    return FALSE;
}

static const json_t *list_backups(const RecoveryFacts *facts, const char *node)
{
    if (!json_object_get(facts->backups, node)) {
        g_autoptr(GError) error = NULL;
        json_t *list =
            task_call_node(facts->drain->request, node, "backup.list", json_object(), &error);
        if (error)
            wire_array_add_printf(facts->unread, "cannot list the backups on %s: %s", node,
                                  error->message);
        JSON_MEMBERS (storage, reason, backup_list_result(list).silent)
            wire_array_add_printf(facts->unread,
                                  "%s cannot read storage %s, which may have newer backups: %s",
                                  node, storage, json_string_value(reason));
        json_object_set_new(facts->backups, node, list ? list : json_object());
    }

    return backup_list_result(json_object_get(facts->backups, node)).backups;
}

/* The name must match too, because a deleted guest may have had the same number. */
static gboolean is_usable_backup(BackupItem backup, const RecoveryRow *row)
{
    if (backup.other_cluster || backup.not_signed)
        return FALSE;

    const char *name = wire_get_string(backup.json, "current_name", backup.name);
    return g_str_has_suffix(backup.guest, row->guest) && g_str_equal(name, row->name) &&
           text_is_any(backup.state, "good", "partial", "no-key") && !backup.problem;
}

static gboolean is_partial(const BackupItem *backup)
{
    return g_strcmp0(backup->state, "partial") == 0;
}

/* Returns the guest's newest backup, as listed by the node with the most free memory. Returns
 * an empty item if some node can access the guest's disks: the user should then remove that
 * node's obstacle instead of restoring. */
static BackupItem find_backup(const RecoveryFacts *facts, const DrainGuest *guest,
                              const RecoveryRow *row, gboolean only_whole)
{
    BackupItem best = {0};
    gint64 most_free = 0;
    WIRE_EACH (member_item, member, facts->nodes) {
        const PlacementOption option =
            placement_option(wire_array_find(guest->options, "node", member.name));
        if (!member.member || wire_array_find(facts->ha.maintenance, "node", member.name))
            continue;
        if (option.node && !option.unreached)
            return (BackupItem){0};

        const json_t *backups = list_backups(facts, member.name);
        WIRE_EACH (backup_item, backup, backups) {
            if (only_whole && is_partial(&backup))
                continue;

            gint64 newer = backup.time - best.time;
            if (is_usable_backup(backup, row) &&
                (newer > 0 || (newer == 0 && option.free > most_free))) {
                best = backup;
                most_free = option.free;
            }
        }
    }
    return best;
}

/* A replica that exceeds its --max-loss is still better than an older backup. */
static gboolean has_newer_replica(const RecoveryFacts *facts, const DrainGuest *guest,
                                  const BackupItem *backup)
{
    const gint64 replica = replica_data_loss_seconds(facts, guest->id, NULL);
    return replica >= 0 && replica < facts->lost_at - backup->time;
}

/* Returns the backup to restore, or an empty item. Sets *obstacle (g_free) if the user has yet
 * to decide on a partial one, or on one that may not be the newest. */
static BackupItem choose_backup(const RecoveryFacts *facts, const DrainGuest *guest,
                                RecoveryRow *row, char **obstacle)
{
    const BackupItem newest = find_backup(facts, guest, row, FALSE);
    if (!newest.json || has_newer_replica(facts, guest, &newest))
        return (BackupItem){0};

    g_autoptr(GError) refusal = NULL;
    if (json_array_size(facts->unread) > 0 &&
        !consent_check(job_get_consent(facts->drain->job), WIRE_REASON_OLDER_BACKUP, &refusal,
                       "%s may not be its newest backup, as not all can be listed",
                       newest.id)) {
        *obstacle = g_strdup(refusal->message);
        return (BackupItem){0};
    }

    const char *choice = guest_recover_params(facts->drain->request->params).partial;
    row->partial = is_partial(&newest);
    if (!row->partial || g_strcmp0(choice, "use") == 0)
        return newest;

    const BackupItem whole = find_backup(facts, guest, row, TRUE);
    if (!choice || !whole.json) {
        *obstacle = recovery_describe_partial_choice(newest.id, whole.id);
        return (BackupItem){0};
    }
    return has_newer_replica(facts, guest, &whole) ? (BackupItem){0} : whole;
}

static void plan_restore(const RecoveryFacts *facts, const DrainGuest *guest, const char *copy,
                         RecoveryRow *row, char **obstacle)
{
    const json_t *restored = wire_array_find(facts->guests, "name", copy);
    const BackupItem backup = choose_backup(facts, guest, row, obstacle);
    if (*obstacle && !restored) {
        row->reason = *obstacle;
        return;
    }
    if (!backup.json && !*obstacle)
        return;

    row->copy = copy;
    row->way = restored ? "restored" : "backup";
    row->node = restored ? cluster_guest_item(restored).node : backup.node;
    if (restored)
        return;

    /* Its replication would overwrite the replica, which has the original's data. */
    const gboolean replaces = guest_recover_params(facts->drain->request->params).replace;
    if (replaces && wire_array_find(facts->replicas, "guest", guest->id))
        job_warn(facts->drain->job,
                 "%s has a replica, so it is not replaced, but restored as %s. To replace it, "
                 "run 'gantry replica rm' first",
                 row->name, copy);
    else if (replaces)
        row->copy = row->name;

    row->backup = backup.id;
    row->storage = backup.storage;
    row->loss = MAX(facts->lost_at - backup.time, 0);
    row->given.loss = true;
}

/* Steals params. Returns the task's result, which is empty if it has none. */
static json_t *run_task_on_node(const Drain *drain, const RecoveryRow *row, const char *method,
                                json_t *params, GError **error)
{
    g_auto(TaskWatch) watch = task_watch_new(drain->request, NULL);
    watch.node = row->node;
    watch.owned = TRUE;
    watch.allows_partial = TRUE;

    json_t *result = task_run(&watch, method, params, drain->job, error);
    task_forward_warnings(&watch, drain->job, row->name);
    return result;
}

/* Uses the name of a copy even for a replacement: the original keeps its own until then. */
static void warn_of_restore_obstacles(const Drain *drain, const RecoveryRow *row,
                                      const char *copy)
{
    const BackupRestoreParams params = {
        .backup = row->backup, .storage = row->storage, .name = copy};
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) plan = run_task_on_node(drain, row, "backup.restore_plan",
                                              backup_restore_params_json(&params), &failure);
    if (!plan)
        job_warn(drain->job, "the plan to restore %s on %s failed: %s", row->name, row->node,
                 failure->message);
}

static json_t *plan_guest_recovery(const RecoveryFacts *facts, const DrainGuest *guest)
{
    RecoveryRow row = {.guest = guest->id,
                       .name = guest->label,
                       .running = guest->runs,
                       .given.running = true,
                       .way = "none",
                       .node = guest->to,
                       .reason = guest->error ? guest->error : guest->reason};
    g_autofree char *copy = g_strconcat(row.name, RECOVERY_COPY_SUFFIX, NULL);
    g_autofree char *obstacle = NULL;
    if (guest->state == DRAIN_WAITS) {
        gboolean replicated = has_replica_on(facts, guest->id, guest->to);
        gint64 loss = replicated ? replica_data_loss_seconds(facts, guest->id, guest->to) : 0;
        row.way = replicated ? "replica" : "shared";
        row.loss = MAX(loss, 0);
        row.given.loss = loss >= 0;
    } else if (wire_array_find(facts->ha.guests, "id", guest->id)) {
        row.way = "ha";
    } else {
        plan_restore(facts, guest, copy, &row, &obstacle);
    }

    g_autofree char *dead_end = NULL;
    if (guest->is_stranded && !obstacle && recovery_guest_strategy_equals(&row, "none")) {
        dead_end = g_strdup_printf(
            "no other node reaches its disks, and no backup was found: start %s again",
            guest->from);
        row.reason = dead_end;
    }

    /* Only on request, since it takes a task for each guest. */
    const GuestRecoverParams params = guest_recover_params(facts->drain->request->params);
    if (row.backup && params.plan && params.restore)
        warn_of_restore_obstacles(facts->drain, &row, copy);
    return recovery_row_json(&row);
}

gboolean drain_plan_lost_guest_recovery(Drain *drain, GError **error)
{
    const TaskRequest *request = drain->request;
    g_autoptr(json_t) nodes = task_call_agent(request, "cluster.status", json_object(), error);
    if (!nodes)
        return FALSE;
    g_autoptr(json_t) guests = task_call_agent(request, "cluster.guests", json_object(), error);
    if (!guests)
        return FALSE;
    g_autoptr(json_t) ha = task_call_agent(request, "ha.list", json_object(), error);
    if (!ha)
        return FALSE;
    g_autoptr(json_t) replicas = task_call_agent(request, "replica.list", json_object(), error);
    if (!replicas)
        return FALSE;

    g_autoptr(json_t) backups = json_object(), unread = json_array();
    RecoveryFacts facts = {drain,
                           cluster_status_result(nodes).nodes,
                           replica_list_result(replicas).replicas,
                           cluster_guests_result(guests).guests,
                           ha_list_result(ha),
                           backups,
                           .unread = unread};
    facts.listed_at = wire_now_unix_seconds();
    const MemberItem lost = member_item(wire_array_find(facts.nodes, "name", drain->lost));
    facts.lost_at = WIRE_OR(lost, lost_since, facts.listed_at);

    PTR_EACH (DrainGuest, guest, drain->guests)
        if (drain->params.plan || (guest->state == DRAIN_FAILED && !guest->tried))
            guest->plan = plan_guest_recovery(&facts, guest);

    JSON_EACH (reason, unread)
        job_warn(drain->job, "%s", json_string_value(reason));
    return TRUE;
}

/* ---- restoring ---- */

static gboolean supersede_original(Drain *drain, const RecoveryRow *row, const char *copy,
                                   GError **error)
{
    const RecoverySupersedeParams params = {
        .guest = row->guest, .copy = copy, .replace = recovery_replaces_original(row)};
    g_autoptr(json_t) done =
        drain_send_rpc_to_node(drain, drain->own, "recovery.supersede",
                               recovery_supersede_params_json(&params), NULL, error);
    return done != NULL;
}

/* config: the guest's configuration in Proxmox VE's format. */
static gboolean starts_at_boot(const RecoveryRow *row, const char *config)
{
    GuestKind kind;
    int number;
    if (!guest_id_parse(row->guest, &kind, &number))
        return FALSE;

    g_autoptr(GPtrArray) skipped = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GuestSpec) spec = proxmox_config_parse(kind, config, skipped);
    return spec->onboot;
}

/* A start order comes with the number. libvirt's flag is known only from the backup. */
static gboolean restore_autostart(const Drain *drain, const RecoveryRow *row, GError **error)
{
    const BackupConfigParams backup = {.backup = row->backup, .storage = row->storage};
    g_autoptr(json_t) saved = run_task_on_node(drain, row, "backup.config",
                                               backup_config_params_json(&backup), error);
    if (!saved)
        return FALSE;
    if (!starts_at_boot(row, wire_get_string(saved, "config", "")))
        return TRUE;

    const GuestAutostartParams params = {.guest = row->guest, .enable = true};
    g_autoptr(json_t) done = run_task_on_node(drain, row, "guest.autostart",
                                              guest_autostart_params_json(&params), error);
    if (!done)
        return FALSE;

    job_warn(drain->job, "%s has its autostart again", row->name);
    return TRUE;
}

static gboolean complete_replacement(const Drain *drain, const RecoveryRow *row,
                                     const char *original, GError **error)
{
    const GuestShowParams params = {.guest = row->guest, .brief = true};
    g_autoptr(json_t) shown = task_call_node(drain->request, row->node, "guest.show",
                                             guest_show_params_json(&params), error);
    if (!shown)
        return FALSE;

    g_autoptr(GError) failure = NULL;
    if (!guest_item(shown).autostart && !restore_autostart(drain, row, &failure))
        job_warn(drain->job, "cannot restore the autostart of %s: %s", row->name,
                 failure->message);

    g_autofree char *loss = recovery_describe_data_loss(row);
    job_warn(drain->job,
             "%s is replaced by its backup (%s). The original is now %s: it keeps its volumes, "
             "and stays stopped if node %s returns",
             row->name, loss, original, drain->lost);
    return TRUE;
}

static gboolean restore_and_start(Drain *drain, DrainGuest *guest, const RecoveryRow *row,
                                  GError **error)
{
    const gboolean replaces = recovery_replaces_original(row);
    const BackupRestoreParams params = {.backup = row->backup,
                                        .storage = row->storage,
                                        .name = row->copy,
                                        .same_macs = replaces};
    g_autoptr(json_t) restored = run_task_on_node(drain, row, "backup.restore",
                                                  backup_restore_params_json(&params), error);
    if (!restored)
        return FALSE;
    guest->taken = TRUE;

    const char *new_id = wire_get_string(restored, "guest", "");
    if (!supersede_original(drain, row, new_id, error))
        return wire_fail_prefix(error, "it is restored as %s, but not started: ", new_id);

    g_autofree char *loss = recovery_describe_data_loss(row);
    if (!replaces)
        job_warn(drain->job,
                 "%s is restored as the new guest %s (%s). If node %s returns, keep only one "
                 "of the two guests: they may have the same IP address",
                 row->name, row->copy, loss, drain->lost);
    else if (!complete_replacement(drain, row, new_id, error))
        return FALSE;

    if (!row->running)
        return TRUE;

    const GuestStartParams start = {.guest = replaces ? row->guest : new_id};
    if (wire_get_boolean(restored, "unmarked", FALSE))
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "it is restored, but not started, since no storage took the mark of "
            "its recovery: make sure that %s does not boot without quorum, then run "
            "'gantry guest start %s'",
            drain->lost, start.guest);

    g_autoptr(json_t) started =
        run_task_on_node(drain, row, "guest.start",
                         task_params_presume_consent(guest_start_params_json(&start)), error);
    return started != NULL;
}

static void restore_guest(Drain *drain, DrainGuest *guest, const RecoveryRow *row)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *activity = g_strconcat("restoring ", row->name, NULL);

    job_report_progress(drain->job, -1, activity);
    g_clear_pointer(&guest->reason, g_free);
    text_replace_with_copy(&guest->to, row->node);
    guest->tried = TRUE;

    if (restore_and_start(drain, guest, row, &error))
        guest->state = DRAIN_MOVED;
    text_replace_with_copy(&guest->error, error ? error->message : NULL);
}

gboolean drain_restore_lost_node_guests(Drain *drain, GError **error)
{
    /* List backups only now, so that a slow storage does not delay guests that need none. */
    if (guest_recover_params(drain->request->params).restore &&
        !drain_plan_lost_guest_recovery(drain, error))
        return FALSE;

    PTR_EACH (DrainGuest, guest, drain->guests) {
        const RecoveryRow row = recovery_row(guest->plan);
        if (!job_may_continue(drain->job, error))
            return FALSE;

        if (recovery_guest_strategy_equals(&row, "restored"))
            text_set_printf(&guest->error, "the guest's copy %s already exists on %s", row.copy,
                            row.node);
        if (row.partial && recovery_guest_strategy_equals(&row, "none"))
            text_replace_with_copy(&guest->error, row.reason);
        if (recovery_guest_strategy_equals(&row, "backup"))
            restore_guest(drain, guest, &row);
        else if (guest->state == DRAIN_FAILED && !guest->tried)
            job_warn(drain->job, "%s was not recovered: %s", guest->label, guest->error);
    }
    return job_may_continue(drain->job, error);
}
