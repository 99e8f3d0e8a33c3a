#include "agent/backup/tasks.h"

#include "agent/backup/place.h"
#include "agent/task/start.h"
#include "backend/wire/message.h"

gboolean backup_task_check_storage(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", wire_get_string(start->params, "storage", "backups"), "");
    return TRUE;
}

Datastore *backup_task_open(const TaskRequest *request, gboolean create, const char **storage,
                            GError **error)
{
    g_autofree char *path =
        backup_place(json_object_get(request->settings, "storages"),
                     wire_get_string(request->params, "storage", NULL), storage, error);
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
