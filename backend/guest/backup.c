#include "backend/guest/backup.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"

char *guest_backup_tree_name(guint place, const char *ending)
{
    return place ? g_strdup_printf("mp%u%s", place - 1, ending)
                 : g_strconcat("root", ending, NULL);
}

gboolean guest_backup_kind(const char *group, GuestKind *kind, GError **error)
{
    g_autofree char *above = g_path_get_dirname(group), *type = g_path_get_basename(above);
    return guest_kind_from_name(type, kind) ||
           wire_fail(error, WIRE_ERROR_STATE,
                     "the backups of %s are not of a VM or a container", group);
}

gboolean guest_backup_note(const GuestBackup *backup, json_t *extra, GError **error)
{
    json_object_update(extra, (json_t *)(gintptr)backup->note);
    gboolean good = job_note(backup->job, extra, error);
    json_decref(extra);
    return good;
}

gboolean guest_backup_finish(GuestBackup *backup, GError **error)
{
    if (!packer_wait(backup->packer, error) || !backup->add_last(backup, error))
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
