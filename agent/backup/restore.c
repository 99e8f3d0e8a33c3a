#include "agent/backup/restore.h"

#include "agent/backup/place.h"
#include "agent/backup/tasks.h"
#include "agent/guest/creation.h"
#include "agent/guest/documents.h"
#include "agent/guest/guests.h"
#include "agent/guest/pools.h"
#include "agent/task/start.h"
#include "backend/backup/name.h"
#include "backend/guest/backup.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* What the task's parameters have besides the method's, for a new guest. */
#define RESTORE_EXTRAS(X) X(JSON, document) X(STRING, uuid)
WIRE_STRUCT(RestoreExtras, restore_extras, RESTORE_EXTRAS)

static gboolean read_kind(const BackupRestoreParams *params, GuestKind *kind, GError **error)
{
    gint64 time;
    const char *name = params->backup;
    g_autofree char *group = NULL;
    if (!backup_name_split(name, &group, &time, error))
        return FALSE;
    g_autofree char *above = g_path_get_dirname(group), *type = g_path_get_basename(above);
    if (!guest_kind_from_name(type, kind))
        wire_error_set(error, WIRE_ERROR_STATE, "%s is no backup of a VM or a container", name);
    else if (guest_driver_of(*kind)->volume_format == STORAGE_TREE && params->given.disks)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "disks",
                             "a %s comes back with all its volumes",
                             guest_driver_of(*kind)->noun);
    else
        return TRUE;
    return FALSE;
}

/* ---- in the agent ---- */

static json_t *find_macs(GBytes *definition)
{
    json_t *macs = json_array();
    g_autoptr(GMatchInfo) match = NULL;
    g_autoptr(GRegex) mac = g_regex_new(
        "(?<![\\w:])([[:xdigit:]]{2}:){5}[[:xdigit:]]{2}(?![\\w:])", G_REGEX_RAW, 0, NULL);
    if (!definition || !g_bytes_get_size(definition))
        return macs;
    (void)g_regex_match_full(mac, g_bytes_get_data(definition, NULL),
                             (gssize)g_bytes_get_size(definition), 0, 0, &match, NULL);
    for (; g_match_info_matches(match); (void)g_match_info_next(match, NULL)) {
        g_autofree char *found = g_match_info_fetch(match, 0),
                        *lower = g_ascii_strdown(found, -1);
        json_array_append_new(macs, json_string(lower));
    }
    return macs;
}

static char *namespace_of(const char *group)
{
    g_autofree char *type = g_path_get_dirname(group);
    return g_path_get_dirname(type);
}

/* The numbers that have backups beside this group, as the keys of an object. */
static json_t *find_numbers(BackupStore *store, const char *group)
{
    json_t *numbers = json_object();
    g_autoptr(GPtrArray) groups = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *space = namespace_of(group);
    (void)store->ops->groups(store, groups, NULL);
    for (guint i = 0; i < groups->len; i++) {
        g_autofree char *other = namespace_of(groups->pdata[i]);
        if (g_str_equal(other, space))
            (void)json_object_set_new(numbers, strrchr(groups->pdata[i], '/') + 1, json_true());
    }
    return numbers;
}

json_t *backup_restore_look(const json_t *storages, const BackupRestoreParams *params,
                            GError **error)
{
    GuestKind kind;
    const char *backup = params->backup;
    g_autoptr(BackupStore) store =
        read_kind(params, &kind, error)
            ? backup_place_open(storages, params->storage, backup, error)
            : NULL;
    g_autoptr(BackupReader) reader =
        store ? backup_reader_open(store, backup, NULL, error) : NULL;
    if (!reader)
        return NULL;
    const GuestDriver *driver = guest_driver_of(kind);
    const BackupInfo info = backup_info(reader->manifest);
    g_autoptr(GBytes) blob = backup_reader_blob(reader, "guest.json.blob", NULL);
    g_autoptr(GBytes) definition = backup_reader_blob(reader, driver->saver->definition, NULL);
    json_t *document =
        blob ? json_loadb(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), 0, NULL) : NULL;
    g_autofree char *group = g_path_get_dirname(backup);
    /* A VM's native identifier is its UUID, and a container's its directory. */
    gboolean native = driver->volume_format != STORAGE_TREE;
    const char *uuid = native ? WIRE_OR(info, native, "") : WIRE_OR(info, uuid, "");
    return json_pack("{s:s,s:s,s:o?,s:{s:s,s:s*,s:b,s:o,s:o}}", "type", guest_kind_name(kind),
                     "name", WIRE_OR(info, name, "guest"), "document", document, "identity",
                     "number", strrchr(group, '/') + 1, "uuid",
                     g_uuid_string_is_valid(uuid) ? uuid : NULL, "native", native, "macs",
                     find_macs(definition), "numbers", find_numbers(store, group));
}

static gboolean is_taken(const json_t *guests, const char *key, const char *value)
{
    for (size_t i = 0; i < json_array_size(guests); i++)
        if (strcmp(wire_get_string(json_array_get(guests, i), key, ""), value) == 0)
            return TRUE;
    return FALSE;
}

static gboolean number_is_free(const Agent *agent, guint64 number)
{
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%" G_GUINT64_FORMAT, number);
    return !store_get(agent->store, path);
}

/* Its own; else none under which another guest has backups, and may be restored next. */
static gint64 choose_number(const Agent *agent, const json_t *identity)
{
    guint64 number;
    if (g_ascii_string_to_unsigned(wire_get_string(identity, "number", ""), 10,
                                   GUEST_NUMBER_MIN, GUEST_NUMBER_MAX, &number, NULL) &&
        number_is_free(agent, number))
        return (gint64)number;
    for (number = GUEST_NUMBER_MIN;; number++) {
        g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, number);
        if (number_is_free(agent, number) &&
            !json_object_get(json_object_get(identity, "numbers"), text))
            return (gint64)number;
    }
}

typedef struct {
    const json_t *macs;
    const char *uuid; /* NULL once a guest is found to have it */
    gboolean mac_taken;
} IdentitySearch;

static gboolean search_definition(const StoreDocument *document, gpointer user)
{
    IdentitySearch *search = user;
    if (!g_str_has_suffix(document->path, "/definition"))
        return TRUE;
    g_autoptr(GBytes) text = store_content_bytes(document->content);
    g_autoptr(json_t) present = find_macs(text);
    for (size_t i = 0; i < json_array_size(present); i++)
        for (size_t k = 0; k < json_array_size(search->macs); k++)
            search->mac_taken |=
                json_equal(json_array_get(present, i), json_array_get(search->macs, k));
    if (search->uuid && g_bytes_get_size(text) > 0 &&
        memmem(g_bytes_get_data(text, NULL), g_bytes_get_size(text), search->uuid,
               strlen(search->uuid)))
        search->uuid = NULL;
    return search->uuid || !search->mac_taken;
}

void backup_restore_begin(Request *request, const json_t *saved)
{
    const Agent *agent = request->agent;
    const json_t *identity = json_object_get(saved, "identity");
    const char *old = wire_get_string(saved, "name", "");
    const char *uuid = wire_get_string(identity, "uuid", NULL);
    g_autoptr(json_t) guests = guest_table_all(agent->guests, NULL);
    BackupRestoreParams asked = backup_restore_params(request->params);
    gboolean unique = asked.unique || !WIRE_OR(asked, same_macs, TRUE);
    IdentitySearch search = {json_object_get(identity, "macs"),
                             uuid && !unique && !is_taken(guests, "native", uuid) ? uuid : NULL,
                             unique};
    json_t *params = json_deep_copy(saved);
    (void)json_object_del(params, "identity");
    if (is_taken(guests, "name", old))
        json_object_set_new(params, "name", json_sprintf("%s-restored", old));
    store_each(agent->store, GUEST_DOCUMENTS_FOLDER, search_definition, &search);
    if (search.uuid)
        json_object_set_new(params,
                            wire_get_boolean(identity, "native", FALSE) ? "native" : "uuid",
                            json_string(uuid));
    json_object_set_new(params, "same_macs", json_boolean(!search.mac_taken));
    json_object_set_new(params, "preferred_number",
                        json_integer(choose_number(agent, identity)));
    (void)json_object_update(params, request->params);
    guest_create_serve_as(request, params);
}

static gboolean check(TaskStart *start, GError **error)
{
    GuestKind kind;
    BackupRestoreParams params = backup_restore_params(start->params);
    const Guest *guest =
        guest_table_resolve(start->agent->guests, WIRE_OR(params, over, ""), error);
    if (!guest || !guest_answers(guest, error) || !read_kind(&params, &kind, error))
        return FALSE;
    task_start_set_object(start, guest->id, guest->summary->name, guest->summary->native);
    if (params.name || params.given.number)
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
        g_warning("a restored guest does not get its tags, notes or template flag: %s",
                  error->message);
}

/* By the method that people call, whose checks a backup needs as much as they do. */
static void ended(Agent *agent, const TaskInfo *info)
{
    static const char *const words[] = {"tags", "notes", "description", "pool"};
    const json_t *document = restore_extras(info->params).document;
    if (backup_restore_params(info->params).over)
        return;
    guest_create_ended(agent, info);
    g_autoptr(json_t) params = json_pack("{s:s}", "guest", info->object);
    for (size_t i = 0; i < G_N_ELEMENTS(words); i++)
        (void)json_object_set(params, words[i], json_object_get(document, words[i]));
    if (!pools_check(agent->store, wire_get_string(document, "pool", ""), NULL))
        (void)json_object_del(params, "pool");
    if (json_object_size(params) > 1 && guest_table_find(agent->guests, info->object))
        request_call(agent, info->owner, "guest.set", json_incref(params), on_words_set, NULL);
    if (info->state == TASK_DONE && wire_get_boolean(document, "template", FALSE))
        request_call(agent, info->owner, "guest.template",
                     json_pack("{s:s}", "guest", info->object), on_words_set, NULL);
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
    const char *to = backup_restore_params(creation->request->params).to;
    const char *before =
        find_old_storage(creation->volumes.catalog, old,
                         role == GUEST_VOLUME_ROOT ? STORAGE_ROOTDIR : STORAGE_IMAGES);
    return guest_volumes_make(&creation->volumes, to ? to : before,
                              role == GUEST_VOLUME_SEED ? "cloudinit" : "disk", wish, NULL,
                              address, error);
}

static gboolean resize_volume(const GuestRestore *restore, StorageFormat format, guint64 size,
                              GError **error)
{
    const GuestCreation *creation = restore->user;
    return guest_volumes_resize_last(&creation->volumes, size, error);
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    g_auto(GuestCreation) creation = {0};
    BackupRestoreParams params = backup_restore_params(request->params);
    const char *name = params.backup;
    g_autoptr(BackupStore) store =
        backup_place_open(backup_task_storages(request), params.storage, name, error);
    g_autoptr(BackupReader) reader = store ? backup_reader_open(store, name, job, error) : NULL;
    if (!reader || !guest_creation_begin(&creation, request, job, error))
        return FALSE;
    g_autoptr(json_t) remarks =
        json_pack("[o]", json_sprintf("%s is restored as %s %s; it is not started", name,
                                      request->object, request->name));
    const GuestRestore restore = {.backup = reader,
                                  .native = request->native,
                                  .name = request->name,
                                  .uuid = restore_extras(request->params).uuid,
                                  .over = params.over != NULL,
                                  .disks = params.disks.items,
                                  .same_macs = params.same_macs,
                                  .trusted = params.trust,
                                  .salvage = params.salvage,
                                  .make = make_volume,
                                  .resize = resize_volume,
                                  .user = &creation,
                                  .note = creation.volumes.note,
                                  .remarks = remarks,
                                  .job = job};
    if (!creation.driver->saver->restore(&creation.settings, &restore, error) ||
        !job_note(job, NULL, error))
        return FALSE;
    if (!restore.over)
        json_array_append_new(
            remarks, json_string(restore.same_macs ? "it has the MAC addresses of the original"
                                                   : "it has new MAC addresses"));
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
    {.method = "backup.restore_all",
     .lane = TASK_LANE_FREE,
     .check = backup_task_check_storage,
     .run = backup_restore_all_run},
    {.method = NULL},
};
