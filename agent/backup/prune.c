#include "agent/backup/prune.h"

#include "agent/backup/owner.h"
#include "backend/backup/copy.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/peer/directory.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

PruneKeep backup_retention_from_params(const BackupAllParams *params)
{
    return (PruneKeep){(guint)params->keep_last,    (guint)params->keep_hourly,
                       (guint)params->keep_daily,   (guint)params->keep_weekly,
                       (guint)params->keep_monthly, (guint)params->keep_yearly};
}

char *backup_retention_describe(const BackupAllParams *params)
{
    const struct {
        gint64 count;
        const char *name;
    } rules[] = {{params->keep_last, "last"},       {params->keep_hourly, "hourly"},
                 {params->keep_daily, "daily"},     {params->keep_weekly, "weekly"},
                 {params->keep_monthly, "monthly"}, {params->keep_yearly, "yearly"}};

    GString *text = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++)
        if (rules[i].count)
            text_append_item(text, ", ", "%" G_GINT64_FORMAT " %s", rules[i].count,
                             rules[i].name);
    return g_string_free(g_string_append(text, text->len ? "" : "all"), FALSE);
}

/* The row gets "locked_until" only if nothing but the lock keeps the backup. */
static void keep_while_locked(json_t *row, const Backup *backup)
{
    char date[BACKUP_TIME_LENGTH + 1];
    backup_time_format(backup->locked_until, date);

    g_autofree char *reason = g_strconcat("locked until ", date, NULL);
    backup_prune_mark_kept(row, reason);
    wire_set_integer(row, "locked_until", backup->locked_until);
}

static void plan_guest_backup_retention(const PruneKeep *keep, GPtrArray *group, json_t *rows)
{
    g_autofree const char **reason = g_new0(const char *, group->len + 1);
    prune_select_kept(keep, group, reason);

    for (guint i = 0; i < group->len; i++) {
        const Backup *backup = group->pdata[i];
        json_t *row =
            json_pack("{s:s,s:o,s:b,s:o}", "id", backup->name, "name",
                      wire_json_string_new(backup_info_from_manifest(backup->manifest).name),
                      "kept", reason[i] != NULL, "why", wire_json_string_new(reason[i]));
        if (!reason[i] && backup->locked_until)
            keep_while_locked(row, backup);
        json_array_append_new(rows, row);
    }
}

/* A deleted guest's number is reused by the next new guest, whose backups must not displace the
 * old guest's last ones. */
static gboolean is_same_guest(const Backup *one, const Backup *other)
{
    if (!g_str_equal(one->group, other->group))
        return FALSE;
    if (!one->manifest || !other->manifest)
        return TRUE;

    const BackupOrigin first = backup_origin_of(one);
    const BackupOrigin second = backup_origin_of(other);
    return backup_origins_match(&first, &second);
}

static gboolean is_third_party_backup(const Backup *backup)
{
    return backup->manifest && !backup_origin_of(backup).uuid;
}

/* An archive without a guest identity may belong to another cluster, or be an export. */
static gboolean is_prune_exempt(const Backup *backup, const BackupPruneExemptions *exemptions)
{
    const char *job = backup_info_from_manifest(backup->manifest).job;
    if (g_str_has_prefix(backup->name, "vzdump-") && !backup_origin_of(backup).uuid)
        return TRUE;
    if (exemptions && is_third_party_backup(backup))
        return !exemptions->copies || !backup_is_marked_as_copy(backup->manifest);
    return exemptions && job && wire_strings_contain(exemptions->jobs, job);
}

static void plan_retention_per_guest(const GPtrArray *all, const PruneKeep *keep, json_t *rows)
{
    for (guint from = 0, to; from < all->len; from = to) {
        const Backup *first = all->pdata[from];
        g_autoptr(GPtrArray) group = g_ptr_array_new();
        for (to = from; to < all->len && is_same_guest(first, all->pdata[to]); to++) {
            if (!first->manifest)
                first = all->pdata[to];
            g_ptr_array_add(group, all->pdata[to]);
        }

        plan_guest_backup_retention(keep, group, rows);
    }
}

/* Backups made by other programs may be interleaved with a guest's own, and are counted
 * separately. So are tenants' backups, which would otherwise displace those of the jobs. */
json_t *backup_prune_plan(const GPtrArray *all, const PruneKeep *keep,
                          const BackupPruneExemptions *exemptions)
{
    json_t *rows = json_array();
    g_autoptr(GPtrArray) own = g_ptr_array_new(), foreign = g_ptr_array_new(),
                         by_tenants = g_ptr_array_new();
    PTR_EACH (Backup, backup, all) {
        if (is_prune_exempt(backup, exemptions))
            continue;

        if (is_third_party_backup(backup))
            g_ptr_array_add(foreign, backup);
        else if (backup_info_from_manifest(backup->manifest).by_tenant)
            g_ptr_array_add(by_tenants, backup);
        else
            g_ptr_array_add(own, backup);
    }

    plan_retention_per_guest(own, keep, rows);
    plan_retention_per_guest(by_tenants, keep, rows);
    plan_retention_per_guest(foreign, keep, rows);
    return rows;
}

/* Returns a text (g_free) that is the same for backups that may displace each other. */
static char *describe_series(const Backup *backup)
{
    const BackupInfo info = backup_info_from_manifest(backup->manifest);
    const int namespace_length = (int)(backup_group_guest_id(backup->group) - backup->group);
    return g_strdup_printf("%.*s %s %d", namespace_length, backup->group,
                           WIRE_OR(info, pool_identity, ""), info.by_tenant);
}

/* members is NULL outside a cluster. */
static gboolean was_made_in_cluster(const Backup *backup, const BackupMaker *maker,
                                    const PeerDirectory *members)
{
    const BackupInfo info = backup_info_from_manifest(backup->manifest);
    if (info.cluster && !g_str_equal(info.cluster, maker->cluster))
        return FALSE;
    if (!info.cluster && !maker->accepts_unmarked)
        return FALSE;

    if (!info.node)
        return FALSE;
    if (g_str_equal(info.node, maker->node))
        return TRUE;
    return members && peer_directory_has_node(members, info.node);
}

json_t *backup_prune_plan_together(const GPtrArray *all, const BackupMaker *maker,
                                   const PruneKeep *keep,
                                   const BackupPruneExemptions *exemptions)
{
    g_autoptr(PeerDirectory) members = peer_directory_from_corosync(NULL);
    g_autoptr(GHashTable) by_series = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                                            (GDestroyNotify)g_ptr_array_unref);
    PTR_EACH (Backup, backup, all) {
        if (is_prune_exempt(backup, exemptions))
            continue;
        if (!was_made_in_cluster(backup, maker, members))
            continue;

        g_autofree char *key = describe_series(backup);
        if (!g_hash_table_contains(by_series, key))
            g_hash_table_insert(by_series, g_strdup(key), g_ptr_array_new());
        g_ptr_array_add(g_hash_table_lookup(by_series, key), backup);
    }

    json_t *rows = json_array();
    HASH_EACH (GPtrArray, series, by_series) {
        g_ptr_array_sort(series, backup_compare_newest_first);
        plan_guest_backup_retention(keep, series, rows);
    }
    return rows;
}

void backup_prune_mark_kept(json_t *row, const char *reason)
{
    json_object_update_new(row, json_pack("{s:b,s:s}", "kept", TRUE, "why", reason));
}

guint backup_prune_apply(BackupStore *store, json_t *rows, const Job *job, GError **error)
{
    guint deleted = 0;
    WIRE_EACH (pruned_backup_item, row, rows) {
        g_autoptr(GError) failure = NULL;
        if (json_object_get(row.json, "locked_until"))
            job_log(job, "%s stays: it is %s", row.id, row.why);
        if (WIRE_OR(row, kept, TRUE))
            continue;

        if (store->ops->remove(store, row.id, &failure)) {
            job_log(job, "%s is deleted from %s", row.id, store->label);
            deleted++;
        } else if (wire_error_code(failure) == WIRE_ERROR_BUSY) {
            job_warn(job, "backup %s is in use, and stays until the next prune", row.id);
            backup_prune_mark_kept(row.json, "in use");
        } else if (g_strcmp0(wire_error_get_field_name(failure), "lock_days") == 0) {
            job_log(job, "%s", failure->message);
            backup_prune_mark_kept(row.json, "locked");
        } else if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND) {
            (void)wire_pass(error, &failure);
            break;
        }
    }
    return deleted;
}

static GPtrArray *select_guest_of_backup(const GPtrArray *all, const char *name)
{
    PTR_EACH (const Backup, backup, all)
        if (backup->manifest && g_str_equal(backup->name, name))
            return backup_select_same_guest(all, backup);
    return g_ptr_array_new();
}

guint backup_prune_group(BackupStore *store, const char *group, const char *sample,
                         const PruneKeep *keep, const BackupPruneExemptions *exemptions,
                         const Job *job, GError **error)
{
    g_autoptr(GPtrArray) all = backup_list(store, group, error);
    if (!all)
        return 0;

    g_autoptr(GPtrArray) selected =
        sample ? select_guest_of_backup(all, sample) : g_ptr_array_ref(all);
    g_autoptr(json_t) rows = backup_prune_plan(selected, keep, exemptions);
    return backup_prune_apply(store, rows, job, error);
}
