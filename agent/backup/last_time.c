#include "agent/backup/last_time.h"

#include "agent/backup/owner.h"
#include "backend/backup/name.h"
#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"

/* One file for each guest, with its last backup's name. */
#define LAST_BACKUPS "/run/gantry-last-backups"

/* Returns seconds since 1970, or 0. */
static gint64 read_last_time(const char *path)
{
    g_autofree char *name = io_read_text("%s", path);
    gint64 time = 0;
    if (!name || !backup_name_split(name, NULL, &time, NULL))
        return 0;

    /* The clock was set back. */
    if (time > wire_now_unix_seconds() + BACKUP_CLOCK_SKEW_S)
        return 0;
    return time;
}

BackupWriter *backup_begin_after_last(BackupStore *store, const char *group, const Job *job,
                                      GError **error)
{
    g_autofree char *guest = g_strdelimit(g_strdup(backup_group_guest_id(group)), "/", '-');
    g_autofree char *path = g_build_filename(LAST_BACKUPS, guest, NULL);
    g_autoptr(BackupWriter) writer =
        backup_writer_new_not_before(store, group, read_last_time(path) + 1, job, error);
    if (!writer)
        return NULL;

    /* Errors are ignored, since a full /run must not stop a backup. */
    (void)directory_make(LAST_BACKUPS, NULL);
    (void)io_write_path(path, backup_writer_get_backup_name(writer), -1, 0600, NULL);
    return g_steal_pointer(&writer);
}
