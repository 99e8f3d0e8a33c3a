#include "agent/backup/tasks.h"

#include "agent/backup/place.h"
#include "agent/task/start.h"
#include "backend/wire/message.h"

#include <string.h>

gboolean backup_task_check_storage(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", wire_get_string(start->params, "storage", "backups"), "");
    return TRUE;
}

Datastore *backup_task_open(const TaskRequest *request, gboolean create, const char **storage,
                            GError **error)
{
    const json_t *storages = json_object_get(request->settings, "storages");
    g_autofree char *path =
        backup_place(storages, backup_place_named(storages, request->params), storage, error);
    if (!path || (create && !datastore_create(path, error)))
        return NULL;
    return datastore_open(path, error);
}

char *backup_task_group(const TaskRequest *request, const char *guest)
{
    g_auto(GStrv) levels =
        g_strsplit(wire_get_string(request->params, "namespace", ""), "/", -1);
    GString *group = g_string_new(NULL);
    for (char **level = levels; *level; level++)
        g_string_append_printf(group, "ns/%s/", *level);
    return g_string_free(g_string_append(group, guest), FALSE);
}

const char *backup_task_job(const TaskRequest *request)
{
    static const char prefix[] = "schedule ";
    return g_str_has_prefix(request->owner, prefix) ? request->owner + strlen(prefix) : NULL;
}

void backup_task_pass_warnings(const Job *job, const json_t *task, const char *guest)
{
    size_t index;
    const json_t *warning;
    json_array_foreach(json_object_get(json_object_get(task, "result"), "warnings"), index,
                       warning)
    {
        job_warn(job, "%s: %s", guest, json_string_value(warning));
    }
}
