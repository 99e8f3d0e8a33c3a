#include "agent/storage/tasks.h"

#include "agent/guest/volumes.h"
#include "agent/task/start.h"
#include "backend/storage/download.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* The volume that a task is about. */
typedef struct {
    const StorageDriver *driver;
    StoragePlace place;
    char *storage;
    const char *volume; /* its name in the storage */
    StorageAddress address;
} Subject;

static void subject_clear(Subject *subject)
{
    g_free(subject->storage);
    storage_address_clear(&subject->address);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Subject, subject_clear)

static const char *field(const TaskRequest *request, const char *name)
{
    return wire_get_string(request->params, name, NULL);
}

static gboolean find_subject(const TaskRequest *request, Subject *subject, GError **error)
{
    const char *text = wire_get_string(request->params, "volume", ""),
               *colon = strchr(text, ':');
    if (!colon)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "'%s' names no storage: say STORAGE:VOLUME, as 'gantry storage "
                               "show' lists them",
                               text);
    subject->storage = g_strndup(text, (gsize)(colon - text));
    subject->volume = colon + 1;
    subject->driver = storage_place_find(json_object_get(request->settings, "storages"),
                                         subject->storage, &subject->place, error);
    return subject->driver && subject->driver->activate(&subject->place, error) &&
           subject->driver->locate(&subject->place, subject->volume, &subject->address, error);
}

/* ---- new ones ---- */

static gboolean is_there(const StorageDriver *driver, const StoragePlace *place,
                         const char *volume, GError **error)
{
    g_auto(StorageAddress) address = {0};
    g_autoptr(GError) failure = NULL;
    if (driver->locate(place, volume, &address, &failure))
        wire_error_set_field(error, WIRE_ERROR_STATE, "name", "%s:%s is there already",
                             place->name, volume);
    else if (!g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
        g_propagate_error(error, g_steal_pointer(&failure));
    else
        return FALSE;
    return TRUE;
}

/* On the note before it is made, so that no half of it stays when the task is killed. */
static gboolean make(const TaskRequest *request, const Job *job, const StorageAddress *from,
                     json_t **result, GError **error)
{
    StoragePlace place;
    const char *format = field(request, "format");
    const StorageDriver *driver =
        storage_place_find(json_object_get(request->settings, "storages"),
                           field(request, "storage"), &place, error);
    if (!driver)
        return FALSE;
    StorageWish wish = {.name = field(request, "name"),
                        .format = from && from->format == STORAGE_TREE
                                      ? STORAGE_TREE
                                      : driver->abilities[0].format,
                        .size = (guint64)wire_get_integer(request->params, "size", 0)};
    if (format)
        (void)storage_format_from_name(format, &wish.format);
    if (from && from->format == STORAGE_TREE && !wish.size)
        wish.size =
            guest_volumes_limit(json_object_get(request->settings, "storages"), from->path);
    if (!storage_driver_permits(driver, wish.format, STORAGE_CAN_CREATE, FALSE, error) ||
        !driver->activate(&place, error))
        return FALSE;
    g_autofree char *name = driver->name(&wish), *volume = NULL;
    g_autoptr(json_t) note = json_pack("{s:s}", "volume", name);
    if (is_there(driver, &place, name, error) || !job_note(job, note, error))
        return FALSE;
    if (from ? !driver->clone(&place, from, NULL, &wish, job, &volume, error)
             : !driver->allocate(&place, &wish, &volume, error)) {
        /* Both leave nothing; and one of that name may be another's by now. */
        (void)job_note(job, NULL, NULL);
        return FALSE;
    }
    if (wish.format == STORAGE_TREE)
        guest_volumes_warn_unlimited(job, driver, &place, volume, wish.size);
    *result = json_pack("{s:o}", "volume", json_sprintf("%s:%s", place.name, volume));
    return TRUE; /* the note stays until the result is written, so that a kill finds either */
}

static gboolean run_create(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    return make(request, job, NULL, result, error);
}

static gboolean run_copy(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    g_auto(Subject) subject = {0};
    return find_subject(request, &subject, error) &&
           storage_driver_permits(subject.driver, subject.address.format, STORAGE_CAN_CLONE,
                                  FALSE, error) &&
           guest_volumes_allow(request, &subject.address, error) &&
           make(request, job, &subject.address, result, error);
}

/* After a task that was killed. A volume is there as a whole or not at all, so only what it had
 * not finished goes. A whole one stays: on a shared storage another node may have made it while
 * this one was off. *there says whether there is one. */
static gboolean sweep(const TaskRequest *request, const char *storage, const char *volume,
                      gboolean *there, GError **error)
{
    StoragePlace place;
    g_autoptr(GError) failure = NULL;
    const StorageDriver *driver = storage_place_find(
        json_object_get(request->settings, "storages"), storage, &place, error);
    if (!driver || !driver->activate(&place, error) || !driver->sweep(&place, volume, error))
        return FALSE;
    *there = is_there(driver, &place, volume, &failure);
    if (!*there || g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE))
        return TRUE;
    g_propagate_error(error, g_steal_pointer(&failure));
    return FALSE;
}

static gboolean recover_new(const TaskRequest *request, const json_t *note, const Job *job,
                            char **outcome, GError **error)
{
    gboolean there = FALSE;
    if (!sweep(request, field(request, "storage"), wire_get_string(note, "volume", ""), &there,
               error))
        return FALSE;
    *outcome = g_strdup(there ? "finished: the volume is there"
                              : "the volume was not made, and nothing is left of it");
    return job_note(job, NULL, error);
}

/* ---- those that are there ---- */

static gboolean resize(const TaskRequest *request, const Subject *subject, GError **error)
{
    return subject->driver->resize(&subject->place, subject->volume,
                                   (guint64)wire_get_integer(request->params, "size", 0),
                                   error);
}

static gboolean take_snapshot(const TaskRequest *request, const Subject *subject,
                              GError **error)
{
    return subject->driver->snapshot(&subject->place, subject->volume,
                                     field(request, "snapshot"), error);
}

static gboolean roll_back(const TaskRequest *request, const Subject *subject, GError **error)
{
    return subject->driver->roll_back(&subject->place, subject->volume,
                                      field(request, "snapshot"), error);
}

static gboolean delete_snapshot(const TaskRequest *request, const Subject *subject,
                                GError **error)
{
    return subject->driver->snapshot_release(&subject->place, subject->volume,
                                             field(request, "snapshot"), error);
}

static gboolean delete_volume(const TaskRequest *request, const Subject *subject,
                              GError **error)
{
    return subject->driver->release(&subject->place, subject->volume, error);
}

/* The variant of a task that changes a volume. */
typedef struct {
    StorageAct act;
    gboolean (*run)(const TaskRequest *request, const Subject *subject, GError **error);
} Change;

static gboolean change(const TaskRequest *request, const Job *job, GError **error)
{
    const Change *variant = request->variant;
    g_auto(Subject) subject = {0};
    g_autoptr(json_t) note = json_object();
    if (!find_subject(request, &subject, error) ||
        !storage_driver_permits(subject.driver, subject.address.format, variant->act, FALSE,
                                error) ||
        !guest_volumes_allow(request, &subject.address, error) || !job_note(job, note, error))
        return FALSE;
    if (variant->run(request, &subject, error))
        return TRUE;
    (void)job_note(job, NULL, NULL);
    return FALSE;
}

static gboolean run_change(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    return change(request, job, error);
}

static gboolean recover_delete(const TaskRequest *request, const json_t *note, const Job *job,
                               char **outcome, GError **error)
{
    gboolean there = FALSE;
    g_auto(GStrv) names = g_strsplit(wire_get_string(request->params, "volume", ""), ":", 2);
    if (!sweep(request, names[0], names[1], &there, error))
        return FALSE;
    *outcome = g_strdup(there ? "the volume is there still: delete it again"
                              : "finished: the volume is gone");
    return job_note(job, NULL, error);
}

/* It was killed in the middle: a volume that is half rolled back is nobody's, so it is done
 * once more. What is done already says so. */
static gboolean finish_change(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!change(request, job, &failure) && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND &&
        wire_error_code(failure) != WIRE_ERROR_STATE) {
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    *outcome = g_strdup("it was begun, and is finished now");
    return job_note(job, NULL, error);
}

/* ---- in the agent ---- */

/* Its object is the volume: two tasks on one wait for nobody, the second is refused. */
static gboolean check(TaskStart *start, GError **error)
{
    const char *volume = wire_get_string(start->params, "volume", NULL);
    const char *confirm = wire_get_string(start->params, "confirm", NULL);
    if (confirm && g_strcmp0(confirm, volume) != 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "confirm",
                               "the volume is %s, not %s: nothing was deleted", volume,
                               confirm);
    g_free(start->object);
    start->object = g_strdup("");
    g_free(start->name);
    start->name = volume
                      ? g_strdup(volume)
                      : g_strdup_printf("%s:%s", wire_get_string(start->params, "storage", ""),
                                        wire_get_string(start->params, "name", ""));
    return TRUE;
}

static void lock_volume(const TaskInfo *info, GPtrArray *objects)
{
    const char *volume = wire_get_string(info->params, "volume", NULL);
    if (volume)
        g_ptr_array_add(objects, g_strdup(volume));
    if (wire_get_string(info->params, "storage", NULL))
        g_ptr_array_add(objects,
                        g_strdup_printf("%s:%s", wire_get_string(info->params, "storage", ""),
                                        wire_get_string(info->params, "name", "")));
}

/* Two that write to one file would spoil it. */
static gboolean check_image(TaskStart *start, GError **error)
{
    g_free(start->object);
    start->object = g_strdup("");
    g_free(start->name);
    start->name = g_strdup(wire_get_string(start->params, "image", ""));
    return TRUE;
}

static gboolean run_probe(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    *result = storage_download_probe(wire_get_string(request->params, "url", ""), error);
    if (!*result)
        return FALSE;
    guint64 bytes = (guint64)wire_get_integer(*result, "size", 0);
    g_autofree char *size = g_format_size_full(bytes, G_FORMAT_SIZE_IEC_UNITS);
    json_object_set_new(
        *result, "remarks",
        json_pack("[s]", bytes ? size : "the server has the file, and does not tell its size"));
    return TRUE;
}

static void lock_image(const TaskInfo *info, GPtrArray *objects)
{
    g_ptr_array_add(objects,
                    g_strdup_printf("image %s", wire_get_string(info->params, "image", "")));
}

#define CHANGE(name, its_lane, act, its_run, its_recovery)                                     \
    {                                                                                          \
        .method = (name), .lane = TASK_LANE_##its_lane,                                        \
        .variant = &(const Change){STORAGE_CAN_##act, its_run}, .check = check,                \
        .locks = lock_volume, .run = run_change, .recover = (its_recovery)                     \
    }
const TaskKind volume_task_kinds[] = {
    {.method = "image.get",
     .lane = TASK_LANE_BULK,
     .check = check_image,
     .locks = lock_image,
     .run = image_get_run},
    {.method = "image.probe",
     .lane = TASK_LANE_PATIENT,
     .check = check_image,
     .run = run_probe},
    {.method = "volume.create",
     .lane = TASK_LANE_POWER,
     .check = check,
     .locks = lock_volume,
     .run = run_create,
     .recover = recover_new},
    {.method = "volume.copy",
     .lane = TASK_LANE_BULK,
     .check = check,
     .locks = lock_volume,
     .run = run_copy,
     .recover = recover_new},
    CHANGE("volume.resize", POWER, RESIZE, resize, finish_change),
    CHANGE("volume.snapshot", POWER, SNAPSHOT, take_snapshot, finish_change),
    CHANGE("volume.rollback", POWER, ROLL_BACK, roll_back, finish_change),
    CHANGE("volume.snapshot_delete", BULK, SNAPSHOT, delete_snapshot, finish_change),
    CHANGE("volume.delete", BULK, DELETE, delete_volume, recover_delete),
    {.method = NULL},
};
