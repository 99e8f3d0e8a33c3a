#include "agent/backup/restore.h"

#include "agent/backup/tasks.h"
#include "agent/guest/creation.h"
#include "agent/guest/pools.h"
#include "agent/task/start.h"
#include "backend/backup/name.h"
#include "backend/guest/backup.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* Of the parameter "backup", such as ct/101/2026-12-01T10:00:00Z, or the same in a namespace.
 */
static gboolean read_kind(const json_t *params, GuestKind *kind, GError **error)
{
    gint64 time;
    const char *name = wire_get_string(params, "backup", "");
    g_autofree char *group = NULL;
    if (!backup_name_split(name, &group, &time, error))
        return FALSE;
    g_autofree char *above = g_path_get_dirname(group), *type = g_path_get_basename(above);
    if (!guest_kind_from_name(type, kind))
        wire_error_set(error, WIRE_ERROR_STATE, "%s is no backup of a VM or a container", name);
    else if (guest_driver_of(*kind)->volume_format == STORAGE_TREE &&
             json_object_get(params, "disks"))
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "disks",
                             "a %s comes back with all its volumes",
                             guest_driver_of(*kind)->noun);
    else
        return TRUE;
    return FALSE;
}

/* ---- in the agent ---- */

json_t *backup_restore_look(Datastore *store, const json_t *params, GError **error)
{
    GuestKind kind;
    const char *backup = wire_get_string(params, "backup", "");
    g_autoptr(json_t) manifest =
        read_kind(params, &kind, error) ? backup_manifest_read(store, backup, error) : NULL;
    if (!manifest)
        return NULL;
    g_autoptr(GBytes) blob = backup_blob_read(store, backup, manifest, "guest.json.blob", NULL);
    json_t *document =
        blob ? json_loadb(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), 0, NULL) : NULL;
    return json_pack("{s:s,s:s,s:o?}", "type", guest_kind_name(kind), "name",
                     wire_get_string(backup_words(manifest), "name", "guest"), "document",
                     document);
}

static gboolean name_is_taken(const Agent *agent, const char *name)
{
    g_autoptr(json_t) all = guest_table_all(agent->guests, NULL);
    for (size_t i = 0; i < json_array_size(all); i++)
        if (strcmp(wire_get_string(json_array_get(all, i), "name", ""), name) == 0)
            return TRUE;
    return FALSE;
}

void backup_restore_begin(Request *request, const json_t *saved)
{
    const char *old = wire_get_string(saved, "name", "");
    json_t *params = json_deep_copy(saved);
    if (name_is_taken(request->agent, old))
        json_object_set_new(params, "name", json_sprintf("%s-restored", old));
    (void)json_object_update(params, request->params);
    guest_create_serve_as(request, params);
}

static gboolean check(TaskStart *start, GError **error)
{
    GuestKind kind;
    const Guest *guest = guest_table_resolve(start->agent->guests,
                                             wire_get_string(start->params, "over", ""), error);
    if (!guest || !guest_answers(guest, error) || !read_kind(start->params, &kind, error))
        return FALSE;
    task_start_set_object(start, guest->id, guest->summary->name, guest->summary->native);
    if (json_object_get(start->params, "name") || json_object_get(start->params, "number"))
        wire_error_set_field(
            error, WIRE_ERROR_PARAMS, "name",
            "a guest that takes the place of another has its name and its number");
    else if (kind != guest->summary->kind)
        wire_error_set_field(
            error, WIRE_ERROR_PARAMS, "over",
            "the backup can't take the place of %s %s, which is of another kind", guest->id,
            guest->summary->name);
    else
        return TRUE;
    return FALSE;
}

static void on_words_set(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_warning("a restored guest does not get its tags and notes: %s", error->message);
}

/* By the method that people call, whose checks a backup needs as much as they do. */
static void ended(Agent *agent, const TaskInfo *info)
{
    static const char *const words[] = {"tags", "notes", "description", "pool"};
    if (json_object_get(info->params, "over"))
        return;
    guest_create_ended(agent, info);
    g_autoptr(json_t) params = json_pack("{s:s}", "guest", info->object);
    for (size_t i = 0; i < G_N_ELEMENTS(words); i++)
        (void)json_object_set(
            params, words[i],
            json_object_get(json_object_get(info->params, "document"), words[i]));
    if (!pools_check(agent->store, wire_get_string(params, "pool", ""), NULL))
        (void)json_object_del(params, "pool");
    if (json_object_size(params) > 1 && guest_table_find(agent->guests, info->object))
        request_call(agent, info->owner, "guest.set", json_incref(params), on_words_set, NULL);
}

/* ---- in the task's process ---- */

/* The storage that had the old volume, if it is there and may hold such things. */
static const char *find_old_storage(const json_t *catalog, const char *old,
                                    StorageContent content)
{
    const char *name;
    json_t *storage;
    json_object_foreach((json_t *)(gintptr)catalog, name, storage)
    {
        StoragePlace place;
        const StorageDriver *driver = guest_volumes_place(catalog, name, content, &place, NULL);
        g_autofree char *volume = driver && old ? driver->volume_at(&place, old) : NULL;
        if (volume)
            return name;
    }
    return NULL;
}

static gboolean make_volume(const GuestRestore *restore, int role, const char *old,
                            StorageWish wish, StorageAddress *address, GError **error)
{
    GuestCreation *creation = restore->user;
    const char *before =
        find_old_storage(creation->volumes.catalog, old,
                         role == GUEST_VOLUME_ROOT ? STORAGE_ROOTDIR : STORAGE_IMAGES);
    return guest_volumes_make(
        &creation->volumes, wire_get_string(creation->request->params, "to", before),
        role == GUEST_VOLUME_SEED ? "cloudinit" : "disk", wish, NULL, address, error);
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    g_auto(GuestCreation) creation = {0};
    const char *name = wire_get_string(request->params, "backup", "");
    g_autoptr(Datastore) store = backup_task_open(request, FALSE, NULL, error);
    if (!store || !guest_creation_begin(&creation, request, job, error) ||
        !datastore_lock(store, DATASTORE_SHARED, TRUE, job, error))
        return FALSE;
    g_autoptr(json_t) manifest = backup_manifest_read(store, name, error);
    g_autoptr(json_t) remarks =
        json_pack("[o]", json_sprintf("%s is restored as %s %s; it is not started", name,
                                      request->object, request->name));
    const GuestRestore restore = {.store = store,
                                  .backup = name,
                                  .manifest = manifest,
                                  .native = request->native,
                                  .name = request->name,
                                  .over = json_object_get(request->params, "over") != NULL,
                                  .disks = json_object_get(request->params, "disks"),
                                  .same_macs =
                                      wire_get_boolean(request->params, "same_macs", FALSE),
                                  .trusted = wire_get_boolean(request->params, "trust", FALSE),
                                  .make = make_volume,
                                  .user = &creation,
                                  .note = creation.volumes.note,
                                  .remarks = remarks,
                                  .job = job};
    if (!manifest || !creation.driver->saver->restore(&creation.settings, &restore, error) ||
        !job_note(job, NULL, error))
        return FALSE;
    for (size_t i = 0; i < json_array_size(remarks); i++)
        job_log(job, "%s", json_string_value(json_array_get(remarks, i)));
    *result = json_pack("{s:s,s:s,s:O*}", "guest", request->object, "name", request->name,
                        "remarks", remarks);
    return TRUE;
}

static gboolean recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error)
{
    g_auto(GuestCreation) creation = {0};
    if (!guest_creation_resume(&creation, request, job, error))
        return FALSE;
    const GuestSaver *saver = creation.driver->saver;
    if ((saver->restore_recover &&
         !saver->restore_recover(&creation.settings, note, job, error)) ||
        !guest_volumes_release(request, note, job, error))
        return FALSE;
    *outcome = g_strdup("what it had begun is finished or removed");
    return TRUE;
}

const TaskKind backup_restore_task_kinds[] = {
    {.method = "backup.restore",
     .lane = TASK_LANE_BULK,
     .check = check,
     .locks = guest_name_locks,
     .run = run,
     .recover = recover,
     .ended = ended},
    {.method = NULL},
};
