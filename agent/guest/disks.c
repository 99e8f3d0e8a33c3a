#include "agent/guest/disks.h"
#include "agent/guest/subject.h"

#include "agent/guest/creation.h"
#include "agent/guest/unused.h"
#include "backend/guest/disks.h"
#include "backend/storage/handle.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/stat.h>

/* Of creation.h: the guest's driver, its settings and the volumes on the task's note. */
typedef GuestCreation Work;

static const char *field(const Work *work, const char *name)
{
    return wire_get_string(work->request->params, name, NULL);
}

static gboolean find_disk(const Work *work, GuestDisk *disk, GError **error)
{
    return work->driver->disks->find(&work->settings, work->request->native,
                                     wire_get_string(work->request->params, "disk", ""), disk,
                                     error);
}

static GuestOwner owner_of(const Work *work)
{
    return (GuestOwner){work->driver, &work->settings, work->volumes.catalog,
                        work->request->object, work->request->native};
}

/* ---- one more ---- */

/* The one that was asked for, or that of the guest's first disk; NULL: the node's default. The
 * caller frees it. */
static char *choose_storage(const Work *work, StorageFormat format)
{
    const GuestOwner guest = owner_of(work);
    StoragePlace place;
    if (field(work, "storage"))
        return g_strdup(field(work, "storage"));
    g_autoptr(json_t) disks = guest_disks_attached(&guest, NULL);
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        const char *volume = wire_get_string(disk, "volume", NULL);
        g_autofree char *storage = volume ? g_strndup(volume, strcspn(volume, ":")) : NULL;
        if (storage && strcmp(wire_get_string(disk, "kind", ""), "disk") == 0 &&
            guest_volumes_place(guest.catalog, storage,
                                format == STORAGE_TREE ? STORAGE_ROOTDIR : STORAGE_IMAGES,
                                &place, NULL))
            return g_steal_pointer(&storage);
    }
    return NULL;
}

static gboolean make_volume(Work *work, const char *use, StorageWish wish,
                            const StorageAddress *from, StorageAddress *address, GError **error)
{
    g_autofree char *storage = choose_storage(work, wish.format);
    if (!guest_volumes_make(&work->volumes, storage, use, wish, from, address, error))
        return FALSE;
    if (field(work, "format") && address->format != wish.format)
        job_warn(work->job, "the disk is %s, not %s: its storage has no other format",
                 storage_format_name(address->format), field(work, "format"));
    return TRUE;
}

/* A directory for a container belongs to its root user. */
static gboolean plan_volume(const Work *work, StorageWish *wish, GError **error)
{
    const char *format = field(work, "format");
    struct stat status = {0};
    g_auto(GuestDisk) root = {0};
    *wish = (StorageWish){.format = work->driver->volume_format,
                          .size = (guint64)wire_get_integer(work->request->params, "size", 0)};
    if (format)
        (void)storage_format_from_name(format, &wish->format);
    if (work->driver->volume_format != STORAGE_TREE)
        return TRUE;
    if (!work->driver->disks->find(&work->settings, work->request->native, "/", &root, error))
        return FALSE;
    (void)stat(root.address.path, &status);
    wish->format = STORAGE_TREE;
    wish->uid = status.st_uid;
    wish->gid = status.st_gid;
    return TRUE;
}

static gboolean attach(const Work *work, const StorageAddress *address, json_t **result,
                       GError **error)
{
    g_autofree char *name = NULL;
    const GuestVolume volume = {work->driver->volume_format != STORAGE_TREE ? GUEST_VOLUME_DISK
                                                                            : GUEST_VOLUME_ROOT,
                                address};
    if (!work->driver->disks->attach(&work->settings, work->request->native, &volume,
                                     work->request->params, work->job, &name, error))
        return FALSE;
    job_log(work->job, "%s has the disk %s", work->request->object, name);
    *result = json_pack("{s:o}", "disk", wire_string(name));
    return TRUE;
}

static gboolean run_add(Work *work, json_t **result, GError **error)
{
    StorageWish wish;
    g_auto(StorageAddress) address = {0};
    return plan_volume(work, &wish, error) &&
           make_volume(work, "disk", wish, NULL, &address, error) &&
           attach(work, &address, result, error);
}

static gboolean has_drives(const Work *work, GError **error)
{
    if (work->driver->disks->insert)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s %s is a container: only VMs have drives and images",
                     work->request->object, work->request->name);
}

static gboolean run_import(Work *work, json_t **result, GError **error)
{
    StorageWish wish;
    g_auto(StorageAddress) image = {0}, address = {0};
    return has_drives(work, error) && plan_volume(work, &wish, error) &&
           guest_volumes_find(work->volumes.catalog, field(work, "image"), STORAGE_IMPORT,
                              work->request->uid == 0, &image, error) &&
           make_volume(work, "disk", wish, &image, &address, error) &&
           attach(work, &address, result, error);
}

/* Its snapshots may name a disk that a guest had: that does not keep it from having it again.
 */
static gboolean run_attach(Work *work, json_t **result, GError **error)
{
    const GuestOwner guest = owner_of(work);
    const char *volume = field(work, "volume");
    g_auto(StorageAddress) address = {0};
    g_autoptr(json_t) disks = guest_disks_attached(&guest, error);
    g_autoptr(json_t) unused = disks && g_str_has_prefix(volume, "unused")
                                   ? guest_unused_recorded(&guest, NULL)
                                   : NULL;
    if (!disks || !guest_volumes_find_disk(
                      guest.catalog, wire_get_string(unused, volume, volume), &address, error))
        return FALSE;
    g_autofree char *name = guest_volumes_at(
        guest.catalog,
        address.path ? address.path : wire_get_string(address.network, "name", ""));
    gboolean is_free = name && !guest_volumes_is_of_snapshot(name) &&
                       !guest_disks_use(guest.catalog, disks, name);
    return (is_free ? guest_volumes_allow_own : guest_volumes_allow)(work->request, &address,
                                                                     error) &&
           attach(work, &address, result, error);
}

/* The guest has lost the volume already, so a failure here is only a warning. */
static void keep_unused(const Work *work, const char *volume)
{
    const GuestOwner guest = owner_of(work);
    g_autoptr(GError) failure = NULL;
    if (!guest_unused_record(&guest, volume, &failure))
        job_warn(work->job, "%s", failure->message);
    job_warn(work->job,
             "%s is kept: 'gantry guest disk-attach' attaches it again, 'gantry volume delete' "
             "deletes it",
             volume);
}

static gboolean run_detach(Work *work, json_t **result, GError **error)
{
    g_auto(GuestDisk) disk = {0};
    if (!find_disk(work, &disk, error) ||
        !work->driver->disks->detach(&work->settings, work->request->native, disk.name,
                                     work->job, error))
        return FALSE;
    g_autofree char *volume = guest_volumes_name(work->volumes.catalog, &disk.address, NULL);
    if (disk.role != GUEST_VOLUME_CD)
        keep_unused(work, volume);
    *result = json_pack("{s:o}", "volume", wire_string(volume));
    return TRUE;
}

/* ---- larger ---- */

/* QEMU grows a file or a Ceph image that it has open by itself. A block device grows first, and
 * then QEMU is told. */
static gboolean resize(const Work *work, const GuestDisk *disk, guint64 size, GError **error)
{
    g_auto(StorageHandle) volume = {0};
    gboolean tree = disk->address.format == STORAGE_TREE, open = disk->runs && !tree;
    if (!storage_handle_at(work->volumes.catalog, &disk->address, &volume, error))
        return FALSE;
    if (volume.adhoc && tree)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s has all the room of its file system: it is of no storage that "
                         "could limit it",
                         disk->address.path);
    gboolean by_qemu = open && (volume.adhoc || disk->address.kind != STORAGE_AT_BLOCK);
    return storage_driver_permits(volume.driver, disk->address.format, STORAGE_CAN_RESIZE,
                                  disk->runs, error) &&
           (by_qemu || volume.driver->resize(&volume, size, error)) &&
           (!open || work->driver->disks->resize(&work->settings, work->request->native, disk,
                                                 size, error));
}

static gboolean run_resize(Work *work, json_t **result, GError **error)
{
    g_auto(GuestDisk) disk = {0};
    guint64 size = (guint64)wire_get_integer(work->request->params, "size", 0);
    if (!find_disk(work, &disk, error))
        return FALSE;
    if (wire_get_boolean(work->request->params, "grow", FALSE)) {
        guint64 now = disk.address.format == STORAGE_TREE
                          ? guest_volumes_limit(work->volumes.catalog, disk.address.path)
                          : disk.size;
        if (!now)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "the disk %s has no size to add to: give its new total size",
                             disk.name);
        size += now;
    }
    if (size < disk.size) {
        g_autofree char *now = g_format_size_full(disk.size, G_FORMAT_SIZE_IEC_UNITS);
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "size",
            "the disk %s has %s already, and can't be made smaller: what is at "
            "its end would be lost",
            disk.name, now);
    }
    return resize(work, &disk, size, error);
}

/* ---- elsewhere ---- */

/* Empty and as large for one that runs, whose content the driver copies; else with it. */
static gboolean make_target(Work *work, const GuestDisk *disk, StorageAddress *to,
                            GError **error)
{
    const char *format = field(work, "format");
    struct stat status = {0};
    StorageWish wish = {.format = disk->address.format, .size = disk->runs ? disk->size : 0};
    if (format && disk->address.format != STORAGE_TREE)
        (void)storage_format_from_name(format, &wish.format);
    if (disk->address.format == STORAGE_TREE && stat(disk->address.path, &status) == 0) {
        wish.uid = status.st_uid;
        wish.gid = status.st_gid;
    }
    return make_volume(work, disk->role == GUEST_VOLUME_SEED ? "cloudinit" : "disk", wish,
                       disk->runs ? NULL : &disk->address, to, error);
}

/* What nobody uses any more of the old volume and the new one goes. */
static gboolean run_move(Work *work, json_t **result, GError **error)
{
    g_auto(GuestDisk) disk = {0};
    g_auto(StorageAddress) to = {0};
    const GuestDisks *disks = work->driver->disks;
    const char *native = work->request->native;
    if (!find_disk(work, &disk, error) ||
        !disks->movable(&work->settings, native, &disk, error))
        return FALSE;
    gboolean keep = wire_get_boolean(work->request->params, "keep", FALSE);
    json_object_set_new(work->volumes.note, "disk", wire_string(disk.name));
    if (!make_target(work, &disk, &to, error))
        return FALSE;
    StoragePlace place;
    if (storage_place_find(work->volumes.catalog, field(work, "storage"), &place, NULL))
        disk.limit = storage_place_limit(&place);
    json_t *list = json_object_get(work->volumes.note, "volumes");
    g_autofree char *old =
        guest_volumes_name(work->volumes.catalog, &disk.address, keep ? NULL : list);
    if (!job_note(work->job, work->volumes.note, error) ||
        !disks->move(&work->settings, native, &disk, &to, work->job, error))
        return FALSE;
    json_array_remove(list, 0); /* the new one, which is in use */
    g_autofree char *new = guest_volumes_name(work->volumes.catalog, &to, NULL);
    job_log(work->job, "the disk %s is %s now, until now it was %s", disk.name, new, old);
    if (keep)
        keep_unused(work, old);
    *result = json_pack("{s:o}", "volume", wire_string(new));
    return job_note(work->job, work->volumes.note, error) &&
           guest_volumes_release(work->request, work->volumes.note, work->job, error);
}

/* ---- media ---- */

static gboolean change_medium(const Work *work, const StorageAddress *medium, GError **error)
{
    const char *name = field(work, "drive"), *native = work->request->native;
    g_auto(GuestDisk) drive = {0};
    if (name && work->driver->disks->find(&work->settings, native, name, &drive, NULL) &&
        drive.role == GUEST_VOLUME_SEED)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "drive",
                               "%s is no CD drive: it holds cloud-init's seed", name);
    return has_drives(work, error) &&
           work->driver->disks->insert(&work->settings, native, name, medium, work->job, error);
}

static gboolean run_drive_add(Work *work, json_t **result, GError **error)
{
    const char *iso = field(work, "iso");
    g_auto(StorageAddress) medium = {0};
    g_autofree char *name = NULL;
    return has_drives(work, error) &&
           (!iso || guest_volumes_find(work->volumes.catalog, iso, STORAGE_ISO,
                                       work->request->uid == 0, &medium, error)) &&
           work->driver->disks->attach(&work->settings, work->request->native,
                                       &(GuestVolume){GUEST_VOLUME_CD, iso ? &medium : NULL},
                                       work->request->params, work->job, &name, error);
}

static gboolean run_insert(Work *work, json_t **result, GError **error)
{
    g_auto(StorageAddress) medium = {0};
    return guest_volumes_find(work->volumes.catalog, field(work, "iso"), STORAGE_ISO,
                              work->request->uid == 0, &medium, error) &&
           change_medium(work, &medium, error);
}

static gboolean run_eject(Work *work, json_t **result, GError **error)
{
    return change_medium(work, NULL, error);
}

/* ---- the tasks ---- */

typedef struct {
    gboolean (*run)(Work *work, json_t **result, GError **error);
} Variant;

static gboolean check(TaskStart *start, GError **error)
{
    return guest_permits(guest_of_task(start), GUEST_ACT_DISK, error);
}

static void locks(const TaskInfo *info, GPtrArray *objects)
{
    const char *volume = wire_get_string(info->params, "volume", NULL);
    if (volume)
        g_ptr_array_add(objects, g_strdup(volume));
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    g_auto(GuestCreation) work = {0};
    const Variant *variant = request->variant;
    return guest_creation_begin(&work, request, job, error) &&
           variant->run(&work, result, error) && job_note(job, NULL, error);
}

static gboolean recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error)
{
    g_auto(GuestCreation) work = {0};
    const char *disk = wire_get_string(note, "disk", NULL);
    if (!guest_creation_resume(&work, request, job, error) ||
        (disk && !work.driver->disks->settle(&work.settings, request->native, disk, error)) ||
        !guest_volumes_release(request, note, job, error))
        return FALSE;
    *outcome = g_strdup_printf("%s uses the disks that it has, and nothing else is left",
                               request->object);
    return job_note(job, NULL, error);
}

#define KIND(name, its_lane, its_run)                                                          \
    {                                                                                          \
        .method = (name), .lane = TASK_LANE_##its_lane, .variant = &(const Variant){its_run},  \
        .check = check, .locks = locks, .run = run, .recover = recover                         \
    }
const TaskKind guest_disk_task_kinds[] = {
    KIND("guest.disk_add", POWER, run_add),
    KIND("guest.disk_import", BULK, run_import),
    KIND("guest.drive_add", POWER, run_drive_add),
    KIND("guest.disk_attach", POWER, run_attach),
    KIND("guest.disk_detach", PATIENT, run_detach),
    KIND("guest.disk_resize", POWER, run_resize),
    KIND("guest.disk_move", BULK, run_move),
    KIND("guest.insert", POWER, run_insert),
    KIND("guest.eject", POWER, run_eject),
    {.method = NULL},
};
