/* The task backup.restore_all: restores each guest that has backups in a storage but is missing
 * from the cluster, from its newest good backup, in its own backup.restore task. One failure
 * does not stop the others, and a second run restores the remaining guests. */
#include "agent/backup/selection.h"
#include "agent/backup/tasks.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/guest/driver.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"

#include <string.h>

/* A backup to restore, borrowed from the reply of backup.list. */
typedef struct {
    BackupItem backup;
    const char *id; /* the backed-up guest's ID */
} SelectedBackup;

static gint compare_newest_first(gconstpointer a, gconstpointer b)
{
    const BackupItem *first = a, *second = b;
    return (first->time < second->time) - (first->time > second->time);
}

/* Returns an array of SelectedBackup, newest first: if two guests had the same number or name
 * in turn, the later one gets it. */
static GArray *select_backups(const BackupRestoreAllParams *params, const json_t *rows,
                              const Job *job)
{
    const BackupAllParams choice = {.guests = params->guests, .except = params->except};
    g_autofree char *prefix = backup_group_path(params->namespace, "");
    g_autoptr(GArray) sorted = g_array_new(FALSE, FALSE, sizeof(BackupItem));
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    GArray *chosen = g_array_new(FALSE, FALSE, sizeof(SelectedBackup));

    WIRE_EACH (backup_item, backup, rows)
        g_array_append_val(sorted, backup);
    g_array_sort(sorted, compare_newest_first);

    ARRAY_EACH (const BackupItem, backup, sorted) {
        const char *id =
            g_str_has_prefix(backup->guest, prefix) ? backup->guest + strlen(prefix) : "";
        g_autoptr(json_t) guest = guest_item_json(&(GuestItem){.id = id, .name = backup->name});
        if (!guest_driver_for_guest_id(id) || g_hash_table_contains(seen, id) ||
            g_str_equal(backup->state, "unfinished") ||
            !backup_selection_includes(&choice, guest))
            continue;

        if (!g_str_equal(backup->state, "good") || backup->problem) {
            job_warn(job, "skipped %s: %s", backup->id,
                     WIRE_OR(*backup, problem, "it is damaged"));
            continue;
        }
        if (g_str_equal(backup->tested, "failed"))
            job_warn(job, "%s has failed its boot test: the guest may need an older backup",
                     backup->id);

        g_hash_table_add(seen, (gpointer)(gintptr)id);
        g_array_append_vals(chosen, &(SelectedBackup){*backup, id}, 1);
    }
    return chosen;
}

/* Whether a guest of the cluster has the backup's number or name. */
static gboolean report_if_guest_already_exists(const SelectedBackup *selected,
                                               const char *label, const json_t *guests,
                                               const Job *job)
{
    WIRE_EACH (cluster_guest_item, guest, guests) {
        const char *other_id = WIRE_OR(guest, id, "/");
        gboolean number = g_strcmp0(strchr(other_id, '/'), strchr(selected->id, '/')) == 0;
        gboolean named = g_str_equal(
            guest.name, WIRE_OR(selected->backup, current_name, selected->backup.name));

        if (number && named)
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

static gboolean restore_guest(const TaskRequest *request, const BackupRestoreAllParams *all,
                              const SelectedBackup *selected, const Job *job, GError **error)
{
    const BackupRestoreParams params = {.backup = selected->backup.id,
                                        .storage = selected->backup.storage,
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
    task_forward_warnings(&watch, job, WIRE_OR(selected->backup, name, selected->id));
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
    g_autoptr(json_t) remarks = json_array();
    if (chosen->len == 0)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND,
                         "no usable backup of a matching guest was found: %s",
                         WIRE_OR(listed, hint,
                                 "check --storage and --namespace against 'gantry backup ls'"));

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

        job_report_progress(job, 100.0 * i / chosen->len, label);
        job_log(job, "restoring %s from %s", label, selected->backup.id);
        if (restore_guest(request, &params, selected, job, &failure))
            wire_array_add_printf(remarks, "%s is restored from %s", label,
                                  selected->backup.id);
        else
            g_string_append_printf(failures, "; %s: %s", label, failure->message);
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
