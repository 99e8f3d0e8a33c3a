#include "backend/storage/handle.h"

#include "backend/base/error.h"
#include "backend/storage/document.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/message.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>
#include <sys/stat.h>

const char *volume_locator_path_or_rbd_image(const VolumeLocator *address)
{
    return address->path ? address->path : wire_get_string(address->network, "name", NULL);
}

char *volume_locator_to_absolute_path(const VolumeLocator *address)
{
    return g_strconcat(address->path ? "" : "/", volume_locator_path_or_rbd_image(address),
                       NULL);
}

VolumeLocator volume_locator_copy(const VolumeLocator *address)
{
    VolumeLocator copy = *address;
    copy.path = g_strdup(address->path);
    copy.network = json_deep_copy(address->network);
    return copy;
}

void volume_handle_clear(VolumeHandle *handle)
{
    g_free(handle->volume);
    volume_locator_clear(&handle->address);
    json_decref(handle->adhoc);
    if (handle->lower)
        volume_handle_clear(handle->lower);
    g_free(handle->lower);
    *handle = (VolumeHandle){0};
}

char *volume_handle_display_name(const VolumeHandle *handle)
{
    const char *location = volume_locator_path_or_rbd_image(&handle->address);
    return handle->adhoc ? g_strdup(location ? location : "an empty drive")
                         : g_strdup_printf("%s:%s", handle->storage.name, handle->volume);
}

void volume_handle_init_unmanaged(const VolumeLocator *address, VolumeHandle *handle)
{
    const char *path = address->path ? address->path : "/";
    g_autofree char *directory = g_path_get_dirname(path);
    json_t *parameters = json_pack("{s:o}", "path", wire_json_string_new(directory));
    *handle = (VolumeHandle){.driver = &storage_driver_dir,
                             .storage = {wire_get_string(parameters, "path", ""), parameters},
                             .volume = g_path_get_basename(path),
                             .address = volume_locator_copy(address),
                             .adhoc = parameters};
}

gboolean volume_handle_open(const json_t *catalog, const char *storage, const char *volume,
                            VolumeHandle *handle, GError **error)
{
    VolumeHandle found = {0};
    found.driver = storage_config_find(catalog, storage, &found.storage, error);
    if (!found.driver)
        return FALSE;
    if (!found.driver->activate(&found.storage, error))
        return FALSE;
    if (!found.driver->locate(&found.storage, volume, &found.address, error))
        return FALSE;

    found.volume = g_strdup(volume);
    /* Borrow the storage's name from the catalog, whose key lives as long as the handle. */
    found.storage.name =
        json_object_iter_key(json_object_iter_at((json_t *)(gintptr)catalog, storage));

    if (!ext4_layer_open_raw_volume(&found, error)) {
        volume_handle_clear(&found);
        return FALSE;
    }

    *handle = found;
    return TRUE;
}

/* ---- the catalog ---- */

static gint compare_oldest_first(gconstpointer a, gconstpointer b, gpointer catalog)
{
    const char *one = *(const char *const *)a, *other = *(const char *const *)b;
    gint64 first = wire_get_integer(json_object_get(catalog, one), "added", 0);
    gint64 second = wire_get_integer(json_object_get(catalog, other), "added", 0);
    return first != second ? (first < second ? -1 : 1) : strcmp(one, other);
}

GPtrArray *storage_list_storages_oldest_first(const json_t *catalog)
{
    GPtrArray *names = g_ptr_array_new();
    JSON_MEMBERS (name, document, catalog)
        g_ptr_array_add(names, (gpointer)(gintptr)name);
    g_ptr_array_sort_with_data(names, compare_oldest_first, (gpointer)(gintptr)catalog);
    return names;
}

gboolean storage_allows_content(const json_t *document, const StorageDriver *driver,
                                StorageContent content)
{
    const json_t *names = json_object_get(document, "content");
    unsigned held = names ? storage_content_from_names(names) : driver->contents;
    return (held & (unsigned)content) != 0;
}

/* ---- finding a volume by address ---- */

typedef struct {
    const char *storage;
    char *volume;
    int depth; /* where in the location the name of the volume begins */
    int claim; /* decides between storages that all have the volume; the highest wins */
} Candidate;

static void storage_candidate_clear(gpointer candidate)
{
    g_free(((Candidate *)candidate)->volume);
}

static gint compare_innermost_storage_first(gconstpointer a, gconstpointer b)
{
    const Candidate *one = a, *other = b;
    if (one->depth != other->depth)
        return other->depth - one->depth;
    if (one->claim != other->claim)
        return other->claim - one->claim;

    const int longer = (int)strlen(one->volume) - (int)strlen(other->volume);
    return longer ? longer : strcmp(one->storage, other->storage);
}

/* The length of the volume's name does not tell: to a ZFS storage, all of a dataset below it
 * looks like one volume. */
static int measure_depth(const char *location, const char *volume)
{
    g_autofree char *whole = g_strconcat("/", location, "/", NULL);
    g_autofree char *part = g_strconcat("/", volume, "/", NULL);
    const char *found = g_strrstr(whole, part);
    return found ? (int)(found - whole) : 0;
}

/* Two storages may be one Ceph pool or directory. A volume then belongs to the one that has its
 * owner's record, or else to the one that is meant for its content. */
static int measure_claim(const json_t *document, const Candidate *candidate)
{
    const StorageDocument storage = storage_document(document);
    g_autofree char *id = g_strconcat(candidate->storage, ":", candidate->volume, NULL);
    if (wire_array_find(storage.volumes, "volume", id))
        return 2;

    GuestKind kind;
    if (!volume_name_owner_vmid(candidate->volume, &kind))
        return 0;
    return storage_allows_content(document, storage_driver_find(storage.kind),
                                  kind == GUEST_KIND_CT ? STORAGE_ROOTDIR : STORAGE_IMAGES);
}

/* Returns the storages that could contain the location, judged by name, innermost first. */
static GArray *find_candidate_storages(const json_t *catalog, const char *location)
{
    GArray *candidates = g_array_new(FALSE, FALSE, sizeof(Candidate));
    g_array_set_clear_func(candidates, storage_candidate_clear);
    JSON_MEMBERS (name, document, catalog) {
        StorageConfig storage;
        const StorageDriver *driver =
            storage_config_find_even_if_down(catalog, name, &storage, NULL);
        Candidate one = {
            name, driver && location ? driver->volume_for_location(&storage, location) : NULL};
        if (one.volume)
            g_array_append_val(candidates, one);
    }
    if (candidates->len < 2)
        return candidates;

    ARRAY_EACH (Candidate, one, candidates) {
        one->depth = measure_depth(location, one->volume);
        one->claim = measure_claim(json_object_get(catalog, one->storage), one);
    }
    g_array_sort(candidates, compare_innermost_storage_first);
    return candidates;
}

/* Lists at least that volume, if the storage has it. */
static gboolean list_for_volume(const StorageDriver *driver, StorageConfig storage,
                                const char *volume, StorageListing *listing, GError **error)
{
    const char *slash = strchr(volume, '/');
    if (slash == strrchr(volume, '/'))
        storage.only_guest = volume_name_owner_vmid(volume, NULL);
    else
        storage.only_guest = volume_name_get_vmid_from_dir(volume);
    return driver->list(&storage, listing, error);
}

/* ---- storages with the same paths, such as the thin pools of one volume group ---- */

enum { LISTING_US = 60 * G_USEC_PER_SEC, CLOCK_TICK_US = 50000 };

/* Each such storage's last listing. begun: microseconds since 1970. volumes: a set of names. */
#define KNOWN_VOLUMES(X) X(INTEGER, begun) X(JSON, volumes)
WIRE_STRUCT(KnownVolumes, known_volumes, KNOWN_VOLUMES)
static json_t *listings;
static GMutex listings_lock;

static gboolean was_listed_since(const Candidate *candidate, gint64 since)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&listings_lock);
    const KnownVolumes known = known_volumes(json_object_get(listings, candidate->storage));
    return known.begun >= since && json_object_get(known.volumes, candidate->volume);
}

/* A storage that does not answer keeps its last listing. */
static void renew_listing(const json_t *catalog, const char *name)
{
    const gint64 begun = g_get_real_time();
    StorageConfig storage;
    const StorageDriver *driver = storage_config_find(catalog, name, &storage, NULL);
    if (!driver)
        return;

    g_auto(StorageListing) listing = {0};
    if (!driver->list(&storage, &listing, NULL))
        return;

    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&listings_lock);
    g_autoptr(json_t) volumes = json_object();
    PTR_EACH (const StorageVolume, volume, listing.volumes)
        wire_set_boolean(volumes, volume->name, TRUE);

    if (!listings)
        listings = json_object();
    json_object_set_new(
        listings, name,
        known_volumes_json(&(KnownVolumes){.begun = begun, .volumes = volumes}));
}

/* A listing from before a device appeared may show a deleted volume of the same name. */
static gint64 oldest_valid_listing(const char *location)
{
    const gint64 oldest = g_get_real_time() - LISTING_US;
    struct stat link;
    if (!g_str_has_prefix(location, "/dev/"))
        return oldest;
    if (lstat(location, &link) < 0)
        return oldest;

    const gint64 made = link.st_ctim.tv_sec * G_USEC_PER_SEC + link.st_ctim.tv_nsec / 1000;
    return MAX(oldest, made + CLOCK_TICK_US);
}

static Candidate *find_listed(const GArray *candidates, gint64 since)
{
    ARRAY_EACH (Candidate, candidate, candidates)
        if (was_listed_since(candidate, since))
            return candidate;
    return NULL;
}

/* Returns the candidate that has the volume, or NULL. */
static Candidate *find_holder(const json_t *catalog, const GArray *candidates,
                              const char *location)
{
    if (g_main_context_is_owner(g_main_context_default()))
        return find_listed(candidates, 0);

    /* A device is in one pool. Elsewhere, a preferred storage may have the volume as well. */
    const gint64 since = oldest_valid_listing(location);
    const gboolean is_device = g_str_has_prefix(location, "/dev/");
    Candidate *holder = is_device ? find_listed(candidates, since) : NULL;
    if (holder)
        return holder;

    ARRAY_EACH (Candidate, candidate, candidates) {
        if (!was_listed_since(candidate, since))
            renew_listing(catalog, candidate->storage);
        if (was_listed_since(candidate, 0))
            return candidate;
    }
    return NULL;
}

const char *storage_name_for_location(const json_t *catalog, const char *location,
                                      char **volume)
{
    g_autoptr(GArray) candidates = find_candidate_storages(catalog, location);
    if (!candidates->len)
        return NULL;

    Candidate *first = &g_array_index(candidates, Candidate, 0);
    while (g_array_index(candidates, Candidate, candidates->len - 1).depth != first->depth)
        g_array_remove_index(candidates, candidates->len - 1);

    Candidate *holder = candidates->len > 1 ? find_holder(catalog, candidates, location) : NULL;
    if (!holder)
        holder = first;

    *volume = g_steal_pointer(&holder->volume);
    return holder->storage;
}

/* ---- opening a volume by address ---- */

/* Also compares the config: two Ceph clusters may have pools of the same name. */
static gboolean same_address(const VolumeLocator *one, const VolumeLocator *other)
{
    return one->kind == other->kind &&
           g_strcmp0(volume_locator_path_or_rbd_image(one),
                     volume_locator_path_or_rbd_image(other)) == 0 &&
           g_strcmp0(wire_get_string(one->network, "config", NULL),
                     wire_get_string(other->network, "config", NULL)) == 0;
}

/* Sets *handle if the candidate storage lists the volume and locates it at `address`. */
static gboolean open_volume_if_in_storage(const json_t *catalog, const Candidate *candidate,
                                          const VolumeLocator *address, VolumeHandle *handle,
                                          GError **error)
{
    g_auto(VolumeHandle) found = {.volume = g_strdup(candidate->volume)};
    g_auto(StorageListing) listing = {0};
    found.driver = storage_config_find(catalog, candidate->storage, &found.storage, error);
    if (!found.driver)
        return FALSE;
    if (!found.driver->activate(&found.storage, error))
        return FALSE;
    if (!list_for_volume(found.driver, found.storage, found.volume, &listing, error))
        return FALSE;

    gboolean listed = listing.more;
    PTR_EACH (const StorageVolume, volume, listing.volumes) {
        if (g_str_equal(volume->name, found.volume)) {
            listed = TRUE;
            found.size = volume->size;
            found.used = volume->allocation;
        }
    }
    if (listed && !found.driver->locate(&found.storage, found.volume, &found.address, error))
        return FALSE;
    if (!listed || !same_address(&found.address, address))
        return TRUE;
    /* The format in the guest's definition is more reliable than the file name. In a btrfs
     * storage, anything that is not a subvolume is handled as a plain file. */
    found.address.format = address->format;
    if (address->kind == STORAGE_AT_FILE && address->format == STORAGE_QCOW2 &&
        !storage_driver_capability(found.driver, STORAGE_QCOW2))
        found.driver = &storage_driver_dir;
    if (!ext4_layer_open_raw_volume(&found, error))
        return FALSE;
    *handle = found;
    memset(&found, 0, sizeof found); /* ownership has moved to *handle */
    return TRUE;
}

gboolean volume_handle_from_locator(const json_t *catalog, const VolumeLocator *address,
                                    VolumeHandle *handle, GError **error)
{
    g_autoptr(GArray) candidates =
        find_candidate_storages(catalog, volume_locator_path_or_rbd_image(address));

    VolumeHandle found = {0};
    for (guint i = 0; i < candidates->len && !found.driver; i++)
        if (!open_volume_if_in_storage(catalog, &g_array_index(candidates, Candidate, i),
                                       address, &found, error))
            return FALSE;
    if (!found.driver)
        volume_handle_init_unmanaged(address, &found);

    *handle = found;
    return TRUE;
}

gboolean volume_handle_find_and_mount(const json_t *catalog, const VolumeLocator *address,
                                      VolumeHandle *handle, GError **error)
{
    g_auto(VolumeHandle) found = {0};
    if (!volume_handle_from_locator(catalog, address, &found, error))
        return FALSE;
    if (found.adhoc && !ext4_layer_acquire_volume_mount(address->path, error))
        return FALSE;
    if (address->format == STORAGE_TREE && found.driver->activate_tree &&
        !found.driver->activate_tree(&found.storage, found.volume, error))
        return FALSE;

    *handle = found;
    memset(&found, 0, sizeof found); /* ownership has moved to *handle */
    return TRUE;
}

gboolean volume_handle_find_and_mount_dir(const json_t *catalog, const char *path,
                                          VolumeHandle *handle, GError **error)
{
    const VolumeLocator address = {STORAGE_AT_FILE, (char *)(gintptr)path, NULL, STORAGE_TREE};
    return volume_handle_find_and_mount(catalog, &address, handle, error);
}

gboolean storage_ensure_mounted(const json_t *catalog, const char *path, GError **error)
{
    StorageConfig storage;
    g_autofree char *volume = NULL;
    g_autoptr(GError) failure = NULL;
    const char *name = storage_name_for_location(catalog, path, &volume);
    const StorageDriver *driver =
        name ? storage_config_find_even_if_down(catalog, name, &storage, NULL) : NULL;
    if (!driver)
        return TRUE;

    if (json_object_get(storage.parameters, "path") && !driver->activate(&storage, error))
        return FALSE;
    if (!driver->activate_tree || !*volume)
        return TRUE;

    if (driver->activate_tree(&storage, volume, &failure))
        return TRUE;
    /* NOT_FOUND is no error: it means a plain directory inside the storage, not a volume. */
    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE;
    return wire_pass(error, &failure);
}
