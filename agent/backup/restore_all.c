/* The task backup.restore_all: restores each guest that has backups in a storage but is missing
 * from the cluster, from its newest good backup, in its own backup.restore task. One failure
 * does not stop the others, and a second run restores the remaining guests. A warning names
 * each guest that it leaves out, unless the caller has. If a guest's newest backup is partial,
 * the caller must choose between it and the newest whole one. */
#include "agent/backup/owner.h"
#include "agent/backup/selection.h"
#include "agent/backup/tasks.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/driver.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"
#include "backend/wire/task.h"

#include <string.h>

/* A backup to restore, borrowed from the reply of backup.list. */
typedef struct {
    BackupItem backup;
    const char *id;   /* the backed-up guest's ID */
    gboolean yields;  /* to the backups of a preferred cluster, even to older ones */
    BackupItem whole; /* if `backup` is partial: the same guest's newest whole one, if any */
} SelectedBackup;

static gboolean is_intact(const BackupItem *backup)
{
    return text_is_any(backup->state, "good", "partial");
}

static gboolean is_partial(const BackupItem *backup)
{
    return g_str_equal(backup->state, "partial");
}

static gint compare_best_first(gconstpointer a, gconstpointer b)
{
    const SelectedBackup *first = a, *second = b;
    if (first->yields != second->yields)
        return first->yields - second->yields;
    return (first->backup.time < second->backup.time) -
           (first->backup.time > second->backup.time);
}

/* A foreign backup yields to this cluster's of the same ID or name. It does not yield to one
 * that records no cluster, which may be an older one of the same guest. */
static void prefer_own_backups(GArray *candidates)
{
    g_autoptr(json_t) own = json_object();
    ARRAY_EACH (const SelectedBackup, candidate, candidates) {
        if (!candidate->backup.cluster || candidate->backup.other_cluster)
            continue;

        wire_set_boolean(own, candidate->id, TRUE);
        wire_set_boolean(own, candidate->backup.name, TRUE);
    }

    ARRAY_EACH (SelectedBackup, candidate, candidates)
        if (candidate->backup.other_cluster)
            candidate->yields = json_object_get(own, candidate->id) ||
                                json_object_get(own, candidate->backup.name);
}

/* A backup without a readable manifest has no name, so it goes by the newest in its group. */
static const char *guess_guest_name(const BackupItem *backup, const json_t *rows)
{
    if (*backup->name || !backup->problem)
        return backup->name;

    WIRE_EACH (backup_item, other, rows)
        if (*other.name && g_str_equal(other.guest, backup->guest))
            return other.name;
    return "";
}

/* Returns an array of SelectedBackup with the finished backups of the requested guests, best
 * first. */
static GArray *list_candidates(const BackupRestoreAllParams *params, const json_t *rows,
                               const Job *job)
{
    const BackupAllParams choice = {.guests = params->guests, .except = params->except};
    g_autoptr(GHashTable) namespaces =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GArray *candidates = g_array_new(FALSE, FALSE, sizeof(SelectedBackup));

    WIRE_EACH (backup_item, backup, rows) {
        const char *id = backup_group_guest_id(backup.guest);
        const char *name = guess_guest_name(&backup, rows);
        g_autoptr(json_t) guest = guest_item_json(&(GuestItem){.id = id, .name = name});
        if (!guest_driver_for_guest_id(id) || g_str_equal(backup.state, "unfinished") ||
            !backup_selection_includes(&choice, guest))
            continue;

        g_autofree char *group = backup_group_path(params->namespace, id);
        if (g_str_equal(group, backup.guest))
            g_array_append_vals(candidates, &(SelectedBackup){.backup = backup, .id = id}, 1);
        else if (g_hash_table_add(namespaces,
                                  g_strndup(backup.guest, (gsize)(id - backup.guest))))
            job_warn(job, "the namespace of %s is left out: --namespace chooses one",
                     backup.id);
    }

    if (!params->cluster)
        prefer_own_backups(candidates);
    g_array_sort(candidates, compare_best_first);
    return candidates;
}

static gboolean is_same_guest(const BackupItem *one, const BackupItem *other)
{
    if (one->identity && g_strcmp0(one->identity, other->identity) == 0)
        return TRUE;

    const gboolean both_have_cluster = one->cluster && other->cluster;
    if (both_have_cluster && !g_str_equal(one->cluster, other->cluster) &&
        (one->other_cluster || other->other_cluster))
        return FALSE;

    const BackupOrigin first = {
        .group = one->guest, .identity = one->identity, .uuid = one->uuid};
    const BackupOrigin second = {
        .group = other->guest, .identity = other->identity, .uuid = other->uuid};
    return backup_origins_match(&first, &second);
}

/* known: {ID: [a backup of each guest with that ID]}. Returns FALSE if it has the guest. */
static gboolean add_if_new_guest(json_t *known, const SelectedBackup *candidate)
{
    if (!json_object_get(known, candidate->id))
        json_object_set_new(known, candidate->id, json_array());

    json_t *guests = json_object_get(known, candidate->id);
    WIRE_EACH (backup_item, guest, guests)
        if (is_same_guest(&guest, &candidate->backup))
            return FALSE;

    json_array_append(guests, candidate->backup.json);
    return TRUE;
}

static void warn_of_omitted_guests(const GArray *candidates, const GArray *chosen,
                                   const Job *job)
{
    g_autoptr(json_t) known = json_object();
    ARRAY_EACH (const SelectedBackup, selected, chosen)
        (void)add_if_new_guest(known, selected);

    ARRAY_EACH (const SelectedBackup, candidate, candidates) {
        const BackupItem *backup = &candidate->backup;
        if (backup->current_name || !is_intact(backup))
            continue;
        if (!add_if_new_guest(known, candidate))
            continue;

        job_warn(job,
                 "%s %s (cluster %s) is left out, as another guest or cluster was chosen: "
                 "restore %s separately if you need it, or choose with --cluster",
                 candidate->id, backup->name, WIRE_OR(*backup, cluster, "unknown"), backup->id);
    }
}

static BackupItem find_whole_backup(const BackupRestoreAllParams *params,
                                    const GArray *candidates, const BackupItem *partial)
{
    ARRAY_EACH (const SelectedBackup, candidate, candidates) {
        const BackupItem *backup = &candidate->backup;
        if (!g_str_equal(backup->state, "good") || backup->problem)
            continue;
        if (params->cluster && g_strcmp0(params->cluster, backup->cluster) != 0)
            continue;

        if (g_str_equal(backup->guest, partial->guest) && is_same_guest(backup, partial))
            return *backup;
    }
    return (BackupItem){0};
}

/* Returns an array of SelectedBackup, best first: if two guests had the same number or name in
 * turn, the later one gets it. */
static GArray *select_backups(const BackupRestoreAllParams *params, const json_t *rows,
                              const Job *job)
{
    g_autoptr(GArray) candidates = list_candidates(params, rows, job);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    GArray *chosen = g_array_new(FALSE, FALSE, sizeof(SelectedBackup));

    ARRAY_EACH (const SelectedBackup, candidate, candidates) {
        const BackupItem *backup = &candidate->backup;
        if (g_hash_table_contains(seen, candidate->id))
            continue;

        if (!is_intact(backup) || backup->problem) {
            job_warn(job, "skipped %s: %s", backup->id,
                     WIRE_OR(*backup, problem, "it is damaged"));
            continue;
        }
        if (params->cluster && g_strcmp0(params->cluster, backup->cluster) != 0)
            continue;

        if (candidate->yields)
            job_warn(job, "%s is a backup of another cluster (%s)", backup->id,
                     backup->cluster);

        SelectedBackup selected = *candidate;
        if (is_partial(backup))
            selected.whole = find_whole_backup(params, candidates, backup);

        g_hash_table_add(seen, (gpointer)(gintptr)candidate->id);
        g_array_append_val(chosen, selected);
    }

    warn_of_omitted_guests(candidates, chosen, job);
    return chosen;
}

/* named: the clusters that have had this warning, as keys. */
static void advise_adoption(const BackupItem *backup, json_t *named, const Job *job)
{
    if (!backup->other_cluster || json_object_get(named, backup->cluster))
        return;

    wire_set_boolean(named, backup->cluster, TRUE);
    job_warn(job,
             "the backups of cluster %s are neither counted nor pruned here: if this cluster "
             "replaces it for good, run 'gantry backup adopt %s'",
             backup->cluster, backup->cluster);
}

/* Whether a guest of the cluster has the backup's number or name. */
static gboolean report_if_guest_already_exists(const SelectedBackup *selected,
                                               const char *label, const json_t *guests,
                                               const Job *job)
{
    const BackupItem *backup = &selected->backup;
    const char *name_here = WIRE_OR(*backup, current_name, backup->local_name);
    const gboolean is_missing = !name_here && (backup->other_cluster || backup->earlier_guest);

    WIRE_EACH (cluster_guest_item, guest, guests) {
        const char *other_id = WIRE_OR(guest, id, "/");
        gboolean number = g_strcmp0(strchr(other_id, '/'), strchr(selected->id, '/')) == 0;
        gboolean named = g_str_equal(guest.name, name_here ? name_here : backup->name);

        if (number && named && !is_missing)
            job_log(job, "%s already exists", label);
        else if (number || named)
            job_warn(job,
                     "%s is not restored, because %s %s exists with the same number or name: "
                     "restore %s separately if you need it",
                     label, other_id, guest.name, selected->backup.id);
        if (number || named)
            return TRUE;
    }
    return FALSE;
}

static const BackupItem *choose_backup(const BackupRestoreAllParams *params,
                                       const SelectedBackup *selected, GError **error)
{
    if (!is_partial(&selected->backup) || g_strcmp0(params->partial, "use") == 0)
        return &selected->backup;
    if (selected->whole.id && g_strcmp0(params->partial, "skip") == 0)
        return &selected->whole;

    g_autofree char *choice =
        recovery_describe_partial_choice(selected->backup.id, selected->whole.id);
    return wire_fail_field_null(error, WIRE_ERROR_STATE, "partial", "%s", choice);
}

static gboolean restore_guest(const TaskRequest *request, const BackupRestoreAllParams *all,
                              const BackupItem *backup, const Job *job, GError **error)
{
    if (g_str_equal(backup->tested, "failed"))
        job_warn(job, "%s has failed its boot test: the guest may need an older backup",
                 backup->id);

    const BackupRestoreParams params = {.backup = backup->id,
                                        .storage = backup->storage,
                                        .to = all->to,
                                        .trust = all->trust,
                                        .bandwidth = all->bandwidth};
    g_autoptr(json_t) reply =
        task_call_agent(request, "backup.restore", backup_restore_params_json(&params), error);
    if (!reply)
        return FALSE;

    g_auto(TaskWatch) watch = task_watch_new(request, task_reply(reply).task);
    watch.owned = TRUE;
    gboolean done = task_await(&watch, 0, job, error);
    task_forward_warnings(&watch, job,
                          WIRE_OR(*backup, name, backup_group_guest_id(backup->guest)));
    return done;
}

gboolean backup_restore_all_run(const TaskRequest *request, const Job *job, json_t **result,
                                GError **error)
{
    BackupRestoreAllParams params = backup_restore_all_params(request->params);
    g_autoptr(json_t) list = task_call_agent(
        request, "backup.list",
        backup_list_params_json(&(BackupListParams){.storage = params.storage}), error);
    if (!list)
        return FALSE;

    const BackupListResult listed = backup_list_result(list);
    JSON_MEMBERS (storage, reason, listed.silent)
        job_warn(job, "storage %s can't be read, and may have newer backups: %s", storage,
                 json_string_value(reason));

    g_autoptr(GArray) chosen = select_backups(&params, listed.backups, job);
    g_autoptr(GString) failures = g_string_new(NULL);
    g_autoptr(json_t) remarks = json_array(), advised = json_object();
    if (chosen->len == 0)
        return wire_fail(
            error, WIRE_ERROR_NOT_FOUND, "no usable backup of a matching guest was found: %s",
            WIRE_OR(listed, hint,
                    "check --storage, --namespace and --cluster against 'gantry backup ls'"));

    for (guint i = 0; i < chosen->len && job_may_continue(job, NULL); i++) {
        const SelectedBackup *selected = &g_array_index(chosen, SelectedBackup, i);
        const char *name = selected->backup.name;
        g_autofree char *label = g_strconcat(selected->id, *name ? " " : "", name, NULL);
        g_autoptr(GError) failure = NULL;

        g_autoptr(json_t) cluster =
            task_call_agent(request, "cluster.guests", json_object(), error);
        if (!cluster)
            return FALSE;
        if (report_if_guest_already_exists(selected, label,
                                           cluster_guests_result(cluster).guests, job))
            continue;

        const BackupItem *backup = choose_backup(&params, selected, &failure);
        if (!backup) {
            g_string_append_printf(failures, "; %s: %s", label, failure->message);
            continue;
        }

        job_report_progress(job, 100.0 * i / chosen->len, label);
        job_log(job, "restoring %s from %s", label, backup->id);
        if (!restore_guest(request, &params, backup, job, &failure)) {
            g_string_append_printf(failures, "; %s: %s", label, failure->message);
            continue;
        }

        wire_array_add_printf(remarks, "%s is restored from %s", label, backup->id);
        advise_adoption(backup, advised, job);
    }

    if (!job_may_continue(job, error))
        return FALSE;
    if (failures->len)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "not all guests were restored (%zu succeeded)%s",
                         json_array_size(remarks), failures->str);

    const int restored = (int)json_array_size(remarks);
    if (restored == 0)
        wire_array_add(remarks, "nothing was restored: every guest's number or name is already "
                                "in use in the cluster");
    *result = json_pack("{s:i,s:O}", "restored", restored, "remarks", remarks);
    return TRUE;
}
