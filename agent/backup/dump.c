#include "agent/backup/dump.h"

#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/backup/name.h"
#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/formats/backup.h"
#include "backend/formats/vzdump/vzdump.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/params/results.h"

#include <sys/stat.h>
#include <unistd.h>

gboolean backup_format_is_vzdump(const char *format)
{
    return g_strcmp0(format, "vzdump") == 0;
}

BackupStore *backup_open_store_for_format(const json_t *storages, const char *storage,
                                          const char *format, gboolean create, GError **error)
{
    if (!backup_format_is_vzdump(format)) {
        if (create)
            return backup_storage_open_or_create(storages, storage, error);
        return backup_storage_open(storages, storage, NULL, error);
    }

    g_autofree char *directory = backup_storage_dump_directory(storages, storage, error);
    if (!directory)
        return NULL;
    return vzdump_store_open(directory, error);
}

static char *vzdump_staging_directory(const TaskRequest *request, const BackupStore *dumps,
                                      GError **error)
{
    const char *scratch = backup_run_params(request->params).scratch;
    g_autofree char *above = NULL;
    if (scratch && *scratch)
        above = backup_task_scratch_directory(request, scratch, error);
    else
        above = g_strdup(dumps->label);
    if (!above)
        return NULL;

    return g_strdup_printf("%s/.gantry-%s.tmp", above, request->id);
}

static gboolean archive_exists(const BackupStore *dumps, const char *name)
{
    g_autofree char *path = g_build_filename(dumps->label, name, NULL);
    return access(path, F_OK) == 0;
}

BackupStore *backup_create_vzdump_staging_store(const TaskRequest *request, BackupStore *dumps,
                                                GError **error)
{
    g_autofree char *path = vzdump_staging_directory(request, dumps, error);
    if (!path)
        return NULL;
    if (mkdir(path, 0700) != 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot create %s", path);
    return datastore_open(path, TRUE, error);
}

gboolean backup_write_vzdump_from_staging(BackupStore *stage, BackupStore *dumps,
                                          const Job *job, json_t *result, GError **error)
{
    g_autoptr(RestoreSource) source =
        backup_open_as_guest_source(stage, backup_run_result(result).backup, job, error);
    if (!source)
        return FALSE;

    guint64 size = 0;
    g_autofree char *name = vzdump_store_add_archive(dumps, source, job, &size, error);
    if (!name)
        return FALSE;

    g_autofree char *stored = size_format(size);
    wire_set_string(result, "backup", name);
    wire_set_integer(result, "stored", (gint64)size);

    /* The first two remarks are about the staging store; the others say what is left out. */
    json_t *remarks = json_object_get(result, "remarks");
    (void)json_array_set_new(remarks, 0,
                             json_sprintf("%s is backed up as %s", source->spec->name, name));
    (void)json_array_set_new(remarks, 1,
                             json_sprintf("the archive uses %s in %s", stored, dumps->label));
    return TRUE;
}

gboolean backup_remove_vzdump_staging(const TaskRequest *request, BackupStore *dumps,
                                      const char *staged, char **archive, GError **error)
{
    g_autofree char *stage = vzdump_staging_directory(request, dumps, error);
    if (!stage)
        return FALSE;
    if (!dir_tree_remove(stage, error))
        return FALSE;

    gint64 time;
    g_autofree char *group = NULL, *name = NULL;
    if (staged && backup_name_split(staged, &group, &time, NULL))
        name = vzdump_archive_name(group, time);
    g_autofree char *part = name ? g_strdup_printf("%s/%s.part", dumps->label, name) : NULL;
    if (part && !dir_tree_remove(part, error))
        return FALSE;

    if (archive)
        *archive = name && archive_exists(dumps, name) ? g_steal_pointer(&name) : NULL;
    return TRUE;
}
