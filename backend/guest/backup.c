#include "backend/guest/backup.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"

gboolean guest_backup_note(const GuestBackup *backup, json_t *extra, GError **error)
{
    json_object_update(extra, (json_t *)(gintptr)backup->note);
    gboolean good = job_note(backup->job, extra, error);
    json_decref(extra);
    return good;
}

gboolean guest_backup_finish(GuestBackup *backup, GError **error)
{
    if (!packer_wait(backup->packer, error))
        return FALSE;
    backup->info.stored = (gint64)packer_stats(backup->packer).stored;
    job_progress(backup->job, 99, "bringing the backup to the disk");
    g_autoptr(json_t) unprotected = json_pack(
        "{s:o,s:s*}", "gantry", backup_info_of_json(&backup->info), "notes", backup->notes);
    return backup_writer_finish(backup->writer, unprotected, error);
}

BackupIndex *guest_backup_known(const GuestBackup *backup, const char *file)
{
    BackupSession *session = backup->writer->session;
    if (backup->full || !backup->before || !backup_reader_has(backup->before, file))
        return NULL;
    g_autoptr(GError) error = NULL;
    g_autoptr(BackupIndex) index = backup_reader_index(backup->before, file, &error);
    if (!index) {
        job_log(backup->job, "%s; everything is read", error->message);
        return NULL;
    }
    for (guint i = 0; i < index->count; i++)
        if (!session->store->ops->has_chunk(session, backup_index_digest(index, i))) {
            job_log(backup->job, "a chunk of %s of the last backup is missing; all is read",
                    file);
            return NULL;
        }
    return g_steal_pointer(&index);
}

gboolean guest_restore_permits(const GuestRestore *restore, const char *what, GError **error)
{
    if (!what || restore->trusted)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_STATE, "trust",
                           "the guest in %s reaches into this node, by '%.200s'. If you "
                           "know that, restore it with --trust",
                           restore->backup->session->name, what);
}
