/* guest.clone: volumes are copied, then the driver copies the definition. See create.h. */
#include "agent/guest/creation.h"

#include "agent/guest/provide.h"
#include "backend/guest/fields.h"
#include "backend/storage/handle.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <string.h>
#include <sys/stat.h>

typedef struct {
    int role;
    StorageAddress address;
} Source;

static void source_clear(gpointer data)
{
    storage_address_clear(&((Source *)data)->address);
}

static void add_source(const GuestVolume *volume, gpointer user)
{
    Source source = {(int)volume->role, storage_address_copy(volume->address)};
    g_array_append_val((GArray *)user, source);
}

void guest_clone_locks(const TaskInfo *info, GPtrArray *objects)
{
    g_ptr_array_add(objects, g_strdup(guest_clone_params(info->params).guest));
    guest_spec_locks(info, objects);
}

static void choose_addresses(const GuestCreation *creation, GuestSpec *spec)
{
    GuestCloneParams params = guest_clone_params(creation->request->params);
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const char *fixed6 = guest_nic_ip(nic, GUEST_IPV6).address;
        if (nic->mac)
            nic->mac = guest_spec_take(spec, guest_mac_new());
        if (nic->index == 0 && params.address6)
            nic->address6 = params.address6;
        else if (fixed6)
            job_warn(creation->job,
                     "the clone has the original's address %s: change it before both run",
                     fixed6);
        if (nic->index == 0 && params.address)
            nic->address = params.address;
        else if (guest_nic_ip(nic, GUEST_IPV4).address)
            job_warn(creation->job,
                     "the copy has the address %s, as the original: change it before both run",
                     nic->address);
    }
    if ((params.address || params.address6) && !guest_spec_nic(spec, 0))
        job_warn(creation->job, "the clone has no net0, so it does not get the address");
}

/* An empty disk that stands on the template's, in the same storage. */
static gboolean link_volume(GuestCreation *creation, const Source *source, const char *storage,
                            StorageAddress *copy, GError **error)
{
    g_auto(StorageHandle) base = {0};
    if (!storage_handle_at(creation->volumes.catalog, &source->address, &base, error))
        return FALSE;
    const char *why = NULL;
    if (source->role == GUEST_VOLUME_ROOT)
        why =
            "a container is copied whole, which takes no room where files share blocks (btrfs, "
            "XFS)";
    else if (base.adhoc)
        why = "the template's disk is in no storage of this node";
    else if (storage && strcmp(storage, base.place.name) != 0)
        why = "its disks can only be in the storage of the template";
    if (why)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "linked",
                               "no linked clone is made: %s", why);
    return storage_driver_permits(base.driver, STORAGE_QCOW2, STORAGE_CAN_LINKED_CLONE, FALSE,
                                  error) &&
           guest_volumes_make(&creation->volumes, base.place.name, "disk",
                              (VolumeSpec){.format = STORAGE_QCOW2, .backing = base.volume},
                              NULL, copy, error);
}

static gboolean copy_volume(GuestCreation *creation, const Source *source, const char *storage,
                            StorageAddress *copy, GError **error)
{
    GuestCloneParams params = guest_clone_params(creation->request->params);
    if (params.linked)
        return link_volume(creation, source, storage, copy, error);
    struct stat status = {0};
    StorageFormat format = source->address.format;
    if (source->role == GUEST_VOLUME_ROOT)
        (void)stat(source->address.path, &status);
    else
        (void)storage_format_from_name(params.format ? params.format : "", &format);
    return guest_volumes_make(
        &creation->volumes, storage, "disk",
        (VolumeSpec){.format = format, .uid = status.st_uid, .gid = status.st_gid},
        &source->address, copy, error);
}

static gboolean clone_disk(GuestCreation *creation, const Source *source, GuestSpec *spec,
                           GuestDiskSpec *disk, GError **error)
{
    g_auto(StorageAddress) copy = {0};
    const char *storage = guest_clone_params(creation->request->params).storage;
    disk->storage =
        storage ? storage : guest_volumes_home(creation->volumes.catalog, &source->address);
    if (!disk->seed && !copy_volume(creation, source, disk->storage, &copy, error))
        return FALSE;
    guest_spec_set_address(spec, disk, &copy);
    return guest_provide_volume(creation, spec, disk, NULL, error) &&
           job_continue(creation->job, error);
}

#define CLONE_TASK(X) X(STRING, source) /* the original's native identifier */
WIRE_STRUCT(CloneTask, clone_task, CLONE_TASK)

gboolean guest_clone_run(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    g_auto(GuestCreation) creation = {0};
    g_autoptr(GArray) sources = g_array_new(FALSE, TRUE, sizeof(Source));
    const char *source = WIRE_OR(clone_task(request->params), source, "");
    g_array_set_clear_func(sources, source_clear);
    if (!guest_creation_begin(&creation, request, job, error) ||
        !creation.driver->volumes(&creation.settings, source, add_source, sources, error))
        return FALSE;
    g_autoptr(GuestSpec) spec = creation.driver->spec(&creation.settings, source, TRUE, error);
    if (!spec)
        return FALSE;
    spec->name = request->name;
    choose_addresses(&creation, spec);
    guint next = 0; /* the driver has told of the own disks, in their order */
    for (GuestDiskSpec *disk = spec->disks; disk && next < sources->len; disk = disk->next)
        if (disk->own &&
            !clone_disk(&creation, &g_array_index(sources, Source, next++), spec, disk, error))
            return FALSE;
    job_progress(job, -1, "writing its definition");
    return creation.driver->clone(&creation.settings, source, request->native, spec, job,
                                  error) &&
           guest_creation_end(&creation, result, error);
}
