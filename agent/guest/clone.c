/* guest.clone: volumes are copied, then the driver copies the definition. See create.h. */
#include "agent/guest/creation.h"

#include "backend/guest/fields.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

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
    const StorageAddress *at = volume->address;
    Source source = {(int)volume->role,
                     {at->kind, g_strdup(at->path), json_incref(at->network), at->format}};
    g_array_append_val((GArray *)user, source);
}

void guest_clone_locks(const TaskInfo *info, GPtrArray *objects)
{
    g_ptr_array_add(objects, g_strdup(wire_get_string(info->params, "guest", "")));
    guest_name_locks(info, objects);
}

/* The fields in which the copy differs: its addresses. A new object. */
static json_t *choose_addresses(const GuestCreation *creation, const json_t *original)
{
    json_t *own = json_object(),
           *address = json_object_get(creation->request->params, "address");
    if (address)
        json_object_set(own, "address", address);
    (void)json_object_set(own, "address6",
                          json_object_get(creation->request->params, "address6"));
    for (int card = 0; card < GUEST_CARDS_MAX; card++) {
        const char *name = guest_field_of_card(card, "address");
        const char *fixed = wire_get_string(original, name, "dhcp");
        const char *fixed6 = guest_fields_ip(original, card, GUEST_IPV6).address;
        if (fixed6 && !json_object_get(own, guest_field_of_card(card, "address6")))
            job_warn(creation->job,
                     "the clone has the original's address %s: change it before both run",
                     fixed6);
        g_autofree char *mac = guest_mac_new();
        if (json_object_get(original, guest_field_of_card(card, "mac")))
            json_object_set_new(own, guest_field_of_card(card, "mac"), json_string(mac));
        if (strcmp(fixed, "dhcp") != 0 && !json_object_get(own, name))
            job_warn(creation->job,
                     "the copy has the address %s, as the original: change it before both run",
                     fixed);
    }
    return own;
}

/* An empty disk that stands on the template's, in the same storage. */
static gboolean link_volume(GuestCreation *creation, const Source *source, const char *storage,
                            GError **error)
{
    StoragePlace place;
    const json_t *catalog = creation->volumes.catalog;
    const char *home = guest_volumes_home(catalog, &source->address);
    const StorageDriver *driver =
        home ? storage_place_find(catalog, home, &place, error) : NULL;
    g_autofree char *volume =
        driver && source->address.path ? driver->volume_at(&place, source->address.path) : NULL;
    const char *why = NULL;
    if (source->role == GUEST_VOLUME_ROOT)
        why =
            "a container is copied whole, which takes no room where files share blocks (btrfs, "
            "XFS)";
    else if (!volume)
        why = "the template's disk is in no storage of this node";
    else if (storage && strcmp(storage, home) != 0)
        why = "its disks can only be in the storage of the template";
    if (why)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "linked",
                               "no linked clone is made: %s", why);
    return storage_driver_permits(driver, STORAGE_QCOW2, STORAGE_CAN_LINKED_CLONE, FALSE,
                                  error) &&
           guest_volumes_make(&creation->volumes, home, "disk",
                              (StorageWish){.format = STORAGE_QCOW2, .backing = volume}, NULL,
                              guest_creation_add(creation, source->role), error);
}

static gboolean clone_volume(GuestCreation *creation, const Source *source,
                             const json_t *fields, GError **error)
{
    const char *storage = wire_get_string(creation->request->params, "storage", NULL);
    if (!storage)
        storage = guest_volumes_home(creation->volumes.catalog, &source->address);
    if (source->role == GUEST_VOLUME_SEED)
        return guest_creation_seed(creation, storage, fields, error);
    if (wire_get_boolean(creation->request->params, "linked", FALSE))
        return link_volume(creation, source, storage, error);
    struct stat status = {0};
    StorageFormat format = source->address.format;
    if (source->role == GUEST_VOLUME_ROOT)
        (void)stat(source->address.path, &status);
    else
        (void)storage_format_from_name(wire_get_string(creation->request->params, "format", ""),
                                       &format);
    return guest_volumes_make(
        &creation->volumes, storage, "disk",
        (StorageWish){.format = format, .uid = status.st_uid, .gid = status.st_gid},
        &source->address, guest_creation_add(creation, source->role), error);
}

gboolean guest_clone_run(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    g_auto(GuestCreation) creation = {0};
    g_autoptr(GArray) sources = g_array_new(FALSE, TRUE, sizeof(Source));
    const char *source = wire_get_string(request->params, "source", "");
    g_array_set_clear_func(sources, source_clear);
    if (!guest_creation_begin(&creation, request, job, error) ||
        !creation.driver->volumes(&creation.settings, source, add_source, sources, error))
        return FALSE;
    if (sources->len > CREATION_VOLUMES_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "a guest with more than %d disks is not copied", CREATION_VOLUMES_MAX);
    g_autoptr(json_t) fields = creation.driver->fields(&creation.settings, source, TRUE, error);
    if (!fields)
        return FALSE;
    g_autoptr(json_t) own = choose_addresses(&creation, fields);
    guest_fields_merge(fields, own);
    for (guint i = 0; i < sources->len; i++)
        if (!clone_volume(&creation, &g_array_index(sources, Source, i), fields, error) ||
            !job_continue(job, error))
            return FALSE;
    job_progress(job, -1, "writing its definition");
    GuestWish wish = guest_creation_wish(&creation);
    wish.fields = own;
    return creation.driver->clone(&creation.settings, source, &wish, job, error) &&
           guest_creation_end(&creation, result, error);
}
