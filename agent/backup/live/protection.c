#include "agent/backup/live/protection.h"

#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/live.h"

enum { BUSY_SECONDS = 5, BUSY_POLL_US = 250000 };

static gboolean is_protected_for_other_vm(const json_t *natives, const char *native,
                                          const char *store, const char *backup)
{
    STRINGS_EACH (other, wire_strings_from_json(natives)) {
        g_autoptr(json_t) json = live_record_read(other, NULL);
        const LiveRecord record = live_record(json);
        if (g_str_equal(other, native) || !record.protects)
            continue;
        if (g_str_equal(record.store, store) && g_str_equal(record.backup, backup))
            return TRUE;
    }
    return FALSE;
}

static gboolean read_flag(BackupStore *store, const char *name, gboolean *is_set,
                          GError **error)
{
    g_autofree char *group = g_path_get_dirname(name);
    g_autoptr(GPtrArray) backups = backup_list(store, group, error);
    if (!backups)
        return FALSE;

    PTR_EACH (const Backup, backup, backups) {
        if (!g_str_equal(backup->name, name))
            continue;

        *is_set = backup->is_protected;
        return TRUE;
    }
    return wire_fail(error, WIRE_ERROR_NOT_FOUND, "there is no backup %s in %s", name,
                     store->label);
}

/* A server takes a moment to notice that the last reader has gone. */
static gboolean write_flag(BackupStore *store, const char *name, gboolean on, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, BUSY_SECONDS, BUSY_POLL_US);
    for (;;) {
        g_autoptr(GError) failure = NULL;
        if (store->ops->protect(store, name, on, &failure))
            return TRUE;
        if (wire_error_code(failure) != WIRE_ERROR_BUSY)
            return wire_pass(error, &failure);
        if (!wait_before_retry(&waiter))
            return wire_pass(error, &failure);
    }
}

/* refusal is NULL if the flag is set. */
static gboolean record_refusal(const TaskRequest *request, json_t *record,
                               const GError *refusal, GError **error)
{
    if (refusal)
        wire_set_string(record, "unprotected", refusal->message);
    else
        (void)json_object_del(record, "unprotected");
    return live_record_write(request->native, record, error);
}

gboolean live_restore_protect_backup(const TaskRequest *request, BackupStore *store,
                                     json_t *record, GError **error)
{
    const LiveRecord fields = live_record(record);
    g_autoptr(json_t) natives = live_record_list(error);
    if (!natives)
        return FALSE;

    gboolean is_protected = FALSE;
    if (!read_flag(store, fields.backup, &is_protected, error))
        return FALSE;
    if (is_protected &&
        !is_protected_for_other_vm(natives, request->native, store->label, fields.backup))
        return record_refusal(request, record, NULL, error);

    wire_set_boolean(record, "protects", TRUE);
    wire_set_string(record, "store", store->label);
    if (!live_record_write(request->native, record, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    if (!is_protected)
        (void)write_flag(store, fields.backup, TRUE, &failure);
    return record_refusal(request, record, failure, error);
}

char *live_restore_describe_missing_protection(const json_t *record)
{
    const LiveRecord fields = live_record(record);
    if (!fields.unprotected || fields.copied)
        return NULL;

    return g_strdup_printf("%s cannot be protected (%s): this cluster keeps it, but let nobody "
                           "else prune %s until the restore ends",
                           fields.backup, fields.unprotected, fields.store);
}

void live_restore_warn_if_unprotected(const TaskRequest *request, const Job *job)
{
    g_autoptr(json_t) record = live_record_read(request->native, NULL);
    g_autofree char *warning = live_restore_describe_missing_protection(record);
    if (warning)
        job_warn(job, "%s", warning);
}

static gboolean clear_flag(const TaskRequest *request, const LiveRecord *record, GError **error)
{
    g_autoptr(BackupStore) store = backup_storage_open(backup_task_storages(request),
                                                       record->storage, record->backup, error);
    if (!store)
        return FALSE;
    if (!g_str_equal(store->label, record->store))
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "%s was not found", record->store);

    gboolean is_protected = FALSE;
    if (!read_flag(store, record->backup, &is_protected, error))
        return FALSE;
    if (!is_protected)
        return TRUE;
    return write_flag(store, record->backup, FALSE, error);
}

static gboolean forget_protection(const TaskRequest *request, json_t *record, GError **error)
{
    wire_set_boolean(record, "protects", FALSE);
    return live_record_write(request->native, record, error);
}

gboolean live_restore_try_release_backup(const TaskRequest *request, json_t *record,
                                         GError **error)
{
    const LiveRecord fields = live_record(record);
    if (!fields.protects)
        return TRUE;

    g_autoptr(json_t) natives = live_record_list(error);
    if (!natives)
        return FALSE;

    const gboolean is_last =
        !is_protected_for_other_vm(natives, request->native, fields.store, fields.backup);
    if (is_last && !clear_flag(request, &fields, error))
        return FALSE;
    return forget_protection(request, record, error);
}

gboolean live_restore_release_backup(const TaskRequest *request, json_t *record, const Job *job,
                                     GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (live_restore_try_release_backup(request, record, &failure))
        return TRUE;

    const char *backup = live_record(record).backup;
    job_warn(job,
             "%s may still be protected (%s): clear that with 'gantry backup set %s "
             "--protected=no'",
             backup, failure->message, backup);
    return forget_protection(request, record, error);
}

gboolean live_restore_check_user_may_protect(const BackupStore *store, const char *backup,
                                             GError **error)
{
    g_autoptr(json_t) natives = live_record_list(error);
    if (!natives)
        return FALSE;

    if (is_protected_for_other_vm(natives, "", store->label, backup))
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "a live restore protects %s, and clears the protection when it ends: "
                         "protect the backup after that",
                         backup);
    return TRUE;
}
